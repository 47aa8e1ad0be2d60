# shellcheck shell=bash disable=SC2016  # The inner shells expand their own arguments.
# Functions with which a controller looks at the other nodes. Apache Kafka's image promises neither curl nor openssl.

# Prints the name of a ready broker. Every cluster has these three.
ready_broker() {
  local pod
  for pod in "${POD_NAME%-controller-*}"-broker-{0,1,2}; do
    if timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/9404" && printf "GET /ready HTTP/1.1\r\nHost: localhost\r\n\r\n" >&3 &&
      read -r _ status _ <&3 && [ "$status" = 200 ]' "$pod.${pod%-broker-*}-pods.$DOMAIN" 2>/dev/null; then
      echo "$pod"
      return 0
    fi
  done
  return 1
}

# Prints one digit for each other controller whose port is open.
listening_controllers() {
  local index pod
  for ((index = 0; index < CONTROLLERS; index++)); do
    pod=${POD_NAME%-*}-$index
    [ "$pod" != "$POD_NAME" ] || continue
    if timeout 2 bash -c ': <>"/dev/tcp/$0/9093"' "$pod.$DOMAIN" 2>/dev/null; then echo -n $index; fi
  done
}

# A tool shares the controller's memory limit, and must not start the controller's agents.
kafka_tool() {
  env -u JDK_JAVA_OPTIONS -u JAVA_TOOL_OPTIONS java -Xmx48m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
    -cp '/opt/kafka/libs/*' "org.apache.kafka.tools.$1" "${@:2}"
}

# Succeeds if the other controllers that have the leader's whole log are a majority of the quorum. The status is 1 if
# they are too few, and 2 if no leader responds.
majority_has_the_log() {
  kafka_tool MetadataQuorumCommand --command-config /etc/pelton/config/client.properties \
    --bootstrap-controller "$CONTROLLER_ADDRESSES" describe --replication |
    awk -v self="$NODE_ID" -v voters="$CONTROLLERS" '
      $NF == "Leader" { led = 1 }
      $NF ~ /^(Leader|Follower)$/ && $1 != self && $(NF - 3) == 0 { complete++ }
      END { exit led ? (complete * 2 <= voters) : 2 }'
}
