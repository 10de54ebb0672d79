// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/charts"
)

func vipManifest(t *testing.T, args ...string) (text, notice string, err error) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := command()
	cmd.SilenceUsage = true
	cmd.SilenceErrors = true
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SetArgs(append([]string{"vip", "manifest"}, args...))
	err = cmd.ExecuteContext(t.Context())
	return out.String(), errs.String(), err
}

func TestVIPManifest(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "herald", "vip.key")
	flags := []string{"--address", "192.0.2.9", "--address", "2001:db8::9", "--key-file", key}
	want := []string{"vip", "--address=192.0.2.9,2001:db8::9", "--key-file=" + key}

	text, notice, err := vipManifest(t, flags...)
	var pod corev1.Pod
	if err != nil || yaml.UnmarshalStrict([]byte(text), &pod) != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	if !slices.Equal(pod.Spec.Containers[0].Args, want) || pod.Spec.Volumes[0].HostPath.Path != filepath.Dir(key) {
		t.Fatalf("%v:\n%s", err, text)
	}
	first, err := os.ReadFile(key)
	if err != nil || len(first) < 16 {
		t.Fatalf("the key has %d bytes (%v)", len(first), err)
	}
	if !strings.Contains(notice, "Generated a new key") || strings.Contains(text+notice, string(first[:16])) {
		t.Fatalf("the command must mention the new key without printing it: %s", notice)
	}

	text, notice, err = vipManifest(t, append(flags, "--kind", "daemonset")...)
	var set appsv1.DaemonSet
	if err != nil || yaml.UnmarshalStrict([]byte(text), &set) != nil ||
		!slices.Equal(set.Spec.Template.Spec.Containers[0].Args, want) {
		t.Fatalf("%v:\n%s", err, text)
	}
	if again, _ := os.ReadFile(key); notice != "" || !bytes.Equal(first, again) {
		t.Errorf("the key was replaced: %s", notice)
	}

	text, _, err = vipManifest(t, append(flags, "--kind", "systemd")...)
	if err != nil || !strings.Contains(text, "\nExecStart=/usr/local/bin/herald-speaker vip \""+want[1]+"\" ") {
		t.Errorf("%v:\n%s", err, text)
	}
}

func TestVIPManifestMountsCredentials(t *testing.T) {
	t.Parallel()
	text, _, err := vipManifest(t, "--address=192.0.2.9", "--no-key", "--readyz-cert-file=/pki/client.crt",
		"--readyz-key-file=/pki/client.key", "--readyz-ca-file=/etc/herald/ca.crt", "--readyz-token-file=/tokens/vip")
	var pod corev1.Pod
	if err != nil || yaml.UnmarshalStrict([]byte(text), &pod) != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	var mounted []string
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		mounted = append(mounted, mount.MountPath)
	}
	if want := []string{"/etc/herald", "/pki", "/tokens"}; !slices.Equal(mounted, want) {
		t.Errorf("the Pod mounts %v, want %v", mounted, want)
	}
}

func TestVIPManifestInvalidFlags(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--kind pod":                            "--address is required",
		"--address 192.0.2.9/24":                "without a prefix length",
		"192.0.2.9":                             "use --address IP",
		"--address 192.0.2.9 --port 6443":       "--api-port",
		"--address 192.0.2.9 --binary speaker":  "not an absolute path",
		"--address 192.0.2.9 --kind job":        "use pod, daemonset or systemd",
		"--address 192.0.2.9 --key-file my.key": "absolute paths",

		"--address 192.0.2.9 --readyz-token-file /a/token": "requires --readyz-ca-file",
		"--address 192.0.2.9 --readyz-cert-file /a/crt":    "must be used together",
		"--address 192.0.2.9 --readyz-ca-file /a/crt":      "requires --readyz-token-file or",
	} {
		if text, _, err := vipManifest(t, strings.Fields(args)...); text != "" || err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q and %v, want an error with %q", args, text, err, want)
		}
	}
}

func TestSpeakerImageMatchesChart(t *testing.T) {
	t.Parallel()
	chart, err := os.ReadFile("../../../charts/herald/Chart.yaml")
	if _, tag, _ := strings.Cut((charts.Build{}).Image("speaker"), ":"); err != nil ||
		!strings.Contains(string(chart), "\nappVersion: "+tag+"\n") {
		t.Errorf("the chart has another version than %s (%v)", (charts.Build{}).Image("speaker"), err)
	}
}
