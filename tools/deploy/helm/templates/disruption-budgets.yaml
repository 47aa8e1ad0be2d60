{{- if and (eq .Values.mode "cluster") .Values.disruptionBudget.enabled }}
{{- range list "broker" "controller" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "pelton.metadata" (list $ . (print "-" .)) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "pelton.labels" (list $ .) }}}
{{- end }}
{{- end }}
