"""Share groups and streams groups in the metrics and the status routes."""

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, metrics, share_member, status, streams_member, transactional
from tests.support.cluster import shared_cluster
from tests.support.connection import Connection
from tests.support.share_member import ACCEPT, REJECT, RELEASE, ShareMember

_PELTON = ("pelton",)
_BATCH = kafka_codec.batch([(b"k", b"v")] * 10)
_ROW = ("topic", "partition", "lag")


def _rows(broker, route, fields, limit=100, **parameters):
    return [tuple(item[field] for field in fields) for item in status.items(broker, route, limit, **parameters)]


def _lags(page, name="kafka_sharegroup_lag", **labels):
    selected = metrics.select(page, name, **labels).items()
    return {(dict(pairs)["topic"], int(dict(pairs)["partition"])): lag for pairs, lag in selected}


def _join(connection, group, *topics):
    share_member.configure_group(connection, group, share_member.FROM_THE_START)
    return ShareMember(connection, group).join(*topics)


def _finish(member, topic_id, acknowledgements, partition=0):
    """Receives a partition's 10 records, acknowledges some of them and releases the others."""
    member.receive(topic_id, 10, partition)
    expect_equal(member.acknowledge(topic_id, acknowledgements, partition), 0, "ShareAcknowledge")
    expect_equal(member.close_session(), 0, "closing the session")


def consume_as_share_group(connection, group, topic):
    """Creates a topic of 10 records, and leaves a share group with one member and a lag of 6 in it."""
    topic_id = connection.create_topic(topic, 1, {"retention.ms": -1})  # The records have timestamp 0.
    connection.produce(topic_id, 0, _BATCH)
    _finish(_join(connection, group, topic), topic_id, [(0, 1, ACCEPT), (5, 6, ACCEPT)])


@case(brokers=_PELTON)
def share_lag(context):
    """The lag omits finished records, and stays right without members, after a kill, a reset and a topic's deletion."""
    broker = context.measured(share_member.QUICK_ASSIGNMENT | {"pelton.shards": 2})
    group, label = 'work"ers\n<b>', 'work\\"ers\\n<b>'

    def check(rows, when):
        known = {(topic, partition): lag for topic, partition, lag in rows if lag is not None}
        await_equal(lambda: _lags(metrics.page(broker), group=label), known, f"the lag series {when}")
        listed = [(group, "share", sum(known.values()), len(rows) - len(known))]
        fields = ("id", "type", "lag", "partitions_with_unknown_lag")
        await_equal(lambda: _rows(broker, "groups", fields), listed, f"the groups {when}")
        for limit in (1, 100):
            expect_equal(_rows(broker, "offsets", _ROW, limit, group=group), rows, f"offsets by {limit} {when}")

    with Connection(broker.port) as connection:
        ids = {name: connection.create_topic(name, count) for name, count in (("b", 1), ("a", 3))}
        for name, partition in (("a", 0), ("a", 1), ("b", 0)):
            connection.produce(ids[name], partition, _BATCH)
        member = _join(connection, group, "a", "b")
        _finish(member, ids["a"], [(0, 2, ACCEPT), (3, 3, RELEASE), (6, 6, ACCEPT), (8, 8, REJECT)])
        _finish(member, ids["a"], [(0, 9, ACCEPT)], partition=1)
        _finish(member, ids["b"], [(9, 9, ACCEPT)])
        check([("a", 0, 5), ("a", 1, 0), ("a", 2, None), ("b", 0, 9)], "with a member")

        start, lag = share_member.progress(connection, group, "a")
        first, page = status.items(broker, "offsets", group=group)[0], metrics.page(broker)
        fields = ("start_offset", "delivery_complete_count", "high_watermark", "lag", "committed_offset")
        expect_equal([first[field] for field in fields], [start, 5 - start, 10, lag, None], "a share partition")
        for name, wanted in (("start_offset", start), ("delivery_complete_records", 5 - start)):
            expect_equal(metrics.total(page, f"kafka_sharegroup_{name}", topic="a", partition="0"), wanted, name)
        expect_equal(metrics.total(page, "kafka_group_members", type="share", state="Stable"), 1, "members")
        expect_equal(_rows(broker, "members", ("id", "assigned_partitions"), group=group), [(member.id, 4)], "members")

        expect_equal(member.heartbeat(MemberEpoch=-1)["ErrorCode"], 0, "leaving")
        connection.produce(ids["a"], 1, _BATCH)
    rows = [("a", 0, 5), ("a", 1, 10), ("a", 2, None), ("b", 0, 9)]
    check(rows, "without members")
    broker.kill9()
    broker.start()
    check(rows, "after a kill")
    expect_equal(metrics.value(broker, "kafka_groups_by_state", type="share", state="Empty"), 1, "empty groups")

    with Connection(broker.port) as connection:
        call = transactional.checked_calls(connection)
        resets = [{"PartitionIndex": 0, "StartOffset": 1}, {"PartitionIndex": 1, "StartOffset": 2**63 - 1}]
        call("AlterShareGroupOffsets", 0, {"GroupId": group, "Topics": [{"TopicName": "a", "Partitions": resets}]})
        call("DeleteTopics", 6, {"Topics": [{"Name": "b", "TopicId": bytes(16)}], "TimeoutMs": 30_000})
        check([("a", 0, 9), ("a", 1, 0), ("a", 2, None)], "after a reset and a deletion")
        call("DeleteGroups", 2, {"GroupsNames": [group]})
    expect_equal(_lags(metrics.page(broker)), {}, "the lag series of a deleted group")


@case(brokers=_PELTON)
def delivery_counters(context):
    """Each way in which a delivery ends has its counter."""
    bounds = {"group.share.min.record.lock.duration.ms": 1000}
    broker = context.measured(share_member.QUICK_ASSIGNMENT | bounds)

    def counters():
        page = metrics.page(broker)
        found = {
            name: metrics.total(page, f"kafka_share_{name}_total")
            for name in ("records_delivered", "locks_expired", "records_exhausted", "dead_letters")
        }
        kinds = ("accept", "release", "reject")
        found |= {kind: metrics.total(page, "kafka_share_records_acknowledged_total", type=kind) for kind in kinds}
        return {name: count for name, count in found.items() if count}

    expect_equal(counters(), {}, "the counters of a new broker")
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("jobs")
        connection.produce(topic_id, 0, _BATCH)
        connection.create_topic("dlq.jobs", 1, {"errors.deadletterqueue.group.enable": "true"})
        rules = {"share.delivery.count.limit": 2, "errors.deadletterqueue.topic.name": "dlq.jobs"}
        share_member.configure_group(connection, "workers", rules)
        member = _join(connection, "workers", "jobs")
        member.receive(topic_id, 10)
        expect_equal(member.acknowledge(topic_id, [(0, 6, ACCEPT), (7, 8, REJECT), (9, 9, RELEASE)]), 0, "error code")
        wanted = {"records_delivered": 10, "accept": 7, "reject": 2, "release": 1, "dead_letters": 2}
        await_equal(counters, wanted, "the counters after the acknowledgements")

        share_member.configure_group(connection, "workers", {"share.record.lock.duration.ms": 1000})
        member.receive(topic_id, 1)
        wanted |= {"records_delivered": 11, "locks_expired": 1, "records_exhausted": 1, "dead_letters": 3}
        await_equal(counters, wanted, "the counters after the last lock has expired")
        page = metrics.page(broker)
        for name in ("kafka_share_sessions", "kafka_share_partitions"):
            expect_equal(metrics.total(page, name), 1, name)
        expect(metrics.total(page, "pelton_share_state_memory_bytes") > 0, "the share state uses no memory")
    await_equal(lambda: metrics.value(broker, "kafka_share_sessions"), 0, "sessions after the disconnection")


@case(brokers=_PELTON, long=True)
def many_share_partitions(context):
    """A scrape and a listing resume between their slices, and long group names reach the page's size limit."""
    one = {"pelton.shards": 1, "share.coordinator.state.topic.num.partitions": 1}
    broker, count, long_name = context.measured(one), 200, "z" * 25_000
    groups = [*(f"g{number}" for number in range(6)), long_name]
    resets = [{"PartitionIndex": index, "StartOffset": index} for index in range(count)]
    with Connection(broker.port, timeout=120) as connection:
        connection.create_topic("t", count)
        call = transactional.checked_calls(connection)
        for group in groups:
            call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
            call("AlterShareGroupOffsets", 0, {"GroupId": group, "Topics": [{"TopicName": "t", "Partitions": resets}]})
    lines = metrics.text(broker).splitlines()
    page = metrics.parse("\n".join(line for line in lines if long_name not in line))
    for group in groups[:-1]:
        starts = _lags(page, "kafka_sharegroup_start_offset", group=group)
        expect_equal(starts, {("t", index): index for index in range(count)}, f"the start offsets of {group}")
    omitted = count - ((4 << 20) - 6 * count * len("g0")) // len(long_name)
    expect_equal(metrics.total(page, "pelton_metrics_left_out"), omitted, "omitted share partitions")
    expect_equal(_rows(broker, "groups", ("lag", "partitions_with_unknown_lag")), [(0, 0)] * len(groups), "groups")
    key = status.items(broker, "groups")[-1]["key"]
    listed = _rows(broker, "offsets", ("partition", "start_offset"), 70, key=key)
    expect_equal(listed, [(index, index) for index in range(count)], "the partitions of the group with the long name")


@case(brokers=_PELTON, long=True)
def share_lag_in_a_cluster(context):
    """One broker reports each share partition, and the group's coordinator counts those whose lag it lacks."""
    cluster, group, topic, count = shared_cluster(context), "cluster-workers", context.topic(), 6
    topic_id = cluster.create_topic(topic, count)
    for partition in range(count):
        cluster.produce(topic, [b"v"] * 10, partition)
    node = cluster.coordinator(group)
    resets = [{"PartitionIndex": index, "StartOffset": index} for index in range(count)]
    with node.connect() as connection:
        body = {"GroupId": group, "Topics": [{"TopicName": topic, "Partitions": resets}]}
        transactional.checked_calls(connection)("AlterShareGroupOffsets", 0, body)
    with cluster.leader(topic, 0).connect() as connection, node.connect() as coordinator:
        member = ShareMember(connection, group).join(topic, coordinator=coordinator)
        _finish(member, topic_id, [(4, 9, ACCEPT)])

    def series():
        pages = [metrics.page(each) for each in cluster.brokers.values()]
        return sorted(row for page in pages for row in _lags(page, group=group).items())

    wanted = [((topic, index), 10 - index if index else 4) for index in range(count)]
    await_equal(series, wanted, "the lag series of all brokers")
    local = _lags(metrics.page(node), group=group)
    rows = [(topic, index, local.get((topic, index))) for index in range(count)]
    expect_equal(_rows(node, "offsets", _ROW, group=group), rows, "the coordinator's share partitions")
    unknown = _rows(node, "groups", ("partitions_with_unknown_lag",), filter=group)
    expect_equal(unknown, [(count - len(local),)], "partitions with unknown lag")


@case(brokers=_PELTON)
def streams_group(context):
    """A streams group has its type, the source partitions of its members' tasks, and the lag of committed offsets."""
    broker = context.measured(streams_member.QUICK_ASSIGNMENT)
    with Connection(broker.port) as connection:
        connection.produce(connection.create_topic("clicks", 2), 1, _BATCH)
        call = transactional.checked_calls(connection)
        call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": ["app"]})
        epoch = call("StreamsGroupHeartbeat", 0, streams_member.join_body("app", "m", ["clicks"]))["MemberEpoch"]
        committer = {"GroupId": "app", "MemberId": "m", "GenerationIdOrMemberEpoch": epoch}
        call("OffsetCommit", 9, status.commit_request("clicks", {1: 3}) | committer)
    page = metrics.page(broker)
    expect_equal(_lags(page, "kafka_consumergroup_lag", group="app"), {("clicks", 1): 7}, "the lag series")
    expect_equal(metrics.total(page, "kafka_group_members", type="streams", state="Stable"), 1, "members")
    expect_equal(_rows(broker, "groups", ("id", "type", "state", "lag")), [("app", "streams", "Stable", 7)], "groups")
    assignment = [{"topic": "clicks", "partitions": [0, 1]}]
    expect_equal(_rows(broker, "members", ("id", "assignment"), group="app"), [("m", assignment)], "members")
