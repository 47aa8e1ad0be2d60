"""Topics with cleanup.policy=compact: the newest record of each key stays, at its offset; what is outdated leaves the
disk. The offsets that groups commit live in such a topic."""

import contextlib
import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec
from tests.support.connection import Connection

_QUICK = {"log.cleaner.backoff.ms": 200, "log.cleaner.min.cleanable.ratio": 0.01, "log.initial.task.delay.ms": 100}
_SIZE = 100_000


def _bytes_of(broker, topic):
    while True:
        with contextlib.suppress(FileNotFoundError):  # the cleaner has just replaced a segment
            return sum(path.stat().st_size for folder in broker.partition_dirs(topic) for path in folder.glob("*.log"))


def _wait_for_size(broker, topic, most, seconds=60):
    end = time.monotonic() + seconds
    while (size := _bytes_of(broker, topic)) > most:
        expect(time.monotonic() < end, f"{topic} has {size} bytes, not {most} at most")
        time.sleep(0.05)


def _read(connection, topic_id):
    """{offset: (key, value)} of the whole partition."""
    found = {}
    for batch in connection.read_log(topic_id):
        expect(batch["crc"], f"the batch at {batch['base']} has a wrong CRC")
        found |= {batch["base"] + record[0]: record[3:5] for record in batch["records"]}
    return found


def _newest(records):
    state = {}
    for offset in sorted(records):
        key, value = records[offset]
        state[key] = offset, value
    return {key: found for key, found in state.items() if found[1] is not None}


@case(smoke=True)
def newest_of_each_key(context):
    """Six keys are written again and again, one once, one is deleted: the disk holds little more than one value of
    each, readers find them at their offsets, also after a stop and after kill -9."""
    broker = context.own(_QUICK)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("compacted", 1, {
            "cleanup.policy": "compact", "segment.bytes": 1 << 20, "delete.retention.ms": 0})

        def write(number, key, value, codec="none"):
            answer = connection.produce(topic_id, 0, kafka_codec.batch([(key, value)], codec=codec,
                                                                      timestamp=int(time.time() * 1000)))
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, number), f"record {number}")

        write(0, b"once", b"only")
        write(1, b"gone", b"value")
        write(2, b"gone", None)
        for number in range(3, 103):
            write(number, b"key %d" % (number % 6), b"%d" % number * (_SIZE // len(b"%d" % number)),
                  "gzip" if number % 7 == 0 else "none")
        _wait_for_size(broker, "compacted", 25 * _SIZE)
        records = _read(connection, topic_id)
        newest = _newest(records)
        expect_equal(newest[b"once"], (0, b"only"), "a key that was written once")
        expect_equal({key: offset for key, (offset, _) in newest.items()},
                     {b"once": 0} | {b"key %d" % (number % 6): number for number in range(97, 103)}, "newest offsets")
        expect(1 not in records, "a deleted key's value is still there")
    for end in (broker.stop, broker.kill9):
        end()
        broker.start()
        with Connection(broker.port) as connection:
            connection.wait_for_leader(topic_id)
            expect_equal(_newest(_read(connection, topic_id)), newest, f"after {end.__name__}")


@case()
def committed_offsets(context):
    """A group commits thousands of times: the offsets topic stays small, and the last commit is what a restart
    finds."""
    broker = context.own(_QUICK | {"offsets.topic.segment.bytes": 1 << 20, "offsets.topic.num.partitions": 1})
    commits = 1500
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("read", 1)

        def commit(offset):
            answer = connection.call("OffsetCommit", 10, {
                "GroupId": "reader", "GenerationIdOrMemberEpoch": -1, "Topics": [
                    {"TopicId": topic_id, "Partitions": [
                        {"PartitionIndex": 0, "CommittedOffset": offset, "CommittedMetadata": "m" * 4000}]}]})
            return answer["Topics"][0]["Partitions"][0]["ErrorCode"]

        end = time.monotonic() + 20
        while connection.call("FindCoordinator", 4, {"CoordinatorKeys": ["reader"]})["Coordinators"][0]["ErrorCode"] \
                or commit(0):
            expect(time.monotonic() < end, "no coordinator")
            time.sleep(0.05)
        for offset in range(1, commits + 1):
            expect_equal(commit(offset), 0, f"commit {offset}")
        _wait_for_size(broker, "__consumer_offsets", 2 << 20)
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        end = time.monotonic() + 30
        while True:
            answer = connection.call("OffsetFetch", 8, {"Groups": [{"GroupId": "reader", "Topics": None}]})["Groups"][0]
            if answer["ErrorCode"] == 0:
                break
            expect(time.monotonic() < end, f"the group is not there: {answer}")
            time.sleep(0.05)
        expect_equal([p["CommittedOffset"] for t in answer["Topics"] for p in t["Partitions"]], [commits], "committed")


@case(brokers=("pelton",))
def logs_of_one_shard_in_parallel(context):
    """log.cleaner.threads is raised while the throttle pauses every round. The threads end after the last round."""
    rate = "log.cleaner.io.max.bytes.per.second"
    broker = context.own(_QUICK | {"pelton.shards": 1, rate: 1})
    with Connection(broker.port) as connection:
        def configure(resource_type, name, key, value):
            resource = {"ResourceType": resource_type, "ResourceName": name, "Configs": [{"Name": key, "Value": value}]}
            [result] = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
            expect_equal(result["ErrorCode"], 0, f"setting {key}")

        def workers():
            return list(broker.threads().values()).count("helper")

        topics = {name: connection.create_topic(name, 1, {"segment.bytes": 1 << 20}) for name in "abcdef"}
        for topic_id in topics.values():
            for number in range(11):
                batch = kafka_codec.batch([(b"%d" % (number % 2), bytes(_SIZE))], timestamp=int(time.time() * 1000))
                expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, f"record {number}")
        others = workers()
        for name in topics:
            configure(2, name, "cleanup.policy", "compact")
        await_equal(workers, others + 1, "the worker threads with 1 cleaner")
        configure(4, "", "log.cleaner.threads", "4")
        await_equal(workers, others + 4, "the worker threads with 4 cleaners")
        configure(4, "", rate, "1e12")
        for name, topic_id in topics.items():
            _wait_for_size(broker, name, 4 * _SIZE)
            expect_equal(sorted(_read(connection, topic_id)), [8, 9, 10], f"the offsets of {name}")
        await_equal(workers, others, "the worker threads after compaction")
