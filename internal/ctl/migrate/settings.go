// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// settings are the environment and the command line of a container, as its process gets them.
type settings struct {
	env  map[string]string
	args cluster.Args // including the command
}

// settingsOf returns the settings of a container in a namespace. configMaps are those of that namespace. Secrets are
// not read.
func settingsOf(x *corev1.Container, namespace string, configMaps []object) settings {
	s := settings{env: map[string]string{}}
	for _, from := range x.EnvFrom {
		if from.ConfigMapRef == nil {
			continue
		}
		for key, value := range dataOf(configMaps, from.ConfigMapRef.Name) {
			s.env[from.Prefix+key] = value
		}
	}
	for _, e := range x.Env { // later ones override earlier ones, and all override envFrom
		switch from := e.ValueFrom; {
		case from == nil:
			s.env[e.Name] = s.expand(e.Value)
		case from.ConfigMapKeyRef != nil:
			ref := from.ConfigMapKeyRef
			if value, ok := dataOf(configMaps, ref.Name)[ref.Key]; ok {
				s.env[e.Name] = value
			}
		case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.namespace":
			s.env[e.Name] = namespace
		}
	}
	// Splitting at spaces also finds the flags in a script for sh -c.
	s.args = strings.Fields(s.expand(strings.Join(slices.Concat(x.Command, x.Args), " ")))
	return s
}

// dataOf returns the data of the ConfigMap with a name, or nil.
func dataOf(configMaps []object, name string) map[string]string {
	for _, o := range configMaps {
		if o.Metadata.Name == name {
			return o.Data
		}
	}
	return nil
}

// expand replaces each $(NAME) of a known variable, as the kubelet does.
func (s *settings) expand(text string) string {
	var pairs []string
	for name, value := range s.env { // in any order: no pattern is a prefix of another
		pairs = append(pairs, "$("+name+")", value)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// isTrue reports whether a text is one of Go's ways to write true.
func isTrue(text string) bool {
	on, err := strconv.ParseBool(text)
	return err == nil && on
}

// splitImage returns the name of an image without registry and path, and its tag without the digest.
func splitImage(image string) (name, tag string) {
	name, _, _ = strings.Cut(path.Base(image), "@")
	name, tag, _ = strings.Cut(name, ":")
	return name, tag
}
