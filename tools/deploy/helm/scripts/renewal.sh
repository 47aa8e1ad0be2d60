# shellcheck shell=bash
# Decides when a controller restarts for a renewed certificate. Apache Kafka reloads a listener's certificate only
# after a change in the metadata log, which an expired quorum cannot commit, and never reloads its Raft client's CAs.

tls=/etc/pelton/tls

tls_files() { cat "$tls"/{tls.key,tls.crt,ca.crt}; }

first_certificate() { awk '/END CERTIFICATE/ { exit } found; /BEGIN CERTIFICATE/ { found = 1 }' | tr -d ' \r\n'; }

presented_by() {
  JAVA_TOOL_OPTIONS='' timeout 60 keytool -J-Xmx32m -printcert -rfc -sslserver "$1" 2>/dev/null | first_certificate
}

check_key_format() {
  grep -q 'BEGIN PRIVATE KEY' "$tls/tls.key" && return
  echo "tls.key must be an unencrypted PKCS#8 key. With cert-manager, set privateKey.encoding to PKCS8."
  return 1
}

# Call this before the JVM reads the files.
remember_tls_files() {
  loaded_files=$(tls_files) loaded_key=$(cat "$tls/tls.key") loaded_certificate=$(first_certificate <"$tls/tls.crt")
}

# Prints why the files are unusable, and then fails. Java would start even with a key that does not match the
# certificate. The brokers reject such a pair, so a controller takes only a certificate that a broker presents.
check_renewal() {
  local broker certificate
  check_key_format || return
  broker=$(ready_broker) || return 0
  certificate=$(first_certificate <"$tls/tls.crt")
  if [ "$certificate" = "$loaded_certificate" ]; then
    [ "$(cat "$tls/tls.key")" = "$loaded_key" ] || { echo "tls.key has changed without tls.crt." && return 1; }
  elif [ "$(presented_by "$broker.$DOMAIN:9094")" != "$certificate" ]; then
    echo "$broker has not loaded it. If that lasts, see the broker's log."
    return 1
  fi
  kafka_tool ClusterTool cluster-id -b "$broker.$DOMAIN:9094" -c /etc/pelton/config/client.properties >&2 && return
  echo "A connection to $broker fails with it. Check ca.crt, and the certificate's chain, names and dates."
  return 1
}

# quorum_allows_restart PEERS SECONDS_WAITED: a working quorum must survive the restart. If no leader responds, as after
# an expiry, the others only need to listen, and after 10 minutes not even that.
quorum_allows_restart() {
  ((CONTROLLERS > 1)) || return 0
  ((${#1} * 2 > CONTROLLERS || $2 >= 600)) || return 1
  majority_has_the_log 2>/dev/null
  (($? != 1))
}

# The controllers may be unable to talk to each other, so the clock keeps their restarts apart: each has the first 5 s
# of its own 20 s. The wait takes at least SETTLE_SECONDS, and fails if the peers in $1 change.
await_slot() {
  local now start
  start=$(date +%s)
  while sleep 1 && [ "$(listening_controllers)" = "$1" ]; do
    now=$(date +%s)
    ((now - start < SETTLE_SECONDS || now / 20 % CONTROLLERS != ${POD_NAME##*-} || now % 20 >= 5)) || return 0
  done
  return 1
}

# Returns when the controller should restart.
await_renewal() {
  local files checked='' checked_at reason peers
  while true; do
    sleep 10
    files=$(tls_files)
    [ "$files" != "$loaded_files" ] || continue
    if [ "$files" != "$checked" ]; then
      if ! reason=$(check_renewal); then
        echo "Not using the changed TLS Secret: $reason Correct the Secret, or delete this pod to use it anyway."
        sleep 30
        continue
      fi
      echo "The TLS Secret has changed. This controller restarts when the quorum can do without it."
      checked=$files checked_at=$(date +%s)
    fi
    peers=$(listening_controllers)
    if ! quorum_allows_restart "$peers" $(($(date +%s) - checked_at)); then
      sleep 20
    elif await_slot "$peers" && [ "$(tls_files)" = "$checked" ]; then
      return 0
    fi
  done
}
