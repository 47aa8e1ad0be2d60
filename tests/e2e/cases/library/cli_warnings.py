"""Input that pelton-cli accepts, but warns of. No warning changes the exit code."""

import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool, _Topic
from tests.e2e.cases.library.cli_operations import _on_terminal, _terminal_session

_PELTON = ("pelton",)


@case(brokers=_PELTON)
def shorter_retention(context):
    tool = _Tool("-b", context.own({"log.retention.hours": 168}).bootstrap)
    tool.run("topic create t")
    deletes = "so older records will be deleted"
    for command, warns in (
        ("--topic t retention.ms=700000000", False),
        ("--topic t retention.ms=1000", True),
        ("--topic t retention.ms=-1", False),
        ("--topic t --delete-config retention.ms", True),
        ("--topic t segment.ms=60000", False),
        ("--broker-defaults log.retention.ms=700000000", False),
        ("--broker-defaults --delete-config log.retention.ms", True),
        ("--broker-defaults log.retention.ms=1000", True),
    ):
        expect_equal(deletes in tool.run(f"config set {command}")[1], warns, f"the warning of `{command}`")
    errors = tool.run("config set --group app-* consumer.session.timeout.ms=50000")[1]
    expect("no wildcard" in errors, errors)


@case()
def deleting_settings_ask_at_a_prompt(context):
    """The topic has 30 records that are 3 days old and 10 new ones. The static default keeps them for 2 days."""
    day_ms = 86_400_000
    broker = context.own({"log.retention.hours": 48})
    topic, empty = _Topic(context, broker=broker), _Topic(context, broker=broker)
    tool, own = topic.tool, f"config set --topic {topic.name}"
    for count, age_ms in ((30, 3 * day_ms), (10, 0)):
        topic.write([(b"k", b"v" * 1000)] * count, timestamp=int(time.time() * 1000) - age_ms)

    def expect_question(command, loss):
        code, shown = _terminal_session(broker, command, b"n\n")
        wanted = f"This deletes {loss} of the 40 records of topic {topic.name}."
        expect(code == 1 and wanted in shown and "Continue?" in shown, f"`{command}` ended with {code}: {shown}")

    def expect_no_question(command, code=0):
        expect_equal(_on_terminal(broker, command, b"n\n"), (code, False), command)

    def await_value(setting, value):
        await_equal(lambda: tool.json(f"config get {setting}")[0]["value"], str(value), setting)

    expect_question(f"{own} retention.ms=7", "about 40")
    expect_question(f"{own} retention.ms={day_ms}", "about 30")
    expect_question(f"{own} --delete-config retention.ms", "about 30")
    expect_question(f"{own} retention.bytes=20500", "about 20")
    expect_question(f"{own} cleanup.policy=compact", "up to 40")
    path = context.folder("apply") / "topics.yaml"
    path.write_text(f"topics: [{{name: {topic.name}, config: {{retention.ms: 7}}}}]")
    expect_question(f"apply {path}", "about 40")
    await_value(f"--topic {topic.name} retention.ms", -1)

    expect_no_question(f"config set --topic {empty.name} retention.ms=7")
    expect_no_question(f"{own} retention.ms=seven", code=1)
    expect_no_question(f"{own} retention.ms={4 * day_ms} retention.bytes=1000000 local.retention.ms=7")
    expect_no_question("config set --broker-defaults log.retention.ms=7")
    tool.run(f"config set --broker-defaults log.retention.ms={5 * day_ms}")
    await_value("--broker 1 log.retention.ms", 5 * day_ms)
    expect_no_question(f"{own} --delete-config retention.ms --delete-config retention.bytes")
    await_value(f"--topic {topic.name} retention.ms", 5 * day_ms)
    expect_question("config set --broker-defaults log.retention.ms=7", "about 40")
    expect_question("config set --broker-defaults --delete-config log.retention.ms", "about 30")
    expect_question("config set --broker 1 log.retention.bytes=0", "about 40")

    for option, job_control, asks in (("", True, True), ("--yes", True, False), ("", False, False)):
        doomed = _Topic(context, broker=broker)
        doomed.write([(b"k", b"v")])
        command = f"config set --topic {doomed.name} retention.ms=7 {option}"
        expect_equal(_on_terminal(broker, command, b"y\n", job_control), (0, asks), command)
        await_value(f"--topic {doomed.name} retention.ms", 7)


@case(brokers=_PELTON)
def windows_text(context):
    topic = _Topic(context)
    tool = topic.tool
    errors = tool.run(f"produce {topic.name}", given=b"\xef\xbb\xbfa\r\nb\r\n")[1]
    expect_equal((errors.count("byte order mark"), errors.count("--delimiter")), (1, 1), f"the warnings in {errors!r}")
    expect_equal(tool.run(f"produce {topic.name}", "--delimiter", r"\r\n", given=b"c\r\n")[1], "", "the remedy")
    expect_equal(topic.values(), [b"\xef\xbb\xbfa\r", b"b\r", b"c"], "values")
    expect("UTF-16" in tool.run(f"produce {topic.name}", given="a".encode("utf-16"))[1], "no warning of UTF-16")


@case(brokers=_PELTON)
def strimzi_document_of_an_internal_topic(context):
    tool = _Tool("-b", context.own().bootstrap)
    head = "---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: a}\n"
    path = context.folder("apply") / "topics.yaml"
    path.write_text(head + "spec: {topicName: __consumer_offsets, partitions: 7}\n" + head + "spec: {partitions: 1}\n")
    errors = tool.run(f"apply {path} --yes")[1]
    expect("'__consumer_offsets' is skipped" in errors, errors)
    expect_equal(tool.text("topic list").split(), ["a"], "topics")
