// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// diffReport is the output of heraldctl diff -o json.
type diffReport struct {
	Objects  []struct{ Name, Result, Message string }
	Services []struct {
		Namespace, Name, Change string
		After                   []string
	}
}

// summary lists the results and changes.
func (r diffReport) summary() string {
	var parts []string
	for _, o := range r.Objects {
		parts = append(parts, o.Name+" "+o.Result)
	}
	for _, s := range r.Services {
		parts = append(parts, s.Name+" "+s.Change)
	}
	return strings.Join(parts, ", ")
}

func (c *cluster) diff(t *testing.T, file string, flags ...string) (report diffReport, exitCode int) {
	t.Helper()
	args := append([]string{"diff", "-o", "json", "-f", file}, flags...)
	out, err := c.run(t, binaryPath(t, "heraldctl", "build"), args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		exitCode = exit.ExitCode()
	}
	if json.Unmarshal([]byte(out), &report) != nil || strings.Contains(out, "sesame") {
		t.Fatalf("got error %v, and a password or no report in:\n%s", err, out)
	}
	return report, exitCode
}

// assignedIPs returns the IPs of each Service that has any.
func (c *cluster) assignedIPs(t *testing.T) map[string][]string {
	t.Helper()
	list, err := c.kube.CoreV1().Services("").List(t.Context(), metav1.ListOptions{})
	c.must(t, err)
	ips := map[string][]string{}
	for i := range list.Items {
		if has := addressesOf(&list.Items[i]); len(has) > 0 {
			ips[list.Items[i].Namespace+"/"+list.Items[i].Name] = has
		}
	}
	return ips
}

// TestDiffPredictsKubectlApply runs heraldctl diff and then kubectl apply on each of a series of manifests.
func TestDiffPredictsKubectlApply(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	c.apply(t, "{apiVersion: v1, kind: Node, metadata: {name: node1}}")
	c.start(t)
	object := func(apiVersion, kind, name, spec string) string {
		return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: %s}, spec: {%s}}\n",
			apiVersion, kind, name, heraldNamespace, spec)
	}
	pool := func(name, spec string) string { return object("metallb.io/v1beta1", "IPAddressPool", name, spec) }
	peer := func(spec string) string {
		return object("metallb.io/v1beta2", "BGPPeer", "tor", "myASN: 1, peerASN: 2, password: sesame, "+spec)
	}
	service := func(name, annotations, spec string) string {
		return fmt.Sprintf("---\n{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: shop, "+
			"annotations: {%s}}, spec: {ports: [{port: 80}], %s}}\n", name, annotations, spec)
	}
	const (
		lb      = "type: LoadBalancer"
		first   = "addresses: [192.0.2.0/28]"
		request = "metallb.io/loadBalancerIPs: 192.0.2.7"
	)
	everything := object("metallb.io/v1beta1", "L2Advertisement", "all", "")
	for _, step := range []struct {
		name, manifest string
		before         string // a kubectl command
		want           string
		exitCode       int
		rejected       bool
	}{
		{name: "no Services", manifest: pool("main", first+", autoAssign: false") + everything},
		{name: "pending", manifest: service("web", "", lb), want: "web Refused", exitCode: 1},
		{name: "a removed field gets its default", manifest: pool("main", first), want: "web GetsIP", exitCode: 1},
		{name: "unchanged", manifest: pool("main", first) + everything + service("web", "", lb)},
		{name: "request", manifest: service("web", request, lb), want: "web ChangesIP", exitCode: 1},
		{name: "taken", manifest: service("db", request, lb), want: "db Refused", exitCode: 1},
		{name: "internal", manifest: service("web", request, "type: ClusterIP"), want: "web LosesIP, db GetsIP", exitCode: 1},
		{name: "public again", manifest: service("web", "", lb), want: "web GetsIP", exitCode: 1},
		{
			name:     "another writer's field stays",
			before:   `patch ipaddresspool main -n ` + heraldNamespace + ` --type=merge -p {"spec":{"autoAssign":false}}`,
			manifest: pool("main", first) + service("mail", "", lb),
			want:     "mail Refused", exitCode: 1,
		},
		{name: "overlap", manifest: pool("other", first), want: "other Invalid", exitCode: 2},
		{name: "CEL", manifest: pool("main", "addresses: [typo]"), want: "main Rejected", exitCode: 2, rejected: true},
		{name: "immutable", manifest: service("web", "", lb+", clusterIP: 10.96.0.99"), want: "web Rejected", exitCode: 2, rejected: true},
		{name: "peer", manifest: peer("peerAddress: 192.0.2.254")},
		{name: "unknown field", manifest: peer("peerAddress: 192.0.2.254, typo: 1"), want: "tor Rejected", exitCode: 2, rejected: true},
		{name: "CEL on a peer", manifest: peer("peerAddress: 192.0.2.254, interface: eth0"), want: "tor Rejected", exitCode: 2, rejected: true},
	} {
		kubectl := kubeBinary(t, "kubectl")
		if step.before != "" {
			_, err := c.run(t, kubectl, strings.Fields(step.before)...)
			c.must(t, err)
		}
		file := writeFile(t, t.TempDir(), "manifest.yaml", step.manifest)
		want := c.assignedIPs(t)
		specs := c.specs(t)
		report, exitCode := c.diff(t, file)
		if got := report.summary(); got != step.want || exitCode != step.exitCode {
			t.Fatalf("%s: got %q and exit code %d, want %q and %d: %+v", step.name, got, exitCode, step.want, step.exitCode, report)
		}
		if after := c.specs(t); after != specs {
			t.Fatalf("%s: diff has changed the cluster from\n%s\nto\n%s", step.name, specs, after)
		}
		for _, s := range report.Services {
			delete(want, s.Namespace+"/"+s.Name)
			if len(s.After) > 0 {
				want[s.Namespace+"/"+s.Name] = s.After
			}
		}

		if _, err := c.run(t, kubectl, "apply", "-f", file); (err != nil) != step.rejected {
			t.Fatalf("%s: kubectl apply returned %v", step.name, err)
		}
		c.waitForReconcile(t)
		eventually(t, step.name, func(context.Context) error {
			if diff := cmp.Diff(want, c.assignedIPs(t)); diff != "" {
				return fmt.Errorf("IPs (-predicted +assigned):\n%s", diff)
			}
			return nil
		})
	}
}

// specs returns the specs of all pools and Services.
func (c *cluster) specs(t *testing.T) string {
	t.Helper()
	out, err := c.run(t, kubeBinary(t, "kubectl"), "get", "ipaddresspools,services", "-A", "-o", "jsonpath={.items[*].spec}")
	c.must(t, err)
	return out
}

// TestDiffWithoutWriteAccess checks that diff tells a missing permission from an object that the API server forbids.
func TestDiffWithoutWriteAccess(t *testing.T) {
	t.Parallel()
	c := dedicatedCluster(t)
	c.apply(t, `
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader},
 rules: [{apiGroups: ["*"], resources: ["*"], verbs: [get, list]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reader},
 roleRef: {kind: ClusterRole, name: reader}, subjects: [{kind: User, name: ci}]}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: none, namespace: bank}, spec: {hard: {services: "0"}}}`)
	file := writeFile(t, t.TempDir(), "manifest.yaml", `
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: `+heraldNamespace+`},
 spec: {addresses: [192.0.2.0/28]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: new}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: new}, spec: {type: LoadBalancer, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: bank}, spec: {type: LoadBalancer, ports: [{port: 80}]}}`)
	_, err := c.run(t, kubeBinary(t, "kubectl"), "patch", "quota", "none", "-n", "bank", "--subresource=status",
		"--type=merge", "-p", `{"status": {"hard": {"services": "0"}, "used": {"services": "0"}}}`)
	c.must(t, err)

	if report, _ := c.diff(t, file); report.summary() != "db Rejected, web Unannounced" {
		t.Errorf("as an administrator, got %+v", report)
	}
	if report, _ := c.diff(t, file, "--as", "ci"); report.summary() != "db Unannounced, web Unannounced" {
		t.Errorf("as a reader, got %+v", report)
	}
}
