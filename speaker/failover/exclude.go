// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"sigs.k8s.io/yaml"
)

// Exclusions are the patterns of interfaces that never answer, whatever an
// advertisement says: those of container runtimes and overlays.
type Exclusions []*regexp.Regexp

// DefaultExclusions returns the Exclusions that apply when no file is given or it does not exist.
func DefaultExclusions() (ex Exclusions) {
	for _, p := range []string{
		"^docker.*", "^cbr.*", "^dummy.*", "^virbr.*", "^lxcbr.*", "^veth.*", "^lo$", "^cali.*",
		"^tunl.*", "^flannel.*", "^kube-ipvs.*", "^cni.*", "^nodelocaldns.*", "^lxc.*",
		"^br-[0-9a-f]{12}$",
	} {
		ex = append(ex, regexp.MustCompile(p))
	}
	return ex
}

// LoadExclusions reads the file of --excludel2-config, whose only key is
// announcedInterfacesToExclude: a list of regular expressions. A file that is
// absent means the defaults; one that cannot be understood is an error, since
// silently answering on the wrong interface would be worse.
func LoadExclusions(path string) (Exclusions, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return DefaultExclusions(), nil
	}
	var file struct {
		Patterns []string `json:"announcedInterfacesToExclude"`
	}
	if err == nil {
		err = yaml.UnmarshalStrict(text, &file)
	}
	if err != nil {
		const example = `announcedInterfacesToExclude: ["^docker.*", ...]`
		return nil, fmt.Errorf("interface exclusions in %s: %w (want %s)", path, err, example)
	}
	ex := make(Exclusions, len(file.Patterns))
	for i, p := range file.Patterns {
		ex[i], err = regexp.Compile(p)
		if err != nil {
			return nil, fmt.Errorf("interface exclusions in %s: pattern %q: %w", path, p, err)
		}
	}
	return ex, nil
}

// match reports whether the interface is excluded.
func (ex Exclusions) match(name string) bool {
	for _, re := range ex {
		if re.MatchString(name) {
			return true
		}
	}
	return false
}
