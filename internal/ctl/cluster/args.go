// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strconv"
	"strings"
)

// Args are the arguments of a container that runs a Go program. A flag has one dash or two, and its last use counts.
type Args []string

// Value returns the value of a flag that is written as --name=value or as --name value.
func (a Args) Value(name string) (value string, found bool) {
	i := a.index(name)
	if i < 0 {
		return "", false
	}
	_, value, joined := strings.Cut(a[i], "=")
	if !joined && i+1 < len(a) {
		return a[i+1], true
	}
	return value, true
}

// Int returns the value of an integer flag, or 0 if the flag is absent or its value is invalid.
func (a Args) Int(name string) int {
	text, _ := a.Value(name)
	value, _ := strconv.Atoi(text)
	return value
}

// Bool returns the value of a boolean flag that is written as --name or as --name=value. It returns fallback if the
// flag is absent or its value is invalid.
func (a Args) Bool(name string, fallback bool) bool {
	i := a.index(name)
	if i < 0 {
		return fallback
	}
	_, text, joined := strings.Cut(a[i], "=")
	if !joined {
		return true
	}
	value, err := strconv.ParseBool(text)
	if err != nil {
		return fallback
	}
	return value
}

// index returns the position of the last use of a flag, or -1.
func (a Args) index(name string) int {
	for i, arg := range slices.Backward(a) {
		key, _, _ := strings.Cut(arg, "=")
		if key == "--"+name || key == "-"+name {
			return i
		}
	}
	return -1
}
