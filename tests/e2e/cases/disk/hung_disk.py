"""One of two log directories hangs, and the partitions in the other one are served by the same shard meanwhile."""

import contextlib
import fcntl
import os
import random
import signal
import threading
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.e2e.cases.disk.replica_moves import await_home, move, request_move
from tests.support import page_cache
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader, read_whole
from tests.support.transactional import call_when_ready, error_codes

_BULK = batch([(b"k", bytes(70_000))])  # It is too large for the commit journal, so its log is synced directly.
_COORDINATOR_LOAD_IN_PROGRESS, _KAFKA_STORAGE_ERROR = 14, 56
_EAGER_RETENTION = {"log.retention.ms": -1, "log.retention.check.interval.ms": 50, "log.segment.delete.delay.ms": 0}


@contextlib.contextmanager
def _two_disks(context, partitions, configs=None, overrides=None):
    """Yields the bad disk, the broker, a connection, a topic's id, and its healthy and its bad partitions."""
    with mounted_disk(context) as disk:
        broker = context.own_unstarted()
        broker.start(
            context.overrides
            | {"log.dirs": f"{broker.data_dir},{disk.path / 'data'}", "pelton.shards": 1}
            | (overrides or {})
        )
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", partitions, configs)
            places = {
                row["LogDir"]: sorted(
                    part["PartitionIndex"]
                    for topic in row["Topics"]
                    if topic["Name"] == "t"
                    for part in topic["Partitions"]
                )
                for row in connection.call("DescribeLogDirs", 4, {"Topics": None})["Results"]
            }
            try:
                yield disk, broker, connection, topic_id, places[str(broker.data_dir)], places[str(disk.path / "data")]
            finally:
                disk.order()
        broker.stop()


def _produce(connection, topic_id, partition, records=_BULK):
    expect_equal(connection.produce(topic_id, partition, records)["ErrorCode"], 0, f"an append to {partition}")


@case(brokers=("pelton",))
def writes_and_syncs_that_hang(context):
    """More partitions wait for the bad disk than one disk has syncs or workers. The others append, roll and sync."""
    _hang_writes_and_syncs(context, 32, 1, ("held-sync", "held-write"))


@case(brokers=("pelton",))
def syncs_of_many_shards_hang(context):
    """The shards have more syncs for the bad disk than the pool has file threads."""
    _hang_writes_and_syncs(context, 200, 21, ("held-sync",))


def _hang_writes_and_syncs(context, partitions, shards, orders):
    disks = _two_disks(context, partitions, {"segment.bytes": 1 << 20}, {"pelton.shards": shards})
    with disks as (disk, broker, connection, topic_id, healthy, bad):
        for partition in bad:
            _produce(connection, topic_id, partition)
        for order in orders:
            with Connection(broker.port) as stuck:
                disk.order(order)
                data = [{"Index": partition, "Records": _BULK} for partition in bad]
                request = {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [{"TopicId": topic_id, "PartitionData": data}]}
                stuck.send("Produce", 13, request)
                for _ in range(32):
                    _produce(connection, topic_id, healthy[0])
                disk.order()
                results = stuck.receive()["Responses"][0]["PartitionResponses"]
                expect_equal([each["ErrorCode"] for each in results], [0] * len(bad), f"the appends after {order}")


@case(brokers=("pelton",))
def epoch_end_during_a_write(context):
    """A batch that is not written yet may still be dropped, so a follower is not told to wait for it."""
    with _two_disks(context, 2) as (disk, broker, connection, topic_id, _, bad), Connection(broker.port) as stuck:

        def epoch_end(replica_id):
            topics = [{"Topic": "t", "Partitions": [{"Partition": bad[0], "LeaderEpoch": 0}]}]
            response = connection.call("OffsetForLeaderEpoch", 4, {"ReplicaId": replica_id, "Topics": topics})
            return response["Topics"][0]["Partitions"][0]["EndOffset"]

        _produce(connection, topic_id, bad[0])
        disk.order("held-write")
        topics = [{"TopicId": topic_id, "PartitionData": [{"Index": bad[0], "Records": _BULK}]}]
        stuck.send("Produce", 13, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": topics})
        await_equal(lambda: epoch_end(-1), 2, "the epoch's end for a consumer")
        expect_equal(epoch_end(2), 1, "the epoch's end for a follower during the write")
        disk.order()
        expect_equal(stuck.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "the held append")
        expect_equal(epoch_end(2), 2, "the epoch's end for a follower after the write")


@case(brokers=("pelton",))
def reads_that_hang(context):
    """More consumers wait for the bad disk than one disk has reads. A consumer of the other disk reads cold data."""
    for backend in ("auto", "epoll"):
        with _two_disks(context, 2, overrides={"pelton.io.backend": backend}) as setup:
            disk, broker, connection, topic_id, (healthy,), (bad,) = setup
            good_log, bad_log = KnownLog(connection, topic_id, 10, healthy), KnownLog(connection, topic_id, 24, bad)
            disk.drop_cache("data/t-*/*.log")
            disk.order("held-read")
            readers = [SlowReader(broker.port, bad_log, offset=2 * n, receive_buffer=1 << 20) for n in range(12)]
            for _ in range(20):  # The round trips let the broker take the readers' requests first.
                connection.call("Metadata", 12, {"Topics": []})
            page_cache.drop(broker.data_dir.glob("t-*/*.log"))
            read_whole(broker.port, good_log)
            disk.order()
            for reader in readers:
                wanted = len(bad_log.stored) - bad_log.batch_start[reader.offset]
                expect_equal(reader.finish(), (wanted, True), f"the bad disk's response from offset {reader.offset}")
                reader.close()


@case(brokers=("pelton",))
def timestamp_searches_that_hang(context):
    """Searches wait for the middle of large batches. The worker pool recompresses another client's batches."""
    now = int(time.time() * 1000)
    # The pool has a thread of its own for short jobs, so this one has to be long.
    large = batch([(b"k", random.Random(1).randbytes(900_000))], timestamp=now)
    configs = {"compression.type": "gzip", "compression.gzip.level": 9}
    with _two_disks(context, 2, configs) as (disk, broker, connection, topic_id, (healthy,), (bad,)):
        _produce(connection, topic_id, bad, large)
        disk.drop_cache("data/t-*/*.log")
        # This brings only the beginning of the batch back into the page cache.
        (segment,) = disk.path.glob("data/t-*/*.log")
        with segment.open("rb", buffering=0) as file:
            file.read(4096)
        disk.order("held-read")
        query = {"ReplicaId": -1, "Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": bad, "Timestamp": now}]}]}
        with contextlib.ExitStack() as stack:
            searchers = [stack.enter_context(Connection(broker.port)) for _ in range(4)]
            for searcher in searchers:
                searcher.send("ListOffsets", 7, query)
            for _ in range(5):
                _produce(connection, topic_id, healthy, large)
            disk.order()
            for searcher in searchers:
                (found,) = searcher.receive()["Topics"][0]["Partitions"]
                expect_equal((found["ErrorCode"], found["Offset"]), (0, 0), "the result of a search")


def _configure(connection, topic, key, value):
    resource = {"ResourceType": 2, "ResourceName": topic, "Configs": [{"Name": key, "Value": str(value)}]}
    response = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})
    expect_equal(error_codes(response), set(), f"setting {key} of {topic}")


def _fill_a_segment(connection, topic_id, *partitions):
    for partition in partitions:
        for _ in range(16):
            _produce(connection, topic_id, partition)


def _first_segment(directory, topic):
    """Returns the names of the first segment's log file, before and after its rename for deletion."""
    return [path.name for path in directory.glob(f"{topic}-*/{0:020}.log*")]


def _deletion(name):
    return "DeleteTopics", 6, {"TimeoutMs": 60_000, "Topics": [{"Name": name}]}


def _await_held_name(connection, name):
    query = {"Topics": [{"Name": name}], "AllowAutoTopicCreation": False}
    await_that(lambda: error_codes(connection.call("Metadata", 12, query)), "the deleted topic is still listed")
    again = {"timeoutMs": 60_000, "Topics": [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}]}
    expect_equal(error_codes(connection.call("CreateTopics", 7, again)), {_KAFKA_STORAGE_ERROR}, "a held name")


@case(brokers=("pelton",))
def metadata_changes_beside_a_hung_disk(context):
    """Only the requests that delete something from the bad disk wait for it."""

    def trimming(partition):
        topics = [{"Name": "t", "Partitions": [{"PartitionIndex": partition, "Offset": 1}]}]
        return "DeleteRecords", 2, {"TimeoutMs": 60_000, "Topics": topics}

    with _two_disks(context, 2) as (disk, broker, connection, topic_id, (healthy,), (bad,)):
        for partition in (healthy, bad):
            _produce(connection, topic_id, partition)
        for name in "ab":
            connection.create_topic(name)
        on_healthy, on_bad = "ab" if (broker.data_dir / "a-0").exists() else "ba"
        expect((disk.below / "data" / f"{on_bad}-0").exists(), "the bad disk got neither topic")
        with Connection(broker.port) as trimmer, Connection(broker.port) as deleter:
            disk.order("held-write", "held-sync")
            trimmer.send(*trimming(bad))
            deleter.send(*_deletion(on_bad))
            _await_held_name(connection, on_bad)
            for request in (trimming(healthy), _deletion(on_healthy)):
                expect_equal(error_codes(connection.call(*request)), set(), f"{request[0]} on the healthy disk")
            new_id = connection.create_topic(on_healthy, 4)
            served = [int(path.name[2:]) for path in broker.data_dir.glob(f"{on_healthy}-?")]
            expect_equal(len(served), 4, "the new partitions on the healthy disk")
            for partition in served:
                _produce(connection, new_id, partition)
            disk.order()
            for waiting in (trimmer, deleter):
                expect_equal(error_codes(waiting.receive()), set(), "a deletion after the disk has returned")
        for partition in range(4):
            _produce(connection, new_id, partition)
        _produce(connection, connection.create_topic(on_bad), 0)


@case(long=True, brokers=("pelton",))
def maintenance_beside_a_hung_disk(context):
    """Retention, unlinks, checkpoints and compaction get stuck on the bad disk, and continue on the other one."""
    overrides = _EAGER_RETENTION | {"log.cleaner.backoff.ms": 50, "log.flush.offset.checkpoint.interval.ms": 50}
    configs = {"segment.bytes": 1 << 20}
    with _two_disks(context, 2, configs, overrides) as (disk, broker, connection, topic_id, (healthy,), (bad,)):
        compacted_id = connection.create_topic("c", 2, configs | {"min.cleanable.dirty.ratio": 0})
        (compacted,) = broker.data_dir.glob("c-?")
        _fill_a_segment(connection, topic_id, bad)
        _fill_a_segment(connection, compacted_id, 0, 1)

        def checkpointed(directory, offset):
            path = directory / "cleaner-offset-checkpoint"
            rows = [row.split() for row in path.read_text().splitlines()] if path.exists() else []
            return any(row[0] == "c" and int(row[2]) >= offset for row in rows)

        disk.order("held-write", "held-sync")
        _configure(connection, "t", "retention.bytes", 1)
        await_equal(
            lambda: _first_segment(disk.below / "data", "t"), [f"{0:020}.log.deleted"], "the bad disk's segment"
        )
        _fill_a_segment(connection, topic_id, healthy)
        await_equal(lambda: _first_segment(broker.data_dir, "t"), [], "the healthy disk's expired segment")

        # The second round on the healthy disk queues behind the round on the bad one.
        _configure(connection, "c", "cleanup.policy", "compact")
        await_that(lambda: checkpointed(broker.data_dir, 1), "the first compaction is not in the checkpoint")
        _fill_a_segment(connection, compacted_id, int(compacted.name[2:]))
        await_that(lambda: checkpointed(broker.data_dir, 17), "the second compaction is not in the checkpoint")

        disk.order()
        await_equal(lambda: _first_segment(disk.below / "data", "t"), [], "the bad disk's segment afterwards")
        await_that(lambda: checkpointed(disk.below / "data", 1), "the bad disk is not compacted afterwards")


@case(brokers=("pelton",))
def loads_and_retention_beside_reads_that_hang(context):
    """After a restart, coordinators and retention wait for cold data on the bad disk, but not on the other one."""
    groups = "defg"  # Their hash codes put them in partitions 0 to 3.
    overrides = _EAGER_RETENTION | {"offsets.topic.num.partitions": 4, "offset.metadata.max.bytes": 32_000}
    with _two_disks(context, 4, {"segment.bytes": 1 << 20}, overrides) as (disk, broker, first, topic_id, healthy, bad):
        _fill_a_segment(first, topic_id, *healthy, *bad)
        call_when_ready(first, "FindCoordinator", 4, {"CoordinatorKeys": ["d"]})
        offsets = [{"PartitionIndex": n, "CommittedOffset": 1, "CommittedMetadata": "m" * 32_000} for n in range(4)]
        for group in groups * 12:
            commit = {
                "GroupId": group,
                "GenerationIdOrMemberEpoch": -1,
                "Topics": [{"Name": "t", "Partitions": offsets}],
            }
            expect_equal(error_codes(call_when_ready(first, "OffsetCommit", 8, commit)), set(), "a commit")
        broker.stop()
        # The startup waits for what it reads, so only the middle of the coordinators' segments is cold.
        for path in filter(lambda each: each.is_file(), disk.path.rglob("*")):
            with path.open("rb") as file:
                file.read()
                if path.match("__consumer_offsets-*/*.log"):
                    os.posix_fadvise(file.fileno(), 256 << 10, 1 << 20, os.POSIX_FADV_DONTNEED)
        disk.order("held-read")
        release = threading.Timer(15, disk.order)  # A startup that waits for the disk could not be killed.
        release.start()
        broker.start()
        release.cancel()
        with Connection(broker.port) as connection:

            def errors():
                fetches = ({"GroupId": group, "Topics": None} for group in groups)
                return [connection.call("OffsetFetch", 7, fetch)["ErrorCode"] for fetch in fetches]

            loaded = [(broker.data_dir / f"__consumer_offsets-{n}").exists() for n in range(4)]
            expect_equal(sum(loaded), 2, "the coordinators on the healthy disk")
            await_equal(errors, [0 if each else _COORDINATOR_LOAD_IN_PROGRESS for each in loaded], "the groups' errors")

            disk.drop_cache("data/t-*/0*")
            _configure(connection, "t", "retention.ms", 1)
            await_equal(lambda: _first_segment(broker.data_dir, "t"), [], "the healthy disk's expired segments")

            disk.order()
            await_equal(errors, [0] * 4, "the groups' errors afterwards")
            await_equal(lambda: _first_segment(disk.below / "data", "t"), [], "the bad disk's segments afterwards")


@contextlib.contextmanager
def _held_file(path):
    """A write lease blocks opening the file for writing. Yields a function that waits until that happens."""
    with open(path, "rb") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # The default signal, SIGIO, would end this process.
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        except OSError as problem:
            raise Impossible(f"the file system has no leases: {problem}") from None
        yield lambda: await_that(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK, f"{path} is not opened")


def _two_folders(context, partitions):
    """Returns a broker, its second log directory, and the ids of two topics. Only "bad" is in that directory."""
    broker, second = context.own_unstarted(), context.folder("second")
    broker.start(context.overrides | {"log.dirs": f"{broker.data_dir},{second}", "pelton.shards": 1})
    ids = []
    with Connection(broker.port) as connection:
        for name, home in (("bad", second), ("good", broker.data_dir)):
            ids.append(connection.create_topic(name, partitions))
            for partition in range(partitions):
                move(connection, name, home, partition)
                _produce(connection, ids[-1], partition)
    return broker, second, *ids


def _delete_while_held(broker, second, release):
    """Deletes the topic "bad". Until `release` is called, only that request and that name wait."""
    with Connection(broker.port) as deleter, Connection(broker.port) as connection:
        deleter.send(*_deletion("bad"))
        _await_held_name(connection, "bad")
        _produce(connection, connection.create_topic("other"), 0)
        expect(list(second.glob("bad-?")), "files that a worker uses were removed")
        release()
        expect_equal(error_codes(deleter.receive()), set(), "the deletion")
        expect_equal([*second.glob("bad-?"), *broker.data_dir.glob("bad-?")], [], "the deleted directories")
        result = connection.produce(connection.create_topic("bad"), 0, _BULK)
        expect_equal((result["ErrorCode"], result["BaseOffset"]), (0, 0), "the first append to the new topic")
    broker.stop()


@case(brokers=("pelton",))
def first_loads_that_hang(context):
    """More logs of one disk hang than a shard has threads to open logs, and then their topic is deleted."""
    broker, second, bad_id, good_id = _two_folders(context, 8)
    broker.kill9()
    bad_segments, good_segments = list(second.glob("bad-?/*.log")), list(broker.data_dir.glob("good-?/*.log"))
    expect_equal((len(bad_segments), len(good_segments)), (8, 8), "the segments to hold")
    with contextlib.ExitStack() as bad_disk, contextlib.ExitStack() as clients:
        for segment in bad_segments:
            bad_disk.enter_context(_held_file(segment))
        with contextlib.ExitStack() as good_disk:  # The healthy logs stay unopened until the others are requested.
            for segment in good_segments:
                good_disk.enter_context(_held_file(segment))
            broker.start()
            stuck, connection = (clients.enter_context(Connection(broker.port)) for _ in range(2))
            data = [{"Index": partition, "Records": batch([(b"k", b"v")])} for partition in range(8)]
            topics = [{"TopicId": bad_id, "PartitionData": data}]
            stuck.send("Produce", 13, {"Acks": 1, "TimeoutMs": 60_000, "TopicData": topics})
            connection.call("Metadata", 12, {"Topics": []})
        for partition in range(8):
            _produce(connection, good_id, partition)

        def release():
            results = stuck.receive()["Responses"][0]["PartitionResponses"]
            expect_equal(sum(each["ErrorCode"] != 0 for each in results), 8, "refused appends to deleted partitions")
            bad_disk.close()

        _delete_while_held(broker, second, release)


@case(brokers=("pelton",))
def reload_that_hangs(context):
    """An offline partition of the other disk returns meanwhile, and then the hung one is deleted."""
    broker, second, _, good_id = _two_folders(context, 1)
    broker.stop()
    aside = context.folder("aside")
    for directory in (second / "bad-0", broker.data_dir / "good-0"):
        directory.rename(aside / directory.name)
    broker.start()
    with contextlib.ExitStack() as bad_disk, Connection(broker.port) as connection:
        await_open = bad_disk.enter_context(_held_file(aside / "bad-0" / f"{0:020}.log"))
        (aside / "bad-0").rename(second / "bad-0")
        await_open()
        (aside / "good-0").rename(broker.data_dir / "good-0")
        await_equal(lambda: connection.produce(good_id, 0, _BULK)["ErrorCode"], 0, "an append to the healthy disk")
        _delete_while_held(broker, second, bad_disk.close)


@contextlib.contextmanager
def _held_switch(context, broker, source, target):
    """Moves bad-0. Only the last pass copies unknown files, and it hangs in reading one that is on a bad disk."""
    with mounted_disk(context) as disk:
        (disk.below / "notes").write_text("text")
        (source / "bad-0" / "notes").symlink_to(disk.path / "notes")
        disk.order("held-read")
        expect_equal(request_move(broker, "bad", target), 0, "the request to move")
        await_that(lambda: list(target.glob("bad-0.*-future/notes")), "the last pass has not begun")
        yield disk


@case(brokers=("pelton",))
def switch_that_hangs(context):
    """A topic is deleted during the last pass of its move, with an append queued in the frozen log."""
    broker, second, bad_id, _ = _two_folders(context, 1)
    with Connection(broker.port) as connection, _held_switch(context, connection, second, broker.data_dir) as disk:
        topics = [{"TopicId": bad_id, "PartitionData": [{"Index": 0, "Records": _BULK}]}]
        connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": topics})

        def release():
            expect(error_codes(connection.receive()), "an append to a deleted partition has succeeded")
            disk.order()

        _delete_while_held(broker, second, release)


def _member_with_two_folders(context, session_ms=60_000):
    """Returns a cluster, its broker 1 and that broker's second directory, which holds "bad". Broker 2 leads."""
    cluster = own_cluster(context, 2, start=False, session_ms=session_ms)
    node, second = cluster.brokers[1], context.folder("second")
    node.overrides["log.dirs"] = f"{node.data_dir},{second}"
    cluster.start()
    for topic, home in (("bad", second), ("good", node.data_dir)):
        cluster.create_topic(topic, [[2, 1]], {"min.insync.replicas": 1})
        cluster.produce(topic, [b"first"])
        move(node, topic, home)
    return cluster, node, second


@case(long=True, brokers=("pelton",))
def leader_hands_over_during_its_switch(context):
    """The log is frozen while its switch hangs. The replica returns in the target directory."""
    cluster, node, second = _member_with_two_folders(context)
    cluster.move_leader("bad", 1)
    with node.connect() as stuck, _held_switch(context, node, second, node.data_dir) as disk:
        topics = [{"Name": "bad", "PartitionData": [{"Index": 0, "Records": _BULK}]}]
        stuck.send("Produce", 12, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": topics})
        cluster.await_leader("bad", 2)
        cluster.produce("bad", [b"second"])
        disk.order()
        cluster.await_isr("bad", [1, 2])
    await_home(node, "bad", node.data_dir)
    cluster.move_leader("bad", 1)
    expect_equal(cluster.read("bad"), [b"first", b"second"], "the records of the replica that has returned")


@case(long=True, brokers=("pelton",))
def member_joins_beside_a_load_that_hangs(context):
    """Only the replica whose log does not open stays out of its ISR."""
    cluster, node, second = _member_with_two_folders(context, session_ms=9000)
    node.stop()
    (second / ".kafka_cleanshutdown").unlink()  # Logs that need recovery are opened in the background.
    with _held_file(second / "bad-0" / f"{0:020}.log") as await_open:
        node.launch()
        await_open()
        await_log(node, "slow to open")
        cluster.await_isr("good", [1, 2], seen_by=[2])
    cluster.await_isr("bad", [1, 2])
    cluster.move_leader("bad", 1)
    expect_equal(cluster.read("bad"), [b"first"], "the records of the late replica")


@case(long=True, brokers=("pelton",))
def leaders_change_while_a_removed_replica_hangs(context):
    """A replica leaves during its switch. It is assigned again, but gets its new log only afterwards."""
    cluster, node, second = _member_with_two_folders(context)
    with _held_switch(context, node, second, node.data_dir) as disk:
        cluster.reassign("bad", [2])
        cluster.await_replicas("bad", [2])
        cluster.reassign("bad", [2, 1])
        cluster.move_leader("good", 1)
        cluster.produce("good", [b"second"])
        disk.order()
        cluster.await_isr("bad", [1, 2])
    cluster.move_leader("bad", 1)
    expect_equal(cluster.read("bad"), [b"first"], "the records of the replica that has returned")


@case(brokers=("pelton",))
def copy_that_hangs(context):
    """A move between two healthy disks overtakes the moves to a hung one, which end when that disk returns."""
    with mounted_disk(context) as disk:
        first, second, bad = context.folder("first"), context.folder("second"), disk.path / "data"
        # Partition 2 must not start on the bad disk. Its next move would wait for a checkpoint write there.
        broker = context.own({"log.dirs": f"{first},{bad},{second}", "pelton.shards": 1})
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", 3)
            logs = [KnownLog(connection, topic_id, 2, partition) for partition in range(3)]
            for partition in range(3):
                move(connection, "t", first, partition)
            disk.order("held-write")
            for partition, target in enumerate((bad, bad, second)):
                expect_equal(request_move(connection, "t", target, partition), 0, "the request to move")
            await_that((second / "t-2").exists, "the move between healthy disks has not ended")
            disk.order()
            for partition in (0, 1):
                await_home(connection, "t", bad, partition)
        for log in logs:
            read_whole(broker.port, log)
        broker.stop()


@case(brokers=("pelton",))
def new_partitions_avoid_a_hung_disk(context):
    """An overdue creation or sync on any shard shows the hang. The disk gets partitions again when it has returned."""
    with _two_disks(context, 2, overrides={"pelton.shards": 2}) as (disk, broker, connection, topic_id, _, (bad,)):
        created = {}

        def on_healthy_disk():
            name = f"new{len(created)}"
            created[name] = connection.create_topic(name, 2)
            return len(list(broker.data_dir.glob(f"{name}-?")))

        _produce(connection, topic_id, bad)
        disk.order("held-write")
        expect_equal([on_healthy_disk(), on_healthy_disk()], [1, 2], "new partitions on the healthy disk")
        disk.order()
        for partition in (0, 1):
            _produce(connection, created["new0"], partition)
        await_equal(on_healthy_disk, 0, "new partitions on the fuller disk")

        with Connection(broker.port) as stuck:
            disk.order("held-sync")
            topics = [{"TopicId": topic_id, "PartitionData": [{"Index": bad, "Records": _BULK}]}]
            stuck.send("Produce", 13, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": topics})
            await_equal(on_healthy_disk, 2, "new partitions on the healthy disk while a sync hangs")
            disk.order()
            expect_equal(error_codes(stuck.receive()), set(), "the append that has waited")
