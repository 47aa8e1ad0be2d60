"""`pelton-cli export`, and the CSV files of `group reset-offsets`. The Python wire client checks each effect."""

import json

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _committed, _SecuredSite, _stored_acls
from tests.e2e.cases.library.cli_apply import _APPLY, _BROKER, _partition_counts, _plan, _state
from tests.support import kafka_tools, secured
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_NO_CHANGES = "There are no changes to apply.\n"
_ODD_TOPICS = ("no", "1e3", "007", "null", "-", "1_000")
_ODD_NAMES = ("~", "12:30", "a: b #c", "grüße\U0001f600", "two\nlines", r"\ud83d\ude00", "<<", "\ufeffmark", "'\"")
_SETTINGS = {
    "cleanup.policy": "compact,delete",
    "retention.ms": str(2**63 - 1),
    "min.cleanable.dirty.ratio": "0.0001",
    "leader.replication.throttled.replicas": "*",
    "follower.replication.throttled.replicas": "0:1",
}
_ACLS = [
    secured.acl("alice", "DESCRIBE", "TOPIC", "orders"),
    secured.acl("alice", "READ", "TOPIC", "orders"),
    secured.acl("*", "WRITE", "TRANSACTIONAL_ID", "*", host="10.0.0.7"),
    secured.acl("bob", "ALL", "TOPIC", "00", pattern="PREFIXED"),
    secured.acl("bob", "DESCRIBE", "CLUSTER"),
    secured.acl("carol", "CREATE_TOKENS", "USER", "User:dave"),
    secured.acl("carol", "DESCRIBE", "DELEGATION_TOKEN", "*"),
    secured.acl("eve, User:mallory", "ALL", "TOPIC", "*", permission="DENY"),
    secured.acl("eve", "ALL", "TOPIC", "a, b", permission="DENY", host="example.org"),
    *(secured.acl(name, "READ", "GROUP", name) for name in _ODD_NAMES),
]
_UNDECLARABLE_ACLS = [secured.acl("eve", "WRITE", "GROUP", "g"), secured.acl("eve", "READ", "GROUP", " padded")]
_QUOTAS = [
    ({"user": "yes", "client-id": None}, {"producer_byte_rate": 2**63, "request_percentage": 12.5}),
    ({"user": None}, {"consumer_byte_rate": 10**17}),
    ({"ip": "10.0.0.7"}, {"connection_creation_rate": 5}),
    *(({"client-id": name}, {"producer_byte_rate": 1000}) for name in _ODD_NAMES),
]


def _export(tool):
    out, errors = tool.run("export")
    return out.decode(), errors


def _expect_all(text, *parts):
    expect_equal([part for part in parts if part not in text], [], f"the parts that are missing in {text!r}")


@case()
def round_trip(context):
    """An export changes nothing in its cluster, and recreates it in an empty one. It names what it omits."""
    source, target = _SecuredSite(context), _SecuredSite(context)
    tool = source.tool("admin")
    with source.admin() as admin:
        admin.create_topic("orders", 3, _SETTINGS)
        for name in _ODD_TOPICS:
            admin.create_topic(name, 1, {"cleanup.policy": ""} if name == "no" else {"retention.ms": 5000})
        secured.create_acls(admin, _ACLS)
        for entity, values in _QUOTAS:
            secured.set_quotas(admin, entity, values)
    tool.run("group reset-offsets billing --topic orders --to-earliest --execute")
    tool.run("config set --group billing consumer.session.timeout.ms=50000")
    tool.run("config set --broker-defaults message.max.bytes=2097152")
    await_that(lambda: "/message.max.bytes" in _state(source), "the broker default is not set")
    wanted = _state(source)
    del wanted["__consumer_offsets"]  # The copy has no group yet.

    tool.run("config set --broker-defaults plugin.password=hunter2")
    tool.run("config set --broker 1 log.cleaner.backoff.ms=20000")
    with source.admin() as admin:
        secured.set_quotas(admin, {"user": "*"}, {"producer_byte_rate": 1000})
        secured.create_acls(admin, _UNDECLARABLE_ACLS)
    await_equal(lambda: len(_stored_acls(source)), len(_ACLS) + len(_UNDECLARABLE_ACLS), "the number of ACLs")
    text, errors = _export(tool)
    _expect_all(text, *(f'- name: "{name}"\n' for name in _ODD_TOPICS), 'cleanup.policy: ""', 'replicas: "*"')
    _expect_all(text, "operations: [Read, Describe]", "force: true", "retention.ms: 5000\n")
    _expect_all(errors, "'__consumer_offsets': it is internal", "throttled.replicas of topic 'orders'", "credentials")
    _expect_all(errors, "plugin.password of the broker defaults", "log.cleaner.backoff.ms of broker 1")
    _expect_all(errors, "the quotas of user '*'", "Write for 'User:eve'", "' padded'")
    expect("hunter2" not in text + errors and "follower." not in text, f"the export is {text!r}")
    expect_equal(tool.text(_APPLY, given=text.encode()), _NO_CHANGES, "the result in the same cluster")
    as_json = tool.run("export --json")[0]
    names = {topic["name"] for topic in json.loads(as_json)["topics"]}
    expect_equal(names, {"orders", *_ODD_TOPICS}, "the topics of the JSON form")
    expect_equal(tool.text(_APPLY, given=as_json), _NO_CHANGES, "the result of the JSON form")

    copy = target.tool("admin")
    copy.run(f"{_APPLY} --yes", given=text.encode())
    await_equal(lambda: _state(target), wanted, "the state of the copy")
    expect_equal(_export(copy)[0], text, "the export of the copy")

    text, errors = _export(source.tool("alice"))
    expect_equal(text, "{}\n", "the export of a user without DescribeConfigs")
    _expect_all(errors, "topic 'orders': the user lacks", "the ACLs", "the quotas", "broker defaults", "hidden topics")
    text, errors = _export(source.tool("bob"))
    _expect_all(text, '- name: "007"', "acls:")
    _expect_all(errors, "some topics: the user lacks Describe", "group 'billing': the user lacks")


@case(long=True)
def during_a_move(context):
    """A partition that is being moved counts with its final replicas, and throttles and markers are omitted."""
    cluster = own_cluster(context, 2)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic("uneven", [[1], [1]])
    cluster.reassign("uneven", [1, 2], partition=1)
    cluster.await_replicas("uneven", [1, 2], partition=1)
    cluster.create_topic("moving", [[1]], {"leader.replication.throttled.replicas": "0:1"})
    cluster.configure(_BROKER, "", {"moved.by.pelton.cli.gone.0.1-2.2.1": "true"})
    cluster.brokers[2].stop()
    cluster.reassign("moving", [2])
    cluster.await_partition("moving", lambda row: len(row["ReplicaNodes"]) == 2, "the start of the move")
    text, errors = _export(tool)
    entry = "- name: {}\n  partitions: {}\n  replicationFactor: {}\n"
    _expect_all(text, entry.format("moving", 1, 1), entry.format("uneven", 2, 2))
    _expect_all(errors, "'uneven' have 1 to 2 replicas", "2.1 of the broker defaults: it belongs to a move")
    expect("throttled" not in text and "moved" not in text, f"the export is {text!r}")
    out, errors = tool.run(_APPLY, given=text.encode())
    expect(out.decode() == _NO_CHANGES and "moving" not in errors, f"apply printed {out!r} and {errors!r}")


@case(brokers=("pelton",), heavy="it creates 10,000 topics")
def many_topics(context):
    """The export of 10,000 topics is complete, and within the limits of `apply`."""
    broker = context.own()
    tool, names = _Tool("--bootstrap-server", broker.bootstrap), [f"topic-{index}" for index in range(10_000)]
    entry = {"NumPartitions": 1, "ReplicationFactor": 1, "Configs": [{"Name": "retention.ms", "Value": "-1"}]}
    with Connection(broker.port) as connection:
        for start in range(0, len(names), 500):
            topics = [entry | {"Name": name} for name in names[start : start + 500]]
            connection.call("CreateTopics", 7, {"timeoutMs": 60_000, "Topics": topics})
        expect_equal(len(_partition_counts(connection)), len(names), "the number of topics")
    text = _export(tool)[0]
    expect_equal(text.count("retention.ms: -1\n"), len(names), "the number of exported settings")
    expect_equal(_plan(tool, text.encode()), [], "the plan")


def _topic_with_records(context):
    """Returns a topic whose three partitions have the offsets 0 to 10."""
    topic = _Topic(context, partitions=3)
    for partition in range(3):
        topic.write([(None, b"x")] * 10, partition=partition)
    return topic


def _offsets(topic, group):
    committed = _committed(topic.broker, group)
    return [committed.get((topic.name, partition)) for partition in range(3)]


@case()
def offsets_from_spreadsheets(context):
    """A file as a spreadsheet saves it reads like a clean one, and a file with one bad row changes nothing."""
    topic = _topic_with_records(context)
    tool, name, group = topic.tool, topic.name, f"{topic.name}-grüße"
    load = f"group reset-offsets {group} --from-file /dev/stdin --execute"
    for offset, (content, encoding) in enumerate(
        [
            ("{t},0,{n}\n{t},1,{n}\n", "utf-8"),
            ('Topic,Partition,Offset\r\n"{t}","0","{n}"\r\n\r\n{t},1,{n}\r\n,,\r\n', "utf-8-sig"),
            ("sep=;\r\n{g};{t};0;{n}\r\nother;{t};2;9\r\n{g};{t};1;{n}", "cp1252"),
            ("{g}\t{t}\t0\t{n}\r\n{g}\t{t}\t1\t{n}\r\n", "utf-16"),
        ]
    ):
        tool.run(load, given=content.format(g=group, t=name, n=offset).encode(encoding))
        expect_equal(_offsets(topic, group), [offset, offset, None], f"the offsets after {content!r}")

    for row, message, code in [
        (f"{name},1,1.23E+11", "stdin:2: the offset '1.23E+11' has an exponent", 2),
        (f"{name},1,", "stdin:2: expected 3 values", 2),
        (f"{name},3,5", f"stdin:2: topic '{name}' has no partition 3", 1),
        ("vanished,0,5", "stdin:2: topic 'vanished' does not exist", 1),
    ]:
        tool.fails(load, message, given=f"{name},0,7\n{row}\n".encode(), code=code)
    tool.fails(load, "only of others such as 'other'", given=f"other,{name},0,7".encode(), code=2)
    tool.run(load.removesuffix(" --execute"), given=f"{name},0,7".encode())
    expect_equal(_offsets(topic, group), [3, 3, None], "the offsets after bad files and a plan")

    out, errors = tool.run(f"{load} --topic {name}:0 --json", given=f"{name},0,99\n{name},1,9\n".encode())
    _expect_all(errors, "outside the log in 1 of 1", "selects only 1 of the file's 2")
    expect_equal((json.loads(out)["new_offset"], _offsets(topic, group)), (10, [10, 3, None]), "the clamped offsets")
    saved = tool.text(f"group reset-offsets {group} --all-topics --to-current --export")
    expect_equal(saved, f"{name},0,10\n{name},1,3\n", "the saved offsets")


@case()
def offsets_with_kafkas_tool(context):
    """Each tool loads what the other has saved, with and without the group column."""
    topic = _topic_with_records(context)
    tool, name, path = topic.tool, topic.name, context.folder("csv") / "offsets.csv"
    first, second, copy = f"{name}-first", f'{name}, "the second" of these groups', f"{name}-copy"

    def kafka(*arguments):
        connection = ("--bootstrap-server", topic.broker.bootstrap)
        return kafka_tools.run("kafka-consumer-groups", *connection, "--reset-offsets", *map(str, arguments)).stdout

    def load(group):
        tool.run("group reset-offsets", group, "--from-file", path, "--execute")
        return _offsets(topic, group)

    tool.run(f"group reset-offsets {first} --topic {name}:0,2 --to-offset 4 --execute")
    tool.run(f"group reset-offsets --topic {name}:1 --to-offset 6 --execute", second)
    path.write_text(tool.text(f"group reset-offsets {first} --topic {name} --to-current --export"))
    kafka("--group", copy, "--from-file", path, "--execute")
    expect_equal(_offsets(topic, copy), [4, 10, 4], "the offsets that Apache Kafka's tool has loaded")

    theirs = kafka("--group", first, "--topic", name, "--to-current", "--export", "--dry-run")
    rows = [row.replace('"', "") for row in theirs.split()]
    expect_equal(sorted(rows), path.read_text().split(), "the rows of both tools")
    path.write_text(theirs)
    expect_equal(load(f"{name}-new"), [4, 10, 4], "the offsets from a file of one group")
    path.write_text(
        kafka("--group", first, "--group", second, "--all-topics", "--shift-by", 1, "--export", "--dry-run")
    )
    expect_equal([load(first), load(second)], [[5, None, 5], [None, 7, None]], "the offsets from a file of two groups")
