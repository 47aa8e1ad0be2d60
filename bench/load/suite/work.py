"""The kinds of work of the section `background`."""

import contextlib
import functools
import os
import pathlib
import time

from bench.load.suite import measure, pair
from bench.load.suite.context import MIB
from bench.load.suite.subject import Needs, Subject, segment_sizes
from tests.e2e.case import expect, expect_equal
from tests.support import kafka_codec
from tests.support.cluster import TOPIC
from tests.support.connection import Connection

_PARTITIONS = 4
SEGMENTS = {"segment.bytes": 32 * MIB}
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
    _is_deleted = False

    def __init__(self, subject: Subject, size: int) -> None:
        """prepare() approximates `size`."""
        self.subject, self.topic, self.size = subject, f"work{time.monotonic_ns()}", size

    def prepare(self, held: contextlib.ExitStack) -> None:
        """Creates the topic before the measurement. `held` closes after it."""
        self._create(held, _PARTITIONS, SEGMENTS)
        self._fill(self.subject.broker.port, self.subject.log_dirs[0])

    def start(self) -> None:
        raise NotImplementedError

    def has_begun(self) -> bool:
        """The clock starts when this holds."""
        return True

    def finished(self) -> bool:
        """This is polled during the measurement, so it must be cheap."""
        return self.done_bytes() >= self.size

    def done_bytes(self) -> int:
        raise NotImplementedError

    def _create(self, held: contextlib.ExitStack, partitions: int, configs: dict[str, int]) -> bytes:
        """The data goes to a page-cache topic, because synced writes would start the pacing of an idle disk."""
        topic_id = self.subject.create_topic(self.topic, partitions, configs | pair.PAGE_CACHE)
        held.callback(lambda: self.subject.discard_topic(self.topic, self._is_deleted))
        return topic_id

    def _fill(self, port: int, log_dir: pathlib.Path) -> None:
        sent = fill(port, self.topic, _PARTITIONS, self.size)
        self.size = self._stored_bytes(log_dir)
        expect(self.size >= sent, f"{log_dir} has only {self.size} bytes of {self.topic}")

    def _stored_bytes(self, log_dir: pathlib.Path) -> int:
        return sum(segment_sizes(log_dir, self.topic).values())


class Compaction(Work):
    """Each log has one closed segment, in which every key appears twice."""

    def prepare(self, held: contextlib.ExitStack) -> None:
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

    def prepare(self, held: contextlib.ExitStack) -> None:
        """Most of a large topic is not in the page cache. The retention of the other cases deletes cached segments."""
        super().prepare(held)
        os.sync()
        for path in self.subject.log_dirs[0].glob(f"{self.topic}-*/*.log"):
            with path.open("rb") as segment:
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def start(self) -> None:
        pair.delete_topic(pair.Access(self.subject.broker), self.topic)
        self._is_deleted = True

    def finished(self) -> bool:
        # A directory that is being renamed can be missed by a scan of the segments.
        return not any(self.subject.log_dirs[0].glob(f"{self.topic}-*")) and super().finished()

    def done_bytes(self) -> int:
        return self.size - self._stored_bytes(self.subject.log_dirs[0]) - self.subject.unlinked_bytes(self.topic)


class Move(Work):
    """A topic moves from the log directory of the measured writes to another one on the same disk."""

    needs = Needs(second_directory=True)

    def start(self) -> None:
        self.subject.request_directory(self.topic, _PARTITIONS, self.subject.log_dirs[1])

    def finished(self) -> bool:
        return all((self.subject.log_dirs[1] / f"{self.topic}-{index}").exists() for index in range(_PARTITIONS))

    def done_bytes(self) -> int:
        return self._stored_bytes(self.subject.log_dirs[1])
