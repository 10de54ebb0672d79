{{- include "herald.applyDefaults" . }}
{{- if and .Values.rbac.create .Values.rbac.aggregate }}
{{- $name := include "herald.fullname" . }}
{{- /* Who may edit a namespace may reserve addresses for its Services; quotas of a pool limit how many. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-ipreservations-view
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [heraldlb.io]
    resources: [ipreservations]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-ipreservations-edit
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [heraldlb.io]
    resources: [ipreservations]
    verbs: [create, update, patch, delete, deletecollection]
{{- end }}
