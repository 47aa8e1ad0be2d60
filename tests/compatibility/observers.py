"""Observes the interface of the broker's binary and of the scripts in this tree.

An observer takes an empty work folder and yields (subject, items). It ignores help texts and log messages.
"""

import contextlib
import json
import os
import re
import signal
import ssl

from tests.compatibility import cli_observers, monitoring_observers
from tests.support import brokers, certificates, kafka_codec, kraft, metrics, processes, tiered, wire
from tests.support.cluster import Cluster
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
    with _all_listener_kinds(work_dir) as (_, connections):
        for kind, connection in connections.items():
            yield from _api_versions(kind, connection)


def _api_versions(listener, connection):
    names = {kafka_codec.api_key(api): api for api, kind in kafka_codec.schemas() if kind == "request"}
    response = connection.call("ApiVersions", 4, {"ClientSoftwareName": "compatibility", "ClientSoftwareVersion": "1"})
    for row in response["ApiKeys"]:
        yield f"api {listener} {names[row['ApiKey']]}", range(row["MinVersion"], row["MaxVersion"] + 1)
    for row in response["SupportedFeatures"]:
        yield f"api {listener} feature {row['Name']}", range(row["MinVersion"], row["MaxVersion"] + 1)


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
    yield "command output of --version", cli_observers.version_words(brokers.pelton_binary())

    broker = brokers.Pelton(work_dir)
    for stop_signal in (signal.SIGTERM, signal.SIGINT):
        with _running(broker, {}):
            os.kill(broker.pid, stop_signal)
            yield f"command exit code after {stop_signal.name}", [broker.wait()]

    for situation, arguments in {
        "--help": ["--help"],
        "--version": ["--version"],
        "--check-config": ["--check-config", "--override", "pelton.metrics.listener="],
        "--check-config with an invalid value": ["--check-config", "--override", "num.partitions=many"],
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


def http_routes(work_dir):
    with _running(brokers.Pelton(work_dir), metrics.listener()) as broker, Connection(broker.port) as connection:
        monitoring_observers.create_samples(connection)
        yield from monitoring_observers.routes(broker)


def metric_families(work_dir):
    with _all_listener_kinds(work_dir) as (broker, connections):
        monitoring_observers.create_samples(connections["ssl"])
        monitoring_observers.create_lag_samples(connections["ssl"], broker)
        yield from monitoring_observers.metric_families(broker)
    (bucket := work_dir / "bucket").mkdir()
    with _running(brokers.Pelton(work_dir / "tiered"), metrics.listener() | tiered.settings(bucket)) as broker:
        tiered.Topic(broker, "topic").fill(1)
        yield from (entry for entry in monitoring_observers.metric_families(broker) if "_remote_" in entry[0])


def cluster_member(work_dir):
    """Yields the APIs, metrics and routes of a broker that leads a partition with a follower.

    It also yields the JSON fields that pelton-cli prints only for a cluster."""
    settings = {"pelton.shards": 2, "pelton.log.verifier.interval.ms": 500} | kraft.internal_replication(1)
    with contextlib.closing(Cluster(work_dir, ["pelton", "pelton"], settings, session_ms=60_000)) as cluster:
        leader, follower = cluster.brokers.values()
        cluster.controllers[0].launch()
        with leader.start().connect() as connection:  # The only broker so far gets the group coordinators.
            monitoring_observers.create_samples(connection)
            monitoring_observers.create_lag_samples(connection, leader)
            follower.start()
            cluster.create_topic("replicated", [[leader.id, follower.id]])
            cluster.produce("replicated", [b"value"])
            families = cluster.until(
                lambda: list(monitoring_observers.metric_families(leader)),
                lambda seen: "metric gauge kafka_quorum_voters" in dict(seen),
                "the quorum's state",
            )
            entries = [*_api_versions("broker", connection), *families]
            entries += monitoring_observers.routes(leader, topic="replicated")
            entries += cli_observers.cluster_fields(cluster)
            follower.stop()
            for topic in ("replicated", cli_observers.HANDED_OVER):  # Two partitions give the list a second page.
                cluster.await_isr(topic, {leader.id})
            entries += monitoring_observers.routes(leader, topic="replicated")
    for subject, items in entries:
        yield f"cluster {subject}", items


def scripts(work_dir, root=processes.ROOT):
    for path in [*(root / "tools").iterdir(), root / "bench/load/run"]:
        if path.is_file() and os.access(path, os.X_OK) and path.name not in _INTERNAL_SCRIPTS:
            yield f"script {path.relative_to(root)}", []
    for parts in re.findall(r"^all_parts=\((.*?)\)", (root / "tools/test").read_text(), re.MULTILINE | re.DOTALL):
        yield "script tools/test parts", parts.split()

    tool = root / "tools/cluster"
    for command in re.findall(r"^    (\w+)  ", processes.run([tool, "--help"], timeout=60).stdout, re.MULTILINE):
        usage = processes.run([tool, command, "--help"], timeout=60).stdout
        yield f"script tools/cluster {command}", re.findall(r"^  (?:-h, )?(--[\w-]+)", usage, re.MULTILINE)
    (work_dir / "other file").touch()
    for situation, arguments in {
        "down without a cluster": ["down", "--dir", work_dir / "missing"],
        "up in a directory with other files": ["up", "--dir", work_dir],
        "an unknown option": ["down", "--dir", work_dir, "--no-such-option"],
    }.items():
        done = processes.run([tool, *arguments], timeout=60, check=False)
        yield f"script tools/cluster exit code for {situation}", [done.returncode]


def chart_values(_work_dir, root=processes.ROOT):
    """Yields the types or choices of each value of the Helm chart. Helm rejects a value that the schema lacks."""
    schema = json.loads((root / "tools/deploy/helm/values.schema.json").read_text())

    def values(parent, prefix):
        others = parent.get("additionalProperties")
        for name, rule in (parent.get("properties", {}) | ({"*": others} if isinstance(others, dict) else {})).items():
            resolved = schema["definitions"][rule["$ref"].rpartition("/")[2]] if "$ref" in rule else rule
            accepted = resolved.get("enum") or resolved["type"]
            yield f"chart {prefix}{name}", accepted if isinstance(accepted, list) else [accepted]
            yield from values(resolved, f"{prefix}{name}.")

    yield from values(schema, "")


# Each observer by the first word of the subjects that it yields.
OBSERVERS = {
    "api": apis,
    "chart": chart_values,
    "config": configuration,
    "command": command_line,
    "cli": cli_observers.observe,
    "cluster": cluster_member,
    "http": http_routes,
    "metric": metric_families,
    "script": scripts,
}


def observe(kind, work_dir):
    entries = {}
    for subject, items in OBSERVERS[kind](work_dir):
        entries.setdefault(subject, set()).update(map(str, items))
    return entries
