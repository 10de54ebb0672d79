{{- include "herald.applyDefaults" . }}
{{- $m := .Values.prometheus.podMonitor }}
{{- if $m.enabled }}
{{- range $component := list "controller" "speaker" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "herald.fullname" $ }}-{{ $component }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labelsWith" (list $ $m.additionalLabels) | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  {{- with $m.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $m.jobLabel }}
  jobLabel: {{ . }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "herald.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  podMetricsEndpoints:
    - {{- include "herald.metricsEndpoint" (dict "root" $ "monitor" $m "tls" $m.tlsConfig) | nindent 6 }}
{{- end }}
{{- end }}
{{- if and .Values.prometheus.secure (or $m.enabled (.Values.prometheus.serviceMonitor).enabled) }}
{{- /* A monitor cannot use the token of Prometheus itself. This one is good for /metrics only: see metricsroles.yaml. */}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "herald.fullname" . }}-metrics-reader
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "herald.fullname" . }}-metrics-reader
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ include "herald.fullname" . }}-metrics-reader
type: kubernetes.io/service-account-token
{{- end }}
