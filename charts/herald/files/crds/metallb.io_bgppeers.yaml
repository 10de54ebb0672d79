---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: bgppeers.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.peerAddress
      name: Address
      type: string
    - jsonPath: .spec.peerASN
      name: ASN
      type: string
    - jsonPath: .spec.bfdProfile
      name: BFD Profile
      type: string
    - jsonPath: .spec.ebgpMultiHop
      name: Multi Hops
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      priority: 1
      type: string
    deprecated: true
    deprecationWarning: 'metallb.io/v1beta1 BGPPeer is deprecated, write it as metallb.io/v1beta2:
      the fields are the same'
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: BGPPeer is a router that nodes peer with. It is stored as v1beta2,
          which has the same fields.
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
            description: spec is the desired state.
            properties:
              bfdProfile:
                description: bfdProfile names a BFDProfile. Empty disables BFD.
                maxLength: 253
                type: string
              connectTime:
                description: 'connectTime is the connect retry interval: 1s to 65535s,
                  in whole seconds.'
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''connectTime "'' + self + ''" is invalid: use
                    whole seconds from 1s to 65535s, such as 10s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                    && duration(self).getMilliseconds() % 1000 == 0
              defaultGateways:
                description: defaultGateways peers with each default gateway. Sessions
                  outlive the default route.
                properties:
                  interfaces:
                    description: interfaces lists the uplinks. Empty means all. Required
                      for link-local gateways.
                    items:
                      maxLength: 15
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  within:
                    description: within lists allowed CIDRs of one family; fe80::/64
                      for link-local gateways.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - messageExpression: '''within: "'' + self + ''" is not a CIDR:
                          use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                        rule: isCIDR(self)
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: 'within has IPv4 and IPv6 subnets: use one family,
                        and dualStackAddressFamily or a second BGPPeer for the other
                        one'
                      rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                required:
                - within
                type: object
              disableMP:
                default: false
                description: disableMP has no effect any more.
                type: boolean
              dualStackAddressFamily:
                default: false
                description: dualStackAddressFamily advertises both IP families, not
                  only peerAddress's.
                type: boolean
              dynamicASN:
                description: dynamicASN accepts myASN (internal) or any other ASN
                  (external).
                enum:
                - internal
                - external
                type: string
              ebgpMultiHop:
                description: ebgpMultiHop allows an eBGP peer that is not directly
                  connected.
                type: boolean
              enableGracefulRestart:
                default: false
                description: enableGracefulRestart keeps routes during speaker restarts
                  (RFC 4724). Immutable.
                type: boolean
                x-kubernetes-validations:
                - messageExpression: '(oldSelf ? ''enableGracefulRestart cannot change
                    from true to false, since'' : ''enableGracefulRestart cannot change
                    from false to true, since'') + '' it is negotiated when the session
                    opens: delete and recreate the BGPPeer'''
                  rule: self == oldSelf
              fromNode:
                description: fromNode reads settings from node labels or annotations.
                properties:
                  myASN:
                    description: myASN is the local ASN.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                    required:
                    - key
                    - max
                    - min
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .max
                      message: 'max is less than min: swap them'
                      rule: self.min <= self.max
                  peerASN:
                    description: peerASN is the router's ASN.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                    required:
                    - key
                    - max
                    - min
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .max
                      message: 'max is less than min: swap them'
                      rule: self.min <= self.max
                  peerAddress:
                    description: peerAddress is the address of the router.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence. IPv6 requires an annotation.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists allowed CIDRs of one family.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: '''within: "'' + self + ''" is not
                              a CIDR: use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'within has IPv4 and IPv6 subnets: use one family,
                            and dualStackAddressFamily or a second BGPPeer for the
                            other one'
                          rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                    required:
                    - key
                    - within
                    type: object
                  sourceAddress:
                    description: sourceAddress is the local IP.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence. IPv6 requires an annotation.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists allowed CIDRs of one family.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: '''within: "'' + self + ''" is not
                              a CIDR: use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'within has IPv4 and IPv6 subnets: use one family,
                            and dualStackAddressFamily or a second BGPPeer for the
                            other one'
                          rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                    required:
                    - key
                    - within
                    type: object
                type: object
              holdTime:
                description: holdTime is 0s (disabled) or at least 3s, in whole seconds.
                  Defaults to 90s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''holdTime "'' + self + ''" is invalid: use
                    0s (never), or 3s to 65535s, such as 90s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && (duration(self) == duration('0s') || (duration(self) >= duration('3s')
                    && duration(self) < duration('65536s')))
              interface:
                description: interface is the node's interface for unnumbered BGP.
                maxLength: 64
                type: string
              keepaliveTime:
                description: keepaliveTime is at most holdTime. Defaults to a third
                  of it.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''keepaliveTime "'' + self + ''" is not a duration:
                    use a value such as 30s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
              localASN:
                description: localASN replaces myASN, including in the AS path.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              myASN:
                description: myASN is the local ASN. Required unless fromNode.myASN
                  is set.
                format: int64
                maximum: 4294967295
                minimum: 1
                type: integer
              nodeSelectors:
                description: nodeSelectors selects nodes matching any selector. Empty
                  means all.
                items:
                  description: |-
                    LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: matchExpressions holds requirements on single labels.
                      items:
                        description: LabelSelectorRequirement is a condition on one
                          label.
                        properties:
                          key:
                            description: key is the label key.
                            maxLength: 317
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                            type: string
                          operator:
                            description: |-
                              operator is In or NotIn (the label's value is, or is not, one of
                              values), Exists or DoesNotExist (no values).
                            enum:
                            - In
                            - NotIn
                            - Exists
                            - DoesNotExist
                            type: string
                          values:
                            description: values are the values In and NotIn compare
                              with.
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
                      description: matchLabels holds the labels and values an object
                        must have.
                      maxProperties: 64
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              password:
                description: password is the TCP MD5 password. Incompatible with passwordSecret.
                maxLength: 1024
                type: string
              passwordSecret:
                description: passwordSecret names a kubernetes.io/basic-auth Secret
                  with a "password" key.
                properties:
                  name:
                    description: name is the name of the Secret.
                    maxLength: 253
                    type: string
                  namespace:
                    description: namespace must be Herald's namespace.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: 'peerASN is the router''s ASN. Alternatives: dynamicASN,
                  fromNode.peerASN.'
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              peerAddress:
                description: 'peerAddress is the router''s IP. Alternatives: interface,
                  defaultGateways, fromNode.peerAddress.'
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''peerAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1, without
                    a prefix length; for a link-local address use interface'''
                  rule: size(self) == 0 || isIP(self)
              peerPort:
                default: 179
                description: peerPort is the router's TCP port.
                format: int32
                maximum: 16384
                minimum: 1
                type: integer
              routerID:
                description: routerID is an IPv4 address. Defaults to the node's first,
                  or a hash of its name.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''routerID "'' + self + ''" is not an IPv4 address:
                    use a value such as 192.0.2.1, or remove routerID'''
                  rule: size(self) == 0 || (isIP(self) && ip(self).family() == 4)
              sourceAddress:
                description: sourceAddress is the local IP.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''sourceAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1'''
                  rule: size(self) == 0 || isIP(self)
              vrf:
                description: vrf is the VRF device.
                maxLength: 64
                type: string
            type: object
            x-kubernetes-validations:
            - fieldPath: .myASN
              message: set myASN to the local ASN, or set fromNode.myASN
              reason: FieldValueRequired
              rule: has(self.myASN) || (has(self.fromNode) && has(self.fromNode.myASN))
            - fieldPath: .fromNode.myASN
              message: 'fromNode.myASN cannot be combined with myASN and localASN:
                remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.myASN)) || !(has(self.myASN)
                || (has(self.localASN) && self.localASN != 0))'
            - fieldPath: .fromNode.peerASN
              message: 'fromNode.peerASN cannot be combined with peerASN and dynamicASN:
                remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.peerASN)) || !((has(self.peerASN)
                && self.peerASN != 0) || has(self.dynamicASN))'
            - fieldPath: .fromNode.sourceAddress
              message: 'fromNode.sourceAddress cannot be combined with sourceAddress:
                remove one of them'
              rule: '!(has(self.fromNode) && has(self.fromNode.sourceAddress)) ||
                !(has(self.sourceAddress) && size(self.sourceAddress) > 0)'
            - fieldPath: .fromNode.peerAddress
              message: 'fromNode.peerAddress cannot be combined with peerAddress,
                interface and defaultGateways: remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.peerAddress)) || !((has(self.peerAddress)
                && size(self.peerAddress) > 0) || (has(self.interface) && size(self.interface)
                > 0) || has(self.defaultGateways))'
            - fieldPath: .defaultGateways
              message: 'defaultGateways cannot be combined with peerAddress, interface
                and vrf: remove them'
              rule: '!has(self.defaultGateways) || !((has(self.peerAddress) && size(self.peerAddress)
                > 0) || (has(self.interface) && size(self.interface) > 0) || (has(self.vrf)
                && size(self.vrf) > 0))'
            - message: 'neither peerASN nor dynamicASN is set: set peerASN to the
                router''s ASN, or dynamicASN to internal or external'
              rule: (has(self.peerASN) && self.peerASN != 0) || has(self.dynamicASN)
                || (has(self.fromNode) && has(self.fromNode.peerASN))
            - fieldPath: .dynamicASN
              messageExpression: '''dynamicASN '' + self.dynamicASN + '' and peerASN
                are mutually exclusive: remove one of them'''
              rule: '!(has(self.peerASN) && self.peerASN != 0) || !has(self.dynamicASN)'
            - message: 'neither peerAddress nor interface is set: set peerAddress
                to the router''s IP, or use interface, defaultGateways or fromNode.peerAddress'
              rule: (has(self.peerAddress) && size(self.peerAddress) > 0) || (has(self.interface)
                && size(self.interface) > 0) || has(self.defaultGateways) || (has(self.fromNode)
                && has(self.fromNode.peerAddress))
            - fieldPath: .interface
              messageExpression: '''interface '' + self.interface + '' and peerAddress
                '' + self.peerAddress + '' are mutually exclusive: remove one of them'''
              rule: '!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface)
                && size(self.interface) > 0)'
            - fieldPath: .passwordSecret
              messageExpression: '''passwordSecret '' + self.passwordSecret.name +
                '' and password are mutually exclusive: remove password'''
              rule: '!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret)
                && has(self.passwordSecret.name) && size(self.passwordSecret.name)
                > 0)'
            - fieldPath: .ebgpMultiHop
              message: 'ebgpMultiHop true requires an eBGP peer, but peerASN is the
                same as myASN (or dynamicASN is internal): remove ebgpMultiHop, or
                change peerASN'
              rule: '!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !((has(self.peerASN)
                && has(self.myASN) && self.peerASN == self.myASN) || (has(self.dynamicASN)
                && self.dynamicASN == ''internal''))'
            - fieldPath: .keepaliveTime
              messageExpression: '''keepaliveTime '' + self.keepaliveTime + '' is
                longer than holdTime '' + (has(self.holdTime) ? self.holdTime : ''90s'')
                + '': make it a third of holdTime, or remove it'''
              rule: '!has(self.keepaliveTime) || !self.keepaliveTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$'')
                || (has(self.holdTime) && !self.holdTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$''))
                || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime)
                : duration(''90s''))'
          status:
            description: status is the observed state.
            properties:
              accepted:
                description: accepted is the version in effect. It stays in effect
                  after an invalid edit.
                properties:
                  aggregates:
                    description: aggregates lists the prefixes within which a BGPAdvertisement
                      aggregates routes.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  generation:
                    description: generation is the metadata.generation of this version.
                    format: int64
                    type: integer
                  spec:
                    description: spec is the spec as JSON, with community aliases
                      resolved and without any password.
                    type: string
                type: object
              conditions:
                description: conditions contains Valid.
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
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .spec.peerAddress
      name: Address
      type: string
    - jsonPath: .spec.peerASN
      name: ASN
      type: string
    - jsonPath: .spec.bfdProfile
      name: BFD Profile
      type: string
    - jsonPath: .spec.ebgpMultiHop
      name: Multi Hops
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      priority: 1
      type: string
    name: v1beta2
    schema:
      openAPIV3Schema:
        description: BGPPeer is a router that nodes peer with.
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
            description: spec is the desired state.
            properties:
              bfdProfile:
                description: bfdProfile names a BFDProfile. Empty disables BFD.
                maxLength: 253
                type: string
              connectTime:
                description: 'connectTime is the connect retry interval: 1s to 65535s,
                  in whole seconds.'
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''connectTime "'' + self + ''" is invalid: use
                    whole seconds from 1s to 65535s, such as 10s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                    && duration(self).getMilliseconds() % 1000 == 0
              defaultGateways:
                description: defaultGateways peers with each default gateway. Sessions
                  outlive the default route.
                properties:
                  interfaces:
                    description: interfaces lists the uplinks. Empty means all. Required
                      for link-local gateways.
                    items:
                      maxLength: 15
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  within:
                    description: within lists allowed CIDRs of one family; fe80::/64
                      for link-local gateways.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - messageExpression: '''within: "'' + self + ''" is not a CIDR:
                          use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                        rule: isCIDR(self)
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: 'within has IPv4 and IPv6 subnets: use one family,
                        and dualStackAddressFamily or a second BGPPeer for the other
                        one'
                      rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                required:
                - within
                type: object
              disableMP:
                default: false
                description: disableMP has no effect any more.
                type: boolean
              dualStackAddressFamily:
                default: false
                description: dualStackAddressFamily advertises both IP families, not
                  only peerAddress's.
                type: boolean
              dynamicASN:
                description: dynamicASN accepts myASN (internal) or any other ASN
                  (external).
                enum:
                - internal
                - external
                type: string
              ebgpMultiHop:
                description: ebgpMultiHop allows an eBGP peer that is not directly
                  connected.
                type: boolean
              enableGracefulRestart:
                default: false
                description: enableGracefulRestart keeps routes during speaker restarts
                  (RFC 4724). Immutable.
                type: boolean
                x-kubernetes-validations:
                - messageExpression: '(oldSelf ? ''enableGracefulRestart cannot change
                    from true to false, since'' : ''enableGracefulRestart cannot change
                    from false to true, since'') + '' it is negotiated when the session
                    opens: delete and recreate the BGPPeer'''
                  rule: self == oldSelf
              fromNode:
                description: fromNode reads settings from node labels or annotations.
                properties:
                  myASN:
                    description: myASN is the local ASN.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                    required:
                    - key
                    - max
                    - min
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .max
                      message: 'max is less than min: swap them'
                      rule: self.min <= self.max
                  peerASN:
                    description: peerASN is the router's ASN.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest allowed ASN.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                    required:
                    - key
                    - max
                    - min
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .max
                      message: 'max is less than min: swap them'
                      rule: self.min <= self.max
                  peerAddress:
                    description: peerAddress is the address of the router.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence. IPv6 requires an annotation.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists allowed CIDRs of one family.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: '''within: "'' + self + ''" is not
                              a CIDR: use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'within has IPv4 and IPv6 subnets: use one family,
                            and dualStackAddressFamily or a second BGPPeer for the
                            other one'
                          rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                    required:
                    - key
                    - within
                    type: object
                  sourceAddress:
                    description: sourceAddress is the local IP.
                    properties:
                      key:
                        description: key names a label, or a heraldlb.io/ annotation,
                          which takes precedence. IPv6 requires an annotation.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists allowed CIDRs of one family.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - messageExpression: '''within: "'' + self + ''" is not
                              a CIDR: use a value such as 10.0.0.0/16 or 2001:db8::/48'''
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'within has IPv4 and IPv6 subnets: use one family,
                            and dualStackAddressFamily or a second BGPPeer for the
                            other one'
                          rule: self.all(n, n.contains(':')) || self.all(n, !n.contains(':'))
                    required:
                    - key
                    - within
                    type: object
                type: object
              holdTime:
                description: holdTime is 0s (disabled) or at least 3s, in whole seconds.
                  Defaults to 90s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''holdTime "'' + self + ''" is invalid: use
                    0s (never), or 3s to 65535s, such as 90s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && (duration(self) == duration('0s') || (duration(self) >= duration('3s')
                    && duration(self) < duration('65536s')))
              interface:
                description: interface is the node's interface for unnumbered BGP.
                maxLength: 64
                type: string
              keepaliveTime:
                description: keepaliveTime is at most holdTime. Defaults to a third
                  of it.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''keepaliveTime "'' + self + ''" is not a duration:
                    use a value such as 30s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
              localASN:
                description: localASN replaces myASN, including in the AS path.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              myASN:
                description: myASN is the local ASN. Required unless fromNode.myASN
                  is set.
                format: int64
                maximum: 4294967295
                minimum: 1
                type: integer
              nodeSelectors:
                description: nodeSelectors selects nodes matching any selector. Empty
                  means all.
                items:
                  description: |-
                    LabelSelector selects objects that match all of matchLabels and matchExpressions. An empty selector matches
                    everything.
                  properties:
                    matchExpressions:
                      description: matchExpressions holds requirements on single labels.
                      items:
                        description: LabelSelectorRequirement is a condition on one
                          label.
                        properties:
                          key:
                            description: key is the label key.
                            maxLength: 317
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$
                            type: string
                          operator:
                            description: |-
                              operator is In or NotIn (the label's value is, or is not, one of
                              values), Exists or DoesNotExist (no values).
                            enum:
                            - In
                            - NotIn
                            - Exists
                            - DoesNotExist
                            type: string
                          values:
                            description: values are the values In and NotIn compare
                              with.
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
                      description: matchLabels holds the labels and values an object
                        must have.
                      maxProperties: 64
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              password:
                description: password is the TCP MD5 password. Incompatible with passwordSecret.
                maxLength: 1024
                type: string
              passwordSecret:
                description: passwordSecret names a kubernetes.io/basic-auth Secret
                  with a "password" key.
                properties:
                  name:
                    description: name is the name of the Secret.
                    maxLength: 253
                    type: string
                  namespace:
                    description: namespace must be Herald's namespace.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: 'peerASN is the router''s ASN. Alternatives: dynamicASN,
                  fromNode.peerASN.'
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              peerAddress:
                description: 'peerAddress is the router''s IP. Alternatives: interface,
                  defaultGateways, fromNode.peerAddress.'
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''peerAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1, without
                    a prefix length; for a link-local address use interface'''
                  rule: size(self) == 0 || isIP(self)
              peerPort:
                default: 179
                description: peerPort is the router's TCP port.
                format: int32
                maximum: 16384
                minimum: 1
                type: integer
              routerID:
                description: routerID is an IPv4 address. Defaults to the node's first,
                  or a hash of its name.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''routerID "'' + self + ''" is not an IPv4 address:
                    use a value such as 192.0.2.1, or remove routerID'''
                  rule: size(self) == 0 || (isIP(self) && ip(self).family() == 4)
              sourceAddress:
                description: sourceAddress is the local IP.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''sourceAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1'''
                  rule: size(self) == 0 || isIP(self)
              vrf:
                description: vrf is the VRF device.
                maxLength: 64
                type: string
            type: object
            x-kubernetes-validations:
            - fieldPath: .myASN
              message: set myASN to the local ASN, or set fromNode.myASN
              reason: FieldValueRequired
              rule: has(self.myASN) || (has(self.fromNode) && has(self.fromNode.myASN))
            - fieldPath: .fromNode.myASN
              message: 'fromNode.myASN cannot be combined with myASN and localASN:
                remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.myASN)) || !(has(self.myASN)
                || (has(self.localASN) && self.localASN != 0))'
            - fieldPath: .fromNode.peerASN
              message: 'fromNode.peerASN cannot be combined with peerASN and dynamicASN:
                remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.peerASN)) || !((has(self.peerASN)
                && self.peerASN != 0) || has(self.dynamicASN))'
            - fieldPath: .fromNode.sourceAddress
              message: 'fromNode.sourceAddress cannot be combined with sourceAddress:
                remove one of them'
              rule: '!(has(self.fromNode) && has(self.fromNode.sourceAddress)) ||
                !(has(self.sourceAddress) && size(self.sourceAddress) > 0)'
            - fieldPath: .fromNode.peerAddress
              message: 'fromNode.peerAddress cannot be combined with peerAddress,
                interface and defaultGateways: remove them'
              rule: '!(has(self.fromNode) && has(self.fromNode.peerAddress)) || !((has(self.peerAddress)
                && size(self.peerAddress) > 0) || (has(self.interface) && size(self.interface)
                > 0) || has(self.defaultGateways))'
            - fieldPath: .defaultGateways
              message: 'defaultGateways cannot be combined with peerAddress, interface
                and vrf: remove them'
              rule: '!has(self.defaultGateways) || !((has(self.peerAddress) && size(self.peerAddress)
                > 0) || (has(self.interface) && size(self.interface) > 0) || (has(self.vrf)
                && size(self.vrf) > 0))'
            - message: 'neither peerASN nor dynamicASN is set: set peerASN to the
                router''s ASN, or dynamicASN to internal or external'
              rule: (has(self.peerASN) && self.peerASN != 0) || has(self.dynamicASN)
                || (has(self.fromNode) && has(self.fromNode.peerASN))
            - fieldPath: .dynamicASN
              messageExpression: '''dynamicASN '' + self.dynamicASN + '' and peerASN
                are mutually exclusive: remove one of them'''
              rule: '!(has(self.peerASN) && self.peerASN != 0) || !has(self.dynamicASN)'
            - message: 'neither peerAddress nor interface is set: set peerAddress
                to the router''s IP, or use interface, defaultGateways or fromNode.peerAddress'
              rule: (has(self.peerAddress) && size(self.peerAddress) > 0) || (has(self.interface)
                && size(self.interface) > 0) || has(self.defaultGateways) || (has(self.fromNode)
                && has(self.fromNode.peerAddress))
            - fieldPath: .interface
              messageExpression: '''interface '' + self.interface + '' and peerAddress
                '' + self.peerAddress + '' are mutually exclusive: remove one of them'''
              rule: '!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface)
                && size(self.interface) > 0)'
            - fieldPath: .passwordSecret
              messageExpression: '''passwordSecret '' + self.passwordSecret.name +
                '' and password are mutually exclusive: remove password'''
              rule: '!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret)
                && has(self.passwordSecret.name) && size(self.passwordSecret.name)
                > 0)'
            - fieldPath: .ebgpMultiHop
              message: 'ebgpMultiHop true requires an eBGP peer, but peerASN is the
                same as myASN (or dynamicASN is internal): remove ebgpMultiHop, or
                change peerASN'
              rule: '!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !((has(self.peerASN)
                && has(self.myASN) && self.peerASN == self.myASN) || (has(self.dynamicASN)
                && self.dynamicASN == ''internal''))'
            - fieldPath: .keepaliveTime
              messageExpression: '''keepaliveTime '' + self.keepaliveTime + '' is
                longer than holdTime '' + (has(self.holdTime) ? self.holdTime : ''90s'')
                + '': make it a third of holdTime, or remove it'''
              rule: '!has(self.keepaliveTime) || !self.keepaliveTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$'')
                || (has(self.holdTime) && !self.holdTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$''))
                || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime)
                : duration(''90s''))'
          status:
            description: status is the observed state.
            properties:
              accepted:
                description: accepted is the version in effect. It stays in effect
                  after an invalid edit.
                properties:
                  aggregates:
                    description: aggregates lists the prefixes within which a BGPAdvertisement
                      aggregates routes.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  generation:
                    description: generation is the metadata.generation of this version.
                    format: int64
                    type: integer
                  spec:
                    description: spec is the spec as JSON, with community aliases
                      resolved and without any password.
                    type: string
                type: object
              conditions:
                description: conditions contains Valid.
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
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
