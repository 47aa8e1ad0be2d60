"""Log directories with state that Pelton does not support are refused unchanged, or are opened with a warning."""

import shutil
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import brokers, kafka_tools, log_tool, metrics, processes
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.kafka_directory import (
    BOOTSTRAP,
    FIRST_SEGMENT,
    GOLDEN,
    METADATA_LOG,
    KafkaDirectory,
    MetadataSegment,
    digest,
    record,
    uuid_text,
)

_OUT_OF_RANGE, _INVALID_CONFIG, _STORAGE_ERROR = 1, 40, 56
_TOPIC_RESOURCE = 2
_KRAFT_VERSION, _KRAFT_VOTERS = 5, 6
_FUTURE = "orders-0." + "0" * 32 + "-future"
_CLUSTER, _TIERED = "multi-node cluster", "uses tiered storage"


def _expect_refusal(context, directories, *texts):
    """Pelton exits with 1, logs all the texts, and changes nothing in any of the directories."""
    broker = context.own_unstarted()
    broker.overrides = context.overrides | {"log.dirs": ",".join(map(str, directories))}
    before = digest(*directories)
    ended = processes.run(broker.command(), timeout=20, check=False)
    output = ended.stdout + ended.stderr
    expect(ended.returncode == 1 and all(text in output for text in texts), f"{texts}: {ended.returncode}, {output}")
    expect_equal(digest(*directories), before, f"files after the refusal with {texts}")


def _start(context, path):
    return context.own_unstarted().start(context.overrides, data_dir=path)


def _kafka_directory(context):
    return KafkaDirectory(context.folder("kafka"))


def _produce(connection, topic_id, partition=0):
    records = batch([(b"k", b"v")], timestamp=int(time.time() * 1000))
    return connection.produce(topic_id, partition, records)["ErrorCode"]


def _expect_records(broker, topic_id, count):
    with Connection(broker.port) as connection:
        expect_equal(connection.fetch(topic_id, 0, 0, max_wait=0)["HighWatermark"], count, "records")


def _tiering(topic, value):
    return record(
        "ConfigRecord", ResourceType=_TOPIC_RESOURCE, ResourceName=topic, Name="remote.storage.enable", Value=value
    )


def _other_broker():
    return record("RegisterBrokerRecord", BrokerId=2)


@case(brokers=("pelton",))
def tiered_storage_of_apache_kafka(context):
    """The directory is refused while the topic is tiered, and also while remote segments may be left."""
    plugin = context.folder("plugin")
    source = processes.ROOT / "tests" / "support" / "NoRemoteStorage.java"
    javac = ["javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none"]
    processes.run([*javac, "-cp", kafka_tools.classpath(), "-d", plugin, source], timeout=120)
    kafka = context.own(
        {
            "remote.log.storage.system.enable": "true",
            "remote.log.storage.manager.class.name": "NoRemoteStorage",
            "remote.log.storage.manager.class.path": f"{plugin}/",
            "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "remote.log.manager.task.interval.ms": 100,
            "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            "rlmm.config.remote.log.metadata.topic.min.isr": 1,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
        },
        kind="kafka",
    )
    last_tiered = {
        "ReplicaId": -1,
        "TimeoutMs": 10000,
        "Topics": [{"Name": "tiered", "Partitions": [{"Timestamp": -5}]}],
    }
    with Connection(kafka.port) as connection:
        topic_id = connection.create_topic("tiered", configs={"remote.storage.enable": "true", "segment.ms": 1})
        for timestamp in (int(time.time() * 1000) + 10 * step for step in range(3)):
            expect_equal(
                connection.produce(topic_id, 0, batch([(b"k", b"v")], timestamp=timestamp))["ErrorCode"], 0, ""
            )
        # A shutdown during a copy would take 30 s.
        await_that(
            lambda: connection.call("ListOffsets", 10, last_tiered)["Topics"][0]["Partitions"][0]["Offset"] == 1,
            "the two closed segments were not copied",
        )
    kafka.stop()
    _expect_refusal(context, [kafka.data_dir, context.folder("empty")], _TIERED, "topic tiered has remote.storage")
    MetadataSegment(kafka.data_dir).append(_tiering("tiered", "false"))
    _expect_refusal(context, [kafka.data_dir], _TIERED, "__remote_log_metadata-0 is not empty")


@case(brokers=("pelton",))
def cluster_and_acls_of_apache_kafka(context):
    """A second registered broker is refused. Once it is unregistered, the directory opens and its ACL is reported."""
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    kafka = context.own({"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}, kind="kafka")
    acl = {"ResourceType": _TOPIC_RESOURCE, "ResourceName": "secret", "Principal": "User:a", "Host": "*"}
    with Connection(kafka.port) as connection:
        topic_id = connection.create_topic("secret")
        expect_equal(_produce(connection, topic_id), 0, "produce")
        created = connection.call("CreateAcls", 3, {"Creations": [acl | {"Operation": 3, "PermissionType": 3}]})
        expect_equal(created["Results"][0]["ErrorCode"], 0, "CreateAcls")
        features = connection.call("ApiVersions", 4, {"ClientSoftwareName": "t", "ClientSoftwareVersion": "1"})
    supported = [
        {"Name": row["Name"], "MinSupportedVersion": row["MinVersion"], "MaxSupportedVersion": row["MaxVersion"]}
        for row in features["SupportedFeatures"]
    ]
    registration = {"BrokerId": 2, "ClusterId": brokers.CLUSTER_ID, "IncarnationId": b"i" * 16, "Features": supported}
    with Connection(kafka.controller_port) as connection:
        registered = connection.call("BrokerRegistration", 4, registration | {"Rack": None, "LogDirs": [b"d" * 16]})
        expect_equal(registered["ErrorCode"], 0, "BrokerRegistration")
    kafka.kill9()
    _expect_refusal(context, [kafka.data_dir], _CLUSTER, "broker 2 is registered", "copy the records with a client")
    MetadataSegment(kafka.data_dir).append(record("UnregisterBrokerRecord", BrokerId=2))
    broker = _start(context, kafka.data_dir)
    await_log(broker, "holds ACLs (1), which are preserved but not enforced")
    _expect_records(broker, topic_id, 1)


@case(brokers=("pelton",))
def formatted_for_three_controllers(context):
    kafka = context.own_unstarted("kafka")
    settings = brokers.combined_mode_properties(kafka)
    del settings["controller.quorum.voters"]
    settings["controller.quorum.bootstrap.servers"] = f"127.0.0.1:{kafka.controller_port}"
    brokers.write_properties(kafka.properties, settings)
    voters = ",".join(f"{node}@127.0.0.1:{9000 + node}:{uuid_text(bytes([node]) * 16)}" for node in (1, 2, 3))
    kafka_tools.run(
        "kafka-storage", "format", "-t", brokers.CLUSTER_ID, "-c", kafka.properties, "--initial-controllers", voters
    )
    _expect_refusal(context, [kafka.data_dir], _CLUSTER, "the controller quorum has the voters")


@case(brokers=("pelton",), smoke=True)
def unsupported_metadata(context):
    """Each directory also has a torn metadata tail and a stray, which an accepted startup would clean up."""
    topic_id = _kafka_directory(context).topic_id
    for value, *texts in (
        (_tiering("orders", " TRUE"), _TIERED),
        (_other_broker(), _CLUSTER, "broker 2"),
        (record("RegisterControllerRecord", ControllerId=3), _CLUSTER, "controller 3"),
        (record("PartitionChangeRecord", PartitionId=1, TopicId=topic_id, Replicas=[1, 2]), "orders-1 has replicas"),
        (record("ZkMigrationStateRecord", ZkMigrationState=1), "unfinished migration from ZooKeeper"),
        (record("FeatureLevelRecord", Name="metadata.version", FeatureLevel=99), "metadata.version 99 is newer"),
        (record("FeatureLevelRecord", Name="future.version", FeatureLevel=1), "future.version is at level 1"),
        (record("FeatureLevelRecord", Name="group.version", FeatureLevel=9), "group.version is at level 9"),
        (bytes([1, 99, 0, 0]), "record type 99 is unknown"),
        (bytes([1, 2, 9, 0]), "version 9 of record type 2 is unknown"),
    ):
        directory = _kafka_directory(context)
        directory.log.append(value)
        directory.log.path.write_bytes(directory.log.path.read_bytes() + b"torn")
        directory.add_partition("stray-0", b"s" * 16)
        _expect_refusal(context, [directory.path, context.folder("empty")], *texts)


@case(brokers=("pelton",))
def other_quorums(context):
    for voters in ((1, 2, 3), (7,)):  # The second is the directory of a node that is only a broker.
        directory = _kafka_directory(context)
        directory.set_voters(*voters)
        _expect_refusal(context, [directory.path], _CLUSTER, f"voters {list(voters)}")
    directory = _kafka_directory(context)
    directory.log.append_control(_KRAFT_VOTERS, "VotersRecord", Voters=[{"VoterId": 1}, {"VoterId": 2}])
    _expect_refusal(context, [directory.path], _CLUSTER, "voters [1, 2]")
    directory = _kafka_directory(context)
    directory.log.append_control(_KRAFT_VERSION, "KRaftVersionRecord", KRaftVersion=2)
    _expect_refusal(context, [directory.path], "kraft.version is at level 2")
    zookeeper = context.folder("zookeeper")
    (zookeeper / "meta.properties").write_text("version=0\nbroker.id=1\n")
    _expect_refusal(context, [zookeeper], "ZooKeeper mode")
    _expect_refusal(context, [_kafka_directory(context).path, zookeeper], "ZooKeeper mode")


@case(brokers=("pelton",))
def formatted_by_a_newer_release(context):
    directory = _kafka_directory(context)
    directory.log.path.unlink()
    shutil.rmtree(directory.path / "orders-0")
    newer = record("FeatureLevelRecord", Name="metadata.version", FeatureLevel=99)
    (directory.metadata / BOOTSTRAP).write_bytes(batch([(None, newer)]))
    _expect_refusal(context, [directory.path], "metadata.version 99 is newer")


@case(brokers=("pelton",))
def unused_features_are_accepted(context):
    """Tiered storage that no topic has used and a finished migration are harmless. Stored users are reported."""
    directory = _kafka_directory(context)
    user = [{"EntityType": "user", "EntityName": "ann"}]
    directory.log.append(
        record("ZkMigrationStateRecord", ZkMigrationState=3),
        record("UserScramCredentialRecord", Name="alice"),
        record("DelegationTokenRecord", TokenId="token"),
        record("ClientQuotaRecord", Entity=user, Key="producer_byte_rate", Value=1.0),
    )
    cache = directory.path / "remote-log-index-cache"
    cache.mkdir()
    (cache / "0_index").touch()
    _expect_refusal(context, [directory.path], _TIERED, "remote-log-index-cache is not empty")
    (cache / "0_index").unlink()
    broker = _start(context, directory.path)
    await_log(broker, "delegation tokens (1)")
    expect(broker.log_file.read_text().count("not enforced") == 1, "a warning about SCRAM users or quotas")
    expect("ACLs" not in broker.log_file.read_text(), "a warning about ACLs that do not exist")
    _expect_records(broker, directory.topic_id, 1)


@case(brokers=("pelton",))
def taken_over_by_an_earlier_release(context):
    """Release 0ab409d accepted such directories and acknowledged records. They open until Apache Kafka runs again."""
    directory = _kafka_directory(context)
    directory.set_voters(1, 2, 3)
    directory.log.append(_other_broker(), _tiering("orders", "true"))
    pelton = [{"Name": "metadata.version", "MinSupportedVersion": 7, "MaxSupportedVersion": 33}]
    directory.log.append(
        record("RegisterBrokerRecord", BrokerId=1, BrokerEpoch=directory.log.end()[0], Features=pelton)
    )
    for count, end in ((1, brokers.Broker.kill9), (2, brokers.Broker.stop)):
        broker = _start(context, directory.path)
        await_log(broker, _CLUSTER, _TIERED, "Pelton has served it before")
        _expect_records(broker, directory.topic_id, count)
        with Connection(broker.port) as connection:
            expect_equal(_produce(connection, directory.topic_id), 0, "produce")
        end(broker)
    directory.log.append(record("RegisterBrokerRecord", BrokerId=1, BrokerEpoch=directory.log.end()[0]))
    _expect_refusal(context, [directory.path], _CLUSTER)


@case(brokers=("pelton",))
def tiering_cannot_be_added(context):
    """No request enables tiered storage, and a directory in which another program did so is refused."""
    broker = context.own()
    setting = {"Name": "remote.storage.enable", "Value": "true"}
    resource = {"ResourceType": _TOPIC_RESOURCE, "ResourceName": "plain", "Configs": [setting]}
    topic = {"Name": "new", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": [setting]}
    with Connection(broker.port) as connection:
        connection.create_topic("plain")
        results = [
            connection.call("CreateTopics", 7, {"timeoutMs": 30000, "Topics": [topic]})["Topics"][0],
            connection.call("AlterConfigs", 2, {"Resources": [resource]})["Responses"][0],
            connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"][0],
        ]
        expect_equal([result["ErrorCode"] for result in results], [_INVALID_CONFIG] * 3, "enabling tiered storage")
        expect_equal(_produce(connection, connection.create_topic("__remote_log_metadata")), 0, "produce")
    broker.stop()
    broker.start()  # A client's choice of a topic name must not prevent a restart.
    broker.kill9()
    MetadataSegment(broker.data_dir).append(_tiering("plain", "true"))
    _expect_refusal(context, [broker.data_dir], _TIERED, "topic plain")


@case(brokers=("pelton",))
def lost_metadata_log(context):
    """Partitions with records are not renamed as strays because the metadata log is gone, empty or damaged."""
    for lose in (
        lambda directory: shutil.rmtree(directory.metadata),
        lambda directory: directory.log.path.write_bytes(b""),
        lambda directory: directory.log.path.write_bytes(directory.log.path.read_bytes().replace(b"orders", b"ORDERS")),
    ):
        directory = _kafka_directory(context)
        (directory.path / ".kafka_cleanshutdown").unlink()
        lose(directory)
        _expect_refusal(context, [directory.path], "orders-0 holds records of an unknown topic")
        shutil.move(directory.path / "orders-0", context.folder("aside"))
        _start(context, directory.path).stop()


@case(brokers=("pelton",))
def damaged_metadata_snapshot(context):
    directory = _kafka_directory(context)
    (directory.path / ".kafka_cleanshutdown").unlink()
    (directory.metadata / "quorum-state").unlink()
    log = (GOLDEN / "apache_kafka_4.4.0_snapshots.log").read_bytes()
    snapshot = (GOLDEN / "apache_kafka_4.4.0_251-2.checkpoint").read_bytes()
    snapshot_file = directory.metadata / f"{251:020}-{2:010}.checkpoint"
    directory.log.path.write_bytes(log)
    snapshot_file.write_bytes(snapshot[: 12 + int.from_bytes(snapshot[8:12])])
    _expect_refusal(context, [directory.path], "the snapshot is incomplete")
    snapshot_file.write_bytes(snapshot)
    directory.log.path.write_bytes(log[:70] + bytes([log[70] ^ 1]) + log[71:])
    _expect_refusal(context, [directory.path], "has no valid batch for offset 0")
    directory.log.path.write_bytes(log)
    _start(context, directory.path).stop()  # The lost quorum-state is rewritten with the log's leader epoch.
    expect('"leaderEpoch":2' in (directory.metadata / "quorum-state").read_text(), "the epoch in quorum-state")


@case(brokers=("pelton",))
def unreported_acceptance_of_a_metadata_loss(context):
    """Recovery would truncate the log at the damage, which a marker allows only after a report."""
    directory = _kafka_directory(context)
    (directory.path / ".kafka_cleanshutdown").unlink()
    (directory.metadata / "quorum-state").unlink()
    shutil.rmtree(directory.path / "orders-0")  # Records of an unknown topic would cause another refusal.
    shutil.copy(GOLDEN / "apache_kafka_4.4.0_251-2.checkpoint", directory.metadata / f"{251:020}-{2:010}.checkpoint")
    directory.log.path.write_bytes((GOLDEN / "apache_kafka_4.4.0_snapshots.log").read_bytes())
    log_tool.flip(directory.log.path, 70)
    damaged = directory.log.path.read_bytes()
    marker = directory.metadata / "accept-data-loss"
    _expect_refusal(context, [directory.path], "has no valid batch for offset 0", f"{marker} to have the loss reported")
    marker.touch()
    try:
        _start(context, directory.path)
    except AssertionError as refusal:
        expect("from offset 0 to the end of the log" in str(refusal), str(refusal))
    expect(directory.log.path.read_bytes() == damaged and not marker.exists(), "the first marker has been applied")
    marker.touch()
    broker = _start(context, directory.path)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("later")
        expect_equal(_produce(connection, topic_id), 0, "the error of a write")
    broker.kill9()
    _expect_records(broker.start(), topic_id, 1)
    expect((directory.metadata / f"{0:020}.log.from-0.cut").read_bytes() == damaged, "the kept bytes differ")


@case(brokers=("pelton",))
def other_directories_stay(context):
    """An unfinished replica move and a directory that is only named like a partition are left as they are."""
    directory = _kafka_directory(context)
    future, backup = directory.path / _FUTURE, directory.path / "backup-0"
    (directory.path / "orders-0").rename(future)
    backup.mkdir()
    (backup / "notes.txt").write_text("not a partition")
    _expect_refusal(context, [directory.path], "is the only copy of orders-0")
    shutil.copytree(future, directory.path / "orders-0")
    before = digest(future, backup)
    broker = _start(context, directory.path)
    await_log(broker, "unfinished replica move", "backup-0 is named like a partition")
    _expect_records(broker, directory.topic_id, 1)
    topic = {"Name": "backup", "NumPartitions": 1, "ReplicationFactor": 1}
    with Connection(broker.port) as connection:
        created = connection.call("CreateTopics", 7, {"timeoutMs": 30000, "Topics": [topic]})
        expect_equal(created["Topics"][0]["ErrorCode"], _STORAGE_ERROR, "a topic whose place is taken")
    broker.stop()
    expect_equal(digest(future, backup), before, "the other directories")


@case(brokers=("pelton",))
def unmounted_disk(context):
    """The empty mount point stays unformatted and counts as offline, until the disk is back or is declared new."""
    broker = context.own_unstarted()
    mount_point, disk = context.folder("mount"), context.folder("away") / "disk"
    broker.start(context.overrides | metrics.listener() | {"log.dirs": f"{broker.data_dir},{mount_point}"})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("spread", 2)
        expect_equal([_produce(connection, topic_id, number) for number in (0, 1)], [0, 0], "produce")
    broker.stop()

    def expect_startup(offline, errors):
        broker.start()
        expect_equal(metrics.value(broker, "kafka_offline_log_directories"), offline, "offline directories")
        if offline:
            report = log_tool.cluster_status(broker.bootstrap)
            expect("Repair or mount their log directory" in report and "--unclean" not in report, report)
        with Connection(broker.port) as connection:
            expect_equal(sorted(_produce(connection, topic_id, number) for number in (0, 1)), errors, "produce")
            expect_equal(_produce(connection, connection.create_topic(context.topic(), 2), 1), 0, "a new topic")
        broker.stop()

    mount_point.rename(disk)
    expect_startup(1, [0, _STORAGE_ERROR])
    mount_point.mkdir()
    expect_startup(1, [0, _STORAGE_ERROR])
    await_log(broker, f"create the empty file {mount_point}/meta.properties")
    expect_equal(list(mount_point.iterdir()), [], "files in the mount point")
    disk.rename(mount_point)
    expect_startup(0, [0, 0])
    shutil.rmtree(mount_point)
    mount_point.mkdir()
    (mount_point / "meta.properties").touch()
    expect_startup(0, [0, _STORAGE_ERROR])


@case(brokers=("pelton",))
def damaged_checkpoints(context):
    """A wrong count is logged and loses no entry: deleted records stay deleted, and damage is not truncated."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("counted", 2)
        expect_equal([_produce(connection, topic_id, number) for number in (0, 0, 1, 1)], [0] * 4, "produce")
        deletion = {"Name": "counted", "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}
        connection.call("DeleteRecords", 2, {"Topics": [deletion], "TimeoutMs": 30000})
    broker.stop()
    for path in [broker.data_dir / ".kafka_cleanshutdown", *broker.data_dir.glob(".durable-offsets-*")]:
        path.unlink()
    starts, points = (broker.data_dir / f"{name}-offset-checkpoint" for name in ("log-start", "recovery-point"))
    intact = starts.read_text()
    for path in (starts, points):
        path.write_text("0\n77\n" + path.read_text().split("\n", 2)[2] + "counted 0 0")
    segment = broker.data_dir / "counted-1" / FIRST_SEGMENT
    damaged = segment.read_bytes()[:-1]
    segment.write_bytes(damaged)
    broker.start()
    await_log(broker, f"{starts} is damaged", f"{points} is damaged")
    with Connection(broker.port) as connection:
        errors = [connection.fetch(topic_id, number, 0, max_wait=0)["ErrorCode"] for number in (0, 1)]
    expect_equal(errors, [_OUT_OF_RANGE, _STORAGE_ERROR], "fetching the deleted record and the damaged partition")
    broker.stop()
    expect_equal((segment.read_bytes(), starts.read_text()), (damaged, intact), "the segment and the log starts")


@case(brokers=("pelton",))
def missing_metadata_segment(context):
    """The topics that a missing segment created must not be taken for deleted after a clean shutdown."""
    directory = _kafka_directory(context)
    broker = _start(context, directory.path)
    broker.stop()
    gap = directory.log.end()[0] + 5
    later = batch([(None, record("NoOpRecord"))], base_offset=gap, leader_epoch=1)
    (directory.path / METADATA_LOG / f"{gap:020}.log").write_bytes(later)
    ended = processes.run(broker.command(), timeout=20, check=False)
    output = ended.stdout + ended.stderr
    expect(ended.returncode == 1 and f"to {gap - 1} are missing" in output, f"{ended.returncode}, {output}")


@case(brokers=("pelton",))
def unreadable_stored_settings(context):
    """Each setting that is still unreadable at the end of the log gets a warning."""
    directory = _kafka_directory(context)
    settings = [
        (_TOPIC_RESOURCE, "orders", "segment.ms", "corrected-later"),
        (_TOPIC_RESOURCE, "orders", "segment.ms", "60000"),
        (_TOPIC_RESOURCE, "orders", "retention.ms", "-2"),
        (4, "", "log.retention.bytes", "1T"),
        (16, "all", "interval.ms", "often"),
        (32, "jobs", "share.auto.offset.reset", "oldest"),
        (32, "readable", "share.auto.offset.reset", "by_duration:pt1h"),
    ]
    for kind, resource, key, value in settings:
        directory.log.append(record("ConfigRecord", ResourceType=kind, ResourceName=resource, Name=key, Value=value))
    user = [{"EntityType": "user", "EntityName": "ann"}]
    directory.log.append(record("ClientQuotaRecord", Entity=user, Key="future_rate", Value=5.0))
    broker = _start(context, directory.path)
    await_log(
        broker,
        'Topic orders: cannot read the stored value retention.ms=-2: must be at least -1; the safe value "-1"',
        'log.retention.bytes=1T: not a whole number; the safe value "-1"',
        "interval.ms=often: not a whole number; the default",
        'the safe value "earliest"',
        "future_rate=5 is not enforced",
    )
    broker.stop()
    log = broker.log_file.read_text()
    expect("corrected-later" not in log and "pt1h" not in log, log)
