{{- include "herald.applyDefaults" . }}
{{- if include "herald.policies" . }}
{{- /* All speakers have the same ServiceAccount. But the token of a Pod names its node, so a speaker can report only on that node. */}}
{{- $name := printf "%s-speaker" (include "herald.fullname" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      - apiGroups: [metallb.io, heraldlb.io]
        apiVersions: ["*"]
        scope: "*"
        operations: [CREATE, UPDATE, DELETE]
        resources:
          {{- range list "servicel2statuses" "servicebgpstatuses" "configurationstates" "bgpsessions" }}
          - {{ . }}
          - {{ . }}/status
          {{- end }}
  matchConditions:
    - name: speaker
      expression: >-
        {{ include "herald.isAccount" (list . (include "herald.speakerServiceAccount" .)) }}
  variables:
    - name: node
      expression: request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([''])[0]
    - name: reports
      expression: "[dyn(oldObject), dyn(object)].filter(o, o != null)"
  validations:
    - message: A speaker must use a Pod-bound token, which identifies its node
      expression: variables.node != ''
    - messageExpression: "'The speaker on node ' + variables.node + ' may write only the status objects of that node'"
      expression: >-
        variables.reports.all(o, request.resource.resource == 'configurationstates' ?
          o.metadata.name == 'speaker-' + variables.node && o.metadata.?labels[?'metallb.io/node-name'].orValue(variables.node) == variables.node :
          o.metadata.?labels[?'metallb.io/node'].orValue('') == variables.node && o.?status.?node.orValue('') in ['', variables.node])
    - message: The name of a BGPSession must start with the node name
      expression: >-
        request.resource.resource != 'bgpsessions' || variables.node.size() > 200 ||
        variables.reports.all(o, o.metadata.name.startsWith(variables.node + '.'))
    - message: A status object may not have finalizers
      expression: request.operation != 'CREATE' || dyn(object).metadata.?finalizers.orValue([]).size() == 0
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
