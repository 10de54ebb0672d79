# When alerts fire, and what they say. TestAlerts runs it with promtool.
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
          - exp_labels: {severity: critical, service: shop/web, reason: NoSpeaker}
            exp_annotations:
              summary: 'Clients do not reach the Service shop/web: NoSpeaker'
              description: 'To see why, and what to do: heraldctl explain service shop/web'
  - name: a node that does not forward, one without kube-proxy, and one that recovers at once
    interval: 1m
    input_series:
      - series: 'herald_node_unhealthy{node="n1",reason="DataPathFailed",pod="controller-0"}'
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
          - exp_labels: {severity: warning, node: n1, reason: DataPathFailed}
            exp_annotations:
              summary: 'The node n1 fails a health check: DataPathFailed'
              description: 'It gets no new VIPs. To see why, and what to do: heraldctl status'
          - exp_labels: {severity: warning, node: n2, reason: KubeProxyDown}
            exp_annotations:
              summary: 'The node n2 fails a health check: KubeProxyDown'
              description: 'It gets no new VIPs. To see why, and what to do: heraldctl status'
  - name: two owners; a shared address, a handover, and BGP are no problem
    interval: 1m
    input_series:
      - series: 'metallb_speaker_announced{service="shop/web",protocol="layer2",node="n1",ip="192.0.2.1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/web",protocol="layer2",node="n2",ip="192.0.2.1"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/a",protocol="layer2",node="n1",ip="192.0.2.2"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/b",protocol="layer2",node="n1",ip="192.0.2.2"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/c",protocol="layer2",node="n1",ip="192.0.2.3"}'
        values: '1 1 stale'
      - series: 'metallb_speaker_announced{service="shop/c",protocol="layer2",node="n2",ip="192.0.2.3"}'
        values: '_ 1x10'
      - series: 'metallb_speaker_announced{service="shop/d",protocol="bgp",node="n1",ip="192.0.2.4"}'
        values: '1x10'
      - series: 'metallb_speaker_announced{service="shop/d",protocol="bgp",node="n2",ip="192.0.2.4"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: HeraldMultipleOwners
        exp_alerts:
          - exp_labels: {severity: critical, ip: 192.0.2.1}
            exp_annotations:
              summary: '2 nodes answer for the VIP 192.0.2.1'
              description: 'Some connections fail. The speakers of these nodes cannot reach each other. See whether a firewall blocks port 7946 (TCP and UDP) between the nodes.'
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
              summary: 'There is no backup node for the VIP 192.0.2.9 of the control plane'
              description: 'To see why, run this on a node of the control plane: heraldctl vip status'
      - eval_time: 2m
        alertname: HeraldControlPlaneProblem
        exp_alerts:
          - exp_labels: {severity: warning, ip: 192.0.2.9, pod: speaker-2}
            exp_annotations:
              summary: 'The node of speaker-2 has a problem with the VIP 192.0.2.9 of the control plane'
              description: 'To see which: heraldctl status'
  - name: a speaker is isolated
    interval: 1m
    input_series:
      - series: 'herald_speaker_isolated_bool{namespace="lb",pod="speaker-1",container="speaker"}'
        values: '1x10'
      - series: 'herald_speaker_isolated_bool{pod="speaker-2"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: HeraldSpeakerIsolated
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lb, pod: speaker-1, container: speaker}
            exp_annotations:
              summary: 'The speaker speaker-1 reaches no other speaker'
              description: 'No other node can take over its VIPs, or several nodes answer for them. See whether the other speakers run, and whether a firewall blocks port 7946 (TCP and UDP).'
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
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'VIPs failed over 60 times in the last hour'
              description: 'Each time, established connections to these VIPs may break. See whether nodes restart, pause or lose their network. For short pauses, raise speaker.failoverAfter.'
  - name: addresses move as often as every day
    interval: 1m
    input_series:
      - series: 'herald_l2_takeovers_total{pod="speaker-1"}'
        values: '0+1x3000'
    alert_rule_test:
      - eval_time: 48h
        alertname: HeraldFrequentFailovers
  - name: an invalid pool
    interval: 1m
    input_series:
      - series: 'herald_object_invalid{kind="IPAddressPool",name="main",reason="PoolOverlap"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: HeraldObjectInvalid
        exp_alerts:
          - exp_labels: {severity: warning, kind: IPAddressPool, name: main, reason: PoolOverlap}
            exp_annotations:
              summary: 'IPAddressPool main is invalid: PoolOverlap'
              description: 'Its condition Valid says what is wrong: kubectl get IPAddressPool.metallb.io main -n ns -o yaml'
  - name: a speaker with an old configuration, and one with none
    interval: 1m
    input_series:
      - series: 'metallb_k8s_client_config_stale_bool{namespace="lb",pod="speaker-1",container="speaker"}'
        values: '1x10'
      - series: 'metallb_k8s_client_config_loaded_bool{namespace="lb",pod="speaker-1",container="speaker"}'
        values: '0x10'
      - series: 'metallb_k8s_client_config_loaded_bool{container="controller",pod="stands-by"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBStaleConfig
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lb, pod: speaker-1, container: speaker}
            exp_annotations:
              summary: 'speaker-1 uses an old configuration'
              description: 'It cannot read or apply the new one. Its log says why: kubectl logs -n lb speaker-1'
      - eval_time: 2m
        alertname: MetalLBConfigNotLoaded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lb, pod: speaker-1, container: speaker}
            exp_annotations:
              summary: 'speaker-1 has no configuration'
              description: 'It announces nothing. Its log says why: kubectl logs -n lb speaker-1'
  - name: a full pool, one that fills up, and an empty one
    interval: 1m
    input_series:
      - series: 'metallb_allocator_addresses_in_use_total{pool="full"}'
        values: '8x10'
      - series: 'metallb_allocator_addresses_total{pool="full"}'
        values: '8x10'
      - series: 'metallb_allocator_addresses_in_use_total{pool="most"}'
        values: '18x10'
      - series: 'metallb_allocator_addresses_total{pool="most"}'
        values: '20x10'
      - series: 'metallb_allocator_addresses_in_use_total{pool="none"}'
        values: '0x10'
      - series: 'metallb_allocator_addresses_total{pool="none"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBAddressPoolExhausted
        exp_alerts:
          - exp_labels: {severity: critical, pool: full}
            exp_annotations:
              summary: 'The pool full has no free address'
              description: 'New Services get an address from another pool, or none. Add addresses to the pool.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage75Percent
        exp_alerts:
          - exp_labels: {severity: warning, pool: full}
            exp_annotations:
              summary: '100 % of the addresses of the pool full are in use'
              description: 'Add addresses to the pool before it is full.'
          - exp_labels: {severity: warning, pool: most}
            exp_annotations:
              summary: '90 % of the addresses of the pool most are in use'
              description: 'Add addresses to the pool before it is full.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage85Percent
        exp_alerts:
          - exp_labels: {severity: warning, pool: full}
            exp_annotations:
              summary: '100 % of the addresses of the pool full are in use'
              description: 'Add addresses to the pool before it is full.'
          - exp_labels: {severity: warning, pool: most}
            exp_annotations:
              summary: '90 % of the addresses of the pool most are in use'
              description: 'Add addresses to the pool before it is full.'
      - eval_time: 2m
        alertname: MetalLBAddressPoolUsage95Percent
        exp_alerts:
          - exp_labels: {severity: critical, pool: full}
            exp_annotations:
              summary: '100 % of the addresses of the pool full are in use'
              description: 'Add addresses to the pool before it is full.'
  - name: a BGP session is down, another one up
    interval: 1m
    input_series:
      - series: 'metallb_bgp_session_up{namespace="lb",pod="speaker-1",container="speaker",peer="192.0.2.254:179"}'
        values: '0x10'
      - series: 'metallb_bgp_session_up{pod="speaker-2",peer="192.0.2.254:179"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: MetalLBBGPSessionDown
        exp_alerts:
          - exp_labels: {severity: critical, peer: "192.0.2.254:179", namespace: lb, pod: speaker-1, container: speaker}
            exp_annotations:
              summary: 'The BGP session of speaker-1 with 192.0.2.254:179 is down'
              description: 'To see why: heraldctl bgp sessions'
