"""The producer of the client library, used through its public API. Every run of the driver also checks that the
library leaves signal dispositions and the caller's signal mask unchanged."""

import collections
import itertools
import os
import signal
import subprocess
import tempfile
import time

from tests.e2e import records, stored
from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import clients, journals, processes
from tests.support import producer_driver as driver
from tests.support.connection import Connection

# No batch leaves because of linger.ms before the driver's time limit, so batch boundaries do not depend on timing.
_NO_LINGER_EXPIRY = {"linger.ms": 60000}
_TWO_BATCHES = {"batch.size": 16384, "buffer.memory": 32768}


class _Topic:
    def __init__(self, context, partitions=1, configs=None, broker=None):
        self.broker, self.name, self.partitions = broker or context.shared(), context.topic("library"), partitions
        with Connection(self.broker.port) as connection:
            self.id = connection.create_topic(self.name, partitions, configs)

    def run(self, mode, properties=None, **options):
        return driver.run(mode, self.broker.bootstrap, self.name, properties, **options)

    def send(self, count, properties, mode="send", **options):
        outcomes = driver.outcomes_of(self.run(mode, properties, count=count, **options), count)
        self.expect_exactly(outcomes)
        return outcomes

    def expect_exactly(self, outcomes):
        driver.expect_in_order(outcomes)
        driver.expect_in_log(outcomes, self.values())

    def values(self):
        with Connection(self.broker.port) as connection:
            for partition in range(self.partitions):
                connection.wait_for_leader(self.id, partition)
            return {
                (partition, batch["base"] + record[0]): record[4]
                for partition in range(self.partitions)
                for batch in connection.read_log(self.id, partition)
                for record in batch["records"]
            }

    def batches(self, partition=0):
        """Returns the number of records in each batch of the partition's segment files."""
        return [count for count, _ in stored.batches(self.broker, self.name, partition)]


def _now_ms():
    return int(time.time() * 1000)


@case()
def waiting_for_each_record_gives_200_batches(context):
    topic = _Topic(context)
    topic.send(200, {"linger.ms": 0}, sync=1)
    expect_equal(topic.batches(), [1] * 200, "records in each batch")


@case(smoke=True)
def small_batches_hold_8_records(context):
    """The first 24 batches leave because they are full. The last one leaves with flush()."""
    topic = _Topic(context)
    topic.send(200, _NO_LINGER_EXPIRY | {"batch.size": 1024}, timestamp=_now_ms(), await_=192)
    expect_equal(topic.batches(), [8] * 25, "records in each batch")
    data = journals.stored_segments(topic.broker.partition_dirs(topic.name)[0])[0]
    sizes = [12 + int.from_bytes(data[933 * index + 8 : 933 * index + 12], "big") for index in range(25)]
    expect_equal(sizes, [933] * 25, "bytes in each batch")
    with Connection(topic.broker.port) as connection:
        sequences = [batch["producer"][2] for batch in connection.read_log(topic.id)]
    expect_equal(sequences, list(range(0, 200, 8)), "base sequences")


@case()
def default_batches_hold_148_records(context):
    """With real timestamps, a delta above 63 ms takes a second byte, so that only 147 records may fit."""
    fixed, real = _Topic(context), _Topic(context)
    fixed.send(200, _NO_LINGER_EXPIRY, timestamp=_now_ms(), await_=148)
    expect_equal(fixed.batches(), [148, 52], "records in each batch")
    real.send(200, _NO_LINGER_EXPIRY, await_=147)
    expect(real.batches() in ([148, 52], [147, 53]), f"records in each batch: {real.batches()}")


@case()
def linger_sends_the_last_batch(context):
    _Topic(context).send(200, {"linger.ms": 200}, await_=200)


@case()
def keyless_records_stick_to_a_partition(context):
    """The partition changes only after batch.size bytes. That takes at least 6 records, even if each of them should
    get its own batch header."""
    topic = _Topic(context, 3)
    outcomes = topic.send(600, _NO_LINGER_EXPIRY | {"batch.size": 1024}, timestamp=_now_ms())
    runs = [len(list(run)) for _, run in itertools.groupby(outcome.partition for outcome in outcomes)]
    expect(min(runs[:-1]) >= 6, f"consecutive records on one partition: {runs}")
    expect_equal([max(topic.batches(partition), default=0) for partition in range(3)], [8] * 3, "largest batches")


@case()
def keys_land_where_java_puts_them(context):
    topic = _Topic(context, 3)
    outcomes = topic.send(600, _NO_LINGER_EXPIRY | {"batch.size": 1024}, keys=10, timestamp=_now_ms())
    expect_equal([sum(topic.batches(partition)) for partition in range(3)], [180, 180, 240], "records by partition")
    expect_equal(
        len({(number % 10, outcome.partition) for number, outcome in enumerate(outcomes)}),
        10,
        "pairs of a key and its partition",
    )
    expect_equal([max(topic.batches(partition)) for partition in range(3)], [8] * 3, "largest batches")


@case()
def keys_land_where_librdkafka_puts_them(context):
    """Stickiness is off in both clients, so the 30 records of a key that is not hashed reach several partitions."""
    repeated = ["", ":", "plain:"]  # These are a null key, an empty key and an ordinary one.
    distinct = [f"{'é' * (number % 7)}{number**3}:" for number in range(100)]
    topic = _Topic(context, 7)
    names = ["random", *(name + end for name in ("consistent", "murmur2", "fnv1a") for end in ("", "_random"))]
    for name, client in itertools.product(names, ("pelton", "kcat")):
        keys = repeated * 30 + (distinct if name != "random" else [])
        with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
            file.writelines(f"{key}{client} {name} {keys.index(key)}\n" for key in keys)
            file.flush()
            if client == "pelton":
                topic.run("lines", {"partitioner": name, "batch.size": 0}, file=file.name)
            else:
                settings = ["-X", f"partitioner={name}", "-X", "sticky.partitioning.linger.ms=0"]
                target = ["-b", topic.broker.bootstrap, "-t", topic.name]
                processes.run(["kcat", "-P", "-K:", *target, *settings, "-l", file.name], timeout=50)
    places = {"pelton": {}, "kcat": {}}
    for (partition, _), value in topic.values().items():
        client, key = value.decode().split(maxsplit=1)
        if places[client].setdefault(key, partition) != partition:
            places[client][key] = "several"
    expect_equal(len(places["kcat"]), 7 * len(repeated) + 6 * len(distinct), "pairs of a partitioner and a key")
    expect_equal(places["pelton"].items() ^ places["kcat"].items(), set(), "differences")


@case()
def try_send_keeps_the_order_through_a_full_buffer(context):
    topic, values = _Topic(context), [b"%0100d" % number for number in range(5000)]
    with tempfile.NamedTemporaryFile() as file:
        file.write(b"\n".join(values))
        file.flush()
        topic.run("lines", _TWO_BATCHES, file=file.name)
    expect(list(topic.values().values()) == values, "the log differs from the records that were sent")


@case()
def callbacks_run_on_the_sender_thread(context):
    """Only a failure inside send() is reported on the caller's thread, and nothing waits inside a callback."""
    expect_equal(
        _Topic(context, configs={"max.message.bytes": 20000}).run("callbacks"),
        [
            "new-threads 1",
            "delivered sender NONE",
            "too-large caller RECORD_TOO_LARGE",
            "send-returned RECORD_TOO_LARGE",
            "rejected sender MESSAGE_TOO_LARGE",
            "get-in-callback WOULD_BLOCK",
            "flush-in-callback WOULD_BLOCK",
            "nested NONE",
            "after-close caller CLOSED",
        ],
        "the driver's output",
    )


def _expect_every_send_to_succeed(context, properties, rounds):
    topic = _Topic(context, 3)
    lines = topic.run("buffer", _TWO_BATCHES | properties, rounds=rounds)
    wanted = [
        line for partition in range(3) for line in (f"send-p{partition} NONE", f"callback-p{partition} sender NONE")
    ]
    expect_equal(collections.Counter(lines), collections.Counter(["ready", *wanted * rounds]), "the driver's output")
    expect_equal([sum(topic.batches(partition)) for partition in range(3)], [rounds + 1, rounds, rounds], "records")


@case()
def third_send_waits_for_memory(context):
    _expect_every_send_to_succeed(context, {"max.block.ms": 20000}, 1)


@case()
def waiting_for_memory_wakes_the_sender(context):
    """max.block.ms is below linger.ms, so each third send() succeeds only if it makes the other batches leave."""
    _expect_every_send_to_succeed(context, _NO_LINGER_EXPIRY | {"max.block.ms": 20000}, 100)


@case()
def paused_broker_exhausts_the_buffer(context):
    topic = _Topic(context, 3)
    command = driver.command(
        "buffer", topic.broker.bootstrap, topic.name, _TWO_BATCHES | {"max.block.ms": 1500}, close_ms=200
    )
    child = processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        expect_equal(processes.read_line(child, 60), "ready\n", "the driver's first line")
        os.kill(topic.broker.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, topic.broker.pid, os.WSTOPPED)
        lines = child.communicate("\n", timeout=25)[0].splitlines()
    finally:
        os.kill(topic.broker.pid, signal.SIGCONT)
        child.kill()
    expect_equal(
        lines[:4] + sorted(lines[4:]),
        [
            "send-p0 NONE",
            "send-p1 NONE",
            "callback-p2 caller BUFFER_EXHAUSTED",
            "send-p2 BUFFER_EXHAUSTED",
            "callback-p0 sender CLOSED",
            "callback-p1 sender CLOSED",
        ],
        "the driver's output",
    )
    expect_equal(child.returncode, 0, "the driver's exit code")


@case()
def every_codec_and_acks_value(context):
    """librdkafka reads what each combination wrote."""
    count, sent = 500, {}
    for codec, acks in itertools.product(clients.CODECS, ("0", "1", "all")):
        topic = _Topic(context)
        lines = topic.run("send", {"compression.type": codec, "acks": acks}, count=count)
        offsets = [outcome.offset for outcome in driver.outcomes_of(lines, count)]
        expect_equal(offsets, [-1] * count if acks == "0" else list(range(count)), f"offsets with acks={acks}")
        await_that(lambda topic=topic: sum(topic.batches()) == count, f"records are missing with {codec}, acks={acks}")
        stored.expect_stored(topic.broker, topic.name, [{"p": 0}] * count, codec)
        sent[topic.name] = (codec, acks)
    dump = context.folder("library") / "dump"
    job = {
        "op": "read",
        "topics": list(sent),
        "group": context.topic("library-readers"),
        "count": count * len(sent),
        "file": str(dump),
    }
    clients.ALL["confluent"].run(context.shared().bootstrap, [job])
    read = records.load(dump)
    for name, settings in sent.items():
        values = [bytes.fromhex(record["v"]) for record in read if record["topic"] == name]
        expect(values == [b"%0100d" % number for number in range(count)], f"the values differ with {settings}")


@case()
def large_batches_are_split(context):
    topic = _Topic(context, configs={"max.message.bytes": 2000})
    topic.send(1000, {"linger.ms": 50})


@case()
def runs_without_a_thread(context):
    _Topic(context, 2).send(500, {"linger.ms": 20}, mode="threadless", keys=10)


@case()
def broker_is_killed_in_mid_stream(context):
    broker = context.own()
    topic = _Topic(context, 3, broker=broker)
    with driver.Stream(context.folder("stream"), broker.bootstrap, topic.name, {"linger.ms": 0}, size=20) as stream:
        for _ in range(3 if context.kind == "pelton" else 1):
            stream.await_more(1000)
            broker.kill9()
            broker.start()
        stream.await_more(6000)
        topic.expect_exactly(stream.finish())


@case()
def many_threads_share_a_producer(context):
    for backend, codec in (("epoll", "none"), ("io_uring", "lz4")):
        topic = _Topic(context, 4)
        properties = {"pelton.io.backend": backend, "compression.type": codec, "buffer.memory": 100_000}
        outcomes = driver.outcomes_of(topic.run("stress", properties, threads=8, count=2000), 16000)
        driver.expect_in_log(outcomes, topic.values())
