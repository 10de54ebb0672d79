// SPDX-License-Identifier: Apache-2.0

// Package cluster reads the objects that heraldctl needs, from the API server or from a dump.
//
//	API server --Read, Watcher--> State --Write--> dump file
//	      dump --Load-------------^
//
// A State holds only what the planners read: no Secrets, passwords or third-party annotations.
package cluster

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Format identifies the layout of a dump, and what its absent fields mean. It changes when an older heraldctl could
// misread the file, which includes any change of a default. Load must then fill in the old default.
const Format = formatPrefix + "v2"

const formatPrefix = "heraldlb.io/dump/"

// State is a snapshot of a cluster, and the content of a dump. Its lists are sorted by namespace and name.
type State struct {
	Format string `json:"format"`

	// Namespace is Herald's own.
	Namespace string `json:"namespace"`
	// LBClass, IgnoreExcludeLB, DrainOnCordon and NoSpeakers are the flags that Herald's Pods run with.
	LBClass         string `json:"lbClass,omitempty"`
	IgnoreExcludeLB bool   `json:"ignoreExcludeLB,omitempty"`
	DrainOnCordon   bool   `json:"drainOnCordon,omitempty"`
	NoSpeakers      bool   `json:"noSpeakers,omitempty"`
	// StrayPools are the pools, as namespace/name, in namespaces where no load balancer is installed.
	StrayPools []string `json:"strayPools,omitempty"`
	// ChartLeftovers are the objects that the chart has created, and that its values no longer mention.
	ChartLeftovers []ChartLeftover `json:"chartLeftovers,omitempty"`
	// Notes say what could not be read, and what was guessed.
	Notes []string `json:"notes,omitempty"`
	// Denied are the resources that the user may not read, and that the planners would use.
	Denied []string `json:"denied,omitempty"`
	// Pods are Herald's Pods. The list is empty if there are none, or if the user may not list Pods.
	Pods []ComponentPod `json:"pods,omitempty"`
	// Absent is true if it is known that Herald has no Pods.
	Absent bool `json:"absent,omitempty"`
	// Leader is the Pod of the leading controller. It is empty if there is none, or if that is not known.
	Leader string `json:"leader,omitempty"`
	// Leaderless is true if it is known that no controller leads.
	Leaderless bool `json:"leaderless,omitempty"`
	// KubeProxy is the configuration of kube-proxy, or nil if that is not known.
	KubeProxy *KubeProxy `json:"kubeProxy,omitempty"`

	snapshot.Objects
	// DecodeErrors records the custom resources whose spec or status could not be decoded, and was left empty. The keys
	// have the form "Kind namespace/name".
	DecodeErrors map[string]api.DecodeErrors `json:"decodeErrors,omitempty"`

	// Remembered are the Services that can get former IPs back.
	Remembered []RememberedService `json:"remembered,omitempty"`

	// OtherServices are the Services that Objects omits, reduced to their type and ClusterIPs. Like the fields
	// below, up to Passwords, they are read only with ReadOptions.ForEdits.
	OtherServices []*corev1.Service `json:"otherServices,omitempty"`
	// ManagedObjects say who has set which fields.
	ManagedObjects []ManagedObject `json:"managedObjects,omitempty"`
	// Targets has an entry for each LoadBalancer Service, except in the dumps of earlier versions.
	Targets []ServiceTarget `json:"targets,omitempty"`
	// Installation is nil in the dumps of earlier versions.
	Installation *Installation `json:"installation,omitempty"`
	// Passwords has the digest of each BGPPeer's spec.password, by name. A dump must not have them.
	Passwords map[string]Digest `json:"-"`
	// SecretPasswords has the digest of the password in each of ReadOptions.Secrets that could be read.
	SecretPasswords map[string]Digest `json:"-"`

	// Taken is the time of the snapshot. It must stay the last field: a dump that lacks it was cut off.
	Taken metav1.Time `json:"taken"`
}

// SnapshotOptions returns the flags with which Herald reads the cluster.
func (c *State) SnapshotOptions() snapshot.Options {
	return snapshot.Options{
		Namespace:       c.Namespace,
		LBClass:         c.LBClass,
		IgnoreExcludeLB: c.IgnoreExcludeLB,
		DrainOnCordon:   c.DrainOnCordon,
	}
}

// RememberedService is a Service with the former IPs that the controller remembers for it until a deadline.
type RememberedService struct {
	Namespace string       `json:"namespace"`
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Until     metav1.Time  `json:"until"`
	// Released is how many of the Addresses, at the end, the Service has given up at its own request.
	Released int `json:"released,omitempty"`
	// Displaced means that an edit of a pool, or a sharing conflict, took the others away.
	Displaced bool `json:"displaced,omitempty"`
}

// ComponentPod is a Pod of Herald.
type ComponentPod struct {
	// Component is api.ComponentController or api.ComponentSpeaker.
	Component string `json:"component"`
	Pod       string `json:"pod"`
	Node      string `json:"node,omitempty"`
	Ready     bool   `json:"ready"`
	// Starting means that the container is not ready, and has started so recently that it may be waiting for BGP.
	Starting bool `json:"starting,omitempty"`
	// Version is the tag of the image.
	Version string `json:"version,omitempty"`
	// NoHealthChecks means that it runs with --health-checks=false.
	NoHealthChecks bool `json:"noHealthChecks,omitempty"`
	// PlainHTTP means that it runs with --metrics-secure=false. A dump has no use for it.
	PlainHTTP bool `json:"-"`
	// L2RateLimit is its --l2-rate-limit, or 0. A dump has no use for it.
	L2RateLimit int `json:"-"`
}

// KubeProxy is the part of kube-proxy's configuration that affects Herald.
type KubeProxy struct {
	Mode      string `json:"mode,omitempty"`
	StrictARP bool   `json:"strictARP,omitempty"`
}
