// SPDX-License-Identifier: Apache-2.0

//go:build linux

package internal_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	checkHostScript = "../tools/check/host.sh"
	kernelConfig    = "boot/config-6.8.0"
)

// fakeHost is a directory with the files that tools/check/host.sh reads. Its modprobe and sysctl only change these.
type fakeHost struct {
	*testing.T
	root string
}

// newFakeHost returns a host that passes the check. All options are built in, except for br_netfilter, which is loaded.
func newFakeHost(t *testing.T) fakeHost {
	t.Helper()
	script, err := os.ReadFile(checkHostScript)
	if err != nil {
		t.Fatal(err)
	}
	var config strings.Builder
	for _, option := range regexp.MustCompile(`\b[A-Z][A-Z0-9_]+\b`).FindAllString(string(script), -1) {
		value := "y"
		if option == "BRIDGE_NETFILTER" {
			value = "m"
		}
		if line := "CONFIG_" + option + "=" + value + "\n"; !strings.Contains(config.String(), line) {
			config.WriteString(line)
		}
	}
	h := fakeHost{T: t, root: t.TempDir()}
	h.run(`mkdir -p bin boot sys/module/br_netfilter sys/kernel/security/apparmor
		mkdir -p proc/sys/{kernel,fs/inotify,net/core,net/ipv4/conf/all}
		echo 6.8.0 >proc/sys/kernel/osrelease
		echo 'cgroup2 /sys/fs/cgroup cgroup2 rw 0 0' >proc/mounts
		echo "$1" >`+kernelConfig+`
		echo 'shift; cd sys/module; mkdir "$@"' >bin/modprobe
		echo 'name=${2%=*}; echo "${2#*=}" >"proc/sys/${name//.//}"' >bin/sysctl
		chmod +x bin/*`, config.String())
	return h
}

// run runs shell commands in the host's directory.
func (h fakeHost) run(commands string, args ...string) {
	h.Helper()
	cmd := exec.CommandContext(h.Context(), "bash", append([]string{"-ec", commands, "bash"}, args...)...)
	cmd.Dir = h.root
	if out, err := cmd.CombinedOutput(); err != nil {
		h.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

func (h fakeHost) check(args ...string) (output string, passed bool) {
	h.Helper()
	script, err := filepath.Abs(checkHostScript)
	if err != nil {
		h.Fatal(err)
	}
	cmd := exec.CommandContext(h.Context(), script, args...)
	cmd.Dir = h.root
	cmd.Env = append(cmd.Environ(), "CHECK_HOST_ROOT="+h.root, "PATH="+h.root+"/bin:"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

func TestCheckHost(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault, want string
		fixable     bool
	}{
		"module": {"rmdir sys/module/br_netfilter", "modprobe --all br_netfilter\n", true},
		"user namespaces": {
			"echo 1 >proc/sys/kernel/apparmor_restrict_unprivileged_userns", "unprivileged_userns=0", true,
		},
		"limit":             {"echo 128 >proc/sys/fs/inotify/max_user_instances", "max_user_instances=1024", true},
		"inherited setting": {"echo 2 >proc/sys/net/ipv4/conf/all/rp_filter", "devconf_inherit_init_net=2", true},
		"option":            {"sed -i /TCP_MD5SIG/d " + kernelConfig, "built without CONFIG_TCP_MD5SIG\n", false},
		"old kernel": {
			"echo 5.4.0 >proc/sys/kernel/osrelease; mv " + kernelConfig + " boot/config-5.4.0", "5.14 or newer", false,
		},
		"no configuration": {"rm " + kernelConfig, "modprobe configs", false},
		"cgroups":          {"echo >proc/mounts", "cgroup v2 is not mounted", false},
		// The fake host does not unload profiles, like a host on which a fix has no effect.
		"tcpdump": {"echo 'tcpdump (enforce)' >sys/kernel/security/apparmor/profiles", "confines tcpdump", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newFakeHost(t)
			h.run(tc.fault)
			// The second run shows that the first has not fixed anything.
			for range 2 {
				out, passed := h.check()
				if passed || !strings.Contains(out, tc.want) || strings.Count(out, "MISSING") != 1 {
					t.Fatalf("passed = %t, want one problem with %q:\n%s", passed, tc.want, out)
				}
			}
			if out, passed := h.check("--fix"); passed != tc.fixable {
				t.Errorf("with --fix: passed = %t, want %t:\n%s", passed, tc.fixable, out)
			}
		})
	}
}
