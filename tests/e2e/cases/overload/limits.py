"""Limits of connections, and deadlines for them, exactly where they hold."""

import contextlib
import socket
import struct
import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, metrics, processes, wire
from tests.support.connection import Connection

_MIB = 1 << 20


@contextlib.contextmanager
def _connections():
    """A list whose sockets are closed in the end."""
    opened = []
    try:
        yield opened
    finally:
        for each in opened:
            each.close()


def _connect(port, source="127.0.0.1"):
    connection = socket.create_connection(("127.0.0.1", port), timeout=20, source_address=(source, 0))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def _ask(connection):
    connection.sendall(wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0)))


def _served(connection):
    _ask(connection)
    expect_equal(struct.unpack_from(">i", wire.receive(connection)), (7,), "correlation id")


def _controller_served(connection):
    connection.sendall(wire.request(wire.API_VERSIONS, 0, 7))
    expect_equal(struct.unpack_from(">i", wire.receive(connection)), (7,), "correlation id")


def _waits(connection, seconds=0.7):
    """Whether a request gets neither an answer nor an end in that time."""
    _ask(connection)
    connection.settimeout(seconds)
    try:
        connection.recv(1)
        return False
    except TimeoutError:
        connection.settimeout(20)
        return True


def _closed(connection):
    """Whether the broker closes it, be it asked or not."""
    with contextlib.suppress(OSError):
        _ask(connection)
    return wire.closed_by_peer(connection)


def _retry(action, what, seconds=20):
    """Until it works: a place that is given back is free a moment later."""
    end = time.monotonic() + seconds
    while True:
        try:
            return action()
        except (OSError, AssertionError) as problem:
            expect(time.monotonic() < end, f"{what}: {problem}")
            time.sleep(0.05)


def _alter(connection, changes):
    answer = connection.call("IncrementalAlterConfigs", 1, {"Resources": [
        {"ResourceType": 4, "ResourceName": "1", "Configs": [
            {"Name": name, "ConfigOperation": 0, "Value": value} for name, value in changes.items()]}]})
    expect_equal(answer["Responses"][0]["ErrorCode"], 0, f"altering {changes}")


# ---------------------------------------------------------------- connections


@case(smoke=True)
def per_address(context):
    """max.connections.per.ip and its overrides: so many are served, the next one is closed, and a place that
    was given back serves again. Who was closed is counted."""
    broker = context.measured({"max.connections.per.ip": 3, "max.connections.per.ip.overrides": "127.0.0.2:1, ::1:7"})
    with _connections() as opened:
        def one_more(source):
            connection = _connect(broker.port, source)
            opened.append(connection)
            return connection
        for _ in range(3):  # the connection that waited for the start may still count
            _retry(lambda: _served(one_more("127.0.0.1")), "one of three")
        third = opened[-1]
        expect(_closed(one_more("127.0.0.1")), "a fourth connection stays")
        _served(one_more("127.0.0.2"))
        expect(_closed(one_more("127.0.0.2")), "a second connection of 127.0.0.2 stays")
        third.close()
        _retry(lambda: _served(one_more("127.0.0.1")), "after one has gone")
        refused = metrics.closed(broker, "max_connections_per_ip") if context.kind == "pelton" else 0
        expect(_closed(one_more("127.0.0.1")), "a fourth connection stays after one has gone")
        if context.kind == "pelton":
            await_equal(lambda: metrics.closed(broker, "max_connections_per_ip"), refused + 1, "counted as closed")
            expect(refused >= 2, f"{refused} closed before")


@case(smoke=True)
def in_total(context):
    """max.connections: the next one waits, connected and not answered, until one of the others goes."""
    broker = context.own({"max.connections": 4})
    time.sleep(0.2)
    with _connections() as opened:
        for _ in range(4):
            opened.append(_connect(broker.port))
            _served(opened[-1])
        opened.append(_connect(broker.port))
        expect(_waits(opened[4]), "a fifth connection is answered")
        opened.append(_connect(broker.port))
        expect(_waits(opened[5]), "a sixth connection is answered")
        opened[0].close()
        expect_equal(struct.unpack_from(">i", wire.receive(opened[4])), (7,), "the fifth's correlation id")
        expect(_waits(opened[5]), "a sixth connection is answered beside four")


@case(brokers=("pelton",))
def too_many_wait(context):
    """How many wait for a place is bounded by socket.listen.backlog.size: others are closed. The place and the
    line are told by the metrics, and a clean stop does not wait for those in line."""
    broker = context.measured({"max.connections": 1, "socket.listen.backlog.size": 2})
    with _connections() as opened:
        _retry(lambda: _expect_listener(broker, "connections", 0), "the first connection is gone")
        opened.append(_connect(broker.port))
        _served(opened[0])
        opened += [_connect(broker.port) for _ in range(2)]
        for waiting in opened[1:]:
            expect(_waits(waiting, 0.3), "a second connection is answered")
        expect(_closed(_connect(broker.port)), "a third connection waits")
        _expect_listener(broker, "connections", 1)
        _expect_listener(broker, "connections_limit", 1)
        _expect_listener(broker, "connections_waiting", 2)
        expect_equal(metrics.closed(broker, "max_connections"), 1, "closed because of max.connections")
        broker.stop()


def _expect_listener(broker, what, wanted):
    expect_equal(metrics.value(broker, f"pelton_listener_{what}", listener="PLAINTEXT"), wanted, what)


@case(brokers=("pelton",))
def by_listener(context):
    """listener.name.<listener>.max.connections holds one listener; inter.broker.listener.name is not held back
    by the broker's own limit when there are several, and what then is too much is closed elsewhere."""
    second = processes.free_port()
    broker = context.own_unstarted()
    broker.start(context.overrides | {
        "listeners": f"PLAINTEXT://127.0.0.1:{broker.port},SECOND://127.0.0.1:{second}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT",
        "listener.name.second.max.connections": 2, "max.connections": 3})
    time.sleep(0.2)
    with _connections() as opened:
        for _ in range(2):
            opened.append(_connect(second))
            _served(opened[-1])
        opened.append(_connect(second))
        expect(_waits(opened[-1]), "a third connection of the second listener is answered")
        opened.append(_connect(broker.port))
        _served(opened[-1])
        # The fourth in all, by the listener that is not held back: the second's oldest has to go.
        opened.append(_connect(broker.port))
        _served(opened[-1])
        expect(wire.closed_by_peer(opened[0]), "nothing was closed for a protected connection")
        _served(opened[1])


@case(brokers=("pelton",))
def controllers_by_themselves(context):
    """max.connections becomes lower while all clients that are too many are protected: the connections of
    the controller's listener, counted by themselves, still become fewer."""
    controller = processes.free_port()
    broker = context.own_unstarted()
    broker.start(context.overrides | {
        "process.roles": "broker,controller", "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{controller}", "max.connections": 3,
        "listeners": f"PLAINTEXT://127.0.0.1:{broker.port},SECOND://127.0.0.1:{processes.free_port()},"
                     f"CONTROLLER://127.0.0.1:{controller}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT,CONTROLLER:PLAINTEXT"})
    with _connections() as opened, Connection(broker.port) as admin:
        for port, served in ((broker.port, _served), (controller, _controller_served)) * 2:
            opened.append(_connect(port))
            served(opened[-1])
        _alter(admin, {"max.connections": "1"})
        expect(wire.closed_by_peer(opened[1]), "the controller's listener keeps two connections")
        _controller_served(opened[3])
        _served(opened[0])
        _served(opened[2])


@case()
def creation_rate(context):
    """max.connection.creation.rate: beyond what the quota's windows allow at once, connections come in at that
    rate: of fifteen, with five a second and one window before, the last is not there before two seconds. The rate, and
    who had to wait, are told by the metrics."""
    broker = context.measured({"max.connection.creation.rate": 5, "quota.window.num": 2})
    time.sleep(2.5)  # the windows of the start are over
    started = time.monotonic()
    with _connections() as opened:
        for _ in range(15):
            opened.append(_connect(broker.port))
            _ask(opened[-1])
        for connection in opened:
            wire.receive(connection)
        waited = time.monotonic() - started
        expect(waited >= 1.5, f"fifteen connections after {waited:.1f} s")
        if context.kind == "pelton":
            _expect_listener(broker, "connection_rate_limit", 5)
            expect(metrics.value(broker, "pelton_connections_waited_total") >= 5, "hardly any connection has waited")


@case()
def limits_while_it_runs(context):
    """Dynamic: when max.connections becomes lower, connections are closed until there are so many (here those that
    were used least recently), and the next one waits until it becomes higher; max.connections.per.ip holds from
    then on."""
    broker = context.own()
    with Connection(broker.port) as admin, _connections() as opened:
        for _ in range(6):
            opened.append(_connect(broker.port))
            _served(opened[-1])
        _served(opened[0])
        _alter(admin, {"max.connections": "4"})
        # Apache Kafka's threads close each for itself, and may close too much.
        wanted = [0, 4, 5]
        kept = _retry(lambda: _expect_at_most(4, [number for number, each in enumerate(opened) if _is_open(each)]),
                      "down to four")
        if broker.name == "pelton":
            expect_equal(kept, wanted, "connections that were used last")
            _alter(admin, {})  # it counts too
            opened.append(_connect(broker.port))
            expect(_waits(opened[-1]), "a fifth connection is answered")
            _alter(admin, {"max.connections": "5"})
            wire.receive(opened[-1])
    with Connection(broker.port) as admin, _connections() as opened:
        _alter(admin, {"max.connections": "100", "max.connections.per.ip": "4"})
        _retry(lambda: _served_together(broker, 3), "three beside the admin's")
        for _ in range(3):
            _retry(lambda: _served(opened.append(_connect(broker.port)) or opened[-1]), "one of four")
        expect(_closed(_connect(broker.port)), "a fifth connection of the address stays")


def _expect_at_most(most, found):
    expect(len(found) < most, f"{len(found)} connections")
    return found


def _is_open(connection):
    connection.settimeout(0.01)
    try:
        return connection.recv(1) != b""
    except TimeoutError:
        return True
    except OSError:
        return False
    finally:
        connection.settimeout(20)


def _served_together(broker, count):
    with _connections() as opened:
        for _ in range(count):
            opened.append(_connect(broker.port))
            _served(opened[-1])


@case()
def idle(context):
    """connections.max.idle.ms: who does nothing is closed, not before; who does something stays."""
    broker = context.own({"connections.max.idle.ms": 4000})
    with _connections() as opened:
        opened += [_connect(broker.port), _connect(broker.port)]
        quiet, busy = opened
        started = time.monotonic()
        for connection in opened:
            _served(connection)
        end = time.monotonic() + 20
        quiet.settimeout(0.2)
        while True:
            _served(busy)
            try:
                expect_equal(quiet.recv(1), b"", "the idle connection")
                break
            except TimeoutError:
                expect(time.monotonic() < end, "an idle connection stays")
        expect(time.monotonic() - started > 3.8, f"closed after {time.monotonic() - started:.1f} s")
        _served(busy)


# ---------------------------------------------------------------- deadlines


@case(smoke=True, brokers=("pelton",))
def no_first_request(context):
    """pelton.connection.setup.timeout.ms: who sends no request, or a part of one, is closed; who has sent one
    may be silent."""
    broker = context.measured({"pelton.connection.setup.timeout.ms": 3000})
    with _connections() as opened:
        opened += [_connect(broker.port) for _ in range(3)]
        silent, begun, polite = opened
        _served(polite)
        begun.sendall(wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0))[:9])
        expect(wire.closed_by_peer(silent), "a connection without a request stays")
        expect(wire.closed_by_peer(begun), "a connection with a part of a request stays")
        _served(polite)
        await_equal(lambda: metrics.closed(broker, "setup_timeout"), 2, "closed at the deadline")


@case(smoke=True, brokers=("pelton",))
def byte_by_byte(context):
    """pelton.request.receive.timeout.ms: a request that comes byte by byte is cut off, however alive it looks; a
    large one that comes slowly, but comes, is taken."""
    broker = context.measured({"pelton.request.receive.timeout.ms": 4000})
    with Connection(broker.port) as good, _connections() as opened:
        topic_id = good.create_topic(context.topic("slow"), configs={"max.message.bytes": 8 * _MIB})
        opened.append(_connect(broker.port))
        _served(opened[0])
        frame = wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0) + bytes(1000))
        started = time.monotonic()
        with contextlib.suppress(OSError):
            for position in range(len(frame)):
                opened[0].sendall(frame[position:position + 1])
                if wire.closed_by_peer(opened[0], 0.05) or time.monotonic() - started > 20:
                    break
        expect(wire.closed_by_peer(opened[0], 0.1), "a request of one byte at a time is not cut off")
        expect(time.monotonic() - started >= 4, "cut off before its time")
        await_equal(lambda: metrics.closed(broker, "receive_timeout"), 1, "closed at the deadline")
        _large_and_slow(broker, topic_id)


def _large_and_slow(broker, topic_id):
    batch = kafka_codec.batch([(b"k", bytes(6 * _MIB))])
    frame = kafka_codec.encode_request("Produce", 13, 1, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
        {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": batch}]}]})
    with _connect(broker.port) as connection:
        _served(connection)  # a first request has the deadline of the setup instead
        started = time.monotonic()
        for position in range(0, len(frame), _MIB // 4):
            # The broker requires 1 MiB per 4 s. At 1 MiB per second, this client can stall for 3 s and catch up.
            time.sleep(max(0, started + position / _MIB - time.monotonic()))
            connection.sendall(frame[position:position + _MIB // 4])
        _, answer = kafka_codec.decode_response("Produce", 13, wire.receive(connection))
        expect_equal(answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "a slow Produce")
        expect(time.monotonic() - started > 5.5, "it came faster than the deadline")
