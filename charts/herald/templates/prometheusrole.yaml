{{- include "herald.applyDefaults" . }}
{{- $p := .Values.prometheus }}
{{- if and .Values.rbac.create $p.rbacPrometheus $p.serviceAccount (or $p.podMonitor.enabled ($p.serviceMonitor).enabled) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "herald.fullname" . }}-prometheus
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods, services, endpoints]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "herald.fullname" . }}-prometheus
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "herald.fullname" . }}-prometheus
subjects:
  - kind: ServiceAccount
    name: {{ $p.serviceAccount }}
    namespace: {{ $p.namespace | default .Release.Namespace }}
{{- end }}
