// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

var chartDir = repo.Path("charts/herald")

const (
	// poolColumn is the name of a printer column in the CRD of pools. olderChart renames it to olderPoolColumn.
	poolColumn      = "DHCP Clients"
	olderPoolColumn = "Older Column"
)

// TestHelm tests the lifecycle of a release with each major version of Helm, starting without CRDs. Helm 3 updates
// objects with patches, and Helm 4 with server-side apply.
func TestHelm(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"helm3", "helm"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			r := newRelease(t, binaryPath(t, program, "bin/"+program))
			r.installs(t)
			r.upgrades(t)
			r.rollsBack(t)
			r.uninstalls(t)
			r.reinstalls(t)
			r.keepsPoolWithoutValue(t)
			r.rejectsUnmanagedPool(t)
			r.cleansUpOwnClass(t)
		})
	}
}

// release is the "herald" Helm release in a dedicated cluster.
type release struct {
	*cluster
	helm string
	// olderChart is the directory of a chart with another CRD, as an earlier version of Herald would have.
	olderChart string
	// poolUID is the UID of the "default" pool, which must never be recreated.
	poolUID types.UID
}

func newRelease(t *testing.T, helm string) *release {
	t.Helper()
	program := binaryPath(t, "controller", "build")
	s := startServer(t)
	c := &cluster{
		server: s, config: s.config, program: program,
		kube: kubernetes.NewForConfigOrDie(s.config), objects: dynamic.NewForConfigOrDie(s.config),
	}
	c.apply(t, `{apiVersion: v1, kind: Namespace, metadata: {name: metallb-system}}`)

	const file = "files/crds/metallb.io_ipaddresspools.yaml"
	older := t.TempDir()
	c.must(t, os.CopyFS(older, os.DirFS(chartDir)))
	crd, err := os.ReadFile(filepath.Join(older, file))
	c.must(t, err)
	writeFile(t, older, file, strings.ReplaceAll(string(crd), poolColumn, olderPoolColumn))
	return &release{cluster: c, helm: helm, olderChart: older}
}

// runHelm runs a Helm command on the release, and returns its output.
func (r *release) runHelm(t *testing.T, verb string, args ...string) string {
	t.Helper()
	out, err := r.run(t, r.helm, append([]string{verb, "herald", "--namespace=" + heraldNamespace}, args...)...)
	r.must(t, err)
	return out
}

// startDeployed starts a controller with the flags that its Deployment has now.
func (r *release) startDeployed(t *testing.T) *replica {
	t.Helper()
	deployment, err := r.kube.AppsV1().Deployments(heraldNamespace).Get(t.Context(), "herald-controller",
		metav1.GetOptions{})
	r.must(t, err)
	r.args = controllerArgs(deployment.Spec.Template.Spec.Containers[0])
	return r.start(t)
}

// rollOut is like startDeployed, and waits until the controller is ready.
func (r *release) rollOut(t *testing.T) *replica {
	t.Helper()
	controller := r.startDeployed(t)
	controller.waitReady(t)
	return controller
}

// waitForPoolRanges waits until the pool "default" has these ranges, and checks that it is still the same object.
func (r *release) waitForPoolRanges(t *testing.T, ranges string) {
	t.Helper()
	r.waitForField(t, pools, heraldNamespace, "default", "{.spec.addresses[*]}", "^"+ranges+"$")
	pool, err := r.objects.Resource(pools).Namespace(heraldNamespace).Get(t.Context(), "default", metav1.GetOptions{})
	r.must(t, err)
	if r.poolUID != "" && r.poolUID != pool.GetUID() {
		t.Error("the pool was deleted and created again")
	}
	r.poolUID = pool.GetUID()
}

func (r *release) waitForCRDColumn(t *testing.T, column string) {
	t.Helper()
	r.waitForField(t, crdResource, "", "ipaddresspools.metallb.io", "{..additionalPrinterColumns[*].name}", column)
}

func (r *release) installs(t *testing.T) {
	t.Helper()
	r.runHelm(t, "install", r.olderChart, "--set=dhcp=true,addresses=192.0.2.1-192.0.2.9")
	defer r.rollOut(t).stop(t)
	r.waitForPoolRanges(t, "192.0.2.1-192.0.2.9")
	r.waitForField(t, pools, heraldNamespace, "dhcp", "{.spec.dhcp.maxLeases}", "^32$")
	for _, name := range []string{"default", "dhcp"} {
		r.waitForField(t, l2Advertisements, heraldNamespace, name, "{.spec.ipAddressPools[*]}", "^"+name+"$")
	}
	r.createService(t, "web")
	r.waitForIP(t, "web", "192.0.2.1")

	// The controller may write only these pools.
	const path = "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools"
	r.checkAttempts(t, r.tokenOf(t, "herald-controller"),
		attempt{http.MethodPost, path, `{"metadata": {"name": "other"}}`, "cannot create"},
		attempt{http.MethodPatch, path + "/other", `{}`, "cannot patch"},
		attempt{http.MethodPatch, path + "/default", `{"metadata": {"finalizers": ["a.b/c"]}}`, "may not change"})
}

// upgrades checks that an upgrade changes the pool and the CRD, and preserves fields that others have written.
func (r *release) upgrades(t *testing.T) {
	t.Helper()
	r.patch(t, pools, heraldNamespace, "default", `{"spec": {"addresses": ["192.0.2.1/32"], "avoidBuggyIPs": true}}`)
	r.apply(t, `{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, passwordSecret: {name: tor}}}`)
	r.runHelm(t, "upgrade", chartDir, "--reset-then-reuse-values", "--set=addresses={192.0.2.0/28,fd00::/120}")
	r.waitForCRDColumn(t, poolColumn)
	defer r.rollOut(t).stop(t)
	r.waitForPoolRanges(t, "192.0.2.0/28 fd00::/120")
	r.waitForField(t, pools, heraldNamespace, "default", "{.spec.avoidBuggyIPs}", "^true$")
	r.speakersMayReadPassword(t)
}

func (r *release) speakersMayReadPassword(t *testing.T) {
	t.Helper()
	roles := roleBindings.GroupVersion().WithResource("roles")
	r.waitForField(t, roles, heraldNamespace, "herald-speaker-passwords", "{.rules[*].resourceNames[*]}", "^tor$")
}

func (r *release) rollsBack(t *testing.T) {
	t.Helper()
	r.runHelm(t, "rollback", "1")
	r.waitForCRDColumn(t, olderPoolColumn)
	r.speakersMayReadPassword(t) // no controller runs that could have restored it
	defer r.rollOut(t).stop(t)
	r.waitForPoolRanges(t, "192.0.2.1-192.0.2.9")
}

// uninstalls checks that the pool and the CRD survive, and that heraldctl removes the conditions that Helm leaves on
// Services.
func (r *release) uninstalls(t *testing.T) {
	t.Helper()
	r.runHelm(t, "uninstall")
	r.waitForField(t, services, "default", "web", allocatedCondition, "^True ")
	r.must(t, r.heraldctlUninstall(t))
	r.waitForField(t, services, "default", "web", "{.status.conditions[*].type}", "^$")
	r.waitForPoolRanges(t, "192.0.2.1-192.0.2.9")
}

// heraldctl runs heraldctl with the release's version of Helm on the PATH.
func (r *release) heraldctl(t *testing.T, args ...string) (string, error) {
	t.Helper()
	path := t.TempDir()
	r.must(t, os.Symlink(r.helm, filepath.Join(path, "helm")))
	return r.run(t, "env", append([]string{"PATH=" + path, binaryPath(t, "heraldctl", "build")}, args...)...)
}

func (r *release) heraldctlUninstall(t *testing.T, args ...string) error {
	t.Helper()
	_, err := r.heraldctl(t, append([]string{"uninstall", "--yes"}, args...)...)
	return err
}

// cleansUpOwnClass checks that heraldctl reads the class from the release, and refuses to clean up while another
// release is installed.
func (r *release) cleansUpOwnClass(t *testing.T) {
	t.Helper()
	r.runHelm(t, "upgrade", chartDir, "--set=loadBalancerClass=example.com/own")
	r.apply(t, `{apiVersion: v1, kind: Service, metadata: {name: own},
spec: {type: LoadBalancer, loadBalancerClass: example.com/own, ports: [{port: 80}]}}`)
	controller := r.rollOut(t)
	r.waitForField(t, services, "default", "own", allocatedCondition, "^True ")
	controller.stop(t)

	err := r.heraldctlUninstall(t, "--release=other")
	r.must(t, matches(fmt.Sprint(err), "Herald still runs as Deployment metallb-system/herald-controller"))
	r.must(t, r.heraldctlUninstall(t))
	r.waitForField(t, services, "default", "own", "{.status.conditions[*].type}", "^$")
	r.waitForField(t, services, "default", "web", allocatedCondition, "^True ")
}

// reinstalls checks that a new release adopts the pool and the CRD of the previous one, and deletes the DHCP pool.
func (r *release) reinstalls(t *testing.T) {
	t.Helper()
	r.runHelm(t, "install", chartDir, "--set=addresses=192.0.2.0/27,dhcp=false")
	r.waitForCRDColumn(t, poolColumn)
	defer r.rollOut(t).stop(t)
	r.waitForPoolRanges(t, "192.0.2.0/27")
	r.waitForNames(t, pools, "default")
	r.waitForNames(t, l2Advertisements, "default")
	r.waitForIP(t, "web", "192.0.2.1")
}

// keepsPoolWithoutValue checks that an upgrade without the values revokes no IP.
func (r *release) keepsPoolWithoutValue(t *testing.T) {
	t.Helper()
	r.runHelm(t, "upgrade", chartDir, "--reset-values")
	defer r.rollOut(t).stop(t)
	r.waitForReconcile(t)
	r.waitForPoolRanges(t, "192.0.2.0/27")
	r.waitForNames(t, l2Advertisements, "default")
	r.waitForIP(t, "web", "192.0.2.1")
}

// rejectsUnmanagedPool checks that Helm fails if a pool that the chart does not manage has the same name.
func (r *release) rejectsUnmanagedPool(t *testing.T) {
	t.Helper()
	r.patch(t, pools, heraldNamespace, "default", `{"metadata": {"labels": null}}`)
	_, err := r.run(t, r.helm, "upgrade", "herald", chartDir, "--namespace", heraldNamespace,
		"--set=addresses=192.0.2.0/26")
	r.must(t, matches(fmt.Sprint(err), "IPAddressPool default already exists"))
}
