"""The metrics that pages show: what they are called, in which unit, and which direction is better."""

import collections

from bench.load.suite.results import overlap, value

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
    "unlimited_p50_us": Metric("Acknowledgement without the limit, median", "µs", LESS, "The disk is not throttled."),
    "lone_p50_us": Metric("Lone producer, median", "µs", LESS, "It writes to one partition, without the limit."),
    "journal_writes_per_request": Metric("Journal writes per request", "writes", LESS, "It covers all shards."),
    "cpu_us_per_record": Metric("Broker CPU per record", "CPU µs", LESS,
                                "It covers producing the record, and fetching it if the case has a consumer."),
    "create_p50_us": Metric("CreateTopics, median", "µs", LESS, "Each request creates one topic."),
    "cpu_us_per_topic": Metric("Broker CPU per topic", "CPU µs", LESS, "It covers all threads of the broker."),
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
    "start_us_per_partition": Metric("Startup per partition", "µs", LESS,
                                     "The time to the first response is divided by the number of partitions."),
    "write_to_all_ms": Metric("Then one record to every partition", "ms", LESS,
                              "It includes opening the logs that are not yet open."),
    "stop_ms": Metric("Clean shutdown", "ms", LESS, "It runs from SIGTERM to the exit."),
    "rss_mib": Metric("Resident memory", "MiB", LESS, "It covers the broker's process."),
    "idle_cpu_ms": Metric("CPU in 10 s of idling", "CPU ms", LESS, "It covers the broker's process."),
    "left_p50_us": Metric("Rebalance after a member left, median", "µs", LESS,
                          "It ends when all other members have their assignment."),
    "cpu_ms_per_round": Metric("Broker CPU per rebalance", "CPU ms", LESS, "One member leaves."),
    "at_once_ms": Metric("1,000 topics in one request", "ms", LESS, "It ends when Metadata names all leaders."),
    "one_by_one_ms": Metric("1,000 topics one by one", "ms", LESS, "It ends when Metadata names all leaders."),
    "metadata_p50_us": Metric("Metadata of 10,000 partitions", "µs", LESS, "It is the median response time."),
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


UNCERTAIN = "(uncertain)"
_SAME = "1.0×"


def times_text(summary, metric, *sides):
    """Compares two sides, each a (row, kind): "3.2× less", or None unless both were measured.

    UNCERTAIN follows if the ranges of the rounds overlap."""
    ours, theirs = (value(summary, row, kind, metric) for row, kind in sides)
    if ours is None or theirs is None:
        return None
    low, high = sorted((ours, theirs))
    factor = f"{high / low:.1f}×" if low > 0 else ""
    if factor == _SAME or low == high:
        return _SAME
    doubt = UNCERTAIN if overlap(*(summary[row][kind][metric] for row, kind in sides)) else ""
    return f"{factor} {LESS if ours < theirs else MORE} {doubt}".strip()


def shows_a_difference(text):
    return text != _SAME and not text.endswith(UNCERTAIN)


def ratio_text(summary, row, metric):
    """Compares Pelton with Apache Kafka, and says whether it may be at least as good: ("3.2× less", True)."""
    text, better = times_text(summary, metric, (row, "pelton"), (row, "kafka")), METRICS[metric].better
    return (text, text.endswith(better) or not shows_a_difference(text)) if text and better else None
