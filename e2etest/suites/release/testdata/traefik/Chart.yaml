apiVersion: v2
name: traefik
version: 0.0.0
description: >-
  A stand-in for Traefik's Helm chart, which the tests cannot download. It supports only the values that
  docs/ingress.md sets, and uses the real chart's defaults for probes, the update strategy and the grace period.
