{{- $metadata := include "pelton.metadata" (list . "monitoring" "") | fromYaml }}
{{- $_ := merge $metadata.labels (.Values.prometheus.labels | default dict) }}
{{- if .Values.prometheus.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector: {matchLabels: {{ include "pelton.labels" (list . "broker") }}}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        # The alert rules expect one job for each cluster, with a name that starts with "pelton".
        - {action: replace, targetLabel: job, replacement: pelton/{{ .Release.Namespace }}/{{ .Release.Name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- with .Values.prometheus.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec:
  groups: {{ (fromYaml .).groups | required "prometheus.rules must be the content of a rule file. Use --set-file." | toJson }}
{{- end }}
