"""One data directory, served by Apache Kafka and by Pelton in turns."""

import time

from tests.e2e.case import await_equal, case, expect_equal
from tests.e2e.merged_segments import QUICK_CLEANER, MergedTopics
from tests.support import kafka_codec
from tests.support.connection import Connection, batches

_TOPIC = _GROUP = "handed-over"
_PRODUCER = 7


@case(brokers=("pelton",))
def in_and_back(context):
    """Each finds the records, the committed offset and the producer's sequence that the other has left, and the
    segments that Pelton has merged or has begun to merge."""
    kafka, pelton = context.own(kind="kafka"), context.own_unstarted()
    with Connection(kafka.port) as connection:
        topic_id = connection.create_topic(_TOPIC)
    stored = _go_on(kafka, topic_id, b"")
    merged = MergedTopics(pelton.start(QUICK_CLEANER, data_dir=kafka.data_dir))
    stored = _go_on(pelton, topic_id, stored)
    merged.interrupt_merges(kafka.data_dir)
    for broker in (kafka, pelton):
        broker.start(data_dir=kafka.data_dir)
        merged.check(broker)
        stored = _go_on(broker, topic_id, stored)


def _go_on(broker, topic_id, stored):
    """Adds a record to those `stored`, commits it and stops the broker; what is stored then."""
    count = len(batches(stored))
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id)
        expect_equal(connection.fetch(topic_id, 0, 0, max_wait=0)["Records"], stored, f"records of {broker.name}")
        await_equal(lambda: _committed(connection), count or -1, f"committed offset of {broker.name}")
        for sequence in range(max(count - 1, 0), count + 1):  # the other's last one again, and the next
            answer = connection.produce(topic_id, 0, kafka_codec.batch(
                [(b"k", b"%d" % sequence)], timestamp=int(time.time() * 1000), producer_id=_PRODUCER,
                producer_epoch=0, sequence=sequence))
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, sequence), f"produced to {broker.name}")
        answer = connection.call("OffsetCommit", 8, {"GroupId": _GROUP, "Topics": [
            {"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": count + 1}]}]})
        expect_equal(answer["Topics"][0]["Partitions"][0]["ErrorCode"], 0, f"committed to {broker.name}")
        stored = connection.fetch(topic_id, 0, 0)["Records"]
    broker.stop()
    return stored


def _committed(connection):
    """None while the coordinator is not ready."""
    connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [_GROUP]})
    answer = connection.call("OffsetFetch", 7, {"GroupId": _GROUP, "Topics": [
        {"Name": _TOPIC, "PartitionIndexes": [0]}]})
    return None if answer["ErrorCode"] else answer["Topics"][0]["Partitions"][0]["CommittedOffset"]
