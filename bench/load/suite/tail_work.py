"""The background work that runs beside the measured loads of bench/load/compare_latency and compare_background."""

import contextlib
import functools
import os
import pathlib
import time

from bench.load.suite import measure, paced_load, pair
from bench.load.suite.context import MIB
from bench.load.suite.tail_subjects import Needs, Subject, segment_sizes
from tests.e2e.case import expect, expect_equal
from tests.support import kafka_codec
from tests.support.cluster import TOPIC
from tests.support.connection import Connection

# A measurement is extended until its work has finished, but not beyond this time.
LIMIT_S = 30
_PARTITIONS = 4
SEGMENTS = {"segment.bytes": 32 * MIB}
_BACKLOG_BYTES = 400_000_000
_BULK = paced_load.Load(_PARTITIONS, 40_000, 1000, 1024 * MIB, has_retention=False, interval_ms=4)
_KEYED_BATCHES = 8


def fill(port: int, topic: str, partitions: int, size: int, records_per_batch: int = 500) -> int:
    """Produces about `size` bytes to an existing topic, and returns their exact number."""
    options = ["--port", port, "--topic", topic, "--existing", 1, "--partitions", partitions]
    options += ["--connections", partitions, "--in-flight", 5, "--records", records_per_batch]
    options += ["--requests", size // (records_per_batch * pair.RECORD)]
    return int(measure.program("load_generator", "produce", *options)["bytes"])


class Work:
    """The work of one sample, on a topic of its own. `size` is the number of bytes that it has to process."""

    needs = Needs()
    is_continuous = False  # Continuous work lasts as long as the measurement.
    size = _BACKLOG_BYTES

    def __init__(self, subject: Subject, size: int | None = None, configs: dict[str, int] | None = None) -> None:
        """prepare() approximates `size`, and adds `configs` to those of the topic."""
        self.subject, self.topic = subject, f"work{time.monotonic_ns()}"
        self.size, self._configs = size or self.size, configs or {}

    def prepare(self, held: contextlib.ExitStack, _seconds: float) -> None:
        """Creates the topic before the measurement. `held` closes after it."""
        self._create(held, _PARTITIONS, SEGMENTS)
        self._fill(self.subject.broker.port, self.subject.log_dirs[0])

    def start(self) -> None:
        raise NotImplementedError

    def has_begun(self) -> bool:
        """The clock of compare_background starts when this holds."""
        return True

    def finished(self) -> bool:
        """This is polled during the measurement, so it must be cheap."""
        return self.done_bytes() >= self.size

    def done_bytes(self) -> int:
        raise NotImplementedError

    def _create(self, held: contextlib.ExitStack, partitions: int, configs: dict[str, int]) -> bytes:
        topic_id = self.subject.create_topic(self.topic, partitions, configs | self._configs)
        held.callback(self.subject.delete_topic, self.topic)
        return topic_id

    def _fill(self, port: int, log_dir: pathlib.Path) -> None:
        sent = fill(port, self.topic, _PARTITIONS, self.size)
        self.size = self._stored_bytes(log_dir)
        expect(self.size >= sent, f"{log_dir} has only {self.size} bytes of {self.topic}")

    def _stored_bytes(self, log_dir: pathlib.Path) -> int:
        return sum(segment_sizes(log_dir, self.topic).values())


class Bulk(Work):
    """A second producer writes 40 MB/s to a page-cache topic during the whole measurement."""

    is_continuous = True

    def prepare(self, held: contextlib.ExitStack, seconds: float) -> None:
        self._create(held, _BULK.partitions, _BULK.configs() | pair.PAGE_CACHE)
        port, limit_s = self.subject.broker.port, seconds + 120
        self._client = held.enter_context(paced_load.running(_BULK, port, self.topic, limit_s, consume=False))

    def start(self) -> None:
        self._client.begin()

    def finished(self) -> bool:
        return True

    def done_bytes(self) -> int:
        report = self._client.end()
        self.size = report["due_bytes"]
        return int(report["delivered_bytes"])


class Compaction(Work):
    """Each log has one closed segment, in which every key appears twice."""

    size = 250_000_000

    def prepare(self, held: contextlib.ExitStack, _seconds: float) -> None:
        batches = _keyed_batches()
        self._segment_bytes = 2 * sum(map(len, batches))
        self._partitions = max(round(self.size / self._segment_bytes), 1)
        self.size = self._partitions * self._segment_bytes
        topic_id = self._create(held, self._partitions, {"segment.bytes": self._segment_bytes})
        with Connection(self.subject.broker.port, timeout=60) as connection:
            for partition in range(self._partitions):
                for batch in (*batches, *batches, batches[0]):
                    expect_equal(connection.produce(topic_id, partition, batch)["ErrorCode"], 0, "the error of Produce")
        expect_equal(self.done_bytes(), 0, "the compacted bytes before the measurement")

    def start(self) -> None:
        configs = [{"Name": "cleanup.policy", "Value": "compact"}]
        request = {"Resources": [{"ResourceType": TOPIC, "ResourceName": self.topic, "Configs": configs}]}
        with Connection(self.subject.broker.port) as connection:
            [result] = connection.call("IncrementalAlterConfigs", 1, request)["Responses"]
        expect_equal(result["ErrorCode"], 0, "the error of setting cleanup.policy")

    def done_bytes(self) -> int:
        done = 0
        for partition in range(self._partitions):
            with contextlib.suppress(FileNotFoundError):  # Compaction is replacing the segment.
                first = self.subject.log_dirs[0] / f"{self.topic}-{partition}" / f"{0:020}.log"
                done += self._segment_bytes * (first.stat().st_size < 0.51 * self._segment_bytes)
        return done


@functools.cache
def _keyed_batches() -> list[bytes]:
    """Returns batches of 1 MB, in which no key repeats."""
    now = int(time.time() * 1000)
    return [
        bytes(kafka_codec.batch([(b"%d-%03d" % (batch, key), bytes(1000)) for key in range(980)], timestamp=now))
        for batch in range(_KEYED_BATCHES)
    ]


class Deletion(Work):
    """A topic is deleted. Its bytes count when they are neither in a directory nor in a file that is still open."""

    def prepare(self, held: contextlib.ExitStack, seconds: float) -> None:
        """Most of a large topic is not in the page cache. The retention of the other cases deletes cached segments."""
        super().prepare(held, seconds)
        os.sync()
        for path in self.subject.log_dirs[0].glob(f"{self.topic}-*/*.log"):
            with path.open("rb") as segment:
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def _create(self, held: contextlib.ExitStack, partitions: int, configs: dict[str, int]) -> bytes:
        self._deleted = False
        topic_id = self.subject.create_topic(self.topic, partitions, configs | self._configs)
        held.callback(lambda: (self.subject.await_deletion if self._deleted else self.subject.delete_topic)(self.topic))
        return topic_id

    def start(self) -> None:
        pair.delete_topic(pair.Access(self.subject.broker), self.topic)
        self._deleted = True

    def finished(self) -> bool:
        # A directory that is being renamed can be missed by a scan of the segments.
        return not any(self.subject.log_dirs[0].glob(f"{self.topic}-*")) and super().finished()

    def done_bytes(self) -> int:
        return self.size - self._stored_bytes(self.subject.log_dirs[0]) - self.subject.unlinked_bytes(self.topic)


class Move(Work):
    """A topic moves from the log directory of the light topic to another one on the same disk."""

    needs = Needs(second_directory=True)

    def start(self) -> None:
        self.subject.request_directory(self.topic, _PARTITIONS, self.subject.log_dirs[1])

    def finished(self) -> bool:
        return all((self.subject.log_dirs[1] / f"{self.topic}-{index}").exists() for index in range(_PARTITIONS))

    def done_bytes(self) -> int:
        return self._stored_bytes(self.subject.log_dirs[1])


class CatchUp(Work):
    """The measured broker becomes a follower of a topic that a second broker leads, and joins its ISR."""

    needs = Needs(second_broker=True)

    def prepare(self, held: contextlib.ExitStack, _seconds: float) -> None:
        self._leader = self.subject.cluster.brokers[2]
        self.subject.prefer_first_directory(self.topic, _PARTITIONS)
        self.subject.cluster.create_topic(self.topic, [[self._leader.id]] * _PARTITIONS, SEGMENTS)
        held.callback(self.subject.delete_topic, self.topic)
        self._fill(self._leader.port, self._leader.data_dir)

    def start(self) -> None:
        for partition in range(_PARTITIONS):
            self.subject.cluster.reassign(self.topic, [self._leader.id, self.subject.broker.id], partition)

    def finished(self) -> bool:
        return super().finished() and all(
            self.subject.broker.id in row["IsrNodes"] for row in self.subject.cluster.partitions(self.topic)
        )

    def done_bytes(self) -> int:
        return self._stored_bytes(self.subject.log_dirs[0])
