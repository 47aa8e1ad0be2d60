"""The catalog backup, `pelton-cli log restore`, the owner of a store, and the tiered sizes in `topic describe`."""

import contextlib
import copy
import json
import re
import shutil
import struct
import subprocess
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import brokers, kafka_codec, log_tool, metrics, s3_server, tiered, transactional
from tests.support.built import built
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.tiered import EARLIEST, EARLIEST_LOCAL, LATEST, Topic

_PELTON = ("pelton",)
_BACKUP = {
    "pelton.remote.backup.enable": "true",
    "pelton.remote.backup.interval.ms": 100,
    "pelton.shards": 2,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 1,
    "remote.fetch.max.wait.ms": 60_000,
}
_LOCAL = {"remote.storage.enable": "false"}
# A node with these settings watches the store for 30 s, so it notices a running original even on a slow machine.
_PATIENT = {"remote.log.manager.task.interval.ms": 20_000}
_READ_ONLY = "pelton-store-read-only"


def _cli(broker, command, given=""):
    words = [built("tools/pelton-cli"), *command.split(), "--bootstrap-server", broker.bootstrap]
    done = subprocess.run(words, input=given, capture_output=True, text=True, timeout=120, check=False)
    expect(done.returncode == 0, f"{command}: {done.stderr}")
    return done.stdout


def _await_backup(broker, cause=lambda: None):
    """Returns the file of a backup that began after this call."""
    now, found = time.time() * 1000, []
    cause()

    def fresh():
        files = broker.bucket.glob(f"**/pelton-backup/{'?' * 22}")
        # The time follows the version, a cluster id of 22 characters, and the node id.
        with contextlib.suppress(FileNotFoundError):  # An S3 server may replace a file in two steps.
            found.extend(path for path in files if struct.unpack_from(">q", path.read_bytes(), 30)[0] > now)
        return found

    await_that(fresh, "no backup is written")
    return found[0]


def _lose_disk(broker):
    broker.close()
    shutil.rmtree(broker.data_dir)


def _properties(broker):
    properties = broker.work_dir / "restore.properties"
    brokers.write_properties(properties, brokers.COMMON | {"log.dirs": broker.data_dir} | broker.overrides)
    return properties


def _restore(broker, *options, **how):
    return log_tool.run("restore", _properties(broker), *options, **how)


def _rows(output, kind, *fields):
    rows = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    return [tuple(row[field] for field in fields) for row in rows if row["type"] == kind]


def _expect_refusal(broker, text, *options, code=1):
    output = _restore(broker, "--execute", *options, code=code)
    expect(text in output, f"{text!r} is not in {output!r}")


def _commit(connection, group, topic, offset):
    rows = [{"Name": topic, "Partitions": [{"CommittedOffset": offset, "CommittedMetadata": "m" * 4000}]}]
    transactional.checked_calls(connection)("OffsetCommit", 8, {"GroupId": group, "Topics": rows})


def _identity(topic):
    """Returns the cluster id, the leader epoch and a new producer id."""
    metadata = topic.call("Metadata", 12, {"Topics": [{"Name": topic.name}]})
    producer = topic.call("InitProducerId", 4, {"TransactionalId": None})["ProducerId"]
    return metadata["ClusterId"], metadata["Topics"][0]["Partitions"][0]["LeaderEpoch"], producer


def _expect_successor(before, after):
    expect(before[0] == after[0] and before[1] < after[1] and before[2] < after[2], f"{after} follows {before}")


def _twin(context, original, overrides=None):
    """Returns a stopped node without data that has the original's settings and store."""
    twin = context.own_unstarted()
    twin.overrides = original.overrides | metrics.listener() | (overrides or {})
    twin.bucket = original.bucket
    return twin


def _on(broker, topic):
    moved = copy.copy(topic)
    moved.broker = broker
    return moved


def _await_read_only(broker):
    await_that((broker.data_dir / _READ_ONLY).exists, "the node does not yield")
    await_log(broker, "pelton-cli log take-over")


def _write_closed_segment(topic):
    """Also waits until the node has considered the upload."""
    topic.write(5)
    await_that(lambda: _tiering(topic.broker)["copy_lag_bytes"], "no segment waits for its upload")


def _tiering(broker):
    return json.loads(_cli(broker, "topic describe events --json"))["partitions"][0]["tiering"]


def _extent(output):
    return _rows(output, "partition", "start_offset", "end_offset", "lost_offsets")[0]


def _in_version_1(backup):
    """Converts a backup without committed offsets to the format of release 0.2.0."""
    old, position = b"\0\1" + backup[2:38], 46
    while position < len(backup) - 4:
        kind, length = struct.unpack_from(">bi", backup, position)
        size = {0: 5 + length, 1: 37, 3: 13, 4: 13}[kind]
        old += backup[position : position + size] if kind < 2 else b""
        position += size
    return old + struct.pack(">I", kafka_codec.crc32c(old))


def _restore_twice(broker):
    events, plain = Topic(broker, "events", partitions=2), Topic(broker, "plain", _LOCAL)
    Topic(broker, "state", _LOCAL | {"cleanup.policy": "compact"})
    events.fill(3)
    events.write(1, partition=1)
    plain.write(2)
    events.call("DeleteRecords", 2, {"Topics": [{"Name": "events", "Partitions": [{"Offset": 2}]}], "TimeoutMs": 60000})
    _cli(broker, "user create alice", "secret\n")
    # With their metadata, the offsets of each coordinator take several steps of the backup.
    groups = {f"group-{number}": 2 + number % 12 for number in range(60)}
    with Connection(broker.port) as connection:
        transactional.checked_calls(connection)("FindCoordinator", 3, {"Key": "group-0"})
        for group, offset in groups.items():
            _commit(connection, group, "events", offset)
        _commit(connection, "group-0", "plain", 1)
    first = _identity(events)
    await_equal(lambda: _tiering(broker)["restore_loss_offsets"], 1, "the predicted loss")
    _await_backup(broker)
    _lose_disk(broker)

    stored = events.objects()
    expect("Nothing was written" in _restore(broker) and not broker.data_dir.exists(), "the default is a dry run")
    output = _restore(broker, "--execute", "--json")
    expect(events.objects() == stored, "the restore has changed the store")
    expect_equal(
        _rows(output, "partition", "topic", "storage", "segments", "start_offset", "end_offset", "lost_offsets"),
        [
            ("events", "tiered", 3, 2, 12, 1),
            ("events", "tiered", 0, 1, 1, 1),
            ("plain", "local", 0, 2, 2, 2),
            ("state", "compacted", 0, 0, 0, 0),
        ],
        "the report",
    )
    expect_equal(_rows(output, "summary", "committed_offsets", "moved_offsets", "executed"), [(61, 6, True)], "summary")
    log_tool.run("verify", broker.data_dir)
    broker.start()
    second = _identity(events)
    _expect_successor(first, second)
    expect_equal([events.offset(EARLIEST), events.offset(LATEST), plain.write(1)], [2, 12, 3], "the offsets")
    events.expect_values(2, 12)
    events.write(5)
    events.await_offset(EARLIEST_LOCAL, 16)
    _await_backup(broker)
    _lose_disk(broker)

    data = broker.data_dir
    broker.overrides |= {"log.dirs": f"{data}/a,{data}/b", "metadata.log.dir": f"{data}/metadata"}
    expect("The restore is complete" in _restore(broker, "--execute"), "the second restore")
    broker.start().stop()
    broker.start()
    _expect_successor(second, _identity(events))
    events.expect_values(2, events.write(1))
    expect_equal([events.offset(LATEST), events.write(1, partition=1)], [17, 2], "the ends")
    expect("alice" in _cli(broker, "user list"), "the user is restored")
    with Connection(broker.port) as connection:
        for group, offset in groups.items():
            expect_equal(transactional.stable_offsets(connection, group, "events", [0]), [min(offset, 12)], group)
        expect_equal(transactional.stable_offsets(connection, "group-0", "plain", [0]), [3], "an empty log's offset")
    consumed = _cli(broker, "consume events --group group-11 --max-messages 5").split()
    expect_equal([int(value[:9]) for value in consumed], [*range(12, 17)], "what a group reads after its lost offset")
    expect_equal(list(broker.bucket.glob("**/*.until-*")), [], "the backups of other histories")
    expect(events.objects(), "the topic has no objects before its deletion")
    _cli(broker, "topic delete events")
    await_equal(events.objects, [], "the objects of a deleted topic")


@case(brokers=_PELTON)
def twice(context):
    _restore_twice(tiered.own_broker(context, _BACKUP | {"rsm.config.key.prefix": "site/"}))


@case(long=True, brokers=_PELTON)
def twice_from_s3(context):
    server = context.adopt(s3_server.S3Server(context.folder("s3"))).start()
    broker = tiered.own_broker(context, _BACKUP | server.settings(), server.bucket)
    _restore_twice(broker)
    _lose_disk(broker)
    server.close()
    _expect_refusal(broker, "cannot list the objects", "--accept-loss")


@case(brokers=_PELTON)
def stale_backup_and_start_on_empty_disk(context):
    broker = tiered.own_broker(context, _BACKUP | {"pelton.cluster.id": brokers.CLUSTER_ID})
    events, enabled = Topic(broker, "events"), Topic(broker, "enabled", _LOCAL)
    backup = _await_backup(broker)
    stale = backup.read_bytes()
    enabled.configure({"remote.storage.enable": "true"})
    late = Topic(broker, "late")
    for topic in (events, enabled, late):
        topic.fill(1)
    before = _identity(events)
    _lose_disk(broker)
    backup.write_bytes(stale)

    broker.start()
    await_log(broker, f"its object store has the backup {backup.name}")
    Topic(broker, "events")
    other = _await_backup(broker)
    broker.stop()
    expect(backup.read_bytes() == stale, "a broker with an empty disk has replaced the backup")
    _expect_refusal(broker, "is not empty", "--backup", backup.name)
    _lose_disk(broker)
    output = _restore(broker, "--execute", code=1)
    expect(all(text in output for text in (backup.name, other.name, "2 remote segments", "--backup")), output)
    output = _restore(broker, "--execute", "--json", "--backup", backup.name)
    expect_equal(_rows(output, "not_restored", "topic", "segments"), [("late", 1)], "topics after the backup")
    broker.start()
    _expect_successor(before, _identity(events))
    for topic in (events, enabled):
        topic.expect_values(0, 4)
    expect_equal(len(late.objects()), 3, "the objects of the later topic")


@case(brokers=_PELTON)
def open_transaction_is_aborted(context):
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    with Connection(broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "writer")
        producer.init()
        # The marker of the last transaction is in the active segment.
        for values, commit in (([b"committed"], True), ([b"aborted"], False), ([tiered.value(0)] * 5, True)):
            for value in values:
                producer.produce("events", 0, value)
            producer.end(commit)
    events.await_offset(EARLIEST_LOCAL, 8)
    _await_backup(broker)
    _lose_disk(broker)
    expect_equal(_rows(_restore(broker, "--execute", "--json"), "partition", "aborted_transactions"), [(1,)], "report")
    broker.start()
    events.await_offset(LATEST, 9)
    with Connection(broker.port, timeout=60) as connection:
        producer = transactional.Producer(transactional.checked_calls(connection), "writer")
        producer.init()
        producer.produce("events", 0, b"later")
        producer.end(True)
        wanted = [b"committed", b"later"]
        await_equal(lambda: [row[1][:9] for row in transactional.read_committed(connection, events.id)], wanted, "read")


@case(brokers=_PELTON)
def a_gap_lists_its_open_transactions(context):
    """The abort marker is in the second segment, which is lost."""
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    with Connection(broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "writer")
        producer.init()
        for count, commit in ((5, False), (9, True)):
            for _ in range(count):
                producer.produce("events", 0, tiered.value(0))
            producer.end(commit)
    # A backup lists only finished copies, and their objects appear earlier.
    await_that(lambda: events.offset(tiered.LATEST_TIERED) >= 3 * tiered.PER_SEGMENT, "too few segments are uploaded")
    _await_backup(broker)
    broker.stop()
    _lose_disk(broker)
    for path in events.objects()[3:6]:
        path.unlink()
    report = _restore(broker, code=log_tool.DAMAGE)
    expect(re.search(r"appear committed.*These were open: producer \d+ from offset 0", report), report)
    indexes = events.objects(".indexes")[0]
    indexes.write_bytes(bytes(indexes.stat().st_size))
    expect("unknown which transactions were open at offset 4" in _restore(broker, code=log_tool.DAMAGE), "the report")


@case(brokers=_PELTON)
def refusals_and_damage(context):
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    events.fill(6)
    backup = _await_backup(broker)
    broker.stop()
    _lose_disk(broker)
    _expect_refusal(broker, "set node.id=", "--override", "node.id=77")
    _expect_refusal(broker, "another cluster", "--override", f"pelton.cluster.id={brokers.CLUSTER_ID}")
    _expect_refusal(broker, "has no backup", "--override", "rsm.config.key.prefix=other/")
    _expect_refusal(broker, "enable=true", "--override", "remote.log.storage.system.enable=false", code=2)
    intact = backup.read_bytes()
    for damaged in (b"", intact[:-1], intact.replace(b"events", b"eventz")):
        backup.write_bytes(damaged)
        _expect_refusal(broker, "the backup cannot be used", code=log_tool.DAMAGE)
    backup.write_bytes(intact)

    # The limit on the file size interrupts the restore in the middle.
    _restore(broker, "--execute", wrapper=("prlimit", "--fsize=500", "--core=0"), code=(1, -25))
    started = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60, check=False)
    expect(started.returncode == 1 and "unfinished restore" in started.stdout + started.stderr, str(started))
    expect("unfinished restore" in log_tool.run("verify", broker.data_dir, code=1), "verify reports the interruption")
    _expect_refusal(broker, "unfinished restore")
    _lose_disk(broker)

    for lost, offsets, extent in (
        (slice(0, 9), "0 to 11", (12, 24, 13)),
        (slice(9, 18), "12 to 23", (0, 12, 13)),
        (slice(0, 18), "0 to 23", (25, 25, 25)),
    ):
        removed = {path: path.read_bytes() for path in events.objects()[lost]}
        for path in removed:
            path.unlink()
        _expect_refusal(broker, f"offsets {offsets} are missing", code=log_tool.DAMAGE)
        expect_equal(_extent(_restore(broker, "--accept-loss", "--json")), extent, f"the log without {offsets}")
        for path, content in removed.items():
            path.write_bytes(content)

    events.objects(".log")[3].write_bytes(b"short")
    _expect_refusal(broker, "wrong size", code=log_tool.DAMAGE)
    indexes = events.objects(".indexes")[5]
    indexes.write_bytes(bytes(indexes.stat().st_size))
    _expect_refusal(broker, ".indexes is damaged", code=log_tool.DAMAGE)
    expect(not broker.data_dir.exists(), "a refused restore has written files")
    stored = log_tool.contents(broker.bucket)
    expect_equal(_extent(_restore(broker, "--execute", "--accept-loss", "--json")), (0, 20, 9), "the log with a gap")
    expect(log_tool.contents(broker.bucket) == stored, "the restore has changed the store")
    broker.start()
    expect_equal(events.write(5), 25, "the end")
    events.await_offset(EARLIEST_LOCAL, 24)
    # The gap has been accepted, and the damaged segments are no longer needed.
    _await_backup(broker)
    broker.stop()
    _lose_disk(broker)
    _restore(broker, "--execute")
    broker.start()
    consumed = _cli(broker, "consume events --from-beginning --max-messages 20").split()
    expect_equal([int(value[:9]) for value in consumed], [*range(12), *range(16, 24)], "the records around the gap")
    expect_equal(metrics.value(broker, "pelton_remote_data_errors_total"), 0, "reported losses")


@case(brokers=_PELTON)
def rehearsal_and_takeover(context):
    original = tiered.own_broker(context, _BACKUP)
    events = Topic(original, "events")
    events.fill(2)
    _await_backup(original)
    _expect_refusal(_twin(context, original, _PATIENT), "--rehearsal")
    rehearsal, outdated, successor = (_twin(context, original) for _ in range(3))
    _restore(rehearsal, "--execute", "--rehearsal")
    original.stop()
    stored = log_tool.contents(original.bucket)
    _await_read_only(rehearsal.start())
    _write_closed_segment(_on(rehearsal, events))
    _on(rehearsal, events).expect_values(0, 13)
    _cli(rehearsal, "topic delete events")
    rehearsal.stop()
    expect(log_tool.contents(original.bucket) == stored, "the rehearsal has changed the store")

    # The original returns between a restore and the first startup of its node.
    _restore(outdated, "--execute")
    record = next((original.bucket / "pelton-owner").iterdir())
    released = record.read_text()
    original.start()
    await_that(lambda: record.read_text() != released, "the original does not claim its store")
    events.fill(1)
    _await_read_only(outdated.start())

    _restore(successor, "--execute", "--take-over")
    _on(successor.start(), events).write(9)
    _on(successor, events).await_offset(EARLIEST_LOCAL, 20)
    _await_read_only(original)
    log_tool.await_status(original.bootstrap, 4, "pelton-cli log take-over")
    log_tool.await_status(successor.bootstrap, 0)
    successor.stop()
    stored = log_tool.contents(original.bucket)
    _write_closed_segment(events)
    events.expect_values(0, 18)
    log_tool.run("take-over", _properties(original), code=1)
    original.stop()
    (original.data_dir / _READ_ONLY).unlink()  # It is now like a node that was down during the takeover.
    _await_read_only(original.start())
    original.stop()
    expect(log_tool.contents(original.bucket) == stored, "the former owner has changed the store")

    log_tool.run("take-over", _properties(original))
    original.start()
    events.await_offset(EARLIEST_LOCAL, 16)
    _await_backup(original)
    expect_equal(_extent(_restore(original, "--json")), (0, 16, 2), "the history of the last owner")


@case(brokers=_PELTON)
def copied_directory_without_backup(context):
    original = tiered.own_broker(context, {"pelton.shards": 2})
    events = Topic(original, "events")
    events.fill(1)
    original.kill9()
    twin = _twin(context, original, _PATIENT)
    shutil.copytree(original.data_dir, twin.data_dir)
    original.start()
    events.fill(1)
    _cli(twin.start(), "topic delete events")
    _await_read_only(twin)
    events.expect_values(0, events.fill(1))


@case(brokers=_PELTON)
def file_backup_and_last_backup(context):
    broker = tiered.own_broker(context, _BACKUP | {"pelton.remote.backup.interval.ms": 3_600_000})
    events = Topic(broker, "events")
    events.fill(1)
    broker.stop()
    files = shutil.copytree(broker.data_dir, context.folder("files") / "data")
    with Connection(broker.start().port) as connection:
        for _ in range(12):
            connection.produce(events.id, 0, kafka_codec.batch([(None, b"x" * tiered.VALUE_BYTES)]))
    events.await_offset(EARLIEST_LOCAL, 16)
    broker.stop()
    broker.start(data_dir=files)
    events.fill(1)
    with Connection(broker.port) as connection:
        transactional.checked_calls(connection)("FindCoordinator", 3, {"Key": "group"})
        _commit(connection, "group", "events", 3)
    broker.stop()
    _lose_disk(broker)
    output = _restore(broker, "--execute", "--json")
    expect_equal(_rows(output, "partition", "end_offset", "unused_segments"), [(8, 3)], "the later history")
    expect_equal(_rows(output, "summary", "committed_offsets"), [(1,)], "the commit before the stop")
    _await_backup(broker, broker.start)
    events.expect_values(0, 8)

    deletion = {"Topics": [{"Name": "events", "Partitions": [{"Offset": 4}]}], "TimeoutMs": 60000}
    _await_backup(broker, lambda: events.call("DeleteRecords", 2, deletion))
    expect_equal(_extent(_restore(broker, "--json")), (4, 8, 0), "the log after a deletion")
    broker.stop()
    broker.start({"rsm.config.key.prefix": "wrong/"})
    await_log(broker, "Cannot write the owner record: the object store has none of the known segments")
    broker.stop()
    await_log(broker, "The last backup of the catalog was not written")
    expect(not (broker.bucket / "wrong").exists(), "the node has written to the wrong store")


@case(long=True, brokers=_PELTON)
def old_copy_started_by_mistake(context):
    """The newer history can be restored, even after the copy has restarted and uploaded the same offsets."""
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    events.fill(1)
    _await_backup(broker)
    broker.stop()
    files = shutil.copytree(broker.data_dir, context.folder("files") / "data")
    late = Topic(broker.start(), "late")
    late.fill(1)
    events.fill(3)
    _await_backup(broker)
    broker.stop()
    _await_backup(broker.start(data_dir=files))
    (kept,) = broker.bucket.glob("pelton-backup/*.until-*")
    await_log(broker, f"--backup {kept.name}")
    events.configure({"local.retention.ms": 1})
    events.await_offset(EARLIEST_LOCAL, 5)
    broker.stop()
    _await_backup(broker.start())
    broker.stop()
    expect_equal(list(kept.parent.glob("*.until-*")), [kept], "the kept backups")
    _lose_disk(broker)
    expect(f"--backup {kept.name}" in _restore(broker), "the restore does not mention the other history")
    _restore(broker, "--execute", "--backup", kept.name)
    _await_backup(broker.start())
    events.expect_values(0, 16)
    late.expect_values(0, 4)
    expect_equal(_extent(_restore(broker, "--json")), (0, 16, 0), "the history of a later restore")


@case(long=True, brokers=_PELTON)
def backup_of_release_0_2(context):
    """That release has left no owner record."""
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    events.fill(1)
    path = _await_backup(broker)
    broker.stop()
    shutil.rmtree(broker.bucket / "pelton-owner")
    path.write_bytes(_in_version_1(path.read_bytes()))
    _lose_disk(broker)
    expect_equal(_extent(_restore(broker, "--execute", "--json")), (0, 4, 1), "the log")
    broker.start()
    events.expect_values(0, 4)


@case(long=True, brokers=_PELTON)
def backup_before_metadata_loss(context):
    broker = tiered.own_broker(context, _BACKUP)
    Topic(broker, "events").fill(1)
    path = _await_backup(broker)
    broker.stop()
    before = path.read_bytes()
    log_tool.accept_any_loss(broker.data_dir / "__cluster_metadata-0")
    _await_backup(broker.start())
    broker.stop()
    _await_backup(broker.start())
    kept = path.with_suffix(".before-loss")
    expect(kept.read_bytes() == before, "the earlier backup is not kept")
    _lose_disk(broker)
    expect_equal(_extent(_restore(broker, "--execute", "--json", "--backup", kept.name)), (0, 4, 1), "the log")


@case(long=True, brokers=_PELTON)
def cluster_renews_only_an_inherited_record(context):
    bucket = context.folder("bucket")
    settings = tiered.settings(bucket) | {
        "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
        "rlmm.config.remote.log.metadata.topic.min.isr": 1,
    }
    cluster = own_cluster(context, 1, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    node = cluster.brokers[1]
    node.bucket = bucket
    events = Topic(node, "events", {"min.insync.replicas": 1})
    cluster.await_leader("events", 1)
    events.fill(1)
    expect_equal(_tiering(node)["restore_loss_offsets"], None, "the loss of a restore in a cluster")
    record = bucket / "pelton-owner" / json.loads(_cli(node, "topic describe __remote_log_metadata --json"))["id"]
    node.stop()
    expect(not record.parent.exists(), "a cluster owns its store")
    record.parent.mkdir()
    record.write_text("1 7 100 1 0\n")
    node.start()
    await_that(lambda: int(record.read_text().split()[2]) > 101, "the record of the single node is not renewed")
    cluster.await_leader("events", 1)
    events.expect_values(0, events.fill(1))


@case(brokers=_PELTON)
def backup_resumes_after_failure(context):
    broker = tiered.own_broker(context, _BACKUP)
    obstacle = broker.bucket / "pelton-backup"
    obstacle.touch()
    Topic(broker, "events")
    await_log(broker, "Cannot back up the catalog")
    obstacle.unlink()
    _await_backup(broker)


@case(brokers=_PELTON)
def describe_without_backup(context):
    broker = tiered.own_broker(context, {"pelton.remote.backup.interval.ms": 10})
    await_log(broker, "pelton.remote.backup.enable=true")
    events = Topic(broker, "events")
    events.fill(2)
    expect(not (broker.bucket / "pelton-backup").exists(), "the backup is not opt-in")
    segment = events.objects(".log")[0].stat().st_size
    wanted = {"local_bytes": segment // 4, "remote_bytes": 2 * segment, "copy_lag_bytes": 0, "last_error": None}
    wanted |= {"local_only_bytes": segment // 4, "restore_loss_offsets": 9}
    await_equal(lambda: _tiering(broker), wanted, "the sizes")
    broker.bucket.rename(f"{broker.bucket}-away")
    events.write(4)
    await_that(lambda: _tiering(broker)["last_error"], "the failed upload is not shown")
    await_equal(lambda: _tiering(broker)["copy_lag_bytes"], segment, "the upload lag")
    expect("REMOTE-SIZE" in _cli(broker, "topic describe events"), "the text has the sizes")
    Topic(broker, "plain", _LOCAL)
    expect("REMOTE-SIZE" not in _cli(broker, "topic describe plain"), "a local topic has remote sizes")
