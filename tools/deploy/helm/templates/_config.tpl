{{/* The configuration files. They do not depend on the number of brokers, so scaling restarts no pod. */}}

{{/* Takes the chart's own keys, the user's keys and the defaults, and writes them as a properties file. */}}
{{- define "pelton.properties" -}}
{{- $all := merge dict .defaults .fixed }}
{{- range $key, $value := .user }}
  {{- if hasKey $.fixed $key }}{{ fail (printf "The chart sets %s itself. Remove it from the values." $key) }}{{ end }}
  {{- $_ := set $all $key $value }}
{{- end }}
{{- range $key, $value := $all }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}

{{- define "pelton.nodeLogin" -}}
org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="${env:NODE_PASSWORD}" user_node="${env:NODE_PASSWORD}";
{{- end }}

{{/* Apache Kafka rejects the lost+found folder at the root of a volume. */}}
{{- define "pelton.logDirs" -}}
/var/lib/kafka/{{ include "pelton.dataVolumes" . | replace " " "/logs,/var/lib/kafka/" }}/logs
{{- end }}

{{- define "pelton.clientKeys" -}}
default.api.timeout.ms=30000
security.protocol={{ include "pelton.protocol" . }}
{{- if .Values.tls.secretName }}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/pelton/tls/ca.crt
{{- end }}
{{- end }}

{{- define "pelton.commonKeys" -}}
config.providers: env,dir
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.dir.param.allowed.paths: /etc/pelton
node.id: ${env:NODE_ID}
{{- if .Values.tls.secretName }}
ssl.keystore.type: PEM
ssl.keystore.key: ${dir:/etc/pelton/tls:tls.key}
ssl.keystore.certificate.chain: ${dir:/etc/pelton/tls:tls.crt}
ssl.truststore.type: PEM
ssl.truststore.location: /etc/pelton/tls/ca.crt
{{- end }}
{{- if .Values.auth.enabled }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:admin;User:node
{{- end }}
{{- if eq .Values.mode "cluster" }}
controller.quorum.voters: {{ include "pelton.voters" . }}
controller.listener.names: CONTROLLER
{{- if .Values.auth.enabled }}
# SCRAM credentials are part of the metadata, so the nodes cannot use them to form the cluster.
sasl.mechanism.controller.protocol: PLAIN
listener.name.controller.plain.sasl.jaas.config: {{ include "pelton.nodeLogin" . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "pelton.brokerKeys" -}}
{{ include "pelton.commonKeys" . }}
{{- $host := print "${env:POD_NAME}." (include "pelton.domain" .) }}
{{- $protocol := include "pelton.protocol" . }}
{{- $cluster := eq .Values.mode "cluster" }}
{{- $external := ne .Values.external.type "None" }}
listeners: CLIENTS://:9092{{ if $cluster }},INTERNAL://:9094{{ end }}{{ if $external }},EXTERNAL://:9095{{ end }}
advertised.listeners: CLIENTS://{{ $host }}:9092
  {{- if $cluster }},INTERNAL://{{ $host }}:9094{{ end }}
  {{- if $external }},EXTERNAL://${env:EXTERNAL_ADDRESS}{{ end }}
listener.security.protocol.map: {{ "CLIENTS:*,INTERNAL:*,EXTERNAL:*,CONTROLLER:*" | replace "*" $protocol }}
inter.broker.listener.name: {{ $cluster | ternary "INTERNAL" "CLIENTS" }}
pelton.metrics.listener: ":9404"
log.dirs: {{ include "pelton.logDirs" .Values.broker }}
{{- if .Values.external.tlsSecretName }}
listener.name.external.ssl.keystore.key: ${dir:/etc/pelton/external-tls:tls.key}
listener.name.external.ssl.keystore.certificate.chain: ${dir:/etc/pelton/external-tls:tls.crt}
{{- end }}
{{- if $cluster }}
process.roles: broker
{{- end }}
{{- if .Values.racks.enabled }}
broker.rack: ${env:RACK}
{{- end }}
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-512{{ range .Values.auth.extraMechanisms }},{{ . }}{{ end }}
{{- if $cluster }}
sasl.mechanism.inter.broker.protocol: PLAIN
listener.name.internal.sasl.enabled.mechanisms: PLAIN
listener.name.internal.plain.sasl.jaas.config: {{ include "pelton.nodeLogin" . }}
{{- else }}
pelton.scram.initial.users: SCRAM-SHA-512=[name=admin,password="${env:ADMIN_PASSWORD}"]
{{- end }}
{{- end }}
{{- end }}

{{- define "pelton.brokerDefaults" -}}
{{- if .Values.tls.secretName }}
# No node takes its principal from the certificate, so a renewal may change the names.
ssl.allow.dn.changes: true
ssl.allow.san.changes: true
{{- end }}
{{- if not (dig "resources" "limits" "cpu" "" .Values.broker) }}
# Without a CPU limit, the broker would pin a shard to every core of the node.
pelton.pin.shards: false
{{- if dig "resources" "requests" "cpu" "" .Values.broker }}
pelton.shards: ${env:CPU_REQUEST}
{{- end }}
{{- end }}
{{- if eq .Values.mode "cluster" }}
default.replication.factor: 3
min.insync.replicas: 2
pelton.failover.fast: true
# At the first start, the controllers may still be waiting for their image and their volumes.
initial.broker.registration.timeout.ms: 600000
{{- end }}
{{- end }}

{{- define "pelton.brokerFiles" -}}
server.properties: |
  {{- include "pelton.properties" (dict "user" .Values.broker.config
    "fixed" (include "pelton.brokerKeys" . | fromYaml)
    "defaults" (include "pelton.brokerDefaults" . | fromYaml)) | trim | nindent 2 }}
client.properties: |
  bootstrap.servers={{ include "pelton.bootstrap" . }}
  {{- include "pelton.clientKeys" . | nindent 2 }}
  {{- if .Values.auth.enabled }}
  config.providers=dir
  config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
  sasl.mechanism=SCRAM-SHA-512
  sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
    username="admin" password="${dir:/etc/pelton/auth:admin}";
  {{- end }}
{{ (.Files.Glob "scripts/{passwords,start-broker,await-can-stop}.sh").AsConfig }}
{{- end }}

{{- define "pelton.controllerKeys" -}}
{{ include "pelton.commonKeys" . }}
process.roles: controller
log.dirs: {{ include "pelton.logDirs" .Values.controller }}
listeners: CONTROLLER://:9093
advertised.listeners: CONTROLLER://${env:POD_NAME}.{{ include "pelton.domain" . }}:9093
listener.security.protocol.map: CONTROLLER:{{ include "pelton.protocol" . }}
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms: PLAIN
{{- end }}
{{- end }}

{{- define "pelton.controllerFiles" -}}
{{- /* The controllers create topics, authorize changes and end sessions, so they need these keys too. */}}
{{- $shared := pick (.Values.broker.config | default dict) "default.replication.factor" "min.insync.replicas" "num.partitions"
  "unclean.leader.election.enable" "delete.topic.enable" "allow.everyone.if.no.acl.found"
  "remote.log.storage.system.enable"
  "broker.session.timeout.ms" "broker.heartbeat.interval.ms" -}}
server.properties: |
  {{- include "pelton.properties" (dict "user" .Values.controller.config
    "fixed" (include "pelton.controllerKeys" . | fromYaml)
    "defaults" (merge $shared (dict "default.replication.factor" 3 "min.insync.replicas" 2))) | trim | nindent 2 }}
client.properties: |
  {{- include "pelton.clientKeys" . | nindent 2 }}
  {{- if .Values.auth.enabled }}
  config.providers=env
  config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
  sasl.mechanism=PLAIN
  sasl.jaas.config={{ include "pelton.nodeLogin" . }}
  {{- end }}
log4j2.properties: |
  appender.console.type=Console
  appender.console.name=console
  appender.console.target=SYSTEM_ERR
  appender.console.layout.type=PatternLayout
  appender.console.layout.pattern=[%d] %p %m (%c)%n
  rootLogger.level=info
  rootLogger.appenderRef.console.ref=console
{{ (.Files.Glob "scripts/{passwords,peers,renewal,start-controller}.sh").AsConfig }}
{{- end }}
