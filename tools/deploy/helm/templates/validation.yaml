{{- /* The rules that involve several values. values.schema.json has the others. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,40}$" (include "pelton.name" .)) }}
  {{- fail "The release name must start with a letter, and have no dot and at most 34 characters." }}
{{- end }}
{{- with .Values }}
  {{- if and (eq .mode "single") (ne (int .broker.replicas) 3) }}
    {{- fail "broker.replicas needs mode=cluster." }}
  {{- end }}
  {{- $brokers := eq .mode "cluster" | ternary (int .broker.replicas) 1 }}
  {{- range $key, $value := pick (.broker.config | default dict) "default.replication.factor" "min.insync.replicas" }}
    {{- if and (gt $brokers 1) (gt (int $value) $brokers) }}
      {{- fail (printf "%s must not exceed broker.replicas." $key) }}
    {{- end }}
  {{- end }}
  {{- if and (eq .external.type "NodePort") (gt (add .external.firstNodePort $brokers) 65536) }}
    {{- fail "external.firstNodePort must leave one port for each broker." }}
  {{- end }}
  {{- if and (eq .mode "cluster") .auth.enabled (not .tls.secretName) }}
    {{- fail "In a cluster, auth.enabled needs tls.secretName, because the nodes send each other their password." }}
  {{- end }}
  {{- if and (or .auth.secretName .auth.usersSecretName .auth.extraMechanisms) (not .auth.enabled) }}
    {{- fail "auth.secretName, auth.usersSecretName and auth.extraMechanisms need auth.enabled=true." }}
  {{- end }}
  {{- if not (or (eq .external.type "None") .external.allowInsecure (and .auth.enabled .tls.secretName)) }}
    {{- fail "Access from outside needs auth.enabled and tls.secretName, or external.allowInsecure=true." }}
  {{- end }}
  {{- if and .external.tlsSecretName (or (eq .external.type "None") (not .tls.secretName)) }}
    {{- fail "external.tlsSecretName needs external.type and tls.secretName." }}
  {{- end }}
  {{- if and (.serviceAccount).annotations (not (.serviceAccount).create) }}
    {{- fail "serviceAccount.annotations needs serviceAccount.create=true." }}
  {{- end }}
  {{- if eq .external.type "LoadBalancer" }}
    {{- if not (and .external.host (or (eq .mode "single") (contains "{id}" .external.host))) }}
      {{- fail "Load balancers need an external.host for each broker, such as kafka-{id}.example.com." }}
    {{- end }}
  {{- else if .external.sourceRanges }}
    {{- fail "external.sourceRanges needs external.type=LoadBalancer." }}
  {{- end }}
{{- end }}
{{- /* "helm template" does not show NOTES.txt, so the warnings are also comments. */}}
{{- range include "pelton.scalarWarnings" . | splitList "\n" | compact }}
# WARNING: {{ . }}
{{- end }}
