apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: floating-ip
spec:
  selector:
    matchLabels:
      app: floating-ip
  template:
    metadata:
      labels:
        app: floating-ip
    spec:
      # The script talks to the speaker on its node and to the provider, but not to the API server or the cluster's DNS.
      hostNetwork: true
      dnsPolicy: Default
      automountServiceAccountToken: false
      # It must run on every node that can own a floating IP.
      priorityClassName: system-node-critical
      tolerations:
        - operator: Exists
      containers:
        - name: follow
          # Any image with bash, curl, ip and jq will do.
          image: docker.io/nicolaka/netshoot:v0.13
          workingDir: /scripts
          command: [/scripts/follow.sh, service]
          # Your floating IPs.
          args:
            - 198.51.100.10
          envFrom:
            - secretRef:
                name: floating-ip
          volumeMounts:
            - name: scripts
              mountPath: /scripts
          resources:
            requests:
              cpu: 20m
              memory: 32Mi
          securityContext:
            runAsNonRoot: true
            runAsUser: 65534
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      volumes:
        - name: scripts
          configMap:
            name: floating-ip
            defaultMode: 0555
