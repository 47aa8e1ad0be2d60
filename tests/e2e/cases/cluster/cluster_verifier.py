"""The verifier starts repairs in a cluster, and a follower never copies a damaged base offset."""

from tests.e2e.case import case
from tests.support.cluster import own_cluster
from tests.support.log_tool import cluster_status, flip, positions

_VALUES = [b"%03d" % number * 100 for number in range(40)]


def _segment(node, topic):
    return node.log_dirs()[0] / f"{topic}-0" / f"{0:020}.log"


def _fill_and_damage(cluster, topic, replicas, field, mask, padding=1):
    """Damages the batch at offset 17 on broker 1, and returns the intact contents of its segment."""
    cluster.create_topic(topic, [replicas])
    for value in _VALUES:
        cluster.produce(topic, [value * padding], node=cluster.brokers[replicas[0]])
    cluster.await_identical(topic)
    path = _segment(cluster.brokers[1], topic)
    intact = path.read_bytes()
    flip(path, positions(path)[17] + field, mask)
    return intact


@case(long=True, brokers=("pelton",))
def a_new_replica_gets_intact_batches(context):
    """A follower that is stuck at damage makes its leader find and repair it, without a pass. If no other replica has
    the batch, `cluster status` names the partition."""
    cluster = own_cluster(context, 3, {"pelton.log.verifier.bytes.per.second": 0})
    damages = {"raised": (6, 1), "lowered": (7, 16), "overlapping": (7, 1), "length": (9, 1), "records": (100, 1)}
    intact = {topic: _fill_and_damage(cluster, topic, [1, 2], *damage) for topic, damage in damages.items()}
    _fill_and_damage(cluster, "lone", [1], *damages["records"])
    # The leader still has the newest bytes in its read windows.
    cluster.brokers[1].stop()
    cluster.brokers[1].start()
    cluster.await_in_sync()
    for topic in damages:
        cluster.move_leader(topic, 1)
        cluster.reassign(topic, [1, 2, 3])
    # A leader corrects only the epochs of batches from before its start. Here, epoch 0 becomes negative.
    intact["epoch"] = _fill_and_damage(cluster, "epoch", [1, 2], 12, 0x80, padding=200)
    cluster.reassign("epoch", [1, 2, 3])
    cluster.reassign("lone", [1, 3])
    for topic in intact:
        cluster.await_isr(topic, {1, 2, 3})
        for node in cluster.brokers.values():
            cluster.until(_segment(node, topic).read_bytes, intact[topic].__eq__, f"an intact {topic} on {node.name}")
    cluster.until(
        lambda: cluster_status(cluster.bootstrap), lambda text: "including lone-0" in text, "the report of the damage"
    )
