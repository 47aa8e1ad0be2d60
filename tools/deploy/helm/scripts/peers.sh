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

other_controllers_listen() {
  local index pod
  for ((index = 0; index < CONTROLLERS; index++)); do
    pod=${POD_NAME%-*}-$index
    [ "$pod" = "$POD_NAME" ] || timeout 2 bash -c ': <>"/dev/tcp/$0/9093"' "$pod.$DOMAIN" 2>/dev/null || return 1
  done
}

# Succeeds if the other controllers that have the leader's whole log are a majority of the quorum.
majority_has_the_log() {
  java -Xmx128m -cp '/opt/kafka/libs/*' org.apache.kafka.tools.MetadataQuorumCommand \
    --command-config /etc/pelton/config/client.properties --bootstrap-controller "$CONTROLLER_ADDRESSES" \
    describe --replication |
    awk -v self="$NODE_ID" -v voters="$CONTROLLERS" '
      $NF ~ /^(Leader|Follower)$/ && $1 != self && $(NF - 3) == 0 { complete++ }
      END { exit complete * 2 <= voters }'
}
