"""Rows of what a broker costs beside records: start, idling, groups, topics, waiting consumers, overload, system
calls."""

import json
import os
import statistics
import subprocess
import time

from bench.load.suite import heap, measure, pair
from bench.load.suite.context import MIB, cached
from tests.support import kafka_tools, processes


class Start:
    """exec to the first Metadata answer, each time in a new process."""

    own_brokers = True
    has_raw = False

    def __init__(self, name, partitions=0, gigabytes=0.0):
        self.name, self.partitions, self.gigabytes = name, partitions, gigabytes
        self._prepared = {}

    def sample(self, context, kind):
        broker = self._broker(context, kind)
        broker.prepare()
        child = processes.spawn(
            [measure.PROGRAMS / "start_probe", *broker.program_options(), "--partitions",
             self.partitions, "--log", broker.log_file, "--", *broker.command()],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        try:
            started = processes.read_line(child, 90)
            child.stdin.close()
            stopped = processes.read_line(child, 90)
            child.wait(10)
        finally:
            child.kill()
        if not started or not stopped or child.returncode != 0:
            raise AssertionError(f"start_probe: {child.stderr.read()}\n{broker.log_tail()}")
        end = json.loads(stopped)
        if end["exit_code"] not in broker.clean_exits:
            raise AssertionError(f"unclean stop: {end}")
        return {"start_ms": json.loads(started)["start_ms"], "stop_ms": end["stop_ms"]}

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
            raise AssertionError(f"{topic} has not all its directories")
        time.sleep(0.1)


class Idle:
    """Memory and CPU of a broker that nobody talks to, with two shards."""

    name = "idle"
    own_brokers = True
    has_raw = False

    def sample(self, context, kind):
        broker = pair.make(kind, context.fresh_dir(f"idle-{kind}"))
        broker.start({"pelton.shards": 2} if kind == "pelton" else None)
        time.sleep(2 if context.quick else 5)
        with measure.Window(broker) as window:
            time.sleep(context.named(10, 2, "s"))
        rss = broker.rss_bytes() / MIB
        threads = len(os.listdir(f"/proc/{broker.pid}/task"))
        broker.stop()
        return {"rss_mib": rss, "idle_cpu_ms": window.cpu * 1000, "threads": threads}


def _warm_for_groups(context, kind):
    """The broker, after so many rebalances that more change nothing: over the first thousand, of which half are for
    a member that comes back, Apache Kafka's CPU falls to less than a half."""
    broker = context.access(kind)
    if broker.pid not in context.warm_for_groups:
        measure.program("group_rebalance", *broker.program_options(), "--pid", broker.pid, "--group", "warm-up",
                        "--warmup", context.named(700, 10, "rebalances of warm-up"), "--rounds", 1, timeout=600)
        context.warm_for_groups.add(broker.pid)
    return broker


class Rebalance:
    """A group of which one member leaves, again and again: until all others are stable."""

    own_brokers = False

    def __init__(self, name, members, rounds, spread_ms=0):
        """spread_ms: over which the heartbeats lie that tell the members of it."""
        self.name, self.members, self.rounds, self.spread_ms = name, members, rounds, spread_ms
        self.has_raw = spread_ms == 0

    def sample(self, context, kind):
        broker = _warm_for_groups(context, kind)
        with measure.Window(broker, for_latency=True) as window:
            result = measure.program(
                "group_rebalance", *broker.program_options(), "--pid", broker.pid, "--members", self.members,
                "--rounds", context.named(self.rounds, 1, "round"), "--group", f"{self.name}-{context.round}",
                "--spread-ms", self.spread_ms, timeout=300)
        return {"left_p50_us": result["left_us"]["p50"], "left_max_us": result["left_us"]["max"],
                "cpu_ms_per_round": result["cpu_ms_per_round"], **window.facts()}

    def raw_sample(self, _):
        """A bare epoll responder's three answers to each member: Heartbeat, JoinGroup, SyncGroup."""
        result = measure.program("long_poll", "bare", "--request-bytes", 150, "--answer-bytes", 130, "--wait-ms", 0,
                                 "--consumers", self.members, "--seconds", 1, "--warm-up-s", 1)
        return {"cpu_ms_per_round": result["cpu_us_per_answer"] * 3 * (self.members - 1) / 1000}


class RebalanceOfConsumers:
    """The same with Apache Kafka's consumers, a partition each: all that the broker does until they are stable, their
    fetches and commits too. Most of the time passes until their next heartbeat."""

    own_brokers = False
    has_raw = False
    _WARM_UP = 2  # rounds

    def __init__(self, name, members, rounds):
        self.name, self.members, self.rounds = name, members, rounds

    def sample(self, context, kind):
        broker, topic = _warm_for_groups(context, kind), f"{self.name}-{context.round}"
        pair.create_topic(broker, topic, pair.PAGE_CACHE, self.members)
        rounds = self._WARM_UP + context.named(self.rounds, 1, "round")
        group = processes.spawn(
            kafka_tools.java(measure.JAVA_SOURCES / "GroupOfConsumers.java", broker.bootstrap, topic, self.members,
                             rounds, heap="1g"), stdout=subprocess.PIPE, text=True)
        marks = [(time.monotonic(), broker.cpu_seconds()) for line in group.stdout if line in ("leaves\n", "stable\n")]
        if group.wait() != 0 or len(marks) != 2 * rounds:
            raise AssertionError(f"the consumers ended with {group.returncode} after {len(marks) // 2} rounds")
        pair.delete_topic(broker, topic)
        took = [(end - began, cpu - before) for (began, before), (end, cpu) in zip(marks[::2], marks[1::2])]
        seconds, cpu = zip(*took[self._WARM_UP:])
        return {"left_p50_us": statistics.median(seconds) * 1e6, "left_max_us": max(seconds) * 1e6,
                "cpu_ms_per_round": statistics.mean(cpu) * 1e3}


class LongPoll:
    """Consumers at the end of a log, each in a long poll that ends with nothing."""

    own_brokers = False
    has_raw = True
    name = "long-poll-1000"

    def sample(self, context, kind):
        broker = context.access(kind)
        result = measure.program("long_poll", "broker", *broker.program_options(), "--pid", broker.pid,
                                 "--topic", f"{self.name}-{context.round}", *self._span(context),
                                 # A connection moves to its partition's shard with its fourth request.
                                 "--warm-up-s", context.named(18, 3, "s of warm-up"))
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

    _SETTLE_S = 4  # before memory is looked at, and for the heap to be counted

    def __init__(self, name, tls=False):
        self.name, self.tls = name, tls

    def sample(self, context, kind):
        own = pair.Pair([kind], context.fresh_dir(self.name), () if self.tls else [kind])
        heap.touch(own.brokers[kind])
        own.start()
        broker = own.access(kind, self.tls)
        connections = context.named(10_000, 2000, "connections")
        result, in_heap = heap.program(
            broker, connections, 0.5, "idle_connections", *broker.program_options(), "--pid", broker.pid,
            "--connections", connections, "--settle-ms", self._SETTLE_S * 1000)
        own.stop()
        return {"bytes_per_connection": result["bytes_per_connection"] + in_heap,
                "connect_s": result["seconds"] - self._SETTLE_S}


class Topics:
    """Many topics created in one request and one by one, and the answer that tells of many partitions."""

    own_brokers = False
    has_raw = False
    name = "topics"

    def sample(self, context, kind):
        broker = context.access(kind)
        created = measure.program("topic_load", "create", *broker.program_options(),
                                  "--topics", context.named(1000, 100, "topics"), timeout=300)
        told = measure.program("topic_load", "metadata", *broker.program_options(), "--topics", 100,
                               "--partitions", context.named(100, 10, "partitions of each of 100"), timeout=300)
        # Apache Kafka removes the partitions after it has told that they are gone, and makes no new one meanwhile: the
        # next sample, whoever's it is, waits for that.
        with pair.topic(broker, f"after-topics-{context.round}", pair.PAGE_CACHE):
            pass
        return {"at_once_ms": created["at_once_ms"], "one_by_one_ms": created["one_by_one_ms"],
                "removed_ms": created["removed_ms"], "metadata_p50_us": told["metadata_us"]["p50"],
                "created_ms": told["created_ms"]}


class Overload:
    """Four times what the broker takes at the most, and one client that has nothing to do with it."""

    own_brokers = False
    has_raw = False
    name = "overload"

    def sample(self, context, kind):
        broker = context.access(kind)
        result = measure.program(
            "overload", *broker.program_options(), "--pid", broker.pid, "--seconds", context.size(4, 2), "--rounds",
            context.named(5, 2, "rounds"),
            "--config", "flush.messages=9223372036854775807", "--config", "retention.bytes=1073741824",
            timeout=300)
        over, calm = result["overload"], result["calm"]
        return {"goodput_of_peak": result["goodput_of_peak"], "of_peak_min": result["of_peak_min"],
                "of_peak_max": result["of_peak_max"], "peak_per_s": calm["per_s"],
                "broker_us": over["broker_us"], "calm_broker_us": calm["broker_us"],
                "generator_us": over["generator_us"], "calm_generator_us": calm["generator_us"],
                "other_metadata_p99_us": over["metadata_us"]["p99"],
                "other_produce_p99_us": over["produce_us"]["p99"],
                "other_produce_max_us": over["produce_us"]["max"],
                "calm_produce_p99_us": calm["produce_us"]["p99"],
                "rss_mib_max": over["rss_max"] / MIB}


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
        return [part for key, value in (self.configs or {}).items()
                for part in ("--config", f"{key}={value}")]
