{{- include "herald.applyDefaults" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "herald.fullname" . }}-excludel2
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
data:
  # Without this file a speaker uses the default patterns, so "none" is an empty list here and not an absent file.
  excludel2.yaml: |-
    announcedInterfacesToExclude:
      {{- include "herald.excludedInterfaces" . | nindent 6 }}
