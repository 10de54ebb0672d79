{{- /*
The CustomResourceDefinitions are files/crds; config/crd is a link to it. They are templates of the release, not files of the
directory crds/: Helm never upgrades those, and an old CRD drops new fields silently. "keep" leaves them, and so every pool
and advertisement of the cluster, in place when the release is uninstalled.

Argo CD reports a CRD as Degraded until it is established, and does not notice when that changes. Without
"ignore-healthcheck", a new Application can stay Degraded for minutes. The controller is not ready without the CRDs anyway.
*/}}
{{- include "herald.applyDefaults" . }}
{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "files/crds/*_*.yaml" }}
{{ $.Files.Get $path | replace "\nmetadata:\n  annotations:\n" "\nmetadata:\n  annotations:\n    argocd.argoproj.io/ignore-healthcheck: \"true\"\n    helm.sh/resource-policy: keep\n" }}
{{- end }}
{{- end }}
