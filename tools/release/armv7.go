// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

const (
	nftablesModule = "github.com/google/nftables"
	// patchDir is fixed and relative, because Go records it in the binary.
	patchDir = "./bin/armv7"
)

// patchNftables writes a go.mod into patchDir that replaces the nftables module with a patched copy. The module does
// not compile for 32-bit platforms, because a panic message formats math.MaxUint32 as an int. (go build -overlay cannot
// replace files in the module cache.)
func patchNftables(ctx context.Context, o options) error {
	dir := filepath.Join(o.source, patchDir)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	original, err := o.output(ctx, nil, "go", "list", "-find", "-f", "{{.Dir}}", nftablesModule)
	if err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(dir, "nftables"), os.DirFS(strings.TrimSpace(original))); err != nil {
		return err
	}
	fix := strings.NewReplacer(`", math.MaxUint32))`, `", uint32(math.MaxUint32))) // modified for Herald`)
	changed, err := edit(filepath.Join(dir, "nftables/conn.go"), fix.Replace)
	if err != nil {
		return err
	}
	if !changed {
		return errors.New("the 32-bit patch for nftables no longer applies: update or delete tools/images/armv7.go")
	}
	replace := "\nreplace " + nftablesModule + " => " + patchDir + "/nftables\n"
	for name, suffix := range map[string]string{"go.mod": replace, "go.sum": ""} {
		text, err := o.read(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text+suffix), 0o644); err != nil {
			return err
		}
	}
	return nil
}
