"""The age of unread records, the time until retention takes them and lost offsets, in the metrics and the alerts."""

import time
from concurrent.futures import ThreadPoolExecutor

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import alerts, kafka_codec, metrics, status, tiered, transactional
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_PELTON = ("pelton",)
_SETTINGS = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "log.retention.check.interval.ms": 100,
    "log.initial.task.delay.ms": 100,
}
_HOUR = 3600
_TEN_HOURS = {"retention.ms": 10 * _HOUR * 1000}
_BEHIND = "PeltonConsumerGroupFallingBehind"
_EXPIRING = "PeltonUnreadRecordsExpiring"
_LOST = "PeltonConsumerGroupLostOffsets"


def delete_records(connection, topic, offset, partition=0):
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Offset": offset}]}]
    transactional.checked_calls(connection)("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 30_000})


def _write(connection, topic_id, count, timestamp=None, partition=0):
    batch = kafka_codec.batch([(None, b"v")] * count, timestamp=int((timestamp or time.time()) * 1000))
    expect_equal(connection.produce(topic_id, partition, batch)["ErrorCode"], 0, "a write")


def _value(broker, name, **labels):
    return next(iter(metrics.select(metrics.page(broker), f"pelton_consumergroup_{name}", **labels).values()), None)


def _expect_countdown(broker, deadline):
    """The time left must be that of a moment during the scrape. The broker's clock may be slightly older."""
    before, left, after = time.time(), _value(broker, "retention_left_seconds"), time.time()
    expect(deadline - after - 1 <= left <= deadline - before + 1, f"{left} s are left instead of {deadline - after}")


def _expect_alerts(wanted, state, *scrapes, once=True):
    expect_equal(alerts.firing(*scrapes, once=once) & {_BEHIND, _EXPIRING, _LOST}, wanted, f"the alerts when {state}")


@case(brokers=_PELTON)
def age_retention_and_loss(context):
    """The producer's clock is 9 hours late. Retention follows that clock, and the age does so only after a restart."""
    broker = context.measured(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 1, _TEN_HOURS)
        status.commit(connection, "g", "t", {0: 0})
        began = time.time()
        expect_equal(_value(broker, "lag_min_seconds"), None, "the age without a record")
        _write(connection, topic_id, 1000, began - 9 * _HOUR)
        await_that(lambda: _value(broker, "lag_min_seconds", clock="broker"), "the record does not age")
        low, high = (_value(broker, f"lag_{bound}_seconds", clock="broker") for bound in ("min", "max"))
        expect(low <= high <= time.time() - began + 1, f"the age is between {low} and {high} s")
        _expect_countdown(broker, began + _HOUR)
        _expect_alerts({_EXPIRING}, "an hour is left", alerts.scrape(broker))
    broker.stop()
    broker.start()
    await_that(lambda: _value(broker, "lag_min_seconds", clock="records"), "the age is unknown after a restart")
    expect(_value(broker, "lag_min_seconds") >= 9 * _HOUR, "the age ignores the timestamps")
    _expect_countdown(broker, began + _HOUR)
    with Connection(broker.port) as connection:
        status.commit(connection, "g", "t", {0: 10})
        delete_records(connection, "t", 1000)
        expect_equal(metrics.value(broker, "kafka_consumergroup_lag"), 0, "the lag")
        expect_equal(_value(broker, "lost_offsets"), 990, "the lost offsets")
        _expect_alerts({_LOST}, "the records are deleted", alerts.scrape(broker))
        status.commit(connection, "g", "t", {0: 1000})
        _expect_alerts(set(), "the group has moved on", alerts.scrape(broker))


@case(brokers=_PELTON)
def one_series_for_a_topic(context):
    """The times are those of the worst partition, and the losses are summed, except for a possible marker."""
    broker, began = context.measured(_SETTINGS), time.time()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 3, _TEN_HOURS)
        for partition, (hours, deleted) in enumerate([(2, 3), (5, 4), (1, 1)]):
            _write(connection, topic_id, 10, began - hours * _HOUR, partition)
            delete_records(connection, "t", deleted, partition)
        status.commit(connection, "g", "t", dict.fromkeys(range(3), 0))
    for name in ("lost_offsets", "lag_min_seconds", "retention_left_seconds"):
        expect_equal(len(metrics.select(metrics.page(broker), f"pelton_consumergroup_{name}")), 1, f"series of {name}")
    expect_equal(_value(broker, "lost_offsets"), 7, "the lost offsets")
    expect(_value(broker, "lag_min_seconds") > 4 * _HOUR, "the age is not that of the oldest partition")
    _expect_countdown(broker, began + 5 * _HOUR)


@case(brokers=_PELTON)
def deleting_what_is_committed_is_no_loss(context):
    """A group commits and then deletes, as Streams does, while it is scraped. The last commit is still pending."""
    broker, partitions = context.measured(_SETTINGS | {"pelton.shards": 2}), range(4)
    with Connection(broker.port) as connection, ThreadPoolExecutor(1) as pool:
        topic_id = connection.create_topic("t", len(partitions))
        for partition in partitions:
            _write(connection, topic_id, 200, partition=partition)

        def purge():
            for offset in range(0, 100, 2):
                status.commit(connection, "g", "t", dict.fromkeys(partitions, offset))
                for partition in partitions:
                    delete_records(connection, "t", offset, partition)

        purging = pool.submit(purge)
        while not purging.done():
            expect_equal(_value(broker, "lost_offsets"), None, "the lost offsets")
        purging.result()
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "a")
        producer.init()
        producer.add_offsets("g")
        producer.commit_offsets("g", "t", {0: 200}, version=3)
        delete_records(connection, "t", 200)
        expect_equal(_value(broker, "lost_offsets"), None, "the lost offsets while the commit is pending")
        producer.end(False)
    await_equal(lambda: _value(broker, "lost_offsets"), 102, "the lost offsets after the abort")


@case(brokers=_PELTON)
def markers_and_compaction(context):
    """Retention deletes a marker that the group has not committed, and never deletes from a compacted topic."""
    broker = context.measured(_SETTINGS)
    with Connection(broker.port) as connection:
        topic = tiered.Topic(broker, "t", existing_id=connection.create_topic("t"))
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "a")
        producer.init()
        producer.produce("t", 0)
        producer.end(True)
        status.commit(connection, "g", "t", {0: 1})
        await_equal(lambda: metrics.value(broker, "kafka_consumergroup_lag"), 1, "the lag")
        expect_equal(_value(broker, "lag_min_seconds"), None, "the age of a marker")
        topic.configure({"retention.ms": 1})
        topic.await_offset(tiered.EARLIEST, 2)
        expect_equal(_value(broker, "lost_offsets"), None, "the lost offsets")
        compacted = connection.create_topic("c", 1, _TEN_HOURS | {"cleanup.policy": "compact"})
        connection.produce(compacted, 0, kafka_codec.batch([(b"k", b"v")], timestamp=1))
        status.commit(connection, "g", "c", {0: 0})
    expect(_value(broker, "lag_min_seconds", topic="c") is not None, "a compacted record has no age")
    expect_equal(_value(broker, "retention_left_seconds"), None, "the time left")
    _expect_alerts(set(), "nothing is at risk", alerts.scrape(broker))


@case(brokers=_PELTON)
def total_retention_of_a_tiered_topic(context):
    """The unread record is only in the object store. Its time limit is replaced by a size limit that is 3/4 used."""
    broker = tiered.own_broker(context, _SETTINGS)
    topic, began = tiered.Topic(broker, "t", _TEN_HOURS), time.time()
    topic.write(tiered.PER_SEGMENT, timestamp=int((began - _HOUR) * 1000))
    topic.write(1)
    topic.await_offset(tiered.EARLIEST_LOCAL, tiered.PER_SEGMENT)
    with Connection(broker.port) as connection:
        status.commit(connection, "g", "t", {0: 0})
    _expect_countdown(broker, began + 9 * _HOUR)
    _expect_alerts(set(), "only the local copy is gone", alerts.scrape(broker))
    topic.configure({"retention.ms": -1, "retention.bytes": 10 * tiered.VALUE_BYTES})
    await_equal(lambda: _value(broker, "retention_left_seconds"), None, "the time left in a quiet topic")
    topic.write(7)
    expect(_value(broker, "retention_left_seconds") > 0, "the size limit is already reached")
    expect_equal(metrics.value(broker, "pelton_expiring_end_offset"), tiered.PER_SEGMENT, "the expiring records")


def _fall_behind(data, control, topic_id, scrape):
    """Returns two scrapes between which 100 records arrive and the group commits 5. It ends at offset 10 of 200."""
    scrapes = []
    for committed in (5, 10):
        _write(data, topic_id, 100, time.time() - 9 * _HOUR)
        status.commit(control, "g", "t", {0: committed})
        scrapes.append(scrape())
    return scrapes


@case(brokers=_PELTON)
def growing_lag(context):
    broker = context.measured(_SETTINGS)
    with Connection(broker.port) as connection:
        scrapes = _fall_behind(connection, connection, connection.create_topic("t"), lambda: alerts.scrape(broker))
    _expect_alerts({_BEHIND}, "the group commits 5 of 100 records", *scrapes, once=False)


@case(brokers=_PELTON, long=True)
def coordinator_without_a_replica(context):
    cluster = own_cluster(context, 3, _SETTINGS)
    coordinator = cluster.coordinator("g")
    leader = next(node for node in cluster.brokers.values() if node is not coordinator)
    topic_id = cluster.create_topic("t", [[leader.id]], _TEN_HOURS)

    def scrape():
        return alerts.scrape(*cluster.brokers.values())

    with leader.connect() as data, coordinator.connect() as control:
        scrapes = _fall_behind(data, control, topic_id, scrape)
        expect_equal(_value(coordinator, "lag_min_seconds"), None, "the age at the coordinator")
        _expect_alerts({_BEHIND, _EXPIRING}, "the group is slow", *scrapes, once=False)
        delete_records(data, "t", 200)
        _expect_alerts({_LOST}, "the records are deleted", scrape())
        status.commit(control, "g", "t", {0: 200})
        _expect_alerts(set(), "the group has moved on", scrape())
