// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"errors"
	"time"

	"github.com/heraldlb/herald/internal/kube/servers"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Options are the settings of a controller. cmd/controller/app fills them in from flags.
type Options struct {
	snapshot.Options
	// NoSpeakers means that Herald only assigns IPs. Another program, such as the CNI, announces them.
	NoSpeakers bool
	// MLSecretName names the Secret with the speakers' gossip (memberlist) key. The controller creates it when it is
	// missing. If the name is empty, it creates none.
	MLSecretName string
	// SpeakerSecretsRole names the Role that lets speakers read the Secrets with the passwords of BGP peers. The
	// controller maintains its rules. If the name is empty, it maintains none.
	SpeakerSecretsRole string
	// RememberAddresses is how long the IPs that a Service gives up are remembered for it. 0 turns this off.
	RememberAddresses time.Duration
	// DeadNodes turns on marking the Pods of dead nodes not ready, if they back a Service that Herald serves. That
	// takes them out of service sooner than Kubernetes would. A node is dead only if speakers report it unreachable and
	// the controller's own probes fail too; see package deadnode.
	DeadNodes bool
	// ChartObjects is a JSON object with the chart values that list configuration objects, such as ipAddressPools. The
	// controller, not Helm, creates these objects.
	ChartObjects string
	// ChartValuesHash identifies ChartObjects. If it is set, the controller applies them only while the
	// herald-chart-values ConfigMap contains the same hash. An old replica that becomes the leader during a rolling
	// update therefore cannot undo the writes of a new one.
	ChartValuesHash string

	// Ports are for metrics, health checks and profiles.
	Ports servers.Ports
}

// validate returns an error that names the flag that is wrong, if any.
func (o *Options) validate() error {
	if o.Namespace == "" {
		return errors.New("--namespace (or METALLB_NAMESPACE) is required")
	}
	return nil
}
