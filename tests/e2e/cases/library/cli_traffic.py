"""How many requests and bytes `pelton-cli` and its console need for what they show. A tap counts them."""

import contextlib
import struct
import threading

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_apply import _APPLY, _partition_counts, _plan
from tests.e2e.cases.library.cli_operations import _terminal_session
from tests.e2e.cases.library.console_routes import TIME, Topic
from tests.support import console, kafka_codec, processes, status
from tests.support.connection import Connection
from tests.support.tap import Tap


class _CountingTap(Tap):
    """Counts all requests, and the bytes of Fetch responses. It holds the Fetch requests after `fetch_limit` bytes."""

    def __init__(self, port, broker_port):
        self.bootstrap = f"127.0.0.1:{port}"
        self.requests, self.fetched, self.fetch_limit, self.ended = 0, 0, float("inf"), threading.Event()
        self.before_request = lambda _frame: None
        super().__init__(port, broker_port)

    def _request(self, frame, open_fetches):
        key, _, correlation = struct.unpack_from(">hhi", frame)
        self.requests += 1
        self.before_request(frame)
        if key == kafka_codec.api_key("Fetch"):
            open_fetches[correlation] = key
            if self.fetched >= self.fetch_limit:
                self.ended.wait()

    def _response(self, frame, open_fetches):
        if open_fetches.pop(struct.unpack_from(">i", frame)[0], None):
            self.fetched += len(frame)

    @contextlib.contextmanager
    def at_most(self, counter, limit, what):
        before = getattr(self, counter)
        yield
        count = getattr(self, counter) - before
        expect(count <= limit, f"{what}: {counter} is {count}, and the limit is {limit}")


@contextlib.contextmanager
def _tapped(context):
    port = processes.free_port()
    broker = context.own({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"})
    with _CountingTap(port, broker.port) as tap:
        try:
            yield broker, tap
        finally:
            tap.ended.set()


def _fill(broker, name, partitions, batches, records):
    """Record N has 200 bytes and the time TIME + N, and is in partition N % partitions. Returns a batch's size."""
    topic = Topic(broker, name, partitions)
    rows = [kafka_codec.record(n, None, bytes(200), n * partitions) for n in range(records)]
    with Connection(broker.port) as connection:
        for index in range(batches):
            for partition in range(partitions):
                first = TIME + index * records * partitions + partition
                batch = kafka_codec.batch(rows, timestamp=first, max_timestamp=first + (records - 1) * partitions)
                expect_equal(connection.produce(topic.id, partition, batch)["ErrorCode"], 0, "error of Produce")
    return len(batch)


@case()
def console_pages(context):
    """A first page costs a batch of each partition, a further one only those of its own, and a search each byte."""
    partitions, batches = 150, 8
    with _tapped(context) as (broker, tap), console.started(tap.bootstrap) as site:
        for name, records in (("small", 10), ("large", 60)):
            size = _fill(broker, name, partitions, batches, records)
            times = range(TIME, TIME + partitions * batches * records)
            for search, wanted in (({"offset": 0}, times), ({}, times[::-1])):
                # The doubled limit of a partition is below two batches, and the rest is room for headers.
                with tap.at_most("fetched", 2.5 * size * partitions, f"the first page of {name} with {search}"):
                    first = site.get("records", topic=name, limit=50, **search)
                with tap.at_most("fetched", 2.5 * size * 64, f"the second page of {name} with {search}"):
                    second = site.get("records", topic=name, limit=50, cursor=first["next"], **search)
                shown = [item["timestamp"] for item in first["items"] + second["items"]]
                expect_equal(shown, list(wanted[:100]), f"the records of {name} with {search}")
                with tap.at_most("fetched", 2 * size * partitions * batches, f"a search of {name} with {search}"):
                    page = site.get("records", topic=name, filter="absent", **search)
                expect_equal((page["scanned"], page["next"]), (len(times), None), "the end of the search")


@case(long=True, brokers=("pelton",))
def first_batches_beyond_the_budget(context):
    """The budget also ends a scan that lacks a record of some partitions. The page names them, and Next continues."""
    partitions, response = 500, 4 << 20
    rows = [kafka_codec.record(n, None, bytes(10_000), n) for n in range(100)]
    batch = kafka_codec.batch(rows, timestamp=TIME, max_timestamp=TIME + 99)
    option = ("--command-property", f"fetch.max.bytes={response}")
    with _tapped(context) as (broker, tap), console.started(tap.bootstrap, *option) as site:
        topic = Topic(broker, "wide", partitions)
        with Connection(broker.port) as connection:
            for partition in range(partitions):
                expect_equal(connection.produce(topic.id, partition, batch)["ErrorCode"], 0, "error of Produce")
        for search, offset in (({"offset": 0}, 0), ({}, 99)):
            shown, cursor = [], None
            for _ in range(20):
                # A few responses can be in flight when the scan ends.
                with tap.at_most("fetched", (384 << 20) + 8 * response, f"a page with {search}"):
                    page = site.get("records", topic="wide", limit=50, cursor=cursor, **search)
                expect(len(page["items"]) == 50 or page["unread"], "a short page names no unread partition")
                shown += [(item["partition"], item["offset"]) for item in page["items"]]
                cursor = page["next"]
                if len(shown) >= 50:
                    break
            expect_equal(shown[:50], [(partition, offset) for partition in range(50)], f"the records with {search}")


@case()
def deleted_record(context):
    """The console does not wait for a deleted offset, even if no record follows it."""
    topic = Topic(context.shared(), context.topic("console"))
    topic.write([(None, b"first")])
    topic.write([(None, b"second")])
    tool = _Tool("--bootstrap-server", topic.broker.bootstrap)
    with console.started(topic.broker.bootstrap) as site:
        for extent in ("--before-offset 1", "--all"):
            tool.run(f"topic delete-records {topic.name}:0 {extent} --yes")
            site.fails("there is no record", "record", topic=topic.name, partition=0, offset=0)


@case()
def topics_share_requests(context):
    """The commands that read all topics send far fewer requests than there are topics."""
    names, limit = [f"topic-{index}" for index in range(520)], 60
    entry = {"NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{"Name": "segment.ms", "Value": "86400000"}]}
    with _tapped(context) as (broker, tap):
        tool = _Tool("--bootstrap-server", tap.bootstrap)
        with Connection(broker.port) as connection:
            topics = [entry | {"Name": name} for name in names]
            connection.call("CreateTopics", 7, {"timeoutMs": 60_000, "Topics": topics})
            await_equal(lambda: len(_partition_counts(connection)), len(names), "the number of topics")
        Topic(broker, "kept").write([(None, b"value")])
        with tap.at_most("requests", limit, "export"):
            text = tool.run("export")[0]
        expect_equal(text.count(b"segment.ms: 86400000\n"), len(names), "the number of exported settings")
        with tap.at_most("requests", limit, "apply"):
            changes = _plan(tool, text.replace(b"retention.ms: -1", b"segment.ms: 3600000"))
        expect_equal(len(changes), 1, f"the number of changes in {changes}")
        with tap.at_most("requests", limit, "apply --create-only"):
            tool.run(f"{_APPLY} --create-only", given=text)
        with tap.at_most("requests", limit, "the estimate of a shorter default retention"):
            shown = _terminal_session(tap, "config set --broker-defaults log.retention.bytes=0", b"n\n")[1]
        expect("about 1 of the 1 record of topic kept." in shown, shown)


@case(brokers=("pelton",))
def settings_of_a_deleted_topic(context):
    """`group list` does not repeat its request for the topics' retention if a topic has just been deleted."""
    with _tapped(context) as (broker, tap), Connection(broker.port) as connection:
        for name in ("deleted", "kept"):
            Topic(broker, name).write([(None, b"value")])
            status.commit(connection, name, name, {0: 0})
        requests = []

        def delete_topic(frame):
            if b"retention.bytes" in frame:
                requests.append(frame)
                connection.call("DeleteTopics", 5, {"TopicNames": ["deleted"], "TimeoutMs": 30_000})
                await_equal(lambda: "deleted" in _partition_counts(connection), False, "the topic's existence")

        tap.before_request = delete_topic
        _Tool("--bootstrap-server", tap.bootstrap).run("group list")
        expect_equal(len(requests), 1, "the number of requests for the retention")


@case()
def ages_at_the_time_limit(context):
    """An age costs a batch of each partition. If the broker stalls half way, the first groups have theirs."""
    partitions, groups, records = 5, 10, 200
    with _tapped(context) as (broker, tap):
        size = _fill(broker, "lagged", partitions, 2 * groups, records)
        with Connection(broker.port) as connection:
            for group in range(groups):
                # Each group is early in one partition and late in another.
                offsets = {each: (group + 2 * each) % groups * 2 * records for each in range(partitions)}
                status.commit(connection, f"group-{group}", "lagged", offsets)
        tool = _Tool("--bootstrap-server", tap.bootstrap)

        def have_ages():
            return [row["age_ms"] is not None for row in tool.json("group list")]

        with tap.at_most("fetched", 1.5 * size * partitions * groups, "the ages of all groups"):
            expect_equal(have_ages(), [True] * groups, "the groups with an age")
        tap.fetch_limit = tap.fetched * 1.5
        aged = have_ages()
        expect(aged[0] and not aged[-1] and aged == sorted(aged, reverse=True), f"the groups with an age: {aged}")
