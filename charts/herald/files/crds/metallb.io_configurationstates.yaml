---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: configurationstates.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: ConfigurationState
    listKind: ConfigurationStateList
    plural: configurationstates
    singular: configurationstate
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.result
      name: Result
      type: string
    - jsonPath: .status.errorSummary
      name: ErrorSummary
      type: string
    - jsonPath: .status.unreachable
      name: Unreachable
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ConfigurationState says whether one program (the controller, or the speaker
          of a node) could use the whole configuration. The labels
          metallb.io/component-type and metallb.io/node-name say which program.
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
          status:
            description: status is what the program says.
            properties:
              bgpStatusLimit:
                description: |-
                  bgpStatusLimit is set if this speaker writes no ServiceBGPStatus objects:
                  nodes times Services with BGP are more than this limit.
                format: int32
                type: integer
              conditions:
                description: |-
                  conditions holds poolReconcilerValid (controller) or
                  configReconcilerValid (speaker).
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
              controlPlane:
                description: controlPlane is set if this node takes part in serving
                  the address of the control plane.
                properties:
                  addresses:
                    description: addresses are those of the control plane. No pool
                      gives them out.
                    items:
                      type: string
                    maxItems: 2
                    type: array
                    x-kubernetes-list-type: atomic
                  apiServer:
                    description: |-
                      apiServer is how the API server of this node answers /readyz: Ready, Answering
                      (with anything but 200), Silent or NotListening.
                    type: string
                  problem:
                    description: problem says what is wrong on this node, and how
                      to mend it.
                    type: string
                  serves:
                    description: |-
                      serves means that this node answers ARP and NDP for the addresses, or wants
                      routers to send it their clients.
                    type: boolean
                  unheard:
                    description: unheard are the host names of the other nodes that
                      this one no longer hears.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - addresses
                type: object
              errorSummary:
                description: errorSummary holds what is wrong with which object; empty
                  if Valid.
                type: string
              interfaces:
                description: |-
                  interfaces are the network interfaces on which this speaker can answer,
                  sorted. An empty list means none; no list means that it is not known.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              leases:
                additionalProperties:
                  items:
                    description: Lease is what a DHCP server has given to a Service,
                      or is asked for.
                    properties:
                      address:
                        description: address is the leased address; empty while there
                          is none.
                        type: string
                      mac:
                        description: |-
                          mac is the made-up MAC address by which the server knows the Service. Use
                          it for a fixed lease.
                        type: string
                      problem:
                        description: problem says why the last request has failed.
                        type: string
                      server:
                        description: server is the address of the server that has
                          given it.
                        type: string
                      service:
                        description: service is the namespace and the name of the
                          Service.
                        type: string
                      since:
                        description: since is when the server was last asked for it
                          with success.
                        format: date-time
                        type: string
                      until:
                        description: until is when the lease ends.
                        format: date-time
                        type: string
                    required:
                    - mac
                    - service
                    type: object
                  type: array
                description: |-
                  leases are those that this speaker has asked a DHCP server for, by the name
                  of their pool.
                type: object
              networks:
                description: networks are the networks of these interfaces, sorted.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              port:
                description: port is the memberlist port of this speaker.
                format: int32
                type: integer
              preferredPrefixes:
                description: |-
                  preferredPrefixes are the IPv6 prefixes among networks that routers prefer,
                  sorted. They are only reported while a pool follows a prefix.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              result:
                description: result is Valid, Invalid (some object is not used) or
                  Unknown.
                enum:
                - Valid
                - Invalid
                - Unknown
                type: string
              rules:
                description: rules is set if this speaker may set rules in the kernel
                  (speaker.netAdmin).
                properties:
                  connections:
                    description: |-
                      connections is the number of TCP connections that this node still serves for
                      addresses that have left it. It may be ten seconds old.
                    format: int32
                    type: integer
                  idle:
                    description: idle means that this node has no address, and no
                      such connections.
                    type: boolean
                  problem:
                    description: problem says which rules do not work, and how to
                      mend that.
                    type: string
                type: object
              sideNetworks:
                description: |-
                  sideNetworks are those of networks whose interface does not have the default
                  route, while another one does.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              standingIn:
                description: |-
                  standingIn are the nodes whose speakers are away, and for whose addresses this
                  speaker answers with the MAC address of that node, sorted.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              strictNetworks:
                description: |-
                  strictNetworks are those of sideNetworks whose interface has rp_filter=1, and so
                  drops requests that come through a router.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unreachable:
                description: |-
                  unreachable are the nodes whose speakers this speaker does not hear, sorted.
                  They are dead, or packets to the memberlist port (--ml-bindport, TCP and UDP)
                  do not get through. In a large cluster, each speaker looks after 16 nodes.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
