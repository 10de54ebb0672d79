// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/helm"
)

// checkHelm verifies that Helm is recent enough, and that the user's arguments do not point it at another cluster.
func (m *MetalLB) checkHelm(ctx context.Context) error {
	for _, arg := range m.HelmArgs {
		if flag, _, _ := strings.Cut(arg, "="); strings.HasPrefix(flag, "--kube") {
			return fmt.Errorf("cannot pass %s to Helm: use heraldctl's connection flags, such as --context", flag)
		}
	}
	help, err := m.Helm(ctx, nil, "upgrade", "--help")
	if err != nil {
		return err
	}
	if !bytes.Contains(help, []byte("--take-ownership")) {
		return errors.New("helm does not support --take-ownership: install Helm 3.17 or later")
	}
	return nil
}

// preflight returns all the problems that would make one of the steps fail, or break a Service. Once an earlier run has
// begun to install Herald, it only rechecks the values, the images, the ports and unsupported configuration.
func (m *MetalLB) preflight(ctx context.Context, f Found, r release, steps []Step) error {
	manifest, err := m.manifest(ctx, f, r)
	if err != nil {
		return fmt.Errorf("helm cannot install Herald: %w", err)
	}
	objects, err := helm.ParseManifest(manifest)
	if err != nil {
		return err
	}
	problems := errors.Join(checkValues(f, objects), f.checkSupported())
	if !f.passedPreflight() {
		dryRun := m.Cluster
		dryRun.Client = client.NewDryRunClient(m.Client)
		problems = errors.Join(
			problems,
			m.checkServices(ctx, f),
			checkSaved(f, m.Saved),
			checkNodes(ctx, m.Client),
			rehearseSteps(ctx, dryRun, steps),
			rehearseCRDs(ctx, dryRun, f, r),
			rehearseRelease(ctx, dryRun, f.Namespace, objects),
		)
	}
	if m.CheckOnNodes == nil || (problems != nil && !m.Force) {
		return problems
	}
	return errors.Join(problems, m.CheckOnNodes(ctx, f.Namespace, manifest, f.heldPorts))
}

// checkServices verifies that Herald accepts MetalLB's configuration, and keeps the IPs.
func (c Cluster) checkServices(ctx context.Context, f Found) error {
	v, err := c.View(ctx, f)
	if err != nil {
		return err
	}
	for _, warning := range TakeoverWarnings(v) {
		c.Warn(warning)
	}
	return CheckTakeover(v)
}

// checkSupported reports the configuration that Herald cannot take over: legacy AddressPools, some FRR settings, an
// unset localPref, and taints that would defeat a rollback. A resumed run repeats the check until MetalLB's speakers
// have stopped, because a GitOps tool may have restored them.
func (f *Found) checkSupported() error {
	if f.Speaker.Stopped {
		return nil
	}
	return errors.Join(f.unsupported...)
}

// manifest renders the release with its final values, and reports the chart's warnings.
func (m *MetalLB) manifest(ctx context.Context, f Found, r release) ([]byte, error) {
	if f.passedPreflight() && f.HeraldRelease.Pending() { // Helm refuses even a dry run of an upgrade
		return r.template(ctx, m.Cluster)
	}
	rendered, err := r.render(ctx, m.Cluster)
	if err != nil {
		return nil, err
	}
	for _, warning := range rendered.Warnings() {
		m.Warn(warning)
	}
	return []byte(rendered.Manifest), nil
}

// fieldsOf converts a rendered object to the object type. It ignores errors: if a custom resource has a field of the
// same name but a different type, encoding/json skips that field and decodes the rest.
func fieldsOf(u *unstructured.Unstructured) *object {
	o, _ := convert[object](u)
	return &o
}

// checkValues finds values that are valid for a new installation, but not for one that replaces this MetalLB.
func checkValues(f Found, rendered []*unstructured.Unstructured) error {
	var errs []error
	hasSpeakers := false
	for _, u := range rendered {
		o := fieldsOf(u)
		// Helm would take the object away from the running MetalLB, and a rollback would delete it.
		if slices.Contains(f.leftovers, o.ref()) {
			errs = append(errs, fmt.Errorf("%s belongs to MetalLB: remove this name from your values", o.ref()))
		}
		if o.Kind == "DaemonSet" && o.isHeraldSpeaker() {
			hasSpeakers = true
		}
		if !o.isHeraldController() {
			continue
		}
		var herald Found
		herald.addSettings(o)
		if herald.LBClass != f.LBClass {
			errs = append(errs, fmt.Errorf("loadBalancerClass is %q, but MetalLB uses %q: remove it from your values",
				herald.LBClass, f.LBClass))
		}
	}
	if hasSpeakers == f.controllerOnly() {
		errs = append(errs, errors.New("speaker.enabled differs from MetalLB's: change it after the migration"))
	}
	return errors.Join(errs...)
}

// checkSaved verifies that MetalLB's CRDs can be saved.
func checkSaved(f Found, saved string) error {
	probe, err := os.CreateTemp(filepath.Dir(saved), ".heraldctl-")
	if err != nil {
		return fmt.Errorf("cannot write %s; choose another file with --saved: %w", saved, err)
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return err
	}
	return checkReplaceable(f, saved)
}

// checkNodes finds nodes on which speakers can be neither started nor stopped.
func checkNodes(ctx context.Context, api client.Client) error {
	nodes, err := list[corev1.Node](ctx, api, allNamespaces, kindNode)
	errs := []error{err}
	isReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}
	for _, node := range nodes {
		if !slices.ContainsFunc(node.Status.Conditions, isReady) {
			errs = append(errs, fmt.Errorf("node %s is not ready, which can block a rollout: repair or delete it",
				node.Name))
		}
	}
	return errors.Join(errs...)
}

// rehearseSteps verifies that the API server allows the user to stop MetalLB.
func rehearseSteps(ctx context.Context, dryRun Cluster, steps []Step) error {
	var errs []error
	for _, step := range steps {
		for _, a := range step.rehearse {
			if err := a.run(ctx, dryRun); err != nil {
				errs = append(errs, fmt.Errorf("cannot stop MetalLB: %s: %w", a.description, err))
			}
		}
	}
	return errors.Join(errs...)
}

// rehearseCRDs verifies that the API server accepts Herald's CRDs in place of MetalLB's, and their guard.
func rehearseCRDs(ctx context.Context, dryRun Cluster, f Found, r release) error {
	if err := installCRDs(r).run(ctx, dryRun); err != nil {
		return fmt.Errorf("cannot replace the CRDs: %w", err)
	}
	guard := installGuard(f)
	if err := guard.run(ctx, dryRun); err != nil {
		return fmt.Errorf("cannot replace the CRDs: %s: %w", guard.description, err)
	}
	return nil
}

// rehearseRelease submits Herald's objects and Pods to authorization and admission, which Helm's dry run does not do.
func rehearseRelease(
	ctx context.Context, dryRun Cluster, namespace string, rendered []*unstructured.Unstructured,
) error {
	var errs []error
	submit := func(r ref, obj any) {
		if err := serverSideApply(ctx, dryRun.Client, r, obj); err != nil {
			errs = append(errs, fmt.Errorf("cannot install Herald: %s: %w", r, err))
		}
	}
	// Helm stores each revision in such a Secret. Revisions start at 1, so this name is free.
	helmRecord := ref{kindSecret, namespace, "sh.helm.release.v1.herald.v0"}
	submit(helmRecord, helmRecord.stub())
	for _, u := range rendered {
		group := u.GroupVersionKind().Group
		needsHeraldCRDs := group == api.GroupMetalLB || group == api.GroupHerald
		if needsHeraldCRDs || u.GroupVersionKind() == kindCRD.gvk() {
			continue
		}
		o := fieldsOf(u)
		target := o.ref()
		if namespaced, _ := dryRun.Client.IsObjectNamespaced(u); namespaced { // submit reports an unknown kind
			target.namespace = cmp.Or(target.namespace, namespace)
		}
		submit(target, u)
		if o.Kind == "Deployment" || o.Kind == "DaemonSet" {
			pod := podOf(o)
			submit(ref{kindPod, namespace, pod.Name}, pod)
		}
	}
	return errors.Join(errs...)
}

// podOf returns a Pod like those of a workload.
func podOf(workload *object) corev1.Pod {
	pod := corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: workload.Spec.Template.ObjectMeta,
		Spec:       workload.Spec.Template.Spec,
	}
	pod.Name = workload.Metadata.Name + "-preflight"
	pod.Spec.ServiceAccountName = "" // Herald's do not exist yet
	return pod
}

// serverSideApply creates an object, or updates one that an earlier attempt left behind.
func serverSideApply(ctx context.Context, c client.Client, r ref, obj any) error {
	data, err := json.Marshal(obj)
	if err != nil {
		return err
	}
	patch := client.RawPatch(types.ApplyPatchType, data)
	return c.Patch(ctx, r.stub(), patch, client.FieldOwner("heraldctl"), client.ForceOwnership)
}
