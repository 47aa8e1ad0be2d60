"""Runs tests/client/producer/producer_driver, and compares the outcomes that it prints with the broker's log."""

import collections
import subprocess

from tests.e2e.case import await_that, expect, expect_equal
from tests.support import processes
from tests.support.built import built

Outcome = collections.namedtuple("Outcome", "partition offset error")


def command(mode, bootstrap, topic, properties=None, **options):
    words = [built("tests/client/producer/producer_driver"), mode, "--topic", topic, f"bootstrap.servers={bootstrap}"]
    for name, value in options.items():
        words += [f"--{name.rstrip('_').replace('_', '-')}", value]
    return words + [f"{name}={value}" for name, value in (properties or {}).items()]


def run(mode, bootstrap, topic, properties=None, **options):
    """Returns the lines that the driver printed. The limit is below the linger.ms with which cases rule out timers."""
    return processes.run(command(mode, bootstrap, topic, properties, **options), timeout=50).stdout.splitlines()


def outcomes_of(lines, count):
    """Requires exactly one successful callback for each of `count` records, and returns them in sending order."""
    rows = sorted(
        (int(number), Outcome(int(partition), int(offset), error))
        for number, partition, offset, error in map(str.split, lines)
    )
    expect(
        [number for number, _ in rows] == list(range(count)),
        f"the {len(rows)} callbacks are not one for each of {count} records",
    )
    expect_equal([row for row in rows if row[1].error != "NONE"][:3], [], "failed records")
    return [outcome for _, outcome in rows]


def expect_in_log(outcomes, found):
    """Requires that the log, given as {(partition, offset): value}, has each record at its acknowledged offset and
    nothing else."""
    expect_equal(len(found), len(outcomes), "records in the log")
    for number, outcome in enumerate(outcomes):
        value = found.get((outcome.partition, outcome.offset), b"")
        expect(value == str(number).encode().zfill(len(value)), f"record {number} is not at {outcome}")


def expect_in_order(outcomes):
    last = {}
    for number, outcome in enumerate(outcomes):
        expect(outcome.offset > last.get(outcome.partition, -1), f"record {number} is out of order at {outcome}")
        last[outcome.partition] = outcome.offset


class Stream:
    """A producer that keeps sending until finish() is called."""

    def __init__(self, folder, bootstrap, topic, properties=None, **options):
        self._output, self._errors = folder / "outcomes", folder / "stderr"
        with open(self._output, "w") as output, open(self._errors, "w") as errors:
            self._child = processes.spawn(
                command("stream", bootstrap, topic, properties, **options),
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=errors,
            )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._child.kill()
        self._child.wait()

    def await_more(self, count, seconds=60):
        def callbacks():
            expect(self._child.poll() is None, self._ended())
            return self._output.read_bytes().count(b"\n")

        wanted = callbacks() + count
        await_that(lambda: callbacks() >= wanted, f"the producer has stopped delivering; see {self._errors}", seconds)

    def finish(self):
        self._child.stdin.close()
        expect(self._child.wait(120) == 0, self._ended())
        *lines, last = self._output.read_text().splitlines()
        return outcomes_of(lines, int(last.removeprefix("sent ")))

    def _ended(self):
        return f"the producer ended with {self._child.returncode}: {self._errors.read_text()[-2000:]}"
