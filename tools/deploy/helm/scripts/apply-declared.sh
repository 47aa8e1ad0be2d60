# shellcheck shell=bash
# Runs pelton-cli apply with these options. Helm has reformatted the file, so an error is followed by its line.
set -o pipefail

file=/etc/pelton/declared/declared.yaml
pelton-cli apply $file "$@" 2>&1 | while IFS= read -r message; do
  echo "$message"
  if [[ $message =~ declared\.yaml:([0-9]+): ]]; then sed -n "${BASH_REMATCH[1]}s/^ */    /p" $file; fi
done
