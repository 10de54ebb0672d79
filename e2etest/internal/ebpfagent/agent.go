// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package ebpfagent replaces kube-proxy on a lab node, and imitates what Herald can see of Cilium:
//
//   - Conntrack never sees a LoadBalancer IP. The netdev hooks of nftables stand in for tc.
//   - Replies are routed with the LoadBalancer IP as their source.
//   - TCP and UDP to the other ports of a LoadBalancer IP are dropped, unless its Service has a loadBalancerClass.
//   - A real eBPF program redirects connect(2), but only for the ClusterIP of the API server.
//   - Port 10256 serves /healthz, and 404 for /livez.
//   - All of this but the port keeps working while the agent is stopped.
//
// It has no node ports, session affinity, NetworkPolicies or direct server return.
package ebpfagent

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// Role is the hidden first argument that makes the lab binary run Main. It is also the name of the process.
const Role = "ebpf-agent"

// Main runs the agent. Its arguments are the name of the node and a kubeconfig.
func Main(ctx context.Context, args []string) int {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	log.Error("agent ends", "err", run(ctx, log, args))
	return 1
}

type agent struct {
	node   string
	client kubernetes.Interface
	// synced is called whenever the rules are up to date.
	synced func()
}

func run(ctx context.Context, log *slog.Logger, args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("want a node and a kubeconfig, got %q", args)
	}
	if err := os.WriteFile("/proc/self/comm", []byte(Role), 0); err != nil {
		return err
	}
	config, err := clientcmd.BuildConfigFromFlags("", args[1])
	if err != nil {
		return err
	}
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	if err := pipe(ctx, hairpinScript, "sh", "-e"); err != nil {
		return err
	}
	a := agent{node: args[0], client: client, synced: sync.OnceFunc(func() { go serveHealth(log) })}
	for ctx.Err() == nil {
		if err := a.syncAndWait(ctx); err != nil {
			log.Error("sync failed", "err", err)
			time.Sleep(time.Second)
		}
	}
	return ctx.Err()
}

func serveHealth(log *slog.Logger) {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	server := http.Server{Addr: ":10256", Handler: mux, ReadHeaderTimeout: time.Minute}
	log.Error("health endpoint ends", "err", server.ListenAndServe())
}

// syncAndWait programs the node, and returns when a Service or an EndpointSlice has changed.
func (a *agent) syncAndWait(ctx context.Context) error {
	serviceAPI := a.client.CoreV1().Services("")
	sliceAPI := a.client.DiscoveryV1().EndpointSlices("")
	services, err := serviceAPI.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	endpoints, err := sliceAPI.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	if err := program(ctx, frontends(a.node, services.Items, endpoints.Items)); err != nil {
		return err
	}
	a.synced()
	serviceWatch, err := serviceAPI.Watch(ctx, metav1.ListOptions{ResourceVersion: services.ResourceVersion})
	if err != nil {
		return err
	}
	defer serviceWatch.Stop()
	sliceWatch, err := sliceAPI.Watch(ctx, metav1.ListOptions{ResourceVersion: endpoints.ResourceVersion})
	if err != nil {
		return err
	}
	defer sliceWatch.Stop()
	select {
	case <-serviceWatch.ResultChan():
	case <-sliceWatch.ResultChan():
	}
	return nil
}

func program(ctx context.Context, all []frontend) error {
	for _, f := range all {
		isAPIServer := f.service.Namespace == metav1.NamespaceDefault && f.service.Name == "kubernetes"
		if !isAPIServer || len(f.backends) == 0 {
			continue
		}
		if err := redirectSockets(f.clusterIP, f.backends[0]); err != nil {
			return err
		}
	}
	return pipe(ctx, ruleset(all), "nft", "-f", "-")
}

// pipe runs a program with some input.
func pipe(ctx context.Context, input, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
