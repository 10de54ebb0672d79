// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// command is what the help of a binary, or of one of its subcommands, says.
type command struct {
	name        string // with its parents, such as "heraldctl l2 move"
	description string
	// sections are the indented texts below the description, by heading, such as "Usage".
	sections    map[string]string
	flags       []flag // also the inherited ones
	subcommands []command
}

// flag is one line of the help.
type flag struct {
	name     string // with the dashes
	short    string // with the dash; may be empty
	argument string // the type or the form of its value; empty for a boolean
	help     string
	// value is the default. If the help describes the default in words, they are in valueText instead.
	value     string
	valueText string
}

// readCommands builds the binaries, and returns their help by name.
func readCommands(ctx context.Context) (map[string]command, error) {
	dir, err := os.MkdirTemp("", "docgen")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir, root+"cmd/...")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the binaries: %w\n%s", err, out)
	}
	commands := map[string]command{}
	for _, name := range []string{"controller", "speaker", "heraldctl"} {
		commands[name], err = readCommand(ctx, dir, name)
		if err != nil {
			return nil, err
		}
	}
	return commands, nil
}

// readCommand runs a command of a binary in dir with --help, and then its subcommands.
func readCommand(ctx context.Context, dir, name string) (command, error) {
	words := strings.Fields(name + " --help")
	cmd := exec.CommandContext(ctx, filepath.Join(dir, words[0]), words[1:]...)
	cmd.Env = []string{} // variables change the defaults of some flags
	help, err := cmd.Output()
	if err != nil {
		return command{}, fmt.Errorf("%s --help: %w", name, err)
	}
	c := parseHelp(name, string(help))
	for line := range strings.Lines(c.sections["Available Commands"]) {
		word := strings.Fields(line)[0]
		if slices.Contains([]string{"help", "completion", "version"}, word) {
			continue
		}
		sub, err := readCommand(ctx, dir, name+" "+word)
		if err != nil {
			return command{}, err
		}
		c.subcommands = append(c.subcommands, sub)
	}
	return c, nil
}

// parseHelp reads the format of cobra.
func parseHelp(name, help string) command {
	description, rest, _ := strings.Cut(help, "\n\nUsage:\n")
	c := command{name: name, description: description, sections: map[string]string{}}
	for section := range strings.SplitSeq("Usage:\n"+strings.TrimSuffix(rest, "\n"), "\n\n") {
		heading, text, _ := strings.Cut(section, ":\n")
		c.sections[heading] = text
	}
	line := regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)(?: (\S+))?  +(.*)$`)
	defaults := regexp.MustCompile(` \(default(?: "?([^)"]*)"?|: ([^)]*))\)`)
	for _, m := range line.FindAllStringSubmatch(c.sections["Flags"]+"\n"+c.sections["Global Flags"], -1) {
		f := flag{short: m[1], name: m[2], argument: m[3], help: defaults.ReplaceAllString(m[4], "")}
		if d := defaults.FindStringSubmatch(m[4]); d != nil {
			f.value = shortDuration(d[1])
			f.valueText = d[2]
		} else if f.argument == "" {
			f.value = "false"
		}
		if f.name != "--help" && f.name != "--version" {
			c.flags = append(c.flags, f)
		}
	}
	return c
}

// shortDuration turns "1h0m0s" into "1h", and "2m0s" into "2m". Other values stay as they are.
func shortDuration(value string) string {
	return regexp.MustCompile(`^(\d+[hm])(0m)?0s$`).ReplaceAllString(value, "$1")
}

// commandWriter renders commands. It describes a flag once, and links to that description from later commands.
type commandWriter struct {
	// described has a Markdown link to the section that describes each flag.
	described map[flag]string
}

// markdown returns a section for the command and for each of its subcommands, for the page with the given file name.
// It leaves out the global flags, which the section of the binary has. They are nil for the binary itself.
func (w commandWriter) markdown(file string, c command, global []flag) string {
	var b strings.Builder
	level := max(2, len(strings.Fields(c.name)))
	fmt.Fprintf(&b, "\n%s %s\n", strings.Repeat("#", level), c.name)
	b.WriteString(paragraphs(c.description))
	b.WriteString(c.synopsis())
	if _, aliases, ok := strings.Cut(c.sections["Aliases"], ", "); ok {
		fmt.Fprintf(&b, "\nAliases: %s.\n", aliases)
	}
	own := slices.DeleteFunc(slices.Clone(c.flags), func(f flag) bool {
		return slices.Contains(global, f) && strings.Contains(c.sections["Global Flags"], f.name+" ")
	})
	link := fmt.Sprintf("[%s](%s#%s)", c.name, file, strings.ReplaceAll(c.name, " ", "-"))
	b.WriteString(w.flags(own, link))
	if global == nil {
		global = c.flags
	}
	for _, sub := range c.subcommands {
		b.WriteString(w.markdown(file, sub, global))
	}
	return b.String()
}

// flags returns a table of the flags that are new, and links for the others. here is the link to the current section.
func (w commandWriter) flags(flags []flag, here string) string {
	var fresh []flag
	repeated := map[string][]string{}
	for _, f := range flags {
		if link, ok := w.described[f]; ok {
			repeated[link] = append(repeated[link], code(f.name))
			continue
		}
		w.described[f] = here
		fresh = append(fresh, f)
	}
	var b strings.Builder
	b.WriteString(flagTable(fresh))
	for _, link := range slices.Sorted(maps.Keys(repeated)) {
		fmt.Fprintf(&b, "\nFlags shared with %s: %s.\n", link, strings.Join(repeated[link], ", "))
	}
	return b.String()
}

// synopsis returns a block with the usage and the examples. It omits a usage that only repeats the command's name.
func (c command) synopsis() string {
	var parts []string
	usage, _, _ := strings.Cut(c.sections["Usage"], "\n")
	arguments := strings.TrimPrefix(strings.TrimSpace(usage), c.name)
	if !slices.Contains([]string{"", " [flags]", " [command]"}, arguments) {
		parts = append(parts, usage)
	}
	if examples := c.sections["Examples"]; examples != "" {
		parts = append(parts, examples)
	}
	if len(parts) == 0 {
		return ""
	}
	return fenced(strings.Join(parts, "\n\n"))
}

// paragraphs converts the description of a command. The indented end of a paragraph becomes a block.
func paragraphs(description string) string {
	var b strings.Builder
	for paragraph := range strings.SplitSeq(description, "\n\n") {
		text, block, hasBlock := strings.Cut("\n"+paragraph, "\n  ")
		if text != "" {
			b.WriteString(linkDocs(escape(text), "../") + "\n")
		}
		if hasBlock {
			b.WriteString(fenced("  " + block))
		}
	}
	return b.String()
}

func flagTable(flags []flag) string {
	if len(flags) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("\n| Flag | Default | Description |\n|---|---|---|\n")
	for _, f := range flags {
		names := code(strings.TrimSpace(f.name + " " + f.argument))
		if f.short != "" {
			names = code(f.short) + ", " + names
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", names, code(f.value)+oneLine(f.valueText), oneLine(f.help))
	}
	return b.String()
}
