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
    - jsonPath: .status.hung
      name: Hung
      priority: 1
      type: string
    - jsonPath: .status.health.kubeProxy
      name: KubeProxy
      priority: 1
      type: string
    - jsonPath: .status.health.unansweredCount
      name: Unanswered
      priority: 1
      type: integer
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ConfigurationState reports the state of the controller or a speaker, identified by the
          metallb.io/component-type and metallb.io/node-name labels.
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
            description: status is the state that the component reports.
            properties:
              arpOnly:
                description: arpOnly lists unreachable nodes that keep their VIPs
                  only because they still answer ARP or NDP for them.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              bgpStatusLimit:
                description: bgpStatusLimit is set when exceeded, which disables ServiceBGPStatus
                  objects.
                format: int32
                type: integer
              checksBlocked:
                description: 'checksBlocked lists nodes that cannot be health checked:
                  TCP ports 10256 and 10250 do not respond.'
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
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
                description: controlPlane is set on control-plane VIP candidates.
                properties:
                  addresses:
                    description: addresses lists the control-plane VIPs.
                    items:
                      type: string
                    maxItems: 2
                    type: array
                    x-kubernetes-list-type: atomic
                  apiServer:
                    description: 'apiServer is the /readyz result: Ready, Responding
                      (not 200), NotResponding or NotListening.'
                    type: string
                  problem:
                    description: problem describes any error.
                    type: string
                  serving:
                    description: serving means this node announces the VIPs.
                    type: boolean
                  unreachable:
                    description: unreachable lists control-plane hosts whose heartbeats
                      are missing.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - addresses
                type: object
              dataPlane:
                description: |-
                  dataPlane is kube-proxy, Netfilter (another proxy), Cilium, eBPF or Unknown. Cilium and eBPF disable
                  connection handoff and egress IPs.
                type: string
              drained:
                description: drained means the node has released its VIPs and routes.
                  Connections may remain.
                type: boolean
              errorSummary:
                description: errorSummary lists invalid objects and their errors.
                type: string
              externalIPs:
                description: externalIPs lists the ExternalIP addresses of the Node
                  that are configured on one of its interfaces.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              failover:
                description: failover reports L2 failover timing.
                properties:
                  bonds:
                    description: bonds lists bonds under the L2 interfaces.
                    items:
                      description: BondStatus describes a bond of a node.
                      properties:
                        balancesLoad:
                          description: balancesLoad means several members are active,
                            so this node waits recoveryTime before any takeover.
                          type: boolean
                        mode:
                          description: mode is the bonding mode.
                          type: string
                        name:
                          description: name is the interface name.
                          type: string
                        recoveryTime:
                          description: recoveryTime overlaps with the dead interval.
                          type: string
                        settings:
                          description: settings summarizes the mode and timers.
                          type: string
                        warning:
                          description: warning explains a bond that recovers too slowly.
                          type: string
                      required:
                      - name
                      - recoveryTime
                      - settings
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  deadInterval:
                    description: deadInterval is the value of --failover-after.
                    type: string
                required:
                - deadInterval
                type: object
              health:
                description: health reports failing health checks.
                properties:
                  conntrackFull:
                    description: conntrackFull means nf_conntrack_max was reached.
                      Only set with unanswered.
                    type: boolean
                  forwardingOff:
                    description: forwardingOff lists forwarding sysctls that must
                      be set to 1.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  kubeProxy:
                    description: kubeProxy is Hung (unhealthy) or Down (exited), after
                      ten seconds.
                    type: string
                  unanswered:
                    description: unanswered lists ports where most new TCP connections
                      get no answer.
                    items:
                      description: UnansweredPort is a port of a VIP whose clients
                        get no answer on one node.
                      properties:
                        service:
                          description: service is namespace/name.
                          type: string
                        target:
                          description: target is IP:port.
                          type: string
                      required:
                      - service
                      - target
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  unansweredCount:
                    description: unansweredCount is the total, even if unanswered
                      is truncated.
                    format: int32
                    type: integer
                type: object
              hung:
                description: hung lists nodes where only the kernel responds.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              interfaces:
                description: interfaces lists usable L2 interfaces. Empty means none;
                  absent means unknown.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              leases:
                additionalProperties:
                  items:
                    description: Lease is the DHCP lease of one Service, granted or
                      pending.
                    properties:
                      address:
                        description: address is empty until granted.
                        type: string
                      mac:
                        description: mac is the generated MAC address, for static
                          leases.
                        type: string
                      problem:
                        description: problem is the last error.
                        type: string
                      server:
                        description: server is the DHCP server's IP.
                        type: string
                      service:
                        description: service is namespace/name.
                        type: string
                      since:
                        description: since is the last grant or renewal.
                        format: date-time
                        type: string
                      unconfirmed:
                        description: unconfirmed is an address awaiting a second node's
                          confirmation.
                        type: string
                      until:
                        description: until is the expiry time.
                        format: date-time
                        type: string
                    required:
                    - mac
                    - service
                    type: object
                  type: array
                description: leases holds DHCP leases by pool.
                type: object
              port:
                description: port is the memberlist port.
                format: int32
                type: integer
              preferredPrefixes:
                description: preferredPrefixes lists non-deprecated IPv6 prefixes,
                  if a pool uses ipv6Prefix.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              proxyingFor:
                description: proxyingFor lists nodes for which this speaker proxies
                  ARP and NDP.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              result:
                description: result is Valid, Invalid or Unknown.
                enum:
                - Valid
                - Invalid
                - Unknown
                type: string
              rules:
                description: rules is set with speaker.netAdmin.
                properties:
                  connections:
                    description: connections counts TCP connections remaining after
                      a handoff. It lags up to ten seconds.
                    format: int32
                    type: integer
                  egress:
                    description: egress lists Services whose local Pods use their
                      egress IP.
                    items:
                      description: EgressStatus is a Service whose Pods on one node
                        use its LoadBalancer IP as their source IP.
                      properties:
                        problem:
                          description: problem describes dropped connections.
                          type: string
                        service:
                          description: service is the Service, as namespace/name.
                          type: string
                      required:
                      - service
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  firewall:
                    description: firewall describes interference from other software.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  handoffBlocked:
                    description: handoffBlocked means handoff packets are dropped;
                      see firewall.
                    type: boolean
                  idle:
                    description: idle means no VIPs, routes or connections remain.
                    type: boolean
                  limits:
                    description: limits lists handoff limits reached in the last ten
                      minutes.
                    items:
                      description: HandoffLimit is a connection handoff limit that
                        a node has reached.
                      properties:
                        limit:
                          description: limit is ChainLength, Subnets, Timeout or Rate.
                          type: string
                        problem:
                          description: problem describes the impact and fix.
                          type: string
                      required:
                      - limit
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  longestChain:
                    description: longestChain counts the nodes in this node's longest
                      BGP handoff chain.
                    format: int32
                    type: integer
                  nodesInOtherSubnets:
                    description: nodesInOtherSubnets lists nodes that prevent BGP
                      handoff by being in another subnet, one per affected VIP.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  problem:
                    description: problem describes failing rules.
                    type: string
                  unsupported:
                    description: unsupported lists features the kernel lacked at startup,
                      per IP family.
                    items:
                      description: UnsupportedFeature is a feature that the kernel
                        of a node lacks.
                      properties:
                        feature:
                          description: feature is ConnectionHandoff, PolicyRouting
                            or Egress.
                          type: string
                        problem:
                          description: problem names the required kernel version or
                            modules.
                          type: string
                      required:
                      - feature
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              secondarySubnets:
                description: secondarySubnets lists subnets off the default route's
                  interface.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              secretErrors:
                additionalProperties:
                  type: string
                description: secretErrors maps the name of each missing or malformed
                  BGP password Secret to what is wrong with it.
                type: object
              strictRPFSubnets:
                description: strictRPFSubnets lists secondarySubnets where rp_filter=1
                  drops routed requests.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              subnets:
                description: subnets lists the CIDRs of the usable interfaces.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unmonitoredInterfaces:
                description: |-
                  unmonitoredInterfaces lists interfaces whose probes were never answered. Their VIPs would not fail over on
                  VLAN loss.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unreachable:
                description: |-
                  unreachable lists monitored nodes whose heartbeats are missing: they are down, or the memberlist port is
                  blocked.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              waitingFor:
                description: |-
                  waitingFor lists what has delayed an announcement for more than two seconds: ServiceRules, AnnounceDelay or
                  HealthCheckNodePort.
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
