"""The library's consumer: stored offsets, asynchronous commits, end-of-partition events and the descriptor."""

import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.client_consumer import _offsets, _Topic
from tests.support.consumer_driver import Driver


def _committed(driver, topic):
    return {partition: row[0] for partition, row in driver("committed", *topic.all).items()}


@case()
def stored_offsets(context):
    """Commits contain only stored offsets, including those that on_revoked stores."""
    for protocol in ("consumer", "classic"):
        _store_offsets(context, {"group.id": context.topic(protocol), "group.protocol": protocol})


def _store_offsets(context, group):
    topic = _Topic(context, 2)
    topic.fill(0, 1, 5)
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open(group | {"enable.auto.offset.store": "false", "auto.commit.interval.ms": 10})
        driver("subscribe", topic.name)
        driver.read(5)
        for bad in (f"{topic[2]}=1", f"{topic[1]}=-1"):
            expect_equal(driver.error_of("store", f"{topic[0]}=4", bad), "INVALID_ARGUMENT", f"storing {bad}")
        driver("commit")
        expect_equal(_committed(driver, topic), {}, "without a stored offset")
        driver("store_held")
        driver.read(0, until=lambda: _committed(driver, topic) == {topic[0]: 1})
        driver("store", f"{topic[0]}=4")
        driver("seek", topic[0], 2)
        driver("commit")
        expect_equal(_committed(driver, topic), {topic[0]: 1}, "after a seek")
        driver("on_revoked", "store", f"{topic[0]}=3")
        driver.open(group)
        expect_equal(_committed(driver, topic), {topic[0]: 3}, "after close()")
        driver("assign", topic[0])
        expect_equal(driver.error_of("store_held"), "INVALID_ARGUMENT", "with enable.auto.offset.store")


@case()
def asynchronous_commits(context):
    """A callback gets the broker's result, and a commit in on_revoked finishes before the member leaves."""
    for protocol in ("consumer", "classic"):
        _commit_asynchronously(context, {"group.id": context.topic(protocol), "group.protocol": protocol})


def _commit_asynchronously(context, group):
    topic = _Topic(context)
    topic.fill(0, 1, 5)
    with Driver(context, topic.broker.bootstrap) as driver:
        driver.open()
        expect_equal(driver.error_of("commit_async"), "INVALID_ARGUMENT", "without a group")
        driver.open(group | {"enable.auto.commit": "false", "retry.backoff.ms": 10})
        driver("subscribe", topic.name)
        driver.read(5)
        driver("events")
        driver("commit_async", f"{topic[9]}=1")
        failure = ["committed", {topic[9]: [1, "note"]}, "UNKNOWN_TOPIC_OR_PARTITION"]
        await_equal(lambda: driver.poll(10) + driver("events"), [failure], "the callback")
        driver("on_revoked", "commit_async")
        driver("unsubscribe")
        expect_equal(_committed(driver, topic), {topic[0]: 5}, "after leaving")
        driver("close")
        expect_equal(driver("events")[1:], [["committed", {topic[0]: [5, ""]}, "NONE"]], "the callback in close()")


@case()
def end_of_partition(context):
    """The event follows the records, once per end, and also after a seek that an incremental fetch would hide."""
    topic = _Topic(context)
    with Driver(context, topic.broker.bootstrap) as driver:

        def expect_end(offsets, end):
            records, error = driver.read_until_error()
            expect_equal((_offsets(records), error, driver("failed")), (offsets, "PARTITION_EOF", topic[0]), "event")
            expect_equal(driver("statistics", topic[0])[2:], [end, end, 0], "position, end offset and lag")
            expect_equal(driver.poll(), [], "after the event")

        driver.open({"enable.partition.eof": "true", "max.poll.records": 2})
        driver("assign", topic[0])
        expect_end([], 0)
        topic.fill(0, 1, 3)
        await_equal(lambda: driver("statistics", topic[0])[2:], [0, 3, 3], "position, end offset and lag")
        expect_end([0, 1, 2], 3)
        driver("seek", topic[0], 3)
        expect_end([], 3)
        driver("seek_to_end")
        expect_end([], 3)
        driver("seek", topic[0], 2)
        expect_end([2], 3)


@case()
def descriptor(context):
    """An application that polls only when the descriptor is readable misses nothing, and does not spin."""
    for protocol in ("consumer", "classic"):
        _watch_descriptor(context, {"group.id": context.topic(protocol), "group.protocol": protocol})


def _watch_descriptor(context, group):
    topic = _Topic(context)
    with Driver(context, topic.broker.bootstrap) as driver:
        records = []

        def run_until(done):
            deadline = time.monotonic() + 60
            while not done():
                expect(driver("readable", 60_000) and time.monotonic() < deadline, "the event did not happen")
                records.extend(driver.poll(0))

        def await_idle():
            await_that(lambda: not driver.poll(0) and not driver("readable", 50), "the descriptor stays readable")

        driver.open({"group.id": context.topic("group"), "auto.commit.interval.ms": 300, "max.poll.records": 1})
        expect(not driver("readable", 0), "the descriptor of a new consumer is readable")
        driver("assign", topic[0])
        topic.fill(0, 1, 3)
        run_until(lambda: _committed(driver, topic) == {topic[0]: 3})
        await_idle()

        driver.open(group | {"enable.auto.commit": "false", "max.poll.records": 1})
        driver("subscribe", topic.name)
        run_until(lambda: len(records) == 6)
        await_idle()

        # Without heartbeats and automatic commits, only the event itself can make the descriptor readable.
        driver("unsubscribe")
        driver("events")
        driver("assign", topic[0])
        run_until(lambda: len(records) == 9)
        await_idle()
        driver("commit_async")
        run_until(lambda: driver("events"))
        expect_equal(_offsets(records), [0, 1, 2] * 3, "offsets")
        driver("close")
        expect(driver("readable", 60_000), "close() does not make the descriptor readable")
