{{- /*
The controller creates the pools of the values "addresses" and "dhcp"; controller/chartpools.go says why. This file renders nothing.
It refuses what would otherwise show up only in the controller's log.
*/}}
{{- range include "herald.addresses" . | splitList "," | compact }}
{{- if not (regexMatch `^(IP/\d+|IP-IP)$` (regexReplaceAll `[[:xdigit:]]*:[[:xdigit:]:.]*|((25[0-5]|2[0-4]\d|1?\d?\d)\.){3}(25[0-5]|2[0-4]\d|1?\d?\d)` . "IP")) }}
{{- fail (printf "addresses has %q: want a range such as 192.168.2.130-192.168.2.140, or a CIDR such as 192.168.2.128/28" .) }}
{{- end }}
{{- end }}
{{- range $value, $name := dict "addresses" "default" "dhcp" "dhcp" }}
{{- range $kind := list "IPAddressPool" "L2Advertisement" }}
{{- if and (get $.Values $value) ($.Capabilities.APIVersions.Has (print "metallb.io/v1beta1/" $kind)) }}
{{- $found := lookup "metallb.io/v1beta1" $kind $.Release.Namespace $name }}
{{- if and $found (ne (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $found) "herald-controller") }}
{{- fail (printf "the value %s asks for the %s %s, but somebody else has created it: remove the value, or give the object the label app.kubernetes.io/managed-by=herald-controller" $value $kind $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
