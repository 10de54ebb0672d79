# Two namespaces, three nodes with a speaker each, and a controller.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  labels: {}
---
apiVersion: v1
kind: Namespace
metadata:
  name: bank
  labels: {tier: gold}
---
apiVersion: v1
kind: Node
metadata:
  name: node1
  labels: {kubernetes.io/hostname: node1}
status:
  addresses: [{type: InternalIP, address: 192.168.2.1}]
---
apiVersion: v1
kind: Node
metadata:
  name: node2
  labels: {kubernetes.io/hostname: node2}
status:
  addresses: [{type: InternalIP, address: 192.168.2.2}]
---
apiVersion: v1
kind: Node
metadata:
  name: node3
  labels: {kubernetes.io/hostname: node3}
status:
  addresses: [{type: InternalIP, address: 192.168.2.3}]
---
apiVersion: v1
kind: Pod
metadata:
  name: herald-controller-0
  namespace: metallb-system
  labels: {app.kubernetes.io/component: controller}
spec:
  nodeName: node1
  containers: [{name: controller, image: heraldlb/controller, args: []}]
status:
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: herald-speaker-1
  namespace: metallb-system
  labels: {app.kubernetes.io/component: speaker}
spec:
  nodeName: node1
  containers: [{name: speaker, image: heraldlb/speaker, args: []}]
status:
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: herald-speaker-2
  namespace: metallb-system
  labels: {app.kubernetes.io/component: speaker}
spec:
  nodeName: node2
  containers: [{name: speaker, image: heraldlb/speaker, args: []}]
status:
  conditions: [{type: Ready, status: "True"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: herald-speaker-3
  namespace: metallb-system
  labels: {app.kubernetes.io/component: speaker}
spec:
  nodeName: node3
  containers: [{name: speaker, image: heraldlb/speaker, args: []}]
status:
  conditions: [{type: Ready, status: "True"}]
