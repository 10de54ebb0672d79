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
    - jsonPath: .status.address
      name: Address
      priority: 1
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ServiceL2Status reports that a node announces a Service with ARP or NDP, or why the elected node cannot. The node's
          speaker creates and updates it.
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
            description: status identifies the Service, and the node and interfaces
              that announce it.
            properties:
              address:
                description: |-
                  address is the IP address that this object describes. It is set only if the Service's IPs are announced
                  separately, possibly by different nodes. If empty, the object describes all of them.
                maxLength: 45
                type: string
              conflictingNodes:
                description: conflictingNodes lists the other nodes in the cluster
                  that also answer ARP or NDP requests for the IP.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              conflicts:
                description: conflicts lists the Service's IPs that the node does
                  not announce because another host uses them.
                items:
                  description: AddressConflict is an IP that another host on the L2
                    segment uses.
                  properties:
                    address:
                      description: address is the conflicting IP.
                      maxLength: 45
                      type: string
                    mac:
                      description: mac is the other host's MAC address.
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
                  interfaces lists the network interfaces on which the node answers ARP and NDP requests for the Service. If it is
                  empty, the node does not announce the Service, and reason explains why.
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
                description: message is a human-readable description of the problem
                  and how to fix it. It is set together with reason.
                type: string
              node:
                description: node is the name of the node that was elected to announce
                  the Service.
                type: string
              reason:
                description: |-
                  reason identifies a problem with the announcement: AddressConflict if another host uses the IP, or
                  ReversePathFilter if rp_filter drops the clients' requests. It is empty if there is no known problem.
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
