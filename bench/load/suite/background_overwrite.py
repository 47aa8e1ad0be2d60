"""A compacted topic whose keys are overwritten at a fixed rate, for the section `background`."""

import time

from bench.load.suite.case import Sample
from bench.load.suite.context import MIB
from bench.load.suite.subject import Subject, segment_sizes
from tests.e2e.case import expect_equal
from tests.support import kafka_codec, wire

BYTES_PER_S = 50_000_000
_PARTITIONS, _KEYS, _VALUE_BYTES = 16, 400, 1000
_SEGMENT_BYTES = 16 * MIB
# A request has a batch of about 16 kB for each partition, as the Java producer sends keyed records.
_RECORDS_PER_BATCH = 16
_IN_FLIGHT = 5
_POLL_S = 0.1
# All partitions roll once in this time.
CYCLE_S = _PARTITIONS * _SEGMENT_BYTES / BYTES_PER_S
_TOPIC = "overwritten"


class Overwrite:
    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        configs = {"cleanup.policy": "compact", "segment.bytes": _SEGMENT_BYTES}
        topic_id = subject.create_topic(_TOPIC, _PARTITIONS, configs)
        self._frames = [_frame(topic_id, key) for key in range(0, _KEYS, _RECORDS_PER_BATCH)]

    def run(self, cycles: int) -> Sample:
        """A producer that falls behind sends as fast as it can, and the sample still ends on time."""
        sizes: list[tuple[float, int]] = []
        sent, interval_s = 0, len(self._frames[0]) / BYTES_PER_S
        with wire.connect(self._subject.broker.port, 60) as connection:
            began = time.monotonic()
            while (elapsed_s := time.monotonic() - began) < cycles * CYCLE_S:
                if elapsed_s >= len(sizes) * _POLL_S:
                    sizes.append((elapsed_s, self._stored_bytes()))
                if sent >= _IN_FLIGHT:
                    _check(wire.receive(connection))
                time.sleep(max(began + sent * interval_s - time.monotonic(), 0))
                connection.sendall(self._frames[sent % len(self._frames)])
                sent += 1
        return {
            "produced_mb_per_s": sent * len(self._frames[0]) / 1e6 / elapsed_s,
            "peak_mb": max(size for _, size in sizes) / 1e6,
            "final_mb": sizes[-1][1] / 1e6,
            "growth_mb_per_s": growth_per_s(sizes, cycles) / 1e6,
        }

    def _stored_bytes(self) -> int:
        return sum(segment_sizes(self._subject.log_dirs[0], _TOPIC).values()) + self._subject.unlinked_bytes(_TOPIC)


def growth_per_s(sizes: list[tuple[float, int]], cycles: int) -> float:
    """Compares the smallest sizes of the second and the last cycle. The first one has nothing to compact."""
    second, last = (min(size for at_s, size in sizes if at_s // CYCLE_S == cycle) for cycle in (1, cycles - 1))
    return (last - second) / ((cycles - 2) * CYCLE_S)


def _frame(topic_id: bytes, first_key: int) -> bytes:
    records = [(b"%03d" % key, bytes(_VALUE_BYTES)) for key in range(first_key, first_key + _RECORDS_PER_BATCH)]
    batch = bytes(kafka_codec.batch(records, timestamp=int(time.time() * 1000)))
    partitions = [{"Index": index, "Records": batch} for index in range(_PARTITIONS)]
    data = [{"TopicId": topic_id, "PartitionData": partitions}]
    return bytes(kafka_codec.encode_request("Produce", 13, 1, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": data}, ""))


def _check(frame: bytes) -> None:
    _, response = kafka_codec.decode_response("Produce", 13, frame)
    errors = {row["ErrorCode"] for row in response["Responses"][0]["PartitionResponses"]}
    expect_equal(errors, {0}, "the errors of Produce")
