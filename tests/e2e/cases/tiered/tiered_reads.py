"""Fetch, ShareFetch and ListOffsets for records that are only in the object store."""

import concurrent.futures
import contextlib
import fcntl
import functools
import itertools
import json
import os
import pathlib
import signal
import socket
import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import kafka_codec, log_tool, metrics, page_cache, share_member, tiered, transactional
from tests.support.connection import Connection, batches
from tests.support.status import items as status_items
from tests.support.status import provoke
from tests.support.tiered import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, LATEST_TIERED, PER_SEGMENT, Topic

_PELTON = ("pelton",)
_OFFSET_OUT_OF_RANGE, _REQUEST_TIMED_OUT, _KAFKA_STORAGE_ERROR = 1, 7, 56
# A fetch then gets its records in one attempt.
_PATIENT = {"remote.fetch.max.wait.ms": 60_000}
# Segments are then cut into chunks of 64 KiB.
_SMALL_CACHE = {"pelton.shards": 2, "pelton.remote.cache.bytes": 4 << 20}
_MANY_SHARDS = {"pelton.shards": 16, "pelton.remote.cache.bytes": 42 << 20, "remote.fetch.max.wait.ms": 50}


def _fetch_request(topic, offsets, max_bytes=1 << 20, **fields):
    rows = [{"Partition": index, "FetchOffset": at, "PartitionMaxBytes": max_bytes} for index, at in offsets.items()]
    return {"MinBytes": 1, "SessionEpoch": -1, "Topics": [{"TopicId": topic.id, "Partitions": rows}]} | fields


def _fetch(topic, offsets, **fields):
    return topic.call("Fetch", 17, _fetch_request(topic, offsets, **fields))["Responses"][0]["Partitions"]


def _search_request(topic, timestamp, timeout_ms=60_000):
    topics = [{"Name": topic.name, "Partitions": [{"Timestamp": timestamp}]}]
    return {"ReplicaId": -1, "TimeoutMs": timeout_ms, "Topics": topics}


def _search_error(topic, timestamp, timeout_ms=60_000):
    response = topic.call("ListOffsets", 11, _search_request(topic, timestamp, timeout_ms))
    return response["Topics"][0]["Partitions"][0]["ErrorCode"]


def _cache_links(broker):
    """Yields the broker's descriptors of files that have no name."""
    for link in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if link.readlink().name.startswith(("#", ".temporary-")):
                yield link


def _cache_files(broker):
    """Returns their sizes at one instant. A file has two descriptors during its download."""
    os.kill(broker.pid, signal.SIGSTOP)
    try:
        os.waitid(os.P_PID, broker.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        return list({status.st_ino: status.st_size for status in map(os.stat, _cache_links(broker))}.values())
    finally:
        os.kill(broker.pid, signal.SIGCONT)


@contextlib.contextmanager
def _stalled(paths):
    """Takes leases that make every open() of the files wait. Yields a function that counts the requested files."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(path.open("rb")) for path in paths]
        for file in files:
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # Unlike SIGIO, it is ignored by default.
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield lambda: sum(fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK for file in files)


@case(brokers=_PELTON)
def offsets_and_times(context):
    """Reads and searches find batches of several records and sizes at every place in a chunk."""
    topic = Topic(tiered.own_broker(context, _PATIENT | _SMALL_CACHE), "history")
    expect_equal(topic.offset(LATEST_TIERED), -1, "the last tiered offset of an empty topic")
    start_ms, count = int(time.time() * 1000) - 60_000, 300
    with Connection(topic.broker.port) as connection:
        for number in range(count):
            records = [(None, bytes([number % 256]) * (8_000 if number % 3 == 0 else 50))] * 3
            connection.produce(topic.id, 0, kafka_codec.batch(records, timestamp=start_ms + 10 * number))
        await_that(lambda: topic.offset(EARLIEST_LOCAL) > 2 * count, "two segments are not tiered")
        local = topic.offset(EARLIEST_LOCAL)
        found = [topic.offset(kind) for kind in (EARLIEST, LATEST_TIERED, EARLIEST_PENDING)]
        expect_equal(found, [0, local - 1, local], "the earliest, last tiered and first pending offsets")
        for number in range(count - 1, -1, -7):
            expect_equal(topic.offset(start_ms + 10 * number - 5), 3 * number, "the offset of a time")
        expect_equal(topic.offset(start_ms + 10 * count), -1, "the offset of a later time")
        for offset in range(3 * count - 1, -1, -2):
            response = connection.call("Fetch", 17, _fetch_request(topic, {0: offset}, max_bytes=1))
            records = response["Responses"][0]["Partitions"][0]["Records"]
            expect_equal(batches(records), [(offset - offset % 3, 3)], f"the batch of offset {offset}")
        read = [(batch["base"], batch["records"][2][4][-1]) for batch in connection.read_log(topic.id)]
        expect_equal(read, [(3 * number, number % 256) for number in range(count)], "the batches")
    rows = [{"Name": topic.name, "Partitions": [{"Offset": 100}]}]
    topic.call("DeleteRecords", 2, {"Topics": rows, "TimeoutMs": 30_000})
    expect_equal(topic.offset(0), 100, "the first offset after DeleteRecords")
    expect_equal(_fetch(topic, {0: 99})[0]["ErrorCode"], _OFFSET_OUT_OF_RANGE, "the error below the log start")


@case(brokers=_PELTON)
def largest_timestamp(context):
    """The first record with the largest timestamp is found in either tier, and is never a deleted one."""
    topic = Topic(tiered.own_broker(context), "unordered")
    times = [10, 9000, 20, 700, 30, 701, 40, 500, 500]
    for timestamp in times:
        topic.write(1, timestamp=timestamp)
    topic.await_offset(EARLIEST_LOCAL, 8)
    for start in range(len(times)):
        rows = [{"Name": topic.name, "Partitions": [{"Offset": start}]}]
        topic.call("DeleteRecords", 2, {"Topics": rows, "TimeoutMs": 30_000})
        wanted = times.index(max(times[start:]), start)
        expect_equal(topic.offset(tiered.MAX_TIMESTAMP), wanted, f"the result with log start {start}")
    topic.write(3, timestamp=600)
    end = topic.write(1, timestamp=601)
    for local_start in (end - 1, end):
        topic.await_offset(EARLIEST_LOCAL, local_start)
        expect_equal(topic.offset(tiered.MAX_TIMESTAMP), end - 1, f"the result with local start {local_start}")
        topic.configure({"local.retention.ms": 1})


@case(brokers=_PELTON)
def stalled_store(context):
    """Downloads run in parallel and outlive their fetch. Neither local reads nor shutdown wait for them."""
    broker = tiered.own_broker(context, {"pelton.shards": 2, "remote.fetch.max.wait.ms": 50})
    topic = Topic(broker, "stalled", partitions=2)
    end, other_end = topic.fill(7), topic.fill(1, partition=1)
    with _stalled(topic.objects(".log")) as requested:
        rows = _fetch(topic, {0: 0, 1: 0}, MaxWaitMs=600_000)
        expect_equal([(row["ErrorCode"], row["Records"]) for row in rows], [(0, b"")] * 2, "the response")
        await_equal(requested, 6, "downloads for two partitions and for four segments of read-ahead")
        rows = _fetch(topic, {0: 0, 1: other_end - 1})
        expect_equal(batches(rows[1]["Records"]), [(other_end - 1, 1)], "the local batches beside a remote partition")
        expect_equal(_search_error(topic, 0, timeout_ms=20), _REQUEST_TIMED_OUT, "the error of a search")
    await_equal(lambda: sum(size > 1_000_000 for size in _cache_files(broker)), 6, "downloads without a fetch")
    topic.expect_values(0, end)
    topic.fill(1, partition=1)
    with Connection(broker.port) as connection, _stalled(topic.objects(".log")) as requested:
        connection.send("Fetch", 17, _fetch_request(topic, {1: PER_SEGMENT}))
        await_equal(requested, 1, "downloads")
        broker.stop()


def _expect_read_ahead(broker):
    """A consumer that has to wait a second time gets remote.log.reader.threads downloads, across segments."""
    topic = Topic(broker, "sequential")
    end = topic.fill(13)
    with _stalled(topic.objects(".log")[1:]) as requested:
        topic.expect_values(0, PER_SEGMENT)
        await_equal(requested, 4, "downloads after the first miss")
        _fetch(topic, {0: PER_SEGMENT})
        await_equal(requested, 10, "downloads after the second miss")
    topic.expect_values(PER_SEGMENT, end)


@case(brokers=_PELTON)
def read_ahead_grows(context):
    _expect_read_ahead(tiered.own_broker(context, {"pelton.shards": 1, "remote.fetch.max.wait.ms": 50}))


@case(brokers=_PELTON)
def read_ahead_on_many_shards(context):
    """An equal share of the cache or of its descriptors would not hold the downloads."""
    broker = context.own_unstarted()
    broker.runner, broker.bucket = ("prlimit", "--nofile=4096:4096"), context.folder("bucket")
    broker.start(tiered.settings(broker.bucket) | _MANY_SHARDS)
    _expect_read_ahead(broker)


@case(long=True, brokers=_PELTON)
def idle_shards_release_the_cache(context):
    topic = Topic(tiered.own_broker(context, _MANY_SHARDS), "earlier", partitions=7)
    for partition in range(7):
        topic.expect_values(0, topic.fill(6, partition), partition)
    expect_equal(len(_cache_files(topic.broker)), 42, "files in a cache that holds 44")
    _expect_read_ahead(topic.broker)


@case(brokers=_PELTON)
def transactions_and_share_groups(context):
    """The abort markers are in the same segment, many segments later, and in a local segment."""
    settings = {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
    settings |= {"transaction.state.log.num.partitions": 1} | share_member.QUICK_ASSIGNMENT
    topic = Topic(tiered.own_broker(context, _PATIENT | settings), "orders")
    with Connection(topic.broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        producers = {}
        for name in ("near", "far", "local", "committed"):
            producers[name] = transactional.Producer(transactional.checked_calls(connection), name)
            producers[name].init()
            producers[name].produce(topic.name, 0, name.encode())
        wanted = [b"committed"]
        for name, records in (("near", 0), ("committed", 4), ("far", 44), ("local", 5)):
            end = topic.write(records)
            wanted += map(tiered.value, range(end - records, end))
            producers[name].end(name == "committed")
            transactional.wait_until_ended(connection, name)
        topic.await_offset(EARLIEST_LOCAL, end - 1)
        read = [value for _, value in transactional.read_committed(connection, topic.id)]
        expect(read == wanted, f"read_committed gives {[value[:10] for value in read]}")
        page_cache.drop(_cache_links(topic.broker))
        read = [value for _, value in transactional.read_committed(connection, topic.id)]
        expect(read == wanted, "read_committed gives other records when the cache files are not in memory")
        queue_id = connection.create_topic("dlq.orders", 1, {"errors.deadletterqueue.group.enable": "true"})
    topic.broker.stop()
    topic.broker.start(_SMALL_CACHE)
    with Connection(topic.broker.port) as connection:
        configs = {"share.auto.offset.reset": "by_duration:PT1H", "share.isolation.level": "read_committed"}
        configs |= {"errors.deadletterqueue.topic.name": "dlq.orders"}
        configs |= {"errors.deadletterqueue.copy.record.enable": "true"}
        share_member.configure_group(connection, "workers", configs)
        member = share_member.ShareMember(connection, "workers").join(topic.name)
        read = [each.value for each in member.receive(topic.id, len(wanted))]
        expect(read == wanted, f"the share group gets {[value[:10] for value in read]}")
        expect_equal(member.acknowledge(topic.id, [(3, 3, share_member.REJECT)]), 0, "the error of a rejection")
        await_equal(lambda: share_member.dead_letters(connection, queue_id), [(3, b"committed")], "dead letters")


@case(long=True, brokers=_PELTON)
def damaged_objects(context):
    """Each kind of damage gives a retriable error for its segment alone, until the object is repaired."""
    broker = tiered.own_broker(context, _SMALL_CACHE | {"remote.fetch.max.wait.ms": 50})
    topic = Topic(broker, "damaged")
    end = topic.fill(7)
    originals = {path: path.read_bytes() for path in topic.objects()}
    logs, manifests = topic.objects(".log"), topic.objects(".rsm-manifest")
    logs[0].unlink()
    os.truncate(logs[1], 1_000)
    # These bytes belong to a record, a base offset, and a position in the offset index.
    for path, position in ((logs[2], 1_000), (logs[3], 5), (topic.objects(".indexes")[4], 4)):
        path.write_bytes(originals[path][:position] + b"\x7f" + originals[path][position + 1 :])
    manifests[5].write_text(json.dumps(json.loads(originals[manifests[5]]) | {"compression": True}))
    for offset in range(0, 6 * PER_SEGMENT, PER_SEGMENT):
        row = transactional.retry(
            lambda at=offset: _fetch(topic, {0: at})[0], lambda row: row["ErrorCode"] or row["Records"]
        )
        expect_equal((row["ErrorCode"], len(row["Records"])), (_KAFKA_STORAGE_ERROR, 0), f"the result at {offset}")
    expect_equal(_search_error(topic, 0), _KAFKA_STORAGE_ERROR, "the error of a search")
    await_log(broker, "Cannot read the remote segment with offsets", "of damaged-0")
    shown = status_items(broker, "partitions", topic="damaged")[0]["remote_error"]
    expect("Cannot read the remote segment" in (shown or ""), f"the partition's last error is {shown}")
    topic.expect_values(6 * PER_SEGMENT, topic.write(1))
    for path, content in originals.items():
        path.write_bytes(content)
    for offset in range(end):
        row = transactional.retry(lambda at=offset: _fetch(topic, {0: at})[0], lambda row: row["Records"])
        expect(tiered.value(offset) in row["Records"], f"offset {offset} is not delivered after the repair")


def _expect_progress(topic, check_cache):
    """Has a reader per partition finish, while other clients request every partition and read nothing."""
    partitions = range(12)
    ends = [topic.fill(2, partition) for partition in partitions]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(ends)) as pool:
        for partition in partitions:
            stuck = stack.enter_context(Connection(topic.broker.port))
            stuck.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            for offset in range(2 * PER_SEGMENT):
                stuck.send("Fetch", 17, _fetch_request(topic, {partition: offset}))
        readers = [pool.submit(topic.expect_values, 0, end, partition) for partition, end in enumerate(ends)]
        while concurrent.futures.wait(readers, timeout=0.02).not_done:
            check_cache(_cache_files(topic.broker))
        for reader in readers:
            reader.result()
    sizes = _cache_files(topic.broker)
    expect(sizes, "no cache file is visible")
    check_cache(sizes)  # The readers may have finished before the loop's first check.


@case(long=True, brokers=_PELTON)
def many_readers_with_a_small_cache(context):
    topic = Topic(tiered.own_broker(context, _PATIENT | _SMALL_CACHE), "crowded", partitions=12)
    _expect_progress(topic, lambda sizes: expect(sum(sizes) <= 4 << 20, f"the cache has the files {sizes}"))


@case(long=True, brokers=_PELTON)
def more_reading_shards_than_chunks(context):
    settings = {"pelton.shards": 12, "pelton.remote.cache.bytes": 2 << 20}
    topic = Topic(tiered.own_broker(context, _PATIENT | settings), "crowded", partitions=12)
    _expect_progress(topic, lambda sizes: expect(sum(sizes) <= 2 << 20, f"the cache has the files {sizes}"))


@case(long=True, brokers=_PELTON)
def many_readers_with_few_descriptors(context):
    broker = context.own_unstarted()
    broker.runner = ("prlimit", "--nofile=656:656")  # The store takes 256 of them.
    broker.start(tiered.settings(context.folder("bucket")) | _PATIENT | {"pelton.shards": 2} | metrics.listener())
    expect(metrics.value(broker, "pelton_connections_limit") < 400, "connections may take the store's descriptors")
    topic = Topic(broker, "crowded", partitions=12)
    _expect_progress(topic, lambda sizes: expect(len(sizes) <= 10, f"the cache has the files {sizes}"))


@case(long=True, brokers=_PELTON)
def cache_on_a_small_disk(context):
    """The cache takes at most a quarter of the free space, and returns it when the disk fills."""
    disk = context.folder("disk")
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "none", disk], check=False).returncode != 0:
        raise Impossible("no file system can be mounted")
    try:
        broker = tiered.own_broker(context, {"pelton.shards": 1, "pelton.remote.cache.dir": disk})
        topic = Topic(broker, "large")
        end = topic.fill(20)
        topic.expect_values(0, end)
        expect(0 < sum(sizes := _cache_files(broker)) <= 4 << 20, f"the cache has the files {sizes}")

        def fill_and_count():
            with contextlib.suppress(OSError), open(disk / "filler", "ab") as filler:
                filler.write(bytes(16 << 20))
            return len(_cache_files(broker))

        await_equal(fill_and_count, 0, "cache files on a full disk")
        fill_and_count()
        await_equal(lambda: _fetch(topic, {0: 0})[0]["ErrorCode"], _KAFKA_STORAGE_ERROR, "the error on a full disk")
        (disk / "filler").unlink()
        await_that(lambda: _fetch(topic, {0: 0})[0]["Records"], "remote reads do not resume")
    finally:
        subprocess.run(["umount", "-l", disk], check=False)


@case(brokers=_PELTON)
def large_session_with_a_cache_below_one_batch(context):
    """Remote partitions stay active among idle ones. The cache is in its own directory."""
    cache = context.folder("cache") / "new"
    settings = {"pelton.shards": 2, "pelton.remote.cache.bytes": 1, "pelton.remote.cache.dir": cache}
    topic = Topic(tiered.own_broker(context, settings), "wide", partitions=40)
    offsets = dict.fromkeys(range(40), 0)
    ends = offsets | {partition: topic.fill(1, partition) for partition in range(3)}
    changed, session, epoch, deadline = offsets, 0, 0, time.monotonic() + 60
    with Connection(topic.broker.port) as connection:
        while offsets != ends:
            expect(time.monotonic() < deadline, f"the session has stalled at {offsets}")
            body = _fetch_request(topic, changed, SessionId=session, SessionEpoch=epoch, MaxWaitMs=500)
            response = connection.call("Fetch", 17, body)
            expect_equal(transactional.error_codes(response), set(), "errors")
            changed, session, epoch = {}, response["SessionId"], epoch + 1
            for row in (row for each in response["Responses"] for row in each["Partitions"]):
                index = row["PartitionIndex"]
                for batch in transactional.whole_batches(row["Records"]):
                    expect(batch["records"][0][4] == tiered.value(offsets[index]), f"a record of {index} differs")
                    changed[index] = offsets[index] = offsets[index] + 1
    expect_equal(list(cache.iterdir()), [], "names in the cache directory")


@case(brokers=_PELTON)
def fetch_quota(context):
    """A throttled partition has no records and no error, and local records are exempt."""
    key = "remote.log.manager.fetch.max.bytes.per.second"
    topic = Topic(tiered.own_broker(context, {key: 1, "remote.fetch.max.wait.ms": 50}), "throttled")
    end = topic.fill(1)
    topic.expect_values(0, 1)
    row = _fetch(topic, {0: 1})[0]
    expect_equal((row["ErrorCode"], len(row["Records"])), (0, 0), "the result above the quota")
    topic.expect_values(end - 1, end)
    rows = [{"Name": key, "Value": str(1 << 30)}]
    topic.call("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 4, "ResourceName": "", "Configs": rows}]})
    topic.expect_values(0, end)


@case(brokers=_PELTON)
def consumers_pass_remote_placeholders(context):
    """A repair has replaced offsets 1 to 4 and the last one, and all but the last segment are then uploaded."""
    broker = tiered.own_broker(context)
    topic = Topic(broker, "t", {"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    topic.write(10)
    broker.stop()
    for offset in (1, 2, 3, 4, 9):
        path = log_tool.segment(broker, "t-0", offset - offset % PER_SEGMENT)
        log_tool.flip(path, log_tool.positions(path)[offset] + 100)
    log_tool.run("repair", broker.data_dir, "--execute")
    broker.start()
    topic.configure({"remote.log.copy.disable": "false", "local.retention.bytes": 1})
    topic.await_offset(EARLIEST_LOCAL, 8)
    with Connection(broker.port) as connection:
        after = [(5, 1), (6, 1), (7, 1)]
        for offset, wanted in ((0, [(0, 1)]), (1, after), (3, after), (9, [(9, 0)])):
            await_equal(
                lambda at=offset: batches(connection.fetch(topic.id, 0, at)["Records"] or b""),
                wanted,
                f"the batches from offset {offset}",
            )


@case(brokers=_PELTON)
def slow_requests_name_the_store(context):
    """The store is held, because a download from a local directory can be shorter than a request's other waits."""
    settings = {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
    settings |= {"pelton.slow.request.ms": 150} | share_member.QUICK_ASSIGNMENT
    broker = tiered.own_broker(context, _PATIENT | settings)
    names = (f"t{number}" for number in itertools.count())

    def share_fetch(topic):
        with Connection(broker.port) as connection:
            share_member.configure_group(connection, topic.name, share_member.FROM_THE_START)
            member = share_member.ShareMember(connection, topic.name).join(topic.name)
            member.receive(topic.id, 1, MaxWaitMs=10_000)

    def read_from_held_store(read):
        topic = Topic(broker, next(names))  # Nothing of a new topic is in the cache.
        topic.fill(1)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            with _stalled(topic.objects(".log")) as requested:
                response = pool.submit(read, topic)
                await_equal(requested, 1, "downloads")
                time.sleep(0.2)
            response.result()

    reads = {"Fetch": lambda topic: _fetch(topic, {0: 0}), "ListOffsets": lambda topic: topic.offset(0)}
    for api, read in (reads | {"ShareFetch": share_fetch}).items():
        provoke(broker, functools.partial(read_from_held_store, read), api=api, waited_for="object_store", partition=0)
