"""What the broker loads from the disk follows what it sends, whatever the kernel would read ahead."""

import time

from tests.e2e.case import Impossible, case, expect, expect_equal
from tests.support import page_cache, share_member
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_PELTON = ("pelton",)
_MIB = 1 << 20
_BATCH_RECORDS = 64
_SETTINGS = {"pelton.shards": 4, "pelton.log.verifier.bytes.per.second": 0}


def _cold_topic(broker, partitions, batches):
    """Returns the id of a topic whose segments are not in the page cache."""
    records = batch([(None, bytes(1000))] * _BATCH_RECORDS, timestamp=int(time.time() * 1000))
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("cold", partitions, {"flush.messages": 1 << 40})
        for partition in list(range(partitions)) * batches:
            expect_equal(connection.produce(topic_id, partition, records)["ErrorCode"], 0, "the error of Produce")
    time.sleep(0.2)  # The latest appends count as cached for 100 ms.
    page_cache.drop(broker.segments("cold"))
    if _loaded(broker) > 0:
        raise Impossible("the file system of the work directory keeps its files in memory")
    return topic_id


def _loaded(broker):
    return sum(page_cache.resident_bytes(path) for path in broker.segments("cold"))


@case(brokers=_PELTON)
def a_fetch_loads_one_response(context):
    """Of 24 partitions on 4 shards, only those in the response are loaded, after an eviction and after a restart."""
    broker = context.measured(_SETTINGS)
    topic_id = _cold_topic(broker, 24, 32)
    rows = [{"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": _MIB} for partition in range(24)]
    request = {"MaxBytes": 3 * _MIB, "SessionEpoch": -1, "Topics": [{"TopicId": topic_id, "Partitions": rows}]}
    for state in ("evicted", "restarted"):
        with Connection(broker.port) as connection:
            for partition in range(24):  # This opens the log, and reads no record.
                connection.fetch(topic_id, partition, 32 * _BATCH_RECORDS, max_wait=0)
            page_cache.drop(broker.segments("cold"))
            [topic] = connection.call("Fetch", 17, request)["Responses"]
        expect_equal([len(row["Records"]) for row in topic["Partitions"]], [_MIB] * 3 + [0] * 21, "the sizes")
        loaded = _loaded(broker)
        expect(loaded <= 1.5 * 3 * _MIB, f"{state}: {loaded} bytes were loaded")
        broker.stop()
        broker.start()


@case(brokers=_PELTON)
def a_share_fetch_loads_what_it_can_acquire(context):
    """A member that may get 16 MiB acquires 500 records, and little more than those is loaded."""
    broker = context.measured(_SETTINGS | share_member.QUICK_ASSIGNMENT)
    topic_id = _cold_topic(broker, 1, 160)
    with Connection(broker.port) as connection:
        share_member.configure_group(connection, "workers", share_member.FROM_THE_START)
        received = share_member.ShareMember(connection, "workers").join("cold").receive(topic_id, 1)
    expect_equal(len(received), 512, "the records of the first response")
    loaded = _loaded(broker)
    expect(loaded <= 2 * 1000 * len(received), f"{loaded} bytes were loaded")
