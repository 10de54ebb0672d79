// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

// TestWithoutRegistry follows the page that imports the archive of "make images" into containerd.
func TestWithoutRegistry(t *testing.T) {
	needHost(t)
	// The lab's registry serves every name. A node that pulls Herald gets a different program, which never gets ready.
	wrong := repo.Path("bin/podhelper")
	u := newTutorial(t, lab.Options{
		Nodes:  1,
		Images: heraldImages(wrong),
	})
	setup := `cd bin; PATH=$PWD/containerd/usr/bin:$PATH; sudo() { "${@/amd64/` + runtime.GOARCH + `}"; }`
	if out, err := u.shell("node1").run(setup); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	u.follow("install", "Install without internet access")
}

// offlineTalos generates a machine configuration for each node of the Talos page. It makes
// "talosctl patch machineconfig --nodes NODES --patch FILE" patch and validate those files instead of running nodes.
const offlineTalos = `
talosctl gen config test https://192.168.2.11:6443 --with-docs=false --with-examples=false
for node in 192.168.2.{11,12,13}; do cp controlplane.yaml $node; done
cp worker.yaml 192.168.2.21
talosctl() {
	command talosctl "$@" --help >/dev/null || return # rejects unknown flags
	for node in ${4//,/ }; do
		command talosctl machineconfig patch $node --patch "$6" --output $node || return
		command talosctl validate --strict --mode metal --config $node || return
	done
}`

// TestTalos validates the patches of the Talos page.
func TestTalos(t *testing.T) {
	bin := repo.Path("bin")
	if _, err := os.Stat(filepath.Join(bin, "talosctl")); err != nil {
		t.Skip("NOT TESTED: make bin/talosctl gets talosctl if micromamba is installed")
	}
	cmd := exec.CommandContext(t.Context(), "bash")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "HOME="+cmd.Dir, "PATH="+bin+":"+os.Getenv("PATH"))
	tutorial{T: t, shells: map[string]*shell{"cp": startShell(t, cmd, offlineTalos)}}.follow("platforms", "Talos")

	text, err := os.ReadFile(filepath.Join(cmd.Dir, "192.168.2.11"))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), corev1.LabelNodeExcludeBalancers) {
		t.Errorf("the control plane still has the %s label", corev1.LabelNodeExcludeBalancers)
	}
	// talosctl does not look into static Pods.
	var config struct {
		Machine struct {
			Files []struct{ Path string }
			Pods  []corev1.Pod
		}
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		t.Fatal(err)
	}
	machine := config.Machine
	if len(machine.Files) != 1 || len(machine.Pods) != 1 || len(machine.Pods[0].Spec.Containers) != 1 {
		t.Fatalf("want one file, and one Pod with one container, got %+v", machine)
	}
	if args := machine.Pods[0].Spec.Containers[0].Args; !slices.Contains(args, "--key-file="+machine.Files[0].Path) {
		t.Errorf("the Pod does not read the key in %s: %q", machine.Files[0].Path, args)
	}
}
