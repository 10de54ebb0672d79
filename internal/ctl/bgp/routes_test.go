// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/render"
)

func TestPrintRoutesLimitsTable(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		routes, wantRows int
		wide             bool
	}{
		"at the limit": {routes: maxTableRoutes, wantRows: maxTableRoutes},
		"too many":     {routes: maxTableRoutes + 1, wantRows: maxTableRoutes},
		"wide":         {routes: maxTableRoutes + 1, wantRows: maxTableRoutes + 1, wide: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			routes := func(yield func(Route) bool) {
				for range tt.routes {
					if !yield(Route{}) {
						return
					}
				}
			}
			var out strings.Builder
			err := PrintRoutes(&out, routes, render.Format{Wide: tt.wide, NoHeaders: true})
			isCutOff := tt.wantRows < tt.routes
			if rows := strings.Count(out.String(), "\n"); rows != tt.wantRows || (err != nil) != isCutOff {
				t.Errorf("got %d rows and error %v, want %d rows", rows, err, tt.wantRows)
			}
		})
	}
}
