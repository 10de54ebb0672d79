# Generated from values.yaml by make generate; do not edit. See templates/_defaults.tpl.
nameOverride: null
fullnameOverride: null
imagePullSecrets: []
commonLabels: {}
extraObjects: []
enabled: true
global:
  imageRegistry: ""
  imagePullSecrets: []
loadBalancerClass: null
addresses: null
dhcp: null
ipAddressPools: null
l2Advertisements: null
bgpAdvertisements: null
bgpPeers: null
bfdProfiles: null
communities: null
rbac:
  create: true
  aggregate: true
warnings: refuse
otherInstallations: []
openShift: null
crds:
  enabled: true
prometheus:
  scrapeAnnotations: false
  metricsPort: 9120
  secure: true
  serviceAccount: ""
  namespace: ""
  rbacPrometheus: true
  podMonitor:
    enabled: false
    additionalLabels: {}
    annotations: {}
    jobLabel: app.kubernetes.io/name
    interval: ""
    metricRelabelings: []
    relabelings: []
  serviceMonitor:
    enabled: false
    controller:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    speaker:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    jobLabel: app.kubernetes.io/name
    interval: ""
    metricRelabelings: []
    relabelings: []
  prometheusRule:
    enabled: false
    additionalLabels: {}
    annotations: {}
    controllerDown:
      enabled: true
      labels:
        severity: critical
    speakersAbsent:
      enabled: true
      labels:
        severity: critical
    speakerDown:
      enabled: true
      labels:
        severity: warning
    serviceUnreachable:
      enabled: true
      labels:
        severity: critical
    clientsUnanswered:
      enabled: true
      labels:
        severity: warning
    nodeUnhealthy:
      enabled: true
      labels:
        severity: warning
    controlPlane:
      enabled: true
      labels:
        severity: warning
    multipleOwners:
      enabled: true
      labels:
        severity: critical
    speakerIsolated:
      enabled: true
      labels:
        severity: warning
    planNotSaved:
      enabled: true
      labels:
        severity: warning
    frequentFailovers:
      enabled: true
      perHour: 10
      labels:
        severity: warning
    objectInvalid:
      enabled: true
      labels:
        severity: warning
    staleConfig:
      enabled: true
      labels:
        severity: warning
    configNotLoaded:
      enabled: true
      labels:
        severity: warning
    addressPoolExhausted:
      enabled: true
      excludePools: ""
      labels:
        severity: critical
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
    bgpSessionDown:
      enabled: true
      labels:
        severity: critical
    bfdSessionDown:
      enabled: true
      labels:
        severity: warning
    extraAlerts: []
  grafanaDashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}
    namespace: ""
networkpolicies:
  enabled: false
  defaultDeny: false
  apiPort: 6443
tls:
  controllerMetricsTLSSecret: ""
  speakerMetricsTLSSecret: ""
controller:
  replicas: 2
  logLevel: info
  rememberAddresses: 10m
  deadNodes: true
  image:
    repository: ghcr.io/heraldlb/controller
    tag: ""
    digest: ""
    pullPolicy: ""
  healthProbePort: 17472
  strategy:
    type: RollingUpdate
  minReadySeconds: 0
  podDisruptionBudget:
    enabled: false
    maxUnavailable: 1
    minAvailable: null
    unhealthyPodEvictionPolicy: ""
  serviceAccount:
    create: true
    name: ""
    annotations: {}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
    limits:
      memory: 512Mi
  nodeSelector:
    kubernetes.io/os: linux
  tolerations: []
  priorityClassName: system-cluster-critical
  runtimeClassName: ""
  affinity: {}
  topologySpreadConstraints: []
  podAnnotations: {}
  labels: {}
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  readinessProbe:
    enabled: true
    failureThreshold: 3
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 1
  extraContainers: []
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
speaker:
  enabled: true
  logLevel: info
  image:
    repository: ghcr.io/heraldlb/speaker
    tag: ""
    digest: ""
    pullPolicy: ""
  healthProbePort: 17472
  tolerateMaster: true
  ignoreExcludeLB: null
  drainOnCordon: false
  secretName: ""
  memberlist:
    mlBindPort: 7946
    mlBindAddrOverride: ""
    mlSecretKeyPath: /etc/ml_secret_key
  failoverAfter: ""
  l2Probe: ""
  l2ProbeMaxBackoff: ""
  l2Refresh: ""
  healthChecks: true
  l2ProxyTimeout: ""
  netAdmin: null
  connectionHandoffTimeout: ""
  connectionHandoffRate: null
  bgpLoopGuard: true
  clusterNetworks: []
  l2RateLimit: null
  l2AnswerPing: false
  announceDelay: ""
  bgpShutdownDelay: ""
  bgpReadyTimeout: ""
  bgpConflictHoldDown: ""
  bgpStatusLimit: null
  noBFD: false
  savedPlanMaxAge: ""
  excludeInterfaces:
    enabled: null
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
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 0
  serviceAccount:
    create: true
    name: ""
    annotations: {}
  resources:
    requests:
      cpu: 100m
      memory: 64Mi
    limits:
      memory: 512Mi
  nodeSelector:
    kubernetes.io/os: linux
  tolerations: null
  priorityClassName: system-node-critical
  runtimeClassName: ""
  affinity: {}
  podAnnotations: {}
  labels: {}
  livenessProbe:
    enabled: true
    failureThreshold: 3
    initialDelaySeconds: 10
    periodSeconds: 10
    successThreshold: 1
    timeoutSeconds: 1
  readinessProbe:
    enabled: true
    failureThreshold: 3
    periodSeconds: 2
    successThreshold: 1
    timeoutSeconds: 1
  startupProbe:
    enabled: false
    failureThreshold: 30
    periodSeconds: 5
    successThreshold: 1
    timeoutSeconds: 1
  extraContainers: []
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
fallbackImages:
  controller:
    repository: ghcr.io/heraldlb/controller
  speaker:
    repository: ghcr.io/heraldlb/speaker
