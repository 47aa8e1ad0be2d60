"""The events in the broker's log, their rate limit, and the JSON format."""

import datetime
import json
import re
import struct
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import kafka_codec, transactional, wire
from tests.support.connection import Connection

_PELTON = ("pelton",)
_JSON = {"pelton.log.format": "json"}
_BURST = 500
# A busy machine can add these events to any log.
_DELAYS = {"slow_request", "loop_stall", "machine_freeze"}
_CLIENT = {"principal": "User:ANONYMOUS", "client_id": "script"}
_SHORT_SESSIONS = {
    "group.min.session.timeout.ms": 1,
    "group.consumer.min.session.timeout.ms": 1,
    "group.consumer.min.heartbeat.interval.ms": 1,
    "group.consumer.assignment.interval.ms": 0,
}


def _lines(broker):
    """Returns the complete lines of the log. It fails unless each is a JSON object with the common members."""
    data = broker.log_file.read_bytes()
    lines = [json.loads(line) for line in data[: data.rfind(b"\n") + 1].decode().splitlines()]
    for line in lines:
        expect(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line["time"]), f"the time of {line}")
        expect(line["level"] in ("debug", "info", "warn", "error") and line["message"], f"incomplete: {line}")
    return lines


def _events(broker, event, /, **fields):
    return [line for line in _lines(broker) if (fields | {"event": event}).items() <= line.items()]


def _await_event(broker, event, /, **fields):
    """Waits for an event with these fields, and returns the first."""
    await_that(lambda: _events(broker, event, **fields), f"the log has no {event} with {fields}")
    return _events(broker, event, **fields)[0]


def _create_topics(connection, names, **fields):
    topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
    return connection.call("CreateTopics", 7, {"timeoutMs": 60_000, "Topics": topics} | fields)


def _alter(call, resource_type, name, values):
    """A value of None deletes its key."""
    configs = [{"Name": key, "ConfigOperation": int(value is None), "Value": value} for key, value in values.items()]
    resource = {"ResourceType": resource_type, "ResourceName": name, "Configs": configs}
    call("IncrementalAlterConfigs", 1, {"Resources": [resource]})


def _coordinator_calls(connection):
    call = transactional.checked_calls(connection)
    call("FindCoordinator", 4, {"CoordinatorKeys": ["any"]})
    return call


def _join_classic(connection, group, reason, member="", session_ms=600_000):
    """Joins and syncs as the only member, and returns the member id."""
    body = {
        "GroupId": group,
        "SessionTimeoutMs": session_ms,
        "RebalanceTimeoutMs": 600_000,
        "ProtocolType": "consumer",
        "Protocols": [{"Name": "range", "Metadata": b""}],
        "Reason": reason,
    }
    member = member or transactional.call_when_ready(connection, "JoinGroup", 9, body)["MemberId"]
    call = transactional.checked_calls(connection)
    generation = call("JoinGroup", 9, body | {"MemberId": member})["GenerationId"]
    call("SyncGroup", 3, {"GroupId": group, "MemberId": member, "GenerationId": generation})
    return member


def _send_unsupported(broker, key, version, client_id):
    header = struct.pack(">hhih", key, version, 1, len(client_id)) + client_id
    with wire.connect(broker.port) as client:
        client.sendall(struct.pack(">i", len(header)) + header)
        expect(wire.closed_by_peer(client, 60), "the connection stays open")
        return f"127.0.0.1:{client.getsockname()[1]}"


@case(smoke=True, brokers=_PELTON)
def topics_and_configuration(context):
    broker = context.own(_JSON)
    names = [f"topic-{number}" for number in range(38)]
    with Connection(broker.port) as connection:
        call = _coordinator_calls(connection)
        _create_topics(connection, ["only-validated"], validateOnly=True)
        _create_topics(connection, names)
        _create_topics(connection, ["topic-0", "not valid"])
        connection.create_topic("orders", 2, {"retention.ms": 5000})
        connection.call("Metadata", 12, {"Topics": [{"Name": "implicit"}], "AllowAutoTopicCreation": True})
        call(
            "CreatePartitions",
            3,
            {"TimeoutMs": 60_000, "Topics": [{"Name": "orders", "Count": 5, "Assignments": None}]},
        )
        _alter(call, 2, "orders", {"retention.ms": None, "retention.bytes": "7", "segment.ms": "60000"})
        _alter(call, 4, "1", {"listener.name.other.ssl.key.password": "hunter2"})
        _alter(call, 4, "", {"log.retention.ms": "86400000"})
        _alter(call, 32, "readers", {"consumer.session.timeout.ms": "50000"})
        call("DeleteTopics", 5, {"TimeoutMs": 60_000, "TopicNames": ["orders"]})
    broker.stop()
    created = {line["topic"]: line["reason"] for line in _events(broker, "topic_created", **_CLIENT)}
    automatic = {"implicit": "automatic", "__consumer_offsets": "automatic"}
    expect_equal(created, dict.fromkeys([*names, "orders"], "requested") | automatic, "the created topics")
    orders = _await_event(broker, "topic_created", topic="orders", partitions=2, set_keys="retention.ms")
    _await_event(broker, "partitions_added", topic="orders", partitions=5, added=3, **_CLIENT)
    _await_event(broker, "topic_deleted", topic="orders", topic_id=orders["topic_id"], partitions=5, **_CLIENT)
    for fields in (
        {"topic": "orders", "set_keys": "retention.bytes,segment.ms", "deleted_keys": "retention.ms"},
        {"broker": "1", "set_keys": "listener.name.other.ssl.key.password"},
        {"broker": "default", "set_keys": "log.retention.ms"},
        {"group": "readers", "set_keys": "consumer.session.timeout.ms"},
    ):
        _await_event(broker, "config_changed", **fields, **_CLIENT)
    expect_equal(len(_events(broker, "config_changed")), 4, "the number of configuration changes")
    expect("hunter2" not in broker.log_file.read_text(), "the log contains a secret")


@case(brokers=_PELTON)
def retention_and_compaction(context):
    quick = {"log.retention.check.interval.ms": 50, "log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0}
    broker = context.own(_JSON | quick)
    # Each batch fills a segment of its own.
    batch = kafka_codec.batch([(b"key", b"v" * 600_000)], timestamp=int(time.time() * 1000))
    with Connection(broker.port) as connection:
        call = transactional.checked_calls(connection)
        for name in ("by-time", "by-size", "by-start", "compacted"):
            topic_id = connection.create_topic(name, 2, {"segment.bytes": 1 << 20})
            for _ in range(4):
                expect_equal(connection.produce(topic_id, 1, batch)["ErrorCode"], 0, "the error of Produce")
        _alter(call, 2, "by-time", {"retention.ms": "1"})
        _alter(call, 2, "by-size", {"retention.bytes": "1000000"})
        _alter(call, 2, "compacted", {"cleanup.policy": "compact"})
        start = {"Name": "by-start", "Partitions": [{"PartitionIndex": 1, "Offset": 1}]}
        call("DeleteRecords", 2, {"TimeoutMs": 60_000, "Topics": [start]})

    def totals(event, topic, names, **fields):
        return [
            sum(line[name] for line in _events(broker, event, topic=topic, partition=1, **fields)) for name in names
        ]

    # The work may take several steps, because it waits for segments to be synced.
    for topic, segments, fields in (
        ("by-time", 4, {"reason": "time", "retention_ms": 1}),
        ("by-size", 2, {"reason": "size", "retention_bytes": 1_000_000}),
        ("by-start", 1, {"reason": "log_start_offset", "log_start_offset": 1}),
    ):
        _await_event(broker, "segments_deleted", topic=topic, last_offset=segments - 1, **fields)
        got = totals("segments_deleted", topic, ("segments", "bytes"), **fields)
        expect_equal(got, [segments, segments * len(batch)], f"the deleted segments of {topic}")
    _await_event(broker, "compaction_completed", topic="compacted", partition=1, clean_offset=3)
    records, freed = totals("compaction_completed", "compacted", ("records_removed", "bytes_freed"))
    left = sum(path.stat().st_size for path in broker.segments("compacted"))
    expect_equal((records, freed), (2, 4 * len(batch) - left), "the removed records and bytes")


@case(brokers=_PELTON)
def classic_groups(context):
    broker = context.own(_JSON | _SHORT_SESSIONS)
    group = {"group": "g", "type": "classic"}
    with Connection(broker.port) as connection:
        call = _coordinator_calls(connection)
        member = _join_classic(connection, "g", "first start")
        client = {"member": member, "client_id": "script", "client_host": "127.0.0.1"}
        _await_event(
            broker, "rebalance_started", reason="member_joined", client_reason="first start", **group, **client
        )
        _await_event(broker, "rebalance_completed", generation=1, state="Stable", members=1, assignor="range", **group)
        _join_classic(connection, "g", "enforced", member)
        _await_event(broker, "rebalance_started", reason="leader_rejoined", client_reason="enforced", **group)
        call("LeaveGroup", 5, {"GroupId": "g", "Members": [{"MemberId": member, "Reason": "closing"}]})
        _await_event(broker, "rebalance_started", reason="member_left", member=member, client_reason="closing", **group)
        _await_event(broker, "rebalance_completed", generation=3, state="Empty", members=0, **group)
        connection.call("DeleteGroups", 2, {"GroupsNames": ["a-missing-group", "g"]})
        _await_event(broker, "group_deleted", group="g", **_CLIENT)
        expect_equal(len(_events(broker, "group_deleted")), 1, "the number of deleted groups")

        join = {"GroupId": "silent", "SessionTimeoutMs": 50, "RebalanceTimeoutMs": 600_000, "ProtocolType": "consumer"}
        member = call("JoinGroup", 3, join | {"Protocols": [{"Name": "range", "Metadata": b""}]})["MemberId"]
        for event in ("member_timed_out", "rebalance_started"):
            _await_event(broker, event, group="silent", reason="session_timeout", member=member)


@case(brokers=_PELTON)
def consumer_groups(context):
    broker = context.own(_JSON | _SHORT_SESSIONS)
    group = {"group": "g", "type": "consumer"}
    with Connection(broker.port) as connection:
        call = _coordinator_calls(connection)
        connection.create_topic("orders")
        join = {"RebalanceTimeoutMs": 600_000, "SubscribedTopicNames": ["orders"], "TopicPartitions": []}

        def heartbeat(epoch, group_id="g", **fields):
            body = {"GroupId": group_id, "MemberId": "one", "MemberEpoch": epoch}
            return call("ConsumerGroupHeartbeat", 1, body | fields)["MemberEpoch"]

        def expect_rebalance(epoch, reason):
            _await_event(broker, "rebalance_started", generation=epoch, reason=reason, **group)
            _await_event(broker, "rebalance_completed", generation=epoch, state="Stable", assignor="uniform", **group)

        epoch = heartbeat(0, **join)
        expect_rebalance(epoch, "member_joined")
        epoch = heartbeat(heartbeat(epoch), SubscribedTopicNames=["orders", "later"])
        expect_rebalance(epoch, "metadata_changed")
        connection.create_topic("later")
        epoch = heartbeat(epoch)
        expect_rebalance(epoch, "topics_changed")
        heartbeat(-1)
        _await_event(broker, "rebalance_started", reason="member_left", member="one", client_id="script", **group)
        _await_event(broker, "rebalance_completed", generation=epoch + 1, state="Empty", **group)
        counts = [len(_events(broker, event)) for event in ("rebalance_started", "rebalance_completed")]
        expect_equal(counts, [4, 4], "the number of rebalances")

        _alter(call, 32, "silent", {"consumer.session.timeout.ms": "50", "consumer.heartbeat.interval.ms": "10"})
        heartbeat(0, "silent", **join)
        for event in ("member_timed_out", "rebalance_started"):
            _await_event(broker, event, group="silent", reason="session_timeout", member="one")


@case(brokers=_PELTON)
def expiry_and_transaction_timeouts(context):
    intervals = ("offsets.retention.check.interval.ms", "transaction.abort.timed.out.transaction.cleanup.interval.ms")
    broker = context.own(_JSON | dict.fromkeys(intervals, 50))
    with Connection(broker.port) as connection:
        call = _coordinator_calls(connection)
        connection.create_topic("orders")
        offsets = [{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}]
        call("OffsetCommit", 2, {"GroupId": "g", "RetentionTimeMs": 1, "Topics": offsets})
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(call, "slow")
        producer.init(TransactionTimeoutMs=50)
        producer.add_partitions({"orders": [0]})
    _await_event(broker, "offsets_expired", group="g", partitions=1)
    _await_event(broker, "group_expired", group="g")
    _await_event(broker, "transaction_timed_out", transactional_id="slow", timeout_ms=50, partitions=1)


@case(brokers=_PELTON)
def restart_logs_recovery_and_no_old_events(context):
    broker = context.own(_JSON)
    with Connection(broker.port) as connection:
        call = _coordinator_calls(connection)
        topic_id = connection.create_topic("orders", 1, {"flush.messages": 1 << 40})
        batch = kafka_codec.batch([(None, b"v" * 1_000_000)], timestamp=int(time.time() * 1000))
        for _ in range(17):
            expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "the error of Produce")
        _alter(call, 2, "orders", {"retention.ms": "-1"})
        _join_classic(connection, "classic", None)
        join = {"RebalanceTimeoutMs": 600_000, "SubscribedTopicNames": ["orders"], "TopicPartitions": []}
        call("ConsumerGroupHeartbeat", 1, {"GroupId": "consumer", "MemberId": "one"} | join)
    broker.kill9()
    broker.log_file.write_text("")
    broker.start()
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id)
        call = transactional.checked_calls(connection)
        call("DescribeGroups", 5, {"Groups": ["classic"]})
        call("ConsumerGroupDescribe", 1, {"GroupIds": ["consumer"]})
    _await_event(broker, "segment_recovery", topic="orders", partition=0, bytes=17 * len(batch), segments_left=0)
    _await_event(broker, "recovery_progress", offline=0)
    broker.stop()
    events = {line["event"] for line in _lines(broker) if "event" in line} - _DELAYS
    expect_equal(events, {"segment_recovery", "recovery_progress"}, "the events after a restart")


@case(brokers=_PELTON)
def flood_of_one_kind(context):
    """Each event is logged or counted without a later event, and other kinds keep their own limit."""
    broker = context.own(_JSON)
    flood = 4 * _BURST
    changes = [{"Name": "consumer.session.timeout.ms", "ConfigOperation": 0, "Value": "50000"}]
    resources = [{"ResourceType": 32, "ResourceName": f"g{number}", "Configs": changes} for number in range(flood)]
    began = time.monotonic()
    with Connection(broker.port) as connection:
        transactional.checked_calls(connection)("IncrementalAlterConfigs", 1, {"Resources": resources})
        seconds = time.monotonic() - began
        connection.create_topic("after-the-flood")
    _await_event(broker, "topic_created", topic="after-the-flood")
    logged = len(_events(broker, "config_changed"))
    expect(_BURST <= logged <= _BURST + seconds + 1, f"{logged} events were logged in {seconds} s")
    await_that(
        lambda: (
            logged + sum(line["count"] for line in _events(broker, "events_suppressed", kind="config_changed")) == flood
        ),
        "the suppressed events are not reported",
    )


@case(smoke=True, brokers=_PELTON)
def unsupported_requests(context):
    broker = context.own(_JSON)
    with wire.connect(broker.port) as client:
        token = b"\0alice\0a-password"
        client.sendall(struct.pack(">i", len(token)) + token)
        expect(wire.closed_by_peer(client, 60), "the connection stays open")
    address = _send_unsupported(broker, kafka_codec.api_key("Fetch"), 3, b"old")
    fields = {"api": "Fetch", "api_version": 3, "client_address": address, "listener": "PLAINTEXT"}
    _await_event(broker, "unsupported_request", client_id="old", **fields)
    address = _send_unsupported(broker, 999, 1, b"future")
    _await_event(broker, "unsupported_request", api_key=999, api_version=1, client_address=address, client_id="future")
    expect_equal(len(_events(broker, "unsupported_request")), 2, "the events, without one for the SASL token")


def _send_hostile_names(broker):
    name = 'a" x="\\\n[2026-01-01 00:00:00,000] E forged\x1b[2J\u009b\u2028'
    with Connection(broker.port, client_id=name) as connection:
        _coordinator_calls(connection)
        connection.set_request_log("DEBUG")
        _join_classic(connection, name, "€" * 10_000)
        connection.set_request_log(None)
    _send_unsupported(broker, 999, 0, b"\xff\xc0\x00")
    broker.stop()
    text = broker.log_file.read_bytes().decode()
    expect(not re.search(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]|^\[2026-01-01 00:00:00", text, re.M), "a name became syntax")
    return text


@case(smoke=True, brokers=_PELTON)
def hostile_names_in_text(context):
    text = _send_hostile_names(context.own())
    group = r'"a\" x=\"\\\x0a[2026-01-01 00:00:00,000] E forged\x1b[2J\xc2\x9b\xe2\x80\xa8"'
    expect(f'] I Started a rebalance: group={group} type="classic" generation=0 reason=' in text, text)
    expect(f' client_reason="{"€" * 170}..."\n' in text, "the client's reason is not cut at 512 bytes")
    expect(r' client_id="\xff\xc0\x00"' in text, text)
    expect(all(re.match(r"\[\d{4}-\d\d-\d\d [\d:,]{12}\] [IW] ", line) for line in text.split("\n")[:-1]), text)


@case(smoke=True, brokers=_PELTON)
def every_line_is_json(context):
    broker = context.own_unstarted()
    broker.start(context.overrides | _JSON | {"num.io.threads": 4}, environment={"TZ": "XXX-5"})
    _send_hostile_names(broker)
    group = r'a" x="\\x0a[2026-01-01 00:00:00,000] E forged\x1b[2J\xc2\x9b\xe2\x80\xa8'
    _await_event(broker, "rebalance_completed", group=group)
    _await_event(broker, "unsupported_request", client_id=r"\xff\xc0\x00")
    lines = _lines(broker)
    for level, text in (
        ("warn", "these keys are ignored: num.io.threads"),
        ("info", "kafka.authorizer.logger: changed"),
        ("info", 'Completed request:{"requestHeader"'),
        ("info", "Stopped"),
    ):
        expect(any(line["level"] == level and text in line["message"] for line in lines), f"no {level} with {text}")
    written = datetime.datetime.fromisoformat(lines[-1]["time"]).timestamp()
    expect(abs(written - broker.log_file.stat().st_mtime) < 600, "the time is not UTC")

    # An error that ends the startup bypasses the queue.
    broker.log_file.write_text("")
    try:
        broker.start({"listeners": f"SSL://127.0.0.1:{broker.port}", "ssl.keystore.location": "missing.p12"})
    except AssertionError:
        expect_equal(broker.wait(), 2, "exit code")
        expect(
            any(line["level"] == "error" and "missing.p12" in line["message"] for line in _lines(broker)), "no error"
        )
    else:
        raise AssertionError("the broker started without its key store")


@case(brokers=_PELTON)
def level_warn_has_no_events(context):
    broker = context.own(_JSON | {"pelton.log.level": "warn"})
    with Connection(broker.port) as connection:
        connection.create_topic("quiet")
        _alter(transactional.checked_calls(connection), 8, "1", {"root": "INFO"})
        connection.create_topic("logged")
    broker.stop()
    events = [line for line in _lines(broker) if "event" in line and line["event"] not in _DELAYS]
    expect_equal([line["topic"] for line in events], ["logged"], "the events")
