---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: servicel2statuses.metallb.io
spec:
  conversion:
    strategy: None
  group: metallb.io
  names:
    kind: ServiceL2Status
    listKind: ServiceL2StatusList
    plural: servicel2statuses
    singular: servicel2status
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.node
      name: Allocated Node
      type: string
    - jsonPath: .status.serviceName
      name: Service Name
      type: string
    - jsonPath: .status.serviceNamespace
      name: Service Namespace
      type: string
    - jsonPath: .status.reason
      name: Problem
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ServiceL2Status shows the node that announces a Service with ARP and NDP, or
          that should announce it and cannot. The speaker of the node writes it.

          It has no status subresource, so that one request creates the whole object.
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
              conflictingNodes:
                description: |-
                  conflictingNodes are the other nodes of the cluster that answer for the IP
                  that message is about.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              conflicts:
                description: |-
                  conflicts lists the IPs of the Service that the node does not announce because another host
                  uses them.
                items:
                  description: AddressConflict is an IP that another host on the L2
                    segment uses.
                  properties:
                    address:
                      description: address is the conflicting IP.
                      maxLength: 45
                      type: string
                    mac:
                      description: mac is the MAC address of the other host.
                      type: string
                  required:
                  - address
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - address
                x-kubernetes-list-type: map
              interfaces:
                description: |-
                  interfaces are the network interfaces the node answers on. Without any, the
                  node does not announce the Service, and reason says why.
                items:
                  description: InterfaceInfo is a network interface of a node.
                  properties:
                    name:
                      description: name is the name of the interface.
                      type: string
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              message:
                description: message explains reason.
                type: string
              node:
                description: node is the node that answers ARP and NDP for the Service.
                type: string
              reason:
                description: reason is AddressConflict or ReversePathFilter, or empty
                  if all is well.
                type: string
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
