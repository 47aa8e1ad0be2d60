"""Who comes to the wrong door, and names that are none."""

import contextlib
import io
import os
import random
import resource
import struct
import time

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.support import kafka_codec, metrics, transactional, wire
from tests.support.connection import Connection

_MIB = 1 << 20
_TLS_HELLO = bytes.fromhex("16030100a5010000a10303") + bytes(32) + bytes.fromhex("20") + bytes(32) + bytes(60)


# ---------------------------------------------------------------- other protocols


@case(smoke=True, brokers=("pelton",))
def other_protocols(context):
    """HTTP, TLS, SSH and random bytes on the Kafka port: closed, some lines at a limited rate in the log, not one
    for each; Kafka on the metrics' port: refused."""
    broker = context.measured({"pelton.connection.setup.timeout.ms": 0, "pelton.request.receive.timeout.ms": 0})
    draw = random.Random(7)
    hellos = {"HTTP": b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "TLS": _TLS_HELLO,
              "SSH": b"SSH-2.0-OpenSSH_9.2p1\r\n", "HTTP/2": b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"}
    hellos |= {f"random {number}": bytes([255 - number % 100]) + draw.randbytes(draw.randint(40, 3000))
               for number in range(200)}
    for what, hello in hellos.items():
        with wire.connect(broker.port) as connection:
            with contextlib.suppress(OSError):
                connection.sendall(hello)
            expect(wire.closed_by_peer(connection, 60), f"{what}: the connection stays open")
    await_log(broker, "Closing the connection")
    lines = [line for line in broker.log_file.read_text().splitlines() if "Closing the connection" in line]
    expect(1 <= len(lines) < len(hellos) / 4, f"{len(lines)} lines for {len(hellos)} strangers")
    with wire.connect(metrics.port(broker)) as connection:
        connection.sendall(wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0)) + b"\r\n\r\n")
        answer = connection.recv(12)
        expect_equal(answer, b"HTTP/1.1 400", "Kafka's bytes on the metrics' port")
    with wire.connect(broker.port) as connection:
        expect_equal(wire.metadata_brokers(connection), 1, "brokers afterwards")


# ---------------------------------------------------------------- very many slow ones


@case(brokers=("pelton",))
def slow_crowd(context):
    """5,000 clients that send one byte of a request now and then, and others that stop in the middle of a TLS
    hello: a good client is served while all of them are connected, and all are closed at the deadlines."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 12_000), hard))
    count = 5_000 if hard >= 12_000 else hard // 4
    frame = wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0))
    with _beside_a_crowd(context, count, frame, deadline_ms=0) as (broker, good, _):
        await_equal(lambda: metrics.value(broker, "kafka_connections"), count + 1, "connections")
        good.call("Metadata", 12, {"Topics": []})
        expect_equal(metrics.value(broker, "kafka_connections"), count + 1, "connections after the response")
    with _beside_a_crowd(context, count, frame, deadline_ms=3_000) as (broker, good, crowd):
        rest = io.BytesIO(frame[1:-1])

        def closed_after_another_byte():
            byte = rest.read(1)
            for connection in crowd[1:5]:
                with contextlib.suppress(OSError):
                    connection.sendall(byte)
            time.sleep(0.1)
            good.call("Metadata", 12, {"Topics": []})
            return metrics.closed(broker, "setup_timeout")

        await_equal(closed_after_another_byte, count, "closed connections")


@contextlib.contextmanager
def _beside_a_crowd(context, count, frame, deadline_ms):
    """Yields a broker, a good client, and sockets that have sent the start of the frame or of a TLS hello."""
    broker = context.measured({"pelton.connection.setup.timeout.ms": deadline_ms,
                               "pelton.request.receive.timeout.ms": deadline_ms})
    crowd, before = [], broker.rss_bytes()
    with Connection(broker.port) as good, contextlib.ExitStack() as opened:
        good.call("Metadata", 12, {"Topics": []})  # the crowd may take longer to come than its own deadline
        for number in range(count):
            crowd.append(opened.enter_context(wire.connect(broker.port)))
            with contextlib.suppress(OSError):
                crowd[-1].sendall(_TLS_HELLO[:3] if number % 5 == 0 else frame[:1])
        grown = (broker.rss_bytes() - before) / _MIB
        expect(grown < 64, f"resident memory grew by {grown:.0f} MiB")
        yield broker, good, crowd


# ---------------------------------------------------------------- names


_TOPICS = ["", ".", "..", "/", "a/b", "a\\b", "a\0b", "a b", "\u00e9t\u00e9", "\x1b[31m", "a\nb", "x" * 250, "../etc",
           "%n"]


@case(smoke=True, brokers=("pelton",))
def names_that_are_none(context):
    """Topic names that are no file names: refused, and nothing appears in the data directory; a name that differs
    from another only by dot and underscore is refused too."""
    broker = context.own()
    before = set(os.listdir(broker.data_dir))
    with Connection(broker.port) as connection:
        for name in _TOPICS:
            answer = connection.call("CreateTopics", 7, {"timeoutMs": 5000, "Topics": [
                {"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}]})
            expect_equal(answer["Topics"][0]["ErrorCode"], 17, f"creating {name!r}")
            answer = connection.call("Metadata", 9, {"Topics": [{"Name": name}], "AllowAutoTopicCreation": True})
            expect(answer["Topics"][0]["ErrorCode"] in (3, 17), f"metadata of {name!r}: {answer['Topics'][0]}")
        connection.create_topic("a.b")
        answer = connection.call("CreateTopics", 7, {"timeoutMs": 5000, "Topics": [
            {"Name": "a_b", "NumPartitions": 1, "ReplicationFactor": 1}]})
        expect_equal(answer["Topics"][0]["ErrorCode"], 17, "a_b beside a.b")
    new = {name for name in os.listdir(broker.data_dir) if not name.startswith(".")} - before
    expect_equal(new, {"a.b-0"}, "what is new in the data directory")


@case(smoke=True, brokers=("pelton",))
def names_in_logs_and_metrics(context):
    """Client ids, group ids and members with control bytes, escape sequences and 32 KiB: no such byte reaches the
    log or the metrics page."""
    broker = context.measured()
    with Connection(broker.port) as connection:
        connection.create_topic("t")  # without it no group is on the page
    names = ["\x1b[2J\x07", "a\nE fake line", "\r\0\x7f", "\u202egnirts", "g" * 32_000]
    for number, name in enumerate(names):
        with Connection(broker.port, client_id=name) as connection:
            connection.call("Metadata", 12, {"Topics": []})
            _commit(connection, name, number)
            # What is logged: a request that breaks the protocol.
            connection.socket.sendall(wire.request(999, 0, 1, client_id=name))
            expect(wire.closed_by_peer(connection.socket), "an unknown request is answered")
        time.sleep(1.1)  # one line a second
    page = metrics.text(broker)
    for what, data in (("log", broker.log_file.read_bytes()), ("metrics", page.encode())):
        # A label value keeps its characters beyond ASCII.
        plain = data.replace("\u202e".encode(), b"").replace("\ufffd".encode(), b"") if what == "metrics" else data
        bad = {byte for byte in plain if byte < 0x20 and byte != 0x0A or byte >= 0x7F}
        expect_equal(bad, set(), f"control and other bytes in the {what}")
        expect(b"\nE fake line" not in data, f"a line of a client's in the {what}")
    expect_equal(len(metrics.select(metrics.parse(page), "kafka_consumergroup_lag")), len(names), "groups with a lag")
    _expect_escaped_in_request_log(broker, names)


def _expect_escaped_in_request_log(broker, names):
    """The one log that has clients' ids. It is UTF-8, so characters beyond ASCII stand as they are."""
    with Connection(broker.port) as connection:
        connection.set_request_log("DEBUG")
    for name in names:
        with Connection(broker.port, client_id=name) as connection:
            connection.call("Metadata", 12, {"Topics": []})
    for escaped in (r'"\u001b[2J\u0007"', r'"a\u000aE fake line"', r'"\u000d\u0000\u007f"'):
        await_log(broker, escaped)
    bad = {each for each in broker.log_file.read_bytes().decode() if each < " " and each != "\n" or each == "\x7f"}
    expect_equal(bad, set(), "control characters in the request log")


def _commit(connection, group, offset):
    end = time.monotonic() + 20
    while True:
        connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
        answer = connection.call("OffsetCommit", 8, {
            "GroupId": group, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": [
                {"Name": "t", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset,
                                              "CommittedMetadata": ""}]}]})
        code = answer["Topics"][0]["Partitions"][0]["ErrorCode"]
        if code not in (14, 15, 16) or time.monotonic() > end:
            return code
        time.sleep(0.05)


# ---------------------------------------------------------------- very many names


def _many_names(context, count, groups):
    broker = context.measured({"pelton.groups.max.bytes": 16 * _MIB, "log.flush.interval.messages": 10_000_000,
                               "offsets.topic.num.partitions": 4, "pelton.transactions.max.bytes": 4 * _MIB,
                               "pelton.producers.max.bytes": 80_000 * 208})
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        for number in range(2_000):  # what serving needs is there from now on
            _pipeline(connection, [_metadata_frame(number)])
        before = broker.rss_bytes()
        for first in range(0, count, 500):
            _pipeline(connection, [_metadata_frame(first + number) for number in range(500)])
        grown = (broker.rss_bytes() - before) / _MIB
        expect(grown < 8, f"{count} client ids took {grown:.1f} MiB")
        _commit(connection, "first", 0)
        before = broker.rss_bytes()
        codes = {}
        for first in range(0, groups, 250):
            frames = [kafka_codec.encode_request("OffsetCommit", 8, 1, {
                "GroupId": f"group-{first + number:09}", "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": [
                    {"Name": "t", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1,
                                                  "CommittedMetadata": "m" * 100}]}]}) for number in range(250)]
            for answer in _pipeline(connection, frames):
                _, body = kafka_codec.decode_response("OffsetCommit", 8, answer)
                code = body["Topics"][0]["Partitions"][0]["ErrorCode"]
                codes[code] = codes.get(code, 0) + 1
        grown = (broker.rss_bytes() - before) / _MIB
        page = metrics.text(broker)
        context.note(f"{count} client ids, {groups} groups: {codes}, +{grown:.0f} MiB, a metrics page of "
                     f"{len(page) / _MIB:.1f} MiB")
        expect(set(codes) != {0}, f"all of {groups} groups were taken")
        expect(grown < 128, f"{groups} groups took {grown:.0f} MiB")
        series = page.count("kafka_consumergroup_lag{")
        expect(series <= 2 * 20_000, f"{series} series of lag")
        for number in range(count // 100):  # producers, each with an id of its own
            connection.send("InitProducerId", 4, {"TransactionalId": None, "TransactionTimeoutMs": 60000,
                                                  "ProducerId": -1, "ProducerEpoch": -1})
            expect_equal(connection.receive()["ErrorCode"], 0, "InitProducerId")
        _many_producers(broker, connection, count)
        expect_equal(connection.call("Metadata", 12, {"Topics": []})["ControllerId"], 1, "served afterwards")


def _many_producers(broker, connection, count):
    """Transactional ids, which are rejected once their memory is used up, and batches of unassigned producer ids."""
    transactional.wait_for_transaction_coordinators(connection)
    accepted = 0
    topic_id, now = connection.create_topic("producers"), int(time.time() * 1000)
    before = broker.rss_bytes()
    for first in range(0, count, 500):
        numbers = range(first, first + 500)
        responses = _pipeline(connection, [kafka_codec.encode_request("InitProducerId", 4, 1, {
            "TransactionalId": f"transaction-{number:012}", "TransactionTimeoutMs": 60000}) for number in numbers])
        accepted += sum(kafka_codec.decode_response("InitProducerId", 4, response)[1]["ErrorCode"] == 0
                        for response in responses)
        _pipeline(connection, [kafka_codec.encode_request("Produce", 13, 1, {"Acks": 1, "TopicData": [
            {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": kafka_codec.batch(
                [(None, b"")], timestamp=now, producer_id=number, producer_epoch=0, sequence=0)}]}]})
            for number in numbers])
    stored = count - int(metrics.value(broker, "pelton_producer_batches_rejected_total"))
    expect(stored >= min(count, 70_000), f"only {stored} producers were accepted, which is below 7/8 of their budget")
    await_equal(lambda: connection.fetch(topic_id, 0, stored, max_wait=0)["HighWatermark"], stored, "records")
    grown = (broker.rss_bytes() - before) / _MIB
    expect(0 < accepted < count, f"{accepted} of {count} transactional ids were accepted")
    expect(grown < 32, f"{count} producers and transactional ids took {grown:.0f} MiB")


def _metadata_frame(number):
    return kafka_codec.encode_request("Metadata", 12, 1, {"Topics": []}, f"client-{number:012}")


def _pipeline(connection, frames):
    connection.socket.sendall(b"".join(frames))
    return [wire.receive(connection.socket) for _ in frames]


@case(brokers=("pelton",))
def many_names(context):
    """20,000 client ids leave nothing behind; groups beyond pelton.groups.max.bytes are refused; the metrics page has
    a bound, and so has what a partition knows of producers."""
    _many_names(context, 20_000, 60_000)


@case(heavy="repeats a default case with a million names", brokers=("pelton",))
def a_million_names(context):
    """The same with a million of each."""
    _many_names(context, 1_000_000, 1_000_000)
