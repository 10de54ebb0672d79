format: heraldlb.io/dump/v1
namespace: metallb-system
pods:
- component: controller
  node: node1
  pod: herald-controller-9698d7f88-456d4
  ready: true
  version: v0.1.0
- component: controller
  node: node2
  pod: herald-controller-9698d7f88-th565
  ready: true
  version: v0.1.0
- component: speaker
  node: node2
  pod: herald-speaker-fp88s
  ready: true
  version: v0.1.0
- component: speaker
  node: node1
  pod: herald-speaker-jbvfl
  ready: true
  version: v0.1.0
leader: herald-controller-9698d7f88-th565
services:
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.240=2027-01-09T00:34:56Z
      metallb.io/address-pool: old
      metallb.io/ip-allocated-from-pool: old
    creationTimestamp: "2027-01-09T00:34:51Z"
    name: displaced
    namespace: shop
    resourceVersion: "848"
    uid: 3daf6c01-b864-45b7-933d-7aa345afe4e9
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.142.57
    clusterIPs:
    - 10.96.142.57
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:51Z"
      message: 192.168.2.240 from pool "old"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:56Z"
      message: the Service uses 192.168.2.240
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.240
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.240
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-09T00:34:49Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-09T00:34:49Z"
    name: dns
    namespace: shop
    resourceVersion: "815"
    uid: a5fa799e-2c8e-49e6-b2bc-57c767c172ca
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.41.2
    clusterIPs:
    - 10.96.41.2
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 53
      protocol: UDP
      targetPort: 0
    selector:
      app: web
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.150
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.132=2027-01-09T00:35:05Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-09T00:35:05Z"
    name: last
    namespace: shop
    resourceVersion: "864"
    uid: 159d5af0-99b5-459c-afe3-cd5077a93b57
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.24.237
    clusterIPs:
    - 10.96.24.237
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:35:05Z"
      message: 192.168.2.132 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:35:05Z"
      message: the Service uses 192.168.2.132
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.132
    - lastTransitionTime: "2027-01-09T00:35:07Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:35:07Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.132
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.130=2027-01-09T00:34:49Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-09T00:34:49Z"
    name: local
    namespace: shop
    resourceVersion: "824"
    uid: ffc9f8b4-5002-4938-b1ab-71e06d0fdbf7
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.12.49
    clusterIPs:
    - 10.96.12.49
    externalTrafficPolicy: Local
    healthCheckNodePort: 32551
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    selector:
      app: web
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: 192.168.2.130 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: the Service uses 192.168.2.130
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.130
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node2" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node2" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node2
    loadBalancer:
      ingress:
      - ip: 192.168.2.130
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-09T00:34:49Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-09T00:34:49Z"
    name: mail
    namespace: shop
    resourceVersion: "816"
    uid: e09a9ca1-7c49-49f6-9dd1-72acc09c16c6
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.123.208
    clusterIPs:
    - 10.96.123.208
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    selector:
      app: web
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.150
        ipMode: VIP
- metadata:
    annotations:
      metallb.io/address-pool: missing
    creationTimestamp: "2027-01-09T00:34:50Z"
    name: pending
    namespace: shop
    resourceVersion: "717"
    uid: 9d26504b-2135-4446-81a1-7d0f1349b95c
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.102.156
    clusterIPs:
    - 10.96.102.156
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:51Z"
      message: 'pool "missing" does not exist; available pools: default, invalid, lan, listed, old, routed'
      reason: UnknownPool
      status: "False"
      type: heraldlb.io/Allocated
    loadBalancer: {}
- metadata:
    annotations:
      heraldlb.io/assigned-at: 198.51.100.0=2027-01-09T00:34:50Z
      metallb.io/address-pool: routed
      metallb.io/ip-allocated-from-pool: routed
    creationTimestamp: "2027-01-09T00:34:50Z"
    name: routed
    namespace: shop
    resourceVersion: "827"
    uid: 389951ba-39ec-4fe6-948f-b628aa28896c
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.55.93
    clusterIPs:
    - 10.96.55.93
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:50Z"
      message: 198.51.100.0 from pool "routed"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:50Z"
      message: the Service uses 198.51.100.0
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/198.51.100.0
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node1" with protocol "bgp"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" advertises a route
      reason: CurrentNode
      status: "True"
      type: bgp.heraldlb.io/node1
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: routers keep the route for 2m0s while the speaker restarts
      reason: GracefulRestart
      status: "True"
      type: restart.bgp.heraldlb.io/2m0s
    loadBalancer:
      ingress:
      - ip: 198.51.100.0
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.151=2027-01-09T00:34:50Z,192.168.2.152=2027-01-09T00:34:50Z
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.151,192.168.2.152
    creationTimestamp: "2027-01-09T00:34:50Z"
    name: several
    namespace: shop
    resourceVersion: "825"
    uid: 378f5dd4-fc55-4139-a99b-277076bfbcae
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.210.222
    clusterIPs:
    - 10.96.210.222
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    ipFamilyPolicy: SingleStack
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:50Z"
      message: 192.168.2.151 from pool "lan", 192.168.2.152 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:50Z"
      message: the Service uses 192.168.2.151
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.151
    - lastTransitionTime: "2027-01-09T00:34:50Z"
      message: the Service uses 192.168.2.152
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.152
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: '192.168.2.151: announcing from node "node1" with protocol "layer2". 192.168.2.152: announcing from node "node2" with protocol "layer2"'
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: 192.168.2.151.l2.heraldlb.io/node1
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node2" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: 192.168.2.152.l2.heraldlb.io/node2
    loadBalancer:
      ingress:
      - ip: 192.168.2.151
        ipMode: VIP
      - ip: 192.168.2.152
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.129=2027-01-09T00:34:49Z,fd00:2::1:0=2027-01-09T00:34:49Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-09T00:34:48Z"
    labels:
      tier: front
    name: web
    namespace: shop
    resourceVersion: "826"
    uid: 37183e08-6ccb-442e-935e-1aede2a5ceab
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.113.74
    clusterIPs:
    - 10.96.113.74
    - fd00:96::bcb8
    externalTrafficPolicy: Cluster
    internalTrafficPolicy: Cluster
    ipFamilies:
    - IPv4
    - IPv6
    ipFamilyPolicy: RequireDualStack
    loadBalancerSourceRanges:
    - 192.168.2.0/24
    - fd00:2::/64
    ports:
    - port: 80
      protocol: TCP
      targetPort: 0
    sessionAffinity: None
    type: LoadBalancer
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: 192.168.2.129 from pool "lan" and fd00:2::1:0 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: the Service uses 192.168.2.129
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.129
    - lastTransitionTime: "2027-01-09T00:34:49Z"
      message: the Service uses fd00:2::1:0
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/fd00-2--1-0
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.129
        ipMode: VIP
      - ip: fd00:2::1:0
        ipMode: VIP
endpointSlices:
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:51Z"
    generateName: displaced-
    generation: 3
    labels:
      kubernetes.io/service-name: displaced
    name: displaced-p855c
    namespace: shop
    resourceVersion: "777"
    uid: 906ca605-6417-4f78-ae1c-e94781b33bc5
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:50Z"
    generateName: dns-
    generation: 3
    labels:
      kubernetes.io/service-name: dns
    name: dns-bhlr4
    namespace: shop
    resourceVersion: "785"
    uid: 515c8d91-a667-468e-83ca-cc320daaa36d
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-09T00:35:05Z"
    generateName: last-
    generation: 1
    labels:
      kubernetes.io/service-name: last
    name: last-zsv9p
    namespace: shop
    resourceVersion: "854"
    uid: 9a371f0b-e4bc-4440-a7b4-8a7357350d11
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:49Z"
    generateName: local-
    generation: 3
    labels:
      kubernetes.io/service-name: local
    name: local-qqr6q
    namespace: shop
    resourceVersion: "787"
    uid: 54a101fa-5bab-46c8-a424-77cb77275a0b
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:49Z"
    generateName: mail-
    generation: 3
    labels:
      kubernetes.io/service-name: mail
    name: mail-5jrv9
    namespace: shop
    resourceVersion: "774"
    uid: b2d6bc9e-63ef-4591-817f-a7a54dbba049
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:51Z"
    generateName: pending-
    generation: 3
    labels:
      kubernetes.io/service-name: pending
    name: pending-dbnnx
    namespace: shop
    resourceVersion: "783"
    uid: 235fe331-303b-4326-8134-362bfb3ae53a
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:50Z"
    generateName: routed-
    generation: 3
    labels:
      kubernetes.io/service-name: routed
    name: routed-dmkwr
    namespace: shop
    resourceVersion: "775"
    uid: 43fd9496-44a4-4fa5-aceb-747103fa7712
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:50Z"
    generateName: several-
    generation: 3
    labels:
      kubernetes.io/service-name: several
    name: several-7q846
    namespace: shop
    resourceVersion: "788"
    uid: bc9af54c-2cfa-4460-a118-25a896315a12
  ports:
  - {}
- addressType: IPv6
  endpoints:
  - addresses:
    - fd00:244:0:2::4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - fd00:244:0:1::4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:49Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-28n4j
    namespace: shop
    resourceVersion: "784"
    uid: 47df5ed3-e7c7-49c2-8776-0dca703b8697
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.4
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-09T00:34:49Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-xnfcl
    namespace: shop
    resourceVersion: "782"
    uid: 54b645dc-0a95-4648-b46b-0f5d99efc198
  ports:
  - {}
nodes:
- metadata:
    creationTimestamp: "2027-01-09T00:33:43Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node1
      kubernetes.io/os: linux
    name: node1
    resourceVersion: "874"
    uid: 012e0234-4d0b-47b3-9f0b-a16746e098a2
  spec:
    podCIDRs:
    - 10.244.1.0/24
    - fd00:244:0:1::/64
  status:
    addresses:
    - address: 192.168.2.11
      type: InternalIP
    - address: fd00:2::b
      type: InternalIP
    - address: node1
      type: Hostname
    conditions:
    - lastHeartbeatTime: null
      lastTransitionTime: null
      status: "True"
      type: Ready
    daemonEndpoints:
      kubeletEndpoint:
        Port: 10250
    nodeInfo:
      architecture: ""
      bootID: ""
      containerRuntimeVersion: ""
      kernelVersion: ""
      kubeProxyVersion: ""
      kubeletVersion: ""
      machineID: ""
      operatingSystem: ""
      osImage: ""
      systemUUID: ""
- metadata:
    creationTimestamp: "2027-01-09T00:33:43Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node2
      kubernetes.io/os: linux
    name: node2
    resourceVersion: "872"
    uid: 28efbc65-0d11-4db1-b530-abd828778c9f
  spec:
    podCIDRs:
    - 10.244.2.0/24
    - fd00:244:0:2::/64
  status:
    addresses:
    - address: 192.168.2.12
      type: InternalIP
    - address: fd00:2::c
      type: InternalIP
    - address: node2
      type: Hostname
    conditions:
    - lastHeartbeatTime: null
      lastTransitionTime: null
      status: "True"
      type: Ready
    daemonEndpoints:
      kubeletEndpoint:
        Port: 10250
    nodeInfo:
      architecture: ""
      bootID: ""
      containerRuntimeVersion: ""
      kernelVersion: ""
      kubeProxyVersion: ""
      kubeletVersion: ""
      machineID: ""
      operatingSystem: ""
      osImage: ""
      systemUUID: ""
namespaces:
- metadata:
    creationTimestamp: "2027-01-09T00:33:30Z"
    labels:
      kubernetes.io/metadata.name: default
    name: default
    resourceVersion: "27"
    uid: 04322dcd-1d6e-4c7b-90b8-52421a31152b
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:33:30Z"
    labels:
      kubernetes.io/metadata.name: kube-node-lease
    name: kube-node-lease
    resourceVersion: "35"
    uid: b0265af0-bbc9-49c6-87fb-40b85ba902b8
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:33:29Z"
    labels:
      kubernetes.io/metadata.name: kube-public
    name: kube-public
    resourceVersion: "19"
    uid: fd84381f-7ed5-4751-91a3-8421d4d74fac
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:33:29Z"
    labels:
      kubernetes.io/metadata.name: kube-system
    name: kube-system
    resourceVersion: "4"
    uid: 258ee60e-f90b-4c7c-95f5-579b19dc46ec
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:33:50Z"
    labels:
      kubernetes.io/metadata.name: metallb-system
    name: metallb-system
    resourceVersion: "283"
    uid: 7c779826-43ac-46d9-809b-fc5062986f77
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:34:43Z"
    labels:
      kubernetes.io/metadata.name: shop
    name: shop
    resourceVersion: "584"
    uid: 68bde042-fe74-42a6-895b-f05ba0baff79
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-09T00:34:23Z"
    labels:
      kubernetes.io/metadata.name: zz-fixture
    name: zz-fixture
    resourceVersion: "481"
    uid: b750a56c-febb-47a8-afdd-833e76ee006e
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
apiServers:
- addressType: IPv4
  endpoints:
  - addresses:
    - 192.168.2.10
    conditions:
      ready: true
  metadata:
    creationTimestamp: "2027-01-09T00:33:37Z"
    generation: 1
    labels:
      kubernetes.io/service-name: kubernetes
    name: kubernetes
    namespace: default
    resourceVersion: "189"
    uid: b1afc106-f11f-4835-a514-37ef5daab1be
  ports:
  - {}
ipAddressPools:
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:42Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: herald-controller
      heraldlb.io/chart-value: addresses
      heraldlb.io/chart-value-hash: 37a8eec1ce19687d-6e679a9a9ee47f42
    name: default
    namespace: metallb-system
    resourceVersion: "579"
    uid: 92a0de2a-f314-4149-9032-507c56f26b9b
  spec:
    addresses:
    - 192.168.2.176/30
    autoAssign: true
    sharing: Cluster
  status:
    accepted:
      generation: 1
      spec: '{"addresses":["192.168.2.176/30"],"autoAssign":true,"sharing":"Cluster"}'
    assignedIPv4: 0
    assignedIPv6: 0
    availableIPv4: 4
    availableIPv6: 0
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 0/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:45Z"
    generation: 2
    labels:
      zone: lan
    name: invalid
    namespace: metallb-system
    resourceVersion: "822"
    uid: 5b4a8d31-48e6-457b-be51-4a09c14f9bcd
  spec:
    addresses:
    - 192.168.2.128/30
    autoAssign: false
    sharing: Cluster
  status:
    accepted:
      generation: 1
      spec: '{"addresses":["192.168.2.232/30"],"autoAssign":false,"sharing":"Cluster"}'
    assignedIPv4: 0
    assignedIPv6: 0
    availableIPv4: 4
    availableIPv6: 0
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: 'spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
      observedGeneration: 2
      reason: PoolOverlap
      status: "False"
      type: Valid
    usedIPv4: 0/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:45Z"
    generation: 1
    labels:
      zone: lan
    name: lan
    namespace: metallb-system
    resourceVersion: "857"
    uid: f2dc7386-60dc-473b-a072-3c9f3a4a57c9
  spec:
    addresses:
    - 192.168.2.128/27
    - fd00:2::1:0/124
    autoAssign: true
    avoidBuggyIPs: true
    quotas:
    - ipv4: 20
      namespaces:
      - shop
    serviceAllocation:
      namespaces:
      - shop
      priority: 10
    sharing: Cluster
  status:
    accepted:
      generation: 1
      spec: '{"addresses":["192.168.2.128/27","fd00:2::1:0/124"],"autoAssign":true,"avoidBuggyIPs":true,"serviceAllocation":{"priority":10,"namespaces":["shop"]},"quotas":[{"namespaces":["shop"],"ipv4":20}],"sharing":"Cluster"}'
    assignedIPv4: 6
    assignedIPv6: 1
    availableIPv4: 25
    availableIPv6: 15
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:45Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    reservedIPv4: 1
    usedIPv4: 6/32
    usedIPv6: 1/16
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:42Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: herald-controller
      heraldlb.io/chart-value: ipAddressPools
      heraldlb.io/chart-value-hash: 56547a7cc8bbf46b-0bf4505df4240e64
      team: net
    name: listed
    namespace: metallb-system
    resourceVersion: "578"
    uid: baa7798d-5664-47bb-8360-1519535fcd6d
  spec:
    addresses:
    - 192.168.2.184/30
    autoAssign: false
    sharing: Cluster
  status:
    accepted:
      generation: 1
      spec: '{"addresses":["192.168.2.184/30"],"autoAssign":false,"sharing":"Cluster"}'
    assignedIPv4: 0
    assignedIPv6: 0
    availableIPv4: 4
    availableIPv6: 0
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 0/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:45Z"
    generation: 2
    labels:
      zone: lan
    name: old
    namespace: metallb-system
    resourceVersion: "836"
    uid: b83c4563-b770-40c1-a297-59ff4cf2d698
  spec:
    addresses:
    - 192.168.2.240/30
    autoAssign: false
    sharing: Cluster
  status:
    accepted:
      generation: 2
      spec: '{"addresses":["192.168.2.240/30"],"autoAssign":false,"sharing":"Cluster"}'
    assignedIPv4: 1
    assignedIPv6: 0
    availableIPv4: 3
    availableIPv6: 0
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:45Z"
      message: The object is in use.
      observedGeneration: 2
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 1/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-09T00:34:45Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "711"
    uid: b0d8acb4-f31e-4441-b7bf-c42ceafc704e
  spec:
    addresses:
    - 198.51.100.0/24
    autoAssign: false
    sharing: Cluster
  status:
    accepted:
      generation: 1
      spec: '{"addresses":["198.51.100.0/24"],"autoAssign":false,"sharing":"Cluster"}'
    assignedIPv4: 1
    assignedIPv6: 0
    availableIPv4: 255
    availableIPv6: 0
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:46Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 1/256
l2Advertisements:
- apiVersion: metallb.io/v1beta1
  kind: L2Advertisement
  metadata:
    creationTimestamp: "2027-01-09T00:34:42Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: herald-controller
      heraldlb.io/chart-value: addresses
      heraldlb.io/chart-value-hash: 37a8eec1ce19687d-e482bcd033aadd45
    name: default
    namespace: metallb-system
    resourceVersion: "577"
    uid: a566ddfd-1a14-43a1-877e-ed99649bfc2f
  spec:
    ipAddressPools:
    - default
  status:
    accepted:
      generation: 1
      spec: '{"ipAddressPools":["default"]}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta1
  kind: L2Advertisement
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    name: lan
    namespace: metallb-system
    resourceVersion: "600"
    uid: 887ff06c-ab5f-4342-b603-d45093955dfb
  spec:
    interfaces:
    - eth0
    ipAddressPoolSelectors:
    - matchLabels:
        zone: lan
    nodeSelectors:
    - matchExpressions:
      - key: kubernetes.io/hostname
        operator: In
        values:
        - node1
        - node2
  status:
    accepted:
      generation: 1
      spec: '{"ipAddressPoolSelectors":[{"matchLabels":{"zone":"lan"}}],"nodeSelectors":[{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["node1","node2"]}]}],"interfaces":["eth0"]}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:46Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpAdvertisements:
- apiVersion: metallb.io/v1beta1
  kind: BGPAdvertisement
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "627"
    uid: 411ece88-7c07-4bf7-95a4-aca689e5f1fb
  spec:
    aggregationLength: 28
    aggregationLengthV6: 128
    communities:
    - local
    - large:64512:1:2
    ipAddressPools:
    - routed
    localPref: 200
    peers:
    - tor
  status:
    accepted:
      aggregates:
      - 198.51.100.0/24
      generation: 1
      spec: '{"aggregationLength":28,"aggregationLengthV6":128,"localPref":200,"communities":["64512:100","large:64512:1:2"],"ipAddressPools":["routed"],"peers":["tor"]}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpPeers:
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    name: bfd
    namespace: metallb-system
    resourceVersion: "625"
    uid: be02caef-3346-47d7-9d42-1af1dd311e9f
  spec:
    bfdProfile: fast
    ebgpMultiHop: true
    myASN: 64512
    peerASN: 64602
    peerAddress: 192.168.2.202
    peerPort: 1179
  status:
    accepted:
      generation: 1
      spec: '{"myASN":64512,"peerASN":64602,"peerAddress":"192.168.2.202","peerPort":1179,"bfdProfile":"fast","ebgpMultiHop":true}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    name: plain
    namespace: metallb-system
    resourceVersion: "609"
    uid: de82f980-5682-4b78-b61b-065bfb08f2dc
  spec:
    myASN: 64512
    peerASN: 64601
    peerAddress: 192.168.2.201
    peerPort: 179
  status:
    accepted:
      generation: 1
      spec: '{"myASN":64512,"peerASN":64601,"peerAddress":"192.168.2.201","peerPort":179}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:46Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    name: tor
    namespace: metallb-system
    resourceVersion: "621"
    uid: da683819-c1cd-4577-8fb2-fdb976174b7a
  spec:
    enableGracefulRestart: true
    holdTime: 30s
    myASN: 64512
    peerASN: 64600
    peerAddress: 192.168.2.200
    peerPort: 179
  status:
    accepted:
      generation: 1
      spec: '{"myASN":64512,"peerASN":64600,"peerAddress":"192.168.2.200","peerPort":179,"holdTime":"30s","enableGracefulRestart":true}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bfdProfiles:
- apiVersion: metallb.io/v1beta1
  kind: BFDProfile
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    name: fast
    namespace: metallb-system
    resourceVersion: "624"
    uid: 2a861bc8-908c-4a2d-8204-ff1dd119f2cb
  spec:
    detectMultiplier: 4
    echoInterval: 50
    minimumTtl: 254
    receiveInterval: 200
    transmitInterval: 250
  status:
    accepted:
      generation: 1
      spec: '{"receiveInterval":200,"transmitInterval":250,"detectMultiplier":4,"echoInterval":50,"minimumTtl":254}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
communities:
- apiVersion: metallb.io/v1beta1
  kind: Community
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    name: names
    namespace: metallb-system
    resourceVersion: "628"
    uid: 60c72ef3-a7b2-47b7-9ac0-65b57d356656
  spec:
    communities:
    - name: local
      value: 64512:100
  status:
    accepted:
      generation: 1
      spec: '{"communities":[{"name":"local","value":"64512:100"}]}'
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
ipReservations:
- apiVersion: heraldlb.io/v1alpha1
  kind: IPReservation
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    name: spare
    namespace: shop
    resourceVersion: "641"
    uid: 6f361dac-721b-429d-b86b-df3fffbab1eb
  spec:
    ipv4: 1
    pool: lan
    services:
    - future
  status:
    addressList: 192.168.2.128
    addresses:
    - address: 192.168.2.128
      pool: lan
      state: Free
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:47Z"
      message: reserved 1 of 1 requested IPs
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    held: 1/1
    inUse: 0
configurationStates:
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-09T00:34:22Z"
    generation: 1
    labels:
      metallb.io/component-type: controller
    name: controller
    namespace: metallb-system
    resourceVersion: "821"
    uid: 14dc34ec-cf40-4016-91a6-0cf2307f8cd8
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:55Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: poolReconcilerValid
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
    result: Invalid
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-09T00:34:21Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node1
    name: speaker-node1
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-jbvfl
      uid: a0b4483c-2545-4095-a4bf-5067ba0bbf79
    resourceVersion: "833"
    uid: 25de62b6-4283-4cff-bd43-ca920ecc90c7
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:56Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: configReconcilerValid
    dataPlane: kube-proxy
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
    failover:
      deadInterval: 2s
    interfaces:
    - eth0
    - mesh_host
    nodeIPs:
    - 192.168.2.11
    - fd00:2::b
    port: 7946
    result: Invalid
    subnets:
    - 192.168.2.0/24
    - fd00:2::/64
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-09T00:34:21Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node2
    name: speaker-node2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-fp88s
      uid: 6abfdf39-e5d0-4304-b81d-3fed4e3e9c14
    resourceVersion: "835"
    uid: 7eaa0507-66f3-497e-9150-b08a2cd9f029
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T00:34:56Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: configReconcilerValid
    dataPlane: kube-proxy
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap (the last valid version, generation 1, stays in effect)'
    failover:
      deadInterval: 2s
    interfaces:
    - eth0
    - mesh_host
    nodeIPs:
    - 192.168.2.12
    - fd00:2::c
    port: 7946
    result: Invalid
    subnets:
    - 192.168.2.0/24
    - fd00:2::/64
serviceL2Statuses:
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node2
      metallb.io/service-name: local
      metallb.io/service-namespace: shop
    name: l2-j2lbw
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "811"
    uid: 4809961e-8a7b-4421-a43c-e8f95c7af16b
  status:
    interfaces:
    - name: eth0
    node: node2
    serviceName: local
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: dns
      metallb.io/service-namespace: shop
    name: l2-jbn8k
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "809"
    uid: 8ae6c664-3df3-4f0a-abe3-af7e1c2b2e4d
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: dns
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:35:07Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: last
      metallb.io/service-namespace: shop
    name: l2-lbkpq
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "863"
    uid: 0dc28974-32c8-4fa7-ac59-9e07f1b2767c
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: last
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node2
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-lsh4z
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "812"
    uid: d2fbf6bf-b37e-4c6a-adeb-e23c0f5193df
  status:
    address: 192.168.2.152
    interfaces:
    - name: eth0
    node: node2
    serviceName: several
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:58Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: displaced
      metallb.io/service-namespace: shop
    name: l2-pnjl6
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "843"
    uid: 37458b66-de3a-4098-8486-d12a75fa63c9
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: displaced
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: mail
      metallb.io/service-namespace: shop
    name: l2-qmp7r
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "808"
    uid: 6dde1c7d-944c-4bfb-aae7-d4e706a88c12
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: mail
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: web
      metallb.io/service-namespace: shop
    name: l2-rkwmx
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "813"
    uid: fd5103da-c26f-47ab-ae89-426885854687
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: web
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-09T00:34:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-zlplw
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f8482046-c8cc-4fc5-b03e-e40f692acd85
    resourceVersion: "807"
    uid: e67d3dc1-9b5d-4c3b-ba8f-6f98b8dad0fa
  status:
    address: 192.168.2.151
    interfaces:
    - name: eth0
    node: node1
    serviceName: several
    serviceNamespace: shop
bgpSessions:
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node1
    name: node1.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-jbvfl
      uid: a0b4483c-2545-4095-a4bf-5067ba0bbf79
    resourceVersion: "877"
    uid: b7abfe21-4145-45f0-b629-20892eaa98df
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is wrong, or a firewall rejects port 1179'
    node: node1
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-09T00:34:47Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node1
    name: node1.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-jbvfl
      uid: a0b4483c-2545-4095-a4bf-5067ba0bbf79
    resourceVersion: "690"
    uid: 78ba1cf0-6ebb-494f-a1e2-debc806a5dc9
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is wrong, or a firewall rejects port 179'
    node: node1
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-09T00:34:46Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node1
    name: node1.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-jbvfl
      uid: a0b4483c-2545-4095-a4bf-5067ba0bbf79
    resourceVersion: "794"
    uid: 6fa871ef-fdbe-4c42-983d-70108a29426b
  status:
    gracefulRestartTime: 2m0s
    holdTime: 30s
    node: node1
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-09T00:34:47Z"
    state: Established
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node2
    name: node2.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-fp88s
      uid: 6abfdf39-e5d0-4304-b81d-3fed4e3e9c14
    resourceVersion: "878"
    uid: 472ddb6a-6e5b-4ded-bbe6-8417209d55cb
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is wrong, or a firewall rejects port 1179'
    node: node2
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-09T00:34:47Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:46Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node2
    name: node2.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-fp88s
      uid: 6abfdf39-e5d0-4304-b81d-3fed4e3e9c14
    resourceVersion: "700"
    uid: a9576557-2a70-41ad-a2a6-b7d6f9521898
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is wrong, or a firewall rejects port 179'
    node: node2
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-09T00:34:46Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-09T00:34:47Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node2
    name: node2.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-fp88s
      uid: 6abfdf39-e5d0-4304-b81d-3fed4e3e9c14
    resourceVersion: "797"
    uid: 889588dc-baf0-4b1a-bd98-a5e9b6ca1086
  status:
    gracefulRestartTime: 2m0s
    holdTime: 30s
    node: node2
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-09T00:34:47Z"
    state: Established
remembered:
- addresses:
  - 192.168.2.131
  name: deleted
  namespace: shop
  until: "2027-01-09T00:44:54Z"
- addresses:
  - 192.168.2.224
  displaced: true
  name: displaced
  namespace: shop
  until: "2027-01-09T00:44:56Z"
taken: "2027-01-09T00:35:32Z"
