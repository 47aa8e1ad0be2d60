"""The promise about going back: after a clean shutdown, the last release opens everything that this broker wrote.

This broker formats the directories and writes the whole of workload.py. Each release then continues the other's work.
"""

import contextlib

from tests.compatibility import (
    back_changes,
    back_keys,
    stored_cluster,
    stored_contents,
    stored_data,
    stored_tiering,
    stored_tokens,
    workload,
)
from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_security import ScramListener
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.e2e.case import Context, await_equal, await_log, await_that, expect, expect_equal
from tests.support import brokers, journals, log_tool, metrics, released, transactional
from tests.support.cluster import Cluster
from tests.support.cluster_load import PLAIN, Load
from tests.support.connection import Connection

_MANY_PARTITIONS = 300
_STORAGE_ERROR = 56
# A new key is set to its default. Add a value here if it has none, or if another value changes what is stored.
_NEW_KEY_VALUES: dict[str, str] = {}
# No release knows this key, so the test has an unknown key even if this tree adds none.
_LATER_KEY = back_changes.Key("broker", "pelton.key.of.a.later.release", "", "1", dynamic=True)
_RESOURCE_NAMES = {"broker": ("", "1"), "topic": ("codecs",), "group": ("stable",), "client-metrics": ("subscription",)}


class _NewKeys:
    """The keys that the last release does not know."""

    def __init__(self, work_dir):
        keys = [_LATER_KEY, *back_changes.new_keys(work_dir)]
        self._values = {key: _NEW_KEY_VALUES.get(key.name, key.default) for key in keys}
        expect_equal([key.name for key in keys if self._values[key] is None], [], "keys that _NEW_KEY_VALUES lacks")
        self.names = {key.name for key in keys}
        self.static = {key.name: value for key, value in self._values.items() if key.kind == "broker"}

    def store(self, client):
        for key, value in self._values.items():
            for name in _RESOURCE_NAMES[key.kind] if key.dynamic else ():
                client.set_config(back_keys.RESOURCE_TYPES[key.kind], name, key.name, value)


def _write_last_records(client, log_dirs):
    """Leaves unsynced records of many partitions, and partitions and segments that only a journal has made durable."""
    client.create_topic("many", _MANY_PARTITIONS)
    client.create_topic("unsynced", 1, {"flush.messages": 1_000_000})
    for number in range(2):
        for partition in range(_MANY_PARTITIONS):
            client.produce("many", partition, [(None, b"%d of %d" % (number, partition), ())])
    workload.last_writes(client, log_dirs)
    client.create_topic("newest", 1, workload.SMALL_SEGMENTS)
    for number in range(8):
        for topic in ("newest", "unsynced"):
            client.produce(topic, 0, workload.varied_records(number))


def _stop_cleanly(broker, log_dirs):
    """Returns the names of all files that the next release finds."""
    broker.stop()
    expect_equal([path for folder in log_dirs for path in journals.live(folder)], [], "journals after the shutdown")
    return {path.name for folder in log_dirs for path in folder.rglob("*")}


def _start_without_recovery(broker, binary):
    position = broker.log_file.stat().st_size
    broker.binary = binary
    broker.start()
    text = broker.log_file.read_bytes()[position:].decode()
    expect("Unclean shutdown" not in text, f"{binary} did not find a clean shutdown: {text}")


def _error_of(broker, topic_id):
    with Connection(broker.port) as connection:
        return connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"]


def _write_single_node(broker, new_keys):
    (broker.work_dir / stored_tiering.STORE).mkdir()
    listener = ScramListener(broker)
    settings = workload.SINGLE_NODE_SETTINGS | stored_tiering.store_setting(broker.work_dir) | listener.settings
    settings |= new_keys.static | {"pelton.remote.backup.interval.ms": 1000}
    with Connection(broker.start(settings | workload.FIRST_RUN_SETTINGS).port) as connection:
        state = StoredState(connection.call("Metadata", 12, {"Topics": []})["ClusterId"], settings)
        workload.first_run(RecordingClient(connection, state), listener)
    broker.stop()
    broker.overrides.clear()
    with Connection(broker.start(settings).port) as connection:
        client = RecordingClient(connection, state)
        workload.second_run(client, listener)
        new_keys.store(client)
        _write_last_records(client, [broker.data_dir])
    return state, listener


def _whole_state(work_dir):
    """Returns the names of the files that the release has found."""
    release, current = released.broker_binary(), brokers.pelton_binary()
    new_keys, files = _NewKeys(work_dir), set()
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        state, listener = _write_single_node(broker, new_keys)
        for number, binary in enumerate((release, current, release)):
            files |= _stop_cleanly(broker, [broker.data_dir])
            _start_without_recovery(broker, binary)
            with Connection(broker.port) as connection:
                compare(connection, state, unknown_keys=new_keys.names if binary == release else {_LATER_KEY.name})
                stored_data.extend(RecordingClient(connection, state), f"round-{number}")
            listener.log_in(state.users)
            stored_tokens.compare(listener, state)
        expect_equal(list(broker.data_dir.rglob("*.unknown-version")), [], "files that the release could not read")
    return files


def _offline_partitions(work_dir):
    """This broker refuses two damaged logs. Under the release, one gets its file back and one has its loss accepted.

    Returns the names of the files that the release has found."""
    written, intact = 5, 2
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        broker.start({"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": 2})
        topics = {name: log_tool.fill(broker, name, count=written) for name in ("restored", "accepted")}
        broker.stop()
        segments = {name: log_tool.segment(broker, f"{name}-0") for name in topics}
        copy = segments["restored"].read_bytes()
        for segment in segments.values():
            segment.write_bytes(segment.read_bytes()[: log_tool.positions(segment)[intact] + 100])
        await_log(broker.start(), *(f"{name}-0 is offline" for name in topics))
        files = _stop_cleanly(broker, [broker.data_dir])

        current, broker.binary = broker.binary, released.broker_binary()
        broker.start()
        expect_equal([_error_of(broker, each) for each in topics.values()], [_STORAGE_ERROR] * 2, "error codes")
        (saved := work_dir / "copy").write_bytes(copy)
        saved.rename(segments["restored"])
        segments["accepted"].with_name("accept-data-loss").touch()
        await_equal(lambda: [_error_of(broker, each) for each in topics.values()], [0, 0], "error codes")
        for topic_id in topics.values():
            expect_equal(log_tool.append(broker, topic_id), written, "the next offset")
        for binary in (current, broker.binary):
            broker.stop()
            _start_without_recovery(broker, binary)
            expect_equal(log_tool.offsets(broker, topics["restored"]), [*range(written + 1)], "restored offsets")
            expect_equal(log_tool.offsets(broker, topics["accepted"]), [*range(intact), written], "remaining offsets")
    return files


def single_node(work_dir):
    """Every new name in own_files.h must occur, so a new kind of file fails here until a step leaves it behind."""
    files = _whole_state(work_dir / "whole") | _offline_partitions(work_dir / "offline")
    unseen = [name for name in back_changes.new_file_names(work_dir) if not any(name in file for file in files)]
    expect_equal(unseen, [], "new kinds of files that the release has never found; extend this test")


def _expect_no_refill(cluster):
    for node in cluster.brokers.values():
        refills = [line for line in node.log_file.read_text().splitlines() if " is refilled from " in line]
        expect_equal(refills, [], f"refills on {node.name}")


def cluster_state(work_dir):
    """After each restart, the other broker leads all partitions, serves the whole state, and extends it."""
    (work_dir / stored_tiering.STORE).mkdir()
    release, new_keys = released.broker_binary(), _NewKeys(work_dir)
    settings = workload.CLUSTER_SETTINGS | stored_tiering.store_setting(work_dir) | new_keys.static
    with contextlib.closing(stored_cluster.cluster_in(work_dir, settings, session_ms=9000)) as cluster:
        state = StoredState(cluster.id, settings)
        state.configs["4/"] = {"min.insync.replicas": "1"}  # The controller sets this default for a new cluster.
        first, second = cluster.brokers.values()
        listener = ScramListener(first)
        first.overrides |= listener.settings
        for node in (first, second):
            node.overrides |= workload.FIRST_RUN_SETTINGS

        @contextlib.contextmanager
        def client_of(leader):
            stored_cluster.await_all_led_by(cluster, leader)
            with leader.connect() as connection:
                yield RecordingClient(connection, state, sorted(cluster.brokers, key=lambda each: each != leader.id))

        def restart(node, binary):
            """Leaves the other broker as the leader of all partitions."""
            cluster.await_in_sync()
            _stop_cleanly(node, node.log_dirs())
            _start_without_recovery(node, binary)
            cluster.await_in_sync()

        cluster.start()
        for key_is_transactional in (False, True):  # This creates the internal topics.
            cluster.coordinator("any", key_is_transactional)
        restart(second, second.binary)
        with client_of(first) as client:
            workload.first_run(client, listener)
            workload.second_run(client, listener)
            new_keys.store(client)
            workload.last_writes(client, first.log_dirs())

        # Each version leads the other one, and then each broker leads once with the release on both.
        steps = [(second, release), (first, first.binary), (first, release), (second, release)]
        for number, (node, binary) in enumerate(steps):
            restart(node, binary)
            leader = second if node is first else first
            with client_of(leader) as client:
                compare(client.connection, state, leader.id, unknown_keys=new_keys.names)
                stored_data.extend(client, f"step-{number}")
        listener.log_in(state.users)
        stored_tokens.compare(listener, state)
        _expect_no_refill(cluster)


def _await_points_after(points, offset):
    def are_saved():
        with contextlib.suppress(FileNotFoundError):  # A new point first renames the one before it.
            return all(stored_contents.point_offset(path) > offset for path in points)
        return False

    await_that(are_saved, f"the replica has not saved two points after offset {offset}")


def cluster_resume_points(work_dir):
    """Each version reads the other's point with the checksums of transaction indexes, and keeps its previous point."""
    with contextlib.closing(Cluster(work_dir, ["pelton"] * 3)) as cluster:
        topic_id = cluster.start().create_topic("t", [[1, 2, 3]])
        node = cluster.brokers[1]
        current, folder = node.binary, node.log_dirs()[0] / "t-0"
        points = [folder / stored_contents.PREVIOUS_POINT, folder / stored_contents.RESUME_POINT]
        with cluster.coordinator("abort in t", transaction=True).connect() as coordinator:
            producer = transactional.Producer(transactional.checked_calls(coordinator), "abort in t")
            producer.init()
            with node.connect() as leader:
                producer.call, call = transactional.checked_calls(leader), producer.call
                producer.produce("t", 0)
            producer.call = call
            producer.end(commit=False)
            transactional.wait_until_ended(coordinator, producer.name)
        for binary in (released.broker_binary(), current):
            start = cluster.offsets("t")[1]
            for _ in range(36):
                cluster.produce("t", [bytes(1_000_000)])
            _await_points_after(points, start)
            end = cluster.offsets("t")[1]
            _stop_cleanly(node, node.log_dirs())
            saved = [path.read_bytes() for path in points]
            _start_without_recovery(node, binary)
            cluster.await_in_sync()
            cluster.move_leader("t", node.id)
            with node.connect() as leader:
                fetched = leader.fetch(topic_id, 0, 0, isolation=transactional.READ_COMMITTED)
            expect_equal([each["FirstOffset"] for each in fetched["AbortedTransactions"]], [0], "aborted transactions")
            expect_equal(fetched["HighWatermark"], end, "the end of the log")
            expect([path.read_bytes() for path in points] == saved, f"{binary} has changed the points")
            expect(f"Ignoring {points[1]}" not in node.log_file.read_text(), f"{binary} cannot read the point")
        _expect_no_refill(cluster)


def cluster_under_load(work_dir):
    """Java clients lose and repeat nothing while three brokers go back in turn, each with requests in flight."""
    release, cluster = released.broker_binary(), Cluster(work_dir, ["pelton"] * 3, _NewKeys(work_dir).static)
    context = Context("pelton", work_dir, {})
    with contextlib.closing(cluster), contextlib.closing(Load(context, cluster.start())) as load:
        for node in cluster.brokers.values():
            expect(metrics.value(node, "pelton_journal_writes_total") > 0, f"{node.name} has not used a journal")
            _stop_cleanly(node, node.log_dirs())
            load.await_progress()
            _start_without_recovery(node, release)
            cluster.await_in_sync()
            cluster.elect()
            cluster.await_leader(PLAIN, node.id, partition=node.id - 1)
            load.await_progress()
        load.verify()
        _expect_no_refill(cluster)
