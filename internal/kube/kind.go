// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
)

// cachedKind is the state of one kind in a Cache.
type cachedKind struct {
	gvk       schema.GroupVersionKind
	selection cache.ByObject
	// reflector fills table.
	reflector *toolscache.Reflector
	table     anyTableStore
	// listError is the error from the most recent list request, or nil.
	listError atomic.Pointer[error]
	// missing means that the API server does not know the kind.
	missing atomic.Bool
	// connecting means that a watch is waiting for the API server to accept it.
	connecting atomic.Bool
	written    lastWrite
}

// String returns the kind as users write it, such as BGPPeer.metallb.io.
func (k *cachedKind) String() string { return k.gvk.GroupKind().String() }
