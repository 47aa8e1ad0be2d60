"""Selects, runs and reports the cases of the Python suites, in the format that tools/test reads."""

import collections
import os
import sys
import time
import traceback

from tests.e2e.case import Skip

# The outcome is "passed", "failed" or "skipped".
Result = collections.namedtuple("Result", "name outcome text")


def select(cases, patterns, aliases=lambda name: ()):
    """Returns the entries of the dictionary `cases` that a pattern matches, or all of them if there is no pattern.

    A pattern is a case's name, its part before a dot, or one of aliases(name). A pattern without a match ends the run.
    """

    def matches(name, pattern):
        return f"{name}.".startswith(f"{pattern}.") or pattern in aliases(name)

    for pattern in patterns:
        if not any(matches(name, pattern) for name in cases):
            choices = [name for name in cases if name.partition(".")[0] == pattern.partition(".")[0]]
            choices = choices or (cases if len(cases) < 50 else sorted({name.partition(".")[0] for name in cases}))
            sys.exit(f"run: there is no case {pattern}. Choose from: {', '.join(choices)}")
    return {name: case for name, case in cases.items() if not patterns or any(matches(name, p) for p in patterns)}


def select_functions(suite, functions, patterns):
    """Names the cases SUITE.FUNCTION and selects among them. A pattern may omit the suite."""
    cases = {f"{suite}.{function.__name__}": function for function in functions}
    return select(cases, patterns, lambda name: [name.removeprefix(f"{suite}.")])


def run_case(name, function, *arguments, finish=lambda failed: ""):
    """Calls function(*arguments), and then finish(failed), which cleans up and may return further text to print."""
    started, cpu_before = time.monotonic(), _cpu_seconds()
    outcome, reason, detail = "passed", "", ""
    try:
        function(*arguments)
    except Skip as skip:
        outcome, detail = "skipped", str(skip)
    except Exception as error:  # Any error fails this case, and the others still run.
        outcome, detail = "failed", traceback.format_exc()
        reason = f": {type(error).__name__}: {error}".splitlines()[0][:200]
    further = finish(outcome == "failed") or ""
    cost = f"{time.monotonic() - started:.1f} s, CPU {_cpu_seconds() - cpu_before:.1f} s"
    lines = [f"{outcome:8}{name} ({cost}){reason}", *detail.splitlines(), *further.splitlines()]
    return Result(name, outcome, "\n    ".join(lines))


def report(results):
    """Prints each result as it arrives, and then the totals. Returns the exit code, which is 1 for an empty run."""
    names = collections.defaultdict(list)
    for result in results:
        print(result.text, flush=True)
        names[result.outcome].append(result.name)
    status = int(not names or "failed" in names)
    if names["failed"]:
        print(f"failed: {', '.join(names['failed'])}")
    print(", ".join(f"{len(names[outcome])} {outcome}" for outcome in ("passed", "failed", "skipped")))
    return status


def _cpu_seconds():
    """Counts this process and its children that have ended, so a running shared broker is not included."""
    return sum(os.times()[:4])
