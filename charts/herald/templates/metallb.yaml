{{- /*
MetalLB values that would be harmful to ignore. They are rejected here because the schema cannot give advice.
_warnings.tpl lists the values that are ignored.
*/}}
{{- include "herald.applyDefaults" . }}
{{- $v := .Values }}
{{- $errors := list }}
{{- range list "configInline" "existingConfigMap" }}
{{- if get $v . }}
{{- $errors = append $errors (print . ": the ConfigMap format is not supported. Move its contents to the ipAddressPools, l2Advertisements, bgpAdvertisements and bgpPeers values") }}
{{- end }}
{{- end }}
{{- if not (dig "enabled" true $v.controller) }}
{{- $errors = append $errors "controller.enabled=false: without the controller, no Service gets an IP. Remove the value" }}
{{- end }}
{{- if eq (toString $v.controller.webhookMode) "onlywebhook" }}
{{- $errors = append $errors "controller.webhookMode=onlywebhook: Herald has no webhook, and its controller always allocates IPs. Remove the value" }}
{{- end }}
{{- if not (dig "memberlist" "enabled" true $v.speaker) }}
{{- $errors = append $errors (printf "speaker.memberlist.enabled=false: speakers must reach each other to elect VIP owners. Allow TCP and UDP port %v between the nodes, then remove the value" $v.speaker.memberlist.mlBindPort) }}
{{- end }}
{{- if and $v.speaker.wanConfig (not $v.speaker.failoverAfter) }}
{{- $errors = append $errors "speaker.wanConfig: the default timers assume a LAN. Set speaker.failoverAfter instead, for example to 3s" }}
{{- end }}
{{- if ($v.frrk8s).external }}
{{- $errors = append $errors "frrk8s.external=true: Herald opens its own BGP sessions and cannot share those of FRR-K8s. Make sure that FRR-K8s does not peer with the same routers, then remove the value" }}
{{- end }}
{{- range list "runAsNonRoot" "runAsUser" }}
{{- if get ($v.speaker.securityContext | default dict) . }}
{{- $errors = append $errors (printf "speaker.securityContext.%s: the speaker must run as user 0 to open raw sockets. Remove the value" .) }}
{{- end }}
{{- end }}
{{- range list "cipherSuites" "curvePreferences" "minVersion" }}
{{- $setting := get ($v.tls | default dict) . }}
{{- if and $setting (ne $setting "VersionTLS12") }}
{{- $errors = append $errors (printf "tls.%s: not configurable. Herald uses TLS 1.2 or later with Go's defaults. Remove the value if that is acceptable" .) }}
{{- end }}
{{- end }}
{{- with $v.prometheus.secureMetricsPort }}
{{- $errors = append $errors (printf "prometheus.secureMetricsPort: Herald has a single metrics port. Remove the value, and set prometheus.metricsPort=%v" .) }}
{{- end }}
{{- range list "controller" "speaker" }}
{{- $repository := (get $v .).image.repository }}
{{- /* A cluster that uses a mirror may not be able to pull the default images. */}}
{{- if and (regexMatch "(^|/)metallb[/-](controller|speaker)$" $repository) (ne $repository (print "quay.io/metallb/" .)) }}
{{- $errors = append $errors (printf "%s.image.repository: %s is a MetalLB image. Mirror Herald's image and use that, or remove the value" . $repository) }}
{{- end }}
{{- end }}
{{- if $errors }}
{{- fail (printf "\n\nUnsupported MetalLB values:\n  %s\n" (join "\n  " $errors)) }}
{{- end }}
