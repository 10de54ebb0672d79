{{/*
applyDefaults restores the default of every key that is missing from .Values. Each template file calls it first.

Helm deletes a key that the user leaves empty, along with its default, and --reuse-values leaves out the keys that are new
in this chart. Templates cannot read values.yaml, so make generate copies it to files/defaults.yaml.
*/}}
{{- define "herald.applyDefaults" -}}
{{- if not .defaultsApplied }}
{{- include "herald.fillMap" (list .Values (include "herald.defaults" . | fromYaml)) }}
{{- $_ := set . "defaultsApplied" true }}
{{- end }}
{{- end }}

{{- define "herald.defaults" -}}
{{- .Files.Get "files/defaults.yaml" }}
{{- end }}

{{/*
fillMap takes a list of a map and its defaults. It does not descend into the maps that the chart passes on as they are,
because null is the only way to remove one of their default entries, such as a memory limit.
*/}}
{{- define "herald.fillMap" -}}
{{- $values := first . }}
{{- $passedOn := list "labels" "nodeSelector" "resources" "securityContext" "tlsConfig" }}
{{- range $key, $default := last . }}
{{- $value := index $values $key }}
{{- if kindIs "invalid" $value }}
{{- $_ := set $values $key $default }}
{{- else if and (kindIs "map" $default) (not (has $key $passedOn)) }}
{{- include "herald.fillMap" (list $value $default) }}
{{- end }}
{{- end }}
{{- end }}
