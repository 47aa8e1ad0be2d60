"""The replacement of a controller in a dynamic quorum, as in docs/cluster.md."""

from tests.e2e.case import case, expect_equal
from tests.support import kafka_tools
from tests.support.cluster import own_cluster

_DESCRIBE = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}


def _await_caught_up(cluster, role, node):
    def quorum():
        return cluster.active_controller().call("DescribeQuorum", 2, _DESCRIBE)["Topics"][0]["Partitions"][0]

    def caught_up(state):
        ends = [row["LogEndOffset"] for row in state[role] if row["ReplicaId"] == node.id]
        return any(end >= state["HighWatermark"] > 0 for end in ends)

    cluster.until(quorum, caught_up, f"{node.name} to catch up among the {role}")


@case(heavy="It starts 11 JVMs.", brokers=("pelton",))
def replacement(context):
    """The replaced controller is part of the majority after another one has failed."""
    patient = {"controller.quorum.fetch.timeout.ms": 8000}
    cluster = own_cluster(context, 1, controllers=3, dynamic_quorum=True, controller_overrides=patient)
    cluster.create_topic("before", [[1]])
    cluster.produce("before", [b"one"])
    lost = cluster.active_controller()
    lost.kill9()
    lost.wipe()
    _await_caught_up(cluster, "CurrentVoters", cluster.active_controller())

    def quorum_tool(*arguments):
        server = ["--bootstrap-controller", cluster.active_controller().bootstrap]
        return kafka_tools.run("kafka-metadata-quorum", *server, "--command-config", lost.properties, *arguments).stdout

    rows = [line.split() for line in quorum_tool("describe", "--replication").splitlines()]
    (directory,) = [row[1] for row in rows if row[:1] == [str(lost.id)]]
    quorum_tool("remove-controller", "--controller-id", lost.id, "--controller-directory-id", directory)
    options = ["--config", lost.properties, "--cluster-id", cluster.id, "--no-initial-controllers"]
    kafka_tools.run("kafka-storage", "format", *options)
    lost.start()
    _await_caught_up(cluster, "Observers", lost)
    quorum_tool("add-controller")
    _await_caught_up(cluster, "CurrentVoters", lost)

    next(node for node in cluster.controllers if node is not lost).kill9()
    cluster.create_topic("after", [[1]])
    expect_equal(cluster.read("before"), [b"one"], "values")
