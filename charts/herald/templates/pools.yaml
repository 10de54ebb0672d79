{{- /*
Helm cannot create an object together with its CustomResourceDefinition. So at first the objects are hooks, which come last. They
carry the marks of the release, so the next upgrade adopts them. Like all pools, they outlive "helm uninstall".
*/}}
{{- $pools := dict }}
{{- with .Values.addresses }}{{ $_ := set $pools "default" (dict "addresses" (kindIs "string" . | ternary (list .) .)) }}{{ end }}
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
