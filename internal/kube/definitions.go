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

// ReinstallGrace is how long after the installation of a CustomResourceDefinition its
// objects may still come back.
const ReinstallGrace = time.Minute

// Definitions reads the metadata of a CustomResourceDefinition, and tells whether
// somebody deleted an object, or its definition.
//
// When a definition is deleted, the API server deletes all its objects, one by
// one. Somebody who does that wants to install Herald again, or makes a mistake.
// Nobody wants to lose every address of the cluster. So a missing object counts
// as deleted only if its definition is there, and was there for a while:
//
//	definition                            a missing object
//	is being deleted, or gone             is not deleted: an error says so
//	was installed within ReinstallGrace   may come back
//	was installed before                  was deleted
type Definitions func(ctx context.Context, name string) (*metav1.PartialObjectMetadata, error)

// Missing judges missing objects by their definition. It returns how long they may
// still come back; 0: somebody deleted them.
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

// MayBeRestored judges one missing object by the result of Missing. An object that is younger than its definition was
// deleted.
func MayBeRestored(created time.Time, grace time.Duration, now time.Time) bool {
	// The half second allows for the API server, which counts in whole seconds.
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
