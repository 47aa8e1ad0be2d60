# shellcheck shell=bash
# Fails if an upgrade changes a setting that a different value in the metadata log would override. BROKER_SETTINGS and
# CONTROLLER_SETTINGS hold the new lines. The mounted files are still those of the running release.

mounts=${1:-/etc/pelton}
# The keys of these tables are NAME for a setting of the brokers, and TOPIC/NAME for one of a topic.
declare -A wanted source_key
# An internal topic stores these settings when it is created.
declare -A topic_settings=(
  [offsets.topic.segment.bytes]=__consumer_offsets/segment.bytes
  [rlmm.config.remote.log.metadata.topic.min.isr]=__remote_log_metadata/min.insync.replicas
  [rlmm.config.remote.log.metadata.topic.retention.ms]=__remote_log_metadata/retention.ms
  [share.coordinator.state.topic.min.isr]=__share_group_state/min.insync.replicas
  [share.coordinator.state.topic.segment.bytes]=__share_group_state/segment.bytes
  [transaction.state.log.min.isr]=__transaction_state/min.insync.replicas
  [transaction.state.log.segment.bytes]=__transaction_state/segment.bytes
)

# add_changes LINES FILE: records the changed settings under the names that the metadata log uses.
add_changes() {
  local line key value name factor
  [ -e "$2" ] || return 0
  while IFS= read -r line; do
    if [ -z "$line" ] || grep -qxF -e "$line" "$2"; then continue; fi
    key=${line%%=*} value=${line#*=}
    name=${topic_settings[$key]:-$key}
    if [[ $key =~ ^log\.(retention|roll|roll\.jitter)\.(hours|minutes)$ ]]; then
      name=${key%.*}.ms factor=3600000
      [[ $key == *.hours ]] || factor=60000
      if [[ $value == -* ]]; then value=-1; elif [[ $value =~ ^[0-9]+$ ]]; then value=$((10#$value * factor)); fi
    fi
    wanted[$name]=${value//\\\\/\\} source_key[$name]=$key
  done <<<"$1"
}

normalized() { tr -d ' ' <<<"${1,,}"; }

cli() { pelton-cli "$@" --command-config "$mounts/config/client.properties"; }

# check ORIGIN [NAME]: compares the changes with the stored values of one origin. It fails if it cannot read them.
check() {
  local table name origin stored value prefix='' command="pelton-cli config set --$*"
  [ "$1" != topic ] || prefix=$2/
  table=$(cli config get "--$1" "${@:2}") || return
  while read -r name origin stored; do
    [[ $origin == "$1" && ${wanted[$prefix$name]+set} ]] || continue
    value=${wanted[$prefix$name]}
    [ "$(normalized "$stored")" != "$(normalized "${value:--}")" ] || continue
    echo "Refusing to change ${source_key[$prefix$name]}, because the stored value $name=$stored would override it."
    # The value of a password or of a config provider cannot be compared.
    if [[ $stored == '(hidden)' || $value == *\$\{* ]]; then
      echo "First run: $command --delete-config $name"
    else
      printf 'First run: %s %s=%q\n' "$command" "$name" "$value"
    fi
    status=1
  done <<<"$table"
}

add_changes "${CONTROLLER_SETTINGS:-}" "$mounts/controller/server.properties"
add_changes "$BROKER_SETTINGS" "$mounts/config/server.properties"
[ -n "${!wanted[*]}" ] || exit 0

status=0
# An upgrade must be able to repair brokers that do not start. They log a warning about an overridden value later.
if ! check broker-defaults; then
  echo "The changed settings were not checked, because the stored values could not be read."
  exit 0
fi
for ((id = 0; id < REPLICAS; id++)); do
  check broker $id || echo "The stored values of broker $id were not checked."
done
for topic in $(printf '%s\n' "${!wanted[@]}" | sed -n 's#/.*##p' | sort -u); do
  check topic "$topic"
done
exit $status
