// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"net/netip"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// moveRequest parses the annotation "NODE TIME [IP]" that asks to move VIPs of a Service to another node. TIME is when
// the request was made, not a schedule: speakers ignore old requests. A malformed annotation is ignored: heraldctl
// writes the annotation, and notices if nothing moves.
func moveRequest(obj *corev1.Service) model.Move {
	text, ok := obj.Annotations[api.AnnotationL2MoveTo]
	if !ok {
		return model.Move{} // nearly always
	}
	fields := strings.Fields(text)
	if len(fields) != 2 && len(fields) != 3 {
		return model.Move{}
	}
	move := model.Move{To: model.NodeName(fields[0])}
	var err error
	move.At, err = parseTime(fields[1])
	if err == nil && len(fields) == 3 {
		move.IP, err = netip.ParseAddr(fields[2])
	}
	if err != nil {
		return model.Move{}
	}
	return move
}

// parseTime parses an RFC 3339 time. It rejects UTC offsets of 24 hours or more, which time.Parse accepts: JSON cannot
// encode them, so a speaker could not save its plan.
func parseTime(text string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.MarshalJSON()
	return t, err
}
