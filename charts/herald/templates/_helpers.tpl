{{/* Names, labels and the parts both components share. */}}

{{- define "herald.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 48 | trimSuffix "-" }}
{{- end }}

{{/* At most 48 characters, so that the longest suffix still fits a label value. */}}
{{- define "herald.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 48 | trimSuffix "-" }}
{{- else }}
{{- $name := default .Chart.Name .Values.nameOverride }}
{{- if contains $name .Release.Name }}
{{- .Release.Name | trunc 48 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 48 | trimSuffix "-" }}
{{- end }}
{{- end }}
{{- end }}

{{- define "herald.selectorLabels" -}}
app.kubernetes.io/name: {{ include "herald.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "herald.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | include "herald.labelValue" }}
{{ include "herald.selectorLabels" . }}
app.kubernetes.io/version: {{ include "herald.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with include "herald.userLabels" .Values.commonLabels }}
{{ . }}
{{- end }}
{{- end }}

{{/* labelsWith takes a list of the root and additional labels. It merges them, because a duplicate key is invalid YAML. */}}
{{- define "herald.labelsWith" -}}
{{- merge dict (last . | default dict) (include "herald.labels" (first .) | fromYaml) | toYaml }}
{{- end }}

{{/* labelValue turns a version into a quoted label value. Flux appends "+" and a revision to charts from Git. */}}
{{- define "herald.labelValue" -}}
{{- replace "+" "_" . | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{/* userLabels takes labels, and omits those that the chart sets itself. */}}
{{- define "herald.userLabels" -}}
{{- with omit (default dict .) "helm.sh/chart" "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "app.kubernetes.io/version" "app.kubernetes.io/managed-by" }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{/* podLabels takes a dict of root, name (of the component) and optional labels. */}}
{{- define "herald.podLabels" -}}
{{- $selector := include "herald.selectorLabels" .root | fromYaml }}
{{- $common := include "herald.userLabels" .root.Values.commonLabels | fromYaml }}
{{- merge (dict "app.kubernetes.io/component" .name) $selector (default dict .labels) $common | toYaml }}
{{- end }}

{{/* matchDefaults spells out what the API server adds to an admission policy, so that GitOps tools see no drift. */}}
{{- define "herald.matchDefaults" -}}
matchPolicy: Equivalent
namespaceSelector: {}
objectSelector: {}
{{- end }}

{{/* How speakers find each other: the selector of the speaker Pods in flag syntax. */}}
{{- define "herald.speakerSelector" -}}
app.kubernetes.io/name={{ include "herald.name" . }},app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component=speaker
{{- end }}

{{- define "herald.controllerServiceAccount" -}}
{{- $sa := .Values.controller.serviceAccount }}
{{- $sa.name | default (ternary (printf "%s-controller" (include "herald.fullname" .)) "default" $sa.create) }}
{{- end }}

{{- define "herald.speakerServiceAccount" -}}
{{- $sa := .Values.speaker.serviceAccount }}
{{- $sa.name | default (ternary (printf "%s-speaker" (include "herald.fullname" .)) "default" $sa.create) }}
{{- end }}

{{- define "herald.memberlistSecret" -}}
{{- .Values.speaker.secretName | default (printf "%s-memberlist" (include "herald.fullname" .)) }}
{{- end }}

{{/*
isMetalLBImage is non-empty if the image values were written for MetalLB: they name its repository, or pin one of its
versions. Like the next three helpers, it takes a dict of root and name (of the component).
*/}}
{{- define "herald.isMetalLBImage" -}}
{{- $image := (get .root.Values .name).image }}
{{- $fallback := dig .name "repository" "" (default dict .root.Values.fallbackImages) }}
{{- $metallbTag := and (regexMatch `^v0\.1[1-6]\.` (toString $image.tag)) (semverCompare "<0.11.0-0" .root.Chart.Version) }}
{{- if or (eq $image.repository (print "quay.io/metallb/" .name)) (and $metallbTag (eq $image.repository $fallback)) }}true{{ end }}
{{- end }}

{{- define "herald.imageReference" -}}
{{- $image := (get .root.Values .name).image }}
{{- if include "herald.isMetalLBImage" . }}
{{- $image = get .root.Values.fallbackImages .name }}
{{- end }}
{{- $repository := $image.repository }}
{{- with (.root.Values.global).imageRegistry }}
{{- $path := regexReplaceAll `^([^/]*[.:][^/]*|localhost)/` $repository "" }}
{{- $repository = print (trimSuffix "/" .) "/" $path }}
{{- end }}
{{- $repository }}:{{ $image.tag | default .root.Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- define "herald.image" -}}
image: {{ include "herald.imageReference" . | quote }}
{{- with (get .root.Values .name).image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{/* imagePullSecrets merges the chart's list with the global one, in which parent charts often use plain names. */}}
{{- define "herald.imagePullSecrets" -}}
{{- $secrets := list }}
{{- range concat (default list .Values.imagePullSecrets) (default list (.Values.global).imagePullSecrets) }}
{{- if kindIs "string" . }}
{{- $secrets = append $secrets (dict "name" .) }}
{{- else }}
{{- $secrets = append $secrets (pick . "name") }}
{{- end }}
{{- end }}
{{- with uniq $secrets }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{/* metricsSecret names the Secret with the metrics certificate. Before 0.16, MetalLB had this value under prometheus. */}}
{{- define "herald.metricsSecret" -}}
{{- $key := print .name "MetricsTLSSecret" }}
{{- get (default dict .root.Values.tls) $key | default (get .root.Values.prometheus $key) | default "" }}
{{- end }}

{{/* healthPort takes the values of a component. livenessProbe.port is MetalLB's name for it. */}}
{{- define "herald.healthPort" -}}
{{- (.livenessProbe).port | default .healthProbePort }}
{{- end }}

{{/* quantity converts a quantity to a number. It is empty for an unusual suffix. */}}
{{- define "herald.quantity" -}}
{{- $number := regexFind `^[0-9.]+` (toString .) }}
{{- $factors := dict "m" 0.001 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 }}
{{- with get $factors (trimPrefix $number (toString .)) }}{{ mulf $number . }}{{ end }}
{{- end }}

{{/*
resources caps each request at its limit. Helm merges the default requests into values that only set low limits, and the
API server would reject the result.
*/}}
{{- define "herald.resources" -}}
{{- $resources := deepCopy . }}
{{- range $name, $request := .requests }}
{{- $limit := get (default dict $.limits) $name }}
{{- $maximum := include "herald.quantity" $limit | float64 }}
{{- if and $maximum (gt (include "herald.quantity" $request | float64) $maximum) }}
{{- $_ := set $resources.requests $name $limit }}
{{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* podAnnotations takes a dict of component (values) and root. */}}
{{- define "herald.podAnnotations" -}}
{{- $all := dict }}
{{- if .root.Values.prometheus.scrapeAnnotations }}
{{- $all = dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .root.Values.prometheus.metricsPort) }}
{{- if .root.Values.prometheus.secure }}
{{- $_ := set $all "prometheus.io/scheme" "https" }}
{{- end }}
{{- end }}
{{- with mergeOverwrite $all (deepCopy .component.podAnnotations) }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{/* probes takes the values of a component. */}}
{{- define "herald.probes" -}}
{{- range $name, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
{{- $probe := get $ $name | default dict }}
{{- if $probe.enabled }}
{{ $name }}:
  httpGet:
    path: {{ $path }}
    port: health
    scheme: HTTP
  {{- /* The API server drops zeros, which would show up as drift. */}}
  {{- range $field, $value := omit $probe "enabled" "port" }}
  {{- if $value }}
  {{ $field }}: {{ int $value }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* metricsArgs takes a dict of root and secret, the name of the Secret with the certificate. */}}
{{- define "herald.metricsArgs" -}}
- --port={{ .root.Values.prometheus.metricsPort }}
{{- if not .root.Values.prometheus.secure }}
- --metrics-secure=false
{{- else if .secret }}
- --metrics-cert-path=/etc/herald-metrics
{{- end }}
{{- end }}

{{/* metricsEndpoint is how Prometheus reads the metrics of a Pod. It takes a dict of root, monitor (values), and tls. */}}
{{- define "herald.metricsEndpoint" -}}
port: monitoring
path: /metrics
{{- /* Otherwise the target's labels replace the service and node labels of Herald's metrics. */}}
honorLabels: true
{{- if .root.Values.prometheus.secure }}
scheme: https
tlsConfig:
  {{- /* The certificate is for no name: Prometheus calls the addresses of Pods. */}}
  {{- toYaml (.tls | default (dict "insecureSkipVerify" true)) | nindent 2 }}
authorization:
  credentials:
    name: {{ include "herald.fullname" .root }}-metrics-reader
    key: token
{{- end }}
{{- with .monitor.interval }}
interval: {{ . }}
{{- end }}
{{- with .monitor.metricRelabelings }}
metricRelabelings:
  {{- toYaml . | nindent 2 }}
{{- end }}
relabelings:
  - action: replace
    sourceLabels: [__meta_kubernetes_pod_node_name]
    targetLabel: node
{{- with .monitor.relabelings }}
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
alertLabels takes a list of the root and the values of an alert. It adds Herald's namespace, which aggregation drops,
because an AlertmanagerConfig only matches alerts that are labeled with its own namespace.
*/}}
{{- define "herald.alertLabels" -}}
labels:
  {{- merge dict ((last .).labels | default dict) (dict "namespace" (first .).Release.Namespace) | toYaml | nindent 2 }}
{{- end }}

{{/* serviceAlertLabels takes the values of an alert about a Service. Its query provides the namespace label. */}}
{{- define "herald.serviceAlertLabels" -}}
{{- with .labels -}}
labels:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* excludePools is the part of a query that leaves out pools. It takes the values of an alert. */}}
{{- define "herald.excludePools" -}}
{{- with .excludePools }}{pool!~{{ . | quote }}}{{ end }}
{{- end }}

{{/*
memoryLimit sets Go's own memory limit, so that the garbage collector works harder before the kernel ends the process. It is the
limit of the container, with MB in place of MiB: the 5 % between them are for what Go does not count.
*/}}
{{- define "herald.memoryLimit" -}}
- name: MEMORY_LIMIT_MIB
  valueFrom:
    resourceFieldRef:
      resource: limits.memory
      divisor: 1Mi
- name: GOMEMLIMIT
  value: $(MEMORY_LIMIT_MIB)000000
{{- end }}

{{/* policies is empty if no ValidatingAdmissionPolicies limit the tokens. They cannot tell two components with one account apart. */}}
{{- define "herald.policies" -}}
{{- $apart := ne (include "herald.controllerServiceAccount" .) (include "herald.speakerServiceAccount" .) }}
{{- if and .Values.rbac.create $apart (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

{{/*
isAccount is CEL: the request is of a ServiceAccount of this release. Arguments: the root, and the name. A name that the chart has made
counts in any namespace, because kustomize may have changed that. Other applications may have accounts with the names that users choose.
*/}}
{{- define "herald.isAccount" -}}
{{- if contains "herald" (last .) -}}
request.userInfo.username.startsWith('system:serviceaccount:') && request.userInfo.username.endsWith(':{{ last . }}')
{{- else -}}
request.userInfo.username == 'system:serviceaccount:{{ (first .).Release.Namespace }}:{{ last . }}'
{{- end }}
{{- end }}

{{/* deadNodes is empty if the Pods of dead nodes are left alone: without ValidatingAdmissionPolicies the right would be too large. */}}
{{- define "herald.deadNodes" -}}
{{- if and .Values.controller.deadNodes (include "herald.speakers" .) (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

{{/* speakers is empty if only the controller runs. */}}
{{- define "herald.speakers" -}}
{{- if .Values.speaker.enabled }}true{{ end }}
{{- end }}

{{/* masterTolerations are what speaker.tolerateMaster adds. */}}
{{- define "herald.masterTolerations" -}}
- key: node-role.kubernetes.io/control-plane
  operator: Exists
  effect: NoSchedule
- key: node-role.kubernetes.io/master
  operator: Exists
  effect: NoSchedule
{{- end }}

{{/* excludedInterfaces returns the patterns in effect. Null counts as enabled. */}}
{{- define "herald.excludedInterfaces" -}}
{{- with .Values.speaker.excludeInterfaces }}
{{- eq (toString .enabled) "false" | ternary list .patterns | toYaml }}
{{- end }}
{{- end }}

{{/* openShift is empty on other platforms. */}}
{{- define "herald.openShift" -}}
{{- $found := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if or .Values.openShift (and $found (kindIs "invalid" .Values.openShift)) }}true{{ end }}
{{- end }}

{{/* OpenShift gives each namespace its own users, and refuses the chart's. One that the user has chosen stays. */}}
{{- define "herald.controllerSecurityContext" -}}
{{- $context := deepCopy (default dict .Values.controller.securityContext) }}
{{- range $field := list "runAsUser" "runAsGroup" }}
{{- if and (include "herald.openShift" $) (eq (int (get $context $field)) 65532) }}
{{- $_ := unset $context $field }}
{{- end }}
{{- end }}
{{- toYaml $context }}
{{- end }}
