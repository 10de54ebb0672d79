// SPDX-License-Identifier: Apache-2.0

package l2_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/l2"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// moveServer is an API server whose speakers grant a request a little later.
type moveServer struct {
	owner     string
	after     time.Duration // until a request is granted; 0: never
	refuse    error
	patches   []string
	requested time.Time
	to        string
}

func (m *moveServer) handle(r *http.Request) (any, error) {
	if r.Method == http.MethodGet {
		return m.list(r.URL.Path, r.URL.Query())
	}
	patch, err := io.ReadAll(r.Body)
	return map[string]any{}, errors.Join(err, m.patch(r.URL.Path, patch))
}

func (m *moveServer) patch(path string, patch []byte) error {
	if m.refuse != nil {
		return m.refuse
	}
	m.patches = append(m.patches, path+" "+string(patch))
	var p struct {
		Metadata struct {
			Annotations map[string]*string `json:"annotations"`
		} `json:"metadata"`
	}
	if err := json.Unmarshal(patch, &p); err != nil {
		return err
	}
	if request := p.Metadata.Annotations["heraldlb.io/l2-move-to"]; request != nil {
		m.to, _, _ = strings.Cut(*request, " ")
		m.requested = time.Now()
	}
	return nil
}

func (m *moveServer) list(path string, params url.Values) (any, error) {
	if path != "/apis/metallb.io/v1beta1/namespaces/lb/servicel2statuses" ||
		!strings.Contains(params.Get("labelSelector"), "metallb.io/service-name in (web)") {
		return nil, errors.New("asked for " + path + " with " + params.Encode())
	}
	if m.to != "" && m.after > 0 && time.Since(m.requested) >= m.after {
		m.owner = m.to
	}
	status := map[string]any{"node": m.owner, "serviceName": "web", "serviceNamespace": "shop"}
	item := map[string]any{"metadata": map[string]any{"name": "x", "namespace": "lb"}, "status": status}
	return map[string]any{"apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2StatusList", "items": []any{item}}, nil
}

func applyMove(ctx context.Context, c client.Client, m l2.Move) error {
	return l2.ApplyMoves(ctx, c, "lb", []l2.Move{m}, func(l2.Move) {})
}

func TestApplyMove(t *testing.T) {
	t.Parallel()
	move := l2.Move{Service: ctltest.Key("shop/web"), From: "n1", To: "n2"}
	request := `/api/v1/namespaces/shop/services/web ` +
		`{"metadata":{"annotations":{"heraldlb.io/l2-move-to":"n2 2026-03-01T12:00:00Z"}}}`
	end := `/api/v1/namespaces/shop/services/web ` +
		`{"metadata":{"annotations":{"heraldlb.io/l2-move-to":null}}}`
	other := strings.NewReplacer("shop/services/web", "bank/services/api")
	for name, tc := range map[string]struct {
		api     moveServer
		with    []model.ServiceKey
		err     string
		patches []string
	}{
		"granted": {api: moveServer{owner: "n1", after: time.Second}, patches: []string{request, end}},
		"shared with another namespace, which must ask, too": {
			api: moveServer{owner: "n1", after: time.Second}, with: []model.ServiceKey{ctltest.Key("bank/api")},
			patches: []string{request, other.Replace(request), end, other.Replace(end)},
		},
		"not granted": {
			api: moveServer{owner: "n1"}, err: `has not moved to node "n2" after 15s: node n1 answers`,
			patches: []string{request, end},
		},
		"not allowed": {
			api: moveServer{refuse: apierrors.NewForbidden(schema.GroupResource{Resource: "services"}, "web", nil)},
			err: "requires permission to patch Services",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(ctltest.Now()))
				move := move
				move.With = tc.with
				err := applyMove(t.Context(), ctltest.NewClient(t, tc.api.handle), move)
				switch {
				case tc.err == "" && err != nil:
					t.Error(err)
				case tc.err != "" && (err == nil || !strings.Contains(err.Error(), tc.err)):
					t.Errorf("error %v, want one with %q", err, tc.err)
				}
				if diff := cmp.Diff(tc.patches, tc.api.patches); diff != "" {
					t.Errorf("patches (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestApplyMoveInterrupted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)
		server := moveServer{owner: "n1"}
		move := l2.Move{Service: ctltest.Key("shop/web"), From: "n1", To: "n2"}

		err := applyMove(ctx, ctltest.NewClient(t, server.handle), move)
		if err == nil || !strings.HasPrefix(err.Error(), "interrupted:") {
			t.Errorf("error = %v, want an interruption", err)
		}
		if len(server.patches) != 2 {
			t.Errorf("patches = %q, want the request and its removal", server.patches)
		}
	})
}

func TestApplyMoveLosesResponse(t *testing.T) {
	t.Parallel()
	server := moveServer{owner: "n1"}
	c := ctltest.NewClient(t, func(r *http.Request) (any, error) {
		_, err := server.handle(r)
		return nil, errors.Join(err, errors.New("the response was lost"))
	})
	move := l2.Move{Service: ctltest.Key("shop/web"), From: "n1", To: "n2"}

	if err := applyMove(t.Context(), c, move); err == nil {
		t.Error("the move succeeded, want an error")
	}
	if len(server.patches) != 2 {
		t.Errorf("patches = %q, want the request and its removal", server.patches)
	}
}
