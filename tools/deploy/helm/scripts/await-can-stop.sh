# shellcheck shell=bash
# Waits up to $1 seconds while partitions need this broker. A rolling update does not wait for a failed broker that
# it has not reached yet, so readiness alone does not protect the minimum ISR.

probe() { timeout 5 wget -q -Y off -O /dev/null "http://127.0.0.1:9404/$1"; }

# A broker that stays unready serves no partition, but a busy one can fail a single probe.
unready=0
while ((SECONDS < $1 && unready < 5)) && ! probe can-stop; do
  if probe ready; then unready=0; else unready=$((unready + 1)); fi
  sleep 1
done
