{{- include "herald.applyDefaults" . }}
{{- $budget := .Values.controller.podDisruptionBudget | default dict }}
{{- if $budget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "herald.fullname" . }}-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  {{- if kindIs "invalid" $budget.minAvailable }}
  maxUnavailable: {{ dig "maxUnavailable" 1 $budget }}
  {{- else }}
  minAvailable: {{ $budget.minAvailable }}
  {{- end }}
  {{- with $budget.unhealthyPodEvictionPolicy }}
  unhealthyPodEvictionPolicy: {{ . }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "herald.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
{{- end }}
