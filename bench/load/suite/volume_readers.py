"""The cases of the section `volume` in which consumers read a backlog that is not cached."""

import select
import time

from bench.load.suite import measure, pair
from bench.load.suite.case import Sample
from bench.load.suite.context import MIB
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject
from bench.load.suite.volume_site import LIMIT_S, TOPIC, Site
from tests.e2e.case import expect
from tests.support import kafka_codec, page_cache
from tests.support.connection import Connection

_JAVA_RESPONSE_BYTES, _JAVA_PARTITION_BYTES = 50 * MIB, MIB
_NO_LOAD = Load(1, 0, 1000, 1024 * MIB, has_retention=False)


def _fill(port: int, topic_id: bytes, partitions: int, log_bytes: int) -> None:
    """The batches have the default size of the Java producer."""
    batch = kafka_codec.batch([(None, bytes(1024))] * 15, timestamp=int(time.time() * 1000))
    rows = [{"Index": partition, "Records": batch} for partition in range(partitions)]
    request = {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [{"TopicId": topic_id, "PartitionData": rows}]}
    with Connection(port, timeout=LIMIT_S) as connection:
        for _ in range(log_bytes // len(batch)):
            [topic] = connection.call("Produce", 13, request)["Responses"]
            expect(not any(row["ErrorCode"] for row in topic["PartitionResponses"]), "a batch was refused")


def _cold_topic(site: Site, partitions: int, log_bytes: int, shards: int) -> tuple[int, bytes]:
    """Returns the port of a broker with the topic, and the topic's id. It is not synced, so no tail is in memory."""
    broker = site.start_broker(_NO_LOAD, partitions * log_bytes, {"pelton.shards": shards})
    topic_id = Subject(broker, [broker.data_dir]).create_topic(TOPIC, partitions, pair.PAGE_CACHE)
    _fill(broker.port, topic_id, partitions, log_bytes)
    page_cache.drop(broker.data_dir.glob(f"{TOPIC}-*/0*"))
    return broker.port, topic_id


def competing(consumers: int, log_bytes: int, mb_per_s: int, site: Site) -> Sample:
    """Each consumer reads a partition of its own."""
    port, _ = _cold_topic(site, consumers, site.context.pick(log_bytes, log_bytes // 10), shards=2)
    site.limit(mb_per_s=mb_per_s)
    before = site.volumes[0].read_bytes()
    options = ["--port", port, "--topic", TOPIC, "--partitions", consumers, "--consumers", consumers]
    report = measure.program("catch_up", *options, timeout=LIMIT_S)
    return {
        "longest_fetch_ms": report["longest_us"] / 1000,
        "mb_per_s": report["bytes"] / 1e6 / report["seconds"],
        "reads_per_byte": (site.volumes[0].read_bytes() - before) / report["bytes"],
    }


def first_response(partitions: int, log_bytes: int, shards: int, site: Site) -> Sample:
    """One consumer asks for all partitions, which have far more than its response can hold."""
    port, topic_id = _cold_topic(site, partitions, log_bytes, shards)
    site.limit()
    [volume] = site.volumes
    rows = [
        {"Partition": each, "FetchOffset": 0, "PartitionMaxBytes": _JAVA_PARTITION_BYTES} for each in range(partitions)
    ]
    request = {"MaxWaitMs": 500, "MinBytes": 1, "MaxBytes": _JAVA_RESPONSE_BYTES, "SessionEpoch": -1}
    with Connection(port, timeout=LIMIT_S) as connection:
        before = volume.read_bytes()
        connection.send("Fetch", 17, request | {"Topics": [{"TopicId": topic_id, "Partitions": rows}]})
        expect(select.select([connection.socket], [], [], LIMIT_S)[0], "the response does not begin")
        at_begin = volume.read_bytes() - before
        [topic] = connection.receive()["Responses"]
        at_end = volume.read_bytes() - before
    sent = sum(len(row["Records"] or b"") for row in topic["Partitions"])
    return {"response_mb": sent / 1e6, "early_reads_per_byte": at_begin / sent, "reads_per_byte": at_end / sent}
