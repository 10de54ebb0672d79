{{- include "herald.applyDefaults" . }}
{{- /* Alerts that MetalLB also has keep its names. Each alert needs a section in docs/monitoring.md#alerts. */}}
{{- $r := .Values.prometheus.prometheusRule | default dict }}
{{- $runbook := printf "%s/blob/%s/docs/monitoring.md" .Chart.Home .Chart.AppVersion }}
{{- /* Keeps an alert on the leader's metrics firing while there is no leader. Its arguments: labels, alert name. */}}
{{- $stillFiring := `(max by (%s) (ALERTS{alertname="%s",alertstate="firing"}) unless on () leader_election_master_status{name="herald-controller"} == 1)` }}
{{- /* Arguments of label_replace that take the namespace from the service label. The target's namespace is Herald's. */}}
{{- $serviceNamespace := `"namespace", "$1", "service", "(.+)/.+"` }}
{{- if $r.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "herald.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labelsWith" (list $ $r.additionalLabels) | nindent 4 }}
  {{- with $r.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  groups:
    - name: {{ include "herald.fullname" . }}
      rules:
        {{- if ($r.controllerDown).enabled }}
        - alert: HeraldControllerDown
          expr: absent(leader_election_master_status{name="herald-controller",namespace="{{ .Release.Namespace }}"} == 1)
          for: 2m
          {{- include "herald.alertLabels" (list $ $r.controllerDown) | nindent 10 }}
          annotations:
            summary: 'No Herald controller is leading, or Prometheus cannot scrape it'
            description: 'Without a controller, new Services stay pending and unreachable Services raise no new alerts. Run: kubectl get pods -n {{ .Release.Namespace }}'
            runbook_url: '{{ $runbook }}#heraldcontrollerdown'
        {{- end }}
        {{- if and ($r.speakersAbsent).enabled (include "herald.speakers" .) }}
        - alert: HeraldSpeakersAbsent
          expr: absent(herald_speakers_known{namespace="{{ .Release.Namespace }}"})
          for: 2m
          {{- include "herald.alertLabels" (list $ $r.speakersAbsent) | nindent 10 }}
          annotations:
            summary: 'No Herald speaker is running, or Prometheus cannot scrape any'
            description: 'Without speakers, no LoadBalancer IP is announced. Run: kubectl get pods -n {{ .Release.Namespace }}'
            runbook_url: '{{ $runbook }}#heraldspeakersabsent'
        {{- end }}
        {{- if ($r.speakerDown).enabled }}
        - alert: HeraldSpeakerDown
          expr: |-
            up{namespace="{{ .Release.Namespace }}",container="speaker"} == 0
            unless on (node) ALERTS{alertname="HeraldNodeUnhealthy",alertstate="firing",reason=~"NoLiveSpeaker|NodeHung"}
          for: 5m
          {{- include "herald.alertLabels" (list $ $r.speakerDown) | nindent 10 }}
          annotations:
            summary: '{{`Prometheus cannot scrape {{ $labels.pod }}`}}'
            description: 'The speaker or its node is down, or a firewall blocks TCP port {{ .Values.prometheus.metricsPort }}.'
            runbook_url: '{{ $runbook }}#heraldspeakerdown'
        {{- end }}
        {{- if $r.serviceUnreachable.enabled }}
        - alert: HeraldServiceUnreachable
          # A Service without Pods is not a fault of Herald. A route waits a moment for kube-proxy.
          expr: |-
            label_replace(max by (service, reason) (herald_service_unreachable{reason!~"NoEndpoints|ProxyNotReady"}) == 1, {{ $serviceNamespace }})
            or {{ printf $stillFiring "namespace, service, reason" "HeraldServiceUnreachable" }}
          for: 1m
          {{- include "herald.serviceAlertLabels" $r.serviceUnreachable | nindent 10 }}
          annotations:
            summary: '{{`Service {{ $labels.service }} is unreachable: {{ $labels.reason }}`}}'
            description: '{{`For the cause and the fix, run: heraldctl explain service {{ $labels.service }}`}}'
            runbook_url: '{{ $runbook }}#heraldserviceunreachable'
        {{- end }}
        {{- if ($r.clientsUnanswered).enabled }}
        - alert: HeraldClientsUnanswered
          # The speakers have already waited for several seconds of unanswered connections.
          expr: |-
            label_replace(max by (service, node) (herald_service_clients_unanswered) == 1, {{ $serviceNamespace }})
            or {{ printf $stillFiring "namespace, service, node" "HeraldClientsUnanswered" }}
          {{- include "herald.serviceAlertLabels" $r.clientsUnanswered | nindent 10 }}
          annotations:
            summary: '{{`Most new connections to Service {{ $labels.service }} get no answer on node {{ $labels.node }}`}}'
            description: '{{`The cause may be a Pod, a policy or the node. Run: heraldctl explain service {{ $labels.service }}`}}'
            runbook_url: '{{ $runbook }}#heraldclientsunanswered'
        {{- end }}
        {{- if ($r.nodeUnhealthy).enabled }}
        - alert: HeraldNodeUnhealthy
          expr: |-
            max by (node, reason) (herald_node_unhealthy) == 1
            or {{ printf $stillFiring "node, reason" "HeraldNodeUnhealthy" }}
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.nodeUnhealthy) | nindent 10 }}
          annotations:
            summary: '{{`Node {{ $labels.node }} is failing a health check: {{ $labels.reason }}`}}'
            description: 'For the cause and the fix, run: heraldctl status'
            runbook_url: '{{ $runbook }}#heraldnodeunhealthy'
        {{- end }}
        {{- if ($r.controlPlane).enabled }}
        - alert: HeraldControlPlaneProblem
          expr: herald_vip_problem_bool == 1
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.controlPlane) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} reports a problem with control-plane VIP {{ $labels.ip }}`}}'
            description: 'For details, run: heraldctl status'
            runbook_url: '{{ $runbook }}#heraldcontrolplaneproblem'
        - alert: HeraldControlPlaneNoBackup
          # A single-node control plane does not fire this alert.
          expr: herald_vip_serving_bool == 1 and herald_vip_backups == 0 and on (ip) max by (ip) (max_over_time(herald_vip_backups[1d])) > 0
          for: 5m
          {{- include "herald.alertLabels" (list $ $r.controlPlane) | nindent 10 }}
          annotations:
            summary: '{{`Control-plane VIP {{ $labels.ip }} has no backup node`}}'
            description: 'For details, run this on a control-plane node: heraldctl vip status'
            runbook_url: '{{ $runbook }}#heraldcontrolplanenobackup'
        {{- end }}
        {{- if $r.multipleOwners.enabled }}
        - alert: HeraldMultipleOwners
          expr: count by (ip) (count by (ip, node) (metallb_speaker_announced{protocol="layer2"})) > 1
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.multipleOwners) | nindent 10 }}
          annotations:
            summary: '{{`{{ $value }} nodes are announcing VIP {{ $labels.ip }}`}}'
            description: 'Some connections fail. The speakers of these nodes cannot reach each other. Check whether a firewall blocks port {{ .Values.speaker.memberlist.mlBindPort }} (TCP and UDP) between the nodes.'
            runbook_url: '{{ $runbook }}#heraldmultipleowners'
        {{- end }}
        {{- if $r.speakerIsolated.enabled }}
        - alert: HeraldSpeakerIsolated
          expr: herald_speaker_isolated_bool == 1
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.speakerIsolated) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} cannot reach any other speaker`}}'
            description: 'No other node can take over its VIPs, or several nodes answer for them. Check whether the other speakers are running, and whether a firewall blocks port {{ .Values.speaker.memberlist.mlBindPort }} (TCP and UDP).'
            runbook_url: '{{ $runbook }}#heraldspeakerisolated'
        {{- end }}
        {{- if ($r.planNotSaved).enabled }}
        - alert: HeraldPlanNotSaved
          expr: herald_plan_save_failing_bool == 1
          for: 5m
          {{- include "herald.alertLabels" (list $ $r.planNotSaved) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} cannot save its plan`}}'
            description: 'It needs the plan to restart while the API server is down. For the cause, run: heraldctl status'
            runbook_url: '{{ $runbook }}#heraldplannotsaved'
        {{- end }}
        {{- if $r.frequentFailovers.enabled }}
        - alert: HeraldFrequentFailovers
          # The hour before is not compared with itself.
          expr: |-
            sum(increase(herald_l2_takeovers_total[1h])) > {{ $r.frequentFailovers.perHour }}
            and sum(increase(herald_l2_takeovers_total[1h])) > 3 * (sum(increase(herald_l2_takeovers_total[1d] offset 1h)) / 24 or vector(0))
          {{- include "herald.alertLabels" (list $ $r.frequentFailovers) | nindent 10 }}
          annotations:
            summary: '{{`VIPs failed over {{ printf "%.0f" $value }} times in the last hour`}}'
            description: 'Each failover can break established connections. Check whether nodes restart, pause or lose their network. For short pauses, raise speaker.failoverAfter.'
            runbook_url: '{{ $runbook }}#heraldfrequentfailovers'
        {{- end }}
        {{- if $r.objectInvalid.enabled }}
        - alert: HeraldObjectInvalid
          expr: |-
            max by (kind, name, reason) (herald_object_invalid) == 1
            or {{ printf $stillFiring "kind, name, reason" "HeraldObjectInvalid" }}
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.objectInvalid) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.kind }} {{ $labels.name }} is invalid: {{ $labels.reason }}`}}'
            description: 'For the cause and the fix, run: heraldctl status'
            runbook_url: '{{ $runbook }}#heraldobjectinvalid'
        {{- end }}
        {{- if $r.staleConfig.enabled }}
        - alert: MetalLBStaleConfig
          # metallb_k8s_client_config_stale_bool also covers invalid objects, which would duplicate HeraldObjectInvalid.
          expr: herald_sync_failing_bool == 1
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.staleConfig) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} is using a stale configuration`}}'
            description: '{{`It cannot read or apply the new one. Check its log: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}`}}'
            runbook_url: '{{ $runbook }}#metallbstaleconfig'
        {{- end }}
        {{- if $r.configNotLoaded.enabled }}
        - alert: MetalLBConfigNotLoaded
          # A controller that cannot load its configuration raises MetalLBStaleConfig.
          expr: metallb_k8s_client_config_loaded_bool{container="speaker"} == 0
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.configNotLoaded) | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} has no configuration`}}'
            description: '{{`It is not announcing any IPs. Check its log: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}`}}'
            runbook_url: '{{ $runbook }}#metallbconfignotloaded'
        {{- end }}
        {{- with $r.addressPoolExhausted }}
        {{- if .enabled }}
        - alert: MetalLBAddressPoolExhausted
          expr: |-
            max by (pool, family) (herald_pool_used_addresses{{ include "herald.excludePools" . }}) >= max by (pool, family) (herald_pool_addresses)
            or {{ printf $stillFiring "pool, family" "MetalLBAddressPoolExhausted" }}
          for: 1m
          {{- include "herald.alertLabels" (list $ .) | nindent 10 }}
          annotations:
            summary: '{{`Pool {{ $labels.pool }} has no free {{ $labels.family }} addresses`}}'
            description: 'New Services get an address from another pool, or stay pending. Add addresses to the pool.'
            runbook_url: '{{ $runbook }}#metallbaddresspoolexhausted'
        {{- end }}
        {{- end }}
        {{- with $r.addressPoolUsage }}
        {{- if .enabled }}
        {{- $exclude := include "herald.excludePools" . }}
        {{- range .thresholds }}
        - alert: MetalLBAddressPoolUsage{{ .percent }}Percent
          expr: |-
            100 * max by (pool, family) (herald_pool_used_addresses{{ $exclude }}) / max by (pool, family) (herald_pool_addresses) > {{ .percent }}
            or {{ printf $stillFiring "pool, family" (printf "MetalLBAddressPoolUsage%vPercent" .percent) }}
          for: 1m
          {{- include "herald.alertLabels" (list $ .) | nindent 10 }}
          annotations:
            summary: 'Pool {{`{{ $labels.pool }}`}} is more than {{ .percent }}% full for {{`{{ $labels.family }}`}}'
            description: 'Add addresses to the pool before it is full.'
            runbook_url: '{{ $runbook }}#metallbaddresspoolusage'
        {{- end }}
        {{- end }}
        {{- end }}
        {{- if $r.bgpSessionDown.enabled }}
        - alert: MetalLBBGPSessionDown
          # A session that is waiting for its password Secret has never connected, and HeraldObjectInvalid covers it.
          expr: |-
            metallb_bgp_session_up == 0
            unless herald_bgp_peer_unused_bool == 1
            unless (metallb_bgp_opens_sent == 0 and on () ALERTS{alertname="HeraldObjectInvalid",reason="UnusableSecret"})
          for: 1m
          {{- include "herald.alertLabels" (list $ $r.bgpSessionDown) | nindent 10 }}
          annotations:
            summary: '{{`The BGP session between {{ $labels.pod }} and {{ $labels.peer }} is down`}}'
            description: 'For details, run: heraldctl bgp sessions'
            runbook_url: '{{ $runbook }}#metallbbgpsessiondown'
        {{- end }}
        {{- if ($r.bfdSessionDown).enabled }}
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
          {{- include "herald.alertLabels" (list $ $r.bfdSessionDown) | nindent 10 }}
          annotations:
            summary: '{{`BFD between {{ $labels.pod }} and {{ $labels.peer }} is down`}}'
            description: 'If the node fails, the router keeps its routes until the BGP hold time ends. For the cause, run: heraldctl bgp sessions -o wide'
            runbook_url: '{{ $runbook }}#heraldbfdsessiondown'
        {{- end }}
        {{- with $r.extraAlerts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
