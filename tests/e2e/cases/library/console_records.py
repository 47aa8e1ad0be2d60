"""The console's pages of records against a full read, and its live tail in headless Chromium."""

import heapq
import random
import shutil

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.console_page import _opened
from tests.e2e.cases.library.console_routes import TIME, Topic
from tests.support import console, kafka_codec, transactional
from tests.support.connection import Connection

_OFFSETS = '[...document.querySelectorAll("td[data-title=Offset]")].map((cell) => Number(cell.textContent))'


def _write_logs(topic, partitions, rng):
    """Returns (timestamp, partition, offset, value) for the records of each partition."""
    logs = [[] for _ in range(partitions)]
    with Connection(topic.broker.port) as connection:
        for partition, log in enumerate(logs):
            time = 20
            for _ in range(rng.randrange(4)):
                rows = []
                for _ in range(rng.choice((1, 3, 12))):
                    time += rng.randrange(3)
                    rows.append((time - rng.choice((0, 0, 0, 15)), rng.choice((b"needle", b"hay", b"hay"))))
                records = [kafka_codec.record(n, None, value, delta) for n, (delta, value) in enumerate(rows)]
                batch = kafka_codec.batch(records, timestamp=TIME, max_timestamp=TIME + max(rows)[0])
                base = connection.produce(topic.id, partition, batch)["BaseOffset"]
                log += [(TIME + delta, partition, base + n, value) for n, (delta, value) in enumerate(rows)]
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), topic.name)
        producer.init()
        for partition in rng.sample(range(partitions), 3):
            producer.produce(topic.name, partition)
        producer.end(False)
    return logs


def _from_time(log, time):
    return log[next((n for n, record in enumerate(log) if record[0] >= time), len(log)) :]


@case()
def pages_equal_a_full_read(context):
    """There are equal and disordered timestamps, empty partitions, and an aborted transaction with its markers."""
    rng, topic = random.Random(114), Topic(context.shared(), context.topic("console"), 80)
    logs = _write_logs(topic, 80, rng)
    with console.started(topic.broker.bootstrap, "--command-property=isolation.level=read_committed") as site:
        for search, merged in (
            ({}, heapq.merge(*(log[::-1] for log in logs), key=lambda record: -record[0])),
            ({"offset": 0}, heapq.merge(*logs)),
            ({"offset": 4}, heapq.merge(*(log[4:] for log in logs))),
            ({"time": TIME + 30}, heapq.merge(*(_from_time(log, TIME + 30) for log in logs))),
        ):
            records = list(merged)
            for text in ("", "needle"):
                wanted = [record[1:3] for record in records if text.encode() in record[3]]
                limit = rng.randrange(30, 90)
                rows = site.rows("records", "partition offset", topic=topic.name, limit=limit, filter=text, **search)
                expect_equal(rows, wanted, f"pages of {limit} with {search} and the filter {text!r}")


def _fill(broker, name, partitions, total, size):
    """Record N has the time TIME + N and is in partition N % partitions. Every 97th one has a key."""
    topic, value = Topic(broker, name, partitions), b"v" * size
    with Connection(broker.port) as connection:
        for partition in range(partitions):
            numbers = range(partition, total, partitions)
            records = [kafka_codec.record(i, None if n % 97 else b"needle", value, n) for i, n in enumerate(numbers)]
            batch = kafka_codec.batch(records, timestamp=TIME, max_timestamp=TIME + numbers[-1])
            expect_equal(connection.produce(topic.id, partition, batch)["ErrorCode"], 0, "error of Produce")


@case(long=True, brokers=("pelton",))
def topics_beyond_the_budget(context):
    """Each topic is larger than one scan may read. A short page names the partitions that it has not read."""
    broker = context.own()
    with console.started(broker.bootstrap) as site:
        for name, partitions, total, size in (("large", 100, 6729, 40_000), ("wide", 2000, 80_000, 2000)):
            _fill(broker, name, partitions, total, size)
            times = range(TIME, TIME + total)
            for search, wanted in (({"offset": 0}, times), ({"time": times[1990]}, times[1990:]), ({}, times[::-1])):
                first = site.get("records", topic=name, limit=50, **search)
                items = (
                    first["items"] + site.get("records", topic=name, limit=50, cursor=first["next"], **search)["items"]
                )
                expect_equal([item["timestamp"] for item in items], list(wanted[:100]), f"{name} with {search}")
            for search, wanted in (({"offset": 0}, times[::97]), ({}, times[::97][::-1])):
                rows = site.rows("records", "timestamp", topic=name, filter="needle", **search)
                expect_equal([row[0] for row in rows], list(wanted), f"{name} with {search} and a filter")
            page = site.get("records", topic=name, filter="absent")
            expect(page["limited"] and page["unread"] and page["next"], f"{name}: the page names no unread partition")


@case(brokers=("pelton",))
def offline_between_pages(context):
    """A partition that is offline for one page continues where it was."""
    broker = context.own()
    topic = Topic(broker, "orders", 2)
    written = topic.fill(2, 10)
    folder, aside = broker.data_dir / "orders-1", context.folder("aside") / "orders-1"
    rows, cursor = [], None
    for move, offline, limit in ((None, [], 4), ((folder, aside), [1], 4), ((aside, folder), [], 50)):
        if move:
            broker.stop()
            shutil.move(*move)
            broker.start()
        with console.started(broker.bootstrap) as site:
            await_equal(lambda: site.call("records", topic="orders").get("offline"), offline, "offline partitions")
            page = site.get("records", topic="orders", offset=0, limit=limit, cursor=cursor)
        rows += [(item["partition"], item["offset"]) for item in page["items"]]
        cursor = page["next"]
    expect_equal(sorted(rows), sorted(written), "records")


def _page_while_writing(site, topic, **start):
    search, written = {"topic": topic.name, "limit": 2, **start}, []

    def write(*partitions):
        for partition in partitions:
            time = TIME + len(written)
            topic.append(kafka_codec.batch([(None, b"v")], timestamp=time), partition)
            written.append((partition, time))

    write(0, *[1] * 6)
    pages = [site.get("records", **search)]
    # Partition 0 is exhausted on the first page, and has nothing for the second one.
    pages.append(site.get("records", cursor=pages[-1]["next"], **search))
    with Connection(topic.broker.port) as connection:
        grown = {"Name": topic.name, "Count": 4, "Assignments": None}
        connection.call("CreatePartitions", 3, {"Topics": [grown], "TimeoutMs": 30_000, "ValidateOnly": False})
    await_equal(lambda: site.call("records", topic=topic.name, partition=3).get("offline"), [], "partition 3")
    write(0, 2, 3, 1)
    while pages[-1]["next"] and len(pages) < len(written):
        pages.append(site.get("records", cursor=pages[-1]["next"], **search))
    rows = [(item["partition"], item["timestamp"]) for page in pages for item in page["items"]]
    expect_equal(rows, written, f"pages with {start}")


@case()
def records_between_pages(context):
    """Forward pages show what arrives in an exhausted (0), a busy (1), an empty (2) and an added (3) partition."""
    broker = context.shared()
    with console.started(broker.bootstrap) as site:
        _page_while_writing(site, Topic(broker, context.topic("offset"), 3), offset=0)
        _page_while_writing(site, Topic(broker, context.topic("time"), 3), time=TIME)


@case(brokers=("pelton",))
def next_page_of_a_recreated_topic(context):
    """The offsets of the old topic's cursor must not select records of the new one."""
    broker, name = context.shared(), context.topic("recreated")
    Topic(broker, name).write([(None, b"old")] * 60)
    with _opened(context, broker) as (page, _):
        page.await_texts("Brokers up")
        page.tab.evaluate(f'location.hash = "#topics?name={name}"')
        page.await_texts("Page 1: 50 records")
        _Tool("--bootstrap-server", broker.bootstrap).run(f"topic delete {name}")
        Topic(broker, name).write([(None, b"new")] * 20)
        page.follow("Next")
        page.await_texts("deleted and created again")
        page.follow("Search")
        page.await_texts("Page 1: 20 records")


@case(brokers=("pelton",))
def pasted_filter(context):
    """Blanks and invisible characters around a filter are ignored."""
    topic = Topic(context.shared(), context.topic("pasted"))
    topic.write([(None, b"needle"), (None, b"hay")])
    with _opened(context, topic.broker) as (page, _):
        page.await_texts("Brokers up")
        page.tab.evaluate(f'location.hash = "#topics?name={topic.name}"')
        page.await_texts("Page 1: 2 records")
        page.fill("[name=filter]", "\u200b needle \u200b")
        page.follow("Search")
        page.await_texts("Page 1: 1 record of 2 scanned")


@case(brokers=("pelton",))
def live_tail(context):
    """Records that arrive during a pause, or in a topic that was created again, are shown or counted."""
    broker, name = context.shared(), context.topic("tail")
    topic = Topic(broker, name)
    topic.write([(None, b"first")] * 3)
    with _opened(context, broker) as (page, _), Connection(broker.port) as connection:

        def await_offsets(*parts):
            await_equal(lambda: page.tab.evaluate(_OFFSETS), [n for part in parts for n in part][::-1], "offsets")

        page.await_texts("Brokers up")
        page.tab.evaluate(f'location.hash = "#topics?name={name}&filter=first+"')
        page.await_texts("3 records of 3 scanned")
        page.fill("[name=filter]", "")
        page.fill("[name=from]", "live")
        page.await_texts("Following")
        page.follow("Pause")
        topic.write([(None, b"few")] * 2)
        page.follow("Resume")
        await_offsets(range(5))
        expect("Skipped" not in page.text(), "a short pause has skipped records")
        page.follow("Pause")
        topic.write([(None, b"many")] * 80)
        page.follow("Resume")
        await_offsets(range(5), range(35, 85))
        page.await_texts("Skipped: up to 30.")

        # The new topic ends first before the tail's position, and then beyond it.
        for count, skipped in ((4, 30), (60, 40)):
            page.follow("Pause")
            connection.call("DeleteTopics", 5, {"TopicNames": [name], "TimeoutMs": 30_000})
            Topic(broker, name).write([(None, b"again")] * count)
            page.follow("Resume")
            await_offsets(range(count)[-50:])
            page.await_texts("deleted and created again", f"Skipped: up to {skipped}.")
        connection.call("DeleteTopics", 5, {"TopicNames": [name], "TimeoutMs": 30_000})
        page.await_texts("does not exist")
        Topic(broker, name).write([(None, b"last")] * 2)
        await_offsets(range(2))


@case(brokers=("pelton",))
def short_page(context):
    """A page that the budget has ended says what it has not read, and Next finds the record."""
    topic = Topic(context.shared(), context.topic("long"))
    topic.write([(None, b"needle")])
    batch = kafka_codec.batch([(None, b"")] * 2000)
    for _ in range(60):
        topic.append(batch)
    with _opened(context, topic.broker) as (page, _):
        page.await_texts("Brokers up")
        page.tab.evaluate(f'location.hash = "#topics?name={topic.name}&filter=needle"')
        page.check("console-short-page", "Page 1: no records", "before it had read the rest of partition 0")
        page.follow("Next")
        page.await_texts("Page 2: 1 record")
