"""Rows of throughput: Apache Kafka's perf tools and the load generator, plain or over TLS, against the brokers
and the raw broker."""

import os
from collections.abc import Sequence
from typing import Any

from bench.load.suite import measure, pair
from bench.load.suite.case import Sample
from bench.load.suite.context import MIB, cached, touch_memory
from bench.load.suite.results import KINDS
from bench.load.suite.warm_tools import WarmTools

# What producer-perf-test's batches come to: 15 and 126 records.
DEFAULT_BATCH, LARGE_BATCH = 15_556, 130_400
SMALL_BATCH = 4_193  # of 4 records


class Produce:
    """producer-perf-test with one producer. All cases send the same number of records."""

    own_brokers = False
    warm_up_kinds = KINDS

    def __init__(self, name, configs, properties=(), partitions=1, tls=False):
        self.name, self.configs = name, configs
        self.properties, self.partitions, self.tls = properties, partitions, tls
        self.has_raw = not tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        records, tools = context.size(400_000, 40_000), context.tools()
        touch_memory(context, records * pair.RECORD)
        os.sync()
        with pair.topic(broker, f"{self.name}-{context.round}", self.configs, self.partitions) as name:
            return timed_produce(broker, tools, name, records, self.properties)


def timed_produce(broker: Any, tools: WarmTools, topic: str, records: int, properties: Sequence[str]) -> Sample:
    """Runs producer-perf-test against an existing topic."""
    with measure.Window(broker, tools=tools) as window:
        rate, average = pair.produce(broker, topic, records, properties, run=tools.run)
    gigabytes = records * pair.RECORD / 1e9
    return {"mb_per_s": rate, "cpu_s_per_gb": window.cpu / gigabytes, "average_ms": average, **window.facts()}


class Consume:
    """consumer-perf-test of data that is in the page cache."""

    own_brokers = False
    warm_up_kinds = KINDS
    has_raw = True

    def __init__(self, name, fetch_size, socket_buffer, tls=False):
        self.name, self.fetch_size, self.socket_buffer, self.tls = name, fetch_size, socket_buffer, tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        name, records = _readable(context, broker)
        tools = context.tools()
        with measure.Window(broker, tools=tools) as window:
            columns = pair.consume(broker, name, records, self.fetch_size, self.socket_buffer, tools.run)
        gigabytes = float(columns["data.consumed.in.MB"]) * MIB / 1e9
        return {"mb_per_s": float(columns["fetch.MB.sec"]),  # This rate excludes joining the group.
                "cpu_s_per_gb": window.cpu / gigabytes, **window.facts()}


class FlatOut:
    """The load generator instead of a tool: a client that is so fast that the broker seldom sleeps.
    Produce with five requests in flight, or Fetch of cached data."""

    own_brokers = False
    warm_up_kinds = KINDS

    def __init__(self, name, mode, records, size, full, tls=False):
        """records: of a batch."""
        self.name, self.mode, self.records, self.tls = name, mode, records, tls
        self.size, self.full = size, full
        self.has_raw = mode == "fetch" or not tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        requests = context.size(self.full, self.full // 10)
        topic = f"{self.name}-{context.round}"
        if self.mode == "fetch":
            topic, _ = _readable(context, broker, self.records)
        arguments = [*broker.program_options(), "--topic", topic, "--requests", requests]
        if self.mode == "fetch":
            arguments += ["--max-bytes", self.size]
        else:
            self._touch(context, requests)
            arguments += ["--in-flight", 5, "--records", self.records,
                          "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}"]
        with measure.Window(broker) as window:
            result = measure.program("load_generator", self.mode, *arguments)
        if self.mode == "produce":
            pair.delete_topic(broker, topic)
        return _generated(result, window)

    def _touch(self, context, requests):
        touch_memory(context, requests * self.size)
        os.sync()


class FlatOutSynced:
    """Producers of a synced topic as the load generator plays them, five default batches in flight each: 16 of the
    perf tool's use up two cores by themselves."""

    own_brokers = False
    warm_up_kinds = KINDS

    def __init__(self, name, producers, partitions, full):
        self.name, self.producers, self.partitions, self.full = name, producers, partitions, full
        self.has_raw = producers == 1  # The raw broker does not share a sync between connections.

    def sample(self, context, kind):
        broker, topic = context.access(kind), f"{self.name}-{context.round}"
        os.sync()
        with measure.Window(broker) as window:
            result = measure.program(
                "load_generator", "produce", *broker.program_options(), "--topic", topic, "--in-flight", 5,
                "--requests", context.size(self.full, self.full // 10), "--connections", self.producers,
                "--partitions", self.partitions, "--config", "flush.messages=1")
        pair.delete_topic(broker, topic)
        return _generated(result, window)


def _generated(result, window):
    return {"mb_per_s": result["bytes"] / 1e6 / result["seconds"], "cpu_s_per_gb": window.cpu / (result["bytes"] / 1e9),
            **window.facts(), **generator_facts(result)}


def generator_facts(result):
    """What the load generator says of itself: the cores it took, and 1 when it was the limit and not the broker."""
    own = result["generator"]
    return {"generator_cores": own["cores"], "generator_limit": int(own["limit"])}


def _readable(context, broker, records=15):
    """Returns what cached() does. The raw broker maps its log in the first fetch over TLS, which is not measured."""
    name, count = cached(context, broker, records)
    if broker.name == "raw" and broker.ca:
        measure.program("load_generator", "fetch", *broker.program_options(), "--topic", name, "--requests", 1)
    return name, count
