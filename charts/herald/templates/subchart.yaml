{{- include "herald.applyDefaults" . }}
{{- /* Helm does not render a subchart whose condition is false, so the parent chart lacks the condition. */}}
{{- if eq (toString .Values.enabled) "false" }}
{{- fail (printf "enabled=false only works in a subchart: add \"condition: %s.enabled\" to the dependency in the parent's Chart.yaml" .Chart.Name) }}
{{- end }}
