{{- /*
Each pod has a Service of its own, whose address survives the pod. With the names of a headless Service, peers and
clients would keep using a former pod's address until their DNS caches expired. These Services also lead to pods that
are not ready, because a pod needs its peers to become ready.
*/}}
{{- $name := include "pelton.name" . }}
{{- $cluster := eq .Values.mode "cluster" -}}
apiVersion: v1
kind: Service
metadata: {{- include "pelton.metadata" (list . "broker" "") | nindent 2 }}
spec:
  selector: {{ include "pelton.labels" (list . "broker") }}
  ports: [{name: tcp-clients, port: 9092}]
---
apiVersion: v1
kind: Service
metadata: {{- include "pelton.metadata" (list . "pods" "-pods") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: pelton, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- range $id := until (include "pelton.brokers" . | int) }}
---
apiVersion: v1
kind: Service
metadata: {{- include "pelton.metadata" (list $ "broker" (print "-broker-" $id)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-broker-{{ $id }}}
  ports:
    - {name: tcp-clients, port: 9092}
    {{- if $cluster }}
    - {name: tcp-internal, port: 9094}
    {{- end }}
{{- if ne $.Values.external.type "None" }}
---
apiVersion: v1
kind: Service
metadata: {{- include "pelton.metadata" (list $ "broker" (print "-external-" $id)) | nindent 2 }}
  annotations: {{ toJson $.Values.external.annotations | replace "{id}" (toString $id) }}
spec:
  type: {{ $.Values.external.type }}
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-broker-{{ $id }}}
  {{- if eq $.Values.external.type "NodePort" }}
  ports: [{name: tcp-external, port: 9095, nodePort: {{ add $.Values.external.firstNodePort $id }}}]
  {{- else }}
  ports: [{name: tcp-external, port: 9095}]
  loadBalancerSourceRanges: {{ toJson $.Values.external.sourceRanges }}
  {{- end }}
{{- end }}
{{- end }}
{{- range $index := until ($cluster | ternary .Values.controller.replicas 0 | int) }}
---
apiVersion: v1
kind: Service
metadata: {{- include "pelton.metadata" (list $ "controller" (print "-controller-" $index)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-controller-{{ $index }}}
  ports: [{name: tcp-controller, port: 9093}]
{{- end }}
