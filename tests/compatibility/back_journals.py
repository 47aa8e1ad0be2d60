"""What docs/upgrading.md tells an operator whose directory still has a commit journal of this broker.

The cases whose names end in "warning" need no build of the last release.
"""

import contextlib
import os
from pathlib import Path

from tests.compatibility import stored_journals
from tests.e2e.case import Context, await_equal, await_log, await_that, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import brokers, journals, kafka_codec, log_tool, processes, released
from tests.support.connection import Connection

_SETTINGS = {"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": 2}
_REFUSAL = "a newer release wrote the commit journal"
_LATER_VERSION = 1000  # No release knows this version of the journal.
_STORAGE_ERROR = 56
_UNCLEAN_EXIT = 3
# The broker syncs the segments of an idle journal after a second, so a stalled test can find nothing to cut.
_ATTEMPTS = 10


class _Partition:
    """The only partition of a topic, and the values that the broker has acknowledged for it."""

    def __init__(self, broker, topic):
        self.topic, self._broker, self.values = topic, broker, []
        with Connection(broker.port) as connection:
            self._id = connection.create_topic(topic)
        self.append()
        folders = map(Path, broker.overrides.get("log.dirs", str(broker.data_dir)).split(","))
        (self.log_dir,) = (folder for folder in folders if (folder / f"{topic}-0").exists())
        self.segment = self.log_dir / f"{topic}-0" / f"{0:020}.log"

    def append(self):
        self.values.append(os.urandom(8))
        with Connection(self._broker.port) as connection:
            result = connection.produce(self._id, 0, kafka_codec.batch([(None, self.values[-1])]))
        expect_equal(result["ErrorCode"], 0, f"error code of an append to {self.topic}")
        return self.values[-1]

    def append_to_journal(self):
        await_that(lambda: journals.hold(self.log_dir, self.append()), "no journal has the records")

    def lose_power(self):
        """Kills the broker, and leaves acknowledged records only in a journal. Earlier ones are in the segment."""
        for _ in range(_ATTEMPTS):
            self._broker.stop()
            self._broker.start()
            self.append_to_journal()
            self._broker.kill9()
            if journals.cut_unsynced_tails(self.log_dir, self.topic):
                return
            self._broker.start()
        raise AssertionError("the segment was always synced before the kill")

    def error(self):
        with Connection(self._broker.port) as connection:
            return connection.fetch(self._id, 0, 0, max_wait=0)["ErrorCode"]

    def read(self):
        await_equal(self.error, 0, f"error code of a fetch from {self.topic}")
        with Connection(self._broker.port) as connection:
            return [record[4] for batch in connection.read_log(self._id, 0) for record in batch["records"]]

    def check(self):
        expect_equal(self.read(), self.values, f"values of {self.topic} in {self._broker.binary}")


def _stop_and_read_warnings(broker, exit_code=0):
    broker.clean_exits = (exit_code,)
    broker.stop()
    lines = broker.log_file.read_text().rpartition("Stopping")[2].splitlines()
    return [line for line in lines if "a commit journal" in line]


def _expect_warning(lines, *parts):
    expect(len(lines) == 1 and all(part in lines[0] for part in parts), f"expected one warning with {parts}: {lines}")


def _keep_journal(broker):
    """Stops a broker whose offline partition lacks the records before those in the journal.

    Returns the partition, the bytes that its segment has lost, and the shutdown's warnings."""
    partition = _Partition(broker.start(_SETTINGS), "orders")
    partition.lose_power()
    lost = partition.segment.read_bytes()
    partition.segment.write_bytes(b"")
    await_log(broker.start(), "orders-0 is offline")
    _Partition(broker, "healthy").append_to_journal()
    return partition, lost, _stop_and_read_warnings(broker)


def _bring_online_and_stop(broker, partition, lost):
    (copy := broker.work_dir / "copy").write_bytes(lost)
    broker.start()
    copy.rename(partition.segment)
    partition.check()
    expect_equal(_stop_and_read_warnings(broker), [], "warnings after the remedy")
    expect_equal(journals.live(broker.data_dir), [], "journals after the remedy")


def offline_log_warning(work_dir):
    """The shutdown exits with 0, so only its warning reveals the journal."""
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        partition, lost, warnings = _keep_journal(broker)
        expect(journals.live(broker.data_dir), "no journal was kept")
        repair = f"'pelton-cli log repair {broker.data_dir} --execute'"
        _expect_warning(warnings, f"{broker.data_dir} keeps a commit journal with records of orders-0. ", repair)
        _bring_online_and_stop(broker, partition, lost)


def _fail_sync_and_stop(work_dir, before_stop):
    """A segment in the second log directory cannot be synced, so the journal has the only durable copy of a record.

    Checks the remedy, and returns that directory and the warnings of the first shutdown."""
    with mounted_disk(Context("pelton", work_dir, {})) as disk, contextlib.closing(brokers.Pelton(work_dir)) as broker:
        folder = disk.path / "data"
        broker.start(_SETTINGS | {"log.dirs": f"{broker.data_dir},{folder}"})
        (partition,) = (each for name in ("one", "two") if (each := _Partition(broker, name)).log_dir == folder)
        partition.append_to_journal()
        await_that(lambda: journals.are_empty(folder), "no checkpoint has emptied the journal")
        disk.order(f"eio-sync=*/{partition.topic}-0/*.log")
        partition.append()
        before_stop(broker)
        warnings = _stop_and_read_warnings(broker, exit_code=_UNCLEAN_EXIT)
        expect(journals.live(folder), "no journal was kept")
        disk.order()
        broker.start()
        partition.check()
        expect_equal(_stop_and_read_warnings(broker), [], "warnings after the remedy")
        expect_equal(journals.live(folder), [], "journals after the remedy")
    return folder, warnings


def failed_log_warning(work_dir):
    """The shutdown's own sync fails, unless a checkpoint comes first. Both warnings have these parts."""
    folder, warnings = _fail_sync_and_stop(work_dir, lambda _: None)
    _expect_warning(warnings, f"The log directory {folder} ", "start this release")


def offline_directory_warning(work_dir):
    folder, warnings = _fail_sync_and_stop(work_dir, lambda broker: await_log(broker, "its partitions are offline"))
    _expect_warning(warnings, f"{folder} is offline, so it may keep", "start this release")


@contextlib.contextmanager
def _journals_of_a_later_release(log_dir):
    originals = {path: path.read_bytes() for path in journals.live(log_dir)}
    for path in originals:
        stored_journals.set_version(path, _LATER_VERSION)
    changed = {path: path.read_bytes() for path in originals}
    yield
    for path, data in originals.items():
        expect(path.read_bytes() == changed[path], f"the refusing release has changed {path}")
        path.write_bytes(data)


def _expect_refusal_of_a_later_version(broker):
    """The release exits, and changes neither a segment nor a journal."""

    def contents():
        return {path: path.read_bytes() for name in ("*/*.log", ".journal.*") for path in broker.data_dir.glob(name)}

    before = contents()
    with _journals_of_a_later_release(broker.data_dir):
        done = processes.run([released.broker_binary(), *broker.command()[1:]], timeout=60, check=False)
    expect(done.returncode == 1 and _REFUSAL in done.stderr, f"the release ended with {done.returncode}: {done.stderr}")
    expect(contents() == before, "the refusing release has changed a segment or a journal")


def _start_release(broker):
    broker.binary = released.broker_binary()
    broker.start()


def power_loss(work_dir):
    """The release replays the journal. It also has the records if this broker or its `log repair` has replayed it."""
    for replayer in ("release", "restart", "repair"):
        with contextlib.closing(brokers.Pelton(work_dir / replayer)) as broker:
            partition = _Partition(broker.start(_SETTINGS), "orders")
            partition.lose_power()
            _expect_refusal_of_a_later_version(broker)
            if replayer == "restart":
                broker.start().stop()
            elif replayer == "repair":
                log_tool.run("repair", broker.data_dir, "--execute")
            _start_release(broker)
            partition.check()


def power_loss_with_two_directories(work_dir):
    """The release replays the journal of the second directory. With a later version, it runs without that directory."""
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        current = broker.binary
        broker.start(_SETTINGS | {"log.dirs": f"{broker.data_dir},{broker.data_dir}2"})
        first, second = sorted((_Partition(broker, name) for name in ("one", "two")), key=lambda each: each.log_dir)
        second.lose_power()
        with _journals_of_a_later_release(second.log_dir):
            _start_release(broker)
            await_log(broker, _REFUSAL)
            expect_equal(second.error(), _STORAGE_ERROR, "error code in the directory with the journal")
            first.append()
            broker.stop()
        for binary in (released.broker_binary(), current):
            broker.binary = binary
            broker.start()
            first.check()
            second.check()
            broker.stop()


def kept_journal(work_dir):
    """The release keeps the journal's entries until the lost records are back. Both remedies of the shutdown's warning
    also work before it starts. The repair keeps the journal's records."""
    for remedy in ("release", "restart", "repair"):
        with contextlib.closing(brokers.Pelton(work_dir / remedy)) as broker:
            partition, lost, _ = _keep_journal(broker)
            _expect_refusal_of_a_later_version(broker)
            if remedy == "release":
                _start_release(broker)
                expect_equal(partition.error(), _STORAGE_ERROR, "error code without the lost records")
                _expect_warning(_stop_and_read_warnings(broker), "keeps a commit journal with records of orders-0. ")
            if remedy == "repair":
                log_tool.run("repair", broker.data_dir, "--execute")
                partition.values = [value for value in partition.values if value not in lost]
            else:
                _bring_online_and_stop(broker, partition, lost)
            _start_release(broker)
            partition.check()
