// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"errors"
	"time"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Options are the settings of a controller. cmd/controller fills them from
// flags.
type Options struct {
	snapshot.Options
	// MLSecretName is the Secret with the key of the speakers. The
	// controller makes it when it is missing. Empty: it makes none.
	MLSecretName string
	// SpeakerSecretsRole is the Role that lets speakers read the Secrets with the
	// passwords of BGP peers. The controller keeps its rules. Empty: it keeps none.
	SpeakerSecretsRole string
	// RememberAddresses is how long a Service that was deleted gets the same
	// addresses again if it is created anew, unless somebody else needs them.
	// 0: nothing is remembered.
	RememberAddresses time.Duration
	// AvoidConflicts is how long pools do not give out an address that another machine on
	// the network uses. A Service that has it gets another one. 0: it keeps the address.
	AvoidConflicts time.Duration
	// DeadNodes marks the Pods of dead nodes not ready, if they stand behind a Service that Herald serves.
	DeadNodes bool

	// Ports are for metrics, health checks and profiles.
	Ports kube.Ports
}

// validate names the flag that is wrong.
func (o *Options) validate() error {
	if o.Namespace == "" {
		return errors.New("--namespace (or METALLB_NAMESPACE) is required: the namespace of Herald")
	}
	return nil
}
