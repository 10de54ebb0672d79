// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// frrConfiguration has the fields of an FRRConfiguration that identify its author and its BGP sessions.
type frrConfiguration struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		NodeSelector struct{ MatchLabels map[string]string }
		BGP          struct {
			Routers []struct {
				VRF       string
				Neighbors []struct{ Address, Interface string }
			}
		}
	}
}

// frrSession is the key by which frr-k8s merges the neighbors of all FRRConfigurations.
type frrSession struct{ vrf, address, iface string }

// isMetalLBs reports whether one of MetalLB's speakers has made the object: it is named after the node that it selects.
// That node may have been deleted since.
func (c *frrConfiguration) isMetalLBs() bool {
	return c.Metadata.Name == "metallb-"+c.Spec.NodeSelector.MatchLabels[corev1.LabelHostname]
}

func (c *frrConfiguration) sessions() (all []frrSession) {
	for _, router := range c.Spec.BGP.Routers {
		for _, neighbor := range router.Neighbors {
			all = append(all, frrSession{router.VRF, neighbor.Address, neighbor.Interface})
		}
	}
	return all
}

// reconnectFRR returns an action for a rollback to MetalLB. It makes FRR reconnect immediately to the routers that
// refused it while Herald held the session. FRR would do that by itself within a minute, so an unreachable Pod only
// causes a warning.
func reconnectFRR(frr Workload) action {
	return action{
		description: "reset the refused BGP sessions in the Pods of " + frr.String(),
		run: func(ctx context.Context, c Cluster) error {
			pods, err := list[object](ctx, c.Client, frr.namespace, kindPod)
			if err != nil {
				return err
			}
			for _, pod := range pods {
				if !frr.selects(&pod) {
					continue
				}
				key := client.ObjectKey{Namespace: frr.namespace, Name: pod.Metadata.Name}
				if err := resetRefusedSessions(ctx, c.Exec, key); err != nil {
					c.Warn(fmt.Sprintf("FRR in Pod %s may take a minute to reconnect: %v", key, err))
				}
			}
			return nil
		},
	}
}

// resetRefusedSessions resets the sessions of one FRR Pod that are down because of a connection collision (RFC 4271,
// section 6.8), which is how a router refuses a second session with the same node.
func resetRefusedSessions(ctx context.Context, exec Executor, pod client.ObjectKey) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	summary, err := exec(ctx, pod, "frr", "vtysh", "-c", "show bgp summary failed")
	if err != nil {
		return err
	}
	for line := range strings.Lines(summary) {
		if !strings.Contains(strings.ToLower(line), "collision") {
			continue
		}
		neighbor := strings.Fields(line)[0]
		if _, err := exec(ctx, pod, "frr", "vtysh", "-c", "clear bgp "+neighbor); err != nil {
			return err
		}
	}
	return nil
}
