"""Repairs of a cluster member's files never leave a replica that lacks records but counts as complete."""

import os
import shutil

from tests.e2e.case import case, expect, expect_equal
from tests.support import journals, log_tool
from tests.support.cluster import own_cluster
from tests.support.log_tool import DAMAGE, flip, positions, segment

_VALUES = [b"%d" % number for number in range(10)]
_FIRST_RECORD_POSITION = 61


def _fill(cluster, topic, replicas, configs=None):
    cluster.create_topic(topic, [replicas], configs)
    for value in _VALUES:
        cluster.produce(topic, [value])


@case(long=True, brokers=("pelton",))
def repair_drops_records_only_from_the_last_replica(context):
    """The topics are newer than the metadata log that Apache Kafka has left on broker 1."""
    cluster = own_cluster(context, ["kafka", "pelton"])
    node = cluster.brokers[1]
    node.switch("pelton")
    _fill(cluster, "copied", [1, 2])
    _fill(cluster, "alone", [1])
    node.stop()
    log_tool.run("verify", node.data_dir)
    for path in (segment(node, "copied-0"), segment(node, "alone-0")):
        flip(path, positions(path)[5] + _FIRST_RECORD_POSITION)
    before = log_tool.contents(node.data_dir)
    refusal = log_tool.run("repair", node.data_dir, "--execute", code=DAMAGE)
    expect("--last-replica" in refusal, refusal)
    expect(log_tool.contents(node.data_dir) == before, "the refused repair has changed a file")
    shutil.move(node.data_dir / "copied-0", context.folder("moved"))
    log_tool.run("repair", node.data_dir / "alone-0", "--last-replica", "--execute")
    node.start()
    cluster.reassign("alone", [1, 2])
    for topic, values in (("copied", _VALUES), ("alone", _VALUES[:5] + _VALUES[6:])):
        cluster.await_isr(topic, {1, 2})
        cluster.await_identical(topic)
        expect_equal(cluster.read(topic), values, f"the values of {topic}")


@case(long=True, brokers=("pelton",))
def repair_replays_journals_without_a_metadata_log(context):
    cluster = own_cluster(context, 1)
    node = cluster.brokers[1]
    cluster.create_topic("t", [[1]])

    def crash():
        """A journal is created at its first use and emptied when it is idle, so a crash may leave no entry."""
        if not node.alive():
            node.start()
        for value in _VALUES * 5:
            cluster.produce("t", [value])
        node.kill9()
        return log_tool.run("repair", node.data_dir, "--execute", code=(0, 1))

    cluster.until(crash, lambda text: "the first of log.dirs, in --metadata-dir" in text, "journal entries", 300)
    path = segment(node, "t-0")
    (complete,) = journals.stored_segments(path.parent)
    log_tool.run("repair", node.data_dir, "--metadata-dir", node.data_dir, "--execute")
    expect("commit journal" not in (report := log_tool.run("verify", node.data_dir)), report)
    expect(path.read_bytes() == complete, "the segment is not what the broker had stored")


@case(long=True, brokers=("pelton",))
def an_accepted_loss_leaves_no_gap(context):
    """A follower fetches the lost records again, and a new follower reaches the end of a leader that lost some."""
    cluster = own_cluster(context, 2)
    node = cluster.brokers[1]
    for topic, replicas in (("short", [2, 1]), ("empty", [2, 1]), ("alone", [1])):
        _fill(cluster, topic, replicas, {"min.insync.replicas": 2})
    node.stop()
    for path in (segment(node, "short-0"), segment(node, "alone-0")):
        os.truncate(path, positions(path)[5])
    segment(node, "empty-0").unlink()
    for topic in ("short", "empty", "alone"):
        log_tool.accept_any_loss(node.data_dir / f"{topic}-0")
    node.start()
    node.kill9()
    node.start()
    cluster.reassign("alone", [1, 2])
    for topic, values in (("short", _VALUES), ("empty", _VALUES), ("alone", _VALUES[:5])):
        cluster.await_isr(topic, {1, 2})
        cluster.move_leader(topic, 1)
        expect_equal(cluster.produce(topic, [b"new"]), len(values), f"the next offset of {topic}")
        expect_equal(cluster.read(topic), [*values, b"new"], f"the values of {topic}")
        cluster.await_identical(topic)
