"""A new replica fetches ahead of its disk while clients sync on that disk. Broker 2 is the follower under test."""

import contextlib
import os
import threading

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import metrics
from tests.support.cluster import own_cluster

_BATCHES, _VALUE_BYTES = 60, 900_000


def _fill(cluster):
    cluster.create_topic("big", [[1]])
    for _ in range(_BATCHES):
        cluster.produce("big", [os.urandom(_VALUE_BYTES)])


@contextlib.contextmanager
def _waiting_client(cluster):
    cluster.create_topic("synced", [[2]])
    follower, stop = cluster.brokers[2], threading.Event()

    def produce():
        while not stop.wait(0.02):
            cluster.produce("synced", [b"x"], node=follower)

    thread = threading.Thread(target=produce)
    thread.start()
    try:
        await_that(lambda: metrics.value(follower, "pelton_disk_paced") == 1, "the disk is not paced")
        yield
    finally:
        stop.set()
        thread.join()


@case(brokers=("pelton",))
def few_syncs(context):
    """The replica is written back in steps and off the shard, and is not synced after each fetch."""
    cluster = own_cluster(context, 2)
    follower = cluster.brokers[2]
    _fill(cluster)
    with _waiting_client(cluster):
        cluster.reassign("big", [1, 2])
        cluster.await_isr("big", {1, 2})
    cluster.await_identical("big")
    page = metrics.page(follower)
    expect(metrics.total(page, "pelton_disk_paced_work_seconds_total", work="catch_up") > 0, "nothing was paced")
    expect(metrics.total(page, "pelton_log_deferred_writes_total") >= _BATCHES / 2, "the shard wrote the batches")
    # The other topic needs no syncs of its own only with a journal.
    if metrics.total(page, "pelton_journal_writes_total") > 0:
        syncs = metrics.total(page, "kafka_log_flushes_total")
        expect(syncs < _BATCHES / 2, f"{syncs} syncs for {_BATCHES} fetches")
    await_that(lambda: metrics.value(follower, "pelton_disk_backlog_bytes", work="catch_up") == 0, "a backlog stays")


@case(long=True, brokers=("pelton",))
def a_failed_write(context):
    """A replica whose disk is slow has fetched ahead when a write fails. It discards that, and copies it later."""
    with mounted_disk(context) as disk:
        cluster = own_cluster(context, 2, {"pelton.shards": 1}, start=False, session_ms=60_000)
        follower = cluster.brokers[2]
        follower.overrides |= {"log.dirs": f"{follower.data_dir},{disk.path}/data"}

        def fetched_batches():
            return round(metrics.value(follower, "kafka_replication_in_bytes_total") / _VALUE_BYTES)

        try:
            cluster.start()
            _fill(cluster)
            rows = [{"Path": f"{disk.path}/data", "Topics": [{"Name": "big", "Partitions": [0]}]}]
            follower.call("AlterReplicaLogDirs", 2, {"Dirs": rows})
            disk.order("write-rate=5000000")
            cluster.reassign("big", [1, 2])
            await_that(lambda: fetched_batches() >= 5, "the replica does not fetch")
            disk.order("enospc-write=*.log")
            await_that(lambda: "cannot accept writes" in follower.log_file.read_text(), "no write has failed")
            expect_equal(cluster.partitions("big")[0]["IsrNodes"], [1], "the ISR")
            disk.order()
            cluster.await_isr("big", {1, 2})
            cluster.await_identical("big")
        finally:
            disk.order()
            follower.close()
