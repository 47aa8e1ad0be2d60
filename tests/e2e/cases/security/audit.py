"""The audit log."""

import re

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.security.acls import may_describe, secured
from tests.support import metrics
from tests.support.secured import acl, create_acls, delete_acls

_LOGGER = "kafka.authorizer.logger"


def _final_lines(broker):
    """Stops the broker, which flushes its log, and returns the audit lines without their prefix."""
    broker.stop()
    return re.findall(rf"^\[[^]]+\] [IW] {_LOGGER}: (.*)$", broker.log_file.read_text(), re.M)


def _set_level(admin, level):
    change = {"Name": _LOGGER, "ConfigOperation": int(level is None), "Value": level or ""}
    resource = {"ResourceType": 8, "ResourceName": "1"}
    response = admin.call("IncrementalAlterConfigs", 1, {"Resources": [resource | {"Configs": [change]}]})
    expect_equal(response["Responses"][0]["ErrorCode"], 0, f"setting the level {level}")
    described = admin.call("DescribeConfigs", 4, {"Resources": [resource | {"ConfigurationKeys": None}]})
    levels = {row["Name"]: row["Value"] for row in described["Results"][0]["Configs"]}
    expect_equal(levels[_LOGGER], level or "INFO", "the level")


@case(smoke=True, brokers=("pelton",))
def one_escaped_line_for_each_event(context):
    site = secured(context.own_unstarted()).start()
    entry = acl('a"\nb', "READ", "GROUP", "g\\", pattern="PREFIXED", permission="DENY")
    with site.admin() as admin, site.connect("alice", client_id='x" api=Fetch\n') as alice:
        create_acls(admin, [entry, entry])
        create_acls(admin, [entry])
        delete_acls(admin, [entry])
        await_log(site.broker, "deleted the ACL")
        alice.call("Metadata", 12, {"Topics": None})
        alice.call("DescribeGroups", 5, {"Groups": ["g" * 300]})
    expect(not site.can_log_in("bob", secret="not-the-password"), "a wrong password was accepted")
    *lines, login = _final_lines(site.broker)
    origin = 'principal="User:ANONYMOUS" host=127.0.0.1 listener=PLAINTEXT client_id="script"'
    described = r'the ACL DENY "User:a\"\x0ab" from "*" to Read Group PREFIXED "g\\"'
    denial = (
        r'denied principal="User:alice" host=127.0.0.1 listener=SASL_PLAINTEXT client_id="x\" api=Fetch\x0a" '
        f'api=DescribeGroups operation=Describe resource_type=Group resource="{"g" * 256}"...'
    )
    changes = [f"changed {origin} api={verb.title()}Acls: {verb}d {described}" for verb in ("create", "delete")]
    expect_equal(lines, [*changes, denial], "the audit log")
    expect(login.startswith('login_failed user="bob" host=127.0.0.1 listener=SASL_PLAINTEXT mechanism="PLAIN"'), login)
    expect("not-the-password" not in site.broker.log_file.read_text(), "the log shows a password")


@case(brokers=("pelton",))
def flood_of_denials(context):
    """Every denial is logged or counted, and every change and another client's denial are logged."""
    site = secured(context.own_unstarted()).start(metrics.listener())
    topics = [f"topic-{number}" for number in range(2000)]
    with site.admin() as admin, site.connect("alice") as alice, site.connect("bob") as bob:
        for _ in range(10):
            alice.send("Metadata", 12, {"Topics": [{"Name": name} for name in topics], "AllowAutoTopicCreation": False})
        create_acls(admin, [acl("carol", "READ", "GROUP", name) for name in topics])
        while alice.unanswered:
            alice.receive()
        may_describe(bob, "bobs-topic")
    expect_equal(metrics.value(site.broker, "pelton_authorization_denials_total"), 20_001, "the metric")
    lines = _final_lines(site.broker)
    denials = [line for line in lines if line.startswith("denied")]
    suppressed = sum(int(line.split("=")[1]) for line in lines if line.startswith("suppressed denials="))
    expect_equal(len(denials) + suppressed, 20_001, "logged and suppressed denials")
    expect(suppressed > 19_000 and "bobs-topic" in denials[-1], f"{suppressed} suppressed, then {denials[-1]}")
    expect_equal(sum("created the ACL" in line for line in lines), len(topics), "logged changes")


@case(brokers=("pelton",))
def levels(context):
    site = secured(context.own_unstarted()).start()
    with site.admin() as admin, site.connect("alice") as alice:
        for level in ("WARN", "ERROR", None):
            _set_level(admin, level)
            may_describe(alice, f"denial-{level}")
            create_acls(admin, [acl("bob", "READ", "TOPIC", f"change-{level}")])
    log = "\n".join(_final_lines(site.broker))
    expect_equal(sorted(re.findall(r'"(\w+-\w+)"', log)), ["change-None", "change-WARN", "denial-None"], "events")
    expect_equal(re.findall(r"the level is now (\w+)", log), ["WARN", "ERROR", "INFO"], "changes of the level")
