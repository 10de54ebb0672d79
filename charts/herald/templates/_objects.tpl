{{/* The values that list configuration objects. The controller applies them (controller/chartobjects.go). */}}

{{/* objectKinds maps each value to its kind. The value in lower case is the name of the resource. */}}
{{- define "herald.objectKinds" -}}
ipAddressPools: {apiVersion: metallb.io/v1beta1, kind: IPAddressPool}
l2Advertisements: {apiVersion: metallb.io/v1beta1, kind: L2Advertisement}
bgpAdvertisements: {apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement}
bgpPeers: {apiVersion: metallb.io/v1beta2, kind: BGPPeer}
bfdProfiles: {apiVersion: metallb.io/v1beta1, kind: BFDProfile}
communities: {apiVersion: metallb.io/v1beta1, kind: Community}
{{- end }}

{{/* shorthands maps the addresses and dhcp values, if they are set, to the ipAddressPools entry that each stands for. */}}
{{- define "herald.shorthands" -}}
{{- /* addresses is a list, or a string with commas. */}}
{{- with join "," .Values.addresses | nospace | splitList "," | compact }}
addresses: {name: default, spec: {addresses: {{ toJson . }}}}
{{- end }}
{{- if .Values.dhcp }}
dhcp: {name: dhcp, spec: {dhcp: {}}}
{{- end }}
{{- end }}

{{/*
objects returns the lists that are set, as JSON. An empty list counts as set. Each shorthand appends a pool and its
advertisement. The controller creates pools in list order, so no Service leases an IP while the default pool is missing.
*/}}
{{- define "herald.objects" -}}
{{- $set := dict }}
{{- range $value, $_ := include "herald.objectKinds" . | fromYaml }}
{{- if kindIs "slice" (get $.Values $value) }}
{{- $_ := set $set $value (get $.Values $value) }}
{{- end }}
{{- end }}
{{- range $pool := include "herald.shorthands" . | fromYaml }}
{{- $advertisement := dict "name" $pool.name "spec" (dict "ipAddressPools" (list $pool.name)) }}
{{- $_ := set $set "ipAddressPools" (append (default list $set.ipAddressPools) $pool) }}
{{- $_ := set $set "l2Advertisements" (append (default list $set.l2Advertisements) $advertisement) }}
{{- end }}
{{- toJson $set }}
{{- end }}

{{/* valuesHash identifies the lists that the controller applies. It is empty if none is set. */}}
{{- define "herald.valuesHash" -}}
{{- with include "herald.objects" . | fromJson }}
{{- toJson . | sha256sum | trunc 16 }}
{{- end }}
{{- end }}

{{/* refuseUnmanaged fails if someone else manages an object. It takes a dict of root, value, type and name. */}}
{{- define "herald.refuseUnmanaged" -}}
{{- if .root.Capabilities.APIVersions.Has (print .type.apiVersion "/" .type.kind) }}
{{- $found := lookup .type.apiVersion .type.kind .root.Release.Namespace .name }}
{{- if and $found (ne (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $found) "herald-controller") }}
{{- fail (printf "%s: %s %s already exists and is not managed by the chart; remove it from the values, or label it app.kubernetes.io/managed-by=herald-controller" .value .type.kind .name) }}
{{- end }}
{{- end }}
{{- end }}
