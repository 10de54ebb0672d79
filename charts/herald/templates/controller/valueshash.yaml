{{- include "herald.applyDefaults" . }}
{{- with include "herald.valuesHash" . }}
{{- /* A controller Pod with a different --chart-values-hash is from another revision, and does not apply its values. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: herald-chart-values
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
    app.kubernetes.io/component: controller
data:
  hash: {{ quote . }}
{{- end }}
