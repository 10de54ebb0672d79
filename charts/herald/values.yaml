# Default values for the Herald chart. Unknown keys are rejected. Values files for MetalLB's chart are accepted
# (docs/migrate-from-metallb.md#differences-from-metallb). An empty key means the default.
#
# Some values are null so that the chart can refuse an upgrade that omits them (docs/upgrade.md#upgrade-with-helm).

# -- Overrides the chart name.
nameOverride: null
# -- Overrides the prefix of object names.
fullnameOverride: null
# -- Registry credentials: `[{name: ...}]`.
imagePullSecrets: []
# -- Labels for all Pods and rendered objects, except CRDs and `extraObjects`.
commonLabels: {}
# -- Additional manifests. Strings are rendered as templates.
extraObjects: []
# -- For the `condition` of a parent chart.
enabled: true
global:
  # -- Replaces the registry host of both images.
  imageRegistry: ""
  # -- Added to `imagePullSecrets`. Each entry is a Secret name or `{name: ...}`.
  imagePullSecrets: []

# -- Class of the Services to handle. Null or `""`: those without a class.
loadBalancerClass: null

# -- Ranges or CIDRs. Shorthand for a pool and an L2Advertisement named `default`. `[]` deletes them.
addresses: null
# -- Shorthand for a pool that leases its IPs and an L2Advertisement, both named `dhcp`. `false` deletes them.
dhcp: null

# -- IPAddressPools, as a list of `{name, labels, spec}` (docs/install.md#configure-with-helm-values).
ipAddressPools: null
# -- L2Advertisements, in the same format.
l2Advertisements: null
# -- BGPAdvertisements, in the same format.
bgpAdvertisements: null
# -- BGPPeers, in the same format.
bgpPeers: null
# -- BFDProfiles, in the same format.
bfdProfiles: null
# -- Communities, in the same format.
communities: null

rbac:
  # -- Create roles and bindings.
  create: true
  # -- Add IPReservations to the `view`, `edit` and `admin` roles.
  aggregate: true

# -- How to handle configuration that is created outside Herald's namespace: `refuse` rejects it, `true` only warns,
# and `false` does neither.
warnings: refuse

# -- Namespaces of other Herald or MetalLB installations, which are exempt from `warnings`.
otherInstallations: []

# -- Adapt to OpenShift (docs/platforms.md). Null: autodetect.
openShift: null

crds:
  # -- Install and upgrade the CRDs. Uninstalling keeps them.
  enabled: true

prometheus:
  # -- Add `prometheus.io` annotations to the Pods. A stock annotation job cannot read `secure` metrics.
  scrapeAnnotations: false
  # -- Metrics port.
  metricsPort: 9120
  # -- Require HTTPS and a token for metrics, except from localhost.
  secure: true
  # -- ServiceAccount of Prometheus, to grant it access.
  serviceAccount: ""
  # -- Namespace of the Prometheus ServiceAccount. Empty: the release namespace.
  namespace: ""
  # -- Allow the Prometheus ServiceAccount to discover Herald's Pods.
  rbacPrometheus: true
  podMonitor:
    # -- Create PodMonitors.
    enabled: false
    # -- Labels that Prometheus selects on.
    additionalLabels: {}
    # -- Annotations.
    annotations: {}
    # -- Source of the `job` label.
    jobLabel: app.kubernetes.io/name
    # -- Scrape interval.
    interval: ""
    # -- Sample relabeling rules.
    metricRelabelings: []
    # -- Target relabeling rules.
    relabelings: []
  serviceMonitor:
    # -- Create ServiceMonitors.
    enabled: false
    # -- ServiceMonitor metadata and TLS settings.
    controller:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    # -- ServiceMonitor metadata and TLS settings.
    speaker:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    # -- Source of the `job` label.
    jobLabel: app.kubernetes.io/name
    # -- Scrape interval.
    interval: ""
    # -- Sample relabeling rules.
    metricRelabelings: []
    # -- Target relabeling rules.
    relabelings: []
  # Alerts: docs/monitoring.md#alerts explains each of them.
  prometheusRule:
    # -- Create a PrometheusRule.
    enabled: false
    # -- Labels that Prometheus selects on.
    additionalLabels: {}
    # -- Annotations.
    annotations: {}
    # -- No controller is leading, or Prometheus cannot scrape it.
    controllerDown:
      enabled: true
      labels:
        severity: critical
    # -- Prometheus cannot scrape any speaker.
    speakersAbsent:
      enabled: true
      labels:
        severity: critical
    # -- Prometheus cannot scrape one of the speakers.
    speakerDown:
      enabled: true
      labels:
        severity: warning
    # -- A Service has no IP, is not announced, or is on a hung node.
    serviceUnreachable:
      enabled: true
      labels:
        severity: critical
    # -- Most new connections to a Service get no answer on a node.
    clientsUnanswered:
      enabled: true
      labels:
        severity: warning
    # -- A node is down, hangs, has IP forwarding off, or has a broken kube-proxy.
    nodeUnhealthy:
      enabled: true
      labels:
        severity: warning
    # -- The control-plane VIP is unhealthy or has no backup.
    controlPlane:
      enabled: true
      labels:
        severity: warning
    # -- Several nodes answer for one VIP.
    multipleOwners:
      enabled: true
      labels:
        severity: critical
    # -- A speaker cannot reach any other.
    speakerIsolated:
      enabled: true
      labels:
        severity: warning
    # -- A speaker cannot save its plan.
    planNotSaved:
      enabled: true
      labels:
        severity: warning
    # -- Failovers exceed `perHour` and three times the previous day's rate.
    frequentFailovers:
      enabled: true
      perHour: 10
      labels:
        severity: warning
    # -- A configuration object is invalid.
    objectInvalid:
      enabled: true
      labels:
        severity: warning
    # -- A component's configuration is out of date.
    staleConfig:
      enabled: true
      labels:
        severity: warning
    # -- A speaker has no configuration.
    configNotLoaded:
      enabled: true
      labels:
        severity: warning
    # -- A pool is full. `excludePools` is a regular expression.
    addressPoolExhausted:
      enabled: true
      excludePools: ""
      labels:
        severity: critical
    # -- A pool is nearly full.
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
    # -- A BGP session is down.
    bgpSessionDown:
      enabled: true
      labels:
        severity: critical
    # -- BFD is down on an established BGP session.
    bfdSessionDown:
      enabled: true
      labels:
        severity: warning
    # -- Additional alerting rules.
    extraAlerts: []
  grafanaDashboard:
    # -- Create a dashboard ConfigMap.
    enabled: false
    # -- Labels that Grafana's sidecar selects on.
    labels:
      grafana_dashboard: "1"
    # -- Annotations.
    annotations: {}
    # -- Empty: the release namespace.
    namespace: ""

networkpolicies:
  # -- Create a NetworkPolicy for the controller.
  enabled: false
  # -- Deny all other Pod traffic in the namespace. Requires `networkpolicies.enabled`.
  defaultDeny: false
  # -- Port of the API server's endpoints.
  apiPort: 6443

tls:
  # -- The controller's TLS Secret for `prometheus.secure`. Empty: self-signed.
  controllerMetricsTLSSecret: ""
  # -- The speakers' TLS Secret for `prometheus.secure`. Empty: self-signed.
  speakerMetricsTLSSecret: ""

# The controller allocates LoadBalancer IPs to Services.
controller:
  # -- Number of replicas.
  replicas: 2
  # -- Log level: all, debug, info, warn, error or none.
  logLevel: info
  # -- How long the IPs that a Service gives up are remembered for it. `0s` disables this.
  rememberAddresses: 10m
  # -- Mark backend Pods on dead nodes not ready (docs/failures.md#pods-of-dead-nodes).
  deadNodes: true
  # -- `tag` defaults to the chart's appVersion. `digest` pins the image.
  image:
    repository: ghcr.io/heraldlb/controller
    tag: ""
    digest: ""
    pullPolicy: ""
  # -- Port for the probes.
  healthProbePort: 17472
  # -- Update strategy.
  strategy:
    type: RollingUpdate
  # -- How long a new Pod must be ready before a rollout continues.
  minReadySeconds: 0
  podDisruptionBudget:
    # -- Create a PodDisruptionBudget. It blocks draining the only schedulable node.
    enabled: false
    # -- Number or percentage of replicas that can be evicted at a time.
    maxUnavailable: 1
    # -- If set, replaces `maxUnavailable`. Keep it below `replicas`, or it blocks node drains.
    minAvailable: null
    # -- `IfHealthyBudget` or `AlwaysAllow`. Empty: the Kubernetes default.
    unhealthyPodEvictionPolicy: ""
  # -- ServiceAccount settings. The name is generated if empty.
  serviceAccount:
    create: true
    name: ""
    annotations: {}
  # -- Pod security context.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  # -- Resource requests and limits. For large clusters, see docs/sizing.md.
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
    limits:
      memory: 512Mi
  # -- Node selector.
  nodeSelector:
    kubernetes.io/os: linux
  # -- Tolerations.
  tolerations: []
  # -- Priority class.
  priorityClassName: system-cluster-critical
  # -- Runtime class.
  runtimeClassName: ""
  # -- Affinity. Empty: prefer separate nodes.
  affinity: {}
  # -- `labelSelector` defaults to the controller Pods.
  topologySpreadConstraints: []
  # -- Pod annotations.
  podAnnotations: {}
  # -- Pod labels.
  labels: {}
  # -- Liveness probe.
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  # -- Readiness probe.
  readinessProbe:
    enabled: true
    failureThreshold: 3
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  # -- Startup probe.
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 1
  # -- Sidecars.
  extraContainers: []
  # -- Additional flags.
  extraArgs: []
  # -- Additional environment variables.
  extraEnv: []
  # -- Additional Pod volumes.
  extraVolumes: []
  # -- Additional volume mounts for the main container.
  extraVolumeMounts: []

# The speaker runs on every node and announces LoadBalancer IPs with ARP, NDP and BGP.
speaker:
  # -- Set to false to only assign IPs, while the CNI advertises them.
  enabled: true
  # -- Log level: all, debug, info, warn, error or none.
  logLevel: info
  # -- `tag` defaults to the chart's appVersion. `digest` pins the image.
  image:
    repository: ghcr.io/heraldlb/speaker
    tag: ""
    digest: ""
    pullPolicy: ""
  # -- Port for the probes.
  healthProbePort: 17472
  # -- Also run on control-plane nodes.
  tolerateMaster: true
  # -- Ignore the `node.kubernetes.io/exclude-from-external-load-balancers` label. Null: false.
  ignoreExcludeLB: null
  # -- Move VIPs and BGP traffic away from cordoned nodes. Enable it for tools that cordon a node before a reboot.
  drainOnCordon: false
  # -- Secret with the memberlist key (`secretkey`). Created if missing.
  secretName: ""
  memberlist:
    # -- TCP and UDP port between speakers.
    mlBindPort: 7946
    # -- Bind address. Empty: the node IP.
    mlBindAddrOverride: ""
    # -- Mount path of the key.
    mlSecretKeyPath: /etc/ml_secret_key
  # -- Time without heartbeats before failover, 250ms to 10s. Lower it only with `speaker.netAdmin`, or short pauses break connections. Empty: 2s.
  failoverAfter: ""
  # -- Duration of conflict detection for a new VIP. `0s` disables it. Empty: 1s.
  l2Probe: ""
  # -- Maximum probe interval for a conflicting VIP. Empty: 20s.
  l2ProbeMaxBackoff: ""
  # -- Interval between periodic gratuitous ARP and NDP announcements, at least 5s. With `0s`, VIPs are still announced when they move. Empty: 1m.
  l2Refresh: ""
  # -- Move VIPs off hung nodes, and report TCP clients that get no answer.
  healthChecks: true
  # -- How long a healthy node keeps its VIPs while its speaker is down. Empty: 30s.
  l2ProxyTimeout: ""
  # -- Grant `NET_ADMIN` and read access to Pods, for connection handoff, policy routing and egress IPs. Null: false.
  netAdmin: null
  # -- With `speaker.netAdmin`, how long a node keeps serving connections after their VIP moves. `0s` disables handoff. Empty: 1h.
  connectionHandoffTimeout: ""
  # -- Maximum packets per second that a node forwards for connection handoff, per IP family. Null: 100000.
  connectionHandoffRate: null
  # -- With `speaker.netAdmin`, drop packets for unused ports of a BGP VIP, which would otherwise loop.
  bgpLoopGuard: true
  # -- Pod CIDRs to exempt from egress SNAT, if they differ from the Nodes' `podCIDRs`.
  clusterNetworks: []
  # -- Maximum ARP packets per second, at least 15. Slows failover. `0` disables the limit. Null: off.
  l2RateLimit: null
  # -- Answer ping on all L2 VIPs.
  l2AnswerPing: false
  # -- Minimum wait for kube-proxy before announcing a new VIP. Empty: 25ms.
  announceDelay: ""
  # -- Time between signaling graceful shutdown and withdrawing routes. Empty: 2s.
  bgpShutdownDelay: ""
  # -- How long a starting speaker waits for its BGP sessions before a rollout continues. `0s` does not wait. Empty: 1m.
  bgpReadyTimeout: ""
  # -- How long to wait after another BGP daemon on the node last used a session. `0s` connects as soon as the session is free. Empty: 3m.
  bgpConflictHoldDown: ""
  # -- Stop writing ServiceBGPStatus objects when nodes times BGP Services exceeds this number. Null: 2000.
  bgpStatusLimit: null
  # -- Disable BFD, leaving its ports to another daemon.
  noBFD: false
  # -- How long saved state stays usable if the API server is unreachable. Empty: 24h.
  savedPlanMaxAge: ""
  excludeInterfaces:
    # -- Do not announce on interfaces that match `patterns`. Null: true.
    enabled: null
    # -- Regular expressions for the names of the excluded interfaces.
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
  # -- Update strategy.
  updateStrategy:
    type: RollingUpdate
  # -- How long a new Pod must be ready before a rollout continues.
  minReadySeconds: 0
  # -- ServiceAccount settings. The name is generated if empty.
  serviceAccount:
    create: true
    name: ""
    annotations: {}
  # -- Resource requests and limits. Keep the CPU request: a starved speaker misses heartbeats.
  resources:
    requests:
      cpu: 100m
      memory: 64Mi
    limits:
      memory: 512Mi
  # -- Node selector.
  nodeSelector:
    kubernetes.io/os: linux
  # -- Tolerations.
  tolerations: null
  # -- Priority class.
  priorityClassName: system-node-critical
  # -- Runtime class.
  runtimeClassName: ""
  # -- Affinity.
  affinity: {}
  # -- Pod annotations.
  podAnnotations: {}
  # -- Pod labels.
  labels: {}
  # -- Liveness probe.
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  # -- Readiness probe.
  readinessProbe:
    enabled: true
    failureThreshold: 3
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  # -- Startup probe.
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 1
  # -- Sidecars.
  extraContainers: []
  # -- Additional flags.
  extraArgs: []
  # -- Additional environment variables.
  extraEnv: []
  # -- Additional Pod volumes.
  extraVolumes: []
  # -- Additional volume mounts for the main container.
  extraVolumeMounts: []

# -- Images to use if the `image` values name MetalLB's.
fallbackImages:
  controller:
    repository: ghcr.io/heraldlb/controller
  speaker:
    repository: ghcr.io/heraldlb/speaker
