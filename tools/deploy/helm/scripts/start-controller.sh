# shellcheck shell=bash
# Formats a new volume and starts the controller. The start script of apache/kafka is not used, because it needs a
# writable root and cannot create SCRAM users.
set -eu
# shellcheck source=tools/deploy/helm/scripts/passwords.sh
source /etc/pelton/config/passwords.sh

if [ -d /etc/pelton/tls ] && ! grep -q 'BEGIN PRIVATE KEY' /etc/pelton/tls/tls.key; then
  echo "tls.key must be an unencrypted PKCS#8 key. With cert-manager, set privateKey.encoding to PKCS8." >&2
  exit 2
fi
export NODE_ID=$((1000 + ${POD_NAME##*-}))
config=/etc/pelton/config/server.properties
java=(java -XX:+ExitOnOutOfMemoryError -Dlog4j2.configurationFile=/etc/pelton/config/log4j2.properties
  -cp '/opt/kafka/libs/*')

if [ ! -e /var/lib/kafka/data/logs/meta.properties ]; then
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
exec "${java[@]}" kafka.Kafka $config
