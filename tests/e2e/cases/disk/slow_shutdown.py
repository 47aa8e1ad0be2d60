"""A shutdown waits for a slow disk, and gives up on one that hangs."""

import os
import signal
import socket
import time
import uuid

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import kafka_codec
from tests.support.connection import Connection


def _signal_with_syncs_held(context, disk, environment=None):
    broker = context.own_unstarted()
    broker.start(data_dir=disk.path / "data", environment=environment)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        expect_equal(connection.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))["ErrorCode"], 0, "Produce")
    disk.order("held-sync")
    os.kill(broker.pid, signal.SIGTERM)
    return broker


@case(brokers=("pelton",))
def slow_sync(context):
    """A sync that takes several seconds does not make the shutdown unclean, and systemd is asked to wait."""
    with mounted_disk(context) as disk, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        name = f"pelton-test-{uuid.uuid4()}"
        manager.bind("\0" + name)
        manager.settimeout(60)
        broker = _signal_with_syncs_held(context, disk, {"NOTIFY_SOCKET": "@" + name})
        while not manager.recv(512).startswith(b"EXTEND_TIMEOUT_USEC="):
            pass
        time.sleep(5.5)
        expect(broker.alive(), "the broker has not waited for the sync")
        disk.order()
        expect_equal(broker.wait(), 0, "exit code")


@case(long=True, brokers=("pelton",))
def hanging_sync(context):
    """A sync that never ends makes the broker exit with 3."""
    with mounted_disk(context) as disk:
        broker = _signal_with_syncs_held(context, disk)
        await_log(broker, "the shutdown made no progress")
        disk.order()  # The kernel does not end a process while FUSE holds one of its requests.
        expect_equal(broker.wait(), 3, "exit code")
