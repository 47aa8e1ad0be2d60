"""The promise about the state of replicas: a broker continues with the notes that a release has left about its copies.

cluster_replicas.tar.xz holds a controller and two brokers, which were shut down. Each topic in _GAPS and _PARTIAL has a
twin, from which the test removes the note as a control.

- Broker 1 has the only replicas of _GAPS. Each lacks a segment, and has a *.known-gap file.
- Broker 2 was refilling _PARTIAL under a throttle. Its caught-up-time-checkpoint marks these copies as partial.
- Broker 1 has two resume points in _DIVERGED. An unclean election has continued that log from an offset between them.
"""

import contextlib
import shutil

from tests.compatibility import stored_contents, stored_data, stored_losses, workload
from tests.compatibility.stored_contents import PREVIOUS_POINT, RESUME_POINT
from tests.compatibility.stored_state import StoredState
from tests.e2e.case import await_equal, await_that, expect, expect_equal
from tests.support import log_tool, metrics
from tests.support.cluster import BROKER, Cluster

_GAPS, _PARTIAL, _DIVERGED = ("gap", "gap-control"), ("partial", "partial-control"), "diverged"
_SETTINGS = {"log.retention.ms": "-1", "pelton.shards": "2", "replica.fetch.max.bytes": "100000"}
_RATE = "follower.replication.throttled.rate"
# stored_losses.fill() writes each of its offsets to a segment of its own.
_LOST_OFFSET, _GAP_END = 1, 4
# These batches hold zeros, which take almost no space in the archive. A log saves a point after 17 large ones.
_PARTIAL_BATCHES, _PARTIAL_BYTES = 50, 90_000
_COMMON_BATCHES, _LARGE_BYTES = 20, 1_000_000
_PARTIAL_MARK = 2  # This is kJoiningMark in broker/replica/partition/checkpoints.h.


def _known_gap(node, topic):
    return log_tool.segment(node, f"{topic}-0", _LOST_OFFSET + 1, ".known-gap")


def _point(node, name):
    return node.data_dir / f"{_DIVERGED}-0" / name


def _marks(node):
    return node.data_dir / "caught-up-time-checkpoint"


def _expect_contents(first, second):
    for topic in _GAPS:
        expect(_known_gap(first, topic).exists(), f"{topic} has no known gap")
    for topic in _PARTIAL:
        expect(f"{topic} 0 {_PARTIAL_MARK}" in _marks(second).read_text().splitlines(), f"{topic} is not marked")
        expect(0 < len(second.stored_batches(topic)) < _PARTIAL_BATCHES, f"the copy of {topic} is not partial")
    previous, newest = (stored_contents.point_offset(_point(first, name)) for name in (PREVIOUS_POINT, RESUME_POINT))
    expect(previous < _COMMON_BATCHES < newest, f"the logs do not diverge between the points {previous} and {newest}")


def _write_gaps(cluster, node):
    for topic in _GAPS:
        stored_losses.fill(cluster, topic, [node.id])
    node.stop()
    for topic in _GAPS:
        for path in node.data_dir.glob(f"{topic}-0/{_LOST_OFFSET:020}.*"):
            path.unlink()
    node.start()
    await_that(lambda: all(_known_gap(node, topic).exists() for topic in _GAPS), "the load has noted no gap")


def _write_partial_copies(cluster, leader, follower):
    cluster.configure(BROKER, follower.id, {_RATE: 1})
    for topic in _PARTIAL:
        cluster.create_topic(topic, [[leader.id, follower.id]], {"follower.replication.throttled.replicas": "*"})
        for _ in range(_PARTIAL_BATCHES):
            cluster.produce(topic, [bytes(_PARTIAL_BYTES)])
    follower.stop()
    for topic in _PARTIAL:
        shutil.rmtree(follower.data_dir / f"{topic}-0")
    follower.start()
    await_that(lambda: all(follower.stored_batches(topic) for topic in _PARTIAL), "the refills have not begun")


def _write_diverged_log(cluster, first, second):
    """Leaves both brokers stopped."""

    def append():
        for _ in range(_COMMON_BATCHES):
            cluster.produce(_DIVERGED, [bytes(_LARGE_BYTES)])

    cluster.create_topic(_DIVERGED, [[first.id, second.id]])
    append()
    second.stop()
    append()
    await_that(_point(first, PREVIOUS_POINT).exists, "the replica keeps no previous point")
    first.stop()
    second.start()
    cluster.elect(_DIVERGED, unclean=True)
    expect_equal(cluster.produce(_DIVERGED, [b"elected"]), _COMMON_BATCHES, "the first offset after the election")
    second.stop()


def write(work_dir):
    """Returns the state and the directories."""
    with contextlib.closing(Cluster(work_dir, ["pelton", "pelton"], _SETTINGS, session_ms=9000)) as cluster:
        first, second = cluster.start().brokers.values()
        _write_gaps(cluster, first)
        _write_partial_copies(cluster, first, second)
        _write_diverged_log(cluster, first, second)
        cluster.controllers[0].stop()
        _expect_contents(first, second)
        state = StoredState(cluster.id, _SETTINGS, format_version=workload.FORMAT_VERSION)
        return state, [folder for node in cluster.nodes for folder in node.log_dirs()]


def _partial_copies(node):
    return metrics.value(node, "pelton_impaired_replicas", cause="unverified")


def _start_with_partial_copy(cluster, node):
    """The leader is down, so only the mark shows that a copy is partial."""
    version, _, *entries = _marks(node).read_text().splitlines()
    entries.remove(f"{_PARTIAL[1]} 0 {_PARTIAL_MARK}")
    _marks(node).write_text("".join(f"{line}\n" for line in (version, len(entries), *entries)))
    node.start()
    cluster.await_leader(_DIVERGED, node.id)
    await_equal(lambda: _partial_copies(node), 1, "the number of partial copies")


def _start_with_known_gap(cluster, node):
    """Without its checkpoints and durable marks, a broker takes a gap for a torn tail unless the gap is known."""
    for pattern in (".kafka_cleanshutdown", ".durable-offsets-*", "recovery-point-offset-checkpoint"):
        for path in node.data_dir.glob(pattern):
            path.unlink()
    _known_gap(node, _GAPS[1]).unlink()
    node.start()
    expect_equal([cluster.offsets(topic)[1] for topic in _GAPS], [_GAP_END, _LOST_OFFSET], "ends of the logs with gaps")


def check_archive(archive, work_dir):
    """A partial copy stays one until it has joined the ISR, and a known gap cuts no log. A truncation below the newest
    point continues at the previous one."""
    state = stored_data.unpack(archive, work_dir)
    with contextlib.closing(Cluster(work_dir, ["pelton", "pelton"], state.settings, session_ms=60_000)) as cluster:
        first, second = cluster.brokers.values()
        _expect_contents(first, second)
        previous = _point(first, PREVIOUS_POINT).read_bytes()
        cluster.controllers[0].launch()
        _start_with_partial_copy(cluster, second)
        _start_with_known_gap(cluster, first)

        cluster.configure(BROKER, second.id, {_RATE: None})
        for topic, end in {_DIVERGED: _COMMON_BATCHES + 1, _PARTIAL[0]: _PARTIAL_BATCHES}.items():
            cluster.await_isr(topic, {first.id, second.id})
            cluster.await_identical(topic)
            expect_equal(cluster.offsets(topic), (0, end), f"offsets of {topic}")
        await_equal(lambda: _partial_copies(second), 0, "the number of partial copies after the refill")
        expect(_point(first, RESUME_POINT).read_bytes() == previous, "the truncation has not kept the previous point")
