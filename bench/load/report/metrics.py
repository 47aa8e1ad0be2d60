"""The metrics that pages show: what they are called, in which unit, and which direction is better."""

import collections
import math

from bench.load.suite import volume_steps
from bench.load.suite.results import differ, pairs, ratio_terms, value

Metric = collections.namedtuple("Metric", "title unit better says")
# `better` is None for a metric that describes the load.
LESS, MORE = "less", "more"

METRICS = {
    "cpu_s_per_gb": Metric("Broker CPU", "CPU s/GB", LESS,
                           "CPU seconds that the broker takes for each GB of records, on all cores together."),
    "mb_per_s": Metric("Throughput", "MB/s", MORE,
                       "It counts the bytes transferred per second. "
                       "Client and broker share the cores, so this is often the client's limit."),
    "fetch_mb_per_s": Metric("Throughput after joining", "MB/s", MORE, "It excludes the time to join the group."),
    "records_per_s": Metric("Record rate", "records/s", MORE, "The client is often the limit."),
    "records_per_request": Metric("Records per Produce request", "", None, "A slower server gets larger requests."),
    "end_to_end_us": Metric("Producer to consumer, mean", "µs", LESS, "It includes the time in the Java clients."),
    "unsent_p50_us": Metric("Generator's delay before the send, median", "µs", None, "The latencies include it."),
    "average_ms": Metric("Average latency", "ms", LESS, "The perf tool reports it."),
    "saturation_per_s": Metric("Saturation throughput", "batches/s", MORE, "It is measured in a closed loop."),
    "consumed_per_s": Metric("Delivered throughput", "batches/s", MORE,
                             "It counts the batches that reached the consumers during the measurement."),
    "consumed_p50_us": Metric("Producer to consumer, median", "µs", LESS, "Half of the records arrive sooner."),
    "consumed_p99_us": Metric("Producer to consumer, p99", "µs", LESS,
                              "99 of 100 records reach their consumer within this time."),
    "consumed_p99.9_us": Metric("Producer to consumer, p99.9", "µs", LESS, "999 of 1,000 records arrive sooner."),
    "ack_p50_us": Metric("Acknowledged, median", "µs", LESS, "The time runs from the send to the response."),
    "ack_p99_us": Metric("Acknowledged, p99", "µs", LESS, "The time runs from the send to the response."),
    "commit_p50_us": Metric("Acknowledgement, median", "µs", LESS, "The time runs from the send to the response."),
    "cpu_us_per_record": Metric("Broker CPU per record", "CPU µs", LESS,
                                "It covers producing the record, and fetching it if the case has a consumer."),
    "beside_p99.9_us": Metric("Tail consumer's p99.9", "µs", LESS,
                              "It is the latency at the end of a log while another consumer reads from disk."),
    "beside_p99_us": Metric("Tail consumer's p99", "µs", LESS,
                            "It is the latency at the end of a log while the other clients run."),
    "unrelated_p99_us": Metric("Tail consumer's p99 beside an unrelated process", "µs", LESS,
                               "Another process serves the same load, so this latency comes from the machine."),
    "handshakes_per_s": Metric("Handshake rate", "clients/s", MORE,
                               "It counts the completed handshakes. "
                               "Client and broker share the cores, and the client's end costs more."),
    "cpu_us_per_handshake": Metric("Broker CPU per handshake", "CPU µs", LESS,
                                   "It includes the first response, except for the raw program."),
    "cold_gb": Metric("Size of the cold log", "GB", MORE, "The cold consumer reads this much."),
    "longest_call_ms": Metric("Longest system call of the serving thread", "ms", LESS, "It comes from a kernel trace."),
    "longest_sleep_ms": Metric("Longest sleep in a system call", "ms", LESS,
                               "It covers waits for the disk or a lock, but not work or waits for a core."),
    "threads_more": Metric("Additional threads", "", LESS, "It covers the broker's process."),
    "rss_mib_more": Metric("Additional memory", "MiB", LESS, "It covers the broker's process."),
    "beside_of_alone": Metric("Slowdown of the tail consumer", "times", LESS, "A value of 1 means no slowdown."),
    "of_disk": Metric("Share of the disk's rate", "", MORE, "A value of 1 equals the rate of dd on the same files."),
    "cpu_us_per_turn": Metric("Broker CPU per fetch", "CPU µs", LESS,
                              "Each fetch returns records from one of 1,000 partitions."),
    "bytes_per_connection": Metric("Memory per connection", "bytes", LESS,
                                   "It is the growth of the broker's resident memory with each connection. "
                                   "Apache Kafka's heap is resident from the start, so its live objects count."),
    "cpu_us_per_answer": Metric("Broker CPU per empty response", "CPU µs", LESS,
                                "Each fetch times out without records."),
    "start_ms": Metric("Time to the first response", "ms", LESS, "It runs from exec to the first Metadata response."),
    "stop_ms": Metric("Clean shutdown", "ms", LESS, "It runs from SIGTERM to the exit."),
    "rss_mib": Metric("Resident memory", "MiB", LESS, "It covers the broker's process."),
    "idle_cpu_ms": Metric("CPU in 10 s of idling", "CPU ms", LESS, "It covers the broker's process."),
    "goodput_of_peak": Metric("Goodput as a share of the peak", "", MORE, "At 1, overload costs no throughput."),
    "rss_mib_max": Metric("Peak resident memory", "MiB", LESS, "The broker's highest resident memory under overload."),
    "other_produce_max_us": Metric("Longest produce of an unrelated client", "µs", LESS,
                                   "The longest wait of a client that takes no part in the overload."),
    "other_metadata_max_us": Metric("Longest Metadata request of an unrelated client", "µs", LESS,
                                    "This request needs no disk."),
    "other_max_us": Metric("Longest wait of an unrelated client", "µs", LESS,
                           "It is the longer of the client's Produce and Metadata requests."),
    "calls_per_request": Metric("System calls per request", "calls", LESS, "strace counts those of the broker."),
}
# The sections beyond the main run have no plots, so their metrics need no explanation.
METRICS |= {name: Metric(title, unit, better, "") for name, (title, unit, better) in {
    "p50_us": ("Latency, median", "µs", LESS),
    "p99_us": ("Latency, p99", "µs", LESS),
    "p99.9_us": ("Latency, p99.9", "µs", LESS),
    "alone_p99_us": ("Latency without the work, p99", "µs", None),
    "broker_cpu_s_per_gb": ("Broker CPU", "CPU s/GB", LESS),
    "cores": ("Broker cores", "", LESS),
    "other_cores": ("Cores of the clients, the model and kernel threads", "", None),
    "cpu_ms_per_s": ("Broker CPU", "CPU ms/s", LESS),
    "growth_mb_per_s": ("Growth of the topic", "MB/s", LESS),
    "join_s": ("Wait for the ISR", "s", LESS),
    "writes_per_1000_requests": ("Writes of the volume per 1,000 requests", "", None),
    "written_mb_per_s": ("Written to the volume", "MB/s", None),
    "writer_mb_per_s": ("Speed of the large writer", "MB/s", MORE),
    "recovery_s": ("Time until the latency meets its target", "s", LESS),
    "metadata_s": ("Time until Metadata", "s", LESS),
    "partition_s": ("Further time until a requested partition is served", "s", LESS),
    "all_open_s": ("Time until all logs are open", "s", LESS),
    "leader_ms": ("Stall of a partition that it leads", "ms", LESS),
    "follower_ms": ("Stall of a partition that it follows", "ms", LESS),
    "java_ms": ("Stall of a default Java producer", "ms", LESS),
    "return_ms": ("Time until the restarted broker is unfenced", "ms", LESS),
    "cpu_us_per_operation": ("Broker CPU per record", "CPU µs", LESS),
    "switches_per_operation": ("Thread switches per record", "", LESS),
    "usable_cores": ("Usable cores (upper bound)", "", MORE),
    "longest_iteration_ms": ("CPU of the longest iteration", "ms", LESS),
    "longest_stall_ms": ("Longest stall", "ms", LESS),
    "duration_ms": ("Duration", "ms", LESS),
    "longest_fetch_ms": ("Longest fetch", "ms", LESS),
    "response_mb": ("Size of the response", "MB", None),
    "early_reads_per_byte": ("Read from the volume before the response, per byte of it", "", None),
    "reads_per_byte": ("Read from the volume per byte sent", "", LESS),
    "downloads_per_byte": ("Downloads of each byte", "", LESS),
    "in_sync_ms": ("Time until it is in sync", "ms", LESS),
    "cpu_ns_per_record": ("Client CPU per record", "CPU ns", LESS),
    "allocations_per_record": ("Allocations per record", "", LESS),
}.items()}
METRICS |= {volume_steps.metric(rank, rate): Metric(f"Latency at {rate} MB/s, {rank}", "µs", LESS, "")
            for rate in volume_steps.RATES_MB_PER_S for rank in volume_steps.RANKS}


# `verdict` is LESS or MORE, or None unless the rounds show a difference.
Ratio = collections.namedtuple("Ratio", "short text verdict")
_LEAST_DIFFERENCE = 1.05  # A smaller factor gets no verdict.


def unit(metric: str) -> str:
    """The titles already say that a figure is CPU time."""
    return METRICS[metric].unit.removeprefix("CPU ")


def title(metric: str) -> str:
    return ", ".join(filter(None, (METRICS[metric].title, unit(metric))))


def factor_text(factor: float) -> str:
    """A ratio and the ends of its range are all rounded by this function, so rounding cannot reorder them."""
    return f"{factor:,.{2 if factor < 10 else 0}f}"


def ratio_range(paired: list[tuple[float, ...]]) -> str:
    """Returns the range of the ratios within the rounds, or nothing if a value is not positive."""
    if len(paired) < 2:
        return "1 round"
    if min(map(min, paired)) <= 0:
        return ""
    ratios = [first / second for first, second in paired]
    return "–".join(factor_text(each) for each in (min(ratios), max(ratios)))


def ratio(summary: dict, metric: str, *sides: tuple[str, str]) -> Ratio | None:
    """Compares two sides, each a (row, kind), as in "3.21× less (2.90–3.41)". Both must have been measured."""
    if any(value(summary, *side, metric) is None for side in sides):
        return None
    ours, theirs = ratio_terms(summary, metric, *sides)
    low, high = sorted((ours, theirs))
    if low == high or high < low * _LEAST_DIFFERENCE:
        same = f"{factor_text(1 if low == high else ours / theirs)}×"
        spread = ratio_range(pairs(summary, metric, *sides))
        return Ratio(same, f"{same} ({spread})" if spread else same, None)
    factor = f"{factor_text(high / low)}×" if low > 0 and high < math.inf else ""
    word = LESS if ours < theirs else MORE
    paired = pairs(summary, metric, *(sides[::-1] if word == LESS else sides))
    verdict = word if differ(paired) and paired[0][0] > paired[0][1] else None
    doubt = "" if verdict or len(paired) < 2 else "uncertain"
    notes = ", ".join(filter(None, (ratio_range(paired), doubt)))
    text = f"{factor} {word}".strip()
    return Ratio(text if verdict else f"{text} (uncertain)", f"{text} ({notes})" if notes else text, verdict)


def is_worse(compared: Ratio, metric: str) -> bool:
    return None not in (compared.verdict, METRICS[metric].better) and compared.verdict != METRICS[metric].better
