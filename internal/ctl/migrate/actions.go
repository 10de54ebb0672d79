// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/render"
	kubestatus "github.com/heraldlb/herald/internal/kube/status"
)

const defaultTimeout = 5 * time.Minute

// setField sets the field at a path with a merge patch. A nil value removes the field.
func setField(description string, r ref, value any, path ...string) action {
	patch := value
	for _, name := range slices.Backward(path) {
		patch = map[string]any{name: patch}
	}
	return action{
		description: description,
		run: func(ctx context.Context, c Cluster) error {
			data, err := json.Marshal(patch)
			if err != nil {
				return err
			}
			return c.Client.Patch(ctx, r.stub(), client.RawPatch(types.MergePatchType, data))
		},
	}
}

func annotate(r ref, key, value string) action {
	return setField(fmt.Sprintf("annotate %s with %s=%s", r, key, value), r, value, "metadata", "annotations", key)
}

func scale(r ref, replicas int) action {
	return setField(fmt.Sprintf("scale %s to %d", r, replicas), r, replicas, "spec", "replicas")
}

// forgetEarlierHerald removes the conditions that Herald has left on the Services before a rollback. They name the last
// owner of each VIP, from which Herald would announce it, whichever node MetalLB has chosen since.
func forgetEarlierHerald(class string) action {
	return action{
		description: "remove any conditions that an earlier Herald has left on the Services",
		run: func(ctx context.Context, c Cluster) error {
			_, err := cluster.RemoveConditions(ctx, c.Client, class, kubestatus.Forgotten)
			return err
		},
	}
}

// stopDaemonSet removes a DaemonSet's Pods by selecting a label that no node has.
func stopDaemonSet(r ref) action {
	return setField(fmt.Sprintf("stop %s by adding the %s node selector", r, labelStopped), r, "true",
		"spec", "template", "spec", "nodeSelector", labelStopped)
}

func startDaemonSet(r ref) action {
	return setField(fmt.Sprintf("start %s by removing the %s node selector", r, labelStopped), r, nil,
		"spec", "template", "spec", "nodeSelector", labelStopped)
}

// quietly makes an action print only if it fails.
func quietly(a action) action {
	return action{
		description: a.description,
		run: func(ctx context.Context, c Cluster) error {
			var output strings.Builder
			buffered := c
			buffered.out = &output
			err := a.run(ctx, buffered)
			if err != nil {
				fmt.Fprint(c.out, output.String())
			}
			return err
		},
	}
}

// checkSpeakerNodes fails if a node has one of MetalLB's speakers, but none of Herald's. It compares Pods rather than
// templates, because a Pod stays on a node that was tainted after it started.
func checkSpeakerNodes(metallb Workload) action {
	return action{
		description: "check that Herald has a speaker on every node where MetalLB has one",
		run: func(ctx context.Context, c Cluster) error {
			pods, err := list[object](ctx, c.Client, metallb.namespace, kindPod)
			ofHerald := sets.New[string]()
			ofMetalLB := sets.New[string]()
			for _, pod := range pods {
				if pod.isHeraldSpeaker() {
					ofHerald.Insert(pod.Spec.NodeName)
				} else if metallb.selects(&pod) {
					ofMetalLB.Insert(pod.Spec.NodeName)
				}
			}
			missing := sets.List(ofMetalLB.Difference(ofHerald).Delete("")) // a pending Pod has no node
			if len(missing) == 0 {
				return err
			}
			return fmt.Errorf("only MetalLB has a speaker on %s: set the speaker.tolerations, speaker.nodeSelector "+
				"or speaker.affinity value to match, and add it with -- -f FILE. If the node is down, force-delete "+
				"MetalLB's Pods on it instead", render.Enumerate(missing, 5))
		},
	}
}

// remove deletes an object if it exists, and waits for its finalizers.
func remove(r ref) action {
	return action{
		description: "delete " + r.String(),
		run: func(ctx context.Context, c Cluster) error {
			if err := c.Client.Delete(ctx, r.stub()); err != nil {
				return client.IgnoreNotFound(err)
			}
			err := poll.Until(ctx, defaultTimeout, func() (string, error) {
				o, err := get[metav1.PartialObjectMetadata](ctx, c.Client, r)
				if o.DeletionTimestamp == nil {
					return "", err
				}
				return "its finalizers", err
			})
			return client.IgnoreNotFound(err)
		},
	}
}
