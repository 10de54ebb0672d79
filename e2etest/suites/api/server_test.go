// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

const adminToken = "local-test"

var crdResource = schema.GroupVersionResource{
	Group:    "apiextensions.k8s.io",
	Version:  "v1",
	Resource: "customresourcedefinitions",
}

// waitTimeout bounds every wait. It is generous, because it only has to detect hangs.
const waitTimeout = 2 * time.Minute

// binaryPath returns the path of a binary in bin. If it is missing, the test is skipped, or fails in CI.
func binaryPath(t *testing.T, name, target string) string {
	t.Helper()
	p := repo.Path("bin", name)
	if _, err := os.Stat(p); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("%s is missing: run make %s", p, target)
		}
		t.Skipf("SKIPPED: %s is missing: run make %s", p, target)
	}
	return p
}

func kubeBinary(t *testing.T, name string) string {
	t.Helper()
	return binaryPath(t, "kubernetes/"+name, "bin/kubernetes")
}

// server runs etcd and kube-apiserver on the loopback interface. It can be restarted.
type server struct {
	dir               string
	etcdArgs, apiArgs []string
	config            *rest.Config
	etcd, api         *process
}

// startServer starts a server that is stopped when the test ends.
func startServer(t *testing.T) *server {
	t.Helper()
	s := newServer(t, t.TempDir())
	t.Cleanup(func() { s.stopAndLog(t) })
	s.start(t)
	return s
}

// auditPolicy logs each request of the controller that changes an object, except its Lease.
const auditPolicy = `
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: None, resources: [{group: coordination.k8s.io}]}
- {level: Metadata, verbs: [create, update, patch, delete, deletecollection], users: ["` + controllerUser + `"]}`

func newServer(t *testing.T, dir string) *server {
	t.Helper()
	etcd := fmt.Sprintf("http://127.0.0.1:%d", freePort(t))
	peer := fmt.Sprintf("http://127.0.0.1:%d", freePort(t))
	port := freePort(t)
	s := &server{dir: dir}
	s.etcdArgs = []string{"--data-dir", s.dataDir(), "--unsafe-no-fsync", "--log-level", "warn",
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer}

	key := writeFile(t, dir, "service-account.key", newKey(t))
	s.apiArgs = []string{"--etcd-servers", etcd, "--secure-port", fmt.Sprint(port),
		"--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1", "--cert-dir", filepath.Join(dir, "certs"),
		"--service-account-key-file", key, "--service-account-signing-key-file", key,
		"--service-account-issuer", "https://kubernetes.default.svc",
		"--service-cluster-ip-range", "10.96.0.0/16,fd00:96::/108",
		"--token-auth-file", writeFile(t, dir, "tokens.csv", adminToken+",admin,admin,system:masters\n"),
		"--audit-policy-file", writeFile(t, dir, "audit.yaml", auditPolicy), "--audit-log-path", s.auditLog(),
		"--authorization-mode", "RBAC", "--endpoint-reconciler-type", "none",
		// Disable background work that no test needs.
		"--enable-priority-and-fairness=false", "--etcd-count-metric-poll-period=0"}
	s.config = &rest.Config{
		Host:            fmt.Sprintf("https://127.0.0.1:%d", port),
		BearerToken:     adminToken,
		TLSClientConfig: rest.TLSClientConfig{Insecure: true}, // self-signed certificate
		QPS:             -1,
		WarningHandler:  rest.NoWarnings{},
	}
	return s
}

// dataDir returns etcd's data directory.
func (s *server) dataDir() string { return filepath.Join(s.dir, "etcd") }

func (s *server) auditLog() string { return filepath.Join(s.dir, "audit.log") }

// starting limits concurrent API server startups, because a server exits if it starts too slowly.
var starting = make(chan struct{}, runtime.GOMAXPROCS(0))

// start returns when the API server is ready.
func (s *server) start(t *testing.T) {
	t.Helper()
	etcd := kubeBinary(t, "etcd")
	api := kubeBinary(t, "kube-apiserver")
	starting <- struct{}{}
	defer func() { <-starting }()
	s.etcd = spawn(t, s.dir, etcd, s.etcdArgs...)
	s.api = spawn(t, s.dir, api, s.apiArgs...)
	client, err := rest.UnversionedRESTClientFor(withDefaults(s.config))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the API server is ready", func(ctx context.Context) error {
		s.etcd.requireRunning(t)
		s.api.requireRunning(t)
		return errors.Join(client.Get().AbsPath("/readyz").MaxRetries(0).Do(ctx).Error(),
			client.Get().AbsPath("/api/v1/namespaces/default").MaxRetries(0).Do(ctx).Error())
	})
}

// stop kills both programs.
func (s *server) stop() {
	s.api.kill()
	s.etcd.kill()
}

// stopAndLog stops the server, and shows its output if the test has failed.
func (s *server) stopAndLog(t *testing.T) {
	t.Helper()
	s.stop()
	s.etcd.logIfFailed(t)
	s.api.logIfFailed(t)
}

func withDefaults(c *rest.Config) *rest.Config {
	c = rest.CopyConfig(c)
	c.GroupVersion = &schema.GroupVersion{}
	c.NegotiatedSerializer = plainSerializer()
	return c
}

// process is a program that runs in the background.
type process struct {
	cmd    *exec.Cmd
	log    string        // the file with its output
	exited chan struct{} // closed when the process has exited
	err    error         // the result of Wait; valid once exited is closed
}

// spawn starts a program with its output in a new file in dir. The caller must kill the program.
func spawn(t *testing.T, dir, path string, args ...string) *process {
	t.Helper()
	log, err := os.CreateTemp(dir, filepath.Base(path)+"-*.log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	p := &process{cmd: exec.Command(path, args...), log: log.Name(), exited: make(chan struct{})}
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	p.cmd.Env = append(os.Environ(), "GOGC=400") // trade memory for CPU time
	p.cmd.SysProcAttr = endsWithParent()
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
	}()
	return p
}

// startProcess starts a process that is killed when the test ends.
func startProcess(t *testing.T, path string, args ...string) *process {
	t.Helper()
	p := spawn(t, t.TempDir(), path, args...)
	t.Cleanup(func() {
		p.kill()
		p.logIfFailed(t)
	})
	return p
}

// kill kills the process and waits for it to exit. p may be nil.
func (p *process) kill() {
	if p != nil {
		_ = p.cmd.Process.Kill()
		<-p.exited
	}
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (p *process) requireRunning(t *testing.T) {
	t.Helper()
	if p.hasExited() {
		t.Fatalf("%s exited: %v", p.cmd.Path, p.err)
	}
}

func (p *process) logIfFailed(t *testing.T) {
	t.Helper()
	if p != nil && t.Failed() {
		t.Logf("%s, last lines:\n%s", filepath.Base(p.cmd.Path), tail(p.log, 20))
	}
}

// eventually retries f until it succeeds, and fails the test after waitTimeout.
func eventually(t *testing.T, what string, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var last error
	for pause := 10 * time.Millisecond; ; pause = min(pause*3/2, 250*time.Millisecond) {
		err := f(ctx)
		if err == nil {
			return
		}
		if last == nil || ctx.Err() == nil { // keep the last error that the timeout did not cause
			last = err
		}
		select {
		case <-ctx.Done():
			t.Fatalf("timed out after %v: %s: %v", waitTimeout, what, last)
		case <-time.After(pause):
		}
	}
}

// ports counts the ports that freePort has tried. They are below the ephemeral range (ip_local_port_range), so no
// outgoing connection can take one before its server starts. The PID offsets them to keep concurrent test runs apart.
var ports atomic.Int32

func freePort(t *testing.T) int {
	t.Helper()
	for range 1000 {
		port := 20_000 + (os.Getpid()%100*100+int(ports.Add(1)))%10_000
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			_ = l.Close()
			return port
		}
	}
	t.Fatal("no port is free")
	return 0
}

func newKey(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}))
}

// writeFile returns the path of the file that it has written.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func tail(path string, lines int) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// readCRDs reads config/crd.
func readCRDs(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	paths, err := filepath.Glob(repo.Path("config", "crd", "*_*.yaml"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no CustomResourceDefinition in config/crd: %v", err)
	}
	var out []*unstructured.Unstructured
	for _, p := range paths {
		b, err := os.ReadFile(p)
		if err != nil {
			t.Fatal(err)
		}
		u := &unstructured.Unstructured{}
		if err := yaml.Unmarshal(b, &u.Object); err != nil {
			t.Fatalf("%s: %v", p, err)
		}
		out = append(out, u)
	}
	return out
}

// installCRDs applies CRDs as the given field manager, and waits until they are established.
func installCRDs(t *testing.T, client dynamic.Interface, manager string, crds []*unstructured.Unstructured) {
	t.Helper()
	for _, crd := range crds {
		eventually(t, "apply "+crd.GetName(), func(ctx context.Context) error {
			_, err := client.Resource(crdResource).
				Apply(ctx, crd.GetName(), crd, metav1.ApplyOptions{FieldManager: manager, Force: true})
			if apierrors.IsInvalid(err) {
				t.Fatalf("%s: %v", crd.GetName(), err)
			}
			return err
		})
	}
	for _, crd := range crds {
		eventually(t, "serve "+crd.GetName(), func(ctx context.Context) error {
			now, err := client.Resource(crdResource).Get(ctx, crd.GetName(), metav1.GetOptions{})
			if err != nil {
				return err
			}
			conditions, _, _ := unstructured.NestedSlice(now.Object, "status", "conditions")
			for _, c := range conditions {
				if c := c.(map[string]any); c["type"] == "Established" && c["status"] == "True" {
					return nil
				}
			}
			return fmt.Errorf("conditions are %v", conditions)
		})
	}
}
