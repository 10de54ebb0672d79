{{- /*
This file renders nothing. helm upgrade resets every value that it is not given, so this refuses an upgrade that omits
one that VIPs depend on. Carrying the value over instead would make the manifest depend on the cluster.
*/}}
{{- include "herald.applyDefaults" . }}
{{- if .Release.IsUpgrade }}
{{- $omitted := list }}
{{- range include "herald.runningValues" . | fromJsonArray }}
{{- $given := $.Values }}
{{- range splitList "." .path }}
{{- $given = index $given . }}
{{- end }}
{{- if and .running (kindIs "invalid" $given) }}
{{- $omitted = append $omitted (dict "keep" (print .path "=" (toJson .running)) "change" (print .path "=" (toJson .default))) }}
{{- end }}
{{- end }}

{{- /* The default patterns may exclude an interface that is in use. Only "enabled" can show that they are intended. */}}
{{- $given := .Values.speaker.excludeInterfaces }}
{{- $defaults := (include "herald.defaults" . | fromYaml).speaker.excludeInterfaces }}
{{- $running := include "herald.runningPatterns" . | fromYaml }}
{{- if and $running (include "herald.speakers" .) (deepEqual $given $defaults) }}
{{- $patterns := $running.announcedInterfacesToExclude | default list }}
{{- $excludesMore := gt (concat $patterns $defaults.patterns | uniq | len) (uniq $patterns | len) }}
{{- if $excludesMore }}
{{- $keep := empty $patterns | ternary "enabled=false" (print "patterns=" (toJson $patterns)) }}
{{- $omitted = append $omitted (dict "keep" (print "speaker.excludeInterfaces." $keep) "change" "speaker.excludeInterfaces.enabled=true") }}
{{- end }}
{{- end }}

{{- if $omitted }}
{{- $message := "\n\nThis upgrade omits values that the release uses, which can make Services unreachable. Add them to your values, or pass:\n" }}
{{- range $omitted }}
{{- $message = printf "%s  --set-json '%s'\n" $message .keep }}
{{- end }}
{{- $message = print $message "To return to the defaults, pass them explicitly:\n" }}
{{- range $omitted }}
{{- $message = printf "%s  --set-json '%s'\n" $message .change }}
{{- end }}
{{- $message = print $message "Helm rejects these flags while your file has an empty parent key, such as \"speaker:\". Remove that first.\n" }}
{{- fail $message }}
{{- end }}
{{- end }}
