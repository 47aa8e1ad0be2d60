{{/* Names, labels and derived values. A template that takes a list gets the root context and a component. */}}

{{- define "pelton.name" -}}
{{ .Release.Name }}{{ if not (contains "pelton" .Release.Name) }}-pelton{{ end }}
{{- end }}

{{- define "pelton.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "pelton.bootstrap" -}}
{{ include "pelton.name" . }}.{{ include "pelton.domain" . }}:9092
{{- end }}

{{- define "pelton.brokers" -}}
{{ eq .Values.mode "cluster" | ternary .Values.broker.replicas 1 }}
{{- end }}

{{- define "pelton.protocol" -}}
{{ if .Values.auth.enabled }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "pelton.authSecret" -}}
{{ .Values.auth.secretName | default (print (include "pelton.name" .) "-auth") }}
{{- end }}

{{/* "helm upgrade --reuse-values" omits the defaults of values that the former chart lacked, so they can be nil. */}}
{{- define "pelton.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ .name | default (empty .create | ternary "" (include "pelton.name" $)) }}{{ end }}
{{- end }}

{{/* Takes the values of a component. Each volume is mounted under its name in /var/lib/kafka. */}}
{{- define "pelton.dataVolumes" -}}
data{{ range untilStep 1 (.storage.volumes | default 1 | int) 1 }} data-{{ . }}{{ end }}
{{- end }}

{{- define "pelton.voters" -}}
{{- range until (int .Values.controller.replicas) }}
  {{- if . }},{{ end }}{{ add 1000 . }}@{{ include "pelton.name" $ }}-controller-{{ . }}.{{ include "pelton.domain" $ }}:9093
{{- end }}
{{- end }}

{{/* The settings with which the volumes were formatted. The result is empty before the first installation. */}}
{{- define "pelton.installed" -}}
{{ (lookup "v1" "ConfigMap" .Release.Namespace (print (include "pelton.name" .) "-identity")).data | default dict | toYaml }}
{{- end }}

{{/* The default is not random, so that it is also stable where lookup returns nothing, as in helm template. */}}
{{- define "pelton.clusterId" -}}
{{- $derived := printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | printf "%.21sA" -}}
{{ coalesce .Values.clusterId (include "pelton.installed" . | fromYaml).clusterId $derived }}
{{- end }}

{{- define "pelton.labels" -}}
{{ dict "app.kubernetes.io/name" "pelton" "app.kubernetes.io/instance" (first .).Release.Name
  "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{/* The list has a third element, which is the suffix of the resource's name. */}}
{{- define "pelton.metadata" -}}
name: {{ include "pelton.name" (first .) }}{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{ include "pelton.labels" (initial .) }}
{{- end }}
