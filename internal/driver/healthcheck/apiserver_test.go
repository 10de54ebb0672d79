// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

// secret is in every token of the tests.
const secret = "s3cret"

// selfSigned returns a certificate for a name, which is its own CA, and its key.
func selfSigned(t *testing.T, name string) (certPEM, keyPEM string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject:  pkix.Name{CommonName: name},
		DNSNames: []string{name},
		NotAfter: time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	certPEM = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	keyPEM = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return certPEM, keyPEM
}

// strictServer is an API server that answers 401, unless a request has the right token or the certificate of "vip".
type strictServer struct {
	*httptest.Server
	ca       string
	status   atomic.Int32 // for authenticated requests
	sawToken atomic.Bool
}

func newStrictServer(t *testing.T, name string) *strictServer {
	t.Helper()
	cert, key := selfSigned(t, name)
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	s := &strictServer{ca: cert}
	s.status.Store(http.StatusOK)
	s.Server = httptest.NewUnstartedServer(s)
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func (s *strictServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token := r.Header.Get("Authorization")
	if token != "" {
		s.sawToken.Store(true)
	}
	certs := r.TLS.PeerCertificates
	knownCert := len(certs) > 0 && certs[0].Subject.CommonName == "vip"
	if knownCert || token == "Bearer right-"+secret {
		w.WriteHeader(int(s.status.Load()))
	} else {
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func (s *strictServer) checker(files controlplane.Credentials) *APIServer {
	return NewAPIServer(netip.MustParseAddrPort(s.Listener.Addr().String()), files)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func expectHealth(t *testing.T, a *APIServer, want controlplane.Health) {
	t.Helper()
	if got := a.check(t.Context()); got != (controlplane.ProbeResult{Health: want}) {
		t.Errorf("got %+v, want %v", got, want)
	}
}

// expectDenied checks that the server still counts as responding, and that the problem names the cause but no secret.
func expectDenied(t *testing.T, a *APIServer, cause string) {
	t.Helper()
	got := a.check(t.Context())
	if got.Health != controlplane.Responding || !got.Denied {
		t.Errorf("%s: got %+v, want a denied check", cause, got)
	}
	if !strings.Contains(got.CredentialsProblem, cause) || strings.Contains(got.CredentialsProblem, secret) {
		t.Errorf("got the problem %q, want one with %q and without the token", got.CredentialsProblem, cause)
	}
}

func TestAPIServerWithoutCredentials(t *testing.T) {
	t.Parallel()
	a := newStrictServer(t, apiServerName).checker(controlplane.Credentials{})
	want := controlplane.ProbeResult{Health: controlplane.Responding, Denied: true}
	if got := a.check(t.Context()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAPIServerClientCertificate(t *testing.T) {
	t.Parallel()
	server := newStrictServer(t, apiServerName)
	dir := t.TempDir()
	files := controlplane.Credentials{CertFile: filepath.Join(dir, "crt"), KeyFile: filepath.Join(dir, "key")}
	a := server.checker(files)
	expectDenied(t, a, files.CertFile+": no such file")

	cert, key := selfSigned(t, "stranger")
	writeFile(t, files.CertFile, cert)
	writeFile(t, files.KeyFile, key)
	expectDenied(t, a, "rejects the credentials")

	cert, key = selfSigned(t, "vip")
	writeFile(t, files.CertFile, cert)
	expectDenied(t, a, "does not match")
	writeFile(t, files.KeyFile, key)
	expectHealth(t, a, controlplane.Ready)

	server.status.Store(http.StatusInternalServerError)
	expectHealth(t, a, controlplane.Responding)
	server.Close()
	expectHealth(t, a, controlplane.NotListening)
}

func TestAPIServerToken(t *testing.T) {
	t.Parallel()
	server := newStrictServer(t, apiServerName)
	dir := t.TempDir()
	files := controlplane.Credentials{TokenFile: filepath.Join(dir, "token"), CAFile: filepath.Join(dir, "ca")}
	a := server.checker(files)
	writeFile(t, files.CAFile, server.ca)
	writeFile(t, files.TokenFile, "")
	expectDenied(t, a, "is empty")
	writeFile(t, files.TokenFile, secret+"\nsecond line")
	expectDenied(t, a, "invalid header")
	writeFile(t, files.TokenFile, "old-"+secret)
	expectDenied(t, a, "rejects the credentials")
	writeFile(t, files.TokenFile, "right-"+secret+"\n")
	expectHealth(t, a, controlplane.Ready)
}

func TestTokenIsNotSentToUntrustedServer(t *testing.T) {
	t.Parallel()
	genuineCA, _ := selfSigned(t, apiServerName)
	selfMade := newStrictServer(t, apiServerName)
	kubelet := newStrictServer(t, "node1")
	for name, tc := range map[string]struct {
		server    *strictServer
		ca, cause string
	}{
		"another CA":   {selfMade, genuineCA, "the CA has not signed it"},
		"another name": {kubelet, kubelet.ca, "the CA has not signed it"},
		"no CA":        {selfMade, "text", "no PEM certificate"},
	} {
		dir := t.TempDir()
		files := controlplane.Credentials{TokenFile: filepath.Join(dir, "token"), CAFile: filepath.Join(dir, "ca")}
		writeFile(t, files.TokenFile, "right-"+secret)
		writeFile(t, files.CAFile, tc.ca)
		expectDenied(t, tc.server.checker(files), tc.cause)
		if tc.server.sawToken.Load() {
			t.Errorf("%s: the server has got the token", name)
		}
	}
}
