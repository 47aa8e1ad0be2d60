{{/* The parts that brokers, controllers and jobs share. Each template takes the root context and a component. */}}

{{/* The result ends in the list of volumes, to which the caller may add. */}}
{{- define "pelton.pod" -}}
{{- $root := first . }}
{{- $values := get $root.Values (last .) -}}
automountServiceAccountToken: false
securityContext: {{ toJson $root.Values.podSecurityContext }}
imagePullSecrets: {{ toJson $root.Values.imagePullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
priorityClassName: {{ quote $values.priorityClassName }}
{{- /* Argo CD also runs upgrade hooks before the first installation, when the sources of these volumes are missing. */}}
{{- $optional := has "optional" (rest .) }}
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

{{/* The result ends in the list of mounts, to which the caller may add. */}}
{{- define "pelton.container" -}}
{{- $root := first . }}
{{- $image := (get $root.Values (last .)).image -}}
image: {{ printf "%s:%s" $image.repository $image.tag | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: config, mountPath: /etc/pelton/config}
  {{- if $root.Values.tls.secretName }}
  - {name: tls, mountPath: /etc/pelton/tls}
  {{- end }}
  {{- if $root.Values.auth.enabled }}
  - {name: auth, mountPath: /etc/pelton/auth}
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
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ $values.storage.size }}}}
      {{- with $values.storage.className }}
      storageClassName: {{ quote . }}
      {{- end }}
template:
  metadata:
    labels: {{ merge (fromJson $labels) $values.podLabels | toJson }}
    annotations: {{ merge (dict "checksum/config" $checksum) $values.podAnnotations | toJson }}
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
    {{- include "pelton.pod" . | nindent 4 }}
{{- end }}
