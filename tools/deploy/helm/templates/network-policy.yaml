{{- if (.Values.networkPolicy).enabled }}
{{- /* A rule with an empty list would admit everything. */}}
{{- $namespace := list (dict "podSelector" dict) }}
{{- range eq .Values.mode "cluster" | ternary (list "broker" "controller") (list "broker") }}
{{- $labels := include "pelton.labels" (list $ .) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "pelton.metadata" (list $ . (print "-" .)) | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ $labels }}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {{ omit (fromJson $labels) "app.kubernetes.io/component" | toJson }}}}]
    {{- if eq . "broker" }}
    - {ports: [{port: 9092}], from: {{ $.Values.networkPolicy.clients | default $namespace | toJson }}}
    - {ports: [{port: 9404}], from: {{ $.Values.networkPolicy.metrics | default $namespace | toJson }}}
    {{- if ne $.Values.external.type "None" }}
    - {ports: [{port: 9095}]}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
