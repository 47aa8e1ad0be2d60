"""The life of a replica in a cluster: reassignment, deletion, lost records, failed disks and moves."""

import json
import os
import shutil

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_addresses import second_listener
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.e2e.cases.disk.replica_moves import MOVE_RATE, await_home, configure, copies, move, request_move
from tests.support import kafka_tools, metrics, processes
from tests.support.cluster import BROKER, TOPIC, own_cluster, shared_cluster
from tests.support.cluster_load import Load
from tests.support.kafka_codec import batch

_PELTON = ("pelton",)
_VALUES = [b"%d" % number for number in range(10)]


def _fill(cluster, topic, replicas, configs=None, values=_VALUES):
    cluster.create_topic(topic, [replicas], configs)
    for value in values:
        cluster.produce(topic, [value])


def _expect_complete(cluster, topic, node_id, values=_VALUES):
    _await_offline(cluster, topic, [])
    cluster.move_leader(topic, node_id)
    cluster.await_identical(topic)
    expect_equal(cluster.read(topic), values, f"the values of {topic}")


def _await_offline(cluster, topic, ids, partition=0):
    cluster.await_partition(topic, lambda row: row["OfflineReplicas"] == ids, f"offline replicas {ids}", partition)


def _with_directories(context, folders, kinds=2):
    """Returns a cluster and its broker 1, which has these log directories."""
    cluster = own_cluster(context, kinds, start=False)
    cluster.brokers[1].overrides["log.dirs"] = ",".join(map(str, folders))
    return cluster.start(), cluster.brokers[1]


@case()
def replica_leaves_and_returns(context):
    cluster, topic = shared_cluster(context), context.topic()
    _fill(cluster, topic, [1, 2])
    expect((cluster.brokers[1].data_dir / f"{topic}-0").exists(), "the replica has no directory")
    cluster.reassign(topic, [2, 3])
    cluster.await_replicas(topic, [2, 3])
    await_that(lambda: not (cluster.brokers[1].data_dir / f"{topic}-0").exists(), "the removed replica is still there")
    cluster.reassign(topic, [1, 3])
    cluster.await_replicas(topic, [1, 3])
    _expect_complete(cluster, topic, 1)


@case(long=True, brokers=_PELTON)
def throttled_reassignment_with_the_tool(context):
    """The plan names a directory for a replica that does not exist yet."""
    folders = [context.folder("disk") for _ in range(3)]
    cluster, node = _with_directories(context, folders)
    values = [value * 500_000 for value in _VALUES * 4]
    _fill(cluster, "t", [2], {"file.delete.delay.ms": 0}, values)
    plan = context.folder("plan") / "plan.json"
    row = {"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(folders[2])]}
    plan.write_text(json.dumps({"version": 1, "partitions": [row]}))

    def tool(*arguments):
        common = ("--bootstrap-server", cluster.bootstrap, "--reassignment-json-file", plan)
        return kafka_tools.run("kafka-reassign-partitions", *common, *arguments, timeout=180).stdout

    tool("--execute", "--throttle", "1000", "--timeout", "120000")
    await_home(node, "t", folders[2])
    expect_equal(cluster.partitions("t")[0]["IsrNodes"], [2], "the ISR under the throttle")
    cluster.reassign("t", None)
    await_equal(lambda: node.partition_dirs("t"), [], "what the cancellation leaves")
    request_move(node, "t", folders[2])
    cluster.reassign("t", [1])
    cluster.configure(TOPIC, "t", {f"{side}.replication.throttled.replicas": None for side in ("leader", "follower")})
    cluster.await_replicas("t", [1])
    expect("t-0-1 completed successfully" in (report := tool("--verify")), report)
    expect(cluster.read("t") == values, "the values have changed")


@case(long=True, brokers=_PELTON)
def changes_while_away(context):
    """A paused broker gets several changes in one snapshot, and a stopped one finds strays."""
    cluster = own_cluster(context, 2, {"replica.high.watermark.checkpoint.interval.ms": 50})
    node = cluster.brokers[1]
    for leave, come_back in ((node.pause, node.resume), (node.kill9, node.start), (node.stop, node.start)):
        recreated, returned, removed = topics = [context.topic() for _ in range(3)]
        for topic in topics:
            _fill(cluster, topic, [2, 1])
        trim = {"Name": recreated, "Partitions": [{"PartitionIndex": 0, "Offset": 5}]}
        cluster.brokers[2].call("DeleteRecords", 2, {"Topics": [trim], "TimeoutMs": 60_000})
        starts = node.data_dir / "log-start-offset-checkpoint"
        cluster.until(starts.read_text, lambda text, name=recreated: f"{name} 0 5" in text, "the log start checkpoint")
        leave()
        cluster.delete_topic(recreated)
        _fill(cluster, recreated, [2, 1], values=[b"new"])
        for topic, replicas in ((removed, [2]), (returned, [2]), (returned, [2, 1])):
            cluster.reassign(topic, replicas)
        come_back()
        cluster.await_in_sync()
        expect_equal(node.stored_batches(removed), {}, "the removed replica")
        node.kill9()
        node.start()
        _expect_complete(cluster, recreated, 1, [b"new"])
        _expect_complete(cluster, returned, 1)
    expect("is missing or damaged" not in node.log_file.read_text(), "an old offset was held against a new log")


@case(long=True, brokers=_PELTON)
def maintenance_stops_at_the_high_watermark(context):
    """Without broker 3 the ISR is too small, so offsets 5 to 9 are replicated but not committed."""
    eager = ("log.retention.check.interval.ms", "log.initial.task.delay.ms", "log.cleaner.backoff.ms")
    cluster = own_cluster(context, 3, dict.fromkeys(eager, 20))
    leader, follower, third = cluster.brokers.values()
    policies = {"deleted": {"retention.ms": 1}, "compacted": {"cleanup.policy": "compact"}}
    common = {"min.insync.replicas": 3, "segment.ms": 1, "retention.ms": -1, "min.cleanable.dirty.ratio": 0}
    for topic in policies:
        cluster.create_topic(topic, [[1, 2, 3]], common)
    for offset in range(10):
        if offset == 5:
            third.stop()
        for topic in policies:
            cluster.produce(
                topic, batch([(b"key", b"value")], timestamp=10 * offset + 10), acks=-1 if offset < 5 else 1
            )
    for topic, first in (("deleted", 5), ("compacted", 4)):
        cluster.await_identical(topic, ids=[1, 2])
        cluster.configure(TOPIC, topic, policies[topic])
        cluster.until(
            lambda topic=topic: [base for base, data in follower.stored_batches(topic).items() if b"value" in data],
            lambda offsets, first=first: offsets == list(range(first, 10)),
            f"the follower to clean {topic}",
        )
    follower.stop()
    watermarks = leader.data_dir / "replication-offset-checkpoint"
    cluster.until(watermarks.read_text, lambda text: "compacted 0 5" in text, "the high watermark checkpoint")
    leader.kill9()
    leader.start()
    cluster.elect("compacted", unclean=True)  # After the crash, only the stopped brokers are eligible.
    with cluster.leader("compacted").connect() as connection:
        expect_equal(connection.fetch(cluster.topic_id("compacted"), 0, 4)["HighWatermark"], 5, "after a restart")


@case(long=True, brokers=_PELTON)
def wiped_broker_refills(context):
    """A partition without another replica stays offline until the operator accepts the loss."""
    cluster = own_cluster(context, 2)
    node = cluster.brokers[1]
    _fill(cluster, "t", [1, 2], {"min.insync.replicas": 2})
    _fill(cluster, "alone", [1])
    cluster.create_topic("wide", 300, wait=False)
    node.stop()
    node.wipe()
    node.start()
    _expect_complete(cluster, "t", 1)
    await_log(node, "alone-0 is offline")
    expect_equal(cluster.leaders("alone"), [-1], "the leader of the lost partition")
    (node.data_dir / "alone-0").mkdir()
    (node.data_dir / "alone-0" / "accept-data-loss").touch()
    cluster.await_in_sync()
    expect_equal(cluster.produce("alone", [b"again"]), 0, "the first offset")


@case(long=True, brokers=_PELTON)
def incomplete_replica_does_not_lead(context):
    """Broker 1 shuts down cleanly as the last leader, so the controller would elect it as soon as it returns."""
    cluster = own_cluster(context, 2)
    node, other = cluster.brokers.values()
    large = [value * 500_000 for value in _VALUES * 4]
    for topic, values in (("short", _VALUES), ("missing", large)):
        _fill(cluster, topic, [1, 2], {"min.insync.replicas": 2}, values)
    cluster.configure(BROKER, "", {"follower.replication.throttled.rate": 1})
    cluster.configure(TOPIC, "missing", {"follower.replication.throttled.replicas": "*"})
    other.stop()
    node.stop()
    os.truncate(next(node.data_dir.glob("short-0/*.log")), 100)
    shutil.rmtree(node.data_dir / "missing-0")
    node.start()
    expect_equal(cluster.leaders("short") + cluster.leaders("missing"), [-1, -1], "the leaders")
    other.start()
    _expect_complete(cluster, "short", 1)
    expect_equal(len(list(node.data_dir.glob("short-0.*-stray"))), 1, "kept directories")
    await_that(lambda: node.stored_batches("missing"), "the refill has not begun")
    other.stop()
    cluster.await_brokers([1])
    expect_equal(cluster.leaders("missing"), [-1], "the leader during the refill")
    node.stop()
    node.start()
    expect_equal(cluster.leaders("missing"), [-1], "the leader after a restart during the refill")
    cluster.configure(BROKER, "", {"follower.replication.throttled.rate": None})
    other.start()
    _expect_complete(cluster, "missing", 1, large)


@case(long=True, brokers=_PELTON)
def single_failed_log(context):
    """The broker has one directory, which stays online."""
    with mounted_disk(context) as disk:
        cluster, node = _with_directories(context, [disk.path / "data"])
        _fill(cluster, "good", [1, 2])
        cluster.create_topic("bad", [[1, 2]])
        disk.order("eio-sync=*/bad-0/*")
        refused = bytes(100_000)  # The commit journal would make a small batch durable.
        expect(cluster.try_produce("bad", [refused])["ErrorCode"] != 0, "a failed sync was acknowledged")
        cluster.await_leader("bad", 2)
        cluster.produce("bad", [b"accepted"])
        cluster.produce("good", [b"accepted"], node=node)
        node.kill9()
        disk.order()
        node.start()
        _expect_complete(cluster, "bad", 1, cluster.read("bad"))
        node.stop()


@case(long=True, brokers=_PELTON)
def directory_removed_at_run_time(context):
    cluster = own_cluster(context, 2, {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0})
    _fill(cluster, "t", [1, 2])
    (cluster.brokers[1].data_dir / "t-0").rename(context.folder("elsewhere") / "t-0")
    cluster.await_leader("t", 2)
    _expect_complete(cluster, "t", 1)


@case(long=True, brokers=_PELTON)
def failed_and_replaced_disk(context):
    """The first directory fails, stays unreadable for one startup, and is then replaced by an empty one."""
    with mounted_disk(context) as disk:
        bad, good = disk.path / "data", context.folder("good")
        cluster, node = _with_directories(context, [bad, good])
        for topic, folder in (("bad", bad), ("good", good)):
            _fill(cluster, topic, [1, 2])
            move(node, topic, folder)
        disk.order("eio-write", "eio-sync")
        cluster.try_produce("bad", [b"unknown"])
        cluster.await_leader("bad", 2)
        cluster.until(lambda: metrics.get(node, "/caught-up"), lambda seen: seen[0] == 200, "/caught-up")
        cluster.configure(BROKER, 1, second_listener(node, processes.free_port()))
        await_log(node, "Registered the changed listeners")
        _await_offline(cluster, "bad", [1])
        cluster.produce("good", [b"accepted"], node=node)
        _fill(cluster, "later", [1, 2])
        await_home(node, "later", good)
        node.kill9()
        disk.order()
        disk.drop_cache("data/meta.properties")
        disk.order("eio-read", "eio-write", "eio-sync")
        node.start()
        cluster.await_isr("good", [1, 2])
        _await_offline(cluster, "bad", [1])
        expect(not (good / "bad-0").exists(), "a log of the offline directory was created again")
        node.stop()
    node.start({"log.dirs": f"{context.folder('replacement')},{good}"})
    _expect_complete(cluster, "bad", 1, cluster.read("bad"))


@case(long=True, brokers=_PELTON)
def second_copy_of_a_replica(context):
    """A stale copy is in either directory. The metadata names neither copy of "unnamed"."""
    first, second, third = folders = [context.folder("disk") for _ in range(3)]
    cluster, node = _with_directories(context, folders)
    old = context.folder("old")
    homes = {"a": first, "b": second, "unfinished": first, "by-hand": first, "unnamed": third}
    for topic, home in homes.items():
        _fill(cluster, topic, [1, 2] if topic == "unnamed" else [1], values=_VALUES[:5])
        move(node, topic, home)
        shutil.copytree(home / f"{topic}-0", old / topic)
        for value in _VALUES[5:]:
            cluster.produce(topic, [value])
    node.kill9()
    stale = (("a", second), ("b", first), ("unnamed", first), ("unnamed", second))
    for topic, folder in stale:
        shutil.copytree(old / topic, folder / f"{topic}-0")
    shutil.rmtree(third / "unnamed-0")
    (second / "unfinished-0").mkdir()
    (first / "by-hand-0").rename(second / "by-hand-0")
    node.start()
    for topic in homes:
        _expect_complete(cluster, topic, 1)
    for topic, folder in stale:
        (segment,) = folder.glob(f"{topic}-0.*-stray/*.log")
        expect(segment.read_bytes() == (old / topic / segment.name).read_bytes(), f"{segment} has changed")
    expect(not (second / "unfinished-0").exists(), "the unfinished directory is still there")


@case(long=True, brokers=_PELTON)
def choice_cordons_and_correction(context):
    first, second = folders = [context.folder("disk") for _ in range(2)]
    cluster, node = _with_directories(context, folders, 1)
    cluster.create_topic("spread", 16)
    expect_equal({path for n in range(16) for path in copies(node, "spread", n)}, set(map(str, folders)), "directories")
    configure(node, "cordoned.log.dirs", str(first))
    cluster.create_topic("t", 8)
    expect_equal({path for n in range(8) for path in copies(node, "t", n)}, {str(second)}, "directories with a cordon")
    cluster.produce("t", _VALUES)
    configure(node, "cordoned.log.dirs", None)
    node.stop()
    (second / "t-0").rename(first / "t-0")
    node.start({"log.dirs": first})
    expect_equal(cluster.read("t"), _VALUES, "a log that was moved by hand")
    _await_offline(cluster, "t", [1], partition=1)


@case(long=True, brokers=_PELTON)
def moves_under_load(context):
    """Leaders, followers and the coordinators' logs all move, in both directions."""
    folders = [context.folder("disk") for _ in range(2)]
    cluster, node = _with_directories(context, folders, 3)
    load = Load(context, cluster)
    for folder in folders:
        topics = cluster.metadata()["Topics"]
        replicas = [(topic["Name"], folder, row["PartitionIndex"]) for topic in topics for row in topic["Partitions"]]
        expect_equal({request_move(node, *replica) for replica in replicas}, {0}, "errors")
        for replica in replicas:
            await_home(node, *replica)
        load.await_progress()
    node.kill9()
    node.start({"log.dirs": folders[-1]})
    load.verify()
    expect("is missing or damaged" not in node.log_file.read_text(), "a moved log had to be refilled")


@case(long=True, brokers=_PELTON)
def each_kind_finishes_the_others_move(context):
    folders = [context.folder("disk") for _ in range(2)]
    cluster, node = _with_directories(context, folders, ["kafka"])
    values = [value * 500_000 for value in _VALUES * 4]
    _fill(cluster, "t", [1], values=values)
    for kind in ("pelton", "kafka"):
        (target,) = (folder for folder in folders if not (folder / "t-0").exists())
        cluster.configure(BROKER, 1, {MOVE_RATE: 1000})
        cluster.create_topic(context.topic())  # A broker that leads this topic has applied the rate.
        expect_equal(request_move(node, "t", target), 0, "the move")
        await_that(lambda target=target: list(target.glob("t-0.*-future/*.log")), "the copy has not begun")
        node.stop()
        cluster.configure(BROKER, 1, {MOVE_RATE: None})
        node.switch(kind)
        await_home(node, "t", target)
        expect(cluster.read("t") == values, f"the values have changed under {kind}")
