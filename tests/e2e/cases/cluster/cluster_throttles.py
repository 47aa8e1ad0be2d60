"""Throttled moves of partitions that are being written to."""

import concurrent.futures
import contextlib
import re
import threading

from tests.e2e.case import await_that, case, expect
from tests.e2e.cases.library.cli import _Tool
from tests.support.cluster import own_cluster


@contextlib.contextmanager
def _traffic(cluster, topic):
    """Writes up to 600 kB/s through broker 1."""
    ended = threading.Event()

    def write():
        while not ended.wait(0.1):
            cluster.try_produce(topic, [bytes(60_000)], acks=1, node=cluster.brokers[1])

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            ended.set()
        writer.result()


@case(long=True, brokers=("pelton",))
def a_drain_under_load(context):
    """Below the traffic, the drain names a rate and a restarted follower rejoins. Above it, the drain finishes."""
    cluster = own_cluster(context, 4)
    tool = _Tool("--bootstrap-server", cluster.brokers[1].bootstrap)
    cluster.create_topic("busy", [[1, 2, 3]], {"min.insync.replicas": 2})
    for _ in range(5):
        cluster.produce("busy", [bytes(500_000)])
    progress = context.folder("drain") / "progress"
    with _traffic(cluster, "busy"), progress.open("wb") as errors:
        # The free space of this machine must not decide the case.
        with tool.started("broker drain 3 --ignore-space --execute --throttle 10000", stderr=errors):
            await_that(lambda: "moved 0 of 1" in progress.read_text(), "the drain has not started")
            cluster.brokers[2].stop()
            cluster.brokers[2].start()
            cluster.await_isr("busy", {1, 2, 3})
            advice = cluster.until(lambda: re.search(r"--throttle (\d+) or", progress.read_text()), bool, "a rate")
        expect(10_000 < int(advice[1]) < 4_000_000, progress.read_text())
        tool.run("broker drain 3 --ignore-space --execute --throttle 1000000", deadline_s=180)
    cluster.await_isr("busy", {1, 2, 4})
    cluster.await_identical("busy")
