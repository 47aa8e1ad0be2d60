"""The promise about gap markers: a replica repairs a gap that it has copied under an earlier release.

The only replica of TOPIC lost a segment, and a new replica then stored a gap marker for its offsets. The archive keeps
the lost files in the folder LOST, under their former paths. The topic is not in the StoredState.
"""

import shutil
import struct

from tests.e2e.case import expect_equal

TOPIC, LOST = "gap", "lost"
# Each value needs a segment of its own.
_VALUES = [b"%d" % offset * 900 for offset in range(4)]
_LOST_OFFSET = 1
# The fields are a batch's base offset, last offset delta, base timestamp and number of records.
_BATCH_HEADER = struct.Struct(">q15xiq22xi")
_MARKER_TIMESTAMP = -2


def create(cluster, node):
    cluster.create_topic(TOPIC, [[node.id]], {"internal.segment.bytes": 1024})
    for value in _VALUES:
        cluster.produce(TOPIC, [value])


def lose_segment(cluster, node):
    """Moves a segment and its indexes out of the directory of the stopped node."""
    (folder,) = node.partition_dirs(TOPIC)
    (kept := cluster.work_dir / LOST / folder.relative_to(cluster.work_dir)).mkdir(parents=True)
    for suffix in (".log", ".index", ".timeindex"):
        shutil.move(folder / f"{_LOST_OFFSET:020}{suffix}", kept)


def copy_gap(cluster, source, target):
    """Gives `target` a replica, and makes it the leader."""
    cluster.reassign(TOPIC, [source.id, target.id])
    cluster.await_isr(TOPIC, {source.id, target.id})
    cluster.move_leader(TOPIC, target.id)


def expect_marker(node):
    (folder,) = node.partition_dirs(TOPIC)
    segment = (folder / f"{_LOST_OFFSET:020}.log").read_bytes()
    expect_equal(len(segment), _BATCH_HEADER.size, f"size of the gap marker's segment on {node.name}")
    expect_equal(_BATCH_HEADER.unpack(segment), (_LOST_OFFSET, 0, _MARKER_TIMESTAMP, 0), "fields of the gap marker")


def return_segment(work_dir):
    shutil.copytree(work_dir / LOST, work_dir, dirs_exist_ok=True)


def await_repair(cluster, node):
    """A broker that took the marker for an ordinary empty batch would never fetch the returned records."""
    cluster.await_identical(TOPIC)
    cluster.move_leader(TOPIC, node.id)
    expect_equal(cluster.read(TOPIC), _VALUES, f"values that {node.name} serves after the repair")
