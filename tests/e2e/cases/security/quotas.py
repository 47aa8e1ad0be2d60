"""Client quotas: their administration, throttle times and muting.

Most quotas here are so low that a throttle time lasts for hours. A muted connection therefore proceeds only because the
test changes its quota, and no case depends on the speed of the machine.
"""

import contextlib
import os
import select
import socket

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.ecosystem.tools import tool
from tests.support import kafka_codec, metrics, sasl, wire
from tests.support.connection import Connection
from tests.support.secured import Secured, set_quotas

_PELTON = ("pelton",)
_BATCH = kafka_codec.batch([(None, b"x" * 10_000)])
_HOUR_MS = 3_600_000
_INVALID_REQUEST, _POLICY_VIOLATION, _TOPIC_EXISTS, _THROTTLED = 42, 44, 36, 89
_TIMED_OUT, _OUT_OF_ORDER = 7, 45
_APP = {"client-id": "app"}


def _send_produce(connection, topic, partition=0, acks=1, batch=_BATCH, timeout_ms=30_000):
    data = [{"TopicId": topic, "PartitionData": [{"Index": partition, "Records": batch}]}]
    connection.send("Produce", 13, {"Acks": acks, "TimeoutMs": timeout_ms, "TopicData": data}, answered=acks != 0)


def _throttled_error(connection):
    response = connection.receive()
    _expect_throttled(response)
    return response["Responses"][0]["PartitionResponses"][0]["ErrorCode"]


def _send_fetch(connection, topic, offset=0, **fields):
    partitions = [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]
    request = {"MaxWaitMs": 60_000, "MinBytes": 1, "Topics": [{"TopicId": topic, "Partitions": partitions}]}
    connection.send("Fetch", 17, request | fields)


def _end_offset(admin, topic, partition=0):
    return admin.fetch(topic, partition, 0, max_wait=0)["HighWatermark"]


def _expect_throttled(response):
    expect(response["ThrottleTimeMs"] > _HOUR_MS, f"the throttle time is {response['ThrottleTimeMs']} ms")


def _expect_silent(*connections):
    expect_equal(select.select([each.socket for each in connections], [], [], 0.3)[0], [], "sockets with a response")


def _entry(entity, **values):
    return {
        "Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity.items()],
        "Ops": [{"Key": key, "Value": float(value)} for key, value in values.items()],
    }


def _described(admin):
    entries = admin.call("DescribeClientQuotas", 1, {"Components": []})["Entries"]
    return {entry["Entity"][0]["EntityName"]: {v["Key"]: v["Value"] for v in entry["Values"]} for entry in entries}


@case(brokers=_PELTON)
def produce(context):
    """A user's quota holds against pipelining, new connections and new client ids, and spares other users."""
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN])
    site.start(metrics.listener() | {"pelton.shards": 2})
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(site.admin())
        topic = admin.create_topic("orders", 2)
        first, bob = (stack.enter_context(site.connect(user)) for user in ("alice", "bob"))
        set_quotas(admin, {"user": "alice"}, {"producer_byte_rate": 1})
        _send_produce(first, topic)
        _send_produce(first, topic)
        _expect_throttled(first.receive())
        others = [stack.enter_context(site.connect("alice", client_id=f"app-{i}")) for i in range(4)]
        for other in others:
            _send_produce(other, topic)
        _send_produce(bob, topic, partition=1)
        expect_equal(bob.receive()["ThrottleTimeMs"], 0, "throttle time of another user")
        _expect_silent(first, *others)
        expect_equal(_end_offset(admin, topic), 1, "batches appended")
        expect_equal(metrics.value(site.broker, "pelton_throttled_requests_total"), 1, "throttled requests")

        set_quotas(admin, {"user": "alice"}, {"producer_byte_rate": 10**9})
        expect_equal([each.receive()["ThrottleTimeMs"] for each in (first, *others)], [0] * 5, "throttle times")
        await_equal(lambda: _end_offset(admin, topic), 6, "batches appended after the quota was raised")


@case(brokers=_PELTON)
def new_producers(context):
    """While the quota is exceeded, new connections share an allowance for small requests. Other requests get a
    retriable error before their timeout, and are not overtaken."""
    broker = context.own()
    small = kafka_codec.batch([(None, bytes(900))])
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(Connection(broker.port))
        topic = admin.create_topic("orders")
        set_quotas(admin, _APP, {"producer_byte_rate": 1})

        def send(batch, **options):
            client = stack.enter_context(Connection(broker.port, client_id="app"))
            _send_produce(client, topic, batch=batch, **options)
            return client

        expect_equal(_throttled_error(send(_BATCH)), 0, "the request that exceeds the quota")
        expect_equal([_throttled_error(send(small)) for _ in range(3)], [0] * 3, "small requests")
        send(small, acks=0)
        await_equal(lambda: _end_offset(admin, topic), 5, "batches appended")

        first, second = (
            kafka_codec.batch([(None, small)], producer_id=7, producer_epoch=0, sequence=n) for n in (0, 1)
        )
        client = send(first, timeout_ms=1)
        _send_produce(client, topic, batch=second)
        expect_equal(_throttled_error(client), _TIMED_OUT, "a request beyond the allowance")
        set_quotas(admin, _APP, {"producer_byte_rate": None})
        expect_equal(client.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"], _OUT_OF_ORDER, "the next")
        expect_equal([client.produce(topic, 0, each)["BaseOffset"] for each in (first, second)], [5, 6], "retries")


@case(brokers=_PELTON)
def worker_time(context):
    """request_percentage counts worker threads, and holds against pipelining, acks=0 and new connections."""
    broker = context.own()
    large = kafka_codec.batch([(None, os.urandom(100_000))])
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(Connection(broker.port))
        topic = admin.create_topic("orders", configs={"compression.type": "gzip"})
        set_quotas(admin, {"client-id": None}, {"request_percentage": 1e-7})
        first, second, third, unacknowledged = (
            stack.enter_context(Connection(broker.port, client_id=name)) for name in ("a", "a", "a", "b")
        )
        for _ in range(2):
            _send_produce(first, topic, batch=large)
        expect_equal(_throttled_error(first), 0, "the request that exceeds the quota")
        _send_produce(second, topic, batch=large, timeout_ms=1)
        expect_equal(_throttled_error(second), _TIMED_OUT, "a job of a new connection")
        expect_equal(third.produce(topic, 0, kafka_codec.batch([(None, b"x")]))["BaseOffset"], 1, "a small request")
        for _ in range(2):
            _send_produce(unacknowledged, topic, acks=0, batch=large)

        def end_offset(client_id):
            with Connection(broker.port, client_id=client_id) as reader:
                return _end_offset(reader, topic)

        await_equal(lambda: end_offset(os.urandom(8).hex()), 3, "batches appended")
        _expect_silent(first)
        expect_equal(end_offset("c"), 3, "batches appended while both producers are muted")
        set_quotas(admin, {"client-id": None}, {"request_percentage": None})
        await_equal(lambda: _end_offset(admin, topic), 5, "batches appended without a quota")


@case(brokers=_PELTON)
def unacknowledged_produce(context):
    """A producer with acks=0 is muted too. Waiting requests outlive neither their client nor the broker."""
    broker = context.measured()
    with Connection(broker.port) as admin, Connection(broker.port, client_id="app") as client:
        topic = admin.create_topic("orders")
        set_quotas(admin, _APP, {"producer_byte_rate": 1})
        _send_produce(client, topic, acks=0)
        client.send("Metadata", 12, {"Topics": []})
        await_equal(lambda: _end_offset(admin, topic), 1, "batches appended")
        _expect_silent(client)
        with Connection(broker.port, client_id="app") as quitter:
            _send_produce(quitter, topic, acks=0)
            quitter.socket.shutdown(socket.SHUT_WR)
            expect(wire.closed_by_peer(quitter.socket, 60), "the connection of a client that gave up stays open")
        expect_equal(_end_offset(admin, topic), 1, "batches appended")
        with Connection(broker.port, client_id="app") as waiter:
            _send_produce(waiter, topic)
            wire.wait_until_peer_has_read(waiter.socket)
            broker.stop()


@case(brokers=_PELTON)
def receive_buffers(context):
    """Requests that wait for their quota do not keep the receive buffers from other clients."""
    broker = context.own({"pelton.shards": 1, "socket.request.max.bytes": 2 << 20, "queued.max.request.bytes": 4 << 20})
    batch = kafka_codec.batch([(None, b"x" * 900_000)])
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(Connection(broker.port))
        topic = admin.create_topic("orders")
        set_quotas(admin, _APP, {"producer_byte_rate": 1})
        for _ in range(12):
            client = stack.enter_context(Connection(broker.port, client_id="app"))
            _send_produce(client, topic, batch=batch)
            wire.wait_until_peer_has_read(client.socket)
        expect_equal(admin.produce(topic, 0, batch)["BaseOffset"], 1, "offset of another client's batch")


@case(brokers=_PELTON)
def fetch(context):
    """A parked fetch is charged. Beyond the quota a response is empty, creates no session, and mutes its connection."""
    broker = context.own({"pelton.shards": 1})
    with contextlib.ExitStack() as stack:
        admin, first, second = (stack.enter_context(Connection(broker.port, client_id=c)) for c in ("a", "app", "app"))
        topic = admin.create_topic("orders")
        set_quotas(admin, {"client-id": "app"}, {"consumer_byte_rate": 1})
        idle_topic = admin.create_topic("idle")
        for _ in range(17):  # A shard parks fetches when it has more than 1,024 requests in flight.
            waiter = stack.enter_context(Connection(broker.port))
            for _ in range(63):
                _send_fetch(waiter, idle_topic)
            wire.wait_until_peer_has_read(waiter.socket)
        _send_fetch(first, topic)
        wire.wait_until_peer_has_read(first.socket)
        admin.produce(topic, 0, _BATCH)
        response = first.receive()
        _expect_throttled(response)
        expect_equal(len(response["Responses"][0]["Partitions"][0]["Records"]), len(_BATCH), "bytes fetched")

        _send_fetch(second, topic, SessionEpoch=0)
        response = second.receive()
        _expect_throttled(response)
        expect_equal((response["ErrorCode"], response["SessionId"], response["Responses"]), (0, 0, []), "response")
        _send_fetch(second, topic)
        _expect_silent(second)
        set_quotas(admin, _APP, {"consumer_byte_rate": None})
        response = second.receive()
        expect_equal((response["ThrottleTimeMs"], len(response["Responses"])), (0, 1), "response without a quota")


@case(brokers=_PELTON)
def request_time(context):
    """request_percentage throttles by at most one window, also a Metadata request whose response is cached."""
    broker = context.own({"quota.window.size.seconds": 7200})
    with Connection(broker.port) as admin, Connection(broker.port, client_id="app") as client:
        admin.call("Metadata", 12, {"Topics": None})
        set_quotas(admin, _APP, {"request_percentage": 1e-9})
        times = [client.call("Metadata", 12, {"Topics": None})["ThrottleTimeMs"] for _ in range(2)]
        expect_equal(times, [0, 2 * _HOUR_MS], "throttle times")
        client.send("Metadata", 12, {"Topics": None})
        _expect_silent(client)


@case(brokers=_PELTON)
def markers_are_exempt(context):
    """request_percentage does not delay the markers of a broker that shares an exhausted quota with clients."""
    broker = context.own({"quota.window.size.seconds": 7200})
    with Connection(broker.port) as admin, Connection(broker.port, client_id="app") as client:
        set_quotas(admin, _APP, {"request_percentage": 1e-9})
        client.call("Metadata", 12, {"Topics": None})
        for _ in range(2):
            expect_equal(client.call("WriteTxnMarkers", 1, {"Markers": []})["Markers"], [], "results")
        expect_equal(client.call("Metadata", 12, {"Topics": None})["ThrottleTimeMs"], 2 * _HOUR_MS, "throttle time")


@case()
def mutations(context):
    """Beyond controller_mutation_rate, new versions fail and old versions are only throttled."""
    broker = context.own()

    def call(api, version, request, results):
        with Connection(broker.port, client_id="app") as client:
            response = client.call(api, version, request)
        return [each["ErrorCode"] for each in response[results]], response["ThrottleTimeMs"] > _HOUR_MS

    def create(version, *names):
        topics = [{"Name": name, "NumPartitions": 2, "ReplicationFactor": 1} for name in names]
        return call("CreateTopics", version, {"timeoutMs": 30_000, "Topics": topics}, "Topics")

    def grow(version):
        topics = [{"Name": "a", "Count": 3, "Assignments": None}]
        return call("CreatePartitions", version, {"TimeoutMs": 30_000, "Topics": topics}, "Results")

    def delete(version):
        return call("DeleteTopics", version, {"TimeoutMs": 30_000, "TopicNames": ["a"]}, "Responses")

    with Connection(broker.port) as admin:
        set_quotas(admin, _APP, {"controller_mutation_rate": 1e-4})
        await_that(lambda: _described(admin), "the quota is not described")
    expect_equal(create(6, "a"), ([0], False), "the creation that exceeds the quota")
    expect_equal(create(6, "a"), ([_TOPIC_EXISTS], False), "an existing topic")
    expect_equal([create(6, "b"), grow(3), delete(5)], [([_THROTTLED], True)] * 3, "strict versions")
    if broker.name == "pelton":  # Apache Kafka creates such topics in the background.
        automatic = {"Topics": [{"Name": "b"}], "AllowAutoTopicCreation": True}
        expect_equal(call("Metadata", 12, automatic, "Topics"), ([3], True), "automatic creation")
    expect_equal([create(5, "b"), grow(2), delete(4)], [([0], True)] * 3, "older versions")


@case(brokers=_PELTON)
def connection_rate(context):
    """An address beyond its connection rate is disconnected, and other addresses are served."""
    broker = context.measured({"quota.window.num": 2})

    def is_served(source):
        with socket.create_connection(("127.0.0.1", broker.port), 20, (source, 0)) as connection:
            try:
                return wire.metadata_brokers(connection) > 0
            except ConnectionError:
                return False

    with Connection(broker.port) as admin:
        set_quotas(admin, {"ip": "127.0.0.2"}, {"connection_creation_rate": 1})
        await_that(lambda: not is_served("127.0.0.2"), "no connection is rejected")
        expect_equal(metrics.closed(broker, "connection_rate_per_ip"), 1, "rejected connections")
        expect(all(is_served("127.0.0.3") for _ in range(20)), "another address is rejected")
        set_quotas(admin, {"ip": "127.0.0.2"}, {"connection_creation_rate": None})
        expect(all(is_served("127.0.0.2") for _ in range(20)), "the address is rejected without a quota")


@case(brokers=_PELTON)
def invalid_changes(context):
    """An invalid entry changes nothing of its entity, and the number of entities is bounded."""
    with Connection(context.own().port) as admin:

        def errors(*entries):
            response = admin.call("AlterClientQuotas", 1, {"Entries": list(entries)})
            return [entry["ErrorCode"] for entry in response["Entries"]]

        valid = _entry(_APP, producer_byte_rate=1)
        for entries in (
            *([_entry(_APP, request_percentage=1, producer_byte_rate=v)] for v in (0, -1, 1.5, 1e19, "nan", "inf")),
            [_entry(_APP, connection_creation_rate=1)],
            [_entry({"ip": None}, producer_byte_rate=1)],
            [_entry({"ip": None}, connection_creation_rate=2**31)],
            [_entry({"ip": "no address"}, connection_creation_rate=1)],
            [valid | {"Ops": valid["Ops"] * 2}],
            [valid, valid],
        ):
            expect_equal(errors(*entries), [_INVALID_REQUEST], f"errors of {entries}")
        expect_equal(_described(admin), {}, "quotas")
        expect_equal(
            set(errors(*(_entry({"user": str(i)}, request_percentage=1) for i in range(20_000)))), {0}, "errors"
        )
        expect_equal(errors(valid), [_POLICY_VIOLATION], "errors beyond the limit")
        expect_equal(errors(_entry({"user": "0"}, request_percentage=2)), [0], "errors of a change at the limit")
        expect_equal(len(_described(admin)), 20_000, "entities")


@case()
def configs_tool(context):
    """kafka-configs.sh sets and describes a quota, which survives a restart."""
    broker = context.own()
    entity = ("--entity-type", "users", "--entity-name", "alice", "--entity-type", "clients", "--entity-default")
    tool(broker, "kafka-configs", *entity, "--alter", "--add-config", "producer_byte_rate=10485760")
    broker.stop()
    broker.start()
    output = tool(broker, "kafka-configs", *entity, "--describe")
    expect("alice" in output and "producer_byte_rate=" in output, f"the description is {output!r}")


@case(long=True, brokers=_PELTON)
def shared_with_kafka(context):
    """Each broker enforces the quotas that the other has stored in the directory."""
    data_dir, topic = None, None
    for number, kind in enumerate(("kafka", "pelton", "kafka")):
        broker = context.own_unstarted(kind).start({}, data_dir)
        with Connection(broker.port) as admin, Connection(broker.port, client_id=f"app-{number}") as client:
            topic = topic or admin.create_topic("orders")
            admin.wait_for_leader(topic)
            _send_produce(client, topic)
            expect_equal(client.receive()["ThrottleTimeMs"] > _HOUR_MS, number > 0, f"throttled by {kind}")
            set_quotas(admin, {"client-id": f"app-{number + 1}"}, {"producer_byte_rate": 1})
        broker.stop()
        data_dir = broker.data_dir
