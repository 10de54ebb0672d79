{{- /*
Values that only MetalLB's chart has. Those that ask for what is so anyway are accepted, so that its users can keep their file.
The others are refused here, and not by the schema, because a template can say why.
*/}}
{{- $v := .Values }}
{{- $refused := list }}
{{- if not (dig "enabled" true $v.controller) }}
{{- $refused = append $refused "controller.enabled=false: without a controller, no Service gets an IP" }}
{{- end }}
{{- if not (dig "enabled" true $v.speaker) }}
{{- $refused = append $refused "speaker.enabled=false: without speakers, no node announces a VIP" }}
{{- end }}
{{- if dig "frr" "enabled" false $v.speaker }}
{{- $refused = append $refused "speaker.frr.enabled=true: the speaker announces routes itself, without FRR. Set it to false" }}
{{- end }}
{{- if or (dig "enabled" false ($v.frrk8s | default dict)) (dig "external" false ($v.frrk8s | default dict)) }}
{{- $refused = append $refused "frrk8s: the speaker announces routes itself, without frr-k8s. Set frrk8s.enabled and frrk8s.external to false" }}
{{- end }}
{{- with $v.speaker.securityContext }}
{{- $refused = append $refused "speaker.securityContext: it is fixed, because the speaker needs raw sockets and nothing else. Remove the value" }}
{{- end }}
{{- range list "cipherSuites" "curvePreferences" "minVersion" }}
{{- if get ($v.tls | default dict) . }}
{{- $refused = append $refused (printf "tls.%s: it cannot be set. Remove the value" .) }}
{{- end }}
{{- end }}
{{- with $v.prometheus.secureMetricsPort }}
{{- $refused = append $refused (printf "prometheus.secureMetricsPort=%v: there is only one port for metrics. Remove the value, and set prometheus.secure=true and prometheus.metricsPort=%v" . .) }}
{{- end }}
{{- range list "controller" "speaker" }}
{{- $repository := (get $v .).image.repository }}
{{- if regexMatch "(^|/)metallb/(controller|speaker)$" $repository }}
{{- $refused = append $refused (printf "%s.image.repository=%s: this is an image of MetalLB. Name an image of Herald" . $repository) }}
{{- end }}
{{- end }}
{{- if $refused }}
{{- fail (printf "\n\nHerald does not have these values of MetalLB's chart:\n  %s\n" (join "\n  " $refused)) }}
{{- end }}
