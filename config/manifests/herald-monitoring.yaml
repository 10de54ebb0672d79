# Generated from charts/herald by make generate; do not edit.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: herald-metrics-reader
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: herald-metrics-reader
  namespace: metallb-system
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
  annotations:
    kubernetes.io/service-account.name: herald-metrics-reader
type: kubernetes.io/service-account-token
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: herald-controller
  namespace: metallb-system
  labels:
    app.kubernetes.io/instance: herald
    app.kubernetes.io/name: herald
    app.kubernetes.io/version: v0.1.0
    app.kubernetes.io/component: controller
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: herald
      app.kubernetes.io/instance: herald
      app.kubernetes.io/component: controller
  podMetricsEndpoints:
    -
      port: monitoring
      path: /metrics
      honorLabels: true
      scheme: https
      tlsConfig:
        insecureSkipVerify: true
      authorization:
        credentials:
          name: herald-metrics-reader
          key: token
      relabelings:
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: herald-speaker
  namespace: metallb-system
  labels:
    app.kubernetes.io/instance: herald
    app.kubernetes.io/name: herald
    app.kubernetes.io/version: v0.1.0
    app.kubernetes.io/component: speaker
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: herald
      app.kubernetes.io/instance: herald
      app.kubernetes.io/component: speaker
  podMetricsEndpoints:
    -
      port: monitoring
      path: /metrics
      honorLabels: true
      scheme: https
      tlsConfig:
        insecureSkipVerify: true
      authorization:
        credentials:
          name: herald-metrics-reader
          key: token
      relabelings:
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: herald-metrics-reader
  labels:
    app.kubernetes.io/name: herald
    app.kubernetes.io/instance: herald
    app.kubernetes.io/version: "v0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-metrics-reader
subjects:
  - kind: ServiceAccount
    name: herald-metrics-reader
    namespace: metallb-system
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: herald
  namespace: metallb-system
  labels:
    app.kubernetes.io/instance: herald
    app.kubernetes.io/name: herald
    app.kubernetes.io/version: v0.1.0
spec:
  groups:
    - name: herald
      rules:
        - alert: HeraldControllerDown
          expr: absent(leader_election_master_status{name="herald-controller",namespace="metallb-system"} == 1)
          for: 2m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: 'No Herald controller is leading, or Prometheus cannot scrape it'
            description: 'Without a controller, new Services stay pending and unreachable Services raise no new alerts. Run: kubectl get pods -n metallb-system'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldcontrollerdown'
        - alert: HeraldSpeakersAbsent
          expr: absent(herald_speakers_known{namespace="metallb-system"})
          for: 2m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: 'No Herald speaker is running, or Prometheus cannot scrape any'
            description: 'Without speakers, no LoadBalancer IP is announced. Run: kubectl get pods -n metallb-system'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldspeakersabsent'
        - alert: HeraldSpeakerDown
          expr: |-
            up{namespace="metallb-system",container="speaker"} == 0
            unless on (node) ALERTS{alertname="HeraldNodeUnhealthy",alertstate="firing",reason=~"NoLiveSpeaker|NodeHung"}
          for: 5m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'Prometheus cannot scrape {{ $labels.pod }}'
            description: 'The speaker or its node is down, or a firewall blocks TCP port 9120.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldspeakerdown'
        - alert: HeraldServiceUnreachable
          # A Service without Pods is not a fault of Herald. A route waits a moment for kube-proxy.
          expr: |-
            label_replace(max by (service, reason) (herald_service_unreachable{reason!~"NoEndpoints|ProxyNotReady"}) == 1, "namespace", "$1", "service", "(.+)/.+")
            or (max by (namespace, service, reason) (ALERTS{alertname="HeraldServiceUnreachable",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: 'Service {{ $labels.service }} is unreachable: {{ $labels.reason }}'
            description: 'For the cause and the fix, run: heraldctl explain service {{ $labels.service }}'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldserviceunreachable'
        - alert: HeraldClientsUnanswered
          # The speakers have already waited for several seconds of unanswered connections.
          expr: |-
            label_replace(max by (service, node) (herald_service_clients_unanswered) == 1, "namespace", "$1", "service", "(.+)/.+")
            or (max by (namespace, service, node) (ALERTS{alertname="HeraldClientsUnanswered",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          labels:
            severity: warning
          annotations:
            summary: 'Most new connections to Service {{ $labels.service }} get no answer on node {{ $labels.node }}'
            description: 'The cause may be a Pod, a policy or the node. Run: heraldctl explain service {{ $labels.service }}'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldclientsunanswered'
        - alert: HeraldNodeUnhealthy
          expr: |-
            max by (node, reason) (herald_node_unhealthy) == 1
            or (max by (node, reason) (ALERTS{alertname="HeraldNodeUnhealthy",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'Node {{ $labels.node }} is failing a health check: {{ $labels.reason }}'
            description: 'For the cause and the fix, run: heraldctl status'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldnodeunhealthy'
        - alert: HeraldControlPlaneProblem
          expr: herald_vip_problem_bool == 1
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.pod }} reports a problem with control-plane VIP {{ $labels.ip }}'
            description: 'For details, run: heraldctl status'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldcontrolplaneproblem'
        - alert: HeraldControlPlaneNoBackup
          # A single-node control plane does not fire this alert.
          expr: herald_vip_serving_bool == 1 and herald_vip_backups == 0 and on (ip) max by (ip) (max_over_time(herald_vip_backups[1d])) > 0
          for: 5m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'Control-plane VIP {{ $labels.ip }} has no backup node'
            description: 'For details, run this on a control-plane node: heraldctl vip status'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldcontrolplanenobackup'
        - alert: HeraldMultipleOwners
          expr: count by (ip) (count by (ip, node) (metallb_speaker_announced{protocol="layer2"})) > 1
          for: 1m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: '{{ $value }} nodes are announcing VIP {{ $labels.ip }}'
            description: 'Some connections fail. The speakers of these nodes cannot reach each other. Check whether a firewall blocks port 7946 (TCP and UDP) between the nodes.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldmultipleowners'
        - alert: HeraldSpeakerIsolated
          expr: herald_speaker_isolated_bool == 1
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.pod }} cannot reach any other speaker'
            description: 'No other node can take over its VIPs, or several nodes answer for them. Check whether the other speakers are running, and whether a firewall blocks port 7946 (TCP and UDP).'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldspeakerisolated'
        - alert: HeraldPlanNotSaved
          expr: herald_plan_save_failing_bool == 1
          for: 5m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.pod }} cannot save its plan'
            description: 'It needs the plan to restart while the API server is down. For the cause, run: heraldctl status'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldplannotsaved'
        - alert: HeraldFrequentFailovers
          # The hour before is not compared with itself.
          expr: |-
            sum(increase(herald_l2_takeovers_total[1h])) > 10
            and sum(increase(herald_l2_takeovers_total[1h])) > 3 * (sum(increase(herald_l2_takeovers_total[1d] offset 1h)) / 24 or vector(0))
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'VIPs failed over {{ printf "%.0f" $value }} times in the last hour'
            description: 'Each failover can break established connections. Check whether nodes restart, pause or lose their network. For short pauses, raise speaker.failoverAfter.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldfrequentfailovers'
        - alert: HeraldObjectInvalid
          expr: |-
            max by (kind, name, reason) (herald_object_invalid) == 1
            or (max by (kind, name, reason) (ALERTS{alertname="HeraldObjectInvalid",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.kind }} {{ $labels.name }} is invalid: {{ $labels.reason }}'
            description: 'For the cause and the fix, run: heraldctl status'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldobjectinvalid'
        - alert: MetalLBStaleConfig
          # metallb_k8s_client_config_stale_bool also covers invalid objects, which would duplicate HeraldObjectInvalid.
          expr: herald_sync_failing_bool == 1
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.pod }} is using a stale configuration'
            description: 'It cannot read or apply the new one. Check its log: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbstaleconfig'
        - alert: MetalLBConfigNotLoaded
          # A controller that cannot load its configuration raises MetalLBStaleConfig.
          expr: metallb_k8s_client_config_loaded_bool{container="speaker"} == 0
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: '{{ $labels.pod }} has no configuration'
            description: 'It is not announcing any IPs. Check its log: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbconfignotloaded'
        - alert: MetalLBAddressPoolExhausted
          expr: |-
            max by (pool, family) (herald_pool_used_addresses) >= max by (pool, family) (herald_pool_addresses)
            or (max by (pool, family) (ALERTS{alertname="MetalLBAddressPoolExhausted",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: 'Pool {{ $labels.pool }} has no free {{ $labels.family }} addresses'
            description: 'New Services get an address from another pool, or stay pending. Add addresses to the pool.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbaddresspoolexhausted'
        - alert: MetalLBAddressPoolUsage75Percent
          expr: |-
            100 * max by (pool, family) (herald_pool_used_addresses) / max by (pool, family) (herald_pool_addresses) > 75
            or (max by (pool, family) (ALERTS{alertname="MetalLBAddressPoolUsage75Percent",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'Pool {{ $labels.pool }} is more than 75% full for {{ $labels.family }}'
            description: 'Add addresses to the pool before it is full.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbaddresspoolusage'
        - alert: MetalLBAddressPoolUsage85Percent
          expr: |-
            100 * max by (pool, family) (herald_pool_used_addresses) / max by (pool, family) (herald_pool_addresses) > 85
            or (max by (pool, family) (ALERTS{alertname="MetalLBAddressPoolUsage85Percent",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'Pool {{ $labels.pool }} is more than 85% full for {{ $labels.family }}'
            description: 'Add addresses to the pool before it is full.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbaddresspoolusage'
        - alert: MetalLBAddressPoolUsage95Percent
          expr: |-
            100 * max by (pool, family) (herald_pool_used_addresses) / max by (pool, family) (herald_pool_addresses) > 95
            or (max by (pool, family) (ALERTS{alertname="MetalLBAddressPoolUsage95Percent",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)
          for: 1m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: 'Pool {{ $labels.pool }} is more than 95% full for {{ $labels.family }}'
            description: 'Add addresses to the pool before it is full.'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbaddresspoolusage'
        - alert: MetalLBBGPSessionDown
          # A session that is waiting for its password Secret has never connected, and HeraldObjectInvalid covers it.
          expr: |-
            metallb_bgp_session_up == 0
            unless herald_bgp_peer_unused_bool == 1
            unless (metallb_bgp_opens_sent == 0 and on () ALERTS{alertname="HeraldObjectInvalid",reason="UnusableSecret"})
          for: 1m
          labels:
            namespace: metallb-system
            severity: critical
          annotations:
            summary: 'The BGP session between {{ $labels.pod }} and {{ $labels.peer }} is down'
            description: 'For details, run: heraldctl bgp sessions'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#metallbbgpsessiondown'
        - alert: HeraldBFDSessionDown
          # BFD starts after BGP, and MetalLBBGPSessionDown covers the case that both are down. The router label is
          # the peer without its port, or the interface of a link-local peer.
          expr: |-
            max without (router) (
              label_replace(metallb_bfd_session_up == 0, "router", "$1", "peer", "(?:.*%)?(.+)")
              unless on (pod, router)
              label_replace(metallb_bgp_session_up == 0 or herald_bgp_peer_unused_bool == 1, "router", "$1", "peer", "(?:.*%)?(.+?)(?::[0-9]+)?")
            )
          for: 1m
          labels:
            namespace: metallb-system
            severity: warning
          annotations:
            summary: 'BFD between {{ $labels.pod }} and {{ $labels.peer }} is down'
            description: 'If the node fails, the router keeps its routes until the BGP hold time ends. For the cause, run: heraldctl bgp sessions -o wide'
            runbook_url: 'https://github.com/heraldlb/herald/blob/v0.1.0/docs/monitoring.md#heraldbfdsessiondown'
