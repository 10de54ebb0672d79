{{- $deployment := eq .Values.deployment.kind "Deployment" }}
apiVersion: apps/v1
kind: {{ .Values.deployment.kind }}
metadata: {name: traefik}
spec:
  {{- if $deployment }}
  replicas: {{ .Values.deployment.replicas }}
  {{- end }}
  {{ ternary "strategy" "updateStrategy" $deployment }}:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector: {matchLabels: {app: traefik}}
  template:
    metadata: {labels: {app: traefik}}
    spec:
      serviceAccountName: traefik
      terminationGracePeriodSeconds: 60
      containers:
      - name: traefik
        image: traefik
        args:
        - --entryPoints.web.address=:8000
        - --entryPoints.traefik.address=:8080
        - --ping
        - --accesslog
        - --global.checkNewVersion=false
        - --providers.kubernetesIngress.ingressEndpoint.publishedService={{ .Release.Namespace }}/traefik
        ports: [{name: web, containerPort: 8000}]
        readinessProbe:
          httpGet: {path: /ping, port: 8080}
          initialDelaySeconds: 2
          periodSeconds: 10
          timeoutSeconds: 2
          failureThreshold: 1
        lifecycle: {{ toJson .Values.deployment.lifecycle }}
---
apiVersion: v1
kind: Service
metadata:
  name: traefik
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: LoadBalancer
  selector: {app: traefik}
  ports: [{name: web, port: 80, targetPort: web}]
  {{- range $field, $value := .Values.service.spec }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: traefik}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: traefik, namespace: {{ .Release.Namespace }}}]
