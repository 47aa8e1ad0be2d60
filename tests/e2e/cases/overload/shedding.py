"""Silent and slow clients stay connected until another client needs a resource that they hold."""

import contextlib
import resource
import socket
import struct
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import kafka_codec, metrics, processes, wire
from tests.support.certificates import Authority
from tests.support.connection import Connection

_MIB = 1 << 20
_METADATA = wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0))
_MESSAGE_TOO_LARGE = 10


def _connect(opened, port):
    return opened.enter_context(wire.connect(port, timeout=60))


def _await_connections(broker, count, listener="PLAINTEXT"):
    await_equal(lambda: metrics.value(broker, "pelton_listener_connections", listener=listener), count, "connections")


def _expect_served(connection):
    expect_equal(wire.metadata_brokers(connection), 1, "brokers")


def _broker_with_1024_descriptors(context):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 12_000), hard))
    broker = context.own_unstarted()
    broker.runner = ("prlimit", "--nofile=1024:1024")
    return broker.start(metrics.listener() | {"pelton.shards": 2})


@case(brokers=("pelton",))
def no_deadlines_by_default(context):
    """Only connections.max.idle.ms limits the time for a request, unless the operator sets a deadline."""
    keys = ["pelton.connection.setup.timeout.ms", "pelton.request.receive.timeout.ms"]
    with Connection(context.own().port) as connection:
        response = connection.call(
            "DescribeConfigs", 4, {"Resources": [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": keys}]}
        )
    expect_equal([each["Value"] for each in response["Results"][0]["Configs"]], ["0", "0"], "the defaults")


@case(long=True)
def late_requests_are_served(context):
    """A client may pause before its first request, and in the middle of a later one."""
    broker = context.own()
    with contextlib.ExitStack() as opened:
        silent, slow = (_connect(opened, broker.port) for _ in range(2))
        _expect_served(slow)
        slow.sendall(_METADATA[:9])
        time.sleep(32)
        _expect_served(silent)
        slow.sendall(_METADATA[9:])
        expect_equal(struct.unpack_from(">i", wire.receive(slow)), (7,), "correlation id")


@case(brokers=("pelton",))
def silent_before_stalled_before_idle(context):
    """Each waiting client displaces one connection: first a silent one, then a stalled one, never an idle one."""
    broker = context.measured({"max.connections": 3})
    _await_connections(broker, 0)
    with contextlib.ExitStack() as opened:
        idle, stalled, silent = (_connect(opened, broker.port) for _ in range(3))
        _expect_served(idle)
        _expect_served(stalled)
        stalled.sendall(_METADATA[:9])
        _await_connections(broker, 3)
        _expect_served(_connect(opened, broker.port))
        expect(wire.closed_by_peer(silent), "the silent connection is still open")
        await_equal(lambda: metrics.closed(broker, "max_connections"), 1, "closed connections")
        _expect_served(_connect(opened, broker.port))
        expect(wire.closed_by_peer(stalled), "the stalled connection is still open")
        _expect_served(idle)
    await_log(broker, "has reached max.connections (3 open)")
    await_log(broker, "another client needs its connection slot")


def _tls_broker(context, overrides):
    port = processes.free_port()
    identity = Authority(context.folder("certificates")).issue("broker")
    broker = context.own_unstarted()
    listeners = f"PLAINTEXT://127.0.0.1:{broker.port},SSL://127.0.0.1:{port}"
    settings = {"listeners": listeners, "ssl.keystore.type": "PEM", "ssl.keystore.location": identity.pem}
    return broker.start(metrics.listener() | settings | overrides), port


@case(brokers=("pelton",))
def stalled_handshake_yields_its_slot(context):
    """A full listener closes its own unfinished handshake, and not an older silent connection of another listener."""
    broker, port = _tls_broker(context, {"listener.name.ssl.max.connections": 1})
    with contextlib.ExitStack() as opened:
        elsewhere, stalled = _connect(opened, broker.port), _connect(opened, port)
        stalled.sendall(b"\x16\x03\x01")
        _await_connections(broker, 1, "SSL")
        _connect(opened, port)
        expect(wire.closed_by_peer(stalled, 60), "the unfinished handshake is still open")
        _expect_served(elsewhere)


@case(brokers=("pelton",))
def stalled_handshake_is_idle(context):
    """connections.max.idle.ms also ends a handshake."""
    broker, port = _tls_broker(context, {"connections.max.idle.ms": 1500})
    with wire.connect(port) as stalled:
        expect(wire.closed_by_peer(stalled, 60), "the unfinished handshake is still open")
    await_equal(lambda: metrics.closed(broker, "idle"), 1, "idle connections")


@case(brokers=("pelton",))
def connections_borrow_descriptors(context):
    """Connections get the descriptors of open segment files, partitions keep working, and the limit is logged."""
    broker = _broker_with_1024_descriptors(context)
    partitions = [{"Index": index, "Records": kafka_codec.batch([(None, b"x")])} for index in range(250)]
    with contextlib.ExitStack() as opened, Connection(broker.port, timeout=60) as producer:
        topic_id = producer.create_topic("wide", len(partitions))

        def produce():
            request = {
                "Acks": -1,
                "TimeoutMs": 60000,
                "TopicData": [{"TopicId": topic_id, "PartitionData": partitions}],
            }
            rows = producer.call("Produce", 13, request)["Responses"][0]["PartitionResponses"]
            expect_equal({row["ErrorCode"] for row in rows}, {0}, "errors")

        produce()
        limit = int(metrics.value(broker, "pelton_connections_limit"))
        expect(limit >= 800, f"only {limit} connections are allowed")
        clients = [_connect(opened, broker.port) for _ in range(limit - 1)]
        for client in clients:
            _expect_served(client)
        produce()
        waiting = _connect(opened, broker.port)
        await_log(broker, f"{limit} connections use all descriptors")
        clients[0].close()
        _expect_served(waiting)
    broker.stop()


@case(brokers=("pelton",))
def silent_flood(context):
    """More silent sockets than descriptors do not keep a new client out."""
    broker = _broker_with_1024_descriptors(context)
    with contextlib.ExitStack() as opened:
        established = _connect(opened, broker.port)
        _expect_served(established)
        for _ in range(1500):
            _connect(opened, broker.port)
        await_that(lambda: metrics.closed(broker, "max_connections") > 600, "the flood was not accepted")
        _expect_served(_connect(opened, broker.port))
        _expect_served(established)


@case(brokers=("pelton",))
def listeners_share_descriptors(context):
    """Silent sockets on the controller listener count against the descriptors, and yield them to clients."""
    broker = context.own_unstarted()
    broker.runner = ("prlimit", "--nofile=300:300")
    port = processes.free_port()
    settings = {
        "pelton.shards": 2,
        "process.roles": "broker,controller",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{port}",
        "listeners": f"PLAINTEXT://127.0.0.1:{broker.port},CONTROLLER://127.0.0.1:{port}",
    }
    broker.start(metrics.listener() | settings)
    limit = int(metrics.value(broker, "pelton_connections_limit"))
    with contextlib.ExitStack() as opened:
        for _ in range(limit):
            _connect(opened, port)
        _await_connections(broker, limit, "CONTROLLER")
        for _ in range(10):
            _expect_served(_connect(opened, broker.port))
        await_that(lambda: metrics.closed(broker, "max_connections") >= 2, "no silent socket was closed")


@case(heavy="needs a machine that sends 40 MiB within 3 s", brokers=("pelton",))
def waiting_requests_yield_memory(context):
    """Unfinished requests that wait for a larger buffer behind a trickling one are closed eventually."""
    broker = context.measured(
        {"pelton.shards": 1, "socket.request.max.bytes": 64 * _MIB, "queued.max.request.bytes": 96 * _MIB}
    )
    with contextlib.ExitStack() as opened:
        trickling = []

        def trickle(size):
            for each in trickling:
                each.sendall(bytes(size))

        clients = [_connect(opened, broker.port) for _ in range(3)]
        for client in clients:
            _expect_served(client)
            client.sendall(struct.pack(">i", 63 * _MIB) + bytes(300_000))
            wire.wait_until_peer_has_read(client)
        for client in clients:
            trickle(_MIB // 4)
            client.settimeout(3)
            with contextlib.suppress(TimeoutError):
                client.sendall(bytes(40 * _MIB))
                trickling.append(client)
        expect(len(trickling) < len(clients), "no request waits for a buffer")
        # The rate must lie between that of a stalled client, 26 kB/s, and one that counts as progress, 210 kB/s.
        trickle(_MIB // 4)
        for _ in range(400):
            began = time.monotonic()
            if metrics.closed(broker, "memory") > 0:
                break
            time.sleep(0.25)
            trickle(int((time.monotonic() - began) * 65_536))
        await_log(broker, "has waited 30 s for a larger receive buffer")


@case(brokers=("pelton",))
def stalled_requests_yield_memory(context):
    """A half-sent large request is closed when another request needs its buffer. A small one is left alone."""
    broker = context.measured(
        {"pelton.shards": 1, "socket.request.max.bytes": 8 * _MIB, "queued.max.request.bytes": 12 * _MIB}
    )
    with contextlib.ExitStack() as opened, Connection(broker.port, timeout=60) as producer:
        topic_id = producer.create_topic("large")
        small = _connect(opened, broker.port)
        small.sendall(_METADATA[:9])
        stalled = _connect(opened, broker.port)
        _expect_served(stalled)
        stalled.sendall(struct.pack(">i", 7 * _MIB) + bytes(5 * _MIB))
        wire.wait_until_peer_has_read(stalled)
        expect_equal(metrics.closed(broker, "memory"), 0, "closed connections while no client waits")
        response = producer.produce(topic_id, 0, kafka_codec.batch([(None, bytes(7 * _MIB))]))
        expect_equal(response["ErrorCode"], _MESSAGE_TOO_LARGE, "the response to the large request")
        await_equal(lambda: metrics.closed(broker, "memory"), 1, "closed connections")
        small.sendall(_METADATA[9:])
        expect_equal(struct.unpack_from(">i", wire.receive(small)), (7,), "correlation id")


@case(brokers=("pelton",))
def unread_responses_yield_memory(context):
    """Clients that do not read their responses are closed when those exhaust the request memory."""
    broker = context.measured(
        {
            "pelton.shards": 1,
            "socket.request.max.bytes": _MIB,
            "queued.max.request.bytes": _MIB,
            "socket.send.buffer.bytes": 4096,
        }
    )
    with contextlib.ExitStack() as opened, Connection(broker.port) as idle:
        request = kafka_codec.encode_request(
            "DescribeConfigs",
            4,
            1,
            {
                "IncludeDocumentation": True,
                "Resources": [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}] * 4,
            },
        )
        for _ in range(4):
            client = opened.enter_context(socket.socket())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.connect(("127.0.0.1", broker.port))
            client.sendall(request * 100)
        await_that(lambda: metrics.closed(broker, "memory") > 0, "no connection was closed")
        await_log(broker, "other clients need the memory")
        _expect_served(idle.socket)
