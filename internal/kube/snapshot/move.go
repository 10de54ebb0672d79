// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// move reads the request to move the addresses to another node. It ignores a request
// that is wrong: heraldctl writes it, and notices that nothing moves.
func move(obj *corev1.Service) model.Move {
	moveRequest, ok := obj.Annotations[api.AnnotationL2MoveTo]
	if !ok {
		return model.Move{} // nearly always
	}
	node, when, _ := strings.Cut(strings.TrimSpace(moveRequest), " ")
	at, err := time.Parse(time.RFC3339, strings.TrimSpace(when))
	if node == "" || err != nil {
		return model.Move{}
	}
	return model.Move{To: model.NodeName(node), At: at}
}
