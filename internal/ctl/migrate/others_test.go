// SPDX-License-Identifier: Apache-2.0

package migrate_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

// other reads the name of a load balancer, and then ranges for --addresses.
func other(args string) migrate.Other {
	words := strings.Fields(args)
	return migrate.Other{
		Name:            words[0],
		Addresses:       words[1:],
		Namespace:       "kube-system",
		HeraldNamespace: "metallb-system",
	}
}

// TestFrom: testdata/others has clusters with objects as other load balancers write them. The name of the first section
// is what the user types.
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
			c, err := migrate.From(kubectl(t, file.Files[0].Data), other(file.Files[0].Name))
			if err != nil {
				t.Fatal(err)
			}
			got := []txtar.File{
				file.Files[0], {Name: "report", Data: []byte(c.Report + "\n")},
				{Name: "steps", Data: text(c.Steps)}, {Name: "switch off", Data: []byte(c.SwitchOff + "\n")},
			}
			if *update {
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

func TestFromRefuses(t *testing.T) {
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
		if _, err := migrate.From(kubectl(t, []byte(cluster)), other(args)); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: want an error with %q, got %v", args, want, err)
		}
	}
}

// A cluster that is only partly read must not be converted: the pools would lack addresses.
func TestFromUnreadable(t *testing.T) {
	t.Parallel()
	forbidden := errors.New("forbidden")
	answer := kubectl(t, []byte("- {kind: Node, metadata: {name: node1}}"))
	_, err := migrate.From(func(args ...string) ([]byte, error) {
		if args[1] == "services" {
			return nil, forbidden
		}
		return answer(args...)
	}, other("servicelb 192.0.2.0/28"))
	if !errors.Is(err, forbidden) {
		t.Errorf("error: %v", err)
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
	c, err := migrate.From(kubectl(t, []byte(cluster)), other("servicelb"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(c.Report, "shop/web then has the reason LeasePending") {
		t.Error(c.Report)
	}
}
