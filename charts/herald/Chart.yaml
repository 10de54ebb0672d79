apiVersion: v2
name: herald
description: A load balancer for bare-metal Kubernetes. It assigns LoadBalancer IPs and announces them with ARP, NDP or BGP, with MetalLB's API
type: application
version: 0.1.0
appVersion: v0.1.0
# CEL's ip() and cidr(), which the CRDs use, are part of the API server since 1.31.
kubeVersion: ">=1.31.0-0"
home: https://github.com/heraldlb/herald
icon: https://raw.githubusercontent.com/heraldlb/herald/main/docs/icon.svg
sources:
  - https://github.com/heraldlb/herald
keywords: [load-balancer, bare-metal, vip, failover, arp, ndp, bgp, bfd, metallb, kube-vip]
# https://artifacthub.io/docs/topics/annotations/helm/
annotations:
  artifacthub.io/category: networking
  artifacthub.io/license: Apache-2.0
  artifacthub.io/prerelease: "true"
  artifacthub.io/links: |
    - name: Documentation
      url: https://github.com/heraldlb/herald/blob/main/docs/README.md
    - name: Changelog
      url: https://github.com/heraldlb/herald/blob/main/CHANGELOG.md
    - name: support
      url: https://github.com/heraldlb/herald/issues
  artifacthub.io/crds: |
    - kind: IPAddressPool
      version: v1beta1
      name: ipaddresspools.metallb.io
      displayName: IPAddressPool
      description: IPs for Services of type LoadBalancer
    - kind: L2Advertisement
      version: v1beta1
      name: l2advertisements.metallb.io
      displayName: L2Advertisement
      description: Announces the IPs of pools with ARP and NDP
    - kind: BGPAdvertisement
      version: v1beta1
      name: bgpadvertisements.metallb.io
      displayName: BGPAdvertisement
      description: Announces the IPs of pools with BGP
    - kind: BGPPeer
      version: v1beta2
      name: bgppeers.metallb.io
      displayName: BGPPeer
      description: A router with which nodes have a BGP session
    - kind: BFDProfile
      version: v1beta1
      name: bfdprofiles.metallb.io
      displayName: BFDProfile
      description: BFD settings for BGP sessions
    - kind: Community
      version: v1beta1
      name: communities.metallb.io
      displayName: Community
      description: Names for BGP communities
    - kind: IPReservation
      version: v1alpha1
      name: ipreservations.heraldlb.io
      displayName: IPReservation
      description: Reserves IPs for the Services of a namespace
    - kind: BGPSession
      version: v1alpha1
      name: bgpsessions.heraldlb.io
      displayName: BGPSession
      description: Status of the BGP session between a node and a router
    - kind: ServiceL2Status
      version: v1beta1
      name: servicel2statuses.metallb.io
      displayName: ServiceL2Status
      description: The node that announces a Service with ARP and NDP
    - kind: ServiceBGPStatus
      version: v1beta1
      name: servicebgpstatuses.metallb.io
      displayName: ServiceBGPStatus
      description: The routers to which a node announces a Service
    - kind: ConfigurationState
      version: v1beta1
      name: configurationstates.metallb.io
      displayName: ConfigurationState
      description: Whether a component could apply the configuration
  artifacthub.io/crdsExamples: |
    - apiVersion: metallb.io/v1beta1
      kind: IPAddressPool
      metadata:
        name: first-pool
        namespace: metallb-system
      spec:
        addresses:
          - 192.168.2.130-192.168.2.140
    - apiVersion: metallb.io/v1beta1
      kind: L2Advertisement
      metadata:
        name: first-pool
        namespace: metallb-system
      spec:
        ipAddressPools:
          - first-pool
