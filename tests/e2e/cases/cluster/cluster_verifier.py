"""The verifier starts repairs in a cluster, and a follower never copies a damaged base offset."""

import subprocess
import time

from tests.e2e.case import case, expect_equal
from tests.support import journals
from tests.support.built import built
from tests.support.cluster import own_cluster
from tests.support.kafka_codec import batch
from tests.support.log_tool import cluster_status, flip, positions

_TOPIC_RESOURCE = 2
_BROKER_RESOURCE = 4
_VALUES = [b"%03d" % number * 100 for number in range(40)]


def _segment(node, topic):
    return node.log_dirs()[0] / f"{topic}-0" / f"{0:020}.log"


def _fill_and_damage(cluster, topic, replicas, field, mask, padding=1):
    """Damages the batch at offset 17 on broker 1, and returns the intact contents of its segment."""
    cluster.create_topic(topic, [replicas])
    for value in _VALUES:
        cluster.produce(topic, [value * padding], node=cluster.brokers[replicas[0]])
    cluster.await_identical(topic)
    journals.await_written(cluster.brokers[1].data_dir)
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
        lambda: cluster_status(cluster.bootstrap), lambda text: "accept-loss lone:0" in text, "the report of the damage"
    )


@case(long=True, brokers=("pelton",))
def a_blocked_leader_hands_over_under_a_cordon(context):
    """Only broker 2 has compacted the batch that broker 1 loses. Broker 3 is down, and is being added to one topic."""
    cluster = own_cluster(context, 3, {"pelton.log.verifier.bytes.per.second": 0, "log.cleaner.backoff.ms": 100})
    first, _, third = cluster.brokers.values()
    topics = {"settled": [1, 2, 3], "growing": [1, 2]}
    configs = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 1, "min.insync.replicas": 2}
    for topic, replicas in topics.items():
        cluster.create_topic(topic, [replicas], configs | {"internal.segment.bytes": 300})
        for letter in b"abcdebfghi":
            cluster.produce(topic, batch([(bytes([letter]),) * 2], timestamp=int(time.time() * 1000)))
        cluster.await_identical(topic)
    third.stop()
    first.stop()
    values = [bytes([letter]) for letter in b"acdebfghi"]
    for topic in topics:
        path = _segment(first, topic)
        flip(path, positions(path)[2] - 1)
        cluster.configure(_TOPIC_RESOURCE, topic, {"min.cleanable.dirty.ratio": 0})
        cluster.until(lambda topic=topic: cluster.read(topic), values.__eq__, "compaction")
    cluster.reassign("growing", [1, 2, 3])
    first.start()
    for topic in topics:
        cluster.await_isr(topic, {1, 2})
        cluster.move_leader(topic, 1)
    cordon = [{"Name": "cordoned.log.dirs", "Value": "*"}]
    resource = {"ResourceType": _BROKER_RESOURCE, "ResourceName": "1", "Configs": cordon}
    (response,) = first.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
    expect_equal(response["ErrorCode"], 0, "the error of the cordon")
    for topic in topics:

        def fetch(topic=topic):
            with first.connect() as connection:
                connection.fetch(cluster.topic_id(topic), 0, 1)
            return first.log_file.read_text() + cluster_status(cluster.bootstrap)

        cluster.until(fetch, lambda text, topic=topic: f"hand-over {topic}:0" in text, "the way out")
        expect_equal(cluster.leaders(topic), [1], f"the leader of {topic}")
        words = [built("tools/pelton-cli"), "-b", cluster.bootstrap, "partition", "hand-over", f"{topic}:0", "--yes"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        expect_equal(done.returncode, 0, f"the exit code after {done.stdout}{done.stderr}")
        cluster.await_leader(topic, 2)
        cluster.await_isr(topic, {1, 2})
        cluster.await_replicas(topic, [1, 2, 3])
        expect_equal(cluster.read(topic), values, f"the values of {topic}")
    third.start()
    cluster.until(lambda: list(first.data_dir.glob("growing-0.*-stray")), bool, "the refill")
    # Broker 3 has the batch of the other topic until it compacts it, so that one is either repaired or refilled.
    cluster.until(lambda: cluster_status(cluster.bootstrap), lambda text: " is healthy" in text, "intact replicas")
    for topic in topics:
        cluster.await_isr(topic, {1, 2, 3})
        cluster.await_partition(topic, lambda row: len(row["IsrNodes"]) == 3 and not row["OfflineReplicas"], "the ISR")
        cluster.elect(topic)
        cluster.await_leader(topic, 1)
        expect_equal(cluster.read(topic), values, f"the refilled values of {topic}")
