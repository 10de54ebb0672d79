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
    - jsonPath: .status.health.failedVIPCount
      name: FailedVIPs
      priority: 1
      type: integer
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ConfigurationState reports whether one component (the controller, or the speaker of a node) could
          apply the whole configuration. The labels metallb.io/component-type and metallb.io/node-name
          identify the component.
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
              bgpStatusLimit:
                description: |-
                  bgpStatusLimit is set if this speaker writes no ServiceBGPStatus objects, because the number
                  of nodes times the number of BGP Services exceeds this limit.
                format: int32
                type: integer
              checksBlocked:
                description: |-
                  checksBlocked lists the nodes whose speakers run, while neither kube-proxy (TCP port 10256) nor
                  the kubelet (10250) responds to this speaker, sorted. It would not notice if they hung.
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
                description: controlPlane is set if this node is a candidate for the
                  control-plane VIP.
                properties:
                  addresses:
                    description: addresses lists the control-plane VIPs. Only a pool
                      with spec.controlPlane allocates them.
                    items:
                      type: string
                    maxItems: 2
                    type: array
                    x-kubernetes-list-type: atomic
                  apiPort:
                    description: apiPort is the TCP port of the VIPs that leads to
                      the API server.
                    format: int32
                    type: integer
                  apiPortBlocked:
                    description: |-
                      apiPortBlocked means that a Service shares a VIP, and that this node gets no answer at apiPort of
                      that VIP, although the VIP answers ping and the owner's API server responds at the owner's own IP.
                    type: boolean
                  apiServer:
                    description: |-
                      apiServer is the result of probing /readyz on the API server of this node: Ready, Responding
                      (any status but 200), NotResponding (timeout) or NotListening.
                    type: string
                  firstNodePort:
                    description: firstNodePort begins the range of ports of the VIPs
                      that lead to the NodePorts of this node.
                    format: int32
                    type: integer
                  lastNodePort:
                    description: lastNodePort ends that range.
                    format: int32
                    type: integer
                  problem:
                    description: problem says what is wrong on this node, and how
                      to fix it.
                    type: string
                  serving:
                    description: serving means that this node answers ARP and NDP
                      for the VIPs, or advertises them with BGP.
                    type: boolean
                  unreachable:
                    description: |-
                      unreachable lists the host names of the other control-plane nodes from which this one no
                      longer receives heartbeats.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - addresses
                type: object
              dataPlane:
                description: |-
                  dataPlane is what forwards this node's Service traffic: kube-proxy, Netfilter (an unidentified
                  proxy that uses netfilter or IPVS), Cilium, eBPF (any other eBPF data plane) or Unknown. With
                  Cilium and eBPF, connection draining, connection reset and egress IPs are off.
                type: string
              drained:
                description: |-
                  drained means that this speaker has seen the annotation heraldlb.io/drain on its node, and has
                  given up the VIPs and routes of all Services. The node may still serve connections.
                type: boolean
              errorSummary:
                description: errorSummary lists the invalid objects and their errors;
                  empty if Valid.
                type: string
              failover:
                description: failover says how long the backups of this node wait
                  before they take over its L2 VIPs.
                properties:
                  bonds:
                    description: bonds lists the bonds below the interfaces on which
                      this speaker can answer, sorted by name.
                    items:
                      description: BondStatus describes a bond of a node.
                      properties:
                        balancesLoad:
                          description: |-
                            balancesLoad is true if several members carry traffic at the same time. As a backup, this node
                            then waits for recoveryTime before it takes over from any node.
                          type: boolean
                        mode:
                          description: mode is the mode of the bond, as the kernel
                            names it, such as active-backup.
                          type: string
                        name:
                          description: name is the name of the bond's interface.
                          type: string
                        recoveryTime:
                          description: recoveryTime is added to the dead interval,
                            so that the bond can replace a failed member.
                          type: string
                        settings:
                          description: settings is the bond's mode and timers, for
                            people.
                          type: string
                        warning:
                          description: warning says for which failure the bond is
                            too slow to wait for, and what to change.
                          type: string
                      required:
                      - name
                      - recoveryTime
                      - settings
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  deadInterval:
                    description: deadInterval is how long a node on a plain NIC may
                      be silent (--failover-after).
                    type: string
                required:
                - deadInterval
                type: object
              health:
                description: |-
                  health is what the health checks have found wrong on this node. It is absent if they have
                  found nothing, or are turned off.
                properties:
                  conntrackFull:
                    description: |-
                      conntrackFull means that the node's conntrack table has reached net.netfilter.nf_conntrack_max,
                      so the kernel drops new connections. It is only reported together with failedVIPs.
                    type: boolean
                  failedVIPCount:
                    description: failedVIPCount is the number of such VIPs, including
                      those that do not fit in the list.
                    format: int32
                    type: integer
                  failedVIPs:
                    description: |-
                      failedVIPs lists the VIPs whose clients fail on this node. Those that it still announces come
                      first.
                    items:
                      description: FailedVIP is a VIP whose clients get no answer
                        through one node.
                      properties:
                        announced:
                          description: |-
                            announced means that this node still announces the VIP. Otherwise it has handed the VIP over,
                            or has withdrawn its route.
                          type: boolean
                        passesThrough:
                          description: |-
                            passesThrough is another node, through which probes pass while they fail through this one. So
                            the fault is on this node. If it is absent, no node is known to do better.
                          type: string
                        service:
                          description: service is the Service that has the port, as
                            namespace/name.
                          type: string
                        target:
                          description: target is the VIP and a port on which clients
                            fail, such as 192.0.2.1:80 or [2001:db8::1]:80.
                          type: string
                      required:
                      - service
                      - target
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  forwardingOff:
                    description: |-
                      forwardingOff lists the sysctls that are 0 and must be 1, because this node may have to
                      forward the traffic of a VIP to a Pod, sorted. It is only reported where kube-proxy runs.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  kubeProxy:
                    description: |-
                      kubeProxy is Hung if the node's kube-proxy does not respond or says that it is unhealthy, and
                      Down if it has ended. It is set after ten seconds, also for a replacement that serves port 10256.
                    type: string
                type: object
              hung:
                description: |-
                  hung lists the nodes whose kernels still answer this speaker, while their speakers, kubelets
                  and kube-proxies do not, sorted.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              interfaces:
                description: |-
                  interfaces lists the network interfaces on which this speaker can answer ARP and NDP, sorted.
                  An empty list means none; an absent list means unknown.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              ipvs:
                description: |-
                  ipvs means that the node has the interface kube-ipvs0, which kube-proxy creates in IPVS mode.
                  While any node has it, no further Service gets the control-plane VIP.
                type: boolean
              leases:
                additionalProperties:
                  items:
                    description: Lease is the DHCP lease of one Service, granted or
                      pending.
                    properties:
                      address:
                        description: address is the leased address; empty while there
                          is none.
                        type: string
                      mac:
                        description: |-
                          mac is the generated MAC address that identifies the Service to the server. Use it for a
                          static lease.
                        type: string
                      problem:
                        description: problem says why the last request has failed.
                        type: string
                      server:
                        description: server is the IP of the DHCP server that granted
                          the lease.
                        type: string
                      service:
                        description: service is the namespace and the name of the
                          Service.
                        type: string
                      since:
                        description: since is the time of the last successful request
                          or renewal.
                        format: date-time
                        type: string
                      unconfirmed:
                        description: |-
                          unconfirmed is another address that one node reports for this lease. It is not used unless a second
                          node confirms it.
                        type: string
                      until:
                        description: until is the time at which the lease expires.
                        format: date-time
                        type: string
                    required:
                    - mac
                    - service
                    type: object
                  type: array
                description: leases holds the DHCP leases that this speaker has requested,
                  by pool name.
                type: object
              port:
                description: port is the memberlist port of this speaker.
                format: int32
                type: integer
              preferredPrefixes:
                description: |-
                  preferredPrefixes lists the IPv6 prefixes among subnets whose preferred lifetime has not
                  expired, sorted. It is only reported while a pool has spec.ipv6Prefix.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              proxyingFor:
                description: |-
                  proxyingFor lists the nodes for which this speaker does proxy ARP/NDP, sorted. Their speakers
                  are unavailable, so this one answers for their VIPs with their MAC addresses.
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
                description: rules is set if this speaker may program nftables and
                  routing rules (speaker.netAdmin).
                properties:
                  connections:
                    description: |-
                      connections is the number of TCP connections that this node still drains: to VIPs that have
                      moved to another node, or that it no longer announces with BGP. It may be ten seconds old.
                    format: int32
                    type: integer
                  handoffBlocked:
                    description: |-
                      handoffBlocked means that the packets of connection draining do not pass between this node and another one.
                      firewall says how to fix that.
                    type: boolean
                  egress:
                    description: |-
                      egress lists the Services whose Pods on this node use their egress IP, also in UDP flows that
                      began earlier.
                    items:
                      description: EgressStatus is a Service whose Pods on one node
                        use its LoadBalancer IP as their source IP.
                      properties:
                        problem:
                          description: problem says which connections of the Pods
                            are dropped, and how to fix that.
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
                      firewall says how other software on this node defeats the rules, and how to fix that: it drops
                      their packets, or removes the rules again and again.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  idle:
                    description: idle means that this node owns no VIP, announces
                      none with BGP, and drains no connections.
                    type: boolean
                  limits:
                    description: |-
                      limits lists the limits of connection draining that this node has met, now or within the last
                      ten minutes.
                    items:
                      description: HandoffLimit is a limit of connection draining
                        that a node has met.
                      properties:
                        limit:
                          description: |-
                            limit is ChainLength (too many nodes announce a VIP), Timeout (connections have outlasted the
                            drain timeout) or Rate (too many packets were to be forwarded).
                          type: string
                        problem:
                          description: problem says what happens to the connections,
                            and how to fix that.
                          type: string
                      required:
                      - limit
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  longestChain:
                    description: |-
                      longestChain is the highest number of nodes, with this one, that pass the connections of one
                      BGP VIP on to each other. It is absent if this node is in no such chain.
                    format: int32
                    type: integer
                  problem:
                    description: problem says which rules do not work, and how to
                      fix that.
                    type: string
                  tunnel:
                    description: |-
                      tunnel means that this node has a VXLAN tunnel for connection draining, because it shares no
                      subnet with some node of its chains.
                    type: boolean
                  unsupported:
                    description: |-
                      unsupported lists the features that the node's kernel lacks, once for each IP family that the
                      node uses. The speaker tries them when it starts, and leaves their rules out.
                    items:
                      description: UnsupportedFeature is a feature that the kernel
                        of a node lacks.
                      properties:
                        feature:
                          description: feature is ConnectionHandoff, ConnectionReset,
                            PolicyRouting or Egress.
                          type: string
                        problem:
                          description: problem names the IP family, and the kernel
                            version or modules that the feature needs.
                          type: string
                      required:
                      - feature
                      - problem
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              secondarySubnets:
                description: |-
                  secondarySubnets lists the subnets whose interface does not have the default route, while
                  another interface does. Replies to remote clients are routed asymmetrically there.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              strictRPFSubnets:
                description: |-
                  strictRPFSubnets lists the secondarySubnets whose interface has strict reverse path filtering
                  (rp_filter=1), and so drops requests that arrive through a router.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              subnets:
                description: subnets lists the subnets of these interfaces in CIDR
                  notation, sorted.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unmonitoredInterfaces:
                description: |-
                  unmonitoredInterfaces lists the interfaces on which this speaker announces VIPs, while no other
                  node has ever answered its liveness probes there, sorted. The VIPs would stay if such an
                  interface lost its VLAN, which may have happened already.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              unreachable:
                description: |-
                  unreachable lists the nodes from whose speakers this speaker receives no heartbeats, sorted.
                  They are down, or the memberlist port (--ml-bindport, TCP and UDP) is blocked. In a large
                  cluster, each speaker monitors 16 nodes.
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
