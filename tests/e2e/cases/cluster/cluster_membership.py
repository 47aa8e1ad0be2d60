"""A broker's membership in a cluster: joining, heartbeats, metadata and shutdown."""

import contextlib
import ctypes
import json
import os
import re
import socket
import uuid

from tests.e2e.case import Impossible, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import kafka_tools, metrics
from tests.support.cluster import BROKER, TOPIC, own_cluster, shared_cluster
from tests.support.transactional import call_when_ready

PELTON = ("pelton",)
_NEW_PRODUCER = {"TransactionalId": None, "TransactionTimeoutMs": 0}
_COORDINATOR_LOAD_IN_PROGRESS = 14
_INVALID_REPLICATION_FACTOR = 38


def _registrations(node):
    """Returns (epoch, previous epoch) of each registration in the log."""
    found = re.findall(
        r"Registered with the controller.* epoch=(\d+) previous_epoch=(-?\d+)", node.log_file.read_text()
    )
    return [(int(epoch), int(previous)) for epoch, previous in found]


def _marker_epoch(node):
    return json.loads((node.data_dir / ".kafka_cleanshutdown").read_text())["brokerEpoch"]


def _expect_exit(node, *texts):
    expect_equal(node.wait(), 1, "exit code")
    await_log(node, *texts)


@contextlib.contextmanager
def _stopped_thread(thread):
    seize, interrupt, detach, wait_for_threads = 0x4206, 0x4207, 17, 0x40000000
    ptrace = ctypes.CDLL(None).ptrace
    if ptrace(seize, thread, None, None) != 0:
        raise Impossible("the test may not trace its broker")
    ptrace(interrupt, thread, None, None)
    os.waitpid(thread, wait_for_threads)
    try:
        yield
    finally:
        ptrace(detach, thread, None, None)


@case()
def producer_ids_are_unique(context):
    """One broker goes past the end of a block, and no id is handed out twice."""
    ids = []
    for node, count in zip(shared_cluster(context).brokers.values(), (1010, 5, 5), strict=True):
        with node.connect() as connection:
            ids += [call_when_ready(connection, "InitProducerId", 4, _NEW_PRODUCER)["ProducerId"] for _ in range(count)]
    expect(min(ids) >= 0 and len(set(ids)) == len(ids), f"{len(set(ids))} different ids among {len(ids)}")


@case(long=True, brokers=PELTON)
def controlled_shutdown(context):
    """Leadership moves although the session is far from expiring. A restart that cannot register keeps the marker."""
    cluster = own_cluster(context, 2, session_ms=600_000)
    node = cluster.brokers[1]
    cluster.create_topic("orders", [[1, 2]])
    cluster.produce("orders", [b"one"])
    node.stop()
    await_log(node, "completed the controlled shutdown")
    cluster.await_leader("orders", 2)
    await_log(cluster.brokers[2], 'broker=1 state="fenced"')
    epoch = _registrations(node)[0][0]
    expect_equal(_marker_epoch(node), epoch, "the marker's epoch")
    checkpoint = (node.data_dir / "recovery-point-offset-checkpoint").read_text()

    node.launch()
    await_log(node, "previous run has not expired")
    expect("Another process" not in node.log_file.read_text(), "a clean restart warns of another process")
    expect_equal(metrics.get(node, "/ready")[0], 503, "readiness while joining")
    node.stop()
    _expect_exit(node.launch({"initial.broker.registration.timeout.ms": 1000}), "could not register within")
    expect_equal(_marker_epoch(node), epoch, "the marker's epoch after two attempts")
    expect_equal((node.data_dir / "recovery-point-offset-checkpoint").read_text(), checkpoint, "the checkpoint")


@case(long=True, brokers=PELTON)
def only_a_clean_shutdown_is_claimed(context):
    cluster = own_cluster(context, 1, start=False)
    node = cluster.brokers[1]
    node.overrides["log.dirs"] = f"{node.data_dir},{node.work_dir / 'second'}"
    cluster.start()
    node.stop()
    node.start().stop()
    (node.work_dir / "second/.kafka_cleanshutdown").unlink()
    node.start()
    await_that(lambda: len(_registrations(node)) == 3, "the third registration is not logged")
    node.kill9()
    node.start().stop()
    found = _registrations(node)
    expect_equal([previous for _, previous in found], [-1, found[0][0], -1, -1], "previous epochs")


@case(long=True, brokers=PELTON)
def refusals_name_the_remedy(context):
    """The command in the message about an old metadata.version works as it is printed."""
    cluster = own_cluster(context, 1, start=False, format_arguments=["--release-version=3.8-IV0"])
    node = cluster.brokers[1]
    node.environment = {}
    _expect_exit(node.launch(), "cannot choose the cluster id")
    expect(not (node.data_dir / "meta.properties").exists(), "the broker invented a cluster id")
    cluster.controllers[0].start()
    node.environment = {"CLUSTER_ID": "b3RoZXItY2x1c3Rlci1pZA"}
    _expect_exit(node.launch(), "does not belong to cluster b3RoZXItY2x1c3Rlci1pZA")
    node.wipe()
    node.environment = {"CLUSTER_ID": cluster.id}
    _expect_exit(node.launch(), "the cluster has metadata.version=20")
    kafka_tools.run("kafka-features", *re.search(r"kafka-features\.sh (.*)", node.log_file.read_text())[1].split())
    node.environment = {}
    node.start()
    update = {"Feature": "metadata.version", "MaxVersionLevel": 20, "UpgradeType": 2}
    lowered = cluster.active_controller().call("UpdateFeatures", 2, {"FeatureUpdates": [update]})
    expect("Broker 1" in (lowered["ErrorMessage"] or ""), f"the broker does not block the downgrade: {lowered}")
    cluster.change("UnregisterBroker", 0, {"BrokerId": 1})
    _expect_exit(node, "no longer accepts broker epoch")


@case(long=True, brokers=PELTON)
def controllers_are_down(context):
    """The broker waits for them before it is ready, and later serves and stops without them."""
    cluster = own_cluster(context, 1, start=False)
    node, controller = cluster.brokers[1], cluster.controllers[0]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        name = f"pelton-test-{uuid.uuid4()}"
        manager.bind("\0" + name)
        manager.settimeout(180)
        node.environment["NOTIFY_SOCKET"] = "@" + name
        node.launch()
        expect(manager.recv(512).startswith(b"STATUS=Joining"), "the first notification is not about joining")
        controller.start()
        expect(manager.recv(512).startswith(b"READY=1"), "the second notification is not about readiness")
        expect_equal([row["NodeId"] for row in cluster.metadata([])["Brokers"]], [1], "brokers at readiness")
    cluster.create_topic("orders", [[1]])
    with node.connect() as connection:
        call_when_ready(connection, "InitProducerId", 4, _NEW_PRODUCER)
        controller.kill9()
        await_log(node, "did not respond to a heartbeat")
        cluster.produce("orders", [b"one"])
        left = 0
        while (error := connection.call("InitProducerId", 4, _NEW_PRODUCER)["ErrorCode"]) == 0 and left < 2000:
            left += 1
        expect(left in (999, 1999) and error == _COORDINATOR_LOAD_IN_PROGRESS, f"error {error} after {left} ids")
        controller.start()
        expect_equal(call_when_ready(connection, "InitProducerId", 4, _NEW_PRODUCER)["ErrorCode"], 0, "a new block")
    cluster.create_topic("later", [[1]])
    expect_equal(cluster.read("orders"), [b"one"], "values")
    controller.pause()
    node.stop()
    await_log(node, "has not confirmed the controlled shutdown")
    expect_equal([(_marker_epoch(node), -1)], _registrations(node), "registrations")


@case(long=True, brokers=PELTON)
def formatted_controllers_destroy_nothing(context):
    """The first controller has restarted, so the formatted one leads in a lower epoch."""
    cluster = own_cluster(context, 1)
    node, controller = cluster.brokers[1], cluster.controllers[0]
    controller.kill9()
    controller.start()
    cluster.create_topic("orders", [[1]])
    cluster.produce("orders", [b"one"])
    stored = node.stored_batches("orders")
    expect_equal(list(stored), [0], "the base offsets of the stored batches")
    controller.kill9()
    controller.wipe()
    controller.launch()
    _expect_exit(node, "Leaving the cluster")
    _expect_exit(node.launch(), "Cannot join the cluster: the controller at")
    _Tool().run(f"log accept-metadata {node.data_dir} --yes")
    _expect_exit(node.launch(), "know neither this broker nor any of its partitions")
    expect_equal(node.stored_batches("orders"), stored, "the stored batches")


@case(long=True, brokers=PELTON)
def a_stalled_shard_fences_the_broker(context):
    cluster = own_cluster(context, 2, {"pelton.shards": 2})
    node = cluster.brokers[1]
    cluster.create_topic("orders", [[1, 2]])
    with _stopped_thread(next(thread for thread, name in node.threads().items() if name == "shard-1")):
        await_log(node, "shard 1 is stalled")
        cluster.await_leader("orders", 2, seen_by=[2])
    cluster.await_isr("orders", {1, 2})
    expect_equal(len(_registrations(node)), 1, "registrations")


@case(long=True, brokers=PELTON)
def a_snapshot_replaces_the_catalog(context):
    """While the broker is paused, a topic is created again and the controller deletes that part of its log."""
    short_log = {
        "metadata.log.max.record.bytes.between.snapshots": 200,
        "metadata.log.segment.ms": 500,
        "metadata.max.retention.bytes": 1,
    }
    cluster = own_cluster(context, 2, controller_overrides=short_log)
    node = cluster.brokers[1]
    for topic in ("kept", "again", "gone"):
        cluster.create_topic(topic, [[1, 2]])
        cluster.produce(topic, [b"old"])
    node.pause()
    cluster.await_brokers([2])
    snapshots = node.log_file.read_text().count("Fetched a metadata snapshot")
    cluster.delete_topic("gone")
    cluster.delete_topic("again")
    cluster.create_topic("again", [[2, 1]])
    cluster.produce("again", [b"new"])
    # These values make the snapshot larger than one response.
    for index in range(50):
        cluster.configure(BROKER, 2, {f"filler.{index}": "x" * 30_000})
    segment = max(cluster.controllers[0].data_dir.glob("__cluster_metadata-0/*.log"))
    cluster.until(segment.exists, lambda exists: not exists, "the controller to delete its log", seconds=200)
    node.resume()
    cluster.await_brokers([1, 2])
    await_that(lambda: node.log_file.read_text().count("Fetched a metadata snapshot") > snapshots, "no snapshot")
    for topic, values in (("kept", [b"old"]), ("again", [b"new"])):
        cluster.move_leader(topic, 1)
        expect_equal(cluster.read(topic), values, f"values of {topic}")
    await_that(lambda: not (node.data_dir / "gone-0").exists(), "the deleted topic is still on the disk")
    node.stop()
    node.start()
    expect_equal({row["Name"] for row in cluster.metadata(None, node)["Topics"]}, {"kept", "again"}, "topics")


@case(long=True, brokers=PELTON)
def dynamic_configuration(context):
    """Invalid values do not stop the broker, cordons reach the controller, and tiered storage is refused."""
    cluster = own_cluster(context, 1)
    node = cluster.brokers[1]
    cluster.configure(BROKER, 1, {"num.io.threads": "x", "listeners": "nonsense", "log.retention.ms": "soon"})
    cluster.create_topic("orders", [[1]])
    await_log(node, "log.retention.ms")
    node.stop()
    node.start()
    cluster.produce("orders", [b"one"])
    cluster.configure(BROKER, 1, dict.fromkeys(["num.io.threads", "listeners", "log.retention.ms"]))

    def creation_error():
        body = {"Topics": [{"Name": "more", "NumPartitions": 1, "ReplicationFactor": 1}], "validateOnly": True}
        return cluster.active_controller().call("CreateTopics", 7, body)["Topics"][0]["ErrorCode"]

    node.stop()
    node.start({"cordoned.log.dirs": "*"})
    cluster.until(creation_error, lambda error: error == _INVALID_REPLICATION_FACTOR, "the cordon")
    node.stop()
    node.start({"cordoned.log.dirs": None})
    cluster.until(creation_error, lambda error: error == 0, "the end of the cordon")

    cluster.controllers[0].stop()
    cluster.controllers[0].start({"remote.log.storage.system.enable": "true"})
    cluster.configure(TOPIC, "orders", {"remote.storage.enable": "true"})
    await_log(node, "topic orders has remote.storage.enable=true")
    node.stop()
    _expect_exit(node.launch(), "Cannot join the cluster: topic orders")


@case(long=True, brokers=PELTON)
def oldest_metadata_version(context):
    """Both kinds replicate at the lowest level that Pelton claims, and after an upgrade to the highest."""
    cluster = own_cluster(context, ["pelton", "kafka"], format_arguments=["--release-version=3.9-IV0"])
    cluster.create_topic("orders", [[1, 2]], {"min.insync.replicas": 2})
    cluster.produce("orders", [b"one"])
    cluster.move_leader("orders", 2)
    cluster.produce("orders", [b"two"])
    cluster.brokers[2].stop()
    cluster.brokers[2].start()
    cluster.await_isr("orders", {1, 2})
    update = {"Feature": "metadata.version", "MaxVersionLevel": 33, "UpgradeType": 1}
    cluster.change("UpdateFeatures", 2, {"FeatureUpdates": [update]})
    cluster.move_leader("orders", 2)
    cluster.produce("orders", [b"three"])
    cluster.await_identical("orders")


@case(long=True, brokers=PELTON)
def a_standby_leads_to_the_active_controller(context):
    """The broker is configured with only one controller of a dynamic quorum, and the active one then hangs."""
    cluster = own_cluster(context, 1, start=False, controllers=3, dynamic_quorum=True)
    for controller in cluster.controllers:
        controller.launch()
    active = cluster.active_controller()
    standby = next(controller for controller in cluster.controllers if controller is not active)
    node = cluster.brokers[1].start({"controller.quorum.bootstrap.servers": standby.bootstrap})
    active.pause()
    cluster.create_topic("orders", [[1]])
    cluster.produce("orders", [b"one"])
    node.stop()
    await_log(node, "completed the controlled shutdown")


@case(long=True, brokers=PELTON)
def an_unreported_directory_failure_stops_the_broker(context):
    """It then starts again without the directory, although that is its first one."""
    cluster = own_cluster(context, 1, {"log.dir.failure.timeout.ms": 500})
    node, controller = cluster.brokers[1], cluster.controllers[0]
    cluster.create_topic("orders", [[1]], {"segment.ms": 1})
    node.stop()
    node.start({"log.dirs": f"{node.data_dir},{node.work_dir / 'second'}"})
    cluster.produce("orders", [b"one"])
    controller.pause()
    node.data_dir.rename(node.work_dir / "detached")
    node.data_dir.touch()
    with contextlib.suppress(OSError):
        await_that(lambda: cluster.try_produce("orders", [b"two"], node=node)["ErrorCode"], "appends do not fail")
    _expect_exit(node, "log.dir.failure.timeout.ms")
    controller.resume()
    node.start()
    cluster.create_topic("later", [[1]])
    cluster.produce("later", [b"one"])
    expect(not (node.work_dir / "second/orders-0").exists(), "the partition of the failed directory was created again")
