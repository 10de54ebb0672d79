// SPDX-License-Identifier: Apache-2.0

package echo

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"
)

// pod holds the Pod fields that the server needs. The Kubernetes types would make the binary ten times as large.
type pod struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		NodeName   string
		Containers []struct {
			Ports []struct {
				Protocol      string
				ContainerPort int
			}
		}
	}
}

// findPod looks up this process's Pod. The lab's kubelets allow anonymous requests, and are reachable at the first
// address of their Pod CIDR.
func findPod(ctx context.Context, name string) (pod, error) {
	route, err := net.Dial("udp", net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), "443")) // this sends nothing
	if err != nil {
		return pod{}, err
	}
	defer route.Close()
	node := slices.Clone(route.LocalAddr().(*net.UDPAddr).IP)
	node[len(node)-1] = 1
	url := "https://" + net.JoinHostPort(node.String(), "10250") + "/pods"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return pod{}, err
	}
	trusting := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the certificate names another IP of the node
	client := http.Client{
		Timeout:   30 * time.Second,
		Transport: &http.Transport{TLSClientConfig: trusting, DisableKeepAlives: true},
	}
	resp, err := client.Do(req)
	if err != nil {
		return pod{}, err
	}
	defer resp.Body.Close()
	var list struct{ Items []pod }
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
		return pod{}, fmt.Errorf("%s: %w", resp.Status, err)
	}
	namespace, _ := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace") // a Pod need not have it
	for _, p := range list.Items {
		if p.Metadata.Name == name && (namespace == nil || p.Metadata.Namespace == string(namespace)) {
			return p, nil
		}
	}
	return pod{}, fmt.Errorf("the kubelet has no Pod %q", name)
}
