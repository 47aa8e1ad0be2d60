# shellcheck shell=bash
# Exports ADMIN_PASSWORD and NODE_PASSWORD if logins are on. They become parts of JAAS entries and SCRAM options.

if [ -d /etc/pelton/auth ]; then
  for user in admin node; do
    password=$(cat "/etc/pelton/auth/$user" || true)
    if [[ ! $password =~ ^[A-Za-z0-9+/=_.@%:!-]+$ ]]; then
      echo "The Secret in auth.secretName needs the key \"$user\", with only letters, digits and +/=_.@%:!-" >&2
      exit 2
    fi
    export "${user^^}_PASSWORD=$password"
  done
fi
