"""The local side of a tiered log: its start survives damage and moves, and a new follower copies only what is local."""

import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.replica_moves import request_move
from tests.support import kafka_codec, log_tool, tiered
from tests.support.cluster import BROKER, TOPIC, own_cluster
from tests.support.transactional import Producer, checked_calls

_NAME = "orders"


def _bases(node):
    return sorted(int(path.stem) for folder in node.partition_dirs(_NAME) for path in folder.glob("*.log"))


@case(brokers=("pelton",))
def start_survives_lost_files_and_a_move(context):
    disks = [context.folder("disk"), context.folder("disk")]
    broker = tiered.own_broker(context, {"log.dirs": ",".join(map(str, disks))})
    topic = tiered.Topic(broker, _NAME, {"remote.storage.enable": "false"})
    topic.write(2 * tiered.PER_SEGMENT + 1)
    broker.stop()
    target, home = sorted(disks, key=lambda disk: (disk / f"{_NAME}-0").exists())
    for snapshot in home.glob(f"{_NAME}-0/*.snapshot"):
        snapshot.unlink()
    broker.start()
    topic.configure({"remote.storage.enable": "true"})
    end = topic.fill(1)

    expect_equal(request_move(topic, _NAME, target), 0, "the error of the move")
    await_that((target / f"{_NAME}-0").exists, "the partition does not move")
    broker.kill9()
    epochs = target / f"{_NAME}-0" / "leader-epoch-checkpoint"
    for path in [epochs, *target.glob("*-checkpoint")]:
        path.unlink()
    broker.start()
    topic.expect_values(0, end)

    broker.stop()
    log_tool.run("verify", target)
    history = epochs.read_text()
    epochs.write_text("damaged")
    log_tool.repair(target)
    expect_equal(epochs.read_text(), history, "the repaired leader epochs")

    # A release without tiered storage leaves the directory in this state.
    (epochs.parent / "pelton-tiered.guard.tmp").unlink()
    (target / "log-start-offset-checkpoint").write_text(f"0\n1\n{_NAME} 0 {end - 1}\n")
    broker.start()
    await_log(broker, "a release without tiered storage")
    topic.fill(1)
    topic.expect_values(0, end)


@case(long=True, brokers=("pelton",))
def rebuilt_follower_leads(context):
    settings = tiered.settings(context.folder("bucket"))
    cluster = own_cluster(context, 3, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    topic_id = cluster.create_topic(_NAME, [[1, 2]], tiered.TOPIC | {"min.insync.replicas": 1})
    third = cluster.brokers[3]

    def write_up_to(end):
        for offset in range(cluster.offsets(_NAME)[1], end):
            expect_equal(cluster.produce(_NAME, [tiered.value(offset)]), offset, "the written offset")

    def await_local_start(node, offset):
        cluster.until(lambda: _bases(node), lambda bases: bases[:1] == [offset], f"local start {offset} on {node.name}")

    def epoch_ends(node):
        def end_of(epoch):
            topics = [{"Topic": _NAME, "Partitions": [{"Partition": 0, "LeaderEpoch": epoch}]}]
            return node.call("OffsetForLeaderEpoch", 4, {"Topics": topics})["Topics"][0]["Partitions"][0]["EndOffset"]

        return [end_of(epoch) for epoch in range(2)]

    # Only remote segments have this producer and the first two epochs. An epoch begins at the local start.
    now = int(time.time() * 1000)
    first = kafka_codec.batch(
        [(None, tiered.value(0))], timestamp=now, producer_id=1 << 40, producer_epoch=0, sequence=0
    )
    cluster.produce(_NAME, first)
    write_up_to(6)
    cluster.move_leader(_NAME, 2)
    write_up_to(11)
    # The transaction begins in a remote segment and is aborted in a local one.
    with cluster.coordinator("writer", transaction=True).connect() as connection:
        producer = Producer(checked_calls(connection), "writer")
        producer.init()
        with cluster.brokers[2].connect() as to_leader:
            producer.call = checked_calls(to_leader)
            producer.produce(_NAME, 0, tiered.value(11))
        cluster.move_leader(_NAME, 1)
        write_up_to(13)
        producer.call = checked_calls(connection)
        producer.end(commit=False)
    await_local_start(cluster.brokers[1], 12)
    history = epoch_ends(cluster.brokers[1])
    expect_equal(history, [6, 12], "the ends of the first two epochs")

    cluster.reassign(_NAME, [1, 2, 3])
    cluster.await_isr(_NAME, {1, 2, 3})
    await_log(third, "Continuing a replica after a remote segment")
    expect_equal(_bases(third), [12], "the segments of the new replica")
    third.kill9()
    third.start()
    cluster.move_leader(_NAME, 3)
    expect_equal(cluster.offsets(_NAME), (0, 14), "the offsets of the new leader")
    expect_equal(epoch_ends(third), history, "the ends of the remote epochs")
    expect_equal(cluster.produce(_NAME, first), 0, "the offset of a repeated batch")
    tiered.expect_values(third.port, topic_id, 0, 13)
    with third.connect() as connection:
        fetched = cluster.until(
            lambda: connection.fetch(topic_id, 0, 11, isolation=1), lambda row: row["Records"], "a committed read"
        )
    expect_equal([row["FirstOffset"] for row in fetched["AbortedTransactions"]], [11], "the aborted transactions")

    # The new leader uploads, and a follower that falls behind its local start replaces the log that it has.
    cluster.brokers[2].stop()
    write_up_to(26)
    await_local_start(third, 25)
    cluster.brokers[2].start()
    cluster.move_leader(_NAME, 2)
    expect_equal(_bases(cluster.brokers[2]), [25], "the segments of the returned replica")
    tiered.expect_values(cluster.brokers[2].port, topic_id, 14, 26)

    # With KIP-1023, an empty follower also skips uploaded segments that the leader still has.
    cluster.configure(BROKER, "", {"follower.fetch.last.tiered.offset.enable": "true"})
    cluster.configure(TOPIC, _NAME, {"local.retention.bytes": 1 << 30})
    cluster.reassign(_NAME, [2, 1])
    cluster.await_replicas(_NAME, [2, 1])
    write_up_to(38)
    topics = [{"Name": _NAME, "Partitions": [{"PartitionIndex": 0, "Timestamp": tiered.LATEST_TIERED}]}]
    cluster.until(
        lambda: cluster.brokers[2].call("ListOffsets", 9, {"ReplicaId": -1, "Topics": topics}),
        lambda response: response["Topics"][0]["Partitions"][0]["Offset"] == 36,
        "the last upload",
    )
    cluster.reassign(_NAME, [2, 1, 3])
    cluster.await_isr(_NAME, {1, 2, 3})
    expect(25 in _bases(cluster.brokers[2]), "the leader has deleted its local segments")
    expect_equal(_bases(third), [37], "the segments of a replica that skips the uploaded ones")


@case(long=True, brokers=("pelton",))
def follower_returns_after_unclean_election(context):
    """The new leader's log ends inside a remote segment of the old one, and no further record is written."""
    bucket = context.folder("bucket")
    settings = tiered.settings(bucket) | {"rlmm.config.remote.log.metadata.topic.min.isr": 1}
    cluster = own_cluster(context, 3, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    topic_id = cluster.create_topic(_NAME, [[1, 2]], tiered.TOPIC | {"min.insync.replicas": 1})
    cluster.await_isr("__remote_log_metadata", {1, 2, 3})
    old, new = cluster.brokers[1], cluster.brokers[2]
    for offset in range(5):
        if offset == 2:
            new.stop()
        cluster.produce(_NAME, [tiered.value(offset)])
    cluster.until(lambda: _bases(old), lambda bases: bases == [4], "the old leader's upload")
    old.stop()
    new.start()
    cluster.await_brokers({2, 3})
    away = bucket.rename(f"{bucket}-away")  # The leader would otherwise continue after the remote segment.
    new.segments(_NAME)[0].with_name("ignore-remote-segments").touch()
    cluster.elect(_NAME, unclean=True)
    cluster.await_leader(_NAME, 2)
    away.rename(bucket)
    cluster.configure(TOPIC, _NAME, {"local.retention.ms": 1})
    cluster.until(lambda: _bases(new), lambda bases: bases == [2], "the new leader's local retention")
    old.start()
    cluster.move_leader(_NAME, 1)
    expect_equal(cluster.offsets(_NAME), (0, 2), "the offsets of the returned replica")
    tiered.expect_values(old.port, topic_id, 0, 2)
