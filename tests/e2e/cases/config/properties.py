"""A server.properties as Apache Kafka uses it in KRaft combined mode starts the broker unchanged."""

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import brokers, kafka_tools
from tests.support.connection import Connection


@case(smoke=True, brokers=("pelton",))
def kraft_combined_mode(context):
    """On an empty directory: node.id is honoured, the quorum's keys get one notice."""
    broker = _with_properties(context, {"node.id": "7"})
    broker.start()
    described = _describe(broker)
    expect_equal([row["BrokerId"] for row in described["Brokers"]], [7], "broker ids")
    expect_equal([row["Port"] for row in described["Brokers"]], [broker.port], "ports")
    expect_equal(described["ControllerId"], 7, "controller id")
    expect_equal(len(described["ClusterId"]), 22, "length of the cluster id")
    meta = (broker.data_dir / "meta.properties").read_text()
    expect("node.id=7\n" in meta, meta)
    expect(f"cluster.id={described['ClusterId']}\n" in meta, meta)
    await_log(broker, " ready in ")
    notices = [line for line in broker.log_file.read_text().splitlines() if "controller.quorum" in line]
    expect_equal(len(notices), 1, f"notices about the quorum: {notices}")
    broker.stop()
    broker.start()
    expect_equal(_describe(broker)["ClusterId"], described["ClusterId"], "cluster id after a restart")


@case(smoke=True, brokers=("pelton",))
def kraft_without_voters(context):
    """The form that Apache Kafka 4 ships: the quorum is found by bootstrap servers, and the controller's listener is
    advertised too."""
    broker = _with_properties(context, {"controller.quorum.bootstrap.servers": "localhost:9093"})
    broker.start()
    expect_equal([row["Port"] for row in _describe(broker)["Brokers"]], [broker.port], "ports")


@case(smoke=True, brokers=("pelton",))
def formatted_by_kafka(context):
    """On a directory that kafka-storage formatted: its cluster id is honoured."""
    broker = _with_properties(context, {})
    _format(broker)
    broker.start()
    expect_equal(_describe(broker)["ClusterId"], brokers.CLUSTER_ID, "cluster id")
    with Connection(broker.port) as connection:
        connection.create_topic("formatted", 2)
    broker.stop()
    broker.start()
    with Connection(broker.port) as connection:
        answer = connection.call("Metadata", 12, {"Topics": [{"Name": "formatted"}]})
        expect_equal(len(answer["Topics"][0]["Partitions"]), 2, "partitions after a restart")


@case(long=True, brokers=("pelton",))
def downgrade_to_a_release(context):
    """`kafka-features --release-version` also names the features of clusters, whose levels a single node keeps."""
    broker = _with_properties(context, {})
    _format(broker, "--release-version=3.8-IV0")
    broker.start()
    _features(broker, "downgrade", "--release-version=3.7-IV3")
    refused = _features(broker, "upgrade", "--release-version=3.9-IV0", check=False)
    expect(refused.returncode == 1 and "kraft.version and keeps it at level 0" in refused.stdout, refused.stdout)
    described = _features(broker, "describe").stdout
    expect("FinalizedVersionLevel: 3.7-IV3" in described, described)


@case(long=True, brokers=("pelton",))
def upgrade_to_a_release(context):
    """A directory that Apache Kafka served with a dynamic quorum has the highest levels of the features of clusters."""
    kafka = context.own_unstarted("kafka")
    quorum = {
        "controller.quorum.voters": "",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{kafka.controller_port}",
    }
    brokers.write_properties(kafka.properties, brokers.combined_mode_properties(kafka) | quorum)
    _format(kafka, "--standalone", "--release-version=4.1-IV1")
    kafka.start(quorum).stop()
    broker = context.own_unstarted().start(context.overrides, data_dir=kafka.data_dir)
    _features(broker, "upgrade", "--release-version=4.3-IV0")
    described = _features(broker, "describe").stdout
    expect("FinalizedVersionLevel: 4.3-IV0" in described, described)


def _format(broker, *arguments):
    kafka_tools.run("kafka-storage", "format", "-t", brokers.CLUSTER_ID, "-c", broker.properties, *arguments)


def _features(broker, *arguments, check=True):
    return kafka_tools.run("kafka-features", "--bootstrap-server", f"127.0.0.1:{broker.port}", *arguments, check=check)


@case(smoke=True, brokers=("pelton",))
def environment(context):
    """KAFKA_* variables set keys; --override wins over them."""
    broker = context.own_unstarted()
    broker.start(context.overrides, environment={"KAFKA_NODE_ID": "9", "KAFKA_NUM_PARTITIONS": "5"})
    with Connection(broker.port) as connection:
        answer = connection.call("Metadata", 12, {"Topics": [{"Name": "by-environment"}],
                                                  "AllowAutoTopicCreation": True})
        expect_equal([row["NodeId"] for row in answer["Brokers"]], [9], "node ids")
        answer = connection.call("Metadata", 12, {"Topics": [{"Name": "by-environment"}]})
        wanted = int(brokers.COMMON["num.partitions"])
        expect_equal(len(answer["Topics"][0]["Partitions"]), wanted, "partitions, by --override")


class _PeltonWithProperties(brokers.Pelton):
    """Pelton started with a properties file alone, as a user of Apache Kafka would."""

    def __init__(self, work_dir, changes, overrides):
        super().__init__(work_dir)
        self.controller_port = brokers.processes.free_port()
        self.properties = self.work_dir / "server.properties"
        settings = brokers.combined_mode_properties(self) | changes | overrides
        settings["controller.quorum.voters"] = f"{settings['node.id']}@127.0.0.1:{self.controller_port}"
        if "controller.quorum.bootstrap.servers" in settings:
            del settings["controller.quorum.voters"]
            settings["advertised.listeners"] += f",CONTROLLER://127.0.0.1:{self.controller_port}"
        brokers.write_properties(self.properties, settings)

    def command(self):
        return [self.binary, self.properties, *brokers.override_arguments(brokers.backend_setting())]


def _with_properties(context, changes):
    return context.adopt(_PeltonWithProperties(context.folder("broker"), changes, context.overrides))


def _describe(broker):
    with Connection(broker.port) as connection:
        return connection.call("DescribeCluster", 0, {})
