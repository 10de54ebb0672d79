# What the chart and the controller of b857e2fc made of the following values. Never regenerate this file.
#   addresses: 192.0.2.0/28
#   dhcp: true
#   ipAddressPools: [{name: public, spec: {addresses: [203.0.113.0/28]}}]
#   l2Advertisements: [{name: public, spec: {ipAddressPools: [public]}}]
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: ipAddressPools
    heraldlb.io/chart-value-hash: efa1f375d76194fa-8199c1629d60d566
  name: public
  namespace: metallb-system
spec:
  addresses:
  - 203.0.113.0/28
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: ipAddressPools
    heraldlb.io/chart-value-hash: 37a8eec1ce19687d-c41b27cfcca38093
  name: default
  namespace: metallb-system
spec:
  addresses:
  - 192.0.2.0/28
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: ipAddressPools
    heraldlb.io/chart-value-hash: 6f89bddf8582a8d2-6e4d6375634f4c4e
  name: dhcp
  namespace: metallb-system
spec:
  dhcp: {}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: l2Advertisements
    heraldlb.io/chart-value-hash: efa1f375d76194fa-ca24da3de7dede92
  name: public
  namespace: metallb-system
spec:
  ipAddressPools:
  - public
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: l2Advertisements
    heraldlb.io/chart-value-hash: 37a8eec1ce19687d-e482bcd033aadd45
  name: default
  namespace: metallb-system
spec:
  ipAddressPools:
  - default
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  labels:
    app.kubernetes.io/managed-by: herald-controller
    heraldlb.io/chart-value: l2Advertisements
    heraldlb.io/chart-value-hash: 6f89bddf8582a8d2-5bfd65b6e9d02b6c
  name: dhcp
  namespace: metallb-system
spec:
  ipAddressPools:
  - dhcp
