"""Rows of what a broker costs beside records: start, idling, waiting consumers, system calls."""

import contextlib
import json
import os
import statistics
import subprocess
import time

from bench.load.suite import heap, host, measure, pair
from bench.load.suite.context import MIB, cached
from tests.support import processes


@contextlib.contextmanager
def started_by_probe(broker, partitions):
    """Runs the broker during the block. Yields a dictionary with start_ms, to which the shutdown adds stop_ms."""
    child = processes.spawn(
        [measure.PROGRAMS / "start_probe", *broker.program_options(), "--partitions", partitions,
         "--log", broker.log_file, "--", *broker.command()],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def next_report():
        if not (line := processes.read_line(child, 90)):
            raise AssertionError(f"start_probe: {child.stderr.read()}\n{broker.log_tail()}")
        return json.loads(line)

    try:
        times = {"start_ms": next_report()["start_ms"]}
        yield times
        child.stdin.close()
        end = next_report()
    finally:
        child.kill()
        child.wait()
    if end["exit_code"] not in broker.clean_exits:
        raise AssertionError(f"unclean stop: {end}")
    times["stop_ms"] = end["stop_ms"]


class Start:
    """exec to the first Metadata answer, each time in a new process."""

    own_brokers = True
    has_raw = False

    def __init__(self, name, partitions=0, gigabytes=0.0):
        self.name, self.partitions, self.gigabytes = name, partitions, gigabytes
        self._prepared = {}

    def sample(self, context, kind):
        """Pelton starts within milliseconds, so its sample is the median of several starts."""
        starts = [self._start(context, kind) for _ in range(1 if kind == "kafka" else 9)]
        return {metric: statistics.median(times[metric] for times in starts) for metric in starts[0]}

    def _start(self, context, kind):
        broker = self._broker(context, kind)
        broker.prepare()
        with started_by_probe(broker, self.partitions) as times:
            return times

    def _broker(self, context, kind):
        if not self.partitions and not self.gigabytes:
            return pair.make(kind, context.fresh_dir(f"{self.name}-{kind}"))
        if kind not in self._prepared:
            broker = pair.make(kind, context.fresh_dir(f"{self.name}-{kind}"))
            broker.start()
            if self.partitions:
                pair.create_topic(broker, "many", pair.PAGE_CACHE, self.partitions)
                # Pelton makes their files behind its answer, and a start would be measured that makes the rest.
                await_directories(broker, "many", self.partitions)
            if self.gigabytes:
                pair.fill(broker, "much", context.named(self.gigabytes, 0.3, "GB"), 120)
                os.sync()  # a stop waits for what is not written yet, but not for long
            broker.stop()
            self._prepared[kind] = broker
        return self._prepared[kind]


def await_directories(broker, topic, partitions):
    until = time.monotonic() + 60
    while len(list(broker.data_dir.glob(f"{topic}-*"))) < partitions:
        if time.monotonic() > until:
            raise AssertionError(f"some partition directories of {topic} are missing")
        time.sleep(0.1)


class Idle:
    """Memory and CPU of a broker that nobody talks to, with two shards."""

    name = "idle"
    own_brokers = True
    has_raw = False

    def __init__(self):
        self._taken = {}

    def sample(self, context, kind):
        """Idle brokers do not disturb each other, so the first call of a round measures all of them together."""
        seconds = context.named(10, 2, "s")
        if (kind, context.round) not in self._taken:
            self._measure(context, seconds)
        return self._taken.pop((kind, context.round))

    def _measure(self, context, seconds):
        idle = {kind: pair.make(kind, context.fresh_dir(f"idle-{kind}")) for kind in context.kinds}
        with contextlib.ExitStack() as running:
            for kind, broker in idle.items():
                running.callback(broker.close)
                broker.start(None if kind == "kafka" else {"pelton.shards": 2})
            time.sleep(2 if context.quick else 5)
            host.begin()
            used = {kind: broker.cpu_seconds() for kind, broker in idle.items()}
            time.sleep(seconds)
            host.end()
            for kind, broker in idle.items():
                self._taken[kind, context.round] = {"idle_cpu_ms": (broker.cpu_seconds() - used[kind]) * 1000,
                                                    "rss_mib": broker.rss_bytes() / MIB,
                                                    "threads": len(broker.threads())} | host.figures()


class LongPoll:
    """Consumers at the end of a log, each in a long poll that ends with nothing."""

    own_brokers = False
    has_raw = True
    name = "long-poll-1000"

    def sample(self, context, kind):
        broker = context.access(kind)
        result = measure.program("long_poll", "broker", *broker.program_options(), "--pid", broker.pid,
                                 "--topic", f"{self.name}-{context.round}", *self._span(context),
                                 # A connection migrates to its partition's shard after 1 s. The JVM needs longer.
                                 "--warm-up-s", context.named(18 if kind == "kafka" else 4, 3, "s of warm-up"))
        context.long_poll = result
        return self._metrics(result)

    def raw_sample(self, context):
        """As many bytes in each direction as the last broker's."""
        sizes = context.long_poll
        return self._metrics(measure.program(
            "long_poll", "bare", "--request-bytes", sizes["request_bytes"],
            "--answer-bytes", sizes["answer_bytes"], *self._span(context), "--warm-up-s", 2))

    @staticmethod
    def _span(context):
        return ["--consumers", 1000, "--wait-ms", 500, "--seconds", context.size(20, 4)]

    @staticmethod
    def _metrics(result):
        return {"cpu_us_per_answer": result["cpu_us_per_answer"], "cores": result["cores"],
                "answers_per_s": result["answers_per_s"], "late_p50_us": result["late_us"]["p50"],
                "late_p99_us": result["late_us"]["p99"]}


class IdleConnections:
    """Memory of the broker for each connection that has asked what clients ask first."""

    own_brokers = True
    has_raw = False

    # Memory is read after this pause, in which Apache Kafka's heap is counted too.
    _KAFKA_SETTLE_S, _PELTON_SETTLE_S = 4, 1

    def __init__(self, name, tls=False):
        self.name, self.tls = name, tls

    def sample(self, context, kind):
        own = pair.Pair([kind], context.fresh_dir(self.name), () if self.tls else [kind])
        heap.touch(own.brokers[kind])
        own.start()
        broker = own.access(kind, self.tls)
        connections = context.named(10_000, 2000, "connections")
        settle_s = self._KAFKA_SETTLE_S if kind == "kafka" else self._PELTON_SETTLE_S
        result, in_heap = heap.program(
            broker, connections, 0.5, "idle_connections", *broker.program_options(), "--pid", broker.pid,
            "--connections", connections, "--settle-ms", settle_s * 1000)
        own.stop()
        return {"bytes_per_connection": result["bytes_per_connection"] + in_heap,
                "connect_s": result["seconds"] - settle_s}


class Calls:
    """System calls per request in steady state, counted by strace; timings do not matter here."""

    own_brokers = False
    has_raw = False
    once = True

    def __init__(self, name, requests, arguments, configs=None, records=15):
        """records: of a batch of the topic that is fetched from."""
        self.name, self.requests = name, requests
        self.arguments, self.configs, self.records = arguments, configs, records

    def sample(self, context, kind):
        broker = context.access(kind)
        count = context.size(self.requests, self.requests // 5)
        if self.arguments[0] == "fetch":
            cached(context, broker, self.records)  # not counted, also when this row runs alone
        with measure.SystemCalls(broker.pid, context.work_dir) as calls:
            self._load(context, broker, count)
        total = sum(calls.counts.values())
        ordered = sorted(calls.counts.items(), key=lambda item: -item[1])
        return {"calls_per_request": total / count,
                **{f"call {name}": value / count for name, value in ordered
                   if value >= count / 100}}

    def _load(self, context, broker, count):
        if self.arguments[0] == "latency":
            measure.program("latency_probe", *broker.program_options(), "--topic", self.name,
                            *self._configs(), "--samples", count - 10, "--warmup", 10)
            return
        mode, *others = self.arguments
        where = self.name
        if mode == "fetch":
            where, _ = cached(context, broker, self.records)
        measure.program("load_generator", mode, *broker.program_options(), "--topic", where,
                        "--requests", count, *others, *self._configs())
        if mode == "produce":
            pair.delete_topic(broker, where)

    def _configs(self):
        return pair.config_options(self.configs or {})
