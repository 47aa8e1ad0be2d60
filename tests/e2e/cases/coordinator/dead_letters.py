"""Dead-letter queues of share groups, and the pruning of the share coordinator's log, on raw connections."""

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import journals, kafka_codec
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.share_member import (
    ACCEPT,
    FROM_THE_START,
    QUICK_ASSIGNMENT,
    REJECT,
    RELEASE,
    ShareMember,
    configure_group,
    dead_letters,
    lag,
)
from tests.support.transactional import call_when_ready, error_codes

_PELTON = ("pelton",)
_TOPIC, _GROUP, _QUEUE = "jobs", "workers", "dlq.jobs"
_SETTINGS = QUICK_ASSIGNMENT | {"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
_ENABLED = {"errors.deadletterqueue.group.enable": "true"}
_WITH_QUEUE = FROM_THE_START | {"errors.deadletterqueue.topic.name": _QUEUE}
_WITH_COPIES = _WITH_QUEUE | {"errors.deadletterqueue.copy.record.enable": "true"}
_ARCHIVING = 3
_UNKNOWN_TOPIC_OR_PARTITION = 3


def _produce(connection, topic_id, values, partition=0, codec="none"):
    records = kafka_codec.batch([(b"key", value) for value in values], codec=codec)
    expect_equal(connection.produce(topic_id, partition, records)["ErrorCode"], 0, "error of Produce")


def _join(connection, configs, group=_GROUP):
    configure_group(connection, group, configs)
    return ShareMember(connection, group).join(_TOPIC)


def _finish(member, topic_id, count, action, partition=0):
    """Receives this many records and acknowledges them all in the same way."""
    received = member.receive(topic_id, count, partition)
    acknowledgements = [(each.offset, each.offset, action) for each in received]
    expect_equal(member.acknowledge(topic_id, acknowledgements, partition), 0, "error of the acknowledgement")


def _records(connection, topic_id, partition=0):
    return [record for batch in connection.read_log(topic_id, partition) for record in batch["records"]]


def _topic_id(connection, name):
    request = {"Topics": [{"Name": name}], "AllowAutoTopicCreation": False}
    topic = connection.call("Metadata", 12, request)["Topics"][0]
    return None if error_codes(topic) else topic["TopicId"]


def _state_call(connection, api, topic_id, **fields):
    request = {"GroupId": _GROUP, "Topics": [{"TopicId": topic_id, "Partitions": [fields]}]}
    response = call_when_ready(connection, api, 0, request)
    expect(not error_codes(response), f"{api}: {response}")
    return response["Results"][0]["Partitions"][0]


@case()
def rejected_and_exhausted_records(context):
    """A record has only headers by default, and goes to the source partition modulo the count."""
    with Connection(context.own(_SETTINGS).port) as connection:
        topic_id, queue_id = connection.create_topic(_TOPIC, 4), connection.create_topic(_QUEUE, 2, _ENABLED)
        member = _join(connection, _WITH_QUEUE | {"share.delivery.count.limit": 2})
        _produce(connection, topic_id, [b"rejected"], 3)
        _finish(member, topic_id, 1, REJECT, 3)
        _produce(connection, topic_id, [b"exhausted"], 3)
        for _ in range(2):
            _finish(member, topic_id, 1, RELEASE, 3)
        await_equal(lambda: len(_records(connection, queue_id, 1)), 2, "dead letters")
        causes = ["Offset rejected by client.", "Offset delivery count exceeded the threshold."]
        for offset, (_, _, _, key, value, headers) in enumerate(_records(connection, queue_id, 1)):
            wanted = {"topic": _TOPIC, "partition": 3, "offset": offset, "group": _GROUP}
            wanted |= {"delivery.count": offset + 1, "message": causes[offset]}
            texts = [(f"__dlq.errors.{name}".encode(), str(text).encode()) for name, text in wanted.items()]
            expect_equal((key, value, [tuple(header) for header in headers]), (None, None, texts), "dead letter")
        await_equal(lambda: lag(connection, _GROUP, _TOPIC, 3), 0, "lag")


@case()
def copies(context):
    """The copies of plain and compressed batches take several batches of a topic with a low size limit."""
    with Connection(context.own(_SETTINGS).port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        queue_id = connection.create_topic(_QUEUE, 1, _ENABLED | {"max.message.bytes": 4000})
        member = _join(connection, _WITH_COPIES)
        values = [b"%03d" % offset * 30 for offset in range(60)]
        _produce(connection, topic_id, values[:30])
        _produce(connection, topic_id, values[30:], codec="gzip")
        member.receive(topic_id, 60)
        acknowledgements = [(0, 1, ACCEPT), (2, 40, REJECT), (41, 58, ACCEPT), (59, 59, REJECT)]
        expect_equal(member.acknowledge(topic_id, acknowledgements), 0, "error of the acknowledgement")
        wanted = [(offset, values[offset]) for offset in [*range(2, 41), 59]]
        await_equal(lambda: sorted(dead_letters(connection, queue_id)), wanted, "dead letters")
        expect_equal({record[3] for record in _records(connection, queue_id)}, {b"key"}, "keys")


@case()
def archiving_resumes_after_a_kill(context):
    """The case stores the state that a leader leaves behind if it is killed before it has produced the letters."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id, queue_id = connection.create_topic(_TOPIC), connection.create_topic(_QUEUE, 1, _ENABLED)
        _produce(connection, topic_id, [b"a", b"b", b"c"])
        member = _join(connection, _WITH_COPIES)
        epoch = _state_call(connection, "ReadShareGroupStateSummary", topic_id)["StateEpoch"]
        archiving = {"FirstOffset": 0, "LastOffset": 1, "DeliveryState": _ARCHIVING, "DeliveryCount": 1}
        _state_call(connection, "WriteShareGroupState", topic_id, StateEpoch=epoch, StateBatches=[archiving])
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id)
        expect_equal(member.reconnect(connection).receive(topic_id, 1), [(2, 1, b"c")], "deliveries")
        await_equal(lambda: dead_letters(connection, queue_id), [(0, b"a"), (1, b"b")], "dead letters")


@case(brokers=_PELTON)
def unusable_topics(context):
    """The records wait until the topic is usable, or until the group names no topic."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        _produce(connection, topic_id, [b"a"])
        existing = [connection.create_topic("dlq.plain"), connection.create_topic("other", 1, _ENABLED)]
        existing.append(connection.create_topic("dlq.tiny", 1, _ENABLED | {"max.message.bytes": 100}))
        names = ("dlq.plain", "other", "dlq.tiny", "dlq.missing")
        for name in names:
            member = _join(connection, _WITH_QUEUE | {"errors.deadletterqueue.topic.name": name}, name)
            _finish(member, topic_id, 1, REJECT)
        await_log(broker, "topic dlq.plain is not usable")
        expect_equal([lag(connection, name, _TOPIC) for name in names], [1] * 4, "lags")
        expect_equal([_records(connection, each) for each in existing], [[], [], []], "records")
        expect_equal(_topic_id(connection, "dlq.missing"), None, "id of the missing topic")
        queue_id = connection.create_topic("dlq.missing", 1, _ENABLED | {"cleanup.policy": "compact"})
        connection.wait_for_leader(queue_id)
        await_equal(lambda: dead_letters(connection, queue_id), [(0, None)], "dead letters")
        configure_group(connection, "dlq.tiny", {"errors.deadletterqueue.topic.name": ""})
        await_equal(lambda: [lag(connection, name, _TOPIC) for name in names], [1, 1, 0, 0], "lags at the end")


@case(brokers=_PELTON)
def stored_state_does_not_outlive_its_records(context):
    """A power loss must not free offsets that the group has finished, or it would skip the next records."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(_TOPIC, 1, {"flush.messages": 2**63 - 1})
        member = _join(connection, FROM_THE_START)
        _produce(connection, topic_id, [b"a", b"b"])
        _finish(member, topic_id, 2, ACCEPT)
        _produce(connection, topic_id, [b"lost"])
        broker.kill9()
    expect_equal(journals.cut_unsynced_tails(broker.data_dir, _TOPIC), {0: 2}, "first offset that was not synced")
    with Connection(broker.start().port) as connection:
        connection.wait_for_leader(topic_id)
        _produce(connection, topic_id, [b"c"])
        expect_equal(member.reconnect(connection).receive(topic_id, 1), [(2, 1, b"c")], "deliveries")


@case(brokers=_PELTON)
def acknowledging_after_the_state_is_deleted(context):
    """A leader is in this position if the share coordinator learns before it that the topic is deleted."""
    with Connection(context.own(_SETTINGS).port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        _produce(connection, topic_id, [b"a"])
        member = _join(connection, FROM_THE_START)
        member.receive(topic_id, 1)
        _state_call(connection, "DeleteShareGroupState", topic_id)
        expect_equal(member.acknowledge(topic_id, [(0, 0, ACCEPT)]), _UNKNOWN_TOPIC_OR_PARTITION, "error code")


@case()
def automatic_creation(context):
    broker = context.own(_SETTINGS | {"errors.deadletterqueue.auto.create.topics.enable": "true"})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        _produce(connection, topic_id, [b"a"])
        _finish(_join(connection, _WITH_QUEUE), topic_id, 1, REJECT)
        await_that(lambda: _topic_id(connection, _QUEUE), "the dead-letter topic is not created")
        queue_id = _topic_id(connection, _QUEUE)
        connection.wait_for_leader(queue_id)
        await_equal(lambda: dead_letters(connection, queue_id), [(0, None)], "dead letters")


@case(brokers=_PELTON)
def pruned_state_survives_a_kill(context):
    """Pruning leaves one snapshot and deletes the earlier segments."""
    prefix = "share.coordinator."
    intervals = {prefix + "state.topic.prune.interval.ms": 50, prefix + "cold.partition.snapshot.interval.ms": 50}
    retention = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 100}
    broker = context.own(_SETTINGS | intervals | retention | {prefix + "state.topic.segment.bytes": 1024})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(_TOPIC, 1, {"retention.ms": -1})
        _produce(connection, topic_id, [b"v"] * 41)
        member = _join(connection, FROM_THE_START)
        member.receive(topic_id, 41)
        for offset in range(1, 40):
            expect_equal(member.acknowledge(topic_id, [(offset, offset, ACCEPT)]), 0, "error of the acknowledgement")
        state_id = _topic_id(connection, "__share_group_state")

        def is_pruned():
            return connection.fetch(state_id, 0, 39, max_wait=0)["ErrorCode"] == 1

        await_that(is_pruned, "the log start offset does not pass the updates")
        await_that(lambda: int(broker.segments("__share_group_state")[0].stem) > 0, "the first segment is not deleted")
        broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        received = member.reconnect(connection).receive(topic_id, 2)
        expect_equal([each.offset for each in received], [0, 40], "offsets after the restart")


@case(long=True, brokers=_PELTON)
def remote_leader(context):
    """Letters go to another broker, and wait while their partition has no leader."""
    cluster = own_cluster(context, 2, _SETTINGS, session_ms=12_000)
    topic_id = cluster.create_topic(_TOPIC, [[1]])
    queue_id = cluster.create_topic(_QUEUE, [[2]], _ENABLED | {"compression.type": "gzip"})
    cluster.produce(_TOPIC, [b"a", b"b"])
    with cluster.coordinator(_GROUP).connect() as groups, cluster.brokers[1].connect() as connection:
        configure_group(connection, _GROUP, _WITH_COPIES)
        member = ShareMember(connection, _GROUP).join(_TOPIC, coordinator=groups)
        _finish(member, topic_id, 2, REJECT)
        await_equal(lambda: lag(groups, _GROUP, _TOPIC), 0, "lag")
        cluster.brokers[2].stop()
        cluster.produce(_TOPIC, [b"c"])
        _finish(member, topic_id, 1, REJECT)
        cluster.brokers[2].start()
        with cluster.await_leader(_QUEUE, 2).connect() as queue:
            queue.wait_for_leader(queue_id)
            await_equal(lambda: dead_letters(queue, queue_id), [(0, b"a"), (1, b"b"), (2, b"c")], "dead letters")
