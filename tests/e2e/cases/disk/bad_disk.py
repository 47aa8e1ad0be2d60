"""Disks that fail or are slow (a FUSE file system that does so on order): a disk's error and a client's are told
apart, what is healthy goes on, and a slow read holds up nobody else. With each send path."""

import contextlib
import functools
import os
import select
import signal
import ssl
import time

from tests.e2e.case import Impossible, await_log, await_that, case, expect, expect_equal
from tests.support import log_tool, processes, wire
from tests.support.bad_disk import BadDisk
from tests.support.certificates import Authority, tls_settings
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader, read_whole

_STORAGE_ERROR = 56
_PATHS = ("auto", "sendfile", "splice", "copy")
_UNBLOCKED = ("auto", "splice", "copy")  # sendfile, forced, waits for the disk


@contextlib.contextmanager
def mounted_disk(context):
    """For other files too."""
    try:
        disk = BadDisk(context.folder("disk")).__enter__()
    except OSError as problem:
        raise Impossible(f"no FUSE file system can be mounted: {problem}") from None
    try:
        yield disk
    finally:
        disk.__exit__()


def _start(context, disk, overrides, tls_port=None):
    broker = context.own_unstarted()
    if tls_port:
        identity = Authority(context.folder("certificates")).issue("broker")
        overrides = overrides | tls_settings(broker, tls_port, identity) | {"pelton.tls.kernel.offload": "off"}
    broker.start(context.overrides | {"socket.send.buffer.bytes": 65536} | overrides,
                 data_dir=disk.path / f"data-{broker.port}")
    return broker


def _two_logs(broker, connection, name):
    """60 batches that are not in the page cache any more once it is dropped, and 20 that stay there."""
    topic_id = connection.create_topic(name, 2)
    cold = KnownLog(connection, topic_id, 60)
    hot = KnownLog(connection, topic_id, 20, partition=1, seed=2)
    read_whole(broker.port, hot)
    return cold, hot


def _cool(disk, broker, topic, files="*.log"):
    """Of the two logs the first is on the disk alone from now on, and the second in the page cache."""
    disk.drop_cache(f"{broker.data_dir.name}/{topic}-0/{files}")
    disk.hold_cache(f"{broker.data_dir.name}/{topic}-1/*")


def _hold_reads(disk, connection, hot):
    """Holds all further reads, and returns the count of earlier ones. The fast disk lets the kernel cache no name, so a
    periodic lookup that is in progress would lose the names that it has just loaded. It gets time to finish while the
    disk is only a little slow."""
    disk.order("slow-read=1")
    _fetch_for(connection, hot, 0.1)
    earlier = disk.stepped_reads()
    disk.order(f"stepped-read={earlier}")
    return earlier


def _step_through_reads(disk, earlier, steps, fetch):
    """Releases each read only after a whole call of fetch(), which therefore fails if the shard waits for a read.
    Returns the number of those reads, and leaves the disk fast."""
    await_that(lambda: disk.stepped_reads() > earlier, "nothing is read from the disk")
    for _ in range(steps):
        arrived = disk.stepped_reads()
        fetch()
        disk.order(f"stepped-read={arrived}")
    disk.order()
    return arrived - earlier


def _error(connection, log):
    return connection.fetch(log.topic_id, log.partition, 0, max_wait=0)["ErrorCode"]


def _expect_unreadable(broker, log):
    """A fetch is an error, or its connection ends: the answer had begun when the disk did not give more. The first
    batches may be served before that, because a pipe or a socket can keep their pages in the cache."""
    with Connection(broker.port) as connection, contextlib.suppress(ConnectionError):
        offset = 0
        while not (answer := connection.fetch(log.topic_id, log.partition, offset, max_wait=0))["ErrorCode"]:
            records, begin = answer["Records"], log.batch_start[offset]
            expect(records and log.stored.startswith(records, begin), f"wrong bytes or none at offset {offset}")
            offset = log.batch_start.index(begin + len(records))
            expect(offset < log.count, "the whole log was read")
        expect_equal(answer["ErrorCode"], _STORAGE_ERROR, "a fetch that cannot be read")


def _produced(connection, log):
    return connection.produce(log.topic_id, log.partition, batch([(b"k", b"v")]))["ErrorCode"]


@case(brokers=("pelton",))
def reads_that_fail(context):
    """EIO in the middle of answers, beside clients that reset, in the only directory, which has the metadata log and so
    cannot go offline (another does: log_dirs.one_fails_at_reads): the answers end behind correct bytes, others are an
    error, what the page cache holds is read on, records are taken, and all is as before when the disk is."""
    with mounted_disk(context) as disk:
        for path in _PATHS:
            broker = _start(context, disk, {"pelton.fetch.send.path": path})
            with Connection(broker.port) as connection:
                cold, hot = _two_logs(broker, connection, path)
                readers = [SlowReader(broker.port, cold) for _ in range(8)]
                for reader in readers:
                    expect(reader.read(30_000), "closed before anything is wrong")
                _cool(disk, broker, path)
                disk.order("eio-read")
                for reader in readers[4:]:
                    reader.reset()
                cut = [reader.finish() for reader in readers[:4]]
                for reader in readers[:4]:
                    reader.close()
                expect(all(not whole for _, whole in cut), "bytes that the disk did not give were sent")
                _expect_unreadable(broker, cold)
                answer = connection.fetch(cold.topic_id, 0, 25, max_wait=0)
                expect_equal(answer["ErrorCode"], _STORAGE_ERROR, "an offset that cannot be looked up")
                read_whole(broker.port, hot)
                disk.order()
                read_whole(broker.port, cold)
                for log in (cold, hot):
                    expect_equal(_produced(connection, log), 0, "produced after reads that failed")
            await_log(broker, "could not be read from disk", f"{path}-0 could not be read: ")
            expect(" failed: " not in broker.log_tail(60), "a log is said to have failed")
            context.note(f"{path}: cut behind {[size for size, _ in cut]} bytes")
            broker.stop()


@case(brokers=("pelton",))
def syncs_that_fail(context):
    """A sync fails while the log's bytes are on the way to slow readers: they get whole responses; the log is
    offline until a restart, which finds all that was acknowledged; the other log goes on."""
    with mounted_disk(context) as disk:
        for path in _PATHS:
            broker = _start(context, disk, {"pelton.fetch.send.path": path})
            with Connection(broker.port) as connection:
                good, failing = _two_logs(broker, connection, path)
                readers = [SlowReader(broker.port, failing) for _ in range(4)]
                for number, reader in enumerate(readers):
                    expect(reader.read(10_000 * (number + 1)), "closed before anything is wrong")
                disk.order("eio-sync")
                expect_equal(_produced(connection, failing), _STORAGE_ERROR, "a sync that fails")
                disk.order()
                for what in (_error, _produced):
                    expect_equal(what(connection, failing), _STORAGE_ERROR, "after a sync that failed")
                results = [reader.finish() for reader in readers]
                for reader in readers:
                    reader.close()
                expect_equal(results, [(len(failing.stored), True)] * 4, f"{path}: the responses that were in flight")
                read_whole(broker.port, good)
                expect_equal(_produced(connection, good), 0, "the other log")
            status = log_tool.cluster_status(broker.bootstrap)
            expect(f"Offline partitions: 1, including {path}-1" in status, status)
            broker.kill9()
            broker.start()
            for log in (good, failing):
                read_whole(broker.port, log, max_bytes=500_000)
            with Connection(broker.port) as connection:
                expect_equal(_produced(connection, failing), 0, "after a restart")
            broker.close()


@case(smoke=True, brokers=("pelton",))
def stop_before_a_sync_has_ended(context):
    """SIGTERM while an append is on its way to the disk: nobody is let in any more, the append is acknowledged once it
    is there, and a restart has it."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk, {})
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("stop")
            expect_equal(connection.produce(topic_id, 0, batch([(b"k", b"1")]))["ErrorCode"], 0, "the first record")
            (segment,) = broker.data_dir.glob("stop-0/*.log")
            before = segment.stat().st_size
            disk.order("held-sync")
            connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
                {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": batch([(b"k", b"2")])}]}]})
            await_that(lambda: segment.stat().st_size > before, "the second record is not written")
            os.kill(broker.pid, signal.SIGTERM)
            await_that(lambda: _refused(broker.port), "connections are accepted after SIGTERM")
            expect(broker.alive(), "the broker has not waited for the sync")
            disk.order()
            answer = connection.receive()["Responses"][0]["PartitionResponses"][0]
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, 1), "the append that was under way")
        expect_equal(broker.wait(), 0, "exit code")
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(connection.fetch(topic_id, 0, 0)["HighWatermark"], 2, "records after the restart")
        broker.stop()


@case(brokers=("pelton",))
def retry_after_a_topic_becomes_synced(context):
    """A batch that was committed from the page cache is acknowledged to its retry only once it is durable."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk, {"metadata.log.dir": context.folder("metadata")})
        with Connection(broker.port) as producer, Connection(broker.port) as admin:
            topic_id = producer.create_topic("retried", 1, {"flush.messages": 2**63 - 1})
            records = batch([(b"k", b"1")], producer_id=7, producer_epoch=0, sequence=0)
            expect_equal(producer.produce(topic_id, 0, records)["ErrorCode"], 0, "the first attempt")
            disk.order("held-sync")
            configs = [{"Name": "flush.messages", "ConfigOperation": 0, "Value": "1"}]
            altered = admin.call("IncrementalAlterConfigs", 1, {"Resources": [
                {"ResourceType": 2, "ResourceName": "retried", "Configs": configs}]})
            expect_equal(altered["Responses"][0]["ErrorCode"], 0, "the change of flush.messages")
            retry = {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
                {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": records}]}]}
            producer.send("Produce", 13, retry)
            early, _, _ = select.select([producer.socket], [], [], 1)
            disk.order()
            expect_equal(early, [], "responses while the sync is held")
            answer = producer.receive()["Responses"][0]["PartitionResponses"][0]
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, 0), "the retry")
        broker.stop()


@case(brokers=("pelton",))
def journal_writes_that_take_long(context):
    """While the disk holds a write of the commit journal, the record is not acknowledged and the shard still serves."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk, {})
        with Connection(broker.port) as producer, Connection(broker.port) as consumer:
            topic_id = producer.create_topic("held")

            def is_journaled():
                producer.produce(topic_id, 0, batch([(b"k", b"1")]))
                return any(b"held-0" in path.read_bytes() for path in broker.data_dir.glob(".journal.*"))

            await_that(is_journaled, "no record reaches the journal")
            committed = consumer.fetch(topic_id, 0, 0)["HighWatermark"]
            (segment,) = broker.data_dir.glob("held-0/*.log")
            before = segment.stat().st_size
            disk.order("held-sync")
            producer.send("Produce", 13, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
                {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": batch([(b"k", b"2")])}]}]})
            await_that(lambda: segment.stat().st_size > before, "the record is not written")
            for _ in range(10):
                expect_equal(consumer.fetch(topic_id, 0, committed, max_wait=0)["HighWatermark"], committed, "records")
            disk.order()
            expect_equal(producer.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "the append")
        broker.stop()


def _refused(port):
    try:
        wire.connect(port).close()
    except ConnectionRefusedError:
        return True
    except ConnectionResetError:  # it came while the listener was closed
        pass
    return False


@case(brokers=("pelton",))
def reads_that_take_long(context):
    """One shard, with each send path that does not wait for the disk: while a client is sent what is not in the page
    cache, another client's fetch is answered during every read of the disk. With `auto`, one more
    client is sent a cold log of its own over TLS in user space, which is the same with every path; and `auto` is
    tried with both ways of asking the page cache."""
    with mounted_disk(context) as disk:
        for path, probe in [*((path, "auto") for path in _UNBLOCKED), ("auto", "mincore")]:
            tls_port = processes.free_port() if path == probe == "auto" else None
            broker = _start(context, disk, {"pelton.fetch.send.path": path, "pelton.page.cache.probe": probe,
                                            "pelton.shards": 1}, tls_port)
            with Connection(broker.port) as connection, contextlib.ExitStack() as opened:
                cold, hot = _two_logs(broker, connection, path)
                logs = {broker.port: cold}
                if tls_port:
                    logs[tls_port] = KnownLog(connection, connection.create_topic("tls"), cold.count)
                _fetch_for(connection, hot, 1)
                if tls_port:
                    _cool(disk, broker, "tls")
                _cool(disk, broker, path)
                earlier = _hold_reads(disk, connection, hot)
                readers = [SlowReader(port, log, receive_buffer=1 << 20, tls=port == tls_port)
                           for port, log in logs.items()]
                for reader in readers:
                    opened.enter_context(reader.socket).setblocking(False)
                fetch = functools.partial(_fetch_for, connection, hot, 0.05, readers)
                held = _step_through_reads(disk, earlier, 20, fetch)
                for reader in readers:
                    reader.socket.settimeout(60)
                    expect_equal(reader.finish(), (len(cold.stored), True), "a cold reader's answer in the end")
            context.note(f"{path}, {probe}: {held} reads were held")
            broker.stop()


def _await_retention_pass(connection):
    """Waits for a whole retention pass. The first one verifies the indexes, and FUSE cannot tell a lookup in progress
    that the files which it has already read were evicted."""
    topic_id = connection.create_topic("expiring", 1, {"retention.ms": 1})
    for offset in range(2):
        expect_equal(connection.produce(topic_id, 0, batch([(b"k", b"v")]))["ErrorCode"], 0, "produce")
        await_that(lambda: connection.fetch(topic_id, 0, offset + 1, max_wait=0)["LogStartOffset"] > offset,
                   "retention does not run")


@case(brokers=("pelton",))
def lookups_that_take_long(context):
    """One shard, and of a log that nobody has used since the start neither inodes nor indexes nor records are in
    memory: while an offset and a time are looked up, the first records are appended, and retention looks at the log,
    another client's fetch is answered during every read of the disk.
    Both are found, and the records are in the log in their order."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk, {"pelton.shards": 1, "log.retention.check.interval.ms": 500})
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("cold", 2, {"segment.bytes": 1 << 20})
            cold, hot = KnownLog(connection, topic_id, 60), KnownLog(connection, topic_id, 20, partition=1, seed=2)
        broker.stop()
        broker.start()
        with Connection(broker.port) as connection, Connection(broker.port, timeout=60) as asking, \
                Connection(broker.port, timeout=60) as producing:
            _await_retention_pass(connection)
            read_whole(broker.port, hot)
            _fetch_for(connection, hot, 0.5)
            _cool(disk, broker, "cold", "*")
            earlier = _hold_reads(disk, connection, hot)
            asking.socket.sendall(cold.request(25, 1000))
            asking.send("ListOffsets", 7, {"ReplicaId": -1, "Topics": [
                {"Name": "cold", "Partitions": [{"PartitionIndex": 0, "Timestamp": 1}]}]})
            for value in range(3):
                producing.send("Produce", 13, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [
                    {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": batch([(b"k", b"%d" % value)])}]}]})
            # A step lasts as long as the retention check interval.
            held = _step_through_reads(disk, earlier, 20, lambda: _fetch_for(connection, hot, 0.5))
            appended = [producing.receive()["Responses"][0]["PartitionResponses"][0] for _ in range(3)]
            got = cold.check(wire.receive(asking.socket), True, 25)
            (found,) = asking.receive()["Topics"][0]["Partitions"]
        expect_equal(got, cold.batch_start[26] - cold.batch_start[25], "bytes of the batch that was asked for")
        expect_equal((found["ErrorCode"], found["Offset"]), (0, 0), "the first record by time")
        expect_equal([(each["ErrorCode"], each["BaseOffset"]) for each in appended], [(0, 60), (0, 61), (0, 62)],
                     "records appended behind the cold end")
        context.note(f"{held} reads were held")


@case(brokers=("pelton",))
def syncs_beside_slow_reads(context):
    """One shard, no read of the disk ends, and more readers wait for it than the kernel has workers for
    files: records are synced and acknowledged meanwhile, with each path that does not wait."""
    with mounted_disk(context) as disk:
        for path in _UNBLOCKED:
            broker = _start(context, disk, {"pelton.fetch.send.path": path, "pelton.shards": 1})
            with Connection(broker.port) as connection:
                cold, hot = _two_logs(broker, connection, path)
                _cool(disk, broker, path)
                disk.order("held-read")
                readers = [SlowReader(broker.port, cold, offset=3 * number, receive_buffer=1 << 20)
                           for number in range(19)]
                for _ in range(20):
                    time.sleep(0.1)
                    expect_equal(_produced(connection, hot), 0, "produced")
                disk.order()
                for reader in readers:
                    wanted = len(cold.stored) - cold.batch_start[reader.offset]
                    expect_equal(reader.finish(), (wanted, True), f"the response from offset {reader.offset}")
                    reader.close()
            broker.stop()


@case(smoke=True, brokers=("pelton",))
def checkpoints_that_take_long(context):
    """One shard, and the rename of a checkpoint does not end, as on ext4 while the disk's queue is long: records are
    acknowledged meanwhile, and the checkpoint has them afterwards."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk, {"pelton.shards": 1, "log.flush.offset.checkpoint.interval.ms": 100})
        checkpoint = disk.below / broker.data_dir.name / "recovery-point-offset-checkpoint"
        with Connection(broker.port) as connection:
            log = KnownLog(connection, connection.create_topic("held"), 1)
            await_that(lambda: checkpoint.exists() and "held 0 " in checkpoint.read_text(), "no checkpoint is written")
            disk.order("held-rename")
            try:
                # A checkpoint is written only after a change.
                expect_equal(_produced(connection, log), 0, "produced")
                await_that(lambda: _stays(checkpoint.parent, "*-checkpoint.tmp"), "no rename is held")
                for _ in range(20):
                    answer = connection.produce(log.topic_id, 0, batch([(b"k", b"v")]))
                    expect_equal(answer["ErrorCode"], 0, "produced")
            finally:
                disk.order()
            await_that(lambda: f"held 0 {answer['BaseOffset'] + 1}\n" in checkpoint.read_text(), "the next checkpoint")
        broker.stop()


def _stays(folder, pattern):
    """Whether such a file is there for some rounds of checkpoints."""
    found = list(folder.glob(pattern))
    time.sleep(0.5)
    return any(each.exists() for each in found)


def _fetch_for(connection, log, seconds, readers=()):
    """Fetches at least once, and until the time is over. Between the fetches, the readers take what has arrived."""
    end = time.monotonic() + seconds
    while True:
        expect_equal(connection.fetch(log.topic_id, log.partition, 10, max_wait=0)["ErrorCode"], 0, "a hot fetch")
        for reader in readers:
            with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError):
                reader.data += reader.socket.recv(1 << 20)
        if time.monotonic() >= end:
            return
        time.sleep(0.005)
