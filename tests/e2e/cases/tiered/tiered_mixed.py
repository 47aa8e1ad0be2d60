"""Pelton and Apache Kafka with Aiven's plug-in share a store, a cluster and a data directory."""

import functools
import itertools
import json
import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, tiered, tiered_plugin
from tests.support.cluster import TOPIC, own_cluster
from tests.support.connection import Connection
from tests.support.hand_made import TRANSACTIONAL
from tests.support.transactional import (
    Producer,
    checked_calls,
    error_codes,
    read_committed,
    retry,
    wait_for_transaction_coordinators,
    wait_until_ended,
)

_KAFKA, _PELTON = 1, 2
_REQUEST_TIMED_OUT = 7
_METADATA_TOPIC = "__remote_log_metadata"
# A segment has several chunks, and the last one is shorter.
_LAYOUT = {"rsm.config.chunk.size": 300_000, "rsm.config.key.prefix": "shared/"}


class _Reader(Connection):
    """Repeats a fetch while the broker loads remote metadata or downloads records."""

    def fetch(self, topic_id, partition, offset, **options):
        def is_final(row):
            at_end = row["ErrorCode"] == 0 and offset == row["LastStableOffset"]
            return at_end or row["Records"] or row["ErrorCode"] not in (0, 9)  # 9 is REPLICA_NOT_AVAILABLE.

        return retry(lambda: Connection.fetch(self, topic_id, partition, offset, **options), is_final)


class _History:
    """Writes to a tiered partition through `leader`, and remembers what any later leader must serve."""

    def __init__(self, name, topic_id, leader, first_time):
        self.name, self.id, self.leader, self._first_time = name, topic_id, leader, first_time
        self.end = self.local_start = 0
        self._committed, self._idempotent = [], {}

    def call(self, api, version, body):
        with Connection(self.leader.port, timeout=60) as connection:
            return checked_calls(connection)(api, version, body)

    def write(self, coordinator, commit_last=False):
        """Closes three segments. One transaction spans all three, and the last one ends in the active segment."""
        with Connection(coordinator.port, timeout=60) as connection:
            outer, inner = (Producer(checked_calls(connection), f"{self.name}-{role}") for role in ("outer", "inner"))

            def end(producer, commit):
                producer.end(commit)
                wait_until_ended(connection, producer.name)
                self.end += 1

            outer.init()
            inner.init()
            self._append(2 if self.end == 0 else 1)
            self._append(1, outer, committed=False)
            self._append(2, inner)
            end(inner, True)
            self._append(1, inner, committed=False)
            end(inner, False)
            self._append(3)
            end(outer, False)
            self._append(2)
            self._append(1, inner, committed=commit_last)
            self.local_start = self.end
            self._append(1)
            end(inner, commit_last)
        self.await_only_active_segment(self.leader)

    def write_expired(self):
        """Adds a record that is older than the local retention time, so that the local log becomes empty."""
        self._append(1)
        self.local_start = self.end
        self.await_only_active_segment(self.leader)

    def await_only_active_segment(self, node):
        def bases():
            return [int(path.stem) for path in node.segments(self.name)]

        await_equal(bases, [self.local_start], f"the segments of {self.name} on {node.name}", 120)

    def verify(self):
        """Checks the committed records, and that the leader knows the producers whose batches are all remote."""
        where = f"of {self.name} on {self.leader.name}"
        await_equal(lambda: self.list_offset(tiered.LATEST, isolation=1)[1], self.end, f"the stable offset {where}")
        if self.leader.name.startswith("kafka"):  # Until then, its remote reads fail with UNKNOWN_SERVER_ERROR.
            self._await_remote_metadata()
        with _Reader(self.leader.port, timeout=60) as reader:
            values = [value for _, value in read_committed(reader, self.id)]
            expect_equal([int(value[:9]) for value in values], self._committed, f"the committed records {where}")
            expect(values == list(map(tiered.value, self._committed)), f"the values {where} are damaged")
            for offset, batch in self._idempotent.items():
                expect_equal(reader.produce(self.id, 0, batch)["BaseOffset"], offset, f"a repeated batch {where}")

    def forget_producers(self):
        self._idempotent.clear()

    def list_offset(self, timestamp, version=11, isolation=0):
        topics = [{"Name": self.name, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]
        body = {"ReplicaId": -1, "IsolationLevel": isolation, "TimeoutMs": 60_000, "Topics": topics}
        with Connection(self.leader.port, timeout=90) as connection:
            # Apache Kafka 4.4.0 occasionally reports a timeout of a remote search long before it is due.
            for _ in range(3 if self.leader.name.startswith("kafka") else 1):
                row = connection.call("ListOffsets", version, body, fit=True)["Topics"][0]["Partitions"][0]
                if row["ErrorCode"] != _REQUEST_TIMED_OUT:
                    break
        return row["ErrorCode"], row["Offset"], row["Timestamp"], row["LeaderEpoch"]

    def listed_offsets(self):
        """Returns the responses to every kind of ListOffsets, by timestamp, version and isolation level."""
        self._await_remote_metadata()
        special = itertools.product(range(-7, 0), range(6, 12), (0, 1))
        times = itertools.product(range(self._first_time, self._first_time + self.end + 5), [11], (0, 1))
        rows = {query: self.list_offset(*query) for query in (*special, *times)}
        # Apache Kafka seeks the largest timestamp only locally. Pelton must find what its searches by time find.
        if getattr(self.leader, "kind", self.leader.name) == "kafka":
            for version, isolation in itertools.product(range(7, 12), (0, 1)):
                searches = [row for query, row in rows.items() if query[0] >= 0 and query[2] == isolation]
                rows[tiered.MAX_TIMESTAMP, version, isolation] = max(searches, key=lambda row: row[2])
        return rows

    def _await_remote_metadata(self):
        await_equal(lambda: self.list_offset(tiered.LATEST_TIERED)[1], self.local_start - 1, "the last tiered offset")

    def _append(self, count, producer=None, committed=True):
        for sequence in range(count):
            fields = {"producer_id": (1 << 40) + self.end, "producer_epoch": 0, "sequence": 0}
            if producer:
                fields = {"producer_id": producer.id, "producer_epoch": producer.epoch, "sequence": sequence}
                fields["attributes"] = TRANSACTIONAL
            # The timestamps fall within each group of four offsets, so the highest one can be remote.
            timestamp = self._first_time + (self.end ^ 3)
            batch = kafka_codec.batch([(None, tiered.value(self.end))], timestamp=timestamp, **fields)
            topics = [{"Name": self.name, "PartitionData": [{"Index": 0, "Records": batch}]}]
            body = {"TransactionalId": producer and producer.name, "Acks": -1, "TimeoutMs": 50_000}
            self.call("Produce", 12, body | {"TopicData": topics})
            if committed:
                self._committed.append(self.end)
            if not producer:
                self._idempotent[self.end] = batch
            self.end += 1


def _time_after_markers():
    """Returns a time in the future, so that no search finds a marker, whose timestamp the broker chooses."""
    return int(time.time() * 1000) + 50 * 60_000


def _expect_same(responses, what):
    """`responses` has a dictionary for each kind of broker."""
    kafka, pelton = responses["kafka"], responses["pelton"]
    lines = [f"{key}: Apache Kafka {kafka[key]}, Pelton {pelton[key]}" for key in kafka if kafka[key] != pelton[key]]
    expect(not lines, "\n".join([f"{what} differs:", *lines]))


@case(long=True, brokers=("pelton",))
def one_cluster(context):
    """Two topics have the same history, but always leaders of different kinds.

    A rebuilt follower of Apache Kafka 4.4.0 discards the producer snapshot that it downloads, also in a cluster without
    Pelton. It then serves the remote part of a transaction that is aborted locally. Only Pelton's rebuilt follower
    therefore gets such a transaction, and has to know the earlier producers."""
    bucket = context.folder("bucket")
    settings = tiered_plugin.settings(bucket, 2) | _LAYOUT | {"transaction.state.log.num.partitions": 1}
    settings["log.segment.delete.delay.ms"] = 100
    switch = {"remote.log.storage.system.enable": "true"}
    cluster = own_cluster(context, ["kafka", "pelton"], settings, controller_overrides=switch, session_ms=60_000)
    coordinator, first_time = cluster.coordinator("any", transaction=True), _time_after_markers()
    twins = [
        _History(name, cluster.create_topic(name, [[node_id]], tiered.TOPIC), cluster.brokers[node_id], first_time)
        for name, node_id in (("first", _KAFKA), ("second", _PELTON))
    ]

    def compare(when):
        _expect_same({twin.leader.kind: twin.listed_offsets() for twin in twins}, f"ListOffsets {when}")

    def other(node):
        return cluster.brokers[_KAFKA + _PELTON - node.id]

    def lead_metadata(node_id):
        for partition in range(settings["rlmm.config.remote.log.metadata.topic.num.partitions"]):
            cluster.move_leader(_METADATA_TOPIC, node_id, partition)

    compare("of empty logs")
    for metadata_leader in (_PELTON, _KAFKA):
        lead_metadata(metadata_leader)
        for twin in twins:
            follower = other(twin.leader)
            twin.write(coordinator, commit_last=follower.id == _KAFKA)
            twin.verify()
            if follower.partition_dirs(twin.name):
                twin.await_only_active_segment(follower)
                cluster.reassign(twin.name, [twin.leader.id])
                await_equal(functools.partial(follower.segments, twin.name), [], "the removed replica", 120)
        compare("after uploads")
        for twin in twins:
            follower = other(twin.leader)
            cluster.reassign(twin.name, [twin.leader.id, follower.id])
            twin.leader = cluster.move_leader(twin.name, follower.id)
            if follower.id == _KAFKA:
                twin.forget_producers()
            twin.verify()
        compare("on rebuilt replicas")

    # Each leader now deletes segments that both kinds have uploaded.
    start = twins[0].local_start - 2
    for twin in twins:
        uploaders = {
            json.loads(path.read_text())["remoteLogSegmentMetadata"]["brokerId"]
            for path in tiered.objects(bucket, twin.name, ".rsm-manifest")
        }
        expect_equal(uploaders, {_KAFKA, _PELTON}, f"the uploaders of {twin.name}")
        topics = [{"Name": twin.name, "Partitions": [{"PartitionIndex": 0, "Offset": start}]}]
        twin.call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 50_000})
        _await_objects(bucket, twin, 3)
    compare("after DeleteRecords")
    for twin in twins:
        cluster.delete_topic(twin.name)
        _await_objects(bucket, twin, 0)


def _await_objects(bucket, history, count):
    what = f"the number of objects of {history.name} under {history.leader.name}"
    await_equal(lambda: len(tiered.objects(bucket, history.name)), count, what)


@case(long=True, brokers=("pelton",))
def directory_moves(context):
    settings = tiered_plugin.settings(context.folder("bucket")) | _LAYOUT
    kafka, pelton = context.own(settings, kind="kafka"), context.own_unstarted()
    history = _History("moved", tiered.Topic(kafka, "moved").id, kafka, _time_after_markers())
    past = int(time.time() * 1000) - 60_000
    drained = _History("drained", tiered.Topic(kafka, "drained", {"local.retention.ms": 1}).id, kafka, past)

    def listed_offsets():
        # The end of a log is in the current leader epoch, which a restart may raise.
        return {
            (each.name, *query): row[:3] if row[1] == each.end else row
            for each in (history, drained)
            for query, row in each.listed_offsets().items()
        }

    for broker, successor in itertools.pairwise((kafka, pelton, kafka, pelton)):
        with Connection(broker.port, timeout=60) as connection:
            wait_for_transaction_coordinators(connection)
        history.write(broker)
        drained.write_expired()
        before = listed_offsets()
        broker.stop()
        history.leader = drained.leader = successor.start(settings, data_dir=kafka.data_dir)
        history.verify()
        drained.verify()
        _expect_same({broker.name: before, successor.name: listed_offsets()}, f"ListOffsets after {broker.name}")
    pelton.stop()
    expect("a release without tiered storage" not in pelton.log_file.read_text(), "a move is taken for a downgrade")


def _topic_settings():
    yield from ({"cleanup.policy": policy} for policy in ("compact", "compact,delete", "delete", ""))
    for key in ("remote.storage.enable", "remote.log.copy.disable", "remote.log.delete.on.disable"):
        yield from ({key: text} for text in ("true", "false", "maybe"))
    yield {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}
    yield {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "cleanup.policy": "compact"}
    for unit, total, local in itertools.product(("ms", "bytes"), (-1, 0, 100), (-3, -2, -1, 0, 50, 100, 101)):
        limits = {f"retention.{unit}": total, f"local.retention.{unit}": local}
        yield limits | {"remote.log.copy.disable": "true"}
        yield from (limits | {f"remote.copy.lag.{unit}": lag} for lag in (-2, -1, 0, 50, 101))


def _validations(broker):
    """Returns the error codes for each of the settings, in new and existing topics with and without tiering."""
    codes = {}
    with Connection(broker.port, timeout=60) as connection:
        for name, base in (("plain", {}), ("tiered", {"remote.storage.enable": "true"})):
            connection.create_topic(name, 1, base)
            for configs in _topic_settings():
                rows = [{"Name": key, "Value": str(text)} for key, text in (base | configs).items()]
                topics = [{"Name": "new", "NumPartitions": 1, "ReplicationFactor": 1, "Configs": rows}]
                created = connection.call(
                    "CreateTopics", 7, {"Topics": topics, "timeoutMs": 50_000, "validateOnly": True}
                )
                codes[f"CreateTopics {name} {configs}"] = error_codes(created)
                # AlterConfigs also removes the keys that it omits.
                rows = [{"Name": key, "Value": str(text)} for key, text in configs.items()]
                body = {
                    "Resources": [{"ResourceType": TOPIC, "ResourceName": name, "Configs": rows}],
                    "ValidateOnly": True,
                }
                for api in ("IncrementalAlterConfigs", "AlterConfigs"):
                    codes[f"{api} {name} {configs}"] = error_codes(connection.call(api, 1, body))
    return codes


@case(long=True, brokers=("pelton",))
def topic_settings(context):
    codes = {
        kind: _validations(context.own(tiered_plugin.settings(context.folder("bucket")), kind=kind))
        for kind in ("kafka", "pelton")
    }
    expect(any(codes["kafka"].values()) and not all(codes["kafka"].values()), "the settings are all valid or invalid")
    _expect_same(codes, "the validation of topic settings")
