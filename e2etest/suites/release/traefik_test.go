// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

// ingressIP is the IP that the ingress page requests.
const ingressIP = "192.168.2.150"

// application is an Ingress with one Pod behind it.
const application = `
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
  - http:
      paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  containers: [{name: web, image: example/web, readinessProbe: {httpGet: {port: 80}, periodSeconds: 1}}]
`

// TestTraefik runs the real Traefik with the pool and the values of the ingress page. A rolling update must neither
// fail a request nor move the VIP.
func TestTraefik(t *testing.T) {
	v := installTraefik(t)
	v.contains(ingressIP, "kubectl", "get", "service", "traefik", "-n", "traefik")
	v.contains(ingressIP, "kubectl", "get", "ingress", "web")
	v.contains("pod=web", "client1:curl", "-sS", "-m2", "http://"+ingressIP+"/")
	// Each line of the access log begins with the client's IP.
	v.contains("192.168.2.101 - - ", "kubectl", "logs", "-n", "traefik", "-l", "app=traefik")

	owner := v.traefikOwner()
	for _, result := range v.restartTraefik() {
		t.Log(result)
		if result.sent == 0 || len(result.failures) > 0 {
			t.Errorf("%s: %v", result, result.failures)
		}
	}
	if now := v.traefikOwner(); now != owner {
		t.Errorf("the VIP moved from %s to %s", owner, now)
	}
}

// installTraefik starts a lab with Herald, Traefik and the application. The lab ends with the test.
func installTraefik(t *testing.T) inspector {
	t.Helper()
	labtest.Require(t)
	traefikBinary := repo.Path("bin/traefik")
	if _, err := os.Stat(traefikBinary); err != nil {
		t.Skip("NOT TESTED: make bin/traefik gets Traefik if micromamba is installed")
	}
	page, err := markdown.Read(repo.Path(), "docs/ingress.md")
	if err != nil {
		t.Fatal(err)
	}
	// The page begins with the pool, followed by the values for Traefik.
	pool := page.Blocks[0]
	values := page.Blocks[1]

	v := startLab(t, lab.Options{
		Name:   "traefik",
		Nodes:  3,
		Images: map[string]string{"traefik": traefikBinary},
		// As in the scenarios, a busy host must not cause a failover.
		ChartValues: []string{"speaker.failoverAfter=3s"},
	})
	v.feed(pool.Text+"---"+application, "kubectl", "apply", "-f", "-")
	v.feed(values.Text, "helm", "install", "traefik", "testdata/traefik", "-n", "traefik", "--create-namespace",
		"-f", "-", "--wait")
	return v
}

// feed runs a command on the control plane's host, with input as its standard input.
func (v inspector) feed(input string, argv ...string) {
	v.Helper()
	cmd, err := v.Command(v.Context(), "cp", argv...)
	if err != nil {
		v.Fatal(err)
	}
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		v.Fatalf("%s: %v\n%s", strings.Join(argv, " "), err, out)
	}
}

// traefikOwner returns the node that announces the VIP.
func (v inspector) traefikOwner() string {
	v.Helper()
	var owners []string
	labtest.Eventually(v.T, func() (bool, string) {
		var err error
		owners, err = v.cluster.Owners(v.Context(), "traefik", "traefik")
		return len(owners) > 0, fmt.Sprintf("no node announces the traefik Service; error: %v", err)
	})
	return strings.Join(owners, " ")
}

// restartTraefik replaces all of Traefik's Pods while two clients send requests, and returns what the clients saw.
func (v inspector) restartTraefik() []*requestStats {
	v.Helper()
	results := []*requestStats{{keepAlive: false}, {keepAlive: true}}
	ctx, stop := context.WithCancel(v.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, result := range results {
		clients.Go(func() { v.sendRequests(ctx, result) })
	}
	v.feed("", "sh", "-ec", `
		old=$(kubectl get pods -n traefik -o name)
		kubectl rollout restart -n traefik daemonset/traefik
		kubectl rollout status -n traefik daemonset/traefik --timeout=3m
		kubectl wait -n traefik --for=delete $old --timeout=2m`)
	return results
}

// requestStats is what one client saw.
type requestStats struct {
	// keepAlive means that the client reuses its connections. Like a browser, it then repeats a request on a new
	// connection if the server closes the old one without responding.
	keepAlive bool

	mu       sync.Mutex // guards what follows
	sent     int
	failures []error
}

func (s *requestStats) String() string {
	return fmt.Sprintf("keep-alive %t: %d of %d requests failed", s.keepAlive, len(s.failures), s.sent)
}

func (s *requestStats) record(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent++
	if err != nil {
		s.failures = append(s.failures, fmt.Errorf("%s: %w", time.Now().Format("15:04:05.000"), err))
	}
}

// sendRequests sends 50 requests a second from client1 until ctx is done, and then waits for the outstanding responses.
func (v inspector) sendRequests(ctx context.Context, stats *requestStats) {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return v.cluster.Dial(ctx, "client1", &net.Dialer{}, address)
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: !stats.keepAlive}
	if stats.keepAlive {
		// Otherwise, one slow response can leave a connection in the pool that has never carried a request. While
		// Traefik shuts down, it neither closes such a connection nor responds on it.
		transport.MaxConnsPerHost = 1
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: transport}
	defer client.CloseIdleConnections()
	var requests sync.WaitGroup
	defer requests.Wait()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			requests.Go(func() { stats.record(requestApplication(v.Context(), client)) })
		}
	}
}

// requestApplication sends one request, and returns an error unless the application responds to it.
func requestApplication(ctx context.Context, client *http.Client) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+ingressIP+"/", nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
