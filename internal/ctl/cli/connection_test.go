// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/charts"
)

func TestRESTConfig(t *testing.T) {
	t.Parallel()
	type connection struct {
		Host, Token, As string
		Timeout         time.Duration
	}
	const kubeconfig = "--kubeconfig testdata/kubeconfig.yaml "
	const none = "--kubeconfig " + os.DevNull + " "
	inPod := func() (*rest.Config, error) { return &rest.Config{Host: "https://pod", BearerToken: "pod"}, nil }
	for flags, want := range map[string]connection{
		kubeconfig + "--as jane --request-timeout 5": {Host: "http://api", As: "jane", Timeout: 5 * time.Second},
		kubeconfig + "--context proxy --as jane":     {Host: "http://localhost:8080", As: "jane"},
		none + "-s http://localhost:8080 --as jane":  {Host: "http://localhost:8080", As: "jane"},
		none + "--request-timeout 1m":                {Host: "https://pod", Token: "pod", Timeout: time.Minute},
		none + "--as jane --token own":               {Host: "https://pod", Token: "own", As: "jane"},
	} {
		s := parseGlobalFlags(t, flags)
		s.inClusterConfig = inPod
		cfg, err := s.restConfig()
		if err != nil {
			t.Fatalf("%s: %v", flags, err)
		}
		got := connection{Host: cfg.Host, Token: cfg.BearerToken, As: cfg.Impersonate.UserName, Timeout: cfg.Timeout}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", flags, diff)
		}
	}
}

// All clients of a command must reach the same cluster, even if the user switches contexts meanwhile.
func TestKubeconfigIsReadOnce(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	s := parseGlobalFlags(t, "--cluster c --kubeconfig "+path)
	for _, server := range []string{"http://first", "http://second"} {
		kubeconfig := "clusters: [{name: c, cluster: {server: '" + server + "'}}]"
		if err := os.WriteFile(path, []byte(kubeconfig), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := s.restConfig()
		if err != nil {
			t.Fatal(err)
		}
		if cfg.Host != "http://first" {
			t.Errorf("got server %s, want http://first", cfg.Host)
		}
	}
}

func TestNoClusterConfigured(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "") // the test may run in a Pod
	_, _, err := run(t, "status", "--kubeconfig", os.DevNull)
	if err == nil || !strings.Contains(err.Error(), "no cluster configured") {
		t.Errorf("got error %v, want no cluster configured", err)
	}
}

func parseGlobalFlags(t *testing.T, flags string) *source {
	t.Helper()
	s := newSource(charts.Build{})
	if err := rootCommand(s).ParseFlags(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}
	return s
}
