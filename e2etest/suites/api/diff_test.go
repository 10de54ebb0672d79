// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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

// diff runs heraldctl diff as an administrator, as a user with the chart's read-only role, and on that user's dump. All
// must give the same result.
func (c *cluster) diff(t *testing.T, file string) (report diffReport, exitCode int) {
	t.Helper()
	heraldctl := binaryPath(t, "heraldctl", "build")
	run := func(flags ...string) (out string, exitCode int) {
		out, err := c.run(t, heraldctl, append([]string{"diff", "-o", "json", "-f", file}, flags...)...)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			exitCode = exit.ExitCode()
		}
		if json.Unmarshal([]byte(out), &report) != nil || strings.Contains(out+fmt.Sprint(err), "sesame") {
			t.Fatalf("got error %v, and a password or no report in:\n%s", err, out)
		}
		return out, exitCode
	}
	dump, err := c.run(t, heraldctl, "dump", "--as=ci")
	c.must(t, err)
	if strings.Contains(dump, "sesame") || strings.Contains(dump, "not allowed") {
		t.Fatalf("the dump has a password, or is incomplete:\n%s", dump)
	}
	want, wantCode := run()
	for _, flag := range []string{"--as=ci", "--from=" + writeFile(t, t.TempDir(), "dump.yaml", dump)} {
		if got, code := run(flag); got != want || code != wantCode {
			t.Fatalf("with %s, got exit code %d, want %d (-want +got):\n%s", flag, code, wantCode, cmp.Diff(want, got))
		}
	}
	return report, wantCode
}

const readerBinding = `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: ci},
 roleRef: {kind: ClusterRole, name: herald-heraldctl-view}, subjects: [{kind: User, name: ci}]}`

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
	for _, method := range []string{"--server-side=false", "--server-side=true"} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			testDiffPredicts(t, method)
		})
	}
}

func testDiffPredicts(t *testing.T, method string) {
	t.Helper()
	c := sharedCluster(t)
	c.apply(t, readerBinding)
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
		{name: "a removed field gets its default", manifest: pool("main", first), want: "web GetsIP"},
		{name: "unchanged", manifest: pool("main", first) + everything + service("web", "", lb)},
		{name: "request", manifest: service("web", request, lb), want: "web ChangesIP", exitCode: 1},
		{name: "taken", manifest: service("db", request, lb), want: "db Refused", exitCode: 1},
		{name: "internal", manifest: service("web", request, "type: ClusterIP"), want: "web LosesIP, db GetsIP", exitCode: 1},
		{name: "public again", manifest: service("web", "", lb), want: "web GetsIP"},
		{
			name:     "another writer's field stays",
			before:   `patch ipaddresspool main -n ` + heraldNamespace + ` --type=merge -p {"spec":{"autoAssign":false}}`,
			manifest: pool("main", first) + service("mail", "", lb),
			want:     "mail Refused", exitCode: 1,
		},
		{name: "overlap", manifest: pool("other", first), want: "other Invalid", exitCode: 2},
		{name: "CEL", manifest: pool("main", "addresses: [typo]"), want: "main Rejected", exitCode: 2, rejected: true},
		{name: "immutable", manifest: service("web", "", lb+", clusterIP: 10.96.0.99"), want: "web Rejected", exitCode: 2, rejected: true},
		{name: "every default", manifest: object("metallb.io/v1beta1", "BGPAdvertisement", "all", "") + object("metallb.io/v1beta1", "BFDProfile", "fast", "")},
		{name: "stored defaults", manifest: object("metallb.io/v1beta1", "BGPAdvertisement", "all", "localPref: 5") + object("metallb.io/v1beta1", "BFDProfile", "fast", "")},
		{name: "peer", manifest: peer("peerAddress: 192.0.2.254")},
		{name: "a field replaces another", manifest: peer("interface: eth0")},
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

		if _, err := c.run(t, kubectl, "apply", method, "-f", file); (err != nil) != step.rejected {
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

// TestDiffEnforcesQuota checks that diff rejects the same Service as the API server.
func TestDiffEnforcesQuota(t *testing.T) {
	t.Parallel()
	c := dedicatedCluster(t)
	kubectl := kubeBinary(t, "kubectl")
	c.apply(t, readerBinding)
	c.apply(t, `{apiVersion: v1, kind: ResourceQuota, metadata: {name: one, namespace: bank}, spec: {hard: {services.loadbalancers: "1"}}}`)
	_, err := c.run(t, kubectl, "patch", "quota", "one", "-n", "bank", "--subresource=status", "--type=merge",
		"-p", `{"status": {"hard": {"services.loadbalancers": "1"}, "used": {"services.loadbalancers": "0"}}}`)
	c.must(t, err)
	file := writeFile(t, t.TempDir(), "manifest.yaml", `---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: bank}, spec: {type: LoadBalancer, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: db, namespace: bank}, spec: {type: LoadBalancer, ports: [{port: 80}]}}`)
	if report, exitCode := c.diff(t, file); report.summary() != "db Rejected, web Refused" || exitCode != 2 {
		t.Errorf("got exit code %d and %+v", exitCode, report)
	}
	if _, err := c.run(t, kubectl, "apply", "-f", file); err == nil || !strings.Contains(err.Error(), `"db" is forbidden`) {
		t.Errorf("kubectl apply returned %v, want a rejection of db", err)
	}
}

// TestDiffPredictsHelm removes a field from a chart's pool, which Helm 3 does with a patch and Helm 4 with an apply.
func TestDiffPredictsHelm(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"helm3", "helm"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			c := sharedCluster(t)
			c.apply(t, readerBinding)
			c.start(t)
			chart := t.TempDir()
			writeFile(t, chart, "Chart.yaml", "{apiVersion: v2, name: pools, version: 1.0.0}")
			c.must(t, os.Mkdir(filepath.Join(chart, "templates"), 0o700))
			writePool := func(namespaces string) string {
				return writeFile(t, filepath.Join(chart, "templates"), "pool.yaml", `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: main, namespace: `+heraldNamespace+`}
spec: {addresses: [192.0.2.0/28], serviceAllocation: {`+namespaces+` namespaceSelectors: [{matchLabels: {a: b}}]}}`)
			}
			upgrade := func(wantIPs int) {
				_, err := c.run(t, binaryPath(t, program, "bin/"+program), "upgrade", "--install", "pools-"+program, chart)
				c.must(t, err)
				eventually(t, "the IPs", func(context.Context) error {
					if got := c.assignedIPs(t); len(got) != wantIPs {
						return fmt.Errorf("got %v, want %d", got, wantIPs)
					}
					return nil
				})
			}
			c.apply(t, "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: LoadBalancer, ports: [{port: 80}]}}")
			writePool("namespaces: [shop],")
			upgrade(1)
			if report, exitCode := c.diff(t, writePool("")); !strings.HasSuffix(report.summary(), "web LosesIP") || exitCode != 1 {
				t.Errorf("got exit code %d and %+v", exitCode, report)
			}
			upgrade(0)
		})
	}
}
