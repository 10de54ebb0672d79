namespace: floating-ip
resources:
  - daemonset.yaml
configMapGenerator:
  - name: floating-ip
    files:
      - follow.sh
      - provider.sh
