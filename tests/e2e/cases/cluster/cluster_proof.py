"""Clients lose and repeat nothing while brokers and controllers fail. tests/support/cluster_load.py has the checks."""

import time

from tests.e2e.case import case, expect, expect_equal
from tests.support import brokers, released
from tests.support.cluster import own_cluster
from tests.support.cluster_load import PLAIN, TRANSACTIONAL_ID, Load


@case()
def kill_and_rolling_restart(context):
    """Every broker leads partitions of both topics. The killed one is also the transaction coordinator."""
    cluster = own_cluster(context)
    load = Load(context, cluster)
    victim = cluster.coordinator(TRANSACTIONAL_ID, transaction=True)
    victim.kill9()
    load.await_progress()
    victim.start()
    for node in cluster.brokers.values():
        cluster.await_in_sync()
        node.stop()
        load.await_progress()
        node.start()
    load.verify()


@case(brokers=("pelton",), long=True)
def rolling_upgrade(context):
    """Each version leads and follows the other. One old broker is killed, and no replica needs a refill."""
    cluster = own_cluster(context, start=False)
    for node in cluster.brokers.values():
        node.binary = released.broker_binary()
    load = Load(context, cluster.start())
    for node, end in zip(cluster.brokers.values(), ("stop", "kill9", "stop"), strict=True):
        getattr(node, end)()
        load.await_progress()
        node.binary = brokers.pelton_binary()
        node.start()
        cluster.await_in_sync()
        cluster.elect()
        cluster.await_leader(PLAIN, node.id, partition=node.id - 1)
        load.await_progress()
    load.verify()
    for node in cluster.brokers.values():
        refills = [line for line in node.log_file.read_text().splitlines() if " is refilled from " in line]
        expect_equal(refills, [], f"refills on {node.name}")


@case(long=True)
def controller_failover(context):
    """The brokers find each new leader of a dynamic quorum, whether the old one dies, hangs or resigns."""
    cluster = own_cluster(context, controllers=3, dynamic_quorum=True, session_ms=9000)
    load = Load(context, cluster)
    faults = (("kill9", "start"), ("pause", "resume"), ("stop", "start"))
    for broker, (fault, repair) in zip(cluster.brokers.values(), faults, strict=True):
        controller = cluster.active_controller()
        getattr(controller, fault)()
        broker.kill9()
        load.await_progress()
        broker.start()
        cluster.await_in_sync()
        getattr(controller, repair)()
    load.verify()


@case(long=True)
def all_controllers_down(context):
    """The brokers serve for several session timeouts without a controller, and then follow the quorum again."""
    cluster = own_cluster(context, controllers=3, session_ms=6000)
    load = Load(context, cluster)
    leaders = cluster.leaders(PLAIN)
    expect(leaders and set(leaders) <= set(cluster.brokers), f"not every partition has a leader: {leaders}")
    for controller in cluster.controllers:
        controller.kill9()
    end = time.monotonic() + 3 * cluster.session_ms / 1000
    while time.monotonic() < end:
        load.await_progress()
    expect_equal(cluster.leaders(PLAIN), leaders, "leaders without a controller")
    cluster.start()
    cluster.move_leader(PLAIN, 3)
    load.verify()


@case(long=True)
def all_nodes_killed(context):
    cluster = own_cluster(context)
    load = Load(context, cluster)
    for node in cluster.nodes:
        node.kill9()
    cluster.start()
    load.verify()
