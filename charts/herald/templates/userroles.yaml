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
{{- if .Values.rbac.create }}
---
{{- /*
All that heraldctl's read-only commands need. It is neither bound nor aggregated, because it shows the Pods and Services
of all namespaces, and any password that is written in a BGPPeer.
*/}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "herald.fullname" . }}-heraldctl-view
  labels:
    {{- include "herald.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [namespaces, nodes, pods, resourcequotas, services]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [herald-allocations, kube-proxy]
    verbs: [get]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      {{- range $path, $_ := .Files.Glob "files/crds/*_*.yaml" }}
      - {{ regexReplaceAll `(.+)_(.+)\.yaml` (base $path) "${2}.${1}" }}
      {{- end }}
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions, ipreservations]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources:
      - bfdprofiles
      - bgpadvertisements
      - bgppeers
      - communities
      - configurationstates
      - ipaddresspools
      - l2advertisements
      - servicel2statuses
    verbs: [list, watch]
{{- end }}
