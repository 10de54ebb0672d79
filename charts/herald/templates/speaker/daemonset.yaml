{{- include "herald.applyDefaults" . }}
{{- if include "herald.speakers" . }}
{{- $s := .Values.speaker }}
{{- $metricsSecret := include "herald.metricsSecret" (dict "root" . "name" "speaker") }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "herald.fullname" . }}-speaker
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
spec:
  updateStrategy:
    {{- toYaml $s.updateStrategy | nindent 4 }}
  {{- with $s.minReadySeconds }}
  minReadySeconds: {{ int . }}
  {{- end }}
  revisionHistoryLimit: {{ dig "revisionHistoryLimit" 10 $s }}
  selector:
    matchLabels:
      {{- include "herald.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: speaker
  template:
    metadata:
      labels:
        {{- include "herald.podLabels" (dict "root" . "name" "speaker" "labels" $s.labels) | nindent 8 }}
      annotations:
        # The patterns are read at start: new ones restart the speakers, one after the other.
        checksum/excludel2: {{ include "herald.excludedInterfaces" . | sha256sum }}
        {{- with include "herald.podAnnotations" (dict "component" $s "root" .) }}
        {{- . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "herald.speakerServiceAccount" . }}
      # ARP and NDP need the node's own interfaces.
      hostNetwork: true
      # The node's resolver: announcing must not depend on the cluster's DNS.
      dnsPolicy: Default
      terminationGracePeriodSeconds: 30
      {{- with include "herald.imagePullSecrets" . }}
      imagePullSecrets:
        {{- . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- $s.securityContext | default dict | toYaml | nindent 8 }}
      {{- with $s.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $s.runtimeClassName }}
      runtimeClassName: {{ . }}
      {{- end }}
      {{- with $s.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- if or $s.tolerateMaster $s.tolerations }}
      tolerations:
        {{- if $s.tolerateMaster }}
        {{- include "herald.masterTolerations" . | nindent 8 }}
        {{- end }}
        {{- with $s.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- with $s.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: speaker
          {{- include "herald.image" (dict "root" . "name" "speaker") | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError
          args:
            - --log-level={{ $s.logLevel }}
            {{- include "herald.metricsArgs" (dict "root" . "secret" $metricsSecret) | nindent 12 }}
            - --health-probe-port={{ include "herald.healthPort" $s }}
            - --ml-bindport={{ $s.memberlist.mlBindPort }}
            {{- with .Values.loadBalancerClass }}
            - --lb-class={{ . }}
            {{- end }}
            {{- if $s.ignoreExcludeLB }}
            - --ignore-exclude-lb
            {{- end }}
            {{- if $s.drainOnCordon }}
            - --drain-on-cordon
            {{- end }}
            {{- with $s.failoverAfter }}
            {{- if not (regexMatch `^((2[5-9]\d|[3-9]\d\d|[1-9]\d{3})ms|(0\.(2[5-9]|[3-9])\d*|[1-9](\.\d+)?|10)s)$` .) }}
            {{- fail (printf "speaker.failoverAfter: %s is out of range; use a duration from 250ms to 10s, such as 500ms or 1.5s" .) }}
            {{- end }}
            - --failover-after={{ . }}
            {{- end }}
            {{- with $s.l2Probe }}
            - --l2-probe={{ . }}
            {{- end }}
            {{- with $s.l2ProbeMaxBackoff }}
            - --l2-probe-max-backoff={{ . }}
            {{- end }}
            {{- if not $s.healthChecks }}
            - --health-checks=false
            {{- end }}
            {{- with $s.l2Refresh }}
            - --l2-refresh={{ . }}
            {{- else }}
            {{- with $s.gratuitousARPInterval }}
            - --l2-refresh={{ int . }}s
            {{- end }}
            {{- end }}
            {{- with $s.l2ProxyTimeout }}
            - --l2-proxy-timeout={{ . }}
            {{- end }}
            {{- if $s.netAdmin }}
            - --net-admin
            {{- with $s.connectionHandoffTimeout }}
            - --connection-handoff-timeout={{ . }}
            {{- end }}
            {{- with $s.connectionHandoffRate }}
            - --connection-handoff-rate={{ int . }}
            {{- end }}
            {{- if not $s.bgpLoopGuard }}
            - --bgp-loop-guard=false
            {{- end }}
            {{- range $s.clusterNetworks }}
            - --cluster-network={{ . }}
            {{- end }}
            {{- end }}
            {{- if not (kindIs "invalid" $s.l2RateLimit) }}
            - --l2-rate-limit={{ int $s.l2RateLimit }}
            {{- end }}
            {{- if $s.l2AnswerPing }}
            - --l2-answer-ping
            {{- end }}
            {{- with $s.announceDelay }}
            - --announce-delay={{ . }}
            {{- end }}
            {{- with $s.bgpShutdownDelay }}
            - --bgp-shutdown-delay={{ . }}
            {{- end }}
            {{- with $s.bgpReadyTimeout }}
            - --bgp-ready-timeout={{ . }}
            {{- end }}
            {{- with $s.bgpConflictHoldDown }}
            - --bgp-conflict-hold-down={{ . }}
            {{- end }}
            {{- if not (kindIs "invalid" $s.bgpStatusLimit) }}
            - --bgp-status-limit={{ int $s.bgpStatusLimit }}
            {{- end }}
            {{- if $s.noBFD }}
            - --no-bfd
            {{- end }}
            - --saved-plan=/var/lib/herald/plan
            {{- with $s.savedPlanMaxAge }}
            - --saved-plan-max-age={{ . }}
            {{- end }}
            - --state-dir=/var/lib/herald-state
            - --excludel2-config=/etc/herald/excludel2.yaml
            {{- with $s.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: METALLB_NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: METALLB_NODE_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: spec.nodeName
            - name: METALLB_ML_BIND_ADDR
              {{- with $s.memberlist.mlBindAddrOverride }}
              value: {{ . | quote }}
              {{- else }}
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: status.podIP
              {{- end }}
            - name: METALLB_ML_LABELS
              value: {{ include "herald.speakerSelector" . | quote }}
            - name: METALLB_ML_SECRET_KEY_PATH
              value: {{ $s.memberlist.mlSecretKeyPath | quote }}
            {{- if dig "limits" "memory" "" (default dict $s.resources) }}
            {{- include "herald.memoryLimit" . | nindent 12 }}
            {{- end }}
            {{- with $s.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: monitoring
              containerPort: {{ .Values.prometheus.metricsPort }}
              protocol: TCP
            - name: health
              containerPort: {{ include "herald.healthPort" $s }}
              protocol: TCP
            - name: memberlist-tcp
              containerPort: {{ $s.memberlist.mlBindPort }}
              protocol: TCP
            - name: memberlist-udp
              containerPort: {{ $s.memberlist.mlBindPort }}
              protocol: UDP
          {{- with include "herald.probes" $s | trim }}
          {{- . | nindent 10 }}
          {{- end }}
          {{- with $s.resources }}
          resources:
            {{- include "herald.resources" . | nindent 12 }}
          {{- end }}
          securityContext:
            # User 0, because a capability granted to another user of a container is not effective without file
            # capabilities. NET_RAW is for raw ARP and ICMPv6 sockets.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
            capabilities:
              drop: [ALL]
              add: [NET_RAW{{ if $s.netAdmin }}, NET_ADMIN{{ end }}]
          volumeMounts:
            - name: memberlist
              mountPath: {{ $s.memberlist.mlSecretKeyPath }}
              readOnly: true
            - name: excludel2
              mountPath: /etc/herald
              readOnly: true
            {{- if $metricsSecret }}
            - name: metrics-certificate
              mountPath: /etc/herald-metrics
              readOnly: true
            {{- end }}
            - name: saved
              mountPath: /var/lib/herald
            - name: herald-state
              mountPath: /var/lib/herald-state
            {{- with $s.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $s.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        # Made by the controller when missing; the kubelet starts the speaker once it exists.
        - name: memberlist
          secret:
            secretName: {{ include "herald.memberlistSecret" . }}
            defaultMode: 0400
        - name: excludel2
          configMap:
            name: {{ include "herald.fullname" . }}-excludel2
            defaultMode: 0444
        {{- with $metricsSecret }}
        - name: metrics-certificate
          secret:
            secretName: {{ . }}
            defaultMode: 0400
        {{- end }}
        # The last plan, for a container that restarts while the API server does not answer. It has no passwords in it.
        # In memory, it survives a full disk.
        - name: saved
          emptyDir:
            medium: Memory
        # A few small files that must outlive a reboot.
        - name: herald-state
          emptyDir: {}
        {{- with $s.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
