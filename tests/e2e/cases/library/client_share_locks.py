"""A record uses up no delivery attempt while the application or the output of pelton-cli cannot see it."""

import fcntl
import json
import select
import signal
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.client_consumer import _Topic
from tests.e2e.cases.library.client_share import (
    _ACCEPT,
    _EXPLICIT,
    _RENEW,
    _await_progress,
    _deliveries,
    _group,
    _join,
    _poll,
    _site,
)
from tests.support import secured
from tests.support.cluster import own_cluster
from tests.support.consumer_driver import ClientError, Driver

_LOCK_S = 2
_SHORT_LOCKS = {"group.share.min.record.lock.duration.ms": 1000, "group.share.record.lock.duration.ms": _LOCK_S * 1000}
_WHOLE_BATCHES = {"share.acquire.mode": "batch_optimized"}


def _first(*bounds):
    return [(offset, 1) for offset in range(*bounds)]


def _outlast_lock(driver, partition, offset):
    for _ in range(10):
        time.sleep(_LOCK_S / 8)
        driver("share.acknowledge", _RENEW, partition, offset)


def _take_first_deliveries(driver, count):
    """Accepts and returns `count` records."""
    rows = []
    while len(rows) < count:
        for partition, offset, deliveries in _poll(driver):
            expect_equal(deliveries, 1, f"the delivery count of offset {offset} in {partition}")
            driver("share.acknowledge", _ACCEPT, partition, offset)
            rows.append((partition, offset))
    expect_equal(set(driver("share.commit").values()), {"NONE"}, "the results of the commit")
    return rows


@case()
def long_job(context):
    """One job outlasts the lock. The accepted record before it and the buffered ones after it do not expire."""
    topic, tool, group = _site(context, context.own(_SHORT_LOCKS))
    topic.fill(0, 1, 10)
    with Driver(context, topic.broker.bootstrap) as driver:
        _join(driver, group, topic.name, _EXPLICIT | _WHOLE_BATCHES | {"max.poll.records": 2})
        expect_equal(_deliveries(driver), _first(2), "the first records")
        driver("share.acknowledge", _ACCEPT, topic[0], 0)
        _outlast_lock(driver, topic[0], 1)
        driver("share.acknowledge", _ACCEPT, topic[0], 1)
        _take_first_deliveries(driver, 8)
        _await_progress(context, tool, group, 10, 0)


@case(long=True)
def long_job_with_several_leaders(context):
    """The responses of the other leaders arrive while the application works."""
    cluster = own_cluster(context, overrides=_SHORT_LOCKS | {"share.coordinator.state.topic.num.partitions": 3})
    cluster.create_topic("jobs", 3)
    group = _group(context, _Tool("--bootstrap-server", cluster.bootstrap))
    for index in range(3):
        cluster.await_leader("jobs", partition=index)
        cluster.produce("jobs", [b"v"] * 5, index)
    with Driver(context, cluster.bootstrap) as driver:
        _join(driver, group, "jobs", _EXPLICIT | {"max.poll.records": 1})
        ((partition, offset, _),) = _poll(driver)
        _outlast_lock(driver, partition, offset)
        driver("share.acknowledge", _ACCEPT, partition, offset)
        _take_first_deliveries(driver, 14)


@case(long=True)
def group_forbids_renewals(context):
    topic, tool, group = _site(context, context.own(_SHORT_LOCKS))
    tool.run(f"config set --group {group} share.renew.acknowledge.enable=false")
    topic.fill(0, 1, 12)
    for mode in ({}, _WHOLE_BATCHES):
        with Driver(context, topic.broker.bootstrap) as driver:
            _join(driver, group, topic.name, mode | {"max.poll.records": 1})
            for offset in range(6, 12) if mode else range(6):
                expect_equal(_deliveries(driver), [(offset, 1)], f"the next record with {mode}")
                time.sleep(_LOCK_S / 4)
            driver("share.commit")


@case(long=True)
def stalled_application_gives_up_its_buffer(context):
    topic, _, group = _site(context, context.own(_SHORT_LOCKS))
    topic.fill(0, 1, 4)
    with Driver(context, topic.broker.bootstrap) as stalled, Driver(context, topic.broker.bootstrap) as other:
        _join(stalled, group, topic.name, _WHOLE_BATCHES | {"max.poll.records": 2, "max.poll.interval.ms": 1000})
        expect_equal(_deliveries(stalled), _first(2), "the first records")
        stalled("share.commit")
        _join(other, group, topic.name)
        expect_equal(_deliveries(other), [(2, 2), (3, 2)], "the records of the other member")
        expect_equal(stalled("share.poll", 0), [], "the records after the stall")


@case()
def worker_leaves_early(context):
    topic, _, group = _site(context)
    topic.fill(0, 1, 50)
    with Driver(context, topic.broker.bootstrap) as driver:
        for start, leave in ((0, "share.close"), (5, "share.unsubscribe"), (10, "share.close")):
            _join(driver, group, topic.name, {"max.poll.records": 5})
            expect_equal(_deliveries(driver), _first(start, start + 5), "the records of the next worker")
            driver("share.commit")
            driver(leave)


def _await_output(child):
    fcntl.fcntl(child.stdout, fcntl.F_SETPIPE_SZ, 65536)
    expect(select.select([child.stdout], [], [], 60)[0], "the command has printed nothing")


def _printed(output):
    return [(row["offset"], row["delivery_count"]) for row in map(json.loads, output.splitlines())]


@case()
def stalled_pipe(context):
    topic, tool, group = _site(context, context.own(_SHORT_LOCKS))
    topic.fill(0, 1, 600, b"v" * 500)
    with tool.started(f"consume {topic.name} --share-group {group} --json --max-messages 600") as child:
        _await_output(child)
        time.sleep(_LOCK_S * 1.25)
        output, errors = child.communicate(timeout=60)
        expect_equal((child.returncode, errors), (0, b""), "the exit code and the messages")
    expect_equal(_printed(output), _first(600), "the printed records")
    _await_progress(context, tool, group, 600, 0)


@case(long=True)
def interrupted_pipe(context):
    """The command accepts exactly what it has written. It prints its buffered records if the reader takes them."""
    topic, tool, group = _site(context)
    topic.fill(0, 1, 900, b"v" * 500)
    consume = f"consume {topic.name} --share-group {group} --json --command-property share.acquire.mode=batch_optimized"
    with tool.started(consume) as child:
        _await_output(child)
        child.send_signal(signal.SIGTERM)
        output = child.stdout.raw.read(10_000)
        expect_equal(child.wait(60), 1, "the exit code if the reader has stopped")
        written = _printed(output + child.stdout.read())
    expect_equal(written, _first(len(written)), "the printed records")
    _await_progress(context, tool, group, len(written), 900 - len(written))
    with tool.started(consume) as child:
        _await_output(child)
        child.send_signal(signal.SIGTERM)
        rest = _printed(child.communicate(timeout=60)[0])
    expect_equal(rest, [(offset, 2) for offset in range(len(written), 900)], "the remaining records")
    _await_progress(context, tool, group, 900, 0)


@case(brokers=("pelton",))
def one_topic_fails(context):
    """The consumer reads on when it loses another topic, also after it joins again, and resumes a restored topic."""
    heartbeats = {"group.share.min.heartbeat.interval.ms": 100, "group.share.heartbeat.interval.ms": 100}
    site = secured.Secured(context.own_unstarted(), mechanisms=("PLAIN",), authorizer=True).start(heartbeats)
    good, tool, group = _site(context, site.broker)
    bad = _Topic(context, broker=site.broker)
    tool.run(f"acl add --allow-principal User:alice --consumer --topic * --group {group}")
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "alice"}
    login |= {"sasl.password": secured.password("alice"), "retry.backoff.ms": 5, "retry.backoff.max.ms": 5}

    def expect_reading(topic, *errors):
        topic.fill(0, 1, 1)
        missing = {topic[0], *errors}

        def arrived():
            time.sleep(0.05)  # The error recurs faster than the application polls.
            try:
                missing.difference_update(row[0] for row in driver("share.poll", 100))
            except ClientError as error:
                missing.discard(error.name)
            return not missing

        await_that(arrived, f"not all of {missing} arrived")
        driver("share.commit")

    with Driver(context, site.bootstrap) as driver:
        _join(driver, group, f"{good.name} {bad.name}", login)
        expect_reading(bad)
        for operation in ("read", "describe"):
            tool.run(f"acl add --deny-principal User:alice --operation {operation} --topic {bad.name}")
            expect_reading(good, "TOPIC_AUTHORIZATION_FAILED")
        _join(driver, group, f"{good.name} {bad.name}", login)
        expect_reading(good, "TOPIC_AUTHORIZATION_FAILED")
        tool.run(f"acl delete --topic {bad.name} --execute")
        expect_reading(bad)
        tool.run(f"topic delete {bad.name}")
        expect_reading(good)
