// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

const (
	heraldNamespace = "metallb-system"
	controllerUser  = "system:serviceaccount:" + heraldNamespace + ":herald-controller"
)

// sharedServers is how many API servers the short tests share. Starting one takes longer than most tests.
const sharedServers = 2

// idleServers holds the shared servers that are not in use. A nil entry has not been started yet.
var idleServers = make(chan *server, sharedServers)

func TestMain(m *testing.M) {
	// The tests mostly wait, so allow more of them than there are cores. The -parallel flag overrides this.
	if err := flag.Set("test.parallel", "64"); err != nil {
		panic(err)
	}
	for range sharedServers {
		idleServers <- nil
	}
	m.Run()
	for range sharedServers {
		if s := <-idleServers; s != nil {
			s.stop()
			_ = os.RemoveAll(s.dir)
		}
	}
}

// cluster is an API server with Herald's chart installed. No Pods run: tests start the controller as a process.
type cluster struct {
	server  *server
	config  *rest.Config // how controllers reach the server
	kube    kubernetes.Interface
	objects dynamic.Interface
	program string
	args    []string // the controller's flags, from the chart
}

// sharedCluster waits for exclusive use of a shared server, and installs the chart with the given values.
func sharedCluster(t *testing.T, values ...string) *cluster {
	t.Helper()
	requireBinaries(t)
	s := <-idleServers
	var c *cluster
	t.Cleanup(func() {
		if c != nil && !t.Failed() {
			if err := c.reset(context.WithoutCancel(t.Context())); err != nil {
				t.Errorf("reset the cluster: %v", err)
			}
		}
		if s != nil && (c == nil || t.Failed()) { // the next test gets a new server
			s.stopAndLog(t)
			_ = os.RemoveAll(s.dir)
			s = nil
		}
		idleServers <- s
	})
	if s != nil {
		c = clusterOn(t, s, values...)
		return c
	}
	dir, err := os.MkdirTemp("", "herald-api-") //nolint:usetesting // the server outlives the test
	if err != nil {
		t.Fatal(err)
	}
	s = newServer(t, dir)
	s.start(t)
	c = clusterOn(t, s, values...)
	installCRDs(t, c.objects, "test", readCRDs(t))
	return c
}

// dedicatedCluster starts a separate server for a long test, so that it does not block the others.
func dedicatedCluster(t *testing.T) *cluster {
	t.Helper()
	requireBinaries(t)
	c := clusterOn(t, startServer(t))
	installCRDs(t, c.objects, "test", readCRDs(t))
	return c
}

// requireBinaries skips the test if the controller or Helm has not been built.
func requireBinaries(t *testing.T) {
	t.Helper()
	binaryPath(t, "controller", "build")
	binaryPath(t, "helm", "bin/helm")
}

// namespaces are those that tests may use.
func namespaces() []string {
	return []string{heraldNamespace, "default", "shop", "bank", "blue", "green"}
}

// clusterOn creates the namespaces, and installs the chart without its CRDs.
func clusterOn(t *testing.T, s *server, values ...string) *cluster {
	t.Helper()
	c := &cluster{
		server: s, config: s.config, program: binaryPath(t, "controller", "build"),
		kube: kubernetes.NewForConfigOrDie(s.config), objects: dynamic.NewForConfigOrDie(s.config),
	}
	for _, name := range namespaces() {
		c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`, name))
	}
	args := []string{"template", "herald", repo.Path("charts/herald"), "--namespace", heraldNamespace,
		"--set", strings.Join(append([]string{"crds.enabled=false"}, values...), ",")}
	text, err := c.run(t, binaryPath(t, "helm", "bin/helm"), args...)
	c.must(t, err)
	for _, u := range documents(t, text) {
		switch u.GetKind() {
		case "DaemonSet":
		case "Deployment":
			var d appsv1.Deployment
			c.must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &d))
			c.args = controllerArgs(d.Spec.Template.Spec.Containers[0])
		default:
			c.applyObject(t, u)
		}
	}
	return c
}

// controllerArgs returns the controller's flags, with its environment variables converted to flags.
func controllerArgs(c corev1.Container) []string {
	args := append(c.Args, "--namespace", heraldNamespace)
	for _, e := range c.Env {
		if e.Name == "METALLB_ML_SECRET_NAME" {
			args = append(args, "--ml-secret-name", e.Value)
		}
	}
	return args
}

// reset deletes the objects that tests and controllers create. All controllers must have exited.
func (c *cluster) reset(ctx context.Context) error {
	core := corev1.SchemeGroupVersion.WithResource
	metallb := schema.GroupVersion{Group: "metallb.io", Version: "v1beta1"}.WithResource
	var errs []error
	for _, gvr := range []schema.GroupVersionResource{
		core("services"), core("nodes"), core("pods"), core("events"), core("configmaps"), core("secrets"),
		{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}, endpointSlices, roleBindings,
		pools, ipReservations, l2Advertisements, bgpPeers,
		metallb("bgpadvertisements"), metallb("bfdprofiles"), metallb("communities"), metallb("configurationstates"),
	} {
		list, err := c.objects.Resource(gvr).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, u := range list.Items {
			ns := u.GetNamespace()
			name := u.GetName()
			builtIn := (ns != "" && !slices.Contains(namespaces(), ns)) ||
				(u.GetKind() == "Service" && name == "kubernetes")
			if builtIn || u.GetLabels()["helm.sh/chart"] != "" {
				continue
			}
			objects := c.objects.Resource(gvr).Namespace(ns)
			errs = append(errs, objects.Delete(ctx, name, metav1.DeleteOptions{}))
			if len(u.GetFinalizers()) > 0 {
				_, err := objects.Patch(ctx, name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`),
					metav1.PatchOptions{})
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// documents reads a YAML file with several objects.
func documents(t *testing.T, text string) []*unstructured.Unstructured {
	t.Helper()
	var out []*unstructured.Unstructured
	for doc := range strings.SplitSeq("\n"+text, "\n---") {
		u := &unstructured.Unstructured{}
		if err := decode([]byte(doc), &u.Object); err != nil {
			t.Fatalf("%v in\n%s", err, doc)
		}
		if len(u.Object) > 0 {
			out = append(out, u)
		}
	}
	return out
}

// apply applies the objects of a manifest in order.
func (c *cluster) apply(t *testing.T, text string) {
	t.Helper()
	for _, u := range documents(t, text) {
		c.applyObject(t, u)
	}
}

func (c *cluster) applyObject(t *testing.T, u *unstructured.Unstructured) {
	t.Helper()
	if u.GetKind() == "Service" && u.GetNamespace() == "" {
		u.SetNamespace("default")
	}
	_, err := c.objects.Resource(resourceOf(u)).Namespace(u.GetNamespace()).
		Apply(t.Context(), u.GetName(), u, metav1.ApplyOptions{FieldManager: "test", Force: true})
	if err != nil {
		t.Fatalf("apply %s %s: %v", u.GetKind(), u.GetName(), err)
	}
}

// tokenOf returns a token of a ServiceAccount in Herald's namespace.
func (c *cluster) tokenOf(t *testing.T, account string) string {
	t.Helper()
	r, err := c.kube.CoreV1().
		ServiceAccounts(heraldNamespace).
		CreateToken(t.Context(), account, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	c.must(t, err)
	return r.Status.Token
}

// clientFor returns a client with the token of a ServiceAccount in Herald's namespace.
func (c *cluster) clientFor(t *testing.T, account string) kubernetes.Interface {
	t.Helper()
	config := rest.CopyConfig(c.server.config)
	config.BearerToken = c.tokenOf(t, account)
	return kubernetes.NewForConfigOrDie(config)
}

// kubeconfig writes a kubeconfig for the token, and returns its path.
func (c *cluster) kubeconfig(t *testing.T, token string) string {
	t.Helper()
	return writeFile(
		t,
		t.TempDir(),
		"kubeconfig",
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Config","current-context":"x",
"contexts":[{"name":"x","context":{"cluster":"x","user":"x"}}],
"clusters":[{"name":"x","cluster":{"server":%q,"insecure-skip-tls-verify":true}}],
"users":[{"name":"x","user":{"token":%q}}]}`, c.config.Host, token),
	)
}

// run runs a program as administrator, and returns its standard output. The error contains its standard error.
func (c *cluster) run(t *testing.T, path string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), path, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.Env = []string{"HOME=" + c.server.dir, "KUBECONFIG=" + c.kubeconfig(t, adminToken), "GOGC=400"}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", path, strings.Join(args, " "), err, &stderr)
	}
	return string(out), err
}

// replica is one running controller.
type replica struct {
	*process
	metricsPort, healthPort int
}

// start starts a replica with the chart's flags and RBAC permissions.
func (c *cluster) start(t *testing.T) *replica {
	t.Helper()
	r := &replica{metricsPort: freePort(t), healthPort: freePort(t)}
	r.process = startProcess(t, c.program, slices.Concat(c.args, []string{
		"--kubeconfig", c.kubeconfig(t, c.tokenOf(t, "herald-controller")),
		"--port", fmt.Sprint(r.metricsPort), "--health-probe-port", fmt.Sprint(r.healthPort),
	})...)
	return r
}
