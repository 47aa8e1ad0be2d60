#!/usr/bin/env python3
"""Compares Pelton's parsers of Java syntaxes with those of the JDK and Apache Kafka, in one JVM.

Last line: `N passed, N failed`."""

import argparse
import json
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))
sys.dont_write_bytecode = True

from tests.golden.syntax import inputs  # noqa: E402
from tests.support import kafka_tools  # noqa: E402

# Pelton may accept more than Java in these syntaxes, such as an unquoted number as a JAAS value.
LENIENT = {"jaas", "jaas_file"}


def results(cases, *command):
    lines = "".join(json.dumps(case) + "\n" for case in cases)
    output = subprocess.run(command, input=lines, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
    return [json.loads(line) for line in output.splitlines()]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--tool", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=500)
    options = parser.parse_args()
    cases = inputs.generate(options.seed, options.rounds)
    with tempfile.NamedTemporaryFile() as scratch:
        jvm = ["java", *kafka_tools.FAST_START, "-cp", kafka_tools.classpath()]
        expected = results(cases, *jvm, HERE / "Syntax.java", scratch.name)
    failed = 0
    never_accepted = {case[0] for case in cases}
    for case, java, ours in zip(cases, expected, results(cases, options.tool), strict=True):
        if java is not None:
            never_accepted.discard(case[0])
        if java != ours and not (java is None and case[0] in LENIENT):
            failed += 1
            print(f"failed  {case!r}: Java {java!r}, Pelton {ours!r}")
    assert not never_accepted, f"Java rejected every input of {never_accepted}"
    print(f"{len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
