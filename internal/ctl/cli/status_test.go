// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/program"
)

// A cluster with problems has an exit code of its own, for scripts.
func TestStatusExitCode(t *testing.T) {
	t.Parallel()
	stdout, _, err := run(t, "status", "--from", "-")
	var exit program.Exit
	if !errors.As(err, &exit) || exit != exitProblems {
		t.Errorf("error %v, want exit code %d", err, exitProblems)
	}
	if want := "Service shop/web   NoAdvertisement"; !strings.Contains(stdout, want) {
		t.Errorf("printed\n%s\nwant %q in it", stdout, want)
	}
	if _, _, err := run(t, "status", "--from", "-", "-w"); err == nil ||
		!strings.Contains(err.Error(), "--watch cannot be used with --from") {
		t.Errorf("-w with --from: error %v", err)
	}
}

// -w prints the status once as long as nothing changes, and ends without an error.
func TestStatusWatch(t *testing.T) {
	t.Parallel()
	reads := 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	kubeconfig := serve(t, func(path string) string {
		if path == "/api/v1/nodes" {
			reads++
			if reads == 3 {
				stop()
			}
		}
		return ""
	})
	var out bytes.Buffer
	cmd := command()
	cmd.SetArgs([]string{"status", "-w", "--kubeconfig", kubeconfig})
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(ctx); err != nil {
		t.Error(err)
	}
	if n := strings.Count(out.String(), "Herald in namespace"); n != 1 {
		t.Errorf("printed the status %d times, want once:\n%s", n, out.String())
	}
}

// serve is an API server that lists, for each path, the JSON items that the function returns. It returns a kubeconfig.
func serve(t *testing.T, items func(path string) string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(listOf(r.URL.Path, items(r.URL.Path))))
	}))
	t.Cleanup(server.Close)
	return kubeconfigOf(t, server.URL)
}

// listOf is the answer to a request for a list. The client finds the kind itself only if it asks for one object.
func listOf(path, items string) string {
	for gvk := range kube.NewScheme().AllKnownTypes() {
		if plural, _ := meta.UnsafeGuessKindToResource(gvk); strings.HasSuffix(path, "/"+plural.Resource) &&
			strings.Contains(path, "/"+gvk.GroupVersion().String()+"/") {
			const list = `{"apiVersion": %q, "kind": "%sList", "metadata": {"resourceVersion": "1"}, "items": [%s]}`
			return fmt.Sprintf(list, gvk.GroupVersion(), gvk.Kind, items)
		}
	}
	if strings.Contains(path, "/customresourcedefinitions/") { // the metadata client needs a kind
		return `{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata"}`
	}
	return "{}"
}

func kubeconfigOf(t *testing.T, api string) string {
	t.Helper()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	config := "{apiVersion: v1, kind: Config, current-context: here, " +
		"contexts: [{name: here, context: {cluster: c}}], " +
		"clusters: [{name: c, cluster: {server: '" + api + "'}}]}"
	if err := os.WriteFile(kubeconfig, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return kubeconfig
}

// As a plugin of kubectl, heraldctl shows "kubectl herald" in its help, and completes names from the cluster.
func TestPlugin(t *testing.T) {
	t.Parallel()
	kubeconfig := serve(t, func(path string) string {
		if path == "/api/v1/services" {
			return `{"metadata": {"name": "web", "namespace": "shop"}, "spec": {"type": "LoadBalancer"}}`
		}
		return ""
	})
	for _, tc := range []struct {
		args []string
		want string
	}{
		{
			[]string{"/usr/bin/kubectl_complete-herald", "--kubeconfig", kubeconfig, "explain", "service", ""},
			"shop/web\n",
		},
		{[]string{"/usr/bin/kubectl_complete-herald", "--kubeconfig", kubeconfig, "l2", "move", "sh"}, "shop/web\n"},
		{[]string{"/usr/bin/kubectl-herald", "status", "--help"}, "kubectl herald status -w"},
	} {
		var out bytes.Buffer
		cmd := command()
		cmd.SetArgs(tc.args[1:])
		AdaptToPlugin(cmd, tc.args)
		cmd.SetOut(&out)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), tc.want) {
			t.Errorf("%s printed\n%s\nwant %q in it", tc.args, out.String(), tc.want)
		}
	}
}

// In a cluster without Herald's CRDs, each command says once what to do.
func TestNotInstalled(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isCustom := strings.Contains(r.URL.Path, "lb.io/")
		list := listOf(r.URL.Path, "")
		if isCustom || list == "{}" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(list))
	}))
	t.Cleanup(server.Close)
	for name, notes := range map[string]int{"status": 0, "addresses": 1} {
		stdout, stderr, err := run(t, name, "--kubeconfig", kubeconfigOf(t, server.URL))
		if strings.Count(stdout+stderr, "heraldctl install") != 1 || strings.Count(stderr, "note:") != notes {
			t.Errorf("%s returned %v, and printed:\n%s%s", name, err, stderr, stdout)
		}
	}
}
