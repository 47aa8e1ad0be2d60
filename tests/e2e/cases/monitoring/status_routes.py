"""The JSON routes of the status page: their content and paging, and names that clients choose."""

import contextlib
import http.client
import json
import os
import shutil
import signal
import threading

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.storage.unopened_logs import _killed_broker, _started_with_held_load
from tests.support import certificates, journals, kafka_codec, metrics, sasl, secured, status
from tests.support.connection import Connection

_SMALL = {"pelton.shards": 3, "offsets.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 0}
_RECORDS = kafka_codec.batch([(b"private-key", b"private-value")] * 10)


def _fields(items, *names):
    return [tuple(item[name] for name in names) for item in items]


@case(smoke=True, brokers=("pelton",))
def topics_and_overview(context):
    """Figures agree with what a client did and with the files, on every page size. No record content appears."""
    broker = context.measured(_SMALL)
    expect_equal(status.get(broker, "topics"), {"items": [], "next": None}, "topics of a new broker")
    expect_equal(status.items(broker, "groups"), [], "groups of a new broker")
    names = ["Beta", "alpha", "beta.2", "gamma"]
    with Connection(broker.port) as connection:
        ids = [connection.create_topic(name, 5, {"cleanup.policy": "compact"}) for name in names]
        for partition in (1, 2, 2):
            connection.produce(ids[1], partition, _RECORDS)
        connection.fetch(ids[1], 1, 0)
    size = journals.stored_size(broker.partition_dirs("alpha"))
    for limit in (1, 3, 4, 500):
        topics = status.items(broker, "topics", limit)
        expect_equal(_fields(topics, "name", "partitions"), [(name, 5) for name in names], f"topics by {limit}")
        partitions = status.items(broker, "partitions", limit, topic="alpha")
        wanted = list(enumerate([0, 10, 20, 0, 0]))
        expect_equal(_fields(partitions, "partition", "high_watermark"), wanted, f"partitions by {limit}")
    alpha = _fields(topics, "size_bytes", "records_in", "bytes_out", "cleanup_policy")[1]
    expect_equal(alpha, (size, 30, len(_RECORDS), "compact"), "the topic with records")
    expect_equal({each["shard"] for each in partitions}, {0, 1, 2}, "shards")
    expect_equal(_fields(status.items(broker, "topics", 1, filter="ETA"), "name"), [("Beta",), ("beta.2",)], "filter")
    expect_equal(status.call(broker, "partitions", topic="missing")[0], 404, "a missing topic")

    await_equal(lambda: status.get(broker, "overview")["log_bytes"], size, "stored bytes")
    overview = status.get(broker, "overview")
    expect_equal(_fields([overview], "topics", "partitions", "shards", "records_in"), [(4, 20, 3, 30)], "overview")
    expect_equal(sum(overview["latency"]["produce"]), 3, "Produce requests in the histogram")
    disks = status.items(broker, "disks")
    wanted = (str(broker.data_dir), "online", 20, size, shutil.disk_usage(broker.data_dir).total)
    expect_equal(_fields(disks, "path", "state", "partitions", "log_bytes", "total_bytes"), [wanted], "disks")
    expect("private" not in json.dumps([topics, partitions, overview, disks]), "a response has record content")


@case(brokers=("pelton",))
def groups_of_both_protocols(context):
    """Groups are sorted across coordinators, with members, assignments and lag."""
    broker = context.measured(_SMALL)
    with Connection(broker.port, client_id="worker") as connection:
        topic_id = connection.create_topic("t", 3)
        connection.create_topic("u", 1)
        for partition in range(3):
            connection.produce(topic_id, partition, _RECORDS)
        for number in range(9):
            status.commit(connection, f"idle-{number}", "t", {0: number, 2: 10})
        status.commit(connection, "classic", "t", {0: 4, 1: 2**63 - 1, 2: -(2**63)})
        status.commit(connection, "classic", "u", {0: 0})
        member = status.join_classic_group(connection, "classic", "t", [0, 2])
        epoch = status.join_consumer_group(connection, "modern", "m0", "t")["MemberEpoch"]

        def assigned():
            nonlocal epoch
            body = {"GroupId": "modern", "MemberId": "m0", "MemberEpoch": epoch, "RebalanceTimeoutMs": -1}
            epoch = connection.call("ConsumerGroupHeartbeat", 1, body)["MemberEpoch"]
            return status.items(broker, "members", group="modern")[0]["assignment"]

        await_equal(assigned, [{"topic": "t", "partitions": [0, 1, 2]}], "the assignment in the consumer group")
        for name in ("m2", "m1"):
            status.join_consumer_group(connection, "modern", name, "t")
    idle = [(f"idle-{number}", "classic", 0, 10 - number) for number in range(9)]
    wanted = [("classic", "classic", 1, 16), *idle, ("modern", "consumer", 3, None)]
    for limit in (1, 4, 11, 500):
        groups = status.items(broker, "groups", limit)
        expect_equal(_fields(groups, "id", "type", "members", "lag"), wanted, f"groups by {limit}")
        offsets = _fields(status.items(broker, "offsets", limit, group="classic"), "topic", "partition", "lag")
        expect_equal(offsets, [("t", 0, 6), ("t", 1, 0), ("t", 2, 10), ("u", 0, 0)], f"offsets by {limit}")
        members = status.items(broker, "members", limit, group="modern")
        expect_equal(_fields(members, "id"), [("m0",), ("m1",), ("m2",)], f"members by {limit}")
    classic = _fields(status.items(broker, "members", key=groups[0]["key"]), "id", "client_id", "assignment")
    expect_equal(classic, [(member, "worker", [{"topic": "t", "partitions": [0, 2]}])], "the classic member")
    expect_equal(len(status.items(broker, "groups", 2, filter="IDLE")), 9, "groups that match a filter")
    expect_equal(_fields(status.items(broker, "topics", internal="false"), "name"), [("t",), ("u",)], "user topics")
    expect_equal(status.call(broker, "members", group="missing")[0], 404, "a missing group")
    await_equal(lambda: status.get(broker, "overview")["groups"], 11, "the number of groups")


@case(brokers=("pelton",))
def names_of_any_bytes(context):
    """Responses stay valid JSON, and paging and keys work for ids that are not UTF-8 or longer than a request head."""
    broker = context.measured(_SMALL)
    short = ['"}]\\', "</script><img src=x>", "a\0b\n\x1b[2J\u2028", "a&b=c+%20#", "\udcff\udcc0\udc80", "ü\U0001f600"]
    long = ["x" * 255 + "ü" + "y" * 20_000 + str(number) for number in range(6)] + ["x" * 256, "x" * 257]
    with Connection(broker.port, client_id='"<b>' + "c" * 95 + "ü" * 1000) as connection:
        connection.create_topic("t")
        expect_equal(status.introduce(connection, "s" * 30_000, "1"), 0, "ApiVersions")
        for number, name in enumerate(short + long):
            status.commit(connection, name, "t", {0: number})
        for name in long:
            status.join_consumer_group(connection, short[1], name, "t")
        listed = _fields(status.items(broker, "connections", filter="<B>"), "client_id", "software_name")
        expect_equal(listed, [('"<b>' + "c" * 95 + "\ufffd", "s" * 100)], "the connection")
    ordered = sorted(short + long, key=lambda name: name.encode(errors="surrogateescape"))
    groups = status.items(broker, "groups", 1)
    found = [status.items(broker, "offsets", key=group["key"])[0]["committed_offset"] for group in groups]
    expect_equal([(short + long)[number] for number in found], ordered, "the groups behind the keys")
    for number, name in enumerate(short):
        page = status.get(broker, "offsets", group=name)
        shown = name.encode(errors="surrogateescape").decode(errors="replace")
        expect_equal((page["group"], page["items"][0]["committed_offset"]), (shown, number), "a group by name")
    expect("x" * 255 + "…" in [group["id"] for group in groups], "a long id is not cut before the whole character")
    expect_equal(len(status.items(broker, "members", 1, group=short[1])), len(long), "members with long ids")


@case(brokers=("pelton",))
def connections_and_secrets(context):
    """Connections show their software, principal and send path, also after a migration. Settings hide secrets."""
    identity = certificates.Authority(context.folder("tls")).issue("broker", days=5)
    broker = context.own_unstarted()
    server = secured.Secured(broker, mechanisms=(sasl.PLAIN,), tls=identity)
    server.start(context.overrides | _SMALL | metrics.listener() | {"unknown.key": "unknown-secret"})
    with contextlib.ExitStack() as stack:
        plain = stack.enter_context(Connection(broker.port, client_id="c-plain"))
        encrypted = stack.enter_context(server.connect("alice", client_id="c-tls", tls=True))
        stranger = stack.enter_context(Connection(server.port, client_id="c-stranger"))
        for connection, software in ((plain, "librdkafka"), (encrypted, "apache-kafka-java"), (stranger, "kgo")):
            expect_equal(status.introduce(connection, software, "1.2"), 0, "ApiVersions")
        kernel = any(metrics.select(metrics.page(broker), "pelton_tls_handshakes_total", transmit="kernel").values())
        wanted = [
            ("c-plain", "librdkafka", "1.2", "User:ANONYMOUS", "plaintext"),
            ("c-stranger", "kgo", "1.2", None, "plaintext"),
            ("c-tls", "apache-kafka-java", "1.2", "User:alice", "kernel_tls" if kernel else "user_space_tls"),
        ]

        def listed():
            found = status.items(broker, "connections", 1, filter="c-")
            return sorted(_fields(found, "client_id", "software_name", "software_version", "principal", "send_path"))

        expect_equal(listed(), wanted, "connections")
        topic_id = plain.create_topic("t", 3)

        def shard():
            return _fields(status.items(broker, "connections", filter="c-plain"), "shard")

        before = shard()
        other = next(each for each in status.items(broker, "partitions", topic="t") if [(each["shard"],)] != before)

        def shard_after_requests():
            for _ in range(50):
                plain.produce(topic_id, other["partition"], _RECORDS, acks=1)
            return shard()

        await_equal(shard_after_requests, [(other["shard"],)], "the shard of a connection that migrates")
        await_equal(listed, wanted, "connections after the migration")
        change = {"ResourceType": 4, "ResourceName": "", "Configs": [{"Name": "log.retention.ms", "Value": "123456"}]}
        plain.call("IncrementalAlterConfigs", 1, {"Resources": [change]})
    await_equal(listed, [], "connections after they have closed")

    settings = {each["key"]: each for each in status.items(broker, "config", 50)}
    expect("-secret" not in json.dumps(settings), "a setting shows a secret")
    expect(settings["listener.name.sasl_ssl.plain.sasl.jaas.config"]["hidden"], "the JAAS setting is not marked hidden")
    chosen = [settings[key] for key in ("pelton.shards", "log.retention.ms", "pelton.status.page")]
    wanted = [("3", "--override"), ("123456", "dynamic, all brokers"), ("auto", "default")]
    expect_equal(_fields(chosen, "value", "origin"), wanted, "settings")
    changed = [each for each in settings.values() if not each["default"]]
    expect_equal(status.items(broker, "config", 3, defaults="false"), changed, "settings without defaults")
    overview = status.get(broker, "overview")
    expect(("certificate_expiring",) in _fields(overview["warnings"], "code"), f"warnings: {overview['warnings']}")
    expect_equal(overview["health"], "warning", "health")


@case(brokers=("pelton",))
def offline_directory(context):
    """A log directory that cannot be opened shows as an error, with its partitions, and their lag is unknown."""
    first, second = context.folder("first"), context.folder("second") / "data"
    broker = context.measured({"log.dirs": f"{first},{second}", "offsets.topic.num.partitions": 1})
    with Connection(broker.port) as connection:
        connection.create_topic("t", 2)
    broker.stop()
    shutil.rmtree(second)
    second.touch()
    broker.start()

    def errors():
        return [each["code"] for each in status.get(broker, "overview")["warnings"] if each["severity"] == "error"]

    expect_equal(errors(), ["directory_offline", "partitions_offline"], "errors")
    expect_equal(status.get(broker, "overview")["health"], "error", "health")
    expect_equal(_fields(status.items(broker, "disks", 1), "state"), [("online",), ("offline",)], "disks")
    partitions = sorted(_fields(status.items(broker, "partitions", topic="t"), "state", "high_watermark"))
    expect_equal(partitions, [("offline", None), ("online", 0)], "partitions")
    with Connection(broker.port) as connection:
        status.commit(connection, "g", "t", {0: 0, 1: 0})
    expect_equal(_fields(status.items(broker, "groups"), "lag", "partitions_with_unknown_lag"), [(0, 1)], "lag")


@case(brokers=("pelton",))
def unopened_log(context):
    """The routes respond while a log is being opened, and report its offsets as unknown until then."""
    broker, _ = _killed_broker(context)

    def first_partition():
        return _fields(status.items(broker, "partitions", topic="t"), "state", "high_watermark")[0]

    with _started_with_held_load(broker, "t-0"):
        expect_equal(first_partition(), ("unopened", None), "the partition during its load")
        warnings = _fields(status.get(broker, "overview")["warnings"], "code")
        expect(("partitions_unopened",) in warnings and ("partitions_offline",) not in warnings, f"{warnings}")
    await_equal(first_partition, ("online", 1), "the partition after its load")


@case(brokers=("pelton",))
def deletion_and_shutdown_under_requests(context):
    """Clients keep requesting every route while topics are deleted and the broker shuts down cleanly."""
    broker = context.measured(_SMALL)
    targets = ["overview", "topics", "partitions?topic=t", "groups", "offsets?group=g", "connections", "disks"]
    seen = {target: [] for target in targets}

    def hammer(target):
        with contextlib.suppress(OSError, http.client.HTTPException):
            while True:
                seen[target].append(status.request(broker, f"/api/{target}")[0])

    threads = [threading.Thread(target=hammer, args=(target,), daemon=True) for target in targets]
    with Connection(broker.port) as connection:
        for thread in threads:
            thread.start()
        for _ in range(3):
            connection.create_topic("t", 6)
            status.commit(connection, "g", "t", dict.fromkeys(range(6), 0))
            connection.call("DeleteTopics", 6, {"Topics": [{"Name": "t"}], "TimeoutMs": 30000})
    await_that(lambda: all(seen.values()), "a route has not responded")
    os.kill(broker.pid, signal.SIGTERM)
    expect_equal(broker.wait(), 0, "exit code")
    for thread in threads:
        thread.join()
    expect((broker.data_dir / ".kafka_cleanshutdown").exists(), "no clean-shutdown marker")
    expect_equal({code for codes in seen.values() for code in codes} - {200, 404, 503}, set(), "unexpected statuses")
