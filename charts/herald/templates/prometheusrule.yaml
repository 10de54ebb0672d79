{{- /* Alerts that mean the same as MetalLB's have its names. docs/how-to/monitoring.md says what to do about each. */}}
{{- $r := .Values.prometheus.prometheusRule | default dict }}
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
        {{- if $r.serviceUnreachable.enabled }}
        - alert: HeraldServiceUnreachable
          # A Service without Pods is not a fault of Herald. A route waits a moment for kube-proxy.
          expr: max by (service, reason) (herald_service_unreachable{reason!~"NoEndpoints|ProxyNotReady"}) == 1
          for: 1m
          {{- include "herald.alertLabels" $r.serviceUnreachable | nindent 10 }}
          annotations:
            summary: '{{`Clients do not reach the Service {{ $labels.service }}: {{ $labels.reason }}`}}'
            description: '{{`To see why, and what to do: heraldctl explain service {{ $labels.service }}`}}'
        {{- end }}
        {{- if ($r.nodeUnhealthy).enabled }}
        - alert: HeraldNodeUnhealthy
          expr: max by (node, reason) (herald_node_unhealthy) == 1
          for: 1m
          {{- include "herald.alertLabels" $r.nodeUnhealthy | nindent 10 }}
          annotations:
            summary: '{{`The node {{ $labels.node }} fails a health check: {{ $labels.reason }}`}}'
            description: 'It gets no new VIPs. To see why, and what to do: heraldctl status'
        {{- end }}
        {{- if ($r.controlPlane).enabled }}
        - alert: HeraldControlPlaneProblem
          expr: herald_vip_problem_bool == 1
          for: 1m
          {{- include "herald.alertLabels" $r.controlPlane | nindent 10 }}
          annotations:
            summary: '{{`The node of {{ $labels.pod }} has a problem with the VIP {{ $labels.ip }} of the control plane`}}'
            description: 'To see which: heraldctl status'
        - alert: HeraldControlPlaneNoBackup
          # A single-node control plane does not fire this alert.
          expr: herald_vip_serving_bool == 1 and herald_vip_backups == 0 and on (ip) max by (ip) (max_over_time(herald_vip_backups[1d])) > 0
          for: 5m
          {{- include "herald.alertLabels" $r.controlPlane | nindent 10 }}
          annotations:
            summary: '{{`There is no backup node for the VIP {{ $labels.ip }} of the control plane`}}'
            description: 'To see why, run this on a node of the control plane: heraldctl vip status'
        {{- end }}
        {{- if $r.multipleOwners.enabled }}
        - alert: HeraldMultipleOwners
          expr: count by (ip) (count by (ip, node) (metallb_speaker_announced{protocol="layer2"})) > 1
          for: 1m
          {{- include "herald.alertLabels" $r.multipleOwners | nindent 10 }}
          annotations:
            summary: '{{`{{ $value }} nodes answer for the VIP {{ $labels.ip }}`}}'
            description: 'Some connections fail. The speakers of these nodes cannot reach each other. See whether a firewall blocks port {{ .Values.speaker.memberlist.mlBindPort }} (TCP and UDP) between the nodes.'
        {{- end }}
        {{- if $r.speakerIsolated.enabled }}
        - alert: HeraldSpeakerIsolated
          expr: herald_speaker_isolated_bool == 1
          for: 1m
          {{- include "herald.alertLabels" $r.speakerIsolated | nindent 10 }}
          annotations:
            summary: '{{`The speaker {{ $labels.pod }} reaches no other speaker`}}'
            description: 'No other node can take over its VIPs, or several nodes answer for them. See whether the other speakers run, and whether a firewall blocks port {{ .Values.speaker.memberlist.mlBindPort }} (TCP and UDP).'
        {{- end }}
        {{- if $r.frequentFailovers.enabled }}
        - alert: HeraldFrequentFailovers
          # The hour before is not compared with itself.
          expr: |-
            sum(increase(herald_l2_takeovers_total[1h])) > {{ $r.frequentFailovers.perHour }}
            and sum(increase(herald_l2_takeovers_total[1h])) > 3 * (sum(increase(herald_l2_takeovers_total[1d] offset 1h)) / 24 or vector(0))
          {{- include "herald.alertLabels" $r.frequentFailovers | nindent 10 }}
          annotations:
            summary: '{{`VIPs failed over {{ printf "%.0f" $value }} times in the last hour`}}'
            description: 'Each time, established connections to these VIPs may break. See whether nodes restart, pause or lose their network. For short pauses, raise speaker.failoverAfter.'
        {{- end }}
        {{- if $r.objectInvalid.enabled }}
        - alert: HeraldObjectInvalid
          expr: max by (kind, name, reason) (herald_object_invalid) == 1
          for: 1m
          {{- include "herald.alertLabels" $r.objectInvalid | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.kind }} {{ $labels.name }} is invalid: {{ $labels.reason }}`}}'
            description: '{{`Its condition Valid says what is wrong: kubectl get {{ $labels.kind }}.metallb.io {{ $labels.name }}`}} -n {{ .Release.Namespace }} -o yaml'
        {{- end }}
        {{- if $r.staleConfig.enabled }}
        - alert: MetalLBStaleConfig
          expr: metallb_k8s_client_config_stale_bool == 1
          for: 1m
          {{- include "herald.alertLabels" $r.staleConfig | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} uses an old configuration`}}'
            description: '{{`It cannot read or apply the new one. Its log says why: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}`}}'
        {{- end }}
        {{- if $r.configNotLoaded.enabled }}
        - alert: MetalLBConfigNotLoaded
          # Standby controllers load no configuration, so this alert covers only speakers.
          expr: metallb_k8s_client_config_loaded_bool{container="speaker"} == 0
          for: 1m
          {{- include "herald.alertLabels" $r.configNotLoaded | nindent 10 }}
          annotations:
            summary: '{{`{{ $labels.pod }} has no configuration`}}'
            description: '{{`It announces nothing. Its log says why: kubectl logs -n {{ $labels.namespace }} {{ $labels.pod }}`}}'
        {{- end }}
        {{- with $r.addressPoolExhausted }}
        {{- if .enabled }}
        - alert: MetalLBAddressPoolExhausted
          expr: max by (pool) (metallb_allocator_addresses_in_use_total{{ include "herald.excludePools" . }}) >= max by (pool) (metallb_allocator_addresses_total) > 0
          for: 1m
          {{- include "herald.alertLabels" . | nindent 10 }}
          annotations:
            summary: '{{`The pool {{ $labels.pool }} has no free address`}}'
            description: 'New Services get an address from another pool, or none. Add addresses to the pool.'
        {{- end }}
        {{- end }}
        {{- with $r.addressPoolUsage }}
        {{- if .enabled }}
        {{- $exclude := include "herald.excludePools" . }}
        {{- range .thresholds }}
        - alert: MetalLBAddressPoolUsage{{ .percent }}Percent
          expr: 100 * max by (pool) (metallb_allocator_addresses_in_use_total{{ $exclude }}) / max by (pool) (metallb_allocator_addresses_total) > {{ .percent }}
          for: 1m
          {{- include "herald.alertLabels" . | nindent 10 }}
          annotations:
            summary: '{{`{{ printf "%.0f" $value }}`}} % of the addresses of the pool {{`{{ $labels.pool }}`}} are in use'
            description: 'Add addresses to the pool before it is full.'
        {{- end }}
        {{- end }}
        {{- end }}
        {{- if $r.bgpSessionDown.enabled }}
        - alert: MetalLBBGPSessionDown
          expr: metallb_bgp_session_up == 0
          for: 1m
          {{- include "herald.alertLabels" $r.bgpSessionDown | nindent 10 }}
          annotations:
            summary: '{{`The BGP session of {{ $labels.pod }} with {{ $labels.peer }} is down`}}'
            description: 'To see why: heraldctl bgp sessions'
        {{- end }}
        {{- with $r.extraAlerts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
