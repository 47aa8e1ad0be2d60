{{/*
Helm reads unquoted values by the rules of YAML 1.1, and keeps numbers as doubles. A template sees only the result, such
as 7 for 007, false for no, and 600 for 600.000. These templates refuse the results that are almost certainly wrong, and
write a line with a warning for each that may be right.
*/}}

{{/* Takes a value, its path, and the key under which it or its list is stored. */}}
{{- define "pelton.checkScalars" }}
{{- $value := index . 0 }}{{ $path := index . 1 }}{{ $key := index . 2 }}
{{- $advice := "Quote it, or use --set-string." }}
{{- $names := "name|topicName|topic|group|transactionalId|delegationToken|user|clientId|broker[.]rack|.*[.]name" }}
{{- $double := kindIs "float64" $value }}
{{- if kindIs "map" $value }}
  {{- range $name, $member := $value }}
    {{- if not (or (hasPrefix "x-" $name) (has $name (list "labels" "annotations" "status"))) }}
      {{- include "pelton.checkScalars" (list $member (print $path "." $name) $name) }}
    {{- end }}
  {{- end }}
{{- else if kindIs "slice" $value }}
  {{- range $index, $element := $value }}
    {{- include "pelton.checkScalars" (list $element (printf "%s[%d]" $path $index) $key) }}
  {{- end }}
{{- else if and $double (ge (maxf $value (mulf $value -1)) 9007199254740992.0) }}
  {{- fail (printf "Helm has rounded %s to %s, as it does from 2^53. %s" $path (toJson $value) $advice) }}
{{- else if or (kindIs "string" $value) (kindIs "invalid" $value) }}
{{- else if regexMatch (printf "^(%s)$" $names) $key }}
  {{- if not (regexMatch "^-?[0-9]+$" (toJson $value)) }}
    {{- fail (printf "%s is a name, but Helm has read it as %s. %s" $path (toJson $value) $advice) }}
  {{- end }}
  {{- printf "Helm has read the name %q as the number %s, which may differ from what you wrote. %s\n" $path (toJson $value) $advice }}
{{- else if and $double (gt $value 0.0) (lt $value 1000.0) }}
  {{- $doubt := printf "%q is %s, which is also how Helm reads a number with a dot between the thousands." $path (toJson $value) }}
  {{- $retention := regexMatch "^(log[.])?retention[.](ms|bytes)$" $key }}
  {{- /* A warning would appear after the deletion. A retention of 1 is a common way to keep nothing, as is 1000. */}}
  {{- if and $retention (ne $value 1.0) }}
    {{- fail (print $doubt " It would delete almost all records. Remove the dot, or quote the number if you mean it.") }}
  {{- else if or $retention (hasSuffix "_byte_rate" $key) }}
    {{- print $doubt " Remove the dot, or quote the number if you mean it.\n" }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "pelton.scalarWarnings" }}
{{- include "pelton.checkScalars" (list .Values.broker.config "broker.config" "") }}
{{- include "pelton.checkScalars" (list .Values.controller.config "controller.config" "") }}
{{- include "pelton.checkScalars" (list .Values.declared "declared" "") }}
{{- end }}
