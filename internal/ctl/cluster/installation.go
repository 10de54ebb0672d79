// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/kube"
)

// The kinds of an Installation.
const (
	KindDaemonSet  = "DaemonSet"
	KindDeployment = "Deployment"
	KindCRD        = "CustomResourceDefinition"
)

// Installation has Herald's own workloads and CRDs.
type Installation struct {
	// Objects are sorted by ID.
	Objects []InstalledObject `json:"objects,omitempty"`
}

// InstalledObject is the controller's Deployment, the speakers' DaemonSet, or a CRD.
type InstalledObject struct {
	ObjectID
	Labels map[string]string `json:"labels,omitempty"`

	// The rest is set only for a DaemonSet.

	// Template is nil in a dump if hasExtraEnv is set, because a weak password could be guessed from its digests.
	Template    PodTemplate `json:"template,omitempty"`
	hasExtraEnv bool
	// NetAdmin and L2RateLimit are the speakers' flags.
	NetAdmin    bool `json:"netAdmin,omitempty"`
	L2RateLimit int  `json:"l2RateLimit,omitempty"`
}

// SpeakerDaemonSet returns the speakers' DaemonSet, or nil if there is none. isKnown is false if there are several, or
// if the State is a dump without its template.
func (c *State) SpeakerDaemonSet() (found *InstalledObject, isKnown bool) {
	if c.Installation == nil {
		return nil, false
	}
	for i := range c.Installation.Objects {
		switch obj := &c.Installation.Objects[i]; {
		case obj.Kind != KindDaemonSet:
		case found != nil || obj.Template == nil:
			return nil, false
		default:
			found = obj
		}
	}
	return found, true
}

// ComponentArgs returns the arguments of a component, if a workload is Herald's for that component.
func ComponentArgs(workload metav1.Object, spec *corev1.PodSpec, component string) (_ Args, isHerald bool) {
	i := slices.IndexFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == component })
	if i < 0 || workload.GetLabels()[kube.LabelComponent] != component {
		return nil, false
	}
	// An alias for a subchart changes the labels.
	args := Args(spec.Containers[i].Args)
	_, hasObjects := args.Value("chart-objects")
	_, hasSavedPlan := args.Value("saved-plan")
	return args, HasHeraldLabels(workload.GetLabels()) || hasObjects || hasSavedPlan
}

// readInstallation fills in State.Installation.
func (r *reader) readInstallation() {
	if r.err != nil {
		return
	}
	c := r.state
	c.Installation = &Installation{}
	options := []client.ListOption{client.InNamespace(c.Namespace), kube.Inspect(r.addWorkload)}
	r.checkInstallationRead("daemonsets", r.from.List(r.ctx, &appsv1.DaemonSetList{}, options...))
	r.checkInstallationRead("deployments", r.from.List(r.ctx, &appsv1.DeploymentList{}, options...))
	readDefinition := kube.NewDefinitions(r.from)
	for _, name := range charts.CRDNames() {
		if r.err != nil {
			return
		}
		crd, err := readDefinition(r.ctx, name)
		if err == nil {
			r.addInstalled(KindCRD, crd, InstalledObject{})
		}
		r.checkInstallationRead("customresourcedefinitions", err)
	}
	slices.SortFunc(c.Installation.Objects, func(a, b InstalledObject) int { return a.Compare(b.ObjectID) })
}

// checkInstallationRead records the error of a request, which may be nil. A missing object is not an error.
func (r *reader) checkInstallationRead(resource string, err error) {
	switch {
	case apierrors.IsNotFound(err):
	case !apierrors.IsForbidden(err):
		r.fail(resource, err)
	case !slices.Contains(r.denied, resource):
		r.note("You are not allowed to read %s, so heraldctl does not know how Herald is installed.", resource)
		r.denied = append(r.denied, resource)
	}
}

// addWorkload records a workload that has not been stripped yet, if it is Herald's.
func (r *reader) addWorkload(obj client.Object) {
	switch obj := obj.(type) {
	case *appsv1.DaemonSet:
		if args, isHerald := ComponentArgs(obj, &obj.Spec.Template.Spec, api.ComponentSpeaker); isHerald {
			r.addInstalled(KindDaemonSet, obj, InstalledObject{
				Template:    PodTemplateOf(&obj.Spec.Template),
				hasExtraEnv: hasExtraEnv(&obj.Spec.Template.Spec),
				NetAdmin:    args.Bool("net-admin", false),
				L2RateLimit: args.Int("l2-rate-limit"),
			})
		}
	case *appsv1.Deployment:
		if _, isHerald := ComponentArgs(obj, &obj.Spec.Template.Spec, api.ComponentController); isHerald {
			r.addInstalled(KindDeployment, obj, InstalledObject{})
		}
	}
}

// hasExtraEnv reports whether a container has a variable with a literal value that the chart has not set.
func hasExtraEnv(spec *corev1.PodSpec) bool {
	isExtra := func(v corev1.EnvVar) bool {
		return v.Value != "" && v.Name != "GOMEMLIMIT" && !strings.HasPrefix(v.Name, "METALLB_")
	}
	return slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Env, isExtra)
	})
}

// forDump returns a copy without the templates that a dump must not have. i may be nil.
func (i *Installation) forDump() *Installation {
	if i == nil {
		return nil
	}
	objects := slices.Clone(i.Objects)
	for n := range objects {
		if objects[n].hasExtraEnv {
			objects[n].Template = nil
		}
	}
	return &Installation{Objects: objects}
}

func (r *reader) addInstalled(kind string, obj metav1.Object, installed InstalledObject) {
	installed.ObjectID = IDOf(kind, obj)
	installed.Labels = obj.GetLabels()
	r.state.Installation.Objects = append(r.state.Installation.Objects, installed)
	r.addManagers(kind, obj)
}
