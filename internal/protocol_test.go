// SPDX-License-Identifier: Apache-2.0

package internal_test

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestProtocolTimers checks that the table of timers in docs/development/protocol.md has the constants of the code, and
// no others.
func TestProtocolTimers(t *testing.T) {
	t.Parallel()
	inCode := map[string]time.Duration{}
	for _, pkg := range []string{"election", "handoffchain", "health", "liveness", "replication"} {
		addConstants(t, inCode, "core/"+pkg+"/timers.go")
	}
	page, err := os.ReadFile("../docs/development/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]time.Duration{}
	timerRow := regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (\\d+[a-z]+) \\|")
	for _, row := range timerRow.FindAllStringSubmatch(string(page), -1) {
		if documented[row[1]], err = time.ParseDuration(row[2]); err != nil {
			t.Error(err)
		}
	}
	if len(inCode) == 0 {
		t.Fatal("no timers found")
	}
	if diff := cmp.Diff(inCode, documented); diff != "" {
		t.Errorf("timers (-code +docs/development/protocol.md):\n%s", diff)
	}
}

// addConstants evaluates the constants of a file that imports only package time, and adds them to a map.
func addConstants(t *testing.T, to map[string]time.Duration, path string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	// Functions in the file refer to the rest of their package, which causes errors that do not matter here.
	config := types.Config{Importer: timeUnits{}, Error: func(error) {}}
	pkg, _ := config.Check(path, files, []*ast.File{file}, nil)
	for _, name := range pkg.Scope().Names() {
		if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok {
			nanoseconds, _ := constant.Int64Val(c.Val())
			to[name] = time.Duration(nanoseconds)
		}
	}
}

// timeUnits is a types.Importer of a package time that has only its units.
type timeUnits struct{}

// Import implements types.Importer.
func (timeUnits) Import(path string) (*types.Package, error) {
	pkg := types.NewPackage(path, "time")
	for name, unit := range map[string]time.Duration{
		"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute, "Hour": time.Hour,
	} {
		value := constant.MakeInt64(int64(unit))
		pkg.Scope().Insert(types.NewConst(token.NoPos, pkg, name, types.Typ[types.Int64], value))
	}
	pkg.MarkComplete()
	return pkg, nil
}
