# shellcheck shell=bash disable=SC2016  # The inner shells expand their own arguments.
# Functions with which a controller looks at the other nodes. Apache Kafka's image promises neither curl nor openssl.

# Prints the status with which broker $1 responds to the probe $2, or nothing. Every cluster has the brokers 0 to 2.
probe_broker() {
  local name=${POD_NAME%-controller-*}
  timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/9404" && printf "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n" "$1" >&3 &&
    read -r _ status _ <&3 && echo "$status"' "$name-broker-$1.$name-pods.$DOMAIN" "$2" 2>/dev/null || true
}

# Prints the name of a ready broker.
ready_broker() {
  local index
  for index in 0 1 2; do
    if [ "$(probe_broker $index /ready)" = 200 ]; then
      echo "${POD_NAME%-controller-*}-broker-$index"
      return 0
    fi
  done
  return 1
}

# Succeeds if two of those brokers say that they hold no copy of the metadata, and none says anything else.
cluster_is_new() {
  local index statuses=
  for index in 0 1 2; do statuses+=$(probe_broker $index /new); done
  [[ $statuses = 200200 || $statuses = 200200200 ]]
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

# Returns when this controller may format its empty volume. With an empty log, it could otherwise help to elect a leader
# that lacks committed records. Without another controller, the query of the quorum would only wait for its timeout.
await_safe_format() {
  local waited=0
  until cluster_is_new || { [ -n "$(listening_controllers)" ] && majority_has_the_log; }; do
    if ((waited++ % 5 == 0)); then
      echo "This volume is empty. Waiting until a majority of the controllers is up and has the whole metadata log," \
        "or until two of the brokers 0 to 2 have started and none of them holds a copy of the metadata." \
        "See \"Replace a controller\" in docs/kubernetes.md." >&2
    fi
    sleep 2
  done
}
