{{- /*
This file renders nothing. The controller creates the pools and other objects in the values, so these checks catch mistakes
that would otherwise only appear in its log.
*/}}
{{- $shorthands := include "herald.shorthands" . | fromYaml }}
{{- range dig "addresses" "spec" "addresses" list $shorthands }}
{{- if not (regexMatch `^(IP/\d+|IP-IP)$` (regexReplaceAll `[[:xdigit:]]*:[[:xdigit:]:.]*|((25[0-5]|2[0-4]\d|1?\d?\d)\.){3}(25[0-5]|2[0-4]\d|1?\d?\d)` . "IP")) }}
{{- fail (printf "addresses: %q must be a range such as 192.168.2.130-192.168.2.140, or a CIDR such as 192.168.2.128/28" .) }}
{{- end }}
{{- end }}

{{- $kinds := include "herald.objectKinds" . | fromYaml }}
{{- /* The value that defines each object, by "kind name". */}}
{{- $definedBy := dict }}
{{- range $value, $pool := $shorthands }}
{{- range list $kinds.ipAddressPools $kinds.l2Advertisements }}
{{- $_ := set $definedBy (print .kind " " $pool.name) $value }}
{{- include "herald.refuseUnmanaged" (dict "root" $ "value" $value "type" . "name" $pool.name) }}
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
