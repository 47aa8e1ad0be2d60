"""The heading and the first paragraph of each comparison's section in docs/performance-report.md."""

from bench.load.report.manual import paragraph

# The sections appear in this order. docs/benchmarking.md has a section with the same title for each.
SECTIONS = {
    "latency": (
        "Latency beside background work",
        "Pelton syncs before it acknowledges, and Apache Kafka does not. A native client sends every millisecond, with "
        "the load of each [case](design/benchmarks.md#latency-beside-background-work).",
    ),
    "background": (
        "Speed of background work",
        "Each kind of work runs beside small synced writes, and is timed until it is durable. The "
        "[cases](design/benchmarks.md#speed-of-background-work) use three disks.",
    ),
    "volume": (
        "A cloud volume",
        "The volume is a model with 3,000 operations and 125 MB per second. Pelton syncs before it acknowledges, and "
        "Apache Kafka does not. The names of the [cases](design/benchmarks.md#a-cloud-volume) end with their "
        "partitions and MB/s.",
    ),
    "stalls": ("Stalls beside long work", "A small producer writes to an unrelated topic during each activity."),
    "cores": (
        "Usable cores",
        "The brokers are configured for 16 cores, whatever the machine has. Usable cores are a broker's CPU time "
        "divided by that of its busiest thread. They are upper bounds, not measured speedups, and can exceed 16.",
    ),
    "shards": (
        "Light loads on many shards",
        "Both brokers sync only their internal topics. Pelton has the number of shards of each "
        "[case](design/benchmarks.md#light-loads-on-many-shards), whatever the machine has.",
    ),
    "cluster": (
        "A cluster of three brokers",
        "Fast failover is turned off. Synced throughput measures the disk as much as the brokers, and can vary "
        "severalfold between runs.",
    ),
    "failover": ("Failover", "One of three Pelton brokers fails, with and without [fast failover](failover.md)."),
    "tiered": ("Tiered storage", "A local store delays every request. Apache Kafka has Aiven's plug-in."),
    "coordinators": (
        "Transactions and consumer groups",
        'Both brokers sync every write. "Raw" is two sequential syncs of the same disk.',
    ),
    "share_groups": ("Share groups", "Share consumers read a backlog, or wait for single records."),
    "security": ("Authorization, quotas and logins", "No connection uses TLS."),
    "clients": (
        "Client library and I/O backends",
        'All clients use a Pelton broker on the same machine. In the first table, the column "Pelton" is the client '
        "library.",
    ),
}


def link(name: str, page: str, text: str) -> str:
    """Returns a link to the comparison's section on a page."""
    anchor = SECTIONS[name][0].lower().replace(",", "").replace("/", "").replace(" ", "-")
    return f"[{text}]({page}#{anchor})"


def markdown(name: str) -> str:
    title, text = SECTIONS[name]
    method = link(name, "benchmarking.md", "Benchmarking")
    return f"\n## {title}\n\n{paragraph(f'{text} {method} describes this comparison.')}\n\n"
