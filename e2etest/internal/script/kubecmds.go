// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/harness"
)

func kubeCommands() map[string]command {
	return map[string]command{
		"kubectl": {
			usage: "ARGS...",
			help:  "Run kubectl as administrator.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				return s.kubectl(ctx, args...)
			},
		},
		"heraldctl": {
			usage: "ARGS...",
			help:  "Run heraldctl as administrator; heraldctl check on client1.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				// Moving a VIP breaks its connections.
				if len(args) > 1 && (args[1] == "move" || args[1] == "balance") {
					previous := s.monitor.setExemption(exemption{all: true})
					defer s.monitor.setExemption(previous)
				}
				where := "cp"
				if len(args) > 0 && args[0] == "check" {
					where = "client1"
				}
				return s.exec(ctx, where, append([]string{filepath.Join(s.opts.Root, "bin", "heraldctl")}, args...)...)
			},
		},
		"apply": {
			usage: "[KUBECTL-FLAGS...] FILE...",
			help:  "kubectl apply for files of this archive, of config/samples, or of config/crd.",
			run:   apply,
		},
		"owner": {
			usage: "[-not NODE] [-n NAMESPACE] SERVICE",
			help: "Wait until exactly one node (other than NODE) reports that it announces the Service, and put " +
				"its name into $owner.",
			run: owner,
		},
		"leader": {
			usage: "[-not POD]",
			help:  "Wait until a controller (other than POD) leads, and put its Pod's name into $leader.",
			run:   leader,
		},
		"speaker": {
			usage: "NODE",
			help:  "Put the name of the speaker's Pod on that node into $speaker.",
			run:   speaker,
		},
		"speaker-ready": {
			usage: "NODE...",
			help:  "Fail unless each of the nodes has a speaker whose Pod is ready.",
			run:   speakerReady,
		},
	}
}

func (s *session) kubectl(ctx context.Context, args ...string) (string, error) {
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		if args[i-1] == "-f" && args[i] != "-" {
			args[i] = s.script.MkAbs(args[i])
		}
	}
	out, _, err := s.lab.Kubectl(ctx, nil, args...) // the error has standard error in it
	return string(out), err
}

func apply(ctx context.Context, s *session, args []string) (string, error) {
	// Validation dominates kubectl's run time, so only make test-all enables it.
	kargs := []string{"apply", fmt.Sprint("--validate=", s.opts.All), "--openapi-patch=false"}
	for _, arg := range args {
		if filepath.Ext(arg) != ".yaml" {
			kargs = append(kargs, arg)
			continue
		}
		path, err := s.file(arg)
		if err != nil {
			return "", err
		}
		kargs = append(kargs, "-f", path)
	}
	return s.kubectl(ctx, kargs...)
}

// file looks up a file in the scenario's archive, then in config/samples and config/crd.
func (s *session) file(name string) (string, error) {
	config := filepath.Join(s.opts.Root, "config")
	paths := []string{s.script.MkAbs(name), filepath.Join(config, "samples", name), filepath.Join(config, "crd", name)}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is neither in the archive nor in config/samples or config/crd", name)
}

// parseFlags takes "-name value" pairs off the front of args. It fails for a name that is not allowed.
func parseFlags(args []string, allowed ...string) (values map[string]string, rest []string, err error) {
	values = map[string]string{}
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		name := strings.TrimPrefix(args[0], "-")
		if !slices.Contains(allowed, name) {
			return nil, nil, fmt.Errorf("no such flag -%s", name)
		}
		if len(args) < 2 {
			return nil, nil, fmt.Errorf("flag -%s requires a value", name)
		}
		values[name] = args[1]
		args = args[2:]
	}
	return values, args, nil
}

func owner(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "not", "n")
	if err != nil || len(rest) != 1 {
		return "", errors.Join(err, fmt.Errorf("want one Service, got %q", rest))
	}
	ns := cmp.Or(f["n"], s.name)
	var node string
	err = poll(ctx, defaultWait, func() error {
		nodes, err := s.cluster.Owners(ctx, ns, rest[0])
		if err != nil {
			return err
		}
		if len(nodes) != 1 || nodes[0] == "" || nodes[0] == f["not"] {
			return fmt.Errorf("%s is announced by %q according to its ServiceL2Status objects", rest[0], nodes)
		}
		node = nodes[0]
		return nil
	})
	s.script.Setenv("owner", node)
	s.announced = s.announced || err == nil
	return node + "\n", err
}

func leader(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "not")
	if err != nil || len(rest) != 0 {
		return "", errors.Join(err, fmt.Errorf("unexpected %q", rest))
	}
	namespace := s.cluster.Topology.Namespace
	var pod string
	err = poll(ctx, defaultWait, func() error {
		leases, err := s.cluster.Kube.CoordinationV1().Leases(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, l := range leases.Items {
			// The holder is the Pod's name and something random.
			if h := l.Spec.HolderIdentity; h != nil && *h != "" {
				if name, _, _ := strings.Cut(*h, "_"); name != f["not"] {
					pod = name
					return nil
				}
			}
		}
		return fmt.Errorf("none of %d leases in %s is held by a Pod other than %q",
			len(leases.Items), namespace, f["not"])
	})
	s.script.Setenv("leader", pod)
	return pod + "\n", err
}

func speaker(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 1 {
		return "", fmt.Errorf("want one node, got %q", args)
	}
	pod, err := s.speakerOn(ctx, args[0])
	if err != nil {
		return "", err
	}
	s.script.Setenv("speaker", pod.Name)
	return pod.Name + "\n", nil
}

// speakerReady does not ask the DaemonSet: its status may still count a Pod that was deleted.
func speakerReady(ctx context.Context, s *session, nodes []string) (string, error) {
	if len(nodes) == 0 {
		return "", errors.New("want nodes")
	}
	for _, node := range nodes {
		pod, err := s.speakerOn(ctx, node)
		if err != nil {
			return "", err
		}
		if !harness.PodReady(*pod) {
			return "", fmt.Errorf("the speaker %s on %s is not ready", pod.Name, node)
		}
	}
	return "", nil
}

func (s *session) speakerOn(ctx context.Context, node string) (*corev1.Pod, error) {
	onNode := metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}
	pods, err := s.cluster.Kube.CoreV1().Pods(s.cluster.Topology.Namespace).List(ctx, onNode)
	if err != nil {
		return nil, err
	}
	for i := range pods.Items {
		// The speaker is the Pod that uses the node's network.
		if p := &pods.Items[i]; p.Spec.HostNetwork && p.DeletionTimestamp == nil {
			return p, nil
		}
	}
	return nil, fmt.Errorf("no speaker runs on %s", node)
}
