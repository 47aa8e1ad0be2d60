"""Runs an idempotent producer against a release, and compares its acknowledgements with the logs."""

import json
import pathlib
import subprocess
import time

from tests.e2e.case import expect, expect_equal
from tests.kubernetes.sandbox import LOGS, until
from tests.support import installs, processes

TOPIC = "load"
PARTITIONS = 6


def python():
    return installs.venv("confluent.txt")


class Load:
    def __init__(self, release):
        self._release = release
        self._file = LOGS / f"{release.namespace}-acknowledged.log"
        release.cli("topic", "create", TOPIC, "--partitions", PARTITIONS)
        command = [python(), pathlib.Path(__file__).with_name("producer.py"), json.dumps(release.client)]
        with open(self._file, "w") as out, open(LOGS / f"{release.namespace}-producer.log", "w") as log:
            self._child = processes.spawn([*command, TOPIC, PARTITIONS], stdin=subprocess.PIPE, stdout=out, stderr=log)
        self.await_progress()

    def acknowledged(self):
        outcomes = [json.loads(line) for line in self._file.read_text().split("\n")[:-1]]
        expect_equal({outcome["error"] for outcome in outcomes} - {None}, set(), "errors of the producer")
        return outcomes

    def await_progress(self):
        start = len(self.acknowledged())

        def all_partitions_advanced():
            expect_equal(self._child.poll(), None, "exit code of the producer")
            return len({outcome["record"][0] for outcome in self.acknowledged()[start:]}) == PARTITIONS

        until(all_partitions_advanced, "an acknowledgement from each partition")

    def verify(self):
        """Checks that every acknowledged record is at its reported offset, and that no record exists twice."""
        self.await_progress()
        acknowledged = {tuple(outcome["record"]) for outcome in self.acknowledged()}
        # kcat ends a partition only after an empty fetch, so a fetch must not wait for the next record.
        read = self._release.kcat("-C", "-e", "-t", TOPIC, "-f", r"%p %o %s\n", client={"fetch.wait.max.ms": 0})
        lines = read.stdout.splitlines()
        stored = {tuple(map(int, line.split())) for line in lines}
        # librdkafka reports no offset for a batch that has timed out and that the success of a later one confirms.
        unplaced = {(partition, None, value) for partition, _, value in stored}
        expect_equal(sorted(acknowledged - stored - unplaced, key=str)[:10], [], "lost records")
        expect(len({value for _, _, value in stored}) == len(lines), "the topic has duplicates")

    def run(self, step, *arguments):
        """Runs a step, which may return a remark. It then awaits a healthy cluster and verifies the records."""
        first, started = len(self.acknowledged()), time.monotonic()
        remark = step(*arguments) or ""
        self._release.cli("cluster", "status", "--wait", 600)
        self.verify()
        waits = [outcome["seconds"] for outcome in self.acknowledged()[first:]]
        name = f"{step.__name__.replace('_', ' ').strip()} ({time.monotonic() - started:.0f} s)"
        print(f"    {name}: verified {len(waits)} new records; the slowest took {max(waits):.1f} s. {remark}")

    def stop(self):
        self._child.stdin.close()
        expect_equal(self._child.wait(600), 0, "exit code of the producer")
