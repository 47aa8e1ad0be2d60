"""Listeners that come, move and go while the broker runs."""

import contextlib
import socket

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import alerts, kafka_tools, metrics, processes, wire
from tests.support.certificates import Authority
from tests.support.connection import Connection
from tests.support.tls_client import TlsClient

_INVALID_REQUEST = 42
_MAP = "listener.security.protocol.map"
_PROTOCOLS = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,NEW:PLAINTEXT,OTHER:PLAINTEXT"


def _listeners(broker, *more):
    """Those that a test's broker begins with, and more."""
    own = [f"PLAINTEXT://127.0.0.1:{broker.port}"]
    if broker.name == "kafka":
        own.append(f"CONTROLLER://127.0.0.1:{broker.controller_port}")
    return ",".join([*own, *more])


def _alter(port, changes, name="1", validate_only=False):
    """(error code, message); None deletes."""
    with Connection(port) as admin:
        (answer,) = admin.call("IncrementalAlterConfigs", 1, {"ValidateOnly": validate_only, "Resources": [
            {"ResourceType": 4, "ResourceName": name, "Configs": [
                {"Name": key, "ConfigOperation": int(value is None), "Value": value and str(value)}
                for key, value in changes.items()]}]})["Responses"]
    return answer["ErrorCode"], answer["ErrorMessage"]


def _set(broker, *more, through=None):
    changes = {"listeners": _listeners(broker, *more), _MAP: _PROTOCOLS}
    expect_equal(_alter(through or broker.port, changes), (0, None), f"listeners with {more}")


def _answers(port, connect=wire.connect):
    try:
        with connect(port) as connection:
            return Connection(over=connection).call("ApiVersions", 0, {})["ErrorCode"] == 0
    except OSError:
        return False


def _is_closed(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) != 0


@case()
def as_with_kafka(context):
    """kafka-configs adds a listener, which is there after a restart too; what cannot be is refused."""
    broker, port = context.own(), processes.free_port()
    kafka_tools.run("kafka-configs", "--bootstrap-server", broker.bootstrap, "--entity-type", "brokers",
                    "--entity-name", 1, "--alter", "--add-config",
                    f"listeners=[{_listeners(broker, f'NEW://127.0.0.1:{port}')}],{_MAP}=[{_PROTOCOLS}]")
    await_that(lambda: _answers(port), "the new listener does not answer")
    for what, changes, name in (
            ("no protocol", {"listeners": _listeners(broker, "UNKNOWN://127.0.0.1:1")}, "1"),
            ("another protocol", {_MAP: _PROTOCOLS.replace("NEW:PLAINTEXT", "NEW:SSL")}, "1"),
            ("its protocol taken away", {_MAP: None}, "1"),
            ("no list", {"listeners": "x"}, "1"),
            ("without the one between brokers", {"listeners": _listeners(broker).replace("PLAINTEXT", "NEW")}, "1"),
            ("of all brokers", {"listeners": _listeners(broker)}, ""),
            ("protocols of all brokers", {_MAP: _PROTOCOLS}, "")):
        expect_equal(_alter(broker.port, changes, name)[0], _INVALID_REQUEST, what)
    broker.stop()
    broker.start()
    await_that(lambda: _answers(port), "the new listener does not answer after a restart")


@case(smoke=True, brokers=("pelton",))
def moved_and_taken_away(context):
    """On every shard. Its connections get the answers that they wait for, also the one that asked, and end; its port
    can be another's at once; the others' connections go on."""
    broker = context.measured({"pelton.shards": 3})
    first, second = processes.free_port(), processes.free_port()
    with Connection(broker.port) as staying:
        topic_id = staying.create_topic("waited")
        _set(broker, f"NEW://127.0.0.1:{first}")
        await_log(broker, f"Listening on NEW://127.0.0.1:{first}")
        waiting = [Connection(first) for _ in range(20)]
        for each in waiting:
            expect_equal(each.call("Metadata", 12, {"Topics": []})["Brokers"][0]["Port"], first, "the port told")
            each.send("Fetch", 17, {"MaxWaitMs": 600_000, "MinBytes": 1, "SessionEpoch": -1, "Topics": [
                {"TopicId": topic_id, "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1}]}]})
        await_equal(lambda: metrics.value(broker, "kafka_delayed_operations", operation="Fetch"), 20, "fetches waiting")
        _set(broker, f"NEW://127.0.0.1:{second}", f"OTHER://127.0.0.1:{first}", through=first)
        for each in waiting:
            with each:
                expect_equal(each.receive()["Responses"][0]["Partitions"][0]["ErrorCode"], 0, "the fetch that waited")
                expect(wire.closed_by_peer(each.socket), "a connection of a listener that has moved goes on")
        await_log(broker, f"Listening on NEW://127.0.0.1:{second}", f"Listening on OTHER://127.0.0.1:{first}")
        expect(all(_answers(port) for port in (first, second) * 10), "a listener does not answer")
        await_that(lambda: metrics.closed(broker, "listener_closed") >= 20, "the ends are not counted")
        expect_equal(_alter(broker.port, {"listeners": None, _MAP: None}), (0, None), "back to the files")
        await_that(lambda: _is_closed(first) and _is_closed(second), "a port stays open")
        await_that(lambda: "NEW" not in metrics.text(broker), "the metrics keep a listener that has gone")
        expect_equal(staying.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"], 0, "another listener's connection")
    expect(" E " not in broker.log_file.read_text(), broker.log_tail())
    broker.stop()


@case(smoke=True, brokers=("pelton",))
def with_tls(context):
    """The first TLS listener of a broker: refused without a certificate; watched like any other; never plain."""
    broker, port = context.measured(), processes.free_port()
    authority = Authority(context.folder("certificates"))
    keystore = authority.issue("broker").pem
    listeners = {"listeners": _listeners(broker, f"SSL://127.0.0.1:{port}")}
    code, why = _alter(broker.port, listeners)
    expect(code == _INVALID_REQUEST and "ssl.keystore" in why, f"without a certificate: {code} {why}")
    expect_equal(_alter(broker.port, listeners | {"listener.name.ssl.ssl.keystore.location": keystore}), (0, None),
                 "with one")
    with Connection(broker.port) as admin:
        (answer,) = admin.call("AlterConfigs", 2, {"Resources": [{"ResourceType": 4, "ResourceName": "1", "Configs": [
            {"Name": "listeners", "Value": listeners["listeners"]}]}]})["Responses"]
    expect_equal(answer["ErrorCode"], _INVALID_REQUEST, "all replaced, and no certificate among it")
    for _ in ("now", "after a restart"):
        await_that(lambda: _answers(port, TlsClient), "no answer over TLS")
        expect(not any(_answers(port) for _ in range(10)), "an answer without TLS")
        broker.log_file.write_text("")
        authority.issue("broker")
        await_log(broker, "Listener SSL has a new certificate")
        broker.stop()
        broker.start()
    _set(broker)
    await_that(lambda: _is_closed(port), "the port stays open")
    await_that(lambda: 'listener="SSL"' not in metrics.text(broker), "the metrics keep its certificate")
    broker.stop()


@case(smoke=True, brokers=("pelton",))
def nobody_is_locked_out(context):
    """A port that is taken is refused. One that is taken at the next start keeps nobody from the other listeners, and
    is opened when it is free. A listener of the files that was taken away stays away."""
    of_files, port = processes.free_port(), processes.free_port()
    broker = context.own_unstarted()
    broker.start({"listeners": _listeners(broker, f"OTHER://127.0.0.1:{of_files}"), _MAP: _PROTOCOLS})
    new = f"NEW://127.0.0.1:{port}"
    with socket.create_server(("127.0.0.1", port)):
        for validate_only in (True, False):
            code, why = _alter(broker.port, {"listeners": _listeners(broker, new)}, validate_only=validate_only)
            expect(code == _INVALID_REQUEST and f"cannot listen on 127.0.0.1:{port}" in why, f"{code} {why}")
            expect("stop the process that uses it, or change listeners" in why, why)
    _set(broker, new)
    await_that(lambda: _answers(port), "the new listener does not answer")
    with socket.create_server(("127.0.0.2", port)):
        for host in ("127.0.0.2", "192.0.2.1"):
            expect_equal(_alter(broker.port, {"listeners": _listeners(broker, f"NEW://{host}:{port}")})[0],
                         _INVALID_REQUEST, f"its own port at {host}")
    for _ in range(100):  # a port that it is still closing is no stranger's
        _set(broker)
        _set(broker, new)
    broker.stop()
    with socket.create_server(("127.0.0.1", port)):
        broker.start()
        await_log(broker, f"cannot listen on 127.0.0.1:{port} (listener NEW)", "Dynamic configuration overrides")
    await_that(lambda: _answers(port), "the listener is not opened when its port is free")
    expect(_is_closed(of_files), "a listener that was taken away is back")
    broker.stop()


@case(smoke=True, brokers=("pelton",))
def who_waited_is_not_taken_over(context):
    """Clients wait for a place at a listener that moves: they are not the new one's, which might speak another
    protocol, and do not keep its clients out."""
    broker, first, second = context.measured(), processes.free_port(), processes.free_port()
    expect_equal(_alter(broker.port, {"listener.name.new.max.connections": 1}), (0, None), "the limit")
    _set(broker, f"NEW://127.0.0.1:{first}")
    await_log(broker, "Listening on NEW")
    with contextlib.ExitStack() as opened:
        clients = [opened.enter_context(wire.connect(first)) for _ in range(5)]
        await_equal(lambda: metrics.value(broker, "pelton_listener_connections_waiting", listener="NEW"), 4, "waiting")
        full = alerts.scrape(broker)
        _set(broker, f"NEW://127.0.0.1:{second}")
        expect(all(map(wire.closed_by_peer, clients)), "a client of the old port is kept")
        await_that(lambda: _answers(second), "the new port does not answer")
    alerts.expect_firing("PeltonConnectionsWaiting", full)


@case(smoke=True, brokers=("pelton",))
def what_was_passed_over_does_not_come_back(context):
    """Persisted listeners that no longer fit the files are passed over. A later change of one key does not bring the
    other back, which would turn the files' TLS off."""
    port = processes.free_port()
    broker = context.own()
    _set(broker, f"OTHER://127.0.0.1:{port}")
    broker.stop()
    broker.port = processes.free_port()
    listeners = _listeners(broker, f"OTHER://127.0.0.1:{port}")
    broker.start({"listeners": listeners, _MAP: "PLAINTEXT:PLAINTEXT,OTHER:SSL",
                  "ssl.keystore.location": Authority(context.folder("certificates")).issue("broker").pem})
    await_log(broker, "cannot be changed or removed while the broker is running")
    expect_equal(_alter(broker.port, {"listeners": listeners}), (0, None), "the same listeners")
    broker.stop()
    broker.start()
    expect(_answers(port, TlsClient) and not _answers(port), "the listener does not speak TLS alone")
