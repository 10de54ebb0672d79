// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/registry"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/cert"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

func gitopsCommands() map[string]command {
	return map[string]command{
		"argocd": {
			usage: "",
			help: "Start the real Argo CD (make bin/argocd) on cp, and a registry that it sees as ghcr.io. The " +
				"registry contains Herald's chart.",
			run: startArgoCD,
		},
		"push-chart": {
			usage: "DIRECTORY [HELM-PACKAGE-FLAGS...]",
			help:  "Package a chart, and push it to the registry that the argocd command has started.",
			run:   pushChart,
		},
		"commit": {
			usage: "",
			help:  "Commit all files in $WORK/git, which Argo CD can read as file://$WORK/git.",
			run:   commit,
		},
		"synced": {
			usage: "APPLICATION",
			help:  "Make Argo CD refresh an Application, and wait until it is Synced and Healthy.",
			run:   waitSynced,
		},
		"example": {
			usage: "PAGE NAME",
			help:  "Print the code block that is marked <!-- example: NAME --> in a page, such as install.",
			run:   example,
		},
	}
}

const (
	// argoCDState is the directory in $WORK for the files of Argo CD and the registry.
	argoCDState = "argocd"
	// registryAddress is on the loopback interface of cp.
	registryAddress = "127.0.0.1:443"
	// annotationRefresh asks Argo CD to compare an Application with its source. Argo CD removes it when it is done.
	annotationRefresh = "argocd.argoproj.io/refresh"
)

func startArgoCD(ctx context.Context, s *session, _ []string) (string, error) {
	state := s.script.MkAbs(argoCDState)
	if err := os.Mkdir(state, 0o755); err != nil {
		return "", err
	}
	if err := s.serveRegistry(s.registryCertFile()); err != nil {
		return "", fmt.Errorf("start the registry: %w", err)
	}
	root := s.opts.Root
	script := filepath.Join(root, "e2etest", "third_party", "argocd", "start.sh")
	if out, err := s.exec(ctx, "cp", script, filepath.Join(root, "bin"), state, s.lab.LogDir()); err != nil {
		return out, err
	}
	return pushChart(ctx, s, []string{filepath.Join(root, "charts", "herald")})
}

func (s *session) registryCertFile() string {
	return filepath.Join(s.script.MkAbs(argoCDState), "registry.crt")
}

// serveRegistry runs an OCI registry until the scenario ends, and writes its certificate to certFile.
func (s *session) serveRegistry(certFile string) error {
	certPEM, keyPEM, err := cert.GenerateSelfSignedCertKey("ghcr.io", []net.IP{net.IPv4(127, 0, 0, 1)}, nil)
	if err != nil {
		return err
	}
	keyPair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return err
	}
	if err := os.WriteFile(certFile, certPEM, 0o600); err != nil {
		return err
	}
	quiet := slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	handler := registry.New(registry.Logger(quiet))
	server := &httptest.Server{
		Config: &http.Server{Handler: handler, ErrorLog: quiet, ReadHeaderTimeout: defaultWait},
		TLS:    &tls.Config{Certificates: []tls.Certificate{keyPair}},
	}
	server.Listener, err = s.cluster.Listen(s.ctx, "cp", registryAddress)
	if err != nil {
		return err
	}
	server.StartTLS()
	s.script.Defer(server.Close)
	return nil
}

func pushChart(ctx context.Context, s *session, args []string) (string, error) {
	const script = `
		certificate=$1
		destination=$2
		shift 2
		dir=$(mktemp -d -p "$(dirname "$certificate")")
		helm package --destination="$dir" "$@"
		helm push --ca-file="$certificate" "$dir"/*.tgz "$destination"`
	chartRegistry, err := repo.Registry(s.opts.Root)
	if err != nil {
		return "", err
	}
	_, path, _ := strings.Cut(chartRegistry, "/")
	destination := "oci://" + registryAddress + "/" + path + "/charts"
	argv := []string{"sh", "-ec", script, "sh", s.registryCertFile(), destination}
	return s.exec(ctx, "cp", append(argv, args...)...)
}

func commit(ctx context.Context, s *session, _ []string) (string, error) {
	const script = `
		export GIT_CONFIG_GLOBAL=/dev/null
		cd "$1"
		git init --quiet --initial-branch=main
		git add --all
		git -c user.name=test -c user.email=test@example.com commit --quiet --message=change`
	return s.exec(ctx, "cp", "sh", "-ec", script, "sh", s.script.MkAbs("git"))
}

// application holds the fields of an Argo CD Application that tell whether it is synced.
type application struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	// Operation is set while a sync is pending or running.
	Operation map[string]any `json:"operation"`
	Status    struct {
		Sync           applicationState      `json:"sync"`
		Health         applicationState      `json:"health"`
		OperationState applicationState      `json:"operationState"`
		Conditions     []applicationState    `json:"conditions"`
		Resources      []applicationResource `json:"resources"`
	} `json:"status"`
}

type applicationState struct {
	Status  string `json:"status"`
	Message string `json:"message"`
}

type applicationResource struct {
	Kind   string           `json:"kind"`
	Name   string           `json:"name"`
	Status string           `json:"status"`
	Health applicationState `json:"health"`
}

func waitSynced(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 1 {
		return "", fmt.Errorf("want an Application, got %q", args)
	}
	name := args[0]
	resource := schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"}
	applications := s.cluster.Dynamic.Resource(resource).Namespace("argocd")
	refresh := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: "normal"}}}`, annotationRefresh)
	if _, err := applications.Patch(ctx, name, types.MergePatchType, refresh, metav1.PatchOptions{}); err != nil {
		return "", err
	}
	return "", poll(ctx, 2*defaultWait, func() error { return checkSynced(ctx, applications, name) })
}

// checkSynced returns an error unless an Application is Synced and Healthy, and Argo CD has nothing left to do for it.
func checkSynced(ctx context.Context, applications dynamic.ResourceInterface, name string) error {
	object, err := applications.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	var app application
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &app); err != nil {
		return err
	}
	busy := app.Metadata.Annotations[annotationRefresh] != "" || app.Operation != nil
	status := app.Status
	if busy || status.Sync.Status != "Synced" || status.Health.Status != "Healthy" || len(status.Conditions) > 0 {
		return fmt.Errorf("busy: %t, status: %+v", busy, status)
	}
	return nil
}

func example(_ context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 {
		return "", fmt.Errorf("want a page and a name, got %q", args)
	}
	doc, err := markdown.Read(s.opts.Root, "docs/"+args[0]+".md")
	if err != nil {
		return "", err
	}
	for _, block := range doc.Blocks {
		if block.Marks["example"] == args[1] {
			return block.Text, nil
		}
	}
	return "", fmt.Errorf("%s has no example named %s", doc.Path, args[1])
}
