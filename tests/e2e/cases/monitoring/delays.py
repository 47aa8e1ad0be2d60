"""Slow requests, loop stalls and the busiest clients, in the log and on the status page."""

import contextlib
import os
import pathlib
import time

from tests.e2e.case import Impossible, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import kafka_codec, loop_mount, metrics, processes, secured, status, transactional, wire
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.status import matching, provoke

_PELTON = ("pelton",)
_HOLD_SECONDS = 0.2
_SETTINGS = {"pelton.log.format": "json", "pelton.slow.request.ms": 150}
_STAGES = ("queue_us", "local_us", "remote_us", "response_queue_us", "response_send_us", "total_us")
_RECORDS = kafka_codec.batch([(None, bytes(20_000))])
_EVENTS = {"slow_requests": "slow_request", "loop_stalls": "loop_stall"}


def _await_logged(broker, route, item):
    wanted = {name: value for name, value in item.items() if value is not None and name not in ("id", "time_ms")}

    def logged():
        events = status.logged_events(broker, _EVENTS[route])
        # The log has only the longest stall of an interval.
        longer = [event for event in events if event.get("count", 0) > 1 and event["duration_us"] > item["duration_us"]]
        return matching(events, wanted) or longer

    await_that(logged, f"the log has no event with {wanted}")


def _produce_request(topic_id, acks=-1, partition=0, records=_RECORDS):
    topic = {"TopicId": topic_id, "PartitionData": [{"Index": partition, "Records": records}]}
    return "Produce", 13, {"Acks": acks, "TimeoutMs": 60_000, "TopicData": [topic]}


def _fetch_request(topic_id, max_wait_ms, max_bytes=1 << 20):
    topic = {"TopicId": topic_id, "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": max_bytes}]}
    return "Fetch", 17, {"MaxWaitMs": max_wait_ms, "MinBytes": 1, "SessionEpoch": -1, "Topics": [topic]}


@case(brokers=_PELTON)
def held_disk(context):
    """Appends, offset commits and cold reads wait for the disk."""
    with mounted_disk(context) as disk, contextlib.closing(context.own_unstarted()) as broker:
        settings = {"pelton.shards": 2, "offsets.topic.num.partitions": 1, "log.retention.hours": -1}
        broker.start(context.overrides | metrics.listener() | _SETTINGS | settings, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t")
            status.commit(connection, "g", "t", {0: 0})

            def held(order, request):
                def action():
                    if order == "held-read":
                        disk.drop_cache("data/t-0/*.log")
                    disk.order(order)
                    connection.send(*request)
                    time.sleep(_HOLD_SECONDS)
                    disk.order()
                    connection.receive()

                return action

            disk_wait = {"waited_for": "disk", "client_id": "script", "principal": "User:ANONYMOUS", "partition": 0}
            item = provoke(broker, held("held-sync", _produce_request(topic_id)), api="Produce", topic="t", **disk_wait)
            expect(all(stage in item for stage in _STAGES), f"a stage is missing: {item}")
            _await_logged(broker, "slow_requests", item)
            provoke(broker, held("held-read", _fetch_request(topic_id, 500)), api="Fetch", topic="t", **disk_wait)
            commit = "OffsetCommit", 9, status.commit_request("t", {0: 1}) | {"GroupId": "g"}
            provoke(broker, held("held-sync", commit), api="OffsetCommit", topic="__consumer_offsets", **disk_wait)


@case(brokers=_PELTON)
def frozen_disk(context):
    """A write that blocks the shard is a stall. On FUSE, a shard leaves its writes to other threads."""
    with loop_mount.freezable(context.folder("disk")) as disk, contextlib.closing(context.own_unstarted()) as broker:
        broker.start(context.overrides | metrics.listener() | _SETTINGS, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t")

            def blocked_write():
                connection.call(*_produce_request(topic_id))
                time.sleep(1.5)  # After a slow write, the disk counts as congested for 1 s.
                disk.order("held-write")
                try:
                    connection.send(*_produce_request(topic_id, 1))
                    time.sleep(_HOLD_SECONDS)
                finally:
                    disk.order()
                connection.receive()

            cause = "asleep_in_kernel" if pathlib.Path("/proc/self/schedstat").exists() else "off_cpu"
            item = provoke(broker, blocked_write, "loop_stalls", cause=cause)
            expect("::" in item["work"] and item["duration_us"] >= 10_000, item)
            _await_logged(broker, "loop_stalls", item)


@contextlib.contextmanager
def _paused(broker):
    with processes.paused(broker.pid):
        time.sleep(0.05)
        yield
        time.sleep(2 * _HOLD_SECONDS)


@case(brokers=_PELTON)
def paused_process(context):
    """A pause counts for the requests in the sockets, and is taken out of the wait for a disk."""
    with mounted_disk(context) as disk, contextlib.closing(context.own_unstarted()) as broker:
        settings = context.overrides | metrics.listener() | _SETTINGS | {"pelton.shards": 2}
        broker.start(settings, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", 2)
            for partition in (0, 1):
                connection.call(*_produce_request(topic_id, partition=partition))

            def unread():
                with _paused(broker):
                    connection.send("ListGroups", 0, {})
                connection.receive()

            item = provoke(broker, unread, api="ListGroups", waited_for="event_loop")
            expect(item["counted_us"] >= item["unread_us"] >= 300_000, item)
            cause = "paused" if pathlib.Path("/proc/self/schedstat").exists() else "off_cpu"
            _await_logged(broker, "loop_stalls", provoke(broker, unread, "loop_stalls", cause=cause, work="Io::poll"))

            def synced():
                for partition in (0, 1):
                    disk.order("held-sync", "held-write")
                    connection.send(*_produce_request(topic_id, partition=partition))
                    connection.send("ApiVersions", 0, {})
                    time.sleep(0.02)
                    with _paused(broker):
                        disk.order()
                    connection.receive()
                    connection.receive()

            for waited_for in ("event_loop", "shard"):
                provoke(broker, synced, api="Produce", waited_for=waited_for)
            provoke(broker, synced, api="ApiVersions", waited_for="earlier_request")
        expect(metrics.value(broker, "pelton_slow_requests_total", waited_for="event_loop") >= 2, "the counter")
        both = status.items(broker, "delays", 3)
        expect_equal({item["event"] for item in both}, set(_EVENTS.values()), "the events of the common list")
        ids = [int(item["id"]) for item in both]
        expect_equal(ids, sorted(set(ids), reverse=True), "the order of that list")


@case(brokers=_PELTON)
def other_waits(context):
    """With a threshold of 0, every request is listed with its longest wait."""
    settings = {"pelton.slow.request.ms": 0, "pelton.shards": 2, "transaction.state.log.num.partitions": 1}
    broker = context.measured(_SETTINGS | settings | {"socket.send.buffer.bytes": 65536})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        large = kafka_codec.batch([(None, os.urandom(450_000).hex().encode())], codec="gzip")
        request = _produce_request(topic_id, 1, records=large)
        provoke(broker, lambda: connection.call(*request), api="Produce", waited_for="worker")
        for _ in range(40):
            connection.call(*request)

        def read_late():
            connection.send(*_fetch_request(topic_id, 0, 50 << 20))
            time.sleep(_HOLD_SECONDS)
            connection.receive()

        provoke(broker, read_late, api="Fetch", waited_for="client")

        # The coordinator syncs the new partition of a transaction, and this topic syncs nothing.
        connection.create_topic("unsynced", 1, {"flush.messages": 2**62})
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "tx")
        producer.init()

        def transact():
            producer.produce("unsynced", 0)
            producer.end(True)

        provoke(broker, transact, api="Produce", waited_for="coordinator")


def _set_threshold(connection, ms):
    configs = [{"Name": "pelton.slow.request.ms", "ConfigOperation": 0, "Value": str(ms)}]
    resource = {"ResourceType": 4, "ResourceName": "", "Configs": configs}
    transactional.checked_calls(connection)("IncrementalAlterConfigs", 1, {"Resources": [resource]})


@case(smoke=True, brokers=_PELTON)
def quotas_and_rebalances(context):
    """The threshold is dynamic, a rebalance does not count, and a throttle time does."""
    settings = {"pelton.slow.request.ms": 2**31 - 1, "group.initial.rebalance.delay.ms": 200}
    broker = context.measured(_SETTINGS | settings | {"offsets.topic.num.partitions": 1})
    with Connection(broker.port) as admin:
        topic_id = admin.create_topic("t")
        status.commit(admin, "first", "t", {0: 0})
        expect_equal(status.items(broker, "slow_requests"), [], "slow requests below the threshold")
        _set_threshold(admin, 0)
        provoke(broker, lambda: admin.call("Metadata", 12, {"Topics": []}), api="Metadata", intended_us=0)
        described = "Metadata", 12, {"Topics": [{"Name": "t"}]}
        provoke(broker, lambda: admin.call(*described), api="Metadata", topic="t", partition=None)

        def joins_on_purpose():
            status.join_classic_group(admin, context.topic("group"), "t", [0])
            joins = matching(status.items(broker, "slow_requests"), {"api": "JoinGroup"})
            return any(item["intended_us"] >= 150_000 > item["counted_us"] for item in joins)

        await_that(joins_on_purpose, "the initial delay of a rebalance counts")

        secured.set_quotas(admin, {"client-id": "greedy"}, {"producer_byte_rate": 1000})

        def produce():
            with Connection(broker.port, client_id="greedy") as greedy:
                greedy.call(*_produce_request(topic_id))

        item = provoke(broker, produce, api="Produce", client_id="greedy", topic="t", waited_for="quota")
        expect(item["counted_us"] >= item["throttle_ms"] * 1000, item)

        newest_first = [int(item["id"]) for item in status.items(broker, "slow_requests", 2)]
        expect_equal(newest_first, sorted(set(newest_first), reverse=True), "the order of the pages")
        expect(len(newest_first) > 2, "the listing has only one page")


@case(smoke=True, brokers=_PELTON)
def busiest_clients(context):
    broker = context.measured({"pelton.shards": 2})
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(Connection(broker.port, client_id=name)) for name in ("c-1", "c-2", "c-3")}
        for connection in clients.values():
            status.introduce(connection, "script", "1")
        topic_id = clients["c-2"].create_topic("t")
        clients["c-2"].call(*_produce_request(topic_id))
        clients["c-3"].call(*_fetch_request(topic_id, 0))

        def listed(sort="id"):
            return status.items(broker, "connections", 1, filter="c-", sort=sort)

        def counters():
            (item,) = matching(listed(), {"client_id": "c-1"})
            return [item[name] for name in ("requests", "bytes_in", "bytes_out")]

        await_that(lambda: counters()[2] > 0, "the first response is not counted")
        before = counters()
        request = kafka_codec.encode_request("Metadata", 12, 1, {"Topics": []}, "c-1")
        count = max(item["requests"] for item in listed()) + 1
        received = 0
        for _ in range(count):
            clients["c-1"].socket.sendall(request)
            received += 4 + len(wire.receive(clients["c-1"].socket))
        wanted = [before[0] + count, before[1] + count * len(request), before[2] + received]
        await_equal(counters, wanted, "requests and bytes")

        for sort, busiest in (("requests", "c-1"), ("bytes_in", "c-2"), ("bytes_out", "c-3")):
            await_equal(lambda sort=sort: listed(sort)[0]["client_id"], busiest, f"the first client by {sort}")
            values = [item[sort] for item in listed(sort)]
            expect_equal((len(values), values), (3, sorted(values, reverse=True)), f"the order by {sort}")
        for sort, busiest in (("bytes_in_per_second", "c-2"), ("requests_per_second", "c-1")):

            def first_after_a_burst(sort=sort, busiest=busiest):
                for _ in range(20):
                    clients[busiest].call(*(_produce_request(topic_id) if "bytes" in sort else ("ListGroups", 0, {})))
                return listed(sort)[0]["client_id"]

            await_equal(first_after_a_burst, busiest, f"the first client by {sort}")
    for parameters in ({"sort": "age"}, {"sort": "requests", "cursor": "1"}, {"cursor": "1:1"}):
        expect_equal(status.call(broker, "connections", **parameters)[0], 400, f"the status for {parameters}")


@case(long=True, brokers=_PELTON)
def stopped_follower(context):
    settings = {"replica.lag.time.max.ms": 600_000, "pelton.follower.stall.ms": 0}
    cluster = own_cluster(context, 3, settings, session_ms=60_000)
    leader = cluster.brokers[1]
    cluster.create_topic("t", [[1, 2, 3]])
    cluster.produce("t", [b"first"])

    def produce():
        cluster.brokers[3].pause()
        try:
            cluster.try_produce("t", [b"waits"], node=leader, timeout_ms=1000)
        finally:
            cluster.brokers[3].resume()

    provoke(leader, produce, api="Produce", topic="t", waited_for="follower", follower=3)

    def create():
        with leader.connect() as connection:
            cluster.controllers[0].pause()
            try:
                connection.send("CreateTopics", 7, {"Topics": [], "timeoutMs": 60_000})
                time.sleep(1)
            finally:
                cluster.controllers[0].resume()
            connection.receive()

    provoke(leader, create, api="CreateTopics", waited_for="controller")


@case(brokers=_PELTON, heavy="it takes a core away from the other cases")
def lost_core(context):
    """A real-time thread takes the only shard's core while the shard sleeps."""
    broker = context.measured(_SETTINGS | {"pelton.shards": 1})
    tasks = pathlib.Path(f"/proc/{broker.pid}/task")
    (shard,) = [int(task.name) for task in tasks.iterdir() if (task / "comm").read_text().startswith("shard")]
    core, allowed = {min(os.sched_getaffinity(shard))}, os.sched_getaffinity(0)
    os.sched_setaffinity(shard, core)
    with Connection(broker.port) as connection:

        def hog():
            try:
                os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
            except PermissionError as error:
                raise Impossible("real-time scheduling is not permitted") from error
            try:
                os.sched_setaffinity(0, core)
                connection.send("ListGroups", 0, {})
                end = time.monotonic() + _HOLD_SECONDS
                while time.monotonic() < end:
                    pass
            finally:
                os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
                os.sched_setaffinity(0, allowed)
            connection.receive()

        cause = "no_core" if pathlib.Path("/proc/self/schedstat").exists() else "off_cpu"
        provoke(broker, hog, api="ListGroups", waited_for="event_loop")
        stalls = matching(status.items(broker, "loop_stalls"), {"cause": cause})
        expect(any(stall["duration_us"] >= 100_000 for stall in stalls), stalls)
