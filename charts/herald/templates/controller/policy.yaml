{{- include "herald.applyDefaults" . }}
{{- if include "herald.policies" . }}
{{- /* RBAC gives the right to write a whole object, or to create any. This policy lists what the controller does with each right. */}}
{{- $name := printf "%s-controller" (include "herald.fullname" .) }}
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
      - apiGroups: ["", coordination.k8s.io, rbac.authorization.k8s.io, metallb.io]
        apiVersions: ["*"]
        scope: "*"
        operations: [CREATE, UPDATE]
        resources: [services/status, secrets, configmaps, events, leases, roles, configurationstates, configurationstates/status,
          ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
  matchConditions:
    - name: controller
      expression: >-
        {{ include "herald.isAccount" (list . (include "herald.controllerServiceAccount" .)) }}
  variables:
    - name: resource
      expression: request.resource.resource
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: annotations
      expression: "[variables.old, variables.new].map(o, o == null ? {} : o.metadata.?annotations.orValue({}))"
  validations:
    {{- range list "ownerReferences" "finalizers" }}
    - message: Herald may not change metadata.{{ . }}
      expression: "variables.new.metadata.?{{ . }}.orValue([]) == (oldObject == null ? [] : variables.old.metadata.?{{ . }}.orValue([]))"
    {{- end }}
    - message: Herald may not change the labels of a Service
      expression: variables.resource != 'services' || variables.new.metadata.?labels == variables.old.metadata.?labels
    - message: Herald may change only its own annotations on a Service
      # Very many annotations make the loop too costly. That must not keep the controller from taking an address away.
      expression: >-
        variables.resource != 'services' || variables.annotations[0] == variables.annotations[1] || variables.annotations.all(side, side.all(key,
          key in ['metallb.io/ip-allocated-from-pool', 'metallb.universe.tf/ip-allocated-from-pool', 'heraldlb.io/assigned-at'] ||
          variables.annotations[0][?key] == variables.annotations[1][?key]))
    - message: Herald may change only its own conditions on a Service
      expression: >-
        variables.resource != 'services' ||
        variables.new.?status.?conditions.orValue([]).filter(c, !c.type.matches('^([a-z0-9.-]+[.])?heraldlb[.]io/')) ==
        variables.old.?status.?conditions.orValue([]).filter(c, !c.type.matches('^([a-z0-9.-]+[.])?heraldlb[.]io/'))
    - message: Herald may assign IPs only to LoadBalancer Services of its class
      expression: >-
        variables.resource != 'services' || variables.new.?status.?loadBalancer.?ingress == variables.old.?status.?loadBalancer.?ingress ||
        variables.old.spec.type == 'LoadBalancer' && variables.old.spec.?loadBalancerClass.orValue('') == {{ .Values.loadBalancerClass | default "" | toJson }}
    - message: Herald may create only the Secret with the memberlist key
      expression: >-
        variables.resource != 'secrets' ||
        object.metadata.name == '{{ include "herald.memberlistSecret" . }}' && variables.new.type == 'Opaque' && variables.annotations[1].size() == 0
    {{- range $resource, $only := dict "configmaps" "herald-allocations" "leases" "herald-controller" "configurationstates" "controller" }}
    - message: Herald's controller may write only {{ $only }} in {{ $resource }}
      expression: variables.resource != '{{ $resource }}' || object.metadata.name == '{{ $only }}'
    {{- end }}
    - message: Herald's controller may not write the status of a node
      expression: variables.resource != 'configurationstates' || !('metallb.io/node-name' in variables.new.metadata.?labels.orValue({}))
    - message: Herald may only grant the speakers read access to named Secrets
      expression: >-
        variables.resource != 'roles' || variables.new.?rules.orValue(null) == null || variables.new.rules.all(r,
          r.resources == ['secrets'] && r.verbs == ['list', 'watch'] && r.?resourceNames.orValue([]).size() > 0)
    - message: Herald may write only its own events
      expression: >-
        variables.resource != 'events' || [variables.old, variables.new].all(e, e == null ||
          e.?source.?component.orValue('') in ['metallb-controller', 'metallb-speaker'] ||
          e.involvedObject.?kind.orValue('') == 'Lease' && e.involvedObject.?name.orValue('') == 'herald-controller')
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
