// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl"
)

// Shell runs a command line with sh, and returns its standard output. An error contains its standard error.
type Shell func(line string, stdin []byte) ([]byte, error)

// CheckTools verifies that the programs that the steps run are installed.
func CheckTools(sh Shell) error {
	for _, name := range []string{"kubectl", "helm", "grep", "sed"} {
		if _, err := sh("command -v "+name, nil); err != nil {
			return fmt.Errorf("%s was not found: install it, or add it to your PATH", name)
		}
	}
	help, err := sh("helm upgrade --help", nil)
	if err != nil {
		return fmt.Errorf("run helm: %w", err)
	}
	if !bytes.Contains(help, []byte("--take-ownership")) {
		return errors.New("helm does not support --take-ownership: install Helm 3.17 or later")
	}
	return nil
}

// KubeVersion returns the version of the API server.
func KubeVersion(kubectl Kubectl) (string, error) {
	out, err := kubectl("get", "--raw", "/version")
	if err != nil {
		return "", err
	}
	var version struct{ GitVersion string }
	if err := json.Unmarshal(out, &version); err != nil {
		return "", fmt.Errorf("read the Kubernetes version: %w", err)
	}
	return version.GitVersion, nil
}

// Preflight checks whether a migration from MetalLB can succeed. It changes nothing in the cluster.
type Preflight struct {
	Found   Found
	Options Options
	Shell   Shell
	Kubectl Kubectl
}

// Render returns the manifest of Herald's release as it will be after the migration. Helm validates the values, the
// Kubernetes version and the state of any earlier release.
func (p *Preflight) Render() ([]byte, error) {
	out, err := p.Shell(helmUpgrade(p.Found, p.Options, "")+" --dry-run=server -o json", nil)
	if err != nil {
		return nil, fmt.Errorf("helm cannot install Herald: %w", err)
	}
	start := max(bytes.IndexByte(out, '{'), 0) // Helm may first report that it pulled the chart
	var release struct{ Manifest string }
	if err := json.Unmarshal(out[start:], &release); err != nil {
		return nil, fmt.Errorf("parse the output of helm: %w", err)
	}
	return []byte(release.Manifest), nil
}

// Check returns all the problems that it finds. The manifest is the result of Render.
func (p *Preflight) Check(manifest []byte) error {
	release, err := parseManifest(manifest)
	if err != nil {
		return err
	}
	return errors.Join(
		p.checkAddressPools(),
		p.checkValues(release),
		p.checkSaved(),
		p.checkNodes(),
		p.rehearseSteps(),
		p.rehearseDefinitions(),
		p.rehearseRelease(release),
	)
}

// renderedObject is an object that Helm has rendered.
type renderedObject struct {
	object
	APIVersion string
	raw        json.RawMessage
}

func parseManifest(manifest []byte) ([]renderedObject, error) {
	var objects []renderedObject
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(manifest))
	for {
		var o renderedObject
		err := decoder.Decode(&o.raw)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, fmt.Errorf("parse the rendered chart: %w", err)
		}
		// A custom resource may use a field name of object with another type. Unmarshal skips only that field.
		_ = json.Unmarshal(o.raw, &o)
		if o.Kind != "" {
			objects = append(objects, o)
		}
	}
}

func (p *Preflight) checkAddressPools() error {
	var errs []error
	for _, name := range p.Found.AddressPools {
		errs = append(errs, fmt.Errorf("legacy AddressPool %s is not supported: "+
			"replace it with an IPAddressPool and an advertisement", name))
	}
	return errors.Join(errs...)
}

// checkValues finds values that are valid for a new installation, but not for one that replaces this MetalLB.
func (p *Preflight) checkValues(release []renderedObject) error {
	var errs []error
	taken := slices.Concat(p.Found.Leftovers, p.Found.ClusterLeftovers)
	for _, o := range release {
		// Helm would take the object away from the running MetalLB, and a rollback would delete it.
		if slices.Contains(taken, ctl.ShellQuote(o.ref())) {
			errs = append(errs, fmt.Errorf("%s belongs to MetalLB: remove this name from your values", o.ref()))
		}
		if o.Kind != "DaemonSet" || !o.isHeraldSpeaker() {
			continue
		}
		var herald Found
		herald.addSpeakerSettings(o.Spec.Template.Spec.Containers)
		if herald.LBClass != p.Found.LBClass {
			errs = append(errs, fmt.Errorf("loadBalancerClass is %q, but MetalLB uses %q: remove it from your values",
				herald.LBClass, p.Found.LBClass))
		}
	}
	return errors.Join(errs...)
}

// checkSaved verifies that MetalLB's CRDs can be saved, and that a rollback could use a file from an earlier run.
func (p *Preflight) checkSaved() error {
	saved := p.Options.Saved
	probe, err := os.CreateTemp(filepath.Dir(saved), ".heraldctl-")
	if err != nil {
		return fmt.Errorf("cannot write %s; choose another file with --saved: %w", saved, err)
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		return err
	}
	if !p.Options.HasSaved {
		return nil
	}
	content, err := os.ReadFile(saved)
	if err != nil {
		return fmt.Errorf("--saved: %w", err)
	}
	if !bytes.Contains(content, []byte("name: "+ipAddressPools)) {
		return fmt.Errorf("%s exists, but does not contain MetalLB's CRDs: choose another file with --saved", saved)
	}
	return nil
}

// checkNodes finds nodes on which speakers can be neither started nor stopped.
func (p *Preflight) checkNodes() error {
	nodes, err := list[corev1.Node](p.Kubectl, "nodes")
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
func (p *Preflight) rehearseSteps() error {
	var errs []error
	for _, step := range Remaining(Steps(p.Found, p.Options), false) {
		for _, line := range step.Rehearse {
			if _, err := p.Shell(line+" --dry-run=server", nil); err != nil {
				errs = append(errs, fmt.Errorf("cannot stop MetalLB: %w", err))
			}
		}
	}
	return errors.Join(errs...)
}

// rehearseDefinitions verifies that the API server accepts Herald's CRDs in place of MetalLB's.
func (p *Preflight) rehearseDefinitions() error {
	manifest, err := p.Shell(renderDefinitions(p.Found, p.Options), nil)
	if err != nil {
		return fmt.Errorf("cannot render Herald's CRDs: %w", err)
	}
	definitions, err := parseManifest(manifest)
	if err != nil {
		return err
	}
	var replaced, added []any
	for _, o := range definitions {
		if slices.Contains(p.Found.Definitions, o.Metadata.Name) {
			replaced = append(replaced, o.raw)
		} else {
			added = append(added, o.raw)
		}
	}
	if err := errors.Join(p.dryRun("replace", replaced), p.dryRun(applyVerb, added)); err != nil {
		return fmt.Errorf("cannot replace the CRDs: %w", err)
	}
	return nil
}

// rehearseRelease submits Herald's objects and Pods to authorization and admission, which Helm's dry run does not do.
func (p *Preflight) rehearseRelease(release []renderedObject) error {
	helmRecord := corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Name: "sh.helm.release.v1.herald.v0", Namespace: p.Found.Namespace},
	}
	objects := []any{helmRecord}
	for _, o := range release {
		group, _, _ := strings.Cut(o.APIVersion, "/")
		needsHeraldCRDs := group == api.GroupMetalLB || group == api.GroupHerald
		if needsHeraldCRDs || o.Kind == "CustomResourceDefinition" {
			continue
		}
		objects = append(objects, o.raw)
		if o.Kind == "Deployment" || o.Kind == "DaemonSet" {
			objects = append(objects, p.podOf(&o.object))
		}
	}
	if err := p.dryRun(applyVerb, objects); err != nil {
		return fmt.Errorf("cannot install Herald: %w", err)
	}
	return nil
}

// podOf returns a Pod like those of a workload.
func (p *Preflight) podOf(workload *object) corev1.Pod {
	pod := corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: workload.Spec.Template.ObjectMeta,
		Spec:       workload.Spec.Template.Spec,
	}
	pod.Name = workload.Metadata.Name + "-preflight"
	pod.Namespace = p.Found.Namespace
	pod.Spec.ServiceAccountName = "" // Herald's do not exist yet
	return pod
}

// applyVerb creates an object, or updates one that an earlier attempt has left.
const applyVerb = "apply --server-side --force-conflicts"

// dryRun runs a kubectl verb on the objects as a server-side dry run.
func (p *Preflight) dryRun(verb string, objects []any) error {
	if len(objects) == 0 {
		return nil
	}
	input, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
	if err != nil {
		return err
	}
	_, err = p.Shell("kubectl "+verb+" --dry-run=server --validate=false -f -", input)
	return err
}
