// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"strconv"
	"sync/atomic"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/sleep"
)

// apiServers holds the addresses behind the default/kubernetes Service. Pods reach that Service through kube-proxy's
// rules. If a node loses those rules, Herald must still be able to report the problem, so it falls back to dialing an
// API server directly. The name that TLS verifies does not change.
type apiServers struct {
	addresses atomic.Pointer[[]string] // host:port
}

// usesKubernetesService reports whether a client connects to the address that the kubelet gives to Pods.
func usesKubernetesService(cfg *rest.Config) bool {
	service := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	server, err := url.Parse(cfg.Host)
	return err == nil && server.Host == service
}

// pick returns the address of a random API server, and reports false if none is known.
func (a *apiServers) pick() (string, bool) {
	addresses := a.addresses.Load()
	if addresses == nil {
		return "", false
	}
	return (*addresses)[rand.IntN(len(*addresses))], true
}

// follow keeps the addresses up to date until ctx ends. It keeps the last addresses while it cannot read any.
func (a *apiServers) follow(ctx context.Context, reader client.Reader) error {
	for {
		pause := ResyncPeriod
		addresses, err := listAPIServers(ctx, reader)
		if err != nil {
			pause = PollInterval // the reflectors report what is wrong with the API server
		} else if len(addresses) > 0 {
			a.addresses.Store(&addresses)
		}
		if !sleep.For(ctx, pause) {
			return nil
		}
	}
}

// APIServerEndpoints names the EndpointSlice with the addresses of the API servers.
func APIServerEndpoints() client.ObjectKey {
	return client.ObjectKey{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}
}

// isAPIServerEndpoints reports whether slice is the EndpointSlice that APIServerEndpoints names.
func isAPIServerEndpoints(slice client.Object) bool {
	return client.ObjectKeyFromObject(slice) == APIServerEndpoints()
}

// listAPIServers returns the host:port of each endpoint of the default/kubernetes Service. It uses a list request
// because Herald's RBAC rules do not allow get on EndpointSlices.
func listAPIServers(ctx context.Context, reader client.Reader) (addresses []string, err error) {
	var list discoveryv1.EndpointSliceList
	err = reader.List(ctx, &list, &client.ListOptions{
		Namespace:     APIServerEndpoints().Namespace,
		FieldSelector: named(APIServerEndpoints().Name),
		Raw:           &metav1.ListOptions{ResourceVersion: "0"},
	})
	for _, slice := range list.Items {
		if len(slice.Ports) == 0 || slice.Ports[0].Port == nil {
			continue
		}
		port := strconv.Itoa(int(*slice.Ports[0].Port))
		for _, endpoint := range slice.Endpoints {
			for _, ip := range endpoint.Addresses {
				addresses = append(addresses, net.JoinHostPort(ip, port))
			}
		}
	}
	return addresses, err
}
