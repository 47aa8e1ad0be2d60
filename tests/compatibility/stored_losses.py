"""The promise about lost records: a broker continues with the files that a release left after losses and removals.

cluster_losses.tar.xz holds a controller and two brokers, which were shut down. Broker 1 has the files of three topics:

- _ACCEPTED had a damaged batch, which `partition accept-loss` has given up. Its bytes are in a *.damaged.cut file.
- _KEPT lacked a segment when a reassignment removed it. Its -stray directory has a random name, and must stay.
- _UNDECIDED was removed while broker 2 did not respond. Its -stray directory has the inverted topic id in its name, and
  waits for a report from broker 2 (docs/design/replicas.md#removed-replicas).
"""

import base64
import contextlib
import json

from tests.compatibility import stored_data
from tests.compatibility.stored_state import StoredState
from tests.e2e.case import await_equal, await_that, expect, expect_equal
from tests.support import log_tool, processes
from tests.support.built import built
from tests.support.cluster import Cluster

_ACCEPTED, _KEPT, _UNDECIDED = "accepted", "kept", "undecided"
_SETTINGS = {"log.retention.ms": "-1", "pelton.shards": "2"}
# Each value needs a segment of its own.
_VALUES = [b"%d" % offset * 900 for offset in range(4)]
_LOST_OFFSET = 1
_REMAINING = _VALUES[:_LOST_OFFSET] + _VALUES[_LOST_OFFSET + 1 :]


def fill(cluster, topic, replicas):
    cluster.create_topic(topic, [replicas], {"internal.segment.bytes": 1024, "min.insync.replicas": 1})
    for value in _VALUES:
        cluster.produce(topic, [value])


def damage(node, topic):
    """Changes a byte of one value in a topic that fill() has created. The node may be running."""
    log_tool.flip(log_tool.segment(node, f"{topic}-0", _LOST_OFFSET), -2)


def _accept_loss(cluster):
    """Returns the partitions in which a replica has given records up."""
    words = ["-b", cluster.bootstrap, "partition", "accept-loss", _ACCEPTED, "--yes", "--json"]
    return json.loads(processes.run([built("tools/pelton-cli"), *words], timeout=120).stdout)["accepted"]


def _strays(node, topic):
    return sorted(node.data_dir.glob(f"{topic}-0.*-stray"))


def _awaits_report(folder):
    """The file partition.metadata has the topic id, and the directory's name has the same bytes inverted."""
    encoded = (folder / "partition.metadata").read_text().split()[-1]
    inverted = bytes(byte ^ 0xFF for byte in base64.urlsafe_b64decode(f"{encoded}=="))
    return folder.name.endswith(f".{inverted.hex()}-stray")


def _expect_contents(node):
    cut = log_tool.segment(node, f"{_ACCEPTED}-0", _LOST_OFFSET, ".log.damaged.cut")
    expect(cut.exists() and _VALUES[_LOST_OFFSET][:100] in cut.read_bytes(), f"{cut} lacks the damaged batch")
    for topic in (_KEPT, _UNDECIDED):
        waiting = [_awaits_report(folder) for folder in _strays(node, topic)]
        expect_equal(waiting, [topic == _UNDECIDED], f"whether each -stray directory of {topic} awaits a report")


def write(work_dir):
    """Returns the state and the directories."""
    with contextlib.closing(Cluster(work_dir, ["pelton", "pelton"], _SETTINGS, session_ms=9000)) as cluster:
        first, second = cluster.start().brokers.values()
        fill(cluster, _ACCEPTED, [first.id])
        fill(cluster, _KEPT, [first.id])
        fill(cluster, _UNDECIDED, [second.id, first.id])
        first.stop()
        damage(first, _ACCEPTED)
        for path in first.data_dir.glob(f"{_KEPT}-0/{_LOST_OFFSET:020}.*"):
            path.unlink()
        first.start({"pelton.log.verifier.interval.ms": 500})
        cluster.await_in_sync()
        await_that(lambda: _accept_loss(cluster), "the verifier has not found the damage")

        cluster.reassign(_KEPT, [second.id])
        await_equal(lambda: [_awaits_report(path) for path in _strays(first, _KEPT)], [False], "the kept directory")
        second.pause()
        cluster.reassign(_UNDECIDED, [second.id])
        await_that(lambda: _strays(first, _UNDECIDED), "the removed replica was not set aside")
        first.stop()  # This takes until the controller has fenced broker 2.
        second.resume()
        cluster.await_leader(_UNDECIDED, second.id)
        second.stop()
        cluster.controllers[0].stop()
        _expect_contents(first)
        return StoredState(cluster.id, _SETTINGS), [folder for node in cluster.nodes for folder in node.log_dirs()]


def check_archive(archive, work_dir):
    """Readers pass the accepted loss. Broker 1 deletes the undecided directory after the report, and nothing else."""
    state = stored_data.unpack(archive, work_dir)
    with contextlib.closing(Cluster(work_dir, ["pelton", "pelton"], state.settings, session_ms=60_000)) as cluster:
        first, second = cluster.brokers.values()
        _expect_contents(first)
        kept = [*first.data_dir.glob(f"{_ACCEPTED}-0/*.cut"), *first.data_dir.glob(f"{_KEPT}-0.*-stray/*")]
        contents = {path: path.read_bytes() for path in kept}
        cluster.controllers[0].launch()
        first.start()
        expect_equal(cluster.read(_ACCEPTED), _REMAINING, "values around the accepted loss")
        expect(_strays(first, _UNDECIDED), "the removed replica was deleted before another one had reported")

        second.start()
        await_equal(lambda: _strays(first, _UNDECIDED), [], "directories of the removed replica after the report")
        expect_equal(cluster.read(_UNDECIDED), _VALUES, "values of the remaining replica")
        expect_equal(_accept_loss(cluster), [], "partitions whose loss had to be accepted again")
        first.stop()
        changed = [path for path in kept if not path.exists() or path.read_bytes() != contents[path]]
        expect_equal(changed, [], "changed files that only an operator may delete")
