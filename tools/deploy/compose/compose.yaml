# Three Pelton brokers and three Apache Kafka controllers: docker compose up --wait
# Clients on the host use localhost:9092, and other containers use broker-1:19092. See docs/containers.md.
name: pelton

x-cluster-settings: &cluster-settings
  CLUSTER_ID: "${CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}"
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: "101@controller-1:9093,102@controller-2:9093,103@controller-3:9093"
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

x-controller-settings: &controller-settings
  <<: *cluster-settings
  KAFKA_PROCESS_ROLES: controller
  KAFKA_LISTENERS: "CONTROLLER://:9093"
  KAFKA_HEAP_OPTS: -Xms64m -Xmx512m

x-broker-settings: &broker-settings
  <<: *cluster-settings
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: "HOST://:9092,INTERNAL://:19092"
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT"
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: 300000
  KAFKA_PELTON_FAILOVER_FAST: "true"
  KAFKA_PELTON_METRICS_LISTENER: "0.0.0.0:9404"
  KAFKA_PELTON_STATUS_PAGE: "on"
  # The brokers share the host's cores.
  KAFKA_PELTON_SHARDS: 2
  KAFKA_PELTON_PIN_SHARDS: "false"

# The start script of this image writes to /opt/kafka, so its root cannot be read-only.
x-controller: &controller
  image: "${CONTROLLER_IMAGE:-apache/kafka:4.4.0}"
  healthcheck:
    test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9093"]
    interval: 5s
    timeout: 5s
    start_period: 5m
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  restart: unless-stopped
  stop_grace_period: 1m

x-broker: &broker
  image: pelton
  pull_policy: never
  # Compose stops the brokers first, so that they can hand their partitions over.
  depends_on: [controller-1, controller-2, controller-3]
  healthcheck:
    test: [CMD, wget, -q, -Y, "off", -O, "-", "http://127.0.0.1:9404/caught-up"]
    interval: 5s
    timeout: 5s
    start_period: 5m
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  restart: unless-stopped
  stop_grace_period: 1m

services:
  controller-1:
    <<: *controller
    hostname: controller-1
    environment:
      <<: *controller-settings
      KAFKA_NODE_ID: 101
    volumes: ["controller-1:/var/lib/kafka/data"]

  controller-2:
    <<: *controller
    hostname: controller-2
    environment:
      <<: *controller-settings
      KAFKA_NODE_ID: 102
    volumes: ["controller-2:/var/lib/kafka/data"]

  controller-3:
    <<: *controller
    hostname: controller-3
    environment:
      <<: *controller-settings
      KAFKA_NODE_ID: 103
    volumes: ["controller-3:/var/lib/kafka/data"]

  broker-1:
    <<: *broker
    # If the image is missing, Compose builds it once for all brokers.
    build: {context: ../../.., dockerfile: Containerfile}
    environment:
      <<: *broker-settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:9092,INTERNAL://broker-1:19092"
    # The listeners have no authentication, so they are published on loopback only.
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9404:9404"]
    volumes: ["broker-1:/var/lib/kafka/data"]

  broker-2:
    <<: *broker
    environment:
      <<: *broker-settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:9093,INTERNAL://broker-2:19092"
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9405:9404"]
    volumes: ["broker-2:/var/lib/kafka/data"]

  broker-3:
    <<: *broker
    environment:
      <<: *broker-settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:9094,INTERNAL://broker-3:19092"
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9406:9404"]
    volumes: ["broker-3:/var/lib/kafka/data"]

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
