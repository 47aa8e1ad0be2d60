#!/usr/bin/env python3
"""Holds the principals of clients against Java's and Apache Kafka's own classes: subjects of certificates as they
write them, and what ssl.principal.mapping.rules make of subjects.

Last line: `N passed, N failed`."""

import argparse
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent.parent.parent))
sys.dont_write_bytecode = True

from tests.support import kafka_tools  # noqa: E402
from tests.support.certificates import openssl  # noqa: E402


def lines_of(path):
    return [line for line in path.read_text().splitlines() if not line.startswith("#")]


def certificates(folder):
    """One for each subject, in one file."""
    bundle = folder / "bundle"
    with open(bundle, "w") as out:
        for subject in lines_of(HERE / "subjects"):
            out.write(openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8",
                              "-multivalue-rdn", "-subj", subject, "-keyout", folder / "key"))
    return bundle


def output(*command):
    return subprocess.run(command, capture_output=True, encoding="utf-8", check=True).stdout.splitlines()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--tool", required=True)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        inputs = [certificates(pathlib.Path(folder)), HERE / "cases"]
        kafka = output("java", *kafka_tools.FAST_START, "-Dfile.encoding=UTF-8", "-Dstdout.encoding=UTF-8",
                       "-cp", kafka_tools.classpath(), HERE / "Principals.java", *inputs)
        ours = output(options.tool, *inputs)
    given = lines_of(HERE / "subjects") + lines_of(HERE / "cases")
    assert len(kafka) == len(ours) == len(given), (len(kafka), len(ours), len(given))
    failed = 0
    for line, one, other in zip(given, kafka, ours):
        if one != other:
            failed += 1
            print(f"failed  {line!r}: Kafka {one!r}, here {other!r}")
    print(f"{len(given) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
