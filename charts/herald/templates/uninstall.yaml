{{- /*
After helm uninstall, nobody corrects the conditions that say which node announces a Service. So a Job removes them. It runs when the
release is gone: its controllers would write them again. It also deletes the Lease of the leader, which may no longer do so: a new
release would wait until the Lease expires.
*/}}
{{- if .Values.rbac.create }}
{{- $name := printf "%s-uninstall" (include "herald.fullname" .) }}
{{- $c := .Values.controller }}
{{- $account := ternary $name (include "herald.controllerServiceAccount" .) $c.serviceAccount.create }}
{{- if $c.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  {{- include "herald.uninstallHook" . | nindent 2 }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  {{- include "herald.uninstallHook" . | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  {{- include "herald.uninstallHook" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $account }}
    namespace: {{ .Release.Namespace }}
{{- if (.Values.networkpolicies).enabled }}
---
# The policies of the release are gone when the Job runs, but the namespace may have a default-deny policy of its own.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  {{- include "herald.uninstallHook" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "herald.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: uninstall
  policyTypes: [Ingress, Egress]
  egress:
    - ports:
        - port: {{ .Values.networkpolicies.apiPort }}
          protocol: TCP
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  {{- include "herald.uninstallHook" . | nindent 2 }}
spec:
  # If the Job cannot run, helm says so after this time. Everything else is gone then.
  activeDeadlineSeconds: 120
  template:
    metadata:
      labels:
        {{- include "herald.podLabels" (dict "root" . "name" "uninstall") | nindent 8 }}
    spec:
      restartPolicy: OnFailure
      serviceAccountName: {{ $account }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "herald.controllerSecurityContext" . | nindent 8 }}
      {{- with $c.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $c.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: uninstall
          {{- include "herald.image" (dict "root" . "name" "controller") | nindent 10 }}
          args:
            - uninstall
            - --namespace={{ .Release.Namespace }}
            {{- with .Values.loadBalancerClass }}
            - --lb-class={{ . }}
            {{- end }}
          {{- with $c.resources }}
          resources:
            {{- include "herald.resources" . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
{{- end }}
