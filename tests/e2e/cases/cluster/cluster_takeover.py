"""Data directories that pass between a single node, a Pelton member of a cluster and an Apache Kafka broker."""

import json
import shutil

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import brokers, journals, kafka_codec, processes, transactional
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.kafka_directory import digest

PELTON = ("pelton",)
_METADATA_LOG = "__cluster_metadata-0"


def _expect_refused(command, directory, text):
    before = digest(directory)
    for flags in ([], ["--check-config"]):
        done = processes.run([*command, *flags], timeout=60, check=False)
        expect(
            done.returncode == 1 and text in done.stdout + done.stderr, f"{flags}: {done.stdout[-600:]}{done.stderr}"
        )
    expect_equal(digest(directory), before, "the files after the refusal")


def _kill_with_journaled_records(cluster, node):
    """Returns the acknowledged values. The last of them are left only in the node's journal, as after a power loss."""
    values = []
    for _ in range(10):
        for _ in range(30):
            values.append(b"value-%d" % len(values))
            cluster.produce("orders", values[-1:], node=node)
        node.kill9()
        if journals.cut_unsynced_tails(node.data_dir, "orders"):
            return values
        node.start()
        cluster.await_leader("orders", node.id)
    raise AssertionError("the journal never had live entries")


@case(long=True, brokers=PELTON)
def from_kafka_and_back(context):
    """Apache Kafka's copy of the metadata stays as it is, and does not keep Pelton from replaying its journal."""
    cluster = own_cluster(context, ["kafka"])
    node = cluster.brokers[1]
    cluster.create_topic("orders", [[1]])
    cluster.produce("orders", [b"java"])
    node.stop()
    metadata = digest(node.data_dir / _METADATA_LOG)
    epoch = json.loads((node.data_dir / ".kafka_cleanshutdown").read_text())["brokerEpoch"]
    node.switch("pelton")
    await_log(node, f"previous_epoch={epoch}")
    cluster.await_leader("orders", 1)
    values = [b"java", *_kill_with_journaled_records(cluster, node)]
    node.start()
    expect_equal(cluster.read("orders"), values, "values after the power loss")
    node.stop()
    expect_equal(digest(node.data_dir / _METADATA_LOG), metadata, "Apache Kafka's copy of the metadata")
    node.switch("kafka")
    expect_equal(cluster.read("orders"), values, "values at Apache Kafka")


@case(long=True, brokers=PELTON)
def kafka_has_truncated_in_between(context):
    """Neither the journal nor the durable marks of the earlier Pelton process apply to the shortened log."""
    cluster = own_cluster(context, 2)
    node, other = cluster.brokers.values()
    cluster.create_topic("orders", [[1, 2]])
    cluster.produce("orders", [b"shared"])
    other.stop()
    cluster.produce("orders", [bytes(200_000)])  # A batch of this size is synced in its segment, which moves the mark.
    _kill_with_journaled_records(cluster, node)
    other.start()
    cluster.await_brokers([2])
    cluster.elect("orders", unclean=True)
    cluster.await_leader("orders", 2)
    node.switch("kafka")
    cluster.await_isr("orders", {1, 2})
    other.stop()
    node.switch("pelton")
    expect(journals.set_aside(node.data_dir), "no journal was set aside")
    expect_equal(cluster.produce("orders", [b"next"]), 1, "the next offset")
    expect_equal(cluster.read("orders"), [b"shared", b"next"], "values")


def _commit(connection, value, offset):
    producer = transactional.Producer(transactional.checked_calls(connection), "billing")
    producer.init()
    producer.produce("orders", 0, value)
    producer.commit_offsets("readers", "orders", {0: offset})
    producer.end(commit=True)
    transactional.wait_until_ended(connection, "billing")
    return producer.id


@case(long=True, brokers=PELTON)
def a_single_node_becomes_a_cluster(context):
    """This follows docs/migration.md. Starting the directory in the wrong role is refused before and after."""
    single = context.own()
    with Connection(single.port) as connection:
        for key_type in (0, 1):
            transactional.call_when_ready(connection, "FindCoordinator", 3, {"Key": "any", "KeyType": key_type})
        topic_id = connection.create_topic("orders", 1, {"retention.ms": "-1"})
        connection.produce(topic_id, 0, kafka_codec.batch([(None, b"plain")]))
        producer_id = _commit(connection, b"single", 1)
        cluster_id = connection.call("Metadata", 12, {"Topics": []})["ClusterId"]
    single.stop()

    cluster = own_cluster(context, 3, start=False, controllers=3, cluster_id=cluster_id)
    node = cluster.brokers[1]
    node.overrides["log.dirs"] = single.data_dir
    brokers.write_properties(node.properties, node.settings())
    _expect_refused(node.command(), single.data_dir, "belongs to a single node")

    saved = shutil.move(single.data_dir / _METADATA_LOG, context.folder("saved"))
    for controller in cluster.controllers:
        controller.prepare()
        shutil.rmtree(controller.data_dir / _METADATA_LOG, ignore_errors=True)
        shutil.copytree(saved, controller.data_dir / _METADATA_LOG)
        (controller.data_dir / _METADATA_LOG / "quorum-state").unlink()
    cluster.start()
    expect_equal(cluster.topic_id("orders"), topic_id, "the topic id")
    update = {"Feature": "eligible.leader.replicas.version", "MaxVersionLevel": 1, "UpgradeType": 1}
    cluster.change("UpdateFeatures", 2, {"FeatureUpdates": [update]})
    rows = [
        (topic["Name"], row["PartitionIndex"]) for topic in cluster.metadata()["Topics"] for row in topic["Partitions"]
    ]
    for topic, partition in rows:
        cluster.reassign(topic, [1, 2, 3], partition)
    for topic, partition in rows:
        cluster.await_isr(topic, {1, 2, 3}, partition)

    node.stop()
    _expect_refused(single.command(), single.data_dir, "belongs to a broker of a cluster")
    for topic, partition in rows:
        cluster.move_leader(topic, 2, partition)
    with cluster.brokers[2].connect() as connection:
        expect_equal(transactional.stable_offsets(connection, "readers", "orders", [0]), [1], "the group's offset")
        expect_equal(_commit(connection, b"cluster", 2), producer_id, "the transactional id's producer id")
        fresh = transactional.call_when_ready(connection, "InitProducerId", 4, {"TransactionalId": None})["ProducerId"]
        expect(fresh >= 1000, f"producer id {fresh} is from the single node's block")
        resource = {"ResourceType": 2, "ResourceName": "orders", "ConfigurationKeys": ["retention.ms"]}
        config = connection.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"][0]
        expect_equal((config["Value"], config["ConfigSource"]), ("-1", 1), "the topic's retention.ms")
    expect_equal(cluster.read("orders"), [b"plain", b"single", b"cluster"], "values")
