// SPDX-License-Identifier: Apache-2.0

// Package watchlist tests that an API server serves streaming lists. If it does not, client-go silently falls back to
// ordinary lists, and the tests no longer read the cluster as Herald reads a real one.
package watchlist

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// MustServe fails the test unless a streaming list of namespaces completes.
func MustServe(t *testing.T, config *rest.Config) {
	t.Helper()
	client := kubernetes.NewForConfigOrDie(config)
	version, err := client.Discovery().ServerVersion()
	if err != nil {
		t.Fatal(err)
	}
	if version.Minor == "31" || version.Minor == "33" {
		t.Skipf("NOT TESTED: Kubernetes %s has streaming lists switched off by default", version)
	}
	stream, err := client.CoreV1().Namespaces().Watch(t.Context(), metav1.ListOptions{
		SendInitialEvents:    new(true),
		ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan,
		AllowWatchBookmarks:  true,
		TimeoutSeconds:       new(int64(60)),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Stop()
	for event := range stream.ResultChan() {
		if event.Type == watch.Error {
			t.Fatalf("no streaming list; they need etcd 3.4.31, 3.5.13 or newer: %v", event.Object)
		}
		namespace, ok := event.Object.(*corev1.Namespace)
		if ok && namespace.Annotations[metav1.InitialEventsAnnotationKey] == "true" {
			return
		}
	}
	t.Fatal("the streaming list has ended without its bookmark")
}
