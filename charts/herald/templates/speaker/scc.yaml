{{- include "herald.applyDefaults" . }}
{{- if and .Values.rbac.create (include "herald.speakers" .) (include "herald.openShift" .) }}
{{- /* It allows what the DaemonSet asks for, and only to the account of the speakers. */}}
apiVersion: security.openshift.io/v1
kind: SecurityContextConstraints
metadata:
  name: {{ include "herald.fullname" . }}-speaker
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
users:
  - system:serviceaccount:{{ .Release.Namespace }}:{{ include "herald.speakerServiceAccount" . }}
priority: 0
allowHostNetwork: true
allowHostPorts: true
allowHostDirVolumePlugin: false
allowHostIPC: false
allowHostPID: false
allowPrivilegedContainer: false
allowPrivilegeEscalation: false
allowedCapabilities: [NET_RAW{{ if .Values.speaker.netAdmin }}, NET_ADMIN{{ end }}]
defaultAddCapabilities: []
requiredDropCapabilities: [ALL]
readOnlyRootFilesystem: true
seccompProfiles: [runtime/default]
# projected is the token of the account.
volumes: [configMap, emptyDir, projected, secret]
runAsUser: {type: RunAsAny}
seLinuxContext: {type: MustRunAs}
fsGroup: {type: RunAsAny}
supplementalGroups: {type: RunAsAny}
{{- end }}
