"""The promise about the owner of an object store: a single node stays the owner of the store that a release claimed."""

import collections

from tests.compatibility import stored_tiering
from tests.e2e.case import expect, expect_equal
from tests.support import brokers, log_tool

# These are the fields of an owner record. See storage/remote/owner_record.h.
Record = collections.namedtuple("Record", "version generation term time_ms interval_ms")


def _parse(path):
    return Record(*map(int, path.read_text().split()))


def _path(work_dir):
    paths = list((work_dir / stored_tiering.STORE).glob(f"pelton-owner/{'?' * 22}"))
    expect_equal(len(paths), 1, "owner records in the store")
    return paths[0]


def read(work_dir):
    return _parse(_path(work_dir))


def take_over(work_dir, settings):
    """Gives the stopped node a generation above 0, which it needs from then on to remain the owner."""
    properties = work_dir / "take-over.properties"
    brokers.write_properties(properties, settings | {"log.dirs": work_dir / "data"})
    log_tool.run("take-over", properties)


def expect_owned(work_dir, released):
    """Fails unless the store and the node's directory name each other. Only a clean shutdown releases the record."""
    record, data_dir = read(work_dir), work_dir / "data"
    expect(record.generation > 0 and record.term > 0, f"no node has claimed the store after a takeover: {record}")
    expect_equal(record.interval_ms == 0, released, f"whether {record} is released")
    expect_equal(_parse(data_dir / "pelton-store-claim").generation, record.generation, "generation of the node")
    expect_equal((data_dir / "pelton-store-used").read_text(), _path(work_dir).name, "the record that the node expects")


def expect_claimed_again(work_dir, stored):
    """Fails unless the node has replaced the stored record with a higher one of the same generation.

    The stored term comes from a clock that was a century ahead, so only a node that has read it can exceed it."""
    record = read(work_dir)
    expect(record.term > stored.term, f"{record} does not supersede {stored}")
    expect_equal(record.generation, stored.generation, "generation of the owner")
