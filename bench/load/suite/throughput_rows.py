"""Rows of throughput: Apache Kafka's perf tools and the load generator, plain or over TLS, and raw programs that do
the least that such a load needs."""

import json
import os
import subprocess
import time

from bench.load.suite import measure, pair
from bench.load.suite.context import MIB, cached, touch_memory

# What producer-perf-test's batches come to: 15 and 126 records. Nothing is a multiple of a page: a raw program
# that wrote 131,072 bytes at a time would have the page cache in large folios, which no log has.
DEFAULT_BATCH, LARGE_BATCH = 15_556, 130_400
SMALL_BATCH = 4_193  # of 4 records


class Produce:
    """producer-perf-test with one producer."""

    own_brokers = False

    def __init__(self, name, configs, full, properties=(), raw_bytes=None, partitions=1, tls=False):
        self.name, self.configs, self.full = name, configs, full
        self.properties, self.partitions, self.tls = properties, partitions, tls
        self.has_raw, self.raw_bytes = raw_bytes is not None, raw_bytes

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        records = context.size(self.full, self.full // 10)
        touch_memory(context, records * pair.RECORD)
        os.sync()
        with pair.topic(broker, f"{self.name}-{context.round}", self.configs, self.partitions) as name:
            with measure.Window(broker) as window:
                rate, average = pair.produce(broker, name, records, self.properties)
        gigabytes = records * pair.RECORD / 1e9
        return {"mb_per_s": rate, "cpu_s_per_gb": window.cpu / gigabytes,
                "average_ms": average, **window.facts()}

    def raw_sample(self, context):
        records = context.size(self.full, self.full // 10)
        touch_memory(context, records * pair.RECORD)
        os.sync()
        time.sleep(2)  # as long as the perf tool's JVM takes to start
        result = measure.program(
            "raw_produce_ceiling", "--file", context.work_dir / "raw.log", "--rounds", 1,
            "--sizes", self.raw_bytes, "--bytes", records * pair.RECORD,
            "--sync", int(self.configs == pair.SYNCED))
        return _numbers(result["raw_produce"][0])


class ProduceParallel:
    """producer-perf-test with many producers in one JVM, synced."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, producers, partitions, full):
        self.name, self.producers, self.partitions, self.full = name, producers, partitions, full

    def sample(self, context, kind):
        broker = context.access(kind)
        records = context.size(self.full, self.full // 10)
        os.sync()
        with pair.topic(broker, f"{self.name}-{context.round}", pair.SYNCED,
                        self.partitions) as name:
            with measure.Window(broker) as window:
                slowest, total = pair.produce_parallel(broker, name, records, self.producers)
        gigabytes = self.producers * records * pair.RECORD / 1e9
        return {"mb_per_s": slowest, "mb_per_s_sum": total,
                "cpu_s_per_gb": window.cpu / gigabytes, **window.facts()}


class Consume:
    """consumer-perf-test of data that is in the page cache."""

    own_brokers = False
    has_raw = True

    def __init__(self, name, fetch_size, socket_buffer, tls=False):
        self.name, self.fetch_size, self.socket_buffer, self.tls = name, fetch_size, socket_buffer, tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        name, records = cached(context, broker)
        with measure.Window(broker) as window:
            columns = pair.consume(broker, name, records, self.fetch_size, self.socket_buffer)
        gigabytes = float(columns["data.consumed.in.MB"]) * MIB / 1e9
        return {"mb_per_s": float(columns["MB.sec"]),
                "fetch_mb_per_s": float(columns["fetch.MB.sec"]),
                "cpu_s_per_gb": window.cpu / gigabytes, **window.facts()}

    def raw_sample(self, context):
        """Serves the very log that the last broker served: how it was written decides what sending
        it costs."""
        requests = context.size(2_000_000_000, 300_000_000) // self.fetch_size
        return raw_fetch(context, 15, self.fetch_size, requests, self.socket_buffer, self.tls)


class FlatOut:
    """The load generator instead of a tool: a client that answers as fast as that of the raw programs, so that the
    broker sleeps as seldom as they do. Produce with five requests in flight, or Fetch of cached data."""

    own_brokers = False

    def __init__(self, name, mode, records, raw_bytes, full, tls=False):
        """records: of a batch."""
        self.name, self.mode, self.records, self.tls = name, mode, records, tls
        self.raw_bytes, self.full = raw_bytes, full
        self.has_raw = mode == "fetch" or not tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        requests = context.size(self.full, self.full // 10)
        topic = f"{self.name}-{context.round}"
        if self.mode == "fetch":
            topic, _ = cached(context, broker, self.records)
        arguments = [*broker.program_options(), "--topic", topic, "--requests", requests]
        if self.mode == "fetch":
            arguments += ["--max-bytes", self.raw_bytes]
        else:
            self._touch(context, requests)
            arguments += ["--in-flight", 5, "--records", self.records,
                          "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}"]
        with measure.Window(broker) as window:
            result = measure.program("load_generator", self.mode, *arguments)
        if self.mode == "produce":
            pair.delete_topic(broker, topic)
        return _generated(result, window)

    def raw_sample(self, context):
        requests = context.size(self.full, self.full // 10)
        if self.mode == "fetch":
            return raw_fetch(context, self.records, self.raw_bytes, requests, tls=self.tls)
        self._touch(context, requests)
        result = measure.program("raw_produce_ceiling", "--file", context.work_dir / "raw.log", "--rounds", 1,
                                 "--sizes", self.raw_bytes, "--bytes", requests * self.raw_bytes)
        return _numbers(result["raw_produce"][0])

    def _touch(self, context, requests):
        touch_memory(context, requests * self.raw_bytes)
        os.sync()


class FlatOutSynced:
    """Producers of a synced topic as the load generator plays them, five default batches in flight each: 16 of the
    perf tool's use up two cores by themselves."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, producers, partitions, full):
        self.name, self.producers, self.partitions, self.full = name, producers, partitions, full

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


def raw_fetch(context, records, max_bytes, requests, receive_buffer=0, tls=False):
    """The load generator against the raw server, which sends the very log that the last broker served: how it was
    written decides what sending it costs."""
    broker = context.last_access()
    segment = broker.segments(cached(context, broker, records)[0])[0]
    encrypted = ["--tls-server", context.pair.server.pem, "--kernel-tls", int(tls is True)] if tls else []
    server = measure.processes.spawn([measure.PROGRAMS / "raw_fetch_ceiling", "--source", segment, *encrypted],
                                     stdout=subprocess.PIPE, text=True)
    try:
        port = json.loads(measure.processes.read_line(server, 60))["port"]
        result = measure.program("load_generator", "fetch", "--port", port, "--requests", requests,
                                 "--max-bytes", max_bytes, "--receive-buffer", receive_buffer,
                                 *(("--tls-ca", context.pair.ca) if tls else ()))
        cost = json.loads(measure.processes.read_line(server, 60))
    finally:
        server.kill()
        server.wait()
    return {"mb_per_s": result["bytes"] / 1e6 / result["seconds"], **cost, **generator_facts(result)}


def _numbers(result):
    return {name: value for name, value in result.items() if not name.endswith("_bytes")}
