// SPDX-License-Identifier: Apache-2.0

package helm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Runner runs Helm and returns its standard output. An error includes Helm's standard error.
type Runner func(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error)

// NewRunner returns a Runner for the helm binary on the PATH.
//
// Helm receives cfg as a private, temporary kubeconfig. It has no flags for some settings, such as client certificates,
// and other users could read a token on its command line.
func NewRunner(cfg *rest.Config) Runner {
	return func(ctx context.Context, stdin io.Reader, args ...string) ([]byte, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		dir, err := os.MkdirTemp("", "herald-helm-")
		if err != nil {
			return nil, fmt.Errorf("write a kubeconfig for helm: %w", err)
		}
		defer os.RemoveAll(dir)
		kubeconfig := filepath.Join(dir, "kubeconfig")
		if err := writeKubeconfig(ctx, cfg, kubeconfig); err != nil {
			return nil, fmt.Errorf("write a kubeconfig for helm: %w", err)
		}
		return run(ctx, stdin, append(slices.Clip(args), "--kubeconfig="+kubeconfig))
	}
}

// run shields Helm from Ctrl-C: it needs only seconds, and an interrupted release cannot be upgraded.
func run(ctx context.Context, stdin io.Reader, args []string) ([]byte, error) {
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "helm", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdin = stdin
	// HELM_KUBECONTEXT, HELM_KUBETOKEN and similar variables would override the kubeconfig.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HELM_KUBE") })
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("helm is not on the PATH; see https://helm.sh/docs/intro/install/")
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		message := strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), "Error: ")
		return nil, fmt.Errorf("helm %s: %s", args[0], cmp.Or(message, exit.Error()))
	}
	return out, err
}

// writeKubeconfig writes a kubeconfig that is equivalent to cfg.
func writeKubeconfig(ctx context.Context, cfg *rest.Config, path string) error {
	server, _, err := rest.DefaultServerUrlFor(cfg)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.String(), nil)
	if err != nil {
		return err
	}
	cluster, err := clusterFor(cfg, request)
	if err != nil {
		return err
	}
	user, err := userFor(cfg, request)
	if err != nil {
		return err
	}
	const name = "heraldctl"
	config := clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{name: cluster},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: user},
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
		CurrentContext: name,
	}
	// Paths in flags are relative to the working directory, but Helm would resolve them relative to the kubeconfig.
	workDir, err := os.Getwd()
	if err != nil {
		return err
	}
	if err := clientcmd.ResolveConfigPaths(&config, workDir); err != nil {
		return err
	}
	return clientcmd.WriteToFile(config, path)
}

// clusterFor returns the connection settings that cfg would use for a request.
func clusterFor(cfg *rest.Config, request *http.Request) (*clientcmdapi.Cluster, error) {
	cluster := &clientcmdapi.Cluster{
		Server:                   request.URL.String(),
		TLSServerName:            cfg.ServerName,
		InsecureSkipTLSVerify:    cfg.Insecure,
		CertificateAuthority:     cfg.CAFile,
		CertificateAuthorityData: cfg.CAData,
		DisableCompression:       cfg.DisableCompression,
	}
	if plugin := cfg.ExecProvider; plugin != nil && plugin.Config != nil {
		cluster.Extensions = map[string]runtime.Object{"client.authentication.k8s.io/exec": plugin.Config}
	}
	if cfg.Proxy == nil {
		return cluster, nil
	}
	proxy, err := cfg.Proxy(request)
	if proxy != nil {
		cluster.ProxyURL = proxy.String()
	}
	return cluster, err
}

// userFor returns the credentials that cfg would use for a request.
func userFor(cfg *rest.Config, request *http.Request) (*clientcmdapi.AuthInfo, error) {
	user := &clientcmdapi.AuthInfo{
		ClientCertificate:     cfg.CertFile,
		ClientCertificateData: cfg.CertData,
		ClientKey:             cfg.KeyFile,
		ClientKeyData:         cfg.KeyData,
		Token:                 cfg.BearerToken,
		TokenFile:             cfg.BearerTokenFile,
		Username:              cfg.Username,
		Password:              cfg.Password,
		Impersonate:           cfg.Impersonate.UserName,
		ImpersonateUID:        cfg.Impersonate.UID,
		ImpersonateGroups:     cfg.Impersonate.Groups,
		ImpersonateUserExtra:  cfg.Impersonate.Extra,
		Exec:                  cfg.ExecProvider.DeepCopy(),
	}
	if cfg.AuthProvider == nil {
		return user, nil
	}
	// Helm gets only the current OIDC token. If it refreshed the token itself, it would save the new refresh token to
	// the temporary kubeconfig, and the one in the user's kubeconfig could become invalid.
	recorder := &tokenRecorder{}
	transport, err := rest.HTTPWrappersForConfig(cfg, recorder)
	if err != nil {
		return nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	user.Token = recorder.token
	return user, response.Body.Close()
}

// tokenRecorder records the bearer token of a request instead of sending it.
type tokenRecorder struct{ token string }

// RoundTrip implements http.RoundTripper.
func (t *tokenRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	t.token = strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer ")
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}
