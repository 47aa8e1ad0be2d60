# shellcheck shell=bash
# Formats a new volume and starts the controller. The start script of apache/kafka is not used, because it needs a
# writable root and cannot create SCRAM users.
set -eu
# shellcheck source=tools/deploy/helm/scripts/passwords.sh
source /etc/pelton/config/passwords.sh
# shellcheck source=tools/deploy/helm/scripts/peers.sh
source /etc/pelton/config/peers.sh
# shellcheck source=tools/deploy/helm/scripts/renewal.sh
source /etc/pelton/config/renewal.sh

# Process 1 ignores a signal that has no handler.
trap 'exit 143' TERM
[ ! -d $tls ] || check_key_format >&2 || exit 2
export NODE_ID=$((1000 + ${POD_NAME##*-}))
config=/etc/pelton/config/server.properties
java=(java -XX:+ExitOnOutOfMemoryError -Dlog4j2.configurationFile=/etc/pelton/config/log4j2.properties
  -cp '/opt/kafka/libs/*')

if [ ! -e /var/lib/kafka/data/logs/meta.properties ]; then
  await_safe_format
  # A file of arguments keeps the password out of the process list.
  {
    printf '%s\n' format "--config=$config" "--cluster-id=$CLUSTER_ID"
    # An image newer than 4.4 would select feature levels that Pelton lacks. An older image does not know this version.
    case $(echo /opt/kafka/libs/kafka-clients-*.jar) in
      */kafka-clients-4.[4-9].* | */kafka-clients-4.[1-9][0-9].* | */kafka-clients-[5-9].?.?.jar)
        echo --release-version=4.4 ;;
    esac
    [ ! -v ADMIN_PASSWORD ] || printf '%s\n' --add-scram "SCRAM-SHA-512=[name=admin,password=$ADMIN_PASSWORD]"
  } >/tmp/format
  # The standard output would show the SCRAM credential.
  "${java[@]}" kafka.tools.StorageTool @/tmp/format >/dev/null
  rm /tmp/format
fi
[ -d $tls ] || exec "${java[@]}" kafka.Kafka $config

# This shell remains process 1, because the JVM would not reap orphans. Kubernetes restarts the container when it ends.
remember_tls_files
set +e
"${java[@]}" kafka.Kafka $config &
controller=$!
trap 'kill $controller; wait $controller; exit $?' TERM
{ await_renewal && echo "Restarting to load the changed TLS Secret." && kill $controller; } >&2 &
wait $controller
