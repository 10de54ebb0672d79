// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/lab"
)

const servicesPerNode = 10

func largeClusterLab() lab.Options {
	o := hollowLab()
	o.Nodes = 2
	o.Routers = []lab.Router{router(hollowRouter, "10.60.0.0/24")}
	return o
}

// largeCluster measures idle usage for the sizing advice in docs/sizing.md. Two real speakers
// announce all Services with both L2 and BGP. The other nodes exist only in the API.
func largeCluster(ctx context.Context, c *cluster) error {
	nodes := c.opts.Size.LargeClusterNodes
	c.logf("creating %d Services and %d Nodes", servicesPerNode*nodes, nodes)
	if _, err := c.deployHollowServices(ctx, servicesPerNode*nodes); err != nil {
		return err
	}
	if err := burst.Each(ctx, nodes, c.createFakeNode); err != nil {
		return err
	}
	if err := c.kubectl(ctx, "label", "node", "node1", "node2", speakerLabel+"=true"); err != nil {
		return err
	}
	if err := await(ctx, func(context.Context) error { return c.checkSpeakers(2) }); err != nil {
		return err
	}
	if err := c.configure(ctx, l2Advertisement(""), bgpPeer(hollowRouter), bgpAdvertisement("")); err != nil {
		return err
	}
	c.logf("waiting for the status updates to end")
	if err := c.awaitNoWrites(ctx, idleSettleTime, 20*time.Minute); err != nil {
		return err
	}
	return c.measureUsage(ctx)
}

// createFakeNode creates a Node, and the status objects that its speaker would write.
func (c *cluster) createFakeNode(ctx context.Context, i int) error {
	node := fmt.Sprintf("fake%04d", i)
	if err := c.createNodeObject(ctx, node, hollowIP(i), nil); err != nil {
		return err
	}
	err := c.createStatusObject(ctx, statusObject{
		apiVersion: "metallb.io/v1beta1", kind: "ConfigurationState", resource: "configurationstates",
		name:   "speaker-" + node,
		labels: fmt.Sprintf(`{"metallb.io/component-type": "speaker", "metallb.io/node-name": %q}`, node),
		status: `{"result": "Valid", "port": 7946, "interfaces": ["eth0"]}`,
	})
	if err != nil {
		return err
	}
	prefixes := servicesPerNode * c.opts.Size.LargeClusterNodes
	return c.createStatusObject(ctx, statusObject{
		apiVersion: "heraldlb.io/v1alpha1", kind: "BGPSession", resource: "bgpsessions",
		name:   node + ".bench",
		labels: fmt.Sprintf(`{"metallb.io/node": %q}`, node),
		status: fmt.Sprintf(`{"node": %q, "peer": "bench", "state": "Established", "prefixesSent": %d}`,
			node, prefixes),
	})
}

// statusObject is a custom resource without a spec. Its labels and status are JSON.
type statusObject struct {
	apiVersion, kind, resource, name string
	labels, status                   string
}

func (c *cluster) createStatusObject(ctx context.Context, o statusObject) error {
	api := c.Kube.Discovery().RESTClient()
	path := fmt.Sprintf("/apis/%s/namespaces/%s/%s", o.apiVersion, namespace, o.resource)
	object := fmt.Appendf(nil, `{"apiVersion": %q, "kind": %q, "metadata": {"name": %q, "labels": %s}}`,
		o.apiVersion, o.kind, o.name, o.labels)
	create := api.Post().AbsPath(path).SetHeader("Content-Type", "application/json").Body(object)
	if err := create.Do(ctx).Error(); err != nil {
		return fmt.Errorf("create %s %s: %w", o.kind, o.name, err)
	}
	status := fmt.Appendf(nil, `{"status": %s}`, o.status)
	return api.Patch(types.MergePatchType).AbsPath(path, o.name, "status").Body(status).Do(ctx).Error()
}
