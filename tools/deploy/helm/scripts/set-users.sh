# shellcheck shell=bash
# Sets the password of each user in the mounted Secret. After an installation, the brokers may still be starting.
shopt -s nullglob

for file in /etc/pelton/users/*; do
  user=${file##*/}
  if [[ $user == admin || $user == node ]]; then
    echo "The user \"$user\" belongs in auth.secretName, not in auth.usersSecretName." >&2
    exit 2
  fi
  until pelton-cli user set "$user" --password-file "$file" --command-config /etc/pelton/config/client.properties; do
    (($? == 1 && SECONDS < 600)) || exit 1
    sleep 2
  done
done
