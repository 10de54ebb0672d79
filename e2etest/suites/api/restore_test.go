// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestRestoredEtcd restores etcd from a backup, so resource versions go backwards. A watch that resumed from a future
// version would receive no events, and new Services would get no IP.
func TestRestoredEtcd(t *testing.T) {
	t.Parallel()
	c := dedicatedCluster(t)
	s := c.server
	c.createPool(t, "main", "192.0.2.0/28")
	first := c.start(t)
	first.waitReady(t)
	c.createService(t, "before")
	c.waitForIP(t, "before", "192.0.2.0")

	// Pause etcd to get a consistent copy. Stop the controller first, because its Lease could expire meanwhile.
	first.stop(t)
	backup := filepath.Join(s.dir, "backup")
	if err := s.etcd.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := os.CopyFS(backup, os.DirFS(s.dataDir()))
	if err := s.etcd.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Fatal(err)
	}

	c.start(t).waitReady(t)
	c.start(t).waitReady(t) // a standby, because the leader exits if it cannot renew its Lease
	for i := range 1000 {   // advance the resource version far beyond the backup
		if _, err := c.kube.CoreV1().ConfigMaps("default").Create(t.Context(),
			&corev1.ConfigMap{GenerateName: "x"}, metav1.CreateOptions{}); err != nil {
			t.Fatalf("ConfigMap %d: %v", i, err)
		}
	}
	c.createService(t, "lost")
	c.waitForIP(t, "lost", "192.0.2.1")

	s.stop()
	if err := os.RemoveAll(s.dataDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(backup, s.dataDir()); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	// The controller may treat the lost Service as deleted and remember its IP, so accept any unique IP.
	taken := map[string]bool{"": true, "192.0.2.0": true}
	for i := range 3 {
		name := fmt.Sprint("after-", i)
		c.createService(t, name)
		eventually(t, name+" has a unique IP", func(ctx context.Context) error {
			s, err := c.kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			if taken[firstIP(s)] {
				return fmt.Errorf("got %q", firstIP(s))
			}
			taken[firstIP(s)] = true
			return nil
		})
	}
}
