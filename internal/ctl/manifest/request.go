// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"context"
	"encoding/json"
	"errors"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// request is what kubectl apply sends for one object. It creates a missing object. Otherwise it patches the fields that
// the manifest sets, removes those that only the previous manifest set, and keeps the rest.
type request struct {
	kind     *kind
	manifest *unstructured.Unstructured
	// The three inputs of the patch, as JSON. stored is nil if the object does not exist.
	previous, wanted, stored []byte
}

func newRequest(k *kind, manifest, stored *unstructured.Unstructured) (r *request, err error) {
	delete(manifest.Object, "status")
	// kubectl always sets an annotation. Without any, the patch would remove those of other writers.
	if metadata := manifest.Object["metadata"].(map[string]any); metadata["annotations"] == nil {
		metadata["annotations"] = map[string]any{}
	}
	r = &request{kind: k, manifest: manifest}
	if r.wanted, err = manifest.MarshalJSON(); err != nil || stored == nil {
		return r, err
	}
	delete(stored.Object, "status")
	r.previous = []byte(stored.GetAnnotations()[corev1.LastAppliedConfigAnnotation])
	r.stored, err = stored.MarshalJSON()
	return r, err
}

// emulate returns the object that results from the request, without the defaults of a built-in kind.
func (r *request) emulate() (snapshot.Object, error) {
	merged := r.wanted
	if r.stored != nil {
		patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(r.previous, r.wanted, r.stored)
		if err != nil {
			return nil, err
		}
		if merged, err = jsonpatch.MergePatch(r.stored, patch); err != nil {
			return nil, err
		}
	}
	var result unstructured.Unstructured
	if err := result.UnmarshalJSON(merged); err != nil {
		return nil, err
	}
	return r.kind.admit(&result)
}

// errDenied means that RBAC does not let the user send a request, even as a dry run.
var errDenied = errors.New("not allowed")

// dryRun returns the object that the API server would store, or a rejection.
func (r *request) dryRun(ctx context.Context, c client.Client) (snapshot.Object, error) {
	result := r.manifest.DeepCopy()
	verb := "create"
	var err error
	if r.stored == nil {
		err = c.Create(ctx, result, client.DryRunAll)
	} else {
		verb = "patch"
		err = r.dryRunPatch(ctx, c, result)
	}
	switch {
	case err == nil:
		typed := r.kind.New()
		return typed, runtime.DefaultUnstructuredConverter.FromUnstructured(result.Object, typed)
	case apierrors.IsForbidden(err) && !r.isAllowed(ctx, c, verb):
		return nil, errDenied
	case isAboutObject(err):
		return nil, rejection{err}
	}
	return nil, err
}

func (r *request) dryRunPatch(ctx context.Context, c client.Client, into client.Object) error {
	patchType, patch, err := r.patch()
	if err != nil {
		return rejection{err}
	}
	if string(patch) == "{}" { // kubectl would send nothing
		return json.Unmarshal(r.stored, into)
	}
	return c.Patch(ctx, into, client.RawPatch(patchType, patch), client.DryRunAll)
}

// patch returns the patch that kubectl would send. That of a built-in kind merges lists such as a Service's ports.
func (r *request) patch() (types.PatchType, []byte, error) {
	if r.kind.schema != nil {
		patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(r.previous, r.wanted, r.stored)
		return types.MergePatchType, patch, err
	}
	strategies, err := strategicpatch.NewPatchMetaFromStruct(r.kind.New())
	if err != nil {
		return "", nil, err
	}
	patch, err := strategicpatch.CreateThreeWayMergePatch(r.previous, r.wanted, r.stored, strategies, true)
	return types.StrategicMergePatchType, patch, err
}

// isAllowed reports whether RBAC allows the request. Quotas and admission policies refuse with the same status code.
func (r *request) isAllowed(ctx context.Context, c client.Client, verb string) bool {
	resource := kube.ResourceOf(r.manifest.GroupVersionKind())
	review := &authorizationv1.SelfSubjectAccessReview{}
	review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
		Verb:      verb,
		Group:     resource.Group,
		Resource:  resource.Resource,
		Namespace: r.manifest.GetNamespace(),
		Name:      r.manifest.GetName(),
	}
	return c.Create(ctx, review) == nil && review.Status.Allowed
}

// isAboutObject reports whether the API server has refused a request because of its content.
func isAboutObject(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err) ||
		apierrors.IsConflict(err) || apierrors.IsRequestEntityTooLargeError(err)
}
