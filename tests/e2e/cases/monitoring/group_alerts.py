"""The alerts about consumer groups, on real scrapes of healthy and faulty states."""

import struct
import time

from tests.e2e.case import await_equal, case, expect_equal
from tests.support import alerts, kafka_codec, metrics, status, transactional
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_PELTON = ("pelton",)
_SMALL = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
}
_STALLED = "PeltonConsumerGroupStalled"
_STALLED_ELSEWHERE = "PeltonConsumerGroupStalledOnOtherBroker"
_NEVER_COMMITTED = "PeltonConsumerGroupNeverCommitted"
_LEFT_OUT = "PeltonMetricsLeftOut"


def _expect_alerts(wanted, state, *scrapes):
    expect_equal(alerts.firing(*scrapes, once=True) - alerts.MACHINE_ALERTS, wanted, f"the alerts when {state}")


def _records(count):
    return kafka_codec.batch([(None, b"v")] * count, timestamp=int(time.time() * 1000))


def _await_total(broker, name, wanted):
    await_equal(lambda: sum(metrics.select(metrics.page(broker), name).values()), wanted, name)


@case(brokers=_PELTON)
def transaction_markers(context):
    """Two transactions end the log with a record each, and then with both markers."""
    broker = context.measured(_SMALL)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        transactional.wait_for_transaction_coordinators(connection)
        producers = [transactional.Producer(transactional.checked_calls(connection), name) for name in "ab"]
        for producer in producers:
            producer.init()
            producer.produce("t", 0, bytes(10_000))
        for producer in producers:
            producer.end(True)
        status.commit(connection, "g", "t", {0: 1})
        _await_total(broker, "kafka_consumergroup_lag", 3)
        _expect_alerts({_STALLED}, "the group stops before a record", alerts.scrape(broker))
        status.commit(connection, "g", "t", {0: 2})
    _expect_alerts(set(), "only markers follow", alerts.scrape(broker))
    for end in (broker.stop, broker.kill9):
        end()
        broker.start()
        _await_total(broker, "kafka_consumergroup_lag", 2)
        _await_total(broker, "pelton_records_end_offset", 2)
    with Connection(broker.port) as connection:
        connection.produce(topic_id, 0, _records(1))
    _expect_alerts({_STALLED}, "a record follows the markers", alerts.scrape(broker))


@case(brokers=_PELTON)
def member_without_a_commit(context):
    broker = context.measured(_SMALL)
    name = "pelton_consumergroup_uncommitted"
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 2)
        connection.produce(topic_id, 0, _records(1000))
        member = status.join_classic_group(connection, "classic", "t", [0, 0])
        status.join_consumer_group(connection, "modern", "m" * 22, "t")
        _await_total(broker, name, 3)
        joined = alerts.scrape(broker)
        _expect_alerts({_NEVER_COMMITTED}, "no client has asked for the end", joined)
        latest = {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}
        connection.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": [latest]})
        _expect_alerts({_NEVER_COMMITTED}, "a client asks for the end later", joined, alerts.scrape(broker))
        joined = alerts.scrape(broker)
        _expect_alerts(set(), "the members start at the end, and nothing has arrived", joined)
        connection.produce(topic_id, 0, _records(1000))
        _expect_alerts({_NEVER_COMMITTED}, "records have arrived", joined, alerts.scrape(broker))
        call = transactional.checked_calls(connection)
        commit = {"GroupId": "classic", "MemberId": member, "GenerationIdOrMemberEpoch": 1}
        call("OffsetCommit", 9, status.commit_request("t", {0: 2000}) | commit)
        call("ConsumerGroupHeartbeat", 1, {"GroupId": "modern", "MemberId": "m" * 22, "MemberEpoch": -1})
        _await_total(broker, name, 0)
        _expect_alerts(set(), "the member has committed", joined, alerts.scrape(broker))


def _old_commits(group, partitions):
    """Returns a batch for __consumer_offsets in which the group has committed the offset 0 two hours ago."""

    def text(value):
        return struct.pack(">h", len(value)) + value.encode()

    then_ms = int(time.time() - 7200) * 1000
    value = struct.pack(">hqi", 3, 0, -1) + text("") + struct.pack(">q", then_ms)
    keys = [struct.pack(">h", 1) + text(group) + text("wide") + struct.pack(">i", index) for index in range(partitions)]
    return kafka_codec.batch([(key, value) for key in keys], timestamp=then_ms)


@case(brokers=_PELTON)
def abandoned_groups(context):
    """The long names reach the limit of a scrape with 128 offsets. The stopped service has the last name."""
    broker = context.measured(_SMALL | {"pelton.shards": 1})
    abandoned, stopped, recent = ([letter * 32_000 + str(number) for number in range(8)] for letter in "azb")
    with Connection(broker.port, client_id="__admin_client") as connection:
        connection.create_topic("wide", 20)
        connection.produce(connection.create_topic("t"), 0, _records(5))
        status.commit(connection, stopped[0], "t", {0: 1})
        (offsets,) = connection.call("Metadata", 12, {"Topics": [{"Name": "__consumer_offsets"}]})["Topics"]
        for group in abandoned:
            expect_equal(connection.produce(offsets["TopicId"], 0, _old_commits(group, 20))["ErrorCode"], 0, "a write")
    broker.stop()
    broker.start()
    beyond = 8 * 20 + 1 - (4 << 20) // len(stopped[0])
    left_out = dict.fromkeys(("pelton_metrics_left_out", "pelton_metrics_abandoned_left_out"), beyond)
    for name, total in (left_out | {"kafka_consumergroup_lag": 4}).items():
        await_equal(lambda name=name: alerts.total(alerts.scrape(broker), name), total, name)
    _expect_alerts({_STALLED}, "only abandoned groups are left out", alerts.scrape(broker))
    with Connection(broker.port) as connection:
        for group in recent:
            status.commit(connection, group, "wide", dict.fromkeys(range(20), 0))
    _expect_alerts({_LEFT_OUT}, "the stopped service is left out too", alerts.scrape(broker))


@case(brokers=_PELTON, long=True)
def coordinator_without_a_replica(context):
    cluster = own_cluster(context, 3, _SMALL)
    coordinator = cluster.coordinator("g")
    leader = next(node_id for node_id, node in cluster.brokers.items() if node is not coordinator)
    cluster.create_topic("t", [[leader]])
    with cluster.coordinator("a", transaction=True).connect() as control, cluster.leader("t").connect() as data:

        def call(api, version, body):
            return transactional.checked_calls(data if api == "Produce" else control)(api, version, body)

        producer = transactional.Producer(call, "a")
        producer.init()
        producer.produce("t", 0)
        producer.end(True)
    await_equal(lambda: cluster.offsets("t"), (0, 2), "the offsets after the marker")
    cluster.await_in_sync()
    with coordinator.connect() as connection:
        for offset, wanted in ((0, {_STALLED_ELSEWHERE}), (1, set())):
            status.commit(connection, "g", "t", {0: offset})
            _expect_alerts(wanted, f"the group is at {offset}", alerts.scrape(*cluster.brokers.values()))
