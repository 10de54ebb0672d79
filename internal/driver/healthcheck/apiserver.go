// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

const (
	// readyzTimeout limits one check. It is generous, because even a slow response shows that the server is alive.
	readyzTimeout = 10 * time.Second
	// maxReadyzBody is how many bytes of a response are read.
	maxReadyzBody = 64 << 10
	// apiServerName is the name to verify. Every API server certificate includes it, but may lack the node's IP.
	apiServerName = "kubernetes.default.svc"
)

// APIServer polls /readyz of this node's API server every controlplane.ProbeInterval, one request at a time.
type APIServer struct {
	url     string
	files   controlplane.Credentials
	results chan controlplane.ProbeResult

	// The rest belongs to the goroutine of Run.
	anonymous *readyzClient
	// authenticated has the credentials that were last valid. It is nil until there are any.
	authenticated *readyzClient
}

// NewAPIServer returns an APIServer that does nothing until Run. The files need not exist yet, and may change.
func NewAPIServer(server netip.AddrPort, files controlplane.Credentials) *APIServer {
	return &APIServer{
		url:       "https://" + server.String() + "/readyz",
		files:     files,
		results:   make(chan controlplane.ProbeResult),
		anonymous: newAnonymousClient(),
	}
}

// Results receives the result of each check. A check that gets no response has no result.
func (a *APIServer) Results() <-chan controlplane.ProbeResult { return a.results }

// Run polls until ctx ends. It always returns nil.
func (a *APIServer) Run(ctx context.Context) error {
	defer func() {
		a.anonymous.close()
		a.authenticated.close()
	}()
	ticker := time.NewTicker(controlplane.ProbeInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if result := a.check(ctx); result.Health != controlplane.NotResponding {
			select {
			case a.results <- result:
			case <-ctx.Done():
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	return nil
}

// check queries /readyz with the credentials, and retries anonymously if that fails. Bad credentials therefore never
// make a server look less healthy than no credentials would.
func (a *APIServer) check(ctx context.Context) controlplane.ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, readyzTimeout)
	defer cancel()
	if a.files == (controlplane.Credentials{}) {
		return probeResult(a.anonymous.get(ctx, a.url))
	}
	status, err := a.getAuthenticated(ctx)
	if err == nil {
		return probeResult(status, nil)
	}
	result := probeResult(a.anonymous.get(ctx, a.url))
	if result.Denied {
		result.CredentialsProblem = fmt.Sprintf("cannot determine whether the API server is ready: %v. "+
			"Check the --readyz-*-file flags", err)
	}
	return result
}

// getAuthenticated rereads the credential files and sends one request. Its errors never contain a secret.
func (a *APIServer) getAuthenticated(ctx context.Context) (status int, err error) {
	current, err := readCredentials(a.files)
	if err != nil {
		return 0, err
	}
	if a.authenticated == nil || a.authenticated.credentials != current {
		client, err := newAuthenticatedClient(current)
		if err != nil {
			return 0, err
		}
		a.authenticated.close() // a connection keeps the certificate of its handshake
		a.authenticated = client
	}
	status, err = a.authenticated.get(ctx, a.url)
	if status == http.StatusUnauthorized {
		return 0, errors.New("it rejects the credentials (401)")
	}
	return status, withoutChangingDetails(err)
}

// withoutChangingDetails strips the current time and the source port from a request error. Otherwise, every failed
// check would produce a different message, and each one would be logged and written to the API server.
func withoutChangingDetails(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return errors.New("its certificate has expired, or the CA has not signed it for " + apiServerName)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// probeResult interprets the outcome of a request.
func probeResult(status int, err error) controlplane.ProbeResult {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return controlplane.ProbeResult{Health: controlplane.NotListening}
	case err != nil:
		return controlplane.ProbeResult{Health: controlplane.NotResponding}
	case status == http.StatusOK:
		return controlplane.ProbeResult{Health: controlplane.Ready}
	}
	denied := status == http.StatusUnauthorized || status == http.StatusForbidden
	return controlplane.ProbeResult{Health: controlplane.Responding, Denied: denied}
}

// credentials are the contents of the files of controlplane.Credentials. A field is empty if there is no such flag.
type credentials struct{ cert, key, token, ca string }

// readCredentials reads the files. An empty file is an error.
func readCredentials(files controlplane.Credentials) (c credentials, err error) {
	read := func(path string) string {
		if path == "" || err != nil {
			return ""
		}
		var data []byte
		data, err = os.ReadFile(path)
		text := strings.TrimSpace(string(data))
		if err == nil && text == "" {
			err = fmt.Errorf("%s is empty", path)
		}
		return text
	}
	c.cert = read(files.CertFile)
	c.key = read(files.KeyFile)
	c.token = read(files.TokenFile)
	c.ca = read(files.CAFile)
	return c, err
}

// readyzClient sends requests with one set of credentials, or with none. It follows no redirects, and uses no proxy.
type readyzClient struct {
	credentials credentials
	transport   *http.Transport
}

// newAnonymousClient returns a client that accepts any server: it sends no secret, and there is no certificate to trust
// before there is a cluster.
func newAnonymousClient() *readyzClient {
	config := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // see above
	return &readyzClient{transport: &http.Transport{TLSClientConfig: config, TLSHandshakeTimeout: readyzTimeout}}
}

// newAuthenticatedClient returns a client that verifies the server if a CA or a token is configured. A client
// certificate is safe without verification, because unlike a token, it cannot be reused by an impostor server.
func newAuthenticatedClient(c credentials) (*readyzClient, error) {
	client := newAnonymousClient()
	client.credentials = c
	config := client.transport.TLSClientConfig
	if c.cert != "" {
		pair, err := tls.X509KeyPair([]byte(c.cert), []byte(c.key))
		if err != nil {
			return nil, fmt.Errorf("load the client certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if c.ca != "" || c.token != "" {
		config.InsecureSkipVerify = false
		config.ServerName = apiServerName
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(c.ca)) {
			return nil, errors.New("the CA file contains no PEM certificate")
		}
	}
	return client, nil
}

// get sends one request, and returns the status of the response.
func (c *readyzClient) get(ctx context.Context, url string) (status int, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("User-Agent", "herald-vip")
	if c.credentials.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.credentials.token)
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, maxReadyzBody) // so that the connection is reused
	return resp.StatusCode, nil
}

// close closes the connection of a client, which may be nil.
func (c *readyzClient) close() {
	if c != nil {
		c.transport.CloseIdleConnections()
	}
}
