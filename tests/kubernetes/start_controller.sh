#!/bin/bash
# The command of the substitute for apache/kafka. It has the rules that the original has for a controller, and lets
# the same Java class turn the variables into a file and format the volume.
set -eu

if [ -n "${KAFKA_ADVERTISED_LISTENERS:-}" ]; then
  echo "apache/kafka rejects KAFKA_ADVERTISED_LISTENERS for a controller." >&2
  exit 1
fi
export CLASSPATH='/opt/kafka/libs/*'
if ! output=$(java kafka.docker.KafkaDockerWrapper setup --default-configs-dir /etc/kafka/docker \
  --mounted-configs-dir /mnt/shared/config --final-configs-dir /opt/kafka/config 2>&1); then
  echo "$output"
  [[ $output == *"already formatted"* ]]
fi
read -ra heap <<<"${KAFKA_HEAP_OPTS:-}"
exec java "${heap[@]}" kafka.Kafka /opt/kafka/config/server.properties
