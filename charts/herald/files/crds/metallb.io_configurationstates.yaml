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
          ConfigurationState reports whether the controller or a speaker has accepted the configuration. A speaker also reports
          the state of its node. Herald creates these objects, and the metallb.io/component-type and metallb.io/node-name
          labels identify the component.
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
            description: status is the state that the component reports. The controller
              sets only result, errorSummary and conditions.
            properties:
              arpOnly:
                description: arpOnly lists unreachable nodes that keep their VIPs
                  only because they still answer ARP or NDP for them.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              bgpStatusLimit:
                description: |-
                  bgpStatusLimit is the configured maximum number of ServiceBGPStatus objects in the cluster (the
                  speaker.bgpStatusLimit chart value). It is set only while the speaker has stopped writing those objects, because
                  the number of nodes times the number of BGP Services has exceeded the limit.
                format: int32
                type: integer
              checksBlocked:
                description: |-
                  checksBlocked lists the nodes on which this speaker cannot run health checks, because neither kube-proxy (TCP
                  port 10256) nor the kubelet (TCP port 10250) is reachable.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                description: |-
                  conditions reports the validation result as a condition, of type poolReconcilerValid for the controller and
                  configReconcilerValid for a speaker.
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
                description: controlPlane is the state of the control-plane VIP on
                  this node. It is set only on nodes that run "speaker vip".
                properties:
                  addresses:
                    description: addresses lists the control-plane VIPs, at most one
                      per IP family.
                    items:
                      type: string
                    maxItems: 2
                    type: array
                    x-kubernetes-list-type: atomic
                  apiServer:
                    description: |-
                      apiServer is the state of this node's API server, according to its /readyz endpoint: Ready, Responding (with a
                      status other than 200), NotResponding or NotListening.
                    type: string
                  problem:
                    description: |-
                      problem describes what is wrong with the control-plane VIP on this node. It is empty if there is no known
                      problem.
                    type: string
                  serving:
                    description: serving is true if this node currently announces
                      the control-plane VIPs.
                    type: boolean
                  unreachable:
                    description: unreachable lists the other control-plane nodes from
                      which this node receives no heartbeats.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - addresses
                type: object
              dataPlane:
                description: |-
                  dataPlane is the component that forwards Service traffic on this node: kube-proxy, Netfilter (another proxy that
                  uses netfilter or IPVS), Cilium, eBPF (another eBPF data plane), or Unknown. Connection handoff and egress IPs
                  are unavailable with Cilium and eBPF.
                type: string
              downSubnets:
                additionalProperties:
                  type: string
                description: downSubnets maps each subnet of an interface that has
                  lost its link or its connectivity to that interface.
                type: object
              drained:
                description: |-
                  drained is true once a node with the heraldlb.io/drain annotation has released the VIPs and withdrawn the routes
                  of all Services. It may still be serving existing connections.
                type: boolean
              errorSummary:
                description: errorSummary describes the invalid objects and their
                  errors. It is empty if the result is Valid.
                type: string
              failover:
                description: failover contains the settings that determine how soon
                  this node's L2 VIPs move to another node after a failure.
                properties:
                  bonds:
                    description: bonds lists the Linux bonds that carry the traffic
                      of this node's L2 interfaces.
                    items:
                      description: BondStatus describes a bond of a node.
                      properties:
                        balancesLoad:
                          description: |-
                            balancesLoad is true if several members carry traffic at the same time. A failed member can then make healthy
                            nodes appear dead, so this node waits for recoveryTime before it takes over their VIPs.
                          type: boolean
                        mode:
                          description: mode is the bonding mode, such as active-backup
                            or 802.3ad.
                          type: string
                        name:
                          description: name is the name of the bond interface, such
                            as bond0.
                          type: string
                        recoveryTime:
                          description: |-
                            recoveryTime is how long Herald waits for the bond to recover from the failure of a member before it moves the
                            node's VIPs, as a duration of up to 5s. This wait runs concurrently with the dead interval.
                          type: string
                        settings:
                          description: settings summarizes the bond's mode and link
                            monitoring options, such as "active-backup, miimon 100".
                          type: string
                        warning:
                          description: |-
                            warning explains why the bond recovers too slowly for Herald to wait for it, and which setting to change. It is
                            empty if the bond recovers in time.
                          type: string
                      required:
                      - name
                      - recoveryTime
                      - settings
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  deadInterval:
                    description: |-
                      deadInterval is how long a node may be silent before its VIPs move, as a duration such as 2s. It is the value of
                      the speaker.failoverAfter chart value.
                    type: string
                required:
                - deadInterval
                type: object
              health:
                description: |-
                  health describes the problems that health checks have found on this node. It is omitted if there are none, or if
                  health checks are disabled.
                properties:
                  conntrackFull:
                    description: |-
                      conntrackFull is true if the node's conntrack table has reached nf_conntrack_max. It is reported only while there
                      are unanswered ports.
                    type: boolean
                  forwardingOff:
                    description: |-
                      forwardingOff lists the IP forwarding sysctls that are disabled, and must be set to 1 for this node to forward
                      Service traffic.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  kubeProxy:
                    description: |-
                      kubeProxy is the way in which kube-proxy has failed: Hung if it is unresponsive or unhealthy, or Down if it has
                      exited. It is set once the failure has lasted for ten seconds.
                    type: string
                  unanswered:
                    description: |-
                      unanswered lists the Service ports on which most new TCP connections to this node get no response. At most 100
                      are listed.
                    items:
                      description: UnansweredPort is a port of a VIP whose clients
                        get no answer on one node.
                      properties:
                        service:
                          description: service is the Service that the port belongs
                            to, as namespace/name.
                          type: string
                        target:
                          description: target is the VIP and port that the clients
                            connect to, as IP:port.
                          type: string
                      required:
                      - service
                      - target
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  unansweredCount:
                    description: unansweredCount is the total number of unanswered
                      ports, including any that do not fit in the unanswered list.
                    format: int32
                    type: integer
                type: object
              hung:
                description: |-
                  hung lists the nodes that this speaker considers hung: their kernel responds, but their speaker, kubelet and
                  kube-proxy do not.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              interfaces:
                description: |-
                  interfaces lists the network interfaces on which this node can answer ARP and NDP requests. An empty list means
                  that there are none. The field is omitted if the speaker has not reported them.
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
                        description: address is the leased IP address. It is empty
                          until the lease is granted.
                        type: string
                      mac:
                        description: |-
                          mac is the MAC address that Herald generates to identify the Service to the DHCP server. Use it to configure a
                          static lease on the server.
                        type: string
                      problem:
                        description: problem describes why the last DHCP request failed.
                          It is empty if the request succeeded.
                        type: string
                      server:
                        description: server is the IP address of the DHCP server that
                          granted the lease.
                        type: string
                      service:
                        description: service is the Service for which the lease is
                          requested, as namespace/name.
                        type: string
                      since:
                        description: since is the time at which the lease was last
                          granted or renewed.
                        format: date-time
                        type: string
                      unconfirmed:
                        description: |-
                          unconfirmed is an address that one node has obtained and a second node has yet to confirm. It is set only in the
                          status of an IPAddressPool.
                        type: string
                      until:
                        description: until is the time at which the lease expires
                          unless it is renewed.
                        format: date-time
                        type: string
                    required:
                    - mac
                    - service
                    type: object
                  type: array
                description: leases contains the DHCP leases that this speaker has
                  requested, keyed by the name of the IPAddressPool.
                type: object
              lostIP:
                description: lostIP is the IP address on which this speaker listens
                  for other speakers, if the node no longer has it.
                type: string
              nodeIPs:
                description: nodeIPs lists the InternalIP and ExternalIP addresses
                  of the Node that are configured on one of its interfaces.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              port:
                description: port is the TCP and UDP port on which this speaker listens
                  for other speakers (the memberlist port).
                format: int32
                type: integer
              preferredPrefixes:
                description: |-
                  preferredPrefixes lists the IPv6 prefixes in which this node has an address that is not deprecated. It is set
                  only if an IPAddressPool uses ipv6Prefix.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              proxyingFor:
                description: |-
                  proxyingFor lists the nodes on whose behalf this speaker answers ARP and NDP requests, because their speakers are
                  down while the nodes still serve traffic.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              result:
                description: |-
                  result is the result of validating the configuration: Valid, Invalid if at least one object is invalid, or
                  Unknown if the configuration could not be read.
                enum:
                - Valid
                - Invalid
                - Unknown
                type: string
              rules:
                description: |-
                  rules is the state of the nftables and routing rules that implement connection handoff, policy routing and egress
                  IPs on this node. It is set only if the speaker.netAdmin chart value is true.
                properties:
                  connections:
                    description: |-
                      connections is the number of TCP connections that this node still serves for VIPs that have moved to other nodes.
                      It can be up to ten seconds out of date.
                    format: int32
                    type: integer
                  egress:
                    description: |-
                      egress lists the Services whose Pods on this node use the LoadBalancer IP as the source address of outbound
                      connections.
                    items:
                      description: EgressStatus is a Service whose Pods on one node
                        use its LoadBalancer IP as their source IP.
                      properties:
                        problem:
                          description: |-
                            problem describes which outbound connections of the Pods are dropped, and why. It is empty if there is no known
                            problem.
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
                    description: |-
                      firewall lists the ways in which a firewall or other software interferes with Herald's rules, each with a
                      suggested fix.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  handoffBlocked:
                    description: |-
                      handoffBlocked is true if packets forwarded between nodes for connection handoff are being dropped. The firewall
                      field contains the details.
                    type: boolean
                  idle:
                    description: idle is true if this node announces no VIPs, advertises
                      no routes, and has no remaining connections.
                    type: boolean
                  limits:
                    description: limits lists the connection handoff limits that this
                      node is exceeding, or has exceeded in the last ten minutes.
                    items:
                      description: HandoffLimit is a connection handoff limit that
                        a node has reached.
                      properties:
                        limit:
                          description: |-
                            limit identifies the limit: ChainLength (too many nodes serve a VIP), Subnets (those nodes are in different
                            subnets), Timeout (connections outlasted the handoff timeout), or Rate (too many packets per second had to be
                            forwarded).
                          type: string
                        problem:
                          description: problem describes the effect on connections,
                            and how to avoid it.
                          type: string
                      required:
                      - limit
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  longestChain:
                    description: |-
                      longestChain is the number of nodes in the longest BGP handoff chain that includes this node. A handoff chain is
                      the sequence of nodes through which a packet is forwarded until it reaches the node that has its connection.
                    format: int32
                    type: integer
                  nodesInOtherSubnets:
                    description: |-
                      nodesInOtherSubnets lists nodes that advertise the same VIP as this node from a different subnet, which prevents
                      connection handoff. One node is listed for each affected VIP.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  problem:
                    description: problem describes why some of the rules are not in
                      effect. It is empty if all of them are.
                    type: string
                  unsupported:
                    description: |-
                      unsupported lists the features that are disabled, for one or both IP families, because the kernel did not support
                      them when the speaker started.
                    items:
                      description: UnsupportedFeature is a feature that the kernel
                        of a node lacks.
                      properties:
                        feature:
                          description: 'feature is the name of the disabled feature:
                            ConnectionHandoff, PolicyRouting or Egress.'
                          type: string
                        problem:
                          description: problem describes the kernel version or modules
                            that the feature requires.
                          type: string
                      required:
                      - feature
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              saveError:
                description: saveError is why this speaker cannot save its plan, which
                  it needs to restart without the API server.
                type: string
              secondarySubnets:
                description: |-
                  secondarySubnets lists the subnets whose interface has no default route. Without policy routing, replies from a
                  VIP in such a subnet to a remote client leave through a different interface.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              secretErrors:
                additionalProperties:
                  type: string
                description: secretErrors maps the name of each unusable BGP password
                  Secret to what is wrong with it.
                type: object
              strictRPFSubnets:
                description: |-
                  strictRPFSubnets lists the IPv4 subnets in secondarySubnets whose interface uses strict reverse path filtering
                  (rp_filter=1), which drops requests from remote clients.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              subnets:
                description: subnets lists the subnets, as CIDRs, of the interfaces
                  on which this node can answer ARP and NDP requests.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unmonitoredInterfaces:
                description: |-
                  unmonitoredInterfaces lists the interfaces on which this node announces VIPs, but has never received a reply to
                  its link probes. If such an interface loses connectivity while its link stays up, for example because a VLAN is
                  removed from the switch, its VIPs do not fail over.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unreachable:
                description: |-
                  unreachable lists the nodes whose speakers this speaker cannot reach, either because they are down or because the
                  memberlist port is blocked. In a large cluster, each speaker reports on only some of the others.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              waitingFor:
                description: |-
                  waitingFor lists what has been delaying an announcement for more than two seconds: ServiceRules (kube-proxy has
                  not programmed the node yet), AnnounceDelay (speaker.announceDelay has not elapsed), or HealthCheckNodePort
                  (kube-proxy does not report a local endpoint yet).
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
