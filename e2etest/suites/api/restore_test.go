// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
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

	first.stop(t) // its Lease could expire during the backup
	s.backUp(t)

	c.start(t).waitReady(t)
	c.start(t).waitReady(t) // a standby, because the leader exits if it cannot renew its Lease
	c.advanceVersion(t)
	c.createService(t, "lost")
	c.waitForIP(t, "lost", "192.0.2.1")

	s.restore(t)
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

// TestRestoredPool restores etcd after a pool was deleted by mistake. The controllers get the Services of the backup
// long before its pools, as when a streaming list is slow. They must not renumber the Services again.
func TestRestoredPool(t *testing.T) {
	t.Parallel()
	c := dedicatedCluster(t)
	var poolsAreLate atomic.Bool
	poolsArrive := make(chan struct{})
	forward := newUpstream(t, c.config).proxy()
	c.config = serveProxy(t, c.config, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fillsCache := r.Method == http.MethodGet && !strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata")
		if poolsAreLate.Load() && fillsCache && strings.HasSuffix(r.URL.Path, "/ipaddresspools") {
			select {
			case <-poolsArrive:
			case <-r.Context().Done():
			}
		}
		forward.ServeHTTP(w, r)
	}))
	c.createPool(t, "main", "192.0.2.0/28")
	c.createPool(t, "spare", "198.51.100.0/28")
	first := c.start(t)
	c.createService(t, "web")
	c.waitForIP(t, "web", "192.0.2.0")
	first.stop(t)
	c.server.backUp(t)

	leader := c.start(t)
	c.waitForReconcile(t)
	standby := c.start(t)
	standby.waitReady(t)
	c.advanceVersion(t)
	c.delete(t, pools, heraldNamespace, "main")
	c.waitForIP(t, "web", "198.51.100.0")

	poolsAreLate.Store(true)
	standby.signal(t, syscall.SIGSTOP) // so that it takes over only after the restore
	leader.kill()
	c.server.restore(t)
	c.waitForIP(t, "web", "192.0.2.0")
	c.requireStableIPs(t)
	standby.signal(t, syscall.SIGCONT)
	eventually(t, "the new leader waits for the pools", func(context.Context) error {
		if t.Failed() {
			t.FailNow()
		}
		return matches(tail(standby.log, 1000), "the cache of IPAddressPool.* up to date")
	})
	close(poolsArrive)
	c.createService(t, "new")
	c.waitForIP(t, "new", "192.0.2.1")
}

func (s *server) backupDir() string { return filepath.Join(s.dir, "backup") }

// backUp pauses etcd to get a consistent copy of its data.
func (s *server) backUp(t *testing.T) {
	t.Helper()
	s.etcd.signal(t, syscall.SIGSTOP)
	defer s.etcd.signal(t, syscall.SIGCONT)
	if err := os.CopyFS(s.backupDir(), os.DirFS(s.dataDir())); err != nil {
		t.Fatal(err)
	}
}

// restore restarts the server with the data of the backup.
func (s *server) restore(t *testing.T) {
	t.Helper()
	s.stop()
	if err := os.RemoveAll(s.dataDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(s.backupDir(), s.dataDir()); err != nil {
		t.Fatal(err)
	}
	s.start(t)
}

// advanceVersion advances the resource version far beyond that of the backup.
func (c *cluster) advanceVersion(t *testing.T) {
	t.Helper()
	for range 1000 {
		filler := &corev1.ConfigMap{GenerateName: "x"}
		_, err := c.kube.CoreV1().ConfigMaps("default").Create(t.Context(), filler, metav1.CreateOptions{})
		c.must(t, err)
	}
}

func (p *process) signal(t *testing.T, signal os.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
}
