"""Brokers and controllers whose addresses or listeners change."""

from tests.e2e.case import await_log, case, expect_equal
from tests.support import processes, status
from tests.support.cluster import BROKER, own_cluster
from tests.support.cluster_network import Network
from tests.support.connection import Connection

_PELTON = ("pelton",)
_INVALID_REPLICATION_FACTOR = 38
# These exceed every wait of the test, so a broker that relies on a timeout fails it.
_NO_TIMEOUTS = dict.fromkeys(
    (
        "controller.quorum.request.timeout.ms",
        "replica.lag.time.max.ms",
        "replica.socket.timeout.ms",
        "socket.connection.setup.timeout.ms",
        "socket.connection.setup.timeout.max.ms",
    ),
    600_000,
)


def second_listener(node, port):
    return {
        "listeners": f"PLAINTEXT://{node.bootstrap},SECOND://{node.host}:{port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECOND:PLAINTEXT",
    }


def _publish(hosts, cluster):
    """Overwrites the file in place, because it is mounted and must never be empty."""
    with hosts.open("r+") as file:
        file.write("".join(f"{node.host:15} node-{node.id}.test\n" for node in cluster.nodes))


def _use_names(hosts, cluster):
    """Makes every node listen on all addresses of its namespace, and the brokers find the others by name."""
    hosts.touch()
    _publish(hosts, cluster)
    (controller,) = cluster.controllers
    controller.overrides["listeners"] = f"CONTROLLER://0.0.0.0:{controller.port}"
    controller.overrides["advertised.listeners"] = f"CONTROLLER://{controller.bootstrap}"
    for node in cluster.brokers.values():
        node.runner += ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts)
        node.overrides |= {
            "listeners": f"PLAINTEXT://0.0.0.0:{node.port}",
            "advertised.listeners": f"PLAINTEXT://node-{node.id}.test:{node.port}",
            "controller.quorum.voters": f"{controller.id}@node-{controller.id}.test:{controller.port}",
        }


@case(long=True, brokers=_PELTON)
def former_address_is_silent(context):
    cluster = own_cluster(context, 2, _NO_TIMEOUTS, start=False, session_ms=8000)
    leader, follower = cluster.brokers.values()
    hosts = context.folder("names") / "hosts"
    with Network(cluster) as network:
        _use_names(hosts, cluster)
        cluster.start().create_topic("orders", [[1, 2]], {"min.insync.replicas": 2})
        cluster.produce("orders", [b"first"])

        network.move(leader)
        _publish(hosts, cluster)
        cluster.produce("orders", [b"a fetch was in flight"])
        await_log(follower, "the name has another address now")

        # The follower connects while the name still has the former address, as with a DNS cache.
        follower.stop()
        network.move(leader)
        follower.start()
        cluster.until(lambda: network.is_connecting(follower, leader), bool, "an attempt to connect")
        _publish(hosts, cluster)
        cluster.await_isr("orders", {1, 2})

        leader.stop()
        network.move(leader)
        leader.start({"advertised.listeners": f"PLAINTEXT://{leader.bootstrap}"})
        cluster.move_leader("orders", 1)
        cluster.produce("orders", [b"the registration has changed"])

        network.move(cluster.controllers[0])
        _publish(hosts, cluster)
        cluster.create_topic("later", [[1, 2]])
        cluster.await_identical("orders")


@case(long=True, brokers=_PELTON)
def changed_listeners_are_registered(context):
    """A listener is added, moved and removed. The broker keeps its leadership and its cordoned directory."""
    cluster = own_cluster(context, 2, session_ms=60_000)
    node, other = cluster.brokers.values()
    cluster.create_topic("orders", [[1, 2]], {"min.insync.replicas": 2})
    cordon = {"ResourceType": BROKER, "ResourceName": "1", "Configs": [{"Name": "cordoned.log.dirs", "Value": "*"}]}
    expect_equal(
        node.call("IncrementalAlterConfigs", 1, {"Resources": [cordon]})["Responses"][0]["ErrorCode"], 0, "error"
    )
    before = cluster.partitions("orders")
    expect_equal([(row["LeaderId"], set(row["IsrNodes"])) for row in before], [(1, {1, 2})], "the leader and the ISR")

    def await_ports(*ports):
        cluster.until(
            lambda: [status.items(each, "brokers")[0]["listeners"] for each in (node, other)],
            lambda views: all({row["port"] for row in view} == set(ports) for view in views),
            f"the registered ports {ports}",
        )

    def advertised_at(port):
        with Connection(port, 60) as connection:
            return [(row["Host"], row["Port"]) for row in connection.call("Metadata", 12, {"Topics": []})["Brokers"]]

    def validate_topic():
        topics = [{"Name": "wide", "NumPartitions": 1, "ReplicationFactor": 2}]
        body = {"timeoutMs": 60_000, "validateOnly": True, "Topics": topics}
        return cluster.active_controller().call("CreateTopics", 7, body)["Topics"][0]["ErrorCode"]

    for port in (processes.free_port(), processes.free_port()):
        settings = second_listener(node, port)
        cluster.configure(BROKER, 1, settings)
        await_ports(node.port, port)
        cluster.until(lambda port=port: advertised_at(port) == [(node.host, port)], bool, "the listener in Metadata")
    cluster.configure(BROKER, 1, dict.fromkeys(settings))
    await_ports(node.port)
    cluster.until(validate_topic, lambda code: code == _INVALID_REPLICATION_FACTOR, "broker 1 to be cordoned")
    cluster.produce("orders", [b"v"])
    expect_equal(cluster.partitions("orders"), before, "the partition")
    node.stop()
    await_log(node, "The controller has completed the controlled shutdown")
