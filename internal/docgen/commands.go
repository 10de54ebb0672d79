// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flag is a row in a table of flags.
type flag struct {
	name     string // with the dashes
	short    string // with the dash; may be empty
	argument string // the type or the form of its value; empty for a boolean
	help     string
	// value is the default. If the help describes the default in words, they are in valueText instead.
	value     string
	valueText string
}

// defaultInWords matches the part of a flag's help that describes its default, such as " (default: none)".
var defaultInWords = regexp.MustCompile(` \(default: ([^)]*)\)`)

// flagsOf returns the visible flags of a set, sorted by name.
func flagsOf(set *pflag.FlagSet) (flags []flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, describeFlag(f))
		}
	})
	return flags
}

func describeFlag(f *pflag.Flag) flag {
	argument, help := pflag.UnquoteUsage(f)
	out := flag{name: "--" + f.Name, argument: argument, help: defaultInWords.ReplaceAllString(help, "")}
	if f.Shorthand != "" {
		out.short = "-" + f.Shorthand
	}
	isZero := slices.Contains([]string{"0", "0s", "[]"}, f.DefValue)
	if words := defaultInWords.FindStringSubmatch(help); words != nil {
		out.valueText = words[1]
	} else if !isZero {
		out.value = shortDuration(f.DefValue)
	}
	return out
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
// Global flags appear only in the section of the root command.
func (w commandWriter) markdown(file string, c *cobra.Command) string {
	var b strings.Builder
	name := c.CommandPath()
	level := max(2, len(strings.Fields(name)))
	fmt.Fprintf(&b, "\n%s %s\n", strings.Repeat("#", level), name)
	b.WriteString(paragraphs(cmp.Or(c.Long, c.Short)))
	b.WriteString(synopsis(c))
	if len(c.Aliases) > 0 {
		fmt.Fprintf(&b, "\nAliases: %s.\n", strings.Join(c.Aliases, ", "))
	}
	global := flagsOf(c.Root().PersistentFlags())
	inherited := slices.DeleteFunc(flagsOf(c.InheritedFlags()), func(f flag) bool { return slices.Contains(global, f) })
	link := fmt.Sprintf("[%s](%s#%s)", name, file, strings.ReplaceAll(name, " ", "-"))
	b.WriteString(w.flags(slices.Concat(flagsOf(c.LocalFlags()), inherited), link))
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() && sub.Name() != "version" {
			b.WriteString(w.markdown(file, sub))
		}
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
func synopsis(c *cobra.Command) string {
	var parts []string
	if c.Use != c.Name() {
		parts = append(parts, "  "+c.UseLine())
	}
	if c.Example != "" {
		parts = append(parts, c.Example)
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
