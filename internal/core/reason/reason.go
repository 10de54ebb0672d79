// SPDX-License-Identifier: Apache-2.0

// Package reason is the closed list of reason codes that Herald reports.
//
// Every planner decision carries one Reason. Its Code is the reason of a
// Kubernetes condition, which alerts can match on; its Text is the sentence
// a person reads, with the names, values and the fix in it. docs/reference/reasons.md
// is generated from the list in list.go.
package reason

import "fmt"

// Code identifies a reason. It is CamelCase, following the Kubernetes convention for condition reasons.
type Code string

// Reason explains one decision: a stable code for programs and alerts, and a text for people.
type Reason struct {
	Code Code
	Text string
}

// New returns a Reason with a formatted text. It panics if code is not documented in list.go.
func New(code Code, format string, args ...any) Reason {
	if _, ok := Lookup(code); !ok {
		panic("reason: code not on the list: " + string(code))
	}
	return Reason{Code: code, Text: fmt.Sprintf(format, args...)}
}

// Good reports whether the reason belongs to a condition with status True.
func (r Reason) Good() bool {
	info, ok := Lookup(r.Code)
	return ok && info.Good
}

// String returns "Code: text".
func (r Reason) String() string {
	if r.Text == "" {
		return string(r.Code)
	}
	return string(r.Code) + ": " + r.Text
}

// Subject is the condition, event or report in which a reason appears.
type Subject string

// The subjects. Their values are the headings of docs/reference/reasons.md.
const (
	Allocated       Subject = "Service condition heraldlb.io/Allocated"
	Record          Subject = "internal Service conditions"
	Announced       Subject = "Service condition heraldlb.io/Announced"
	ClientsAnswered Subject = "Service condition heraldlb.io/ClientsAnswered"
	Egress          Subject = "Service condition heraldlb.io/Egress"
	Node            Subject = "whether one node announces a Service"
	NodeHealth      Subject = "event about the health of a node"
	DeadNode        Subject = "event about a dead node"
	Object          Subject = "condition Valid of a configuration object"
)

// Info documents one code.
type Info struct {
	Code    Code
	Subject Subject
	Good    bool   // the reason of a True condition
	Meaning string // one sentence
	Fix     string // what the user does about it; empty when nothing is to do
}

// byCode is written once, here, and only read afterwards: a plan looks up a code
// for every Service.
var byCode = index(list())

func index(infos []Info) map[Code]Info {
	m := make(map[Code]Info, len(infos))
	for _, i := range infos {
		m[i.Code] = i
	}
	return m
}

// All returns the list in the order of the documentation.
func All() []Info { return list() }

// Lookup returns the documentation of a code, and whether the code exists.
func Lookup(code Code) (Info, bool) {
	i, ok := byCode[code]
	return i, ok
}
