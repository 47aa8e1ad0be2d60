{{/* The parts that brokers, controllers and jobs share. Each template takes the root context and a component. */}}

{{/* The result ends in the list of volumes, to which the caller may add. */}}
{{- define "pelton.pod" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) -}}
{{- /* An early hook runs before the release's resources exist. With Argo CD, that includes upgrade hooks. */}}
{{- $optional := has "early" (rest .) -}}
automountServiceAccountToken: {{ ($root.Values.serviceAccount).mountToken | default false }}
{{- if not (and $optional ($root.Values.serviceAccount).create) }}
{{- /* Kubernetes would fill an empty name with the former one, which it keeps in a deprecated field. */}}
serviceAccountName: {{ include "pelton.serviceAccount" $root | default "default" | quote }}
{{- end }}
securityContext: {{ toJson $root.Values.podSecurityContext }}
imagePullSecrets: {{ toJson $root.Values.imagePullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
priorityClassName: {{ quote $values.priorityClassName }}
volumes:
  - name: config
    configMap: {name: {{ include "pelton.name" $root }}-{{ last . }}, optional: {{ $optional }}}
  {{- with $root.Values.tls.secretName }}
  - name: tls
    secret: {secretName: {{ quote . }}, defaultMode: 0440, optional: {{ $optional }}}
  {{- end }}
  {{- if $root.Values.auth.enabled }}
  - name: auth
    secret: {secretName: {{ include "pelton.authSecret" $root | quote }}, defaultMode: 0440, optional: {{ $optional }}}
  {{- end }}
{{- end }}

{{- define "pelton.restricted" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes the user's containers, and writes them as the items of a list. */}}
{{- define "pelton.extraContainers" -}}
{{- range . }}
- {{ mergeOverwrite (include "pelton.restricted" . | fromYaml) . | toJson }}
{{- end }}
{{- end }}

{{/* The result ends in the list of mounts, to which the caller may add. */}}
{{- define "pelton.container" -}}
{{- $root := first . }}
{{- $image := (get $root.Values (last .)).image -}}
image: {{ printf "%s:%s" $image.repository $image.tag | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{ include "pelton.restricted" . }}
  {{- with (get $root.Values (last .)).seccompProfile }}
  seccompProfile: {{ toJson . }}
  {{- end }}
volumeMounts:
  - {name: config, mountPath: /etc/pelton/config}
  {{- if $root.Values.tls.secretName }}
  - {name: tls, mountPath: /etc/pelton/tls}
  {{- end }}
  {{- if $root.Values.auth.enabled }}
  - {name: auth, mountPath: /etc/pelton/auth}
  {{- end }}
{{- end }}

{{/* Continues the mounts of a broker or controller. The result ends in the list of variables. */}}
{{- define "pelton.node" -}}
{{- $values := get (first .).Values (last .) }}
  {{- range include "pelton.dataVolumes" $values | splitList " " }}
  - {name: {{ . }}, mountPath: /var/lib/kafka/{{ . }}}
  {{- end }}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
resources: {{ toJson $values.resources }}
{{- with $values.extraEnvFrom }}
envFrom: {{ toJson . }}
{{- end }}
env:
  - {name: CLUSTER_ID, value: {{ include "pelton.clusterId" (first .) | quote }}}
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  {{- range $values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The result ends inside the pod's spec, with its list of volumes. */}}
{{- define "pelton.statefulSet" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) }}
{{- $labels := include "pelton.labels" . }}
{{- $checksum := include (printf "pelton.%sFiles" (last .)) $root | sha256sum -}}
serviceName: {{ include "pelton.name" $root }}-pods
# After a full stop, a pod may need the others to become ready. Updates still replace one pod at a time.
podManagementPolicy: Parallel
minReadySeconds: {{ $values.minReadySeconds }}
selector: {matchLabels: {{ $labels }}}
volumeClaimTemplates:
  {{- range include "pelton.dataVolumes" $values | splitList " " }}
  - metadata: {name: {{ . }}}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ $values.storage.size }}}}
      {{- with $values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
  {{- end }}
template:
  metadata:
    labels: {{ merge (fromJson $labels) ($values.podLabels | default dict) | toJson }}
    annotations: {{ merge (dict "checksum/config" $checksum) ($values.podAnnotations | default dict)
      (dict "kubectl.kubernetes.io/default-container" (last .)) | toJson }}
  spec:
    enableServiceLinks: false
    {{- if eq $root.Values.spreading "required" }}
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {{ $labels }}}
    {{- else }}
    affinity:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ $labels }}}
    {{- end }}
    topologySpreadConstraints:
      - topologyKey: {{ quote $root.Values.racks.label }}
        maxSkew: 1
        whenUnsatisfiable: {{ $root.Values.racks.enabled | ternary "DoNotSchedule" "ScheduleAnyway" }}
        labelSelector: {matchLabels: {{ $labels }}}
    {{- with $values.initContainers }}
    initContainers: {{- include "pelton.extraContainers" . | indent 6 }}
    {{- end }}
    {{- include "pelton.pod" . | nindent 4 }}
      {{- range $values.extraVolumes }}
      - {{ toJson . }}
      {{- end }}
{{- end }}
