"""One, two and three shards: any client connected to any shard reaches any partition."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from tests.e2e import records
from tests.e2e.case import Impossible, Skip, await_equal, await_that, case, expect, expect_equal
from tests.support import brokers, clients, kafka_codec, kafka_tools, kernel_trace, metrics, page_cache, processes
from tests.support.connection import Connection, batches

_CONNECTIONS = 12
_TOPICS, _PARTITIONS = 3, 2
_SESSION_NOT_FOUND, _INVALID_SESSION_EPOCH = 70, 71


@case(smoke=True, brokers=("pelton",))
def one(context):
    _any_connection_any_partition(context, 1)


@case(smoke=True, brokers=("pelton",))
def two(context):
    _any_connection_any_partition(context, 2)


@case(smoke=True, brokers=("pelton",))
def three(context):
    _any_connection_any_partition(context, 3)


def _any_connection_any_partition(context, shards):
    """12 connections, spread by the kernel, each write to every partition of three topics and read what
    all others wrote; groups on every connection; then a real client; then the same after kill -9. Requests
    crossed shards where there are several, and only there."""
    broker = context.measured({"pelton.shards": shards})
    await_equal(lambda: len(broker.shard_threads()), shards, "shard threads")
    connections = [Connection(broker.port) for _ in range(_CONNECTIONS)]
    topics = [connections[n].create_topic(context.topic("shards"), _PARTITIONS) for n in range(_TOPICS)]
    for topic in topics:
        for number, connection in enumerate(connections):
            for partition in range(_PARTITIONS):
                answer = connection.produce(topic, partition, kafka_codec.batch([(b"k", bytes([number]))]))
                expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, number), "produced")
    _expect_all_read(connections, topics)
    for number, connection in enumerate(connections):
        _expect_group(connection, f"group-{number}", topics[0])
    for connection in connections:
        connection.close()
    _expect_client(context, broker)
    _expect_hops(context, broker, shards)
    broker.kill9()
    broker.start()
    connections = [Connection(broker.port) for _ in range(_CONNECTIONS)]
    _expect_all_read(connections, topics)
    _expect_hops(context, broker, shards)
    for connection in connections:
        connection.close()


def _expect_hops(context, broker, shards):
    """None with one shard, some with several: whatever shard the kernel gave a connection to, partitions and
    groups lie on others too."""
    hops = metrics.select(metrics.page(broker), "pelton_requests_hopped_total")
    expect_equal(set(hops), {(("shard", str(number)),) for number in range(shards)}, "shards that tell of their hops")
    total = sum(hops.values())
    context.note(f"{total:.0f} requests or parts of them crossed shards")
    expect(total == 0 if shards == 1 else total > 0, f"{hops} hops with {shards} shards")


def _expect_all_read(connections, topics):
    for topic in topics:
        for connection in connections:
            for partition in range(_PARTITIONS):
                answer = connection.fetch(topic, partition, 0)
                expect_equal(batches(answer["Records"]), [(n, 1) for n in range(_CONNECTIONS)], "read")


def _expect_group(connection, group, topic_id):
    """A simple commit and fetch of offsets, for a coordinator that lives on some shard."""
    def find():
        return connection.call("FindCoordinator", 4, {"CoordinatorKeys": [group]})["Coordinators"][0]["ErrorCode"]

    def commit():
        answer = connection.call("OffsetCommit", 10, {
            "GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [
                {"TopicId": topic_id, "Partitions": [{"PartitionIndex": 1, "CommittedOffset": 5}]}]})
        return answer["Topics"][0]["Partitions"][0]["ErrorCode"]

    expect_equal(_settled(find), 0, "find coordinator")
    expect_equal(_settled(commit), 0, "commit")
    answer = connection.call("OffsetFetch", 10, {"Groups": [
        {"GroupId": group, "Topics": [{"TopicId": topic_id, "PartitionIndexes": [0, 1]}]}]})
    offsets = [p["CommittedOffset"] for p in answer["Groups"][0]["Topics"][0]["Partitions"]]
    expect_equal(offsets, [-1, 5], "committed offsets")


def _settled(ask):
    """The error code once it is none of: coordinator loading, not available, elsewhere."""
    for _ in range(3000):
        error = ask()
        if error not in (14, 15, 16):
            break
        time.sleep(0.02)
    return error


def _expect_client(context, broker):
    """A stock client: write with a codec, read in a group."""
    folder, topic = context.folder("shards"), context.topic("stock")
    written = records.make(topic)
    jobs = [{"op": "create", "topic": topic, "partitions": 2},
            {"op": "write", "topic": topic, "codec": "lz4",
             "file": str(records.save(folder / "in", written))},
            {"op": "read", "topics": [topic], "group": topic, "count": len(written), "extra_ms": 200,
             "file": str(folder / "out")}]
    client = clients.ALL["confluent"]
    expect_equal(client.run(broker.bootstrap, jobs), [0, len(written), len(written)], "jobs")
    records.expect_same(records.load(folder / "out"), written, topic, client, client)


def _wait_for_records(broker, topic, partitions):
    """Until each partition has some."""
    asked = {"ReplicaId": -1, "Topics": [
        {"Name": topic, "Partitions": [{"PartitionIndex": number, "Timestamp": -1} for number in range(partitions)]}]}
    with Connection(broker.port) as connection:
        await_equal(lambda: sum(row["Offset"] > 0
                                for row in connection.call("ListOffsets", 7, asked)["Topics"][0]["Partitions"]),
                    partitions, "the partitions that the load has reached")


def _wait_for_group(broker, name):
    """Until its members consume: what creates the offsets topic and the group is not what a load does."""
    end = time.monotonic() + 60
    with Connection(broker.port) as connection:
        while time.monotonic() < end:
            (group,) = connection.call("DescribeGroups", 5, {"Groups": [name]})["Groups"]
            if group["GroupState"] == "Stable":
                return
            time.sleep(0.1)
    raise AssertionError(f"the group is {group}")


@case(brokers=("pelton",))
def no_locks_under_load(context):
    """Under producers and consumers no shard thread makes a futex or epoll call, nor for syncs of
    directories, which new segments need, nor for batches that it hands to the helper threads."""
    if not shutil.which("strace"):
        raise Skip("strace is not installed")
    # Tracing stalls the shards, and the event for a stall would wake the thread that writes the log.
    broker = context.own({"pelton.shards": 2, "pelton.log.level": "warn"})
    topic, folder = context.topic("strace"), context.folder("strace")
    kafka_tools.run("kafka-topics", "--bootstrap-server", broker.bootstrap, "--create", "--topic", topic,
                    "--partitions", 4, "--config", "segment.bytes=1048576")
    load = [kafka_tools.start("kafka-producer-perf-test", "--bootstrap-server", broker.bootstrap,
                              "--topic", topic, "--num-records", 100_000_000, "--record-size", 512,
                              "--throughput", 10000),
            kafka_tools.start("kafka-console-consumer", "--bootstrap-server", broker.bootstrap, "--topic",
                              topic, "--group", topic, stdout=subprocess.DEVNULL)]
    _wait_for_group(broker, topic)
    _wait_for_records(broker, topic, 4)
    connection = Connection(broker.port)
    compressed = connection.create_topic(context.topic("compressed"), 1, {"compression.type": "zstd"})
    _produce_compressed(connection, compressed, seconds=1)
    threads = broker.shard_threads()
    trace = folder / "trace"
    # Without -f each -p attaches one thread alone.
    command = ["strace", "-o", trace]
    for thread in threads:
        command += ["-p", thread]
    tracer = processes.spawn(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    await_that(lambda: kernel_trace.has_attached(tracer, threads), "strace does not attach")
    with connection:
        _produce_compressed(connection, compressed, seconds=4)
    tracer.send_signal(signal.SIGINT)
    _, errors = tracer.communicate(timeout=10)
    for child in load:
        child.kill()
        child.communicate()
    calls = re.findall(r"^(?:\d+ +)?(\w+)\(", trace.read_text(errors="replace"), re.M)
    if not calls and b"ptrace" in errors:
        raise Impossible(f"strace may not attach: {errors[-200:]}")
    counts = {name: calls.count(name) for name in sorted(set(calls))}
    expect(sum(counts.values()) > 100, f"too few calls seen for a load: {counts}, {errors[-300:]}")
    bad = {name: count for name, count in counts.items() if "futex" in name or "epoll" in name}
    expect(not bad, f"{bad} among {counts}")


def _produce_compressed(connection, topic_id, seconds):
    """Batches that are too large for a shard to open, and are compressed anew."""
    batch = kafka_codec.batch([(b"k", bytes(1000))] * 1000, codec="gzip")
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "a compressed batch")
        time.sleep(0.02)


@case(smoke=True, brokers=("pelton",))
def no_kernel_workers_on_append(context):
    """Appends to a topic of the page cache wake no file thread or kernel worker, though much is written. Creating the
    topic does, so the broker is started again."""
    broker = context.measured()
    batch = kafka_codec.batch([(b"k", bytes(100_000))] * 5)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("cached", 1, {"flush.messages": 2**63 - 1})
        expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "the first batch")
    # Other processes can congest the disk, and appends then belong on a worker. Such an attempt shows nothing.
    for _ in range(30):
        broker.stop()
        broker.start()
        workers = _first_workers(broker, topic_id, batch)
        if not workers or metrics.value(broker, "pelton_log_deferred_writes_total") == 0:
            break
        os.sync()
    else:
        raise Skip("the broker took its disk for congested in all 30 attempts; repeat the case on a quieter machine")
    expect_equal(workers, [], "kernel workers")


def _file_worker_sleeps(broker):
    """Returns the id and name of each file worker, and how often it has gone to sleep, once all of them sleep."""
    def read():
        found = {}
        for thread, name in broker.threads().items():
            if name.startswith(brokers.FILE_WORKERS):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # Idle threads end.
                    found[thread, name] = pathlib.Path(f"/proc/{broker.pid}/task/{thread}/status").read_text()
        return found

    await_that(lambda: all("State:\tS" in status for status in read().values()), "a file worker stays busy")
    return {(*worker, re.search(r"\nvoluntary_ctxt_switches:\t(\d+)", status)[1]) for worker, status in read().items()}


def _first_workers(broker, topic_id, batch):
    """Appends the batch 100 times, or until file workers run, and returns those."""
    await_that(lambda: broker.thread_names().count("file-worker") >= 4, "the spare file threads do not start")
    before = _file_worker_sleeps(broker)
    with Connection(broker.port) as connection, page_cache.held((broker.data_dir / "cached-0").iterdir()):
        for _ in range(100):
            expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "a batch")
            if workers := sorted(_file_worker_sleeps(broker) - before):
                return workers
    return []


@case(smoke=True, brokers=("pelton",))
def fetch_sessions(context):
    """A fetch session counts in the whole broker: connections on any shard go on with it, and end it."""
    broker = context.own({"pelton.shards": 3})
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(broker.port)) for _ in range(_CONNECTIONS)]
        topic_id = connections[0].create_topic(context.topic("sessions"))

        def fetch(connection, session, epoch, offset=None):
            topics = [] if offset is None else [{"TopicId": topic_id, "Partitions": [
                {"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}]
            answer = connection.call("Fetch", 17, {"MaxWaitMs": 0, "MinBytes": 0, "SessionId": session,
                                                   "SessionEpoch": epoch, "MaxBytes": 1 << 20, "Topics": topics})
            return answer["ErrorCode"], answer["SessionId"]

        def expect_gone(session):
            for connection in connections:
                expect_equal(fetch(connection, session, epoch), (_SESSION_NOT_FOUND, 0), "after its end")

        for ends_with in (-1, 0):  # the end alone, and a new session in its place
            error, session = fetch(connections[0], 0, 0, offset=0)
            expect(error == 0 and session != 0, f"no session: {error}")
            epoch = 1
            for connection in connections * 2:
                expect_equal(fetch(connection, session, epoch), (0, session), f"epoch {epoch}")
                epoch += 1
            expect_equal(fetch(connections[1], session, epoch + 7), (_INVALID_SESSION_EPOCH, 0), "another epoch")
            for connection in connections[::-1]:
                expect_equal(fetch(connection, session, epoch), (0, session), f"epoch {epoch}")
                epoch += 1
            for connection in connections:
                expect_equal(fetch(connection, session, ends_with, offset=0)[0], 0, "the end")
            expect_gone(session)
