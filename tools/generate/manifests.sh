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

render() {
	echo "# Generated from charts/herald by make generate; do not edit."
	bin/helm template herald charts/herald --namespace metallb-system "$@" |
		# Nothing here is managed by Helm, and the namespace is the kustomization's to choose.
		grep -v 'app.kubernetes.io/managed-by: Helm\|helm.sh/chart:\|^# Source: \|^$'
}

without_cluster_roles() {
	awk '
		/^---$/ { if (!skip) printf "%s", document; document = ""; skip = 0 }
		/^kind: ClusterRole$/ { skip = 1 }
		{ document = document $0 "\n" }
		END { if (!skip) printf "%s", document }'
}

out=config/manifests/herald.yaml
render --set crds.enabled=false,warnings=false >"$out.new"
mv "$out.new" "$out"

# A separate file, because it needs the Prometheus Operator's CRDs. The role that it binds is in herald.yaml.
out=config/manifests/herald-monitoring.yaml
render --set prometheus.podMonitor.enabled=true,prometheus.prometheusRule.enabled=true \
	--show-only templates/podmonitors.yaml \
	--show-only templates/metricsroles.yaml \
	--show-only templates/prometheusrule.yaml | without_cluster_roles >"$out.new"
mv "$out.new" "$out"
