"""What must be reached: the one place where figures are judged. A goal looks at the results of all rows and gives a
verdict, or None when what it needs was not measured.

Three figures are no loads and have tests of their own: 100,000 waiting fetches (tests/sim/waiting_fetches_test.cc), no
payload through user space with kernel TLS (tests/ktls_vm), and cancelling timers (bench/micro)."""

import dataclasses
import operator
from typing import Any

from bench.load.suite.results import value

COMPARE = {"<": operator.lt, "<=": operator.le, ">=": operator.ge}
# This sample belongs to no row.
IN_GUEST = "kernel-tls-in-a-guest"


@dataclasses.dataclass
class Verdict:
    row: str
    goal: str
    measured: str
    reached: bool


def beside_limit(figure: float, limit: float) -> str:
    """Returns the figure with 3 significant digits, or with more if rounding would take it to or past the limit."""
    texts = [f"{figure:.{digits}g}" for digits in range(3, 7)]
    return next((text for text in texts if (float(text) - limit) * (figure - limit) > 0), texts[-1])


@dataclasses.dataclass
class Limit:
    """Pelton's own figure against a number."""
    row: str
    metric: str
    limit: float
    unit: str
    relation: str = "<="
    text: str = ""

    def judge(self, results):
        got = value(results, self.row, "pelton", self.metric)
        if got is None:
            return None
        return Verdict(self.row, self.text or f"{self.metric} {self.relation} {self.limit:g} {self.unit}",
                       f"{beside_limit(got, self.limit)} {self.unit}", COMPARE[self.relation](got, self.limit))


@dataclasses.dataclass
class AgainstBest:
    """One kind's figure divided by the lowest of several others, all of which must have been measured. The verdict
    also has the raw program's ratio, which explains a miss but never changes the target."""
    row: str
    metric: str
    relation: str
    factor: float
    text: str
    others: tuple
    ours: str = "pelton"

    def judge(self, results):
        ours, *theirs = (value(results, self.row, kind, self.metric) for kind in (self.ours, *self.others))
        if ours is None or not all(theirs):
            return None
        ratio = ours / min(theirs)
        measured, raw = f"{beside_limit(ratio, self.factor)} times", value(results, self.row, "raw", self.metric)
        if raw is not None and "raw" not in self.others:
            bound = "ceiling" if self.relation == ">=" else "floor"
            measured += f"; the raw {bound} is {raw / min(theirs):.3g} times"
        return Verdict(self.row, self.text, measured, COMPARE[self.relation](ratio, self.factor))


@dataclasses.dataclass
class Growth:
    """Pelton's figure in one row divided by its figure in a smaller row."""
    row: str
    smaller_row: str
    metric: str
    factor: float
    text: str

    def judge(self, results):
        large, small = (value(results, row, "pelton", self.metric) for row in (self.row, self.smaller_row))
        if large is None or not small:
            return None
        ratio = large / small
        return Verdict(self.row, self.text, f"{beside_limit(ratio, self.factor)} times", ratio <= self.factor)


@dataclasses.dataclass
class Target:
    """Pelton's figure divided by that of another kind in the same row has this relation to `factor`."""
    row: str
    metric: str
    factor: float
    other: str
    text: str
    relation: str = "<="

    def judge(self, results):
        return AgainstBest(self.row, self.metric, self.relation, self.factor, self.text, (self.other,)).judge(results)


PEERS = ("librdkafka", "franz-go", "java")
# These are the targets of bench/load/compare_clients.
CLIENT_GOALS = [
    AgainstBest("client-produce", "cpu_ns_per_record", "<=", 1 / 5, "CPU at most 1/5 of the cheapest peer's", PEERS),
    Limit("client-produce", "allocations_per_record", 0, "allocations", text="no allocation per record"),
    AgainstBest("client-latency", "ack_p50_us", "<", 1, "p50 below the fastest peer's", PEERS),
    AgainstBest("client-latency", "ack_p99_us", "<", 1, "p99 below the fastest peer's", PEERS),
    AgainstBest("client-consume", "cpu_ns_per_record", "<=", 1 / 5, "CPU at most 1/5 of librdkafka's", ("librdkafka",)),
    *(AgainstBest(row, "cpu_ns_per_record", "<=", 1 / 3, "CPU at most 1/3 of the cheapest peer's", PEERS)
      for row in ("client-consume", "client-consume-lz4")),
    AgainstBest("client-partitions", "cpu_ns_per_record", "<=", 1.5,
                "CPU at 10,000 partitions at most 1.5 times that at 10", ("10",), ours="10000"),
]

KAFKA_SHORT_BACKOFF = "kafka-1ms"
# These are the targets of bench/load/compare_coordinators.
COORDINATOR_GOALS = [
    *(AgainstBest(row, "transactions_per_s", ">=", 3, f"rate at least 3 times {text}", (kind,))
      for row in ("transactions-1", "transactions-16")
      for kind, text in (("kafka", "Apache Kafka's"), (KAFKA_SHORT_BACKOFF, "Apache Kafka's with 1 ms backoff"))),
    *(AgainstBest("commit-to-consumer", f"{rank}_us", "<", 1, f"{rank} below the faster Apache Kafka's",
                  ("kafka", KAFKA_SHORT_BACKOFF)) for rank in ("p50", "p99")),
    *(goal
      for metric, text in (("cpu_ms_to_target", "CPU until the new epoch"), ("cpu_ms_to_stable", "CPU until stable"))
      for goal in (AgainstBest("join-large", metric, "<", 1, f"{text} below Apache Kafka's", ("kafka",)),
                   Growth("join-large", "join-small", metric, 15, f"{text} at most 15 times that at 1/10 the size"))),
]

# These are the targets of bench/load/compare_share_groups.
SHARE_GOALS = [
    *(Target(row, "cpu_ns_per_record", 1 / 4, "kafka", "CPU at most 1/4 of Apache Kafka's")
      for row in ("members-1", "members-16")),
    Growth("members-200", "members-20", "cpu_ns_per_record", 1.5, "CPU at most 1.5 times that with 20 members"),
    Target("produce-to-consumer", "p50_us", 1 / 2, "kafka", "p50 at most 1/2 of Apache Kafka's"),
]

# These are the targets of bench/load/compare_cluster.
CLUSTER_GOALS = [
    AgainstBest(row, metric, relation, factor, f"{text} Apache Kafka's", ("kafka",))
    for rows, metric, relation, factor, text in (
        (("produce", "produce-synced"), "cpu_s_per_gb", "<=", 1 / 2, "CPU at most 1/2 of"),
        (("latency", "latency-synced"), "p50_us", "<=", 2 / 3, "p50 at most 2/3 of"),
        (("latency", "latency-synced"), "p99_us", "<", 1, "p99 below"),
        (("shutdown", "kill"), "stall_ms", "<=", 1, "stall no longer than"),
        (("truncation",), "in_sync_ms", "<=", 1, "time until in sync no longer than"),
        (("idle",), "cpu_ms_per_s", "<=", 1 / 10, "CPU at most 1/10 of"))
    for row in rows
] + [
    *(Growth(row, "zones-single", "p50_us", 1.2, "p50 at most 1.2 times that of single records")
      for row in ("zones-light", "zones-heavy")),
    *(Target(row, "p99_us", 0.75, "baseline", "p99 at most 0.75 of the baseline's")
      for row in ("zones-light", "zones-heavy")),
    Target("zones-distant", "mb_per_s", 3, "baseline", "at least 3 times the baseline's throughput", ">="),
    Target("zones-no-delay", "p50_us", 1.05, "baseline", "p50 at most 5% above the baseline's"),
    Target("zones-no-delay", "cpu_us_per_record", 1.15, "baseline", "CPU at most 15% above the baseline's"),
]

# These are the targets of bench/load/compare_failover.
FAILOVER_GOALS = [Limit("kill", f"{role}_ms", 500, "ms", text=f"a write within 500 ms of the {role}'s death")
                  for role in ("leader", "follower")]

# These are the targets of bench/load/compare_tiered.
TIERED_GOALS = [
    Limit("partitions-100", "downloads_per_byte", 1.3, "times", text="each byte downloaded at most 1.3 times"),
    Target("read", "mb_per_s", 0.8, "raw", "at least 0.8 of the raw download", ">="),
    Target("tail", "p99_us", 2, "raw", "p99 at most 2 times that beside the raw download"),
    Growth("replica-10x", "replica-1x", "in_sync_ms", 1.5, "at most 1.5 times that with 1/10 of the remote data"),
    AgainstBest("shards", "mb_per_s", ">=", 0.8, "on 192 shards, at least 0.8 of the rate on 8", ("8-shards",),
                ours="192-shards"),
]

_USABLE_CORES = {"produce": 14, **{f"large-{codec}": 12 for codec in ("gzip", "snappy", "lz4", "zstd")},
                 "topic-zstd": 12, "tls-consumers": 10, "compaction": 8}
# These are the targets of bench/load/compare_cores.
CORE_GOALS = [
    *(Limit(row, "usable_cores", cores, "cores", ">=", f"at least {cores} usable cores")
      for row, cores in _USABLE_CORES.items()),
    Target("two-shards-gzip", "mb_per_s", 1.2, "kafka", "rate at least 1.2 times Apache Kafka's", ">="),
    *(Target(row, "mb_per_s", 0.7, "unpaced", "rate at least 0.7 of that with pacing off", ">=")
      for row in ("tiered-uploads", "uploads-beside-deletion")),
]

CONSUMERS = ("session", "no-session", "share")
# These are the targets of bench/load/compare_shards.
SHARD_GOALS = [
    *(Growth(f"{consumer}-64", f"{consumer}-2", metric, 1.5, f"{text} at most 1.5 times that on 2 shards")
      for consumer in CONSUMERS
      for metric, text in (("cpu_us_per_operation", "CPU"), ("switches_per_operation", "number of thread switches"))),
    *(Limit(row, "switches_per_operation", 12, "switches", text="at most 12 thread switches per record")
      for row in ("session-64", "no-session-64")),
    *(Growth(f"replicas-{load}-unequal", f"replicas-{load}-equal", "cpu_us_per_operation", 1.3,
             "CPU at most 1.3 times that with equal numbers of shards") for load in (*CONSUMERS, "produce")),
    Limit("fan-out-600", "usable_cores", 8, "cores", ">=", "at least 8 usable cores"),
    Target("fan-out-600", "cpu_ms_per_s", 1.3, "baseline", "CPU at most 1.3 times the baseline's"),
]

WITH_ACLS, WITHOUT_ACLS = "acls", "no-acls"
QUOTA_MB_PER_S = 10
# These are the targets of bench/load/compare_security.
SECURITY_GOALS = [
    *(AgainstBest(f"acl-{load}", "cpu_us_per_request", "<=", 1.05, "CPU at most 1.05 times that without an authorizer",
                  (WITHOUT_ACLS,), ours=WITH_ACLS) for load in ("produce-small", "produce", "fetch-small", "fetch")),
    Limit("quota", "quota_error_percent", 10, "%", text="rate within 10% of the quota"),
    Limit("quota", "during_of_before", 1.5, "times", text="another user's p99 at most 1.5 times that before"),
    *(AgainstBest(f"login-scram-{bits}", "cpu_us_per_login", "<=", 1 / 3, "CPU at most 1/3 of Apache Kafka's",
                  ("kafka",)) for bits in (256, 512)),
]

# These are the targets of bench/load/run. docs/performance-report.md shows the verdict on each.
GOALS: list[Any] = [
    Target("defaults-produce", "cpu_s_per_gb", 0.4, "kafka", "CPU at most 0.4 of Apache Kafka's"),
    Target("defaults-latency", "end_to_end_us", 0.6, "kafka", "mean latency at most 0.6 of Apache Kafka's"),
    Target("produce", "cpu_s_per_gb", 1 / 4, "kafka", "CPU at most 1/4 of Apache Kafka's"),
    Target("keyed", "cpu_us_per_record", 1 / 5, "kafka", "CPU at most 1/5 of Apache Kafka's"),
    *(Target(row, "cpu_s_per_gb", 1 / part, "kafka", f"CPU at most 1/{part} of Apache Kafka's")
      for row, part in (("consume", 4), ("produce-tls", 3), ("consume-tls", 2))),
    Target("flat-fetch-1m-tls", "cpu_s_per_gb", 1.15, "raw", "CPU at most 1.15 times raw"),
    Limit(IN_GUEST, "of_raw_kernel_tls", 1.1, "times", text="instructions at most 1.1 times raw kernel TLS"),
    *(Target(row, "mb_per_s", 1, "kafka", "throughput at least Apache Kafka's", ">=")
      for row in ("produce", "consume", "flat-fetch-1m")),
    *(Target(row, "mb_per_s", times, "kafka", f"throughput at least {times} times Apache Kafka's", ">=")
      for row, times in (("produce-synced", 3), ("flat-synced-16x16", 8))),
    Target("latency", "consumed_p50_us", 1 / 2, "kafka", "p50 at most 1/2 of Apache Kafka's"),
    Target("latency-synced", "consumed_p50_us", 1.2, "raw", "p50 at most 1.2 times raw"),
    *(Target(row, "consumed_p99_us", 1 / 3, "kafka", "p99 at most 1/3 of Apache Kafka's")
      for row in ("latency", "fan-out-50")),
    Limit("start-1000", "start_ms", 100, "ms", text="first response within 100 ms"),
    Limit("idle", "rss_mib", 12, "MiB", text="resident memory at most 12 MiB"),
    Limit("overload", "goodput_of_peak", 0.9, "of the peak", ">=", "throughput at least 0.9 of the peak"),
    Limit("overload", "rss_mib_max", 96, "MiB", text="resident memory at most 96 MiB"),
]


def split(rows):
    """The rows that a goal needs, and the others, each in their order."""
    needed = {goal.row for goal in GOALS}
    return [row for row in rows if row.name in needed], [row for row in rows if row.name not in needed]


def judge(results, goals=GOALS):
    return [verdict for goal in goals if (verdict := goal.judge(results)) is not None]
