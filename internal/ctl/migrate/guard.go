// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"fmt"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The guard is an admission policy that refuses to delete the metallb.io CRDs and MetalLB's namespace. They still
// belong to MetalLB's release or manifest, so uninstalling that would delete all pools and peers. An annotation cannot
// prevent it: Helm looks for helm.sh/resource-policy in its own record.
const guardName = "herald-migration"

// These annotations of the guard locate MetalLB's release after its workloads are gone.
const (
	annotationNamespace = "heraldlb.io/metallb-namespace"
	annotationRelease   = "heraldlb.io/metallb-release"
)

const guardMessage = "deleting this would delete all pools and peers, which Herald uses. " +
	"To remove MetalLB, run heraldctl migrate --finish. " +
	"To delete it anyway, first delete ValidatingAdmissionPolicyBinding " + guardName

func installGuard(f Found) action {
	return action{
		description: "protect the CRDs and the namespace from deletion with ValidatingAdmissionPolicy " + guardName,
		run: func(ctx context.Context, c Cluster) error {
			for _, o := range []client.Object{guardPolicy(f), guardBinding()} {
				u, err := convert[*unstructured.Unstructured](o)
				if err != nil {
					return err
				}
				if err := client.IgnoreAlreadyExists(c.Client.Create(ctx, u)); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// removeGuard deletes the policy last, because a resumed run looks for that.
func removeGuard() []action {
	return []action{
		remove(ref{kind: kindPolicyBinding, name: guardName}),
		remove(ref{kind: kindPolicy, name: guardName}),
	}
}

func guardPolicy(f Found) *admissionv1.ValidatingAdmissionPolicy {
	deletionsOf := func(group, resource string) (rule admissionv1.NamedRuleWithOperations) {
		rule.Operations = []admissionv1.OperationType{admissionv1.Delete}
		rule.APIGroups = []string{group}
		rule.APIVersions = []string{"*"}
		rule.Resources = []string{resource}
		return rule
	}
	// One list serves for both kinds, because only the names of CRDs have dots.
	names, _ := json.Marshal(append([]string{f.Namespace}, f.Definitions...)) // strings cannot fail
	policy := &admissionv1.ValidatingAdmissionPolicy{
		ObjectMeta: metav1.ObjectMeta{
			Name:        guardName,
			Annotations: map[string]string{annotationNamespace: f.Namespace, annotationRelease: f.Release},
		},
		Spec: admissionv1.ValidatingAdmissionPolicySpec{
			MatchConstraints: &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{
				deletionsOf(kindCRD.gvk().Group, "customresourcedefinitions"),
				deletionsOf("", "namespaces"),
			}},
			Validations: []admissionv1.Validation{{
				Expression: fmt.Sprintf("!(oldObject.metadata.name in %s)", names),
				Message:    guardMessage,
			}},
		},
	}
	policy.SetGroupVersionKind(kindPolicy.gvk())
	return policy
}

func guardBinding() *admissionv1.ValidatingAdmissionPolicyBinding {
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{
		ObjectMeta: metav1.ObjectMeta{Name: guardName},
		Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName:        guardName,
			ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
		},
	}
	binding.SetGroupVersionKind(kindPolicyBinding.gvk())
	return binding
}

// finishWithoutWorkloads returns what --finish has left to do if MetalLB's workloads are gone, as after an interruption
// or a helm uninstall that the guard has stopped. Helm's records go first, or another uninstall would delete the CRDs.
// For the same reason, the guard stays while a release that has MetalLB as a subchart does.
func finishWithoutWorkloads(ctx context.Context, api client.Client) ([]Step, error) {
	guard, err := get[object](ctx, api, ref{kind: kindPolicy, name: guardName})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read ValidatingAdmissionPolicy %s: %w", guardName, err)
	}
	annotations := guard.Metadata.Annotations
	objects, err := list[object](ctx, api, annotations[annotationNamespace], kindConfigMap, kindSecret)
	if err != nil {
		return nil, err
	}
	step := Step{Title: titleDeleteMetalLB, number: 1}
	for _, o := range objects {
		if !o.isHelmRecordOf(annotations[annotationRelease]) {
			continue
		}
		if !o.recordsMetalLBChart() {
			return nil, nil
		}
		step.do = append(step.do, remove(o.ref()))
	}
	step.do = append(step.do, removeGuard()...)
	return []Step{step}, nil
}
