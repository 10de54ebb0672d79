{{- include "herald.applyDefaults" . }}
{{- with .Values.prometheus.grafanaDashboard }}
{{- if .enabled }}
# Grafana's sidecar finds it by its labels, and loads it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "herald.fullname" $ }}-dashboard
  namespace: {{ .namespace | default $.Release.Namespace }}
  labels:
    {{- include "herald.labelsWith" (list $ .labels) | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  herald.json: |-
    {{- $.Files.Get "files/dashboard.json" | trim | nindent 4 }}
{{- end }}
{{- end }}
