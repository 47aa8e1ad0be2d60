"""Freezes of the whole broker are not blamed on the disk, and the log names their cause."""

import contextlib
import os
import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import cgroups, kafka_codec, metrics, processes, status
from tests.support.connection import Connection

_PELTON = ("pelton",)
_SETTINGS = {"pelton.log.format": "json", "pelton.slow.request.ms": 4, "pelton.shards": 2}
_RECORDS = kafka_codec.batch([(None, b"v")])


def _wake_ups(broker):
    for task in os.listdir(f"/proc/{broker.pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{broker.pid}/task/{task}/status") as file:
            fields = dict(line.split(":", 1) for line in file)
            if fields["Name"].strip() == "freeze-watch":
                return int(fields["voluntary_ctxt_switches"])
    raise AssertionError("the broker has no thread named freeze-watch")


def _await_idle_watch(broker):
    def wake_ups_in_a_while():
        before = _wake_ups(broker)
        time.sleep(0.5)
        return _wake_ups(broker) - before

    await_equal(wake_ups_in_a_while, 0, "the wake-ups of an idle broker")


@case(brokers=_PELTON)
def short_pause(context):
    """The broker is stopped for less than a stall while it waits for a sync, and no timer of a shard is due."""
    with mounted_disk(context) as disk, contextlib.closing(context.own_unstarted()) as broker:
        broker.start(context.overrides | metrics.listener() | _SETTINGS, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic = {"TopicId": connection.create_topic("t"), "PartitionData": [{"Index": 0, "Records": _RECORDS}]}
            _await_idle_watch(broker)  # The requests must start the watch, and not the creation of the topic.

            def frozen_requests():
                disk.order("held-sync", "held-write")
                connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [topic]})
                time.sleep(0.001)
                with processes.paused(broker.pid):
                    disk.order()
                    time.sleep(0.007)
                connection.receive()
                return [
                    item
                    for item in status.matching(status.items(broker, "slow_requests"), {"api": "Produce"})
                    if item["waited_for"] in ("event_loop", "shard") and 4000 < item["frozen_us"] < 10_000
                ]

            await_that(frozen_requests, "no request has waited for a freeze of less than 10 ms")
        _await_idle_watch(broker)
        broker.stop()
        expect(status.logged_events(broker, "machine_freeze"), "the log has no freeze")


@case(brokers=_PELTON)
def cpu_quota(context):
    """Another process uses up the quota of the broker's cgroup. Every stall is counted, and few are logged."""
    try:
        cgroup = cgroups.Cgroup(cpu_quota=0.3)
    except cgroups.Unavailable as reason:
        raise Impossible(str(reason)) from None
    with contextlib.ExitStack() as stack:
        stack.callback(cgroup.remove)
        broker = stack.enter_context(contextlib.closing(context.own_unstarted()))
        began = time.monotonic()
        broker.runner = cgroup.runner()
        broker.start(context.overrides | metrics.listener() | _SETTINGS)
        hog = stack.enter_context(subprocess.Popen([*cgroup.runner(), "timeout", "70", "sha256sum", "/dev/zero"]))
        stack.callback(hog.terminate)
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t")

            def stalls():
                for _ in range(20):
                    connection.produce(topic_id, 0, _RECORDS)
                return metrics.total(metrics.page(broker), "pelton_loop_stalls_total")

            await_that(lambda: stalls() >= 20, "the quota causes no stalls")
            counted = stalls()
        broker.stop()
        logged = status.logged_events(broker, "loop_stall")
        expect(len(logged) <= 1 + (time.monotonic() - began) / 10, f"an interval has several lines: {logged}")
        expect(sum(line["count"] for line in logged) >= counted, f"the log has not counted {counted} stalls: {logged}")
        expect(any("throttled_us" in line for line in logged), f"no stall names the throttling: {logged}")
        freezes = status.logged_events(broker, "machine_freeze")
        expect_equal(max(freezes, key=lambda line: line["count"])["cause"], "cgroup_throttling", "the freezes' cause")
