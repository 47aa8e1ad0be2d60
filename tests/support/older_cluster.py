"""Three brokers of an older Apache Kafka behind the interface of Cluster. Version 2.8 uses ZooKeeper, and 3.9 KRaft."""

from tests.support import java_clients, kafka_codec, kraft
from tests.support.cluster import Cluster
from tests.support.cluster_nodes import Controller, Member, Node


class _OlderNode(Node):
    main = "kafka.Kafka"

    def command(self):
        classpath = f"{java_clients.SOURCES}:{java_clients.libraries('tools_pom.xml', self.cluster.version)}/*"
        return ["java", "-Xmx384m", *java_clients.FLAGS, "-cp", classpath, self.main, self.properties]

    def prepare(self):
        if not self.cluster.has_zookeeper and not self.data_dir.exists():
            kraft.write_identity(self.data_dir, self.cluster.id, self.id)

    def call(self, api, version, body, timeout=60):
        """Lowers the version to one that the node supports."""
        with self.connect(timeout) as connection:
            highest = {row["ApiKey"]: row["MaxVersion"] for row in connection.call("ApiVersions", 0, {})["ApiKeys"]}
            return connection.call(api, min(version, highest[kafka_codec.api_key(api)]), body)


class _ZooKeeper(_OlderNode):
    main = "org.apache.zookeeper.server.ZooKeeperServerMain"

    def settings(self):
        return {
            "dataDir": self.data_dir,
            "clientPortAddress": self.host,
            "clientPort": self.port,
            "admin.enableServer": "false",
            "forceSync": "no",
        }


class _Controller(_OlderNode, Controller):
    pass


class _Broker(_OlderNode, Member):
    pass


class OlderCluster(Cluster):
    """`version` is one of older_tools.VERSIONS. Broker N is in the rack "rack-N"."""

    def __init__(self, work_dir, version, overrides=None):
        super().__init__(work_dir, [], controllers=0, session_ms=18_000)
        self.version, self.has_zookeeper = version, version.startswith("2.")
        overrides = overrides or {}
        controller = _ZooKeeper if self.has_zookeeper else _Controller
        self.controllers = [controller(self, kraft.FIRST_CONTROLLER_ID, "controller", overrides)]
        for number in (1, 2, 3):
            own = {"broker.id": number, "broker.rack": f"rack-{number}"}
            self.brokers[number] = _Broker(self, number, "kafka", overrides | own)

    def common_settings(self):
        if not self.has_zookeeper:
            return super().common_settings()
        return dict.fromkeys(("process.roles", "node.id", "controller.listener.names")) | {
            "zookeeper.connect": self.controllers[0].bootstrap,
            "zookeeper.connection.timeout.ms": 180_000,
            "zookeeper.session.timeout.ms": self.session_ms,
            "auto.leader.rebalance.enable": "false",
        }

    def active_controller(self):
        if not self.has_zookeeper:
            return super().active_controller()
        return self.until(
            lambda: self.brokers.get(self.metadata([])["ControllerId"]),
            lambda node: node and node.running(),
            "a controller",
        )

    @staticmethod
    def _fetch(connection, topic, _topic_id, partition, offset):
        wanted = {"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}
        body = {"MaxWaitMs": 500, "MinBytes": 1, "Topics": [{"Topic": topic, "Partitions": [wanted]}]}
        return connection.call("Fetch", 12, body)["Responses"][0]["Partitions"][0]
