// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	firstValues = `
ipAddressPools: [{name: lan, labels: {zone: a}, spec: {addresses: [192.0.2.1-192.0.2.9, "fd00::/120"]}}]
l2Advertisements: [{name: all}]
bgpAdvertisements: [{name: zone, spec: {ipAddressPoolSelectors: [{matchLabels: {zone: a}}], communities: [local]}}]
bgpPeers: [{name: tor, spec: {myASN: 4200000000, peerASN: 64600, peerAddress: 192.168.2.200, bfdProfile: fast}}]
bfdProfiles: [{name: fast, spec: {receiveInterval: 100}}]
communities: [{name: known, spec: {communities: [{name: local, value: "65535:65282"}]}}]
# Optional parts of the chart, for the drift check.
commonLabels: {team: net}
networkpolicies: {enabled: true, defaultDeny: true}
prometheus: {secure: true, serviceAccount: prometheus, grafanaDashboard: {enabled: true}}
speaker: {netAdmin: true, startupProbe: {enabled: true, initialDelaySeconds: 0}}`

	// secondValues renames the pool, removes a field, empties a list, and omits the other lists.
	secondValues = `
ipAddressPools: [{name: office, spec: {addresses: [192.0.2.0/28]}}]
bgpPeers: [{name: tor, spec: {myASN: 4200000000, peerASN: 64601, peerAddress: 192.168.2.200}}]
bfdProfiles: []
speaker: {netAdmin: false}`

	// splitValues moves the IP of the Service from the pool of firstValues to a new one.
	splitValues = `
ipAddressPools: [{name: lan, spec: {addresses: [192.0.2.8/31]}}, {name: split, spec: {addresses: [192.0.2.0/29]}}]`

	// swappedValues exchanges those ranges, and lists the pool that gives up the assigned IP first.
	swappedValues = `
ipAddressPools: [{name: split, spec: {addresses: [192.0.2.8/31]}}, {name: lan, spec: {addresses: [192.0.2.0/29]}}]`

	// movedValues moves the assigned IP back. After the first write, no pool contains it.
	movedValues = `
ipAddressPools: [{name: lan, spec: {addresses: [192.0.2.16/31]}}, {name: split, spec: {addresses: [192.0.2.0/28]}}]`

	// invalidValues is a split with a mistake in the last write.
	invalidValues = `
ipAddressPools: [{name: valid, spec: {addresses: [192.0.2.8/31]}}, {name: lan, spec: {addresses: [192.0.2.0/33]}}]`

	unmanagedValues = `ipAddressPools: [{name: manual, spec: {addresses: [10.0.0.0/24]}}]`

	peerFields = "{.spec.myASN}/{.spec.peerASN}/{.spec.bfdProfile}"
)

var bfdProfiles = pools.GroupVersion().WithResource("bfdprofiles")

// TestHelmValues tests the objects defined in chart values, from the first install to uninstall.
func TestHelmValues(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"helm3", "helm"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			r := newRelease(t, binaryPath(t, program, "bin/"+program))
			r.requireStableIPs(t)
			r.runHelm(t, "install", chartDir, valuesFlag(t, firstValues))
			r.hasNoDrift(t, r.runHelm(t, "template", chartDir, valuesFlag(t, firstValues)))
			r.createsObjects(t)
			firstArgs := r.args
			r.updatesAndPrunes(t)
			r.oldLeaderWaitsForRollback(t, firstArgs)
			r.stallsOnInvalidObjects(t)
			r.splitsPoolAndKeepsCopy(t)
			r.movesRanges(t)
			r.runHelm(t, "uninstall")
			r.waitForNames(t, pools, "lan manual split")
		})
	}
}

func valuesFlag(t *testing.T, values string) string {
	t.Helper()
	return "--values=" + writeFile(t, t.TempDir(), "values.yaml", values)
}

// waitForNames waits until exactly these objects exist.
func (r *release) waitForNames(t *testing.T, resource schema.GroupVersionResource, want string) {
	t.Helper()
	eventually(t, "list "+resource.Resource, func(ctx context.Context) error {
		list, err := r.objects.Resource(resource).Namespace(heraldNamespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var names []string
		for _, item := range list.Items {
			names = append(names, item.GetName())
		}
		if got := strings.Join(names, " "); got != want {
			return fmt.Errorf("want %q, got %q", want, got)
		}
		return nil
	})
}

func (r *release) createsObjects(t *testing.T) {
	t.Helper()
	defer r.rollOut(t).stop(t)
	r.createService(t, "web")
	r.waitForIP(t, "web", "192.0.2.1")
	r.waitForField(t, pools, heraldNamespace, "lan", "{.metadata.labels.zone}", "^a$")
	r.waitForField(t, bgpPeers, heraldNamespace, "tor", peerFields, "^4200000000/64600/fast$")
	r.waitForNames(t, bfdProfiles, "fast")
	r.waitForNames(t, pools.GroupVersion().WithResource("bgpadvertisements"), "zone")
	r.waitForNames(t, pools.GroupVersion().WithResource("communities"), "known")
	r.waitForNames(t, l2Advertisements, "all")
	r.delete(t, l2Advertisements, heraldNamespace, "all")
	r.waitForNames(t, l2Advertisements, "all")

	r.createPool(t, "manual", "198.51.100.0/28")
	const path = "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools/manual"
	r.checkAttempts(t, r.tokenOf(t, "herald-controller"),
		attempt{http.MethodPatch, path, `{}`, "cannot patch"},
		attempt{http.MethodDelete, path, "", "may delete only"})
}

func (r *release) updatesAndPrunes(t *testing.T) {
	t.Helper()
	r.runHelm(t, "upgrade", chartDir, valuesFlag(t, secondValues))
	defer r.rollOut(t).stop(t)
	r.waitForNames(t, pools, "manual office")
	r.waitForNames(t, bfdProfiles, "")
	r.waitForField(t, bgpPeers, heraldNamespace, "tor", peerFields, "^4200000000/64601/$")
	r.waitForField(t, services, "default", "web", `{.metadata.annotations.metallb\.io/ip-allocated-from-pool}`,
		"^office$")
	r.waitForNames(t, l2Advertisements, "all")
}

// oldLeaderWaitsForRollback elects a replica of the first revision after the second has been applied, as a rolling
// update can. It writes nothing until its values are current again.
func (r *release) oldLeaderWaitsForRollback(t *testing.T, firstArgs []string) {
	t.Helper()
	r.delete(t, bgpPeers, heraldNamespace, "tor")
	r.args = firstArgs
	controller := r.start(t)
	defer controller.stop(t)
	eventually(t, "the old leader declines to write", func(context.Context) error {
		return matches(tail(controller.log, 100), "check the chart values.*do not match ConfigMap")
	})
	r.waitForNames(t, pools, "manual office")
	r.waitForNames(t, bgpPeers, "")

	r.runHelm(t, "rollback", "1")
	r.waitForNames(t, pools, "lan manual")
	r.waitForNames(t, bfdProfiles, "fast")
	r.waitForField(t, bgpPeers, heraldNamespace, "tor", peerFields, "^4200000000/64600/fast$")
}

// applyTemplate applies the output of helm template, as Argo CD does, so the chart cannot see the cluster.
func (r *release) applyTemplate(t *testing.T, values string) {
	t.Helper()
	r.apply(t, r.runHelm(t, "template", chartDir, "--set=crds.enabled=false", valuesFlag(t, values)))
}

func (r *release) stallsOnInvalidObjects(t *testing.T) {
	t.Helper()
	const unmanaged = "IPAddressPool manual already exists"
	_, err := r.run(t, r.helm, "upgrade", "herald", chartDir, "--namespace", heraldNamespace,
		"--set=speaker.netAdmin=false", valuesFlag(t, unmanagedValues))
	r.must(t, matches(fmt.Sprint(err), unmanaged))

	r.stalls(t, unmanagedValues, "not ready.*"+unmanaged)
	r.stalls(t, invalidValues, "not ready.*IPAddressPool lan.*spec.addresses", "check the chart values.*spec.addresses")
	r.stalls(t, "addresses: 192.0.2.9-192.0.2.1", "not ready.*addresses: .*192.0.2.9-192.0.2.1.* ends before it starts")
	r.stalls(t, "addresses: 10.1.0.0/28,10.1.0.8/29", "not ready.*addresses: .*10.1.0.0/28.* overlaps with .*10.1.0.8/29")
}

// stalls checks that the controller logs the mistake, does not become ready, and changes nothing even as the leader.
func (r *release) stalls(t *testing.T, values string, logged ...string) {
	t.Helper()
	r.applyTemplate(t, values)
	controller := r.startDeployed(t)
	defer controller.stop(t)
	r.waitForLeader(t, "")
	eventually(t, "the controller reports the values", func(ctx context.Context) error {
		_, err := get(ctx, controller.healthPort, "/readyz")
		return errors.Join(matches(fmt.Sprint(err), "chart failed"), matches(tail(controller.log, 100), logged...))
	})
	r.waitForField(t, pools, heraldNamespace, "manual", "{.spec.addresses[*]}", "^198.51.100.0/28$")
	r.waitForNames(t, pools, "lan manual")
}

// splitsPoolAndKeepsCopy gives a user's pool the labels of a listed one, as copying its manifest would.
func (r *release) splitsPoolAndKeepsCopy(t *testing.T) {
	t.Helper()
	original, err := r.objects.Resource(pools).Namespace(heraldNamespace).Get(t.Context(), "lan", metav1.GetOptions{})
	r.must(t, err)
	labels, err := json.Marshal(original.GetLabels())
	r.must(t, err)
	r.patch(t, pools, heraldNamespace, "manual", fmt.Sprintf(`{"metadata": {"labels": %s}}`, labels))

	r.applyTemplate(t, splitValues+"\nl2Advertisements: []")
	defer r.rollOut(t).stop(t)
	r.waitForField(t, services, "default", "web", `{.metadata.annotations.metallb\.io/ip-allocated-from-pool}`,
		"^split$")
	r.waitForNames(t, l2Advertisements, "") // the last write
	r.waitForNames(t, pools, "lan manual split")
}

// movesRanges moves the Service's range between existing pools. requireStableIPs checks that it never loses its IP.
func (r *release) movesRanges(t *testing.T) {
	t.Helper()
	const allocatedFrom = `{.metadata.annotations.metallb\.io/ip-allocated-from-pool}`
	for _, step := range []struct{ values, pool string }{{swappedValues, "^lan$"}, {movedValues, "^split$"}} {
		r.applyTemplate(t, step.values)
		controller := r.rollOut(t)
		r.waitForField(t, services, "default", "web", allocatedFrom, step.pool)
		controller.stop(t)
	}
}

// serverDefaults are the only fields that the API server may add to a rendered object. None is part of an atomic
// value, so whoever applies the manifest does not own them.
var serverDefaults = []string{
	"conversion", "creationTimestamp", "dnsPolicy", "imagePullPolicy", "progressDeadlineSeconds", "restartPolicy",
	"rollingUpdate", "schedulerName", "serviceAccount", "terminationMessagePath", "terminationMessagePolicy",
}

// hasNoDrift compares each rendered object with what the API server stores.
func (r *release) hasNoDrift(t *testing.T, manifest string) {
	t.Helper()
	for _, rendered := range documents(t, manifest) {
		stored, err := r.objects.Resource(resourceOf(rendered)).Namespace(rendered.GetNamespace()).
			Get(t.Context(), rendered.GetName(), metav1.GetOptions{})
		r.must(t, err)
		diff := cmp.Diff(content(t, rendered), content(t, stored), cmp.FilterPath(isDefault, cmp.Ignore()))
		if diff != "" {
			t.Errorf("%s %s (-rendered +stored):\n%s", rendered.GetKind(), rendered.GetName(), diff)
		}
	}
}

// content returns an object without metadata and status. The round trip gives all numbers the same type.
func content(t *testing.T, object *unstructured.Unstructured) map[string]any {
	t.Helper()
	text, err := object.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	fields := documents(t, string(text))[0].Object
	delete(fields, "metadata")
	delete(fields, "status")
	return fields
}

// isDefault reports whether a field was not rendered, and is either stored as null or listed in serverDefaults.
func isDefault(path cmp.Path) bool {
	field, ok := path.Last().(cmp.MapIndex)
	if !ok {
		return false
	}
	rendered, stored := field.Values()
	return !rendered.IsValid() && (stored.IsNil() || slices.Contains(serverDefaults, field.Key().String()))
}
