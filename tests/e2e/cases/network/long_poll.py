"""What a Fetch waits for, seen with Apache Kafka's consumer: enough data, too little, data that come later, and none at
all; the session that it keeps meanwhile; and what there is of a waiting fetch in the broker. The expected values are
Apache Kafka's: all but the gauges run against it, too."""

import contextlib
import json
import pathlib
import platform
import re
import select
import subprocess
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import brokers, java_clients, kafka_codec, metrics, processes, wire
from tests.support.connection import Connection, batches
from tests.support.tap import Tap

_MIB = 1 << 20
_RECORDS = 10
# The system calls in which a shard waits: io_uring_enter, and epoll_wait on x86-64 or epoll_pwait on arm64.
_WAITING_CALLS = {"426", "232" if platform.machine() == "x86_64" else "22"}


class _Bench:
    """A broker behind a tap, and a topic with ten records in its only partition."""

    def __init__(self, context):
        self.started = time.monotonic()
        port = processes.free_port()
        settings = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
        self.broker = context.own(settings | (metrics.listener() if context.kind == "pelton" else {}))
        self.tap = Tap(port, self.broker.port)
        self.bootstrap = f"127.0.0.1:{port}"
        self.raw = Connection(self.broker.port)
        self.topic = context.topic("long-poll")
        self.id = self.raw.create_topic(self.topic)
        self.stored = kafka_codec.batch([(None, b"record %d" % number) for number in range(_RECORDS)])
        self.produce(self.stored)

    def produce(self, batch):
        expect_equal(self.raw.produce(self.id, 0, batch)["ErrorCode"], 0, "produce")

    def start(self, offset, min_bytes, max_wait, limit=20_000):
        """A consumer that is about to poll."""
        consumer = processes.spawn(java_clients.reference_command(
            "LongPoll.java", self.bootstrap, self.topic, offset, min_bytes, max_wait, limit),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        expect_equal(processes.read_line(consumer, 30).strip(), "ready", "the consumer's first line")
        return consumer

    def end(self, consumer):
        """(records that came first, seconds until then)."""
        count, milliseconds = processes.read_line(consumer, 40).split()
        consumer.communicate(timeout=40)
        return int(count), int(milliseconds) / 1000

    def fetches(self):
        return self.tap.of("long-poll")

    def shapes(self):
        """The fetches as in Exchange.short(); the session's id, which each broker draws, reads as S."""
        found, session = [fetch.short() for fetch in self.fetches()], self.fetches()[0].response["SessionId"]

        def symbol(number):
            return "S" if number == session else number

        return [((wait, least, symbol(asked), epoch, offsets), (symbol(told), parts))
                for (wait, least, asked, epoch, offsets), (told, parts) in found]


def _long_wait(context):
    """Returns a fetch.max.wait.ms that outlasts the case, so that a response proves that the fetch did not expire.
    Apache Kafka needs a short one, because a consumer that closes waits behind its last fetch there."""
    return 600_000 if context.kind == "pelton" else 5000


@contextlib.contextmanager
def _bench(context):
    bench = _Bench(context)
    with bench.tap, bench.raw:
        yield bench


@case()
def enough(context):
    """a) Data are there and one byte is enough: the fetch is answered at once, with a session; closing ends it."""
    with _bench(context) as bench:
        wait = _long_wait(context)
        count, _ = bench.end(bench.start(0, 1, wait))
        expect_equal(count, _RECORDS, "records")
        first, *_, last = bench.shapes()
        expect_equal(first, ((wait, 1, 0, 0, [0]), ("S", [(_RECORDS, len(bench.stored))])), "the first fetch")
        expect_equal(last[0][2:], ("S", -1, []), "the end of the session")
        expect_equal(last[1], (0, []), "the answer to the end of the session")


@case(smoke=True)
def too_little(context):
    """b) Less than fetch.min.bytes is there: after the whole wait it comes all the same. Then the session's next turn,
    which names the partition for its new offset, has nothing to tell. With Apache Kafka the consumer's end waits behind
    it; here that ends the wait, as `woken` shows."""
    with _bench(context) as bench:
        count, seconds = bench.end(bench.start(0, _MIB, 3000))
        expect_equal(count, _RECORDS, "records")
        expect(seconds >= 2.9, f"after {seconds} s")
        expect_equal(bench.shapes(), [
            ((3000, _MIB, 0, 0, [0]), ("S", [(_RECORDS, len(bench.stored))])),
            ((3000, _MIB, "S", 1, [_RECORDS]), ("S", [])),
            ((3000, _MIB, "S", -1, []), (0, []))], "the conversation")
        first, second, last = bench.fetches()
        for fetch in (first, second) if context.kind == "kafka" else (first,):
            expect(fetch.seconds >= 3.0, f"waited {fetch.seconds} s")
        # One connection: the answers come in the order of the requests, whatever waits.
        expect(last.answered >= second.answered, "the end of the session overtook a fetch")
        if context.kind == "pelton":
            _expect_times_by_stage(bench)


@case(smoke=True)
def woken(context):
    """c) At the end of the log: a record that somebody writes is there at once, not when the wait is over."""
    with _bench(context) as bench:
        wait = _long_wait(context)
        consumer = bench.start(_RECORDS, 1, wait)
        await_that(lambda: len(bench.fetches()) == 1, "no fetch came")
        time.sleep(0.5)
        expect_equal(bench.fetches()[0].answered, None, "an answer before there was anything")
        record, written = kafka_codec.batch([(None, b"one more")]), time.monotonic()
        bench.produce(record)
        count, _ = bench.end(consumer)
        expect_equal(count, 1, "records")
        first, second, last = bench.shapes()
        expect_equal(first, ((wait, 1, 0, 0, [_RECORDS]), ("S", [(_RECORDS + 1, len(record))])), "the first fetch")
        expect_equal(second, ((wait, 1, "S", 1, [_RECORDS + 1]), ("S", [])), "the second fetch")
        expect_equal(last, ((wait, 1, "S", -1, []), (0, [])), "the end")
        expect(written < bench.fetches()[0].answered, "the response came before the record was sent")


@case(smoke=True)
def waiting(context):
    """d) Nothing comes: the answer is empty, after the whole wait. Meanwhile one operation waits, and no thread."""
    with _bench(context) as bench:
        consumer = bench.start(_RECORDS, _MIB, 4000, limit=5000)
        await_that(lambda: len(bench.fetches()) == 1, "no fetch came")
        if context.kind == "pelton":
            _expect_no_thread_waits(bench)
        await_that(lambda: len(bench.fetches()) >= 2, "no second fetch came")
        print(file=consumer.stdin, flush=True)  # The consumer may give up from now on.
        count, seconds = bench.end(consumer)
        expect_equal(count, 0, "records")
        expect(seconds >= 5, f"gave up after {seconds} s")
        # The consumer polls for as long as the checks above take. Only a fetch that expired is followed by another.
        expired = bench.fetches()[:-2]
        expect(expired and all(fetch.seconds >= 4.0 for fetch in expired), f"not every fetch expired: {expired}")
        expect_equal(bench.shapes(), [
            ((4000, _MIB, 0, 0, [_RECORDS]), ("S", [(_RECORDS, 0)])),
            *(((4000, _MIB, "S", epoch + 1, []), ("S", [])) for epoch in range(len(expired))),
            ((4000, _MIB, "S", -1, []), (0, []))], "the conversation")
        if context.kind == "pelton":  # exact after expiries: nothing is left behind to be cleaned up later
            expect_equal(metrics.value(bench.broker, "kafka_delayed_operations"), 0, "waiting fetches at the end")
            expect_equal(metrics.value(bench.broker, "kafka_fetch_sessions"), 0, "sessions at the end")


@case(brokers=("pelton",))
def expires_on_time(context):
    """A fetch with a wait of 2 s expires before a timeout of 3 s that starts later on the same shard."""
    broker = context.measured({"pelton.shards": 1, "pelton.connection.setup.timeout.ms": 3000})
    with Connection(broker.port) as connection:
        connection.send("Fetch", 17, _body(connection.create_topic("empty"), [0], 2000))

        def has_response():
            return select.select([connection.socket], [], [], 0)[0]

        await_that(lambda: metrics.value(broker, "kafka_delayed_operations") or has_response(), "no fetch waits")
        with wire.connect(broker.port) as silent:
            expect(wire.closed_by_peer(silent, 60), "the silent connection is still open")
        expect_equal(metrics.value(broker, "kafka_delayed_operations"), 0, "waiting fetches after the later timeout")
        expect_equal(connection.receive()["Responses"][0]["Partitions"][0]["ErrorCode"], 0, "the expired fetch")


def _expect_no_thread_waits(bench):
    """One fetch waits. With 200 more the broker has the same threads, and those of the shards wait for events."""
    await_that(lambda: metrics.value(bench.broker, "kafka_delayed_operations") == 1, "nobody waits")
    threads = _threads(bench.broker)
    with contextlib.ExitStack() as stack:
        for _ in range(200):
            stack.enter_context(Connection(bench.broker.port)).send("Fetch", 17, _body(
                bench.id, [_RECORDS], 60_000, _MIB))
        await_that(lambda: metrics.value(bench.broker, "kafka_delayed_operations") == 201, "not all wait")
        expect_equal(_threads(bench.broker), threads, "threads while 201 fetches wait")
        await_that(lambda: _shards_sleep(bench.broker), "a shard's thread is not waiting for events")
    await_that(lambda: metrics.value(bench.broker, "kafka_delayed_operations") == 1,
               "those of clients that have gone wait still")


def _expect_times_by_stage(bench):
    """One fetch waited 3 s: that is remote time, and the broker counts no more of it than has passed."""
    samples = metrics.page(bench.broker)
    spent = {stage: metrics.total(samples, "kafka_request_seconds_sum", request="Fetch", stage=stage)
             for stage in ("local", "remote", "response_send")}
    passed = time.monotonic() - bench.started
    expect(2.9 < spent["local"] + spent["remote"] < passed, f"{spent} within {passed} s")
    expect_equal(max(spent, key=spent.get), "remote", f"the longest stage of {spent}")


@case(smoke=True, brokers=("pelton",))
def request_log(context):
    """With the logger kafka.request.logger at DEBUG there is a line for each request, with what was asked, answered,
    and the times of its stages: here those of a fetch that waits for more than there is, and what the article on Apache
    Kafka's fetch path reads from its log. No line has records, or a secret."""
    broker = context.own({"pelton.log.level": "warn"})
    with Connection(broker.port, client_id="logged") as connection:
        topic_id, record = connection.create_topic("logged"), kafka_codec.batch([(None, b"in no log")])
        connection.set_request_log("DEBUG")
        expect_equal(connection.produce(topic_id, 0, record)["ErrorCode"], 0, "produce")
        session = connection.call("Fetch", 17, _body(topic_id, [0], 700, _MIB) | {"SessionEpoch": 0})["SessionId"]
        answer = connection.call("IncrementalAlterConfigs", 1, {"ValidateOnly": True, "Resources": [
            {"ResourceType": 4, "ResourceName": "1", "Configs": [
                {"Name": "listener.name.plaintext.ssl.key.password", "ConfigOperation": 0, "Value": "hunter2"}]}]})
        expect_equal(answer["Responses"][0]["ErrorCode"], 0, "a change with a secret")
        await_that(lambda: re.search('"Fetch".*"IncrementalAlterConfigs"', broker.log_file.read_text(), re.DOTALL),
                   "the last request is not logged")
        connection.set_request_log(None)
        connection.call("Fetch", 17, _body(topic_id, [0], 0))
        lines = [json.loads(line.partition("Completed request:")[2]) for line in
                 broker.log_file.read_text().splitlines() if "Completed request:" in line]
    expect("hunter2" not in broker.log_file.read_text(), "a secret is in the log")
    of = {line["requestHeader"]["requestApiKeyName"]: line for line in lines}
    expect_equal(sorted(of), ["Fetch", "IncrementalAlterConfigs", "Produce"], "logged requests")
    fetch, wanted = of["Fetch"], {"requestApiKey": 1, "requestApiVersion": 17, "clientId": "logged"}
    expect_equal(fetch["requestHeader"] | wanted, fetch["requestHeader"], "the header")
    asked, (told,) = fetch["request"], fetch["response"]["responses"][0]["partitions"]
    expect_equal((asked["maxWaitMs"], asked["minBytes"], asked["sessionId"], asked["sessionEpoch"],
                  asked["topics"][0]["partitions"][0]["fetchOffset"]), (700, _MIB, 0, 0, 0), "what was asked")
    expect_equal((fetch["response"]["sessionId"], told["highWatermark"], told["recordsSizeInBytes"]),
                 (session, 1, len(record)), "what was answered")
    expect(fetch["totalTimeMs"] >= 690 and fetch["remoteTimeMs"] > fetch["totalTimeMs"] / 2, f"times: {fetch}")
    parts = ("requestQueueTimeMs", "localTimeMs", "remoteTimeMs", "responseQueueTimeMs", "sendTimeMs")
    expect(abs(fetch["totalTimeMs"] - sum(fetch[part] for part in parts)) < 0.01, f"times do not add up: {fetch}")
    for api in ("Produce", "IncrementalAlterConfigs"):
        expect_equal((of[api]["request"], of[api]["listener"]), (None, "PLAINTEXT"), f"{api}: body, listener")


@case(smoke=True, brokers=("pelton",))
def pipeline(context):
    """Requests of one connection overlap, and are answered in order: a Produce behind a Fetch ends the wait of that
    one. (Apache Kafka begins the second when the first has been answered.)"""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id, record = connection.create_topic("overlap"), kafka_codec.batch([(None, b"mine")])
        connection.send("Fetch", 17, _body(topic_id, [0], 15_000))
        connection.send("Metadata", 12, {"Topics": []})
        connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 10_000, "TopicData": [
            {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": record}]}]})
        fetched = connection.receive()["Responses"][0]["Partitions"][0]
        expect_equal((fetched["HighWatermark"], len(fetched["Records"])), (1, len(record)), "the fetch in front")
        connection.receive()
        expect_equal(connection.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "the produce")


@case(smoke=True)
def first_batches_of_shards(context):
    """Partitions of several shards, each with a batch beyond the partition's limit: an answer has only the first of
    them whole, and nothing of the others, so the fetch waits for more, and is answered when that has come."""
    broker = context.measured({"pelton.shards": 3}) if context.kind == "pelton" else context.own()
    small, large = (kafka_codec.batch([(None, b"x" * size)]) for size in (1000, 3000))
    with Connection(broker.port) as writer, Connection(broker.port) as reader:
        topic_id = writer.create_topic(context.topic("first-batches"), 7)
        for partition in range(6):
            expect_equal(writer.produce(topic_id, partition, small)["ErrorCode"], 0, "produce")
        body = _body(topic_id, [0] * 7, 60_000, 1500)
        for part in body["Topics"][0]["Partitions"][:6]:
            part["PartitionMaxBytes"] = 100
        reader.send("Fetch", 17, body)
        if context.kind == "pelton":
            await_that(lambda: metrics.value(broker, "kafka_delayed_operations") > 0, "it does not wait")
        expect_equal(writer.produce(topic_id, 6, large)["ErrorCode"], 0, "produce")
        parts = {part["PartitionIndex"]: len(part["Records"] or b"")
                 for part in reader.receive()["Responses"][0]["Partitions"]}
        expect_equal([parts[number] for number in range(7)], [len(small), 0, 0, 0, 0, 0, len(large)], "bytes")


@case(brokers=("pelton",))
def races(context):
    """Fetches over partitions of several shards, whose time is over just when records come: each has exactly one
    answer, and followed offset by offset nothing is lost and nothing comes twice."""
    partitions, readers, rounds = 6, 8, 200
    broker = context.own({"pelton.shards": 3})
    with contextlib.ExitStack() as stack:
        writer, *connections = [stack.enter_context(Connection(broker.port)) for _ in range(readers + 1)]
        topic_id, record = writer.create_topic("races", partitions), kafka_codec.batch([(None, b"x")])
        heads = [[0] * partitions for _ in connections]
        written = [0] * partitions
        for turn in range(rounds):
            for number, connection in enumerate(connections):
                connection.send("Fetch", 17, _body(topic_id, heads[number], (turn + number) % 4, len(record) * 2))
            for partition in (turn % partitions, turn * 5 % partitions):
                expect_equal(writer.produce(topic_id, partition, record)["BaseOffset"], written[partition], "offset")
                written[partition] += 1
            for number, connection in enumerate(connections):
                _follow(connection.receive(), heads[number])
        for number, connection in enumerate(connections):
            while heads[number] != written:
                connection.send("Fetch", 17, _body(topic_id, heads[number], 0))
                before = list(heads[number])
                _follow(connection.receive(), heads[number])
                expect(before != heads[number], f"it stays at {before} of {written}")


def _body(topic_id, offsets, max_wait, min_bytes=1):
    return {"MaxWaitMs": max_wait, "MinBytes": min_bytes, "SessionEpoch": -1, "Topics": [
        {"TopicId": topic_id, "Partitions": [{"Partition": number, "FetchOffset": offset, "PartitionMaxBytes": _MIB}
                                             for number, offset in enumerate(offsets)]}]}


def _follow(answer, heads):
    """Moves the reader's offsets by what came, which must begin where it was."""
    for part in answer["Responses"][0]["Partitions"]:
        expect_equal(part["ErrorCode"], 0, "error")
        for base, count in batches(part["Records"] or b""):
            expect_equal(base, heads[part["PartitionIndex"]], f"offset in partition {part['PartitionIndex']}")
            heads[part["PartitionIndex"]] += count


def _threads(broker):
    """Their names, without the file workers."""
    return sorted(name for name in broker.thread_names() if not name.startswith(brokers.FILE_WORKERS))


def _shards_sleep(broker):
    """Whether each shard's thread waits for events."""
    calls = [pathlib.Path(f"/proc/{broker.pid}/task/{task}/syscall").read_text().split()[0]
             for task in broker.shard_threads()]
    return bool(calls) and set(calls) <= _WAITING_CALLS
