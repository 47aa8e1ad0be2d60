"""The metadata log stays usable after an accepted loss and after another process has written to it."""

import json
import re

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support.connection import Connection, batches
from tests.support.kafka_codec import batch
from tests.support.log_tool import flip

_NOTICED = "Another process has written to the metadata log"


def _folder(broker):
    return broker.data_dir / "__cluster_metadata-0"


def _segments(broker):
    return sorted(_folder(broker).glob("*.log"))


def _create(broker, *names):
    """Returns the IDs of new topics that hold one batch each."""
    with Connection(broker.port) as connection:
        ids = [connection.create_topic(name) for name in names]
        for topic_id in ids:
            expect_equal(connection.produce(topic_id, 0, batch([(b"k", b"v")]))["ErrorCode"], 0, "produce")
    return ids


def _expect_topics(broker, ids):
    with Connection(broker.port) as connection:
        for topic_id in ids:
            response = connection.fetch(topic_id, 0, 0, max_wait=0)
            expect_equal(response["ErrorCode"], 0, "fetch")
            expect_equal(len(batches(response["Records"])), 1, "batches")


def _expect_restarts(broker, ids):
    for number, end in enumerate((broker.stop, broker.kill9)):
        ids = ids + _create(broker, f"later-{len(ids)}-{number}")
        end()
        broker.start()
        _expect_topics(broker, ids)


def _refuse(broker, message):
    """Returns the first lost offset and the end that the refusal reports."""
    try:
        broker.start()
    except AssertionError as refusal:
        expect(message in str(refusal), str(refusal))
        expect("accept-data-loss" in str(refusal) and "log repair" not in str(refusal), str(refusal))
        expect_equal(broker.wait(), 1, "exit code")
        reports = re.findall(r"from offset (\d+) to the end of the log at offset (\d+)", str(refusal))
        return tuple(map(int, reports[-1]))
    raise AssertionError("the broker starts on a damaged metadata log")


def _refuse_then_accept(broker, message):
    _refuse(broker, message)
    (_folder(broker) / "accept-data-loss").touch()
    broker.start()


def _elect(broker):
    """Raises the epoch as Apache Kafka does at startup, and returns it."""
    path = _folder(broker) / "quorum-state"
    state = json.loads(path.read_text())
    state["leaderEpoch"] += 1
    path.write_text(json.dumps(state))
    return state["leaderEpoch"]


@case(brokers=("pelton",))
def accepted_loss_survives_restarts(context):
    """Apache Kafka can open the result too."""
    broker = context.own()
    ids = _create(broker, "a", "b", "c")
    broker.stop()
    segment = _segments(broker)[-1]
    segment.write_bytes(segment.read_bytes()[:-20])
    _refuse_then_accept(broker, "not valid batches")
    _expect_restarts(broker, ids[:2])
    broker.stop()
    kafka = context.own_unstarted(kind="kafka").start(data_dir=broker.data_dir)
    with Connection(kafka.port) as connection:
        connection.wait_for_leader(ids[0])
    _expect_topics(kafka, ids[:2])


@case(brokers=("pelton",))
def wrong_crc(context):
    """After a clean shutdown, only the replay notices damage in an early batch."""
    broker = context.own()
    ids = _create(broker, "a", "b")
    intact_bytes = _segments(broker)[0].stat().st_size
    # Records of a topic that the damage hides would cause another refusal.
    with Connection(broker.port) as connection:
        for number in range(60):
            connection.create_topic(f"empty-{number}")
    broker.stop()
    flip(_segments(broker)[0], intact_bytes + 80)
    _refuse_then_accept(broker, "CRC mismatch")
    _expect_restarts(broker, ids)


@case(brokers=("pelton",))
def missing_segment(context):
    """The marker is also a way out of a gap that recovery does not look at."""
    broker = context.own({"internal.metadata.log.segment.bytes": 1024})
    ids = _create(broker, *(f"t{number}" for number in range(24)))
    broker.stop()
    _segments(broker)[-2].unlink()
    _refuse_then_accept(broker, "are missing")
    _expect_restarts(broker, ids[:2])


@case(brokers=("pelton",))
def damaged_report_accepts_no_gap(context):
    broker = context.own({"internal.metadata.log.segment.bytes": 1024})
    ids = _create(broker, *(f"t{number}" for number in range(24)))
    broker.stop()
    _segments(broker)[-2].unlink()
    reported = _refuse(broker, "are missing")
    (_folder(broker) / "pelton-loss-report.deleted").write_text("damage")
    (_folder(broker) / "accept-data-loss").touch()
    expect_equal(_refuse(broker, "larger than the reported one"), reported, "the second report")
    _refuse_then_accept(broker, "are missing")
    _expect_restarts(broker, ids[:2])


def _accept_a_larger_loss(context, damage):
    """The newest segment is torn, and `damage` has hit an earlier one, which the first refusal does not read."""
    broker = context.own({"internal.metadata.log.segment.bytes": 1024})
    ids = _create(broker, "kept")
    # Records of a topic that the damage hides would cause another refusal.
    with Connection(broker.port) as connection:
        for number in range(40):
            connection.create_topic(f"empty-{number}")
    broker.stop()
    *_, earlier, _, last = (path for path in _segments(broker) if path.stat().st_size > 0)
    damage(earlier)
    last.write_bytes(last.read_bytes()[:-20])
    before = {path: path.read_bytes() for path in _segments(broker)}
    first, end = _refuse(broker, "not valid batches")
    expect(first >= int(last.stem), f"the first refusal reports offset {first}")
    marker = _folder(broker) / "accept-data-loss"
    marker.touch()
    larger = (int(earlier.stem), end)
    expect_equal(_refuse(broker, "larger than the reported one"), larger, "the second report")
    expect(not marker.exists(), "the marker has outlasted the second refusal")
    expect_equal(_refuse(broker, "An earlier check"), larger, "the report after a restart")
    expect({path: path.read_bytes() for path in _segments(broker)} == before, "a segment has changed")
    marker.touch()
    broker.start()
    await_log(broker, f"The catalog has the records before offset {larger[0]}, and the log continues at offset {end}")
    expect(not (_folder(broker) / "pelton-loss-report.deleted").exists(), "the report has outlasted the acceptance")
    _expect_restarts(broker, ids)


@case(brokers=("pelton",))
def earlier_damage_needs_a_second_acceptance(context):
    _accept_a_larger_loss(context, lambda segment: flip(segment, 70))


@case(brokers=("pelton",))
def earlier_gap_needs_a_second_acceptance(context):
    _accept_a_larger_loss(context, lambda segment: segment.unlink())


@case(brokers=("pelton",))
def overwritten_by_another_process(context):
    """The other process overwrites acknowledged topics, and keeps writing through its descriptor after the repair."""
    broker = context.own()
    ids = _create(broker, "before")
    with open(_segments(broker)[-1], "r+b", buffering=0) as other:
        other.seek(0, 2)
        ids += _create(broker, "a", "b")
        other.write(b"x" * 100)
        epoch = _elect(broker)
        await_log(broker, _NOTICED, "Rebuilt the metadata log")
        ids += _create(broker, "c")
        other.write(b"x" * 1000)
    broker.kill9()
    expect_equal(int.from_bytes(_segments(broker)[0].read_bytes()[12:16], "big"), epoch, "the epoch of the new batches")
    broker.start()
    _expect_restarts(broker, ids)


@case(brokers=("pelton",))
def noticed_at_an_append_and_at_shutdown(context):
    """A longer segment is evidence enough."""
    broker = context.own()
    ids = _create(broker, "before")
    for repairs in (1, 2):
        with open(_segments(broker)[-1], "ab") as other:
            other.write(b"x" * 1000)
        if repairs == 1:
            ids += _create(broker, "after")
        broker.stop()
        expect_equal(broker.log_file.read_text().count(_NOTICED), repairs, "repairs")
        broker.start()
    _expect_restarts(broker, ids)


@case(brokers=("pelton",))
def interrupted_repair(context):
    """A crash after the repair's snapshot became durable leaves the damaged segment, which startup must not read."""
    broker = context.own()
    ids = _create(broker, "a", "b")
    _elect(broker)
    await_log(broker, "Rebuilt the metadata log")
    broker.kill9()
    _segments(broker)[0].unlink()
    (_folder(broker) / f"{0:020}.log").write_bytes(b"x" * 100)
    (snapshot,) = _folder(broker).glob("*.checkpoint")
    snapshot.rename(f"{snapshot}.repair")
    broker.start()
    _expect_restarts(broker, ids)
