# Reserved addresses and quotas. See docs/addresses.md#how-herald-chooses-an-ip.
#
# Each namespace may have 4 IPv4 addresses of the pool, and the namespace shop 8.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: shared
  namespace: metallb-system
spec:
  addresses:
  - 192.168.2.160/27
  quotas:
  - ipv4: 4
  - namespaces: [shop]
    ipv4: 8
---
# One address for one Service.
apiVersion: heraldlb.io/v1alpha1
kind: IPReservation
metadata:
  name: shop-front
  namespace: shop
spec:
  addresses: [192.168.2.170]
  services: [front]
---
# Two addresses of the pool for all Services with a label. Herald chooses them once.
apiVersion: heraldlb.io/v1alpha1
kind: IPReservation
metadata:
  name: shop-mail
  namespace: shop
spec:
  pool: shared
  ipv4: 2
  serviceSelectors:
  - matchLabels:
      tier: mail
