# shellcheck shell=bash
# The machinery of tools/test: it runs steps in parallel lanes, reports each one, and adds up their results.
#
# A step writes its output to build/test-logs/NAME.log. When it ends, it writes one tab-separated line to NAME.result:
# part, passed, failed, skipped, seconds and processor seconds. Other lanes wait for that file.

logs=build/test-logs

file_of() { echo "$logs/${1// /-}.$2"; }

# Prints one line for each failed case of a log.
failed_cases() {
  grep -aE '^failed  |^\[  FAILED  \] .* ms\)$|^FAIL |^FAILED: |^not run: |^ *[0-9]+/[0-9]+ .* (FAIL|TIMEOUT) ' "$1" |
    cut -c1-300 | sort -u | head -n 20
}

# Prints the parts of a log that explain a failure.
failure_details() {
  grep -aE "Failure|^\\[  FAILED|ERROR: |runtime error|^FAIL|^failed  " -A 14 "$1" | cut -c1-300 |
    head -n 120 | sed 's/^/   ! /'
  tail -n 20 "$1" | cut -c1-300 | sed 's/^/   | /'
}

# Waits for a step of any lane, and succeeds if that step passed. The name "-" stands for no step.
passes() {
  [ "$1" != - ] || return 0
  local result failed
  result=$(file_of "$1" result)
  until [ -s "$result" ]; do sleep 0.5; done
  read -r _ _ failed _ <"$result"
  [ "$failed" -eq 0 ]
}

# step PART NAME PREREQUISITE COMMAND...
# The output of the command ends in "N passed, N failed, N skipped". Without that line, it counts as one test.
step() {
  local part=$1 name=$2 prerequisite=$3 log code=1 times="0 0 0" TIMEFORMAT='%0R %0U %0S'
  log=$(file_of "$name" log)
  shift 3
  if passes "$prerequisite"; then
    times=$({ time "$@" >"$log" 2>&1; } 2>&1)
    code=$?
  else
    echo "not run: the step \"$prerequisite\" failed" >"$log"
  fi
  local seconds user system passed failed skipped
  read -r seconds user system < <(tail -n 1 <<<"$times")
  read -r passed failed skipped < <(grep -aoE '[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?' "$log" | tail -n 1 |
    sed -E 's/[^0-9]+/ /g')
  : "${passed:=$((code == 0))}" "${failed:=0}" "${skipped:=0}"
  [ "$code" -ne 0 ] && [ "$failed" -eq 0 ] && failed=1

  local report="== $name"$'\n'
  if [ "$failed" -gt 0 ]; then
    report+=$(failure_details "$log")$'\n'
    { echo "$name (see $log)"; failed_cases "$log" | sed 's/^/    /'; } >>"$logs/failures"
  fi
  if [ "$skipped" -gt 0 ]; then
    report+=$(grep -aE '^(SKIP|skipped)' -A 1 "$log" | cut -c1-300 | sed 's/^/   /')$'\n'
    local avoidable=$((skipped - $(grep -ac 'impossible here: ' "$log")))
    if [ -n "${CI:-}" ] && [ "$failed" -eq 0 ] && [ "$avoidable" -gt 0 ]; then
      failed=$avoidable skipped=$((skipped - avoidable))
      echo "$name: $avoidable could not run (see $log)" >>"$logs/failures"
    fi
  fi
  # One write keeps the reports of different lanes apart.
  printf '%s   %s\n' "$report" "$passed passed, $failed failed, $skipped skipped in $seconds s"
  printf '%s\t%s\t%s\t%s\t%s\t%s\n' "$part" "$passed" "$failed" "$skipped" "$seconds" $((user + system)) \
    >"$(file_of "$name" result)"
}

# Prints the tests that GoogleTest skipped, with their reasons. Meson counts them as passed.
skipped_by_googletest() {
  awk '/: Skipped$/ { getline why }
    /^\[  SKIPPED \] .* ms\)$/ { print "skipped " $4; print "    " why }' "$1"
}

# meson_test DIR NAME ARGUMENT...: runs meson's tests and prints their summary in the form that `step` reads.
meson_test() {
  local dir=$1 name=$2 out code skips
  shift 2
  out=$(meson test -C "$dir" --no-rebuild --print-errorlogs --num-processes 2 --timeout-multiplier 10 \
    --logbase "$name" "$@" 2>&1)
  code=$?
  skips=$(skipped_by_googletest "$dir/meson-logs/$name.txt")
  printf '%s\n%s\n' "$out" "$skips"
  awk '/^Ok: / { passed = $2 } /^(Fail|Timeout): / { failed += $2 } /^Skipped: / { skipped += $2 }
    /^skipped / { skipped++ }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' <<<"$out"$'\n'"$skips"
  return $code
}

# Runs the named functions at the same time and waits for all of them.
run_lanes() {
  mkdir -p "$logs"
  rm -f "$logs"/*.result "$logs/failures"
  lanes=()
  set -m # Each lane gets a process group, so that it can be stopped together with this script.
  for lane in "$@"; do
    { "$lane"; exit 0; } </dev/null &
    lanes+=($!)
  done
  set +m
  trap 'kill -- "${lanes[@]/#/-}" 2>/dev/null' EXIT
  for _ in "${lanes[@]}"; do
    wait -n && continue
    echo "a lane ended with status $?, so some steps did not run" >>"$logs/failures"
    printf 'lanes\t0\t1\t0\t0\t0\n' >"$logs/lanes.result"
    return # The other lanes may be waiting for one of those steps.
  done
}

# Prints the time of each part, the failures and the totals. It fails if any step did.
summarize() {
  echo "Time by part (parts overlap, and the whole run took $SECONDS s):"
  awk '{ seconds[$1] += $5; processor[$1] += $6 }
    END { for (part in seconds) printf "  %-14s %5d s, CPU %5d s\n", part, seconds[part], processor[part] }' \
    "$logs"/*.result | sort
  [ ! -s "$logs/failures" ] || { echo "Failed:"; sed 's/^/  /' "$logs/failures"; }
  awk '{ passed += $2; failed += $3; skipped += $4 }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$logs"/*.result
}
