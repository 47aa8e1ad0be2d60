"""The promise about a confirmed accept-data-loss file: a broker finishes the acceptance that a release has begun.

acceptance.tar.xz holds a single node that was shut down. The segment of its only topic ends inside a synced batch. The
release has written its confirmation into accept-data-loss, and has then failed to load the log. A confirmed file
applies even if a segment has a later modification time, because the interrupted load may have changed that segment.

Only 0.5.0 and 0.6.0 have this archive. Later releases write the same text, but only in an unclean election.
"""

import contextlib
import os

from tests.compatibility import stored_contents, stored_data
from tests.e2e.case import expect, expect_equal
from tests.support import brokers, log_tool
from tests.support.connection import Connection

_TOPIC = "accepted"
_WRITTEN, _INTACT = 5, 2
_STORAGE_ERROR = 56


def _marker(broker):
    return log_tool.segment(broker, f"{_TOPIC}-0").with_name("accept-data-loss")


def _start_with_later_segment(broker, state):
    later = _marker(broker).stat().st_mtime + 1
    os.utime(log_tool.segment(broker, f"{_TOPIC}-0"), (later, later))
    broker.start(state.settings)


def check_archive(archive, work_dir):
    """The log is cut, and no offset is used again. As a control, an empty file leaves the partition offline."""
    state = stored_data.unpack(archive, work_dir / "confirmed")
    topic_id = state.topic_id(_TOPIC)
    with contextlib.closing(brokers.Pelton(work_dir / "confirmed")) as broker:
        stored_contents.check_confirmed_loss(_marker(broker))
        _start_with_later_segment(broker, state)
        expect_equal(log_tool.append(broker, topic_id), _WRITTEN, "the next offset")
        expect_equal(log_tool.offsets(broker, topic_id), [*range(_INTACT), _WRITTEN], "offsets around the loss")
        expect(not _marker(broker).exists(), "accept-data-loss has outlasted the acceptance")

    stored_data.unpack(archive, work_dir / "control")
    with contextlib.closing(brokers.Pelton(work_dir / "control")) as broker:
        _marker(broker).write_bytes(b"")
        _start_with_later_segment(broker, state)
        with Connection(broker.port) as connection:
            error = connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"]
        expect_equal(error, _STORAGE_ERROR, "error code without the confirmation")
