// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// trimKind returns the name in an argument of kubectl's form KIND/NAME. It leaves any other argument unchanged.
func trimKind(arg string, kinds ...string) string {
	if kind, name, found := strings.Cut(arg, "/"); found && slices.Contains(kinds, kind) {
		return name
	}
	return arg
}

func addDryRunFlag(flags *pflag.FlagSet, enabled *bool, usage string) {
	flag := flags.VarPF((*dryRunValue)(enabled), "dry-run", "", usage)
	flag.NoOptDefVal = "true"
}

// dryRunValue is a Boolean flag that also accepts kubectl's values. heraldctl has only one kind of dry run.
type dryRunValue bool

// Set implements pflag.Value.
func (v *dryRunValue) Set(text string) error {
	switch text {
	case "true", "client", "server":
		*v = true
	case "false", "none":
		*v = false
	default:
		return errors.New("use client, server or none")
	}
	return nil
}

func (v *dryRunValue) String() string { return strconv.FormatBool(bool(*v)) }

// Type implements pflag.Value.
func (*dryRunValue) Type() string { return "bool" }
