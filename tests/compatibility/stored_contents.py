"""Checks that an unpacked archive has the files that format versions 4, 6, 7 and 8 have added.

Several of them depend on timing, and a broker opens a directory without them too. write_stored_data therefore runs
these checks before it saves an archive, and each case runs them before it starts a broker.
"""

import io
import struct

from tests.compatibility import stored_gap, stored_journals, stored_metadata_copy, stored_owner, stored_tiering
from tests.e2e.case import expect, expect_equal
from tests.support import kafka_codec, log_tool

RESUME_POINT, PREVIOUS_POINT = "pelton-resume-point.deleted", "pelton-previous-point.deleted"
# The fields are the version, the CRC, the offset, and the segment's base offset and position. Eight more numbers
# precede the indexes (storage/format/resume_point.h).
_POINT = struct.Struct(">hIqqq64x")
# The fields are the size of an index file up to the point, and the length of the entries that were still in memory.
_INDEX_PREFIX = struct.Struct(">8xq8xq")
# The fields are the version, the producer id, the first and the last offset, and the last stable offset.
_ABORTED = struct.Struct(">hqqqq")


def _expect_caches(log_dir):
    """A broker may discard these files, but they must not change what it serves."""
    expect(stored_tiering.snapshots(log_dir), f"{log_dir} has no snapshot of __remote_log_metadata")
    expect((log_dir / "verifier-checkpoint").exists(), f"{log_dir} has no checkpoint of the verifier")


def _expect_unwritten_tail(state, work_dir):
    segments = (work_dir / name for name in state.synced_sizes)
    lacking = [path for path in segments if path.stat().st_size < stored_journals.whole_size(path)]
    expect(lacking, "the segments have every batch of the journals")


def check_single_node(state, work_dir):
    data_dir, killed = work_dir / "data", bool(state.synced_sizes)
    _expect_caches(data_dir)
    stored_owner.expect_owned(work_dir, released=not killed)
    versions = [int.from_bytes(path.read_bytes()[:2]) for path in stored_tiering.backups(work_dir)]
    expect_equal([version >= 2 for version in versions], [True], "whether each backup lists its segments")
    if killed:
        stored_journals.expect_shared(state, data_dir)
    if killed and state.format_version >= 8:
        _expect_unwritten_tail(state, work_dir)


def check_cluster(state, cluster):
    stored_gap.expect_marker(cluster.brokers[1])
    for node in cluster.brokers.values():
        _expect_caches(node.log_dirs()[0])
        for folder in node.log_dirs() if state.format_version >= 8 else ():
            expect_equal((folder / "pelton-store-used").read_bytes(), b"", f"the note of a used store in {folder}")
    first, second = map(stored_metadata_copy.end_offset, cluster.brokers.values())
    expect(first <= second, f"the metadata copy of broker 2 ends at {second}, before that of broker 1 at {first}")


def point_offset(path):
    return _POINT.unpack_from(path.read_bytes())[2]


def _expect_aborts_checksums(folder, listed, offset, position):
    """The list has a checksum for each segment, which covers the aborted transactions before the point."""
    wanted = []
    for segment in sorted(folder.glob("*.log")):
        index = segment.with_suffix(".txnindex")
        entries = _ABORTED.iter_unpack(index.read_bytes() if index.exists() else b"")
        covered = b"".join(_ABORTED.pack(*entry) for entry in entries if entry[3] < offset)
        wanted.append([int(segment.stem), segment.stat().st_size, kafka_codec.crc32c(covered)])
    wanted[-1][1] = position
    expect_equal(int.from_bytes(listed[:8]), len(wanted), "number of checksums in the point")
    expect_equal([list(each) for each in struct.iter_unpack(">qqq", listed[8:])], wanted, "checksums in the point")


def check_resume_point(folder, format_version):
    """The partition's point lies inside a later segment than the first, and none of its parts is empty."""
    expect((folder / RESUME_POINT).exists(), f"{folder} has no resume point")
    data = (folder / RESUME_POINT).read_bytes()
    point = io.BytesIO(data)
    version, crc, offset, base, position = _POINT.unpack(point.read(_POINT.size))
    expect_equal((version, crc), (0, kafka_codec.crc32c(data[6:])), "version and CRC of the resume point")
    segment = max(folder.glob("*.log"))
    expect(0 < base == int(segment.stem) < offset, f"the point at {offset} of segment {base} is not inside {segment}")
    expect_equal(log_tool.positions(segment).get(offset), position, "position of the batch after the point")
    for suffix in (".txnindex", ".index", ".timeindex"):
        stored, unwritten = _INDEX_PREFIX.unpack(point.read(_INDEX_PREFIX.size))
        expect(stored + len(point.read(unwritten)) > 0, f"the point covers no entry of the {suffix} file")
    epochs = int.from_bytes(point.read(8))
    expect(epochs > 0, "the point has no leader epoch")
    # An epoch has two numbers. The snapshot's length, version and CRC precede its number of producers.
    (producers,) = struct.unpack_from(">14xi", data, point.tell() + 16 * epochs)
    expect(producers > 1, f"the point has only {producers} producers")
    if format_version >= 7:
        point.seek(16 * epochs, io.SEEK_CUR)
        point.seek(int.from_bytes(point.read(8)), io.SEEK_CUR)
        _expect_aborts_checksums(folder, point.read(), offset, position)


def check_confirmed_loss(marker):
    expect(marker.exists() and marker.read_bytes(), f"no broker has confirmed {marker}")
