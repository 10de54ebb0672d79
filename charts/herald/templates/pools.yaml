{{- /*
This file renders nothing. The controller creates the pools and other objects in the values, so these checks catch mistakes
that would otherwise only appear in its log.
*/}}
{{- include "herald.applyDefaults" . }}
{{- $kinds := include "herald.objectKinds" . | fromYaml }}
{{- /* The value that defines each object, by "kind name". */}}
{{- $definedBy := dict }}
{{- range $value, $entries := pick (include "herald.objects" . | fromJson) "addresses" "dhcp" }}
{{- range $pool := $entries }}
{{- range $pool.spec.addresses }}
{{- include "herald.checkRange" (dict "field" $value "text" .) }}
{{- end }}
{{- range list $kinds.ipAddressPools $kinds.l2Advertisements }}
{{- $_ := set $definedBy (print .kind " " $pool.name) $value }}
{{- include "herald.refuseUnmanaged" (dict "root" $ "value" $value "type" . "name" $pool.name) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $pool := .Values.ipAddressPools }}
{{- with ($pool.spec).addresses }}
{{- $field := printf "ipAddressPools: IPAddressPool %s: spec.addresses" $pool.name }}
{{- if not (kindIs "slice" .) }}
{{- fail (print $field " must be a list, with one range or CIDR in each item") }}
{{- end }}
{{- range . }}
{{- include "herald.checkRange" (dict "field" $field "text" (toString .)) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $value, $type := $kinds }}
{{- with $entries := get $.Values $value }}
{{- $fields := dict }}
{{- range ($.Files.Get (printf "files/crds/metallb.io_%s.yaml" (lower $value)) | fromYaml).spec.versions }}
{{- if eq .name (base $type.apiVersion) }}
{{- $fields = .schema.openAPIV3Schema.properties.spec.properties }}
{{- end }}
{{- end }}
{{- range $entries }}
{{- $object := print $type.kind " " .name }}
{{- with get $definedBy $object }}
{{- fail (printf "%s: %s is already defined by %s; rename or remove one of them" $value $object .) }}
{{- end }}
{{- $_ := set $definedBy $object $value }}
{{- range $field, $_ := .spec }}
{{- if not (hasKey $fields $field) }}
{{- fail (printf "%s: %s: unknown field spec.%s; valid fields are %s" $value $object $field (keys $fields | sortAlpha | join ", ")) }}
{{- end }}
{{- end }}
{{- if (.spec).password }}
{{- fail (printf "%s: %s: spec.password would be visible in the controller's Pod spec; use spec.passwordSecret" $value $object) }}
{{- end }}
{{- include "herald.refuseUnmanaged" (dict "root" $ "value" $value "type" $type "name" .name) }}
{{- end }}
{{- end }}
{{- end }}
