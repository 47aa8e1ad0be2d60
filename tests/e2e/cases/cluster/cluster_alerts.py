"""The shipped alerts on real scrapes of a cluster: a healthy state, and the faults that no other case creates."""

import time

from tests.e2e.case import case
from tests.e2e.cases.monitoring.alert_states import group_work
from tests.support import alerts, kafka_directory, metrics, share_member, transactional
from tests.support.cluster import own_cluster
from tests.support.scripted_follower import SESSION_MS, ScriptedFollower

_PELTON = ("pelton",)


def _await_positive(cluster, node, name, **labels):
    cluster.until(lambda: sum(metrics.select(metrics.page(node), name, **labels).values()), bool, name)


def _stall_share_group_on_other_broker(cluster, coordinator):
    """The share coordinator has no replica of the topic, so it reports no lag. The group is at the end afterwards."""

    def move_to(offset):
        topics = [{"TopicName": "jobs", "Partitions": [{"PartitionIndex": 0, "StartOffset": offset}]}]
        with coordinator.connect() as connection:
            transactional.checked_calls(connection)("AlterShareGroupOffsets", 0, {"GroupId": "idle", "Topics": topics})

    cluster.create_topic("jobs", [[2]])
    cluster.produce("jobs", [b"v"] * 10)
    move_to(4)
    cluster.move_leader("__share_group_state", 1)
    _await_positive(cluster, cluster.brokers[1], "kafka_sharegroup_start_offset")
    stalled = cluster.until(
        lambda: alerts.scrape(*cluster.brokers.values()),
        lambda pages: alerts.total(pages, "kafka_sharegroup_lag") == 0,
        "the former share coordinator to report no lag",
    )
    alerts.expect_firing("PeltonShareGroupStalled", stalled)
    move_to(10)


@case(brokers=_PELTON)
def healthy_then_faulty(context):
    """After a share group has caught up, three brokers under load raise no alert. Then a follower hangs, a leader
    refuses connections, and the copy of the metadata cannot be written. No session or lag time ends these faults."""
    settings = {"replica.lag.time.max.ms": SESSION_MS} | share_member.QUICK_ASSIGNMENT
    # With one partition, a coordinator serves all groups or all transactional ids.
    for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"):
        settings[f"{topic}.num.partitions"] = 1
    cluster = own_cluster(context, 3, settings, session_ms=SESSION_MS)
    node = cluster.coordinator("readers")
    _stall_share_group_on_other_broker(cluster, node)
    cluster.coordinator("writer", transaction=True)
    cluster.move_leader("__transaction_state", node.id)
    second, third = (each for each in cluster.brokers.values() if each is not node)
    topic_id = cluster.create_topic("orders", [[node.id, second.id, third.id]], {"min.insync.replicas": 2})
    cluster.create_topic("clicks", 3)
    with node.connect() as connection:
        use_groups = group_work(connection, "orders", topic_id)

        def work():
            use_groups()
            for partition in range(3):
                cluster.produce("clicks", [b"v"], partition)

        work()
        cluster.await_in_sync()
        _await_positive(cluster, node, "kafka_quorum_voters")
        alerts.expect_quiet(work, *cluster.brokers.values())

    cluster.create_topic("pair", [[node.id, second.id]])
    cluster.produce("pair", [b"replicated"])
    second.pause()
    cluster.produce("pair", [b"waits"], acks=1, node=node)
    for name in ("pelton-metadata-copy", "pelton-metadata-copy.part"):
        (node.data_dir / name).unlink(missing_ok=True)
        (node.data_dir / name).mkdir()
    cluster.create_topic("unreachable", [[ScriptedFollower(cluster, 4).id, node.id]], wait=False)
    _await_positive(cluster, node, "kafka_follower_failed_partitions")
    _await_positive(cluster, node, "kafka_replica_lag_seconds", replica=str(second.id))
    _await_positive(cluster, node, "pelton_metadata_copy_lag_seconds")
    first = alerts.scrape(node)
    time.sleep(1)
    wanted = ["PeltonReplicaLagging", "PeltonReplicationFailing", "PeltonMetadataCopyOutdated"]
    ages = ["kafka_replica_lag_seconds", "pelton_metadata_copy_lag_seconds"]
    alerts.expect_firing(wanted, first, alerts.scrape(node), moving=ages)


@case(long=True, brokers=_PELTON)
def newer_metadata(context):
    """The controller's log raises metadata.version to the next level, which only the controller supports."""
    cluster = own_cluster(context, 1, controller_overrides={"unstable.feature.versions.enable": "true"})
    node, controller = cluster.brokers[1], cluster.controllers[0]
    healthy = alerts.scrape(node)
    features = node.call("ApiVersions", 4, {"ClientSoftwareName": "script", "ClientSoftwareVersion": "1"})
    (level,) = (row["MaxVersion"] for row in features["SupportedFeatures"] if row["Name"] == "metadata.version")
    controller.stop()
    upgrade = kafka_directory.record("FeatureLevelRecord", Name="metadata.version", FeatureLevel=level + 1)
    kafka_directory.MetadataSegment(controller.data_dir).append(upgrade)
    controller.start()
    _await_positive(cluster, node, "kafka_metadata_errors_total")
    alerts.expect_firing("PeltonMetadataErrors", healthy, alerts.scrape(node), once=True)
