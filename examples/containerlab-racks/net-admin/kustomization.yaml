# Herald with what the chart value speaker.netAdmin adds. Connection handoff needs it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../../config/default
patches:
  - target: {kind: DaemonSet, name: herald-speaker}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --net-admin}
      - {op: add, path: /spec/template/spec/containers/0/securityContext/capabilities/add/-, value: NET_ADMIN}
  - target: {kind: ClusterRole, name: herald-speaker}
    patch: |
      - {op: add, path: /rules/-, value: {apiGroups: [""], resources: [pods], verbs: [list, watch]}}
