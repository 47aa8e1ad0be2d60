"""Followers of both kinds copy every log that a leader of the other kind serves, however odd it is."""

import struct
import time

from tests.e2e.case import case, expect, expect_equal
from tests.support import log_tool
from tests.support.cluster import own_cluster
from tests.support.hand_made import TRANSACTIONAL
from tests.support.kafka_codec import batch, record
from tests.support.log_tool import flip, positions, segment

_COUNT = 10
_SECOND_EPOCH_START = 5


def _edit(change):
    """Returns a function that lets `change` replace the batches of a log, which it gets as a list."""

    def apply(path):
        data, starts = path.read_bytes(), list(positions(path).values())
        batches = [data[start:end] for start, end in zip(starts, [*starts[1:], len(data)], strict=True)]
        path.write_bytes(b"".join(change(batches)))
        for index in path.parent.glob("*index"):
            index.unlink()

    return apply


def _repaired(first, end):
    def apply(path):
        at = positions(path)
        for offset in range(first, end):
            flip(path, at[offset] + 61)
        log_tool.run("repair", path.parent, "--last-replica", "--execute")

    return apply, range(first, end)


def _without_segments(path):
    path.unlink()
    log_tool.run("repair", path.parent, "--last-replica", "--execute")


def _repaired_without_epoch(first, end):
    """The repair of release e7b3eef5 leaves this."""
    placeholder = batch([], base_offset=first, last_delta=end - first - 1, timestamp=-1, leader_epoch=-1)
    return _edit(lambda batches: [*batches[:first], placeholder, *batches[end:]]), range(first, end)


def _accepted_gap(first, end):
    """A single node leaves this after accept-data-loss."""

    def split(batches, folder):
        (folder / f"{end:020}.log").write_bytes(b"".join(batches[end:]))
        (folder / f"{end:020}.accepted-gap").touch()
        return batches[:first]

    return lambda path: _edit(lambda batches: split(batches, path.parent))(path), range(first, end)


def _batch_epochs(epochs):
    def stamp(offset, data):
        return data[:12] + struct.pack(">i", epochs[offset]) + data[16:] if offset in epochs else data

    return _edit(lambda batches: [stamp(offset, data) for offset, data in enumerate(batches)]), ()


def _checkpoint(*entries):
    text = "\n".join(["0", str(len(entries)), *entries, ""])
    return lambda path: (path.parent / "leader-epoch-checkpoint").write_text(text), ()


# Each entry has a function that changes the segment at a path, and the offsets that are lost.
_LOGS = {
    "repaired-start": _repaired(0, 2),
    "repaired-middle": _repaired(3, 7),
    "repaired-end": _repaired(4, _COUNT),
    "repaired-all": (_without_segments, range(_COUNT)),
    "old-start": _repaired_without_epoch(0, 6),
    "old-middle": _repaired_without_epoch(3, 7),
    "old-end": _repaired_without_epoch(4, _COUNT),
    "gap-middle": _accepted_gap(3, 7),
    "gap-end": _accepted_gap(3, _COUNT),
    "wild-epochs": _batch_epochs({1: -1, 3: 99, 7: 0, 9: 99}),
    "empty-checkpoint": _checkpoint(),
    "early-checkpoint": _checkpoint("0 0", "1 2"),
    "future-checkpoint": _checkpoint("0 0", "98 2", "99 8"),
    "partly-held": _repaired(2, 8),
    "partly-held-old": _repaired_without_epoch(2, 8),
}


def _stored_records(node, topic):
    """Returns the batches with records, without their leader epochs."""
    return {base: data[16:] for base, data in node.stored_batches(topic).items() if len(data) > 61}


@case(long=True, brokers=("pelton",))
def followers_copy_repaired_logs(context):
    """The followers start empty, except for the topics of which they hold the first 4 records."""
    cluster = own_cluster(context, ["pelton", "pelton", "kafka"])
    leader, *followers = cluster.brokers.values()

    def produce(first, end):
        for topic in _LOGS:
            cluster.leader(topic)
            for offset in range(first, end):
                cluster.produce(topic, [b"%d" % offset], node=leader)

    for topic in _LOGS:
        cluster.create_topic(topic, [[1, 2, 3] if topic.startswith("partly") else [1]], wait=False)
    produce(0, _SECOND_EPOCH_START - 1)
    for node in followers:
        node.stop()
    produce(_SECOND_EPOCH_START - 1, _SECOND_EPOCH_START)
    leader.switch("pelton")
    produce(_SECOND_EPOCH_START, _COUNT)
    leader.stop()
    for topic, (change, _) in _LOGS.items():
        change(segment(leader, f"{topic}-0"))
    leader.start()
    cluster.start()
    for topic in _LOGS:
        cluster.reassign(topic, [1, 2, 3])
    for topic, (_, lost) in _LOGS.items():
        cluster.await_isr(topic, {1, 2, 3})
        expect_equal(cluster.produce(topic, [b"new"]), _COUNT, f"the next offset of {topic}")
        for node in followers:
            expect_equal(_stored_records(node, topic), _stored_records(leader, topic), f"{topic} on {node.name}")
        if topic.startswith("repaired"):
            cluster.await_identical(topic)
        values = [b"%d" % offset for offset in range(_COUNT) if offset not in lost]
        for node in followers:
            cluster.move_leader(topic, node.id)
            values.append(b"new")
            expect_equal(cluster.read(topic), values, f"the values of {topic} on {node.name}")
            cluster.produce(topic, [b"new"])
        cluster.await_isr(topic, {1, 2, 3})
    expect("truncate to offset" not in followers[0].log_file.read_text(), followers[0].log_tail())


def _odd_batches():
    pairs, now = [(b"a", b"1"), (b"b", b"2")], int(time.time() * 1000)
    return [
        batch(pairs, timestamp=now, producer_id=7, producer_epoch=-1, sequence=0),
        batch(pairs, timestamp=now, producer_id=7, producer_epoch=-1, sequence=99, codec="gzip"),
        batch(pairs, timestamp=now, producer_id=8, producer_epoch=0, sequence=2**31 - 1),
        batch(pairs, timestamp=now, producer_id=-5, producer_epoch=-5, sequence=-5),
        batch(pairs, timestamp=now, attributes=TRANSACTIONAL),
        batch(pairs, timestamp=now, attributes=0x7F80),
        batch(pairs, timestamp=-(2**62)),
        batch([record(5, b"a", b"1"), record(0, b"b", b"2")], timestamp=now),
        batch([(b"a", bytes(3 << 20))], timestamp=now),
    ]


@case(long=True, brokers=("pelton",))
def a_follower_stores_what_apache_kafka_stores(context):
    """The batches survive a crash and `log verify`, and the follower serves them when it leads."""
    cluster = own_cluster(context, ["kafka", "pelton"])
    leader, follower = cluster.brokers.values()
    topic_id = cluster.create_topic("odd", [[1, 2]], {"max.message.bytes": 4 << 20})
    for number, records in enumerate(_odd_batches()):
        topics = [{"Name": "odd", "PartitionData": [{"Index": 0, "Records": records}]}]
        body = {"TransactionalId": "id", "Acks": 1, "TimeoutMs": 50_000, "TopicData": topics}
        result = leader.call("Produce", 11, body)["Responses"][0]["PartitionResponses"][0]
        expect(result["ErrorCode"] == 0, f"Apache Kafka has refused batch {number}: {result}")
    cluster.await_identical("odd")
    follower.kill9()
    follower.start()
    follower.stop()
    log_tool.run("verify", follower.data_dir)
    follower.start()
    cluster.move_leader("odd", 2)
    cluster.produce("odd", [b"new"])
    with follower.connect() as connection:
        for base, data in leader.stored_batches("odd").items():
            expect(bytes(connection.fetch(topic_id, 0, base)["Records"]).startswith(data), f"the batch at {base}")
