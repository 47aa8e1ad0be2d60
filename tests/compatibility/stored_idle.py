"""The promise about idle offsets: a broker knows which producers had become idle under an earlier release.

idle.tar.xz holds two single nodes. In both, the first _IDLE producers of _TOPIC wrote more than 5 minutes before the
others. The node in "clean" was shut down, so a snapshot has its producers. The node in "killed" has only their batches.

All batches are dated 2020, so their timestamps have expired. A startup therefore forgets a producer exactly if
idle-offset-checkpoint shows that it is idle (docs/design/produce.md#replayed-producers).
"""

import contextlib

from tests.compatibility import stored_data
from tests.compatibility.stored_state import StoredState, expect_success
from tests.e2e.case import await_equal, expect_equal
from tests.support import brokers, kafka_codec
from tests.support.connection import Connection

# The writer runs on the day of the timestamps, so it lets no producer expire. Its clocks run 50 times as fast.
WRITER_CLOCK = {"FAKETIME": "@2020-01-01 00:00:00 x50", "DONT_FAKE_MONOTONIC": "0"}
_TIMESTAMP_MS = 1_577_836_800_000
_TOPIC, _FILE = "idle", "idle-offset-checkpoint"
_NODES = ("clean", "killed")
_SETTINGS = {"log.retention.ms": "-1", "pelton.metrics.listener": "", "pelton.shards": "2"}
# A log gets an idle offset only after it has seen more than 16 producers, and a replay may keep 16 even if they are
# idle. Each producer writes one record.
_IDLE, _RECENT = 30, 20


def _stored_offset(data_dir):
    lines = (data_dir / _FILE).read_text().splitlines() if (data_dir / _FILE).exists() else []
    return next((int(line.split()[2]) for line in lines if line.startswith(f"{_TOPIC} 0 ")), None)


def _expect_contents(work_dir):
    for name in _NODES:
        data_dir = work_dir / name / "data"
        expect_equal(_stored_offset(data_dir), _IDLE, f"stored idle offset of the {name} node")
        has_snapshot = any(data_dir.glob(f"{_TOPIC}-0/*.snapshot"))
        expect_equal(has_snapshot, name == "clean", f"whether the {name} node has a producer snapshot")


def _batch(number):
    """Returns the only batch of a producer. The producer's number is its id, and the offset of that batch."""
    identity = {"producer_id": number, "producer_epoch": 0, "sequence": 0}
    return kafka_codec.batch([(None, b"%d" % number)], timestamp=_TIMESTAMP_MS, **identity)


def _produce(connection, topic_id, numbers):
    """The offsets are the same for the first attempt and for a retry that the broker recognizes."""
    for number in numbers:
        response = expect_success(connection.produce(topic_id, 0, _batch(number)), "Produce")
        expect_equal(response["BaseOffset"], number, f"offset of the batch of producer {number}")


def _expect_producers(connection, numbers, what):
    request = {"Topics": [{"Name": _TOPIC, "PartitionIndexes": [0]}]}
    row = expect_success(connection.call("DescribeProducers", 0, request)["Topics"][0]["Partitions"][0], what)
    expect_equal(sorted(each["ProducerId"] for each in row["ActiveProducers"]), list(numbers), what)


def _write_node(folder, environment):
    with contextlib.closing(brokers.Pelton(folder)) as broker:
        broker.start(_SETTINGS | {"log.flush.offset.checkpoint.interval.ms": 100}, environment=environment)
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic(_TOPIC)
            _produce(connection, topic_id, range(_IDLE))
        await_equal(lambda: _stored_offset(broker.data_dir), _IDLE, "stored idle offset")
        with Connection(broker.port) as connection:
            _produce(connection, topic_id, range(_IDLE, _IDLE + _RECENT))
            _expect_producers(connection, range(_IDLE + _RECENT), "producers of the writer")
        (broker.kill9 if folder.name == "killed" else broker.stop)()
    return broker.data_dir


def write(work_dir, environment):
    """Returns the state and the directories. `environment` gives the broker the WRITER_CLOCK."""
    directories = [_write_node(work_dir / name, environment) for name in _NODES]
    _expect_contents(work_dir)
    return StoredState("", _SETTINGS), directories


def _check_node(folder, settings, remembered):
    with contextlib.closing(brokers.Pelton(folder)) as broker, Connection(broker.start(settings).port) as connection:
        topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": _TOPIC}]})["Topics"][0]["TopicId"]
        connection.wait_for_leader(topic_id)
        _expect_producers(connection, remembered, f"producers of {folder.parent.name}/{folder.name}")
        _produce(connection, topic_id, remembered)
        values = [batch["records"][0][4] for batch in connection.read_log(topic_id)]
        expect_equal(values, [b"%d" % number for number in range(_IDLE + _RECENT)], "values after the retries")


def check_archive(archive, work_dir):
    """Only the recent producers remain, and their retries add nothing. As a control, all remain without the file."""
    opened, control = work_dir / "opened", work_dir / "control"
    settings = stored_data.unpack(archive, opened).settings
    stored_data.unpack(archive, control)
    _expect_contents(opened)
    for name in _NODES:
        _check_node(opened / name, settings, range(_IDLE, _IDLE + _RECENT))
        (control / name / "data" / _FILE).unlink()
        _check_node(control / name, settings, range(_IDLE + _RECENT))
