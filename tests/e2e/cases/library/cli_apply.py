"""`pelton-cli apply`. The Python wire client checks each effect."""

import contextlib
import json
import re

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _error_line, _Tool
from tests.e2e.cases.library.cli_admin import _SecuredSite, _stored_acls
from tests.support import processes, secured
from tests.support.connection import Connection

_TOPIC, _BROKER, _GROUP = 2, 4, 32
_OWN_SOURCE = {_TOPIC: 1, _BROKER: 3, _GROUP: 8}
_APPLY = "apply /dev/stdin"
_ACL = "acls:\n- principal: User:a\n  topic: t\n"
_STRIMZI = "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\n"
_ALIAS_BOMB = "- &a0 " + "x" * 100_000 + "".join(f"\n- &a{n + 1} [{f'*a{n},' * 50}]" for n in range(5))

_MALFORMED = [
    ("topics:\n- name: a\n  partitons: 3", 3, "did you mean 'partitions'"),
    ("topics:\n- name: a\n\tpartitions: 3", 3, "syntax error"),
    ('{"topics": [\n{"name": "a"}\n{"name": "b"}]}', 3, "syntax error"),
    ("topics:\n- name:\u00a0a\n  partitions: 3", 3, "line 2 has a no-break space"),
    ('// exported\n{\n"topics": []}', 3, "start the comment in line 1 with #"),
    ("```yaml\ntopics: []\n```", 1, "remove the Markdown fence in line 1"),
    ("topics:\n- name: a\n  name: b", 3, "already set in line 2"),
    ("topics:\n- name: a\n---\ntopics:\n- name: a", 5, "already declared in line 2"),
    ("topics:\n- name: a.b\n- name: a_b", 3, "collides"),
    ("topics:\n- name: a\n  partitions: 2.5", 3, "must be an integer"),
    ("topics:\n- name: a\n  replicationFactor: 65537", 3, "must be an integer"),
    ("topics:\n- name: a\n  config:\n    retention.ms:", 4, "has no value"),
    ("topics:\n- name: a\n  config: {retention.ms: 600,000}", 3, "write a number without commas"),
    ("topics:\n- name: a\n  config: {cleanup.policy: compact,delete}", 3, "a list in [brackets]"),
    ("acls:\n- {denyPrincipal: User:a, User:b, topic: t, operations: All}", 2, "a comma ends a value"),
    ("topics:\n- name: !env NAME", 2, "the tag !env"),
    ("topics:\n- partitions: 1", 2, "needs a 'name'"),
    ("topics:\n- a", 2, "expected a mapping"),
    ("topics:\n  name: a", 1, "must be a list"),
    ("topics: &a [*a]", 1, "no earlier value"),
    ("[" * 1000, 1, "nested too deeply"),
    (_ALIAS_BOMB, 3, "exceeds 128 MiB"),
    ("brokerDefaults:\n  min.insync.replica: 2", 2, "did you mean 'min.insync.replicas'"),
    (_ACL + "  operations: [Reed]", 4, "'operations' must be one of"),
    (_ACL + "  consumer: true", 4, "'consumer' needs 'group'"),
    (_ACL + "  operations: Read\n  host: []", 5, "at least one value"),
    (_ACL + "  operations: Read\n  host: 10.0.0.0/33", 5, "matches no client"),
    ("quotas:\n- user: '*'", 2, "userDefaults"),
    ("quotas:\n- user: a\n  config: {producer_byte_rate: 1MB}", 3, "positive number"),
    ("topics:\n- name: a\n  x-partitions: 3", 3, "unknown key"),
    ('{"groups": [{"name": "\\ud83d"}]}', 1, "syntax error"),
    (_STRIMZI + "metadata: {name: a}\nspec: {replica: 3}", 4, "did you mean 'replicas'"),
    (_STRIMZI + "spec: {replicas: 3}", 1, "needs metadata.name"),
    (_STRIMZI.replace("Topic", "User"), 2, "must be KafkaTopic"),
]

_INVALID_NUMBERS = [
    ("topics: [{name: a, config: {retention.ms: 600.000}}]", "write 600000"),
    ("topics: [{name: a, config: {retention.ms: 7d}}]", "write 604800000"),
    ("topics: [{name: a, config: {retention.bytes: 1Gi}}]", "write 1073741824"),
    ("topics: [{name: a, config: {min.cleanable.dirty.ratio: 50%}}]", "must be a number"),
    ("topics: [{name: a, partitions: 1.000}]", "write 1000"),
    ("groups: [{name: a, config: {consumer.session.timeout.ms: 50s}}]", "write 50000"),
    ("brokerDefaults: {log.retention.ms: 604_800_000}", "write 604800000"),
    ("quotas: [{user: a, config: {producer_byte_rate: 10.000}}]", "write 10000"),
    (_STRIMZI + "metadata: {name: a}\nspec: {config: {retention.bytes: 500.000}}", "write 500000"),
]

_DOUBTFUL_NAMES = """\
acls:
- {principal: "User:CN=Alice Smith,OU=Sales", topic: t, operations: Read}
- {denyPrincipal: "User:alice, User:bob", topic: t, operations: All}
- {denyPrincipal: "user:alice", topic: t, operations: All}
- {denyPrincipal: \u201cUser:alice\u201d, topic: t, operations: All}
- {principal: "User:a", topic: "${ENV}.orders", operations: Read}
- {principal: "User:a", group: "g1, g2", operations: Read}
quotas:
- {user: "${APP}", config: {producer_byte_rate: 1000}}
"""

_ORDINARY = rf"""
x-defaults: &defaults {{partitions: 3}}
topics: [{{name: anchored, <<: *defaults}}]
---
{_STRIMZI}
metadata: {{name: plain, labels: {{strimzi.io/cluster: main}}}}
spec: {{partitions: 2, replicas: 1, config: {{retention.ms: 7200000.0}}}}
---
apiVersion: v1
kind: List
items:
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {{name: resource}}
  spec: {{topicName: Own_Name}}
  status: {{observedGeneration: 1}}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {{name: unmanaged, annotations: {{strimzi.io/managed: "false"}}}}
---
{{"groups": [{{"name": "g\ud83d\ude00", "config": &session {{"consumer.session.timeout.ms": 50000}}}},
             {{"name": 'literal\ud83d\ude00', "config": *session}}]}}
"""

_REJECTED = """\
topics:
- name: valid
- name: bad name
- name: wide
  replicationFactor: 9
- name: __consumer_offsets
- name: orders
  partitions: 9
  config:
    retention.ms: 5
    delete.retention.ms: -5
groups:
- {name: billing, config: {consumer.session.timeout.ms: 51000}}
brokerDefaults: {message.max.bytes: 3000000}
quotas:
- {user: valid, config: {producer_byte_rate: 5000}}
- user: shop
  config: {producer_rate: 1}
acls:
- {principal: "User:valid", cluster: true, operations: Describe}
"""

_UPDATE = """\
topics:
- &orders
  name: orders
  partitions: 8
  config: {retention.ms: 8.64e+07, min.cleanable.dirty.ratio: 0.0001, preallocate: False}
- {<<: *orders, name: 007, partitions: 1}
---
quotas:
- {user: shop, config: {producer_byte_rate: 2000000}}
- {userDefaults: true, clientId: batch, config: {request_percentage: 12.5}}
acls:
- {denyPrincipal: "User:eve", denyHost: 10.0.0.0/8, topic: ord, patternType: prefixed, operations: ALL}
"""


def _partition_counts(connection):
    topics = connection.call("Metadata", 12, {"Topics": None})["Topics"]
    return {row["Name"]: len(row["Partitions"]) for row in topics}


def _state(site):
    """Returns the topics, some of their settings, the quotas and the ACLs."""
    with site.admin() as admin:
        state = _partition_counts(admin)
        for kind, name, key in (
            (_TOPIC, "orders", "retention.ms"),
            (_TOPIC, "orders", "cleanup.policy"),
            (_TOPIC, "007", "retention.ms"),
            (_GROUP, "billing", "consumer.session.timeout.ms"),
            (_BROKER, "", "message.max.bytes"),
        ):
            resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [key]}
            rows = admin.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"]
            state |= {f"{name}/{key}": row["Value"] for row in rows if row["ConfigSource"] == _OWN_SOURCE[kind]}
        for entry in admin.call("DescribeClientQuotas", 1, {"Components": []})["Entries"]:
            entity = ",".join(sorted(f"{part['EntityType']}={part['EntityName']}" for part in entry["Entity"]))
            state |= {f"{entity}/{row['Key']}": row["Value"] for row in entry["Values"]}
    return state | dict.fromkeys(_stored_acls(site))


def _plan(tool, content):
    return [json.loads(line) for line in tool.text(f"{_APPLY} --dry-run --json", given=content).splitlines()]


@case(brokers=("pelton",))
def malformed_files(context):
    """Each mistake is reported with its line, without a broker."""
    tool = _Tool()
    for content, line, message in _MALFORMED:
        errors = tool.run(f"{_APPLY} --check", given=content.encode(), code=2)[1]
        expect(re.search(f"stdin:{line}: .*{re.escape(message)}", errors), f"{content[:100]!r} gave {errors!r}")
    for content in (b"", b"{}", b"topics:\nacls: []\n---\n"):
        expect_equal(tool.run(f"{_APPLY} --check", given=content), (b"", ""), f"the output for {content!r}")
    tool.fails("apply --check", "Is a directory", context.folder("empty"))


@case(brokers=("pelton",))
def doubtful_numbers_and_names(context):
    """--check refuses numbers that are not plain, and warns of names that match nothing."""
    tool = _Tool()
    for content, message in _INVALID_NUMBERS:
        tool.fails(f"{_APPLY} --check", message, given=content.encode(), code=2)
        expect_equal(tool.run(f"{_APPLY} --check --form-only", given=content.encode()), (b"", ""), content)
    tool.fails(f"{_APPLY} --check --form-only", "unknown key", given=b"topic: []", code=2)
    errors = tool.run(f"{_APPLY} --check", given=_DOUBTFUL_NAMES.encode())[1]
    expect_equal(re.findall(r"stdin:(\d+): warning", errors), list("345679"), f"the lines in {errors!r}")


@case(brokers=("pelton",))
def ordinary_files_and_commands(context):
    """Files of other tools are read, a shorter retention is announced, and the commands follow the rules of files."""
    site = _SecuredSite(context)
    tool = site.tool("admin")
    planned = {(row["name"], row["setting"]): row["new"] for row in _plan(tool, _ORDINARY.encode())}
    wanted = {(name, None): None for name in ("anchored", "plain", "Own_Name")}
    wanted |= {("anchored", "partitions"): "3", ("plain", "partitions"): "2", ("plain", "replicationFactor"): "1"}
    wanted |= {("plain", "retention.ms"): "7200000"}
    wanted |= {(name, "consumer.session.timeout.ms"): "50000" for name in ("g\U0001f600", r"literal\ud83d\ude00")}
    expect_equal(planned, wanted, "the plan")

    tool.run("topic create audit")
    limits = "topics: [{{name: audit, config: {{retention.ms: {0}}}}}]\nbrokerDefaults: {{log.retention.ms: {0}}}"
    for limit, count in ((604_799_999, 2), (604_800_000, 0), (-1, 0)):
        errors = tool.run(f"{_APPLY} --dry-run", given=limits.format(limit).encode())[1]
        expect_equal(errors.count("records will be deleted"), count, f"the warnings in {errors!r}")

    tool.fails("config set --topic audit retention.ms=7d", "write 604800000")
    tool.fails("topic create other --config retention.bytes=1Gi", "write 1073741824")
    tool.fails("quota set --user a producer_byte_rate=10.000", "write 10000", code=2)
    for principal in ("User:alice, User:bob", "user:alice"):
        add = "acl add --topic audit --operation All --deny-principal"
        entry = f'{{denyPrincipal: "{principal}", topic: audit, operations: All}}'
        file = f"topics: [{{name: too-early}}]\nacls: [{entry}]"
        expect("--force" in tool.run(add, principal, code=1)[1], "the refusal names no override")
        expect("force: true" in tool.run(_APPLY, given=file.encode(), code=2)[1], "the refusal names no key")
        expect("too-early" not in tool.text("topic list"), "the refused file has changed the cluster")
        expect("matches nothing" in tool.run(f"{_APPLY} --check", given=file.encode())[1], "--check does not warn")
        if "," in principal:
            errors = tool.run(add, principal, "--force")[1]
            expect(f"'{principal}' probably matches nothing" in errors, errors)
        else:
            tool.run(_APPLY, "--yes", given=f"acls: [{entry[:-1]}, force: true}}]".encode())
        await_that(lambda name=principal: name in tool.text("acl list"), "the denial is not stored")
        tool.run(add, principal)
        tool.run(_APPLY, given=f"acls: [{entry}]".encode())
        expect("Deleted 1 ACL" in tool.text("acl delete --principal", principal), "the ACL was not deleted")

    jaas = context.folder("jaas") / "jaas.conf"
    modules = "org.apache.kafka.common.security"
    jaas.write_text(f'KafkaClient {{ {modules}.plain.PlainLoginModule required username=admin password="${{pw}}"; }};')
    options = f"-Djava.security.auth.login.config={jaas} -Dpw={secured.password('admin')}"
    connection = ("--bootstrap-server", site.bootstrap, "-X", "security.protocol=SASL_PLAINTEXT")
    for mechanism in ("PLAIN", "SCRAM-SHA-512"):
        from_file = _Tool(*connection, "-X", f"sasl.mechanism={mechanism}", KAFKA_OPTS=options)
        expect("audit" in from_file.text("topic list"), f"{mechanism} did not use the JAAS file")
    alice = ("-X", "sasl.username=alice", "-X", f"sasl.password={secured.password('alice')}")
    expect("audit" not in from_file.text("topic list", *alice), "the JAAS file overrides the command's own login")


@case()
def create_update_and_repeat(context):
    """The manual's example applies once, a rejected file changes nothing, and an update removes nothing."""
    site = _SecuredSite(context)
    tool, wanted = site.tool("admin"), _state(site)
    example = re.search(rb"```yaml\n(.*?)```", (processes.ROOT / "docs/apply.md").read_bytes(), re.DOTALL)[1]
    expect_equal(len(_plan(tool, example)), 12, "the number of changes")
    tool.fails(_APPLY, "add --yes", given=example)
    site.tool("alice").fails(f"{_APPLY} --yes", "nothing was changed", given=example)
    expect_equal(_state(site), wanted, "the state before the confirmation")

    expect_equal(tool.text(f"{_APPLY} --yes", given=example), "Applied 12 changes.\n", "the output")
    wanted |= {
        "orders": 6,
        "orders/retention.ms": "604800000",
        "orders/cleanup.policy": "compact,delete",
        "billing/consumer.session.timeout.ms": "50000",
        "/message.max.bytes": "2097152",
        "user=shop/producer_byte_rate": 10485760,
        "ALLOW User:shop * WRITE TOPIC LITERAL orders": None,
        "ALLOW User:shop * DESCRIBE TOPIC LITERAL orders": None,
        "ALLOW User:billing * READ TOPIC LITERAL orders": None,
        "ALLOW User:billing * DESCRIBE TOPIC LITERAL orders": None,
        "ALLOW User:billing * READ GROUP LITERAL billing": None,
    }
    await_equal(lambda: _state(site), wanted, "the state")
    expect_equal(tool.text(_APPLY, given=example), "There are no changes to apply.\n", "the second output")

    errors = tool.run(f"{_APPLY} --yes --wait 600", given=_REJECTED.encode(), code=2)[1]
    expect_equal(re.findall(r"stdin:(\d+):", errors), ["3", "5", "6", "11", "18"], f"the lines in {errors!r}")
    errors = tool.run(_APPLY, given=b"topics: [{name: orders, partitions: 2, replicationFactor: 3}]")[1]
    expect("keeps its 6 partitions" in errors and "reassign orders --replication-factor 3" in errors, errors)
    errors = tool.run(f"{_APPLY} --yes --create-only", given=_UPDATE.encode())[1]
    expect("stdin:3: warning: topic 'orders' differs" in errors, errors)
    wanted |= {
        "007": 1,
        "007/retention.ms": "86400000",
        "client-id=batch,user=None/request_percentage": 12.5,
        "DENY User:eve 10.0.0.0/8 ALL TOPIC PREFIXED ord": None,
    }
    await_equal(lambda: _state(site), wanted, "the state after the rejected file and --create-only")

    tool.run(f"{_APPLY} --yes", given=_UPDATE.encode())
    wanted |= {"orders": 8, "orders/retention.ms": "86400000", "user=shop/producer_byte_rate": 2000000}
    await_equal(lambda: _state(site), wanted, "the state after the update")
    expect_equal(_plan(tool, _UPDATE.encode()), [], "the plan after the update")


@case(brokers=("pelton",))
def concurrent_runs_wait_for_the_broker(context):
    """Several containers apply one file at startup. It is JSON, as PowerShell saves it."""
    broker = context.own()
    tool = _Tool("--bootstrap-server", broker.bootstrap)
    content = f"topics: [{{name: never}}]\n{_ACL}  operations: Read"
    tool.fails(f"{_APPLY} --yes", "stdin:3: the broker has no authorizer", given=content.encode())
    broker.stop()
    wanted = {f"topic-{index}": 2 for index in range(10)}
    path = context.folder("file") / "topics.json"
    declared = {"topics": [{"name": name, "partitions": count} for name, count in wanted.items()]}
    path.write_text(json.dumps(declared, indent="\t"), encoding="utf-16", newline="\r\n")
    with contextlib.ExitStack() as stack:
        command = "apply --yes --wait 100 -X default.api.timeout.ms=1000"
        children = [stack.enter_context(tool.started(command, path)) for _ in range(3)]
        expect(b"will try again" in _error_line(children[0]), "the command does not wait")
        broker.start()
        for child in children:
            errors = child.communicate(timeout=120)[1]
            expect_equal(child.returncode, 0, f"the exit code after {errors!r}")
    with Connection(broker.port) as connection:
        expect_equal(_partition_counts(connection), wanted, "the topics")
