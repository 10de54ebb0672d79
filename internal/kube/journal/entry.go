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

// Entry is one write that changes the addresses of a Service.
type Entry struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
	// Version is the resource version that the write was decided on and is
	// bound to. An object of another version cannot be reached by it.
	Version string `json:"version"`
	// Addresses are all that the Service has after it.
	Addresses []netip.Addr `json:"addresses"`

	// again: an older write that wants the same of the same version may be under way, too.
	again bool
}

// entries returns the entries of those writes that need one.
func entries(writes []status.Write) []Entry {
	var out []Entry
	for i := range writes {
		w := &writes[i]
		if !w.ChangesIPs {
			continue
		}
		out = append(out, Entry{
			Namespace: w.Object.GetNamespace(), Name: w.Object.GetName(), UID: w.Object.GetUID(), Version: w.Object.GetResourceVersion(),
			Addresses: w.Addresses,
		})
	}
	return out
}

// Targets reports whether the write can still be carried out, given the
// Service as it is.
func (e *Entry) Targets(uid types.UID, version string) bool {
	return e.UID == uid && e.Version == version
}

// Key is the name of the Service.
func (e *Entry) Key() types.NamespacedName {
	return types.NamespacedName{Namespace: e.Namespace, Name: e.Name}
}

// merge returns the older entries and the younger ones. Two that want the same of the same
// version are one.
func merge(old, young []Entry) []Entry {
	out := slices.Clone(old)
	for _, e := range young {
		same := func(o Entry) bool { return o.Targets(e.UID, e.Version) && slices.Equal(o.Addresses, e.Addresses) }
		if i := slices.IndexFunc(out[:len(old)], same); i >= 0 {
			out[i].again = true
		} else {
			out = append(out, e)
		}
	}
	return out
}

// Memo is a Service that is gone, and until when it is remembered.
type Memo struct {
	model.Remembered
	Until time.Time
}

// encode writes each of them to a line, as JSON.
func encode[T Entry | Memo](list []T) string {
	var b strings.Builder
	for i := range list {
		if err := json.NewEncoder(&b).Encode(&list[i]); err != nil {
			panic("journal: an entry that JSON cannot hold: " + err.Error())
		}
	}
	return b.String()
}

// decode reads what encode has written. It returns what can be read, and an
// error if that is not all.
func decode[T Entry | Memo](text string) ([]T, error) {
	var out []T
	var errs []error
	for line := range strings.Lines(text) {
		var x T
		if err := json.Unmarshal([]byte(line), &x); err != nil {
			errs = append(errs, fmt.Errorf("%q: %w", line, err))
			continue
		}
		out = append(out, x)
	}
	return out, errors.Join(errs...)
}

// Memos returns what the ConfigMap remembers, as far as it can be read.
func Memos(obj *corev1.ConfigMap) []Memo {
	list, _ := decode[Memo](obj.Data[keyRemembered])
	return list
}
