"""The probes /caught-up and /can-stop during restarts, reassignments and outages."""

from tests.e2e.case import case, expect_equal
from tests.support import metrics, processes
from tests.support.cluster import own_cluster

_OK = (200, "ok\n")
_PELTON = ("pelton",)
# A broker with this setting finds no listener of its leaders, so it copies nothing.
_NO_FETCHES = {
    "inter.broker.listener.name": "UNKNOWN",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,UNKNOWN:PLAINTEXT",
}


def _expect(node, path, wanted):
    """Retries only while the broker starts, or while a busy machine delays a shard or the controller."""
    passing = ("starting", "recovering", "fenced", "event loop", "no active controller")
    seen = node.cluster.until(lambda: metrics.get(node, path), lambda seen: not seen[1].startswith(passing), path)
    expect_equal(seen, wanted, f"{path} of {node.name}")


def _await(node, path, wanted):
    node.cluster.until(lambda: metrics.get(node, path), lambda seen: seen == wanted, f"{path} to be {wanted}")


def _start_without_fetches(node):
    usual = dict(node.overrides)
    listeners = f"PLAINTEXT://{node.bootstrap},UNKNOWN://{node.host}:{processes.free_port()}"
    node.start(_NO_FETCHES | {"listeners": listeners, "advertised.listeners": listeners})
    node.overrides = usual


@case(long=True, brokers=_PELTON)
def restart_and_lost_disk(context):
    cluster = own_cluster(context, session_ms=6000)
    first, second, third = cluster.brokers.values()
    cluster.create_topic("usual", [[1, 2, 3]] * 7, {"min.insync.replicas": 2})
    cluster.create_topic("pair", [[1, 3]], {"min.insync.replicas": 2})
    cluster.create_topic("alone", [[1], [2]], {"min.insync.replicas": 2})
    cluster.produce("usual", [b"v"])
    for node in cluster.brokers.values():
        _expect(node, "/caught-up", _OK)
        _expect(node, "/can-stop", _OK)

    third.stop()
    below = "would be below min.insync.replicas: usual-0 usual-1 usual-2 usual-3 usual-4 and 2 more\n"
    _await(first, "/can-stop", (503, f"would go offline: pair-0\n{below}"))
    _await(second, "/can-stop", (503, below))
    for prepare in (lambda: None, third.wipe):
        prepare()
        _start_without_fetches(third)
        _expect(third, "/ready", _OK)
        _expect(third, "/caught-up", (503, "not in the ISR yet: pair-0 usual-0 usual-1 usual-2 usual-3 and 3 more\n"))
        _expect(third, "/can-stop", _OK)
        third.stop()
    _await(third.launch(), "/caught-up", _OK)
    expect_equal([len(row["IsrNodes"]) for row in cluster.partitions("usual", third)], [3] * 7, "sizes of the ISRs")
    _await(first, "/can-stop", _OK)

    cluster.controllers[0].kill9()
    _await(first, "/can-stop", (503, "no active controller responds, so no partition can get another leader\n"))
    _expect(first, "/caught-up", _OK)


@case(long=True, brokers=_PELTON)
def readiness_neither_deadlocks_nor_flaps(context):
    cluster = own_cluster(context, 2, start=False, session_ms=8000)
    first, second = cluster.brokers.values()
    _await(first.launch(), "/caught-up", (503, "starting\n"))
    _expect(first, "/can-stop", _OK)
    cluster.controllers[0].start()
    _expect(first, "/caught-up", _OK)
    cluster.start().create_topic("orders", [[1, 2]], {"min.insync.replicas": 1})
    cluster.create_topic("moved", [[1]])
    cluster.produce("orders", [b"v"])

    # After a full outage, the broker that starts first cannot lead.
    second.stop()
    first.stop()
    _start_without_fetches(second)
    expect_equal(cluster.leaders("orders"), [-1], "the leader")
    _expect(second, "/caught-up", _OK)
    first.start()
    cluster.await_leader("orders", 1)
    cluster.reassign("moved", [2])
    cluster.await_partition("moved", lambda row: 2 in row["ReplicaNodes"], "a new replica")
    _expect(second, "/caught-up", _OK)
    _expect(first, "/can-stop", (503, "would go offline: orders-0\n"))

    # A broker that was fenced has to catch up again, except with the replica that is being added.
    second.pause()
    cluster.await_brokers([1])
    second.resume()
    _await(second, "/caught-up", (503, "not in the ISR yet: orders-0\n"))
