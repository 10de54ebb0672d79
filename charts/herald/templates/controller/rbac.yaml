{{- include "herald.applyDefaults" . }}
{{- if .Values.rbac.create }}
{{- $name := printf "%s-controller" (include "herald.fullname" .) }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" (include "herald.controllerServiceAccount" .) "namespace" .Release.Namespace) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    # To explain why a Service is not announced, and to keep the API server's IP out of the pools.
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""]
    # Addresses, conditions and Herald's own annotation, in one request.
    resources: [services/status]
    verbs: [patch]
  {{- if include "herald.deadNodes" . }}
  - apiGroups: [""]
    # The condition Ready of Pods on dead nodes; deadnodes.yaml permits no other change.
    resources: [pods/status]
    verbs: [patch]
  {{- end }}
  - apiGroups: [""]
    # Pools may be pinned to namespaces by label; statuses name nodes.
    resources: [namespaces, nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    # A namespace that may have no load balancers reserves no addresses.
    resources: [resourcequotas]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    # Users have them in their own namespaces.
    resources: [ipreservations]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    resources: [ipreservations/status]
    verbs: [patch]
  - apiGroups: [""]
    # About Services, which live in any namespace.
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [apiextensions.k8s.io]
    # To tell an object that was deleted from one that is gone because its definition is being deleted.
    resources: [customresourcedefinitions]
    resourceNames:
      - ipaddresspools.metallb.io
      - l2advertisements.metallb.io
      - bgpadvertisements.metallb.io
      - bgppeers.metallb.io
      - bfdprofiles.metallb.io
      - communities.metallb.io
      - ipreservations.heraldlb.io
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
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
    app.kubernetes.io/component: controller
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
    verbs: [list, watch]
  {{- if include "herald.valuesHash" . }}
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [herald-chart-values]
    verbs: [get]
  {{- end }}
  {{- range $value, $names := include "herald.objectNames" . | fromJson }}
  {{- if $names }}
  - apiGroups: [metallb.io]
    # With server-side apply, "create" too is limited to these names.
    resources: [{{ lower $value }}]
    resourceNames:
      {{- range $names }}
      - {{ quote . }}
      {{- end }}
    verbs: [create, patch]
  {{- end }}
  - apiGroups: [metallb.io]
    # prune.yaml limits this to objects that were created from the values.
    resources: [{{ lower $value }}]
    verbs: [delete]
  {{- end }}
  - apiGroups: [metallb.io]
    resources:
      - ipaddresspools/status
      - l2advertisements/status
      - bgpadvertisements/status
      - bgppeers/status
      - bfdprofiles/status
      - communities/status
      - configurationstates/status
    verbs: [patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [get, list, watch, create]
  - apiGroups: [metallb.io]
    # What the speakers report, and what dead nodes have left.
    resources: [servicel2statuses]
    verbs: [list, watch, delete]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses]
    verbs: [list, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions]
    verbs: [list, watch, delete]
  - apiGroups: [coordination.k8s.io]
    # Leader election. "create" cannot be limited to a name, here and below.
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [get, update]
  {{- if include "herald.speakers" . }}
  - apiGroups: [""]
    # "create", "get": the key for messages between speakers. "list", "watch": the passwords of BGP peers. The controller never
    # reads the passwords, but it can grant speakers only the verbs that it has itself.
    resources: [secrets]
    verbs: [create, get, list, watch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    resourceNames: [{{ include "herald.fullname" . }}-speaker-passwords]
    verbs: [get, patch]
  {{- end }}
  - apiGroups: [""]
    # The allocation journal, so that two leaders never allocate the same IP twice; and the IPs of Services that
    # were deleted a moment ago.
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [herald-allocations]
    # delete: to replace it if somebody makes it immutable.
    verbs: [get, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  {{- toYaml $subjects | nindent 2 }}
{{- end }}
