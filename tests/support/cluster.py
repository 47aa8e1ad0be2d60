"""A KRaft cluster of Apache Kafka controllers and Pelton or Apache Kafka brokers.

    cluster = own_cluster(context)                  # or shared_cluster(context), if no node is stopped or reconfigured
    cluster.create_topic("orders", [[1, 2, 3]], {"min.insync.replicas": 2})
    cluster.produce("orders", [b"one", b"two"])
    cluster.brokers[1].kill9()                      # cluster_nodes.py has the other operations on a node
    cluster.await_leader("orders", 2)
    expect_equal(cluster.read("orders"), [b"one", b"two"], "values")
    cluster.brokers[1].start()
    cluster.await_isr("orders", {1, 2, 3})
    cluster.await_identical("orders")

The helpers start no JVM. They send changes straight to the active controller, so they do not test forwarding. A wait
for metadata ends when all running brokers agree, or those whose ids are in `seen_by`.
"""

import pathlib
import re
import time

from tests.e2e.case import expect, expect_equal
from tests.support import brokers, kafka_codec, kraft, quick_run
from tests.support.cluster_nodes import Controller, Member
from tests.support.hand_made import CONTROL
from tests.support.transactional import error_codes, whole_batches

TOPIC, BROKER = 2, 4  # These are the resource types of IncrementalAlterConfigs.
_NOT_CONTROLLER = 41
_PREFERRED_LEADER_NOT_AVAILABLE = 80
_ELECTION_NOT_NEEDED = 84


def own_cluster(context, kinds=3, overrides=None, *, start=True, **options):
    """Returns a cluster that ends with the case. `kinds` is a list such as ["pelton", "kafka"], or a number of brokers
    of the kind under test. The options are those of Cluster."""
    kinds = [context.kind] * kinds if isinstance(kinds, int) else kinds
    cluster = context.adopt(Cluster(context.folder("cluster"), kinds, context.overrides | (overrides or {}), **options))
    return cluster.start() if start else cluster


def shared_cluster(context):
    """Returns three brokers that the cases of a lane share. Broker N is in the rack "rack-N". Their sessions are long,
    so that an overloaded machine does not move leaders."""
    quick_run.needs("a JVM")
    if context.cluster is None:
        context.cluster = Cluster(context.folder("cluster"), [context.kind] * 3, context.overrides, session_ms=60_000)
        for node in context.cluster.brokers.values():
            node.overrides["broker.rack"] = f"rack-{node.id}"
        context.cluster.start()
    return context.cluster


class Cluster:
    """`brokers` maps the ids 1, 2, ... to nodes, and `controllers` is a list. Nodes can be adjusted before start().

    `session_ms` is the time until a silent broker is fenced and a restarted one can register. `format_arguments` go
    to kafka-storage.sh. A dynamic quorum costs a JVM start per controller."""

    def __init__(
        self,
        work_dir,
        kinds,
        overrides=None,
        *,
        controllers=1,
        controller_overrides=None,
        session_ms=4000,
        format_arguments=(),
        dynamic_quorum=False,
        cluster_id=brokers.CLUSTER_ID,
    ):
        self.work_dir, self.id = pathlib.Path(work_dir), cluster_id
        self.session_ms, self.dynamic_quorum = session_ms, dynamic_quorum
        self.format_arguments = list(format_arguments)
        self.controllers = [
            Controller(self, kraft.FIRST_CONTROLLER_ID + index, "controller", controller_overrides or {})
            for index in range(controllers)
        ]
        self.brokers = {}
        self._overrides = overrides or {}
        for kind in kinds:
            self.add_broker(kind)

    def add_broker(self, kind, overrides=None):
        """Returns a further broker, which has not started."""
        node_id = len(self.brokers) + 1
        self.brokers[node_id] = Member(self, node_id, kind, self._overrides | (overrides or {}))
        return self.brokers[node_id]

    def common_settings(self):
        addresses = {node.id: node.bootstrap for node in self.controllers}
        dynamic = {"controller.quorum.bootstrap.servers": ",".join(addresses.values())}
        quorum = dynamic if self.dynamic_quorum else kraft.static_quorum(addresses)
        return quorum | {"broker.session.timeout.ms": self.session_ms}

    @property
    def nodes(self):
        return [*self.controllers, *self.brokers.values()]

    @property
    def bootstrap(self):
        return ",".join(node.bootstrap for node in self.brokers.values())

    def start(self):
        """Starts every node that is down, and waits until the brokers know each other."""
        for node in [node.launch() for node in self.nodes if not node.alive()]:
            if node not in self.controllers or not self.brokers:
                node.await_ready()
        self.await_brokers(self.brokers)
        return self

    def close(self):
        for node in self.nodes:
            node.close()

    def log_tail(self):
        return "\n".join(node.log_tail() for node in self.nodes)

    def expect_no_crash(self):
        expect_equal([node.name for node in self.nodes if node.crashed()], [], "nodes that exited unexpectedly")

    def until(self, look, accept, what, seconds=90, interval=0.05):
        """Polls look() until accept() likes its result, and returns that. Connection errors are retried."""
        end = time.monotonic() + seconds
        while True:
            self.expect_no_crash()
            try:
                if accept(seen := look()):
                    return seen
            except OSError as error:
                seen = error
            if time.monotonic() > end:
                raise AssertionError(f"waited {seconds} s for {what}; last saw {seen!r:.1500}")
            time.sleep(interval)

    # Metadata.

    def running(self, ids=None):
        return [self.brokers[node_id] for node_id in ids or self.brokers if self.brokers[node_id].running()]

    def metadata(self, topics=None, node=None):
        """Returns one broker's Metadata response for these topic names, or for all topics."""
        names = None if topics is None else [{"Name": name} for name in topics]
        return (node or self.running()[0]).call("Metadata", 12, {"Topics": names, "AllowAutoTopicCreation": False})

    def topic_id(self, topic):
        return self.metadata([topic])["Topics"][0]["TopicId"]

    def partitions(self, topic, node=None):
        """Returns the topic's rows in order, with LeaderId, LeaderEpoch, ReplicaNodes, IsrNodes and OfflineReplicas."""
        return sorted(self.metadata([topic], node)["Topics"][0]["Partitions"], key=lambda row: row["PartitionIndex"])

    def leaders(self, topic):
        return [row["LeaderId"] for row in self.partitions(topic)]

    def await_brokers(self, ids, seen_by=None):
        """Waits until exactly these brokers are unfenced."""
        self.until(
            lambda: [{row["NodeId"] for row in self.metadata([], node)["Brokers"]} for node in self.running(seen_by)],
            lambda views: all(view == set(ids) for view in views),
            f"the unfenced brokers to be {sorted(ids)}",
        )

    def await_partition(self, topic, accept, what, partition=0, seen_by=None):
        """Waits until the brokers agree on the leader and accept(row) holds for each. Returns the partition's row."""
        return self.until(
            lambda: [self.partitions(topic, node)[partition : partition + 1] for node in self.running(seen_by)],
            lambda views: (
                all(views) and len({row["LeaderId"] for (row,) in views}) == 1 and all(accept(row) for (row,) in views)
            ),
            f"{what} of {topic}-{partition}",
        )[0][0]

    def await_leader(self, topic, wanted=None, partition=0, seen_by=None):
        """Waits until the broker with the id `wanted`, or any running one, leads and serves. Returns its node."""
        ids = [node.id for node in self.running(seen_by)] if wanted is None else [wanted]

        def serves(row):
            leader = row["LeaderId"]
            return leader in ids and self._offset_row(self.brokers[leader], topic, partition, -2)["ErrorCode"] == 0

        row = self.await_partition(topic, serves, f"a serving leader in {ids}", partition, seen_by)
        return self.brokers[row["LeaderId"]]

    def leader(self, topic, partition=0):
        return self.await_leader(topic, None, partition)

    def await_isr(self, topic, ids, partition=0, seen_by=None):
        self.await_partition(topic, lambda row: set(row["IsrNodes"]) == set(ids), f"the ISR {ids}", partition, seen_by)

    def await_replicas(self, topic, ids, partition=0):
        self.await_partition(topic, lambda row: row["ReplicaNodes"] == list(ids), f"the replicas {ids}", partition)

    def await_in_sync(self, seconds=120, interval=0.1):
        """Waits until every partition in the cluster has a leader and all its replicas in the ISR."""

        def lagging():
            for node in self.running():
                for topic in self.metadata(None, node)["Topics"]:
                    for row in topic["Partitions"]:
                        if row["LeaderId"] < 0 or set(row["IsrNodes"]) != set(row["ReplicaNodes"]):
                            return node.name, topic["Name"], row
            return None

        self.until(lagging, lambda found: found is None, "all replicas to be in sync", seconds, interval)

    def coordinator(self, key, transaction=False):
        """Returns the running node that coordinates a group or a transactional id. It may still be loading."""
        body = {"KeyType": int(transaction), "Key": key}
        found = self.until(
            lambda: self.running()[0].call("FindCoordinator", 3, body),
            lambda row: row["ErrorCode"] == 0 and self.brokers[row["NodeId"]].running(),
            f"the coordinator of {key}",
        )
        return self.brokers[found["NodeId"]]

    # Changes.

    def active_controller(self):
        return self.until(
            lambda: [node for node in self.controllers if node.running() and node.is_active()],
            lambda active: len(active) == 1,
            "one active controller",
        )[0]

    def change(self, api, version, body, allowed=()):
        """Sends a request to the active controller. Fails on any error code that is not in `allowed`."""
        response = self.until(
            lambda: self.active_controller().call(api, version, body),
            lambda response: _NOT_CONTROLLER not in error_codes(response),
            f"a response to {api}",
        )
        expect(error_codes(response) <= set(allowed), f"{api}: {response!r:.1500}")
        return response

    def spread(self, partitions, factor=3):
        """Returns an assignment in which the brokers lead in turn."""
        ids = list(self.brokers)
        return [[ids[(index + n) % len(ids)] for n in range(min(factor, len(ids)))] for index in range(partitions)]

    def create_topic(self, topic, assignment=1, configs=None, wait=True):
        """`assignment` lists the replicas of each partition, or is a partition count for spread(). Returns the id."""
        assignment = self.spread(assignment) if isinstance(assignment, int) else assignment
        entry = {
            "Name": topic,
            "NumPartitions": -1,
            "ReplicationFactor": -1,
            "Assignments": [{"PartitionIndex": index, "BrokerIds": list(ids)} for index, ids in enumerate(assignment)],
            "Configs": [{"Name": key, "Value": str(value)} for key, value in (configs or {}).items()],
        }
        created = self.change("CreateTopics", 7, {"timeoutMs": 60_000, "Topics": [entry]})["Topics"][0]
        for partition in range(len(assignment) if wait else 0):
            self.leader(topic, partition)
        return created["TopicId"]

    def delete_topic(self, topic):
        self.change("DeleteTopics", 5, {"TopicNames": [topic], "TimeoutMs": 60_000})
        self.until(
            lambda: [node.name for node in self.running() if self.partitions(topic, node)],
            lambda names: not names,
            f"the deletion of {topic}",
        )

    def configure(self, resource_type, name, configs):
        """Sets dynamic configuration, which the brokers apply a moment later. None deletes a key. The BROKER named ""
        is the cluster-wide default."""
        rows = [
            {"Name": key, "ConfigOperation": int(value is None), "Value": None if value is None else str(value)}
            for key, value in configs.items()
        ]
        resource = {"ResourceType": resource_type, "ResourceName": str(name), "Configs": rows}
        self.change("IncrementalAlterConfigs", 1, {"Resources": [resource]})

    def reassign(self, topic, replicas, partition=0):
        """Starts a reassignment, or cancels it if `replicas` is None. await_replicas() waits for its end."""
        topics = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Replicas": replicas}]}]
        self.change("AlterPartitionReassignments", 0, {"TimeoutMs": 60_000, "Topics": topics})

    def elect(self, topic=None, partition=0, unclean=False):
        """Runs a preferred or unclean election for one partition, or without a topic wherever it is possible."""
        topics = topic and [{"Topic": topic, "Partitions": [partition]}]
        body = {"ElectionType": int(unclean), "TopicPartitions": topics, "TimeoutMs": 60_000}
        self.change(
            "ElectLeaders", 2, body, [_ELECTION_NOT_NEEDED, *([] if topic else [_PREFERRED_LEADER_NOT_AVAILABLE])]
        )

    def move_leader(self, topic, wanted, partition=0):
        """Makes a replica the preferred leader and elects it, without stopping a broker. Returns its node."""
        row = self.await_partition(topic, lambda row: wanted in row["IsrNodes"], f"{wanted} in the ISR", partition)
        self.reassign(topic, sorted(row["ReplicaNodes"], key=lambda replica: replica != wanted), partition)
        self.elect(topic, partition)
        return self.await_leader(topic, wanted, partition)

    # Records.

    def try_produce(self, topic, values, partition=0, acks=-1, node=None, timeout_ms=50_000):
        """Sends a list of values, or an encoded batch, once to `node` or the leader. Returns the partition's result."""
        if not isinstance(values, bytes):
            values = kafka_codec.batch([(None, value) for value in values], timestamp=int(time.time() * 1000))
        topics = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": values}]}]
        body = {"Acks": acks, "TimeoutMs": timeout_ms, "TopicData": topics}
        response = (node or self.leader(topic, partition)).call("Produce", 12, body)
        return response["Responses"][0]["PartitionResponses"][0]

    def produce(self, topic, values, partition=0, acks=-1, node=None):
        """Like try_produce(), but fails on an error and returns the base offset."""
        result = self.try_produce(topic, values, partition, acks, node)
        expect(result["ErrorCode"] == 0, f"producing to {topic}-{partition}: {result}")
        return result["BaseOffset"]

    def offsets(self, topic, partition=0):
        """Returns the leader's log start offset and high watermark."""
        node = self.leader(topic, partition)
        return self._list_offset(node, topic, partition, -2), self._list_offset(node, topic, partition, -1)

    def read(self, topic, partition=0):
        """Returns the values between the leader's log start and high watermark, including aborted ones."""
        (offset, end), topic_id, values = self.offsets(topic, partition), self.topic_id(topic), []
        with self.leader(topic, partition).connect() as connection:
            while offset < end:
                fetched = self._fetch(connection, topic, topic_id, partition, offset)
                expect(fetched["Records"], f"reading {topic}-{partition} at {offset} of {end}: {fetched}")
                for batch in whole_batches(fetched["Records"]):
                    if not batch["attributes"] & CONTROL:
                        values += [record[4] for record in batch["records"] if batch["base"] + record[0] >= offset]
                    offset = batch["base"] + batch["last delta"] + 1
        return values

    def await_checkpoint(self, topic, node_id):
        """Waits until the broker has stored a high watermark above 0. Without one, it takes its replica for an
        unfinished copy after a crash."""
        path = self.brokers[node_id].data_dir / "replication-offset-checkpoint"
        self.until(lambda: path.exists() and re.search(f"(?m)^{topic} 0 [1-9]", path.read_text()), bool, "a checkpoint")

    def await_identical(self, topic, partition=0, ids=None):
        """Waits until the replicas, or the brokers in `ids`, store the same bytes from the leader's log start to their
        ends. Producers must have stopped, and the log must not have been compacted."""
        start, end = self.offsets(topic, partition)
        ids = ids or self.partitions(topic)[partition]["ReplicaNodes"]

        def difference():
            logs = {node_id: self.brokers[node_id].stored_batches(topic, partition) for node_id in ids}
            for base in sorted(set().union(*logs.values())):
                if base >= start and len({log.get(base) for log in logs.values()}) > 1:
                    return base, {node_id: log.get(base, b"")[:61].hex() for node_id, log in logs.items()}
            return None if start == end or all(logs.values()) else "an empty replica"

        self.until(difference, lambda found: found is None, f"identical replicas of {topic}-{partition}", interval=0.2)

    @staticmethod
    def _fetch(connection, _topic, topic_id, partition, offset):
        return connection.fetch(topic_id, partition, offset)

    @staticmethod
    def _offset_row(node, topic, partition, timestamp):
        topics = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": timestamp}]}]
        return node.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": topics})["Topics"][0]["Partitions"][0]

    def _list_offset(self, node, topic, partition, timestamp):
        return self.until(
            lambda: self._offset_row(node, topic, partition, timestamp),
            lambda row: row["ErrorCode"] == 0,
            f"{node.name} to list an offset of {topic}-{partition}",
        )["Offset"]
