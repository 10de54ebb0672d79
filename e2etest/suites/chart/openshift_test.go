// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const onOpenShift = "--api-versions=security.openshift.io/v1"

// constraints returns the SecurityContextConstraints, or nil.
func constraints(objs objects) map[string]any {
	for _, u := range find[*unstructured.Unstructured](objs) {
		if u.GetKind() == "SecurityContextConstraints" {
			return u.Object
		}
	}
	return nil
}

// The chart detects OpenShift unless a value overrides that. On OpenShift, it sets no user for the controller.
func TestOpenShiftUser(t *testing.T) {
	t.Parallel()
	fixed := new(int64(65532))
	for name, tt := range map[string]struct {
		args        []string
		openShift   bool
		user, group *int64
	}{
		"elsewhere":   {nil, false, fixed, fixed},
		"found":       {[]string{onOpenShift}, true, nil, nil},
		"told":        {[]string{"--set=openShift=true"}, true, nil, nil},
		"told not to": {[]string{onOpenShift, "--set=openShift=false"}, false, fixed, fixed},
		"the user's user": {[]string{onOpenShift, "--set=controller.securityContext.runAsUser=1000"}, true,
			new(int64(1000)), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objs := render(t, tt.args...)
			if got := constraints(objs) != nil; got != tt.openShift {
				t.Errorf("SecurityContextConstraints: want %t, got %t", tt.openShift, got)
			}
			want := &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: tt.user, RunAsGroup: tt.group,
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			}
			controller, _ := pods(t, objs)
			if diff := cmp.Diff(want, controller.SecurityContext); diff != "" {
				t.Errorf("security context (-want +got):\n%s", diff)
			}
		})
	}
}

// The SecurityContextConstraints allows the capabilities and volumes that the speaker asks for, and no others.
func TestOpenShiftConstraints(t *testing.T) {
	t.Parallel()
	for _, netAdmin := range []string{"false", "true"} {
		objs := render(t, onOpenShift, "--set=speaker.netAdmin="+netAdmin)
		_, pod := pods(t, objs)
		want := map[string][]string{
			"users":   {"system:serviceaccount:ns:" + pod.ServiceAccountName},
			"volumes": {"projected"},
		}
		for _, c := range pod.Containers[0].SecurityContext.Capabilities.Add {
			want["allowedCapabilities"] = append(want["allowedCapabilities"], string(c))
		}
		for _, v := range pod.Volumes {
			kind := "another kind, for " + v.Name
			switch {
			case v.Secret != nil:
				kind = "secret"
			case v.ConfigMap != nil:
				kind = "configMap"
			case v.EmptyDir != nil:
				kind = "emptyDir"
			}
			want["volumes"] = append(want["volumes"], kind)
		}
		slices.Sort(want["volumes"])
		want["volumes"] = slices.Compact(want["volumes"])
		for field, list := range want {
			got, _, err := unstructured.NestedStringSlice(constraints(objs), field)
			if diff := cmp.Diff(list, got); diff != "" || err != nil {
				t.Errorf("netAdmin %s: %s: %v (-want +got):\n%s", netAdmin, field, err, diff)
			}
		}
	}
}
