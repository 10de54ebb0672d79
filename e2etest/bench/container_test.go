// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// invoke returns the invocation of a running Pod with these containers.
func invoke(t *testing.T, containers string) (args, env []string, err error) {
	t.Helper()
	manifest := `
metadata: {name: speaker-1, namespace: lb}
status: {hostIP: 192.0.2.1, podIP: "2001:db8::1"}
spec:
  nodeName: hollow0
  containers: ` + containers
	var pod corev1.Pod
	if err := yaml.UnmarshalStrict([]byte(manifest), &pod); err != nil {
		t.Fatal(err)
	}
	c, err := newContainer(&pod, "/pod")
	if err != nil {
		return nil, nil, err
	}
	return c.invocation()
}

func TestInvocationFollowsPod(t *testing.T) {
	t.Parallel()
	args, env, err := invoke(t, `
  - args: [--net-admin, --saved-plan=/var/lib/herald/plan, --config, /etc/key/a, --other=/etc/keyring, --node=$(NODE)]
    env:
    - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
    - {name: LIMIT, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
    - {name: GOMEMLIMIT, value: $(LIMIT)000000}
    - {name: LABELS, value: "app=lb,component=speaker"}
    - {name: KEY, value: /etc/key}
    resources: {limits: {memory: 1G}}
    volumeMounts: [{name: key, mountPath: /etc/key}, {name: saved, mountPath: /var/lib/herald/}]`)
	if err != nil {
		t.Fatal(err)
	}
	wantArgs := []string{
		"--net-admin", "--saved-plan=/pod/var/lib/herald/plan", "--config", "/pod/etc/key/a", "--other=/etc/keyring",
		"--node=hollow0",
	}
	if diff := cmp.Diff(wantArgs, args); diff != "" {
		t.Errorf("arguments (-want +got):\n%s", diff)
	}
	wantEnv := []string{
		"POD=speaker-1", "NAMESPACE=lb", "NODE=hollow0", "HOST_IP=192.0.2.1", "POD_IP=2001:db8::1",
		"LIMIT=954", "GOMEMLIMIT=954000000", "LABELS=app=lb,component=speaker", "KEY=/pod/etc/key",
	}
	if diff := cmp.Diff(wantEnv, env); diff != "" {
		t.Errorf("environment (-want +got):\n%s", diff)
	}
}

func TestInvocationDropsNothing(t *testing.T) {
	t.Parallel()
	for containers, want := range map[string]string{
		`[{name: speaker}, {name: sidecar}]`:                                             "has 2",
		`[{command: [/speaker, --net-admin]}]`:                                           "command",
		`[{envFrom: [{secretRef: {name: s}}]}]`:                                          "envFrom",
		`[{env: [{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}]}]`:             "variable A",
		`[{env: [{name: B, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}]}]`:         "variable B",
		`[{env: [{name: C, valueFrom: {resourceFieldRef: {resource: limits.memory}}}]}]`: "variable C",
	} {
		if _, _, err := invoke(t, containers); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %s", containers, err, want)
		}
	}
}
