// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/heraldlb/herald/internal/core/controlplane"
)

// Manifest describes how a node runs "speaker vip", which serves the control-plane VIP. All fields are required.
type Manifest struct {
	// Kind is pod, daemonset or systemd.
	Kind string
	// Image is the speaker's image, for a pod or a daemonset. Binary is the speaker's path on the node, for systemd.
	Image, Binary string
	// Args are the command-line flags from which Config was parsed.
	Args   []string
	Config controlplane.Config
}

// manifestTemplates has a template for each Kind. Pods mount the directories of the secret files, not the files
// themselves: then a Pod starts without them, and can report what is missing.
const manifestTemplates = `{{define "spec" -}}
hostNetwork: true
dnsPolicy: Default
priorityClassName: system-node-critical
automountServiceAccountToken: false
enableServiceLinks: false
containers:
  - name: vip
    image: {{printf "%q" .Image}}
    imagePullPolicy: IfNotPresent
    args:
      - vip
      {{- range .Args}}
      - {{printf "%q" .}}
      {{- end}}
    resources:
      requests: {cpu: 25m, memory: 32Mi}
    securityContext:
      runAsUser: 0
      runAsGroup: 0
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      seccompProfile: {type: RuntimeDefault}
      capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW]}
    volumeMounts:
      {{- range $i, $dir := .Directories}}
      - {name: secrets-{{$i}}, mountPath: {{printf "%q" $dir}}, readOnly: true}
      {{- end}}
volumes:
  {{- range $i, $dir := .Directories}}
  - name: secrets-{{$i}}
    hostPath: {path: {{printf "%q" $dir}}, type: DirectoryOrCreate}
  {{- end}}
{{- end}}

{{- define "metadata" -}}
metadata:
  name: herald-vip
  namespace: kube-system
  labels: {app.kubernetes.io/name: herald-vip}
{{- end}}

{{- define "pod" -}}
apiVersion: v1
kind: Pod
{{template "metadata"}}
spec:
{{spec 2}}
{{end}}

{{- define "daemonset" -}}
apiVersion: apps/v1
kind: DaemonSet
{{template "metadata"}}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: herald-vip}
  minReadySeconds: 10
  template:
    metadata:
      labels: {app.kubernetes.io/name: herald-vip}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      tolerations: [{operator: Exists}]
{{spec 6}}
{{end}}

{{- define "systemd" -}}
[Unit]
Description=Herald: the control-plane VIP
# network-online.target is not needed: the speaker waits for the node's addresses.
After=network.target

[Service]
ExecStart={{.Binary}} vip{{range .Args}} {{printf "%q" .}}{{end}}
Restart=always
RestartSec=1
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=read-only

[Install]
WantedBy=multi-user.target
{{end}}`

// Directories returns the directories of the files that the flags name, each once.
func (m *Manifest) Directories() (dirs []string) {
	c := m.Config.Credentials
	files := []string{m.Config.KeyFile, m.Config.PasswordFile, c.CertFile, c.KeyFile, c.TokenFile, c.CAFile}
	for _, file := range files {
		if dir := filepath.Dir(file); file != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// Render returns the text of the manifest. It returns an error, in terms of the flags, if a field is invalid.
func (m *Manifest) Render() (string, error) {
	if err := m.validate(); err != nil {
		return "", err
	}
	t := template.New("")
	render := func(name string) (string, error) {
		var b strings.Builder
		err := t.ExecuteTemplate(&b, name, m)
		return b.String(), err
	}
	indentedSpec := func(depth int) (string, error) {
		text, err := render("spec")
		indent := strings.Repeat(" ", depth)
		return indent + strings.ReplaceAll(text, "\n", "\n"+indent), err
	}
	template.Must(t.Funcs(template.FuncMap{"spec": indentedSpec}).Parse(manifestTemplates))
	return render(m.Kind)
}

func (m *Manifest) validate() error {
	if err := m.Config.Validate(); err != nil {
		return err
	}
	if !slices.Contains([]string{"pod", "daemonset", "systemd"}, m.Kind) {
		return fmt.Errorf("--kind %q is unknown: use pod, daemonset or systemd", m.Kind)
	}
	if !filepath.IsAbs(m.Binary) {
		return fmt.Errorf("--binary %q is not an absolute path, such as /usr/local/bin/herald-speaker", m.Binary)
	}
	for _, dir := range m.Directories() {
		if !filepath.IsAbs(dir) || dir == "/" {
			return fmt.Errorf("--key-file, --bgp-password-file and --readyz-*-file need absolute paths in a "+
				"dedicated directory, such as %s", controlplane.DefaultKeyFile)
		}
	}
	return nil
}
