// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/util/jsonpath"
)

// queryCommands run in-process. Scenarios poll a lot, and spawning kubectl and vtysh took a quarter of the CPU time.
func queryCommands() map[string]command {
	return map[string]command{
		"get": {
			usage: "[-n NAMESPACE] [-l LABELS] [-fields FIELDS] KIND [NAME] JSONPATH",
			help:  "Print what kubectl get -o jsonpath prints.",
			run:   get,
		},
		"condition": {
			usage: "[-n NAMESPACE] KIND NAME TYPE",
			help:  "Print status, reason and message of a condition in one line: True AddressAssigned ...",
			run:   condition,
		},
		"show": {
			usage: "ROUTER bgp|bfd ARGS...",
			help: "Print what the show command of FRR prints on that router. JSON comes without spaces and in " +
				"one line.",
			run: show,
		},
	}
}

func get(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "n", "l", "fields")
	if err != nil || len(rest) < 2 || len(rest) > 3 {
		return "", errors.Join(err, fmt.Errorf("want KIND [NAME] JSONPATH, got %q", rest))
	}
	path := jsonpath.New("").AllowMissingKeys(true)
	if err := path.Parse(rest[len(rest)-1]); err != nil {
		return "", err
	}
	kind, namespaced, err := s.kind(rest[0])
	if err != nil {
		return "", err
	}
	objects := s.cluster.Dynamic.Resource(kind).Namespace("")
	if namespaced {
		objects = s.cluster.Dynamic.Resource(kind).Namespace(cmp.Or(f["n"], s.name))
	}
	var found runtime.Unstructured
	if len(rest) == 3 {
		found, err = objects.Get(ctx, rest[1], metav1.GetOptions{})
	} else {
		found, err = objects.List(ctx, metav1.ListOptions{LabelSelector: f["l"], FieldSelector: f["fields"]})
	}
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = path.Execute(&out, found.UnstructuredContent())
	return out.String(), err
}

// kind looks up a resource by its singular or plural name.
func (s *session) kind(name string) (kind schema.GroupVersionResource, namespaced bool, err error) {
	for range 2 { // the scenario may have added a CRD
		for _, list := range s.kinds {
			i := slices.IndexFunc(list.APIResources,
				func(r metav1.APIResource) bool { return r.Name == name || r.SingularName == name })
			if i >= 0 {
				version, err := schema.ParseGroupVersion(list.GroupVersion)
				return version.WithResource(list.APIResources[i].Name), list.APIResources[i].Namespaced, err
			}
		}
		s.kinds, err = s.cluster.Kube.Discovery().ServerPreferredResources()
	}
	return kind, false, cmp.Or(err, fmt.Errorf("the API server has no kind %q", name))
}

func condition(ctx context.Context, s *session, args []string) (string, error) {
	f, rest, err := parseFlags(args, "n")
	if err != nil || len(rest) != 3 {
		return "", errors.Join(err, fmt.Errorf("want KIND NAME TYPE, got %q", rest))
	}
	path := fmt.Sprintf(`{range .status.conditions[?(@.type==%q)]}{.status} {.reason} {.message}{end}`, rest[2])
	out, err := get(ctx, s, []string{"-n", f["n"], rest[0], rest[1], path})
	if err == nil && out == "" {
		err = fmt.Errorf("%s %s has no condition %s", rest[0], rest[1], rest[2])
	}
	return strings.TrimSpace(out) + "\n", err
}

// show talks to a daemon as vtysh does: a command ends with a zero byte, an answer with three of them and a status.
func show(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) < 3 {
		return "", fmt.Errorf("want ROUTER bgp|bfd ARGS..., got %q", args)
	}
	socket := filepath.Join(filepath.Dir(s.lab.ProcDir()), "run/frr", args[0], args[1]+"d.vty")
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(defaultWait))
	in := bufio.NewReader(conn)
	var out string
	for _, line := range []string{"enable", "show " + strings.Join(args[1:], " ")} {
		_, sent := conn.Write([]byte(line + "\x00"))
		out, err = in.ReadString(0)
		end, ended := in.Peek(3)
		if err := cmp.Or(sent, err, ended); err != nil {
			return "", err
		}
		out = strings.TrimSuffix(out, "\x00")
		if end[2] > 1 { // 1 is a warning, such as "not in table"
			return "", fmt.Errorf("%s: %s", line, out)
		}
		_, _ = in.Discard(len(end))
	}
	if args[len(args)-1] == "json" {
		out = strings.Join(strings.Fields(out), "")
	}
	return out, nil
}
