"""Several Apache Kafka brokers on loopback. Node 1 is also the only controller, so tests stop only the other nodes."""

from tests.e2e.case import await_equal, expect_equal
from tests.support import brokers, kafka_tools
from tests.support.connection import Connection


class _Node(brokers.ApacheKafka):
    start_limit = 120.0

    def __init__(self, work_dir, node_id, controller):
        super().__init__(work_dir)
        self.node_id = node_id
        self.overrides["node.id"] = str(node_id)
        if controller is not None:
            self.controller_port = controller.controller_port
            self.overrides |= {"process.roles": "broker", "listeners": f"PLAINTEXT://{self.bootstrap}"}

    def prepare(self):
        # A formatted directory differs between nodes only in this file. The node generates its own directory.id.
        super().prepare()
        if self._process is None:
            brokers.write_properties(
                self.data_dir / "meta.properties",
                {"version": 1, "cluster.id": brokers.CLUSTER_ID, "node.id": self.node_id},
            )

    def command(self):
        return kafka_tools.java(
            "kafka.Kafka",
            self.properties,
            *brokers.override_arguments(self.overrides),
            heap="384m",
            flags=kafka_tools.fast_start_flags(),
        )


class KafkaCluster:
    """`nodes` maps node ids to brokers, which end with the case."""

    def __init__(self, context, size=3):
        self.nodes = {}
        for node_id in range(1, size + 1):
            node = context.adopt(_Node(context.folder("node"), node_id, self.nodes.get(1)))
            self.nodes[node_id] = node.start({"log.cleaner.dedupe.buffer.size": 4 << 20})
        await_equal(lambda: len(self._metadata([])["Brokers"]), size, "brokers in the cluster")

    def create_topic(self, name):
        """Creates a topic with replicas on all nodes, in which node N leads partition N - 1. Returns its id."""
        ids = list(self.nodes)
        assignments = [{"PartitionIndex": index, "BrokerIds": ids[index:] + ids[:index]} for index in range(len(ids))]
        with Connection(self.nodes[1].port) as connection:
            created = connection.call(
                "CreateTopics",
                7,
                {
                    "timeoutMs": 30000,
                    "Topics": [
                        {"Name": name, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments}
                    ],
                },
            )["Topics"][0]
        expect_equal(created["ErrorCode"], 0, f"creating {name}")
        await_equal(lambda: self.leaders(name), ids, f"leaders of {name}")
        return created["TopicId"]

    def leaders(self, topic):
        partitions = self._metadata([{"Name": topic}])["Topics"][0]["Partitions"]
        return [partition["LeaderId"] for partition in sorted(partitions, key=lambda row: row["PartitionIndex"])]

    def _metadata(self, topics):
        with Connection(self.nodes[1].port) as connection:
            return connection.call("Metadata", 12, {"Topics": topics, "AllowAutoTopicCreation": False})
