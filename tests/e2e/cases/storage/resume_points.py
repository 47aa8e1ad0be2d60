"""A start after a crash continues at each log's resume point, unless other software has opened the log since."""

import pathlib
import re

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import brokers, journals, log_tool, loop_mount, released, transactional
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_PELTON = ("pelton",)
_MIB = 1 << 20
_POINT = "pelton-resume-point.deleted"
_BATCHES = 90
_NO_VERIFIER = {"pelton.log.verifier.bytes.per.second": 0, "pelton.journal.bytes": 0}


def _fill_and_kill(broker, topic_id, end):
    """Appends about 85 MiB to t-0, which then ends at the offset `end`."""
    records = batch([(None, bytes(1_000_000))])
    with Connection(broker.port) as connection:
        for _ in range(_BATCHES):
            expect_equal(connection.produce(topic_id, 0, records)["ErrorCode"], 0, "Produce")
    point = broker.data_dir / "t-0" / _POINT
    # The offset of the point follows its version and its checksum.
    await_that(lambda: point.exists() and int.from_bytes(point.read_bytes()[6:14]) > end - 17, "no recent point")
    broker.kill9()


def _killed_broker(context):
    """Returns a broker with one segment of about 85 MiB in t-0, and the id of that topic."""
    broker = context.own(_NO_VERIFIER)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
    _fill_and_kill(broker, topic_id, _BATCHES)
    return broker, topic_id


def _mib_read_by_a_start(broker):
    broker.log_file.write_text("")
    broker.start()
    await_log(broker, "has opened 1 of 1 logs")
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{broker.pid}/io").read_text())[1]) / _MIB


@case(brokers=_PELTON)
def a_start_reads_only_the_end(context):
    broker, topic_id = _killed_broker(context)
    expect((read := _mib_read_by_a_start(broker)) < 32, f"the start has read {read} MiB")
    broker.kill9()
    (broker.data_dir / "t-0" / _POINT).unlink()
    expect((read := _mib_read_by_a_start(broker)) > 80, f"without a point, the start has read only {read} MiB")
    broker.kill9()
    expect((read := _mib_read_by_a_start(broker)) < 8, f"the second start has read {read} MiB")
    expect_equal(log_tool.append(broker, topic_id), _BATCHES, "the next offset")


def _reads_after_a_power_loss(broker, root, topic_id):
    """Returns the disk's requests and MiB from the start until the first read_committed fetch has its records."""
    with Connection(broker.port) as connection:

        def is_journaled():
            expect_equal(connection.produce(topic_id, 0, batch([(None, b"v")]))["ErrorCode"], 0, "Produce")
            return not journals.are_empty(broker.data_dir)

        await_that(is_journaled, "the journal gets no entry")
        end = connection.produce(topic_id, 0, batch([(None, b"v")]))["BaseOffset"] + 1
    loop_mount.lose_power(root)
    broker.kill9()
    loop_mount.mount_again(root)
    before = loop_mount.device_reads(root)
    with Connection(broker.start().port) as connection:
        fetched = connection.fetch(topic_id, 0, 0, isolation=transactional.READ_COMMITTED)
    expect_equal([each["FirstOffset"] for each in fetched["AbortedTransactions"]], [0], "the aborted transactions")
    expect_equal(fetched["HighWatermark"], end, "the end of the log")
    requests, size = (after - then for after, then in zip(loop_mount.device_reads(root), before, strict=True))
    return requests, size / _MIB


@case(brokers=_PELTON)
def a_power_loss_costs_few_reads(context):
    """The log has 8,000 batches in 125 MiB, and the page cache is lost."""
    with loop_mount.mounted(context.folder("volume")) as root:
        broker = context.own_unstarted().start({"pelton.log.verifier.bytes.per.second": 0}, data_dir=root / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", configs={"segment.bytes": 70 * _MIB, "retention.ms": -1})
            transactional.abort_one(connection, "t", [0])
            records = batch([(None, bytes(16_300))])
            for _ in range(8000):
                expect_equal(connection.produce(topic_id, 0, records, acks=1)["ErrorCode"], 0, "Produce")
        for _ in range(2):
            requests, mib = _reads_after_a_power_loss(broker, root, topic_id)
            expect(requests < 1000 and mib < 64, f"the disk has read {mib} MiB in {requests} requests")
        broker.kill9()


@case(brokers=_PELTON)
def an_offline_repair_removes_the_point(context):
    broker, topic_id = _killed_broker(context)
    log_tool.flip(log_tool.segment(broker, "t-0"), 1000)
    log_tool.run("repair", broker.data_dir, "--execute")
    expect(not (broker.data_dir / "t-0" / _POINT).exists(), "the point has outlasted the repair")
    expect_equal(log_tool.append(broker.start(), topic_id), _BATCHES, "the next offset")


@case(long=True, brokers=_PELTON)
def apache_kafka_removes_the_point(context):
    broker, topic_id = _killed_broker(context)
    other = context.own_unstarted("kafka")
    other.start(brokers.NO_RETENTION, data_dir=broker.data_dir)
    expect_equal(log_tool.append(other, topic_id), _BATCHES, "the next offset")
    other.kill9()
    expect(not (broker.data_dir / "t-0" / _POINT).exists(), "the other broker has left the point")
    expect((read := _mib_read_by_a_start(broker)) > 80, f"the start has read only {read} MiB")
    expect_equal(log_tool.append(broker, topic_id), _BATCHES + 1, "the next offset")


@case(brokers=_PELTON, long=True)
def the_last_release_shares_the_point(context):
    """Each version continues at a point that the other one has saved."""
    broker, topic_id = _killed_broker(context)
    broker.binary = released.broker_binary()
    expect((read := _mib_read_by_a_start(broker)) < 32, f"the last release has read {read} MiB")
    _fill_and_kill(broker, topic_id, 2 * _BATCHES)
    broker.binary = brokers.pelton_binary()
    expect((read := _mib_read_by_a_start(broker)) < 32, f"the start has read {read} MiB")
    expect_equal(log_tool.append(broker, topic_id), 2 * _BATCHES, "the next offset")
