"""Requests that wait for one stalled party do not keep the receive buffers from other clients."""

import concurrent.futures
import contextlib
import os
import select
import socket

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.hung_disk import _two_disks
from tests.e2e.cases.storage.unopened_logs import _killed_broker, _started_with_held_load
from tests.support import kafka_codec, metrics
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.secured import set_quotas

_PELTON = ("pelton",)
_BUDGET = 8 << 20
_SMALL = {"pelton.shards": 1, "socket.request.max.bytes": 2 << 20, "queued.max.request.bytes": _BUDGET}
_PRODUCERS = 30
_TIMED_OUT = 7
_VALUE = bytes(900_000)
_UNRELATED = kafka_codec.batch([(None, bytes(200_000))])


def _request(topic, batch, partitions=(0,)):
    data = [{"Index": partition, "Records": batch} for partition in partitions]
    return {"Acks": -1, "TimeoutMs": 500_000, "TopicData": [{"Name": topic, "PartitionData": data}]}


@contextlib.contextmanager
def _producers(broker, requests_of):
    """Producer N sends requests_of(N) in a thread of its own. Yields the futures of their lists of responses."""

    def run(connection, requests):
        for request in requests:
            connection.send("Produce", 12, request)
        return [connection.receive() for _ in requests]

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(_PRODUCERS) as threads:
        connections = [stack.enter_context(Connection(broker.port, 120, "busy")) for _ in range(_PRODUCERS)]
        try:
            yield [threads.submit(run, each, requests_of(number)) for number, each in enumerate(connections)]
        finally:
            for each in connections:
                with contextlib.suppress(OSError):
                    each.socket.shutdown(socket.SHUT_RDWR)


def _errors(futures):
    topics = [topic for each in futures for response in each.result() for topic in response["Responses"]]
    return {row["ErrorCode"] for topic in topics for row in topic["PartitionResponses"]}


def _await_full_buffers(broker):
    await_that(lambda: metrics.value(broker, "pelton_buffer_bytes") >= _BUDGET * 7 // 8, "the buffers are not in use")


def _expect_served(broker, topic, partition=0):
    with Connection(broker.port, 25) as other:
        for _ in range(3):
            response = other.call("Produce", 12, _request(topic, _UNRELATED, [partition]))
            expect_equal(response["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "an unrelated write")


@case(brokers=_PELTON)
def unopened_log(context):
    """Batches for a log that does not open are refused once they have filled the buffers."""
    broker, _ = _killed_broker(context, _SMALL)
    request = _request("t", kafka_codec.batch([(None, _VALUE)]))
    with contextlib.ExitStack() as stack:
        with _started_with_held_load(broker, "t-0"):
            futures = stack.enter_context(_producers(broker, lambda _: [request]))
            _await_full_buffers(broker)
            _expect_served(broker, "t", partition=1)
            await_that(lambda: any(each.done() for each in futures), "no batch is refused")
        expect_equal(_errors(futures), {0, _TIMED_OUT}, "errors")


@case(brokers=_PELTON)
def many_unopened_logs(context):
    """Each producer has a log of its own that does not open."""
    broker, _ = _killed_broker(context, _SMALL, partitions=_PRODUCERS + 1)
    batch = kafka_codec.batch([(None, _VALUE)])
    with contextlib.ExitStack() as stack:
        with _started_with_held_load(broker, *(f"t-{number}" for number in range(_PRODUCERS))):
            _expect_served(broker, "t", partition=_PRODUCERS)
            futures = stack.enter_context(_producers(broker, lambda number: [_request("t", batch, [number])]))
            await_that(lambda: any(each.done() for each in futures), "no batch is refused")
            _expect_served(broker, "t", partition=_PRODUCERS)
        expect_equal(_errors(futures), {0, _TIMED_OUT}, "errors")


@case(brokers=_PELTON)
def many_logs_on_a_hung_disk(context):
    """Each producer has a partition of its own, so no batch finds an earlier one waiting for its log."""
    batch = kafka_codec.batch([(None, _VALUE)])
    with _two_disks(context, 2 * _PRODUCERS, overrides=_SMALL) as (disk, broker, admin, topic_id, healthy, bad):
        for partition in (healthy[0], *bad):
            expect_equal(admin.produce(topic_id, partition, _UNRELATED)["ErrorCode"], 0, "the first write")
        disk.order("held-write")
        with _producers(broker, lambda number: [_request("t", batch, [bad[number]])]) as futures:
            await_that(lambda: any(each.done() for each in futures), "no batch is refused")
            _expect_served(broker, "t", healthy[0])
            disk.order()
            expect_equal(_errors(futures), {0, _TIMED_OUT}, "errors")


@case(brokers=_PELTON)
def small_requests(context):
    """Requests that hold no receive buffer are refused too, so that retries on new connections do not pile up."""
    broker, _ = _killed_broker(context, {"socket.request.max.bytes": 1 << 20, "queued.max.request.bytes": 1 << 20})
    request = _request("t", kafka_codec.batch([(None, bytes(1000))]))
    with contextlib.ExitStack() as stack, _started_with_held_load(broker, "t-0"):

        def send(count):
            connection = stack.enter_context(Connection(broker.port))
            for _ in range(count):
                connection.send("Produce", 12, request)
            return connection

        def is_refused():
            connection = send(1)
            if not select.select([connection.socket], [], [], 0.3)[0]:
                return False
            return connection.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == _TIMED_OUT

        for _ in range(60):
            send(5)
        await_that(is_refused, "no batch is refused")
        _expect_served(broker, "t", partition=1)


@case(brokers=_PELTON)
def worker_memory(context):
    """Small requests grow on the worker threads, and then wait for a log that does not open."""
    broker = context.measured(_SMALL | {"pelton.memory.bytes": 64 << 20, "queued.max.request.bytes": 64 << 20})
    with Connection(broker.port) as admin:
        topic_id = admin.create_topic("t", 2, {"flush.messages": 1000, "compression.type": "uncompressed"})
        admin.produce(topic_id, 0, _UNRELATED)
    broker.kill9()
    batch = kafka_codec.batch([(None, _VALUE)], codec="gzip")
    with contextlib.ExitStack() as stack:
        with _started_with_held_load(broker, "t-0"):
            futures = stack.enter_context(_producers(broker, lambda _: [_request("t", batch)]))
            await_that(lambda: metrics.value(broker, "pelton_helper_jobs_waiting") >= 20, "no jobs wait for memory")
            with Connection(broker.port, 25) as other:
                expect_equal(other.produce(topic_id, 1, batch)["ErrorCode"], 0, "an unrelated write")
        expect_equal(_errors(futures), {0, _TIMED_OUT}, "errors")
    await_that(lambda: metrics.value(broker, "pelton_helper_bytes") == 0, "worker memory is still reserved")


@case(brokers=_PELTON)
def muted_producers(context):
    """Each producer has begun to send its next request when it is muted."""
    broker = context.measured(_SMALL)
    request = _request("t", kafka_codec.batch([(None, _VALUE)]))
    with Connection(broker.port) as admin:
        admin.create_topic("t")
        set_quotas(admin, {"client-id": "busy"}, {"producer_byte_rate": 1})
    with _producers(broker, lambda _: [request] * 2):
        await_that(
            lambda: metrics.value(broker, "pelton_throttled_requests_total") >= _PRODUCERS - 4,
            "producers wait for buffers",
        )
        _expect_served(broker, "t")


@case(long=True, brokers=_PELTON)
def stopped_broker(context):
    """The broker that stops is first a follower, and then a transaction coordinator."""
    settings = _SMALL | {"replica.lag.time.max.ms": 600_000, "transaction.state.log.replication.factor": 1}
    settings |= {"transaction.state.log.min.isr": 1, "transaction.state.log.num.partitions": 2}
    cluster = own_cluster(context, 2, settings | {"pelton.shards": 2}, session_ms=600_000)
    leader, other = cluster.brokers.values()
    cluster.create_topic("unrelated", [[1]])
    cluster.create_topic("replicated", [[1, 2]] * 2)
    cluster.create_topic("recompressed", [[1, 2]], {"compression.type": "lz4"})

    # The two partitions are on different shards. The response to the last request waits behind the others.
    requests = [
        _request("replicated", kafka_codec.batch([(None, _VALUE[:450_000])]), [0, 1]),
        _request("recompressed", kafka_codec.batch([(None, os.urandom(900_000))])),
        _request("unrelated", kafka_codec.batch([(None, _VALUE)])),
    ]
    other.pause()
    with _producers(leader, lambda _: requests) as futures:
        cluster.until(lambda: cluster.offsets("unrelated")[1], _PRODUCERS.__eq__, "all requests to be written")
        _expect_served(leader, "unrelated")
        expect(not any(each.done() for each in futures), "a write was acknowledged without the follower")
        other.resume()
        expect_equal(_errors(futures), {0}, "errors")
        names = {tuple(response["Responses"][0]["Name"] for response in each.result()) for each in futures}
        expect_equal(names, {("replicated", "recompressed", "unrelated")}, "topics of the responses")

    remote_id = next(name for name in map(str, range(100)) if cluster.coordinator(name, transaction=True) is other)

    def transactional(number):
        batch = kafka_codec.batch([(None, _VALUE)], producer_id=number, producer_epoch=0, sequence=0, attributes=0x10)
        return [_request("unrelated", batch) | {"TransactionalId": remote_id}]

    other.pause()
    with _producers(leader, transactional):
        _await_full_buffers(leader)
        _expect_served(leader, "unrelated")
    other.resume()


@case(long=True, brokers=_PELTON)
def many_coordinators_on_a_stopped_broker(context):
    """Each producer has a partition of __transaction_state of its own."""
    partitions = 2 * _PRODUCERS
    settings = _SMALL | {"transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
    settings |= {"transaction.state.log.num.partitions": partitions}
    cluster = own_cluster(context, 2, settings, session_ms=600_000)
    leader, other = cluster.brokers.values()
    cluster.create_topic("t", [[1]])
    names = (chr(ord("0") + number) for number in range(partitions))  # Their hash codes are consecutive.
    remote_ids = [name for name in names if cluster.coordinator(name, transaction=True) is other]

    def transactional(number):
        batch = kafka_codec.batch([(None, _VALUE)], producer_id=number, producer_epoch=0, sequence=0, attributes=0x10)
        return [_request("t", batch) | {"TransactionalId": remote_ids[number]}]

    other.pause()
    with _producers(leader, transactional):
        _await_full_buffers(leader)
        await_log(leader, "this one would wait too")
        _expect_served(leader, "t")
    other.resume()
