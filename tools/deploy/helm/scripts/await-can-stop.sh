# shellcheck shell=bash
# Waits up to $1 seconds while partitions need this broker. A rolling update does not wait for a failed broker that
# it has not reached yet, so readiness alone does not protect the minimum ISR.

probe() { timeout 5 wget -q -Y off -O /dev/null "http://127.0.0.1:9404/$1"; }

while ((SECONDS < $1)) && probe ready && ! probe can-stop; do sleep 1; done
