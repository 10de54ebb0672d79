// SPDX-License-Identifier: Apache-2.0

package helm

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"
)

func TestKubeconfigPreservesIdentity(t *testing.T) {
	t.Parallel()
	workDir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	idToken := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"exp":99999999999}`)) + ".c2ln"
	for name, tt := range map[string]struct {
		config        rest.Config
		cluster, user string
	}{
		"token and impersonation": {
			config: rest.Config{
				BearerToken: "secret",
				Impersonate: rest.ImpersonationConfig{UserName: "jane", UID: "u1", Groups: []string{"ops"}},
			},
			user: "token: secret, as: jane, as-uid: u1, as-groups: [ops]",
		},
		"client certificate with a relative path": {
			config: rest.Config{TLSClientConfig: rest.TLSClientConfig{
				CertFile: "tls.crt", KeyData: []byte("key"), CAFile: "/ca.crt", ServerName: "api",
			}},
			cluster: "certificate-authority: /ca.crt, tls-server-name: api",
			user:    "client-key-data: a2V5, client-certificate: '" + workDir + "/tls.crt'",
		},
		"credential plugin and proxy": {
			config: rest.Config{
				ExecProvider: &clientcmdapi.ExecConfig{Command: "login", Args: []string{"prod"}},
				Proxy:        http.ProxyURL(&url.URL{Scheme: "socks5", Host: "bastion"}),
			},
			cluster: "proxy-url: 'socks5://bastion'",
			user:    "exec: {command: login, args: [prod], env: null, provideClusterInfo: false}",
		},
		"OIDC": {
			config: rest.Config{AuthProvider: &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: map[string]string{
				"idp-issuer-url": "https://idp.example", "client-id": "cli", "id-token": idToken, "refresh-token": "once",
			}}},
			user: "token: " + idToken,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "kubeconfig")
			tt.config.Host = "https://k8s.example"
			if err := writeKubeconfig(t.Context(), &tt.config, path); err != nil {
				t.Fatal(err)
			}
			got, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			want := `{apiVersion: v1, kind: Config, current-context: heraldctl,
				contexts: [{name: heraldctl, context: {cluster: heraldctl, user: heraldctl}}],
				clusters: [{name: heraldctl, cluster: {server: 'https://k8s.example', ` + tt.cluster + `}}],
				users: [{name: heraldctl, user: {` + tt.user + `}}]}`
			if diff := cmp.Diff(parseYAML(t, []byte(want)), parseYAML(t, got)); diff != "" {
				t.Errorf("kubeconfig (-want +got):\n%s", diff)
			}
		})
	}
}

func parseYAML(t *testing.T, text []byte) (value any) {
	t.Helper()
	if err := yaml.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func TestRunnerKeepsCredentialsPrivate(t *testing.T) {
	dir := t.TempDir()
	const fakeHelm = "#!/bin/sh\nls -l \"${2#--kubeconfig=}\"\necho \"$@\"\nenv\n"
	if err := os.WriteFile(filepath.Join(dir, "helm"), []byte(fakeHelm), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("TMPDIR", dir)
	t.Setenv("HELM_KUBEASUSER", "somebody-else")

	runner := NewRunner(&rest.Config{Host: "https://k8s.example", BearerToken: "secret-token"})
	out, err := runner(t.Context(), nil, "list")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(string(out), "-rw-------") {
		t.Errorf("the kubeconfig has mode %.10s, want -rw-------", out)
	}
	for _, unwanted := range []string{"secret-token", "somebody-else"} {
		if strings.Contains(string(out), unwanted) {
			t.Errorf("Helm's arguments or environment contain %q", unwanted)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("files after the run = %v, %v; want only helm", files, err)
	}
}
