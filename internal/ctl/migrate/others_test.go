// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
)

// other reads the name of a load balancer, and then ranges for --addresses.
func other(args string) Other {
	words := strings.Fields(args)
	return Other{
		Name:            words[0],
		Addresses:       words[1:],
		Namespace:       "kube-system",
		HeraldNamespace: "metallb-system",
	}
}

// Each golden file begins with a cluster. The name of that section is the command line.
func TestFrom(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/others/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			file, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			c, err := From(t.Context(), newFakeCluster(t, string(file.Files[0].Data)), other(file.Files[0].Name))
			if err != nil {
				t.Fatal(err)
			}
			got := []txtar.File{
				file.Files[0], {Name: "report", Data: []byte(c.Report + "\n")},
				{Name: "steps", Data: text(c.Steps)}, {Name: "switch off", Data: []byte(c.SwitchOff + "\n")},
			}
			if *updateGolden {
				file.Files = got
				if err := os.WriteFile(path, txtar.Format(file), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(file.Files, got, bytesAsText); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestFromErrors(t *testing.T) {
	t.Parallel()
	const cluster = `
- {kind: Node, metadata: {name: node1}}
- {kind: Node, metadata: {name: node2}}
- {kind: ConfigMap, metadata: {name: cilium-config, namespace: kube-system}, data: {ipam: kubernetes}}
- {kind: DaemonSet, metadata: {name: x, namespace: tenant},
   spec: {template: {spec: {containers: [{image: kube-vip}]}}}}`
	for args, want := range map[string]string{
		"purelb":                 "write kube-vip, cilium or servicelb",
		"kube-vip":               "name their namespace with --namespace",
		"cilium":                 "upgrade Cilium first",
		"servicelb":              "name free IPs with --addresses",
		"servicelb 192.0.2.0/33": `--addresses: "192.0.2.0/33": it is neither a CIDR nor a range`,
	} {
		if _, err := From(t.Context(), newFakeCluster(t, cluster), other(args)); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: want an error with %q, got %v", args, want, err)
		}
	}
}

func TestFromWithDHCP(t *testing.T) {
	t.Parallel()
	const cluster = `
- {kind: DaemonSet, metadata: {name: herald-speaker, namespace: metallb-system,
   labels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: speaker}}}
- {kind: Node, metadata: {name: node1}}
- {kind: IPAddressPool, metadata: {name: dhcp, namespace: metallb-system}, spec: {dhcp: {}}}
- {kind: Service, metadata: {name: web, namespace: shop},
   spec: {type: LoadBalancer, clusterIPs: [10.96.0.1], ports: [{port: 80, protocol: TCP}]}}`
	c, err := From(t.Context(), newFakeCluster(t, cluster), other("servicelb"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(c.Report, "shop/web then has the reason LeasePending") {
		t.Error(c.Report)
	}
}
