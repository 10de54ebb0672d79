// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"maps"
	"regexp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube"
)

// This file finds out what the manifests do to the running speakers.

// applySpeakers sets the fields of a release that follow from the Pod template of the speakers' DaemonSet.
func (p *preview) applySpeakers(release *Release, manifest *unstructured.Unstructured, spec *corev1.PodTemplateSpec) {
	template := cluster.PodTemplateOf(spec)
	strategy, _, _ := unstructured.NestedString(manifest.Object, "spec", "updateStrategy", "type")
	rollsOut := strategy != string(appsv1.OnDeleteDaemonSetStrategyType)
	switch stored, isKnown := p.state.SpeakerDaemonSet(); {
	case !isKnown:
		p.hide("diff cannot tell whether the speakers restart, which would harm a Service: " + p.whyNoDaemonSet())
		release.RestartsSpeakers = rollsOut && p.HiddenValuesChange
	case stored == nil:
		release.RestartsSpeakers = !p.state.Absent
	case stored.Name != manifest.GetName():
		p.cannotTell("what clients notice while DaemonSet %s replaces %s, which stops all speakers at once",
			manifest.GetName(), stored.Name)
		release.RestartsSpeakers = true
	default:
		template = p.mergedTemplate(stored, template)
		release.RestartsSpeakers = rollsOut && !template.Equal(stored.Template)
		p.checkTemplate(stored.Template, template)
	}
	release.Speaker = template.Placement()
}

// whyNoDaemonSet explains why State.SpeakerDaemonSet is not known.
func (p *preview) whyNoDaemonSet() string {
	if p.state.Installation == nil {
		return oldDumpAdvice
	}
	return "they have several DaemonSets, or the dump omits theirs because of speaker.extraEnv"
}

// mergedTemplate returns the template of a DaemonSet after an apply. That keeps what others have set, such as the
// annotation of kubectl rollout restart.
func (p *preview) mergedTemplate(stored *cluster.InstalledObject, manifest cluster.PodTemplate) cluster.PodTemplate {
	managers, isKnown := p.managers[stored.ObjectID]
	if !isKnown {
		return manifest
	}
	daemonSet := func(template map[string]any) map[string]any {
		return map[string]any{"spec": map[string]any{"template": template}}
	}
	merged := daemonSet(runtime.DeepCopyJSON(stored.Template))
	apply(merged, daemonSet(manifest), managers, isApplier)
	template, _, _ := unstructured.NestedMap(merged, "spec", "template")
	return template
}

// checkTemplate looks for changes whose effect depends on what a State lacks: taints, and excluded interfaces.
func (p *preview) checkTemplate(before, after cluster.PodTemplate) {
	if !equality.Semantic.DeepEqual(before.Placement().Tolerations, after.Placement().Tolerations) {
		p.cannotTell("which nodes have a speaker with the new tolerations")
	}
	checksum := func(template cluster.PodTemplate) string {
		value, _, _ := unstructured.NestedString(template, "metadata", "annotations", "checksum/excludel2")
		return value
	}
	if len(p.state.L2Statuses) > 0 && checksum(before) != checksum(after) {
		p.cannotTell("which interfaces answer ARP and NDP with the new speaker.excludeInterfaces")
	}
}

// checkFlags looks for the changes of flags whose effect depends on the network.
func (p *preview) checkFlags(args cluster.Args) {
	stored, _ := p.state.SpeakerDaemonSet()
	if stored == nil {
		return
	}
	if stored.NetAdmin && !args.Bool("net-admin", false) {
		p.cannotTell("which connections depend on speaker.netAdmin")
	}
	if limit := args.Int("l2-rate-limit"); stored.L2RateLimit > 0 && (limit == 0 || limit > stored.L2RateLimit) {
		p.cannotTell("whether the switches accept more ARP packets than speaker.l2RateLimit allows now")
	}
}

// checkExclusions checks that the speakers' ConfigMap excludes no interface that is in use. The ConfigMap can be edited
// without the checksum in the Pod template. It skips other objects.
func (p *preview) checkExclusions(obj *unstructured.Unstructured) {
	text, isSet, _ := unstructured.NestedString(obj.Object, "data", "excludel2.yaml")
	isForSpeakers := obj.GetNamespace() == p.state.Namespace &&
		obj.GetLabels()[kube.LabelComponent] == api.ComponentSpeaker
	if obj.GetKind() != "ConfigMap" || !isSet || !isForSpeakers {
		return
	}
	p.hasRelevantObject = true
	patterns, err := parseExclusions(text)
	if err != nil {
		why := "the speakers would not start: " + err.Error()
		id := cluster.IDOf(obj.GetKind(), obj)
		p.changes.Edits = append(p.changes.Edits, Edit{ObjectID: id, Action: Reject, Why: why})
		return
	}
	for _, status := range p.state.L2Statuses {
		for _, used := range status.Status.Interfaces {
			if slices.ContainsFunc(patterns, func(re *regexp.Regexp) bool { return re.MatchString(used.Name) }) {
				p.cannotTell("where the VIPs on %s go, because ConfigMap %s excludes it", used.Name, obj.GetName())
				return
			}
		}
	}
}

func parseExclusions(text string) (patterns []*regexp.Regexp, err error) {
	var file struct {
		Patterns []string `json:"announcedInterfacesToExclude"`
	}
	if err := yaml.UnmarshalStrict([]byte(text), &file); err != nil {
		return nil, err
	}
	for _, pattern := range file.Patterns {
		re, err := regexp.Compile(pattern)
		if err != nil {
			return nil, err
		}
		patterns = append(patterns, re)
	}
	return patterns, nil
}

// checkNodeLabels reports new labels on a Node, if it is not known which labels the speakers need.
func (p *preview) checkNodeLabels(before, after *corev1.Node) {
	_, isKnown := p.state.SpeakerDaemonSet()
	if !isKnown && !p.state.NoSpeakers && !maps.Equal(before.Labels, after.Labels) {
		p.cannotTell("whether the new labels of a Node start or stop a speaker: %s", p.whyNoDaemonSet())
	}
}
