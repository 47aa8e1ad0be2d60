# shellcheck shell=bash disable=SC2154
# The machinery of tools/test: it runs steps in parallel lanes, reports each one, and adds up their results.
#
# A step writes its output to build/test-logs/NAME.log. When it ends, it writes one tab-separated line to NAME.result:
# part, passed, failed, skipped, seconds and processor seconds. Other lanes wait for that file. The line of a step that
# passed is also kept in $records/PART, for --continue.
#
# The caller sets records, resume, exit_first and repeat.

logs=build/test-logs
stopped=99 # The exit status of a lane that ends the run because of --exitfirst.

file_of() { echo "$logs/${1// /-}.$2"; }

# Prints one line for each failed case of a log.
failed_cases() {
  grep -aE '^failed  |^\[  FAILED  \] .* ms\)$|^FAIL |^FAILED: |^not run: |^ *[0-9]+/[0-9]+ .* (FAIL|TIMEOUT) ' "$1" |
    cut -c1-300 | sort -u | awk 'NR <= 20; END { if (NR > 20) print "and " NR - 20 " more" }'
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

# take_earlier_result NAME FILE: reports a step that passed in the run that this one continues.
take_earlier_result() {
  [ -s "$2" ] || return
  local part passed
  read -r part passed _ <"$2"
  echo "$1: taken from earlier runs: all $passed results, from $(date -r "$2" '+%F %R')" >>"$logs/notes"
  printf '%s\t%s\t0\t0\t0\t0\n' "$part" "$passed" >"$(file_of "$1" result)"
}

# step PART NAME PREREQUISITE COMMAND...
# The output of the command ends in "N passed, N failed, N skipped". Without that line, it counts as one test.
step() {
  local part=$1 name=$2 prerequisite=$3 log code=1 times="0 0 0" TIMEFORMAT='%0R %0U %0S'
  log=$(file_of "$name" log)
  shift 3
  local record=$records/$part/${name// /-}
  # Builds and checks must see every change, and a pytest suite records each case itself.
  local kept=
  [[ $part =~ ^(build|install|checks)$ || $1 = cases ]] || kept=$record.$(cksum <<<"$* $repeat" | cut -d' ' -f1)
  if passes "$prerequisite"; then
    take_earlier_result "$name" "$kept" && return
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
  ((failed == 0 && (code != 0 || passed + skipped == 0))) && failed=1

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
  grep -aE '^(left out|taken from earlier runs): ' "$log" | sed "s/^/$name: /" >>"$logs/notes"
  # One write keeps the reports of different lanes apart.
  printf '%s   %s\n' "$report" "$passed passed, $failed failed, $skipped skipped in $seconds s"
  printf '%s\t%s\t%s\t%s\t%s\t%s\n' "$part" "$passed" "$failed" "$skipped" "$seconds" $((user + system)) \
    >"$(file_of "$name" result)"
  if [ "$failed" -gt 0 ]; then
    [ -z "$exit_first" ] || exit "$stopped"
  elif [[ $skipped -eq 0 && -n $kept ]]; then
    install -D -m 644 "$(file_of "$name" result)" "$kept"
  fi
}

# cases RUNNER ARGUMENT...: as the command of a step, runs a pytest suite with the options of this run.
cases() { "$@" --record="$record" --repeat="$repeat" ${resume:+--continue} ${exit_first:+--exitfirst}; }

# Prints the tests that GoogleTest skipped, with their reasons. Meson counts them as passed.
skipped_by_googletest() {
  awk '/: Skipped$/ { getline why }
    /^\[  SKIPPED \] .* ms\)$/ { print "skipped " $4; print "    " why }' "$1"
}

# meson_test DIR NAME ARGUMENT...: runs meson's tests and prints their summary in the form that `step` reads.
meson_test() {
  local dir=$1 name=$2 out code skips
  shift 2
  out=$(meson test -C "$dir" --no-rebuild --print-errorlogs --num-processes "$(tools/compiler_jobs)" \
    --setup quick --repeat "$repeat" ${exit_first:+--maxfail=1} --logbase "$name" "$@" 2>&1)
  code=$?
  skips=$(skipped_by_googletest "$dir/meson-logs/$name-quick.txt") || code=1
  printf '%s\n%s\n' "$out" "$skips"
  awk '/^Ok: / { passed = $2 } /^(Fail|Timeout): / { failed += $2 } /^Skipped: / { skipped += $2 }
    /^skipped / { skipped++ }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' <<<"$out"$'\n'"$skips"
  return $code
}

# Takes the log folder for this run.
begin_run() {
  mkdir -p "$logs"
  rm -f "$logs"/*.result "$logs/failures" "$logs/notes"
}

# Runs the named functions at the same time and waits for all of them. It fails if the run must stop.
run_lanes() {
  local lane status
  lanes=()
  set -m # Each lane gets a process group, so that it can be stopped together with this script.
  for lane in "$@"; do
    { "$lane"; exit 0; } </dev/null &
    lanes+=($!)
  done
  set +m
  trap 'kill -- "${lanes[@]/#/-}" 2>/dev/null' EXIT
  # `wait -n` would miss a lane that has already ended.
  local running=("${lanes[@]}")
  while [ ${#running[@]} -gt 0 ]; do
    sleep 0.2
    for lane in "${!running[@]}"; do
      kill -0 "${running[lane]}" 2>/dev/null && continue
      wait "${running[lane]}"
      status=$?
      unset 'running[lane]'
      [ $status -ne 0 ] || continue
      echo "the steps after the first failure; --continue runs them" >>"$logs/notes"
      if [ $status -ne $stopped ]; then
        echo "a lane ended with status $status" >>"$logs/failures"
        printf 'lanes\t0\t1\t0\t0\t0\n' >"$logs/lanes.result"
      fi
      kill -- "${lanes[@]/#/-}" 2>/dev/null # They may be waiting for a step of that lane.
      return 1
    done
  done
}

# Prints the time of each step, the failures and the totals. It fails if any step did.
summarize() {
  echo "Time by step (steps overlap, and the whole run took $SECONDS s):"
  awk '{ name = FILENAME; gsub(/.*\/|\.result$/, "", name)
    printf "  %5d s, CPU %5d s  %s (%s)\n", $5, $6, name, $1 }' "$logs"/*.result | sort -rn
  [ ! -s "$logs/notes" ] || { echo "Not run:"; sed 's/^/  /' "$logs/notes"; }
  [ ! -s "$logs/failures" ] || { echo "Failed:"; sed 's/^/  /' "$logs/failures"; }
  awk '{ passed += $2; failed += $3; skipped += $4 }
    END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped; exit failed > 0 }' "$logs"/*.result
}
