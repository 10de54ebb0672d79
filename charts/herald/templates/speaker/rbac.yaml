{{- include "herald.applyDefaults" . }}
{{- if and .Values.rbac.create (include "herald.speakers" .) }}
{{- $name := printf "%s-speaker" (include "herald.fullname" .) }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" (include "herald.speakerServiceAccount" .) "namespace" .Release.Namespace) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
rules:
  - apiGroups: [""]
    resources: [services, nodes, namespaces]
    verbs: [list, watch]
  {{- if .Values.speaker.netAdmin }}
  - apiGroups: [""]
    # Egress is for the Pods that a Service selects. Its endpoints do not prove that: whoever may write them can name any Pod.
    resources: [pods]
    verbs: [list, watch]
  {{- end }}
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [apiextensions.k8s.io]
    # To tell an object that was deleted from one that is gone because its definition is being deleted.
    resources: [customresourcedefinitions]
    resourceNames:
      - l2advertisements.metallb.io
      - bgpadvertisements.metallb.io
      - bgppeers.metallb.io
      - bfdprofiles.metallb.io
      - communities.metallb.io
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  {{- toYaml $subjects | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    # The speaker's own status objects. The controller derives the conditions of Services from them.
    resources: [servicel2statuses, servicebgpstatuses, configurationstates]
    verbs: [list, watch, create, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions]
    verbs: [list, watch, create, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions/status]
    verbs: [patch]
  - apiGroups: [metallb.io]
    # The first two have a status subresource only in the definitions of MetalLB.
    resources: [servicel2statuses/status, servicebgpstatuses/status, configurationstates/status]
    verbs: [patch]
  - apiGroups: [""]
    # Speakers find each other by listing their Pods; a speaker's own Pod, or its DaemonSet, owns what it reports.
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    # To tell a rollout from an uninstall, after which routers must not keep the routes.
    resources: [daemonsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  {{- toYaml $subjects | nindent 2 }}
---
# Lets speakers read the passwords of BGP peers. It has no rules here: the controller writes the names of the Secrets that
# BGPPeers name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-passwords
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-passwords
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-passwords
subjects:
  {{- toYaml $subjects | nindent 2 }}
{{- end }}
