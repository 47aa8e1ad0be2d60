"""Damaged and lost segment files, a disk without room, deleted records across a kill: what was acknowledged is
there, or its partition says that it is not, and nothing else suffers."""

import contextlib
import os
import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import kafka_tools, log_tool, metrics, status
from tests.support.connection import Connection, batches
from tests.support.kafka_codec import batch

_STORAGE_ERROR = 56
_OUT_OF_RANGE = 1
# Replay would repair damage in records that are still in the commit journal.
_NO_JOURNAL = {"pelton.journal.bytes": 0}


def _write(connection, topic_id, partition, count, size=200):
    """Writes `count` batches of one record each; all are acknowledged."""
    for number in range(count):
        answer = connection.produce(topic_id, partition, batch([(b"k%d" % number, b"v" * size)], timestamp=number))
        expect_equal(answer["ErrorCode"], 0, f"batch {number}")


def _count(connection, topic_id, partition):
    """How many batches with records a reader gets from offset 0 on. An empty batch covers a gap at the end."""
    return sum(1 for each in connection.read_log(topic_id, partition) if each["records"])


def _error_of(connection, topic_id, partition):
    return connection.fetch(topic_id, partition, 0, max_wait=0)["ErrorCode"]


@case(brokers=("pelton",), smoke=True)
def flipped_byte(context):
    """A byte of an acknowledged record is flipped while the broker is down after kill -9: younger than the last
    checkpoint, so that only the marks tell it from a torn tail. The partition is offline and untouched."""
    broker = context.own(_NO_JOURNAL)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("flipped", 2)
        for partition in (0, 1):
            _write(connection, topic_id, partition, 30)
    broker.kill9()
    segment = broker.data_dir / "flipped-0" / f"{0:020}.log"
    good = segment.read_bytes()
    place = len(good) // 2 + 70
    segment.write_bytes(good[:place] + bytes([good[place] ^ 1]) + good[place + 1:])
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_error_of(connection, topic_id, 0), _STORAGE_ERROR, "fetch from the damaged partition")
        refused = connection.produce(topic_id, 0, batch([(b"k", b"v")]))
        expect_equal(refused["ErrorCode"], _STORAGE_ERROR, "produce to the damaged partition")
        expect_equal(_count(connection, topic_id, 1), 30, "the other partition")
        _write(connection, topic_id, 1, 1)
    await_log(broker, "from offset 15")
    expect_equal(len(segment.read_bytes()), len(good), "size of the damaged file")
    broker.kill9()
    segment.write_bytes(good)
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_count(connection, topic_id, 0), 30, "restored")
        _write(connection, topic_id, 0, 1)


@case(brokers=("pelton",))
def clean_stop_beside_damage(context):
    """One partition is offline since the start: the stop is clean for the others, and the next start looks at its files
    again, though it trusts all else."""
    broker = context.own(_NO_JOURNAL)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("beside", 2)
        for partition in (0, 1):
            _write(connection, topic_id, partition, 10)
    broker.kill9()
    segment = broker.data_dir / "beside-0" / f"{0:020}.log"
    good = segment.read_bytes()
    segment.write_bytes(good[:len(good) // 2])
    for turn in range(3):
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_error_of(connection, topic_id, 0), _STORAGE_ERROR, f"the damaged partition, start {turn}")
            expect_equal(_count(connection, topic_id, 1), 10 + turn, "the other partition")
            _write(connection, topic_id, 1, 1)
        broker.stop()
        expect((broker.data_dir / ".kafka_cleanshutdown").exists(), "the stop was not clean")
        expect_equal(len(segment.read_bytes()), len(good) // 2, "size of the damaged file")
    segment.write_bytes(good)
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_count(connection, topic_id, 0), 10, "restored")
        _write(connection, topic_id, 0, 1)


@case(brokers=("pelton",))
def torn_tail_of_a_kill(context):
    """What follows the last acknowledged record is cut off, as ever."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("torn", 1)
        _write(connection, topic_id, 0, 5)
    for tail in (b"\0" * 100, batch([(b"k", b"v")])[:-3], b"x"):
        broker.kill9()
        segment = broker.data_dir / "torn-0" / f"{0:020}.log"
        with open(segment, "ab") as file:
            file.write(tail)
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_count(connection, topic_id, 0), 5, "after a torn tail")


@case(brokers=("pelton",))
def lost_segments(context):
    """Every .log file of one partition is gone, after a kill and after an orderly stop: it does not start empty."""
    broker = context.own(_NO_JOURNAL)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("lost", 2)
        for partition in (0, 1):
            _write(connection, topic_id, partition, 10)
    folder = broker.data_dir / "lost-0"
    for stop in (broker.kill9, broker.stop):
        stop()
        kept = {path: path.read_bytes() for path in folder.glob("*.log")}
        for path in kept:
            path.unlink()
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_error_of(connection, topic_id, 0), _STORAGE_ERROR, "fetch from the lost partition")
            expect_equal(_count(connection, topic_id, 1), 10, "the other partition")
        await_log(broker, "no segment files")
        broker.kill9()
        for path, data in kept.items():
            path.write_bytes(data)
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_count(connection, topic_id, 0), 10, "restored")


@contextlib.contextmanager
def _small_disk(folder, megabytes):
    """A file system of its own; removed at the end."""
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "none", folder],
                             capture_output=True, check=False)
    if mounted.returncode != 0:
        raise Impossible("no file system can be mounted")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "-l", folder], check=False)


@case(brokers=("pelton",))
def full_disk(context):
    """The disk gets full under a producer: refusals that a client tries again, reading goes on, nothing that was
    acknowledged is lost, and the broker takes records again by itself when there is room."""
    folder = context.folder("disk")
    with _small_disk(folder, 48):
        broker = context.own_unstarted()
        broker.start(context.overrides | {"log.segment.bytes": 1 << 20}, data_dir=folder / "data")
        filler = folder / "filler"
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("full", 2)
            _write(connection, topic_id, 0, 20, size=50000)
            with open(filler, "wb", buffering=0) as file:
                with contextlib.suppress(OSError):
                    while file.write(b"\0" * 65536):
                        file.flush()
            written, refusals = 20, 0
            while refusals < 3:
                answer = connection.produce(topic_id, 0, batch([(b"k", b"v" * 50000)]))
                if answer["ErrorCode"] == 0:
                    written += 1
                    continue
                expect_equal(answer["ErrorCode"], _STORAGE_ERROR, "a full disk")
                refusals += 1
                expect_equal(_count(connection, topic_id, 0), written, "readable while the disk is full")
                time.sleep(0.7)
            filler.unlink()
            await_equal(lambda: connection.produce(topic_id, 0, batch([(b"k", b"v" * 50000)]))["ErrorCode"], 0,
                        "the error once there is room again")
            written += 1
            _write(connection, topic_id, 1, 5)
            expect_equal(_count(connection, topic_id, 0), written, "after the disk was full")
        broker.kill9()
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_count(connection, topic_id, 0), written, "after a restart")
            expect_equal(_count(connection, topic_id, 1), 5, "the other partition after a restart")
        broker.close()


@case(smoke=True)
def deleted_records_stay_deleted(context):
    """kafka-delete-records, and kill -9 right after its answer."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("deleted", 1)
        _write(connection, topic_id, 0, 10)
    offsets = context.folder("delete") / "offsets.json"
    offsets.write_text('{"version": 1, "partitions": [{"topic": "deleted", "partition": 0, "offset": 7}]}')
    out = kafka_tools.run("kafka-delete-records", "--bootstrap-server", broker.bootstrap,
                          "--offset-json-file", offsets).stdout
    expect("low_watermark: 7" in out, out)
    if broker.name == "pelton":  # Apache Kafka writes it down later
        broker.kill9()
        broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_error_of(connection, topic_id, 0), _OUT_OF_RANGE, "fetch at 0")
        answer = connection.fetch(topic_id, 0, 7, max_wait=0)
        expect_equal(answer["LogStartOffset"], 7, "log start")
        expect_equal(len(batches(answer["Records"])), 3, "batches left")


@case(brokers=("pelton",), smoke=True)
def lost_directory(context):
    """A partition's directory is gone after a clean stop, and the marks too: only the checkpoint says that it held
    records. It is offline, not begun anew; with the directory back it is as before."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("lost", 2)
        for partition in (0, 1):
            _write(connection, topic_id, partition, 5)
    broker.stop()
    folder, aside = broker.data_dir / "lost-0", broker.work_dir / "aside"
    folder.rename(aside)
    for marks in broker.data_dir.glob(".durable-offsets-*"):
        marks.unlink()
    for _ in range(2):
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_error_of(connection, topic_id, 0), _STORAGE_ERROR, "fetch")
            refused = connection.produce(topic_id, 0, batch([(b"k", b"v")]))
            expect_equal(refused["ErrorCode"], _STORAGE_ERROR, "produce")
            expect_equal(_count(connection, topic_id, 1), 5, "the other partition")
        await_log(broker, "lost-0 is offline")
        expect(not folder.exists(), "it was made again")
        broker.kill9()
    aside.rename(folder)
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_count(connection, topic_id, 0), 5, "restored")
        _write(connection, topic_id, 0, 1)


@case(brokers=("pelton",), smoke=True)
def foreign_offsets_records(context):
    """Records that are none of a group's, in the offsets topic (who calls itself __admin_client may write there): after
    the next start the groups of that partition have their coordinator and their offsets, and one line tells."""
    broker = context.own({"offsets.topic.num.partitions": 1})
    group = "beside"

    def offset_of(connection):
        answer = _retried(lambda: connection.call("OffsetFetch", 8, {"Groups": [
            {"GroupId": group, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}]})["Groups"][0])
        return answer["Topics"][0]["Partitions"][0]["CommittedOffset"]

    def commit(connection, offset):
        topics = [{"Name": "t", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
        _retried(lambda: connection.call("OffsetCommit", 8, {
            "GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": topics})["Topics"][0]["Partitions"][0])

    with Connection(broker.port) as connection, Connection(broker.port, client_id="__admin_client") as admin:
        connection.create_topic("t")
        _retried(lambda: connection.call("FindCoordinator", 4, {
            "KeyType": 0, "CoordinatorKeys": [group]})["Coordinators"][0])
        commit(connection, 5)
        topics = connection.call("Metadata", 12, {"Topics": [{"Name": "__consumer_offsets"}]})["Topics"]
        for key, value in ((b"", b"v"), (b"\0\1", b"v"), (b"\0\2\0\1g", b"\0\3"), (b"\0\2\0\x7fg", None)):
            answer = admin.produce(topics[0]["TopicId"], 0, batch([(key, value)]))
            expect_equal(answer["ErrorCode"], 0, f"produce of key {key}")
        expect_equal(offset_of(connection), 5, "beside them")
    broker.stop()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(offset_of(connection), 5, "after the start")
        commit(connection, 6)
        expect_equal(offset_of(connection), 6, "a commit after the start")
    await_log(broker, "unreadable records or batches")
    told = [line for line in broker.log_file.read_text().splitlines() if "unreadable records or batches" in line]
    expect(len(told) == 1 and "__consumer_offsets-0: skipped 4 unreadable records" in told[0], f"told: {told}")


def _retried(ask):
    """Until the coordinator is there."""
    end = time.monotonic() + 20
    while (answer := ask())["ErrorCode"] in (14, 15, 16):
        expect(time.monotonic() < end, f"still {answer}")
        time.sleep(0.05)
    expect_equal(answer["ErrorCode"], 0, f"of {answer}")
    return answer


@case(brokers=("pelton",))
def advice_to_accept_a_loss(context):
    """Following the log's advice brings one damaged partition back, and another one stays offline and untouched."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("advice", 2)
        for partition in (0, 1):
            _write(connection, topic_id, partition, 5)
    broker.stop()
    segments = [broker.data_dir / f"advice-{partition}" / f"{0:020}.log" for partition in (0, 1)]
    damaged = segments[0].read_bytes()[:segments[0].stat().st_size // 2]  # It ends inside the third batch.
    for segment in segments:
        segment.write_bytes(damaged)
    broker.start()
    marker = broker.data_dir / "advice-0" / "accept-data-loss"
    await_log(broker, "advice-0 is offline", f"create the empty file {marker}")
    broker.stop()

    marker.touch()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_count(connection, topic_id, 0), 2, "batches before the damage")
        _write(connection, topic_id, 0, 1)
        expect_equal(_error_of(connection, topic_id, 1), _STORAGE_ERROR, "the other damaged partition")
    expect_equal(segments[1].read_bytes(), damaged, "the other partition's segment")
    expect(not marker.exists(), "the marker was not consumed")
    kept = b"".join(path.read_bytes() for path in marker.parent.glob("*.cut"))
    expect_equal(segments[0].read_bytes() + kept, damaged, "the remaining and the cut bytes")


@case(brokers=("pelton",))
def marker_without_a_report_cuts_nothing(context):
    """The partition is online despite its damage, so neither an old nor a new marker applies at a startup."""
    broker = context.own()
    topic_id = log_tool.fill(broker, "online", count=200)
    segment = log_tool.segment(broker, "online-0")
    _damage_record(segment, 5)
    marker = segment.with_name("accept-data-loss")
    marker.touch()
    with Connection(broker.port) as connection:
        _write(connection, topic_id, 0, 50)
    for end in (250, 251):
        broker.stop()
        before = segment.read_bytes()
        if end > 250:
            marker.touch()
        broker.log_file.write_text("")
        await_log(broker.start(), f"Removed {marker} without accepting a loss")
        expect_equal(log_tool.append(broker, topic_id), end, "the next offset")
        expect(segment.read_bytes().startswith(before), "the segment was cut")


def _damage_record(segment, offset):
    log_tool.flip(segment, log_tool.positions(segment)[offset] + 100)


@case(brokers=("pelton",))
def accepted_loss_is_no_larger_than_reported(context):
    """Startup reports record 198 and misses record 5. Both ways out of the second refusal lose what it says."""
    broker = context.own()
    topic_id = log_tool.fill(broker, "twice", partitions=2, count=200, configs={"internal.segment.bytes": "10000"})
    broker.stop()
    folders = [broker.data_dir / f"twice-{partition}" for partition in (0, 1)]
    for folder in folders:
        first, *_, last = sorted(folder.glob("*.log"))
        _damage_record(first, 5)
        log_tool.flip(last, log_tool.positions(last)[198] + 8, 0x40)  # This is in the length of the batch.
    before = {path: path.read_bytes() for folder in folders for path in folder.glob("*.log")}
    broker.start()
    for folder in folders:
        marker = folder / "accept-data-loss"
        await_log(broker, f"from offset 198 to the end of the log at offset 200, create the empty file {marker}")
        marker.touch()
        await_log(broker, f"'pelton-cli log repair {folder}', which loses only the damaged batches")
        await_log(broker, f"from offset 5 to the end of the log at offset 200, create the empty file {marker}")
        expect(not marker.exists(), "the marker has outlasted the second refusal")
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        for partition in (0, 1):
            await_equal(lambda p=partition: _error_of(connection, topic_id, p), _STORAGE_ERROR, "the error of a fetch")
    broker.stop()
    expect(all(path.read_bytes() == data for path, data in before.items()), "a segment has changed")

    log_tool.run("repair", folders[0], "--execute")
    (folders[1] / "accept-data-loss").touch()
    broker.start()
    # The repair corrects the length, so it keeps record 198.
    expect_equal(log_tool.offsets(broker, topic_id, 0), [*range(5), *range(6, 200)], "offsets after the repair")
    expect_equal(log_tool.offsets(broker, topic_id, 1), [*range(5)], "offsets after the acceptance")
    expect_equal(list(broker.data_dir.glob("*/pelton-loss-report*")), [], "reports of partitions that are online")


@case(brokers=("pelton",))
def missing_segments_are_reported(context):
    """The other records stay available, and the report lasts until the files are back or their loss is accepted."""
    broker = context.own(metrics.listener())
    topic_id = log_tool.fill(broker, "gaps", partitions=3, count=200, configs={"internal.segment.bytes": "10000"})
    broker.stop()
    removed, kept = [], []
    for partition, index in enumerate((1, 1, 0)):
        segments = sorted((broker.data_dir / f"gaps-{partition}").glob("*.log"))
        first, end = (int(path.stem) for path in segments[index : index + 2])
        removed.append((segments[index], segments[index].read_bytes(), f"offsets {first} to {end - 1}"))
        kept.append([*range(first), *range(end, 200)])
        for path in segments[index].parent.glob(f"{first:020}.*"):
            path.unlink()

    def problems():
        warnings = status.get(broker, "overview")["warnings"]
        return [each["message"] for each in warnings if each["code"] == "records_missing"]

    for stop in (broker.kill9, broker.stop):
        broker.start()
        await_equal(lambda: len(problems()), 3, "the number of reports")
        expect("It is unknown which transactions were open" in broker.log_file.read_text(), "no word of the loss")
        for partition, (path, _, offsets) in enumerate(removed):
            expect(any(f"{offsets} of {path.parent} are missing" in text for text in problems()), f"{problems()}")
            expect_equal(log_tool.offsets(broker, topic_id, partition), kept[partition], "the remaining offsets")
        stop()
    removed[0][0].write_bytes(removed[0][1])
    log_tool.run("repair", broker.data_dir, "--execute")
    broker.start()
    for partition, offsets in enumerate(([*range(200)], *kept[1:])):
        expect_equal(log_tool.offsets(broker, topic_id, partition), offsets, "the offsets after the remedy")
    expect_equal(problems(), [], "the reports after the remedy")


def _leave_gap_in_compacted_log(broker):
    """Leaves the files of a power loss in which only the newest segment has reached the disk."""
    configs = {"cleanup.policy": "compact", "flush.messages": str(2**63 - 1), "internal.segment.bytes": "10000"}
    topic_id = log_tool.fill(broker, "cached", count=0, configs=configs | {"min.cleanable.dirty.ratio": "1"})
    broker.stop()
    before = {path: path.read_bytes() for path in broker.data_dir.iterdir() if path.is_file()}
    with Connection(broker.start().port) as connection:
        _write(connection, topic_id, 0, 15, size=1000)
    broker.kill9()
    for path in broker.data_dir.iterdir():
        if path.is_file():
            path.unlink()
    for path, data in before.items():
        if "shutdown" not in path.name:
            path.write_bytes(data)
    first, second = sorted((broker.data_dir / "cached-0").glob("*.log"))
    os.truncate(first, log_tool.positions(first)[3])
    return topic_id, second


@case(brokers=("pelton",))
def compacted_log_keeps_a_prefix_after_a_power_loss(context):
    broker = context.own()
    topic_id, second = _leave_gap_in_compacted_log(broker)
    expect_equal(log_tool.offsets(broker.start(), topic_id), [0, 1, 2], "the offsets")
    expect(not second.exists(), "the segment after the gap is still in use")


@case(brokers=("pelton",))
def inherited_log_keeps_its_gaps(context):
    """Apache Kafka's compaction may have left the same files, and its recovery points may be far behind."""
    broker = context.own()
    topic_id, second = _leave_gap_in_compacted_log(broker)
    marker = broker.data_dir / "pelton-inherited"
    marker.touch()
    for stop, keeps_marker in ((broker.kill9, True), (broker.stop, True), (broker.stop, False)):
        offsets = log_tool.offsets(broker.start(), topic_id)
        expect_equal(offsets, [0, 1, 2, *range(int(second.stem), 15)], "the offsets")
        expect_equal(marker.exists(), keeps_marker, "the presence of the marker")
        stop()
