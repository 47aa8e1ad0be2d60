"""The broker follows the CPU and memory limits of its cgroup."""

import concurrent.futures
import contextlib
import os
import random
import struct
import threading
import time

from tests.e2e.case import Impossible, Skip, await_equal, await_log, case, expect, expect_equal
from tests.e2e.compare.group_members import wait_for_coordinators
from tests.support import brokers, cgroups, kafka_codec, leftovers, metrics, producer_flood, status, transactional, wire
from tests.support.connection import Connection
from tests.support.share_member import ShareMember

_MIB = 1 << 20
_PARTITIONS = 64  # The largest request has a batch of 1 MB for each of at most 53 partitions.
_REQUEST_TIMED_OUT = 7
_PELTON = ("pelton",)


@contextlib.contextmanager
def _broker_in_cgroup(context, settings=None, **limits):
    if "memory" in limits and brokers.sanitized():
        raise Skip("AddressSanitizer needs more memory")
    try:
        cgroup = cgroups.Cgroup(**limits)
    except cgroups.Unavailable as problem:
        raise Impossible(str(problem)) from None
    broker = context.own_unstarted()
    broker.runner = cgroup.runner()
    try:
        # The run's own overrides are left out, because they may set the number of shards.
        yield broker.start(brokers.NO_RETENTION | (settings or {})), cgroup
    finally:
        broker.close()
        cgroup.remove()


def _await_one_shard_on(broker, cores):
    """A thread that a shard has just started briefly has the shard's name, so this waits."""
    await_equal(lambda: [os.sched_getaffinity(each) for each in broker.shard_threads()], [cores], "the shards' cores")


def _setting(broker, key):
    with Connection(broker.port) as connection:
        resource = {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": [key]}
        return connection.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"][0]["Value"]


@case(brokers=_PELTON)
def cpu_quota(context):
    """A quota bounds the number of shards, and they are pinned only on request."""
    cores = os.sched_getaffinity(0)
    with _broker_in_cgroup(context, cpu_quota=0.75) as (broker, _):
        await_log(broker, "CPU quota 0.75", "1 shards, not pinned")
        _await_one_shard_on(broker, cores)
        broker.stop()
        broker.start({"pelton.pin.shards": "true", "pelton.busy.poll.us": 50})
        await_log(broker, "1 shards, pinned", "pelton.busy.poll.us=50 spends the CPU quota")
        _await_one_shard_on(broker, {min(cores)})


@case(brokers=_PELTON)
def cpuset(context):
    core = max(os.sched_getaffinity(0))
    with _broker_in_cgroup(context, cpus=core) as (broker, _):
        await_log(broker, "Resources: 1 cores")
        _await_one_shard_on(broker, {core})


@case(brokers=_PELTON)
def memory_setting(context):
    """pelton.memory.bytes works without a cgroup, and explicit settings are kept."""
    broker = context.own_unstarted().start({"pelton.memory.bytes": 64 * _MIB})
    await_log(broker, "memory 64 MiB from pelton.memory.bytes; 1 shards", "lowers socket.request.max.bytes to 13107200")
    expect_equal(_setting(broker, "socket.request.max.bytes"), "13107200", "the derived request size")
    expect_equal(_setting(broker, "max.connections"), "256", "the derived connection limit")
    broker.stop()
    broker.start({"socket.request.max.bytes": 100 * _MIB})
    await_log(broker, "socket.request.max.bytes=104857600 on 1 shards can exhaust the memory limit")
    expect_equal(_setting(broker, "socket.request.max.bytes"), str(100 * _MIB), "the explicit request size")


@case(brokers=_PELTON)
def large_response(context):
    """A response that would exhaust a small limit is cut short."""
    broker = context.own_unstarted().start({"pelton.memory.bytes": 64 * _MIB})
    with Connection(broker.port, timeout=120) as connection:
        resources = [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}] * 1000
        request = {"Resources": resources, "IncludeDocumentation": True}
        connection.send("DescribeConfigs", 4, request)
        size = len(wire.receive(connection.socket))
    expect(_MIB < size < 6 * _MIB, f"the response has {size} bytes, but its budget is 1/3 of 16 MiB")


@case(brokers=_PELTON)
def budget_beyond_the_limit(context):
    """New groups are rejected before the kernel kills the broker, and are admitted again when others are deleted."""
    settings = metrics.listener() | {"pelton.groups.max.bytes": 1024 * _MIB}
    with _broker_in_cgroup(context, settings, memory=128 * _MIB) as (broker, _), Connection(broker.port) as connection:
        connection.create_topic("t", 10)
        wait_for_coordinators(connection)
        status.commit(connection, "service", "t", {0: 1})
        codes = leftovers.groups(broker.port, "app-", "t", range(10), "m" * 4000)
        expect_equal(set(codes), {0, leftovers.LOAD_IN_PROGRESS}, "the error codes of new groups")
        await_log(broker, "over 2/3 of its cgroup's memory limit")
        status.commit(connection, "service", "t", {1: 1})
        connection.call("DeleteGroups", 2, {"GroupsNames": [f"app-{number:08}" for number in range(codes[0])]})
        status.commit(connection, "new", "t", {0: 1})


def _produce_frame(topic, batches):
    rows = [{"Index": partition, "Records": batch} for partition, batch in batches]
    request = {"Acks": -1, "TimeoutMs": 600_000, "TopicData": [{"Name": topic, "PartitionData": rows}]}
    return kafka_codec.encode_request("Produce", 8, 1, request)


class _Flood:
    """Clients that send as much as their sockets take, and that remember what was acknowledged."""

    def __init__(self, broker, total_bytes):
        self.broker = broker
        self.bytes_left = total_bytes  # A lost update only makes the load a little longer.
        self.acknowledged = []  # Each entry is (topic, partition, offset, the batch's CRC or None).
        self.stopping = threading.Event()

    def produce(self, topic, batches, window, keeps_crc=True):
        """Repeats one request, `window` times before each wait for the responses."""
        frame = _produce_frame(topic, batches)
        with wire.connect(self.broker.port, timeout=300) as connection:
            while True:
                for _ in range(window):
                    connection.sendall(frame)
                for _ in range(window):
                    _, response = kafka_codec.decode_response("Produce", 8, wire.receive(connection))
                    for row, (partition, batch) in zip(
                        response["Responses"][0]["PartitionResponses"], batches, strict=True
                    ):
                        if row["ErrorCode"] == _REQUEST_TIMED_OUT:
                            continue  # The queue of the worker threads is full, and a client would retry.
                        expect_equal(row["ErrorCode"], 0, f"the error of a batch for {topic}")
                        crc = batch[17:21] if keeps_crc else None
                        self.acknowledged.append((topic, partition, row["BaseOffset"], crc))
                self.bytes_left -= window * len(frame)
                if self.bytes_left <= 0:
                    self.stopping.set()
                if self.stopping.is_set():
                    return

    def repeat(self, frame):
        """Connects for each request, because the broker closes a connection whose request finds no memory."""
        while not self.stopping.is_set():
            with wire.connect(self.broker.port, timeout=300) as connection, contextlib.suppress(ConnectionError):
                connection.sendall(frame)
                wire.receive(connection)

    def consume(self, topic_id, partition):
        """Follows a partition, and starts again at its beginning, which has left the page cache by then."""
        offset = 0
        with Connection(self.broker.port, timeout=300) as connection:
            while not self.stopping.is_set():
                response = connection.fetch(topic_id, partition, offset, max_wait=100)
                expect_equal(response["ErrorCode"], 0, "the error of a fetch")
                headers = list(_batch_headers(response["Records"] or b""))
                offset = headers[-1][1] if headers else 0


def _batch_headers(data):
    """Yields the base offset, the next offset and the bytes of each whole batch."""
    view, position = memoryview(data), 0
    while position + 61 <= len(view):
        base, size = struct.unpack_from(">qi", view, position)
        if position + 12 + size > len(view):
            return
        (last_delta,) = struct.unpack_from(">i", view, position + 23)
        yield base, base + last_delta + 1, view[position : position + 12 + size]
        position += 12 + size


def _stored_batches(broker, topic_ids):
    """Returns the CRC of every batch that a consumer gets, by topic, partition and offset."""
    stored = {}
    with Connection(broker.port, timeout=120) as connection:
        for topic, topic_id in topic_ids.items():
            for partition in range(_PARTITIONS):
                connection.wait_for_leader(topic_id, partition)
                offset = 0
                while data := connection.fetch(topic_id, partition, offset, max_wait=0)["Records"]:
                    for base, end, batch in _batch_headers(data):
                        expect_equal(base, offset, f"the next offset of {topic}-{partition}")
                        crc = bytes(batch[17:21])
                        expect(kafka_codec.crc32c(bytes(batch[21:])).to_bytes(4, "big") == crc, "a batch is damaged")
                        stored[topic, partition, base] = crc
                        offset = end
    return stored


def _batch(size, codec="none", records=1):
    """Half of each record is random, so that it compresses to about half its size."""
    half = size // records // 2
    values = [(None, random.randbytes(half) + bytes(half)) for _ in range(records)]
    return kafka_codec.batch(values, codec=codec, timestamp=int(time.time() * 1000))


def _largest_request(limit):
    """Returns the batches of a Produce request for the topic "cached" that has exactly `limit` bytes."""
    full = _batch(1_000_000)
    batches = [(number, full) for number in range(limit // len(full))]
    batches.append((len(batches), b""))
    missing = limit + 4 - len(_produce_frame("cached", batches))
    now = int(time.time() * 1000)
    candidates = (kafka_codec.batch([(None, bytes(missing - extra))], timestamp=now) for extra in range(61, 80))
    batches[-1] = (len(batches) - 1, next(batch for batch in candidates if len(batch) == missing))
    return batches


def _producers(largest_request, scale):
    """Returns the arguments of _Flood.produce() for each connection."""
    large, small = _batch(1_000_000), _batch(200)
    compressed = [_batch(1_000_000, codec, records=100) for codec in ("gzip", "snappy", "lz4", "zstd")]
    producers = []
    for number in range(16 * scale):
        partition = number % _PARTITIONS
        for topic in ("cached", "synced"):
            producers.append((topic, [(partition, large)], 3))
            producers.append((topic, [(partition, small)], 64))
        producers.append(("cached", [(partition, compressed[number % 4])], 2))
    for number in range(4 * scale):
        producers.append(("recompressed", [(number % _PARTITIONS, compressed[number % 4])], 2, False))
        producers.append(("synced", [(partition, small) for partition in range(_PARTITIONS)], 16))
    # Each of these batches decompresses to 16 MiB.
    for codec in ("snappy", "zstd"):
        batch = kafka_codec.batch([(None, bytes(_MIB))] * 16, codec=codec, timestamp=int(time.time() * 1000))
        producers += [("cached", [(0, batch)], 1)] * scale
    return producers + [("cached", _largest_request(largest_request), 1)] * (2 * scale)


def _fill_lasting_state(broker):
    """Fills the budgets of groups, transactional ids, share groups, producers and fetch sessions."""
    with Connection(broker.port, timeout=300) as connection:
        topic_id = connection.create_topic("wide", 200)
        wait_for_coordinators(connection)
        transactional.wait_for_transaction_coordinators(connection)
        topics = [{"TopicId": topic_id, "Partitions": [{"PartitionIndex": index} for index in range(200)]}]
        for number in range(8):
            member = ShareMember(connection, f"{number}".zfill(32_000))
            body = {"GroupId": member.group, "MemberId": member.id, "SubscribedTopicNames": ["wide"]}
            for _ in range(2):
                connection.call("ShareGroupHeartbeat", 1, body)
            member.fetch(topic_id, Topics=topics)
        for partitions in (range(50), range(50, 100)):
            leftovers.groups(broker.port, "group-", "wide", partitions, "m" * 4000)
        leftovers.transactional_ids(broker.port, "x" * 8000)
        producer_flood.flood(broker.port, "wide", range(10_000, 11_700), 200)
        rows = [{"Partition": index, "FetchOffset": 0, "PartitionMaxBytes": 1} for index in range(200)]
        session = {"MaxBytes": 1, "SessionEpoch": 0, "Topics": [{"TopicId": topic_id, "Partitions": rows}]}
        frame = kafka_codec.encode_request("Fetch", 17, 1, session)
        for _ in range(500):
            connection.socket.sendall(frame)
            wire.receive(connection.socket)


def _other_jobs(flood):
    """Returns clients that request large responses, and one that feeds the log cleaner."""
    groups = [{"GroupId": f"group-{number:08}", "Topics": None} for number in range(300)]
    resources = [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}] * 1000
    frames = [
        kafka_codec.encode_request("OffsetFetch", 8, 1, {"Groups": groups}),
        kafka_codec.encode_request("DescribeConfigs", 4, 1, {"Resources": resources, "IncludeDocumentation": True}),
    ]
    keyed = kafka_codec.batch([(b"%d" % key, b"") for key in range(50_000)], timestamp=int(time.time() * 1000))
    with Connection(flood.broker.port) as connection:
        connection.create_topic("compacted", 1, {"cleanup.policy": "compact", "segment.bytes": 16 * _MIB})
    return [(flood.repeat, frame) for frame in frames * 4] + [(flood.repeat, _produce_frame("compacted", [(0, keyed)]))]


def _flood_in(context, mib, scale, total_bytes, all_kinds=False):
    with _broker_in_cgroup(context, memory=mib * _MIB) as (broker, cgroup):
        await_log(broker, f"memory {mib} MiB from the cgroup")
        largest = int(_setting(broker, "socket.request.max.bytes"))
        configs = {"cached": {}, "synced": {"flush.messages": 1}, "recompressed": {"compression.type": "lz4"}}
        with Connection(broker.port) as connection:
            ids = {name: connection.create_topic(name, _PARTITIONS, each) for name, each in configs.items()}
        flood = _Flood(broker, total_bytes)
        jobs = [(flood.produce, *arguments) for arguments in _producers(largest, scale)]
        jobs += [(flood.consume, ids[topic], number) for topic in ("cached", "synced") for number in range(2 * scale)]
        if all_kinds:
            jobs += _other_jobs(flood)
            _fill_lasting_state(broker)
            context.note(f"resident memory with all lasting state {broker.rss_bytes() // _MIB} MiB")
        with concurrent.futures.ThreadPoolExecutor(len(jobs)) as threads:
            running = [threads.submit(*job) for job in jobs]
            concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_EXCEPTION)
            flood.stopping.set()
        expect(broker.alive(), "the broker was killed")
        for job in running:
            job.result()
        expect(cgroup.has_reached_memory_limit(), "the load did not fill the cgroup")
        with wire.connect(broker.port) as connection:
            connection.sendall(struct.pack(">i", largest + 1))
            expect(wire.closed_by_peer(connection, 60), "a request above the limit was accepted")
        context.note(f"{len(jobs)} clients, peak resident memory {broker.peak_rss_bytes() // _MIB} MiB")

        # Recovery has to fit into the limit too.
        broker.kill9()
        broker.start()
        stored = _stored_batches(broker, ids)
        expect(flood.acknowledged, "no batch was acknowledged")
        expect_equal(len(stored), len(flood.acknowledged), "the number of stored batches")
        for topic, partition, offset, crc in flood.acknowledged:
            found = stored.get((topic, partition, offset))
            expect(found is not None and crc in (None, found), f"offset {offset} of {topic}-{partition} is lost")


@case(brokers=_PELTON)
def flood(context):
    """Producers that send all they can get backpressure, and the broker survives in 128 MiB."""
    _flood_in(context, 128, scale=1, total_bytes=100 * _MIB)


@case(brokers=_PELTON, heavy="its 1,500 MiB delay the syncs of other cases")
def long_flood(context):
    """The flood has 4 times as many clients, and writes more than 10 times the limit."""
    _flood_in(context, 128, scale=4, total_bytes=1500 * _MIB)


@case(brokers=_PELTON, heavy="its 1,500 MiB delay the syncs of other cases")
def all_kinds_of_load(context):
    """The lasting state fills its budgets in 512 MiB, and then the flood runs beside large responses and compaction."""
    _flood_in(context, 512, scale=2, total_bytes=1500 * _MIB, all_kinds=True)
