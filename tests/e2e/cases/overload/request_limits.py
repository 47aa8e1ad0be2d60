"""Limits of requests, and of the memory that they take, exactly where they hold."""

import contextlib
import struct
import threading
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal, expect_growth_below
from tests.support import brokers, kafka_codec, metrics, wire
from tests.support.connection import Connection

_MIB = 1 << 20


@case(smoke=True, brokers=("pelton",))
def in_flight(context):
    """pelton.max.in.flight.requests.per.connection: of ten pipelined fetches so many are worked on, and all
    are answered in the end."""
    broker = context.measured({"pelton.max.in.flight.requests.per.connection": 3})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(context.topic("in-flight"))
        for _ in range(10):
            _send_waiting_fetch(connection, topic_id, 120_000)
        await_equal(lambda: metrics.value(broker, "pelton_requests_in_flight"), 3, "in flight")
        with Connection(broker.port) as writer:  # which ends the waits
            expect_equal(writer.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))["ErrorCode"], 0, "produce")
        for _ in range(10):
            expect_equal(connection.receive()["ErrorCode"], 0, "a fetch")
        await_equal(lambda: metrics.value(broker, "pelton_requests_in_flight"), 0.0, "in flight afterwards")


def _send_waiting_fetch(connection, topic_id, wait_ms, partitions=1):
    connection.send("Fetch", 17, {
        "MaxWaitMs": wait_ms, "MinBytes": 1, "SessionEpoch": -1, "Topics": [
            {"TopicId": topic_id, "Partitions": [
                {"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}] * partitions}]})


@case(smoke=True, brokers=("pelton",))
def answers_nobody_reads(context):
    """A client pipelines thousands of requests with large answers and reads none: what the broker keeps for it
    is bounded by pelton.max.unsent.bytes.per.connection; when it reads, it gets every answer, in order."""
    limit = 256 * 1024
    broker = context.measured({"pelton.max.unsent.bytes.per.connection": limit,
                               "socket.send.buffer.bytes": 65536})
    count = 4000
    with Connection(broker.port) as connection:
        connection.create_topic(context.topic("wide"), 200)
        connection.send("Metadata", 12, {"Topics": None})
        connection.receive()
        before = broker.rss_bytes()
        frames = b"".join(kafka_codec.encode_request("Metadata", 12, number, {"Topics": None})
                          for number in range(count))
        sender = threading.Thread(target=connection.socket.sendall, args=(frames,))
        sender.start()
        await_that(lambda: metrics.value(broker, "pelton_unsent_answer_bytes") > limit / 2, "no answers are kept")
        kept = []
        for _ in range(10):
            time.sleep(0.1)
            kept.append(metrics.value(broker, "pelton_unsent_answer_bytes"))
        grown = (broker.rss_bytes() - before) / _MIB
        _, first = kafka_codec.decode_response("Metadata", 12, wire.receive(connection.socket))
        answer_bytes = len(first["Topics"][0]["Partitions"]) * 30
        expect(limit <= max(kept) + answer_bytes, f"{max(kept)} bytes of answers: the limit was not reached")
        expect(max(kept) < limit + 64 * 1024, f"{max(kept)} bytes of answers beside a limit of {limit}")
        expect_growth_below(grown, 32 if brokers.sanitized() else 16)
        for number in range(1, count):
            (correlation,) = struct.unpack_from(">i", wire.receive(connection.socket))
            expect_equal(correlation, number, "correlation id")
        sender.join()


@case(brokers=("pelton",))
def never_reads_at_all(context):
    """Who reads no answer is idle, whatever it sends: closed at connections.max.idle.ms."""
    broker = context.measured({"connections.max.idle.ms": 2500, "socket.send.buffer.bytes": 65536})
    with Connection(broker.port) as connection:
        connection.create_topic(context.topic("wide"), 200)
        frame = kafka_codec.encode_request("Metadata", 12, 1, {"Topics": None})
        for _ in range(4000):
            connection.socket.sendall(frame)
        kept, end = 0, time.monotonic() + 30
        while metrics.closed(broker, "idle") == 0:
            kept = max(kept, metrics.value(broker, "pelton_unsent_answer_bytes"))
            expect(time.monotonic() < end, "who reads nothing is not closed")
            time.sleep(0.05)
        expect(kept > _MIB / 4, f"no more than {kept} bytes of answers were kept")
        page = metrics.page(broker)
        for name in ("pelton_unsent_answer_bytes", "pelton_requests_in_flight"):
            expect_equal(metrics.total(page, name), 0, f"{name} afterwards")


@case(brokers=("pelton",))
def request_memory(context):
    """Requests that wait with all of queued.max.request.bytes: a large one more is refused, small ones are
    served one at a time, and when memory is there again the large one too."""
    broker = context.measured({"pelton.shards": 1, "queued.max.request.bytes": 4 * _MIB,
                               "socket.request.max.bytes": 4 * _MIB})
    with Connection(broker.port) as good:
        topic_id = good.create_topic(context.topic("memory"))
        hogs = []
        try:
            while True:
                page = metrics.page(broker)
                used = metrics.total(page, "pelton_request_memory_bytes")
                expect_equal(metrics.total(page, "pelton_request_memory_limit_bytes"), 4 * _MIB, "the limit")
                if used >= 4 * _MIB:
                    break
                expect(len(hogs) < 100, f"{used} bytes used by {len(hogs)} requests")
                hogs.append(Connection(broker.port))
                _send_waiting_fetch(hogs[-1], topic_id, 60_000, 2_000)
                time.sleep(0.05)
            before = broker.rss_bytes()
            # Many more of them: closed, or taken one by one, when they need little.
            for _ in range(10):
                with Connection(broker.port) as hog:
                    _send_waiting_fetch(hog, topic_id, 60_000, 5_000)
                    expect(wire.closed_by_peer(hog.socket), "a large request is taken though memory is short")
            await_that(lambda: metrics.closed(broker, "memory") >= 10, "too few are closed because of memory")
            expect((broker.rss_bytes() - before) / _MIB < 32, "memory of refused requests stays")
            answer = good.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))  # which ends the waits too
            expect_equal(answer["ErrorCode"], 0, "a small request while memory is short")
        finally:
            for hog in hogs:
                hog.close()
        await_that(lambda: metrics.value(broker, "pelton_request_memory_bytes") < _MIB, "memory is still used", 20)
        _send_waiting_fetch(good, topic_id, 0, 5_000)
        expect_equal(good.receive()["ErrorCode"], 0, "a large request when memory is there again")


def _send_large(broker, frame, quick, pause, ended):
    """Sends the frame in pieces, those behind the first `quick` bytes with a pause(); notes how it ended."""
    try:
        with contextlib.closing(wire.connect(broker.port, 60)) as client:
            for at in range(0, len(frame), _MIB):
                client.sendall(frame[at:at + _MIB])
                if at < quick:
                    time.sleep(0.005)
                else:
                    pause()
            wire.receive(client)
            ended.append("answered")
    except (OSError, AssertionError):
        ended.append("closed")


def _large_frame(topic_id):
    """A Produce request of nearly 60 MiB, which is refused when it is here."""
    return kafka_codec.encode_request("Produce", 13, 1, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
        {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": bytes(60 * _MIB - 200)}]}]}, "large")


def _sending_large(broker, frame, count, quick, pause, ended):
    clients = [threading.Thread(target=_send_large, args=(broker, frame, quick, pause, ended))
               for _ in range(count)]
    for each in clients:
        each.start()
    return clients


_LARGE = {"pelton.shards": 1, "socket.request.max.bytes": 60 * _MIB, "queued.max.request.bytes": 96 * _MIB}


@case(brokers=("pelton",))
def large_frames(context):
    """Clients send 60 MiB each, together more than the memory for frames: every one is answered. Meanwhile
    producers of small batches are served, and consumers whose data has to be read to be sent."""
    broker = context.measured(_LARGE | {"pelton.fetch.send.path": "copy"})
    small = kafka_codec.batch([(b"k", b"v" * 300_000)])
    with Connection(broker.port) as good:
        # Slow syncs would make the large clients pause until the broker closes them as stalled.
        topic_id = good.create_topic(context.topic("large"), 1, {"flush.messages": 2**63 - 1})
        expect_equal(good.produce(topic_id, 0, small)["ErrorCode"], 0, "before")
        ended, rounds, paused, served = [], 0, threading.Event(), threading.Event()

        def pause():
            paused.set()
            served.wait(60)

        clients = _sending_large(broker, _large_frame(topic_id), 4, 58 * _MIB, pause, ended)
        expect(paused.wait(60), "no large request has taken its memory")
        while any(each.is_alive() for each in clients):
            expect_equal(good.produce(topic_id, 0, small)["ErrorCode"], 0, f"produce {rounds}")
            expect(len(good.fetch(topic_id, 0, 0)["Records"]) > 300_000, f"fetch {rounds}")
            rounds += 1
            if rounds > 3:  # however slow the disk is, no large request is whole before
                served.set()
        expect_equal(ended, ["answered"] * 4, "the large requests")
        expect(rounds > 3, f"only {rounds} small requests meanwhile")
    await_that(lambda: metrics.value(broker, "pelton_buffer_bytes") == 0, "memory is still used", 20)
    expect_equal(metrics.value(broker, "pelton_buffer_limit_bytes"), (96 + 48) * _MIB, "for requests and for reading")


@case(brokers=("pelton",))
def waits_for_memory_for_ever(context):
    """A client that goes on slowly has the memory that others wait for with half a request: they are closed, and
    it is answered."""
    broker = context.measured(_LARGE | {"pelton.request.receive.timeout.ms": 3000,
                                        "pelton.connection.setup.timeout.ms": 3000})
    with Connection(broker.port) as good:
        topic_id = good.create_topic(context.topic("large"))
        ended = []
        for each in _sending_large(broker, _large_frame(topic_id), 4, 40 * _MIB, lambda: time.sleep(0.75), ended):
            each.join()
        expect("answered" in ended and "closed" in ended, f"the large requests: {ended}")
        await_equal(lambda: metrics.closed(broker, "memory"), ended.count("closed"), "closed because of memory")
        answer = good.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v" * 300_000)]))
        expect_equal(answer["ErrorCode"], 0, "afterwards")


@case(brokers=("pelton",), smoke=True)
def config_resources(context):
    """Groups that set a configuration are 10,000 at most: one more is refused with words, those that are there go on,
    and one that goes makes room. A metric counts them."""
    broker = context.measured()

    def alter(connection, names, operation=0):
        answer = connection.call("IncrementalAlterConfigs", 1, {"ValidateOnly": False, "Resources": [
            {"ResourceType": 32, "ResourceName": name, "Configs": [
                {"Name": "consumer.session.timeout.ms", "ConfigOperation": operation,
                 "Value": "46000" if operation == 0 else None}]} for name in names]})
        return {(row["ErrorCode"], row["ErrorMessage"] or "") for row in answer["Responses"]}

    with Connection(broker.port) as connection:
        for part in (range(5_000), range(5_000, 9_999)):
            expect_equal(alter(connection, [f"group-{number}" for number in part]), {(0, "")}, "those below the limit")
        told = alter(connection, ["last", "one-more"])
        expect_equal(told, {(0, ""), (44, "at most 10000 groups may have a configuration")}, "at the limit")
        expect_equal(alter(connection, ["last"]), {(0, "")}, "one that is there")
        expect_equal(alter(connection, ["last"], 1), {(0, "")}, "one that goes")
        expect_equal(alter(connection, ["one-more"]), {(0, "")}, "one in its place")
        expect_equal(metrics.value(broker, "pelton_config_resources"), 10_000, "counted")
