"""Starts pytest for the `run` script of a suite."""

import os
import sys

from tests.support import installs, processes

_COMMON_HELP = """
Options of every suite:
  --list             list the selected cases
  -x, --exitfirst    stop at the first failure
  --repeat N         run each selected case N times
  --continue         run only the cases that failed or have not run
  --deadline SECONDS fail a case that takes longer (default 1200, and more for long cases and with --all)
  --quick            leave out the cases that need a JVM, a browser or another large installation

Other options go to pytest. The output has one line per case, and ends in "N passed, N failed, N skipped"."""


def command(suite, arguments):
    """Returns the command line that runs a suite, given by its path in the checkout. It installs pytest if needed."""
    python = installs.venv(processes.ROOT / "tests/runner/pytest.txt")
    settings = ["-c", processes.ROOT / "pytest.ini", "--by-name", "-qq"]
    return [python, "-B", "-m", "pytest", processes.ROOT / suite, *settings, *arguments]


def exit_on_help(description):
    if {"-h", "--help"} & set(sys.argv):
        print(description.strip(), _COMMON_HELP, sep="\n")
        sys.exit()


def main(suite, description, parallel=False):
    """Replaces this process with pytest."""
    exit_on_help(description)
    # Cases spend about half of their time waiting. Beyond 8 lanes, the longest job determines the duration of a run.
    lanes = [f"--lanes={min(2 * len(os.sched_getaffinity(0)), 8)}"] if parallel else []
    line = command(suite, [*lanes, *sys.argv[1:]])
    os.execv(line[0], line)
