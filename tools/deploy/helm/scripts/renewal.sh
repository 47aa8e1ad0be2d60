# shellcheck shell=bash
# Decides when a controller restarts for a renewed certificate. Apache Kafka reloads a listener's certificate only
# after a change in the metadata log, which an expired quorum cannot commit, and never reloads its Raft client's CAs.

tls=/etc/pelton/tls

tls_files() { cat "$tls"/{tls.key,tls.crt,ca.crt}; }

first_certificate() { awk '/END CERTIFICATE/ { exit } found; /BEGIN CERTIFICATE/ { found = 1 }' | tr -d ' \r\n'; }

print_certificates() { timeout 60 keytool -J-Xmx32m -printcert -rfc "$@" 2>/dev/null; }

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
  local file broker certificate
  check_key_format || return
  for file in tls.crt ca.crt; do
    print_certificates -file "$tls/$file" >/dev/null || { echo "keytool cannot read $file." && return 1; }
  done
  broker=$(ready_broker) || return 0
  certificate=$(first_certificate <"$tls/tls.crt")
  if [ "$certificate" = "$loaded_certificate" ]; then
    [ "$(cat "$tls/tls.key")" = "$loaded_key" ] || { echo "tls.key has changed without tls.crt." && return 1; }
  elif [ "$(print_certificates -sslserver "$broker.$DOMAIN:9094" | first_certificate)" != "$certificate" ]; then
    echo "$broker has not loaded it. If that lasts, see the broker's log."
    return 1
  fi
}

# The controllers may be unable to talk to each other, so the clock keeps their restarts apart: each has the first 5 s
# of its own 20 s. The others must also have been up for SETTLE_SECONDS. That condition ends after 10 minutes, because
# a short loss of the quorum is better than an expired certificate.
await_restart_slot() {
  local now start last_down
  start=$(date +%s)
  last_down=$start
  while sleep 1; do
    other_controllers_listen || last_down=$(date +%s)
    now=$(date +%s)
    ((now / 20 % CONTROLLERS == ${POD_NAME##*-} && now % 20 < 5)) || continue
    ((now - last_down <= SETTLE_SECONDS + 1 && now - start < 600)) || return 0
  done
}

# Returns when the controller should restart.
await_renewal() {
  local files reason
  while true; do
    sleep 5
    files=$(tls_files)
    [ "$files" != "$loaded_files" ] || continue
    if reason=$(check_renewal); then
      echo "The TLS Secret has changed. This controller restarts when the others are up."
      await_restart_slot
      [ "$(tls_files)" != "$files" ] || return 0
    else
      echo "Not using the changed TLS Secret: $reason Correct the Secret, or delete this pod to use it anyway."
      sleep 30
    fi
  done
}
