name: Bug report
description: Herald does not do what its documentation says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >
        [Report a bug](https://github.com/heraldlb/herald/blob/main/docs/troubleshooting.md#report-a-bug) says how to
        collect what this form asks for. Report vulnerabilities
        [privately](https://github.com/heraldlb/herald/security/advisories/new).
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Name the Service, its IP, and the time. Add the steps that reproduce it, if you know them.
    validations: {required: true}
  - type: textarea
    id: environment
    attributes:
      label: Environment
      value: |
        - Herald version:
        - Kubernetes version and distribution:
        - CNI, and mode of kube-proxy:
        - Kernel:
        - L2 or BGP (which router):
        - Nodes (bare metal or which hypervisor; bonds, VLANs, Wi-Fi):
    validations: {required: true}
  - type: textarea
    id: status
    attributes:
      label: Output of heraldctl status
      description: If one Service is affected, add the output of `heraldctl explain service NAMESPACE/NAME`.
      render: text
  - type: textarea
    id: dump
    attributes:
      label: Dump and logs
      description: >
        Run `heraldctl dump` while the problem lasts, and attach the result as a .zip or .gz file. It has no Secrets or
        passwords, but it shows names, labels and IPs of your cluster, and this issue is public. Attach the logs of the
        controller and of the affected speakers, too.
