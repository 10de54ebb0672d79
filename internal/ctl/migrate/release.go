// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/status"
)

const releaseName = "herald"

// valuesPolicy is the Helm flag that determines what happens to the values of the previous revision.
type valuesPolicy string

const (
	resetValues valuesPolicy = "--reset-values"
	// reuseValues is for rollbacks. Herald alone serves the VIPs then, so it must keep its images and tolerations even
	// if the user does not repeat the Helm arguments.
	reuseValues valuesPolicy = "--reset-then-reuse-values"
)

// release is the Helm release of Herald that a migration installs.
type release struct {
	namespace string
	options   Options
	// inherited are the chart values that correspond to MetalLB's flags, as KEY=VALUE.
	inherited []string
}

func newRelease(f Found, o Options) release {
	r := release{namespace: f.Namespace, options: o}
	if f.LBClass != "" {
		r.inherited = append(r.inherited, "loadBalancerClass="+f.LBClass)
	}
	if f.controllerOnly() {
		r.inherited = append(r.inherited, "speaker.enabled=false")
	}
	if f.IgnoreExcludeLB {
		r.inherited = append(r.inherited, "speaker.ignoreExcludeLB=true")
	}
	return r
}

func (c Cluster) helmClient(namespace string) helm.Client {
	return helm.Client{Runner: c.Helm, Release: releaseName, Namespace: namespace}
}

// valueFlags returns, in increasing precedence, the inherited values, the user's arguments and the overrides. Overrides
// are the temporary KEY=VALUE settings of a step, such as ports that do not clash with MetalLB's.
func (r release) valueFlags(overrides ...string) (flags []string) {
	set := func(values ...string) {
		for _, value := range values {
			flags = append(flags, "--set="+value)
		}
	}
	set(r.inherited...)
	if len(r.options.HelmArgs) > 0 {
		flags = append(flags, r.options.HelmArgs...)
		set("nameOverride=", "fullnameOverride=") // the user may pass MetalLB's values, whose names are still in use
	}
	set(overrides...)
	return flags
}

func (r release) upgradeFlags(policy valuesPolicy, overrides []string) []string {
	return append([]string{"--take-ownership", string(policy)}, r.valueFlags(overrides...)...)
}

// render makes Helm validate the values, the Kubernetes version and the state of any earlier release.
func (r release) render(ctx context.Context, c Cluster, overrides ...string) (*helm.Rendered, error) {
	return c.helmClient(r.namespace).DryRun(ctx, r.options.Chart, nil, r.upgradeFlags(resetValues, overrides)...)
}

// template renders the chart without looking at the cluster or at the release.
func (r release) template(ctx context.Context, c Cluster, flags ...string) ([]byte, error) {
	args := []string{"template", releaseName, r.options.Chart, "--kube-version=" + r.options.KubeVersion}
	onlyForUpgrade := func(flag string) bool { return flag == string(resetValues) }
	values := slices.DeleteFunc(r.valueFlags(), onlyForUpgrade)
	return c.helmClient(r.namespace).Run(ctx, nil, slices.Concat(args, values, flags)...)
}

func (r release) renderCRDs(ctx context.Context, c Cluster) ([]*crd, error) {
	manifest, err := r.template(ctx, c, "--set=crds.enabled=true", "--show-only=templates/crds.yaml")
	if err != nil {
		return nil, err
	}
	return helm.ParseManifest(manifest)
}

func (r release) validate(overrides ...string) action {
	return action{
		description: "render Herald's chart with Helm",
		run: func(ctx context.Context, c Cluster) error {
			_, err := r.render(ctx, c, overrides...)
			return err
		},
	}
}

// deploy installs or upgrades the release, and waits for the rollout.
func (r release) deploy(policy valuesPolicy, overrides ...string) []action {
	return []action{r.upgrade(policy, overrides...), r.awaitController(), r.awaitSpeakers()}
}

// upgrade installs or upgrades the release.
func (r release) upgrade(policy valuesPolicy, overrides ...string) action {
	var values []string
	if policy == reuseValues {
		values = append(values, "its current values")
	}
	values = append(values, r.inherited...)
	if len(r.options.HelmArgs) > 0 {
		values = append(values, "your Helm arguments") // which may contain passwords
	}
	values = append(values, overrides...)
	description := fmt.Sprintf("deploy Helm release %s/%s", r.namespace, releaseName)
	if len(values) > 0 {
		description += " with " + strings.Join(values, ", ")
	}
	return action{
		description: description,
		run: func(ctx context.Context, c Cluster) error {
			h := c.helmClient(r.namespace)
			latest, err := h.Latest(ctx)
			if err != nil {
				return err
			}
			if err := r.completePending(ctx, c, latest); err != nil {
				return err
			}
			flags := append(latest.OverwriteFlags(), r.upgradeFlags(policy, overrides)...)
			return h.Upgrade(ctx, r.options.Chart, nil, flags...)
		},
	}
}

// completePending unblocks a release that Helm left pending because it lost the API server. A rollback to the pending
// revision itself applies that revision again, and keeps its values.
func (r release) completePending(ctx context.Context, c Cluster, latest helm.Metadata) error {
	if !latest.Pending() {
		return nil
	}
	c.Warn(fmt.Sprintf("Helm release %s is still %s; reapplying revision %d",
		releaseName, latest.Status, latest.Revision))
	args := append([]string{"rollback", releaseName, strconv.Itoa(latest.Revision)}, latest.OverwriteFlags()...)
	_, err := c.helmClient(r.namespace).Run(ctx, nil, args...)
	return err
}

func (r release) awaitController() action {
	return awaitHerald(ref{kindDeployment, r.namespace, releaseName + "-controller"})
}

func (r release) awaitSpeakers() action {
	return awaitHerald(ref{kindDaemonSet, r.namespace, releaseName + "-speaker"})
}

// awaitHealthy runs the heraldctl status checks.
func (r release) awaitHealthy(goal string, scope status.Scope) action {
	return action{
		description: "wait until " + goal,
		run: func(ctx context.Context, c Cluster) error {
			return c.AwaitHealthy(ctx, c.out, r.namespace, scope)
		},
	}
}

// uninstall removes the release, and the objects that Herald creates at run time.
func (r release) uninstall() []action {
	return []action{
		{description: fmt.Sprintf("uninstall Helm release %s/%s", r.namespace, releaseName), run: r.runUninstall},
		{description: "wait for Herald's Pods to exit", run: r.awaitExit},
		remove(ref{kindSecret, r.namespace, "herald-memberlist"}),
		remove(ref{kindLease, r.namespace, "herald-controller"}),
		remove(ref{kindConfigMap, r.namespace, "herald-allocations"}),
	}
}

// runUninstall avoids --ignore-not-found, with which some versions of Helm ignore any failure to read the release.
func (r release) runUninstall(ctx context.Context, c Cluster) error {
	h := c.helmClient(r.namespace)
	latest, err := h.Latest(ctx)
	if err != nil || !latest.Exists() {
		return err
	}
	_, err = h.Run(ctx, nil, "uninstall", h.Release, "--wait")
	return err
}

// awaitExit is needed because Helm does not wait for Pods, and speakers hold their BGP sessions until they exit.
func (r release) awaitExit(ctx context.Context, c Cluster) error {
	isHerald := func(pod object) bool { return pod.Metadata.Labels["app.kubernetes.io/instance"] == releaseName }
	err := poll.Until(ctx, time.Minute, func() (string, error) {
		pods, err := list[object](ctx, c.Client, r.namespace, kindPod)
		if slices.ContainsFunc(pods, isHerald) {
			return "Herald's Pods", err
		}
		return "", err
	})
	if errors.Is(err, poll.ErrTimeout) { // a dead node must not block the rollback
		c.Warn("some of Herald's Pods have not exited; check their nodes")
		return nil
	}
	return err
}
