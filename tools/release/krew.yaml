apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: herald
spec:
  version: VERSION
  homepage: https://github.com/heraldlb/herald
  shortDescription: Install and operate the Herald load balancer
  description: |
    Herald is a load balancer for bare-metal Kubernetes. This plugin installs it,
    shows which node announces a LoadBalancer Service, explains why a Service is
    unreachable, and lists IP addresses and BGP sessions.
  platforms:
