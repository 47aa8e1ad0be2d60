"""Abandoned groups and transactional ids are reported early, and do not lock out the established ones."""

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.e2e.compare.group_members import wait_for_coordinators
from tests.support import alerts, leftovers, metrics, status, transactional
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.leftovers import LOAD_IN_PROGRESS
from tests.support.transactional import error_codes

_PELTON = ("pelton",)
_MIB = 1 << 20
_BROKER = 4
_SETTINGS = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 8}
_FILL = "pelton_coordinator_memory_fill_ratio"
_SINK = 'sink"<b>-'
_PADDING = "x" * 4000


def _limits(size):
    return {"pelton.groups.max.bytes": size, "pelton.transactions.max.bytes": size}


def _problems(broker):
    return [row for row in status.get(broker, "overview")["warnings"] if row["code"].endswith("_memory")]


def _severities(broker):
    return {(row["code"], row["severity"]) for row in _problems(broker)}


def _prepare(connection):
    connection.create_topic("t", 200)
    wait_for_coordinators(connection)
    transactional.wait_for_transaction_coordinators(connection)


def _abandon(port, name="", count=None):
    """Returns the error codes of new groups and new transactional ids. 100 of each take about 420 KiB."""
    groups = leftovers.groups(port, f"app-{name}", "t", [0], _PADDING[:3400], count)
    return set(groups), set(leftovers.transactional_ids(port, f"{_SINK}{name}{_PADDING[:3900]}", count))


def _serve(connection, partition):
    """A service joins its group with both protocols, and commits offsets that it has not had before."""
    wait_for_coordinators(connection)
    producer = transactional.Producer(transactional.checked_calls(connection), "service")
    producer.init()
    producer.produce("t", partition)
    producer.add_offsets("service")
    producer.commit_offsets("service", "t", {partition: 1})
    producer.end(commit=True)
    status.commit(connection, "service", "t", dict.fromkeys(range(partition + 1, partition + 40), 1))
    status.join_consumer_group(connection, "service", "member", "t")
    connection.call("ConsumerGroupHeartbeat", 1, {"GroupId": "service", "MemberId": "member", "MemberEpoch": -1})
    member = status.join_classic_group(connection, "service", "t", [0])
    expect(not error_codes(connection.call("LeaveGroup", 2, {"GroupId": "service", "MemberId": member})), "leaving")


def _set_limits(connection, size):
    rows = [{"Name": key, "ConfigOperation": 0, "Value": str(value)} for key, value in _limits(size).items()]
    body = {"Resources": [{"ResourceType": _BROKER, "ResourceName": "", "Configs": rows}]}
    expect_equal(error_codes(connection.call("IncrementalAlterConfigs", 1, body)), set(), "changing the limits")


@case(brokers=_PELTON)
def early_warning(context):
    """The status and the alert name the prefix and the remedies before anything is rejected."""
    broker = context.measured(_SETTINGS | _limits(2 * _MIB) | {"pelton.shards": 1})
    with Connection(broker.port) as connection:
        _prepare(connection)
    expect_equal(_abandon(broker.port, "a", 200), ({0}, {0}), "the first leftovers")
    expect_equal(_problems(broker), [], "problems at half of the room")
    healthy = alerts.scrape(broker)
    expect_equal(_abandon(broker.port, "b", 110), ({0}, {0}), "further leftovers")
    expect_equal(_severities(broker), {("group_memory", "warning"), ("transaction_memory", "warning")}, "problems")
    texts = " ".join(row["message"] for row in _problems(broker))
    for words in ('"app-"', f'"{_SINK}"', "POOLING", "offsets.retention.minutes"):
        expect(words in texts, f"the status lacks {words}: {texts}")
    expect(metrics.value(broker, _FILL, budget="groups", largest_prefix="app-") > 0.75, "the metric lacks the prefix")
    alerts.expect_firing("PeltonCoordinatorMemoryFilling", healthy, alerts.scrape(broker), once=True)


def _established_keep_working(context, shards):
    broker = context.measured(_SETTINGS | _limits(16 * _MIB) | {"pelton.shards": shards})
    full = {("group_memory", "error"), ("transaction_memory", "error")}
    with Connection(broker.port) as connection:
        _prepare(connection)
        _serve(connection, 0)
        expect_equal(_abandon(broker.port), ({0, LOAD_IN_PROGRESS},) * 2, "leftovers up to the limit")
        expect(_severities(broker) >= full, f"the problems at the limit are {_problems(broker)}")
        await_log(broker, "Rejected a transaction request", f'begin with "{_SINK}')
        _serve(connection, 40)
        _set_limits(connection, 64 * _MIB)
        await_equal(lambda: _problems(broker), [], "problems under a raised limit")
        expect_equal(_abandon(broker.port, "b", 100), ({0}, {0}), "leftovers under a raised limit")
        _set_limits(connection, _MIB)
        await_equal(lambda: _severities(broker), full, "problems under a lowered limit")
        _serve(connection, 80)
    stored = [metrics.value(broker, name) for name in ("kafka_groups", "kafka_transactional_ids")]
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        _serve(connection, 120)
    expect_equal(_abandon(broker.port, "c", 100), ({LOAD_IN_PROGRESS},) * 2, "leftovers above the limit")
    expect_equal([metrics.value(broker, name) for name in ("kafka_groups", "kafka_transactional_ids")], stored, "keys")


@case(brokers=_PELTON)
def equal_shares(context):
    """A service works at the limit, above a lowered one and after a restart, and a raised limit applies at once."""
    _established_keep_working(context, 2)


@case(brokers=_PELTON)
def borrowed_shares(context):
    """That also holds where the shards borrow from a pool."""
    _established_keep_working(context, 6)


@case(brokers=_PELTON, long=True)
def in_a_cluster(context):
    """A broker that takes over more leftovers than its limit allows serves the established group and id."""
    settings = _SETTINGS | {"pelton.shards": 1, "transaction.state.log.min.isr": 1, "min.insync.replicas": 1}
    for name in ("offsets.topic", "transaction.state.log"):
        settings |= {f"{name}.num.partitions": 1, f"{name}.replication.factor": 2}
    cluster = own_cluster(context, 2, settings | _limits(4 * _MIB))
    first, second = cluster.brokers.values()
    cluster.create_topic("t", [[first.id, second.id]] * 200)
    for topic, transaction in (("__consumer_offsets", False), ("__transaction_state", True)):
        cluster.coordinator("service", transaction)
        cluster.move_leader(topic, first.id)
    with Connection(first.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        _serve(connection, 0)
    expect_equal(_abandon(first.port), ({0, LOAD_IN_PROGRESS},) * 2, "leftovers up to the limit")
    cluster.configure(_BROKER, second.id, _limits(_MIB))
    cluster.await_in_sync()
    first.stop()
    with Connection(second.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        _serve(connection, 40)
    expect_equal(_abandon(second.port, "b", 20), ({LOAD_IN_PROGRESS},) * 2, "leftovers above the limit")
    cluster.configure(_BROKER, second.id, _limits(16 * _MIB))
    await_equal(lambda: _abandon(second.port, "b", 20), ({0}, {0}), "leftovers under a raised limit")


@case(brokers=_PELTON, long=True)
def a_week_in_1_gib(context):
    """Two Flink subtasks checkpoint every 10 s, and an application with 200 partitions starts 12 times an hour."""
    broker = context.measured({"pelton.memory.bytes": 1024 * _MIB, "pelton.shards": 4})
    with Connection(broker.port) as connection:
        _prepare(connection)
    for subtask in range(2):
        codes = leftovers.transactional_ids(broker.port, f"orders-to-warehouse-sink-{subtask}-", 7 * 24 * 360)
        expect_equal(set(codes), {0}, "the error codes of the transactional ids")
    codes = leftovers.groups(broker.port, "service-0a1b2c3d-4e5f-6a7b-8c9d-0e1f", "t", range(200), count=7 * 24 * 12)
    expect_equal(set(codes), {0}, "the error codes of the groups")
    page = metrics.page(broker)
    fills = [metrics.total(page, _FILL, budget=name) / 4 for name in ("transactions", "groups")]
    context.note(f"ids fill {fills[0]:.0%} and groups {fills[1]:.0%}; resident {broker.rss_bytes() // _MIB} MiB")
