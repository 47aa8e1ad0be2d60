"""Observes the interface of the broker's binary and of the scripts in this tree.

An observer takes an empty work folder and yields (subject, items). It ignores help texts and log messages.
"""

import contextlib
import http.client
import os
import re
import signal
import ssl

from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.support import brokers, certificates, kafka_codec, metrics, processes, wire
from tests.support.built import built
from tests.support.connection import Connection

_NO_METRICS = {"pelton.metrics.listener": ""}
_CONFIG_RESOURCES = {
    "broker": (4, "1"),
    "topic": (2, "topic"),
    "logger": (8, "1"),
    "client-metrics": (16, "subscription"),
    "group": (32, "group"),
}
_CONFIG_TYPES = ("unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password")
_KEYS_DESCRIBED_ONLY_IF_SET = {
    "super.users": "User:CN=admin",
    "listener.name.plaintext.max.connections": 1000,
    "listener.name.plaintext.max.connection.creation.rate": 1000,
    "listener.name.plaintext.pelton.tls.kernel.offload": "off",
    "listener.name.plaintext.ssl.client.auth": "none",
}
_INTERNAL_SCRIPTS = ("unity_source",)  # Only the build calls it.
# Dashboards and alerts select on the values of these labels, and the broker defines those values.
_ENUMERATED_LABELS = ("covers", "operation", "reason", "stage")


@contextlib.contextmanager
def _running(broker, settings, **options):
    try:
        yield broker.start(_NO_METRICS | {"pelton.shards": 2} | settings, **options)
    finally:
        broker.close()


@contextlib.contextmanager
def _all_listener_kinds(work_dir):
    """Yields a broker with a metrics listener, and a connection to each kind of Kafka listener."""
    broker = brokers.Pelton(work_dir)
    authority = certificates.Authority(work_dir)
    ports = {
        "plaintext": broker.port,
        "ssl": processes.free_port(),
        "direct": processes.free_ports(2),
        "controller": processes.free_port(),
    }
    settings = metrics.listener() | {
        "listeners": ",".join(f"{kind.upper()}://{processes.LOOPBACK}:{port}" for kind, port in ports.items()),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,DIRECT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "controller.listener.names": "CONTROLLER",
        "pelton.direct.listeners": "DIRECT",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": authority.issue("broker").pem,
    }
    with _running(broker, settings), contextlib.ExitStack() as stack:
        sockets = {kind: wire.connect(port) for kind, port in ports.items()}
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(authority.certificate)
        sockets["ssl"] = tls.wrap_socket(sockets["ssl"], server_hostname="localhost")
        yield broker, {kind: stack.enter_context(Connection(over=socket)) for kind, socket in sockets.items()}


def _describe_configs(connection, resource_type, name):
    resource = {"ResourceType": resource_type, "ResourceName": name, "ConfigurationKeys": None}
    return connection.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"]


def apis(work_dir):
    names = {kafka_codec.api_key(api): api for api, kind in kafka_codec.schemas() if kind == "request"}
    client = {"ClientSoftwareName": "compatibility", "ClientSoftwareVersion": "1"}
    with _all_listener_kinds(work_dir) as (_, connections):
        for kind, connection in connections.items():
            response = connection.call("ApiVersions", 4, client)
            for row in response["ApiKeys"]:
                yield f"api {kind} {names[row['ApiKey']]}", range(row["MinVersion"], row["MaxVersion"] + 1)
            for row in response["SupportedFeatures"]:
                yield f"api {kind} feature {row['Name']}", range(row["MinVersion"], row["MaxVersion"] + 1)


def configuration(work_dir):
    """Yields each key with its type and whether it can be changed at run time, and the sources of static values."""
    broker = brokers.Pelton(work_dir)
    properties = work_dir / "server.properties"
    # Each source also sets the key of the next stronger source, so the observed values show their precedence.
    probes = {"file": "log.retention.hours", "environment": "log.roll.hours", "override": "log.roll.jitter.hours"}
    brokers.write_properties(properties, {"log.retention.hours": 1, "log.roll.hours": 1})
    environment = {"KAFKA_LOG_ROLL_HOURS": "2", "KAFKA_LOG_ROLL_JITTER_HOURS": "2", "CLUSTER_ID": brokers.CLUSTER_ID}
    without_file = broker.command
    broker.command = lambda: [*without_file(), properties]
    settings = _KEYS_DESCRIBED_ONLY_IF_SET | {"log.roll.jitter.hours": 3}
    with _running(broker, settings, environment=environment), Connection(broker.port) as connection:
        connection.create_topic("topic")
        for kind, resource in _CONFIG_RESOURCES.items():
            for row in _describe_configs(connection, *resource):
                dynamic = [] if row["ReadOnly"] else ["dynamic"]
                known_type = [_CONFIG_TYPES[row["ConfigType"]]] if row["ConfigType"] else []
                yield f"config {kind} {row['Name']}", known_type + dynamic

        values = {row["Name"]: row["Value"] for row in _describe_configs(connection, *_CONFIG_RESOURCES["broker"])}
        yield "config sources", [name for n, (name, key) in enumerate(probes.items(), 1) if values[key] == str(n)]
        if connection.call("Metadata", 12, {"Topics": []})["ClusterId"] == brokers.CLUSTER_ID:
            yield "config sources", ["CLUSTER_ID"]


def command_line(work_dir):
    """Yields the flags, and the exit code of each way in which the process can end."""
    usage = processes.run([brokers.pelton_binary(), "--help"], timeout=20).stdout
    option_columns = re.findall(r"^\s+(-[\w, -]*\w)", usage, re.MULTILINE)
    yield "command flags", re.findall(r"(?<![\w-])--?[a-z][\w-]*", " ".join(option_columns))

    broker = brokers.Pelton(work_dir)
    for stop_signal in (signal.SIGTERM, signal.SIGINT):
        with _running(broker, {}):
            os.kill(broker.pid, stop_signal)
            yield f"command exit code after {stop_signal.name}", [broker.wait()]

    for situation, arguments in {
        "--help": ["--help"],
        "--version": ["--version"],
        "an unknown flag": ["--no-such-flag"],
        "a missing properties file": [work_dir / "missing.properties"],
        "an invalid value": ["--override", "num.partitions=many"],
        "a misspelled key": ["--override", "num.partition=1"],
        "the data of another cluster": ["--override", f"pelton.cluster.id={brokers.CLUSTER_ID}"],
    }.items():
        done = processes.run([*broker.command(), *arguments], timeout=20, check=False, cwd=work_dir)
        yield f"command exit code for {situation}", [done.returncode]

    with _running(broker, {}):
        # A folder in its place keeps the broker from writing the marker of a clean shutdown.
        (broker.data_dir / ".kafka_cleanshutdown").mkdir()
        os.kill(broker.pid, signal.SIGTERM)
        yield "command exit code after an unclean shutdown", [broker.wait()]


def cli_flags(_work_dir):
    """Yields the flags of each command of pelton-cli."""
    tool = built("tools/pelton-cli")
    for command in re.findall(r"^  (\w+(?: \w+)?)  ", processes.run([tool, "--help"], timeout=20).stdout, re.MULTILINE):
        usage = processes.run([tool, *command.split(), "--help"], timeout=20).stdout
        yield f"cli {command}", re.findall(r"^  (--[\w-]+)", usage, re.MULTILINE)


def http_routes(work_dir):
    """Yields the methods that succeed on each route. The index page reveals routes that are added later."""
    with _running(brokers.Pelton(work_dir), metrics.listener()) as broker:
        indexed = re.findall(r"^/\S*$", metrics.get(broker, "/")[1], re.MULTILINE)
        for path in {"/", "/metrics", "/health", "/ready", *indexed}:
            for method in ("GET", "HEAD"):
                with contextlib.closing(http.client.HTTPConnection(processes.LOOPBACK, metrics.port(broker), 20)) as c:
                    c.request(method, path)
                    # The probes respond with 503 when a busy machine delays a shard. The route exists nevertheless.
                    if c.getresponse().status in (200, 503):
                        yield f"http {path}", [method]


def metric_families(work_dir):
    """Yields the type and labels of each family. Labels show only on samples, so the load gives each family one."""
    with _all_listener_kinds(work_dir) as (broker, connections):
        connection = connections["ssl"]
        client = RecordingClient(connection, StoredState(cluster_id="", settings={}))
        client.create_topic("topic")
        client.produce("topic", 0, [(b"key", b"value", ())])
        connection.fetch(client.state.topic_id("topic"), 0, offset=100, max_wait=0)  # This causes an error response.
        client.commit("group", "topic", 0, 1)
        page = metrics.text(broker)
    types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", page, re.MULTILINE))
    for name, labels in metrics.parse(page):
        family = name if name in types else name.rpartition("_")[0]
        yield f"metric {types[family]} {family}", [label for label, _ in labels]
        for label, value in labels:
            if label in _ENUMERATED_LABELS:
                yield f"metric {types[family]} {family} {label}", [value]


def scripts(_work_dir, root=processes.ROOT):
    for path in [*(root / "tools").iterdir(), root / "bench/load/run"]:
        if path.is_file() and os.access(path, os.X_OK) and path.name not in _INTERNAL_SCRIPTS:
            yield f"script {path.relative_to(root)}", []
    for parts in re.findall(r"^all_parts=\((.*?)\)", (root / "tools/test").read_text(), re.MULTILINE | re.DOTALL):
        yield "script tools/test parts", parts.split()


# Each observer by the first word of the subjects that it yields.
OBSERVERS = {
    "api": apis,
    "config": configuration,
    "command": command_line,
    "cli": cli_flags,
    "http": http_routes,
    "metric": metric_families,
    "script": scripts,
}


def observe(kind, work_dir):
    entries = {}
    for subject, items in OBSERVERS[kind](work_dir):
        entries.setdefault(subject, set()).update(map(str, items))
    return entries
