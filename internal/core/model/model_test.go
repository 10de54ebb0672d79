// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"net/netip"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
)

func TestSelector(t *testing.T) {
	t.Parallel()
	labels := map[string]string{"tier": "web", "zone": "a"}
	tests := []struct {
		name string
		reqs []model.Requirement
		want bool
	}{
		{"empty matches everything", nil, true},
		{"in", []model.Requirement{{Key: "tier", Op: model.In, Values: []string{"db", "web"}}}, true},
		{"in, other value", []model.Requirement{{Key: "tier", Op: model.In, Values: []string{"db"}}}, false},
		{"in, absent", []model.Requirement{{Key: "rack", Op: model.In, Values: []string{""}}}, false},
		{"not in", []model.Requirement{{Key: "tier", Op: model.NotIn, Values: []string{"db"}}}, true},
		{"not in, same value", []model.Requirement{{Key: "tier", Op: model.NotIn, Values: []string{"web"}}}, false},
		{"not in, absent", []model.Requirement{{Key: "rack", Op: model.NotIn, Values: []string{"r1"}}}, true},
		{"exists", []model.Requirement{{Key: "zone", Op: model.Exists}}, true},
		{"exists, absent", []model.Requirement{{Key: "rack", Op: model.Exists}}, false},
		{"does not exist", []model.Requirement{{Key: "rack", Op: model.DoesNotExist}}, true},
		{"does not exist, present", []model.Requirement{{Key: "zone", Op: model.DoesNotExist}}, false},
		{
			"all must hold",
			[]model.Requirement{{Key: "zone", Op: model.Exists}, {Key: "tier", Op: model.In, Values: []string{"db"}}},
			false,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got := (model.Selector{Requirements: tt.reqs}).Matches(labels); got != tt.want {
				t.Errorf("Matches = %v, want %v", got, tt.want)
			}
		})
	}
}

func TestPinAllows(t *testing.T) {
	t.Parallel()
	web := model.Selector{Requirements: []model.Requirement{{Key: "tier", Op: model.In, Values: []string{"web"}}}}
	nothing := model.Selector{
		Requirements: []model.Requirement{{Key: "tier", Op: model.In, Values: []string{"nobody"}}},
	}
	shop := model.Namespace{Name: "shop", Labels: map[string]string{"tier": "web"}}
	tests := []struct {
		name   string
		pin    model.Pin
		labels map[string]string
		want   bool
	}{
		{"no restriction", model.Pin{}, nil, true},
		{"namespace by name", model.Pin{Namespaces: []string{"shop"}}, nil, true},
		{"other namespace", model.Pin{Namespaces: []string{"bank"}}, nil, false},
		{
			"name or label: union",
			model.Pin{Namespaces: []string{"bank"}, NamespaceSelectors: []model.Selector{web}},
			nil,
			true,
		},
		{
			"a selector that matches nothing does not disappear",
			model.Pin{NamespaceSelectors: []model.Selector{nothing}},
			nil,
			false,
		},
		{
			"service selector",
			model.Pin{ServiceSelectors: []model.Selector{web}},
			map[string]string{"tier": "web"},
			true,
		},
		{
			"namespace and service are and-ed",
			model.Pin{Namespaces: []string{"shop"}, ServiceSelectors: []model.Selector{web}},
			nil,
			false,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got := tt.pin.Allows(shop, tt.labels); got != tt.want {
				t.Errorf("Allows = %v, want %v", got, tt.want)
			}
		})
	}
}

func TestRangeContains(t *testing.T) {
	t.Parallel()
	r := model.Range{From: netip.MustParseAddr("192.0.2.10"), To: netip.MustParseAddr("192.0.2.20")}
	for addr, want := range map[string]bool{
		"192.0.2.9":         false,
		"192.0.2.10":        true,
		"192.0.2.20":        true,
		"192.0.2.21":        false,
		"::ffff:192.0.2.15": false,
		"2001:db8::1":       false,
	} {
		if got := r.Contains(netip.MustParseAddr(addr)); got != want {
			t.Errorf("Contains(%s) = %v, want %v", addr, got, want)
		}
	}
}
