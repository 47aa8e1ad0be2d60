"""The commands of pelton-cli for partitions, records, offsets, quotas, features and transactions, and what all commands
share: confirmations, JSON, and the names of brokers that are down. The Python wire client checks the effects."""

import json
import os
import pty
import re
import select
import shlex

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _DEADLINE_S, _PELTON, _join, _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _committed, _SecuredSite
from tests.support import processes, secured, transactional
from tests.support.built import built
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_UNCONFIRMED = "nothing was changed; add --yes"
_CHECK_FAILED = 4


def _call(broker, api, version, body):
    with Connection(broker.port) as connection:
        return connection.call(api, version, body)


def _partition_count(topic):
    body = {"Topics": [{"Name": topic.name}], "AllowAutoTopicCreation": False}
    return len(_call(topic.broker, "Metadata", 9, body)["Topics"][0]["Partitions"])


def _fields(rows, *names):
    return [tuple(row[name] for name in names) for row in rows]


@case()
def add_partitions(context):
    topic = _Topic(context, partitions=2)
    tool, command = topic.tool, f"topic add-partitions {topic.name} --total"
    tool.fails(f"{command} 5", "from 2 to 5 partitions", given=b"y\n")
    tool.fails(f"{command} 1 --yes", "none can be removed")
    expect_equal(tool.json(f"{command} 3 --yes"), [{"topic": topic.name, "partitions": 3, "added": 1}], "the result")
    await_equal(lambda: _partition_count(topic), 3, "partitions")
    expect_equal(tool.json(f"{command} 3")[0]["added"], 0, "partitions that a repetition adds")


@case()
def delete_records(context):
    topic, compacted = _Topic(context, partitions=2), _Topic(context, configs={"cleanup.policy": "compact"})
    tool, command = topic.tool, f"topic delete-records {topic.name}"
    for offset in range(6):
        topic.write([(None, b"v")], timestamp=1000 + offset)
    topic.write([(None, b"v")] * 2, partition=1)

    def starts():
        rows = [{"PartitionIndex": index, "Timestamp": -2} for index in (0, 1)]
        body = {"ReplicaId": -1, "Topics": [{"Name": topic.name, "Partitions": rows}]}
        found = _call(topic.broker, "ListOffsets", 7, body)["Topics"][0]["Partitions"]
        return [offset for _, offset in sorted(_fields(found, "PartitionIndex", "Offset"))]

    tool.fails(f"{command} --all", _UNCONFIRMED)
    tool.fails(f"{command} --before-offset 3 --yes", "ends at offset 2")
    tool.fails(f"{command}:0,2 --all --yes", "has no partition 2")
    plan = tool.json(f"{command} --all --dry-run")
    expect_equal(_fields(plan, "old_start_offset", "new_start_offset"), [(0, 6), (0, 2)], "the plan")
    expect_equal(starts(), [0, 0], "start offsets after failures and a plan")
    for options, wanted in [
        (":0 --before-offset 2", [2, 0]),
        (" --before-offset 1", [2, 1]),
        (" --before-time 1004", [4, 1]),
        (":0 --before-time 2000", [6, 1]),
        (" --all", [6, 2]),
    ]:
        rows = tool.json(f"{command}{options} --yes")
        expect_equal((starts(), rows[0]["new_start_offset"]), (wanted, wanted[0]), f"start offsets after {options}")
    compacted.write([(b"k", b"v")])
    tool.fails(f"topic delete-records {compacted.name} --all --yes", "cleanup.policy must include delete")


@case()
def delete_offsets(context):
    topic, read = _Topic(context, partitions=2), _Topic(context)
    tool, group = topic.tool, f"{topic.name}-group"
    command = f"group delete-offsets {group} --topic"
    tool.fails(f"{command} {topic.name} --yes", "does not exist")
    tool.run(f"group reset-offsets {group} --topic {topic.name} --topic {read.name} --to-earliest --execute")
    tool.fails("topic add-partitions __consumer_offsets --total 1", "is internal")
    with Connection(topic.broker.port) as connection:
        _join(connection, group, read.name, 0)
        tool.fails(f"{command} {topic.name}", _UNCONFIRMED)
        tool.fails(f"{command} {read.name} --yes", "stop the group's consumers")
        expect_equal(_fields(tool.json(f"{command} {topic.name}:1 --yes"), "partition", "offset"), [(1, 0)], "deleted")
    expect_equal(set(_committed(topic.broker, group)), {(topic.name, 0), (read.name, 0)}, "remaining offsets")
    tool.fails(f"{command} {topic.name}:1 --yes", "has no offsets")

    share = f"{topic.name}-share"
    tool.run(f"group reset-offsets {share} --share --topic {topic.name} --topic {read.name} --to-earliest --execute")
    await_equal(lambda: len(tool.json(f"group describe {share}")[0]["partitions"]), 3, "share partitions")
    tool.fails(f"group delete-offsets {share} --topic {topic.name}:0 --yes", "whole topic")
    tool.run(f"group delete-offsets {share} --topic {topic.name} --yes")
    expect_equal(_fields(tool.json(f"group describe {share}")[0]["partitions"], "topic"), [(read.name,)], "topics")


@case()
def quotas(context):
    broker, user = context.shared(), context.topic("user")
    tool = _Tool("--bootstrap-server", broker.bootstrap)

    def stored():
        body = {"Components": [{"EntityType": "user", "MatchType": 0, "Match": user}]}
        entries = _call(broker, "DescribeClientQuotas", 1, body)["Entries"]
        return {(len(entry["Entity"]), row["Key"], row["Value"]) for entry in entries for row in entry["Values"]}

    alone, pair = f"--user {user}", f"--user {user} --client-id-defaults"
    tool.run(f"quota set {alone} producer_byte_rate=123456789012 request_percentage=12.5")
    shown = tool.json(f"quota set {pair} consumer_byte_rate=7")
    expect_equal(
        shown, [{"entity": {"user": user, "client-id": None}, "name": "consumer_byte_rate", "value": 7}], "set"
    )
    kept = {(1, "producer_byte_rate", 123456789012), (2, "consumer_byte_rate", 7)}
    await_equal(stored, kept | {(1, "request_percentage", 12.5)}, "quotas")
    expect_equal(tool.json(f"quota list {pair}"), shown, "the quotas of the pair")
    expect_equal({row["value"] for row in tool.json(f"quota list {alone}")}, {123456789012, 12.5, 7}, "values")
    tool.fails(f"quota set {alone} speed=1", "speed")
    tool.fails(f"quota delete {alone}", _UNCONFIRMED)
    tool.fails(f"quota delete {alone} speed --yes", "has no quota 'speed'")
    tool.run(f"quota delete {alone} speed --if-exists --yes")
    tool.run(f"quota delete {alone} request_percentage --yes")
    await_equal(stored, kept, "quotas after one deletion")
    for entity in (alone, pair):
        tool.run(f"quota delete {entity} --yes")
    await_equal(stored, set(), "quotas at the end")


@case(long=True)
def features(context):
    broker = context.own()
    tool = _Tool("--bootstrap-server", broker.bootstrap)

    def levels():
        response = _call(broker, "ApiVersions", 4, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})
        return dict(_fields(response["FinalizedFeatures"], "Name", "MaxVersionLevel"))

    before = levels()
    expect_equal({row["feature"]: row["level"] for row in tool.json("feature list") if row["level"]}, before, "levels")
    tool.fails("feature downgrade group.version=0", _UNCONFIRMED)
    tool.run("feature downgrade group.version=0 --dry-run")
    tool.fails("feature upgrade group.version=0", "use 'pelton-cli feature downgrade'")
    tool.fails("feature upgrade group.version=99", "INVALID_UPDATE_VERSION")
    tool.fails("feature upgrade absent=1", "there is no feature 'absent'")
    name = re.search(r"metadata\.version +(\d\.\d-IV\d)", tool.text("feature list"))[1]
    tool.fails(f"feature upgrade metadata.version={name}", _UNCONFIRMED)
    (release,) = tool.json("feature upgrade --dry-run", f"metadata.version={name.split('-')[0]}")
    expect_equal(release["new_level"], before["metadata.version"], "the level of the release")
    changed = tool.json("feature downgrade transaction.version=1 --yes")
    expect_equal(changed, [{"feature": "transaction.version", "old_level": 2, "new_level": 1}], "the change")
    await_equal(levels, before | {"transaction.version": 1}, "levels after the downgrade")
    tool.run("feature upgrade transaction.version=2")
    await_equal(levels, before, "levels after the upgrade")


def _producer(connection, name):
    transactional.wait_for_transaction_coordinators(connection)
    producer = transactional.Producer(transactional.checked_calls(connection), name)
    producer.init()
    return producer


@case()
def open_transaction(context):
    """A transaction that its coordinator knows does not hang, and can only be aborted as a whole."""
    topic = _Topic(context, partitions=2)
    tool, name = topic.tool, topic.name
    topic.write([(None, b"plain")])
    with Connection(topic.broker.port) as connection:
        producer = _producer(connection, name)
        for partition in (0, 1):
            producer.produce(name, partition)
        listing = f"transaction list --producer-id {producer.id}"
        expect_equal(_fields(tool.json(listing), "transactional_id", "state"), [(name, "Ongoing")], "the list")
        expect_equal(tool.json(f"{listing} --state Empty"), [], "empty transactions")
        tool.fails(f"{listing} --state Open", "no transaction state 'Open'")
        (described,) = tool.json(f"transaction describe {name}")
        expect_equal(_fields(described["partitions"], "topic", "partition"), [(name, 0), (name, 1)], "partitions")
        producers = _fields(tool.json(f"transaction producers {name}"), "producer_id", "start_offset")
        expect_equal(producers, [(producer.id, 1), (producer.id, 0)], "producers")
        expect_equal(tool.json(f"transaction find-hanging {name} --max-transaction-timeout 0"), [], "hanging")

        tool.fails(f"transaction abort --topic {name}:0 --start-offset 1 --yes", "does not hang")
        tool.fails(f"transaction abort {name}-absent --yes", "does not exist")
        tool.fails(f"transaction abort {name}", _UNCONFIRMED)
        expect(transactional.has_open_transaction(connection, topic.id), "a refused command ended the transaction")
        tool.run(f"transaction abort {name} --yes")
        await_that(lambda: not transactional.has_open_transaction(connection, topic.id), "the transaction is open")
        expect_equal(transactional.read_committed(connection, topic.id), [(None, b"plain")], "committed records")
        commit = connection.call("EndTxn", 5, producer.identity() | {"Committed": True})
        expect(commit["ErrorCode"] != 0, "the fenced producer could commit")
        tool.fails(f"transaction abort {name} --yes", "has no transaction to abort")


@case(long=True)
def hanging_transaction(context):
    """Without verification, an older producer can write to a partition that its coordinator does not know."""
    topic = _Topic(context, partitions=2, broker=context.own({"transaction.partition.verification.enable": "false"}))
    tool, name, find = topic.tool, topic.name, "transaction find-hanging --max-transaction-timeout 0"
    with Connection(topic.broker.port) as connection:
        producer = _producer(connection, name)
        producer.add_partitions({name: [1]})
        for partition in (0, 1):
            producer.produce(name, partition, version=9)
        topic.write([(None, b"held back")])
        expect_equal(tool.json("transaction find-hanging"), [], "transactions that have hung for 15 minutes")
        found = map(json.loads, tool.run(f"{find} --json", code=_CHECK_FAILED)[0].splitlines())
        expect_equal(_fields(found, "topic", "partition", "start_offset"), [(name, 0, 0)], "hanging transactions")
        abort = f"transaction abort --topic {name}:0 --start-offset"
        tool.fails(f"{abort} 1 --yes", "no open transaction starts at offset 1")
        tool.fails(f"{abort} 0", _UNCONFIRMED)
        tool.run(f"{abort} 0 --yes")
        await_equal(lambda: transactional.read_committed(connection, topic.id), [(None, b"held back")], "records")
        expect(transactional.has_open_transaction(connection, topic.id, 1), "the other partition was changed")
        expect_equal(tool.json(find), [], "hanging transactions at the end")
        # No coordinator knows this producer, and no authorizer can hide it.
        producer.produce(name, 0, version=9, producer_id=producer.id + 1, sequence=0)
        tool.run(f"{abort} 3 --yes")
        await_that(lambda: not transactional.has_open_transaction(connection, topic.id), "the transaction is open")


@case(long=True)
def hidden_transaction(context):
    """A live transaction is not aborted merely because the user may not describe its id."""
    site = _SecuredSite(context)
    topic, tool = _Topic(context, broker=site.broker), site.tool("alice")
    abort = f"transaction abort --topic {topic.name}:0 --start-offset 0 --yes"
    with site.admin() as admin:
        acls = [secured.acl("alice", "ALTER", "CLUSTER"), secured.acl("alice", "READ", "TOPIC", "*")]
        secured.create_acls(admin, acls)
        _producer(admin, "hidden").produce(topic.name, 0)
        await_that(lambda: "may be live" in tool.run(abort, code=1)[1], "the refusal is not explained")
        site.tool("admin").fails(f"{abort} --force", "does not hang")
        expect(transactional.has_open_transaction(admin, topic.id), "a refused command ended the transaction")
        tool.run(f"{abort} --force")
        await_that(lambda: not transactional.has_open_transaction(admin, topic.id), "the transaction is open")


def _on_terminal(broker, command, reply, job_control=True):
    """Returns the exit code, and whether the tool asked for a confirmation."""
    code, shown = _terminal_session(broker, command, reply, job_control)
    return code, "Continue? [y/N]" in shown


def _terminal_session(broker, command, reply, job_control=True):
    """Runs the tool from a shell on a terminal. With job control, the shell starts it as it would at its prompt.
    Returns the exit code and the text on the terminal."""
    line = f"{shlex.quote(str(built('tools/pelton-cli')))} {command} --bootstrap-server {broker.bootstrap}"
    shell = ["setsid", "--ctty", "--wait", "bash", "-mc" if job_control else "-c", f"{line}; echo code=$?"]
    ours, theirs = pty.openpty()
    child, shown = processes.spawn(shell, stdin=theirs, stdout=theirs, stderr=theirs), b""
    try:
        os.write(ours, reply)
        while not (code := re.search(rb"code=(\d+)\s", shown)):
            expect(select.select([ours], [], [], _DEADLINE_S)[0], f"`{command}` stopped after {shown!r}")
            shown += os.read(ours, 4096)
    finally:
        os.close(ours)
        os.close(theirs)
        child.wait(_DEADLINE_S)
    return int(code[1]), shown.decode()


@case(brokers=_PELTON)
def confirmations(context):
    """`topic delete` and its peers ask at a prompt, but not in a script, even if the script has a terminal."""
    topic, scripted = _Topic(context), _Topic(context)
    broker, name = topic.broker, topic.name
    grow = f"topic add-partitions {name} --total 2"
    expect_equal(_on_terminal(broker, grow, b"YES\n", job_control=False), (0, True), "a command that always asks")
    topic.tool.run(f"group reset-offsets {name} --topic {name}:0 --to-earliest --execute")
    topic.tool.run(f"user create {name}", given=b"secret\n")
    for kind, refusal in (("group", b"n\n"), ("user", b"\x04"), ("topic", b"\n")):
        for reply, code in ((refusal, 1), (b"y\n", 0)):
            expect_equal(_on_terminal(broker, f"{kind} delete {name}", reply), (code, True), f"{kind} with {reply}")
            expect_equal(name in topic.tool.text(f"{kind} list").split(), code == 1, f"whether the {kind} remains")
    expect_equal(_on_terminal(broker, f"topic delete {scripted.name}", b"n\n", job_control=False), (0, False), "script")
    expect_equal(_partition_count(scripted), 0, "partitions of the deleted topic")


@case(brokers=_PELTON)
def every_command_has_json(context):
    commands = re.findall(r"^  ([\w-]+(?: [\w-]+)?)  ", _Tool().text("--help"), re.MULTILINE)
    expect({"produce", "transaction find-hanging", "log adopt"} <= set(commands), f"the commands are {commands}")
    lacking = [each for each in commands if "  -J, --json " not in _Tool().text(f"{each} --help")]
    expect_equal(lacking, [], "without --json")
    tool, name = _Tool("--bootstrap-server", context.shared().bootstrap), context.topic("json")
    credential = {"user": name, "mechanism": "SCRAM-SHA-512", "iterations": 4096}
    for command, wanted in [
        ("topic create {}", {"topic": name, "created": True}),
        ("topic create {} --if-not-exists", {"topic": name, "created": False}),
        ("produce {}", {"topic": name, "delivered": 2, "failed": 0}),
        ("config set --topic {} retention.ms=-1", {"name": "retention.ms", "action": "set"}),
        ("config set --topic {} --delete-config retention.ms", {"name": "retention.ms", "action": "removed"}),
        ("user create {}", credential),
        ("user set {}", credential),
        ("user delete {}", credential),
        ("group delete {} --if-exists", {"group": name, "deleted": False}),
        ("topic delete {}", {"topic": name, "deleted": True}),
        ("topic delete {} --if-exists", {"topic": name, "deleted": False}),
    ]:
        expect_equal(json.loads(tool.text(command.format(name), "--json", given=b"a\nb\n")), wanted, command)


@case(brokers=_PELTON)
def usage(context):
    tool = _Tool("--bootstrap-server", context.shared().bootstrap)
    mistakes = {f"quota set --user u rate={text}": "positive number" for text in ("", "0", "-1", "nan", "1e999", "1M")}
    mistakes |= {f"feature upgrade f={text}": "is not a level" for text in ("-1", "65537", "4.0-IV0")}
    mistakes |= {
        "topic add-partitions t": "--total is required",
        "topic delete-records t": "one of --before-offset",
        "topic delete-records t --before-offset -1": "--before-offset must",
        "topic delete-records t --before-time yesterday": "--before-time must",
        "topic delete-records t --all --before-offset 1": "cannot be used together",
        "group delete-offsets g": "--topic is required",
        "quota delete": "is required",
        "quota list --user u --ip-defaults": "cannot be combined",
        "transaction abort": "a transactional id or --topic",
        "transaction abort --topic t --start-offset 0": "--topic TOPIC:N",
        "transaction abort id --topic t:0": "cannot be used together",
    }
    for command, message in mistakes.items():
        tool.fails(command, message, code=2)


@case(long=True)
def several_brokers(context):
    """Requests reach each leader and coordinator, and a broker that is down is named before and after it is fenced."""
    cluster = own_cluster(context, session_ms=15_000)
    tool = _Tool("--bootstrap-server", cluster.brokers[1].bootstrap)
    cluster.create_topic("orders", [[1], [2], [3]])
    for partition in range(3):
        tool.run(f"produce orders --partition {partition}", given=b"a\nb\n")
    expect_equal([row["partition"] for row in tool.json("transaction producers orders")], [0, 1, 2], "producers")
    tool.run("topic delete-records orders --before-offset 1 --yes")
    expect_equal([tuple(cluster.offsets("orders", index)) for index in range(3)], [(1, 2)] * 3, "offsets")
    for name in ("a", "b", "c"):
        tool.fails(f"transaction describe {name}", "does not exist")
    expect_equal(tool.run("topic list")[1], "", "warnings of a healthy cluster")

    cluster.brokers[3].kill9()
    short = "--command-property default.api.timeout.ms=3000 --command-property request.timeout.ms=3000"
    tool.fails(f"config get --broker 3 {short}", "broker 3 is down")
    cluster.await_brokers({1, 2})
    tool.fails("config get --broker 3", "broker 3 is down or does not exist")
    tool.fails("transaction find-hanging", "have no leader and were not checked")
    warning = f"broker 3 ({cluster.brokers[3].bootstrap}) is down"
    for command in ("topic describe orders", "group list", "consume orders --partition 0 --exit-at-end"):
        expect(warning in tool.run(command)[1], f"`{command}` does not name the broker")
    partitions = tool.json("topic describe orders")[0]["partitions"]
    expect_equal([row.get("down_replicas") for row in partitions], [None, None, [3]], "replicas that are down")
