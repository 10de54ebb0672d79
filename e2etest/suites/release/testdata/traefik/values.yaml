deployment:
  kind: Deployment
  replicas: 1
  lifecycle: {}
service:
  annotations: {}
  spec: {}
