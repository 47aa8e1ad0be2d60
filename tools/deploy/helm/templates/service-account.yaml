{{- if (.Values.serviceAccount).create -}}
{{- $metadata := include "pelton.metadata" (list . "pods" "") | fromYaml }}
{{- $_ := set $metadata "name" (include "pelton.serviceAccount" .) }}
{{- $_ := set $metadata "annotations" (.Values.serviceAccount.annotations | default dict) -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
{{- end }}
