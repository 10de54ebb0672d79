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
)

const (
	chartDir = root + "/charts/herald"
	// poolColumn is the name of a printer column in the CRD of pools. olderChart renames it to olderPoolColumn.
	poolColumn      = "DHCP Clients"
	olderPoolColumn = "Older Column"
)

// TestHelm takes a release through its life with each major version of Helm, in a cluster that has no CRDs at first.
// The versions differ in how they update objects: Helm 3 computes patches, and Helm 4 uses server-side apply.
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
			r.installsAgain(t)
			r.keepsPoolWithoutValue(t)
			r.refusesForeignPool(t)
			r.cleansUpOwnClass(t)
		})
	}
}

// release is the Helm release "herald" in a cluster of its own.
type release struct {
	*controllers
	helm string
	// olderChart is the directory of a chart with another CRD, as an earlier version of Herald would have.
	olderChart string
	// poolUID is the UID of the pool "default", which must never be created a second time.
	poolUID types.UID
}

func newRelease(t *testing.T, helm string) *release {
	t.Helper()
	program := binaryPath(t, "controller", "build")
	s := startServer(t)
	c := &controllers{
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
	return &release{controllers: c, helm: helm, olderChart: older}
}

// do runs a command of Helm for the release, and returns its output.
func (r *release) do(t *testing.T, verb string, args ...string) string {
	t.Helper()
	out, err := r.run(t, r.helm, append([]string{verb, "herald", "--namespace=" + herald}, args...)...)
	r.must(t, err)
	return out
}

// startDeployed starts a controller with the flags that its Deployment has now.
func (r *release) startDeployed(t *testing.T) *replica {
	t.Helper()
	deployment, err := r.kube.AppsV1().Deployments(herald).Get(t.Context(), "herald-controller", metav1.GetOptions{})
	r.must(t, err)
	r.args = arguments(deployment.Spec.Template.Spec.Containers[0])
	return r.start(t)
}

// rollOut is like startDeployed, and waits until the controller is ready.
func (r *release) rollOut(t *testing.T) *replica {
	t.Helper()
	controller := r.startDeployed(t)
	controller.ready(t)
	return controller
}

// poolHas waits until the pool "default" has these ranges, and checks that it is still the same object.
func (r *release) poolHas(t *testing.T, ranges string) {
	t.Helper()
	r.prints(t, pools, herald, "default", "{.spec.addresses[*]}", "^"+ranges+"$")
	pool, err := r.objects.Resource(pools).Namespace(herald).Get(t.Context(), "default", metav1.GetOptions{})
	r.must(t, err)
	if r.poolUID != "" && r.poolUID != pool.GetUID() {
		t.Error("the pool was deleted and created again")
	}
	r.poolUID = pool.GetUID()
}

func (r *release) crdHas(t *testing.T, column string) {
	t.Helper()
	r.prints(t, crdResource, "", "ipaddresspools.metallb.io", "{..additionalPrinterColumns[*].name}", column)
}

func (r *release) installs(t *testing.T) {
	t.Helper()
	r.do(t, "install", r.olderChart, "--set=dhcp=true,addresses=192.0.2.1-192.0.2.9")
	defer r.rollOut(t).stop(t)
	r.poolHas(t, "192.0.2.1-192.0.2.9")
	r.prints(t, pools, herald, "dhcp", "{.spec.dhcp.maxLeases}", "^32$")
	for _, name := range []string{"default", "dhcp"} {
		r.prints(t, l2Advertisements, herald, name, "{.spec.ipAddressPools[*]}", "^"+name+"$")
	}
	r.service(t, "web")
	r.has(t, "web", "192.0.2.1")

	// The controller's token is good for these pools only.
	const path = "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools"
	r.attempts(t, r.tokenOf(t, "herald-controller"),
		attempt{http.MethodPost, path, `{"metadata": {"name": "other"}}`, "cannot create"},
		attempt{http.MethodPatch, path + "/other", `{}`, "cannot patch"},
		attempt{http.MethodPatch, path + "/default", `{"metadata": {"finalizers": ["a.b/c"]}}`, "may not change"})
}

// upgrades: an upgrade changes the pool and the CRD. It keeps what the user and the controller have written.
func (r *release) upgrades(t *testing.T) {
	t.Helper()
	r.patch(t, pools, herald, "default", `{"spec": {"addresses": ["192.0.2.1/32"], "avoidBuggyIPs": true}}`)
	r.apply(t, `{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, passwordSecret: {name: tor}}}`)
	r.do(t, "upgrade", chartDir, "--reset-then-reuse-values", "--set=addresses={192.0.2.0/28,fd00::/120}")
	r.crdHas(t, poolColumn)
	defer r.rollOut(t).stop(t)
	r.poolHas(t, "192.0.2.0/28 fd00::/120")
	r.prints(t, pools, herald, "default", "{.spec.avoidBuggyIPs}", "^true$")
	r.speakersMayReadPassword(t)
}

func (r *release) speakersMayReadPassword(t *testing.T) {
	t.Helper()
	roles := roleBindings.GroupVersion().WithResource("roles")
	r.prints(t, roles, herald, "herald-speaker-passwords", "{.rules[*].resourceNames[*]}", "^tor$")
}

func (r *release) rollsBack(t *testing.T) {
	t.Helper()
	r.do(t, "rollback", "1")
	r.crdHas(t, olderPoolColumn)
	r.speakersMayReadPassword(t) // no controller runs that could have restored it
	defer r.rollOut(t).stop(t)
	r.poolHas(t, "192.0.2.1-192.0.2.9")
}

// uninstalls: the pool and the CRD stay. Helm also leaves the Service's conditions, which heraldctl then removes.
func (r *release) uninstalls(t *testing.T) {
	t.Helper()
	r.do(t, "uninstall")
	r.prints(t, services, "default", "web", allocatedCondition, "^True ")
	r.must(t, r.heraldctlUninstall(t))
	r.prints(t, services, "default", "web", "{.status.conditions[*].type}", "^$")
	r.poolHas(t, "192.0.2.1-192.0.2.9")
}

// heraldctlUninstall runs heraldctl uninstall with the release's version of Helm on the PATH.
func (r *release) heraldctlUninstall(t *testing.T, args ...string) error {
	t.Helper()
	path := t.TempDir()
	r.must(t, os.Symlink(r.helm, filepath.Join(path, "helm")))
	command := []string{"PATH=" + path, binaryPath(t, "heraldctl", "build"), "uninstall", "--yes"}
	_, err := r.run(t, "env", append(command, args...)...)
	return err
}

// cleansUpOwnClass: heraldctl takes the class from the release, and refuses to clean up under a release that it was not
// asked to remove.
func (r *release) cleansUpOwnClass(t *testing.T) {
	t.Helper()
	r.do(t, "upgrade", chartDir, "--set=loadBalancerClass=example.com/own")
	r.apply(t, `{apiVersion: v1, kind: Service, metadata: {name: own},
spec: {type: LoadBalancer, loadBalancerClass: example.com/own, ports: [{port: 80}]}}`)
	controller := r.rollOut(t)
	r.prints(t, services, "default", "own", allocatedCondition, "^True ")
	controller.stop(t)

	err := r.heraldctlUninstall(t, "--release=other")
	r.must(t, matches(fmt.Sprint(err), "Herald still runs as DaemonSet metallb-system/herald-speaker"))
	r.must(t, r.heraldctlUninstall(t))
	r.prints(t, services, "default", "own", "{.status.conditions[*].type}", "^$")
	r.prints(t, services, "default", "web", allocatedCondition, "^True ")
}

// installsAgain: a new release updates the pool and the CRD that the previous one has left, and deletes the DHCP pool.
func (r *release) installsAgain(t *testing.T) {
	t.Helper()
	r.do(t, "install", chartDir, "--set=addresses=192.0.2.0/27")
	r.crdHas(t, poolColumn)
	defer r.rollOut(t).stop(t)
	r.poolHas(t, "192.0.2.0/27")
	r.lists(t, pools, "default")
	r.lists(t, l2Advertisements, "default")
	r.has(t, "web", "192.0.2.1")
}

// keepsPoolWithoutValue: an upgrade that forgets the values takes no IP away.
func (r *release) keepsPoolWithoutValue(t *testing.T) {
	t.Helper()
	r.do(t, "upgrade", chartDir, "--reset-values")
	defer r.rollOut(t).stop(t)
	r.caughtUp(t)
	r.poolHas(t, "192.0.2.0/27")
	r.lists(t, l2Advertisements, "default")
	r.has(t, "web", "192.0.2.1")
}

// refusesForeignPool: Helm reports a pool that has the name of the chart's, but is somebody else's.
func (r *release) refusesForeignPool(t *testing.T) {
	t.Helper()
	r.patch(t, pools, herald, "default", `{"metadata": {"labels": null}}`)
	_, err := r.run(t, r.helm, "upgrade", "herald", chartDir, "--namespace", herald, "--set=addresses=192.0.2.0/26")
	r.must(t, matches(fmt.Sprint(err), "IPAddressPool default already exists"))
}
