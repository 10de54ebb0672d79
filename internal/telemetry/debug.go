// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
)

// PlanView is what /debug/plan shows: the last snapshot and the plan computed from it.
type PlanView struct {
	At       time.Time
	Snapshot *model.Snapshot
	Plan     any
	// Problems are the validation errors of configuration objects.
	Problems any `json:",omitempty"`
	// State is any further state that explains the behaviour of the component, such as the owner of each VIP.
	State any `json:",omitempty"`
}

// write streams the view as JSON. In a large cluster, the text is larger than all the memory of the process.
func (v PlanView) write(w io.Writer) error {
	marshalers := json.WithMarshalers(json.JoinMarshalers(withoutSharingKeys(), candidatesOnce()))
	return json.MarshalWrite(w, v, jsonv1.DefaultOptionsV1(), jsontext.WithIndent("  "), marshalers)
}

// withoutSharingKeys replaces the Services' sharing keys with aliases.
func withoutSharingKeys() *json.Marshalers {
	type redacted model.Service // this marshaler does not apply to it
	aliases := model.KeyAliases{}
	var shown redacted
	return json.MarshalToFunc(func(e *jsontext.Encoder, svc *model.Service) error {
		shown = redacted(*svc)
		shown.SharingKey = aliases.Of(svc.SharingKey)
		shown.SharingProperties = model.SharingProperties{} // it has a digest of the key
		return json.MarshalEncode(e, &shown)
	})
}

// candidateList is how a list of candidates is shown. Only the first occurrence of a list has the Nodes.
type candidateList struct {
	List  int
	Nodes candidates `json:",omitempty"`
}

// candidates is a list to which the marshaler of candidatesOnce does not apply.
type candidates []announce.Candidate

// candidatesOnce prints a list of candidates only for the first of the groups that share it. Otherwise 10,000 Services
// on 1,000 nodes would take a gigabyte of text.
func candidatesOnce() *json.Marshalers {
	type identity struct {
		first  *announce.Candidate
		length int
	}
	numbers := map[identity]int{}
	return json.MarshalToFunc(func(e *jsontext.Encoder, list []announce.Candidate) error {
		if len(list) == 0 {
			return e.WriteToken(jsontext.Null)
		}
		id := identity{first: &list[0], length: len(list)}
		if number, shown := numbers[id]; shown {
			return json.MarshalEncode(e, candidateList{List: number})
		}
		numbers[id] = len(numbers) + 1
		return json.MarshalEncode(e, candidateList{List: numbers[id], Nodes: list})
	})
}

// PlanPage holds the last PlanView. The zero value is ready for use.
type PlanPage struct {
	last atomic.Pointer[func() PlanView]
}

// Set replaces the view. The function is called for each request, from another goroutine; what it returns must not
// change afterwards.
func (p *PlanPage) Set(view func() PlanView) { p.last.Store(&view) }

// ServeHTTP implements http.Handler.
func (p *PlanPage) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	last := p.last.Load()
	if last == nil {
		http.Error(w, "there is no plan yet", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := (*last)().write(w); err != nil {
		fmt.Fprintf(w, "\nerror: %v", err) // the status may have been sent already
	}
	fmt.Fprintln(w)
}
