"""The commit journals of a log directory, seen from outside, and the effect of a power loss on its segments."""

import base64
import re
import struct

from tests.e2e.case import expect
from tests.support import kafka_codec

_MARK = struct.Struct(">16siqI")  # See storage/format/durable_marks.h.
# See storage/format/journal_file.h.
_BLOCK = 4096
# The fields are the CRC, the magic, the version, the journal's id, the generation and the first live sequence.
_CONTROL = struct.Struct(">I4sH16sQ8xQ")
# The fields are the CRC, the magic, the journal's id, the sequence and the length.
_ROUND = struct.Struct(">I4s16sQI")
# The fields are the lengths of the batches and of the partition directory's name.
_ENTRY = struct.Struct(">28xIB")


def round_header_size(version):
    return _ROUND.size + (8 if version >= 5 else 0)


def live(data_dir):
    return sorted(path for path in data_dir.glob(".journal.*") if re.fullmatch(r"\.journal\.[0-9a-f]{16}", path.name))


def set_aside(data_dir):
    return sorted(data_dir.glob(".journal.*.unreplayed"))


def live_rounds(data):
    """Yields the bytes of the entries in each live round."""
    controls = []
    for start in (0, _BLOCK):
        crc, magic, version, journal_id, generation, live_from = _CONTROL.unpack_from(data, start)
        if magic == b"PJCB" and crc == kafka_codec.crc32c(data[start + 4 : start + _BLOCK]):
            controls.append((generation, version, journal_id, live_from))
    expect(controls, "a journal has no control block")
    _, version, journal_id, live_from = max(controls)
    for start in range(2 * _BLOCK, len(data), _BLOCK):
        crc, magic, owner, sequence, length = _ROUND.unpack_from(data, start)
        is_live = (magic, owner) == (b"PJRD", journal_id) and sequence >= live_from
        if is_live and crc == kafka_codec.crc32c(data[start + 4 : start + length]):
            yield data[start + round_header_size(version) : start + length]


def are_empty(data_dir):
    """Returns whether a checkpoint has released every entry, as it does after 1 to 2 s without appends."""
    return not any(any(live_rounds(path.read_bytes())) for path in live(data_dir))


def hold(data_dir, *values):
    """Returns whether each of the byte strings is in a live journal."""
    contents = [path.read_bytes() for path in live(data_dir)]
    return all(any(value in content for content in contents) for value in values)


def _journaled_partitions(data_dir):
    """Returns the base offsets of the live entries of each partition directory."""
    bases = {}
    for entries in (each for path in live(data_dir) for each in live_rounds(path.read_bytes())):
        start = 0
        while start < len(entries):
            length, name_bytes = _ENTRY.unpack_from(entries, start)
            start += _ENTRY.size + name_bytes
            if name_bytes:
                name, base = entries[start - name_bytes : start].decode(), int.from_bytes(entries[start : start + 8])
                bases.setdefault(name, set()).add(base)
            start += length % 2**31
    return bases


def cut_unsynced_tails(data_dir, topic, torn_bytes=0):
    """Removes from each partition of a killed broker what it has not synced in the segments, as a power loss may.
    The first `torn_bytes` of it stay. Returns {partition: first removed offset} of the partitions that lost a batch,
    also from memory."""
    marks = {}
    for path in data_dir.glob(".durable-offsets-*"):
        for topic_id, partition, offset, _ in _MARK.iter_unpack(path.read_bytes()):
            marks[topic_id, partition] = max(offset, marks.get((topic_id, partition), 0))
    removed, journaled = {}, _journaled_partitions(data_dir)
    for folder in data_dir.glob(f"{topic}-[0-9]*"):
        partition = folder.name.removeprefix(f"{topic}-")
        if not partition.isdigit():
            continue
        topic_id = base64.urlsafe_b64decode((folder / "partition.metadata").read_text().split()[-1] + "==")
        synced_end = marks[topic_id, int(partition)]
        if any(base >= synced_end for base in journaled.get(folder.name, ())):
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
