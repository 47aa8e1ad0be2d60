"""The lost offsets, the age and the expiry of a group's lag, in the CLI and the console."""

import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_admin import _SecuredSite
from tests.support import console, secured, status, transactional
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_HOUR = 3_600_000


def _hours(ms):
    return ms if ms in (None, -1) else round(ms / _HOUR)


def _backlog(row):
    return (row["lag"], row["lost"], _hours(row["age_ms"]), _hours(row["expires_in_ms"]))


def _write_aged(connection, topic, hours, count=10, size=10):
    records = batch([(b"k", bytes(size))] * count, timestamp=int(time.time() * 1000) - hours * _HOUR)
    topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": topic}]})["Topics"][0]["TopicId"]
    expect_equal(connection.produce(topic_id, 0, records)["ErrorCode"], 0, "a write")


@case()
def lag_in_time(context):
    """Several groups stand at different records of one partition. Each kind of retention gives its own expiry."""
    broker = context.shared()
    tool = _Tool("--bootstrap-server", broker.bootstrap)
    timed, sized, quiet, compacted, marked = map(context.topic, ("timed", "sized", "quiet", "compacted", "marked"))
    # Each group is named after its topic and its offset.
    wanted = {
        (timed, 3): (23, 4, 30, 18),
        (timed, 10): (20, 0, 20, 28),
        (timed, 25): (5, 0, 10, 38),
        (timed, 30): (0, 0, 0, -1),
        (sized, 0): (20, 0, 10, 3),
        (quiet, 0): (10, 0, 10, -1),
        (compacted, 0): (10, 0, 5, -1),
        (marked, 1): (1, 0, 0, -1),
    }
    with Connection(broker.port) as connection:
        connection.create_topic(timed, configs={"retention.ms": 48 * _HOUR})
        for hours in (30, 20, 10):
            _write_aged(connection, timed, hours, size=10_000)
        for topic in (sized, quiet):
            connection.create_topic(topic, configs={"retention.ms": -1, "retention.bytes": 2_000_000})
            _write_aged(connection, topic, 10, size=10_000)
        _write_aged(connection, sized, 0, size=10_000)  # At 10 records in 10 minutes, the other 180 take 3 hours.
        connection.create_topic(compacted, configs={"cleanup.policy": "compact"})
        _write_aged(connection, compacted, 5)
        connection.create_topic(marked)
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(connection.call, marked)
        producer.init()
        producer.produce(marked, 0)
        producer.end(True)
        for topic, offset in wanted:
            status.commit(connection, f"{topic}.{offset}", topic, {0: offset})
    tool.run(f"topic delete-records {timed}:0 --before-offset 7 --yes")
    by_group = {f"{topic}.{offset}": row for (topic, offset), row in wanted.items()}

    def of_these(rows, name):
        return {row[name]: _backlog(row) for row in rows if row[name] in by_group}

    await_equal(lambda: of_these(tool.json("group list"), "group"), by_group, "the listed groups")
    for group, row in by_group.items():
        expect_equal(_backlog(tool.json(f"group describe {group}")[0]["partitions"][0]), row, group)
    expect_equal(tool.text(f"group describe {timed}.3").split()[-7:-3], ["23", "4", "1d6h", "17h59m"], "the text")
    with console.started(broker.bootstrap) as site:
        for topic in (timed, sized):
            own = {group: row for group, row in by_group.items() if group.startswith(topic)}
            await_equal(
                lambda t=topic: of_these(site.get("groups", topic=t)["items"], "name"), own, "the console's list"
            )
        page = site.get("offsets", group=f"{timed}.3")
        expect_equal([_backlog(page), _backlog(page["items"][0])], [wanted[timed, 3]] * 2, "the console's group")
        order = site.rows("groups", "name", topic=timed, sort="expires_in_ms")
        expect_equal(order, [(f"{timed}.{offset}",) for offset in (3, 10, 25, 30)], "the most urgent group first")

    tool.run(f"topic delete-records {timed}:0 --all --yes")
    expect_equal(_backlog(tool.json(f"group describe {timed}.3")[0]["partitions"][0]), (0, 27, 0, -1), "all is lost")


@case(long=True)
def lag_without_read_permission(context):
    """A user who may only describe still gets the lag in offsets, and learns what the age needs."""
    site = _SecuredSite(context)
    with site.admin() as admin:
        admin.create_topic("orders", 1)
        _write_aged(admin, "orders", 2)
        status.commit(admin, "billing", "orders", {0: 4})
        acls = [secured.acl("alice", "DESCRIBE", *each) for each in (("TOPIC", "orders"), ("GROUP", "billing"))]
        secured.create_acls(admin, acls)
    tool = site.tool("alice")
    await_equal(lambda: [_backlog(row) for row in tool.json("group list")], [(6, 0, None, None)], "the lag")
    errors = tool.run("group describe billing")[1]
    expect("needs Read on the topics" in errors, errors)
