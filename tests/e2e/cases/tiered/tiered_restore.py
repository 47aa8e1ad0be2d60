"""The catalog backup, `pelton-cli log restore`, and the tiered sizes in `topic describe`."""

import contextlib
import json
import shutil
import struct
import subprocess
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import brokers, log_tool, s3_server, tiered, transactional
from tests.support.built import built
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


def _cli(broker, command, given=""):
    words = [built("tools/pelton-cli"), *command.split(), "--bootstrap-server", broker.bootstrap]
    done = subprocess.run(words, input=given, capture_output=True, text=True, timeout=120, check=False)
    expect(done.returncode == 0, f"{command}: {done.stderr}")
    return done.stdout


def _await_backup(broker):
    """Returns the file of a backup that began after this call."""
    now, found = time.time() * 1000, []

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


def _restore(broker, *options, **how):
    properties = broker.work_dir / "restore.properties"
    brokers.write_properties(properties, brokers.COMMON | {"log.dirs": broker.data_dir} | broker.overrides)
    return log_tool.run("restore", properties, *options, **how)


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
def refusals_and_damage(context):
    broker = tiered.own_broker(context, _BACKUP)
    events = Topic(broker, "events")
    events.fill(6)
    backup = _await_backup(broker)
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

    events.objects(".log")[4].write_bytes(b"short")
    _expect_refusal(broker, "wrong size", code=log_tool.DAMAGE)
    events.objects(".rsm-manifest")[4].unlink()
    stored = log_tool.contents(broker.bucket)
    _expect_refusal(broker, "offsets 20 to 23 are dropped", code=log_tool.DAMAGE)
    expect(not broker.data_dir.exists(), "a refused restore has written files")
    _restore(broker, "--execute", "--accept-loss")
    expect(log_tool.contents(broker.bucket) == stored, "the restore has changed the store")
    broker.start()
    expect_equal(events.write(5), 21, "the end")
    events.await_offset(EARLIEST_LOCAL, 20)
    # The new segment fills the gap, but the dropped one after it has another history.
    _lose_disk(broker)
    expect_equal(_rows(_restore(broker, "--execute", "--json"), "partition", "end_offset"), [(20,)], "the end")
    broker.start()
    events.expect_values(0, 20)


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

    def described():
        return json.loads(_cli(broker, "topic describe events --json"))["partitions"][0]["tiering"]

    segment = events.objects(".log")[0].stat().st_size
    wanted = {"local_bytes": segment // 4, "remote_bytes": 2 * segment, "copy_lag_bytes": 0, "last_error": None}
    await_equal(described, wanted, "the sizes")
    broker.bucket.rename(f"{broker.bucket}-away")
    events.write(4)
    await_that(lambda: described()["last_error"], "the failed upload is not shown")
    await_equal(lambda: described()["copy_lag_bytes"], segment, "the upload lag")
    expect("REMOTE-SIZE" in _cli(broker, "topic describe events"), "the text has the sizes")
    Topic(broker, "plain", _LOCAL)
    expect("REMOTE-SIZE" not in _cli(broker, "topic describe plain"), "a local topic has remote sizes")
