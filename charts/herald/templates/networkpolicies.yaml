{{- include "herald.applyDefaults" . }}
{{- with .Values.networkpolicies }}
{{- if .enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "herald.fullname" $ }}-controller
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  podSelector:
    matchLabels:
      {{- include "herald.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: controller
  policyTypes: [Ingress, Egress]
  # The probes of the kubelet come from the node of the Pod, which may always reach it.
  ingress:
    - ports:
        - port: monitoring
          protocol: TCP
  egress:
    - ports:
        - port: {{ .apiPort }}
          protocol: TCP
        {{- if include "herald.deadNodes" $ }}
        # The controller connects to the port of the kubelet to confirm that a node is dead.
        - port: 10250
          protocol: TCP
        {{- end }}
{{- if .defaultDeny }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "herald.fullname" $ }}-default-deny
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
{{- end }}
{{- end }}
{{- end }}
