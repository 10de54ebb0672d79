version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /e2etest, /tools/release]
    schedule: {interval: weekly}
    groups:
      kubernetes:
        patterns: [k8s.io/*, sigs.k8s.io/*]
      go:
        patterns: ["*"]
        exclude-patterns: [k8s.io/*, sigs.k8s.io/*]
  # These modules only pin tools. Go marks a tool as indirect, so it must be named here. A new version of Kubernetes also
  # needs new replace directives, which Dependabot does not write.
  - package-ecosystem: gomod
    directories: [/tools, /tools/golangci-lint, /tools/govulncheck, /e2etest/third_party/kine, /e2etest/third_party/kube, /e2etest/third_party/kubetests, /e2etest/third_party/metallb]
    schedule: {interval: monthly}
    allow:
      - dependency-name: github.com/golangci/golangci-lint/v2
      - dependency-name: github.com/metallb/frr-k8s
      - dependency-name: go.universe.tf/metallb
      - dependency-name: golang.org/x/vuln
      - dependency-name: gotest.tools/gotestsum
      - dependency-name: helm.sh/helm/v4
      - dependency-name: k8s.io/kubernetes
      - dependency-name: sigs.k8s.io/controller-tools
      - dependency-name: sigs.k8s.io/kind
  - package-ecosystem: docker
    directory: /
    schedule: {interval: monthly}
  - package-ecosystem: npm
    directory: /tools/site
    schedule: {interval: monthly}
    groups:
      site:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions:
        patterns: ["*"]
