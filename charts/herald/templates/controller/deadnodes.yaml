{{- include "herald.applyDefaults" . }}
{{- if include "herald.deadNodes" . }}
{{- /* RBAC cannot limit a right to one condition. With the address of a Pod, the controller's token could redirect traffic. */}}
{{- $name := printf "%s-pod-readiness" (include "herald.fullname" .) }}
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
      - apiGroups: [""]
        apiVersions: [v1]
        scope: "*"
        operations: [UPDATE]
        resources: [pods/status]
  matchConditions:
    - name: controller
      expression: >-
        {{ include "herald.isAccount" (list . (include "herald.controllerServiceAccount" .)) }}
  validations:
    - message: Herald may change only the Ready condition of a Pod
      expression: >-
        object.status.?conditions.orValue([]).filter(c, c.type != 'Ready') ==
        oldObject.status.?conditions.orValue([]).filter(c, c.type != 'Ready')
    - message: Herald may change only the conditions in the status of a Pod
      expression: >-
        [dyn(object.status), dyn(oldObject.status)].all(side, side.all(key,
        key == 'conditions' || dyn(object.status)[?key] == dyn(oldObject.status)[?key]))
    {{- range list "metadata.?labels" "metadata.?annotations" "metadata.?finalizers" }}
    - message: Herald may not change {{ . | replace "?" "" }} of a Pod
      expression: object.{{ . }} == oldObject.{{ . }}
    {{- end }}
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
