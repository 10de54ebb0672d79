// SPDX-License-Identifier: Apache-2.0

// Package install implements heraldctl install, upgrade and uninstall. Helm does the deploying; this package checks the
// cluster beforehand, and tests the result afterwards.
package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/rollout"
)

const labelPodSecurity = "pod-security.kubernetes.io/enforce"

var errCanceled = errors.New("canceled; the release was not changed")

// Installer installs, upgrades or uninstalls one Helm release of Herald. Use it for one operation.
type Installer struct {
	Cluster
	// ViewClient lists only the objects and fields that heraldctl needs; see kube.NewViewClient.
	ViewClient client.Client
	Helm       Helm
	Build      charts.Build
	// KubernetesVersion is the API server's gitVersion.
	KubernetesVersion string
	// Out receives the progress.
	Out io.Writer
	// Confirm asks the user whether to continue.
	Confirm func() bool
	// IgnoredChecks names the checks whose failures and warnings are only printed.
	IgnoredChecks []string

	failedChecks []string
	warned       bool
}

// Plan is a rendered release, with the state of the cluster before it is applied.
type Plan struct {
	upgrade   bool
	installed helm.Metadata
	release   *helm.Rendered
	workloads *workloads
	inventory *inventory
	// live has the objects that the allocator reads.
	live       *cluster.State
	prediction *prediction
	// ranges are those in the values.
	ranges      []poolRange
	createsPool bool
	// installedClass is the loadBalancerClass before an upgrade.
	installedClass string
}

func (p *Plan) changesClass() bool {
	return p.upgrade && p.installedClass != p.workloads.class()
}

// newRanges returns the ranges in the values that no pool has yet.
func (p *Plan) newRanges() []poolRange {
	exists := func(r poolRange) bool { return p.inventory.hasRange(r.From, r.To) }
	return slices.DeleteFunc(slices.Clone(p.ranges), exists)
}

// Plan renders the release and runs the checks that only read from the cluster.
func (in *Installer) Plan(ctx context.Context, upgrade bool) (*Plan, error) {
	if err := checkKubernetes(in.KubernetesVersion); err != nil {
		return nil, err
	}
	installed, err := in.requireRelease(ctx, upgrade)
	if err != nil {
		return nil, err
	}
	p := &Plan{upgrade: upgrade, installed: installed}
	if p.inventory, err = in.readInventory(ctx); err != nil {
		return nil, err
	}
	if p.release, err = in.Helm.plan(ctx); err != nil {
		return nil, in.explainRefusal(ctx, p, err)
	}
	if p.workloads, err = parseWorkloads([]byte(p.release.Manifest)); err != nil {
		return nil, err
	}
	if p.ranges, p.createsPool, err = parsePools(p.release.Values); err != nil {
		return nil, err
	}
	options := cluster.ReadOptions{Namespace: in.Namespace, LBClass: new(p.workloads.class()), Now: time.Now()}
	// Also read the leader and kube-proxy's configuration. The check after the rollout (verify.go) uses this state to
	// tell new problems from existing ones.
	options.LeaderAndKubeProxy = true
	options.ForEdits = true
	if p.live, err = cluster.Read(ctx, in.ViewClient, options); err != nil {
		return nil, err
	}
	if p.prediction, err = predict(ctx, p.live, []byte(p.release.Manifest)); err != nil {
		return nil, err
	}
	p.inventory.inPools = p.prediction.inPools
	if upgrade {
		if p.installedClass, err = in.Helm.installedClass(ctx); err != nil {
			return nil, err
		}
	}
	// The release's own speakers do not count as another load balancer.
	p.inventory.forget(&p.workloads.speaker)
	in.checkCluster(ctx, p)
	return p, in.stopOnFailure()
}

// explainRefusal improves Helm's error if it has a known cause: an invalid range, or CRDs that belong to another load
// balancer.
func (in *Installer) explainRefusal(ctx context.Context, p *Plan, refusal error) error {
	if values, ok := in.Helm.mergedValues(ctx); ok {
		if _, _, err := parsePools(values); err != nil {
			return err
		}
	}
	// Helm does not overwrite the CRDs of another release.
	for _, other := range p.inventory.others() {
		if other.hasSameCRDs && !p.upgrade {
			return fmt.Errorf("%w\n\n%s is already installed. %s", refusal, other.name, other.fix)
		}
	}
	return refusal
}

func (in *Installer) checkCluster(ctx context.Context, p *Plan) {
	fmt.Fprintln(in.Out, "Checking the cluster")
	in.report(kubernetesCheck, preflight.Pass("%s", in.KubernetesVersion))
	for _, warning := range p.release.Warnings() {
		in.report(valuesCheck, preflight.Result{Severity: preflight.Warning, Message: warning})
	}
	if objects := p.prediction.checkObjects(); objects.Severity != preflight.Passed {
		in.report(valuesCheck, objects)
	}
	if len(p.ranges) > 0 {
		in.report(rangesCheck, p.workloads.lists.checkOverlap(p.live))
	}
	if p.workloads.hasSpeakers() {
		in.report(nodesCheck, in.checkNodes(ctx, p))
	}
	if p.upgrade {
		in.report(versionCheck, checkVersions(p.workloads, p.installed.AppVersion, in.Build.Tag()))
		in.report(bgpCheck, p.inventory.checkRestart(p.live.BGPSessions))
	}
	// Pools and IPs outlive a release, so a new installation can change them too.
	if deletions := p.prediction.checkDeletions(); p.upgrade || deletions.Severity != preflight.Passed {
		in.report(deletionsCheck, deletions)
	}
	in.checkAssignedIPs(p)
	if advertisements := p.prediction.checkAdvertisements(); p.upgrade || advertisements.Severity != preflight.Passed {
		in.report(advertisementsCheck, advertisements)
	}
	firstPool := p.createsPool && len(p.inventory.pools.Items) == 0
	if firstPool || p.changesClass() || !p.upgrade {
		in.report(othersCheck, p.inventory.checkOthers(p.workloads.class(), p.createsPool))
	}
}

// checkNodes adds to the inventory's check whether dead nodes would block the rollout. If that cannot be determined,
// the inventory's warning about them remains.
func (in *Installer) checkNodes(ctx context.Context, p *Plan) preflight.Result {
	result := p.inventory.checkNodes(p.workloads.ignoresExcludeLabel())
	// The live template has defaults, so compare with Helm's record of it.
	spec := p.workloads.speaker.Spec
	installed, err := in.Helm.installedWorkloads(ctx)
	restarts := err == nil && !equality.Semantic.DeepEqual(installed.speaker.Spec.Template, spec.Template)
	if failure, blocked := in.rolloutOf(p.workloads).CheckSpeakers(ctx, spec, restarts); blocked {
		return failure
	}
	return result
}

// checkAssignedIPs reports the Services that would lose their IPs, because of the class or because of the pools.
func (in *Installer) checkAssignedIPs(p *Plan) {
	// A new installation takes over any pools in its namespace, unless a running MetalLB or Herald still uses them.
	inheritsPools := !p.upgrade && !p.inventory.poolsInUse(in.Namespace)
	class := p.inventory.checkClass(p.workloads.class())
	wrongClass := (p.changesClass() || inheritsPools) && class.Severity != preflight.Passed
	if wrongClass {
		in.report(assignedIPsCheck, class)
	}
	renumbering := p.prediction.checkRenumbering()
	showsPass := !wrongClass && (p.upgrade || len(p.prediction.kept()) > 0)
	if renumbering.Severity != preflight.Passed || showsPass {
		in.report(assignedIPsCheck, renumbering)
	}
}

// requireRelease returns the installed release, if any. If exists is true (an upgrade), a missing release is an error.
// Otherwise an existing release is an error, unless it is left over from a failed installation or an uninstall.
func (in *Installer) requireRelease(ctx context.Context, exists bool) (helm.Metadata, error) {
	found, err := in.Helm.find(ctx)
	switch {
	case err != nil:
		return found, err
	case exists && !found.Exists():
		return found, fmt.Errorf("namespace %s has no Helm release named %s; check --herald-namespace and --release",
			in.Namespace, in.Helm.Release)
	case !exists && found.Exists() && !mayReinstall(found):
		return found, fmt.Errorf("namespace %s already has Herald %s; use heraldctl upgrade",
			in.Namespace, found.AppVersion)
	}
	return found, nil
}

// WriteScript writes a shell script that applies the plan with kubectl and Helm.
func (in *Installer) WriteScript(w io.Writer, p *Plan) error {
	values, err := yaml.JSONToYAML(p.release.Values)
	if err != nil {
		return err
	}
	fmt.Fprintln(in.Out, "A dry run does not check the images, the ports, the data plane or the network.")
	if !p.upgrade {
		kubectl := "kubectl" + in.Helm.KubectlFlags
		fmt.Fprintf(w, "%s create namespace %s &&\n", kubectl, in.Namespace)
		fmt.Fprintf(w, "  %s label namespace %s %s=privileged\n", kubectl, in.Namespace, labelPodSecurity)
	}
	fmt.Fprintf(w, "%s %s \\\n", in.Helm.printed("upgrade --install"), in.chartArguments(p.workloads))
	flags := append(p.installed.OverwriteFlags(), "--reset-values", "--wait")
	_, err = fmt.Fprintf(w, "  %s --values - <<'EOF'\n%sEOF\n", strings.Join(flags, " "), values)
	return err
}

// chartArguments names the published chart or, for a build from a clone, the clone's chart and the build's images.
func (in *Installer) chartArguments(w *workloads) string {
	if reference, version, ok := in.Build.Published(); ok {
		return reference + " --version " + version
	}
	arguments := "charts/herald"
	for _, c := range w.containers() {
		if repository, ok := strings.CutSuffix(c.Image, ":"+in.Build.Tag()); ok {
			const format = " \\\n  --set-string %[1]s.image.repository=%[2]s,%[1]s.image.tag=%[3]s"
			arguments += fmt.Sprintf(format, c.Name, repository, in.Build.Tag())
		}
	}
	return arguments
}

// Apply runs the remaining checks in temporary Pods, applies the release, and waits for the rollout. It creates the
// namespace, and leaves it in place if a check fails.
func (in *Installer) Apply(ctx context.Context, p *Plan) error {
	if err := in.createNamespace(ctx); err != nil {
		return err
	}
	in.checkOnNodes(ctx, p)
	if ctx.Err() != nil {
		return errCanceled
	}
	if err := in.stopOnFailure(); err != nil {
		return err
	}
	if in.warned && !in.Confirm() {
		return errCanceled
	}
	fmt.Fprintf(in.Out, "Deploying Herald %s to namespace %s\n", in.Build.Tag(), in.Namespace)
	if err := in.Helm.apply(ctx, p); err != nil {
		return err
	}
	return in.awaitRollout(ctx, p)
}

func (in *Installer) stopOnFailure() error {
	if len(in.failedChecks) == 0 {
		return nil
	}
	return fmt.Errorf("a check failed, so nothing was deployed; fix the problem, or add --ignore-checks=%s",
		strings.Join(in.failedChecks, ","))
}

// createNamespace creates the namespace with the privileged Pod Security level, which the speaker needs for host
// networking. It leaves an existing namespace unchanged.
func (in *Installer) createNamespace(ctx context.Context) error {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name:   in.Namespace,
		Labels: map[string]string{labelPodSecurity: "privileged"},
	}}
	return client.IgnoreAlreadyExists(in.Client.Create(ctx, namespace))
}

// checkOnNodes runs the checks that need temporary Pods. For each new range, a node in its subnet uses ARP or NDP to
// find out whether other hosts have its first IPs.
func (in *Installer) checkOnNodes(ctx context.Context, p *Plan) {
	fmt.Fprintln(in.Out, "Pulling the images and checking the nodes")
	ownPorts := in.speakerPorts(ctx, p.workloads)
	reports, err := in.tryImages(ctx, p.workloads)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		in.report(imagesCheck, preflight.Result{Severity: preflight.Failure, Message: err.Error()})
		fmt.Fprintln(in.Out, "  The ports, the data plane and the IPs were not checked.")
		in.warned = true // ignoring the images must not skip the other checks without confirmation
		return
	}
	if !p.workloads.hasSpeakers() {
		in.report(imagesCheck, preflight.Pass("%s runs", p.workloads.controllerContainer().Image))
		return
	}
	in.report(imagesCheck, preflight.Pass("%s and the controller run", p.workloads.speakerContainer().Image))
	in.report(portsCheck, reports.Ports(p.workloads.hostPorts(), ownPorts))
	in.report(dataPlaneCheck, reports.DataPlane())
	usesARP := func(r poolRange) bool { return r.l2 && r.From.Is4() }
	in.report(strictARPCheck, reports.StrictARP(slices.ContainsFunc(p.newRanges(), usesARP)))
	for _, r := range p.newRanges() {
		if r.l2 {
			in.report(subnetCheck, reports.Subnet(r.Range))
		}
		attached := reports.Attached(r.Range)
		if len(attached) == 0 {
			continue
		}
		probes := preflight.ToProbe(r.Range, p.inventory.assigned())
		found, err := in.probe(ctx, p.workloads, attached[0], probes)
		if err != nil {
			message := "not checked: " + err.Error()
			in.report(freeIPsCheck, preflight.Result{Severity: preflight.Warning, Message: message})
			continue
		}
		in.report(freeIPsCheck, reports.Free(r.Range, probes, found))
	}
}

func (in *Installer) rolloutOf(w *workloads) rollout.Rollout {
	return rollout.Rollout{
		Client:       in.Client,
		Namespace:    in.Namespace,
		Controller:   w.controller.Name,
		Speakers:     w.speaker.Name,
		KubectlFlags: in.Helm.KubectlFlags,
	}
}

// awaitRollout prints the progress until the rollout is done.
func (in *Installer) awaitRollout(ctx context.Context, p *Plan) error {
	r := in.rolloutOf(p.workloads)
	printed := ""
	pending := "the rollout"
	var holdup rollout.Holdup
	err := r.Await(ctx, in.Timeout, func(state rollout.State, readErr error) (string, error) {
		progress := state.String()
		if readErr == nil {
			pending = "the rollout: " + progress
		} else {
			// The API server may be restarting, so keep waiting, but don't extend the timeout.
			progress = readErr.Error()
		}
		holdup = r.Holdup(ctx, state)
		progress = strings.TrimSuffix(progress+"; "+holdup.Text, "; ")
		if progress != printed {
			fmt.Fprintln(in.Out, "  "+strings.ReplaceAll(progress, "\n", "\n  "))
			printed = progress
		}
		return pending, nil
	})
	if err == nil {
		return nil
	}
	if holdup.Blocked { // a rollback would be blocked too
		return fmt.Errorf("%w\n%s", err, holdup.Text)
	}
	err = in.explainTimeout(ctx, err, map[string]string{"app.kubernetes.io/instance": in.Helm.Release})
	if errors.Is(err, poll.ErrTimeout) && p.upgrade {
		return fmt.Errorf("%w\nTo undo the upgrade: %s", err, in.Helm.printed("rollback"))
	}
	return err
}

func (in *Installer) ignores(name checkName) bool {
	return slices.Contains(in.IgnoredChecks, string(name))
}

// report prints and records the result of a check.
func (in *Installer) report(name checkName, result preflight.Result) {
	if result.Severity != preflight.Passed && in.ignores(name) {
		result = preflight.Result{Severity: preflight.Ignored, Message: result.Message}
	}
	if result.Severity == preflight.Failure && !slices.Contains(in.failedChecks, string(name)) {
		in.failedChecks = append(in.failedChecks, string(name))
	}
	if result.Severity == preflight.Warning {
		in.warned = true
	}
	prefix := fmt.Sprintf("  %-8s %-21s ", result.Severity, name)
	text := strings.TrimSpace(result.Message + "\n" + result.Fix)
	fmt.Fprintln(in.Out, prefix+strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", len(prefix))))
}
