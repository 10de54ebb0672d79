{{/* ignoredValues lists MetalLB values that are safe to ignore, by reason. metallb.yaml rejects the unsafe ones. */}}
{{- define "herald.ignoredValues" -}}
the speaker has built-in BGP and BFD, and does not run FRR:
  [speaker.frr, speaker.frrMetrics, speaker.reloader, speaker.initContainers, speaker.bgpDebounceTimeout]
Herald does not install FRR-K8s or read FRRConfigurations:
  [frrk8s, frr-k8s]
Herald has no webhook:
  [controller.webhookMode, controller.tlsMinVersion, controller.tlsCipherSuites, crds.validationFailurePolicy]
prometheus.secure protects the metrics without a proxy:
  [prometheus.rbacProxy]
Kubernetes no longer has PodSecurityPolicies:
  [psp]
the containers run the entrypoints of their images:
  [controller.command, speaker.command]
speaker.failoverAfter replaces it:
  [speaker.wanConfig]
MetalLB's chart ignores this too:
  [configInLine, fullNameOverride, prometheus.podMonitor.additionalMonitors, prometheus.prometheusRule.additionalMonitors]
{{- end }}

{{/* valueWarnings returns one warning per line. */}}
{{- define "herald.valueWarnings" -}}
{{- $warnings := list }}
{{- range $reason, $paths := include "herald.ignoredValues" . | fromYaml }}
{{- $found := list }}
{{- range $path := $paths }}
{{- $value := $.Values }}
{{- range splitList "." $path }}
{{- $value = get ($value | default dict) . }}
{{- end }}
{{- if $value }}
{{- $found = append $found $path }}
{{- end }}
{{- end }}
{{- if $found }}
{{- $warnings = append $warnings (printf "Ignoring %s: %s." (join ", " $found) $reason) }}
{{- end }}
{{- end }}

{{- range $name := list "controller" "speaker" }}
{{- $values := get $.Values $name }}
{{- $component := dict "root" $ "name" $name }}
{{- if include "herald.isMetalLBImage" $component }}
{{- $warnings = append $warnings (printf "Ignoring %s.image: it refers to MetalLB. Using %s." $name (include "herald.imageReference" $component)) }}
{{- end }}
{{- $port := include "herald.healthPort" $values }}
{{- if ne $port (($values.readinessProbe).port | default $port | toString) }}
{{- $warnings = append $warnings (printf "Ignoring %s.readinessProbe.port: all probes use port %s." $name $port) }}
{{- end }}
{{- if and (include "herald.metricsSecret" $component) (not $.Values.prometheus.secure) }}
{{- $warnings = append $warnings (printf "Ignoring %sMetricsTLSSecret: metrics use plain HTTP because prometheus.secure is false." $name) }}
{{- end }}
{{- if and $values.resources (ne (toYaml $values.resources) (include "herald.resources" $values.resources)) }}
{{- $warnings = append $warnings (printf "%s.resources: a request exceeded its limit and was lowered to match. Set both." $name) }}
{{- end }}
{{- end }}
{{- if not .Values.prometheus.secure }}
{{- $warnings = append $warnings (printf "prometheus.secure is false: anyone who can reach port %v of a node or a controller can read the metrics. Set it to true to require a token." .Values.prometheus.metricsPort) }}
{{- else if .Values.prometheus.scrapeAnnotations }}
{{- $warnings = append $warnings "prometheus.scrapeAnnotations: a stock annotation job cannot read the metrics, which require HTTPS and a token. Do not give that job a token, because it would send it to every annotated Pod. Use a job of its own (docs/monitoring.md#scrape-without-a-monitor)." }}
{{- end }}
{{- if ((.Values.speaker.resources).limits).cpu }}
{{- $warnings = append $warnings "speaker.resources.limits.cpu: throttling can delay heartbeats and BFD packets. Consider removing the limit." }}
{{- end }}
{{- $subsecond := regexMatch `^(\d{3}ms|0\.\d+s)$` (.Values.speaker.failoverAfter | default "") }}
{{- $handoffOff := regexMatch `^0+[a-z]*$` (.Values.speaker.connectionHandoffTimeout | toString) }}
{{- if and $subsecond (or (not .Values.speaker.netAdmin) $handoffOff) }}
{{- $warnings = append $warnings "speaker.failoverAfter: without connection handoff, a pause of under a second resets a node's connections. Enable handoff with speaker.netAdmin, or use at least 1s." }}
{{- end }}
{{- join "\n" $warnings }}
{{- end }}
