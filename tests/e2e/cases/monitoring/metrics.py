"""The metrics listener: what a scraper, a probe and somebody with bad manners get from it."""

import contextlib
import itertools
import os
import signal
import socket
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import brokers, journals, kafka_codec, metrics, processes, wire
from tests.support.connection import Connection

_DRAIN_SECONDS = 2  # ServerStop::kDrainNs


@case(smoke=True, brokers=("pelton",))
def scrape(context):
    """Every line parses, families are declared once before their samples, counters count, lag is right."""
    started = time.monotonic()
    broker = context.measured()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("measured", 2)
        connection.produce(topic_id, 1, kafka_codec.batch([(b"k", b"v")] * 10))
        _commit(connection, 'group "of\n\\ sorts', "measured", [1], 4)
        first = metrics.page(broker)
        for _ in range(5):
            connection.call("Metadata", 12, {"Topics": []})
        for partition in (1, 7, 8):
            connection.fetch(topic_id, partition, 0)
        second = metrics.page(broker)
    metadata = ("kafka_requests_total", (("request", "Metadata"),))
    expect_equal(second[metadata] - first[metadata], 5.0, "Metadata requests between two scrapes")
    part = (("partition", "1"), ("topic", "measured"))
    expect_equal(first[("kafka_log_end_offset", part)], 10.0, "log end offset")
    expect_equal(first[("kafka_high_watermark", part)], 10.0, "high watermark")
    group = 'group \\"of\\n\\\\ sorts'
    lag = ("kafka_consumergroup_lag", (("consumergroup", group), ("group", group), *part))
    expect_equal(first[lag], 6.0, "lag")
    total = ("kafka_request_seconds_count", (("request", "Produce"), ("stage", "total")))
    expect_equal(first[total], 1.0, "measured Produce requests")
    errors = metrics.select(second, "kafka_request_errors_total")
    errors.pop((("error", "COORDINATOR_LOAD_IN_PROGRESS"), ("request", "OffsetCommit")), None)  # it came too early
    expect_equal(errors, {(("error", "UNKNOWN_TOPIC_OR_PARTITION"), ("request", "Fetch")): 2.0}, "errors in answers")
    for stage in ("queue", "local", "total"):
        spent = second[("kafka_request_seconds_sum", (("request", "Metadata"), ("stage", stage)))]
        expect(0 < spent < time.monotonic() - started, f"{stage} time of all Metadata requests: {spent} s")
    for name in ("pelton_group_memory_bytes", "pelton_group_memory_limit_bytes", "pelton_helper_limit_bytes",
                 "pelton_config_resources", "pelton_config_bytes"):  # the offsets topic
        expect(metrics.total(first, name) > 0, name)
    for name in ("kafka_offline_replicas", "kafka_offline_log_directories", "kafka_purgatory_size",
                 "pelton_group_requests_turned_away_total", "pelton_helper_jobs_waiting", "pelton_helper_bytes",
                 "pelton_helper_jobs_refused_total", "kafka_fetch_sessions", "kafka_fetch_session_partitions",
                 "pelton_fetch_session_bytes", "kafka_fetch_session_evictions_total"):
        expect_equal(metrics.total(first, name), 0.0, name)


@case(brokers=("pelton",))
def probes_and_refusals(context):
    """Probes; other methods and paths; more connections than there are places, all of them slow."""
    broker = context.measured()
    port = metrics.port(broker)
    for path in ("/health", "/ready"):
        expect_equal(metrics.get(broker, path), (200, "ok\n"), path)
    expect_equal(metrics.get(broker, "/nothing")[0], 404, "an unknown path")
    expect_equal(_raw(port, b"POST /metrics HTTP/1.1\r\n\r\n")[:12], b"HTTP/1.1 405", "POST")
    expect_equal(_raw(port, b"\x16\x03\x01\x02\x00\r\n\r\n")[:12], b"HTTP/1.1 400", "a TLS hello")
    expect_equal(_raw(port, b"a" * 5000)[:12], b"HTTP/1.1 431", "a head without an end")
    slow = [socket.create_connection(("127.0.0.1", port), timeout=15) for _ in range(40)]
    expect_equal(metrics.get(broker, "/health")[0], 200, "a probe beside more idle clients than there are places")
    with Connection(broker.port) as connection:  # nobody else is any worse off
        connection.call("Metadata", 12, {"Topics": []})
    for each in slow:  # those who made room at once, the others at their deadline
        expect_equal(each.recv(1), b"", "a connection that says nothing")
        each.close()
    expect_equal(metrics.get(broker, "/health")[0], 200, "afterwards")


@case(brokers=("pelton",))
def a_port_that_is_taken(context):
    """An address for metrics that was asked for must be had: the start says so before it touches anything, and
    fails as with any other port."""
    port = metrics.port(context.measured())
    data = context.folder("metrics") / "data"
    for address, why, remedy in (
        (f"127.0.0.1:{port}", "EADDRINUSE", "stop the process that uses it, or change pelton.metrics.listener"),
        ("192.0.2.1:9404", "EADDRNOTAVAIL", "set pelton.metrics.listener to an address of this machine"),
    ):
        done = processes.run([brokers.pelton_binary(), "--override", f"log.dirs={data}",
                              "--override", f"listeners=PLAINTEXT://127.0.0.1:{processes.free_port()}",
                              "--override", f"pelton.metrics.listener={address}"], check=False, timeout=20)
        expect_equal(done.returncode, 1, f"exit code: {done.stderr}")
        expect(remedy in done.stderr and why in done.stderr, done.stderr)
        expect("Listening on" not in done.stderr, done.stderr)
        expect(not data.exists(), "a data directory was made")


@case(brokers=("pelton",))
def the_default_port_is_taken(context):
    """Brokers beside each other, none told a port for its metrics: every one starts and serves clients, and who has
    not got the port says so in one line that names the key. An empty value asks for none and says nothing."""
    taken = socket.socket()
    taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as the broker: ended connections do not hold it
    with taken:
        broker = _start_while_default_port_is_taken(context, taken)
        with Connection(broker.port) as connection:
            connection.create_topic("beside")
        await_log(broker, " ready in ")
        lines = [line for line in broker.log_file.read_text().splitlines() if "etrics" in line]
        expect_equal(len(lines), 1, f"lines about metrics: {lines}")
        for part in (" W Metrics are not served", "127.0.0.1:9404", "pelton.metrics.listener"):
            expect(part in lines[0], lines[0])
        silent = context.own({"pelton.metrics.listener": ""})
        await_log(silent, " ready in ")
        expect("etrics" not in silent.log_file.read_text(), silent.log_file.read_text())


def _start_while_default_port_is_taken(context, listener):
    """If another test's broker holds the port, it can release it at any moment, and the new broker then gets it."""
    for _ in range(20):
        try:
            listener.bind(("127.0.0.1", 9404))
        except OSError:
            broker = context.own()
            await_log(broker, " ready in ")
            if "Metrics are not served" in broker.log_file.read_text():
                return broker
            broker.close()
        else:
            with contextlib.suppress(OSError):  # Another process can start to listen between bind(2) and listen(2).
                listener.listen()
            return context.own()
    raise AssertionError("port 9404 was taken 20 times, and no broker logged that it does not serve metrics")


@case(brokers=("pelton",))
def drain(context):
    """While a broker that stops still has answers to send, its listener for metrics says so: a load balancer sends
    nobody there any more."""
    expect(any(_probe_while_draining(context) for _ in range(5)), "5 brokers stopped before the probes were complete")


def _probe_while_draining(context):
    """Returns False if this process stalled for the broker's whole drain period, so that the listener was gone."""
    broker = context.measured()
    with Connection(broker.port) as connection:
        topic_id, record = connection.create_topic("drained"), kafka_codec.batch([(None, bytes(900_000))])
        for _ in range(40):
            expect_equal(connection.produce(topic_id, 0, record)["ErrorCode"], 0, "produce")
        # An answer that nobody reads to its end: more than the kernel takes.
        connection.send("Fetch", 17, {"MaxWaitMs": 0, "MaxBytes": 1 << 25, "SessionEpoch": -1, "Topics": [
            {"TopicId": topic_id, "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 << 25}]}]})
        connection.socket.recv(1)
        expect_equal(metrics.get(broker, "/ready"), (200, "ok\n"), "before")
        signalled, complete = time.monotonic(), True
        os.kill(broker.pid, signal.SIGTERM)
        try:
            while (answer := metrics.get(broker, "/ready")) == (200, "ok\n"):
                pass
            expect_equal(answer, (503, "stopping\n"), "/ready while it stops")
            expect_equal(metrics.get(broker, "/health"), (200, "ok\n"), "/health while it stops")
            expect_equal(metrics.get(broker, "/metrics")[0], 503, "/metrics while it stops")
        except OSError as error:
            expect(time.monotonic() - signalled >= _DRAIN_SECONDS, f"a probe failed during the drain period: {error}")
            context.note(f"repeated because the drain period ended before the probes: {error}")
            complete = False
    expect_equal(broker.wait(), 0, "exit code")
    return complete


@case(brokers=("pelton",))
def right_values(context):
    """What can be counted from outside too: bytes on connections, connections, bytes of segment files, the kernel's
    workers, turns that took too long, and what a page leaves out."""
    broker = context.measured({"pelton.shards": 1, "max.connections": 77})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("counted", 1001)
        connection.produce(topic_id, 5, kafka_codec.batch([(None, b"x" * 5000)]))
        before = metrics.page(broker)
        frame = kafka_codec.encode_request("Metadata", 12, 1, {"Topics": []}, "x")
        connection.socket.sendall(frame * 3)
        answers = sum(4 + len(wire.receive(connection.socket)) for _ in range(3))
        after = metrics.page(broker)
        for way, wanted in (("in", 3 * len(frame)), ("out", answers)):
            name = f"kafka_network_{way}_bytes_total"
            expect_equal(metrics.total(after, name) - metrics.total(before, name), wanted, name)
        with Connection(broker.port) as other:
            other.call("Metadata", 12, {"Topics": []})
            expect_equal(metrics.value(broker, "kafka_connections"), 2, "connections")
        expect_equal(after[("kafka_log_size_bytes", (("partition", "5"), ("topic", "counted")))],
                     journals.stored_size([broker.data_dir / "counted-5"]), "bytes of a partition")
        for name, wanted in (("kafka_log_start_offset", 0), ("kafka_last_stable_offset", 1)):
            expect_equal(metrics.total(after, name, topic="counted", partition="5"), wanted, name)
        expect_equal(metrics.total(after, "pelton_connections_limit"), 77, "the limit of connections")
        await_that(lambda: metrics.value(broker, "pelton_io_workers") == _io_workers(broker),
                   "workers are counted wrong")
        _expect_stalls(broker, connection, topic_id)
        for group in range(20):
            _commit(connection, f"group-{group}", "counted", range(1001), 0)
        expect_equal(metrics.value(broker, "pelton_metrics_left_out"), 20, "committed offsets beyond 20,000")


def _io_workers(broker):
    return sum(name.startswith("iou-wrk") for name in broker.thread_names())


def _expect_stalls(broker, connection, topic_id):
    """Stopped while it works on requests, it has had a turn of that length. They are much work and few bytes, fetches
    of a session of 1,001 partitions, and no answer is awaited before the signal: a broker that shares its core with
    this client may have done all by the time that the client sees the first."""
    stalls = metrics.value(broker, "pelton_loop_stalls_total")
    partitions = [{"Partition": number, "FetchOffset": int(number == 5), "PartitionMaxBytes": 1}
                  for number in range(1001)]
    session = connection.call("Fetch", 17, {"Topics": [{"TopicId": topic_id, "Partitions": partitions}],
                                            "SessionEpoch": 0})["SessionId"]
    epochs, many = itertools.count(1), 1000

    def stop_and_look():
        connection.socket.sendall(b"".join(kafka_codec.encode_request("Fetch", 17, 1, {
            "SessionId": session, "SessionEpoch": next(epochs)}) for _ in range(many)))
        time.sleep(0.002)
        os.kill(broker.pid, signal.SIGSTOP)
        time.sleep(0.03)
        os.kill(broker.pid, signal.SIGCONT)
        for _ in range(many):
            wire.receive(connection.socket)
        return metrics.value(broker, "pelton_loop_stalls_total") > stalls

    await_that(stop_and_look, "no stall is counted")


@case(smoke=True, brokers=("pelton",))
def waits_and_syncs(context):
    """A fetch that waits is counted while it waits, and each partition that it watches; every sync is in the histogram
    of its kind."""
    broker = context.measured()
    with Connection(broker.port) as connection, Connection(broker.port) as waiting:
        topic_id = connection.create_topic("synced", 3)

        def fetch(max_wait):
            waiting.send("Fetch", 17, {"MaxWaitMs": max_wait, "MinBytes": 1, "SessionEpoch": -1, "Topics": [
                {"TopicId": topic_id, "Partitions": [
                    {"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}
                    for partition in range(3)]}]})

        fetch(200)
        expect_equal(waiting.receive()["ErrorCode"], 0, "a fetch that waits in vain")
        await_equal(lambda: _waiting(metrics.page(broker)), (0, 0), "what waits and watches after a time-out")
        fetch(60_000)
        await_that(lambda: _waiting(metrics.page(broker)) == (1, 3), "no fetch waits for three partitions")
        for _ in range(3):
            expect_equal(connection.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))["ErrorCode"], 0, "produce")
        expect_equal(waiting.receive()["ErrorCode"], 0, "the fetch")
        await_equal(lambda: _waiting(metrics.page(broker)), (0, 0), "what waits and watches afterwards", 30)
        samples = metrics.page(broker)
    for covers, counter in (("file", "kafka_log_flushes_total"), ("file_system", "pelton_file_system_syncs_total")):
        counted = samples[("kafka_log_flush_seconds_count", (("covers", covers),))]
        begun = metrics.total(samples, counter)
        expect(begun - 2 <= counted <= begun, f"{counted} times of {begun} syncs, {covers}")
    expect(metrics.total(samples, "kafka_log_flushes_total") >= 2, "hardly any sync of a file")
    expect(metrics.total(samples, "kafka_log_flush_seconds_sum") > 0, "syncs took no time")


def _waiting(samples):
    """Operations that wait, and the partitions that they watch."""
    return metrics.total(samples, "kafka_delayed_operations"), metrics.total(samples, "kafka_purgatory_size")


def _raw(port, data):
    with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
        connection.sendall(data)
        return connection.recv(4096)


def _commit(connection, group, topic, partitions, offset):
    request = {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "MemberId": "",
               "Topics": [{"Name": topic, "Partitions": [
                   {"PartitionIndex": partition, "CommittedOffset": offset, "CommittedLeaderEpoch": -1,
                    "CommittedMetadata": ""} for partition in partitions]}]}
    deadline = time.monotonic() + 20
    while True:
        connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
        answer = connection.call("OffsetCommit", 9, request)
        code = answer["Topics"][0]["Partitions"][0]["ErrorCode"]
        if code == 0:
            return
        expect(code in (14, 15, 16) and time.monotonic() < deadline, f"OffsetCommit: error {code}")
        time.sleep(0.1)
