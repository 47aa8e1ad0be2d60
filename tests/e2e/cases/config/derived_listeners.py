"""Listeners that the broker derives from advertised.listeners."""

import pathlib
import socket
import sys

from tests.docs import private_network
from tests.e2e.case import Impossible, await_log, await_that, case, expect, expect_equal
from tests.support import processes
from tests.support.configured import ConfiguredBroker, configured, reported_settings
from tests.support.connection import Connection

_BASE = "pelton.metrics.listener=\npelton.shards=2\n"
_NO_NAMESPACE = 77


def _advertised(port, host="127.0.0.1"):
    with Connection(port, host=host) as connection:
        return [(row["Host"], row["Port"]) for row in connection.call("Metadata", 12, {"Topics": []})["Brokers"]]


def _is_open(port, host="127.0.0.1"):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


@case(brokers=("pelton",))
def named_listeners(context):
    """Other names replace the default listener. Only a host that is not an own address opens every address."""
    broker = configured(context)
    broker.write(_BASE + "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,D:PLAINTEXT\n")
    variable = "KAFKA_ADVERTISED_LISTENERS"
    report = broker.check({variable: "A://localhost:1,B://[::1]:2,C://broker.example:3,D://192.0.2.1:4"}).stdout
    wanted = ("A://127.0.0.1:1,B://[::1]:2,C://:3,D://:4", f"derived from {variable}")
    expect_equal(reported_settings(report)["listeners"], wanted, "listeners")

    broker.start(environment={variable: f"A://localhost:{broker.port}", "KAFKA_LISTENERS": ""})
    expect_equal(_advertised(broker.port), [("localhost", broker.port)], "the advertised address")
    expect_equal(broker.describe()["listeners"]["Value"], f"A://127.0.0.1:{broker.port}", "listeners")


@case(brokers=("pelton",))
def default_listener_stays(context):
    """Port 9092 stays open beside the advertised port. The case runs in a network namespace because of that port."""
    done = processes.run(
        [sys.executable, "-m", __name__, context.folder("broker")], timeout=120, check=False, cwd=processes.ROOT
    )
    if done.returncode == _NO_NAMESPACE:
        raise Impossible(f"no network namespace: {done.stdout}")
    expect_equal(done.returncode, 0, done.stderr)


def _in_private_network(folder):
    broker = ConfiguredBroker(folder).write(_BASE)
    broker.port = 9092

    def start(host):
        broker.start(environment={"KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://{host}:23092"})
        expect_equal(_advertised(9092), [(host, 23092)], "the address on the default port")

    start("127.0.0.1")
    for _ in range(8):  # The kernel spreads connections over the shards.
        expect_equal(_advertised(23092), [("127.0.0.1", 23092)], "the address on the advertised port")
    expect(_is_open(9092, "127.0.0.2") and not _is_open(23092, "127.0.0.2"), "the ports have the wrong addresses")
    broker.stop()

    start("broker.example")
    expect_equal(_advertised(23092, "127.0.0.2"), [("broker.example", 23092)], "the address behind a name")
    broker.stop()

    with socket.create_server(("127.0.0.1", 23092)):
        start("127.0.0.1")
        await_log(broker, "The advertised port stays closed")
        broker.stop()

    for line in ("listeners=PLAINTEXT://:9092", "advertised.listeners=PLAINTEXT://127.0.0.1:23092"):
        broker.write(_BASE + line)
        if line.startswith("listeners"):
            start("127.0.0.1")
        else:
            broker.start()
        expect(not _is_open(23092), f"the advertised port is open with {line} in the file")
        broker.stop()

    secured = "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-256\n"
    broker.write(_BASE + secured)
    child = processes.spawn(
        ["env", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:23092", *broker.command()], cwd=folder
    )
    await_that(lambda: _is_open(23092), "the advertised port is closed")
    with Connection(23092) as connection:
        mechanisms = connection.call("SaslHandshake", 1, {"Mechanism": "SCRAM-SHA-256"})
    expect_equal((mechanisms["ErrorCode"], mechanisms["Mechanisms"]), (0, ["SCRAM-SHA-256"]), "SASL on that port")
    child.terminate()
    expect_equal(child.wait(60), 0, "the exit code")


if __name__ == "__main__":
    try:
        private_network.enter()
    except OSError as error:
        print(error)
        sys.exit(_NO_NAMESPACE)
    _in_private_network(pathlib.Path(sys.argv[1]))
