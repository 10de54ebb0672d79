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
)

const (
	herald         = "metallb-system"
	controllerUser = "system:serviceaccount:" + herald + ":herald-controller"
)

// sharedServers is how many servers the short tests share. The start of a server costs more than most tests do.
const sharedServers = 2

// idle has the shared servers that no test uses now. nil stands for a server that has not been started.
var idle = make(chan *server, sharedServers)

func TestMain(m *testing.M) {
	// The tests mostly wait, so the number of cores is the wrong limit. The command line can still set another one.
	if err := flag.Set("test.parallel", "64"); err != nil {
		panic(err)
	}
	for range sharedServers {
		idle <- nil
	}
	m.Run()
	for range sharedServers {
		if s := <-idle; s != nil {
			s.stop()
			_ = os.RemoveAll(s.dir)
		}
	}
}

// controllers is a cluster with Herald's chart in it. It has no Pods: a test starts the controller as a process.
type controllers struct {
	server  *server
	config  *rest.Config // how controllers reach the server
	kube    kubernetes.Interface
	objects dynamic.Interface
	program string
	args    []string // what the chart gives to the controller
}

// sharedCluster waits for a shared server, which the test then has for itself. values are for the chart.
func sharedCluster(t *testing.T, values ...string) *controllers {
	t.Helper()
	needHerald(t)
	s := <-idle
	var c *controllers
	t.Cleanup(func() {
		if c != nil && !t.Failed() {
			if err := c.wipe(context.WithoutCancel(t.Context())); err != nil {
				t.Errorf("empty the cluster: %v", err)
			}
		}
		if s != nil && (c == nil || t.Failed()) { // the next test gets a new server
			s.end(t)
			_ = os.RemoveAll(s.dir)
			s = nil
		}
		idle <- s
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
	install(t, c.objects, "test", readCRDs(t))
	return c
}

// ownCluster is for a test that takes so long that other tests should not wait for its server.
func ownCluster(t *testing.T) *controllers {
	t.Helper()
	needHerald(t)
	c := clusterOn(t, startServer(t))
	install(t, c.objects, "test", readCRDs(t))
	return c
}

// needHerald skips the test before it starts a server in vain.
func needHerald(t *testing.T) {
	t.Helper()
	binaryPath(t, "controller", "build")
	binaryPath(t, "helm", "bin/helm")
}

// namespaces are those that tests may use.
func namespaces() []string { return []string{herald, "default", "shop", "bank", "blue", "green"} }

// clusterOn makes the namespaces, and installs the chart without its CRDs.
func clusterOn(t *testing.T, s *server, values ...string) *controllers {
	t.Helper()
	c := &controllers{
		server: s, config: s.config, program: binaryPath(t, "controller", "build"),
		kube: kubernetes.NewForConfigOrDie(s.config), objects: dynamic.NewForConfigOrDie(s.config),
	}
	for _, name := range namespaces() {
		c.apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`, name))
	}
	args := []string{"template", "herald", root + "/charts/herald", "--namespace", herald,
		"--set", strings.Join(append([]string{"crds.enabled=false"}, values...), ",")}
	text, err := c.run(t, binaryPath(t, "helm", "bin/helm"), args...)
	c.must(t, err)
	for _, u := range documents(t, text) {
		switch u.GetKind() {
		case "DaemonSet":
		case "Deployment":
			var d appsv1.Deployment
			c.must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &d))
			c.args = arguments(d.Spec.Template.Spec.Containers[0])
		default:
			c.applyObject(t, u)
		}
	}
	return c
}

// arguments returns the flags of the controller, and flags in place of its environment.
func arguments(c corev1.Container) []string {
	args := append(c.Args, "--namespace", herald)
	for _, e := range c.Env {
		if e.Name == "METALLB_ML_SECRET_NAME" {
			args = append(args, "--ml-secret-name", e.Value)
		}
	}
	return args
}

// wipe deletes what tests and controllers make. The controllers have ended.
func (c *controllers) wipe(ctx context.Context) error {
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
			ofKubernetes := (ns != "" && !slices.Contains(namespaces(), ns)) ||
				(u.GetKind() == "Service" && name == "kubernetes")
			if ofKubernetes || u.GetLabels()["helm.sh/chart"] != "" {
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

// apply applies the objects of a YAML text in their order.
func (c *controllers) apply(t *testing.T, text string) {
	t.Helper()
	for _, u := range documents(t, text) {
		c.applyObject(t, u)
	}
}

func (c *controllers) applyObject(t *testing.T, u *unstructured.Unstructured) {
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
func (c *controllers) tokenOf(t *testing.T, account string) string {
	t.Helper()
	r, err := c.kube.CoreV1().
		ServiceAccounts(herald).
		CreateToken(t.Context(), account, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	c.must(t, err)
	return r.Status.Token
}

// as returns a client with the token of a ServiceAccount in Herald's namespace.
func (c *controllers) as(t *testing.T, account string) kubernetes.Interface {
	t.Helper()
	config := rest.CopyConfig(c.server.config)
	config.BearerToken = c.tokenOf(t, account)
	return kubernetes.NewForConfigOrDie(config)
}

// kubeconfig returns the path of a file for a user with this token.
func (c *controllers) kubeconfig(t *testing.T, token string) string {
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
func (c *controllers) run(t *testing.T, path string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), path, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.Env = []string{"HOME=" + c.server.dir, "KUBECONFIG=" + c.kubeconfig(t, token), "GOGC=400"}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", path, strings.Join(args, " "), err, &stderr)
	}
	return string(out), err
}

// replica is one running controller.
type replica struct {
	*process
	metrics, live int
}

// start starts a replica with the flags and the rights that the chart gives it.
func (c *controllers) start(t *testing.T) *replica {
	t.Helper()
	r := &replica{metrics: freePort(t), live: freePort(t)}
	r.process = background(t, c.program, slices.Concat(c.args, []string{
		"--kubeconfig", c.kubeconfig(t, c.tokenOf(t, "herald-controller")),
		"--port", fmt.Sprint(r.metrics), "--health-probe-port", fmt.Sprint(r.live),
	})...)
	return r
}
