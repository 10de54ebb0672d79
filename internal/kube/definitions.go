// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ReinstallGrace is how long Herald waits for objects to be restored after their CRD has been reinstalled.
const ReinstallGrace = time.Minute

// Definitions reads the metadata of a CustomResourceDefinition. It is used to distinguish an object that a user deleted
// from one that disappeared along with its CRD.
//
// When a CRD is deleted, the API server deletes its objects one by one, and a watch shows ordinary deletions. The cause
// is usually a reinstallation or a mistake, and neither should cost the cluster all its IPs. So the state of the CRD
// determines how a missing object is treated:
//
//	state of the CRD                      the missing object
//	terminating or absent                 stays in effect, and an error is reported
//	created less than ReinstallGrace ago  stays in effect if it predates the CRD, because it may be restored
//	created earlier                       counts as deleted
//
// The Cache keeps a missing object in effect as a tombstone, and reconciliation continues. Pools have no tombstones:
// the controller freezes a missing pool that may be restored, and pauses allocation if RemainingGrace fails.
type Definitions func(ctx context.Context, name string) (*metav1.PartialObjectMetadata, error)

// RemainingGrace returns how much of ReinstallGrace is left for the named CRD. If the result is 0, missing objects
// count as deleted. It returns an error if the CRD is terminating, absent or unreadable.
func (read Definitions) RemainingGrace(ctx context.Context, definition string) (time.Duration, error) {
	crd, err := read(ctx, definition)
	switch {
	case apierrors.IsNotFound(err):
		return 0, fmt.Errorf("the CustomResourceDefinition %s is missing: "+
			"reconciliation is paused until it is restored", definition)
	case err != nil:
		return 0, fmt.Errorf("read the CustomResourceDefinition %s to find out why objects are missing: %w",
			definition, err)
	case crd.DeletionTimestamp != nil:
		return 0, fmt.Errorf("the CustomResourceDefinition %s is being deleted: "+
			"reconciliation is paused until it is restored",
			definition)
	}
	return max(0, ReinstallGrace-time.Since(crd.CreationTimestamp.Time)), nil
}

// MayBeRestored reports whether a missing object with the given creation time may still be restored. grace is the
// result of RemainingGrace. An object that was created after the current CRD cannot have disappeared with the previous
// one, so a user must have deleted it.
func MayBeRestored(created time.Time, grace time.Duration, now time.Time) bool {
	// now+grace-ReinstallGrace is roughly the CRD's creation time. Timestamps have a resolution of one second, so the
	// half-second margin keeps an object created in the same second from counting as older.
	return grace > 0 && created.Before(now.Add(grace-ReinstallGrace).Add(-time.Second/2))
}

// NewDefinitions reads CustomResourceDefinitions from the API server.
func NewDefinitions(apiReader client.Reader) Definitions {
	return func(ctx context.Context, name string) (*metav1.PartialObjectMetadata, error) {
		crd := &metav1.PartialObjectMetadata{}
		crd.SetGroupVersionKind(definitionKind())
		return crd, apiReader.Get(ctx, client.ObjectKey{Name: name}, crd)
	}
}

func definitionKind() schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}
}
