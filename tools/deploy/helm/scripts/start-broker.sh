# shellcheck shell=bash
# Exports the values of server.properties that differ between pods, and starts the broker.
set -eu
# shellcheck source=tools/deploy/helm/scripts/passwords.sh
source /etc/pelton/config/passwords.sh

if [ -v RACK ] && [ -z "$RACK" ]; then
  echo "racks.enabled is set, but this pod has not inherited the label in racks.label from its node." >&2
  exit 2
fi
export NODE_ID=${POD_NAME##*-}
if [ -v EXTERNAL_HOST ]; then
  host=${EXTERNAL_HOST//'{id}'/$NODE_ID} port=9095
  [[ $host != *:* ]] || host="[$host]"
  [ ! -v FIRST_NODE_PORT ] || port=$((FIRST_NODE_PORT + NODE_ID))
  export EXTERNAL_ADDRESS=$host:$port
fi
exec pelton /etc/pelton/config/server.properties
