{{- /*
The CustomResourceDefinitions are files/crds; config/crd is a link to it. They are templates of the release, not files of the
directory crds/: Helm never upgrades those, and an old CRD drops new fields silently. "keep" leaves them, and so every pool
and advertisement of the cluster, in place when the release is uninstalled.
*/}}
{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "files/crds/*.io_*.yaml" }}
{{ $.Files.Get $path | replace "\nmetadata:\n  annotations:\n" "\nmetadata:\n  annotations:\n    helm.sh/resource-policy: keep\n" }}
{{- end }}
{{- end }}
