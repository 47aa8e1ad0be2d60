{{/*
A hook that runs a script in the broker's image. It takes a dictionary with root, name and hooks, and optionally with
script (by default the name), arguments, env, weight, and a volume that is mounted below /etc/pelton. With showsLog, Helm
also prints the log of a job that has succeeded.
*/}}
{{- define "pelton.job" }}
{{- $pods := .root.Values.jobs | default dict }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "pelton.metadata" (list .root "job" (print "-" .name)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed{{ if .showsLog }},hook-succeeded{{ end }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ merge (include "pelton.labels" (list .root "job") | fromJson) ($pods.podLabels | default dict) | toJson }}
      annotations: {{ $pods.podAnnotations | default dict | toJson }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "pelton.pod" (list .root (hasPrefix "pre-" .hooks | ternary "early" "late") "broker") | nindent 6 }}
        {{- with .volume }}
        - {{ toJson . }}
        {{- end }}
      containers:
        - name: {{ .name }}
          {{- $script := .root.Files.Get (printf "scripts/%s.sh" (.script | default .name)) }}
          {{- /* Kubernetes expands $(NAME) and $$ in commands and variables. */}}
          command: [bash, -c, {{ $script | replace "$" "$$" | quote }}, {{ .name }}]
          args: {{ .arguments | default list | toJson }}
          {{- include "pelton.container" (list .root "broker") | nindent 10 }}
            {{- with .volume }}
            - {name: {{ .name }}, mountPath: /etc/pelton/{{ .name }}}
            {{- end }}
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 512Mi}}
          env:
            - {name: REPLICAS, value: {{ include "pelton.brokers" .root | quote }}}
            {{- range $name, $value := .env }}
            - {name: {{ $name }}, value: {{ $value | replace "$" "$$" | quote }}}
            {{- end }}
{{- end }}

{{- define "pelton.declared" -}}
{{ kindIs "string" .Values.declared | ternary .Values.declared (toYaml .Values.declared) }}
{{- end }}

{{/*
Takes the root context, a component and defaults. Writes the changed settings that the upgrade does not store in the
metadata log itself. Where lookup returns nothing, the job finds out which ones have changed.
*/}}
{{- define "pelton.settingsToCheck" -}}
{{- $settings := mergeOverwrite (last .) ((get (first .).Values (index . 1)).config | default dict) }}
{{- $declared := (include "pelton.declared" (first .) | fromYaml).brokerDefaults }}
{{- range $key, $value := kindIs "map" $declared | ternary $declared dict }}
  {{- $own := get ((first $).Values.broker.config | default dict) $key | toJson | trimAll "\"" }}
  {{- if and $own (ne $own (toJson $value | trimAll "\"")) }}
    {{- fail (printf "declared.brokerDefaults would override %s in broker.config. Make both equal, or remove one." $key) }}
  {{- end }}
  {{- $_ := unset $settings $key }}
{{- end }}
{{- $running := lookup "v1" "ConfigMap" (first .).Release.Namespace (print (include "pelton.name" (first .)) "-" (index . 1)) }}
{{- $lines := include "pelton.properties" (dict "user" $settings "fixed" dict "defaults" dict) | splitList "\n" }}
{{- range dig "data" "server.properties" "" $running | splitList "\n" }}{{ $lines = without $lines . }}{{ end }}
{{- compact $lines | join "\n" }}
{{- end }}
