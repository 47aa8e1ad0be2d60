"""The catalogue: every case that is measured, by the section of the report in which it is told. To add a case, add a
line here; what one sample of it is, is a row class in *_rows.py."""

import dataclasses

from bench.load.suite import (background_rows, client_rows, failover_rows, goals, paced_rows, pair, perf_test_rows,
                              plan, replica_rows, shard_rows, stall_rows, tiered_rows, transport_rows, volume_rows)
from bench.load.suite.application_rows import Compressed, EndToEnd, Keyed, KeyedOnShards
from bench.load.suite.broker_rows import Calls, Idle, IdleConnections, LongPoll, Start
from bench.load.suite.case import Case
from bench.load.suite.cold_rows import ColdCatchUp, SlowDisk
from bench.load.suite.commit_rows import Commit
from bench.load.suite.context import MIB
from bench.load.suite.latency_rows import Latency, OpenLatency, OpenLatencyOnOneShard, PinnedLatency
from bench.load.suite.overload_rows import Overload, ThrottledWrites
from bench.load.suite.read_rows import FanOut, Session, SlowConsumers, Waiting
from bench.load.suite.sustained_rows import Sustained
from bench.load.suite.throughput_rows import (DEFAULT_BATCH, LARGE_BATCH, SMALL_BATCH, Consume, FlatOut, FlatOutSynced,
                                              Produce)
from bench.load.suite.tls_rows import Handshakes


@dataclasses.dataclass
class Section:
    name: str
    title: str
    text: str
    cases: list  # (what it is called in the report, row)
    plots: list = dataclasses.field(default_factory=list)  # metrics with a plot of their own, or "curve_us"
    also: list = dataclasses.field(default_factory=list)  # rows of other sections that the plots show beside


def _separate(name: str, title: str, text: str, cases: list[Case]) -> Section:
    """Returns a section beyond the main run. It is published in a result set of its own."""
    return Section(name, title, text, [(case.label, case) for case in cases])


MAIN = "results"  # This is the name of the main run's result set.
SECTIONS = [
    Section(
        "defaults", "Each broker with its defaults",
        "Kafka's perf tools send records of 1 KiB to a topic without settings. Pelton and the raw program acknowledge "
        "a record after the sync, and Apache Kafka acknowledges it from the page cache.",
        [("kafka-producer-perf-test; Pelton syncs, Apache Kafka does not",
          Produce("defaults-produce", pair.DEFAULTS)),
         ("kafka-e2e-latency; Pelton syncs, Apache Kafka does not", EndToEnd("defaults-latency", pair.DEFAULTS))],
        ["cpu_s_per_gb", "mb_per_s", "end_to_end_us"]),
    Section(
        "sustained", "Sustained load with retention",
        "A Java producer sends 20,000 keyed records of 1 KiB per second to 8 partitions, and a group of 4 Java "
        "consumers reads them, for 120 s after 60 s of warm-up. Each broker has its default durability. Retention "
        "deletes segments throughout. Latency starts at a record's scheduled time and includes linger.ms (5 ms).",
        [("Pelton syncs, Apache Kafka does not", Sustained())]),
    Section(
        "json", "Compressed records",
        "One producer sends JSON records of about 200 bytes, which are acknowledged from the page cache. Every server "
        "verifies the CRC, decompresses the batch and checks its records.",
        [(f"{codec}, {text}", Compressed(codec, client)) for codec in ("lz4", "zstd", "gzip")
         for client, text in (("java", "Java producer"), ("rdkafka", "librdkafka"))],
        ["cpu_us_per_record"]),
    Section(
        "keyed", "Keyed records in small batches",
        "A Java producer sends 20,000 keyed records of 100 bytes per second to 200 partitions, and a group of 4 Java "
        "consumers reads them.",
        [("page cache", Keyed("keyed", pair.PAGE_CACHE)), ("synced", Keyed("keyed-synced", pair.SYNCED)),
         *((f"synced, {shards} shards", KeyedOnShards(shards)) for shards in (2, 32))],
        ["cpu_us_per_record"]),
    Section(
        "produce", "Producing",
        "Records have 1 KiB and use acks=all. In the synced cases, both brokers acknowledge after the sync "
        "(flush.messages=1). In the others, both acknowledge from the page cache, which is Apache Kafka's default.",
        [("kafka-producer-perf-test, default batches",
          Produce("produce", pair.PAGE_CACHE)),
         ("kafka-producer-perf-test, batches of 128 KiB",
          Produce("produce-128k", pair.PAGE_CACHE, pair.LARGE_BATCHES)),
         ("load generator, batches of 15 KiB", FlatOut("flat-produce", "produce", 15, DEFAULT_BATCH, 60_000)),
         ("load generator, batches of 127 KiB", FlatOut("flat-produce-128k", "produce", 126, LARGE_BATCH, 8_000)),
         ("synced, one producer", Produce("produce-synced", pair.SYNCED)),
         ("synced, load generator, one producer", FlatOutSynced("flat-synced", 1, 1, 8_000)),
         ("synced, load generator, 16 producers, one partition", FlatOutSynced("flat-synced-16", 16, 1, 16_000)),
         ("synced, load generator, 16 producers, 16 partitions",
          FlatOutSynced("flat-synced-16x16", 16, 16, 16_000))],
        ["cpu_s_per_gb", "mb_per_s"]),
    Section(
        "commit", "Synced acknowledgements",
        "One request at a time carries a record of 1 KiB for each of 64 partitions with flush.messages=1. The dirty "
        "data belongs to an unrelated file on the same file system.",
        [("64 partitions", Commit("commit-64", 64)),
         ("64 partitions beside 100 MiB of dirty data", Commit("commit-64-dirty", 64, dirty_mib=100))],
        ["commit_p50_us"]),
    Section(
        "fetch", "Fetching from the page cache",
        "This is the path of consumers that keep up with their producers or read recent data.",
        [("kafka-consumer-perf-test", Consume("consume", 1 << 20, 2 << 20)),
         ("kafka-consumer-perf-test, small receive buffer", Consume("consume-64k-buffer", 1 << 20, 64 << 10)),
         ("load generator, responses of 1 MiB", FlatOut("flat-fetch-1m", "fetch", 15, MIB, 5_000)),
         ("load generator, responses of 64 KiB", FlatOut("flat-fetch-64k", "fetch", 15, 64 << 10, 20_000)),
         ("load generator, responses of 4 KiB", FlatOut("flat-fetch-4k", "fetch", 4, SMALL_BATCH, 60_000))],
        ["cpu_s_per_gb", "mb_per_s"]),
    Section(
        "tls", "TLS",
        "These cases use TLS 1.3. A case is marked as kernel TLS only if the kernel reports that it encrypted the "
        "connection. The raw program uses the cheapest send path that the machine has.",
        [("produce over TLS, default batches", Produce("produce-tls", pair.PAGE_CACHE, tls=True)),
         ("produce over TLS, batches of 128 KiB",
          Produce("produce-128k-tls", pair.PAGE_CACHE, pair.LARGE_BATCHES, tls=True)),
         ("consume over TLS, kafka-consumer-perf-test", Consume("consume-tls", 1 << 20, 2 << 20, tls=True)),
         ("fetch over TLS, responses of 1 MiB", FlatOut("flat-fetch-1m-tls", "fetch", 15, MIB, 5_000, tls=True)),
         ("fetch over TLS, responses of 64 KiB",
          FlatOut("flat-fetch-64k-tls", "fetch", 15, 64 << 10, 20_000, tls=True)),
         ("2,000 new clients a second, beside a consumer", Handshakes("handshakes", 2000, 8))],
        ["cpu_s_per_gb", "mb_per_s", "cpu_us_per_handshake", "beside_p99_us"],
        also=["produce", "produce-128k", "consume", "flat-fetch-1m", "flat-fetch-64k"]),
    Section(
        "transports", "Plaintext, user-space TLS and kernel TLS",
        "One connection produces batches of 15 KiB, or fetches cached responses of 1 MiB. For latency, one record of "
        "1 KiB at a time goes to a waiting consumer. Both brokers acknowledge from the page cache.",
        transport_rows.CASES, ["cpu_s_per_gb", "mb_per_s", "consumed_p99_us"]),
    Section(
        "latency", "From producer to consumer",
        "Each batch holds one record of 1 KiB, and a consumer waits at the end of each partition. The cases with a "
        "load level send to four partitions on a fixed schedule and measure from the scheduled time, so a stall counts "
        "for every record that it delays. The other cases send a record when the previous one has arrived. In the "
        "pinned cases, the server has one core and the client the other. The raw program polls for as long as Pelton "
        "does, and Apache Kafka does not poll.",
        [("same load for both: 50% of the slower broker's maximum",
          OpenLatency("latency-same", 0.5, 10, same_load=True)),
         ("at 50% of each broker's maximum", OpenLatency("latency-50", 0.5, 10)),
         ("the same load on one shard", OpenLatencyOnOneShard("latency-50-one-shard", 0.5, 10)),
         ("at 80% of each broker's maximum", OpenLatency("latency-80", 0.8, 10)),
         ("one record at a time", Latency("latency", pair.PAGE_CACHE, 10_000)),
         ("one record at a time, synced", Latency("latency-synced", pair.SYNCED, 10_000)),
         ("one record at a time, pinned", PinnedLatency("latency-pinned", 50_000, poll_us=0)),
         ("one record at a time, pinned, busy polling for 200 µs",
          PinnedLatency("latency-polling", 50_000, poll_us=200))],
        ["curve_us", "consumed_p99_us"]),
    Section(
        "cold", "Fetching from disk",
        "A consumer reads a log that is not in the page cache, while another waits at the end of a partition that gets "
        "up to 5,000 records a second. Both are served by one thread of Pelton.",
        [("a cold reader beside a tail consumer", ColdCatchUp("cold-catch-up", 10.0))],
        ["mb_per_s", "beside_p99.9_us"]),
    Section(
        "fan-out", "Many consumers of one partition",
        "50 consumers wait at the end of a partition that gets 500 batches of 10 KiB a second.",
        [("50 consumers", FanOut("fan-out-50", 50, 8))],
        ["cpu_s_per_gb", "consumed_p99_us"]),
    Section(
        "partitions", "Many partitions",
        "A producer writes to 1,000 partitions. In the fetch session, one partition at a time has new records.",
        [("produce to 1,000 partitions", Produce("produce-1000-partitions", pair.PAGE_CACHE, partitions=1000)),
         ("fetch session of 1,000 partitions", Session("session-1000", 1000, 10_000))],
        ["cpu_s_per_gb", "cpu_us_per_turn"]),
    Section(
        "connections", "Many connections",
        "These cases measure the cost of clients that are idle, wait in long polls, or do not read their responses.",
        [("10,000 silent connections", IdleConnections("idle-connections")),
         ("10,000 silent connections over TLS", IdleConnections("idle-connections-tls", tls=True)),
         ("10,000 waiting consumers", Waiting("waiting-10000", 10_000)),
         ("1,000 consumers whose waits expire", LongPoll()),
         ("2,000 consumers that read 1 KiB a second or never", SlowConsumers("slow-consumers", 1000, 10))],
        ["bytes_per_connection", "cpu_us_per_answer", "beside_p99_us"]),
    Section(
        "start", "Startup and idling", "Startup is timed from exec to the first Metadata response.",
        [("empty directory", Start("start-empty")), ("1,000 partitions", Start("start-1000", partitions=1000)),
         ("a log of 3 GB", Start("start-3gb", gigabytes=3.0)), ("idle", Idle())],
        ["start_ms", "rss_mib"]),
    Section(
        "overload", "Overload",
        "Producers offer 4 times the saturating load. Every 20 ms, an unrelated client sends a Metadata request and "
        "produces a record to its own topic. With the slow disk, one shard and that disk serve all topics.",
        [("4 times the saturating load", Overload()),
         ("a disk that writes 20 MB/s", ThrottledWrites("overload-slow-disk", 20))],
        ["other_max_us"]),
    Section(
        "calls", "System calls",
        "strace counts the calls per request. Before version 6.6 it omits cachestat, which Pelton calls once for each "
        "sendfile.",
        [("produce, 15 KiB",
          Calls("calls-produce-16k", 5000, ["produce", "--in-flight", 5, "--records", 15], pair.PAGE_CACHE)),
         ("produce, 120 KiB",
          Calls("calls-produce-128k", 2000, ["produce", "--in-flight", 5, "--records", 120], pair.PAGE_CACHE)),
         ("produce, synced",
          Calls("calls-produce-synced", 1000, ["produce", "--in-flight", 5, "--records", 15], pair.SYNCED)),
         ("fetch, 1 MiB", Calls("calls-fetch-1m", 1000, ["fetch"])),
         ("fetch, 64 KiB", Calls("calls-fetch-64k", 5000, ["fetch", "--max-bytes", 64 << 10])),
         ("fetch, 4 KiB", Calls("calls-fetch-4k", 5000, ["fetch", "--max-bytes", SMALL_BATCH], records=4)),
         ("one record to a waiting consumer", Calls("calls-one-record", 500, ["latency"], pair.PAGE_CACHE))],
        ["calls_per_request"]),
    Section(
        "slow-disk", "Fetching from a slow disk",
        "The broker may read 20 MB a second. A consumer reads a log that is not in the page cache, while another waits "
        "at the end of a partition that gets 2,000 records a second. Both are served by one thread of Pelton.",
        [("a cold reader beside a tail consumer", SlowDisk("cold-slow-disk", 20)),
         ("the same, Pelton probes with mincore", SlowDisk("cold-slow-disk-mincore", 20, "mincore"))],
        ["mb_per_s", "beside_p99.9_us"]),
    Section(
        "tls-more", "More over TLS", "These cases repeat other sections over TLS.",
        [("synced, one producer", Produce("produce-synced-tls", pair.SYNCED, tls=True)),
         ("50 consumers", FanOut("fan-out-50-tls", 50, 8, tls=True)),
         ("producer to consumer, at 50% of the maximum", OpenLatency("latency-50-tls", 0.5, 10, tls=True)),
         ("a cold reader beside a tail consumer", ColdCatchUp("cold-catch-up-tls", 2.0, tls=True)),
         ("responses of 64 KiB, kernel TLS turned off",
          FlatOut("flat-fetch-64k-user-space-tls", "fetch", 15, 64 << 10, 20_000, tls=pair.USER_SPACE)),
         ("500 new clients a second, RSA-2048", Handshakes("handshakes-rsa", 500, 8, tls=pair.RSA))],
        ["cpu_s_per_gb", "cpu_us_per_handshake", "consumed_p99_us"]),
    _separate(
        "paced", "Latency at fixed rates",
        "A native client sends every millisecond, and latency runs to its consumer. Pelton syncs before it "
        "acknowledges, and Apache Kafka does not. Unless the row says otherwise, segments are small, and retention "
        "checks them every 250 ms.",
        paced_rows.CASES),
    _separate(
        "background", "Background work",
        "The work is timed until it is durable, and starts after at most 20 ms. The latency is that of small writes "
        "beside it, which only Pelton syncs. With pacing off, Pelton has pelton.disk.step.us=-1.",
        background_rows.CASES),
    _separate(
        "perf-test", "Kafka's producer perf test",
        "kafka-producer-perf-test sends records of 1 KiB as fast as it can, to a topic without settings. Pelton syncs "
        "before it acknowledges. Apache Kafka does not, and a sample ends before its data reaches the disk.",
        perf_test_rows.CASES),
    _separate(
        "volume", "A cloud volume",
        "The volume is a model with 3,000 operations and 125 MB per second, and has ext4 unless the row says "
        "otherwise. Pelton syncs before it acknowledges, and Apache Kafka does not.",
        volume_rows.CASES),
    _separate(
        "replicas", "Three replicas",
        "Three brokers share the machine and its disk, and producers use acks=all. CPU time covers all three. Unless "
        "the row says otherwise, Pelton syncs before it acknowledges, and Apache Kafka does not.",
        replica_rows.CASES),
    _separate(
        "failover", "Failover",
        "One of three brokers fails, and a stall is the longest time between two acknowledgements.",
        failover_rows.CASES),
    _separate(
        "shards", "Light loads on many shards",
        "Topics acknowledge from the page cache. The broker has the stated number of shards, whatever the machine has.",
        shard_rows.CASES),
    _separate(
        "stalls", "Stalls beside long work",
        "A small producer writes to an unrelated page-cache topic during each activity. The broker has 2 shards, and "
        "its data is on a tmpfs.",
        stall_rows.CASES),
    _separate(
        "tiered", "Tiered storage",
        "A local store delays every request by 30 ms, and topics acknowledge from the page cache. Apache Kafka has "
        "Aiven's plug-in, and the raw program only downloads the objects.",
        tiered_rows.CASES),
    _separate(
        "clients", "The client library",
        'All clients use a page-cache topic on a Pelton broker. Here the column "Pelton" is the client library.',
        client_rows.CASES),
]
CASES = [(section, row) for section in SECTIONS for _, row in section.cases if isinstance(row, Case)]
GOALS = [*goals.GOALS, *(goal for _, case in CASES for goal in case.goals)]

_NO_CASES = {goals.IN_GUEST: "kernel TLS, counted in a virtual machine"}


def label(row):
    """What a row is called in the report."""
    return next((text for section in SECTIONS for text, each in section.cases if each.name == row),
                _NO_CASES.get(row, row))


def result_set(row: str) -> str:
    """Returns the name under which the row's results are published."""
    return next((section.name for section, case in CASES if case.name == row), MAIN)


def choose(names, everything=False, publishing=False):
    """The rows that are so named, else those of the section so named, else those that begin so; KeyError for a name
    that fits nothing. "latency/" is the section even where a row has its name. A section leaves its extra cases out."""
    rows = [(section, row) for section in SECTIONS for _, row in section.cases]
    usual = [(section, row) for section, row in rows if everything or not getattr(row, "extra", False)]
    if not names:
        needed, _ = goals.split([row for _, row in rows])
        also = plan.ALSO_PUBLISHED if publishing else plan.ALSO_BY_DEFAULT
        return [row for _, row in usual if everything or row.name in also or row in needed
                or (publishing and isinstance(row, Case))]
    chosen = []
    for name in names:
        found = ([row for _, row in rows if row.name == name] or
                 [row for section, row in usual if section.name == name.removesuffix("/")] or
                 [row for _, row in rows if row.name.startswith(name)])
        if not found:
            raise KeyError(name)
        chosen += [row for row in found if row not in chosen]
    # Neighbours in the catalogue share their brokers.
    return [row for row in chosen if not isinstance(row, Case)] + [case for _, case in CASES if case in chosen]


def listing(chosen):
    lines = []
    for section in SECTIONS:
        rows = [f"  {row.name:36}{text}" for text, row in section.cases if row in chosen]
        lines += [f"{section.name}: {section.title}", *rows] if rows else []
    return "\n".join(lines)
