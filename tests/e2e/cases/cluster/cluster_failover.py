"""Fast failover under Apache Kafka's controller. No session expires during a case, so only a report fences a broker."""

import re
import time

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import metrics, released
from tests.support.cluster import own_cluster
from tests.support.cluster_load import Load
from tests.support.cluster_network import Network

_STALE_BROKER_EPOCH = 77
_BROKER = 4
_UNCLEAN = "unclean.leader.election.enable"


def _await_metric(cluster, ids, name, accept, **labels):
    cluster.until(lambda: sum(metrics.value(node, name, **labels) for node in cluster.running(ids)), accept, name)


def _await_watches(cluster):
    count = len(cluster.running())
    _await_metric(cluster, None, "pelton_failover_watched_peers", lambda total: total == count * (count - 1))


@case(long=True, brokers=("pelton",))
def killed_brokers_are_fenced(context):
    """The broker that dies first leads a partition, and the second only follows. The last ISR member is spared."""
    cluster = own_cluster(context, 4, {"pelton.shards": 1}, session_ms=3_600_000)
    cluster.create_topic("orders", [[1, 2, 3]], {"min.insync.replicas": 1})
    values = [b"first"]
    cluster.produce("orders", values)
    for victim, remaining in ((1, {2, 3, 4}), (3, {2, 4})):
        _await_watches(cluster)
        cluster.brokers[victim].kill9()
        cluster.await_brokers(remaining)
        values.append(b"without %d" % victim)
        cluster.produce("orders", values[-1:])
        event = re.compile(rf'Reported a dead broker.* broker={victim} .*result="accepted"')
        cluster.until(
            lambda: "".join(node.log_file.read_text() for node in cluster.running()), event.search, "a report"
        )
    expect_equal(cluster.read("orders"), values, "values")
    _await_metric(cluster, None, "pelton_failover_reports_total", bool, result="accepted")

    _await_watches(cluster)
    cluster.brokers[2].kill9()
    _await_metric(cluster, [4], "pelton_failover_withheld_total", bool, reason="last_in_sync")
    await_log(cluster.brokers[4], 'reason="last_in_sync" topic="orders"')
    expect_equal(cluster.leaders("orders"), [2], "leaders")
    cluster.brokers[4].stop()


def _expect_unclean_default_prevents_report(cluster):
    cluster.create_topic("clean", [[1, 2]], {_UNCLEAN: "false"})
    cluster.create_topic("orders", [[1, 2]])
    _await_watches(cluster)
    cluster.brokers[1].kill9()
    await_log(cluster.brokers[2], 'reason="unclean_election" topic="orders"')
    expect_equal(cluster.leaders("orders"), [1], "leaders")
    cluster.brokers[2].kill9()


@case(long=True, brokers=("pelton",))
def unclean_default_in_the_controllers_file(context):
    cluster = own_cluster(context, 2, session_ms=3_600_000, controller_overrides={_UNCLEAN: "true"})
    _expect_unclean_default_prevents_report(cluster)


@case(long=True, brokers=("pelton",))
def unclean_default_in_the_metadata(context):
    cluster = own_cluster(context, 2, session_ms=3_600_000, controller_overrides={_UNCLEAN: "false"})
    cluster.configure(_BROKER, "", {_UNCLEAN: "true"})
    _expect_unclean_default_prevents_report(cluster)


@case(long=True, brokers=("pelton",))
def live_brokers_stay_in_the_cluster(context):
    """Idle connections that a peer closes cause no report, and a broker returns from a wrong report."""
    cluster = own_cluster(context, 2, {"connections.max.idle.ms": 3000}, session_ms=3_600_000)
    # Without a topic, only the watches connect the brokers.
    _await_metric(cluster, None, "pelton_connections_closed_total", lambda count: count >= 4, reason="idle")
    _await_watches(cluster)
    for name in ("pelton_failover_reports_total", "pelton_failover_withheld_total"):
        expect_equal([metrics.value(node, name) for node in cluster.running()], [0, 0], name)

    cluster.create_topic("orders", [[1, 2]])
    cluster.produce("orders", [b"before"])
    await_log(cluster.brokers[1], "Registered with the controller")
    epoch = int(re.search(r"Registered with the controller.*? epoch=(\d+)", cluster.brokers[1].log_file.read_text())[1])

    def report(broker_epoch):
        body = {"BrokerId": 1, "BrokerEpoch": broker_epoch, "CurrentMetadataOffset": -1, "WantFence": True}
        return cluster.change("BrokerHeartbeat", 2, body, [_STALE_BROKER_EPOCH])

    expect_equal(report(epoch - 1)["ErrorCode"], _STALE_BROKER_EPOCH, "error for an old epoch")
    expect(report(epoch)["IsFenced"], "the controller has not fenced the broker")
    cluster.await_leader("orders", 2)
    cluster.await_isr("orders", {1, 2})
    cluster.produce("orders", [b"after"])
    expect_equal(cluster.read("orders"), [b"before", b"after"], "values")


@case(long=True, brokers=("pelton",))
def brokers_that_reject_each_other(context):
    """Each is refused by the other, but still has the other's connection, and so reports nothing."""
    cluster = own_cluster(context, 3, {"replica.lag.time.max.ms": 5000}, start=False, session_ms=3_600_000)
    first, second, _ = cluster.brokers.values()
    with Network(cluster) as network:
        cluster.start().create_topic("orders", [[1, 2, 3]], {"min.insync.replicas": 2})
        cluster.produce("orders", [b"before"])

        def counts(name):
            for node in (first, second):
                with network.inside(node):
                    yield metrics.value(node, name)

        cluster.until(lambda: list(counts("pelton_failover_watched_peers")), [2, 2].__eq__, "the watches")
        with network.rejecting(first, second):
            cluster.until(lambda: cluster.try_produce("orders", [b"during"])["ErrorCode"], (0).__eq__, "a commit")
            cluster.until(lambda: list(counts("pelton_failover_watched_peers")), [1, 1].__eq__, "the refusals")
            time.sleep(1)  # A report would follow within 25 ms.
            cluster.await_brokers({1, 2, 3})
            expect_equal(list(counts("pelton_failover_reports_total")), [0, 0], "the reports")
        cluster.await_in_sync()
        cluster.produce("orders", [b"after"])
        expect_equal(list(dict.fromkeys(cluster.read("orders"))), [b"before", b"during", b"after"], "values")


def _expect_quiet_rolling_restart(context, cluster):
    load = Load(context, cluster.start())
    for node in cluster.brokers.values():
        node.stop()
        load.await_progress()
        node.start()
        cluster.await_in_sync()
        cluster.elect()
        load.await_progress()
    load.verify()
    for event in ("Reported a dead broker", "follower_stalled", "Another process with node.id"):
        expect(event not in cluster.brokers[1].log_file.read_text(), f"broker 1 has logged {event!r}")


@case(long=True, brokers=("pelton",))
def rolling_restart_beside_apache_kafka(context):
    _expect_quiet_rolling_restart(context, own_cluster(context, ["pelton", "kafka", "kafka"], start=False))


@case(brokers=("pelton",), long=True)
def rolling_restart_beside_the_last_release(context):
    cluster = own_cluster(context, start=False)
    cluster.brokers[2].binary = cluster.brokers[3].binary = released.broker_binary()
    _expect_quiet_rolling_restart(context, cluster)
