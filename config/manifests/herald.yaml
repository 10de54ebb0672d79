# Generated from charts/herald by make generate; do not edit.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: herald-controller
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: herald-speaker
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: herald-excludel2
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
data:
  # Without this file a speaker uses the default patterns, so "none" is an empty list here and not an absent file.
  excludel2.yaml: |-
    announcedInterfacesToExclude:
      - ^docker.*
      - ^cbr.*
      - ^dummy.*
      - ^virbr.*
      - ^lxcbr.*
      - ^veth.*
      - ^lo$
      - ^cali.*
      - ^tunl.*
      - ^flannel.*
      - ^kube-ipvs.*
      - ^cni.*
      - ^nodelocaldns.*
      - ^lxc.*
      - ^br-[0-9a-f]{12}$
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-controller
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    # To explain why a Service is not announced, and to keep the API server's IP out of the pools.
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""]
    # Addresses, conditions and Herald's own annotation, in one request.
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [""]
    # The condition Ready of Pods on dead nodes; deadnodes.yaml permits no other change.
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [""]
    # Pools may be pinned to namespaces by label; statuses name nodes.
    resources: [namespaces, nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    # A namespace that may have no load balancers reserves no addresses.
    resources: [resourcequotas]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    # Users have them in their own namespaces.
    resources: [ipreservations]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    resources: [ipreservations/status]
    verbs: [patch]
  - apiGroups: [""]
    # About Services, which live in any namespace.
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [apiextensions.k8s.io]
    # To tell an object that was deleted from one that is gone because its definition is being deleted.
    resources: [customresourcedefinitions]
    resourceNames:
      - ipaddresspools.metallb.io
      - l2advertisements.metallb.io
      - bgpadvertisements.metallb.io
      - bgppeers.metallb.io
      - bfdprofiles.metallb.io
      - communities.metallb.io
      - ipreservations.heraldlb.io
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-metrics-reader
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-speaker
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
rules:
  - apiGroups: [""]
    resources: [services, nodes, namespaces]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [apiextensions.k8s.io]
    # To tell an object that was deleted from one that is gone because its definition is being deleted.
    resources: [customresourcedefinitions]
    resourceNames:
      - l2advertisements.metallb.io
      - bgpadvertisements.metallb.io
      - bgppeers.metallb.io
      - bfdprofiles.metallb.io
      - communities.metallb.io
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-ipreservations-view
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [heraldlb.io]
    resources: [ipreservations]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-ipreservations-edit
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [heraldlb.io]
    resources: [ipreservations]
    verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: herald-heraldctl-view
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
rules:
  - apiGroups: [""]
    resources: [namespaces, nodes, pods, resourcequotas, services]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [herald-allocations, kube-proxy]
    verbs: [get]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - bgpsessions.heraldlb.io
      - ipreservations.heraldlb.io
      - bfdprofiles.metallb.io
      - bgpadvertisements.metallb.io
      - bgppeers.metallb.io
      - communities.metallb.io
      - configurationstates.metallb.io
      - ipaddresspools.metallb.io
      - l2advertisements.metallb.io
      - servicebgpstatuses.metallb.io
      - servicel2statuses.metallb.io
    verbs: [get]
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions, ipreservations]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources:
      - bfdprofiles
      - bgpadvertisements
      - bgppeers
      - communities
      - configurationstates
      - ipaddresspools
      - l2advertisements
      - servicel2statuses
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: herald-controller
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-controller
subjects:
  - kind: ServiceAccount
    name: herald-controller
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: herald-speaker
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-speaker
subjects:
  - kind: ServiceAccount
    name: herald-speaker
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: herald-controller
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources:
      - ipaddresspools/status
      - l2advertisements/status
      - bgpadvertisements/status
      - bgppeers/status
      - bfdprofiles/status
      - communities/status
      - configurationstates/status
    verbs: [patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [get, list, watch, create]
  - apiGroups: [metallb.io]
    # What the speakers report, and what dead nodes have left.
    resources: [servicel2statuses]
    verbs: [list, watch, delete]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses]
    verbs: [list, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions]
    verbs: [list, watch, delete]
  - apiGroups: [coordination.k8s.io]
    # Leader election. "create" cannot be limited to a name, here and below.
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [get, update]
  - apiGroups: [""]
    # "create", "get": the key for messages between speakers. "list", "watch": the passwords of BGP peers. The controller never
    # reads the passwords, but it can grant speakers only the verbs that it has itself.
    resources: [secrets]
    verbs: [create, get, list, watch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles]
    resourceNames: [herald-speaker-passwords]
    verbs: [get, patch]
  - apiGroups: [""]
    # The allocation journal, so that two leaders never allocate the same IP twice; and the IPs of Services that
    # were deleted a moment ago.
    resources: [configmaps]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [herald-allocations]
    # delete: to replace it if somebody makes it immutable.
    verbs: [get, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: herald-speaker
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    # The speaker's own status objects. The controller derives the conditions of Services from them.
    resources: [servicel2statuses, servicebgpstatuses, configurationstates]
    verbs: [list, watch, create, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions]
    verbs: [list, watch, create, delete]
  - apiGroups: [heraldlb.io]
    resources: [bgpsessions/status]
    verbs: [patch]
  - apiGroups: [metallb.io]
    # The first two have a status subresource only in the definitions of MetalLB.
    resources: [servicel2statuses/status, servicebgpstatuses/status, configurationstates/status]
    verbs: [patch]
  - apiGroups: [""]
    # Speakers find each other by listing their Pods; a speaker's own Pod, or its DaemonSet, owns what it reports.
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    # To tell a rollout from an uninstall, after which routers must not keep the routes.
    resources: [daemonsets]
    resourceNames: [herald-speaker]
    verbs: [get]
---
# Lets speakers read the passwords of BGP peers. It has no rules here: the controller writes the names of the Secrets that
# BGPPeers name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: herald-speaker-passwords
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: herald-controller
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-controller
subjects:
  - kind: ServiceAccount
    name: herald-controller
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: herald-speaker
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-speaker
subjects:
  - kind: ServiceAccount
    name: herald-speaker
    namespace: metallb-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: herald-speaker-passwords
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-speaker-passwords
subjects:
  - kind: ServiceAccount
    name: herald-speaker
    namespace: metallb-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: herald-speaker
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
spec:
  updateStrategy:
    type: RollingUpdate
  revisionHistoryLimit: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: herald
      app.kubernetes.io/instance: herald
      app.kubernetes.io/component: speaker
  template:
    metadata:
      labels:
        app.kubernetes.io/component: speaker
        app.kubernetes.io/instance: herald
        app.kubernetes.io/name: herald
      annotations:
        # The patterns are read at start: new ones restart the speakers, one after the other.
        checksum/excludel2: 135dad3e9006684db937405b02dd12eb4078f0095e869ebd9f00ad87776c14c0
    spec:
      serviceAccountName: herald-speaker
      # ARP and NDP need the node's own interfaces.
      hostNetwork: true
      # The node's resolver: announcing must not depend on the cluster's DNS.
      dnsPolicy: Default
      terminationGracePeriodSeconds: 30
      securityContext:
        {}
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: "system-node-critical"
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
          effect: NoSchedule
        - key: node-role.kubernetes.io/master
          operator: Exists
          effect: NoSchedule
      containers:
        - name: speaker
          image: "ghcr.io/heraldlb/speaker:v0.1.0"
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --log-level=info
            - --port=9120
            - --health-probe-port=17472
            - --ml-bindport=7946
            - --saved-plan=/var/lib/herald/plan
            - --state-dir=/var/lib/herald-state
            - --excludel2-config=/etc/herald/excludel2.yaml
          env:
            - name: METALLB_NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: METALLB_NODE_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: spec.nodeName
            - name: METALLB_ML_BIND_ADDR
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: status.podIP
            - name: METALLB_ML_LABELS
              value: "app.kubernetes.io/name=herald,app.kubernetes.io/instance=herald,app.kubernetes.io/component=speaker"
            - name: METALLB_ML_SECRET_KEY_PATH
              value: "/etc/ml_secret_key"
            - name: MEMORY_LIMIT_MIB
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
                  divisor: 1Mi
            - name: GOMEMLIMIT
              value: $(MEMORY_LIMIT_MIB)000000
          ports:
            - name: monitoring
              containerPort: 9120
              protocol: TCP
            - name: health
              containerPort: 17472
              protocol: TCP
            - name: memberlist-tcp
              containerPort: 7946
              protocol: TCP
            - name: memberlist-udp
              containerPort: 7946
              protocol: UDP
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
              scheme: HTTP
            failureThreshold: 3
            initialDelaySeconds: 10
            periodSeconds: 10
            successThreshold: 1
            timeoutSeconds: 1
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
              scheme: HTTP
            failureThreshold: 3
            periodSeconds: 2
            successThreshold: 1
            timeoutSeconds: 1
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 64Mi
          securityContext:
            # User 0, because a capability granted to another user of a container is not effective without file
            # capabilities. NET_RAW is for raw ARP and ICMPv6 sockets.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
            capabilities:
              drop: [ALL]
              add: [NET_RAW]
          volumeMounts:
            - name: memberlist
              mountPath: /etc/ml_secret_key
              readOnly: true
            - name: excludel2
              mountPath: /etc/herald
              readOnly: true
            - name: saved
              mountPath: /var/lib/herald
            - name: herald-state
              mountPath: /var/lib/herald-state
      volumes:
        # Made by the controller when missing; the kubelet starts the speaker once it exists.
        - name: memberlist
          secret:
            secretName: herald-memberlist
            defaultMode: 0400
        - name: excludel2
          configMap:
            name: herald-excludel2
            defaultMode: 0444
        # The last plan, for a container that restarts while the API server does not answer. It has no passwords in it.
        # In memory, it survives a full disk.
        - name: saved
          emptyDir:
            medium: Memory
        # A few small files that must outlive a reboot.
        - name: herald-state
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: herald-controller
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
  revisionHistoryLimit: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: herald
      app.kubernetes.io/instance: herald
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/instance: herald
        app.kubernetes.io/name: herald
    spec:
      serviceAccountName: herald-controller
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: "system-cluster-critical"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: herald
                    app.kubernetes.io/instance: herald
                    app.kubernetes.io/component: controller
      containers:
        - name: controller
          image: "ghcr.io/heraldlb/controller:v0.1.0"
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --log-level=info
            - --port=9120
            - --health-probe-port=17472
            - --speaker-secrets-role=herald-speaker-passwords
            - --remember-addresses=10m
            - --dead-nodes
          env:
            - name: METALLB_NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            - name: METALLB_ML_SECRET_NAME
              value: herald-memberlist
            - name: MEMORY_LIMIT_MIB
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
                  divisor: 1Mi
            - name: GOMEMLIMIT
              value: $(MEMORY_LIMIT_MIB)000000
          ports:
            - name: monitoring
              containerPort: 9120
              protocol: TCP
            - name: health
              containerPort: 17472
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
              scheme: HTTP
            failureThreshold: 3
            initialDelaySeconds: 10
            periodSeconds: 10
            successThreshold: 1
            timeoutSeconds: 1
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
              scheme: HTTP
            failureThreshold: 3
            periodSeconds: 2
            successThreshold: 1
            timeoutSeconds: 1
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: herald-pod-readiness
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        scope: "*"
        operations: [UPDATE]
        resources: [pods/status]
  matchConditions:
    - name: controller
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':herald-controller')
  validations:
    - message: Herald may change only the Ready condition of a Pod
      expression: >-
        object.status.?conditions.orValue([]).filter(c, c.type != 'Ready') ==
        oldObject.status.?conditions.orValue([]).filter(c, c.type != 'Ready')
    - message: Herald may change only the conditions in the status of a Pod
      expression: >-
        [dyn(object.status), dyn(oldObject.status)].all(side, side.all(key,
        key == 'conditions' || dyn(object.status)[?key] == dyn(oldObject.status)[?key]))
    - message: Herald may not change metadata.labels of a Pod
      expression: object.metadata.?labels == oldObject.metadata.?labels
    - message: Herald may not change metadata.annotations of a Pod
      expression: object.metadata.?annotations == oldObject.metadata.?annotations
    - message: Herald may not change metadata.finalizers of a Pod
      expression: object.metadata.?finalizers == oldObject.metadata.?finalizers
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: herald-controller
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: ["", coordination.k8s.io, rbac.authorization.k8s.io, metallb.io]
        apiVersions: ["*"]
        scope: "*"
        operations: [CREATE, UPDATE]
        resources: [services/status, secrets, configmaps, events, leases, roles, configurationstates, configurationstates/status,
          ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
  matchConditions:
    - name: controller
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':herald-controller')
  variables:
    - name: resource
      expression: request.resource.resource
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: annotations
      expression: "[variables.old, variables.new].map(o, o == null ? {} : o.metadata.?annotations.orValue({}))"
  validations:
    - message: Herald may not change metadata.ownerReferences
      expression: "variables.new.metadata.?ownerReferences.orValue([]) == (oldObject == null ? [] : variables.old.metadata.?ownerReferences.orValue([]))"
    - message: Herald may not change metadata.finalizers
      expression: "variables.new.metadata.?finalizers.orValue([]) == (oldObject == null ? [] : variables.old.metadata.?finalizers.orValue([]))"
    - message: Herald may not change the labels of a Service
      expression: variables.resource != 'services' || variables.new.metadata.?labels == variables.old.metadata.?labels
    - message: Herald may change only its own annotations on a Service
      # Very many annotations make the loop too costly. That must not keep the controller from taking an address away.
      expression: >-
        variables.resource != 'services' || variables.annotations[0] == variables.annotations[1] || variables.annotations.all(side, side.all(key,
          key in ['metallb.io/ip-allocated-from-pool', 'metallb.universe.tf/ip-allocated-from-pool', 'heraldlb.io/assigned-at'] ||
          variables.annotations[0][?key] == variables.annotations[1][?key]))
    - message: Herald may change only its own conditions on a Service
      expression: >-
        variables.resource != 'services' ||
        variables.new.?status.?conditions.orValue([]).filter(c, !c.type.matches('^([a-z0-9.-]+[.])?heraldlb[.]io/')) ==
        variables.old.?status.?conditions.orValue([]).filter(c, !c.type.matches('^([a-z0-9.-]+[.])?heraldlb[.]io/'))
    - message: Herald may assign IPs only to LoadBalancer Services of its class
      expression: >-
        variables.resource != 'services' || variables.new.?status.?loadBalancer.?ingress == variables.old.?status.?loadBalancer.?ingress ||
        variables.old.spec.type == 'LoadBalancer' && variables.old.spec.?loadBalancerClass.orValue('') == ""
    - message: Herald may create only the Secret with the memberlist key
      expression: >-
        variables.resource != 'secrets' ||
        object.metadata.name == 'herald-memberlist' && variables.new.type == 'Opaque' && variables.annotations[1].size() == 0
    - message: Herald's controller may write only herald-allocations in configmaps
      expression: variables.resource != 'configmaps' || object.metadata.name == 'herald-allocations'
    - message: Herald's controller may write only controller in configurationstates
      expression: variables.resource != 'configurationstates' || object.metadata.name == 'controller'
    - message: Herald's controller may write only herald-controller in leases
      expression: variables.resource != 'leases' || object.metadata.name == 'herald-controller'
    - message: Herald's controller may not write the status of a node
      expression: variables.resource != 'configurationstates' || !('metallb.io/node-name' in variables.new.metadata.?labels.orValue({}))
    - message: Herald may only grant the speakers read access to named Secrets
      expression: >-
        variables.resource != 'roles' || variables.new.?rules.orValue(null) == null || variables.new.rules.all(r,
          r.resources == ['secrets'] && r.verbs == ['list', 'watch'] && r.?resourceNames.orValue([]).size() > 0)
    - message: Herald may write only its own events
      expression: >-
        variables.resource != 'events' || [variables.old, variables.new].all(e, e == null ||
          e.?source.?component.orValue('') in ['metallb-controller', 'metallb-speaker'] ||
          e.involvedObject.?kind.orValue('') == 'Lease' && e.involvedObject.?name.orValue('') == 'herald-controller')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: herald-speaker
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: [metallb.io, heraldlb.io]
        apiVersions: ["*"]
        scope: "*"
        operations: [CREATE, UPDATE, DELETE]
        resources:
          - servicel2statuses
          - servicel2statuses/status
          - servicebgpstatuses
          - servicebgpstatuses/status
          - configurationstates
          - configurationstates/status
          - bgpsessions
          - bgpsessions/status
  matchConditions:
    - name: speaker
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':herald-speaker')
  variables:
    - name: node
      expression: request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([''])[0]
    - name: reports
      expression: "[dyn(oldObject), dyn(object)].filter(o, o != null)"
  validations:
    - message: A speaker must use a Pod-bound token, which identifies its node
      expression: variables.node != ''
    - messageExpression: "'The speaker on node ' + variables.node + ' may write only the status objects of that node'"
      expression: >-
        variables.reports.all(o, request.resource.resource == 'configurationstates' ?
          o.metadata.name == 'speaker-' + variables.node && o.metadata.?labels[?'metallb.io/node-name'].orValue(variables.node) == variables.node :
          o.metadata.?labels[?'metallb.io/node'].orValue('') == variables.node && o.?status.?node.orValue('') in ['', variables.node])
    - message: The name of a BGPSession must start with the node name
      expression: >-
        request.resource.resource != 'bgpsessions' || variables.node.size() > 200 ||
        variables.reports.all(o, o.metadata.name.startsWith(variables.node + '.'))
    - message: A status object may not have finalizers
      expression: request.operation != 'CREATE' || dyn(object).metadata.?finalizers.orValue([]).size() == 0
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: herald-pod-readiness
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
spec:
  policyName: herald-pod-readiness
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: herald-controller
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: controller
spec:
  policyName: herald-controller
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: herald-speaker
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
    app.kubernetes.io/component: speaker
spec:
  policyName: herald-speaker
  validationActions: [Deny]
