---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: l2advertisements.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: L2Advertisement
    listKind: L2AdvertisementList
    plural: l2advertisements
    singular: l2advertisement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: IPAddressPools
      type: string
    - jsonPath: .spec.ipAddressPoolSelectors
      name: IPAddressPool Selectors
      type: string
    - jsonPath: .spec.interfaces
      name: Interfaces
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].reason
      name: Reason
      type: string
    - jsonPath: .spec.nodeSelectors
      name: Node Selectors
      priority: 10
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      priority: 10
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          L2Advertisement announces the LoadBalancer IPs from selected pools on the local network. For each IP, one elected
          node answers ARP (IPv4) or NDP (IPv6) requests.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: spec defines which IPs are announced, from which nodes, and
              on which interfaces.
            properties:
              gateway:
                description: |-
                  gateway is the IPv4 address of the router through which replies from the announced IPs are sent, instead of the
                  node's default route. It requires the speaker.netAdmin chart value. By default, replies follow the node's routing
                  table.
                format: ipv4
                type: string
              gatewayV6:
                description: |-
                  gatewayV6 is the IPv6 address of the router through which replies from the announced IPs are sent, instead of the
                  node's default route. It may be link-local, and requires the speaker.netAdmin chart value. By default, replies
                  follow the node's routing table.
                format: ipv6
                type: string
              interfaces:
                description: |-
                  interfaces lists the names of the network interfaces on which the IPs are announced. A node is eligible only if
                  at least one of them is up. If empty, a node uses its interfaces in the IP's subnet or, if it has none there, all
                  usable interfaces.
                items:
                  maxLength: 253
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              ipAddressPoolSelectors:
                description: |-
                  ipAddressPoolSelectors selects IPAddressPools by label, in addition to those listed in ipAddressPools. A pool
                  must match at least one selector.
                items:
                  description: |-
                    LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label requirements.
                        An object must meet all of them.
                      items:
                        description: LabelSelectorRequirement is a condition on one
                          label.
                        properties:
                          key:
                            description: key is the label key that the requirement
                              applies to.
                            maxLength: 317
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                            type: string
                          operator:
                            description: |-
                              operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                              check whether it is present.
                            enum:
                            - In
                            - NotIn
                            - Exists
                            - DoesNotExist
                            type: string
                          values:
                            description: |-
                              values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                              DoesNotExist.
                            items:
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                            maxItems: 1024
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .values
                          messageExpression: '''values is empty, but operator '' +
                            self.operator + '' of key '' + self.key + '' requires
                            values: list at least one, or use Exists or DoesNotExist'''
                          rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                            && size(self.values) > 0)'
                        - fieldPath: .values
                          messageExpression: '''values is set, but operator '' + self.operator
                            + '' of key '' + self.key + '' takes none: remove values,
                            or use In or NotIn'''
                          rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                            || !has(self.values) || size(self.values) == 0'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: matchLabels is a map of label keys to values. An
                        object must have all of these labels.
                      maxProperties: 64
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              ipAddressPools:
                description: |-
                  ipAddressPools lists the names of the IPAddressPools that this advertisement applies to. If both ipAddressPools
                  and ipAddressPoolSelectors are empty, it applies to all pools.
                items:
                  maxLength: 253
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              nodeSelectors:
                description: |-
                  nodeSelectors selects the nodes that may announce the IPs. A node must match at least one selector. If empty, all
                  nodes are selected.
                items:
                  description: |-
                    LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label requirements.
                        An object must meet all of them.
                      items:
                        description: LabelSelectorRequirement is a condition on one
                          label.
                        properties:
                          key:
                            description: key is the label key that the requirement
                              applies to.
                            maxLength: 317
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                            type: string
                          operator:
                            description: |-
                              operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                              check whether it is present.
                            enum:
                            - In
                            - NotIn
                            - Exists
                            - DoesNotExist
                            type: string
                          values:
                            description: |-
                              values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                              DoesNotExist.
                            items:
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                            maxItems: 1024
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .values
                          messageExpression: '''values is empty, but operator '' +
                            self.operator + '' of key '' + self.key + '' requires
                            values: list at least one, or use Exists or DoesNotExist'''
                          rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                            && size(self.values) > 0)'
                        - fieldPath: .values
                          messageExpression: '''values is set, but operator '' + self.operator
                            + '' of key '' + self.key + '' takes none: remove values,
                            or use In or NotIn'''
                          rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                            || !has(self.values) || size(self.values) == 0'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: matchLabels is a map of label keys to values. An
                        object must have all of these labels.
                      maxProperties: 64
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              preferredNodeSelectors:
                description: |-
                  preferredNodeSelectors ranks the eligible nodes. Each node scores the sum of the weights of the entries that it
                  matches, and the nodes with the highest score are preferred. The others remain available for failover.
                items:
                  description: PreferredNodeSelector gives a weight to the nodes that
                    it selects.
                  properties:
                    preference:
                      description: preference is the label selector that a node must
                        match to receive the weight.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label requirements.
                            An object must meet all of them.
                          items:
                            description: LabelSelectorRequirement is a condition on
                              one label.
                            properties:
                              key:
                                description: key is the label key that the requirement
                                  applies to.
                                maxLength: 317
                                pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                                type: string
                              operator:
                                description: |-
                                  operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                                  check whether it is present.
                                enum:
                                - In
                                - NotIn
                                - Exists
                                - DoesNotExist
                                type: string
                              values:
                                description: |-
                                  values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                                  DoesNotExist.
                                items:
                                  maxLength: 63
                                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                                  type: string
                                maxItems: 1024
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                            x-kubernetes-validations:
                            - fieldPath: .values
                              messageExpression: '''values is empty, but operator
                                '' + self.operator + '' of key '' + self.key + ''
                                requires values: list at least one, or use Exists
                                or DoesNotExist'''
                              rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                                && size(self.values) > 0)'
                            - fieldPath: .values
                              messageExpression: '''values is set, but operator ''
                                + self.operator + '' of key '' + self.key + '' takes
                                none: remove values, or use In or NotIn'''
                              rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                                || !has(self.values) || size(self.values) == 0'
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of label keys to values.
                            An object must have all of these labels.
                          maxProperties: 64
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    weight:
                      description: weight is the amount added to the score of each
                        matching node, from 1 to 100.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                  required:
                  - preference
                  - weight
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              serviceSelectors:
                description: |-
                  serviceSelectors limits the advertisement to Services that match at least one selector. If empty, all Services
                  are selected.
                items:
                  description: |-
                    LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label requirements.
                        An object must meet all of them.
                      items:
                        description: LabelSelectorRequirement is a condition on one
                          label.
                        properties:
                          key:
                            description: key is the label key that the requirement
                              applies to.
                            maxLength: 317
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                            type: string
                          operator:
                            description: |-
                              operator is the test applied to the label. In and NotIn compare its value with values. Exists and DoesNotExist
                              check whether it is present.
                            enum:
                            - In
                            - NotIn
                            - Exists
                            - DoesNotExist
                            type: string
                          values:
                            description: |-
                              values lists the label values to compare with. It is required for In and NotIn, and must be empty for Exists and
                              DoesNotExist.
                            items:
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                            maxItems: 1024
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .values
                          messageExpression: '''values is empty, but operator '' +
                            self.operator + '' of key '' + self.key + '' requires
                            values: list at least one, or use Exists or DoesNotExist'''
                          rule: '!(self.operator in [''In'', ''NotIn'']) || (has(self.values)
                            && size(self.values) > 0)'
                        - fieldPath: .values
                          messageExpression: '''values is set, but operator '' + self.operator
                            + '' of key '' + self.key + '' takes none: remove values,
                            or use In or NotIn'''
                          rule: '!(self.operator in [''Exists'', ''DoesNotExist''])
                            || !has(self.values) || size(self.values) == 0'
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: matchLabels is a map of label keys to values. An
                        object must have all of these labels.
                      maxProperties: 64
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
            type: object
          status:
            description: status reports whether the advertisement is valid.
            properties:
              accepted:
                description: |-
                  accepted is the last valid version of the spec. If an edit makes the spec unusable, Herald keeps using this
                  version.
                properties:
                  aggregates:
                    description: |-
                      aggregates lists the prefixes within which this version aggregates routes. It is set only for a BGPAdvertisement
                      that uses aggregation.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  generation:
                    description: generation is the metadata.generation of this version.
                    format: int64
                    type: integer
                  spec:
                    description: |-
                      spec is the accepted spec, encoded as JSON. Community aliases are replaced by their values, and passwords are
                      omitted.
                    type: string
                type: object
              conditions:
                description: |-
                  conditions contains the Valid condition, which reports whether Herald can use the object and explains any problem
                  with it.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
