{{- include "herald.applyDefaults" . }}
{{- $m := .Values.prometheus.serviceMonitor | default dict }}
{{- if $m.enabled }}
{{- range $component := list "controller" "speaker" }}
{{- $own := get $m $component }}
---
# Headless: Prometheus finds the Pods through it.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "herald.fullname" $ }}-{{ $component }}-monitor
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
spec:
  clusterIP: None
  # A Pod that is not ready has metrics, too.
  publishNotReadyAddresses: true
  selector:
    {{- include "herald.selectorLabels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  ports:
    - name: monitoring
      port: {{ $.Values.prometheus.metricsPort }}
      targetPort: monitoring
      protocol: TCP
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "herald.fullname" $ }}-{{ $component }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labelsWith" (list $ $own.additionalLabels) | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  {{- with $own.annotations }}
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
  endpoints:
    - {{- include "herald.metricsEndpoint" (dict "root" $ "monitor" $m "tls" $own.tlsConfig) | nindent 6 }}
{{- end }}
{{- end }}
