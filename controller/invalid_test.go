// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// deleted stands for the deletion of an object where a spec is expected.
const deleted = "deleted"

// invalidEdit is a change that sets a Valid condition to False.
type invalidEdit struct {
	reason reason.Code
	// object is "Kind/name". It is created if it does not exist.
	object string
	// spec is merged into the object's spec.
	spec string
	// other is the object that reports the reason, if that is not the edited one.
	other string
}

func invalidEdits() []invalidEdit {
	const (
		badSelector = `[{matchExpressions: [{key: a, operator: Near}]}]`
		noNode      = `nodeSelectors: [{matchLabels: {rack: typo}}]`
		older       = "IPAddressPool/older"
		newer       = "IPAddressPool/newer"
		l2          = "L2Advertisement/lan"
		routed      = "BGPAdvertisement/routed"
		reservation = "IPReservation/own"
	)
	return []invalidEdit{
		{reason.BadAddress, older, `addresses: [typo]`, ""},
		{reason.PoolOverlap, newer, `addresses: [192.0.2.0/24]`, ""},
		{reason.PoolOverlap, older, `addresses: [198.51.100.0/24]`, ""},
		{reason.PoolOverlap, older, `addresses: ["2001:db8::/64"]`, ""},
		{reason.PoolOverlap, "IPAddressPool/third", `addresses: [198.51.100.0/30]`, ""},
		{reason.NoPrefix, newer, `addresses: null, ipv6Prefix: {suffixes: "::1-::f"}`, ""},
		{reason.BadSelector, older, `serviceAllocation: {serviceSelectors: ` + badSelector + `}`, ""},
		{reason.BadSelector, l2, `nodeSelectors: ` + badSelector, ""},
		{reason.BadSelector, routed, `nodeSelectors: ` + badSelector, ""},
		{reason.BadSelector, "BGPPeer/inline", `nodeSelectors: ` + badSelector, ""},
		{reason.UnknownReference, "BGPPeer/tor", `bfdProfile: typo, passwordSecret: {name: typo}`, ""},
		{reason.UnknownReference, "BFDProfile/fast", deleted, "BGPPeer/tor"},
		{reason.MissingTarget, "IPAddressPool/spare", deleted, l2},
		{reason.UnknownCommunity, routed, `communities: [typo]`, ""},
		{reason.UnknownCommunity, "Community/newer", deleted, routed},
		{reason.UnknownCommunity, "Community/newer", `communities: [{name: typo, value: "1:2"}]`, routed},
		{reason.DuplicateCommunity, "Community/older", `communities: [{name: two, value: "9:9"}]`, ""},
		{reason.DuplicateCommunity, "Community/newer", `communities: [{name: one, value: "9:9"}]`, ""},
		{reason.AggregateTooWide, routed, `aggregationLength: 2`, ""},
		{reason.AggregateTooWide, routed, `aggregationLengthV6: 119`, ""},
		{reason.AggregateTooWide, newer, `addresses: [198.51.100.0/28, "2001:db8::/124"]`, routed},
		{reason.BadField, "Community/older", `communities: [{name: one, value: typo}]`, ""},
		{reason.BadField, "BGPPeer/tor", `sourceAddress: "2001:db8:1::1"`, ""},
		{reason.BadField, "BGPPeer/tor", `holdTime: undecodable`, ""},
		{reason.BadField, "BFDProfile/fast", `detectMultiplier: undecodable`, ""},
		{reason.BadField, l2, `gateway: 224.0.0.1, ipAddressPools: [spare]`, ""},
		{reason.BadField, reservation, `serviceSelectors: ` + badSelector, ""},
		{reason.NoNodeSelected, "L2Advertisement/standby", `ipAddressPools: [older], ` + noNode, ""},
		{reason.NoInterfaceFound, l2, `interfaces: [typo]`, ""},
		{reason.AddressOutsidePool, reservation, `addresses: [10.0.0.1]`, ""},
		{reason.ReservedByOther, reservation, `addresses: [192.0.2.9]`, ""},
		{reason.UsedByOther, reservation, `addresses: [198.51.100.1]`, ""},
		{reason.ReservationShort, reservation, `addresses: null, pool: spare, ipv4: 3`, ""},
		{reason.ReservationQuota, reservation, `addresses: null, pool: older, ipv4: 100`, ""},
	}
}

func TestEveryInvalidReasonHasAnEdit(t *testing.T) {
	t.Parallel()
	for _, info := range reason.All() {
		covered := slices.ContainsFunc(invalidEdits(), func(e invalidEdit) bool { return e.reason == info.Code })
		covered = covered || info.Code == reason.UnusableSecret // speakers report it
		if info.Subject == reason.Object && !info.Good && !covered {
			t.Errorf("invalidEdits has no row for %s", info.Code)
		}
	}
}

func TestInvalidEditChangesNothing(t *testing.T) {
	t.Parallel()
	for _, edit := range invalidEdits() {
		t.Run(fmt.Sprint(edit.reason, " ", edit.object), func(t *testing.T) {
			t.Parallel()
			c := newServingCluster(t)
			before := c.traffic()
			c.edit(edit.object, edit.spec)
			c.expectTraffic("before the controller has seen the edit", before)
			c.reconcile()
			c.expectTraffic("after the controller has seen the edit", before)

			invalid := edit.object
			if edit.other != "" {
				invalid = edit.other
			}
			c.expectInvalid(map[string]reason.Code{invalid: edit.reason})
		})
	}
}

func TestRenamingNeedsNoController(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	before := c.traffic()
	for _, step := range []struct{ object, spec string }{
		{"L2Advertisement/lan", `ipAddressPools: [older, renamed]`},
		{"IPAddressPool/renamed", `addresses: [192.0.2.0/24]`},
		{"IPAddressPool/older", deleted},
		{"L2Advertisement/lan", `ipAddressPools: [renamed]`},
	} {
		c.edit(step.object, step.spec)
		c.expectTraffic(fmt.Sprint("after ", step), before)
	}

	c.edit("BGPPeer/tor", deleted)
	c.edit("BGPPeer/inline", deleted)
	c.edit("BGPPeer/renamed", `myASN: 64512, peerASN: 64513, peerAddress: 172.16.0.1`)
	c.edit("BGPAdvertisement/routed", `peers: [renamed]`)
	c.expectInTraffic("198.51.100.0/24")
}

func TestAdvertisementWithMissingTargetTakesEffect(t *testing.T) {
	t.Parallel()
	const noNode = `nodeSelectors: [{matchLabels: {site: active}}]`
	for _, edit := range []invalidEdit{
		{reason.MissingTarget, "L2Advertisement/lan", `ipAddressPools: [future]`, ""},
		{reason.MissingTarget, "BGPAdvertisement/routed", `ipAddressPools: [future]`, ""},
		{reason.MissingTarget, "BGPAdvertisement/routed", `peers: [inline, future]`, ""},
		{reason.NoNodeSelected, "L2Advertisement/lan", noNode, ""},
		{reason.NoNodeSelected, "BGPAdvertisement/routed", noNode, ""},
	} {
		c := newServingCluster(t)
		before := c.traffic()
		c.edit(edit.object, edit.spec)
		c.reconcile()
		if c.traffic() == before {
			t.Errorf("%s: %s has no effect", edit.object, edit.spec)
		}
		c.expectInvalid(map[string]reason.Code{edit.object: edit.reason})
		if c.valid(edit.object).Status != metav1.ConditionTrue {
			t.Errorf("%s: %s is an error, want a warning", edit.object, edit.spec)
		}
	}
}

func TestWideAggregateFallsBackOnHostRoutes(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("BGPAdvertisement/routed", `aggregationLength: 32, aggregationLengthV6: 128`)
	c.reconcile()
	hostRoutes := c.traffic()
	c.patch("BGPAdvertisement/routed", `{spec: {aggregationLength: 2, aggregationLengthV6: 2}, status: null}`)
	c.reconcile()
	c.expectTraffic("without an accepted version", hostRoutes)
	c.expectInvalid(map[string]reason.Code{"BGPAdvertisement/routed": reason.AggregateTooWide})
}

func TestCorrectedEditTakesEffect(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	before := c.traffic()
	c.edit("BGPAdvertisement/routed", `aggregationLength: 32, communities: [typo]`)
	c.reconcile()
	c.expectTraffic("after the invalid edit", before)
	if message := c.valid("BGPAdvertisement/routed").Message; !strings.Contains(message, "stays in effect") {
		t.Errorf("the condition does not mention the last valid version: %s", message)
	}

	c.edit("BGPAdvertisement/routed", `communities: [no-export]`)
	c.reconcile()
	c.expectInvalid(map[string]reason.Code{})
	c.expectInTraffic("198.51.100.1/32", fmt.Sprint(uint32(0xFFFFFF01)))
}

func TestMissingReportDoesNotAdmitAnEdit(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	before := c.traffic()
	c.edit("L2Advertisement/lan", `interfaces: [typo]`)
	c.edit("ConfigurationState/b", deleted)
	c.reconcile()
	c.expectTraffic("while a speaker restarts", before)
}

func TestRecreatedObjectHasNoLastValidVersion(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("BGPAdvertisement/routed", deleted)
	without := c.traffic()
	c.edit("BGPAdvertisement/routed", `communities: [typo]`)
	c.reconcile()
	c.expectTraffic("with an advertisement that was never valid", without)

	c.edit("IPAddressPool/older", deleted)
	c.edit("IPAddressPool/older", `addresses: [198.51.100.0/30]`)
	c.reconcile()
	c.expectTraffic("with a frozen pool", without)
}

func TestRecreatingAnOverlappedPoolKeepsIPs(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	before := c.traffic()
	c.edit("IPAddressPool/spare", `addresses: [192.0.2.0/24], serviceAllocation: {namespaces: [team]}`)
	c.reconcile()
	c.edit("IPAddressPool/older", deleted)
	c.reconcile("older")
	c.expectTraffic("during the grace period", before)
	c.edit("IPAddressPool/older", `addresses: [192.0.2.0/24]`)
	c.edit("L2Advertisement/lan", `ipAddressPools: [older]`)
	c.reconcile()
	c.expectTraffic("after the pool is back", before)
	c.expectInvalid(map[string]reason.Code{"IPAddressPool/older": reason.PoolOverlap})
}

func TestExistingErrorDoesNotBlockEdits(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("BFDProfile/fast", deleted)
	c.edit("BGPPeer/tor", `peerAddress: 172.16.0.9`)
	c.reconcile()
	c.expectInvalid(map[string]reason.Code{"BGPPeer/tor": reason.UnknownReference})
	c.expectInTraffic("172.16.0.9")
}

func TestAcceptedAggregateDoesNotExtendToNewRanges(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("IPAddressPool/newer", `addresses: [10.1.1.0/28, "2001:db8:2::/124"]`)
	c.reconcile()
	c.expectInTraffic("10.1.1.0/32", "2001:db8:2::/128")
}

// Two pools swap their ranges in two edits, while an edit of another pool remains rejected.
func TestPoolsSwapRanges(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("IPAddressPool/third", `addresses: [10.0.0.0/24]`)
	c.reconcile()
	c.edit("IPAddressPool/spare", `addresses: [10.0.0.0/24]`)
	c.edit("IPAddressPool/older", `addresses: [198.51.100.0/24]`)
	c.reconcile()
	c.edit("IPAddressPool/third", `addresses: [203.0.113.0/31]`)
	c.reconcile()
	c.expectInvalid(map[string]reason.Code{"IPAddressPool/older": reason.PoolOverlap})
}

func TestAcceptedVersionAndPasswords(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	if stored := string(c.stored["BGPPeer/inline"]); strings.Count(stored, "opensesame") != 1 {
		t.Errorf("want the password only in the spec: %s", stored)
	}
	c.edit("BGPPeer/tor", `bfdProfile: typo, passwordSecret: null`)
	c.reconcile()
	var tor v1beta2.BGPPeer
	c.must(json.Unmarshal(c.stored["BGPPeer/tor"], &tor))
	if names := passwordSecrets([]v1beta2.BGPPeer{tor}); !slices.Equal(names, []string{"tor"}) {
		t.Errorf("speakers may read the Secrets %v, want tor", names)
	}
}

func TestInlinePasswordOfRejectedEdit(t *testing.T) {
	t.Parallel()
	c := newServingCluster(t)
	c.edit("BGPPeer/tor", deleted)
	var running []bgp.Session
	for _, step := range []struct{ edit, want string }{
		{``, "opensesame"},
		{`password: changed, bfdProfile: typo`, "opensesame"},
		{`bfdProfile: fast`, "changed"},
	} {
		c.edit("BGPPeer/inline", step.edit)
		c.reconcile()
		snap, _ := snapshot.Build(c.objects(), snapshot.Options{Namespace: ns})
		running = bgp.Plan(&snap, "a", nil, bgp.Inputs{Previous: running}).Sessions
		if got := string(running[0].Key.Password); got != step.want {
			t.Errorf("after {%s}, the password is %q, want %q", step.edit, got, step.want)
		}
	}
}

// servingCluster announces one Service in L2 mode and one with BGP. Its only state is the stored objects: every step
// runs a new controller and new speakers.
type servingCluster struct {
	t *testing.T
	// stored contains the JSON of each object, by "Kind/name".
	stored map[string][]byte
	// clock orders the creation timestamps.
	clock int64
}

func newServingCluster(t *testing.T) *servingCluster {
	t.Helper()
	c := &servingCluster{t: t, stored: map[string][]byte{}}
	for _, node := range []string{"a", "b"} {
		c.edit("Node/"+node, "")
		c.patch("ConfigurationState/"+node,
			fmt.Sprintf(`{metadata: {labels: {%s: %s}}, status: {interfaces: [eth0]}}`, api.LabelNodeName, node))
	}
	c.edit("IPAddressPool/older", `addresses: [192.0.2.0/24]`)
	c.edit("IPAddressPool/newer", `addresses: [198.51.100.1-198.51.100.254, "2001:db8::/120"]`)
	c.edit("IPAddressPool/spare", `addresses: [203.0.113.0/31]`)
	c.edit("L2Advertisement/lan", `ipAddressPools: [older, spare]`)
	c.edit("Community/older", `communities: [{name: one, value: "1:1"}]`)
	c.edit("Community/newer", `communities: [{name: two, value: "large:2:2:2"}]`)
	c.edit("BFDProfile/fast", `detectMultiplier: 5`)
	const peer = `myASN: 64512, peerASN: 64513, dualStackAddressFamily: true, `
	c.edit("BGPPeer/tor", peer+`peerAddress: 172.16.0.1, bfdProfile: fast, passwordSecret: {name: tor}`)
	c.edit("BGPPeer/inline", peer+`peerAddress: 172.16.0.2, password: opensesame`)
	c.edit("BGPAdvertisement/routed", `ipAddressPools: [newer], peers: [tor, inline], communities: [one, two], `+
		`aggregationLength: 24, aggregationLengthV6: 120`)
	c.edit("IPReservation/other", `addresses: [192.0.2.9], services: [other]`)
	c.edit("IPReservation/own", `addresses: [192.0.2.5]`)

	const service = `{metadata: {namespace: %s, annotations: {metallb.io/address-pool: %s,
  heraldlb.io/announce-without-endpoints: "true"}}, spec: {type: LoadBalancer, ports: [{port: 80}], %s}}`
	c.patch("Service/lan", fmt.Sprintf(service, ns, "older", `clusterIP: 10.96.0.1`))
	c.patch("Service/routed", fmt.Sprintf(service, "shop", "newer", `clusterIP: 10.96.0.2, `+
		`clusterIPs: [10.96.0.2, "fd00::2"], ipFamilies: [IPv4, IPv6], ipFamilyPolicy: RequireDualStack`))
	c.reconcile()
	c.expectInvalid(map[string]reason.Code{})
	c.expectInTraffic("group [192.0.2.5]", "198.51.100.0/24", "2001:db8::/120", "opensesame")
	return c
}

func (c *servingCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// edit merges fields into the spec of an object, or deletes the object.
func (c *servingCluster) edit(object, spec string) {
	if spec == deleted {
		delete(c.stored, object)
		return
	}
	c.patch(object, "{spec: {"+spec+"}}")
}

// patch applies a merge patch, written in YAML. It creates a missing object.
func (c *servingCluster) patch(object, text string) {
	patch, err := yaml.YAMLToJSON([]byte(text))
	c.must(err)
	if c.stored[object] == nil {
		c.clock++
		kind, name, _ := strings.Cut(object, "/")
		c.stored[object], err = json.Marshal(metav1.PartialObjectMetadata{
			TypeMeta:   metav1.TypeMeta{Kind: kind},
			ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name, CreationTimestamp: metav1.Unix(c.clock, 0)},
		})
		c.must(err)
	}
	c.stored[object], err = jsonpatch.MergePatch(c.stored[object], patch)
	c.must(err)
}

func decodeKind[T any](c *servingCluster, kind string, into *[]*T) {
	for _, object := range slices.Sorted(maps.Keys(c.stored)) {
		if strings.HasPrefix(object, kind+"/") {
			obj := new(T)
			c.must(json.Unmarshal(c.stored[object], obj))
			*into = append(*into, obj)
		}
	}
}

func (c *servingCluster) objects() (o snapshot.Objects) {
	decodeKind(c, "Node", &o.Nodes)
	decodeKind(c, "Service", &o.Services)
	decodeKind(c, "ConfigurationState", &o.ConfigurationStates)
	decodeKind(c, "IPReservation", &o.Reservations)
	decodeKind(c, snapshot.KindPool, &o.Pools)
	decodeKind(c, snapshot.KindL2Advertisement, &o.L2Advertisements)
	decodeKind(c, snapshot.KindBGPAdvertisement, &o.BGPAdvertisements)
	decodeKind(c, snapshot.KindPeer, &o.Peers)
	decodeKind(c, snapshot.KindBFDProfile, &o.BFDProfiles)
	decodeKind(c, snapshot.KindCommunity, &o.Communities)
	return o
}

// reconcile applies the controller's writes until there are none. justDeleted are pools in their grace period.
func (c *servingCluster) reconcile(justDeleted ...string) {
	for range 5 {
		in := inputOf(c.objects(), justDeleted...)
		in.now = time.Now()
		writes := newController(&fakeCluster{}).newPlanner().plan(in).writes // revocations do not wait
		if len(writes) == 0 {
			return
		}
		for _, w := range writes {
			switch obj := w.Object.(type) {
			case *corev1.Service:
				patched, err := json.Marshal(patchedService(c.t, w))
				c.must(err)
				c.stored["Service/"+obj.Name] = patched
			case *v1beta1.ConfigurationState: // a new one has no kind
				c.patch("ConfigurationState/"+obj.Name, string(w.Patch))
			default:
				c.patch(obj.GetObjectKind().GroupVersionKind().Kind+"/"+obj.GetName(), string(w.Patch))
			}
		}
	}
	c.t.Fatal("the controller keeps writing")
}

// traffic describes the IPs, the inputs of the L2 election, and the BGP sessions and routes, as speakers see them.
func (c *servingCluster) traffic() string {
	objs := c.objects()
	objs.ConfigurationStates = nil // speakers do not read each other's
	snap, _ := snapshot.Build(objs, snapshot.Options{Namespace: ns, FollowController: true})
	in := bgp.Inputs{Secret: func(name string) (bgp.Password, error) { return bgp.Password(name), nil }}
	var out strings.Builder
	for i := range snap.Services {
		fmt.Fprintln(&out, snap.Services[i].Key, snap.Services[i].Assigned, snap.Services[i].AssignedPools)
	}
	for _, node := range snap.Nodes {
		plan := announce.Plan(&snap, node.Name)
		for _, g := range plan.Groups {
			fmt.Fprintln(&out, node.Name, "group", g.Addresses, g.Candidates)
		}
		for _, s := range bgp.Plan(&snap, node.Name, plan.BGP, in).Sessions {
			routes, err := json.Marshal(slices.Collect(s.Routes.Values()))
			c.must(err)
			fmt.Fprintln(&out, node.Name, "session", s.Key, string(s.Key.Password), string(routes))
		}
	}
	return out.String()
}

func (c *servingCluster) expectTraffic(when, want string) {
	c.t.Helper()
	if diff := cmp.Diff(want, c.traffic()); diff != "" {
		c.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

func (c *servingCluster) expectInTraffic(parts ...string) {
	c.t.Helper()
	traffic := c.traffic()
	for _, part := range parts {
		if !strings.Contains(traffic, part) {
			c.t.Fatalf("%s is missing from:\n%s", part, traffic)
		}
	}
}

// valid returns the Valid condition of an object, or nil.
func (c *servingCluster) valid(object string) *metav1.Condition {
	var obj struct {
		Status v1beta1.ConfigurationStatus `json:"status"`
	}
	c.must(json.Unmarshal(c.stored[object], &obj))
	return meta.FindStatusCondition(obj.Status.Conditions, api.ConditionValid)
}

// expectInvalid checks which objects have Valid=False, and why.
func (c *servingCluster) expectInvalid(want map[string]reason.Code) {
	c.t.Helper()
	got := map[string]reason.Code{}
	for object := range c.stored {
		if valid := c.valid(object); valid != nil && (valid.Status == metav1.ConditionFalse || want[object] != "") {
			got[object] = reason.Code(valid.Reason)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		c.t.Errorf("invalid objects (-want +got):\n%s", diff)
	}
}
