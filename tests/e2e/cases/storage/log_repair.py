"""`pelton-cli log verify` finds each kind of damage, and after `log repair` a broker serves all remaining records."""

import os
import random
import re
import shutil
import struct
import time
import zlib

from tests.e2e.case import Impossible, Skip, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import hand_made, journals, log_tool
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.log_tool import DAMAGE, append, fill, flip, offsets, positions, segment

_PELTON = ("pelton",)
_NO_JOURNAL = {"pelton.journal.bytes": 0}
_STORAGE_ERROR = 56
_RECOVERY_POINTS = "recovery-point-offset-checkpoint"
_LOG_STARTS = "log-start-offset-checkpoint"


def _expect_in(text, *parts):
    for part in parts:
        expect(part in text, f"{part!r} is not in:\n{text}")


def _plain_log():
    """Returns 30 batches of one record in segments that begin at offsets 0, 10 and 20."""
    log = hand_made.Log(int(time.time() * 1000))
    for number in range(30):
        if number in (10, 20):
            log.roll()
        log.data(value=b"v" * 1000)
    return log


def _plant(broker, topic, logs, configs=None):
    """Creates a topic with these logs as its partitions, stops the broker cleanly, and returns the topic's ID."""
    topic_id = fill(broker, topic, len(logs), count=1, configs=configs)
    broker.plant({(topic, partition): log.segments for partition, log in enumerate(logs)})
    for partition in range(len(logs)):
        offsets(broker, topic_id, partition)
    broker.stop()
    return topic_id


def _set_checkpoint(broker, name, partition, offset):
    path = broker.data_dir / name
    lines = path.read_text().splitlines()[2:] if path.exists() else []
    lines = [line for line in lines if not line.startswith(partition + " ")] + [f"{partition} {offset}"]
    path.write_text("\n".join(["0", str(len(lines)), *lines, ""]))


def _damages(broker):
    """Returns for each kind of damage: a function of the partition's number, the expected text, the lost offsets."""

    def file(number, base=0, suffix=".log"):
        return segment(broker, f"kinds-{number}", base, suffix)

    def in_batch(offset, field, mask=1):
        base = offset // 10 * 10
        return lambda number: flip(file(number, base), positions(file(number, base))[offset] + field, mask)

    def zero_range(number):
        data, at = bytearray(file(number).read_bytes()), positions(file(number))
        data[at[3] + 500 : at[6] + 30] = bytes(at[6] + 30 - at[3] - 500)
        file(number).write_bytes(data)

    def undecodable(number):
        data, at = file(number).read_bytes(), positions(file(number))
        bad = batch([(b"k", b"v")], base_offset=4, leader_epoch=0, codec="gzip", payload=b"no gzip stream")
        file(number).write_bytes(data[: at[4]] + bad + data[at[5] :])

    def remove(pattern):
        return lambda number: [path.unlink() for path in file(number).parent.glob(pattern)]

    def garble(name):
        return lambda number: (file(number).parent / name).write_bytes(b"\xff" * 24)

    def checkpoint(name, offset):
        return lambda number: _set_checkpoint(broker, name, f"kinds {number}", offset)

    return [
        (in_batch(5, 100), "with offsets 5 to 5 (offsets: 1, records: 1, bytes: 1071)", [5]),
        (in_batch(0, 100), "with offsets 0 to 0", [0]),
        (in_batch(29, 100), "with offsets 29 to 29", [29]),
        (in_batch(12, 7, 0x40), "base offset of the batch with offset 12", []),
        (in_batch(29, 6), "base offset of the batch with offset 29", []),
        (in_batch(13, 9), "length or magic of the batch with offset 13", []),
        (in_batch(14, 16), "length or magic of the batch with offset 14", []),
        (in_batch(15, 13), "leader epoch of the batch with offset 15", []),
        (in_batch(10, 13), "leader epoch of the batch with offset 10", []),
        (in_batch(29, 13), "leader epoch of the batch with offset 29", []),
        (zero_range, "with offsets 3 to 6 (offsets: 4, records: at most 4", [3, 4, 5, 6]),
        (undecodable, "cannot be decoded", [4]),
        (lambda number: os.truncate(file(number, 20), 5000), "the file ends inside the batch", range(24, 30)),
        (remove(f"{10:020}.*"), "give up offsets 10 to 19", range(10, 20)),
        (remove(f"{20:020}.*"), "give up offsets 20 to 29", range(20, 30)),
        (remove("*index"), "the index is missing", []),
        (lambda number: flip(file(number, 10, ".index"), 7), "0.index: the index", []),
        (lambda number: flip(file(number, 20, ".timeindex"), 7), "0.timeindex: the index", []),
        (garble(f"{0:020}.txnindex"), "0.txnindex: the index", []),
        (garble(f"{30:020}.snapshot"), "the producer snapshot is damaged", []),
        (garble("leader-epoch-checkpoint"), "leader-epoch-checkpoint: the file", []),
        (garble("partition.metadata"), "write the ID", []),
        (checkpoint(_RECOVERY_POINTS, 1 << 40), "set it to 30", []),
        (checkpoint(_LOG_STARTS, 99), "the log start offset 99 is beyond", []),
    ]


def _repair_every_kind(broker):
    """Returns the topic's ID and the offsets that should remain. A further partition holds transactions."""
    damages = _damages(broker)
    topic_id = _plant(broker, "kinds", [*(_plain_log() for _ in damages), _transaction_log()])
    _expect_in(log_tool.run("verify", broker.data_dir), "damaged: 0, harmless leftovers: 0")
    for number, (damage, text, _) in enumerate(damages):
        damage(number)
        _expect_in(log_tool.run("verify", broker.data_dir / f"kinds-{number}", code=DAMAGE), text)
    _damage_markers(segment(broker, f"kinds-{len(damages)}"))
    (broker.data_dir / "replication-offset-checkpoint").write_text("0\n7\nkinds 0 30\nkin")
    _expect_in(log_tool.repair(broker.data_dir), "replication-offset-checkpoint: the file cannot be parsed")
    return topic_id, [[offset for offset in range(30) if offset not in lost] for _, _, lost in damages]


@case(brokers=_PELTON)
def every_kind_of_damage(context):
    """Only the damaged batches are lost, no offset is used again, and the broker has nothing left to warn about."""
    broker = context.own(_NO_JOURNAL)
    topic_id, remaining = _repair_every_kind(broker)
    logged = len(broker.log_file.read_text())
    broker.start()
    for number, expected in enumerate(remaining):
        expect_equal(offsets(broker, topic_id, number), expected, f"offsets of partition {number}")
        expect_equal(append(broker, topic_id, number), 30, f"the next offset of partition {number}")
    lines = broker.log_file.read_text()[logged:].splitlines()
    expect_equal([line for line in lines if "kinds-" in line and "] I " not in line], [], "warnings")
    broker.kill9()
    (broker.data_dir / _RECOVERY_POINTS).unlink()
    log_tool.run("verify", broker.data_dir)
    broker.start()
    for number, expected in enumerate(remaining):
        expect_equal(offsets(broker, topic_id, number), [*expected, 30], f"partition {number} after a full recovery")


@case(brokers=_PELTON, long=True)
def apache_kafka_opens_the_result(context):
    """Apache Kafka recovers a repaired directory with all remaining records, and its own files pass the check."""
    broker = context.own(_NO_JOURNAL)
    topic_id, remaining = _repair_every_kind(broker)
    for name in (".kafka_cleanshutdown", _RECOVERY_POINTS):
        (broker.data_dir / name).unlink()
    kafka = context.own_unstarted("kafka").start(context.overrides, data_dir=broker.data_dir)
    _expect_in(log_tool.run("repair", broker.data_dir, "--execute", code=1), "is in use")
    for number, expected in enumerate(remaining):
        expect_equal(append(kafka, topic_id, number), 30, f"the next offset of partition {number}")
        expect_equal(offsets(kafka, topic_id, number), [*expected, 30], f"offsets of partition {number}")
    _expect_outcomes(kafka, topic_id, len(remaining))
    kafka.stop()
    log_tool.run("verify", broker.data_dir)


@case(brokers=_PELTON)
def advice_of_the_broker(context):
    """The broker names the command for an offline partition and for a missing one, and the command cures both."""
    broker = context.own(_NO_JOURNAL)
    topic_id = fill(broker, "advice", 3, count=10)
    before = log_tool.contents(broker.data_dir / "advice-0")
    for command in (["verify"], ["repair"], ["repair", "--execute"]):
        _expect_in(log_tool.run(command[0], broker.data_dir / "advice-0", *command[1:], code=1), "is in use")
    expect_equal(log_tool.contents(broker.data_dir / "advice-0"), before, "the files of a running broker")
    broker.kill9()
    flip(segment(broker, "advice-0"), positions(segment(broker, "advice-0"))[4] + 100)
    segment(broker, "advice-1").unlink()
    shutil.rmtree(broker.data_dir / "advice-2")
    broker.start()
    for number in (0, 1):
        await_log(broker, f"advice-{number} is offline", f"pelton-cli log repair {broker.data_dir}/advice-{number}")
    await_log(broker, "advice-1 is offline", "offsets 0 to 9 were on stable storage")
    status = log_tool.cluster_status(broker.bootstrap)
    _expect_in(status, "is not healthy", "Offline partitions: 3, including advice-0", "3 offline")
    expect("--unclean" not in status, f"the status suggests an election on a single node:\n{status}")
    for number in range(3):
        command = f"partition accept-loss advice:{number} --yes"
        _Tool("-b", broker.bootstrap).fails(command, "stop the broker and run 'pelton-cli log repair'")
    broker.stop()
    target = shutil.move(broker.data_dir / "advice-0", context.folder("disk"))
    (broker.data_dir / "advice-0").symlink_to(target)
    _expect_in(log_tool.run("repair", target, "--execute", code=1), "its path in the broker's log directory")
    _expect_in(log_tool.run("repair", broker.data_dir / "advice-0", "--execute"), "Repaired partitions: 1")
    text = log_tool.run("verify", broker.data_dir, code=DAMAGE)
    _expect_in(text, "advice-1: there are no segment files", "advice-2: the directory is missing")
    (broker.data_dir / "advice-2").mkdir()
    log_tool.repair(broker.data_dir)
    broker.start()
    expect_equal(offsets(broker, topic_id), [0, 1, 2, 3, 5, 6, 7, 8, 9], "remaining offsets")
    expect_equal([append(broker, topic_id, number) for number in range(3)], [10] * 3, "the next offsets")
    _expect_in(log_tool.cluster_status(broker.bootstrap), "is healthy")


@case(brokers=_PELTON)
def partition_renamed_as_stray(context):
    """The records of a partition that the broker has set aside for a damaged partition.metadata all come back."""
    broker = context.own(_NO_JOURNAL)
    topic_id = fill(broker, "aside", count=5)
    broker.stop()
    (broker.data_dir / "aside-0" / "partition.metadata").write_text("junk")
    broker.start()
    await_log(broker, "renaming it as a stray partition", "pelton-cli log verify")
    broker.stop()
    (stray,) = broker.data_dir.glob("*-stray")
    _expect_in(log_tool.run("verify", broker.data_dir, code=DAMAGE), f"may be in {stray.name}", "rename it to aside-0")
    stray.rename(broker.data_dir / "aside-0")
    log_tool.repair(broker.data_dir)
    broker.start()
    expect_equal(offsets(broker, topic_id), list(range(5)), "offsets")


@case(brokers=_PELTON)
def leftovers_are_not_damage(context):
    """A torn tail and outdated indexes after kill -9 are left to the broker."""
    broker = context.own(_NO_JOURNAL)
    topic_id = fill(broker, "torn")
    broker.kill9()
    with open(segment(broker, "torn-0"), "ab") as file:
        file.write(batch([(b"k", b"v")], base_offset=20)[:-3])
    before = log_tool.contents(broker.data_dir)
    _expect_in(log_tool.run("verify", broker.data_dir), "leftover torn-0/", "truncate the log at offset 20")
    log_tool.run("repair", broker.data_dir, "--execute")
    expect_equal(log_tool.contents(broker.data_dir), before, "the files")
    swap = shutil.copy(segment(broker, "torn-0"), segment(broker, "torn-0", 0, ".log.swap"))
    _expect_in(log_tool.run("verify", broker.data_dir, code=DAMAGE), "move all *.swap files")
    os.truncate(swap, swap.stat().st_size - len(batch([(b"k", b"v")])) + 3)
    _expect_in(log_tool.run("verify", broker.data_dir), "a compaction was interrupted")
    swap.unlink()
    flip(segment(broker, "torn-0"), 100)
    log_tool.repair(broker.data_dir)
    broker.start()
    expect_equal(offsets(broker, topic_id), list(range(1, 20)), "remaining offsets")


@case(brokers=_PELTON)
def known_gap_is_no_torn_tail(context):
    """A replica's gap lies above its recovery point. The repair keeps the segments after it if a load has found it."""
    broker = context.own(_NO_JOURNAL)
    topic_id = _plant(broker, "gap", [_plain_log()])
    for pattern in (".kafka_cleanshutdown", ".durable-offsets-*", "gap-0/*-point.deleted", f"gap-0/{10:020}.*"):
        for path in broker.data_dir.glob(pattern):
            path.unlink()
    _set_checkpoint(broker, _RECOVERY_POINTS, "gap 0", 0)
    _expect_in(log_tool.run("verify", broker.data_dir), "truncate the log at offset 10")
    segment(broker, "gap-0", 20, ".known-gap").touch()
    _expect_in(log_tool.run("verify", broker.data_dir, code=DAMAGE), "give up offsets 10 to 19")
    log_tool.repair(broker.data_dir)
    broker.start()
    expect_equal(offsets(broker, topic_id), [*range(10), *range(20, 30)], "remaining offsets")


def _journaled(context):
    """Returns a killed broker whose journal has the last batches of two partitions, and the ID of their topic."""
    broker = context.own({"pelton.shards": 1})
    topic_id = fill(broker, "logged", 2, count=10)
    broker.stop()  # The journal could otherwise restore the first batches too.
    broker.start()
    await_that(lambda: append(broker, topic_id) and list(broker.data_dir.glob(".journal.*")), "no journal", 20)
    # A checkpoint releases the entries after an idle second, so a slow machine may need another attempt.
    for _ in range(20):
        ends = [[append(broker, topic_id, partition) for partition in (0, 1)] for _ in range(30)][-1]
        broker.kill9()
        for folder in broker.partition_dirs("logged"):
            journals.write_tails(folder)
        probe = context.folder("probe") / "data"
        shutil.copytree(broker.data_dir, probe, ignore=shutil.ignore_patterns(".reserve.*"))
        for partition in (0, 1):
            path = probe / f"logged-{partition}" / f"{0:020}.log"
            os.truncate(path, positions(path)[ends[partition] - 2] + 10)
        if log_tool.run("verify", probe, code=(0, DAMAGE)).count("3 appends are only in the commit journal") == 2:
            return broker, probe, topic_id, ends
        broker.start()
    raise AssertionError("the journal never held the last three appends")


@case(brokers=_PELTON)
def records_only_in_the_journal(context):
    """After a power loss the repair writes journaled records into the segments, even behind damage."""
    broker, folder, topic_id, ends = _journaled(context)
    _expect_in(log_tool.run("verify", folder), "damaged: 0")
    path = folder / "logged-0" / f"{0:020}.log"
    data = path.read_bytes()
    path.write_bytes(bytes(70) + data[70:])
    refused = _copy(context, folder)
    elsewhere = context.folder("metadata")
    shutil.move(folder / "__cluster_metadata-0", elsewhere)
    shutil.copy(folder / "meta.properties", elsewhere)
    _expect_in(log_tool.run("repair", folder / "logged-0", "--execute", code=1), "changed nothing", "--metadata-dir")
    log_tool.run("repair", folder / "logged-0", "--execute", "--metadata-dir", elsewhere)
    shutil.move(elsewhere / "__cluster_metadata-0", folder)
    expect_equal([path.name for path in folder.glob(".journal.*") if path.suffix != ".cut"], [], "journals")
    log_tool.run("verify", folder)
    broker.start(data_dir=folder)
    expect_equal(offsets(broker, topic_id, 0), list(range(1, ends[0] + 1)), "the damaged partition")
    expect_equal(offsets(broker, topic_id, 1), list(range(ends[1] + 1)), "the other partition")
    broker.kill9()

    broker.start(data_dir=refused)
    await_log(broker, "(from offset 0) are not valid batches", f"pelton-cli log repair {refused}/logged-0")
    broker.kill9()
    log_tool.run("repair", refused / "logged-0", "--execute")
    broker.start()
    expect_equal(offsets(broker, topic_id, 0), list(range(1, ends[0] + 1)), "offsets after the broker's replay")


@case(brokers=_PELTON)
def damaged_journal(context):
    """A damaged journal entry costs only its own records, and the later entries are kept."""
    broker, folder, topic_id, (_, end) = _journaled(context)
    intact = segment(broker, "logged-1")
    at = positions(intact)
    (journal,) = folder.glob(".journal.*")
    flip(journal, journal.read_bytes().rindex(intact.read_bytes()[at[end - 2] : at[end - 1]]) + 30)
    text = log_tool.run("repair", folder, "--execute")
    _expect_in(text, "the commit journal is damaged", f"with offsets {end - 2} to {end - 2}")
    log_tool.run("verify", folder)
    broker.start(data_dir=folder)
    expect_equal(offsets(broker, topic_id, 1), [*range(end - 2), end - 1, end], "remaining offsets")


@case(brokers=_PELTON, long=True)
def journal_after_apache_kafka(context):
    """Journaled records do not come back once Apache Kafka has run without them."""
    _, folder, _, ends = _journaled(context)
    kafka = context.own_unstarted("kafka").start(context.overrides, data_dir=folder)
    kafka.stop()
    _expect_in(log_tool.run("repair", folder, "--execute"), "Apache Kafka has run since")
    expect_equal(max(positions(folder / "logged-0" / f"{0:020}.log")), ends[0] - 3, "the last offset")


@case(brokers=_PELTON)
def leader_epochs_of_lost_offsets(context):
    """Placeholders get the epochs of the checkpoint, or those of the batches if the checkpoint contradicts them."""
    broker = context.own(_NO_JOURNAL)
    fill(broker, "epochs", 2, count=10)
    broker.stop()
    for partition, listed in enumerate(("0\n3\n0 0\n1 4\n2 6\n", "0\n3\n0 0\n2 6\n3 9\n")):
        path = segment(broker, f"epochs-{partition}")
        at = positions(path)
        for offset in range(6, 10):
            flip(path, at[offset] + 15, 2)
        for offset in range(3, 7):
            flip(path, at[offset] + 100)
        (path.parent / "leader-epoch-checkpoint").write_text(listed)
    log_tool.repair(broker.data_dir)
    for partition, expected in enumerate(([("3..3", "0"), ("4..5", "1"), ("6..6", "2")], [("3..6", "0")])):
        dump = log_tool.run("dump", broker.data_dir / f"epochs-{partition}")
        expect_equal(re.findall(r"offsets=(\S+) records=0 .* leader-epoch=(\S+)", dump), expected, "placeholders")
    expect_equal((path.parent / "leader-epoch-checkpoint").read_text(), "0\n2\n0 0\n2 7\n", "the rebuilt checkpoint")


def _transaction_log(later_epoch=0):
    """Producer 1 aborts and then commits, and producer 2 commits and then aborts. Their first markers are 2 and 3."""
    log = hand_made.Log(int(time.time() * 1000))
    for epoch, first, second in (
        (0, hand_made.ABORT, hand_made.COMMIT),
        (later_epoch, hand_made.COMMIT, hand_made.ABORT),
    ):
        log.data(1, epoch)
        log.data(2, epoch)
        log.marker(1, first, epoch)
        log.marker(2, second, epoch)
    log.roll()
    log.data()
    return log


def _damage_markers(path):
    at = positions(path)
    for offset in (2, 3):
        flip(path, at[offset] + 65)


def _expect_outcomes(broker, topic_id, partition=0):
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id, partition)
        response = connection.fetch(topic_id, partition, 0, max_wait=0, isolation=1)
        found = [each for each in connection.read_log(topic_id, partition) if each["attributes"] & hand_made.CONTROL]
    aborted = sorted((entry["ProducerId"], entry["FirstOffset"]) for entry in response["AbortedTransactions"])
    expect_equal((aborted, response["LastStableOffset"]), ([(1, 0), (2, 5)], 9), "aborted transactions, stable offset")
    markers = [(each["base"], each["producer"][0], each["records"][0][3][-1]) for each in found]
    expect_equal(markers, [(2, 1, 0), (3, 2, 1), (6, 1, 1), (7, 2, 0)], "markers")
    expect_equal({each["leader epoch"] for each in found}, {0}, "the leader epochs of the markers")


@case(brokers=_PELTON)
def lost_markers(context):
    """Transactions keep their outcomes when their markers are damaged, and are aborted if the index is lost too."""
    broker = context.own(_NO_JOURNAL)
    topic_id = _plant(broker, "fate", [_transaction_log(), _transaction_log(later_epoch=1)])
    _damage_markers(segment(broker, "fate-0"))
    _damage_markers(segment(broker, "fate-1"))
    segment(broker, "fate-1", 0, ".txnindex").unlink()
    text = log_tool.run("verify", broker.data_dir / "fate-1", code=DAMAGE)
    _expect_in(text, "an abort marker at offset 2", "an abort marker at offset 3")
    _expect_in(log_tool.repair(broker.data_dir), "an abort marker at offset 2", "a commit marker at offset 3")
    for name in (".kafka_cleanshutdown", _RECOVERY_POINTS):
        (broker.data_dir / name).unlink()
    broker.start()
    _expect_outcomes(broker, topic_id)


@case(brokers=_PELTON)
def advice_of_compaction(context):
    """Compaction names the command for a wrong transaction index and for damaged batches, and then completes."""
    broker = context.own(_NO_JOURNAL | {"log.cleaner.enable": "false"})
    logs = [_transaction_log(), _plain_log(), _plain_log()]
    topic_id = _plant(broker, "stuck", logs, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0})
    flip(segment(broker, "stuck-0", 0, ".txnindex"), 34 + 17, 4)  # The second abort now covers a committed record.
    flip(segment(broker, "stuck-1"), positions(segment(broker, "stuck-1"))[5] + 100)
    flip(segment(broker, "stuck-2"), positions(segment(broker, "stuck-2"))[5] + 16, 0x80)
    broker.start({"log.cleaner.enable": "true", "log.cleaner.backoff.ms": 20, "log.initial.task.delay.ms": 0})
    for number in range(3):
        await_log(broker, f"Compaction of stuck-{number} cannot use", "pelton-cli log repair")
    broker.stop()
    log_tool.repair(broker.data_dir)
    logged = len(broker.log_file.read_text())
    broker.start()
    await_that(lambda: 0 not in offsets(broker, topic_id, 0), "the aborted record is still there")
    for number in (1, 2):
        await_that(lambda number=number: offsets(broker, topic_id, number) == list(range(19, 30)), "no compaction")
    broker.stop()
    expect("cannot use" not in broker.log_file.read_text()[logged:], broker.log_tail())
    log_tool.run("verify", broker.data_dir)


@case(brokers=_PELTON)
def refusals(context):
    """The metadata log and intact messages in an old format are reported, but never changed."""
    broker = context.own(_NO_JOURNAL)
    fill(broker, "old", count=5)
    broker.stop()
    body = struct.pack(">bbqii", 1, 0, 0, -1, 1) + b"v"
    segment(broker, "old-0", 5).write_bytes(struct.pack(">qiI", 5, len(body) + 4, zlib.crc32(body)) + body)
    metadata = segment(broker, "__cluster_metadata-0")
    flip(metadata, max(positions(metadata).values()) + 65)
    before = log_tool.contents(broker.data_dir)
    text = log_tool.run("repair", broker.data_dir, "--execute", code=DAMAGE)
    _expect_in(text, "message format v1", "its segments are not repaired", "accept-data-loss")
    expect_equal(log_tool.contents(broker.data_dir), before, "the files")
    (broker.work_dir / "empty").mkdir()
    _expect_in(log_tool.run("verify", broker.work_dir / "empty", code=1), "is neither a log directory")
    _expect_in(log_tool.run("verify", broker.data_dir / "absent-0", code=1), "No such file")
    log_tool.run("repair", broker.data_dir, "--execute", "--dry-run", code=2)


def _copy(context, folder):
    return shutil.copytree(folder, context.folder("copy") / "data", ignore=shutil.ignore_patterns(".reserve.*"))


def _live_files(folder):
    files = log_tool.contents(folder)
    return {name: data for name, data in files.items() if name.suffix not in (".cut", ".tmp")}


@case(brokers=_PELTON)
def interrupted_repair(context):
    """A repair that is killed before any one of its renames, links or unlinks gives the same files when run again."""
    if shutil.which("strace") is None:
        raise Skip("strace is not installed")
    broker = context.own(_NO_JOURNAL)
    _plant(broker, "fate", [_transaction_log()])
    _damage_markers(segment(broker, "fate-0"))
    flip(segment(broker, "fate-0", 8), 65)
    original = segment(broker, "fate-0").read_bytes()
    whole = _copy(context, broker.data_dir)
    log_tool.run("repair", whole, "--execute")
    for calls in ("/^rename", "/^link", "/^unlink"):
        for number in range(1, 100):
            folder = _copy(context, broker.data_dir)
            killer = ["strace", "-o", "/dev/null", "-e", f"inject={calls}:signal=KILL:when={number}"]
            text = log_tool.run("repair", folder, "--execute", wrapper=killer, code=(0, 1, -9))
            if "strace:" in text:
                raise Impossible(f"strace cannot trace: {text}")
            if "Repaired partitions" in text:
                expect(number > 1, f"the repair was never killed at {calls}")
                break
            log_tool.run("repair", folder, "--execute")
            expect(_live_files(folder) == _live_files(whole), f"other files after a kill at call {number} of {calls}")
            expect(original in log_tool.contents(folder).values(), "the damaged segment was not kept")


@case(brokers=_PELTON)
def ownership(context):
    """Files that root replaces or creates belong to the broker's user."""
    if os.geteuid() != 0:
        raise Impossible("only root can give files to another user")
    _, folder, _, _ = _journaled(context)
    flip(folder / "logged-0" / f"{0:020}.log", 100)
    for name in (".lock", "logged-1/partition.metadata", f"logged-1/{0:020}.index"):
        (folder / name).unlink(missing_ok=True)
    for path in [folder, *folder.rglob("*")]:
        os.chown(path, 1234, 5678)
    (folder / "logged-0" / f"{0:020}.log").chmod(0o600)
    log_tool.run("repair", folder, "--execute")
    expect_equal({(path.stat().st_uid, path.stat().st_gid) for path in folder.rglob("*")}, {(1234, 5678)}, "owners")
    expect_equal((folder / "logged-0" / f"{0:020}.log").stat().st_mode & 0o777, 0o600, "the segment's mode")


def _corrupt(generator, path):
    data = bytearray(path.read_bytes())
    at, length = generator.randrange(len(data) + 1), generator.choice((1, 1, 4, 60, 3000))
    kind = generator.randrange(5)
    if kind == 0:
        del data[at:]
    elif kind == 1:
        data[at : at + length] = bytes(length)
    elif kind == 2:
        data[at:at] = data[:length]
    else:
        data[at : at + length] = generator.randbytes(length)
    path.write_bytes(data)


def _random_damage(context, rounds):
    broker = context.own(_NO_JOURNAL)
    small = hand_made.Log(int(time.time() * 1000))
    for number in range(40):
        small.data(count=1 + number % 3, value=b"v", codec=("none", "gzip", "snappy", "lz4", "zstd")[number % 5])
    topic_id = _plant(broker, "random", [_plain_log(), _transaction_log(), small])
    intact, served = broker.data_dir, 0
    for seed in range(rounds):
        generator = random.Random(seed)
        folder = _copy(context, intact)
        victims = sorted([*folder.glob("random-*/*"), *folder.glob("random-*/*.log"), *folder.glob("*-checkpoint")])
        for path in generator.sample(victims, 6):
            _corrupt(generator, path)
        if seed % 2:
            (folder / ".kafka_cleanshutdown").unlink()
        log_tool.run("dump", folder, "--records", code=(0, DAMAGE))
        text = log_tool.run("repair", folder, "--execute", code=(0, DAMAGE))
        if "by hand" not in text:
            log_tool.run("verify", folder)
        if "by hand" not in text and seed % 4 < 2:
            broker.start(data_dir=folder)
            with Connection(broker.port) as connection:
                for partition in range(3):
                    error = connection.fetch(topic_id, partition, 0, max_wait=0)["ErrorCode"]
                    expect(error != _STORAGE_ERROR, f"seed {seed}: partition {partition} is offline after\n{text}")
                    found = list(connection.read_log(topic_id, partition)) if error == 0 else []
                    served += len(found)
                    valid = all(each["crc"] for each in found)
                    expect(valid, f"seed {seed}: partition {partition} has a corrupt batch after\n{text}")
            broker.kill9()
        shutil.rmtree(folder)
    # The seeds are fixed, and their repairs leave hundreds of batches to serve.
    expect(served > 0, "the broker has served no batch after any repair")


@case(brokers=_PELTON)
def random_damage(context):
    """Random damage never crashes the tool, one repair is enough, and the broker then serves every partition."""
    _random_damage(context, 16)


@case(brokers=_PELTON, heavy="repeats a default case with 300 seeds")
def much_random_damage(context):
    """This is random_damage with more seeds."""
    _random_damage(context, 300)
