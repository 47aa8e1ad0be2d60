{{- $cluster := eq .Values.mode "cluster" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "pelton.metadata" (list . "broker" "-broker") | nindent 2 }}
data: {{- include "pelton.brokerFiles" . | nindent 2 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "pelton.metadata" (list . "broker" "-broker") | nindent 2 }}
spec:
  replicas: {{ include "pelton.brokers" . }}
  {{- include "pelton.statefulSet" (list . "broker") | nindent 2 }}
        {{- with .Values.external.tlsSecretName }}
        - {name: external-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
      terminationGracePeriodSeconds: {{ add .Values.broker.stopWaitSeconds .Values.broker.shutdownSeconds }}
      containers:
        - name: broker
          command: [bash, /etc/pelton/config/start-broker.sh]
          {{- include "pelton.container" (list . "broker") | nindent 10 }}
            {{- if .Values.external.tlsSecretName }}
            - {name: external-tls, mountPath: /etc/pelton/external-tls}
            {{- end }}
          {{- include "pelton.node" (list . "broker") | indent 10 }}
            - {name: CPU_REQUEST, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}}
            {{- if .Values.racks.enabled }}
            - {name: RACK, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.racks.label }}']"}}}
            {{- end }}
            {{- if .Values.external.host }}
            - {name: EXTERNAL_HOST, value: {{ quote .Values.external.host }}}
            {{- else if eq .Values.external.type "NodePort" }}
            - {name: EXTERNAL_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- end }}
            {{- if eq .Values.external.type "NodePort" }}
            - {name: FIRST_NODE_PORT, value: {{ quote .Values.external.firstNodePort }}}
            {{- end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: metrics, containerPort: 9404}
          # Recovery may take up to an hour before the liveness probe applies.
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: {{ $cluster | ternary "/caught-up" "/ready" }}, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          {{- if $cluster }}
          lifecycle:
            preStop:
              exec: {command: [bash, /etc/pelton/config/await-can-stop.sh, {{ quote .Values.broker.stopWaitSeconds }}]}
          {{- end }}
        {{- include "pelton.extraContainers" .Values.broker.sidecars | indent 8 }}
