// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/status"
)

// Cluster is the target of a migration.
type Cluster struct {
	// Server is the URL of the API server, for messages.
	Server string
	// KubectlFlags select the cluster in commands that are printed for the user.
	KubectlFlags string
	// Client must use discovery, because a migration also reads the kinds of other projects.
	Client client.Client
	Helm   helm.Runner
	Exec   Executor
	// AwaitHealthy is status.AwaitHealthy for this cluster.
	AwaitHealthy func(ctx context.Context, out io.Writer, namespace string, scope status.Scope) error
	// View reads the cluster, and plans it as Herald would with MetalLB's namespace and flags.
	View func(ctx context.Context, f Found) (*ctl.View, error)
	// Warn reports a problem that does not stop the migration.
	Warn func(message string)

	// out is where actions print. Run sets it.
	out io.Writer
}

// Executor runs a program in a container, and returns its standard output.
type Executor func(ctx context.Context, pod client.ObjectKey, container string, command ...string) (string, error)

// NewExecutor returns an Executor that uses the exec subresource of Pods.
func NewExecutor(cfg *rest.Config) Executor {
	return func(ctx context.Context, pod client.ObjectKey, container string, command ...string) (string, error) {
		core, err := corev1client.NewForConfig(cfg)
		if err != nil {
			return "", err
		}
		options := &corev1.PodExecOptions{Container: container, Command: command, Stdout: true, Stderr: true}
		request := core.RESTClient().Get().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec")
		url := request.VersionedParams(options, scheme.ParameterCodec).URL()
		executor, err := remotecommand.NewWebSocketExecutor(cfg, http.MethodGet, url.String())
		if err != nil {
			return "", err
		}
		var stdout strings.Builder
		err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdout: &stdout, Stderr: io.Discard})
		if err != nil {
			return "", fmt.Errorf("run %s: %w", command[0], err)
		}
		return stdout.String(), nil
	}
}

// kind is an API kind in the form VERSION/KIND or GROUP/VERSION/KIND.
type kind string

const (
	kindConfigMap          kind = "v1/ConfigMap"
	kindNode               kind = "v1/Node"
	kindPod                kind = "v1/Pod"
	kindSecret             kind = "v1/Secret"
	kindService            kind = "v1/Service"
	kindServiceAccount     kind = "v1/ServiceAccount"
	kindDaemonSet          kind = "apps/v1/DaemonSet"
	kindDeployment         kind = "apps/v1/Deployment"
	kindWebhooks           kind = "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration"
	kindPolicy             kind = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"
	kindPolicyBinding      kind = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding"
	kindCRD                kind = "apiextensions.k8s.io/v1/CustomResourceDefinition"
	kindLease              kind = "coordination.k8s.io/v1/Lease"
	kindNetworkPolicy      kind = "networking.k8s.io/v1/NetworkPolicy"
	kindClusterRole        kind = "rbac.authorization.k8s.io/v1/ClusterRole"
	kindClusterRoleBinding kind = "rbac.authorization.k8s.io/v1/ClusterRoleBinding"
	kindRole               kind = "rbac.authorization.k8s.io/v1/Role"
	kindRoleBinding        kind = "rbac.authorization.k8s.io/v1/RoleBinding"

	kindBGPAdvertisement kind = "metallb.io/v1beta1/BGPAdvertisement"
	kindBGPPeer          kind = "metallb.io/v1beta2/BGPPeer"
	kindServiceBGPStatus kind = "metallb.io/v1beta1/ServiceBGPStatus"
	kindLegacyPool       kind = "metallb.io/v1beta1/AddressPool"
	kindFRRConfiguration kind = "frrk8s.metallb.io/v1beta1/FRRConfiguration"
)

func (k kind) gvk() schema.GroupVersionKind {
	slash := strings.LastIndex(string(k), "/")
	return schema.FromAPIVersionAndKind(string(k[:slash]), string(k[slash+1:]))
}

// ref identifies an object.
type ref struct {
	kind            kind
	namespace, name string
}

// String returns, for example, "DaemonSet metallb-system/speaker".
func (r ref) String() string {
	if r.namespace == "" {
		return r.kind.gvk().Kind + " " + r.name
	}
	return r.kind.gvk().Kind + " " + r.namespace + "/" + r.name
}

// stub returns an object with only its kind, namespace and name set.
func (r ref) stub() *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(r.kind.gvk())
	u.SetNamespace(r.namespace)
	u.SetName(r.name)
	return u
}

// allNamespaces is also the namespace to list cluster-scoped kinds in.
const allNamespaces = ""

// list returns the objects of the given kinds, decoded as T.
func list[T any](ctx context.Context, api client.Client, namespace string, kinds ...kind) ([]T, error) {
	var all []T
	for _, k := range kinds {
		items, err := listKind[T](ctx, api, namespace, k.gvk())
		if err != nil {
			return nil, fmt.Errorf("list %s objects: %w", k.gvk().Kind, err)
		}
		all = append(all, items...)
	}
	return all, nil
}

func listKind[T any](
	ctx context.Context, api client.Client, namespace string, gvk schema.GroupVersionKind,
) ([]T, error) {
	objects := &unstructured.UnstructuredList{}
	objects.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
	if err := api.List(ctx, objects, client.InNamespace(namespace)); err != nil {
		return nil, err
	}
	return convert[[]T](objects.Items)
}

// get returns an object, decoded as T.
func get[T any](ctx context.Context, api client.Client, r ref) (out T, err error) {
	u := r.stub()
	if err := api.Get(ctx, client.ObjectKeyFromObject(u), u); err != nil {
		return out, err
	}
	return convert[T](u)
}

// update reads an object as T, modifies it and writes it back. It starts over if there is a conflict.
func update[T any](ctx context.Context, api client.Client, r ref, modify func(*T)) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		obj, err := get[*T](ctx, api, r)
		if err != nil {
			return err
		}
		modify(obj)
		modified, err := convert[*unstructured.Unstructured](obj)
		if err != nil {
			return err
		}
		return api.Update(ctx, modified)
	})
}

// convert converts a value to T by way of JSON.
func convert[T any](in any) (out T, err error) {
	data, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	err = json.Unmarshal(data, &out)
	return out, err
}
