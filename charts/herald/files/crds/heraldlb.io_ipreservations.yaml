---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: ipreservations.heraldlb.io
spec:
  conversion:
    strategy: None
  group: heraldlb.io
  names:
    kind: IPReservation
    listKind: IPReservationList
    plural: ipreservations
    shortNames:
    - ipres
    singular: ipreservation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: reserved/requested
      jsonPath: .status.held
      name: Held
      type: string
    - jsonPath: .status.inUse
      name: In Use
      type: integer
    - jsonPath: .status.addressList
      name: Addresses
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.pool
      name: Pool
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          IPReservation reserves IP addresses for Services in its namespace. The addresses stay reserved while those Services
          do not exist, and are not assigned to any other Service.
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
            description: spec defines which addresses to reserve, and which Services
              may use them.
            properties:
              addresses:
                description: |-
                  addresses lists the IP addresses to reserve, without prefix lengths. Each must be in a pool that the namespace
                  may use. Exactly one of addresses and pool must be set.
                items:
                  maxLength: 45
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: 'self.matches(r''\S\s*\n\s*\S|[.:].*[0-9a-fA-F:][\s,;]+[0-9a-fA-F:]'') ? ''addresses: this entry has several values: make each one a separate list item'' : self.matches(r''[\x{2010}-\x{2015}\x{2212}]'') ? ''addresses: this entry has a typographic dash: replace it with a hyphen (-)'' : self.matches(r''[^ -~]'') ? ''addresses: this entry has an invisible or non-ASCII character: retype it instead of pasting it'' : self.matches(r''[./]0[0-9]|\b0[0-9]+\.'') ? ''addresses: this entry has a number with a leading zero: remove the zero'' : ''addresses: "'' + self + ''" is not an IP address: use the form 192.0.2.10 or 2001:db8::10, without a prefix length'''
                    rule: isIP(self)
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              ipv4:
                description: ipv4 is the number of IPv4 addresses to reserve from
                  the pool. Defaults to 0.
                format: int32
                maximum: 256
                minimum: 0
                type: integer
              ipv6:
                description: ipv6 is the number of IPv6 addresses to reserve from
                  the pool. Defaults to 0.
                format: int32
                maximum: 256
                minimum: 0
                type: integer
              pool:
                description: |-
                  pool is the name of the IPAddressPool from which Herald picks the addresses to reserve. It requires ipv4, ipv6 or
                  both.
                maxLength: 253
                minLength: 1
                type: string
              serviceSelectors:
                description: |-
                  serviceSelectors selects the Services that may use the reserved addresses by label, in addition to those listed
                  in services. A Service is selected if it matches any of the selectors.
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
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              services:
                description: |-
                  services lists the names of the Services that may use the reserved addresses. If both services and
                  serviceSelectors are empty, every Service in the namespace may use them.
                items:
                  maxLength: 63
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
            type: object
            x-kubernetes-validations:
            - message: 'specify either addresses, or pool together with ipv4, ipv6
                or both: the number of addresses of each family'
              rule: has(self.addresses) != (has(self.ipv4) || has(self.ipv6))
            - fieldPath: .pool
              message: 'pool must be set together with ipv4, ipv6 or both: the number
                of addresses of each family to reserve'
              rule: has(self.pool) == (has(self.ipv4) || has(self.ipv6))
            - message: 'ipv4 and ipv6 are both 0: request at least one address'
              rule: '!(has(self.ipv4) || has(self.ipv6)) || (has(self.ipv4) ? self.ipv4
                : 0) + (has(self.ipv6) ? self.ipv6 : 0) > 0'
          status:
            description: status lists the reserved addresses and the Services that
              use them.
            properties:
              addressList:
                description: addressList is a short list of the reserved addresses,
                  for display by kubectl get.
                type: string
              addresses:
                description: |-
                  addresses lists the reserved addresses and their states. This is Herald's record of the addresses that it picked
                  from the pool; if it is cleared, Herald may pick different ones.
                items:
                  description: ReservedAddress is an address that a reservation holds.
                  properties:
                    address:
                      description: address is the reserved IP address.
                      maxLength: 45
                      type: string
                    lastUsedBy:
                      description: |-
                        lastUsedBy lists the Services that most recently used the address. If they are recreated, they get the same
                        address again.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    pool:
                      description: pool is the name of the IPAddressPool that contains
                        the address. It is empty if no valid pool does.
                      type: string
                    state:
                      description: |-
                        state is the state of the address: Free if no Service uses it, InUse if one of the reservation's Services does,
                        or Waiting if another Service has yet to release it.
                      enum:
                      - Free
                      - InUse
                      - Waiting
                      type: string
                    usedBy:
                      description: usedBy lists the Services that use the address,
                        as namespace/name.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - address
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - address
                x-kubernetes-list-type: map
              conditions:
                description: |-
                  conditions contains the Valid condition, which reports whether the requested addresses are reserved and, if not,
                  why.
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
              held:
                description: held is the number of reserved addresses out of the number
                  requested, such as "2/3".
                type: string
              inUse:
                description: inUse is the number of reserved addresses that the reservation's
                  Services use.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
