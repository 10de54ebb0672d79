// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// checkHelmArgs checks the arguments after --, which heraldctl migrate passes to Helm, and rejects those that would not
// do what the user expects. For example, --dry-run would apply only to Helm, and heraldctl would still delete MetalLB.
func checkHelmArgs(heraldctlFlags *pflag.FlagSet, args []string) error {
	for i, arg := range args {
		name, value := splitFlag(arg)
		// Helm has its own --insecure-skip-tls-verify, for downloading the chart.
		if hasFlag(heraldctlFlags, name) && name != "--insecure-skip-tls-verify" {
			return fmt.Errorf("%s is a heraldctl flag: put it before --", name)
		}
		if name != "-f" && name != "--values" {
			continue
		}
		if value == "" && i+1 < len(args) {
			value = args[i+1]
		}
		files := strings.Split(value, ",")
		if slices.Contains(files, "-") || slices.Contains(files, "/dev/stdin") {
			return errors.New("cannot read values from standard input, because Helm runs several times: use a file")
		}
		if pipe := slices.IndexFunc(files, isPipe); pipe >= 0 {
			return fmt.Errorf("cannot read values from pipe %s, because Helm runs several times: use a file",
				files[pipe])
		}
	}
	return nil
}

// isPipe reports whether a path is a pipe, such as the shell creates for <(command).
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// splitFlag splits --name=value, -n=value or -nvalue. The name keeps its dashes, and is empty if arg is not a flag.
func splitFlag(arg string) (name, value string) {
	switch {
	case strings.HasPrefix(arg, "--"):
		name, value, _ = strings.Cut(arg, "=")
	case strings.HasPrefix(arg, "-") && arg != "-":
		name = arg[:2]
		value = strings.TrimPrefix(arg[2:], "=")
	}
	return name, value
}

// hasFlag reports whether a name from splitFlag is in the set.
func hasFlag(flags *pflag.FlagSet, name string) bool {
	if long, ok := strings.CutPrefix(name, "--"); ok {
		return flags.Lookup(long) != nil
	}
	return flags.ShorthandLookup(strings.TrimPrefix(name, "-")) != nil
}
