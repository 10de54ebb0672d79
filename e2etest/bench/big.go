// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/browser"
	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// bigRouter is FRR, and takes all nodes.
const bigRouter = `router bgp 64600
 bgp router-id 10.60.0.200
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 bgp listen range 10.60.0.0/24 peer-group nodes
`

// big measures a cluster with a tenth as many nodes as Services, which are announced with L2 and BGP. The speakers of
// the lab's nodes are real. Those of the others exist only as their reports.
func big(ctx context.Context, c *cluster) ([]Result, error) {
	if err := errors.Join(c.onlyControllers(ctx), c.withEndpoints(ctx, c.Many)); err != nil {
		return nil, err
	}
	c.say("make %d nodes with their reports", c.Many/10)
	err := errors.Join(burst.Each(ctx, c.Many/10, c.reportedNode), c.allowSpeakers(ctx, true),
		c.apply(ctx, byL2(""), manyByBGP))
	if err != nil {
		return nil, err
	}
	c.say("wait until all is reported")
	if err := wait.Within(ctx, 2*manyLimit, time.Second,
		func(ctx context.Context) error { return c.atRest(ctx, longRest) }); err != nil {
		return nil, err
	}
	return c.measureAll(ctx, []measurement{
		c.memory("big_controller_rss_mb", "controller"),
		c.memory("big_speaker_rss_mb", "speaker"),
		{c.wantsAny("big_writes_per_service"), c.oneMore},
		{c.wantsAny("big_speaker_cpu_percent_churn"), c.churnEndpoints},
		{c.wantsAny("big_step_ms_max"), c.longestStep},
		c.heraldctl("big_status_s", "status"),
		c.heraldctl("big_explain_s", "explain", "service", "default/"+c.services[0].Name),
		{c.wantsAny("big_ui_s"), c.page},
	})
}

// reportedNode creates a Node, and what its speaker would say of itself and of its session.
func (c *cluster) reportedNode(ctx context.Context, i int) error {
	name := fmt.Sprintf("reported%04d", i)
	err := c.node(ctx, name, fmt.Sprintf("10.60.%d.%d", 1+i/250, 1+i%250), nil)
	for _, o := range []struct{ version, kind, resource, name, labels, status string }{
		{"metallb.io/v1beta1", "ConfigurationState", "configurationstates", "speaker-" + name,
			fmt.Sprintf(`"metallb.io/component-type": "speaker", "metallb.io/node-name": %q`, name),
			`"result": "Valid", "port": 7946, "interfaces": ["eth0"]`},
		{"heraldlb.io/v1alpha1", "BGPSession", "bgpsessions", name + ".tor",
			fmt.Sprintf(`"metallb.io/node": %q`, name),
			fmt.Sprintf(`"node": %q, "peer": "tor", "state": "Established", "prefixesSent": %d`, name, c.Many)},
	} {
		path := "/apis/" + o.version + "/namespaces/" + c.Namespace + "/" + o.resource
		api := c.kube.Discovery().RESTClient()
		object := fmt.Appendf(nil, `{"apiVersion": %q, "kind": %q, "metadata": {"name": %q, "labels": {%s}}}`,
			o.version, o.kind, o.name, o.labels)
		err = errors.Join(
			err,
			api.Post().AbsPath(path).SetHeader("Content-Type", "application/json").Body(object).Do(ctx).Error(),
			api.Patch(types.MergePatchType).
				AbsPath(path, o.name, "status").
				Body([]byte(`{"status": {`+o.status+`}}`)).
				Do(ctx).
				Error(),
		)
	}
	return err
}

// oneMore counts the writes that one more Service leads to.
func (c *cluster) oneMore(ctx context.Context) ([]Result, error) {
	n, what, err := c.written(ctx, func() error {
		_, err := burst.Plan{N: 1, Namespace: "default", Prefix: "more", Also: c.endpoint}.Run(ctx, c.kube)
		return errors.Join(err, c.atRest(ctx, longRest))
	})
	c.say("writes, with the creation: %s", what)
	return []Result{{"big_writes_per_service", n - 1, "writes"}}, err
}

// churnEndpoints changes the endpoints of Services that are no load balancers, 100 times a second.
func (c *cluster) churnEndpoints(ctx context.Context) ([]Result, error) {
	const changes, every, others = 2000, 10 * time.Millisecond, 100
	if err := burst.Each(ctx, others,
		func(ctx context.Context, i int) error { return c.endpoint(ctx, fmt.Sprint("inner", i)) }); err != nil {
		return nil, err
	}
	speaker, err := c.on(ownerNode, "speaker")
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	percent, err := cpuPercent(speaker, func() error {
		return burst.Each(ctx, changes, func(ctx context.Context, i int) error {
			patch := fmt.Appendf(nil, `{"endpoints": [{"addresses": ["10.244.8.%d"], "nodeName": %q}]}`, 1+i/others,
				ownerNode)
			err := wait.Sleep(ctx, time.Until(begun.Add(time.Duration(i)*every)))
			_, refused := c.kube.DiscoveryV1().
				EndpointSlices("default").
				Patch(ctx, fmt.Sprint("inner", i%others), types.MergePatchType, patch, metav1.PatchOptions{})
			return errors.Join(err, refused)
		})
	})
	c.say("%.0f changes a second", changes/time.Since(begun).Seconds())
	return []Result{{"big_speaker_cpu_percent_churn", percent, "%"}}, err
}

var stepMetric = regexp.MustCompile(`(?m)^herald_l2_longest_step_seconds (\S+)$`)

// longestStep asks the speakers how long their failover loop has ever been busy at a time.
func (c *cluster) longestStep(ctx context.Context) ([]Result, error) {
	var steps []float64
	for _, n := range c.status.Nodes {
		text, err := c.Exec(ctx, n.Name, "curl", "-sS", "http://127.0.0.1:9120/metrics")
		m := stepMetric.FindSubmatch(text)
		if m == nil {
			return nil, errors.Join(err, fmt.Errorf("the metrics of %s do not match %s", n.Name, stepMetric))
		}
		seconds, err := strconv.ParseFloat(string(m[1]), 64)
		if err != nil {
			return nil, err
		}
		steps = append(steps, 1000*seconds)
	}
	return []Result{{"big_step_ms_max", slices.Max(steps), "ms"}}, nil
}

// heraldctl returns a measurement of the time that a command takes.
func (c *cluster) heraldctl(name string, args ...string) measurement {
	return measurement{c.wantsAny(name), func(ctx context.Context) ([]Result, error) {
		begun := time.Now()
		out, err := c.Exec(ctx, "cp", append([]string{filepath.Join(c.Root, "bin", "heraldctl")}, args...)...)
		// it has found problems: most nodes have no speaker Pod
		if exit := new(exec.ExitError); errors.As(err, &exit) && exit.ExitCode() == 2 {
			err = nil
		}
		c.say("heraldctl %s:\n%.600s", args[0], out)
		return []Result{{name, time.Since(begun).Seconds(), "s"}}, err
	}}
}

// page measures the time from the start of heraldctl ui until a browser shows the Services.
func (c *cluster) page(ctx context.Context) ([]Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ui, err := c.Command(ctx, "cp", filepath.Join(c.Root, "bin", "heraldctl"), "ui")
	if err != nil {
		return nil, err
	}
	profile, err := os.MkdirTemp("", "herald-chromium-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(profile) }()
	chromium, err := c.Command(ctx, "cp", browser.Args(profile)...)
	if err != nil {
		return nil, err
	}
	begun := time.Now()
	page, err := browser.OpenUI(chromium, ui)
	if err != nil {
		return nil, err
	}
	defer page.Close()
	err = await(ctx, func(context.Context) error {
		text, err := page.Eval("document.body.innerText")
		if !strings.Contains(text, "Services are reachable") {
			return errors.Join(err, fmt.Errorf("the page says: %.600s", text))
		}
		c.say("heraldctl ui:\n%.600s", text)
		return nil
	})
	return []Result{{"big_ui_s", time.Since(begun).Seconds(), "s"}}, err
}
