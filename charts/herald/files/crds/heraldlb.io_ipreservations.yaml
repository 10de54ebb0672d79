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
        description: IPReservation holds addresses for Services in its namespace,
          whether or not they exist.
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
              addresses:
                description: addresses lists individual IPs from pools available to
                  the namespace.
                items:
                  maxLength: 45
                  type: string
                  x-kubernetes-validations:
                  - messageExpression: '''addresses: "'' + self + ''" is not an IP
                      address: use the form 192.0.2.10 or 2001:db8::10, without a
                      prefix length'''
                    rule: isIP(self)
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              ipv4:
                description: ipv4 is the number of IPv4 addresses.
                format: int32
                maximum: 256
                minimum: 0
                type: integer
              ipv6:
                description: ipv6 is the number of IPv6 addresses.
                format: int32
                maximum: 256
                minimum: 0
                type: integer
              pool:
                description: pool is the IPAddressPool to reserve from.
                maxLength: 253
                minLength: 1
                type: string
              serviceSelectors:
                description: serviceSelectors adds Services by label. If both are
                  empty, the whole namespace is eligible.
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
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              services:
                description: services names the eligible Services.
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
            description: status is the observed state.
            properties:
              addressList:
                description: addressList is a summary for kubectl get.
                type: string
              addresses:
                description: addresses lists the reserved IPs. Clearing it may change
                  them.
                items:
                  description: ReservedAddress is an address that a reservation holds.
                  properties:
                    address:
                      description: address is the reserved IP.
                      maxLength: 45
                      type: string
                    lastUsedBy:
                      description: lastUsedBy lists Services that regain the address
                        if recreated.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    pool:
                      description: pool is empty if no valid pool contains the address.
                      type: string
                    state:
                      description: state is Free, InUse or Waiting (for another Service
                        to release it).
                      enum:
                      - Free
                      - InUse
                      - Waiting
                      type: string
                    usedBy:
                      description: usedBy lists Services as namespace/name.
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
              held:
                description: held is "reserved/requested".
                type: string
              inUse:
                description: inUse counts addresses in use.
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
