// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// settings are the environment and the command line of a container, as its process gets them.
type settings struct {
	env  map[string]string
	args cluster.Args // including the command
}

// settingsOf returns the settings of a container. It ignores variables from ConfigMaps and Secrets.
func settingsOf(x *corev1.Container) settings {
	s := settings{env: map[string]string{}}
	for _, e := range x.Env {
		if e.ValueFrom == nil {
			s.env[e.Name] = s.expand(e.Value)
		}
	}
	// Splitting at spaces also finds the flags in a script for sh -c.
	s.args = strings.Fields(s.expand(strings.Join(slices.Concat(x.Command, x.Args), " ")))
	return s
}

// value returns the value of a flag that defaults to an environment variable.
func (s *settings) value(flag, variable string) string {
	value, _ := s.args.Value(flag)
	return cmp.Or(value, s.env[variable])
}

// expand replaces each $(NAME) of a known variable, as the kubelet does.
func (s *settings) expand(text string) string {
	var pairs []string
	for name, value := range s.env { // in any order: no pattern is a prefix of another
		pairs = append(pairs, "$("+name+")", value)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
