"""The commands of pelton-cli that change offsets, configuration, users and ACLs.

The Python wire client and kcat check each effect. Apache Kafka responds to a change before it applies it, so the cases
wait for effects.
"""

import os
import pty
import select
import signal
import struct
import termios
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _join, _Tool, _Topic
from tests.support import cache, certificates, kafka_codec, processes, sasl, secured
from tests.support.connection import Connection
from tests.support.tap import Tap

_PELTON = ("pelton",)
_DEADLINE_S = 60
_HOUR_MS = 3_600_000
_TOPIC, _BROKER, _GROUP = 2, 4, 32
_TOPIC_AUTHORIZATION_FAILED = 29
_ACL_FIELDS = ("resource_type", "resource_name", "pattern_type", "principal", "host", "operation", "permission")


def _committed(broker, group):
    with Connection(broker.port) as connection:
        response = connection.call("OffsetFetch", 7, {"GroupId": group, "Topics": None})
    expect_equal(response["ErrorCode"], 0, "error of OffsetFetch")
    return {
        (topic["Name"], row["PartitionIndex"]): row["CommittedOffset"]
        for topic in response["Topics"]
        for row in topic["Partitions"]
    }


def _setting(broker, kind, name, key):
    """Returns the value and the source of a setting, or None if the broker does not list it."""
    resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [key]}
    with Connection(broker.port) as connection:
        (result,) = connection.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"]
    return next(((row["Value"], row["ConfigSource"]) for row in result["Configs"]), None)


def _stored_acls(site):
    anything = dict.fromkeys(("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"), 1)
    anything |= dict.fromkeys(("ResourceNameFilter", "PrincipalFilter", "HostFilter"))
    with site.admin() as admin:
        resources = admin.call("DescribeAcls", 3, anything)["Resources"]
    return {
        f"{secured.PERMISSIONS[acl['PermissionType']]} {acl['Principal']} {acl['Host']} "
        f"{secured.OPERATIONS[acl['Operation']]} {secured.RESOURCES[row['ResourceType']]} "
        f"{secured.PATTERNS[row['PatternType']]} {row['ResourceName']}"
        for row in resources
        for acl in row["Acls"]
    }


class _SecuredSite(secured.Secured):
    """A broker with an authorizer, which the tool reaches over TLS and with SCRAM."""

    def __init__(self, context):
        self._folder = context.folder("tls")
        self._authority = certificates.Authority(self._folder)
        super().__init__(context.own_unstarted(), authorizer=True, tls=self._authority.issue("broker"))
        self.start()

    def tool(self, user):
        path = self._folder / f"{user}.properties"
        path.write_text(
            f"bootstrap.servers=127.0.0.1:{self.tls_port}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\n"
            f"ssl.truststore.location={self._authority.certificate}\nsasl.mechanism=SCRAM-SHA-512\n"
            f"sasl.username={user}\nsasl.password={secured.password(user)}\n"
        )
        return _Tool("--command-config", str(path))

    def await_refusal(self, user, mechanism, secret):
        await_that(lambda: not self.can_log_in(user, mechanism, secret), f"{user} can still log in with {mechanism}")


@case(smoke=True)
def reset_offsets(context):
    """Every target moves the selected partitions, within the log's range, and only with --execute."""
    topic, other = _Topic(context, partitions=2), _Topic(context)
    tool, name, group = topic.tool, topic.name, f"{topic.name}-group"
    now = int(time.time() * 1000)
    for offset in range(10):
        topic.write([(None, b"%d" % offset)], timestamp=now - (10 - offset) * 10 * _HOUR_MS)
    topic.write([(None, b"x")] * 3, partition=1)
    with Connection(topic.broker.port) as connection:
        trim = {"Topics": [{"Name": name, "Partitions": [{"PartitionIndex": 0, "Offset": 2}]}], "TimeoutMs": 30_000}
        connection.call("DeleteRecords", 2, trim)
    reset = f"group reset-offsets {group}"

    def offsets():
        committed = _committed(topic.broker, group)
        return [committed.get(key) for key in ((name, 0), (name, 1), (other.name, 0))]

    tool.fails(f"{reset} --all-topics --to-latest --execute", "has no committed offsets")
    tool.fails(f"{reset} --topic {name} --shift-by 1 --execute", "no committed offset to shift")
    tool.fails(f"{reset} --topic {name}:0,2 --to-latest --execute", "has no partition 2")
    tool.fails(f"{reset} --topic {name} --topic absent --to-latest --execute", "topic 'absent' does not exist")
    plan = " ".join(tool.text(f"{reset} --topic {name} --to-latest").split())
    expect(f"{name} 0 - 10 2 10 {name} 1 - 3 0 3 Nothing was changed" in plan, f"the plan is {plan!r}")
    expect_equal(offsets(), [None] * 3, "offsets after failures and a plan")

    sixth = time.strftime("%Y-%m-%dT%H:%M:%S+01:00", time.gmtime((now - 39 * _HOUR_MS) // 1000))
    for options, wanted in [
        (f"--topic {name}:1 --to-latest", [None, 3, None]),
        ("--all-topics --to-earliest", [None, 0, None]),
        (f"--topic {name} --to-earliest", [2, 0, None]),
        (f"--topic {name} --to-offset 5", [5, 3, None]),
        ("--all-topics --shift-by -2", [3, 1, None]),
        (f"--topic {name}:0 --shift-by +4", [7, 1, None]),
        (f"--all-topics --shift-by {2**63 - 1}", [10, 3, None]),
        (f"--all-topics --shift-by {-(2**63)}", [2, 0, None]),
        (f"--all-topics --to-datetime {sixth}", [6, 3, None]),
        ("--all-topics --by-duration P99999D", [2, 0, None]),
        ("--all-topics --by-duration PT0.5S", [10, 3, None]),
        (f"--topic {name}:0 --topic {other.name} --by-duration P1DT10H60M", [7, 3, 0]),
    ]:
        rows = tool.json(f"{reset} {options} --execute")
        expect_equal(offsets(), wanted, f"offsets after {options}")
        shown = {(row["topic"], row["partition"]): row["new_offset"] for row in rows if row["executed"]}
        expect(shown and shown.items() <= _committed(topic.broker, group).items(), f"{options} printed {rows}")
    _, warnings = tool.run(f"{reset} --topic {name} --to-offset 4")
    expect("outside the log in 1 of 2 partitions" in warnings, f"the warnings are {warnings!r}")

    kcat = [cache.program("kcat", "kcat"), "-b", topic.broker.bootstrap, "-q", "-e", "-G", group, name]
    expect_equal(processes.run(kcat, timeout=_DEADLINE_S).stdout.split(), ["7", "8", "9"], "the consumed records")


@case()
def active_groups_are_refused(context):
    topic = _Topic(context)
    topic.write([(None, b"v")])
    classic, modern = f"{topic.name}\x1b[2J", f"{topic.name}-modern"
    heartbeat = {"GroupId": modern, "MemberId": "member", "RebalanceTimeoutMs": 60_000, "TopicPartitions": []}
    with Connection(topic.broker.port) as connection:
        _join(connection, classic, topic.name, 0)
        heartbeat["SubscribedTopicNames"] = [topic.name]
        await_equal(lambda: connection.call("ConsumerGroupHeartbeat", 1, heartbeat)["ErrorCode"], 0, "the heartbeat")
        for group in (classic, modern):
            message = group.replace("\x1b", r"\x1b") + "' is active"
            topic.tool.fails(f"group reset-offsets --topic {topic.name} --to-latest --execute", message, group)
            expect_equal(_committed(topic.broker, group), {}, "offsets")


@case()
def topic_and_group_configs(context):
    topic = _Topic(context)
    tool, broker, target = topic.tool, topic.broker, f"--topic {topic.name}"
    tool.run(f"config set {target} cleanup.policy=compact,delete segment.ms=7200000 --delete-config retention.ms")
    await_equal(lambda: _setting(broker, _TOPIC, topic.name, "cleanup.policy"), ("compact,delete", 1), "the policy")
    expect(_setting(broker, _TOPIC, topic.name, "retention.ms")[1] != 1, "retention.ms is still set")
    shown = {row["name"]: (row["value"], row["origin"]) for row in tool.json(f"config get {target}")}
    expect_equal(shown["segment.ms"], ("7200000", "topic"), "segment.ms")
    expect("flush.ms" not in shown and "flush.ms" in tool.text(f"config get {target} --all"), "--all has no effect")
    shown = tool.text(f"config get {target} preallocate").split()
    expect_equal(shown, ["NAME", "ORIGIN", "VALUE", "preallocate", "default", "false"], "one setting")

    expect("flush.ms was not set" in tool.text(f"config set {target} --delete-config flush.ms"), "a removal is claimed")
    tool.fails(f"config set {target} segment.ms=1000 retention.ms=soon", "INVALID_CONFIG")
    tool.fails(f"config set {target} segment.ms=1000 retention.sm=1", "retention.sm")
    tool.fails(f"config set {target} segment.ms=1000 --delete-config retention.sm", "no setting 'retention.sm'")
    tool.fails(f"config get {target} retention.sm", "no setting 'retention.sm'")
    expect_equal(_setting(broker, _TOPIC, topic.name, "segment.ms"), ("7200000", 1), "segment.ms after failures")
    for command in ("config get", "config set segment.ms=1000"):
        tool.fails(f"{command} --topic absent --command-property retry.backoff.ms=1", "topic 'absent' does not exist")

    key, target = "consumer.session.timeout.ms", f"--group {topic.name}"
    tool.run(f"config set {target} {key}=50000")
    await_equal(lambda: _setting(broker, _GROUP, topic.name, key), ("50000", 8), key)
    expect_equal([row["origin"] for row in tool.json(f"config get {target} {key}")], ["group"], "the origin")
    expect(f"Removed {key}" in tool.text(f"config set {target} --delete-config {key}"), "the removal is not reported")
    await_equal(lambda: _setting(broker, _GROUP, topic.name, key)[0], "45000", key)
    tool.fails("acl list", "no authorizer")


def _check_broker_configs(context, site):
    tool, key = site.tool("admin"), "message.max.bytes"

    def expect_effective(value, source, origin):
        await_equal(lambda: _setting(site.broker, _BROKER, "1", key), (value, source), key)
        (row,) = tool.json(f"config get --broker 1 {key}")
        expect_equal((row["value"], row["origin"]), (value, origin), "the tool's view")

    tool.run(f"config set --broker-defaults {key}=2000000")
    expect_effective("2000000", 3, "broker-defaults")
    expect(key in tool.text("config get --broker-defaults"), "the default is not listed")
    tool.run(f"config set --broker 1 {key}=3000000")
    expect_effective("3000000", 2, "broker")
    for target in ("--broker 1", "--broker-defaults"):
        tool.run(f"config set {target} --delete-config {key}")
    expect_effective("1048588", 5, "default")
    tool.fails("config get --broker 7", "broker 7")
    tool.fails(f"config set --broker 7 {key}=2000000", "broker 7")
    tool.fails("config set --broker 1 log.dirs=/elsewhere", "log.dirs")
    _, warnings = tool.run("config set --broker-defaults some.plugin.option=1")
    expect("'some.plugin.option'" in warnings, f"the warnings are {warnings!r}")

    tool.run("config set --broker-logger 1 kafka.authorizer.logger=WARN")
    (row,) = tool.json("config get --broker-logger 1 kafka.authorizer.logger")
    expect_equal((row["value"], _setting(site.broker, 8, "1", row["name"])[0]), ("WARN", "WARN"), "the log level")

    ((jaas, value),) = secured.login_settings("SASL_PLAINTEXT", [sasl.PLAIN], [*secured.USERS, "eve"]).items()
    file = context.folder("config") / "secret.properties"
    file.write_text(f"{jaas}={value}\n")
    printed = tool.text(f"config set --broker 1 --add-config-file {file}")
    await_equal(lambda: _setting(site.broker, _BROKER, "1", jaas), (None, 2), jaas)
    printed += tool.text("config get --broker 1 --all") + tool.text("config get --broker 1 --json")
    expect("-secret" not in printed, "a password was printed")
    expect(f"{jaas} broker (hidden)" in " ".join(printed.split()), f"{jaas} is not shown as hidden")


def _check_users(context, site):
    tool, user = site.tool("admin"), "carol,=\x07"

    def credentials():
        return [(row["mechanism"], row["iterations"]) for row in tool.json("user list") if row["user"] == user]

    printed = tool.text("user create", user, given="pässword 1\r\nignored".encode())
    site.await_login(user, sasl.SCRAM_512, "pässword 1")
    expect(not site.can_log_in(user, sasl.SCRAM_256, "pässword 1"), "the other mechanism works")
    tool.fails("user create", "exists already", user, given=b"other\n")
    tool.run("user create --if-not-exists", user, given=b"other\n")
    for given in (b"", b"\n", b"x" * 5000, b"a\0b\n", b"\xff\n"):
        tool.fails("user set", "password", user, given=given)

    _, warnings = tool.run("user set --mechanism SCRAM-SHA-256 --iterations 5000", user, given=b"second")
    expect("SCRAM-SHA-512 password" in warnings and "unchanged" in warnings, f"the warnings are {warnings!r}")
    site.await_login(user, sasl.SCRAM_256, "second")
    expect(site.can_log_in(user, sasl.SCRAM_512, "pässword 1"), "a failed command changed the password")

    file = context.folder("users") / "password"
    file.write_text("third\n")
    printed += tool.text(f"user set --password-file {file}", user) + tool.text("user list")
    for mechanism in sasl.SCRAM_TYPES:
        site.await_login(user, mechanism, "third")
    expect_equal(credentials(), [(sasl.SCRAM_256, 5000), (sasl.SCRAM_512, 4096)], "credentials")
    expect(printed.replace("\n", "").isprintable() and "third" not in printed, f"the tool printed {printed!r}")

    tool.run("user delete --mechanism SCRAM-SHA-256", user)
    site.await_refusal(user, sasl.SCRAM_256, "third")
    tool.fails("user delete --mechanism SCRAM-SHA-256", "has no SCRAM-SHA-256 password", user)
    expect(site.can_log_in(user, sasl.SCRAM_512, "third"), "the other credential was deleted too")
    tool.run("user delete", user)
    site.await_refusal(user, sasl.SCRAM_512, "third")
    tool.fails("user delete", "does not exist", user)
    tool.run("user delete --if-exists", user)


def _check_acls(context, site):
    tool, topic = site.tool("admin"), _Topic(context, broker=site.broker)

    def expect_stored(acls):
        await_equal(lambda: _stored_acls(site), acls, "the ACLs")

    with site.connect("alice") as alice:

        def produce():
            return alice.produce(topic.id, 0, kafka_codec.batch([(None, b"v")]))["ErrorCode"]

        expect_equal(produce(), _TOPIC_AUTHORIZATION_FAILED, "Produce without an ACL")
        role = "--producer --topic cli- --transactional-id tx- --resource-pattern-type prefixed"
        tool.run(f"acl add --allow-principal User:alice {role}")
        await_equal(produce, 0, "Produce with the role")
        producer = {f"ALLOW User:alice * {name} TOPIC PREFIXED cli-" for name in ("WRITE", "DESCRIBE", "CREATE")}
        producer |= {f"ALLOW User:alice * {name} TRANSACTIONAL_ID PREFIXED tx-" for name in ("WRITE", "DESCRIBE")}
        expect_stored(producer)

        tool.run("acl add --deny-principal User:alice --deny-host 127.0.0.1 --operation write --topic *")
        await_equal(produce, _TOPIC_AUTHORIZATION_FAILED, "Produce with a denial")
        rows = tool.json(f"acl list --topic {topic.name} --resource-pattern-type match --operation Write")
        wanted = ["Topic * literal User:alice 127.0.0.1 Write Deny", "Topic cli- prefixed User:alice * Write Allow"]
        expect_equal([" ".join(row[field] for field in _ACL_FIELDS) for row in rows], wanted, "matching ACLs")
        tool.run("acl delete --topic *")
        await_equal(produce, 0, "Produce after deleting the denial")

        tool.run(f"acl add --allow-principal User:bob --consumer --topic {topic.name} --group", "g\x1b")
        consumer = {f"ALLOW User:bob * {name} TOPIC LITERAL {topic.name}" for name in ("READ", "DESCRIBE")}
        consumer.add("ALLOW User:bob * READ GROUP LITERAL g\x1b")
        expect_stored(producer | consumer)
        expect(r"Group g\x1b literal User:bob * Read Allow" in " ".join(tool.text("acl list").split()), "no table row")

        preview = tool.fails("acl delete --principal User:alice", "5 ACLs match, and none was deleted")
        expect_equal(preview.count(b"User:alice"), 5, "previewed ACLs")
        tool.run("acl delete --dry-run --group", "g\x1b")
        tool.fails("acl delete --topic cli- --execute", "no ACL matches")
        tool.run("acl delete --topic cli- --if-exists")
        expect_stored(producer | consumer)
        expect("Deleted 5 ACLs" in tool.text(f"acl delete --principal User:alice {role} --execute"), "a wrong count")
        await_equal(produce, _TOPIC_AUTHORIZATION_FAILED, "Produce after deleting the role")
        expect_stored(consumer)

    hosts = "--allow-host 10.0.0.0/8 --allow-host 10.0.0.0/33"
    tool.fails(f"acl add --allow-principal User:x {hosts} --cluster --operation ALTER_CONFIGS", "1 of the 2 changes")
    expect_stored(consumer | {"ALLOW User:x 10.0.0.0/8 ALTER_CONFIGS CLUSTER LITERAL kafka-cluster"})
    hosts = [f"--deny-host={host}" for host in ("localhost", "::1", "0:0:0:0:0:0:0:1", "10.0.0.7", "::1/128")]
    tool.run("acl add --deny-principal User:z --cluster --operation All", *hosts, code=1)
    _, warnings = tool.run("acl add --force --deny-principal User:z --cluster --operation All", *hosts)
    expect_equal(warnings.split("'")[1::2], ["::1", "localhost"], "hosts that match no client")
    many = [f"--topic=t{number}" for number in range(3400)]
    expect("Added 10200 ACLs" in tool.text("acl add --allow-principal User:y --producer", *many), "a wrong count")
    await_equal(lambda: len(_stored_acls(site)), 10_209, "the number of ACLs")
    # Apache Kafka makes 50 million comparisons for this command.
    deadline_s = 600 if context.kind == "kafka" else _DEADLINE_S
    tool.run("acl delete --resource-pattern-type any --execute", deadline_s=deadline_s)
    expect_stored(set())


def _check_permissions(context, site):
    tool, readable, visible = site.tool("bob"), _Topic(context, broker=site.broker), _Topic(context, broker=site.broker)
    reset = f"group reset-offsets g --topic {readable.name} --topic {visible.name} --to-earliest --execute"
    for command, permission in {
        "user list": "Describe on the cluster",
        "user set admin": "Alter on the cluster",
        "user delete admin": "Alter on the cluster",
        "acl list": "Describe on the cluster",
        "acl add --allow-principal User:bob --cluster --operation All": "Alter on the cluster",
        "acl delete --cluster": "Alter on the cluster",
        f"config get --topic {readable.name}": "DescribeConfigs on the topic",
        "config set --group g consumer.session.timeout.ms=50000": "AlterConfigs on the group",
        "config set --broker 1 message.max.bytes=1000": "AlterConfigs on the cluster",
        reset: "Read on the group and on its topics",
    }.items():
        expect_equal(tool.fails(command, f"this command needs {permission}", given=b"secret\n"), b"", "the output")

    grants = [("READ", "GROUP", "g"), ("READ", "TOPIC", readable.name), ("DESCRIBE", "TOPIC", visible.name)]
    with site.admin() as admin:
        secured.create_acls(admin, [secured.acl("bob", *grant) for grant in [*grants, ("DESCRIBE", "CLUSTER")]])
    await_equal(lambda: len(_stored_acls(site)), 4, "the number of ACLs")
    for command in ("user set admin", "user delete admin", "acl delete --cluster"):
        expect_equal(tool.fails(command, "this command needs Alter", given=b"secret\n"), b"", "the output")
    tool.fails(reset, "1 of the 2 partitions were reset")
    expect_equal(_committed(site.broker, "g"), {(readable.name, 0): 0}, "offsets")


@case()
def over_tls_and_sasl(context):
    """The parts share a broker, because Apache Kafka is slow to start."""
    site = _SecuredSite(context)
    for check in (_check_users, _check_acls, _check_permissions, _check_broker_configs):
        check(context, site)


def _read_until(terminal, text):
    seen = b""
    while text not in seen:
        expect(select.select([terminal], [], [], _DEADLINE_S)[0], f"the terminal shows {seen!r}, without {text!r}")
        seen += os.read(terminal, 4096)
    return seen


@case(brokers=_PELTON)
def password_prompt(context):
    """The prompt hides the password, and restores the terminal even after Ctrl-C."""
    site = secured.Secured(context.own_unstarted(), users=(), mechanisms=[sasl.SCRAM_512]).start()
    tool = _Tool("--bootstrap-server", site.broker.bootstrap)
    terminal, device = pty.openpty()
    try:
        for first, second, code, message in [
            (b"typed", b"typed", 0, b"Set the SCRAM-SHA-512 password"),
            (b"typed 2", b"typed 3", 1, b"passwords differ"),
            (b"typed 4", None, 1, b"no password was entered"),
        ]:
            with tool.started("user set dave", stdin=device, stdout=device, stderr=device) as child:
                seen = _read_until(terminal, b"New password for dave: ")
                os.write(terminal, first + b"\n")
                seen += _read_until(terminal, b"Repeat the password: ")
                if second is None:
                    child.send_signal(signal.SIGINT)
                else:
                    os.write(terminal, second + b"\n")
                seen += _read_until(terminal, message)
                expect_equal(child.wait(_DEADLINE_S), code, "the exit code")
            expect(b"typed" not in seen, f"the terminal shows {seen!r}")
            expect(termios.tcgetattr(device)[3] & termios.ECHO, "the echo stays off")
            expect(site.can_log_in("dave", sasl.SCRAM_512, "typed"), "the first password does not work")
    finally:
        os.close(terminal)
        os.close(device)


class _LossyTap(Tap):
    """Closes the connection instead of passing on a response to `api`, as long as `losses` is positive."""

    def __init__(self, *ports):
        self.api, self.losses, self.sent = None, 0, b""
        super().__init__(*ports)

    def _request(self, frame, open_fetches):
        key, _, correlation = struct.unpack_from(">hhi", frame)
        open_fetches[correlation] = key
        self.sent += frame

    def _response(self, frame, open_fetches):
        key = open_fetches.pop(struct.unpack_from(">i", frame)[0])
        if self.losses > 0 and key == kafka_codec.api_key(self.api):
            self.losses -= 1
            raise ConnectionAbortedError


@case(brokers=_PELTON)
def lost_responses(context):
    """A change whose response is lost is applied once, and is reported as applied or as uncertain."""
    site, port = secured.Secured(context.own_unstarted(), users=(), authorizer=True), processes.free_port()
    site.start({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://{site.bootstrap}"})
    tool, topic = _Tool("--bootstrap-server", f"127.0.0.1:{port}"), _Topic(context, broker=site.broker)
    topic.write([(None, b"v")] * 5)
    with _LossyTap(port, site.broker.port) as tap:

        def lose(api, command, message):
            tap.api, tap.losses = api, 1
            printed = tool.text(command, given=b"never on the wire\n")
            expect(tap.losses == 0 and message in printed, f"`{command}` printed {printed!r}")

        lose("AlterUserScramCredentials", "user create erin", "Set the SCRAM-SHA-512 password")
        expect(site.can_log_in("erin", sasl.SCRAM_512, "never on the wire"), "the user cannot log in")
        expect(b"erin" in tap.sent and b"never on the wire" not in tap.sent, "the password was sent")
        lose("AlterUserScramCredentials", "user delete erin", "Deleted the SCRAM-SHA-512 password")
        expect(not site.can_log_in("erin", sasl.SCRAM_512, "never on the wire"), "the user can still log in")
        lose("CreateAcls", "acl add --allow-principal User:erin --producer --topic t", "Added 3 ACLs")
        expect_equal(len(_stored_acls(site)), 3, "the number of ACLs")
        lose("DeleteAcls", "acl delete --principal User:erin --execute", "Deleted 3 ACLs")
        expect_equal(_stored_acls(site), set(), "the ACLs")
        lose("IncrementalAlterConfigs", f"config set --topic {topic.name} --delete-config retention.ms", "Removed")
        for target in ("--to-offset 1", "--shift-by 2"):
            lose("OffsetCommit", f"group reset-offsets g --topic {topic.name} {target} --execute", "Reset the offsets")
        expect_equal(_committed(site.broker, "g"), {(topic.name, 0): 3}, "offsets")
        tap.api, tap.losses = "CreateTopics", 1
        tool.fails("topic create drafts", "the change may have been applied")
        lose("DeleteTopics", "topic delete drafts", "Deleted topic drafts")


@case(brokers=_PELTON)
def usage(context):
    """Mistakes are reported before the tool connects."""
    tool, missing = (
        _Tool("--bootstrap-server", f"127.0.0.1:{processes.free_port()}"),
        context.folder("empty") / "absent",
    )
    reset, allow = "group reset-offsets g", "acl add --allow-principal User:a"
    durations = ("15M", "15", "1m1h", "P", "PT", "P1DT", "PT1", "P1H", "PT1S1M", "PT-1S", "PT1.5M", f"P{2**62}D")
    mistakes = {f"{reset} --all-topics --by-duration {text}": "--by-duration must" for text in durations}
    selections = ("t:", ":0", "t:a", "t:0,", "t:-1", f"t:{2**32}")
    mistakes |= {f"{reset} --to-latest --topic {text}": "--topic needs the form" for text in selections}
    mistakes |= {
        f"{reset} --to-latest": "--topic or --all-topics is required",
        f"{reset} --all-topics": "one of --to-earliest",
        f"{reset} --all-topics --to-latest --shift-by 1": "cannot be used together",
        f"{reset} --all-topics --to-latest --execute --dry-run": "cannot be used together",
        f"{reset} --all-topics --to-offset -1": "--to-offset must",
        f"{reset} --all-topics --shift-by +-1": "--shift-by must",
        f"{reset} --all-topics --to-datetime 2026-02-30T00:00:00": "--to-datetime must",
        "config get": "one of --topic",
        "config get --topic t --broker 1": "cannot be used together",
        "config get --broker 1 a=hunter2": "cannot contain '='",
        "config set --broker one a=1": "--broker must",
        "config set --topic t": "NAME=VALUE or --delete-config is required",
        "config set --topic t a:hunter2": "NAME=VALUE",
        "config set --topic t a=1 --delete-config a": "both set and removed",
        "config set --topic t --delete-config a,b": "takes one name",
        f"config set --topic t --add-config-file {missing}": "absent",
        "user create": "--user is required",
        "user create a hunter2": "prompts for the password",
        "user create a --password=hunter2": "unknown option",
        "user set a --password hunter2": "unknown option",
        f"user set a --password-file {missing}": "must be readable",
        "user set a --mechanism PLAIN": "--mechanism must",
        "user set a --iterations 100": "from 4096 to 16384",
        "acl add --topic t --operation Read": "--allow-principal or --deny-principal is required",
        "acl add --allow-principal alice --topic t --operation Read": "User:NAME",
        f"{allow} --operation Read": "one of --topic",
        f"{allow} --topic t": "one of --operation",
        f"{allow} --topic t --operation Reed": "--operation must be one of",
        f"{allow} --topic t --operation Any": "does not apply",
        f"{allow} --group g --operation Write": "does not apply",
        f"{allow} --topic t* --producer": "--resource-pattern-type prefixed",
        f"{allow} --topic t --producer --resource-pattern-type match": "literal or prefixed",
        f"{allow} --topic t --producer --deny-host ::1": "needs --deny-principal",
        f"{allow} --topic t --consumer": "--consumer needs --group",
        "acl delete --execute": "a filter",
    }
    for command, message in mistakes.items():
        out, errors = tool.run(command, code=2)
        expect(not out and message in errors and "hunter2" not in errors, f"`{command}` printed {out!r} and {errors!r}")
