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
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{ include "herald.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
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

{{/* addresses is the value of this name, which may be a string or a list, as one text with commas. */}}
{{- define "herald.addresses" -}}
{{- join "," .Values.addresses | nospace }}
{{- end }}

{{/* image takes a dict of image and root. */}}
{{- define "herald.image" -}}
image: {{ printf "%s:%s" .image.repository (.image.tag | default .root.Chart.AppVersion) | quote }}
{{- with .image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{/* podAnnotations takes a dict of component (values) and root. */}}
{{- define "herald.podAnnotations" -}}
{{- $all := dict }}
{{- if .root.Values.prometheus.scrapeAnnotations }}
{{- $all = dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .root.Values.prometheus.metricsPort) }}
{{- end }}
{{- with mergeOverwrite $all (deepCopy .component.podAnnotations) }}
{{- toYaml . }}
{{- end }}
{{- end }}

{{/* probes takes the values of a component. */}}
{{- define "herald.probes" -}}
{{- if (.startupProbe).enabled }}
startupProbe:
  httpGet:
    path: /healthz
    port: health
  {{- omit .startupProbe "enabled" | toYaml | nindent 2 }}
{{- end }}
{{- if .livenessProbe.enabled }}
livenessProbe:
  httpGet:
    path: /healthz
    port: health
  {{- omit .livenessProbe "enabled" | toYaml | nindent 2 }}
{{- end }}
{{- if .readinessProbe.enabled }}
readinessProbe:
  httpGet:
    path: /readyz
    port: health
  {{- omit .readinessProbe "enabled" | toYaml | nindent 2 }}
{{- end }}
{{- end }}

{{/* metricsArgs takes a dict of root and secret, the name of the Secret with the certificate. */}}
{{- define "herald.metricsArgs" -}}
- --port={{ .root.Values.prometheus.metricsPort }}
{{- if .root.Values.prometheus.secure }}
- --metrics-secure
{{- if .secret }}
- --metrics-cert-path=/etc/herald-metrics
{{- end }}
{{- end }}
{{- end }}

{{/* metricsEndpoint is how Prometheus reads the metrics of a Pod. It takes a dict of root, monitor (values), and tls. */}}
{{- define "herald.metricsEndpoint" -}}
port: monitoring
path: /metrics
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
{{- with .monitor.relabelings }}
relabelings:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* alertLabels takes the values of an alert. */}}
{{- define "herald.alertLabels" -}}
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
{{- if and .Values.controller.deadNodes (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

{{/* uninstallHook is the metadata of what Helm creates after it has deleted the release, and then deletes. Weights of 0: Helm orders by kind. */}}
{{- define "herald.uninstallHook" -}}
labels:
  {{- include "herald.labels" . | nindent 2 }}
  app.kubernetes.io/component: uninstall
annotations:
  helm.sh/hook: post-delete
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
  helm.sh/hook-output-log-policy: hook-failed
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
