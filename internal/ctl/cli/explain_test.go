// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/testing/ctltest"
)

func TestExplainUsesTheSchemeOfTheSpeaker(t *testing.T) {
	t.Parallel()
	for flag, scheme := range map[string]string{"--port=9120": "https", "--metrics-secure=false": "http"} {
		server := ctltest.NewServer(t, ctltest.ThreeNodes(t)+"---\n"+ctltest.ReadSection(t, "testdata/healthy.txtar", "cluster"))
		for _, o := range server.Objects {
			if o.GetKind() == "Pod" {
				containers, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "containers")
				containers.([]any)[0].(map[string]any)["args"] = []any{flag}
			}
		}
		execute(t, server, "explain", "shop/web")
		want := regexp.MustCompile("/pods/" + scheme + `:[^/]+:/proxy/clients/\d+$`)
		if !slices.ContainsFunc(server.Requests, want.MatchString) {
			t.Errorf("%s: no request matches %s:\n%s", flag, want, strings.Join(server.Requests, "\n"))
		}
	}
}
