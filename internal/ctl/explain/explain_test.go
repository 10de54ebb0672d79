// SPDX-License-Identifier: Apache-2.0

package explain_test

import (
	"bytes"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// explain names what keeps a Service from having the address that its user expects.
func TestExplainNoAddress(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*corev1.Service){
		"another controller clears its status": func(s *corev1.Service) {
			s.Annotations[api.AnnotationAssignedAt] = s.Status.LoadBalancer.Ingress[0].IP + "=2020-01-01T00:00:00Z"
		},
		"announces spec.externalIPs only for a Service of type LoadBalancer": func(s *corev1.Service) {
			s.Spec.Type = corev1.ServiceTypeClusterIP
			s.Spec.ExternalIPs = []string{"192.0.2.7"}
		},
	} {
		c := ctltest.Healthy(t)
		s := c.Services[0]
		change(s)
		s.Status.LoadBalancer.Ingress = nil
		var out strings.Builder
		if err := explain.Service(&out, ctl.NewView(c), ctltest.Key("shop/web"), nil); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, want) {
			t.Errorf("%s\nwant %q", got, want)
		}
	}
}

func TestExplainClusterIPOrMissingService(t *testing.T) {
	t.Parallel()
	const plain = "apiVersion: v1\nkind: Service\nmetadata: {name: db, namespace: shop}\nspec: {type: ClusterIP}\n"
	for _, also := range []model.ServiceKey{{Namespace: "shop", Name: "db"}, {Namespace: "shop", Name: "nothing"}} {
		c, err := cluster.Read(t.Context(), ctltest.NewServer(t, plain), cluster.ReadOptions{Also: also, Now: ctltest.Now()})
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		err = explain.Service(&b, ctl.NewView(c), also, nil)
		if also.Name == "db" &&
			(err != nil || !strings.HasPrefix(b.String(), "Service shop/db is of type ClusterIP: ")) {
			t.Errorf("%v, %q", err, b.String())
		}
		if also.Name == "nothing" &&
			(err == nil || !strings.Contains(err.Error(), "there is no Service shop/nothing")) {
			t.Errorf("error %v, want that there is no such Service", err)
		}
	}
}
