"""Lets the leader of a partition fail while a real client waits for a write, and follows that client.

Broker 1 leads and fails. Its logs must be on the disk that disk_for() returns."""

import concurrent.futures
import dataclasses
import time

from tests.e2e import records
from tests.e2e.case import expect
from tests.support import clients, loop_mount
from tests.support.bad_disk import BadDisk

CLIENTS = ("java", "confluent", "franz", "sarama", "kafka_python")
# These are the client settings of docs/low-latency.md. The Go clients have theirs in their sources.
_SETUP = {"request.timeout.ms": 4000, "socket.connection.setup.timeout.ms": 4000}
_SHORT_TIMEOUTS = {
    "java": _SETUP | {"socket.connection.setup.timeout.max.ms": 4000},
    "confluent": _SETUP | {"socket.timeout.ms": 4000},
    "kafka_python": {"request_timeout_ms": 4000},
}
_VALUE = b"written during the outage"


@dataclasses.dataclass
class Outage:
    """Both times are in seconds since the fault. If the client has given up, `error` has its output."""

    elected: float
    continued: float
    error: str | None


def disk_for(fault, folder):
    """Returns a context manager. A write to FUSE hangs on a file thread, and one to a frozen ext4 on the shard."""
    return loop_mount.freezable(folder) if fault == "hung-shard" else BadDisk(folder)


def _write(cluster, name, job):
    try:
        clients.ALL[name].run(cluster.brokers[2].bootstrap, [job], timeout=180)
    except AssertionError as error:
        return time.monotonic(), str(error)
    return time.monotonic(), None


def interrupt_write(cluster, disk, name, fault, short_timeouts=False):
    """Returns the Outage. The cluster is healthy again afterwards."""
    leader, follower = cluster.brokers[1], cluster.brokers[3]
    topic = f"{name}-{time.monotonic_ns()}"
    cluster.create_topic(topic, [[1, 2, 3]], {"min.insync.replicas": 2})
    cluster.produce(topic, [b"first"])
    record = {"p": 0, "k": None, "v": _VALUE.hex(), "h": [], "t": int(time.time() * 1000)}
    job = {"op": "write", "topic": topic, "codec": "none", "short_timeouts": short_timeouts}
    job["file"] = str(records.save(cluster.work_dir / topic, [record]))
    job["settings"] = _SHORT_TIMEOUTS.get(name, {}) if short_timeouts else {}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        disk.order("held-write" if fault.startswith("hung") else "held-sync")
        writer = pool.submit(_write, cluster, name, job)
        if fault.startswith("hung"):
            cluster.until(lambda: loop_mount.segment_writer(leader.pid, f"{topic}-0"), bool, "the write", interval=0.01)
        else:
            cluster.until(lambda: follower.stored_batches(topic), lambda stored: len(stored) > 1, "the write")
            leader.send_kill() if fault == "crash" else leader.send_stop()
            disk.order()
        began = time.monotonic()
        cluster.await_leader(topic, 2, seen_by=[2, 3])
        elected = time.monotonic()
        continued, error = writer.result()
    disk.order()
    if fault == "crash":
        leader.kill9()
        leader.start()
    leader.resume()
    cluster.await_brokers(cluster.brokers)
    cluster.await_in_sync()
    expect(error or _VALUE in cluster.read(topic), f"the acknowledged record of {name} is missing")
    cluster.delete_topic(topic)
    return Outage(elected - began, continued - began, error)
