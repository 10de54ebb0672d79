---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: bgpsessions.heraldlb.io
spec:
  conversion:
    strategy: None
  group: heraldlb.io
  names:
    kind: BGPSession
    listKind: BGPSessionList
    plural: bgpsessions
    singular: bgpsession
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.node
      name: Node
      type: string
    - jsonPath: .status.peer
      name: Peer
      type: string
    - jsonPath: .status.state
      name: State
      type: string
    - jsonPath: .status.since
      name: Since
      type: date
    - jsonPath: .status.prefixesSent
      name: Prefixes
      type: integer
    - jsonPath: .status.holdTime
      name: Hold
      type: string
    - jsonPath: .status.bfdState
      name: BFD
      type: string
    - jsonPath: .status.peerAddress
      name: Address
      priority: 1
      type: string
    - jsonPath: .status.lastError
      name: Last Error
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          BGPSession reports the state of the BGP session between one node and one router. The node's speaker creates and
          updates it.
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
            description: status is the state of the session, as observed by the speaker.
            properties:
              bfdState:
                description: bfdState is the state of the BFD session with the router,
                  as defined in RFC 5880. It is empty if BFD is not used.
                enum:
                - ""
                - AdminDown
                - Down
                - Init
                - Up
                type: string
              gateway:
                description: |-
                  gateway is the default gateway that the node peers with, in the form ADDRESS%INTERFACE. It is set only if the
                  BGPPeer uses defaultGateways.
                type: string
              gracefulRestartTime:
                description: |-
                  gracefulRestartTime is how long the router keeps the node's routes while its speaker restarts. It is set only if
                  the session is up, and has negotiated graceful restart.
                type: string
              holdTime:
                description: |-
                  holdTime is the hold time in use: the lower of the node's proposal and the router's. 0s means that the hold
                  timer is disabled. It is set only while the session is established.
                type: string
              inUse:
                description: |-
                  inUse is true while the speaker does not connect because another program or BGPPeer on the node has a session
                  with the router, or had one recently.
                type: boolean
              lastError:
                description: |-
                  lastError describes the current problem with the session or, if there is none, why the session last closed or
                  failed to connect.
                type: string
              node:
                description: node is the name of the node at the local end of the
                  session.
                type: string
              peer:
                description: peer is the name of the BGPPeer that configures the session.
                type: string
              peerAddress:
                description: peerAddress is the IP address of the router. It is empty
                  until the address is known.
                type: string
              prefixesSent:
                description: |-
                  prefixesSent is the number of prefixes advertised to the router. In clusters that exceed the
                  speaker.bgpStatusLimit chart value, it is updated only when it changes by more than 10%.
                format: int32
                type: integer
              rejectedHoldTime:
                description: |-
                  rejectedHoldTime is the default hold time if the router has rejected it, so that the node has proposed a longer
                  one. It is set only while the session is established.
                type: string
              since:
                description: since is the time at which the session last came up or
                  went down.
                format: date-time
                type: string
              state:
                description: state is the BGP state of the session, as defined in
                  RFC 4271. The session is up if the state is Established.
                enum:
                - Idle
                - Connect
                - Active
                - OpenSent
                - OpenConfirm
                - Established
                type: string
              unsentFamilies:
                description: |-
                  unsentFamilies lists the IP families whose routes cannot be sent on this session, because the router did not
                  negotiate the family or the node has no suitable next hop.
                items:
                  enum:
                  - IPv4
                  - IPv6
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: atomic
              waiting:
                description: |-
                  waiting lists the Services, as namespace/name, whose routes are held back until kube-proxy can forward their
                  traffic on this node. At most 1000 are listed.
                items:
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
