---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: servicebgpstatuses.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: ServiceBGPStatus
    listKind: ServiceBGPStatusList
    plural: servicebgpstatuses
    singular: servicebgpstatus
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.node
      name: Node
      type: string
    - jsonPath: .status.serviceName
      name: Service Name
      type: string
    - jsonPath: .status.serviceNamespace
      name: Service Namespace
      type: string
    - jsonPath: .status.peers
      name: Peers
      priority: 1
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ServiceBGPStatus reports the peers that a node advertises a Service to. It is informational, and not written
          above speaker.bgpStatusLimit.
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
            description: spec is empty.
            type: object
          status:
            description: status is the observed state.
            properties:
              message:
                description: message lists IPs that no session carries.
                type: string
              node:
                description: node is the node that announces.
                type: string
              peers:
                description: peers names BGPPeers. See BGPSession for their state.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              serviceName:
                description: serviceName is the name of the Service.
                type: string
              serviceNamespace:
                description: serviceNamespace is the namespace of the Service.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources: {}
