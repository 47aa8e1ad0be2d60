"""Compaction merges small segments, and reports the data that it cannot read."""

import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect_equal
from tests.e2e.merged_segments import QUICK_CLEANER, ROLLING, read_records, write_one_per_segment
from tests.support import kafka_codec
from tests.support.connection import Connection


@case(brokers=("pelton",))
def one_key_over_500_rolls(context):
    """500 segments of one key become one, so two Fetch requests read the partition, also after kill -9."""
    broker = context.own(QUICK_CLEANER | {"log.cleaner.enable": "false"})
    records = [(b"key", b"%d" % number) for number in range(501)]
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("rolled", 1, ROLLING)
        write_one_per_segment(connection, topic_id, records)
    expect_equal(len(broker.segments("rolled")), 501, "segments before compaction")
    broker.stop()
    broker.start({"log.cleaner.enable": "true"})
    await_that(lambda: len(list((broker.data_dir / "rolled-0").iterdir())) <= 10, "the old files stay")
    # The segments are merged before they are cleaned, so the old files can be gone first.
    with Connection(broker.port) as connection:
        await_equal(lambda: len(read_records(connection, topic_id)), 2, "records before the kill")
    broker.kill9()
    broker.start()
    expect_equal(len(broker.segments("rolled")), 2, "segments")
    with Connection(broker.port) as connection:
        expect_equal(read_records(connection, topic_id), records[-2:], "records")


@case(brokers=("pelton",))
def bad_crc(context):
    """A corrupt batch is logged once and stays, compaction goes on around it, and the warning's advice works."""
    broker = context.own(QUICK_CLEANER | {"log.cleaner.enable": "false"})
    records = [(b"key %d" % number, b"value") for number in range(7)]
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("damaged", 1, ROLLING)
        write_one_per_segment(connection, topic_id, records)
    broker.stop()
    segment = broker.segments("damaged")[3]
    damaged = segment.read_bytes().replace(b"value", b"VALUE")
    segment.write_bytes(damaged)
    broker.start({"log.cleaner.enable": "true"})
    warning = f"{segment} at offset 3: the batch is corrupt"
    await_log(broker, warning)
    for count in (1, 2):
        records.append((b"later %d" % count, b"value"))
        with Connection(broker.port) as connection:
            batch = kafka_codec.batch(records[-1:], timestamp=int(time.time() * 1000) + 1000 * count)
            expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "error of a later record")
        await_equal(lambda: len(broker.segments("damaged")), 4, "segments")
    broker.stop()
    expect_equal(broker.log_file.read_text().count(warning), 1, "warnings")
    expect_equal(segment.read_bytes(), damaged, "the damaged segment")
    for path in segment.parent.glob(segment.stem + ".*"):
        path.unlink()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(read_records(connection, topic_id), records[:3] + records[4:], "records")
