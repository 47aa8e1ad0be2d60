"""The fixed-rate loads of the suite, and the process of programs/paced_load.cc that sends one."""

import contextlib
import dataclasses
import functools
import json
import subprocess
import time
from collections.abc import Iterator, Sequence
from typing import Any

from bench.load.suite import host, measure
from bench.load.suite.context import MIB
from tests.e2e.case import expect_equal
from tests.support import kafka_codec, processes
from tests.support.connection import Connection

_FILL_VALUE_BYTES, _FILL_RECORDS = 1000, 512


@dataclasses.dataclass(frozen=True)
class Load:
    partitions: int
    records_per_s: int
    value_bytes: int
    segment_bytes: int
    has_retention: bool = True
    interval_ms: float = 1
    is_random: bool = False  # Each record goes to a random partition, instead of the next one.

    @property
    def bytes_per_s(self) -> int:
        return self.records_per_s * self.value_bytes

    @property
    def retention_bytes(self) -> int:
        """A segment is deleted when its successor is 1/4 full, which is seconds after its last write."""
        return self.segment_bytes // 4

    def configs(self) -> dict[str, int]:
        retention = {"retention.bytes": self.retention_bytes} if self.has_retention else {}
        return {"segment.bytes": self.segment_bytes} | retention


LIGHT = Load(8, 2000, 1000, 8 * MIB, has_retention=False)
DEFAULTS = Load(8, 20_000, 1000, 1024 * MIB, has_retention=False)
STEADY = Load(8, 20_000, 1000, 32 * MIB)
HEAVY = Load(16, 50_000, 1000, 32 * MIB)
WIDE = Load(200, 10_000, 200, MIB)


def stagger(load: Load, port: int, topic_id: bytes) -> None:
    """Fills the partitions to evenly spaced points of their cycle of rolls and deletions. A short sample then has the
    same rate of both as a long run. Empty partitions would all roll at once, and after the sample has ended."""
    with Connection(port, timeout=60) as connection:
        for partition in range(load.partitions):
            size = load.retention_bytes + load.segment_bytes * (2 * partition + 1) // (2 * load.partitions)
            fill(connection, topic_id, partition, size)


def fill(connection: Connection, topic_id: bytes, partition: int, size: int) -> None:
    """Appends about `size` bytes to the partition, in large batches."""
    left = size // len(kafka_codec.record(_FILL_RECORDS, None, bytes(_FILL_VALUE_BYTES)))
    while left:
        records = min(1 << (left.bit_length() - 1), _FILL_RECORDS)
        expect_equal(connection.produce(topic_id, partition, _batch(records))["ErrorCode"], 0, "the error of Produce")
        left -= records


@functools.cache
def _batch(records: int) -> bytes:
    return bytes(kafka_codec.batch([(None, bytes(_FILL_VALUE_BYTES))] * records, timestamp=int(time.time() * 1000)))


class Client:
    """The load is already running. Only the records that are due between begin() and end() are measured."""

    def __init__(self, child: "subprocess.Popen[str]") -> None:
        self._child = child

    def begin(self) -> None:
        host.begin()
        with contextlib.suppress(BrokenPipeError):  # end() reports why the program has ended.
            print(file=self._child.stdin, flush=True)

    def end(self) -> dict[str, Any]:
        """Stops the load, waits for its last records and returns the program's report."""
        host.end()
        output, errors = self._child.communicate()
        if self._child.returncode != 0:
            raise AssertionError(f"paced_load ended with {self._child.returncode}: {errors.strip()}")
        return dict(json.loads(output))


@contextlib.contextmanager
def running(
    load: Load,
    port: int,
    topic: str,
    limit_s: float,
    consume: bool = True,
    trace: bool = False,
    options: Sequence[object] = (),
) -> Iterator[Client]:
    """The program fails if end() has not been called after `limit_s`. `options` go to its command line."""
    command = [measure.PROGRAMS / "paced_load", "--port", port, "--topic", topic, "--partitions", load.partitions]
    command += ["--records", round(load.records_per_s * load.interval_ms / 1000)]
    command += ["--interval-us", round(load.interval_ms * 1000), *options]
    command += ["--value-bytes", load.value_bytes, "--consume", int(consume), "--limit-s", int(limit_s)]
    command += ["--random", int(load.is_random), *(["--trace", 1] if trace else [])]
    pipe = subprocess.PIPE
    with processes.spawn(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as child:
        try:
            if not processes.read_line(child, 90):
                raise AssertionError(f"paced_load did not start: {child.stderr.read().strip()}")
            yield Client(child)
        finally:
            child.kill()
