---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: bfdprofiles.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: BFDProfile
    listKind: BFDProfileList
    plural: bfdprofiles
    singular: bfdprofile
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.passiveMode
      name: Passive Mode
      type: boolean
    - jsonPath: .spec.transmitInterval
      name: Transmit Interval
      type: integer
    - jsonPath: .spec.receiveInterval
      name: Receive Interval
      type: integer
    - jsonPath: .spec.detectMultiplier
      name: Multiplier
      type: integer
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
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          BFDProfile is a set of Bidirectional Forwarding Detection (BFD, RFC 5880) settings. A BGPPeer refers to a profile to
          detect failures faster than the BGP hold timer can.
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
            description: spec defines the settings of the BFD sessions that use this
              profile.
            properties:
              detectMultiplier:
                default: 3
                description: |-
                  detectMultiplier is the number of consecutive packets from the node that must be lost before the router declares
                  the session down. Defaults to 3.
                format: int32
                maximum: 255
                minimum: 2
                type: integer
              echoInterval:
                default: 50
                description: |-
                  echoInterval is the interval between BFD echo packets, in milliseconds. It is accepted for compatibility with
                  MetalLB and has no effect, because Herald does not support BFD echo. Defaults to 50.
                format: int32
                maximum: 60000
                minimum: 10
                type: integer
              echoMode:
                description: |-
                  echoMode requests the BFD echo function. It is accepted for compatibility with MetalLB and has no effect, because
                  Herald does not support BFD echo.
                type: boolean
              minimumTtl:
                default: 254
                description: |-
                  minimumTtl is the lowest TTL that an incoming BFD packet may have. It applies only to multihop sessions. Defaults
                  to 254.
                format: int32
                maximum: 254
                minimum: 1
                type: integer
              passiveMode:
                description: passiveMode makes the node wait for a BFD packet from
                  the router before it sends any. Defaults to false.
                type: boolean
              receiveInterval:
                default: 300
                description: |-
                  receiveInterval is the shortest interval at which the node is willing to receive BFD control packets, in
                  milliseconds. Defaults to 300.
                format: int32
                maximum: 60000
                minimum: 10
                type: integer
              transmitInterval:
                default: 300
                description: |-
                  transmitInterval is the shortest interval at which the node sends BFD control packets, in milliseconds. The
                  router can negotiate a longer one. Defaults to 300.
                format: int32
                maximum: 60000
                minimum: 10
                type: integer
            type: object
          status:
            description: status reports whether the profile is valid.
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
