{{- if eq .Values.mode "cluster" }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "pelton.metadata" (list . "job" "-check-scale-down") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "pelton.labels" (list . "job") }}
    spec:
      restartPolicy: Never
      enableServiceLinks: true
      {{- include "pelton.pod" (list . "optional" "broker") | nindent 6 }}
      containers:
        - name: check
          command: [bash, -c, {{ .Files.Get "scripts/check-scale-down.sh" | quote }}]
          {{- include "pelton.container" (list . "broker") | nindent 10 }}
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 512Mi}}
          env:
            - {name: REPLICAS, value: {{ quote .Values.broker.replicas }}}
            - {name: SERVICE_PREFIX, value: {{ include "pelton.name" . | upper | replace "-" "_" }}_BROKER}
{{- end }}
{{- if .Values.auth.usersSecretName }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "pelton.metadata" (list . "job" "-set-users") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "pelton.labels" (list . "job") }}
    spec:
      restartPolicy: Never
      {{- include "pelton.pod" (list . "broker") | nindent 6 }}
        - name: users
          secret: {secretName: {{ quote .Values.auth.usersSecretName }}, defaultMode: 0440}
      containers:
        - name: set-users
          command: [bash, -c, {{ .Files.Get "scripts/set-users.sh" | quote }}]
          {{- include "pelton.container" (list . "broker") | nindent 10 }}
            - {name: users, mountPath: /etc/pelton/users}
          resources: {requests: {cpu: 50m, memory: 32Mi}, limits: {memory: 512Mi}}
{{- end }}
