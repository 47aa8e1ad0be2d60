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
                       "What arrives each second. "
                       "Client and broker share the cores, so this is often the client's limit."),
    "fetch_mb_per_s": Metric("Throughput after joining", "MB/s", MORE, "The same without joining the group."),
    "records_per_s": Metric("Record rate", "records/s", MORE, "The client is often the limit."),
    "records_per_request": Metric("Records per Produce request", "", None, "A slower server gets larger requests."),
    "end_to_end_us": Metric("Producer to consumer, mean", "µs", LESS, "It includes the time in the Java clients."),
    "unsent_p50_us": Metric("Generator's delay before the send, median", "µs", None, "The latencies include it."),
    "average_ms": Metric("Average latency", "ms", LESS, "The perf tool reports it."),
    "saturation_per_s": Metric("Saturation throughput", "batches/s", MORE, "Closed loop."),
    "consumed_per_s": Metric("Delivered throughput", "batches/s", MORE,
                             "What reached the consumers while it was measured."),
    "consumed_p50_us": Metric("Producer to consumer, median", "µs", LESS, "Half of the records are there sooner."),
    "consumed_p99_us": Metric("Producer to consumer, p99", "µs", LESS,
                              "99 of 100 records are with their consumer within this time."),
    "consumed_p99.9_us": Metric("Producer to consumer, p99.9", "µs", LESS, "999 of 1,000 records are there sooner."),
    "ack_p50_us": Metric("Acknowledged, median", "µs", LESS, "From the send to the response."),
    "ack_p99_us": Metric("Acknowledged, p99", "µs", LESS, "From the send to the response."),
    "commit_p50_us": Metric("Acknowledgement, median", "µs", LESS, "The time runs from the send to the response."),
    "unlimited_p50_us": Metric("Acknowledgement without the limit, median", "µs", LESS, "The disk is not throttled."),
    "lone_p50_us": Metric("Lone producer, median", "µs", LESS, "It writes to one partition, without the limit."),
    "journal_writes_per_request": Metric("Journal writes per request", "writes", LESS, "It covers all shards."),
    "cpu_us_per_record": Metric("Broker CPU per record", "CPU µs", LESS,
                                "It covers producing the record, and fetching it if the case has a consumer."),
    "create_p50_us": Metric("CreateTopics, median", "µs", LESS, "Each request creates one topic."),
    "cpu_us_per_topic": Metric("Broker CPU per topic", "CPU µs", LESS, "It covers all threads of the broker."),
    "beside_p99.9_us": Metric("Tail consumer's p99.9", "µs", LESS,
                              "How long records take to the consumer that waits at the end, while the cold one reads."),
    "beside_p99_us": Metric("Tail consumer's p99", "µs", LESS,
                            "How long records take to a consumer that waits at the end, beside the others."),
    "unrelated_p99_us": Metric("Tail consumer's p99 beside an unrelated process", "µs", LESS,
                               "Another process serves the same load, so this much is the machine's."),
    "handshakes_per_s": Metric("Handshake rate", "clients/s", MORE,
                               "As many as get through. "
                               "Client and broker share the cores, and the client's end costs more."),
    "cpu_us_per_handshake": Metric("Broker CPU per handshake", "CPU µs", LESS,
                                   "From connecting to the first answer. The raw program does the handshake alone."),
    "cold_gb": Metric("Size of the cold log", "GB", MORE, "What the cold consumer reads."),
    "longest_call_ms": Metric("Longest system call of the serving thread", "ms", LESS, "It comes from a kernel trace."),
    "longest_sleep_ms": Metric("Longest sleep in a system call", "ms", LESS,
                               "For the disk or a lock. The rest of a long call is work, or others had the core."),
    "threads_more": Metric("Additional threads", "", LESS, "It covers the broker's process."),
    "rss_mib_more": Metric("Additional memory", "MiB", LESS, "It covers the broker's process."),
    "beside_of_alone": Metric("Slowdown of the tail consumer", "times", LESS, "1: it notices nothing."),
    "of_disk": Metric("Share of the disk's rate", "", MORE, "1: as fast as dd reads the same files."),
    "cpu_us_per_turn": Metric("Broker CPU per fetch", "CPU µs", LESS,
                              "CPU of the broker for each fetch that brings records of one of 1,000 partitions."),
    "bytes_per_connection": Metric("Memory per connection", "bytes", LESS,
                                   "By how much the broker's resident memory grows with each connection. "
                                   "Apache Kafka's heap is resident from the start; what lives in it counts."),
    "cpu_us_per_answer": Metric("Broker CPU per empty response", "CPU µs", LESS,
                                "CPU of the broker for each wait that ends with nothing."),
    "start_ms": Metric("Time to the first response", "ms", LESS, "From exec to the first Metadata response."),
    "start_us_per_partition": Metric("Startup per partition", "µs", LESS,
                                     "The time to the first response is divided by the number of partitions."),
    "write_to_all_ms": Metric("Then one record to every partition", "ms", LESS,
                              "It includes opening the logs that are not yet open."),
    "stop_ms": Metric("Clean shutdown", "ms", LESS, "From SIGTERM to the exit."),
    "rss_mib": Metric("Resident memory", "MiB", LESS, "It covers the broker's process."),
    "idle_cpu_ms": Metric("CPU in 10 s of idling", "CPU ms", LESS, "It covers the broker's process."),
    "left_p50_us": Metric("Rebalance after a member left, median", "µs", LESS,
                          "Until all others have their assignment."),
    "cpu_ms_per_round": Metric("Broker CPU per rebalance", "CPU ms", LESS, "One member leaves."),
    "at_once_ms": Metric("1,000 topics in one request", "ms", LESS, "Until Metadata names all leaders."),
    "one_by_one_ms": Metric("1,000 topics one by one", "ms", LESS, "Until Metadata names all leaders."),
    "metadata_p50_us": Metric("Metadata of 10,000 partitions", "µs", LESS, "It is the median response time."),
    "goodput_of_peak": Metric("Goodput as a share of the peak", "", MORE, "1: nothing is lost by overload."),
    "rss_mib_max": Metric("Peak resident memory", "MiB", LESS, "The broker's highest resident memory under overload."),
    "other_produce_max_us": Metric("Longest produce of an unrelated client", "µs", LESS,
                                   "The longest wait of a client that takes no part in the overload."),
    "other_metadata_max_us": Metric("Longest Metadata request of an unrelated client", "µs", LESS,
                                    "This request needs no disk."),
    "other_max_us": Metric("Longest wait of an unrelated client", "µs", LESS,
                           "It is the longer of the client's Produce and Metadata requests."),
    "calls_per_request": Metric("System calls per request", "calls", LESS, "Of the broker's process, by strace."),
}


EQUAL = "equal"


def times_text(summary, metric, *sides):
    """Compares two sides, each a (row, kind): "3.2× less", EQUAL, or None unless both were measured."""
    ours, theirs = (value(summary, row, kind, metric) for row, kind in sides)
    if ours is None or theirs is None:
        return None
    low, high = sorted((ours, theirs))
    factor = f"{high / low:.1f}× " if low > 0 else ""
    if factor == "1.0× " or overlap(*(summary[row][kind][metric] for row, kind in sides)):
        return EQUAL
    return factor + (LESS if ours < theirs else MORE)


def ratio_text(summary, row, metric):
    """Compares Pelton with Apache Kafka, and says whether it is at least as good: ("3.2× less", True)."""
    text, better = times_text(summary, metric, (row, "pelton"), (row, "kafka")), METRICS[metric].better
    return (text, text.endswith((EQUAL, better))) if text and better else None
