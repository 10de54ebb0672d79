{{- include "herald.applyDefaults" . }}
{{- if and .Values.warnings (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
{{- /* Herald does not read the configuration of other namespaces, so no status can say that it has no effect. */}}
{{- $name := printf "%s-other-namespaces" (include "herald.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        scope: "*"
        {{- /* Existing objects stay editable: another installation may use them, or need to remove a finalizer. */}}
        operations: [CREATE]
        resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
  validations:
    - expression: >-
        object.metadata.namespace in {{ prepend .Values.otherInstallations .Release.Namespace | toJson }}
      messageExpression: >-
        'Herald ignores this ' + object.kind + ' because it is in namespace ' + object.metadata.namespace +
        '; create it in namespace {{ .Release.Namespace }}. If it belongs to another Herald or MetalLB installation, add ' +
        object.metadata.namespace + ' to the otherInstallations value of Helm release {{ .Release.Name }}'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [{{ ternary "Deny" "Warn" (eq (toString .Values.warnings) "refuse") }}]
{{- end }}
