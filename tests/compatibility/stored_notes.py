"""The promise about the small files of format version 8: each of them still changes what a single node does.

notes.tar.xz holds four single nodes, each in a folder of its own:

- _USERS has created two initial users, and one of them was then deleted. pelton-initial-users lists both.
- _INHERITED has pelton-inherited, because it took over from a killed Apache Kafka and was never shut down. A power loss
  has left a gap in its compacted topic, above the durable end.
- _FULL has refused a log whose segment ends inside a synced batch. Its disk was full, so a file name has the report.
- _GAP lacks a segment. The text of its *.known-gap file is the first offset of that gap.
"""

import contextlib
import os
import shutil

from tests.compatibility import stored_data, stored_security, workload
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.e2e.case import await_log, await_that, expect, expect_equal
from tests.support import brokers, log_tool, sasl
from tests.support.bad_disk import BadDisk
from tests.support.connection import Connection

_USERS, _INHERITED, _FULL, _GAP = "users", "inherited", "full", "gap"
_SETTINGS = {"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": "2"}
_NAMES = ("deleted", "kept")
_INITIAL_USERS = {"pelton.scram.initial.users": ",".join(f"SCRAM-SHA-256=[name={n},password=secret]" for n in _NAMES)}
_REPORT = "pelton-loss-report.deleted"
# A segment of workload.SMALL_SEGMENTS holds three batches of log_tool.fill().
_WRITTEN, _INTACT, _SECOND_BASE, _THIRD_BASE, _FOURTH_BASE = 12, 2, 3, 6, 9
_STORAGE_ERROR = 56


def _users_file(broker):
    return broker.data_dir / "pelton-initial-users"


def _inherited_marker(broker):
    return broker.data_dir / "pelton-inherited"


def _named_report(broker):
    return broker.data_dir / f"{_FULL}-0" / f"{_REPORT}.{_INTACT}-{_WRITTEN}"


def _gap_note(broker, suffix):
    return log_tool.segment(broker, f"{_GAP}-0", _FOURTH_BASE, suffix)


def _cut_segment(segment, offset, torn_bytes=0):
    os.truncate(segment, log_tool.positions(segment)[offset] + torn_bytes)


def _remove_segment(broker, base):
    for path in broker.data_dir.glob(f"{_GAP}-0/{base:020}.*"):
        path.unlink()


def _write_users(broker, state):
    with Connection(broker.start(_SETTINGS | _INITIAL_USERS).port) as connection:
        await_that(_users_file(broker).exists, "the node has not listed its initial users")
        stored_security.delete_user(RecordingClient(connection, state), _NAMES[0], sasl.SCRAM_256)
    broker.stop()


def _write_inherited(broker, state):
    with contextlib.closing(brokers.ApacheKafka(broker.work_dir / "kafka")) as kafka:
        log_tool.fill(kafka.start(brokers.NO_RETENTION), "written-by-kafka", count=1)
        kafka.kill9()
        shutil.copytree(kafka.data_dir, broker.data_dir, dirs_exist_ok=True)
    # Apache Kafka preallocates its indexes, which would take 20 MiB for each log in an unpacked archive.
    for path in broker.data_dir.glob("*/*index"):
        path.unlink()
    broker.start(_SETTINGS)
    before = {path: path.read_bytes() for path in broker.data_dir.glob(".durable-offsets-*")}
    configs = {"cleanup.policy": "compact", "flush.messages": 2**63 - 1, "min.cleanable.dirty.ratio": 1}
    topic_id = log_tool.fill(broker, _INHERITED, count=_THIRD_BASE, configs=workload.SMALL_SEGMENTS | configs)
    state.topics[_INHERITED] = {"id": topic_id.hex()}
    broker.kill9()
    for path, data in before.items():
        path.write_bytes(data)
    _cut_segment(log_tool.segment(broker, f"{_INHERITED}-0"), _INTACT)


def _write_full(broker, state):
    state.topics[_FULL] = {"id": log_tool.fill(broker.start(_SETTINGS), _FULL, count=_WRITTEN).hex()}
    broker.stop()
    _cut_segment(log_tool.segment(broker, f"{_FULL}-0"), _INTACT, torn_bytes=100)
    with BadDisk(broker.work_dir) as disk:
        broker.data_dir.rename(disk.below / "data")
        disk.order(f"enospc-write=*/{_REPORT}*")
        await_log(broker.start({"log.dirs": str(disk.path / "data")}), f"{_FULL}-0 is offline")
        broker.stop()
    (disk.below / "data").rename(broker.data_dir)


def _write_gap(broker, state):
    topic_id = log_tool.fill(broker.start(_SETTINGS), _GAP, count=_WRITTEN, configs=workload.SMALL_SEGMENTS)
    state.topics[_GAP] = {"id": topic_id.hex()}
    broker.stop()
    _remove_segment(broker, _THIRD_BASE)
    broker.start()
    await_that(_gap_note(broker, ".known-gap").exists, "the load has noted no gap")
    broker.stop()


def _expect_contents(work_dir):
    users, inherited, full, gap = (brokers.Pelton(work_dir / node) for node in (_USERS, _INHERITED, _FULL, _GAP))
    expect_equal(_users_file(users).read_text(), "".join(f"SCRAM-SHA-256 {name}\n" for name in _NAMES), "the users")
    expect(_inherited_marker(inherited).exists(), "the directory is not marked as inherited")
    reports = {path.name: path.read_bytes() for path in full.data_dir.glob(f"{_FULL}-0/{_REPORT}*")}
    expect_equal(reports, {_REPORT: b"", _named_report(full).name: b""}, "the files of the report")
    expect_equal(_gap_note(gap, ".known-gap").read_text(), str(_THIRD_BASE), "the first offset of the gap")


def write(work_dir):
    """Returns the state and the directories."""
    state = StoredState("", _SETTINGS, format_version=workload.FORMAT_VERSION)
    writers = {_USERS: _write_users, _INHERITED: _write_inherited, _FULL: _write_full, _GAP: _write_gap}
    for node, write_node in writers.items():
        with contextlib.closing(brokers.Pelton(work_dir / node)) as broker:
            write_node(broker, state)
    _expect_contents(work_dir)
    return state, [work_dir / node / "data" for node in writers]


def _users_after_a_start(broker, _state, keeps_note):
    if not keeps_note:
        _users_file(broker).unlink()
    with Connection(broker.start(_INITIAL_USERS).port) as connection:
        results = connection.call("DescribeUserScramCredentials", 0, {"Users": None})["Results"]
    return sorted(row["User"] for row in results)


def _inherited_offsets(broker, state, keeps_note):
    if not keeps_note:
        _inherited_marker(broker).unlink()
    return log_tool.offsets(broker.start(), state.topic_id(_INHERITED))


def _error_after_acceptance(broker, state, keeps_note):
    _named_report(broker).with_name("accept-data-loss").touch()
    if not keeps_note:
        _named_report(broker).unlink()
    with Connection(broker.start().port) as connection:
        return connection.fetch(state.topic_id(_FULL), 0, 0, max_wait=0)["ErrorCode"]


def _accepts_a_larger_gap(broker, state, keeps_note):
    _gap_note(broker, ".accepted-gap").touch()
    _remove_segment(broker, _SECOND_BASE)
    if not keeps_note:
        _gap_note(broker, ".known-gap").write_bytes(b"")
    remaining = [*range(_SECOND_BASE), *range(_FOURTH_BASE, _WRITTEN)]
    expect_equal(log_tool.offsets(broker.start(), state.topic_id(_GAP)), remaining, "offsets around the gap")
    return _gap_note(broker, ".accepted-gap").exists()


# Each node has an observation, its result with the release's file, and as a control its result without that file.
_CHECKS = {
    _USERS: (_users_after_a_start, [*_NAMES[1:]], [*_NAMES]),
    _INHERITED: (_inherited_offsets, [*range(_INTACT), *range(_SECOND_BASE, _THIRD_BASE)], [*range(_INTACT)]),
    _FULL: (_error_after_acceptance, 0, _STORAGE_ERROR),
    _GAP: (_accepts_a_larger_gap, False, True),
}


def check_archive(archive, work_dir):
    """A deleted user stays deleted, and an inherited log keeps its gap. The reported loss is accepted, and a gap that
    has grown since its report is not."""
    for keeps_note, folder in ((True, work_dir / "noted"), (False, work_dir / "control")):
        state = stored_data.unpack(archive, folder)
        _expect_contents(folder)
        for node, (observe, noted, control) in _CHECKS.items():
            with contextlib.closing(brokers.Pelton(folder / node)) as broker:
                broker.overrides |= state.settings
                found = observe(broker, state, keeps_note)
                expect_equal(found, noted if keeps_note else control, f"the result in {broker.work_dir}")
