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
        description: |-
          BGPPeer configures the BGP sessions between the nodes and a router. This version is deprecated; use v1beta2, which
          has the same fields.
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
            description: spec defines the router and the settings of the BGP sessions
              with it.
            properties:
              bfdProfile:
                description: bfdProfile is the name of the BFDProfile to use for the
                  session. If empty, BFD is disabled.
                maxLength: 253
                type: string
              connectTime:
                description: |-
                  connectTime is the interval between attempts to connect to the router. It is a duration from 1s to 65535s, in
                  whole seconds. By default, Herald retries with an exponential backoff of up to 20s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''connectTime "'' + self + ''" is invalid: use
                    whole seconds from 1s to 65535s, such as 10s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                    && duration(self).getMilliseconds() % 1000 == 0
              defaultGateways:
                description: |-
                  defaultGateways makes each node peer with its own default gateways instead of a fixed peerAddress. An existing
                  session stays up if its default route is removed.
                properties:
                  interfaces:
                    description: |-
                      interfaces limits peering to gateways on the named interfaces. If empty, all interfaces are allowed. It is
                      required for link-local gateways.
                    items:
                      maxLength: 15
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  within:
                    description: |-
                      within lists CIDRs, all of the same IP family. The node peers only with gateways inside one of them. Use
                      fe80::/64 for link-local gateways.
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
                description: |-
                  disableMP is a deprecated MetalLB setting that has no effect. Use dualStackAddressFamily to choose the address
                  families. Defaults to false.
                type: boolean
              dualStackAddressFamily:
                default: false
                description: |-
                  dualStackAddressFamily advertises both IPv4 and IPv6 routes on the session. Defaults to false, which advertises
                  only the family of the router's address. Unnumbered sessions always carry both families.
                type: boolean
              dynamicASN:
                description: |-
                  dynamicASN accepts the router's AS number without specifying it in peerASN. With "internal", it must equal the
                  local AS number (iBGP). With "external", it must differ (eBGP).
                enum:
                - internal
                - external
                type: string
              ebgpMultiHop:
                description: |-
                  ebgpMultiHop allows an eBGP session with a router that is more than one hop away. It cannot be used if peerASN
                  equals myASN, and has no effect on other iBGP sessions.
                  Defaults to false.
                type: boolean
              enableGracefulRestart:
                description: |-
                  enableGracefulRestart asks the router to keep a node's routes while its speaker restarts (RFC 4724). If unset,
                  graceful restart is enabled unless the peer has a bfdProfile. An edit that changes the result resets the session,
                  on all nodes at once.
                type: boolean
              fromNode:
                description: |-
                  fromNode reads addresses and AS numbers from each node's labels or annotations, so that one BGPPeer can describe
                  a different session for each node or rack.
                properties:
                  myASN:
                    description: myASN specifies the node label or annotation that
                      contains the local AS number. It replaces spec.myASN.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the AS number. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest AS number that a node may
                          specify.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest AS number that a node may specify.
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
                    description: peerASN specifies the node label or annotation that
                      contains the router's AS number. It replaces spec.peerASN.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the AS number. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest AS number that a node may
                          specify.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest AS number that a node may specify.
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
                    description: |-
                      peerAddress specifies the node label or annotation that contains the router's IP address. It replaces
                      spec.peerAddress.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the address. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label. IPv6 addresses require an annotation, because label
                          values cannot contain colons.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists CIDRs, all of the same IP family.
                          A node's value is rejected unless it is inside one of them.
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
                    description: |-
                      sourceAddress specifies the node label or annotation that contains the local IP address. It replaces
                      spec.sourceAddress.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the address. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label. IPv6 addresses require an annotation, because label
                          values cannot contain colons.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists CIDRs, all of the same IP family.
                          A node's value is rejected unless it is inside one of them.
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
              gracefulRestartTime:
                description: |-
                  gracefulRestartTime is how long the router keeps a node's routes during a graceful restart. It must cover a
                  restart of the speaker, but can also apply when a node dies. It is a duration from 1s to 4095s, in whole seconds,
                  and a change applies to the next connection. Defaults to 30s, or to 120s if enableGracefulRestart is true.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''gracefulRestartTime "'' + self + ''" is invalid:
                    use whole seconds from 1s to 4095s, such as 60s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('4095s')
                    && duration(self).getMilliseconds() % 1000 == 0
              holdTime:
                description: |-
                  holdTime is the BGP hold time proposed to the router: how long either side waits for a message before it closes
                  the session. It is a duration from 3s to 65535s, in whole seconds, or 0s to disable the timer. A session uses the
                  lower of this value and the router's. An edit that changes the result resets the session, on all nodes at once.
                  By default, a node proposes 9s, or 90s if the router rejects that, and itself waits 90s for a router that is
                  silent but reachable. If keepaliveTime is set, the default is 90s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''holdTime "'' + self + ''" is invalid: use
                    0s (never), or 3s to 65535s, such as 90s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && (duration(self) == duration('0s') || (duration(self) >= duration('3s')
                    && duration(self) < duration('65536s')))
              interface:
                description: |-
                  interface is the name of the node's network interface on which the router has an IPv6 link-local address. Without
                  peerAddress, the node discovers that address from Router Advertisements (unnumbered BGP).
                maxLength: 64
                type: string
              keepaliveTime:
                description: |-
                  keepaliveTime is the interval between BGP KEEPALIVE messages, as a duration such as 30s. It must not exceed
                  holdTime. Defaults to a third of the hold time, or to 1.5s with the default hold time of 9s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''keepaliveTime "'' + self + ''" is not a duration:
                    use a value such as 30s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
              localASN:
                description: |-
                  localASN is an AS number to present to this router in place of myASN, both when opening the session and in the AS
                  path. By default, myASN is used.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              myASN:
                description: myASN is the AS number of the local end of the session.
                  It is required unless fromNode.myASN is set.
                format: int64
                maximum: 4294967295
                minimum: 1
                type: integer
              nodeSelectors:
                description: |-
                  nodeSelectors selects the nodes that peer with the router. A node must match at least one selector. If empty, all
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
              password:
                description: |-
                  password is the password for TCP MD5 authentication (RFC 2385), in plain text. It cannot be combined with
                  passwordSecret. If neither is set, the session is not authenticated.
                maxLength: 1024
                type: string
              passwordSecret:
                description: |-
                  passwordSecret refers to a Secret that contains the password for TCP MD5 authentication. The Secret must be in
                  Herald's namespace, be of type kubernetes.io/basic-auth, and have a "password" key. Trailing whitespace is
                  ignored, and an empty password disables authentication.
                properties:
                  name:
                    description: name is the name of the Secret.
                    maxLength: 253
                    type: string
                  namespace:
                    description: |-
                      namespace is the namespace of the Secret. Herald reads Secrets only from its own namespace, so this field can be
                      omitted.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: |-
                  peerASN is the AS number that the router is expected to use. Exactly one of peerASN, dynamicASN and
                  fromNode.peerASN must be set.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              peerAddress:
                description: |-
                  peerAddress is the IP address of the router. Exactly one of peerAddress, interface, defaultGateways and
                  fromNode.peerAddress must be set, except that an IPv6 link-local address needs interface too.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''peerAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1, without
                    a prefix length; for a link-local address, omit the zone and set
                    interface too'''
                  rule: size(self) == 0 || isIP(self)
              peerPort:
                default: 179
                description: peerPort is the TCP port on which the router accepts
                  BGP connections. Defaults to 179.
                format: int32
                maximum: 16384
                minimum: 1
                type: integer
              routerID:
                description: |-
                  routerID is the BGP identifier that the node sends to the router, written as an IPv4 address. Defaults to the
                  node's first IPv4 address or, if it has none, a hash of the node's name.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''routerID "'' + self + ''" is not an IPv4 address:
                    use a value such as 192.0.2.1, or remove routerID'''
                  rule: size(self) == 0 || (isIP(self) && ip(self).family() == 4)
              sourceAddress:
                description: |-
                  sourceAddress is the local IP address from which the node connects to the router. By default, the kernel chooses
                  it.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''sourceAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1'''
                  rule: size(self) == 0 || isIP(self)
              vrf:
                description: vrf is the name of the VRF device on the node to which
                  the session is bound. If empty, the default VRF is used.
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
                '' + self.peerAddress + '' are mutually exclusive: remove one of them,
                or use an IPv6 link-local address without a zone, such as fe80::1'''
              rule: '!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface)
                && size(self.interface) > 0) || (isIP(self.peerAddress) && ip(self.peerAddress).family()
                == 6 && ip(self.peerAddress).isLinkLocalUnicast())'
            - fieldPath: .passwordSecret
              messageExpression: '''passwordSecret '' + self.passwordSecret.name +
                '' and password are mutually exclusive: remove password'''
              rule: '!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret)
                && has(self.passwordSecret.name) && size(self.passwordSecret.name)
                > 0)'
            - fieldPath: .ebgpMultiHop
              message: 'ebgpMultiHop true requires an eBGP peer, but peerASN is the
                same as myASN: remove ebgpMultiHop, or change peerASN'
              rule: '!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !(has(self.peerASN)
                && has(self.myASN) && self.peerASN == self.myASN)'
            - fieldPath: .keepaliveTime
              messageExpression: '''keepaliveTime '' + self.keepaliveTime + '' is
                longer than holdTime '' + (has(self.holdTime) ? self.holdTime : ''90s'')
                + '': make it a third of holdTime, or remove it'''
              rule: '!has(self.keepaliveTime) || !self.keepaliveTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$'')
                || (has(self.holdTime) && !self.holdTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$''))
                || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime)
                : duration(''90s''))'
          status:
            description: status reports whether the peer's configuration is valid.
              BGPSession objects report the state of its sessions.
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
        description: BGPPeer configures the BGP sessions between the nodes and a router.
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
            description: spec defines the router and the settings of the BGP sessions
              with it.
            properties:
              bfdProfile:
                description: bfdProfile is the name of the BFDProfile to use for the
                  session. If empty, BFD is disabled.
                maxLength: 253
                type: string
              connectTime:
                description: |-
                  connectTime is the interval between attempts to connect to the router. It is a duration from 1s to 65535s, in
                  whole seconds. By default, Herald retries with an exponential backoff of up to 20s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''connectTime "'' + self + ''" is invalid: use
                    whole seconds from 1s to 65535s, such as 10s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                    && duration(self).getMilliseconds() % 1000 == 0
              defaultGateways:
                description: |-
                  defaultGateways makes each node peer with its own default gateways instead of a fixed peerAddress. An existing
                  session stays up if its default route is removed.
                properties:
                  interfaces:
                    description: |-
                      interfaces limits peering to gateways on the named interfaces. If empty, all interfaces are allowed. It is
                      required for link-local gateways.
                    items:
                      maxLength: 15
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  within:
                    description: |-
                      within lists CIDRs, all of the same IP family. The node peers only with gateways inside one of them. Use
                      fe80::/64 for link-local gateways.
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
                description: |-
                  disableMP is a deprecated MetalLB setting that has no effect. Use dualStackAddressFamily to choose the address
                  families. Defaults to false.
                type: boolean
              dualStackAddressFamily:
                default: false
                description: |-
                  dualStackAddressFamily advertises both IPv4 and IPv6 routes on the session. Defaults to false, which advertises
                  only the family of the router's address. Unnumbered sessions always carry both families.
                type: boolean
              dynamicASN:
                description: |-
                  dynamicASN accepts the router's AS number without specifying it in peerASN. With "internal", it must equal the
                  local AS number (iBGP). With "external", it must differ (eBGP).
                enum:
                - internal
                - external
                type: string
              ebgpMultiHop:
                description: |-
                  ebgpMultiHop allows an eBGP session with a router that is more than one hop away. It cannot be used if peerASN
                  equals myASN, and has no effect on other iBGP sessions.
                  Defaults to false.
                type: boolean
              enableGracefulRestart:
                description: |-
                  enableGracefulRestart asks the router to keep a node's routes while its speaker restarts (RFC 4724). If unset,
                  graceful restart is enabled unless the peer has a bfdProfile. An edit that changes the result resets the session,
                  on all nodes at once.
                type: boolean
              fromNode:
                description: |-
                  fromNode reads addresses and AS numbers from each node's labels or annotations, so that one BGPPeer can describe
                  a different session for each node or rack.
                properties:
                  myASN:
                    description: myASN specifies the node label or annotation that
                      contains the local AS number. It replaces spec.myASN.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the AS number. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest AS number that a node may
                          specify.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest AS number that a node may specify.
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
                    description: peerASN specifies the node label or annotation that
                      contains the router's AS number. It replaces spec.peerASN.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the AS number. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label.
                        maxLength: 317
                        minLength: 1
                        type: string
                      max:
                        description: max is the highest AS number that a node may
                          specify.
                        format: int64
                        maximum: 4294967295
                        minimum: 1
                        type: integer
                      min:
                        description: min is the lowest AS number that a node may specify.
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
                    description: |-
                      peerAddress specifies the node label or annotation that contains the router's IP address. It replaces
                      spec.peerAddress.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the address. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label. IPv6 addresses require an annotation, because label
                          values cannot contain colons.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists CIDRs, all of the same IP family.
                          A node's value is rejected unless it is inside one of them.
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
                    description: |-
                      sourceAddress specifies the node label or annotation that contains the local IP address. It replaces
                      spec.sourceAddress.
                    properties:
                      key:
                        description: |-
                          key is the key of the node label or annotation that contains the address. An annotation is read only if the key
                          starts with heraldlb.io/, and takes precedence over a label. IPv6 addresses require an annotation, because label
                          values cannot contain colons.
                        maxLength: 317
                        minLength: 1
                        type: string
                      within:
                        description: within lists CIDRs, all of the same IP family.
                          A node's value is rejected unless it is inside one of them.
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
              gracefulRestartTime:
                description: |-
                  gracefulRestartTime is how long the router keeps a node's routes during a graceful restart. It must cover a
                  restart of the speaker, but can also apply when a node dies. It is a duration from 1s to 4095s, in whole seconds,
                  and a change applies to the next connection. Defaults to 30s, or to 120s if enableGracefulRestart is true.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''gracefulRestartTime "'' + self + ''" is invalid:
                    use whole seconds from 1s to 4095s, such as 60s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && duration(self) >= duration('1s') && duration(self) <= duration('4095s')
                    && duration(self).getMilliseconds() % 1000 == 0
              holdTime:
                description: |-
                  holdTime is the BGP hold time proposed to the router: how long either side waits for a message before it closes
                  the session. It is a duration from 3s to 65535s, in whole seconds, or 0s to disable the timer. A session uses the
                  lower of this value and the router's. An edit that changes the result resets the session, on all nodes at once.
                  By default, a node proposes 9s, or 90s if the router rejects that, and itself waits 90s for a router that is
                  silent but reachable. If keepaliveTime is set, the default is 90s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''holdTime "'' + self + ''" is invalid: use
                    0s (never), or 3s to 65535s, such as 90s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
                    && (duration(self) == duration('0s') || (duration(self) >= duration('3s')
                    && duration(self) < duration('65536s')))
              interface:
                description: |-
                  interface is the name of the node's network interface on which the router has an IPv6 link-local address. Without
                  peerAddress, the node discovers that address from Router Advertisements (unnumbered BGP).
                maxLength: 64
                type: string
              keepaliveTime:
                description: |-
                  keepaliveTime is the interval between BGP KEEPALIVE messages, as a duration such as 30s. It must not exceed
                  holdTime. Defaults to a third of the hold time, or to 1.5s with the default hold time of 9s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''keepaliveTime "'' + self + ''" is not a duration:
                    use a value such as 30s'''
                  rule: self.matches('^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$')
              localASN:
                description: |-
                  localASN is an AS number to present to this router in place of myASN, both when opening the session and in the AS
                  path. By default, myASN is used.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              myASN:
                description: myASN is the AS number of the local end of the session.
                  It is required unless fromNode.myASN is set.
                format: int64
                maximum: 4294967295
                minimum: 1
                type: integer
              nodeSelectors:
                description: |-
                  nodeSelectors selects the nodes that peer with the router. A node must match at least one selector. If empty, all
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
              password:
                description: |-
                  password is the password for TCP MD5 authentication (RFC 2385), in plain text. It cannot be combined with
                  passwordSecret. If neither is set, the session is not authenticated.
                maxLength: 1024
                type: string
              passwordSecret:
                description: |-
                  passwordSecret refers to a Secret that contains the password for TCP MD5 authentication. The Secret must be in
                  Herald's namespace, be of type kubernetes.io/basic-auth, and have a "password" key. Trailing whitespace is
                  ignored, and an empty password disables authentication.
                properties:
                  name:
                    description: name is the name of the Secret.
                    maxLength: 253
                    type: string
                  namespace:
                    description: |-
                      namespace is the namespace of the Secret. Herald reads Secrets only from its own namespace, so this field can be
                      omitted.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              peerASN:
                description: |-
                  peerASN is the AS number that the router is expected to use. Exactly one of peerASN, dynamicASN and
                  fromNode.peerASN must be set.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              peerAddress:
                description: |-
                  peerAddress is the IP address of the router. Exactly one of peerAddress, interface, defaultGateways and
                  fromNode.peerAddress must be set, except that an IPv6 link-local address needs interface too.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''peerAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1, without
                    a prefix length; for a link-local address, omit the zone and set
                    interface too'''
                  rule: size(self) == 0 || isIP(self)
              peerPort:
                default: 179
                description: peerPort is the TCP port on which the router accepts
                  BGP connections. Defaults to 179.
                format: int32
                maximum: 16384
                minimum: 1
                type: integer
              routerID:
                description: |-
                  routerID is the BGP identifier that the node sends to the router, written as an IPv4 address. Defaults to the
                  node's first IPv4 address or, if it has none, a hash of the node's name.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''routerID "'' + self + ''" is not an IPv4 address:
                    use a value such as 192.0.2.1, or remove routerID'''
                  rule: size(self) == 0 || (isIP(self) && ip(self).family() == 4)
              sourceAddress:
                description: |-
                  sourceAddress is the local IP address from which the node connects to the router. By default, the kernel chooses
                  it.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - messageExpression: '''sourceAddress "'' + self + ''" is not an IP
                    address: use a value such as 192.0.2.1 or 2001:db8::1'''
                  rule: size(self) == 0 || isIP(self)
              vrf:
                description: vrf is the name of the VRF device on the node to which
                  the session is bound. If empty, the default VRF is used.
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
                '' + self.peerAddress + '' are mutually exclusive: remove one of them,
                or use an IPv6 link-local address without a zone, such as fe80::1'''
              rule: '!(has(self.peerAddress) && size(self.peerAddress) > 0) || !(has(self.interface)
                && size(self.interface) > 0) || (isIP(self.peerAddress) && ip(self.peerAddress).family()
                == 6 && ip(self.peerAddress).isLinkLocalUnicast())'
            - fieldPath: .passwordSecret
              messageExpression: '''passwordSecret '' + self.passwordSecret.name +
                '' and password are mutually exclusive: remove password'''
              rule: '!(has(self.password) && size(self.password) > 0) || !(has(self.passwordSecret)
                && has(self.passwordSecret.name) && size(self.passwordSecret.name)
                > 0)'
            - fieldPath: .ebgpMultiHop
              message: 'ebgpMultiHop true requires an eBGP peer, but peerASN is the
                same as myASN: remove ebgpMultiHop, or change peerASN'
              rule: '!(has(self.ebgpMultiHop) && self.ebgpMultiHop) || !(has(self.peerASN)
                && has(self.myASN) && self.peerASN == self.myASN)'
            - fieldPath: .keepaliveTime
              messageExpression: '''keepaliveTime '' + self.keepaliveTime + '' is
                longer than holdTime '' + (has(self.holdTime) ? self.holdTime : ''90s'')
                + '': make it a third of holdTime, or remove it'''
              rule: '!has(self.keepaliveTime) || !self.keepaliveTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$'')
                || (has(self.holdTime) && !self.holdTime.matches(''^(0|([0-9]{1,6}([.][0-9]+)?[hm]|[0-9]{1,12}([.][0-9]+)?(s|ms|us|ns))+)$''))
                || duration(self.keepaliveTime) <= (has(self.holdTime) ? duration(self.holdTime)
                : duration(''90s''))'
          status:
            description: status reports whether the peer's configuration is valid.
              BGPSession objects report the state of its sessions.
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
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
