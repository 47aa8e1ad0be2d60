"""What clients see when their leader crashes or its disk fails, on the defaults of the broker and of the clients."""

import contextlib
import errno
import socket
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import client_outage, kafka_codec, loop_mount, processes
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_PELTON = ("pelton",)
_SESSION_MS = 3000
_ENDED = "has ended its"
_EXIT_START, _EXIT_UNCLEAN = 1, 3


@contextlib.contextmanager
def _cluster_with_a_bad_disk(context, count=3, overrides=None, freezes=False):
    with loop_mount.freezable(context.folder("disk")) if freezes else mounted_disk(context) as disk:
        cluster = own_cluster(context, count, overrides, start=False, session_ms=_SESSION_MS)
        cluster.brokers[1].overrides["log.dirs"] = disk.path / "data"
        yield cluster.start(), disk


def _expect_clients_continue(context, fault, short_timeouts=False):
    with _cluster_with_a_bad_disk(context, freezes=fault == "hung-shard") as (cluster, disk):
        for name in client_outage.CLIENTS:
            outage = client_outage.interrupt_write(cluster, disk, name, fault, short_timeouts)
            expect(outage.error is None, f"{name} has given up: {outage.error}")
        cluster.brokers[1].stop()


@case(long=True, brokers=_PELTON)
def clients_continue_after_a_crash(context):
    _expect_clients_continue(context, "crash")


@case(long=True, brokers=_PELTON)
def clients_leave_a_hung_shard(context):
    """The disk hangs until the client has its acknowledgement."""
    _expect_clients_continue(context, "hung-shard")


@case(brokers=_PELTON, heavy="each of five clients waits for a handover")
def clients_leave_a_hung_write(context):
    _expect_clients_continue(context, "hung-write")


@case(long=True, brokers=_PELTON)
def short_timeouts_leave_a_silent_broker(context):
    _expect_clients_continue(context, "silence", short_timeouts=True)


@contextlib.contextmanager
def _hung_write(disk, pid, connect, topic_id, folder, thread="shard"):
    """Yields an idle connection and the writing one, while a write blocks a thread of that kind."""
    data = [{"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": kafka_codec.batch([(None, b"v")])}]}]
    for _ in range(10):
        with connect() as idle, connect() as writer:
            idle.call("ApiVersions", 0, {})
            disk.order("held-write")
            try:
                writer.send("Produce", 13, {"Acks": 1, "TimeoutMs": 60_000, "TopicData": data})
                await_that(lambda: loop_mount.segment_writer(pid, folder), "the write has not reached the disk")
                if (loop_mount.segment_writer(pid, folder) or "").startswith(thread):
                    yield idle, writer
                    return
            finally:
                disk.order()
        time.sleep(1.5)  # A file thread writes for as long as the disk counts as congested.
    raise AssertionError(f"no write has hung on a thread named {thread}")


def _hang(cluster, disk, topic, thread="shard"):
    topic_id = cluster.create_topic(topic, [[1, 2]], {"min.insync.replicas": 1})
    cluster.produce(topic, [b"first"])
    node = cluster.brokers[1]
    return _hung_write(disk, node.pid, node.connect, topic_id, f"{topic}-0", thread)


@case(long=True, brokers=_PELTON)
def a_hung_write_ends_only_its_connection(context):
    with _cluster_with_a_bad_disk(context, 2) as (cluster, disk):
        with _hang(cluster, disk, "t", "file-worker") as (idle, writer):
            cluster.await_leader("t", 2)
            expect_equal(writer.socket.recv(1), b"", "the end of the writer's connection")
            idle.call("ApiVersions", 0, {})
        cluster.await_in_sync()
        cluster.brokers[1].stop()


def _bind_error(port):
    with socket.socket() as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            other.bind((processes.LOOPBACK, port))
        except OSError as error:
            return error.errno
    return None


@case(long=True, brokers=_PELTON)
def hung_broker_refuses_and_gets_its_ports_back(context):
    with _cluster_with_a_bad_disk(context, 2, {"pelton.shards": 2}, freezes=True) as (cluster, disk):
        node = cluster.brokers[1]
        for number in range(3):
            with _hang(cluster, disk, f"t{number}") as (idle, _):
                expect_equal(idle.socket.recv(1), b"", "the end of an idle connection")
                with socket.socket() as new:
                    expect_equal(new.connect_ex((node.host, node.port)), errno.ECONNREFUSED, "a new connection")
                expect_equal(_bind_error(node.port), errno.EADDRINUSE, "the error of another program's bind")
                cluster.await_leader(f"t{number}", 2, seen_by=[2])
            cluster.await_brokers({1, 2})
            cluster.await_isr(f"t{number}", {1, 2})
            for _repeat in range(20):  # Each shard has its own listening socket.
                node.call("ApiVersions", 0, {})
        await_log(node, _ENDED, "accepts connections")
        node.stop()


@case(long=True, brokers=_PELTON)
def other_stalls_close_nothing(context):
    with _cluster_with_a_bad_disk(context, 2, freezes=True) as (cluster, disk):
        node = cluster.brokers[1]
        with _hang(cluster, disk, "short") as (idle, _):
            time.sleep(_SESSION_MS / 3000)
            disk.order()
            idle.call("ApiVersions", 0, {})

        # The shard is stalled before and after the pause, but not for a whole session in all.
        with _hang(cluster, disk, "paused") as (idle, _):
            node.send_stop()
            time.sleep(2 * _SESSION_MS / 1000)
            node.resume()
            time.sleep(_SESSION_MS / 6000)
            disk.order()
            idle.call("ApiVersions", 0, {})
        cluster.await_brokers({1, 2})
        cluster.await_in_sync()

        hang = _hang(cluster, disk, "alone")
        failures = node.log_file.read_text().count("did not respond to a heartbeat")
        cluster.controllers[0].kill9()
        await_that(lambda: node.log_file.read_text().count("did not respond to a heartbeat") > failures, "no failure")
        with hang as (idle, _):
            time.sleep(2 * _SESSION_MS / 1000)
            disk.order()
            idle.call("ApiVersions", 0, {})
        expect(_ENDED not in node.log_file.read_text(), "the broker has ended its connections")
        node.kill9()


@case(brokers=_PELTON)
def a_hung_single_node_closes_nothing(context):
    with loop_mount.freezable(context.folder("disk")) as disk:
        broker = context.own_unstarted()
        broker.start(context.overrides | {"broker.session.timeout.ms": 300}, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t")
            connection.produce(topic_id, 0, kafka_codec.batch([(None, b"first")]))
        with _hung_write(disk, broker.pid, lambda: Connection(broker.port), topic_id, "t-0") as (idle, _):
            time.sleep(1)
            disk.order()
            idle.call("ApiVersions", 0, {})
        broker.stop()


@case(long=True, brokers=_PELTON)
def a_member_exits_when_its_only_disk_is_dead(context):
    with _cluster_with_a_bad_disk(context) as (cluster, disk):
        node = cluster.brokers[1]
        for topic, orders in (("unwritable", ["eio-write"]), ("dead", ["eio-write", "eio-read"])):
            cluster.create_topic(topic, [[1, 2, 3]])
            cluster.produce(topic, [b"first"])
            disk.order(*orders)
            with contextlib.suppress(OSError):
                cluster.try_produce(topic, [b"second"], node=node)
            if topic == "unwritable":
                cluster.await_leader(topic, 2)
                time.sleep(4)
                expect(node.alive(), "the broker has exited although it can read its disk")
                disk.order()
                cluster.await_in_sync()
        expect_equal(node.wait(), _EXIT_UNCLEAN, "the exit code")
        cluster.await_brokers({2, 3})
        cluster.change("CreateTopics", 7, {"Topics": [{"Name": "new", "NumPartitions": 12, "ReplicationFactor": 2}]})
        for partition in range(12):
            cluster.produce("new", [b"accepted"], partition)

        registrations = node.log_file.read_text().count("Registered with the controller")
        expect_equal(node.launch().wait(), _EXIT_START, "the exit code of a start")
        expect_equal(node.log_file.read_text().count("Registered with the controller"), registrations, "registrations")
        disk.order()
        node.start()
        cluster.await_in_sync()
        node.stop()


@case(long=True, brokers=_PELTON)
def the_guard_uses_the_controllers_session(context):
    cluster = own_cluster(context, 2, {"broker.session.timeout.ms": _SESSION_MS}, session_ms=30_000)
    await_log(cluster.brokers[1], "hangs for 30000 ms", "the controller's broker.session.timeout.ms")
    (controller,) = cluster.controllers
    controller.stop()
    controller.start({"broker.session.timeout.ms": 20_000})
    await_log(cluster.brokers[1], "hangs for 20000 ms", "the controller's broker.session.timeout.ms")
