"""The shipped alerts on real scrapes of a single node: healthy states, and the faults that no other case creates."""

import contextlib
import os
import re
import shutil
import time

from tests.e2e.case import Impossible, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.monitoring.lag_in_time import delete_records
from tests.e2e.cases.monitoring.share_and_streams import consume_as_share_group
from tests.e2e.cases.tiered.tiered_accidents import small_disk
from tests.support import (
    alerts,
    certificates,
    cgroups,
    kafka_codec,
    metrics,
    processes,
    sasl,
    share_member,
    status,
    tiered,
    transactional,
    wire,
)
from tests.support.connection import Connection
from tests.support.secured import Secured

_PELTON = ("pelton",)
_POLLING = "pelton_loop_busy_poll_seconds_total"
_DELAYS = ("pelton_loop_stalls_total", "pelton_slow_requests_total")


@case(brokers=_PELTON)
def every_alert_has_a_fault(_):
    """Each shipped alert is named by a case file that evaluates the alerts on real scrapes."""
    named = set()
    for path in (processes.ROOT / "tests/e2e/cases").glob("*/*.py"):
        text = path.read_text()
        if re.search(r"\balerts\.(expect_)?firing\(", text):
            named.update(re.findall(r'"(Pelton\w+)"', text))
    expect(alerts.names(), "alerts.yml has no alert")
    expect_equal(sorted(alerts.names() - named), [], "alerts that no case raises with tests/support/alerts.py")


def _acquire(member, topic_id):
    topics = member.fetch(topic_id, MaxWaitMs=200)["Responses"]
    return [row for topic in topics for row in topic["Partitions"] if row["AcquiredRecords"]]


def group_work(connection, topic, topic_id):
    """Returns a function that commits a transaction of 2 records. A share group accepts them, and a consumer group
    commits only the first, so it always lags and advances."""
    transactional.wait_for_transaction_coordinators(connection)
    producer = transactional.Producer(transactional.checked_calls(connection), "writer")
    producer.init()
    share_member.configure_group(connection, "workers", share_member.FROM_THE_START)
    member = share_member.ShareMember(connection, "workers").join(topic)

    def end_offset():
        latest = {"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}
        response = connection.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": [latest]})
        return response["Topics"][0]["Partitions"][0]["Offset"]

    def work():
        offsets = [producer.produce(topic, 0)["Responses"][0]["PartitionResponses"][0]["BaseOffset"] for _ in range(2)]
        producer.end(commit=True)
        # A scrape before the marker would make the log seem to grow faster than the group advances.
        transactional.retry(end_offset, lambda end: end > offsets[-1] + 1)
        status.commit(connection, "readers", topic, {0: offsets[-1]})
        # A client also acknowledges the transaction markers that it has acquired.
        (row,) = transactional.retry(lambda: _acquire(member, topic_id), bool)
        accepted = [(each["FirstOffset"], each["LastOffset"], share_member.ACCEPT) for each in row["AcquiredRecords"]]
        expect_equal(member.acknowledge(topic_id, accepted), 0, "ShareAcknowledge")

    return work


@case(brokers=_PELTON)
def healthy_under_load(context):
    """Logins, transactions and groups over TLS, and uploads and remote reads, raise no alert."""
    identity = certificates.Authority(context.folder("tls")).issue("broker")
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], tls=identity)
    site.start(metrics.listener() | tiered.settings(context.folder("bucket")) | share_member.QUICK_ASSIGNMENT)
    archive = tiered.Topic(site.broker, "archive")
    with site.connect("alice", tls=True) as connection:
        use_groups = group_work(connection, "orders", connection.create_topic("orders"))

        def work():
            site.connect("bob", tls=True).close()
            use_groups()
            end = archive.fill(1)
            archive.expect_values(end - 1 - tiered.PER_SEGMENT, end)

        alerts.expect_quiet(work, site.broker)


@case(brokers=_PELTON)
def busy_polling(context):
    """A shard that polls between frequent requests keeps its only core busy, and raises no alert."""
    broker = context.own_unstarted()
    # The priority gives the broker most of its core on a busy machine. Without the permission, nice only warns.
    broker.runner = ("nice", "-n", "-20", "taskset", "--cpu-list", str(max(os.sched_getaffinity(0))))
    broker.start(metrics.listener() | {"pelton.shards": 1, "pelton.busy.poll.us": 200})
    with wire.connect(broker.port) as connection:
        first, last = alerts.expect_quiet(lambda: wire.metadata_brokers(connection), broker)
    cpu, polling = (_rate(first, last, name) for name in ("process_cpu_seconds_total", _POLLING))
    expect(polling > 0, "the shard has not polled")
    if cpu <= 0.9:
        context.note(f"The broker got only {cpu:.0%} of its core, which raises no alert with or without polling.")


def _rate(first, last, name):
    (earlier,), (later,) = first.values(), last.values()
    return (alerts.total(last, name) - alerts.total(first, name)) / (later.time - earlier.time)


@case(brokers=_PELTON)
def short_of_cpu(context):
    """Recompression needs more CPU time than the cgroup allows, so the shard stalls and requests are slow."""
    try:
        cgroup = cgroups.Cgroup(cpu_quota=0.1)
    except cgroups.Unavailable as problem:
        raise Impossible(str(problem)) from None
    with contextlib.ExitStack() as stack:
        stack.callback(cgroup.remove)
        broker = stack.enter_context(contextlib.closing(context.own_unstarted()))
        broker.runner = cgroup.runner()
        broker.start(metrics.listener() | {"pelton.shards": 1, "pelton.slow.request.ms": 50})
        connection = stack.enter_context(Connection(broker.port))
        topic_id = connection.create_topic("t", 1, {"compression.type": "gzip"})
        batch = kafka_codec.batch([(None, os.urandom(2000).hex().encode())])
        body = {"Acks": 1, "TopicData": [{"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": batch}]}]}

        def load(seconds):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                for _ in range(50):
                    connection.send("Produce", 13, body)
                for _ in range(50):
                    connection.receive()
            return alerts.scrape(broker)

        scrapes = [load(0.2)]

        def overloaded():
            scrapes.append(load(1))
            cpu, *delays = (_rate(*scrapes[-2:], name) for name in ("process_cpu_seconds_total", *_DELAYS))
            return cpu > 0.095 and all(rate > 0.5 for rate in delays)

        await_that(overloaded, "the load does not exhaust the quota")
    alerts.expect_firing(["PeltonCpuSaturated", "PeltonEventLoopStalls", "PeltonSlowRequests"], *scrapes[-2:])


@case(brokers=_PELTON)
def short_of_memory(context):
    """Transactional ids fill a budget that is too large for the memory limit."""
    broker = context.measured({"pelton.memory.bytes": 32 << 20, "pelton.transactions.max.bytes": 24 << 20})
    healthy = alerts.scrape(broker)
    with Connection(broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        producers = (transactional.Producer(connection.call, f"{number}".zfill(32_000)) for number in range(1000))
        expect(any(producer.init()["ErrorCode"] for producer in producers), "no transactional id is rejected")
    wanted = ["PeltonMemoryNearLimit", "PeltonCoordinatorMemoryFull"]
    alerts.expect_firing(wanted, healthy, alerts.scrape(broker), once=True)


@case(brokers=_PELTON)
def short_of_space(context):
    """A disk that is two thirds full receives a few MiB per hour. Another program then fills it."""
    free = "kafka_log_directory_free_bytes"
    with small_disk(context) as disk, contextlib.closing(context.measured({"log.dirs": disk / "data"})) as broker:

        def fill_to(free_bytes):
            with open(disk / "other", "ab") as other:
                other.write(bytes(shutil.disk_usage(disk).free - free_bytes))
            await_equal(lambda: metrics.value(broker, free), free_bytes, "the free space")
            return alerts.scrape(broker)

        await_that((disk / "data/.reserve.15").exists, "there is no reserve")
        first = fill_to(12 << 20)
        time.sleep(1)
        alerts.expect_firing("PeltonDiskFillingUp", first, fill_to((12 << 20) - 4096), moving=[free])
        alerts.expect_firing("PeltonDiskAlmostFull", fill_to(3 << 20))


@case(brokers=_PELTON)
def neglected(context):
    """A certificate is not renewed, a transaction with a timeout of 2 hours stays open, and a share group stops."""
    broker, hours_2 = context.own_unstarted(), 7_200_000
    identity = certificates.Authority(context.folder("tls")).issue("broker", days=13)
    settings = certificates.tls_settings(broker, processes.free_port(), identity) | share_member.QUICK_ASSIGNMENT
    broker.start(metrics.listener() | settings | {"transaction.max.timeout.ms": hours_2})
    with Connection(broker.port) as connection:
        consume_as_share_group(connection, "workers", "jobs")
        connection.create_topic("orders")
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "writer")
        producer.init(TransactionTimeoutMs=hours_2)
        producer.produce("orders", 0)
    await_equal(lambda: alerts.total(alerts.scrape(broker), "kafka_sharegroup_lag"), 6, "the share group's lag")
    first = alerts.scrape(broker)
    time.sleep(0.5)
    wanted = ["PeltonCertificateExpiresSoon", "PeltonTransactionOpenTooLong", "PeltonShareGroupStalled"]
    alerts.expect_firing(wanted, first, alerts.scrape(broker), moving=["pelton_transaction_oldest_open_seconds"])


@case(brokers=_PELTON)
def tiered_faults(context):
    """An object disappears, uploads fail, and then the directory of __remote_log_metadata is missing."""
    broker = tiered.own_broker(context, {"rlmm.config.remote.log.metadata.topic.num.partitions": 1})
    topic = tiered.Topic(broker, "orders")
    topic.fill(1)
    healthy = alerts.scrape(broker)
    topic.objects(".log")[0].unlink()
    with Connection(broker.port) as connection:
        connection.fetch(topic.id, 0, 0)
    await_that(lambda: metrics.value(broker, "pelton_remote_data_errors_total"), "the loss is not counted")
    alerts.expect_firing("PeltonRemoteDataMissing", healthy, alerts.scrape(broker), once=True)
    alerts.expect_firing("PeltonRemoteDataMissing", alerts.scrape(broker))  # It lasts without a further read.
    with Connection(broker.port) as connection:
        delete_records(connection, "orders", tiered.PER_SEGMENT)
    await_equal(lambda: metrics.value(broker, "pelton_remote_unresolved_losses"), 0, "the losses that still apply")

    blocked = tiered.Topic(broker, "blocked")
    (broker.bucket / f"blocked-{status.items(broker, 'topics', filter='blocked')[0]['id']}").touch()
    blocked.write(3 * tiered.PER_SEGMENT + 1)
    await_equal(lambda: alerts.total(alerts.scrape(broker), "kafka_remote_copy_lag_segments"), 3, "the upload lag")
    first, errors = alerts.scrape(broker), "pelton_remote_errors_total"
    await_that(lambda: metrics.value(broker, errors) > alerts.total(first, errors), "the upload is not retried")
    alerts.expect_firing(["PeltonRemoteErrors", "PeltonUploadLag"], first, alerts.scrape(broker))

    broker.stop()
    shutil.rmtree(broker.data_dir / "__remote_log_metadata-0")
    broker.start()
    await_equal(lambda: metrics.value(broker, "kafka_offline_replicas"), 1, "offline partitions")
    alerts.expect_firing("PeltonRemoteMetadataNotLoaded", alerts.scrape(broker))
