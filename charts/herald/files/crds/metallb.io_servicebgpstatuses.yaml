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
          ServiceBGPStatus shows the routers to which a node announces a Service with
          BGP. The speaker of the node writes it, as long as nodes times Services with
          BGP are at most speaker.bgpStatusLimit of the chart. Herald itself does not
          read it. It has no status subresource, like ServiceL2Status.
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
                description: message names the addresses of the Service that no session
                  carries.
                type: string
              node:
                description: node is the node that announces.
                type: string
              peers:
                description: |-
                  peers are the names of the BGPPeer objects, sorted. Whether the router
                  has the route depends on the session; see BGPSession.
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
