# See docs/kubernetes.md.

# "single" is one broker without a JVM. "cluster" has several brokers and Apache Kafka controllers.
mode: single
# By default, the ID is derived from the namespace and the name of the release.
clusterId: ""
clusterDomain: cluster.local

broker:
  # The number of brokers in a cluster. Their IDs start at 0.
  replicas: 3
  image: {repository: pelton, tag: latest, pullPolicy: IfNotPresent}
  # Further keys for server.properties, such as "log.retention.hours: 24". Quote numbers of more than 15 digits.
  config: {}
  # The broker starts one shard for each core of its CPU limit, or else of its CPU request.
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  # Each volume has this size and is one log directory. None of these values can change later.
  storage: {volumes: 1, size: 20Gi, className: ""}
  # Replaces the profile of podSecurityContext for the broker's container, for example to allow io_uring.
  seccompProfile: {}
  # How long a broker of a cluster delays its shutdown while partitions need it for their minimum ISR.
  stopWaitSeconds: 120
  # How long the shutdown itself may take.
  shutdownSeconds: 120
  # The pause after each pod of a rolling update.
  minReadySeconds: 5
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  # These lists have the syntax of a pod. "config" can refer to a variable as ${env:NAME}, and to a file below
  # /etc/pelton as ${dir:FOLDER:FILE}.
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  # Further containers. Their securityContext defaults to the broker's, which has a read-only root. A sidecar gets
  # SIGTERM before the broker has stopped. To outlast it, use an init container with "restartPolicy: Always".
  initContainers: []
  sidecars: []

controller:
  # 1, 3 or 5, which cannot change later. Their IDs start at 1000.
  replicas: 3
  # The image needs bash, BusyBox or its equivalents, java, keytool and the jars in /opt/kafka/libs.
  image: {repository: apache/kafka, tag: 4.4.0, pullPolicy: IfNotPresent}
  # Further keys for the controllers, such as broker.session.timeout.ms.
  config: {}
  javaOptions: -XX:MaxRAMPercentage=60 -XX:+UseG1GC
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
  storage: {size: 5Gi, className: ""}
  # A controller is ready when its port is open, and uses this pause of a rolling update or a renewal to catch up.
  minReadySeconds: 15
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  initContainers: []
  sidecars: []

# The pods of Helm's hooks. They would never end with a sidecar that a service mesh has injected.
jobs:
  podLabels: {}
  podAnnotations: {}

# Topics, settings, ACLs and quotas in the format of docs/apply.md, or such a file: --set-file declared=FILE
declared: null

# With "required", two brokers or two controllers never share a node.
spreading: preferred
racks:
  # Spreads the pods evenly over the values of a node label, and uses the value as broker.rack.
  enabled: false
  # The pods must inherit this label from their nodes, as they do since Kubernetes 1.35.
  label: topology.kubernetes.io/zone
disruptionBudget:
  # In a cluster, evictions then take only one broker and one controller at a time.
  enabled: true

tls:
  # A Secret with tls.crt, tls.key (PKCS#8) and ca.crt. It turns TLS on for all Kafka listeners.
  secretName: ""
auth:
  # Requires SCRAM-SHA-512 logins and enforces ACLs. A cluster also needs TLS.
  enabled: false
  # A Secret with the passwords "admin" and "node". By default, the chart generates one.
  secretName: ""
  # A Secret with a password under the name of each further user. Each installation and upgrade applies it.
  usersSecretName: ""
  # Further SASL mechanisms for clients, such as OAUTHBEARER and GSSAPI. Their settings go in broker.config.
  extraMechanisms: []

external:
  # None, NodePort or LoadBalancer. Each broker gets a Service of this type.
  type: None
  # The advertised host, in which {id} is the broker's ID. For NodePort, the default is the IP address of the node.
  host: ""
  # The node port of broker 0. The other brokers use the following ports. Load balancers use port 9095.
  firstNodePort: 30092
  # Annotations of the Services. Their values may contain {id}.
  annotations: {}
  # The client networks that load balancers admit.
  sourceRanges: []
  # A Secret with tls.crt and tls.key for the external listener. The default is tls.secretName.
  tlsSecretName: ""
  # Permits access from outside without TLS or without logins.
  allowInsecure: false

serviceAccount:
  create: false
  # A created account is named after the release by default. Otherwise, the default is the account "default".
  name: ""
  annotations: {}
  # Mounts the token for the Kubernetes API, which only a sidecar might need.
  mountToken: false

networkPolicy:
  # Closes all ports to pods of other releases, except for the external listener and the two below.
  enabled: false
  # The peers that may reach port 9092, in the syntax of a NetworkPolicy. The default is the pods of the namespace.
  clients: []
  # The peers that may reach port 9404, such as Prometheus. The default is the pods of the namespace.
  metrics: []

# These resources need the Prometheus Operator.
prometheus:
  podMonitor: false
  # The content of a PrometheusRule: --set-file prometheus.rules=tools/monitoring/alerts.yml
  rules: ""
  labels: {}

imagePullSecrets: []
# Set the three IDs to null on a platform that assigns them, such as OpenShift.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
