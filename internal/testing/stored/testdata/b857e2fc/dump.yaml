apiServers:
- addressType: IPv4
  endpoints:
  - addresses:
    - 192.168.2.10
    conditions:
      ready: true
  metadata:
    creationTimestamp: "2027-01-05T12:45:33Z"
    generation: 1
    labels:
      kubernetes.io/service-name: kubernetes
    name: kubernetes
    namespace: default
    resourceVersion: "189"
    uid: 75fefd2d-e28a-4e9b-a56b-6ee36f431f25
  ports:
  - {}
bfdProfiles:
- apiVersion: metallb.io/v1beta1
  kind: BFDProfile
  metadata:
    creationTimestamp: "2027-01-05T12:46:32Z"
    generation: 1
    name: fast
    namespace: metallb-system
    resourceVersion: "501"
    uid: 1e8f3bba-6cb0-4ceb-abba-55c7340a6c1f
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
    - lastTransitionTime: "2027-01-05T12:46:32Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpAdvertisements:
- apiVersion: metallb.io/v1beta1
  kind: BGPAdvertisement
  metadata:
    creationTimestamp: "2027-01-05T12:46:32Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "503"
    uid: 9e7c34d7-588a-4d6e-bf6c-c5f8240a63a4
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
    - lastTransitionTime: "2027-01-05T12:46:32Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpPeers:
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:46:32Z"
    generation: 1
    name: bfd
    namespace: metallb-system
    resourceVersion: "508"
    uid: 0d468755-97c0-45f2-a714-cbba33d0ac5f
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
    - lastTransitionTime: "2027-01-05T12:46:32Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:46:32Z"
    generation: 1
    name: plain
    namespace: metallb-system
    resourceVersion: "506"
    uid: 144b0ea9-a6a8-4c38-85d9-19d3a9a6442a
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
    - lastTransitionTime: "2027-01-05T12:46:32Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata:
    creationTimestamp: "2027-01-05T12:46:32Z"
    generation: 1
    name: tor
    namespace: metallb-system
    resourceVersion: "504"
    uid: 1efd6d98-fd73-4f75-9cb1-7c82a8250091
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
    - lastTransitionTime: "2027-01-05T12:46:32Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
bgpSessions:
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node1
    name: node1.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lpj2h
      uid: 32293296-2e80-48e0-a27a-15e52676d878
    resourceVersion: "781"
    uid: a5220b00-f93f-4ee6-8177-feb1154a9a97
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 1179'
    node: node1
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-05T12:46:33Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node1
    name: node1.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lpj2h
      uid: 32293296-2e80-48e0-a27a-15e52676d878
    resourceVersion: "588"
    uid: afc5d948-5d50-429f-9e8d-84b2c185c61a
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 179'
    node: node1
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-05T12:46:32Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node1
    name: node1.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lpj2h
      uid: 32293296-2e80-48e0-a27a-15e52676d878
    resourceVersion: "663"
    uid: 1dc873e2-c69e-482c-b34a-00d7f8a9f251
  status:
    gracefulRestartTime: 2m0s
    holdTime: 30s
    node: node1
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-05T12:46:32Z"
    state: Established
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: bfd
      metallb.io/node: node2
    name: node2.bfd
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-vjk86
      uid: 1dc1a0b0-9e97-431b-a839-1d2e4267463d
    resourceVersion: "780"
    uid: 6c739433-864d-4043-a904-7ee7440fe1c3
  status:
    bfdState: Down
    lastError: '192.168.2.202 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 1179'
    node: node2
    peer: bfd
    peerAddress: 192.168.2.202
    prefixesSent: 0
    since: "2027-01-05T12:46:33Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: plain
      metallb.io/node: node2
    name: node2.plain
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-vjk86
      uid: 1dc1a0b0-9e97-431b-a839-1d2e4267463d
    resourceVersion: "590"
    uid: 3b0d2901-3d41-4249-9531-9a332d0c5adb
  status:
    lastError: '192.168.2.201 cannot be reached: the router is down, its address is
      wrong, or a firewall rejects port 179'
    node: node2
    peer: plain
    peerAddress: 192.168.2.201
    prefixesSent: 0
    since: "2027-01-05T12:46:32Z"
    state: Active
- apiVersion: heraldlb.io/v1alpha1
  kind: BGPSession
  metadata:
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    labels:
      heraldlb.io/peer: tor
      metallb.io/node: node2
    name: node2.tor
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-vjk86
      uid: 1dc1a0b0-9e97-431b-a839-1d2e4267463d
    resourceVersion: "664"
    uid: 50aca751-9800-466b-9113-90f14cbb0b9d
  status:
    gracefulRestartTime: 2m0s
    holdTime: 30s
    node: node2
    peer: tor
    peerAddress: 192.168.2.200
    prefixesSent: 1
    since: "2027-01-05T12:46:32Z"
    state: Established
communities:
- apiVersion: metallb.io/v1beta1
  kind: Community
  metadata:
    creationTimestamp: "2027-01-05T12:46:31Z"
    generation: 1
    name: names
    namespace: metallb-system
    resourceVersion: "497"
    uid: 91334824-cc94-4151-9356-246164443e23
  spec:
    communities:
    - name: local
      value: 64512:100
  status:
    accepted:
      generation: 1
      spec: '{"communities":[{"name":"local","value":"64512:100"}]}'
    conditions:
    - lastTransitionTime: "2027-01-05T12:46:31Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
configurationStates:
- apiVersion: metallb.io/v1beta1
  kind: ConfigurationState
  metadata:
    creationTimestamp: "2027-01-05T12:46:16Z"
    generation: 1
    labels:
      metallb.io/component-type: controller
    name: controller
    namespace: metallb-system
    resourceVersion: "751"
    uid: 15d655fb-287e-4f9b-bc4f-2966806a25be
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:46:50Z"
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
    creationTimestamp: "2027-01-05T12:46:25Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node1
    name: speaker-node1
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-lpj2h
      uid: 32293296-2e80-48e0-a27a-15e52676d878
    resourceVersion: "754"
    uid: 5ccc7615-63c5-4c00-8d57-3cc773e9c11b
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:46:51Z"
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
    creationTimestamp: "2027-01-05T12:46:27Z"
    generation: 1
    labels:
      metallb.io/component-type: speaker
      metallb.io/node-name: node2
    name: speaker-node2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: v1
      kind: Pod
      name: herald-speaker-vjk86
      uid: 1dc1a0b0-9e97-431b-a839-1d2e4267463d
    resourceVersion: "753"
    uid: a11cd21e-c59f-484a-bcbf-251dbb80799b
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T12:46:51Z"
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
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:36Z"
    generateName: displaced-
    generation: 3
    labels:
      kubernetes.io/service-name: displaced
    name: displaced-qt6th
    namespace: shop
    resourceVersion: "670"
    uid: c5f1d7ca-f78c-46d6-a485-976bb15d7b1c
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:35Z"
    generateName: dns-
    generation: 3
    labels:
      kubernetes.io/service-name: dns
    name: dns-tg4hw
    namespace: shop
    resourceVersion: "677"
    uid: 4715cc43-6f4a-4ae2-8965-0475244c5db4
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:52Z"
    generateName: last-
    generation: 1
    labels:
      kubernetes.io/service-name: last
    name: last-jrn42
    namespace: shop
    resourceVersion: "761"
    uid: 2491c380-99bd-4418-980a-bc6b20de8bb2
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:34Z"
    generateName: local-
    generation: 3
    labels:
      kubernetes.io/service-name: local
    name: local-xlr7c
    namespace: shop
    resourceVersion: "686"
    uid: 22ddc7eb-c6d7-4d5c-88f7-627f4eabfd87
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:34Z"
    generateName: mail-
    generation: 3
    labels:
      kubernetes.io/service-name: mail
    name: mail-t85n7
    namespace: shop
    resourceVersion: "687"
    uid: 1037fc54-6365-4114-a497-8dd10fba5079
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:37Z"
    generateName: pending-
    generation: 3
    labels:
      kubernetes.io/service-name: pending
    name: pending-9bjs8
    namespace: shop
    resourceVersion: "679"
    uid: 945496e6-83fc-48ca-a47c-de464abe5d78
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:35Z"
    generateName: routed-
    generation: 3
    labels:
      kubernetes.io/service-name: routed
    name: routed-4wqrg
    namespace: shop
    resourceVersion: "680"
    uid: b4aca147-9614-4e2e-a667-e1cbd086f02a
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:35Z"
    generateName: several-
    generation: 3
    labels:
      kubernetes.io/service-name: several
    name: several-7dq7p
    namespace: shop
    resourceVersion: "682"
    uid: 69538cc0-b1de-449a-82e4-ff2c82f7eba1
  ports:
  - {}
- addressType: IPv6
  endpoints:
  - addresses:
    - fd00:244:0:2::3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - fd00:244:0:1::3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:34Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-2jfgs
    namespace: shop
    resourceVersion: "689"
    uid: 90d45ae9-04d9-49c5-be41-d2d460e15abb
  ports:
  - {}
- addressType: IPv4
  endpoints:
  - addresses:
    - 10.244.2.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node2
  - addresses:
    - 10.244.1.3
    conditions:
      ready: true
      serving: true
      terminating: false
    nodeName: node1
  metadata:
    creationTimestamp: "2027-01-05T12:46:34Z"
    generateName: web-
    generation: 3
    labels:
      kubernetes.io/service-name: web
    name: web-r4cq8
    namespace: shop
    resourceVersion: "688"
    uid: 3a996378-48b2-48fd-a061-ebccc33b9e8a
  ports:
  - {}
format: heraldlb.io/dump/v1
ipAddressPools:
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T12:46:31Z"
    generation: 2
    labels:
      zone: lan
    name: invalid
    namespace: metallb-system
    resourceVersion: "750"
    uid: 926edc2e-990e-405f-ad45-8f7805333845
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
    - lastTransitionTime: "2027-01-05T12:46:50Z"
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
    creationTimestamp: "2027-01-05T12:46:30Z"
    generation: 1
    labels:
      zone: lan
    name: lan
    namespace: metallb-system
    resourceVersion: "763"
    uid: e7cc8189-e9cd-4ab9-80a6-20044097f5ca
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
    - lastTransitionTime: "2027-01-05T12:46:30Z"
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
    creationTimestamp: "2027-01-05T12:46:31Z"
    generation: 2
    labels:
      zone: lan
    name: old
    namespace: metallb-system
    resourceVersion: "743"
    uid: a89488bc-e310-480f-a3eb-0c43f69088fa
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
    - lastTransitionTime: "2027-01-05T12:46:31Z"
      message: The object is in use.
      observedGeneration: 2
      reason: Valid
      status: "True"
      type: Valid
    usedIPv4: 1/4
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    creationTimestamp: "2027-01-05T12:46:31Z"
    generation: 1
    name: routed
    namespace: metallb-system
    resourceVersion: "577"
    uid: cd9faae8-eade-4ce7-95b0-f0a5783218aa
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
    - lastTransitionTime: "2027-01-05T12:46:31Z"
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
    creationTimestamp: "2027-01-05T12:46:33Z"
    generation: 1
    name: spare
    namespace: shop
    resourceVersion: "521"
    uid: b678c1ea-15be-4c79-9c64-6d47ece6db09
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
    - lastTransitionTime: "2027-01-05T12:46:33Z"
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
    creationTimestamp: "2027-01-05T12:46:31Z"
    generation: 1
    name: lan
    namespace: metallb-system
    resourceVersion: "494"
    uid: 35a1b36d-3bdf-40fb-809b-3883cf997bfc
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
    - lastTransitionTime: "2027-01-05T12:46:31Z"
      message: The object is in use.
      observedGeneration: 1
      reason: Valid
      status: "True"
      type: Valid
leader: herald-controller-77fcb4cc8f-vc94g
namespace: metallb-system
namespaces:
- metadata:
    creationTimestamp: "2027-01-05T12:46:28Z"
    labels:
      kubernetes.io/metadata.name: capture
    name: capture
    resourceVersion: "476"
    uid: cfbd23d2-86cc-4ce0-b20a-e254b882aa5d
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:45:26Z"
    labels:
      kubernetes.io/metadata.name: default
    name: default
    resourceVersion: "27"
    uid: 85aa6de4-df50-4075-a8bd-ba839dd233b5
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:45:26Z"
    labels:
      kubernetes.io/metadata.name: kube-node-lease
    name: kube-node-lease
    resourceVersion: "36"
    uid: 116087a4-7e0d-411f-bd4c-106d915c952f
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:45:26Z"
    labels:
      kubernetes.io/metadata.name: kube-public
    name: kube-public
    resourceVersion: "14"
    uid: 6530599f-8af8-411d-a9c2-a8021b5d8408
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:45:26Z"
    labels:
      kubernetes.io/metadata.name: kube-system
    name: kube-system
    resourceVersion: "2"
    uid: 1ea6fb55-b1a7-4a6b-8f00-c21db0bc95fa
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:45:46Z"
    labels:
      kubernetes.io/metadata.name: metallb-system
    name: metallb-system
    resourceVersion: "286"
    uid: 1786f30f-8bde-4815-b5cf-88e48ce7b4c4
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- metadata:
    creationTimestamp: "2027-01-05T12:46:30Z"
    labels:
      kubernetes.io/metadata.name: shop
    name: shop
    resourceVersion: "482"
    uid: fccf65c7-d60a-4382-8965-0ee34862dedf
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
nodes:
- metadata:
    creationTimestamp: "2027-01-05T12:45:36Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node1
      kubernetes.io/os: linux
    name: node1
    resourceVersion: "786"
    uid: 1e693100-2912-4227-a236-611dc5dca98c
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
    creationTimestamp: "2027-01-05T12:45:37Z"
    labels:
      beta.kubernetes.io/arch: amd64
      beta.kubernetes.io/os: linux
      example.com/rack: a
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node2
      kubernetes.io/os: linux
    name: node2
    resourceVersion: "788"
    uid: 65546c00-73ef-4dca-8709-6c00ea212af1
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
  node: node2
  pod: herald-controller-77fcb4cc8f-vc94g
  ready: true
  version: v0.1.0
- component: controller
  node: node1
  pod: herald-controller-77fcb4cc8f-xkcqg
  ready: true
  version: v0.1.0
- component: speaker
  node: node1
  pod: herald-speaker-lpj2h
  ready: true
  version: v0.1.0
- component: speaker
  node: node2
  pod: herald-speaker-vjk86
  ready: true
  version: v0.1.0
remembered:
- addresses:
  - 192.168.2.131
  name: deleted
  namespace: shop
  until: "2027-01-05T12:56:49Z"
- addresses:
  - 192.168.2.224
  displaced: true
  name: displaced
  namespace: shop
  until: "2027-01-05T12:56:50Z"
serviceL2Statuses:
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:55Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: last
      metallb.io/service-namespace: shop
    name: l2-dcqqx
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "768"
    uid: 2870289f-953e-4b47-a630-da9ff5bb9db2
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: last
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:48Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: web
      metallb.io/service-namespace: shop
    name: l2-jffcj
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "725"
    uid: 54f64e1f-deb7-4bb2-acae-a7d1bdcb189a
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: web
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:43Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node2
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-mw5n2
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "694"
    uid: cdde296f-8ddf-493e-8d84-338e46f3c18f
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
    creationTimestamp: "2027-01-05T12:46:43Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: several
      metallb.io/service-namespace: shop
    name: l2-nr5p5
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "691"
    uid: 031f3906-c398-4870-aeba-3ff74a42b359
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
    creationTimestamp: "2027-01-05T12:46:43Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node2
      metallb.io/service-name: local
      metallb.io/service-namespace: shop
    name: l2-pm9qr
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "695"
    uid: 9166cce6-2b82-4f3b-84f1-59abf9a28f65
  status:
    interfaces:
    - name: eth0
    node: node2
    serviceName: local
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:43Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: dns
      metallb.io/service-namespace: shop
    name: l2-rdb6b
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "692"
    uid: 4b938247-7a3a-45d8-a674-48db70b301e3
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: dns
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:43Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: mail
      metallb.io/service-namespace: shop
    name: l2-rgp4m
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "693"
    uid: e474b647-e6a5-4047-9d39-1f48c7423873
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: mail
    serviceNamespace: shop
- apiVersion: metallb.io/v1beta1
  kind: ServiceL2Status
  metadata:
    creationTimestamp: "2027-01-05T12:46:51Z"
    generateName: l2-
    generation: 1
    labels:
      metallb.io/node: node1
      metallb.io/service-name: displaced
      metallb.io/service-namespace: shop
    name: l2-xxtw8
    namespace: metallb-system
    ownerReferences:
    - apiVersion: apps/v1
      kind: DaemonSet
      name: herald-speaker
      uid: 2a65cd8d-4bd9-4bcc-813a-ecd847fd5951
    resourceVersion: "755"
    uid: b27abf63-9d5c-40f9-bfc2-c99994227e9d
  status:
    interfaces:
    - name: eth0
    node: node1
    serviceName: displaced
    serviceNamespace: shop
services:
- metadata:
    annotations:
      heraldlb.io/assigned-at: 192.168.2.240=2027-01-05T12:46:50Z
      metallb.io/address-pool: old
      metallb.io/ip-allocated-from-pool: old
    creationTimestamp: "2027-01-05T12:46:36Z"
    name: displaced
    namespace: shop
    resourceVersion: "772"
    uid: 36728f2e-09d7-4dee-92a7-acd6ddb55a9f
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.146.179
    clusterIPs:
    - 10.96.146.179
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
    - lastTransitionTime: "2027-01-05T12:46:36Z"
      message: 192.168.2.240 from pool "old"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:50Z"
      message: the Service uses 192.168.2.240
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.240
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:43Z"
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
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-05T12:46:35Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-05T12:46:35Z"
    name: dns
    namespace: shop
    resourceVersion: "699"
    uid: 3ef4c8ee-57d5-4d9e-9763-4397e24227d5
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.172.180
    clusterIPs:
    - 10.96.172.180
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
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-05T12:46:43Z"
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
      heraldlb.io/assigned-at: 192.168.2.132=2027-01-05T12:46:52Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:46:52Z"
    name: last
    namespace: shop
    resourceVersion: "769"
    uid: 38457fbd-5552-44fd-b1c5-8abb9b90138a
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.91.155
    clusterIPs:
    - 10.96.91.155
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
    - lastTransitionTime: "2027-01-05T12:46:52Z"
      message: 192.168.2.132 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:52Z"
      message: the Service uses 192.168.2.132
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.132
    - lastTransitionTime: "2027-01-05T12:46:55Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:55Z"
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
      heraldlb.io/assigned-at: 192.168.2.130=2027-01-05T12:46:34Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:46:34Z"
    name: local
    namespace: shop
    resourceVersion: "701"
    uid: 1e1e8fb2-f5e2-4361-acfe-33c9e6409d1a
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.114.70
    clusterIPs:
    - 10.96.114.70
    externalTrafficPolicy: Local
    healthCheckNodePort: 32703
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
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: announcing from node "node2" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: 192.168.2.130 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: the Service uses 192.168.2.130
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.130
    - lastTransitionTime: "2027-01-05T12:46:43Z"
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
      heraldlb.io/assigned-at: 192.168.2.150=2027-01-05T12:46:34Z
      metallb.io/allow-shared-ip: key-1
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.150
    creationTimestamp: "2027-01-05T12:46:34Z"
    name: mail
    namespace: shop
    resourceVersion: "702"
    uid: f226626d-33b6-4dfc-b94d-dbec88b496e3
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.245.213
    clusterIPs:
    - 10.96.245.213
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
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: 192.168.2.150 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: the Service uses 192.168.2.150
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.150
    - lastTransitionTime: "2027-01-05T12:46:43Z"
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
    creationTimestamp: "2027-01-05T12:46:37Z"
    name: pending
    namespace: shop
    resourceVersion: "605"
    uid: 94f186e1-350b-4657-be03-073693aeb47e
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.221.11
    clusterIPs:
    - 10.96.221.11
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
    - lastTransitionTime: "2027-01-05T12:46:37Z"
      message: 'pool "missing" does not exist; available pools: invalid, lan, old,
        routed'
      reason: UnknownPool
      status: "False"
      type: heraldlb.io/Allocated
    loadBalancer: {}
- metadata:
    annotations:
      heraldlb.io/assigned-at: 198.51.100.0=2027-01-05T12:46:35Z
      metallb.io/address-pool: routed
      metallb.io/ip-allocated-from-pool: routed
    creationTimestamp: "2027-01-05T12:46:35Z"
    name: routed
    namespace: shop
    resourceVersion: "714"
    uid: 8dd1790a-c451-48b3-874a-51d005f1c9cb
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.114.179
    clusterIPs:
    - 10.96.114.179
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
    - lastTransitionTime: "2027-01-05T12:46:45Z"
      message: announcing from node "node1" with protocol "bgp"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: 198.51.100.0 from pool "routed"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: the Service uses 198.51.100.0
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/198.51.100.0
    - lastTransitionTime: "2027-01-05T12:46:45Z"
      message: node "node1" advertises a route
      reason: CurrentNode
      status: "True"
      type: bgp.heraldlb.io/node1
    - lastTransitionTime: "2027-01-05T12:46:45Z"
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
      heraldlb.io/assigned-at: 192.168.2.151=2027-01-05T12:46:35Z,192.168.2.152=2027-01-05T12:46:35Z
      metallb.io/ip-allocated-from-pool: lan
      metallb.io/loadBalancerIPs: 192.168.2.151,192.168.2.152
    creationTimestamp: "2027-01-05T12:46:35Z"
    name: several
    namespace: shop
    resourceVersion: "704"
    uid: fbcb47bd-48ed-4868-8545-2e7667b50f3f
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.254.75
    clusterIPs:
    - 10.96.254.75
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
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: 192.168.2.151 from pool "lan", 192.168.2.152 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: the Service uses 192.168.2.151
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.151
    - lastTransitionTime: "2027-01-05T12:46:35Z"
      message: the Service uses 192.168.2.152
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.152
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: '192.168.2.151: announcing from node "node1" with protocol "layer2".
        192.168.2.152: announcing from node "node2" with protocol "layer2"'
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: 192.168.2.151.l2.heraldlb.io/node1
    - lastTransitionTime: "2027-01-05T12:46:43Z"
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
      heraldlb.io/assigned-at: 192.168.2.129=2027-01-05T12:46:34Z,fd00:2::1:0=2027-01-05T12:46:34Z
      metallb.io/ip-allocated-from-pool: lan
    creationTimestamp: "2027-01-05T12:46:33Z"
    labels:
      tier: front
    name: web
    namespace: shop
    resourceVersion: "727"
    uid: 33db5cfc-e692-4e84-8669-81cd8ec27365
  spec:
    allocateLoadBalancerNodePorts: true
    clusterIP: 10.96.178.134
    clusterIPs:
    - 10.96.178.134
    - fd00:96::e82b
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
    - lastTransitionTime: "2027-01-05T12:46:43Z"
      message: announcing from node "node1" with protocol "layer2"
      reason: Announcing
      status: "True"
      type: heraldlb.io/Announced
    - lastTransitionTime: "2027-01-05T12:46:48Z"
      message: node "node1" answers ARP and NDP
      reason: CurrentNode
      status: "True"
      type: l2.heraldlb.io/node1
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: 192.168.2.129 from pool "lan" and fd00:2::1:0 from pool "lan"
      reason: AddressAssigned
      status: "True"
      type: heraldlb.io/Allocated
    - lastTransitionTime: "2027-01-05T12:46:34Z"
      message: the Service uses 192.168.2.129
      reason: IPEstablished
      status: "True"
      type: ip.heraldlb.io/192.168.2.129
    - lastTransitionTime: "2027-01-05T12:46:34Z"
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
taken: "2027-01-05T12:47:13Z"
