"""The library's consumer and admin client against a real broker."""

import base64
import struct
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import compression, hand_made, transactional
from tests.support.connection import Connection
from tests.support.consumer_driver import Driver
from tests.support.kafka_codec import batch, record


def _now():
    return int(time.time() * 1000)


class _Topic:
    """A new topic. topic[n] is the driver's name for partition n."""

    def __init__(self, context, partitions=1, configs=None, broker=None):
        self.broker, self.name = broker or context.shared(), context.topic("consumed")
        self.all = [self[number] for number in range(partitions)]
        self.create(configs)

    def __getitem__(self, number):
        return f"{self.name}:{number}"

    def create(self, configs=None):
        with Connection(self.broker.port) as connection:
            self.id = connection.create_topic(self.name, len(self.all), configs)

    def append(self, partition, *batches):
        with Connection(self.broker.port) as connection:
            for data in batches:
                expect_equal(connection.produce(self.id, partition, data)["ErrorCode"], 0, "error of Produce")

    def fill(self, partition, batches, records, value=b"v"):
        self.append(partition, *[batch([(None, value)] * records, timestamp=_now())] * batches)


def _offsets(records, partition=None):
    return [one.offset for one in records if partition in (None, one.partition)]


@case(smoke=True)
def records_in_every_codec(context):
    """Every field arrives unchanged, and the records stay valid after their consumer has been destroyed."""
    topic, now = _Topic(context), _now()
    large = bytes(range(256)) * 400
    written = [
        record(0, None, b"", 0),
        record(1, b"", None, -5, [("h", None), ("h", b"\xff"), ("", b"")]),
        record(2, b"key", large, 70_000),
    ]
    topic.append(0, *(batch(written, timestamp=now, codec=codec) for codec in compression.CODECS))
    fields = [
        (None, "", [], now, 0),
        ("", None, [["h", None], ["h", "\xff"], ["", ""]], now - 5, 0),
        ("key", large.decode("latin-1"), [], now + 70_000, 0),
    ] * len(compression.CODECS)
    wanted = [(topic[0], offset, *rest) for offset, rest in enumerate(fields)]
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open({"max.poll.records": 5})
        driver("assign", topic[0])
        expect(driver.read(15) == wanted, "the records differ")
        driver.open({"pelton.max.decompressed.batch.bytes": 50_000})
        expect([tuple(row) for row in driver("held")] == wanted[:5], "the records of the first poll have changed")
        driver("assign", topic[0])
        records, error = driver.read_until_error()
        expect_equal((_offsets(records), error), ([0, 1, 2], "RECORD_TOO_LARGE"), "with a decompression limit")


@case()
def log_append_time(context):
    topic, before = _Topic(context, configs={"message.timestamp.type": "LogAppendTime"}), _now()
    topic.append(0, batch([record(0, None, b"a"), record(1, None, b"b", 9)], timestamp=before - 5000))
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open()
        driver("assign", topic[0])
        first, second = driver.read(2)
        expect(first.log_append_time and before <= first.timestamp == second.timestamp, f"got {first} and {second}")


@case()
def seeking_and_offsets(context):
    topic, now = _Topic(context), _now()
    topic.append(
        0,
        batch([(None, b"old")] * 10, timestamp=now - 7_200_000, codec="lz4"),
        batch([(None, b"new")] * 10, timestamp=now),
    )
    one = topic[0]
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open({"auto.offset.reset": "latest", "allow.auto.create.topics": "false"})
        expect_equal(driver.error_of("poll", 0), "INVALID_ARGUMENT", "poll without an assignment")
        expect_equal(driver.error_of("seek", one, 0), "INVALID_ARGUMENT", "seek without an assignment")
        expect_equal(driver.error_of("commit"), "INVALID_ARGUMENT", "commit without a group")
        driver("assign", one)
        expect_equal(driver("position", one), 20, "the first position")
        for offset in (7, 7, 13):
            driver("seek", one, offset)
            expect_equal(_offsets(driver.read(20 - offset)), list(range(offset, 20)), "offsets after a seek")
        driver("seek_to_beginning", one)
        expect_equal(driver("position", one), 0, "the position at the beginning")
        driver("seek_to_end")
        expect_equal(driver("position", one), 20, "the position at the end")
        expect_equal((driver("beginning_offsets", one), driver("end_offsets", one)), ({one: 0}, {one: 20}), "offsets")
        expect_equal(driver("offsets_for_times", f"{one}={now - 1}"), {one: [10, now]}, "the offset for a time")
        expect_equal(driver("offsets_for_times", f"{one}={now + 1}"), {}, "the offset for a later time")
        expect_equal(driver("partitions_for", topic.name), [[0, 1, [1], [1]]], "partitions")
        for duration, offset in (("PT1H", 10), ("P1DT1S", 0), ("PT0S", 20)):
            driver.open({"auto.offset.reset": f"by_duration:{duration}"})
            driver("assign", one)
            expect_equal(driver("position", one), offset, f"the position for {duration}")


@case()
def offset_out_of_range(context):
    topic = _Topic(context, 2)
    for partition in (0, 1):
        topic.fill(partition, 1, 3)
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open()
        driver("assign", topic[0])
        driver("seek", topic[0], 99)
        expect_equal(_offsets(driver.read(3)), [0, 1, 2], "offsets after the reset")

        driver.open({"auto.offset.reset": "none"})
        driver("assign", topic[0])
        expect_equal(driver.error_of("position", topic[0]), "NO_OFFSET", "position without an offset")
        expect_equal(driver.read_until_error(), ([], "NO_OFFSET"), "poll without an offset")
        driver("seek", topic[0], 99)
        for _ in range(2):
            expect_equal(driver.read_until_error(), ([], "OFFSET_OUT_OF_RANGE"), "poll beyond the end")
            expect_equal((driver("failed"), driver("position", topic[0])), (topic[0], 99), "the failed partition")
        driver("seek", topic[0], 1)
        expect_equal(_offsets(driver.read(2)), [1, 2], "offsets after a valid seek")


@case()
def commits(context):
    topic, group = _Topic(context, 2), {"group.id": context.topic("group"), "max.poll.records": 4}
    topic.fill(0, 1, 20)
    one = topic[0]
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open(group | {"enable.auto.commit": "false"})
        expect_equal(driver("committed", *topic.all), {}, "offsets of a new group")
        driver("assign", one)
        driver.read(4)
        driver("commit")
        driver("commit", f"{topic[1]}=77")
        expect_equal(driver("committed", *topic.all), {one: [4, ""], topic[1]: [77, "note"]}, "explicit commits")
        driver.read(4)

        driver.open(group | {"auto.commit.interval.ms": 3_600_000})
        driver("assign", one)
        expect_equal(_offsets(driver.read(4)), [4, 5, 6, 7], "offsets after the commit")
        driver("assign")
        driver("assign", one)
        expect_equal(_offsets(driver.read(4)), [8, 9, 10, 11], "offsets after the commit of assign")
        driver("close")
        expect_equal(driver.error_of("poll", 0), "CLOSED", "poll after close")
        expect_equal(driver.error_of("committed", one), "CLOSED", "committed after close")

        driver.open(group | {"auto.commit.interval.ms": 1})
        driver("assign", one)
        expect_equal(_offsets(driver.read(8)), list(range(12, 20)), "offsets after the commit of close")
        driver.read(0, until=lambda: driver("committed", one) == {one: [20, ""]})


@case()
def fairness_and_bounded_prefetch(context):
    """Small fetch limits cut batches short, and neither they nor a paused partition starve the other partitions."""
    topic = _Topic(context, 3)
    for partition in range(3):
        topic.fill(partition, 30, 10, b"v" * 1000)
    limits = {"fetch.max.bytes": 35_000, "max.partition.fetch.bytes": 25_000, "pelton.prefetch.bytes": 100_000}
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open(limits | {"max.poll.records": 7})
        driver("assign", *topic.all)
        await_that(lambda: driver("metrics")["prefetched-bytes"] >= 100_000, "nothing is fetched ahead")
        records = driver.read(200)
        expect_equal({one.partition for one in records}, set(topic.all), "partitions among the first 200 records")
        await_that(lambda: driver("metrics")["prefetched-bytes"] >= 100_000, "nothing is fetched ahead")
        expect(driver("metrics")["prefetched-bytes"] < 160_000, "the prefetch exceeds its limit by several responses")

        driver("pause", topic[0], topic[1])
        while_paused = driver.read_to(topic[2], 300)
        expect_equal({one.partition for one in while_paused}, {topic[2]}, "partitions while two are paused")
        driver("resume", topic[0], topic[1])
        records += while_paused
        records += driver.read(900 - len(records))
        for partition in topic.all:
            expect_equal(_offsets(records, partition), list(range(300)), f"offsets of {partition}")


@case()
def many_threads(context):
    topic = _Topic(context, 4)
    for partition in range(4):
        topic.fill(partition, 40, 100)
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open(
            {
                "group.id": context.topic("group"),
                "auto.commit.interval.ms": 5,
                "max.poll.records": 13,
                "max.partition.fetch.bytes": 2000,
                "pelton.prefetch.bytes": 0,
            }
        )
        driver("assign", *topic.all)
        expect_equal(driver("threads", 16_000), [16_000, 4 * sum(range(4000)), 0], "count, sum of offsets and errors")
        driver.poll(0)
        expect_equal(driver("interrupt", "wakeup"), [], "a poll that is woken")
        expect_equal(driver.error_of("interrupt", "close"), "CLOSED", "a poll during close")


@case()
def recreated_topic(context):
    topic = _Topic(context)
    topic.fill(0, 1, 3, b"old")
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open({"allow.auto.create.topics": "false"})
        driver.open(client="admin")
        driver("assign", topic[0])
        driver.read(3)
        driver("pause", topic[0])
        driver("admin.delete", topic.name)
        topic.create()
        topic.fill(0, 1, 5, b"new")
        driver("resume", topic[0])
        expect_equal([(one.offset, one.value) for one in driver.read(5)], [(n, "new") for n in range(5)], "records")


@case()
def transactions_gaps_and_restart(context):
    """The log has aborted and open transactions and the traces of compaction. A consumer survives the restart."""
    broker = context.own()
    topic, log = _Topic(context, 2, broker=broker), hand_made.Log(_now() - 60_000)
    first, second = 1_000_001, 1_000_002  # The broker gives neither id to the producer of the open transaction.
    log.data(first, value=b"committed")
    log.data(second, value=b"aborted", count=2, codec="zstd")
    log.gap(5)
    log.marker(second, hand_made.ABORT)
    log.emptied(3)
    log.data(second, value=b"again")
    log.marker(first, hand_made.COMMIT)
    log.marker(second, hand_made.COMMIT)
    stable = log.next
    topic.fill(1, 1, 2)
    with Driver(context, broker.bootstrap) as driver:
        driver.open()
        driver("assign", topic[1])
        driver.read(2)
        broker.plant({(topic.name, 0): log.segments})
        with Connection(broker.port) as connection:
            for partition in (0, 1):
                connection.wait_for_leader(topic.id, partition)
            # The open transaction has a coordinator, because Pelton aborts a transaction without one.
            transactional.wait_for_transaction_coordinators(connection)
            producer = transactional.Producer(transactional.checked_calls(connection), "open")
            producer.init()
            producer.produce(topic.name, 0, b"open")
        topic.fill(1, 1, 2)
        expect_equal(_offsets(driver.read(2)), [2, 3], "offsets after the restart")

        for level, end, values in (
            ("read_committed", stable, ["committed", "again"]),
            ("read_uncommitted", stable + 1, ["committed", "aborted", "aborted", "again", "open"]),
        ):
            for fetch_bytes in (1, 1_000_000):
                driver.open({"isolation.level": level, "max.partition.fetch.bytes": fetch_bytes})
                driver("assign", topic[0])
                expect_equal([one.value for one in driver.read_to(topic[0], end)], values, level)
                expect_equal(driver("end_offsets", topic[0]), {topic[0]: end}, f"the end with {level}")


@case(smoke=True)
def admin_topics(context):
    broker, name = context.shared(), context.topic("administered")
    with Driver(context, broker.bootstrap) as driver:
        driver.open({"retry.backoff.ms": 30}, client="admin")
        expect_equal(driver.error_of("admin.describe", name), "UNKNOWN_TOPIC_OR_PARTITION", "an unknown topic")
        expect_equal(driver.error_of("admin.end_offsets", f"{name}:0"), "UNKNOWN_TOPIC_OR_PARTITION", "its offsets")
        expect_equal(driver.error_of("admin.delete", name), "UNKNOWN_TOPIC_OR_PARTITION", "its deletion")
        expect_equal(driver.error_of("admin.create", name, 1, "no.such.key=1"), "INVALID_CONFIG", "a bad setting")
        # This would fail if one of the calls above had created the topic.
        driver("admin.create", name, 2, "retention.ms=123456789")
        expect_equal(driver.error_of("admin.create", name, 2), "TOPIC_ALREADY_EXISTS", "a second creation")
        await_that(lambda: name in [topic[0] for topic in driver("admin.topics")], "the topic is not listed")
        _, topic_id, partitions = driver("admin.describe", name)
        expect_equal(
            (len(base64.urlsafe_b64decode(topic_id + "==")), partitions),
            (16, [[0, 1, [1], [1]], [1, 1, [1], [1]]]),
            "the description",
        )
        expect_equal(driver("admin.configs", name), {"retention.ms": "123456789"}, "the settings")
        expect_equal(driver("admin.end_offsets", f"{name}:1"), {f"{name}:1": 0}, "the end offset")
        driver("admin.delete", name)
        await_that(lambda: name not in [topic[0] for topic in driver("admin.topics")], "the topic is still listed")


@case()
def admin_classic_group(context):
    topic, group = _Topic(context, 2), context.topic("group")
    with Driver(context, topic.broker.bootstrap) as driver, Connection(topic.broker.port) as connection:
        driver.open(client="admin")
        expect_equal(driver.error_of("admin.group", group), "GROUP_ID_NOT_FOUND", "an unknown group")
        expect_equal(driver("admin.group_offsets", group), {}, "its offsets")
        driver.open({"group.id": group})
        driver("commit", f"{topic[1]}=5")
        expect_equal(driver("admin.group_offsets", group), {topic[1]: [5, "note"]}, "the offsets")
        expect_equal(driver("admin.group", group), [group, "Empty", []], "the empty group")

        name = struct.pack(">hih", 0, 1, len(topic.name)) + topic.name.encode()
        joined = connection.call(
            "JoinGroup",
            3,
            {
                "GroupId": group,
                "SessionTimeoutMs": 60_000,
                "RebalanceTimeoutMs": 60_000,
                "ProtocolType": "consumer",
                "Protocols": [{"Name": "range", "Metadata": name + struct.pack(">i", -1)}],
            },
        )
        member = joined["MemberId"]
        connection.call(
            "SyncGroup",
            3,
            {
                "GroupId": group,
                "GenerationId": joined["GenerationId"],
                "MemberId": member,
                "Assignments": [{"MemberId": member, "Assignment": name + struct.pack(">iii", 1, 1, -1)}],
            },
        )
        expect_equal(driver("admin.group", group), [group, "Stable", [[member, "script", [topic[1]]]]], "the group")
        expect([group, "Stable", "classic"] in driver("admin.groups"), "the group is not listed")


@case()
def admin_consumer_protocol_group(context):
    topic, group = _Topic(context, 2), context.topic("group")
    with Driver(context, topic.broker.bootstrap) as driver, Connection(topic.broker.port) as connection:
        driver.open(client="admin")
        driver("admin.group_offsets", group)
        join = {
            "GroupId": group,
            "MemberId": "member",
            "RebalanceTimeoutMs": 60_000,
            "TopicPartitions": [],
            "SubscribedTopicNames": [topic.name],
        }

        def members():
            expect_equal(connection.call("ConsumerGroupHeartbeat", 1, join)["ErrorCode"], 0, "error of the heartbeat")
            return [[*member[:2], sorted(member[2])] for member in driver("admin.group", group)[2]]

        await_equal(members, [["member", "script", topic.all]], "the members")
        expect([group, "Stable", "consumer"] in driver("admin.groups"), "the group is not listed")
