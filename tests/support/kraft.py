"""Formats, starts and queries Apache Kafka's KRaft controllers, for the tests and for tools/cluster."""

import contextlib
import shutil

from tests.support import brokers, cache, kafka_tools
from tests.support.connection import Connection

FIRST_CONTROLLER_ID = 101
FEW_THREADS = {"num.network.threads": 1, "num.io.threads": 2, "background.threads": 2}


def controller_settings(node_id, address, data_dir):
    """Returns the settings of a controller, except for the addresses of the quorum."""
    return FEW_THREADS | {
        "process.roles": "controller",
        "node.id": node_id,
        "listeners": f"CONTROLLER://{address}",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": data_dir,
    }


def broker_settings(node_id, address, data_dir):
    """Returns the settings of a broker of either kind, except for the addresses of the quorum."""
    return {
        "process.roles": "broker",
        "node.id": node_id,
        "listeners": f"PLAINTEXT://{address}",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": data_dir,
    }


def static_quorum(addresses):
    """`addresses` maps the id of each controller to its host:port."""
    return {"controller.quorum.voters": ",".join(f"{node_id}@{address}" for node_id, address in addresses.items())}


def internal_replication(broker_count):
    """Returns settings with which a cluster of this size can create its internal topics."""
    factor = max(1, min(3, broker_count))
    return {
        "offsets.topic.replication.factor": factor,
        "transaction.state.log.replication.factor": factor,
        "transaction.state.log.min.isr": max(1, factor - 1),
        "share.coordinator.state.topic.replication.factor": factor,
        "share.coordinator.state.topic.min.isr": max(1, factor - 1),
    }


def server_command(properties, heap="128m", flags=None):
    return kafka_tools.java("kafka.Kafka", properties, heap=heap, flags=flags or kafka_tools.fast_start_flags())


def write_identity(data_dir, cluster_id, node_id):
    """Formats a broker's directory. The node generates its directory.id at startup."""
    data_dir.mkdir(parents=True, exist_ok=True)
    brokers.write_properties(data_dir / "meta.properties", {"version": 1, "cluster.id": cluster_id, "node.id": node_id})


def format_static_controller(data_dir, cluster_id, node_id, arguments=()):
    """Has the effect of `kafka-storage.sh format` with these arguments. The directories of a static quorum differ only
    in meta.properties, so the rest comes from the cache, which saves the start of a JVM."""

    def build(folder):
        address = "127.0.0.1:9093"  # Formatting neither connects to this address nor stores it.
        settings = controller_settings(1, address, folder / "data") | static_quorum({1: address})
        brokers.write_properties(folder / "properties", settings)
        kafka_tools.run(
            "kafka-storage", "format", "-t", brokers.CLUSTER_ID, "-c", folder / "properties", *arguments, timeout=600
        )

    template = cache.entry("controller", [kafka_tools.libs().parent.name, repr(list(arguments))], build)
    shutil.copytree(template / "data", data_dir, dirs_exist_ok=True, ignore=shutil.ignore_patterns("meta.properties"))
    write_identity(data_dir, cluster_id, node_id)


def unfenced_brokers(host, port):
    """Returns the broker ids that the broker at this address lists, or an empty set if it does not respond."""
    with contextlib.suppress(OSError), Connection(port, timeout=2, host=host) as connection:
        return {row["NodeId"] for row in connection.call("Metadata", 12, {"Topics": []})["Brokers"]}
    return set()


def responds(host, port):
    with contextlib.suppress(OSError), Connection(port, timeout=2, host=host) as connection:
        return connection.call("ApiVersions", 0, {})["ErrorCode"] == 0
    return False
