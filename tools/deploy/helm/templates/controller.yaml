{{- if eq .Values.mode "cluster" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "pelton.metadata" (list . "controller" "-controller") | nindent 2 }}
data: {{- include "pelton.controllerFiles" . | nindent 2 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "pelton.metadata" (list . "controller" "-controller") | nindent 2 }}
spec:
  replicas: {{ .Values.controller.replicas }}
  {{- include "pelton.statefulSet" (list . "controller") | nindent 2 }}
        - {name: tmp, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
      terminationGracePeriodSeconds: 60
      containers:
        - name: controller
          command: [bash, /etc/pelton/config/start-controller.sh]
          {{- include "pelton.container" (list . "controller") | nindent 10 }}
            - {name: tmp, mountPath: /tmp}
          {{- include "pelton.node" (list . "controller") | indent 10 }}
            - {name: DOMAIN, value: {{ include "pelton.domain" . | quote }}}
            - {name: CONTROLLERS, value: {{ quote .Values.controller.replicas }}}
            - {name: CONTROLLER_ADDRESSES, value: {{ regexReplaceAll "[0-9]+@" (include "pelton.voters" .) "" | quote }}}
            - {name: SETTLE_SECONDS, value: {{ quote .Values.controller.minReadySeconds }}}
            - {name: JDK_JAVA_OPTIONS, value: {{ quote .Values.controller.javaOptions }}}
          ports:
            - {name: controller, containerPort: 9093}
          readinessProbe:
            tcpSocket: {port: controller}
            periodSeconds: 5
        {{- include "pelton.extraContainers" .Values.controller.sidecars | indent 8 }}
{{- end }}
