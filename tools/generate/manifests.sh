#!/usr/bin/env bash
# Renders the chart with its defaults into config/manifests, for those who use kustomize: one source of truth, two ways to
# install it. The CRDs are in config/crd already. Warnings name the namespace, which the kustomization may change.
set -euo pipefail
cd "$(dirname "$0")/../.."

# Templates cannot read values.yaml, and neither go:embed nor a packaged chart can hold a link to it.
{
	echo "# Generated from values.yaml by make generate; do not edit. See templates/_defaults.tpl."
	grep -v '^ *#\|^$' charts/herald/values.yaml
} >charts/herald/files/defaults.yaml

out=config/manifests/herald.yaml
{
	echo "# Generated from charts/herald by make generate; do not edit."
	bin/helm template herald charts/herald --namespace metallb-system --set crds.enabled=false,warnings=false |
		# Nothing here is managed by Helm, and the namespace is the kustomization's to choose.
		grep -v 'app.kubernetes.io/managed-by: Helm\|helm.sh/chart:\|^# Source: \|^$'
} >"$out.new"
mv "$out.new" "$out"
