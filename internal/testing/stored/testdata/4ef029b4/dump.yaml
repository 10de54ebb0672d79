apiServers:
- addressType: IPv4
  endpoints:
  - addresses:
    - 192.168.2.10
    conditions:
      ready: true
  metadata:
    creationTimestamp: "2027-01-05T12:47:59Z"
    generation: 1
    labels:
      kubernetes.io/service-name: kubernetes
    name: kubernetes
    namespace: default
    resourceVersion: "189"
    uid: 5a0b8d0b-f9d3-492b-8e6a-6e4a8577c3db
  ports:
  - {}
bfdProfiles:
- apiVersion: metallb.io/v1beta1
  kind: BFDProfile
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: fast
    namespace: metallb-system
    resourceVersion: "492"
    uid: 343e01ac-f9ab-4b14-aaa2-326ec2f51765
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpAdvertisements:
- apiVersion: metallb.io/v1beta1
  kind: BGPAdvertisement
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "494"
    uid: 3c19c753-8a24-4111-931b-863feb481a49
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpPeers:
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: bfd
    namespace: metallb-system
    resourceVersion: "499"
    uid: 26ac8c2b-5837-461c-a741-5bffd079d947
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: plain
    namespace: metallb-system
    resourceVersion: "497"
    uid: 3b487763-76f1-4942-bea5-cdf505d6fbf3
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: tor
    namespace: metallb-system
    resourceVersion: "495"
    uid: 09b0b30f-8f89-4248-b268-7e96407b77ec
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpSessions:
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node1
    name: node1.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lzvvr
      uid: 19f5359f-23e2-4465-8230-305e76bd95b4
    resourceVersion: "774"
    uid: 7acacf0f-8d60-4f2e-bc1e-3793e3122cfc
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 1179'
    node: node1
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-05T12:48:42Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node1
    name: node1.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lzvvr
      uid: 19f5359f-23e2-4465-8230-305e76bd95b4
    resourceVersion: "574"
    uid: 886c79bb-d210-479f-bd14-8fea9503fb32
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 179'
    node: node1
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-05T12:48:42Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node1
    name: node1.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lzvvr
      uid: 19f5359f-23e2-4465-8230-305e76bd95b4
    resourceVersion: "658"
    uid: 87150c21-5ed8-4cc6-bdf3-522e85075ea2
  status:
    node: node1
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-05T12:48:42Z"
    state: Established
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node2
    name: node2.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-bnxls
      uid: de4cd95d-47ab-4926-85b0-e3eaeef316ed
    resourceVersion: "773"
    uid: a44bf0fd-29ea-45da-bcc7-875798070e64
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 1179'
    node: node2
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-05T12:48:42Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node2
    name: node2.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-bnxls
      uid: de4cd95d-47ab-4926-85b0-e3eaeef316ed
    resourceVersion: "573"
    uid: a8a68a6b-dcdd-4785-8c4e-4e1f45c1493a
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 179'
    node: node2
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-05T12:48:42Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node2
    name: node2.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-bnxls
      uid: de4cd95d-47ab-4926-85b0-e3eaeef316ed
    resourceVersion: "656"
    uid: 89369ce6-8117-4497-80a2-08237feaad32
  status:
    node: node2
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-05T12:48:42Z"
    state: Established
communities:
- apiVersion: metallb.io/v1beta1
  kind: Community
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: names
    namespace: metallb-system
    resourceVersion: "488"
    uid: 6ceb032f-019f-4a96-8977-e39415dd37a8
  spec:
    communities:
    - name: local
      value: 64512:100
  status:
    accepted:
      generation: 1
      spec: '{"communities":[{"name":"local","value":"64512:100"}]}'
    conditions:
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
configurationStates:
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-05T12:48:38Z"
    generation: 1
    labels:
      metallb.io/component-type: controller
    name: controller
    namespace: metallb-system
    resourceVersion: "741"
    uid: eff69d29-1c70-4a49-8a12-4de561f14018
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:49:00Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps
        an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove
        the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: poolReconcilerValid
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it
      overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159;
      remove the overlap (the last valid version, generation 1, stays in effect)'
    result: Invalid
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-05T12:48:38Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node1
    name: speaker-node1
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lzvvr
      uid: 19f5359f-23e2-4465-8230-305e76bd95b4
    resourceVersion: "756"
    uid: 8f29e17f-8572-49be-a269-dac6a913f338
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:49:01Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps
        an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove
        the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: configReconcilerValid
    dataPlane: kube-proxy
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it
      overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159;
      remove the overlap (the last valid version, generation 1, stays in effect)'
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
    creationTimestamp: "2027-01-05T12:48:37Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node2
    name: speaker-node2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-bnxls
      uid: de4cd95d-47ab-4926-85b0-e3eaeef316ed
    resourceVersion: "744"
    uid: b2450e82-4b6b-415f-8660-733ef85ca143
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:49:00Z"
      message: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it overlaps
        an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159; remove
        the overlap (the last valid version, generation 1, stays in effect)'
      reason: ConfigurationError
      status: "False"
      type: configReconcilerValid
    dataPlane: kube-proxy
    errorSummary: 'IPAddressPool invalid: spec.addresses[0] "192.168.2.128/30": it
      overlaps an earlier entry or another pool: "lan" has 192.168.2.128-192.168.2.159;
      remove the overlap (the last valid version, generation 1, stays in effect)'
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
endpointSlices:
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:46Z"
    generateName: displaced-
    generation: 3
    labels:
      kubernetes.io/service-name: displaced
    name: displaced-s8r5n
    namespace: shop
    resourceVersion: "663"
    uid: 9f4517a8-c436-4421-be87-68e4a73ce9cf
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:45Z"
    generateName: dns-
    generation: 3
    labels:
      kubernetes.io/service-name: dns
    name: dns-s2xck
    namespace: shop
    resourceVersion: "675"
    uid: e07bab14-f152-443b-b522-c0a68a4eed27
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:49:00Z"
    generateName: last-
    generation: 1
    labels:
      kubernetes.io/service-name: last
    name: last-nbsmx
    namespace: shop
    resourceVersion: "749"
    uid: 3021a8a7-1373-4e85-a537-77abcd849d12
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:44Z"
    generateName: local-
    generation: 3
    labels:
      kubernetes.io/service-name: local
    name: local-qkqg6
    namespace: shop
    resourceVersion: "665"
    uid: 34d85256-80af-479d-8a31-e66a3f9eb8bb
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:44Z"
    generateName: mail-
    generation: 3
    labels:
      kubernetes.io/service-name: mail
    name: mail-qlvbx
    namespace: shop
    resourceVersion: "677"
    uid: 377d45d8-cbe3-479c-8efa-3d5c802da539
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:46Z"
    generateName: pending-
    generation: 3
    labels:
      kubernetes.io/service-name: pending
    name: pending-zcnrf
    namespace: shop
    resourceVersion: "666"
    uid: eceb1b4a-eb78-4702-a851-ad0aa1b2f637
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:45Z"
    generateName: routed-
    generation: 3
    labels:
      kubernetes.io/service-name: routed
    name: routed-6cjq2
    namespace: shop
    resourceVersion: "678"
    uid: 58481b60-ee5b-4965-a85d-41e8d2d3b911
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:45Z"
    generateName: several-
    generation: 3
    labels:
      kubernetes.io/service-name: several
    name: several-2nbbd
    namespace: shop
    resourceVersion: "676"
    uid: 79ba9a48-3c83-4c32-8521-deee60cee246
  ports:
  - {}
- addressType: IPv6
  endpoints:
  - addresses:
    - fd00:244:0:1::3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - fd00:244:0:2::3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-68gcr
    namespace: shop
    resourceVersion: "674"
    uid: 1c6b11c8-316f-4871-ac6d-44b96236b60a
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-7rkvr
    namespace: shop
    resourceVersion: "667"
    uid: bcd76b6e-9cea-4bd7-acdf-0431b6fb01f8
  ports:
  - {}
format: heraldlb.io/dump/v1
ipAddressPools:
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T12:48:41Z"
    generation: 2
    labels:
      zone: lan
    name: invalid
    namespace: metallb-system
    resourceVersion: "742"
    uid: bc181783-0956-44ab-9fdc-c8b10e66e136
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
    - lastTransitionTime: "2027-01-05T12:49:00Z"
      message: 'spec.addresses[0] "192.168.2.128/30": it overlaps an earlier entry
        or another pool: "lan" has 192.168.2.128-192.168.2.159; remove the overlap
        (the last valid version, generation 1, stays in effect)'
      observedGeneration: 2
      reason: PoolOverlap
      status: "False"
      type: Valid
    usedIPv4: 0/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T12:48:41Z"
    generation: 1
    labels:
      zone: lan
    name: lan
    namespace: metallb-system
    resourceVersion: "752"
    uid: 5be8347b-4c60-4240-bfa5-c2fffb13ab54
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
    - lastTransitionTime: "2027-01-05T12:48:41Z"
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
    creationTimestamp: "2027-01-05T12:48:41Z"
    generation: 2
    labels:
      zone: lan
    name: old
    namespace: metallb-system
    resourceVersion: "734"
    uid: a584cec6-1b6c-4ac3-89c5-1e11f390c7e6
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
    - lastTransitionTime: "2027-01-05T12:48:41Z"
      message: The object is in use.
      observedGeneration: 2
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 1/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T12:48:41Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "572"
    uid: fd86b4b6-2fb4-48ac-8348-90ad1e26c153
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
    - lastTransitionTime: "2027-01-05T12:48:41Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 1/256
ipReservations:
- apiVersion: heraldlb.io/v1alpha1
  kind: IPReservation
  metadata:
    creationTimestamp: "2027-01-05T12:48:43Z"
    generation: 1
    name: spare
    namespace: shop
    resourceVersion: "501"
    uid: 7926fdbc-7270-4b7b-a7f5-4eeed2c22a1b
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
    - lastTransitionTime: "2027-01-05T12:48:43Z"
      message: reserved 1 of 1 requested IPs
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
    held: 1/1
    inUse: 0
l2Advertisements:
- apiVersion: metallb.io/v1beta1
  kind: L2Advertisement
  metadata:
    creationTimestamp: "2027-01-05T12:48:42Z"
    generation: 1
    name: lan
    namespace: metallb-system
    resourceVersion: "486"
    uid: 8e260115-5da3-4a70-98dc-05467b3bf357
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
    - lastTransitionTime: "2027-01-05T12:48:42Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
leader: herald-controller-77fcb4cc8f-jqblc
namespace: metallb-system
namespaces:
- metadata:
    creationTimestamp: "2027-01-05T12:48:40Z"
    labels:
      kubernetes.io/metadata.name: capture
    name: capture
    resourceVersion: "470"
    uid: 5cbf505c-6302-42bf-9d16-ef3632027d56
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:47:53Z"
    labels:
      kubernetes.io/metadata.name: default
    name: default
    resourceVersion: "27"
    uid: 224decf4-056e-4ae6-aca0-74b9508ffcde
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:47:53Z"
    labels:
      kubernetes.io/metadata.name: kube-node-lease
    name: kube-node-lease
    resourceVersion: "36"
    uid: 01324924-1720-4da4-85b4-59288bb8324a
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:47:53Z"
    labels:
      kubernetes.io/metadata.name: kube-public
    name: kube-public
    resourceVersion: "15"
    uid: 3c5c583d-e052-4d11-9ce7-7cd87c3c69a1
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:47:52Z"
    labels:
      kubernetes.io/metadata.name: kube-system
    name: kube-system
    resourceVersion: "5"
    uid: 0c383bb8-8fed-4ba9-9209-aa8f7c3c9613
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:48:12Z"
    labels:
      kubernetes.io/metadata.name: metallb-system
    name: metallb-system
    resourceVersion: "283"
    uid: 1752a7c8-8aeb-4273-999c-a4a3976d08ed
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:48:41Z"
    labels:
      kubernetes.io/metadata.name: shop
    name: shop
    resourceVersion: "473"
    uid: 64532ae4-e5a7-47be-82b8-ccb06d69df42
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
nodes:
- metadata:
    creationTimestamp: "2027-01-05T12:48:03Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node1
      kubernetes.io/os: linux
    name: node1
    resourceVersion: "766"
    uid: 9530f839-d18d-4e48-9196-8a59ee0bc3d1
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
    creationTimestamp: "2027-01-05T12:48:03Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node2
      kubernetes.io/os: linux
    name: node2
    resourceVersion: "765"
    uid: b2c6b7c3-232d-4856-a3f1-2aaa7b98b85f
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
pods:
- component: controller
  node: node1
  pod: herald-controller-77fcb4cc8f-jqblc
  ready: true
  version: v0.1.0
- component: controller
  node: node2
  pod: herald-controller-77fcb4cc8f-wmnb5
  ready: true
  version: v0.1.0
- component: speaker
  node: node2
  pod: herald-speaker-bnxls
  ready: true
  version: v0.1.0
- component: speaker
  node: node1
  pod: herald-speaker-lzvvr
  ready: true
  version: v0.1.0
remembered:
- addresses:
  - 192.168.2.131
  name: deleted
  namespace: shop
  until: "2027-01-05T12:58:58Z"
- addresses:
  - 192.168.2.224
  displaced: true
  name: displaced
  namespace: shop
  until: "2027-01-05T12:58:59Z"
serviceL2Statuses:
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:48:54Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-6qddh
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "687"
    uid: ebfb7ca9-1637-4072-ac33-ac301f9a466d
  status:
    address: 192.168.2.151
    interfaces:
    - name: eth0
    node: node1
    serviceName: several
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:48:53Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node2
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-7ljxg
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "673"
    uid: 377cc3b7-9cfa-4def-bd43-d38539f6fd90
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
    creationTimestamp: "2027-01-05T12:48:57Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: web
      metallb.io/service-namespace: shop
    name: l2-b4rtv
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "719"
    uid: 44371e89-2b7a-4ce6-8757-c5dfdca1b144
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: web
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:49:02Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: last
      metallb.io/service-namespace: shop
    name: l2-dgg85
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "757"
    uid: 5edfefbf-4575-4f91-97b7-1a645b28c6c5
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: last
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:48:53Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: local
      metallb.io/service-namespace: shop
    name: l2-gfl6b
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "686"
    uid: 854d7084-86c8-4f79-96ac-e64295aac2e6
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: local
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:49:01Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: displaced
      metallb.io/service-namespace: shop
    name: l2-hdngr
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "755"
    uid: 1950a04c-3dd3-4b58-bc15-ebb3244c0e1e
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: displaced
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:48:53Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: dns
      metallb.io/service-namespace: shop
    name: l2-ljrcc
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "682"
    uid: ac98a5ae-7c61-4c90-9285-b2c928d6af80
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: dns
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:48:53Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: mail
      metallb.io/service-namespace: shop
    name: l2-wjshc
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: f787ffcd-e83b-4e85-ba65-66570389ec9b
    resourceVersion: "684"
    uid: ed38fb25-408f-4c51-9b8b-a569a11e8f4f
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: mail
    serviceNamespace: shop
services:
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.240=2027-01-05T12:48:59Z
      metallb.io/address-pool: old
      metallb.io/ip-allocated-from-pool: old
    creationTimestamp: "2027-01-05T12:48:45Z"
    name: displaced
    namespace: shop
    resourceVersion: "767"
    uid: 3b9ae2e7-1981-4f20-92ea-4f12e1f5717b
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.215.247
    clusterIPs:
    - 10.96.215.247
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
    - lastTransitionTime: "2027-01-05T12:48:46Z"
      message: 192.168.2.240 from pool "old"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:59Z"
      message: the Service uses 192.168.2.240
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.240
    - lastTransitionTime: "2027-01-05T12:48:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:55Z"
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
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-05T12:48:44Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-05T12:48:44Z"
    name: dns
    namespace: shop
    resourceVersion: "691"
    uid: e5e2e537-30c6-42d1-bf20-2212a6112f2c
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.95.93
    clusterIPs:
    - 10.96.95.93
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
    - lastTransitionTime: "2027-01-05T12:48:54Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-05T12:48:54Z"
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
      heraldlb.io/assigned-at: 192.168.2.132=2027-01-05T12:49:00Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:49:00Z"
    name: last
    namespace: shop
    resourceVersion: "758"
    uid: b4ad2546-4ce8-4213-b964-94f3a7581bed
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.112.156
    clusterIPs:
    - 10.96.112.156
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
    - lastTransitionTime: "2027-01-05T12:49:00Z"
      message: 192.168.2.132 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:49:00Z"
      message: the Service uses 192.168.2.132
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.132
    - lastTransitionTime: "2027-01-05T12:49:02Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:49:02Z"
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
      heraldlb.io/assigned-at: 192.168.2.130=2027-01-05T12:48:44Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:48:43Z"
    name: local
    namespace: shop
    resourceVersion: "693"
    uid: 72a2a57b-7b35-4367-882f-9bb81d17cec8
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.42.254
    clusterIPs:
    - 10.96.42.254
    externalTrafficPolicy: Local
    healthCheckNodePort: 30688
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
    - lastTransitionTime: "2027-01-05T12:48:54Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: 192.168.2.130 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: the Service uses 192.168.2.130
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.130
    - lastTransitionTime: "2027-01-05T12:48:54Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 192.168.2.130
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-05T12:48:44Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-05T12:48:44Z"
    name: mail
    namespace: shop
    resourceVersion: "694"
    uid: 78bc430a-4400-47dc-a8ed-5b7879e5d6e3
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.90.242
    clusterIPs:
    - 10.96.90.242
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
    - lastTransitionTime: "2027-01-05T12:48:54Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:44Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-05T12:48:54Z"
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
    creationTimestamp: "2027-01-05T12:48:46Z"
    name: pending
    namespace: shop
    resourceVersion: "597"
    uid: a1fa58b0-5770-44be-a012-89862e0d7e7a
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.67.235
    clusterIPs:
    - 10.96.67.235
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
    - lastTransitionTime: "2027-01-05T12:48:46Z"
      message: 'pool "missing" does not exist; available pools: invalid, lan, old,
        routed'
      reason: UnknownPool
      status: "False"
      type: heraldlb.io/Allocated
    loadBalancer: {}
- metadata:
    annotations:
      heraldlb.io/assigned-at: 198.51.100.0=2027-01-05T12:48:45Z
      metallb.io/address-pool: routed
      metallb.io/ip-allocated-from-pool: routed
    creationTimestamp: "2027-01-05T12:48:45Z"
    name: routed
    namespace: shop
    resourceVersion: "703"
    uid: 5d4da778-5c67-4654-bee8-96415ebed063
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.104.57
    clusterIPs:
    - 10.96.104.57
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
    - lastTransitionTime: "2027-01-05T12:48:55Z"
      message: announcing from node "node1" with protocol "bgp"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:45Z"
      message: 198.51.100.0 from pool "routed"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:45Z"
      message: the Service uses 198.51.100.0
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/198.51.100.0
    - lastTransitionTime: "2027-01-05T12:48:55Z"
      message: node "node1" advertises a route
      reason: CurrentNode
      status: "True"
      type: bgp.heraldlb.io/node1
    loadBalancer:
      ingress:
      - ip: 198.51.100.0
        ipMode: VIP
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.151=2027-01-05T12:48:45Z,192.168.2.152=2027-01-05T12:48:45Z
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.151,192.168.2.152
    creationTimestamp: "2027-01-05T12:48:45Z"
    name: several
    namespace: shop
    resourceVersion: "700"
    uid: 74930990-991d-40b7-8a49-71755e0d511b
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.242.225
    clusterIPs:
    - 10.96.242.225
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
    - lastTransitionTime: "2027-01-05T12:48:55Z"
      message: '192.168.2.151: announcing from node "node1" with protocol "layer2".
        192.168.2.152: announcing from node "node2" with protocol "layer2"'
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:45Z"
      message: 192.168.2.151 from pool "lan", 192.168.2.152 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:45Z"
      message: the Service uses 192.168.2.151
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.151
    - lastTransitionTime: "2027-01-05T12:48:45Z"
      message: the Service uses 192.168.2.152
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.152
    - lastTransitionTime: "2027-01-05T12:48:55Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: 192.168.2.151.l2.heraldlb.io/node1
    - lastTransitionTime: "2027-01-05T12:48:55Z"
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
      heraldlb.io/assigned-at: 192.168.2.129=2027-01-05T12:48:43Z,fd00:2::1:0=2027-01-05T12:48:43Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:48:43Z"
    labels:
      tier: front
    name: web
    namespace: shop
    resourceVersion: "721"
    uid: fe834465-2e19-4b4f-a61c-0b6c9494e16e
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.236.184
    clusterIPs:
    - 10.96.236.184
    - fd00:96::953c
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
    - lastTransitionTime: "2027-01-05T12:48:54Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:48:58Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    - lastTransitionTime: "2027-01-05T12:48:43Z"
      message: 192.168.2.129 from pool "lan" and fd00:2::1:0 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:48:43Z"
      message: the Service uses 192.168.2.129
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.129
    - lastTransitionTime: "2027-01-05T12:48:43Z"
      message: the Service uses fd00:2::1:0
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/fd00-2--1-0
    loadBalancer:
      ingress:
      - ip: 192.168.2.129
        ipMode: VIP
      - ip: fd00:2::1:0
        ipMode: VIP
taken: "2027-01-05T12:49:20Z"
