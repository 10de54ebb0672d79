// SPDX-License-Identifier: Apache-2.0

//go:build linux

package conformance

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	nodes    = 3
	routerIP = "192.168.2.200"
)

// startLab starts a lab, and configures Herald with testdata/MODE.yaml. It empties logDir, and saves the lab's logs
// there if the test fails.
func startLab(t *testing.T, mode, logDir string) *lab.Lab {
	t.Helper()
	if err := errors.Join(os.RemoveAll(logDir), os.MkdirAll(logDir, 0o755)); err != nil {
		t.Fatal(err)
	}
	router, err := lab.ParseRouter("tor=bird:testdata/bird.conf")
	if err != nil {
		t.Fatal(err)
	}
	l := labtest.Up(t, lab.Options{
		Name:    "conformance",
		Nodes:   nodes,
		Routers: []lab.Router{router},
		// Also in L2 mode: the specs assume that a source IP in the nodes' /16 has been masqueraded.
		Behind: map[string]string{"client1": router.Name},
		Images: map[string]string{"agnhost": repo.Path("bin/agnhost.tar")},
	})
	labtest.SaveLogsOnFailure(t, l, filepath.Join(logDir, "lab"))

	// The specs call the API server from the client.
	labtest.Run(t, l, "cp", "ip", "route", "add", lab.BehindRange4, "via", routerIP)
	// Each node tracks session affinity separately, so the router must not include ports in its ECMP hash.
	labtest.Run(t, l, router.Name, "sysctl", "net.ipv4.fib_multipath_hash_policy=0")
	labtest.Run(t, l, "cp", "kubectl", "apply", "-f", "testdata/"+mode+".yaml")
	startClusterDNS(t, l)
	return l
}
