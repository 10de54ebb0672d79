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
        description: BGPSession reports a node's session with a router.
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
            description: status is the observed state.
            properties:
              bfdState:
                description: bfdState is empty without BFD.
                enum:
                - ""
                - AdminDown
                - Down
                - Init
                - Up
                type: string
              gateway:
                description: gateway is the peer as ADDRESS%INTERFACE, with defaultGateways.
                type: string
              lastError:
                description: lastError is why the session closed or failed.
                type: string
              node:
                description: node is the name of the node.
                type: string
              peer:
                description: peer is the BGPPeer's name.
                type: string
              peerAddress:
                description: peerAddress is the router's address.
                type: string
              prefixesSent:
                description: prefixesSent counts advertised prefixes, to within 10%
                  above speaker.bgpStatusLimit.
                format: int32
                type: integer
              since:
                description: since is the last up or down transition.
                format: date-time
                type: string
              state:
                description: state is the state of the session.
                enum:
                - Idle
                - Connect
                - Active
                - OpenSent
                - OpenConfirm
                - Established
                type: string
              unsentFamilies:
                description: unsentFamilies lists families that were not negotiated
                  or lack a next hop.
                items:
                  enum:
                  - IPv4
                  - IPv6
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: atomic
              waiting:
                description: waiting lists Services whose routes await kube-proxy.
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
