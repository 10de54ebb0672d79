// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// moveRequest parses the annotation "NODE TIME" that asks to move the VIPs of a Service to another node. It ignores a
// malformed one: heraldctl writes the annotation, and notices if nothing moves.
func moveRequest(obj *corev1.Service) model.Move {
	text, ok := obj.Annotations[api.AnnotationL2MoveTo]
	if !ok {
		return model.Move{} // nearly always
	}
	node, when, _ := strings.Cut(strings.TrimSpace(text), " ")
	at, err := time.Parse(time.RFC3339, strings.TrimSpace(when))
	if node == "" || err != nil {
		return model.Move{}
	}
	return model.Move{To: model.NodeName(node), At: at}
}
