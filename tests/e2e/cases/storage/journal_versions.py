"""This broker and the last release replay each other's commit journals."""

import os

from tests.e2e.case import case, expect_equal
from tests.support import brokers, journals, kafka_codec, released
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_TOPIC, _PARTITIONS = "orders", 4
_SETTINGS = {"pelton.shards": 2}
# The broker syncs the segments of an idle journal after a second, so a stalled test can find nothing to cut.
_ATTEMPTS, _REQUESTS = 10, 30


class _Node:
    """A broker that changes its binary, and the values that it has acknowledged for each partition."""

    def __init__(self, broker, topic_id):
        self.broker, self._topic_id = broker, topic_id
        self._values = [[] for _ in range(_PARTITIONS)]

    def start_and_compare(self, binary):
        self.broker.binary = binary
        with Connection(self.broker.start().port) as connection:
            for partition, values in enumerate(self._values):
                connection.wait_for_leader(self._topic_id, partition)
                found = [batch["records"][0][4] for batch in connection.read_log(self._topic_id, partition)]
                expect_equal(found, values, f"values of {_TOPIC}-{partition} in {binary}")

    def produce(self):
        with Connection(self.broker.port) as connection:
            for _ in range(_REQUESTS):
                for partition, values in enumerate(self._values):
                    value = os.urandom(8)
                    result = connection.produce(self._topic_id, partition, kafka_codec.batch([(None, value)]))
                    expect_equal((result["ErrorCode"], result["BaseOffset"]), (0, len(values)), "error and offset")
                    values.append(value)

    def kill_with_live_entries(self):
        """Removes the unsynced ends of the segments too, so that only a replay can bring those records back."""
        for _ in range(_ATTEMPTS):
            self.produce()
            self.broker.kill9()
            if journals.cut_unsynced_tails(self.broker.data_dir, _TOPIC):
                return
            self.start_and_compare(self.broker.binary)
        raise AssertionError("the segments were always synced before the kill")


def _upgrade_and_go_back(node):
    """The node must be running the last release."""
    release, current = node.broker.binary, brokers.pelton_binary()
    node.kill_with_live_entries()
    node.start_and_compare(current)

    node.kill_with_live_entries()
    node.start_and_compare(release)

    node.kill_with_live_entries()
    node.start_and_compare(current)

    node.produce()
    node.broker.stop()
    node.start_and_compare(release)
    node.produce()
    node.broker.stop()


@case(brokers=("pelton",), long=True)
def single_node(context):
    broker = context.own_unstarted()
    broker.binary = released.broker_binary()
    with Connection(broker.start(brokers.NO_RETENTION | context.overrides | _SETTINGS).port) as connection:
        topic_id = connection.create_topic(_TOPIC, _PARTITIONS)
    _upgrade_and_go_back(_Node(broker, topic_id))


@case(brokers=("pelton",), long=True)
def cluster_member(context):
    """The member has the only replicas, so no other broker can return a lost record."""
    cluster = own_cluster(context, 1, _SETTINGS, start=False)
    cluster.brokers[1].binary = released.broker_binary()
    topic_id = cluster.start().create_topic(_TOPIC, _PARTITIONS)
    _upgrade_and_go_back(_Node(cluster.brokers[1], topic_id))
