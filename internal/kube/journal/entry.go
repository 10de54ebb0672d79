// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/status"
)

// Entry records one write that changes the LoadBalancer IPs of a Service.
type Entry struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
	// Version is the resource version on which the write was decided. It is the write's precondition, so the write
	// cannot take effect on any other version.
	Version string `json:"version"`
	// Addresses are all IPs that the Service has after the write.
	Addresses []netip.Addr `json:"addresses"`

	// repeated means that the same write was committed more than once. If the first attempt timed out and the second is
	// refused, the first may still be applied, so MarkRefused must keep the entry.
	repeated bool
}

// entriesOf returns an entry for each write that changes IPs.
func entriesOf(writes []status.Write) []Entry {
	var entries []Entry
	for i := range writes {
		if writes[i].ChangesIPs {
			entries = append(entries, entryOf(&writes[i]))
		}
	}
	return entries
}

func entryOf(w *status.Write) Entry {
	return Entry{
		Namespace: w.Object.GetNamespace(),
		Name:      w.Object.GetName(),
		UID:       w.Object.GetUID(),
		Version:   w.Object.GetResourceVersion(),
		Addresses: w.Addresses,
	}
}

// Targets reports whether the write can take effect on a Service with this UID and resource version.
func (e *Entry) Targets(uid types.UID, version string) bool {
	return e.UID == uid && e.Version == version
}

// sameWrite reports whether two entries give the same IPs to the same version of a Service.
func (e *Entry) sameWrite(other Entry) bool {
	return e.Targets(other.UID, other.Version) && slices.Equal(e.Addresses, other.Addresses)
}

// Key returns the namespace and name of the Service.
func (e *Entry) Key() types.NamespacedName {
	return types.NamespacedName{Namespace: e.Namespace, Name: e.Name}
}

// InFlight returns the entry in the form that a plan takes into account.
func (e *Entry) InFlight() status.InFlight {
	key := model.ServiceKey{Namespace: e.Namespace, Name: e.Name}
	return status.InFlight{Key: key, UID: e.UID, Version: e.Version, Addresses: e.Addresses}
}

// merge returns the old entries followed by the added ones. An added entry that is the same write as an old one is
// not listed again, but marks that one as repeated.
func merge(old, added []Entry) []Entry {
	merged := slices.Clone(old)
	for _, e := range added {
		if i := slices.IndexFunc(old, e.sameWrite); i >= 0 {
			merged[i].repeated = true
		} else {
			merged = append(merged, e)
		}
	}
	return merged
}

// Memo records the IPs that a Service has given up. The Service can get them back before Until.
type Memo struct {
	model.Remembered
	Until time.Time
}

// Memos returns the memos in the journal's ConfigMap. It skips those that cannot be decoded.
func Memos(obj *corev1.ConfigMap) []Memo {
	memos, _ := decode[Memo](obj.Data[keyRemembered])
	return memos
}

// encode writes a list as JSON Lines.
func encode[T Entry | Memo](list []T) string {
	var b strings.Builder
	for i := range list {
		if err := json.NewEncoder(&b).Encode(&list[i]); err != nil {
			panic("journal: an entry that JSON cannot hold: " + err.Error())
		}
	}
	return b.String()
}

// decode is the inverse of encode. It returns the lines that it can decode, and an error if there are others.
func decode[T Entry | Memo](text string) ([]T, error) {
	var list []T
	var errs []error
	for line := range strings.Lines(text) {
		var item T
		if err := json.Unmarshal([]byte(line), &item); err != nil {
			errs = append(errs, fmt.Errorf("%q: %w", line, err))
			continue
		}
		list = append(list, item)
	}
	return list, errors.Join(errs...)
}
