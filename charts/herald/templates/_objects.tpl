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

{{/* objects returns the values that are set, as JSON. An empty list counts as set. */}}
{{- define "herald.objects" -}}
{{- $set := dict }}
{{- range $value, $_ := include "herald.objectKinds" . | fromYaml }}
{{- if kindIs "slice" (get $.Values $value) }}
{{- $_ := set $set $value (get $.Values $value) }}
{{- end }}
{{- end }}
{{- toJson $set }}
{{- end }}

{{/* valuesHash identifies the values that the controller applies. It is empty if none is set. */}}
{{- define "herald.valuesHash" -}}
{{- $values := list (include "herald.objects" . | fromJson) (include "herald.addresses" .) .Values.dhcp }}
{{- if compact $values }}
{{- toJson $values | sha256sum | trunc 16 }}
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
