// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"time"

	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

// Component is something on a node that stops and starts independently.
type Component int

// The components, in the order in which they start.
const (
	Kernel Component = iota
	// IP is the node's IP on the LAN. The link stays up without it.
	IP
	Kubelet
	// Runtime is the container runtime. Its containers can outlive it.
	Runtime
	// KubeProxy is the container of kube-proxy. Its rules outlive it.
	KubeProxy
	// Rules are kube-proxy's rules. Without them, a node reaches neither Pods nor the API server's ClusterIP.
	Rules
	// Speaker is the container of the speaker, both Herald's and that of the model of MetalLB.
	Speaker
	// Pod is the node's endpoint for the Services with externalTrafficPolicy Local.
	Pod

	componentCount
)

// String returns the name of the component.
func (p Component) String() string {
	return [...]string{"kernel", "IP", "kubelet", "runtime", "kube-proxy", "rules", "speaker", "Pod"}[p]
}

// Ending is how a component is stopped. It matters only to a speaker.
type Ending int

const (
	// Killed is SIGKILL, a crash or a power cut.
	Killed Ending = iota
	// Terminated is SIGTERM from the init system or the runtime, while the Pod object stays.
	Terminated
	// Deleted is SIGTERM from the kubelet after the Pod object was deleted, as in a rollout.
	Deleted
)

// Timing of the simulated Kubernetes components.
const (
	// kubeletInterval is how often the model starts components and updates the endpoints.
	kubeletInterval = 100 * time.Millisecond
	// maxStartTime is the longest that a component needs to start once nothing keeps it from starting.
	maxStartTime = 1500 * time.Millisecond
	// podStatusDelay is how long a kubelet needs to report that a Pod has stopped or started.
	podStatusDelay = time.Second
	// nodeMonitorGracePeriod is how long the Pods of a node stay ready after the last report of its kubelet.
	nodeMonitorGracePeriod = 50 * time.Second
)

// componentState is the state of a Component. The zero value is a component that runs.
type componentState struct {
	stopped bool
	// holds counts the faults that keep the component from starting.
	holds int
	// startAt is when the component will have started. It is 0 unless the component is starting.
	startAt time.Duration
	// stops counts how often the component has stopped.
	stops int
}

// endpoint is what the API server knows of the Pod of a node.
type endpoint struct {
	notReady bool
	// accurateAt is when notReady last agreed with the Pod, and reportedAt is when the kubelet last reported.
	accurateAt, reportedAt time.Duration
}

// runs reports whether all of these components run on a node.
func (n *node) runs(components ...Component) bool {
	for _, component := range components {
		if n.components[component].stopped {
			return false
		}
	}
	return true
}

// responds reports whether a component is running, and its node is neither hung nor down.
func (n *node) responds(component Component) bool {
	return n.runs(component) && !n.hung && !n.kernelDown
}

// RunKubernetes starts the model of Kubernetes. From then on, stopped components are restarted, and only nodes with a
// ready Pod are candidates for the LocalVIPs.
func (c *Cluster) RunKubernetes() {
	c.every(kubeletInterval, func() {
		changed := false
		for _, n := range c.nodes {
			c.startComponents(n)
			changed = c.updateEndpoint(n) || changed
		}
		if changed {
			c.updateLocalCandidates()
		}
	})
}

// StopComponent stops a component of a node, and keeps it from starting for a time. All other components stop with the
// kernel.
func (c *Cluster) StopComponent(name model.NodeName, component Component, how Ending, hold time.Duration) {
	c.noteChange("%v of %s stops (ending %d) for %v", component, name, how, hold)
	n := c.byName[name]
	n.components[component].holds++
	c.After(hold, func() { n.components[component].holds-- })
	if component != Kernel {
		c.stopComponent(n, component, how)
		return
	}
	for other := range componentCount {
		c.stopComponent(n, other, Killed)
	}
}

func (c *Cluster) stopComponent(n *node, component Component, how Ending) {
	state := &n.components[component]
	state.startAt = 0
	if state.stopped {
		return
	}
	state.stopped = true
	state.stops++
	switch component {
	case Kernel:
		n.hung = false
		c.PowerOff(n.name)
	case Speaker:
		c.stopSpeaker(n, how)
	default:
		c.onComponentChanged(n)
	}
}

// stopSpeaker stops a speaker. As in package speaker, SIGTERM is treated as a restart only if the API server confirms
// that the Pod was deleted. Otherwise the speaker assumes that its node is going down, and gives up its VIPs.
func (c *Cluster) stopSpeaker(n *node, how Ending) {
	n.leftGracefully = how != Killed && !n.paused
	if !n.leftGracefully {
		c.Kill(n.name)
		return
	}
	leaving := how != Deleted || !c.reachesAPIServer(n)
	c.terminate(n, leaving)
}

// startComponents starts each stopped component of a node, with a random delay after its prerequisites are met.
func (c *Cluster) startComponents(n *node) {
	for component := range componentCount {
		state := &n.components[component]
		switch {
		case !state.stopped:
		case state.holds > 0 || !c.canStart(n, component):
			state.startAt = 0
		case state.startAt == 0:
			state.startAt = c.now + c.upTo(maxStartTime)
		case c.now >= state.startAt:
			c.startComponent(n, component)
		}
	}
}

// canStart reports whether a component's prerequisites are met.
func (c *Cluster) canStart(n *node, component Component) bool {
	switch component {
	case Kernel:
		return true
	case IP, Kubelet, Runtime:
		return n.responds(Kernel)
	case Rules:
		return n.responds(KubeProxy) && c.isOnline(n)
	}
	return c.kubeletWorks(n)
}

func (c *Cluster) startComponent(n *node, component Component) {
	c.noteChange("%v of %s starts", component, n.name)
	n.components[component].stopped = false
	n.components[component].startAt = 0
	switch component {
	case Kernel:
		n.kernelDown = false
	case Speaker:
		c.Start(n.name)
	default:
		c.onComponentChanged(n)
	}
}

// onComponentChanged tells the speaker of a node what it can observe there.
func (c *Cluster) onComponentChanged(n *node) {
	c.step(n, func(m *election.Machine) { m.SetInterfaces(c.interfaces(n)) })
	c.stepGate(n)
	c.distributePlans()
}

// isOnline reports whether a node can exchange IP packets with the hosts of the LAN that are not nodes.
func (c *Cluster) isOnline(n *node) bool { return n.runs(IP) && c.reachesClient(n, LAN) }

// kubeletWorks reports whether the kubelet of a node can start containers, and report their status.
func (c *Cluster) kubeletWorks(n *node) bool {
	return n.responds(Kubelet) && n.runs(Runtime) && c.isOnline(n)
}

// updateEndpoint models the kubelet and the node lifecycle controller. It reports whether the readiness of the node's
// Pod has changed.
func (c *Cluster) updateEndpoint(n *node) (changed bool) {
	e := &n.endpoint
	wasNotReady := e.notReady
	podStopped := !n.runs(Pod)
	if !c.kubeletWorks(n) {
		e.accurateAt = c.now
		e.notReady = e.notReady || c.now-e.reportedAt >= nodeMonitorGracePeriod
		return e.notReady != wasNotReady
	}
	e.reportedAt = c.now
	if e.notReady == podStopped || c.now-e.accurateAt >= podStatusDelay {
		e.notReady = podStopped
		e.accurateAt = c.now
	}
	return e.notReady != wasNotReady
}

// updateLocalCandidates makes the nodes with a ready Pod the candidates of the local VIPs.
func (c *Cluster) updateLocalCandidates() {
	groups := c.Groups()
	for i := range groups {
		g := &groups[i]
		if !c.LocalVIPs[g.Key] {
			continue
		}
		g.Candidates = nil
		for _, candidate := range c.allCandidates {
			if !c.byName[candidate.Node].endpoint.notReady {
				g.Candidates = append(g.Candidates, candidate)
			}
		}
	}
	c.SetGroups(groups...)
}

// serves reports whether a connection that enters through a node reaches a Pod. local means externalTrafficPolicy
// Local. Pod failures are not modelled for other Services, because their effect does not depend on the VIP's owner.
func (c *Cluster) serves(n *node, local bool) bool {
	if n == nil || !c.isOnline(n) || !n.runs(Rules) {
		return false
	}
	return !local || n.responds(Pod)
}
