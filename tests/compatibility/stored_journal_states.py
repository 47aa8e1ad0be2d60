"""The promise about versions 3 to 6 of the commit journal: a replay honors each part that a release has written.

journals.tar.xz holds two single nodes, each in a folder of its own:

- _KILLED was killed. Its journal has entries that begin the log of _BEGUN and a segment of _ROLLED. It also has a
  release of the entries of _RELEASED, whose first segments were then deleted.
- _KEPT was shut down while more than 250 partitions lacked the records before their entries, so its journal has a kept
  list. The folder _LOST has those records under their former paths.

Format version 7 has the journal versions 3 and 4. Format version 8 has 5 and 6, with void and acknowledged sequences.
"""

import contextlib
import shutil

from tests.compatibility import stored_data, stored_journals, stored_security, workload
from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_journals import BEGINS_LOG, BEGINS_SEGMENT
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.e2e.case import await_equal, await_that, expect, expect_equal
from tests.support import brokers, journals, kafka_codec, log_tool
from tests.support.connection import Connection

_KILLED, _KEPT, _LOST = "killed", "kept", "lost"
_BEGUN, _ROLLED, _RELEASED = "begun", "rolled", "released"
_SETTINGS = stored_security.SETTINGS | {"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": "1"}
_QUICK_RETENTION = {"log.retention.check.interval.ms": 50, "log.initial.task.delay.ms": 0}
_KEPT_PARTITIONS, _KEPT_ROUNDS = 260, 3
_STORAGE_ERROR = 56


def _append_segments(client, topic, count):
    """Each of these batches needs a segment of its own."""
    for number in range(count):
        client.produce(topic, 0, [(b"%d" % number, b"x" * 930, ())])


def _journal_version(state):
    """A journal with a kept list has the version after this one."""
    return 5 if state.format_version >= 8 else 3


def _expect_killed_contents(broker, state):
    (journal,) = journals.live(broker.data_dir)
    expect_equal(stored_journals.version(journal), _journal_version(state), f"version of {journal}")
    entries = stored_journals.live_entries(journal)
    begun = {(entry.name, entry.segment, entry.begins) for entry in entries}
    wanted = {(f"{_BEGUN}-0", 0, BEGINS_LOG), (f"{_ROLLED}-0", 1, BEGINS_SEGMENT), (f"{_RELEASED}-0", 0, BEGINS_LOG)}
    expect_equal(wanted - begun, set(), "entries that the journal lacks")
    expect(stored_journals.releases(journal), "the journal has no release")
    expect(not log_tool.segment(broker, f"{_RELEASED}-0").exists(), "the released segment was not deleted")


def _write_killed(broker):
    with Connection(broker.start(_SETTINGS | _QUICK_RETENTION).port) as connection:
        cluster_id = connection.call("Metadata", 12, {"Topics": []})["ClusterId"]
        state = StoredState(cluster_id, _SETTINGS, format_version=workload.FORMAT_VERSION)
        client = RecordingClient(connection, state)
        client.create_topic(_ROLLED, 1, workload.SMALL_SEGMENTS)
        _append_segments(client, _ROLLED, 1)
        await_that(lambda: journals.live(broker.data_dir) and journals.are_empty(broker.data_dir), "no empty journal")
        for topic in (_BEGUN, _RELEASED):
            client.create_topic(topic, 1, workload.SMALL_SEGMENTS)
        for topic in (_BEGUN, _ROLLED, _RELEASED):
            _append_segments(client, topic, 3)
        client.delete_records(_RELEASED, 0, 2)
        await_that(lambda: not log_tool.segment(broker, f"{_RELEASED}-0", 1).exists(), "no segment was deleted")
        _append_segments(client, _RELEASED, 1)
        broker.kill9()
    _expect_killed_contents(broker, state)
    return state


def _kept_value(partition, offset):
    return b"%d of %d" % (offset, partition)


def _write_kept(broker, state):
    """The first round precedes a restart, so no journal has it. The first append after that may be synced directly."""
    with Connection(broker.start(_SETTINGS).port) as connection:
        topic_id = connection.create_topic(_KEPT, _KEPT_PARTITIONS)
    for offset in range(_KEPT_ROUNDS):
        if offset == 1:
            broker.stop()
            broker.start()
        with Connection(broker.port) as connection:
            for partition in range(_KEPT_PARTITIONS):
                batch = kafka_codec.batch([(None, _kept_value(partition, offset))])
                expect_equal(connection.produce(topic_id, partition, batch)["BaseOffset"], offset, "the written offset")
    broker.kill9()
    (journal,) = journals.live(broker.data_dir)
    entries = stored_journals.live_entries(journal)
    for name in {entry.name for entry in entries}:
        segment = log_tool.segment(broker, name)
        (lost := broker.work_dir / _LOST / name).mkdir(parents=True)
        first_position = min(entry.position for entry in entries if entry.name == name)
        (lost / segment.name).write_bytes(segment.read_bytes()[:first_position])
        segment.write_bytes(b"")
    broker.start().stop()
    _expect_kept_list(broker, state)


def _expect_kept_list(broker, state):
    (journal,) = journals.live(broker.data_dir)
    expect_equal(stored_journals.version(journal), _journal_version(state) + 1, f"version of {journal}")
    expect_equal(stored_journals.live_entries(journal), [], "entries that are live without the kept list")
    expect_equal(len(list((broker.work_dir / _LOST).iterdir())), _KEPT_PARTITIONS, "partitions with kept entries")
    if state.format_version >= 8:
        live_from, void_from = stored_journals.live_and_void_sequences(journal)
        expect_equal(void_from, live_from, "the first void sequence after a replay")


def write(work_dir):
    """Returns the state of _KILLED, and the directories."""
    with contextlib.closing(brokers.Pelton(work_dir / _KILLED)) as killed:
        state = _write_killed(killed)
    with contextlib.closing(brokers.Pelton(work_dir / _KEPT)) as kept:
        _write_kept(kept, state)
    return state, [killed.data_dir, kept.data_dir, kept.work_dir / _LOST]


@contextlib.contextmanager
def _after_power_loss(archive, work_dir):
    """Yields the state and the node _KILLED, without the directory and the segments that only its journal holds."""
    state = stored_data.unpack(archive, work_dir)
    with contextlib.closing(brokers.Pelton(work_dir / _KILLED)) as broker:
        _expect_killed_contents(broker, state)
        shutil.rmtree(broker.data_dir / f"{_BEGUN}-0")
        for path in broker.data_dir.glob(f"{_ROLLED}-0/0*"):
            if int(path.stem) > 0:
                path.unlink()
        broker.overrides |= state.settings | brokers.NO_RETENTION
        yield state, broker


def _check_killed(archive, work_dir):
    with _after_power_loss(archive, work_dir / "replayed") as (state, broker):
        with Connection(broker.start().port) as connection:
            compare(connection, state)
        expect(not log_tool.segment(broker, f"{_RELEASED}-0").exists(), "the replay has restored a released entry")

    with _after_power_loss(archive, work_dir / "without-journal") as (state, broker):
        journals.live(broker.data_dir)[0].unlink()
        broker.start()
        found = [log_tool.offsets(broker, state.topic_id(topic)) for topic in (_BEGUN, _ROLLED)]
        expect_equal(found, [[], [0]], "offsets without the journal")

    with _after_power_loss(archive, work_dir / "without-releases") as (state, broker):
        stored_journals.void_releases(journals.live(broker.data_dir)[0])
        broker.start()
        expect(log_tool.segment(broker, f"{_RELEASED}-0").exists(), "the segment stays deleted without the release")


def _check_sequences(archive, work_dir):
    """Void rounds are not replayed. An unreadable round is damage only if a later one shows it as acknowledged."""
    with _after_power_loss(archive, work_dir / "void") as (state, broker):
        stored_journals.void_live_rounds(journals.live(broker.data_dir)[0])
        broker.start()
        found = [log_tool.offsets(broker, state.topic_id(topic)) for topic in (_BEGUN, _ROLLED)]
        expect_equal(found, [[], [0]], "offsets with void rounds")

    for name, damaged_journals in (("acknowledged", 1), ("unacknowledged", 0)):
        with _after_power_loss(archive, work_dir / name) as (_, broker):
            (journal,) = journals.live(broker.data_dir)
            if not damaged_journals:
                stored_journals.forget_acknowledgements(journal)
            stored_journals.damage_first_live_round(journal)
            reports = broker.start().log_file.read_text().count(f"The commit journal {journal} is damaged")
            expect_equal(reports, damaged_journals, f"reports of damage in an {name} round")


def _check_kept(archive, work_dir):
    state = stored_data.unpack(archive, work_dir)
    with contextlib.closing(brokers.Pelton(work_dir / _KEPT)) as broker:
        _expect_kept_list(broker, state)
        with Connection(broker.start(state.settings).port) as connection:
            topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": _KEPT}]})["Topics"][0]["TopicId"]
            await_equal(lambda: connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"], _STORAGE_ERROR, "error code")
        broker.stop()
        shutil.copytree(broker.work_dir / _LOST, broker.data_dir, dirs_exist_ok=True)
        with Connection(broker.start().port) as connection:
            for partition in range(_KEPT_PARTITIONS):
                values = [batch["records"][0][4] for batch in connection.read_log(topic_id, partition)]
                expect_equal(values, [_kept_value(partition, n) for n in range(_KEPT_ROUNDS)], "values")
        broker.stop()
        expect_equal(journals.live(broker.data_dir), [], "journals after the kept entries were replayed")


def check_archive(archive, work_dir):
    """Begun logs and segments return, and released entries do not. Kept entries wait for the records before them."""
    _check_killed(archive, work_dir)
    if stored_data.read_state(archive).format_version >= 8:
        _check_sequences(archive, work_dir)
    _check_kept(archive, work_dir / "postponed")
