"""The promise about reported losses: accept-data-loss gives up no more than an earlier release has reported.

loss_reports.tar.xz holds a single node that was shut down, and its object store. The last segment of each topic ends
inside a synced batch, and the release has stored that loss in pelton-loss-report.deleted. The operator has accepted the
loss of _TIERED while its objects were missing, so pelton-tiered.request names accept-data-loss as its origin.
"""

import contextlib
import os

from tests.compatibility import stored_data, stored_tiering, workload
from tests.compatibility.stored_state import StoredState
from tests.e2e.case import await_equal, await_log, await_that, expect_equal
from tests.support import brokers, log_tool, tiered
from tests.support.connection import Connection

_PLAIN, _TIERED = "plain", "tiered"
_MARKER, _REPORT, _REQUEST = "accept-data-loss", "pelton-loss-report.deleted", "pelton-tiered.request"
_SETTINGS = tiered.settings() | {"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": "2"}
# A segment holds three batches, so the last one begins at _LAST_BASE.
_WRITTEN, _INTACT, _LAST_BASE = 6, 4, 3
_STORAGE_ERROR = 56


def _file(broker, topic, name):
    return broker.data_dir / f"{topic}-0" / name


def _last_segment(broker, topic):
    return log_tool.segment(broker, f"{topic}-0", _LAST_BASE)


def _expect_contents(broker):
    for topic in (_PLAIN, _TIERED):
        expect_equal(_file(broker, topic, _REPORT).read_text(), f"0\n{_INTACT} {_WRITTEN}\n", f"the report of {topic}")
    expect_equal(_file(broker, _TIERED, _REQUEST).read_text(), _MARKER, "the origin of the request")


def write(work_dir):
    """Returns the state and the directories."""
    (store := work_dir / stored_tiering.STORE).mkdir()
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        broker.start(_SETTINGS | stored_tiering.store_setting(work_dir))
        topics = {}
        for topic, configs in ((_PLAIN, {}), (_TIERED, {"remote.storage.enable": "true"})):
            topic_id = log_tool.fill(broker, topic, count=_WRITTEN, configs=workload.SMALL_SEGMENTS | configs)
            topics[topic] = {"id": topic_id.hex()}
        await_equal(lambda: _last_uploaded(broker), _LAST_BASE - 1, "the last uploaded offset")
        broker.stop()
        for segment in (_last_segment(broker, topic) for topic in topics):
            os.truncate(segment, log_tool.positions(segment)[_INTACT] + 100)
        await_log(broker.start(), *(f"{topic}-0 is offline" for topic in topics))
        broker.stop()
        objects = tiered.objects(store, _TIERED)[0].parent
        hidden = objects.rename(work_dir / "hidden")
        _file(broker, _TIERED, _MARKER).touch()
        broker.start()
        await_that(_file(broker, _TIERED, _REQUEST).exists, "the log has not requested its remote segments")
        broker.stop()
        hidden.rename(objects)
    _expect_contents(broker)
    return StoredState("", _SETTINGS, topics=topics, format_version=workload.FORMAT_VERSION), [broker.data_dir, store]


def _last_uploaded(broker):
    topics = [{"Name": _TIERED, "Partitions": [{"PartitionIndex": 0, "Timestamp": tiered.LATEST_TIERED}]}]
    with Connection(broker.port) as connection:
        response = connection.call("ListOffsets", 9, {"ReplicaId": -1, "Topics": topics})
    return response["Topics"][0]["Partitions"][0]["Offset"]


def _error_of(broker, topic_id):
    with Connection(broker.port) as connection:
        return connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"]


@contextlib.contextmanager
def _unpacked(archive, work_dir):
    state = stored_data.unpack(archive, work_dir)
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        _expect_contents(broker)
        broker.overrides |= state.settings
        yield state, broker


def _expect_accepted(broker, state, intact):
    for topic in state.topics:
        topic_id = state.topic_id(topic)
        await_equal(lambda topic_id=topic_id: _error_of(broker, topic_id), 0, f"error code of {topic}")
        expect_equal(log_tool.append(broker, topic_id), _WRITTEN, f"the next offset of {topic}")
        expect_equal(log_tool.offsets(broker, topic_id), [*range(intact), _WRITTEN], f"offsets of {topic}")
        left = [name for name in (_MARKER, _REPORT, _REQUEST) if _file(broker, topic, name).exists()]
        expect_equal(left, [], f"files of {topic} that have outlasted the acceptance")


def _enlarge_losses(broker):
    """Both logs lose their last segment. The operator accepts the loss of _PLAIN, and withdraws that of _TIERED."""
    for topic in (_PLAIN, _TIERED):
        _last_segment(broker, topic).unlink()
    # The request changes only a log whose uploaded records are damaged or missing on the local disk.
    log_tool.flip(log_tool.segment(broker, f"{_TIERED}-0"), -2)
    _file(broker, _PLAIN, _MARKER).touch()
    _file(broker, _TIERED, _MARKER).unlink()


def check_archive(archive, work_dir):
    """The reported losses are accepted, and larger ones are not. As a control, those are accepted with a wider report
    of _PLAIN and without the origin of the request."""
    with _unpacked(archive, work_dir / "reported") as (state, broker):
        _file(broker, _PLAIN, _MARKER).touch()
        _expect_accepted(broker.start(), state, _INTACT)

    with _unpacked(archive, work_dir / "larger") as (state, broker):
        _enlarge_losses(broker)
        broker.start()
        for topic in state.topics:
            wider = f"0\n{_LAST_BASE} {_WRITTEN}\n"
            await_equal(_file(broker, topic, _REPORT).read_text, wider, f"the new report of {topic}")
            expect_equal(_error_of(broker, state.topic_id(topic)), _STORAGE_ERROR, f"error code of {topic}")
            segments = [int(path.stem) for path in broker.data_dir.glob(f"{topic}-0/*.log")]
            expect_equal(segments, [0], f"segments of {topic} after the refusal")

    with _unpacked(archive, work_dir / "control") as (state, broker):
        _enlarge_losses(broker)
        _file(broker, _PLAIN, _REPORT).write_text(f"0\n{_LAST_BASE} {_WRITTEN}\n")
        _file(broker, _TIERED, _REQUEST).write_bytes(b"")
        _expect_accepted(broker.start(), state, _LAST_BASE)
