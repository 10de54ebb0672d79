{{- include "herald.applyDefaults" . }}
{{- $c := .Values.controller }}
{{- $metricsSecret := include "herald.metricsSecret" (dict "root" . "name" "controller") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "herald.fullname" . }}-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
  {{- /* Helm shows no notes for subcharts or with helm template. */}}
  {{- with include "herald.valueWarnings" . }}
  annotations:
    heraldlb.io/chart-warnings: |
      {{- . | nindent 6 }}
  {{- end }}
spec:
  replicas: {{ $c.replicas }}
  strategy:
    {{- toYaml $c.strategy | nindent 4 }}
  {{- with $c.minReadySeconds }}
  minReadySeconds: {{ int . }}
  {{- end }}
  revisionHistoryLimit: {{ dig "revisionHistoryLimit" 10 $c }}
  selector:
    matchLabels:
      {{- include "herald.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        {{- include "herald.podLabels" (dict "root" . "name" "controller" "labels" $c.labels) | nindent 8 }}
      {{- with include "herald.podAnnotations" (dict "component" $c "root" .) }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "herald.controllerServiceAccount" . }}
      terminationGracePeriodSeconds: 30
      {{- with include "herald.imagePullSecrets" . }}
      imagePullSecrets:
        {{- . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "herald.controllerSecurityContext" . | nindent 8 }}
      {{- with $c.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $c.runtimeClassName }}
      runtimeClassName: {{ . }}
      {{- end }}
      {{- with $c.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with $c.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if $c.affinity }}
        {{- toYaml $c.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "herald.selectorLabels" . | nindent 20 }}
                    app.kubernetes.io/component: controller
        {{- end }}
      {{- with $c.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- $replicas := dict "labelSelector" (dict "matchLabels" (include "herald.selectorLabels" $ | fromYaml | merge (dict "app.kubernetes.io/component" "controller"))) }}
        {{- range . }}
        - {{- ternary . (merge (deepCopy .) $replicas) (hasKey . "labelSelector") | toYaml | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: controller
          {{- include "herald.image" (dict "root" . "name" "controller") | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --log-level={{ $c.logLevel }}
            {{- include "herald.metricsArgs" (dict "root" . "secret" $metricsSecret) | nindent 12 }}
            - --health-probe-port={{ include "herald.healthPort" $c }}
            {{- if not (include "herald.speakers" .) }}
            - --no-speakers
            {{- else if .Values.rbac.create }}
            - --speaker-secrets-role={{ include "herald.fullname" . }}-speaker-passwords
            {{- end }}
            {{- with $c.rememberAddresses }}
            - --remember-addresses={{ . }}
            {{- end }}
            {{- if include "herald.deadNodes" . }}
            - --dead-nodes
            {{- end }}
            {{- with include "herald.objectsFlag" . }}
            - |-
              {{- nindent 14 . }}
            {{- end }}
            {{- with include "herald.valuesHash" . }}
            - --chart-values-hash={{ . }}
            {{- end }}
            {{- with .Values.loadBalancerClass }}
            - --lb-class={{ . }}
            {{- end }}
            {{- if .Values.speaker.ignoreExcludeLB }}
            - --ignore-exclude-lb
            {{- end }}
            {{- with $c.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: METALLB_NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            {{- if include "herald.speakers" . }}
            - name: METALLB_ML_SECRET_NAME
              value: {{ include "herald.memberlistSecret" . }}
            {{- end }}
            {{- if dig "limits" "memory" "" (default dict $c.resources) }}
            {{- include "herald.memoryLimit" . | nindent 12 }}
            {{- end }}
            {{- with $c.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: monitoring
              containerPort: {{ .Values.prometheus.metricsPort }}
              protocol: TCP
            - name: health
              containerPort: {{ include "herald.healthPort" $c }}
              protocol: TCP
          {{- with include "herald.probes" $c | trim }}
          {{- . | nindent 10 }}
          {{- end }}
          {{- with $c.resources }}
          resources:
            {{- include "herald.resources" . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          {{- if or $metricsSecret $c.extraVolumeMounts }}
          volumeMounts:
            {{- if $metricsSecret }}
            - name: metrics-certificate
              mountPath: /etc/herald-metrics
              readOnly: true
            {{- end }}
            {{- with $c.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
        {{- with $c.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if or $metricsSecret $c.extraVolumes }}
      volumes:
        {{- with $metricsSecret }}
        - name: metrics-certificate
          secret:
            secretName: {{ . }}
            defaultMode: 0644
        {{- end }}
        {{- with $c.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
