# shellcheck shell=bash
# Fails if a broker with an ID of REPLICAS or higher still has replicas.
# The kubelet sets a variable for each existing Service. Unlike Helm's lookup, that also works in a rollback and with
# tools that only render the chart. An upgrade that removes no broker does not need a working cluster.

status=0
for variable in $(compgen -e); do
  [[ $variable =~ ^${SERVICE_PREFIX}_([0-9]+)_SERVICE_HOST$ ]] || continue
  id=${BASH_REMATCH[1]}
  ((id >= REPLICAS)) || continue
  pelton-cli broker is-empty "$id" --command-config /etc/pelton/config/client.properties
  case $? in
    0) continue ;;
    4) echo "Refusing to remove broker $id, which has replicas. First run: pelton-cli broker drain $id --execute" ;;
    *) echo "Refusing to remove broker $id, because its replicas could not be checked." ;;
  esac
  status=1
done
exit $status
