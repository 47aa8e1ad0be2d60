"""The promise about resume points: a recovery continues at the point that an earlier release has saved.

resumed.tar.xz holds a single node after kill -9. The second segment of its only topic has a resume point
(docs/design/recovery.md#resume-points). An idempotent producer and committed, aborted and open transactions precede the
point, so a recovery knows them only from that file. Further batches follow the point. Since format version 7, the point
also has the checksums of the transaction indexes.
"""

import contextlib

from tests.compatibility import stored_contents, stored_data, stored_security, workload
from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_state import TOPIC_RESOURCE, RecordingClient, StoredState
from tests.compatibility.stored_transactions import Transaction
from tests.e2e.case import await_that, expect_equal
from tests.support import brokers, log_tool
from tests.support.connection import Connection

# stored_data.extend() writes its transactions to the topic with this name.
_TOPIC = "transactional"
_SETTINGS = stored_security.SETTINGS | {
    "log.retention.ms": "-1",
    "pelton.log.verifier.bytes.per.second": "0",
    "pelton.metrics.listener": "",
    "pelton.shards": "2",
}
# A log saves a point after 16 MiB. These batches hold zeros, which take almost no space in the archive.
_FILLER_BATCHES, _FILLER_BYTES = 17, 1_000_000
_PRODUCER_ID_BYTE = 7  # This position is in the first entry of a transaction index.
_STORAGE_ERROR = 56


def _folder(work_dir):
    return work_dir / "data" / f"{_TOPIC}-0"


def _write_history(client, label):
    """Writes the batches of a new idempotent producer, an aborted transaction and a committed one."""
    producer = client.new_producer(_TOPIC)
    for number in range(2):
        client.produce_idempotently(producer, workload.varied_records(f"{label} {number}"))
    for name, commit in (("aborted", False), ("committed", True)):
        transaction = Transaction.create(client, f"{name} {label}", version=2)
        transaction.produce(_TOPIC, workload.varied_records(f"{name} {label}")).end(commit)


def _write_filler(client):
    """No committed read returns the batches of an aborted transaction, so the state can omit them."""
    transaction = Transaction.create(client, "filler", version=2)
    for _ in range(_FILLER_BATCHES):
        transaction.produce(_TOPIC, [(None, bytes(_FILLER_BYTES), ())])
        client.state.topics[_TOPIC]["partitions"][0]["batches"].pop()
    transaction.end(commit=False)


def write(work_dir, environment):
    """Returns the state and the directories. `environment` gives the broker a clock that is a century ahead."""
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        with Connection(broker.start(_SETTINGS, environment=environment).port) as connection:
            cluster_id = connection.call("Metadata", 12, {"Topics": []})["ClusterId"]
            state = StoredState(cluster_id, _SETTINGS, format_version=workload.FORMAT_VERSION)
            client = RecordingClient(connection, state)
            client.create_topic(_TOPIC, 1, workload.SMALL_SEGMENTS | workload.FUTURE_TIMESTAMPS)
            client.produce(_TOPIC, 0, [(None, b"x" * 930, ())], workload.PRODUCER_TIMESTAMP_MS)
            client.produce(_TOPIC, 0, workload.varied_records("second segment"))
            client.set_config(TOPIC_RESOURCE, _TOPIC, "internal.segment.bytes", None)
            _write_history(client, "before the point")
            Transaction.create(client, "open", version=2).produce(_TOPIC, workload.varied_records("open"))
            _write_filler(client)
            _write_history(client, "after the point")
        await_that((_folder(work_dir) / stored_contents.RESUME_POINT).exists, "the log has no resume point")
        broker.kill9()
    stored_contents.check_resume_point(_folder(work_dir), state.format_version)
    return state, [broker.data_dir]


def _check_state(archive, work_dir):
    state = stored_data.unpack(archive, work_dir)
    stored_contents.check_resume_point(_folder(work_dir), state.format_version)
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        for stop in (broker.kill9, broker.stop, broker.close):
            with Connection(broker.start(state.settings).port) as connection:
                compare(connection, state)
                stored_data.extend(RecordingClient(connection, state), label=f"before-{stop.__name__}")
            stop()


def _error_after_damage(archive, work_dir, keeps_point):
    """Damages a filler batch before the point, and returns the error code of a fetch at the end of the log."""
    state = stored_data.unpack(archive, work_dir)
    log_tool.flip(max(_folder(work_dir).glob("*.log")), _FILLER_BYTES // 2)
    if not keeps_point:
        (_folder(work_dir) / stored_contents.RESUME_POINT).unlink()
    end = state.topics[_TOPIC]["partitions"][0]["end"]
    with contextlib.closing(brokers.Pelton(work_dir)) as broker, Connection(broker.start(state.settings).port) as link:
        return link.fetch(state.topic_id(_TOPIC), 0, end, max_wait=0)["ErrorCode"]


def _check_wrong_index(archive, work_dir):
    """An aborted transaction before the point gets another producer id in the index. Its records must stay hidden."""
    state = stored_data.unpack(archive, work_dir)
    log_tool.flip(max(_folder(work_dir).glob("*.txnindex")), _PRODUCER_ID_BYTE)
    with contextlib.closing(brokers.Pelton(work_dir)) as broker, Connection(broker.start(state.settings).port) as link:
        compare(link, state)


def check_archive(archive, work_dir):
    """The whole state returns. A recovery does not see damage before the point, but as a control does without it."""
    _check_state(archive, work_dir / "intact")
    expect_equal(_error_after_damage(archive, work_dir / "damaged", True), 0, "error code with the point")
    expect_equal(_error_after_damage(archive, work_dir / "control", False), _STORAGE_ERROR, "error code without it")
    if stored_data.read_state(archive).format_version >= 7:
        _check_wrong_index(archive, work_dir / "wrong-index")
