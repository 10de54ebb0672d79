# Values of the Herald chart. Values that mean the same as in MetalLB's chart have the same names. Helm rejects names that are
# not listed here (values.schema.json).

# -- Replaces the chart's name in object names and labels.
nameOverride: ""
# -- Replaces the whole name prefix of the objects.
fullnameOverride: ""
# -- Names of Secrets with registry credentials: `[{name: ...}]`.
imagePullSecrets: []

# -- Serve only Services with this spec.loadBalancerClass. Empty: only Services without a class.
loadBalancerClass: ""

# -- Create the pool "default" with these IPs, and announce it with ARP and NDP: a range such as
# 192.168.2.130-192.168.2.140, a CIDR, or a list of these: `--set 'addresses={192.168.2.128/28,fd00::/120}'`.
addresses: []
# -- Create the pool "dhcp", which leases its IPs from the DHCP server on the nodes' subnet, and announce it with ARP.
dhcp: false

rbac:
  # -- Create Roles, ClusterRoles and their bindings.
  create: true
  # -- Add IPReservations to the roles view, edit and admin of Kubernetes, so that users who may edit a namespace may reserve
  # IPs for its Services. Quotas of a pool limit the number.
  aggregate: true

# -- Return an admission warning when a pool, an advertisement or a peer is created in a namespace that Herald does not
# read. "refuse" rejects these objects, as MetalLB's webhook does.
warnings: true

# -- The namespaces of other installations of Herald or MetalLB, which have another loadBalancerClass. Objects there get no warning.
otherInstallations: []

# -- Create a SecurityContextConstraints for the speaker, and let the platform choose the user of the controller. Empty: do so if the
# cluster has SecurityContextConstraints (docs/how-to/platforms.md).
openShift: null

crds:
  # -- Install and upgrade the CustomResourceDefinitions with this release. `helm uninstall` keeps them, and so your pools and
  # advertisements.
  enabled: true

prometheus:
  # -- Add prometheus.io/scrape and prometheus.io/port annotations to the Pods.
  scrapeAnnotations: false
  # -- Port of /metrics in the Pods. The speakers use it on all IPs of the node.
  metricsPort: 9120
  # -- Serve metrics with HTTPS, and only to users who may get the path /metrics. Each client's token is authenticated
  # and authorised by the API server (docs/reference/security.md).
  secure: false
  # -- The ServiceAccount of your Prometheus. With secure, the chart lets it get /metrics.
  serviceAccount: ""
  # -- Namespace of that ServiceAccount. Empty: that of the release.
  namespace: ""
  # -- Let this ServiceAccount find the Pods in Herald's namespace, if a monitor is enabled.
  rbacPrometheus: true
  podMonitor:
    # -- Create a PodMonitor for each component. This needs the CRDs of the Prometheus Operator.
    enabled: false
    # -- Labels by which your Prometheus selects PodMonitors.
    additionalLabels: {}
    # -- Annotations of the PodMonitors.
    annotations: {}
    # -- Pod label whose value becomes the Prometheus label job.
    jobLabel: app.kubernetes.io/name
    # -- Scrape interval, for example 30s. Empty: Prometheus' own default.
    interval: ""
    # -- Relabeling of the samples, after the scrape.
    metricRelabelings: []
    # -- Relabeling of the targets, before the scrape.
    relabelings: []
  serviceMonitor:
    # -- Create a ServiceMonitor for each component, instead of a PodMonitor. This needs the CRDs of the Prometheus
    # Operator.
    enabled: false
    controller:
      # -- Labels by which your Prometheus selects ServiceMonitors.
      additionalLabels: {}
      # -- Annotations of the ServiceMonitor.
      annotations: {}
      # -- With secure: how Prometheus checks the certificate.
      tlsConfig:
        insecureSkipVerify: true
    speaker:
      # -- Labels by which your Prometheus selects ServiceMonitors.
      additionalLabels: {}
      # -- Annotations of the ServiceMonitor.
      annotations: {}
      # -- With secure: how Prometheus checks the certificate.
      tlsConfig:
        insecureSkipVerify: true
    # -- Service label whose value becomes the Prometheus label job.
    jobLabel: app.kubernetes.io/name
    # -- Scrape interval, for example 30s. Empty: Prometheus' own default.
    interval: ""
    # -- Relabeling of the samples, after the scrape.
    metricRelabelings: []
    # -- Relabeling of the targets, before the scrape.
    relabelings: []
  # Alerts: docs/how-to/monitoring.md explains each of them.
  prometheusRule:
    # -- Create a PrometheusRule. This needs the CRDs of the Prometheus Operator.
    enabled: false
    # -- Labels by which your Prometheus selects rules.
    additionalLabels: {}
    # -- Annotations of the PrometheusRule.
    annotations: {}
    # -- Alert: a Service has no LoadBalancer IP, no node announces it, or it fails a health check.
    serviceUnreachable:
      enabled: true
      labels:
        severity: critical
    # -- Alert: a node hangs, or does not forward the traffic of clients.
    nodeUnhealthy:
      enabled: true
      labels:
        severity: warning
    # -- Alert: the control-plane VIP has a problem, or no backup node.
    controlPlane:
      enabled: true
      labels:
        severity: warning
    # -- Alert: several nodes answer ARP or NDP for one VIP (split brain).
    multipleOwners:
      enabled: true
      labels:
        severity: critical
    # -- Alert: a speaker reaches no other speaker.
    speakerIsolated:
      enabled: true
      labels:
        severity: warning
    # -- Alert: VIPs fail over more often than perHour, and more than three times as often as the day before.
    frequentFailovers:
      enabled: true
      perHour: 10
      labels:
        severity: warning
    # -- Alert: a pool, an advertisement or a peer is invalid.
    objectInvalid:
      enabled: true
      labels:
        severity: warning
    # -- Alert: a component cannot read or apply the newest configuration.
    staleConfig:
      enabled: true
      labels:
        severity: warning
    # -- Alert: a speaker has no configuration.
    configNotLoaded:
      enabled: true
      labels:
        severity: warning
    # -- Alert: a pool has no free IP.
    addressPoolExhausted:
      enabled: true
      # -- Regular expression for pools that may be full.
      excludePools: ""
      labels:
        severity: critical
    # -- Alerts: a pool is nearly full. There is one alert for each threshold.
    addressPoolUsage:
      enabled: true
      excludePools: ""
      thresholds:
        - percent: 75
          labels:
            severity: warning
        - percent: 85
          labels:
            severity: warning
        - percent: 95
          labels:
            severity: critical
    # -- Alert: a BGP session is down.
    bgpSessionDown:
      enabled: true
      labels:
        severity: critical
    # -- Additional alerting rules, in Prometheus' format.
    extraAlerts: []
  grafanaDashboard:
    # -- Create a ConfigMap with a dashboard for Grafana.
    enabled: false
    # -- Labels by which Grafana's sidecar finds dashboards.
    labels:
      grafana_dashboard: "1"
    # -- Annotations of the ConfigMap.
    annotations: {}
    # -- Namespace of the ConfigMap. Empty: that of the release.
    namespace: ""

networkpolicies:
  # -- Create NetworkPolicies for the controller and for the Job of `helm uninstall`. Both may only reach the API server, and
  # with controller.deadNodes the controller also port 10250 of the kubelets. Clients may only reach its metrics. Speakers use the
  # network of the node, where no NetworkPolicy applies.
  enabled: false
  # -- Also forbid all traffic of other Pods in this namespace.
  defaultDeny: false
  # -- Port of the API server, as its endpoints have it (kubectl get endpointslices kubernetes).
  apiPort: 6443

tls:
  # -- With prometheus.secure: Secret of type kubernetes.io/tls for the controller's metrics port. Empty: a
  # self-signed certificate.
  controllerMetricsTLSSecret: ""
  # -- The same for the speakers' metrics port.
  speakerMetricsTLSSecret: ""

# The controller allocates LoadBalancer IPs to Services. One replica is the leader, the others are on standby.
controller:
  # -- Number of replicas. One is the leader.
  replicas: 2
  # -- Log level: all, debug, info, warn, error or none.
  logLevel: info
  # -- How long a deleted Service gets the same IPs when you create it again, unless others need them. 0s turns this
  # off.
  rememberAddresses: 10m
  # -- When a node dies, mark its Pods behind load balancer Services not ready at once, so that new connections go to other Pods
  # (docs/reference/dead-nodes.md). The controller may then patch the status of Pods. A ValidatingAdmissionPolicy limits it to
  # the condition Ready.
  deadNodes: true
  image:
    # -- Image repository. The chart of a release names the registry of that release.
    repository: ghcr.io/heraldlb/controller
    # -- Image tag. Empty: the chart's appVersion.
    tag: ""
    # -- Image pull policy. Empty: the cluster's default.
    pullPolicy: ""
  # -- Port of /healthz and /readyz in the Pod.
  healthProbePort: 17472
  # -- Update strategy of the Deployment.
  strategy:
    type: RollingUpdate
  serviceAccount:
    # -- Create the ServiceAccount.
    create: true
    # -- Name of the ServiceAccount. Empty: the generated name.
    name: ""
    # -- Annotations of the ServiceAccount.
    annotations: {}
  # -- Security context of the Pod. The security context of the container is fixed: read-only root, no capabilities, no
  # privilege escalation.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  # -- Requests and limits. The memory limit is enough for 10,000 Services (docs/reference/scale.md).
  # With 1,000, the controller needs 70 MB.
  resources:
    requests:
      memory: 64Mi
    limits:
      memory: 512Mi
  # -- Node selector of the Pods.
  nodeSelector:
    kubernetes.io/os: linux
  # -- Tolerations of the Pods.
  tolerations: []
  # -- PriorityClass of the Pods.
  priorityClassName: ""
  # -- RuntimeClass of the Pods.
  runtimeClassName: ""
  # -- Affinity of the Pods. Empty: prefer to run the replicas on different nodes.
  affinity: {}
  # -- How the replicas are spread over zones, for example. A constraint without labelSelector selects the replicas.
  topologySpreadConstraints: []
  # -- Annotations added to the Pods.
  podAnnotations: {}
  # -- Labels added to the Pods.
  labels: {}
  # -- Liveness probe, on /healthz.
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  # -- Readiness probe, on /readyz.
  readinessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 0
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  # -- Startup probe. While it fails, the other probes wait. You need it only if the image or the node is very slow.
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
  # -- Sidecar containers.
  extraContainers: []

# The speaker runs on every node and announces LoadBalancer IPs with ARP, NDP and BGP.
speaker:
  # -- Log level: all, debug, info, warn, error or none.
  logLevel: info
  image:
    # -- Image repository. The chart of a release names the registry of that release.
    repository: ghcr.io/heraldlb/speaker
    # -- Image tag. Empty: the chart's appVersion.
    tag: ""
    # -- Image pull policy. Empty: the cluster's default.
    pullPolicy: ""
  # -- Port of /healthz and /readyz, on all IPs of the node.
  healthProbePort: 17472
  # -- Also run on control-plane nodes.
  tolerateMaster: true
  # -- Also announce from nodes with the label node.kubernetes.io/exclude-from-external-load-balancers.
  ignoreExcludeLB: false
  # -- Secret with the key for messages between speakers (key: secretkey). Empty: a generated name. The controller creates the
  # Secret if it does not exist.
  secretName: ""
  memberlist:
    # -- Only true is valid. The value exists so that values for MetalLB are accepted.
    enabled: true
    # -- TCP and UDP port for messages between speakers, on the node's own address.
    mlBindPort: 7946
    # -- Address for messages between speakers. Empty: the address of the node.
    mlBindAddrOverride: ""
    # -- Directory where the key for these messages is mounted.
    mlSecretKeyPath: /etc/ml_secret_key
  # -- Dead interval: how long a node may miss heartbeats before its VIPs fail over, from 250ms to 10s. A failover
  # breaks established connections, so use 1s to 3s for VMs that pause. Herald adds the recovery time of a bond by
  # itself. Empty: 250ms.
  failoverAfter: ""
  # -- Duration of address conflict detection (RFC 5227, DAD) before the first announcement of a new VIP ("0s": off).
  # Empty: 1.2s.
  l2Probe: ""
  # -- Maximum backoff between probes for a VIP that another host uses. Empty: 20s.
  l2ProbeMaxBackoff: ""
  # -- Interval of periodic gratuitous ARP and unsolicited neighbour advertisements ("0s": off). Empty: 1m.
  l2Refresh: ""
  # -- Move VIPs away from a node that hangs. Also move a VIP, or withdraw its route, if TCP clients get no answer and
  # another node works. The heraldlb.io/health-checks: "false" annotation turns this off for one Service.
  healthChecks: true
  # -- How long a healthy node keeps its VIPs while its speaker is down. Meanwhile a backup does proxy ARP/NDP for it.
  # Empty: 2m.
  l2ProxyTimeout: ""
  # -- How long a VIP with externalTrafficPolicy Local stays on a node whose Pods are terminating but still serving.
  # Empty: 30s.
  l2TerminatingTimeout: ""
  # -- Give the speaker NET_ADMIN, and let it list Pods. This enables connection draining, policy routing (gateway),
  # egress IPs and the reset of stale connections.
  netAdmin: false
  # -- With netAdmin, how long a node keeps serving established connections to a VIP that it no longer announces ("0s":
  # no connection draining). Empty: 1h.
  connectionHandoffTimeout: ""
  # -- With netAdmin, the most packets per second that a node forwards to others for connection draining, at least 100.
  # Null: 100000.
  connectionHandoffRate: null
  # -- With netAdmin, the UDP port of the VXLAN tunnel for connection draining between subnets. Null: 7949.
  connectionHandoffPort: null
  # -- With netAdmin, the Pod CIDRs, if the CNI does not use the podCIDRs of the Nodes. Egress SNAT does not apply to
  # traffic to them.
  clusterNetworks: []
  # -- Maximum number of ARP packets that a speaker sends in any second, including replies, at least 15. Set it
  # if your switches limit ARP and a node can have more than five VIPs. It slows down their failover. Null: off.
  l2RateLimit: null
  # -- Answer ping for all VIPs in L2 mode, not only for those from DHCP.
  l2AnswerPing: false
  # -- Minimum time that a node gives kube-proxy before it announces a new VIP, with L2 or BGP. With
  # externalTrafficPolicy Local, it also waits for the health check node port. Empty: 25ms.
  announceDelay: ""
  # -- How long the speaker waits before it withdraws its routes when it stops, so that routers can prefer other nodes
  # (GRACEFUL_SHUTDOWN). Empty: 2s.
  bgpShutdownDelay: ""
  # -- How long the speaker leaves a BGP session to another program on the node, such as the CNI, after that program's
  # last connection or attempt to connect. "0s" is for replacing another load balancer: take the session as soon as it
  # is free. Empty: 3m.
  bgpConflictHoldDown: ""
  # -- Speakers write a ServiceBGPStatus for each node and Service only while their number is at most this limit (0:
  # never). Herald itself does not need them. Null: 2000.
  bgpStatusLimit: null
  # -- Do not use BFD, even if a BGPPeer configures it. Only one process on a node can bind the BFD ports.
  noBFD: false
  # -- If a speaker restarts while the API server is unreachable, how long it uses the state that it has saved on the
  # node ("0s": not at all). Empty: 24h.
  savedPlanMaxAge: ""
  excludeInterfaces:
    # -- Do not announce on interfaces of container networks.
    enabled: true
    # -- Regular expressions for interface names.
    patterns:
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
  # -- Update strategy of the DaemonSet.
  updateStrategy:
    type: RollingUpdate
  serviceAccount:
    # -- Create the ServiceAccount.
    create: true
    # -- Name of the ServiceAccount. Empty: the generated name.
    name: ""
    # -- Annotations of the ServiceAccount.
    annotations: {}
  # -- Requests and limits. Without a CPU request, the speaker may not run in time on a busy node. Other speakers and routers
  # (BFD) then consider the node dead. The memory limit is enough for 10,000 Services (docs/reference/scale.md).
  # With 1,000, the speaker needs 60 MB.
  resources:
    requests:
      cpu: 100m
      memory: 64Mi
    limits:
      memory: 512Mi
  # -- Node selector of the Pods.
  nodeSelector:
    kubernetes.io/os: linux
  # -- Tolerations, in addition to those for control-plane nodes.
  tolerations: []
  # -- PriorityClass of the Pods. With this class, the speaker is not preempted or evicted, and it stops last when the node shuts down.
  priorityClassName: system-node-critical
  # -- RuntimeClass of the Pods. It must allow hostNetwork and raw sockets.
  runtimeClassName: ""
  # -- Affinity of the Pods.
  affinity: {}
  # -- Annotations added to the Pods.
  podAnnotations: {}
  # -- Labels added to the Pods.
  labels: {}
  # -- Liveness probe, on /healthz.
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  # -- Readiness probe, on /readyz.
  readinessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 0
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  # -- Startup probe. While it fails, the other probes wait. You need it only if the image or the node is very slow.
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
  # -- Sidecar containers.
  extraContainers: []
