// SPDX-License-Identifier: Apache-2.0

package addresses_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/addresses"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// Text from a tenant can neither send escape sequences to the terminal nor add lines.
func TestControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	c := ctltest.Healthy(t)
	c.Services[0].Annotations[api.AnnotationAllowSharedIP] = "a\x1b[2J\nb\u009b\u202e"
	list, err := addresses.List(ctl.NewView(c), addresses.Filter{})
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := addresses.Print(&table, list, render.Format{Wide: true}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(table.String(), `a\u001b[2J\u000ab\u009b\u202e`) {
		t.Errorf("the sharing key is not escaped: %q", &table)
	}
	var b strings.Builder
	fmt.Fprint(render.EscapeControls(&b), "ä\t\x1b]0;x\a\r\n")
	if b.String() != "ä\t\\u001b]0;x\\u0007\\u000d\n" {
		t.Errorf("%q", &b)
	}
}
