// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestLimit(t *testing.T) {
	t.Parallel()
	gold := []model.Selector{
		{Requirements: []model.Requirement{{Key: "class", Op: model.In, Values: []string{"gold"}}}},
	}
	pool := model.Pool{Quotas: []model.Quota{
		{IPv4: 9, IPv6: model.NoLimit},
		{IPv4: 8, IPv6: model.NoLimit},
		{NamespaceSelectors: gold, IPv4: 20, IPv6: 3},
		{Namespaces: []string{"shop"}, IPv4: 30, IPv6: model.NoLimit},
		{Namespaces: []string{"shop", "bank"}, IPv4: 40, IPv6: model.NoLimit},
		{Namespaces: []string{"jail"}, IPv4: 0, IPv6: 0},
	}}
	for _, tt := range []struct {
		namespace, class string
		v4, v6           int64
	}{
		{"other", "", 8, model.NoLimit},
		{"other", "gold", 20, 3},
		{"shop", "", 30, model.NoLimit},
		{"shop", "gold", 30, 3}, // the quotas that name it say nothing of IPv6
		{"bank", "gold", 40, 3},
		{"jail", "gold", 0, 0},
	} {
		ns := model.Namespace{Name: tt.namespace, Labels: map[string]string{"class": tt.class}}
		v4 := pool.Limit(ns, model.IPv4)
		v6 := pool.Limit(ns, model.IPv6)
		if v4 != tt.v4 || v6 != tt.v6 {
			t.Errorf("namespace %s of class %q: %d and %d, want %d and %d", tt.namespace, tt.class, v4, v6, tt.v4,
				tt.v6)
		}
	}
}

func TestReservationAdmits(t *testing.T) {
	t.Parallel()
	web := []model.Selector{{Requirements: []model.Requirement{{Key: "tier", Op: model.In, Values: []string{"web"}}}}}
	labels := map[string]string{"tier": "web"}
	for _, tt := range []struct {
		name   string
		r      model.Reservation
		labels map[string]string
		want   bool
	}{
		{"for everybody", model.Reservation{}, nil, true},
		{"by name", model.Reservation{Services: []string{"a", "web"}}, nil, true},
		{"other name", model.Reservation{Services: []string{"a"}}, labels, false},
		{"by label", model.Reservation{ServiceSelectors: web}, labels, true},
		{"other label", model.Reservation{ServiceSelectors: web}, nil, false},
		{"name or label", model.Reservation{Services: []string{"web"}, ServiceSelectors: web}, nil, true},
	} {
		if got := tt.r.Admits("web", tt.labels); got != tt.want {
			t.Errorf("%s: Admits is %v", tt.name, got)
		}
	}
}
