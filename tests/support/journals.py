"""The commit journals of a log directory, seen from outside, and the effect of a power loss on its segments."""

import base64
import collections
import contextlib
import functools
import re
import struct

from tests.e2e.case import await_that
from tests.support import kafka_codec

_MARK = struct.Struct(">16siqI")  # See storage/format/durable_marks.h.
# See storage/format/journal_file.h.
_BLOCK = 4096
# The fields are the CRC, the magic, the version, the journal's id, the generation and the first live sequence.
_CONTROL = struct.Struct(">I4sH16sQ8xQ")
# The fields are the CRC, the magic, the journal's id, the sequence and the length.
_ROUND = struct.Struct(">I4s16sQI")
# The fields are the topic id, the segment's base offset, the position in it, and the lengths of the batches and of the
# partition directory's name. A release has no name, and its log key and offset take the first two places.
_ENTRY = struct.Struct(">16sqIIB")
_FLAG = 2**31
_Entry = collections.namedtuple("_Entry", "name segment position batches")


def round_header_size(version):
    return _ROUND.size + (8 if version >= 5 else 0)


def live(data_dir):
    return sorted(path for path in data_dir.glob(".journal.*") if re.fullmatch(r"\.journal\.[0-9a-f]{16}", path.name))


def set_aside(data_dir):
    return sorted(data_dir.glob(".journal.*.unreplayed"))


def live_rounds(data):
    """Yields the bytes of the entries in each live round."""
    return (entries for _, entries in _numbered_rounds(data))


def _numbered_rounds(data):
    controls = []
    for start in range(0, min(len(data), 2 * _BLOCK), _BLOCK):
        crc, magic, version, journal_id, generation, live_from = _CONTROL.unpack_from(data, start)
        if magic == b"PJCB" and crc == kafka_codec.crc32c(data[start + 4 : start + _BLOCK]):
            controls.append((generation, version, journal_id, live_from))
    if not controls:  # The broker is still creating the file.
        return
    _, version, journal_id, live_from = max(controls)
    for start in range(2 * _BLOCK, len(data), _BLOCK):
        crc, magic, owner, sequence, length = _ROUND.unpack_from(data, start)
        is_live = (magic, owner) == (b"PJRD", journal_id) and sequence >= live_from
        if is_live and crc == kafka_codec.crc32c(data[start + 4 : start + length]):
            yield sequence, data[start + round_header_size(version) : start + length]


def are_empty(data_dir):
    """Returns whether a checkpoint has released every entry, as it does after 1 to 2 s without appends."""
    return not any(any(live_rounds(path.read_bytes())) for path in live(data_dir))


def hold(data_dir, *values):
    """Returns whether each of the byte strings is in a live journal."""
    contents = [path.read_bytes() for path in live(data_dir)]
    return all(any(value in content for content in contents) for value in values)


@functools.cache
def _log_key(topic_id, name):
    key = 0xCBF29CE484222325
    for byte in topic_id + name.encode():
        key = (key ^ byte) * 0x100000001B3 % 2**64
    return key.to_bytes(8)


def _live_entries(data_dir):
    for path in live(data_dir):
        logs = collections.defaultdict(list)
        with contextlib.suppress(FileNotFoundError):
            for _, entries in sorted(_numbered_rounds(path.read_bytes())):
                _apply_round(entries, logs)
        yield from (entry for entries in logs.values() for entry in entries)


def _apply_round(entries, logs):
    end = 0
    while end < len(entries):
        topic_id, offset, position, length, name_bytes = _ENTRY.unpack_from(entries, end)
        start = end + _ENTRY.size + name_bytes
        name, end = entries[start - name_bytes : start].decode(), start + length % _FLAG
        if name:
            logs[_log_key(topic_id, name)].append(_Entry(name, offset, position % _FLAG, entries[start:end]))
        else:
            logs[topic_id[:8]] = [each for each in logs[topic_id[:8]] if int.from_bytes(each.batches[:8]) >= offset]


def stored_segments(folder):
    """Returns the bytes of each segment of a partition's directory, including those that only a journal has so far."""
    entries = sorted(entry for entry in _live_entries(folder.parent) if entry.name == folder.name)
    segments = {int(path.stem): bytearray(path.read_bytes()) for path in sorted(folder.glob("*.log"))}
    for entry in entries:
        data = segments.get(entry.segment)
        if data is not None and entry.position <= len(data):
            data += entry.batches[len(data) - entry.position :]
    return [bytes(data) for data in segments.values()]


def stored_size(folders):
    return sum(len(data) for folder in folders for data in stored_segments(folder))


def await_written(data_dir):
    """Waits until the segments have every batch of the journals, which takes an idle broker 1 to 2 s."""

    def is_lacking(entry):
        with contextlib.suppress(FileNotFoundError):
            size = (data_dir / entry.name / f"{entry.segment:020}.log").stat().st_size
            return size < entry.position + len(entry.batches)
        return False

    await_that(lambda: not any(map(is_lacking, _live_entries(data_dir))), "the segments lack batches of the journals")


def write_tails(folder):
    """Completes the segments of a killed broker's partition, as if the broker had just written its tail."""
    for path, data in zip(sorted(folder.glob("*.log")), stored_segments(folder), strict=True):
        with path.open("ab") as segment:
            segment.write(data[segment.tell() :])


def cut_unsynced_tails(data_dir, topic, torn_bytes=0):
    """Removes from each partition of a killed broker what it has not synced in the segments, as a power loss may.
    The first `torn_bytes` of it stay. Returns {partition: first removed offset} of the partitions that lost a batch,
    also from memory."""
    marks = {}
    for path in data_dir.glob(".durable-offsets-*"):
        for topic_id, partition, offset, _ in _MARK.iter_unpack(path.read_bytes()):
            marks[topic_id, partition] = max(offset, marks.get((topic_id, partition), 0))
    removed, journaled = {}, list(_live_entries(data_dir))
    for folder in data_dir.glob(f"{topic}-[0-9]*"):
        partition = folder.name.removeprefix(f"{topic}-")
        if not partition.isdigit():
            continue
        topic_id = base64.urlsafe_b64decode((folder / "partition.metadata").read_text().split()[-1] + "==")
        synced_end = marks[topic_id, int(partition)]
        if any(each.name == folder.name and int.from_bytes(each.batches[:8]) >= synced_end for each in journaled):
            removed[int(partition)] = synced_end
        with open(max(folder.glob("*.log")), "r+b") as segment:
            data, position = segment.read(), 0
            while position + 12 <= len(data):
                base, length = struct.unpack_from(">qi", data, position)
                if base >= synced_end:
                    segment.truncate(position + torn_bytes)
                    removed[int(partition)] = base
                    break
                position += 12 + length
    return removed
