{{- include "herald.applyDefaults" . }}
{{- $objects := include "herald.objectNames" . | fromJson }}
{{- if and $objects (include "herald.policies" .) }}
{{- /* RBAC cannot limit deletion to the objects that were removed from the values, because their names are gone. */}}
{{- $name := printf "%s-prune" (include "herald.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        scope: "*"
        operations: [DELETE]
        resources: {{ keys $objects | sortAlpha | toJson | lower }}
  matchConditions:
    - name: controller
      expression: >-
        {{ include "herald.isAccount" (list . (include "herald.controllerServiceAccount" .)) }}
  validations:
    - message: Herald may delete only objects that it created from the chart values
      expression: >-
        dyn(oldObject).metadata.?labels[?'app.kubernetes.io/managed-by'].orValue('') == 'herald-controller' &&
        'heraldlb.io/chart-value' in dyn(oldObject).metadata.labels
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
