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
          ServiceBGPStatus reports the BGP peers to which a node advertises a Service. The node's speaker creates it for
          information only, unless the number of nodes times the number of BGP Services exceeds the speaker.bgpStatusLimit
          chart value.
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
            description: spec is always empty, because this kind only reports status.
            type: object
          status:
            description: status identifies the Service, the node that advertises it,
              and the peers.
            properties:
              message:
                description: |-
                  message identifies the Service's IPs that are not advertised because no BGP session carries their IP family. It
                  is empty if there are none.
                type: string
              node:
                description: node is the name of the node that advertises the Service.
                type: string
              peers:
                description: |-
                  peers lists the names of the BGPPeers to which the node is configured to advertise the Service. BGPSession
                  objects report whether those sessions are up.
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
