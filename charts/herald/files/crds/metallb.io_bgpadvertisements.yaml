---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: bgpadvertisements.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: BGPAdvertisement
    listKind: BGPAdvertisementList
    plural: bgpadvertisements
    singular: bgpadvertisement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: IPAddressPools
      type: string
    - jsonPath: .spec.ipAddressPoolSelectors
      name: IPAddressPool Selectors
      type: string
    - jsonPath: .spec.peers
      name: Peers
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
          BGPAdvertisement advertises the LoadBalancer IPs from selected pools to BGP peers, and sets the attributes of their
          routes.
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
            description: spec defines which IPs are advertised, from which nodes,
              to which peers, and with which attributes.
            properties:
              aggregationLength:
                default: 32
                description: |-
                  aggregationLength is the prefix length of the advertised IPv4 routes. For example, 24 advertises one route for
                  all IPs in the same /24. A route must not be wider than the smallest CIDR that contains the pool's range.
                  Defaults to 32, which advertises one route per IP.
                format: int32
                maximum: 32
                minimum: 1
                type: integer
              aggregationLengthV6:
                default: 128
                description: |-
                  aggregationLengthV6 is the prefix length of the advertised IPv6 routes. A route must not be wider than the
                  smallest CIDR that contains the pool's range. Defaults to 128, which advertises one route per IP.
                format: int32
                maximum: 128
                minimum: 1
                type: integer
              asPathPrepend:
                description: |-
                  asPathPrepend is the number of extra times that the local AS number is added to the AS path, which makes the
                  routes less preferred. It applies only to eBGP peers. If several advertisements apply to a route, the highest
                  value is used. Defaults to 0.
                format: int32
                maximum: 32
                minimum: 0
                type: integer
              communities:
                description: |-
                  communities lists the BGP communities to attach to the routes. Each is a standard community (64512:100), a large
                  community (large:64512:1:2), a well-known name (no-export), or an alias defined in a Community object.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: '''communities: "'' + self + ''" is not a valid
                      community: use n:n with numbers up to 65535, large:n:n:n with
                      numbers up to 4294967295, or the name of an alias'''
                    rule: '!self.matches(''^(large:)?[0-9:]+$'') || (self.matches(''^[0-9]{1,9}:[0-9]{1,9}$'')
                      && self.split('':'').all(n, int(n) <= 65535)) || (self.matches(''^large(:[0-9]{1,10}){3}$'')
                      && self.substring(6).split('':'').all(n, int(n) <= 4294967295))'
                maxItems: 250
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
              localPref:
                description: |-
                  localPref is the LOCAL_PREF attribute of the routes, which is sent only to iBGP peers. Routers prefer higher
                  values. If several advertisements apply to a route, the highest value is used. Defaults to 100.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              med:
                description: |-
                  med is the MULTI_EXIT_DISC attribute of the routes. Routers prefer lower values. If several advertisements apply
                  to a route, the highest value is used. Defaults to 0, which omits the attribute.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              nodeSelectors:
                description: |-
                  nodeSelectors selects the nodes that advertise the routes. A node must match at least one selector. If empty, all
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
              peers:
                description: peers lists the names of the BGPPeers that receive the
                  routes. If empty, all peers receive them.
                items:
                  maxLength: 253
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: '''peers: "'' + self + ''" is not a valid BGPPeer
                      name: use its metadata.name (lower case letters, digits, - and
                      .)'''
                    rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              serviceSelectors:
                description: |-
                  serviceSelectors limits the advertisement to Services that match at least one selector. If empty, all Services
                  are selected. It cannot be combined with route aggregation.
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
              weighted:
                description: |-
                  weighted controls how routers divide traffic among nodes. If set to "endpoints", each route carries a link
                  bandwidth community proportional to the number of ready endpoints on the node. It applies only to Services with
                  externalTrafficPolicy Local. By default, routes are not weighted.
                enum:
                - ""
                - endpoints
                type: string
            type: object
            x-kubernetes-validations:
            - fieldPath: .aggregationLength
              messageExpression: '''aggregationLength '' + ''0123456789''.substring(self.aggregationLength
                / 10 % 10, self.aggregationLength / 10 % 10 + (self.aggregationLength
                < 10 ? 0 : 1)) + ''0123456789''.substring(self.aggregationLength %
                10, self.aggregationLength % 10 + 1) + '' advertises addresses of
                Services that serviceSelectors does not select: use 32, or remove
                serviceSelectors'''
              rule: '!has(self.serviceSelectors) || size(self.serviceSelectors) ==
                0 || !has(self.aggregationLength) || self.aggregationLength == 32'
            - fieldPath: .aggregationLengthV6
              messageExpression: '''aggregationLengthV6 '' + ''0123456789''.substring(self.aggregationLengthV6
                / 100 % 10, self.aggregationLengthV6 / 100 % 10 + (self.aggregationLengthV6
                < 100 ? 0 : 1)) + ''0123456789''.substring(self.aggregationLengthV6
                / 10 % 10, self.aggregationLengthV6 / 10 % 10 + (self.aggregationLengthV6
                < 10 ? 0 : 1)) + ''0123456789''.substring(self.aggregationLengthV6
                % 10, self.aggregationLengthV6 % 10 + 1) + '' advertises addresses
                of Services that serviceSelectors does not select: use 128, or remove
                serviceSelectors'''
              rule: '!has(self.serviceSelectors) || size(self.serviceSelectors) ==
                0 || !has(self.aggregationLengthV6) || self.aggregationLengthV6 ==
                128'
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
