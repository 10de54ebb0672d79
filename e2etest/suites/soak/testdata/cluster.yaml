# The pools must match lanIPs and poolIPs in checks_test.go.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: l2, namespace: metallb-system}
spec: {addresses: [192.168.2.128-192.168.2.134, 'fd00:2::1:0-fd00:2::1:6']}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: both, namespace: metallb-system}
spec: {addresses: [192.168.2.135/32, 'fd00:2::1:7/128']}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: bgp, namespace: metallb-system}
spec: {addresses: [198.18.0.0/29, '2001:db8:ff::/125']}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: l2, namespace: metallb-system}
spec: {ipAddressPools: [l2, both]}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: bgp, namespace: metallb-system}
spec: {ipAddressPools: [bgp, both]}
---
# The longer faults outlast the hold time.
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: metallb-system}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200, dualStackAddressFamily: true, enableGracefulRestart: false}
---
# Only Services with the Cluster policy select these Pods, so the controller may mark them not ready.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: cluster}
spec:
  selector: {matchLabels: {app: cluster}}
  template:
    metadata: {labels: {app: cluster}}
    spec:
      containers: [{name: web, image: example/web}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: local}
spec:
  selector: {matchLabels: {app: local}}
  template:
    metadata: {labels: {app: local}}
    spec:
      containers: [{name: web, image: example/web}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: single}
spec:
  selector: {matchLabels: {app: single}}
  template:
    metadata: {labels: {app: single}}
    spec:
      containers: [{name: web, image: example/web}]
