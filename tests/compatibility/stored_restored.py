"""The promise about restored nodes: a node that a release restored with a gap in its remote segments keeps working.

restored.tar.xz holds the store, which lacks one segment of a topic, and the directory that `log restore --accept-loss`
wrote. __remote_log_metadata and the backup record the gap as a segment without objects.
"""

import contextlib
import shutil

from tests.compatibility import stored_data, stored_tiering
from tests.compatibility.stored_state import StoredState
from tests.e2e.case import expect_equal
from tests.support import brokers, log_tool, tiered
from tests.support.connection import Connection

_TOPIC = "with-gap"
_SETTINGS = tiered.settings() | {"pelton.metrics.listener": "", "pelton.remote.backup.enable": "true"}
# The topic had three remote segments, and has lost the second one.
_END = 3 * tiered.PER_SEGMENT
_OFFSETS = [offset for offset in range(_END) if offset // tiered.PER_SEGMENT != 1]


def _restore(broker, settings, *options):
    properties = broker.work_dir / "restore.properties"
    brokers.write_properties(properties, brokers.COMMON | settings | {"log.dirs": broker.data_dir})
    shutil.rmtree(broker.data_dir)
    log_tool.run("restore", properties, "--execute", *options)


def _expect_records(broker):
    with Connection(broker.port) as connection:
        topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": _TOPIC}]})["Topics"][0]["TopicId"]
    expect_equal(tiered.read_offsets(broker.port, topic_id, _END), _OFFSETS, "offsets around the gap")


def write(work_dir):
    """Returns the state and the directories."""
    (store := work_dir / stored_tiering.STORE).mkdir()
    settings = _SETTINGS | stored_tiering.store_setting(work_dir) | {"pelton.remote.backup.interval.ms": 100}
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        tiered.Topic(broker.start(settings), _TOPIC).fill(3)
        stored_tiering.await_backup(work_dir)
        broker.stop()
        for path in tiered.objects(store, _TOPIC):
            if path.name.startswith(f"{tiered.PER_SEGMENT:020}"):
                path.unlink()
        _restore(broker, settings, "--accept-loss")
        _expect_records(broker.start())
        stored_tiering.await_backup(work_dir)
        broker.stop()
    return StoredState("", _SETTINGS), [broker.data_dir, store]


def check_archive(archive, work_dir):
    """The node skips the gap. The backup lists it as accepted, so another restore needs no --accept-loss."""
    for folder, restore in ((work_dir / "opened", False), (work_dir / "restored", True)):
        state = stored_data.unpack(archive, folder)
        with contextlib.closing(brokers.Pelton(folder)) as broker:
            if restore:
                _restore(broker, state.settings)
            _expect_records(broker.start(state.settings))
