{{/* What the release runs with now, for omitted.yaml. Without a cluster, as with helm template, nothing runs. */}}

{{/*
runningWorkload returns a workload of this release as JSON. It takes a dict of root and kind. It searches by label,
because the name depends on the values. The chart label tells Herald from the other subcharts of a release.
*/}}
{{- define "herald.runningWorkload" -}}
{{- $workload := dict }}
{{- range (lookup "apps/v1" .kind .root.Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $ofRelease := eq (get $labels "app.kubernetes.io/instance") $.root.Release.Name }}
{{- $ofChart := regexMatch (printf `^%s-v?\d+\.` $.root.Chart.Name) (get $labels "helm.sh/chart") }}
{{- if and $ofRelease $ofChart (has (get $labels "app.kubernetes.io/component") (list "controller" "speaker")) }}
{{- $workload = . }}
{{- end }}
{{- end }}
{{- toJson $workload }}
{{- end }}

{{/* runningFlag returns the value of a workload's flag, "true" if it has none, or nothing. It takes a dict of workload, name and extraArgs, which it skips. */}}
{{- define "herald.runningFlag" -}}
{{- $value := "" }}
{{- range (first .workload.spec.template.spec.containers).args }}
{{- if has . $.extraArgs }}
{{- else if eq . $.name }}
{{- $value = "true" }}
{{- else if hasPrefix (print $.name "=") . }}
{{- $value = trimPrefix (print $.name "=") . }}
{{- end }}
{{- end }}
{{- $value }}
{{- end }}

{{/*
runningValues returns the values that VIPs depend on, as JSON. Each has its path, its running value, and the explicit
value that has the effect of omitting it. values.yaml must leave them null, or an omission could not be detected.
*/}}
{{- define "herald.runningValues" -}}
{{- $values := list }}

{{- with $controller := include "herald.runningWorkload" (dict "root" . "kind" "Deployment") | fromJson }}
{{- $class := include "herald.runningFlag" (dict "workload" . "name" "--lb-class" "extraArgs" $.Values.controller.extraArgs) }}
{{- $values = append $values (dict "path" "loadBalancerClass" "running" $class "default" "") }}

{{- /* With other names, Helm replaces all speakers at once. */}}
{{- $name := get .metadata.labels "app.kubernetes.io/name" }}
{{- $values = append $values (dict "path" "nameOverride" "running" (eq $name $.Chart.Name | ternary "" $name) "default" "") }}
{{- $fullname := trimSuffix "-controller" .metadata.name }}
{{- $derived := include "herald.fullname" (dict "Values" (dict "nameOverride" $name) "Chart" $.Chart "Release" $.Release) }}
{{- $values = append $values (dict "path" "fullnameOverride" "running" (eq $fullname $derived | ternary "" $fullname) "default" "") }}
{{- end }}

{{- $speaker := include "herald.runningWorkload" (dict "root" . "kind" "DaemonSet") | fromJson }}
{{- if and $speaker (include "herald.speakers" .) }}
{{- $pod := $speaker.spec.template.spec }}
{{- $flag := dict "workload" $speaker "extraArgs" .Values.speaker.extraArgs }}
{{- $ignoresLabel := include "herald.runningFlag" (set $flag "name" "--ignore-exclude-lb") | eq "true" }}
{{- $values = append $values (dict "path" "speaker.ignoreExcludeLB" "running" $ignoresLabel "default" false) }}

{{- /* Without policy routing, replies leave through the wrong network. */}}
{{- $netAdmin := include "herald.runningFlag" (set $flag "name" "--net-admin") | eq "true" }}
{{- $values = append $values (dict "path" "speaker.netAdmin" "running" $netAdmin "default" false) }}

{{- /* A switch that polices ARP disables the port of a node that exceeds its limit. */}}
{{- $rateLimit := include "herald.runningFlag" (set $flag "name" "--l2-rate-limit") | atoi }}
{{- $values = append $values (dict "path" "speaker.l2RateLimit" "running" $rateLimit "default" 0) }}

{{- $tolerations := $pod.tolerations | default list }}
{{- range include "herald.masterTolerations" . | fromYamlArray }}
{{- $tolerations = without $tolerations . }}
{{- end }}
{{- $values = append $values (dict "path" "speaker.tolerations" "running" ($tolerations | default list) "default" list) }}
{{- end }}

{{- toJson $values }}
{{- end }}

{{/* runningPatterns returns the speakers' configuration of excluded interfaces, as YAML. */}}
{{- define "herald.runningPatterns" -}}
{{- with include "herald.runningWorkload" (dict "root" . "kind" "DaemonSet") | fromJson }}
{{- $name := print (trimSuffix "-speaker" .metadata.name) "-excludel2" }}
{{- lookup "v1" "ConfigMap" $.Release.Namespace $name | dig "data" "excludel2.yaml" "" }}
{{- end }}
{{- end }}
