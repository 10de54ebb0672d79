{{- /*
Helm cannot create an object together with its CustomResourceDefinition. So at first the objects are hooks, which come last. They
carry the marks of the release, so the next upgrade adopts them. Like all pools, they outlive "helm uninstall".
*/}}
{{- $pools := dict }}
{{- with .Values.addresses }}
{{- $ranges := kindIs "string" . | ternary (list .) . }}
{{- range $ranges }}
{{- /* The API server validates more, but only after everything else is installed. */}}
{{- if not (regexMatch `^(IP/\d+|IP-IP)$` (regexReplaceAll `[[:xdigit:]]*:[[:xdigit:]:.]*|(\d+\.){3}\d+` (nospace .) "IP")) }}
{{- fail (printf "addresses has %q: want a range such as 192.168.2.130-192.168.2.140, or a CIDR such as 192.168.2.128/28" .) }}
{{- end }}
{{- end }}
{{- $_ := set $pools "default" (dict "addresses" $ranges) }}
{{- end }}
{{- if .Values.dhcp }}{{ $_ := set $pools "dhcp" (dict "dhcp" dict) }}{{ end }}
{{- $first := and .Values.crds.enabled (not (.Capabilities.APIVersions.Has "metallb.io/v1beta1/IPAddressPool")) }}
{{- range $name, $pool := $pools }}
{{- range $kind, $spec := dict "IPAddressPool" $pool "L2Advertisement" (dict "ipAddressPools" (list $name)) }}
---
apiVersion: metallb.io/v1beta1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    meta.helm.sh/release-name: {{ $.Release.Name }}
    meta.helm.sh/release-namespace: {{ $.Release.Namespace }}
    {{- if $first }}
    helm.sh/hook: post-install,post-upgrade
    {{- end }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
