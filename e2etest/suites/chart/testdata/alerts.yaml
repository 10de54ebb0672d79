# When alerts fire, and what they say. TestAlerts runs it with promtool.
# The test adds the Prometheus Operator's target labels wherever there is a pod label.
# It records the dashboard's counters as dashboard:stat.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a Service that nobody announces, one without Pods, and one that recovers at once
    interval: 1m
    input_series:
      - series: 'herald_service_unreachable{service="shop/web",reason="NoSpeaker",pod="controller-0"}'
        values: '1x10'
      - series: 'herald_service_unreachable{service="shop/empty",reason="NoEndpoints",pod="controller-0"}'
        values: '1x10'
      - series: 'herald_service_unreachable{service="shop/new",reason="NoCandidate",pod="controller-0"}'
        values: '1 stale'
    alert_rule_test:
      - eval_time: 30s
        alertname: HeraldServiceUnreachable
      - eval_time: 2m
        alertname: HeraldServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, service: shop/web, reason: NoSpeaker, namespace: shop}
            exp_annotations:
              summary: 'Service shop/web is unreachable: NoSpeaker'
              description: 'For the cause and the fix, run: heraldctl explain service shop/web'
  - name: unanswered clients raise a warning without delay
    interval: 1m
    input_series:
      - series: 'herald_service_clients_unanswered{service="shop/web",node="n1",pod="controller-0"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 0s
        alertname: HeraldClientsUnanswered
        exp_alerts:
          - exp_labels: {severity: warning, service: shop/web, node: n1, namespace: shop}
            exp_annotations:
              summary: 'Most new connections to Service shop/web get no answer on node n1'
              description: 'The cause may be a Pod, a policy or the node. Run: heraldctl explain service shop/web'
  - name: a node that does not forward, one without kube-proxy, and one that recovers at once
    interval: 1m
    input_series:
      - series: 'herald_node_unhealthy{node="n1",reason="ForwardingOff",pod="controller-0"}'
        values: '1x10'
      - series: 'herald_node_unhealthy{node="n2",reason="KubeProxyDown",pod="controller-0"}'
        values: '1x10'
      - series: 'herald_node_unhealthy{node="n3",reason="NodeHung",pod="controller-0"}'
        values: '1 stale'
    alert_rule_test:
      - eval_time: 30s
        alertname: HeraldNodeUnhealthy
      - eval_time: 2m
        alertname: HeraldNodeUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, node: n1, reason: ForwardingOff, namespace: ns}
            exp_annotations:
              summary: 'Node n1 is failing a health check: ForwardingOff'
              description: 'For the cause and the fix, run: heraldctl status'
          - exp_labels: {severity: warning, node: n2, reason: KubeProxyDown, namespace: ns}
            exp_annotations:
              summary: 'Node n2 is failing a health check: KubeProxyDown'
              description: 'For the cause and the fix, run: heraldctl status'
  - name: two owners; a shared address, a switchover, and BGP are no problem
    interval: 1m
    input_series:
      - series: 'metallb_speaker_announced{service="shop/web",protocol="layer2",node="n1",ip="192.0.2.1",pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/web",protocol="layer2",node="n2",ip="192.0.2.1",pod="speaker-2"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/a",protocol="layer2",node="n1",ip="192.0.2.2",pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/b",protocol="layer2",node="n1",ip="192.0.2.2",pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/c",protocol="layer2",node="n1",ip="192.0.2.3",pod="speaker-1"}'
        values: '1 1 stale'
      - series: 'metallb_speaker_announced{service="shop/c",protocol="layer2",node="n2",ip="192.0.2.3",pod="speaker-2"}'
        values: '_ 1x10'
      - series: 'metallb_speaker_announced{service="shop/d",protocol="bgp",node="n1",ip="192.0.2.4",pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/d",protocol="bgp",node="n2",ip="192.0.2.4",pod="speaker-2"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: HeraldMultipleOwners
        exp_alerts:
          - exp_labels: {severity: critical, ip: 192.0.2.1, namespace: ns}
            exp_annotations:
              summary: '2 nodes are announcing VIP 192.0.2.1'
              description: 'Some connections fail. The speakers of these nodes cannot reach each other. Check whether a firewall blocks port 7946 (TCP and UDP) between the nodes.'
  - name: the control plane has lost its other nodes, and another one never had any
    interval: 1m
    input_series:
      - series: 'herald_vip_serving_bool{ip="192.0.2.9",pod="speaker-1"}'
        values: '1x10'
      - series: 'herald_vip_backups{ip="192.0.2.9",pod="speaker-1"}'
        values: '2 2 0x8'
      - series: 'herald_vip_problem_bool{ip="192.0.2.9",pod="speaker-1"}'
        values: '0x10'
      - series: 'herald_vip_problem_bool{ip="192.0.2.9",pod="speaker-2"}'
        values: '1x10'
      - series: 'herald_vip_serving_bool{ip="192.0.2.8",pod="speaker-3"}'
        values: '1x10'
      - series: 'herald_vip_backups{ip="192.0.2.8",pod="speaker-3"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: HeraldControlPlaneNoBackup
        exp_alerts:
          - exp_labels: {severity: warning, ip: 192.0.2.9, pod: speaker-1}
            exp_annotations:
              summary: 'Control-plane VIP 192.0.2.9 has no backup node'
              description: 'For details, run this on a control-plane node: heraldctl vip status'
      - eval_time: 2m
        alertname: HeraldControlPlaneProblem
        exp_alerts:
          - exp_labels: {severity: warning, ip: 192.0.2.9, pod: speaker-2}
            exp_annotations:
              summary: 'speaker-2 reports a problem with control-plane VIP 192.0.2.9'
              description: 'For details, run: heraldctl status'
  - name: a speaker is isolated
    interval: 1m
    input_series:
      - series: 'herald_speaker_isolated_bool{pod="speaker-1"}'
        values: '1x10'
      - series: 'herald_speaker_isolated_bool{pod="speaker-2"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: HeraldSpeakerIsolated
        exp_alerts:
          - exp_labels: {severity: warning, pod: speaker-1}
            exp_annotations:
              summary: 'speaker-1 cannot reach any other speaker'
              description: 'No other node can take over its VIPs, or several nodes answer for them. Check whether the other speakers are running, and whether a firewall blocks port 7946 (TCP and UDP).'
  - name: a node flaps after a quiet day
    interval: 1m
    input_series:
      - series: 'herald_l2_takeovers_total{pod="speaker-1"}'
        values: '0x1439 0+1x60'
      - series: 'herald_l2_takeovers_total{pod="speaker-2"}'
        values: '0x1500'
    alert_rule_test:
      - eval_time: 24h
        alertname: HeraldFrequentFailovers
      - eval_time: 25h
        alertname: HeraldFrequentFailovers
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ns}
            exp_annotations:
              summary: 'VIPs failed over 60 times in the last hour'
              description: 'Each failover can break established connections. Check whether nodes restart, pause or lose their network. For short pauses, raise speaker.failoverAfter.'
  - name: addresses move as often as every day
    interval: 1m
    input_series:
      - series: 'herald_l2_takeovers_total{pod="speaker-1"}'
        values: '0+1x1500'
    alert_rule_test:
      - eval_time: 25h
        alertname: HeraldFrequentFailovers
  - name: a speaker cannot save its plan, and another one recovers
    interval: 1m
    input_series:
      - series: 'herald_plan_save_failing_bool{pod="speaker-1"}'
        values: '1x10'
      - series: 'herald_plan_save_failing_bool{pod="speaker-2"}'
        values: '1 1 0x8'
    alert_rule_test:
      - eval_time: 6m
        alertname: HeraldPlanNotSaved
        exp_alerts:
          - exp_labels: {severity: warning, pod: speaker-1}
            exp_annotations:
              summary: 'speaker-1 cannot save its plan'
              description: 'It needs the plan to restart while the API server is down. For the cause, run: heraldctl status'
  - name: an invalid pool
    interval: 1m
    input_series:
      - series: 'herald_object_invalid{kind="IPAddressPool",name="main",reason="PoolOverlap",pod="controller-0"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: HeraldObjectInvalid
        exp_alerts:
          - exp_labels: {severity: warning, kind: IPAddressPool, name: main, reason: PoolOverlap, namespace: ns}
            exp_annotations:
              summary: 'IPAddressPool main is invalid: PoolOverlap'
              description: 'For the cause and the fix, run: heraldctl status'
  - name: a speaker with an old configuration, and one with none
    interval: 1m
    input_series:
      - series: 'herald_sync_failing_bool{pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_k8s_client_config_loaded_bool{pod="speaker-1"}'
        values: '0x10'
      - series: 'metallb_k8s_client_config_loaded_bool{pod="controller-1"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBStaleConfig
        exp_alerts:
          - exp_labels: {severity: warning, pod: speaker-1}
            exp_annotations:
              summary: 'speaker-1 is using a stale configuration'
              description: 'It cannot read or apply the new one. Check its log: kubectl logs -n ns speaker-1'
      - eval_time: 2m
        alertname: MetalLBConfigNotLoaded
        exp_alerts:
          - exp_labels: {severity: warning, pod: speaker-1}
            exp_annotations:
              summary: 'speaker-1 has no configuration'
              description: 'It is not announcing any IPs. Check its log: kubectl logs -n ns speaker-1'
  - name: a dual-stack pool without free IPv4 addresses, and a pool that fills up
    interval: 1m
    input_series:
      - series: 'herald_pool_used_addresses{pool="full",family="IPv4",pod="controller-0"}'
        values: '8x10'
      - series: 'herald_pool_addresses{pool="full",family="IPv4",pod="controller-0"}'
        values: '8x10'
      - series: 'herald_pool_used_addresses{pool="most",family="IPv6",pod="controller-0"}'
        values: '18x10'
      - series: 'herald_pool_addresses{pool="most",family="IPv6",pod="controller-0"}'
        values: '20x10'
      - series: 'herald_pool_used_addresses{pool="full",family="IPv6",pod="controller-0"}'
        values: '8x10'
      - series: 'herald_pool_addresses{pool="full",family="IPv6",pod="controller-0"}'
        values: '65536x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBAddressPoolExhausted
        exp_alerts:
          - exp_labels: {severity: critical, pool: full, family: IPv4, namespace: ns}
            exp_annotations:
              summary: 'Pool full has no free IPv4 addresses'
              description: 'New Services get an address from another pool, or stay pending. Add addresses to the pool.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage75Percent
        exp_alerts:
          - exp_labels: {severity: warning, pool: full, family: IPv4, namespace: ns}
            exp_annotations:
              summary: 'Pool full is more than 75% full for IPv4'
              description: 'Add addresses to the pool before it is full.'
          - exp_labels: {severity: warning, pool: most, family: IPv6, namespace: ns}
            exp_annotations:
              summary: 'Pool most is more than 75% full for IPv6'
              description: 'Add addresses to the pool before it is full.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage85Percent
        exp_alerts:
          - exp_labels: {severity: warning, pool: full, family: IPv4, namespace: ns}
            exp_annotations:
              summary: 'Pool full is more than 85% full for IPv4'
              description: 'Add addresses to the pool before it is full.'
          - exp_labels: {severity: warning, pool: most, family: IPv6, namespace: ns}
            exp_annotations:
              summary: 'Pool most is more than 85% full for IPv6'
              description: 'Add addresses to the pool before it is full.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage95Percent
        exp_alerts:
          - exp_labels: {severity: critical, pool: full, family: IPv4, namespace: ns}
            exp_annotations:
              summary: 'Pool full is more than 95% full for IPv4'
              description: 'Add addresses to the pool before it is full.'
  - name: a BGP session is down, another one is up, and a third is down but unused
    interval: 1m
    input_series:
      - series: 'metallb_bgp_session_up{pod="speaker-1",peer="192.0.2.250:179"}'
        values: '0x10'
      - series: 'herald_bgp_peer_unused_bool{pod="speaker-1",peer="192.0.2.250:179"}'
        values: '1x10'
      - series: 'herald_bgp_peer_unused_bool{pod="speaker-1",peer="192.0.2.254:179"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-1",peer="192.0.2.254:179"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-2",peer="192.0.2.254:179"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBBGPSessionDown
        exp_alerts:
          - exp_labels: {severity: critical, peer: "192.0.2.254:179", pod: speaker-1}
            exp_annotations:
              summary: 'The BGP session between speaker-1 and 192.0.2.254:179 is down'
              description: 'For details, run: heraldctl bgp sessions'
    promql_expr_test:
      - eval_time: 2m
        expr: sum(dashboard:stat{title="BGP sessions down"})
        exp_samples: [{value: 1}]
  - name: BFD is down; it is no problem if it is up or starting, or if its BGP session is down or unused
    interval: 1m
    input_series:
      - series: 'metallb_bgp_session_up{pod="speaker-1",peer="192.0.2.254:179"}'
        values: '1x10'
      - series: 'metallb_bfd_session_up{pod="speaker-1",peer="192.0.2.254"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-1",peer="192.0.2.250:179"}'
        values: '0x10'
      - series: 'metallb_bfd_session_up{pod="speaker-1",peer="192.0.2.250"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-2",peer="192.0.2.254:179"}'
        values: '1x10'
      - series: 'metallb_bfd_session_up{pod="speaker-2",peer="192.0.2.254"}'
        values: '1 1 1 0 1x6'
      - series: 'metallb_bgp_session_up{pod="speaker-2",peer="2001:db8::1:179"}'
        values: '0x10'
      - series: 'metallb_bfd_session_up{pod="speaker-2",peer="2001:db8::1"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-2",peer="eth1"}'
        values: '0x10'
      - series: 'metallb_bfd_session_up{pod="speaker-2",peer="fe80::1%eth1"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-3",peer="192.0.2.254:179"}'
        values: '1x10'
      - series: 'metallb_bfd_session_up{pod="speaker-3",peer="192.0.2.254"}'
        values: '0x10'
      - series: 'herald_bgp_peer_unused_bool{pod="speaker-3",peer="192.0.2.254:179"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: HeraldBFDSessionDown
        exp_alerts:
          - exp_labels: {severity: warning, peer: 192.0.2.254, pod: speaker-1}
            exp_annotations:
              summary: 'BFD between speaker-1 and 192.0.2.254 is down'
              description: 'If the node fails, the router keeps its routes until the BGP hold time ends. For the cause, run: heraldctl bgp sessions -o wide'
  - name: the leader disappears for five minutes, during which the Service recovers
    interval: 1m
    input_series:
      - series: 'leader_election_master_status{name="herald-controller",pod="controller-0"}'
        values: '1 1 1 stale'
      - series: 'herald_service_unreachable{service="shop/web",reason="NoSpeaker",pod="controller-0"}'
        values: '1 1 1 stale'
      - series: 'leader_election_master_status{name="herald-controller",pod="controller-1"}'
        values: '0x7 1x5'
      - series: 'leader_election_master_status{name="kube-scheduler"}'
        values: '1x12'
    alert_rule_test:
      - eval_time: 4m
        alertname: HeraldControllerDown
      - eval_time: 7m
        alertname: HeraldControllerDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: ns}
            exp_annotations:
              summary: 'No Herald controller is leading, or Prometheus cannot scrape it'
              description: 'Without a controller, new Services stay pending and unreachable Services raise no new alerts. Run: kubectl get pods -n ns'
      - eval_time: 7m
        alertname: HeraldServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, service: shop/web, reason: NoSpeaker, namespace: shop}
            exp_annotations:
              summary: 'Service shop/web is unreachable: NoSpeaker'
              description: 'For the cause and the fix, run: heraldctl explain service shop/web'
      - eval_time: 8m
        alertname: HeraldControllerDown
      - eval_time: 8m
        alertname: HeraldServiceUnreachable
    promql_expr_test:
      - eval_time: 2m
        expr: sum(dashboard:stat{title="Unreachable Services"})
        exp_samples: [{value: 1}]
      - eval_time: 7m
        expr: sum(dashboard:stat{title="Unreachable Services"})
      - eval_time: 7m
        expr: sum(dashboard:stat{title="Invalid objects"})
      - eval_time: 8m
        expr: sum(dashboard:stat{title="Unreachable Services"})
        exp_samples: [{value: 0}]
      - eval_time: 8m
        expr: sum(dashboard:stat{title="Invalid objects"})
        exp_samples: [{value: 0}]
  - name: one speaker stays down, and another one restarts and later disappears
    interval: 1m
    input_series:
      - series: 'up{pod="speaker-1"}'
        values: '0x12'
      - series: 'up{pod="speaker-2"}'
        values: '1x4 0 1 stale'
      - series: 'herald_speakers_known{pod="speaker-2"}'
        values: '1x4 stale 1 stale'
      - series: 'up{namespace="other",container="speaker"}'
        values: '0x12'
    alert_rule_test:
      - eval_time: 5m
        alertname: HeraldSpeakerDown
        exp_alerts:
          - exp_labels: {severity: warning, pod: speaker-1}
            exp_annotations:
              summary: 'Prometheus cannot scrape speaker-1'
              description: 'The speaker or its node is down, or a firewall blocks TCP port 9120.'
      - eval_time: 5m
        alertname: HeraldSpeakersAbsent
      - eval_time: 9m
        alertname: HeraldSpeakersAbsent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: ns}
            exp_annotations:
              summary: 'No Herald speaker is running, or Prometheus cannot scrape any'
              description: 'Without speakers, no LoadBalancer IP is announced. Run: kubectl get pods -n ns'
    promql_expr_test:
      - eval_time: 2m
        expr: sum(dashboard:stat{title="BGP sessions down"})
        exp_samples: [{value: 0}]
      - eval_time: 9m
        expr: sum(dashboard:stat{title="BGP sessions down"})
      - eval_time: 9m
        expr: sum(dashboard:stat{title="VIPs with multiple owners"})
  - name: a dead node raises one alert, and does not hide a failed scrape on another node
    interval: 1m
    input_series:
      - series: 'herald_node_unhealthy{node="n1",reason="NoLiveSpeaker",pod="controller-0"}'
        values: '1x10'
      - series: 'up{node="n1",pod="speaker-1"}'
        values: '0x10'
      - series: 'up{node="n2",pod="speaker-2"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 100s
        alertname: HeraldNodeUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, node: n1, reason: NoLiveSpeaker, namespace: ns}
            exp_annotations:
              summary: 'Node n1 is failing a health check: NoLiveSpeaker'
              description: 'For the cause and the fix, run: heraldctl status'
      - eval_time: 6m
        alertname: HeraldSpeakerDown
        exp_alerts:
          - exp_labels: {severity: warning, node: n2, pod: speaker-2}
            exp_annotations:
              summary: 'Prometheus cannot scrape speaker-2'
              description: 'The speaker or its node is down, or a firewall blocks TCP port 9120.'
    promql_expr_test:
      - eval_time: 100s
        expr: sum(dashboard:stat{title="Unhealthy nodes"})
        exp_samples: [{value: 1}]
  - name: a missing Secret raises no second alert, and does not hide the loss of another router
    interval: 1m
    input_series:
      - series: 'herald_object_invalid{kind="BGPPeer",name="new",reason="UnusableSecret",pod="controller-0"}'
        values: '1x10'
      - series: 'metallb_k8s_client_config_stale_bool{pod="speaker-1"}'
        values: '1x10'
      - series: 'metallb_bgp_session_up{peer="192.0.2.1:179",pod="speaker-1"}'
        values: '0x10'
      - series: 'metallb_bgp_opens_sent{peer="192.0.2.1:179",pod="speaker-1"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{peer="192.0.2.2:179",pod="speaker-1"}'
        values: '1 0x9'
      - series: 'metallb_bgp_opens_sent{peer="192.0.2.2:179",pod="speaker-1"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: MetalLBStaleConfig
      - eval_time: 3m
        alertname: MetalLBBGPSessionDown
        exp_alerts:
          - exp_labels: {severity: critical, peer: '192.0.2.2:179', pod: speaker-1}
            exp_annotations:
              summary: 'The BGP session between speaker-1 and 192.0.2.2:179 is down'
              description: 'For details, run: heraldctl bgp sessions'
