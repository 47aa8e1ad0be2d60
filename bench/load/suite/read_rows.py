"""Rows of the read path: many consumers, large sessions, many waits, cold reads."""

import contextlib
import json
import subprocess

from bench.load.suite import heap, measure, pair
from bench.load.suite.context import MIB, cached


class FanOut:
    """One producer at a steady rate, and many consumers at the end of its partition."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, consumers, full, tls=False):
        self.name, self.consumers, self.full, self.tls = name, consumers, full, tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        result = fan_out(broker, f"{self.name}-{context.round}", self.consumers, context.size(self.full, 3))
        return {"cpu_s_per_gb": result["cpu_s_per_gb"],
                **{f"consumed_{name}_us": value for name, value in result["consumed_us"].items()}}


def fan_out(broker, topic, consumers, seconds, batches_per_s=500):
    with pair.topic(broker, topic, pair.PAGE_CACHE):
        return measure.program(
            "fan_out", *broker.program_options(), "--pid", broker.pid, "--topic", topic, "--consumers", consumers,
            "--batches-per-s", batches_per_s, "--seconds", seconds, timeout=seconds + 120)


class Session:
    """A fetch session of many partitions, of which one has data."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, partitions, full):
        self.name, self.partitions, self.full = name, partitions, full

    def sample(self, context, kind):
        broker = context.access(kind)
        with pair.topic(broker, f"{self.name}-{context.round}", pair.PAGE_CACHE, self.partitions) as topic:
            result = measure.program("session_load", *broker.program_options(), "--pid", broker.pid, "--topic", topic,
                                     "--partitions", self.partitions, "--turns", context.size(self.full, 2000))
        return {"cpu_us_per_turn": result["cpu_us_per_turn"], "turn_p50_us": result["turn_us"]["p50"]}


class Waiting:
    """Memory of a fresh broker for each of many consumers in a long poll."""

    own_brokers = True
    has_raw = False

    def __init__(self, name, consumers):
        self.name, self.consumers = name, consumers

    def sample(self, context, kind):
        broker = pair.make(kind, context.fresh_dir(f"{self.name}-{kind}"))
        heap.touch(broker)
        broker.start({"max.incremental.fetch.session.cache.slots": 2 * self.consumers})
        wait_s = 1 if context.quick else 5
        consumers = context.named(self.consumers, 2000, "consumers")
        # After two waits each has had an answer, and so a session. The warm-up lasts until the heap is counted: that is
        # not to be in the CPU for each answer.
        result, in_heap = heap.program(
            broker, consumers, 2 * wait_s, "long_poll", "broker", *broker.program_options(), "--pid", broker.pid,
            "--topic", "waits", "--consumers", consumers, "--wait-ms", wait_s * 1000, "--seconds", wait_s,
            "--warm-up-s", wait_s + 5 if kind == "kafka" else wait_s)
        broker.stop()
        if result["sessions"] != consumers:
            raise AssertionError(f"{result['sessions']} of {consumers} consumers have a session")
        return {"bytes_per_connection": result["bytes_per_consumer"] + in_heap,
                "cpu_us_per_answer": result["cpu_us_per_answer"]}


class SlowConsumers:
    """Consumers that read 1 KiB a second, and as many that never read, all in the middle of a large answer: what a
    producer and a consumer notice that have nothing to do with them, and what the broker takes for them."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, each, seconds):
        self.name, self.each, self.seconds = name, each, seconds

    def sample(self, context, kind):
        broker = context.access(kind)
        backlog, _ = cached(context, broker)
        seconds, each = context.size(self.seconds, 3), context.named(self.each, 200, "of each")
        alone = waiting_consumer(broker, f"{self.name}-{context.round}-alone", seconds)
        threads, memory = measure.own_threads(broker.pid), heap.live_bytes(broker) + broker.rss_bytes()
        readers = measure.processes.spawn(
            [measure.PROGRAMS / "slow_readers", *broker.program_options(), "--topic", backlog,
             "--slow", each, "--never", each],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        try:
            measure.processes.read_line(readers, 60)
            beside = waiting_consumer(broker, f"{self.name}-{context.round}-beside", seconds)
            more = {"threads_more": measure.own_threads(broker.pid) - threads,
                    "rss_mib_more": (broker.rss_bytes() + heap.live_bytes(broker) - memory) / MIB}
            control = beside_unrelated(context, kind, beside, lambda other: waiting_consumer(other, "tail", seconds))
            told = readers.communicate(timeout=60)[0]
        finally:
            readers.kill()  # else they stay connected under the next samples
            readers.wait()
        if readers.returncode != 0 or json.loads(told)["read_bytes"] < each * 1024 * seconds / 2:
            raise AssertionError(f"the slow consumers were not served: {told}")
        return {**more, **control, "alone_p99_us": alone["p99"], "beside_p99_us": beside["p99"],
                "beside_of_alone": beside["p99"] / alone["p99"]}


def beside_unrelated(context, kind, beside, tail_beside_load, overrides=None):
    """Compares `beside` with tail_beside_load(broker) on a second, idle Pelton broker. The load stays on the first one,
    which is then an unrelated process: it competes for the cores and the disk, but shares no event loop."""
    if kind != "pelton":
        return {}
    with contextlib.closing(pair.make(kind, context.fresh_dir("unrelated"))) as other:
        other.start(overrides)
        p99 = tail_beside_load(other)["p99"]
    return {"beside_of_unrelated": beside["p99"] / p99, "unrelated_p99_us": p99}


def waiting_consumer(broker, topic, seconds, per_s=500):
    """From producer to consumer at the end of a partition of its own that gets so many records a second."""
    return measure.program(
        "load_generator", "latency", *broker.program_options(), "--topic", topic, "--partitions", 1,
        "--batches-per-s", per_s, "--warm-up-s", 1, "--seconds", seconds,
        "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}", timeout=seconds + 90)["consumed_us"]
