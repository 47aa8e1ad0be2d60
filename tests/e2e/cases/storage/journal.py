"""The commit journal: its files, replay after a power loss, Apache Kafka on the same directory, and the fallbacks."""

import contextlib
import json
import os
import shutil
import tarfile
import time

from tests.compatibility import stored_comparison, stored_data, stored_state
from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import journals, kafka_codec, log_tool, loop_mount, metrics
from tests.support.connection import Connection

_JOURNAL_BYTES = 256 << 10
_SETTINGS = {"pelton.journal.bytes": _JOURNAL_BYTES, "pelton.shards": 2}
_PARTITIONS = 4
_FIRST_SEGMENT = f"{0:020}.log"
# The broker syncs the segments of an idle journal after a second, so a stalled test can find nothing to cut.
_ATTEMPTS = 5


class _Topic:
    """A topic and the values that were acknowledged for each of its partitions."""

    def __init__(self, broker, name="journaled", partitions=_PARTITIONS):
        self.name, self.values = name, [[] for _ in range(partitions)]
        with Connection(broker.port) as connection:
            self.id = connection.create_topic(name, partitions)

    def produce(self, connection, size=100):
        """Sends one acks=all request with a record for each partition, and returns the values."""
        values, now = [os.urandom(size) for _ in self.values], int(time.time() * 1000)
        data = [
            {"Index": index, "Records": kafka_codec.batch([(None, value)], timestamp=now)}
            for index, value in enumerate(values)
        ]
        request = {"Acks": -1, "TimeoutMs": 30000, "TopicData": [{"TopicId": self.id, "PartitionData": data}]}
        results = connection.call("Produce", 13, request)["Responses"][0]["PartitionResponses"]
        expect_equal(len(results), len(values), "partitions in the response")
        for result in results:
            stored = self.values[result["Index"]]
            expect_equal((result["ErrorCode"], result["BaseOffset"]), (0, len(stored)), "error and offset")
            stored.append(values[result["Index"]])
        return values

    def produce_until_journaled(self, broker):
        with Connection(broker.port) as connection:
            await_that(lambda: journals.hold(broker.data_dir, *self.produce(connection)), "no journal has the records")

    def produce_until_in_tails(self, broker):
        """Returns the values of a request that are in no segment."""
        last = []

        def is_only_in_journals():
            last[:] = self.produce(connection)
            stored = b"".join(path.read_bytes() for path in broker.data_dir.glob(f"{self.name}-*/*.log"))
            return not any(value in stored for value in last)

        with Connection(broker.port) as connection:
            await_that(is_only_in_journals, "every batch is written at once")
        return last

    def lose_power(self, broker, torn_bytes=0):
        """Kills the broker and leaves acknowledged records only in its journals. Returns their first offsets."""
        for _ in range(_ATTEMPTS):
            self.produce_until_journaled(broker)
            broker.kill9()
            if removed := journals.cut_unsynced_tails(broker.data_dir, self.name, torn_bytes):
                return removed
            broker.start()
        raise AssertionError("the segments were always synced before the kill")

    def check(self, broker):
        with Connection(broker.port) as connection:
            for index, values in enumerate(self.values):
                connection.wait_for_leader(self.id, index)
                found = [batch["records"][0][4] for batch in connection.read_log(self.id, index)]
                expect_equal(len(found), len(values), f"records of {self.name}-{index} in {broker.name}")
                expect(found == values, f"{self.name}-{index} has other records in {broker.name}")


@case(smoke=True, brokers=("pelton",))
def bounded_plain_files(context):
    """Two shards share one journal of a fixed size however much passes through it. A clean shutdown removes it."""
    broker = context.own(_SETTINGS)
    topic = _Topic(broker)
    topic.produce_until_journaled(broker)
    with Connection(broker.port) as connection:
        first = topic.produce(connection)
        for _ in range(3 * _JOURNAL_BYTES // 20_000):
            topic.produce(connection, 10_000)
    topic.produce_until_journaled(broker)
    expect(not any(journals.hold(broker.data_dir, value) for value in first), "the journals have not wrapped")
    found = [(path.is_file(), path.stat().st_size) for path in broker.data_dir.glob(".journal*")]
    expect_equal(found, [(True, 2 * _JOURNAL_BYTES)], "kinds and sizes of the journals")
    broker.stop()
    expect_equal(list(broker.data_dir.glob(".journal*")), [], "journals after a clean shutdown")
    topic.check(broker.start())


@case(smoke=True, brokers=("pelton",))
def replay(context):
    """Records that a power loss cut from the segments return, whatever the next shard count and journal size are."""
    broker = context.own(_SETTINGS)
    topic = _Topic(broker)
    steps = [({}, 0), ({"pelton.shards": 3}, 30), ({"pelton.shards": 1, "pelton.journal.bytes": 0}, 100)]
    for settings, torn_bytes in steps:
        topic.lose_power(broker, torn_bytes)
        old = journals.live(broker.data_dir)
        expect(old, "there is no journal to replay")
        topic.check(broker.start(settings))
        await_that(lambda old=old: not any(path.exists() for path in old), "a replayed journal stays")
    broker.kill9()
    topic.check(broker.start())


@case(brokers=("pelton",))
def dump_shows_the_tails_of_a_killed_broker(context):
    broker = context.own(_SETTINGS)
    topic = _Topic(broker, partitions=1)
    topic.produce_until_in_tails(broker)
    broker.kill9()
    dumped = log_tool.run("dump", broker.data_dir / f"{topic.name}-0")
    expect_equal(dumped.count("batch offsets="), len(topic.values[0]), "batches in the dump")
    last = dumped.splitlines()[-1]
    expect(any(last in log_tool.run("dump", path) for path in journals.live(broker.data_dir)), "a journal's dump")
    copy = shutil.copytree(broker.data_dir, context.folder("copy") / "data") / f"{topic.name}-0"
    with (copy / _FIRST_SEGMENT).open("ab") as segment:
        segment.write(kafka_codec.batch([(b"other", b"x" * 100_000)]))
    expect(last in log_tool.run("dump", copy), "a batch whose place another one has taken is not shown")
    (copy / _FIRST_SEGMENT).write_bytes(b"")
    expect("neither the segment nor" in log_tool.run("dump", copy, code=log_tool.DAMAGE), "the gap is not shown")
    topic.check(broker.start())


def _fill(path):
    with path.open("wb", buffering=0) as file:
        size = 0
        for step in (1 << 26, 1 << 20, 1 << 12):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step


@case(brokers=("pelton",), long=True)
def another_process_fills_the_disk(context):
    """The acknowledged records stay readable, also after a kill, and reach their segments when there is space."""
    with loop_mount.mounted(context.folder("disk")) as root:
        broker = context.own_unstarted()
        broker.start(context.overrides | _SETTINGS, data_dir=root / "data")
        topic = _Topic(broker)
        for is_killed in (False, True):
            topic.produce_until_in_tails(broker)
            with Connection(broker.port) as connection:
                values = topic.produce(connection, size=10_000)
            _fill(root / "filler")
            time.sleep(4)
            topic.check(broker)
            if is_killed:
                broker.kill9()
            (root / "filler").unlink()
            if is_killed:
                broker.start()
            for index, value in enumerate(values):
                segment = broker.data_dir / f"{topic.name}-{index}" / _FIRST_SEGMENT
                await_that(lambda value=value, path=segment: value in path.read_bytes(), f"{segment} lacks a record")
            topic.check(broker)
            await_that(lambda: journals.are_empty(broker.data_dir), "the entries are still live")
        broker.stop()


@case(brokers=("pelton",))
def shards_share_writes(context):
    """A request for the partitions of 32 shards takes one write to each of 2 journals, which survive a power loss."""
    broker = context.own(_SETTINGS | metrics.listener() | {"pelton.shards": 32})
    topic = _Topic(broker, partitions=64)
    topic.produce_until_journaled(broker)
    expect_equal(len(journals.live(broker.data_dir)), 2, "journals")
    counts = []
    with Connection(broker.port) as connection:
        for _ in range(10):
            before = metrics.value(broker, "pelton_journal_writes_total")
            topic.produce(connection)
            counts.append(metrics.value(broker, "pelton_journal_writes_total") - before)
    # The wait for a stalled shard is limited, so some requests need more writes on a busy machine.
    expect_equal(min(counts), 2, f"the fewest journal writes for a request, of {counts}")
    topic.lose_power(broker)
    topic.check(broker.start())
    topic.produce_until_journaled(broker)
    broker.stop()
    expect_equal(journals.live(broker.data_dir), [], "journals after a clean shutdown")


def _lose_new_topic(broker):
    """Returns a topic that only the journal of the killed broker has."""
    for attempt in range(_ATTEMPTS):
        _Topic(broker, f"earlier-{attempt}").produce_until_journaled(broker)
        topic = _Topic(broker, f"new-{attempt}")
        with Connection(broker.port) as connection:
            topic.produce(connection)
        broker.kill9()
        if journals.cut_unsynced_tails(broker.data_dir, topic.name) == dict.fromkeys(range(_PARTITIONS), 0):
            for index in range(_PARTITIONS):
                shutil.rmtree(broker.data_dir / f"{topic.name}-{index}")
            return topic
        broker.start()
    raise AssertionError("the new partitions were always synced before the kill")


@case(brokers=("pelton",))
def new_partitions(context):
    """The broker and the repair both rebuild new partitions whose directories a power loss has taken."""
    for repairs in (False, True):
        broker = context.own(_SETTINGS)
        topic = _lose_new_topic(broker)
        (broker.data_dir / f"{topic.name}-0").write_text("e2fsck has left this file")
        report = log_tool.run("verify", broker.data_dir)
        expect_equal(report.count("rebuild the directory from the journal"), _PARTITIONS, f"leftovers in {report}")
        if repairs:
            log_tool.run("repair", broker.data_dir, "--execute")
            expect_equal(journals.live(broker.data_dir), [], "journals after the repair")
        topic.check(broker.start())


@case(brokers=("pelton",))
def emptied_directory(context):
    """After `rm -rf dir/*` the broker starts without topics, and the hidden journal is set aside."""
    broker = context.own(_SETTINGS)
    _lose_new_topic(broker)
    for path in broker.data_dir.glob("[!.]*"):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()
    broker.start()
    expect_equal(list(broker.data_dir.glob("new-*")), [], "directories of the removed topic")
    expect_equal((len(journals.live(broker.data_dir)), len(journals.set_aside(broker.data_dir))), (0, 1), "journals")


@case(brokers=("pelton",))
def deleted_topic(context):
    """Journal entries bring no deleted topic back, and they add nothing to a new topic with its name."""
    broker = context.own(_SETTINGS)
    kept, *deleted = (_Topic(broker, name) for name in ("kept", "gone", "again"))
    for topic in deleted:
        topic.produce_until_journaled(broker)
    with Connection(broker.port) as connection:
        request = {"TimeoutMs": 30000, "Topics": [{"Name": topic.name} for topic in deleted]}
        errors = [each["ErrorCode"] for each in connection.call("DeleteTopics", 6, request)["Responses"]]
        expect_equal(errors, [0, 0], "errors of DeleteTopics")
    again = _Topic(broker, "again")
    kept.lose_power(broker)
    broker.start()
    kept.check(broker)
    again.check(broker)
    with Connection(broker.port) as connection:
        names = {topic["Name"] for topic in connection.call("Metadata", 12, {"Topics": None})["Topics"]}
    expect_equal(names, {"kept", "again"}, "topics")
    expect_equal(list(broker.data_dir.glob("gone-[0-9]")), [], "directories of the deleted topic")


def _expect_fallback(context, order):
    """Checks that every acknowledgement follows syncs of its segments while the disk has the fault."""
    with mounted_disk(context) as disk:
        disk.order(order)
        broker = context.own_unstarted().start(context.overrides | _SETTINGS, data_dir=disk.path / "data")
        topic = _Topic(broker)
        segments = {f"data/{topic.name}-{index}/{_FIRST_SEGMENT}" for index in range(_PARTITIONS)}
        with Connection(broker.port) as connection:
            for _ in range(8):
                disk.take_synced()
                topic.produce(connection)
                expect_equal(segments - disk.take_synced(), set(), "segments that were acknowledged without a sync")
        await_log(broker, "journal")
        broker.kill9()
        topic.check(broker.start())
        broker.stop()
        # As a control, the same file system gets journals once the fault is gone.
        disk.order()
        topic.produce_until_journaled(broker.start())
        broker.kill9()


@case(brokers=("pelton",))
def without_direct_io(context):
    """On a file system that rejects O_DIRECT, acknowledgements wait for syncs of the segments."""
    _expect_fallback(context, "no-direct-io")


@case(brokers=("pelton",))
def without_space(context):
    """If the disk has no space for a journal, acknowledgements wait for syncs of the segments."""
    _expect_fallback(context, "enospc-write=*/.journal.*")


@case(brokers=("pelton",))
def directory_without_journals(context):
    """A directory that commit 0ab409d left after a kill opens unchanged, gets journals, and survives a power loss."""
    broker = context.own_unstarted()
    with tarfile.open(stored_data.ARCHIVES / "0ab409d" / "killed.tar.xz") as files:
        files.extractall(broker.work_dir)
    state = stored_state.StoredState(**json.loads((broker.work_dir / stored_data.STATE_FILE).read_text()))
    broker.start(state.settings | _SETTINGS)
    with Connection(broker.port) as connection:
        stored_comparison.compare(connection, state)
    topic = _Topic(broker)
    topic.lose_power(broker)
    topic.check(broker.start())
    with Connection(broker.port) as connection:
        connection.call("DeleteTopics", 6, {"TimeoutMs": 30000, "Topics": [{"Name": topic.name}]})
        stored_comparison.compare(connection, state)


def _start_on_kafka_directory(context):
    kafka = context.own(kind="kafka")
    topic = _Topic(kafka)
    kafka.stop()
    return kafka, context.own_unstarted().start(context.overrides | _SETTINGS, data_dir=kafka.data_dir), topic


@case(long=True, brokers=("pelton",))
def kafka_opens_the_directory(context):
    """Apache Kafka finds every record after a clean shutdown and after a kill of an idle broker. So does Pelton."""
    kafka, pelton, topic = _start_on_kafka_directory(context)
    for stop in (pelton.stop, pelton.kill9):
        topic.produce_until_journaled(pelton)
        if stop == pelton.kill9:
            journals.await_written(pelton.data_dir)
        stop()
        topic.check(kafka.start())
        kafka.stop()
        topic.check(pelton.start())


@case(long=True, brokers=("pelton",))
def kafka_has_run_in_between(context):
    """Apache Kafka has reused offsets that a power loss removed, so the journals are set aside and not replayed."""
    kafka, pelton, topic = _start_on_kafka_directory(context)
    topic.produce_until_journaled(pelton)
    with Connection(pelton.port) as connection:
        for _ in range(5):
            topic.produce(connection)
    removed = topic.lose_power(pelton)
    last_offset = len(topic.values[0]) - 1
    contents = sorted(path.read_bytes() for path in journals.live(pelton.data_dir))
    for index, offset in removed.items():
        del topic.values[index][offset:]
    topic.check(kafka.start())
    with Connection(kafka.port) as connection:
        topic.produce(connection)
    kafka.stop()
    for _ in range(2):
        topic.check(pelton.start())
        pelton.stop()
        kept = sorted(path.read_bytes() for path in journals.set_aside(pelton.data_dir))
        expect(kept and all(content in contents for content in kept), "the journals were not kept unchanged")
    lines = [line for line in pelton.log_file.read_text().splitlines() if "journal" in line]
    for index in removed:
        logged = any(f"{topic.name}-{index}" in line and f" {last_offset}" in line for line in lines)
        expect(logged, f"the offsets of partition {index}, up to {last_offset}, are not in the log: {lines}")
