{{- $name := include "pelton.name" . }}
{{- $cluster := eq .Values.mode "cluster" }}
{{- if $cluster }}
  {{- include "pelton.job" (dict "root" . "name" "check-scale-down" "hooks" "pre-upgrade,pre-rollback"
    "env" (dict "SERVICE_PREFIX" (print $name "-broker" | upper | replace "-" "_"))) }}
{{- end }}

{{- $defaults := pick (include "pelton.brokerDefaults" . | fromYaml) "min.insync.replicas" }}
{{- $broker := include "pelton.settingsToCheck" (list . "broker" $defaults) }}
{{- $controller := $cluster | ternary (include "pelton.settingsToCheck" (list . "controller" dict)) "" }}
{{- if or $broker $controller }}
  {{- /* A rollback is not checked, because Helm would leave it pending. */}}
  {{- include "pelton.job" (dict "root" . "name" "check-settings" "hooks" "pre-upgrade"
    "volume" (dict "name" "controller" "configMap" (dict "name" (print $name "-controller") "optional" true))
    "env" (dict "BROKER_SETTINGS" $broker "CONTROLLER_SETTINGS" $controller)) }}
{{- end }}

{{- with .Values.auth.usersSecretName }}
  {{- include "pelton.job" (dict "root" $ "name" "set-users" "hooks" "post-install,post-upgrade"
    "volume" (dict "name" "users" "secret" (dict "secretName" . "defaultMode" 0440))) }}
{{- end }}

{{- if .Values.declared }}
  {{- $volume := dict "name" "declared" "secret" (dict "secretName" (print $name "-declared") "defaultMode" 0440) }}
  {{- include "pelton.job" (dict "root" . "name" "check-declared" "hooks" "pre-install,pre-upgrade" "volume" $volume
    "script" "apply-declared" "arguments" (list "--check")) }}
  {{- include "pelton.job" (dict "root" . "name" "apply-declared" "hooks" "post-install,post-upgrade" "volume" $volume
    "weight" 1 "showsLog" true
    "arguments" (list "--yes" "--wait" "600" "--command-config" "/etc/pelton/config/client.properties")) }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "pelton.metadata" (list . "job" "-declared") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,post-install,post-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  declared.yaml: {{ print (include "pelton.declared" .) "\n" | b64enc | quote }}
{{- end }}
