{{- include "herald.applyDefaults" . }}
{{- if and .Values.rbac.create .Values.prometheus.secure }}
{{- $name := include "herald.fullname" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-metrics-reader
  labels:
    {{- include "herald.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
{{- $monitored := or .Values.prometheus.podMonitor.enabled (.Values.prometheus.serviceMonitor).enabled }}
{{- if or .Values.prometheus.serviceAccount $monitored }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-metrics-reader
  labels:
    {{- include "herald.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}-metrics-reader
subjects:
  {{- with .Values.prometheus.serviceAccount }}
  - kind: ServiceAccount
    name: {{ . }}
    namespace: {{ $.Values.prometheus.namespace | default $.Release.Namespace }}
  {{- end }}
  {{- if $monitored }}
  - kind: ServiceAccount
    name: {{ $name }}-metrics-reader
    namespace: {{ .Release.Namespace }}
  {{- end }}
{{- end }}
{{- end }}
