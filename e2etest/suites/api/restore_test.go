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

// TestRestoredEtcd: etcd gets the data of an older copy, so resource versions go back. A watch that goes on from a
// version that does not exist yet would be silent, and new Services would get no address.
func TestRestoredEtcd(t *testing.T) {
	t.Parallel()
	c := ownCluster(t)
	s := c.server
	c.pool(t, "main", "192.0.2.0/28")
	first := c.start(t)
	first.ready(t)
	c.service(t, "before")
	c.has(t, "before", "192.0.2.0")

	// While etcd stands still, its files are those of one moment. The copy may take longer than a leader lasts without
	// etcd.
	first.stop(t)
	backup := filepath.Join(s.dir, "backup")
	if err := s.etcd.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := os.CopyFS(backup, os.DirFS(s.data()))
	if err := s.etcd.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Fatal(err)
	}

	c.start(t).ready(t)
	c.start(t).ready(t)   // the leader ends if it cannot renew its Lease for too long; this one stays
	for i := range 1000 { // so many that it takes a while until the versions are reached again
		if _, err := c.kube.CoreV1().ConfigMaps("default").Create(t.Context(),
			&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "x"}}, metav1.CreateOptions{}); err != nil {
			t.Fatalf("ConfigMap %d: %v", i, err)
		}
	}
	c.service(t, "lost")
	c.has(t, "lost", "192.0.2.1")

	s.stop()
	if err := os.RemoveAll(s.data()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(backup, s.data()); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	// that of the lost Service may be remembered, as if somebody had deleted it
	taken := map[string]bool{"": true, "192.0.2.0": true}
	for i := range 3 {
		name := fmt.Sprint("after-", i)
		c.service(t, name)
		eventually(t, name+" has an address of its own", func(ctx context.Context) error {
			s, err := c.kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			if taken[address0(s)] {
				return fmt.Errorf("it has %q", address0(s))
			}
			taken[address0(s)] = true
			return nil
		})
	}
}
