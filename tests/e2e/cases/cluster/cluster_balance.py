"""cluster rebalance, broker drain and broker demote under traffic and on small disks."""

import contextlib
import functools
import shutil
import subprocess
import threading

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _error_line, _Tool
from tests.e2e.cases.library.cli_cluster import _moves, _result
from tests.e2e.cases.tiered.tiered_accidents import small_disk
from tests.support.cluster import own_cluster

_REBALANCE = "cluster rebalance --ignore-space"  # The disk of this machine may be full.
_NOT_LEADER = 6
_HOT = range(0, 12, 3)
_QUARTER_MIB = bytes(256 << 10)


@contextlib.contextmanager
def _traffic(cluster, topic, partitions):
    """Writes equally much to each partition, and checks afterwards that every acknowledged record is there."""
    stop, written, failures = threading.Event(), {index: set() for index in partitions}, []

    def write():
        try:
            for number in range(20_000):
                for index in partitions:
                    value = b"%8d" % number * 1000
                    send = functools.partial(cluster.try_produce, topic, [value], index)
                    row = cluster.until(send, lambda row: row["ErrorCode"] != _NOT_LEADER, "a write")
                    expect_equal(row["ErrorCode"], 0, f"a write to {topic}-{index}")
                    written[index].add(value)
                if stop.wait(0.03):
                    return
        except Exception as error:
            failures.append(error)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    expect_equal(failures, [], "the writer's failures")
    for index, values in written.items():
        expect(values and values <= set(cluster.read(topic, index)), f"{topic}-{index} lacks records")


def _await_plan(cluster, topic, plan):
    for move in plan["moves"]:
        cluster.await_replicas(topic, move["to"], move["partition"])
        cluster.await_leader(topic, move["to"][0], move["partition"])


def _busy_leaders(cluster):
    leaders = cluster.leaders("t")
    return sorted(leaders[index] for index in _HOT)


@case(long=True)
def busy_leaders_and_a_new_broker(context):
    """Broker 1 leads the four partitions with traffic. Then a fourth broker joins."""
    cluster = own_cluster(context)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic("t", cluster.spread(12))
    expect_equal(_busy_leaders(cluster), [1] * 4, "the busy leaders at first")
    with _traffic(cluster, "t", _HOT):
        text = tool.text(_REBALANCE)
        expect("AS-LEADER/S" in text and "copies no data" in text, text)
        plan = _result(tool, f"{_REBALANCE} --execute")
        _await_plan(cluster, "t", plan)
        expect_equal((plan["bytes"], set(_busy_leaders(cluster))), (0, {1, 2, 3}), "bytes and busy leaders")
        expect_equal(_moves(tool, _REBALANCE), [], "the moves of a second run")

        cluster.add_broker(context.kind).start()
        cluster.await_brokers([1, 2, 3, 4])
        expect("That takes about" in tool.text(_REBALANCE), "the plan has no time")
        expect("need a higher --throttle" in tool.text(f"{_REBALANCE} --throttle 1024"), "a low throttle is not named")
        plan = _result(tool, f"{_REBALANCE} --execute")
        _await_plan(cluster, "t", plan)
        expect_equal(_busy_leaders(cluster), [1, 2, 3, 4], "the busy leaders")
        hosted = [index for index, row in enumerate(cluster.partitions("t")) if 4 in row["ReplicaNodes"]]
        expect_equal((len(hosted), len(set(hosted) & set(_HOT))), (9, 3), "all and busy replicas of broker 4")
        expect_equal([row["after"]["replicas"] for row in plan["brokers"]], [9] * 4, "the planned replicas")
        expect_equal(_moves(tool, _REBALANCE), [], "the moves of a second run")
    with _traffic(cluster, "t", [1]):
        expect("t-1 receives" in tool.text(_REBALANCE), "the partition that is too busy is not named")


@case(long=True)
def demotion(context):
    """A demoted broker stays in sync and leads only its sole replicas, until a rebalance."""
    cluster = own_cluster(context)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic("t", cluster.spread(12))
    cluster.create_topic("lone", [[1]], {"min.insync.replicas": 1})
    tool.fails("broker demote 7", "broker 7 is not registered")
    with _traffic(cluster, "t", range(12)):
        result = _result(tool, "broker demote 1")
        expect_equal([row["partition"] for row in result["elected"]], list(_HOT), "the elections")
        expect_equal([row["topic"] for row in result["still_led"]], ["lone"], "the remaining leaderships")
        await_equal(lambda: sorted(cluster.leaders("t")), [2] * 6 + [3] * 6, "the leaders")
        rows = cluster.partitions("t")
        expect_equal({(row["ReplicaNodes"][-1], len(row["IsrNodes"])) for row in rows}, {(1, 3)}, "last, and in sync")
    again = tool.text("broker demote 1 --sample 0")
    expect("Moved 0 leaderships" in again and "it has no other replica" in again, again)
    cluster.delete_topic("lone")
    plan = _result(tool, f"{_REBALANCE} --sample 0 --execute")
    _await_plan(cluster, "t", plan)
    expect_equal((plan["bytes"], sorted(cluster.leaders("t"))), (0, sorted([1, 2, 3] * 4)), "bytes and leaders")

    cluster.brokers[2].stop()
    cluster.brokers[2].start()
    cluster.await_in_sync()
    tool.run(f"{_REBALANCE} --sample 0 --execute")
    await_equal(lambda: sorted(cluster.leaders("t")), sorted([1, 2, 3] * 4), "the leaders after a restart")


@case(long=True)
def drain_to_a_small_disk(context):
    """The drain is refused. With the override it waits for room, and a move frees the full disk."""
    cluster = own_cluster(context, 2, {"log.segment.delete.delay.ms": 0, "log.index.size.max.bytes": 4096}, start=False)
    with small_disk(context) as disk, contextlib.closing(cluster):
        subprocess.run(["mount", "-o", "remount,size=64m", disk], check=True)
        cluster.brokers[2].data_dir = disk / "data"
        tool = _Tool("--bootstrap-server", cluster.start().bootstrap)
        cluster.create_topic("live", [[1, 2]], {"min.insync.replicas": 2})
        cluster.create_topic("large", [[1]] * 4, {"min.insync.replicas": 1})
        for number in range(288):
            cluster.produce("large", [_QUARTER_MIB], number % 4)
        drain = "broker drain 1 --topic large --sample 0 --execute"
        errors = tool.run(drain, code=1)[1]
        expect("does not fit, because broker 2 lacks" in errors and "MiB" in errors, errors)
        expect_equal([row["ReplicaNodes"] for row in cluster.partitions("large")], [[1]] * 4, "the replicas")

        with tool.started(f"{drain} --ignore-space") as child:
            while b"waiting because broker 2 lacks" not in (line := _error_line(child)):
                expect(line, "the drain has ended without waiting")
            expect(shutil.disk_usage(disk).free > 1 << 20, "the drain has filled the disk")
            cluster.produce("live", [b"still writable"])
            subprocess.run(["mount", "-o", "remount,size=88m", disk], check=True)
            errors = child.communicate(timeout=120)[1]
        expect_equal(child.returncode, 0, f"the exit code, after {errors!r}")
        expect_equal([cluster.read("large", index).count(_QUARTER_MIB) for index in range(4)], [72] * 4, "records")

        with contextlib.suppress(OSError):
            (disk / "filler").write_bytes(bytes(32 << 20))
        tool.run("partition reassign large:0 --replicas 1 --execute")
        await_that(lambda: shutil.disk_usage(disk).free > 10 << 20, "the removed replica has not freed its space")


@case(long=True)
def full_disk_is_relieved_once(context):
    """Other files fill a disk. Its removed replicas stay for some seconds, which a second run must not mistake."""
    settings = {"log.segment.delete.delay.ms": 5000, "log.index.size.max.bytes": 4096}
    cluster = own_cluster(context, 2, settings, start=False)
    with small_disk(context) as first, small_disk(context) as second, contextlib.closing(cluster):
        for node, disk in zip(cluster.brokers.values(), (first, second), strict=True):
            node.data_dir = disk / "data"
        tool = _Tool("--bootstrap-server", cluster.start().bootstrap)
        cluster.create_topic("t", [[1], [2]] * 8, {"min.insync.replicas": 1})
        for number in range(64):
            cluster.produce("t", [_QUARTER_MIB], number % 16)
        (first / "filler").write_bytes(bytes(shutil.disk_usage(first).free - (3 << 20)))
        out, errors = tool.run("cluster rebalance --sample 0 --execute")
        expect(b"Moved 4 partitions" in out and "waiting until broker 1 has deleted" in errors, f"{out!r} {errors}")
        expect(shutil.disk_usage(first).free > 0.15 * (32 << 20), "the disk is still above 85%")
        expect_equal(_moves(tool, "cluster rebalance --sample 0"), [], "the moves of a second run")
