"""Apache Kafka's perf tools over TLS, and what TLS does to the way out: records in the page cache, consumed once
on PLAINTEXT and once on SSL, from Pelton and from Apache Kafka in one run, told by strace and tracefs. The default run
moves 12 MB, and --all moves 48 MB."""

import pathlib

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.moved import NO_VERIFIER, traced
from tests.support import kafka_tools, processes
from tests.support.certificates import Authority, tls_settings
from tests.support.connection import Connection

_RECORD = 1000


def _records(context):
    return 50_000 if context.long else 12_500


@case()
def perf_tools(context):
    """kafka-producer-perf-test and kafka-consumer-perf-test with security.protocol=SSL: every record arrives."""
    broker, tls, properties = _started(context, context.kind)
    topic = _topic(context, broker)
    records = _records(context)
    _produce(records, tls, topic, properties)
    _consume(records, tls, topic, properties)
    _consume(records, broker.bootstrap, topic, [])


@case(brokers=("pelton",))
def zero_copy(context):
    """PLAINTEXT: no record through either broker's memory. SSL: all of them through Apache Kafka's, 32 KiB at a time;
    through Pelton's only where the kernel has no TLS, and in fewer reads."""
    reads, records = {}, _records(context)
    total = _RECORD * records  # of values
    # What a broker may read and write besides: heads of batches when it looks an offset up, and answers' own fields.
    little = total // 100
    for kind in ("pelton", "kafka"):
        broker, tls, properties = _started(context, kind)
        topic = _topic(context, broker)
        _produce(records, broker.bootstrap, topic, [])
        plain = traced(context, broker, topic,
                       lambda: _consume(records, broker.bootstrap, topic, []))  # noqa: B023 called at once
        # The last KB of an answer that met a full socket are copied.
        expect(plain.sendfile + plain.written >= total, f"{kind}, PLAINTEXT: sendfile moved too little: {plain}")
        expect(max(plain.read + plain.ring_read, plain.written) < little,
               f"{kind}, PLAINTEXT: through memory: {plain}")
        # A second read of the same offsets would start the verifier.
        topic = _topic(context, broker)
        _produce(records, broker.bootstrap, topic, [])
        over_tls = traced(context, broker, topic, lambda: _consume(records, tls, topic, properties))  # noqa: B023
        if kind == "pelton" and pathlib.Path("/proc/net/tls_stat").exists():
            expect(over_tls.sendfile >= total and over_tls.read + over_tls.ring_read < little,
                   f"{kind}, SSL: not by the kernel: {over_tls}")
        else:
            expect(over_tls.read >= total and over_tls.written >= total, f"{kind}, SSL: too little: {over_tls}")
            expect_equal((over_tls.sendfile, over_tls.splice), (0, 0), f"{kind}, SSL: plain bytes by the kernel")
        reads[kind] = over_tls.read_calls
        broker.stop()
    context.note(f"reads of the segment over TLS: {reads}")
    expect(reads["pelton"] < reads["kafka"], f"reads of the segment: {reads}")


def _started(context, kind):
    """A broker with a plain and a TLS listener; the latter's address, and what clients need for it."""
    authority, port = Authority(context.folder("certificates")), processes.free_port()
    broker = context.own_unstarted(kind)
    broker.start(NO_VERIFIER | tls_settings(broker, port, authority.issue("broker")))
    properties = ["security.protocol=SSL", "ssl.truststore.type=PEM",
                  f"ssl.truststore.location={authority.certificate}"]
    return broker, f"127.0.0.1:{port}", properties


def _topic(context, broker):
    name = context.topic("perf")
    with Connection(broker.port) as connection:
        connection.create_topic(name)
    return name


def _produce(records, bootstrap, topic, properties):
    done = kafka_tools.run(
        "kafka-producer-perf-test", "--bootstrap-server", bootstrap, "--topic", topic, "--num-records", records,
        "--record-size", _RECORD, "--throughput", -1, "--command-property", "acks=all", *properties, timeout=180)
    expect(f"{records} records sent" in done.stdout, f"produced: {done.stdout[-500:]}")


def _consume(records, bootstrap, topic, properties):
    chosen = [part for each in properties for part in ("--command-property", each)]
    done = kafka_tools.run(
        "kafka-consumer-perf-test", "--bootstrap-server", bootstrap, "--topic", topic, "--num-records", records,
        "--timeout", 60000, "--reporting-interval", 60000, *chosen, timeout=180)
    row = done.stdout.strip().splitlines()[-1].split(", ")
    expect_equal(int(row[4]), records, "records consumed")
