"""Segments that Pelton has merged, and every state in which a kill can leave a merge, for another broker to open."""

import shutil
import time

from tests.e2e.case import await_equal, expect_equal
from tests.support import kafka_codec
from tests.support.connection import Connection

QUICK_CLEANER = {"log.cleaner.backoff.ms": 50, "log.cleaner.min.cleanable.ratio": 0.01}
ROLLING = {"cleanup.policy": "compact", "segment.ms": 1}
_RECORDS = [(b"key %d" % number, b"value") for number in range(6)]
_EXTENSIONS = ("log", "index", "timeindex")
# Each stage has the suffix of the merged log, the suffix of its indexes, and the number of old segments that are gone.
_STAGES = (
    (".cleaned", ".cleaned", 0),
    (".cleaned", ".swap", 0),
    (".swap", ".swap", 0),
    (".swap", ".swap", 2),
    (".swap", ".swap", 5),
    ("", ".swap", 5),
)


def write_one_per_segment(connection, topic_id, records, partition=0):
    """The topic needs segment.ms=1, so that timestamps 10 ms apart roll a segment for each record."""
    connection.wait_for_leader(topic_id, partition)
    first = int(time.time() * 1000) - 10 * len(records)
    for number, record in enumerate(records):
        response = connection.produce(topic_id, partition, kafka_codec.batch([record], timestamp=first + 10 * number))
        expect_equal(response["ErrorCode"], 0, f"error of record {number}")


def read_records(connection, topic_id, partition=0):
    connection.wait_for_leader(topic_id, partition)
    return [record[3:5] for batch in connection.read_log(topic_id, partition) for record in batch["records"]]


class MergedTopics:
    """One merged topic, and a topic with the same records that has a partition for each stage of the merge."""

    def __init__(self, pelton):
        with Connection(pelton.port) as connection:
            self._merged = connection.create_topic("merged", 1, ROLLING)
            self._staged = connection.create_topic("staged", len(_STAGES), {"segment.ms": 1})
            write_one_per_segment(connection, self._merged, _RECORDS)
            for partition in range(len(_STAGES)):
                write_one_per_segment(connection, self._staged, _RECORDS, partition)
        folder = pelton.data_dir / "merged-0"
        wanted = [f"{base:020}.log" for base in (0, len(_RECORDS) - 1)]
        await_equal(lambda: sorted(path.name for path in folder.glob("*.log*")), wanted, "log files")
        # The indexes get their final names after the log, and a stop does not wait for that.
        await_equal(lambda: list(folder.glob("*.swap")), [], "files of an unfinished merge")

    @staticmethod
    def interrupt_merges(data_dir):
        """The broker must be stopped."""
        for partition, (log_suffix, index_suffix, removed) in enumerate(_STAGES):
            folder = data_dir / f"staged-{partition}"
            for extension in _EXTENSIONS:
                for base in range(removed):
                    (folder / f"{base:020}.{extension}").rename(folder / f"{base:020}.{extension}.deleted")
                name = f"{0:020}.{extension}"
                suffix = log_suffix if extension == "log" else index_suffix
                shutil.copy(data_dir / "merged-0" / name, folder / (name + suffix))

    def check(self, broker):
        with Connection(broker.port) as connection:
            expect_equal(read_records(connection, self._merged), _RECORDS, f"merged records of {broker.name}")
            for partition, stage in enumerate(_STAGES):
                what = f"{broker.name} after the stage {stage}"
                expect_equal(read_records(connection, self._staged, partition), _RECORDS, f"records of {what}")
                segments = len(list((broker.data_dir / f"staged-{partition}").glob("*.log")))
                expect_equal(segments, len(_RECORDS) if stage[0] == ".cleaned" else 2, f"segments of {what}")
