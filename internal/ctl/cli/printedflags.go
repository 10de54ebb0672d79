// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/heraldlb/herald/internal/ctl/render"
)

// printedFlags repeats heraldctl's connection flags in a command that is printed for the user to run.
type printedFlags struct {
	// text is quoted for a shell. Each flag is preceded by a space.
	text string
	// warnings name the flags that were left out.
	warnings []string
}

// printedFlagsFor translates the connection flags that are set for a program, kubectl or helm. It omits secrets.
func (s *source) printedFlagsFor(program string) (printed printedFlags) {
	s.connectionFlags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed {
			return
		}
		name := f.Name
		if program == "helm" {
			name = helmFlagFor(f.Name)
		}
		switch f.Name {
		case "namespace", "request-timeout", "disable-compression": // these select neither cluster nor user
			return
		case "token", "proxy-url": // a URL may contain a password
			name = ""
		}
		if name == "" {
			printed.warnings = append(printed.warnings, fmt.Sprintf(
				"the printed %s commands omit --%s; put that setting in your kubeconfig first", program, f.Name))
			return
		}
		values := []string{f.Value.String()}
		if repeated, ok := f.Value.(pflag.SliceValue); ok {
			values = repeated.GetSlice()
		}
		for _, value := range values {
			printed.text += " --" + name + "=" + render.ShellQuote(value)
		}
	})
	return printed
}

// helmFlagFor returns Helm's name for a connection flag of kubectl, or "" if Helm has no such flag.
func helmFlagFor(name string) string {
	return map[string]string{
		"kubeconfig":               "kubeconfig",
		"context":                  "kube-context",
		"as":                       "kube-as-user",
		"as-group":                 "kube-as-group",
		"server":                   "kube-apiserver",
		"certificate-authority":    "kube-ca-file",
		"insecure-skip-tls-verify": "kube-insecure-skip-tls-verify",
		"tls-server-name":          "kube-tls-server-name",
	}[name]
}
