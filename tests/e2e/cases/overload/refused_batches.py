"""A batch of an idempotent producer cannot overtake one that the broker has just refused (KAFKA-15591)."""

import subprocess
import time

from tests.e2e.case import case, expect_equal
from tests.support import installs, kafka_codec
from tests.support.cluster import shared_cluster
from tests.support.connection import Connection

_PELTON = ("pelton",)
_UNKNOWN_TOPIC, _NOT_LEADER, _TOO_LARGE, _OUT_OF_ORDER = 3, 6, 10, 45

_RECREATING_PRODUCER = """
import sys
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

settings, topic = {"bootstrap.servers": sys.argv[1]}, sys.argv[2]
admin, producer = AdminClient(settings), Producer(settings | {"enable.idempotence": True})
for round_number in range(3):
    if round_number > 0:
        admin.delete_topics([topic])[topic].result()
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()
    for _ in range(2):
        producer.produce(topic, b"value", on_delivery=lambda error, message: print(error or message.offset()))
        producer.flush(60)
"""


def _batch(sequence, producer=7, epoch=0, value=b"value"):
    now = int(time.time() * 1000)
    return kafka_codec.batch(
        [(None, value)], producer_id=producer, producer_epoch=epoch, sequence=sequence, timestamp=now
    )


def _error(broker, topic, batch, partition=0):
    """Sends the batch on a new connection, which may be on any shard. `topic` is a name or an id."""
    by_name = isinstance(topic, str)
    data = {"Name" if by_name else "TopicId": topic, "PartitionData": [{"Index": partition, "Records": batch}]}
    with Connection(broker.port) as connection:
        response = connection.call("Produce", 12 if by_name else 13, {"Acks": -1, "TopicData": [data]})
    return response["Responses"][0]["PartitionResponses"][0]["ErrorCode"]


def _expect_order(broker, topic, first=0, partition=0):
    errors = [_error(broker, topic, _batch(first + step), partition) for step in (1, 2, 1, 0, 1, 2)]
    expect_equal(errors, [_OUT_OF_ORDER] * 3 + [0] * 3, "errors of the later batches, and then of all in order")


@case(brokers=_PELTON)
def on_a_single_node(context):
    broker = context.own({"pelton.shards": 2})
    with Connection(broker.port) as admin:
        for producer in (7, 8):
            expect_equal(_error(broker, "t", _batch(0, producer)), _UNKNOWN_TOPIC, "a missing topic")
        topic_id = admin.create_topic("t", configs={"max.message.bytes": 1000})
        expect_equal(_error(broker, "t", _batch(1)), _OUT_OF_ORDER, "the second batch, by name")
        expect_equal(_error(broker, "t", _batch(1, producer=9)), 0, "another producer")
        _expect_order(broker, topic_id)

        expect_equal(_error(broker, "t", _batch(5), partition=1), _UNKNOWN_TOPIC, "a missing partition")
        admin.call(
            "CreatePartitions", 3, {"TimeoutMs": 30_000, "Topics": [{"Name": "t", "Count": 3, "Assignments": None}]}
        )
        _expect_order(broker, "t", first=5, partition=1)

        expect_equal(_error(broker, "t", _batch(0, value=bytes(2000)), partition=2), _TOO_LARGE, "a large batch")
        _expect_order(broker, "t", partition=2)

        admin.call("DeleteTopics", 5, {"TimeoutMs": 30_000, "TopicNames": ["t"]})
        expect_equal(_error(broker, "t", _batch(3)), _UNKNOWN_TOPIC, "a deleted topic")
        admin.create_topic("t")
        _expect_order(broker, "t", first=3)
        expect_equal(_error(broker, "t", _batch(4, producer=8)), 0, "a batch after a refusal for the deleted topic")


@case(brokers=_PELTON)
def at_a_new_leader(context):
    cluster, topic = shared_cluster(context), context.topic()
    cluster.create_topic(topic, [[1, 2]])
    follower = cluster.brokers[2]
    for producer in (7, 8):
        expect_equal(_error(follower, topic, _batch(0, producer)), _NOT_LEADER, "a batch at the follower")
    cluster.produce(topic, _batch(0, producer=8))
    cluster.move_leader(topic, 2)
    _expect_order(follower, topic)
    expect_equal(_error(follower, topic, _batch(1, producer=8)), 0, "a producer that succeeded at the old leader")


@case(brokers=_PELTON)
def librdkafka_continues_into_a_recreated_topic(context):
    """It keeps its sequence numbers, and OUT_OF_ORDER_SEQUENCE_NUMBER for its oldest batch would be fatal."""
    command = [installs.venv("confluent.txt"), "-c", _RECREATING_PRODUCER, context.shared().bootstrap, context.topic()]
    result = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    expect_equal(result.stdout.split(), ["0", "1"] * 3, f"offsets (stderr: {result.stderr})")
