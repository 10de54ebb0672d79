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

{{/*
objects returns the values that are set, each with its entries, as JSON. An empty list and false count as set. The entry
of a shorthand is a pool, to which the controller adds an L2Advertisement of the same name.
*/}}
{{- define "herald.objects" -}}
{{- $set := dict }}
{{- range $value, $_ := include "herald.objectKinds" . | fromYaml }}
{{- if kindIs "slice" (get $.Values $value) }}
{{- $_ := set $set $value (get $.Values $value) }}
{{- end }}
{{- end }}
{{- /* addresses is a list, or a string with commas. An empty string, as from an unset variable, counts as omitted. */}}
{{- $ranges := list }}
{{- range join "," .Values.addresses | splitList "," }}
{{- $ranges = append $ranges (include "herald.trimRange" .) }}
{{- end }}
{{- /* Only an empty list deletes the pool. Helm passes --set addresses=[] as a string. */}}
{{- if has .Values.addresses (list list "[]") }}
{{- $_ := set $set "addresses" list }}
{{- else if compact $ranges }}
{{- $_ := set $set "addresses" (list (dict "name" "default" "spec" (dict "addresses" (compact $ranges)))) }}
{{- end }}
{{- if kindIs "bool" .Values.dhcp }}
{{- $_ := set $set "dhcp" (ternary (list (dict "name" "dhcp" "spec" (dict "dhcp" dict))) list .Values.dhcp) }}
{{- end }}
{{- toJson $set }}
{{- end }}

{{/* objectNames maps each list that is set, or that a shorthand adds to, to the names of its objects, as JSON. */}}
{{- define "herald.objectNames" -}}
{{- $kinds := include "herald.objectKinds" . | fromYaml }}
{{- $names := dict }}
{{- range $value, $entries := include "herald.objects" . | fromJson }}
{{- range $list := hasKey $kinds $value | ternary (list $value) (list "ipAddressPools" "l2Advertisements") }}
{{- $ofList := get $names $list | default list }}
{{- range $entries }}
{{- $ofList = append $ofList .name }}
{{- end }}
{{- $_ := set $names $list $ofList }}
{{- end }}
{{- end }}
{{- toJson $names }}
{{- end }}

{{/* objectsFlag is the controller's argument, or empty if no value is set. */}}
{{- define "herald.objectsFlag" -}}
{{- with include "herald.objects" . | fromJson }}
{{- $flag := print "--chart-objects=" (toPrettyJson .) }}
{{- /* Linux starts no program with an argument of 128 KiB (MAX_ARG_STRLEN). */}}
{{- if ge (len $flag) 131072 }}
{{- fail (printf "%s: the controller cannot start with %d KiB of objects in the values; the limit is 128 KiB. Apply some of them as plain manifests" (keys . | sortAlpha | join ", ") (div (len $flag) 1024)) }}
{{- end }}
{{- $flag }}
{{- end }}
{{- end }}

{{/* trimRange removes the white space around a range or CIDR, and around its hyphen or slash. */}}
{{- define "herald.trimRange" -}}
{{- regexReplaceAll `[\s\p{Zs}]*([-/])[\s\p{Zs}]*` (trim .) "${1}" }}
{{- end }}

{{/* checkRange fails unless it gets a range or a CIDR. It takes a dict of field and text. */}}
{{- define "herald.checkRange" -}}
{{- $range := include "herald.trimRange" .text }}
{{- $ip := `[[:xdigit:]]*:[[:xdigit:]:.]*|((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)` }}
{{- $shape := regexReplaceAll $ip $range "IP" }}
{{- $stray := regexFind `[^[:graph:]\s]` $range }}
{{- $problem := "" }}
{{- if $stray }}
{{- $problem = printf "contains the character %+q, which is not printable ASCII; type the range again" $stray }}
{{- else if regexMatch `IP.*[\s,]+IP` $shape }}
{{- $problem = "contains several ranges; make each a list item of its own" }}
{{- else if regexMatch `^(IP/(0|[1-9]\d*)|IP-IP)$` $shape }}
{{- else if regexMatch `(^|[-./])0\d+($|[-./])` $range }}
{{- $problem = "has a number with a leading zero; remove the zero" }}
{{- else }}
{{- $problem = "must be a range such as 192.168.2.130-192.168.2.140, or a CIDR such as 192.168.2.128/28" }}
{{- end }}
{{- with $problem }}
{{- fail (printf "%s: %+q %s" $.field $.text .) }}
{{- end }}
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
