"""Input that pelton-cli accepts, but warns of. No warning changes the exit code."""

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool, _Topic

_PELTON = ("pelton",)


@case(brokers=_PELTON)
def shorter_retention(context):
    tool = _Tool("-b", context.own({"log.retention.hours": 168}).bootstrap)
    tool.run("topic create t")
    deletes = "so older records will be deleted"
    for command, warns in (
        ("--topic t retention.ms=1000", True),
        ("--topic t retention.ms=-1", False),
        ("--topic t --delete-config retention.ms", True),
        ("--topic t segment.ms=60000", False),
        ("--broker-defaults log.retention.ms=1000", True),
    ):
        expect_equal(deletes in tool.run(f"config set {command}")[1], warns, f"the warning of `{command}`")
    errors = tool.run("config set --group app-* consumer.session.timeout.ms=50000")[1]
    expect("no wildcard" in errors, errors)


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
