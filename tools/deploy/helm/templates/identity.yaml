{{- /* These resources belong to the data. Like the volumes, they outlive the release. */}}
{{- $identity := dict "mode" .Values.mode "clusterId" (include "pelton.clusterId" .) }}
{{- if eq .Values.mode "cluster" }}
  {{- $_ := set $identity "controller.replicas" (toString .Values.controller.replicas) }}
  {{- $_ := set $identity "auth.enabled" (toString .Values.auth.enabled) }}
  {{- $_ := set $identity "tls" (empty .Values.tls.secretName | ternary "off" "on") }}
{{- end }}
{{- $_ := set $identity "broker.storage.volumes" (.Values.broker.storage.volumes | default 1 | toString) }}
{{- $former := include "pelton.installed" . | fromYaml }}
{{- range $key, $installed := $former }}
  {{- if and (hasKey $identity $key) (ne $installed (get $identity $key)) }}
    {{- fail (printf "%s cannot change from %s to %s. Keep the former value, or uninstall the release and delete its volume claims and the ConfigMap %s-identity to start without data." $key $installed (get $identity $key) (include "pelton.name" $)) }}
  {{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "pelton.metadata" (list . "identity" "-identity") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $identity }}
{{- if and .Values.auth.enabled (not .Values.auth.secretName) }}
{{- $passwords := (lookup "v1" "Secret" .Release.Namespace (include "pelton.authSecret" .)).data | default dict }}
{{- if and (not $passwords) (eq (get $former "auth.enabled") "true") }}
  {{- fail (printf "The cluster already has passwords. Restore the Secret %s, or set auth.secretName." (include "pelton.authSecret" .)) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "pelton.metadata" (list . "identity" "-auth") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range list "admin" "node" }}
  {{ . }}: {{ get $passwords . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
