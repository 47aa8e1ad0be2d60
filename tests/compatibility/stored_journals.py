"""Reads and changes commit journals, in the format of storage/format/journal_file.h."""

import base64
import dataclasses
import struct

from tests.e2e.case import expect, expect_equal
from tests.support import journals, kafka_codec

# Up to 0.3.0, only more than 4 shards share journals. The topic has one partition on each shard.
SHARDS, TOPIC = 8, "on-every-shard"
BEGINS_SEGMENT, BEGINS_LOG = 1, 2
_BLOCK = 4096
# The fields are the magic, the version and the generation.
_CONTROL = struct.Struct(">4x4sH16xQ")
_VERSION_POSITION = 8
# Since version 5, the first void sequence follows the first live one, and a round's header ends with the first sequence
# that had not been acknowledged.
_SEQUENCES, _SEQUENCES_POSITION = struct.Struct(">QQ"), 42
# The fields are the magic and the length.
_ROUND = struct.Struct(">4x4s24xI")
# The fields are half of the topic id, the segment's base offset, the position in it, and the lengths of the batches and
# of the partition directory's name. A release has the same size and no name, and begins with its log key and offset.
_ENTRY = struct.Struct(">Q8xqIIB")
_OFFSET_POSITION = 16
# Since version 3 of the journal, the top bits of the position and of the batches' length are flags.
_FLAG = 1 << 31
# A release with this offset ends the entries of a log that was deleted or loaded again.
_ALL_OFFSETS = 2**63 - 1


@dataclasses.dataclass(frozen=True)
class Entry:
    name: str  # This is the partition's directory.
    segment: int
    position: int
    begins: int


@dataclasses.dataclass(frozen=True)
class Release:
    key: int
    offset: int
    start: int  # The release starts this many bytes after the header of its round.


def _parse(entries, kind):
    """Yields the items of a round that are of the class `kind`."""
    start = 0
    while start < len(entries):
        key, offset, position, length, name_bytes = _ENTRY.unpack_from(entries, start)
        name = entries[start + _ENTRY.size :][:name_bytes].decode()
        begins = position // _FLAG + length // _FLAG
        item = Entry(name, offset, position % _FLAG, begins) if name else Release(key, offset, start)
        if isinstance(item, kind):
            yield item
        start += _ENTRY.size + name_bytes + length % _FLAG


def live_entries(journal):
    """Returns the entries of the live rounds, including those that a release has ended."""
    return [item for entries in journals.live_rounds(journal.read_bytes()) for item in _parse(entries, Entry)]


def releases(journal):
    return [item for entries in journals.live_rounds(journal.read_bytes()) for item in _parse(entries, Release)]


def released_end(folder):
    """Returns the offset up to which a release shows that the log in this directory was synced."""
    topic_id = base64.urlsafe_b64decode((folder / "partition.metadata").read_text().split()[-1] + "==")
    key = 0xCBF29CE484222325  # The log key is the 64-bit FNV-1a hash.
    for byte in topic_id + folder.name.encode():
        key = (key ^ byte) * 0x100000001B3 % 2**64
    found = (release for journal in journals.live(folder.parent) for release in releases(journal))
    return max((each.offset for each in found if each.key == key and each.offset != _ALL_OFFSETS), default=0)


def whole_size(segment):
    """Returns the size of the segment together with the batches that only a journal has."""
    index = sorted(segment.parent.glob("*.log")).index(segment)
    return len(journals.stored_segments(segment.parent)[index])


def _newer_control_block(data):
    blocks = {start: _CONTROL.unpack_from(data, start) for start in (0, _BLOCK)}
    return max((generation, start) for start, (magic, _, generation) in blocks.items() if magic == b"PJCB")[1]


def version(journal):
    data = journal.read_bytes()
    return _CONTROL.unpack_from(data, _newer_control_block(data))[1]


def live_and_void_sequences(journal):
    data = journal.read_bytes()
    return _SEQUENCES.unpack_from(data, _newer_control_block(data) + _SEQUENCES_POSITION)


def _rounds(data):
    """Yields the position and the length of each round."""
    for start in range(2 * _BLOCK, len(data), _BLOCK):
        magic, length = _ROUND.unpack_from(data, start)
        if magic == b"PJRD":
            yield start, length


def _seal(data, start, length):
    struct.pack_into(">I", data, start, kafka_codec.crc32c(bytes(data[start + 4 : start + length])))


def set_version(journal, number):
    data = bytearray(journal.read_bytes())
    for start in (0, _BLOCK):
        if _CONTROL.unpack_from(data, start)[0] == b"PJCB":
            struct.pack_into(">H", data, start + _VERSION_POSITION, number)
            _seal(data, start, _BLOCK)
    journal.write_bytes(data)


def void_releases(journal):
    """Gives each release the offset 0, so that it ends no entry."""
    data, header = bytearray(journal.read_bytes()), journals.round_header_size(version(journal))
    for start, length in _rounds(data):
        for release in _parse(data[start + header : start + length], Release):
            struct.pack_into(">q", data, start + header + release.start + _OFFSET_POSITION, 0)
        _seal(data, start, length)
    journal.write_bytes(data)


def void_live_rounds(journal):
    live_from, _ = live_and_void_sequences(journal)
    data = bytearray(journal.read_bytes())
    for start in (0, _BLOCK):
        _SEQUENCES.pack_into(data, start + _SEQUENCES_POSITION, live_from, live_from)
        _seal(data, start, _BLOCK)
    journal.write_bytes(data)


def damage_first_live_round(journal):
    data = bytearray(journal.read_bytes())
    data[data.index(next(journals.live_rounds(bytes(data))))] ^= 1
    journal.write_bytes(data)


def forget_acknowledgements(journal):
    """Makes each round claim that no earlier one had been acknowledged when it started."""
    data = bytearray(journal.read_bytes())
    for start, length in _rounds(data):
        struct.pack_into(">Q", data, start + _ROUND.size, 0)
        _seal(data, start, length)
    journal.write_bytes(data)


def expect_shared(state, data_dir):
    """Fails unless a power loss leaves records of at least two shards only in one journal."""
    shards = int(state.settings["pelton.shards"])
    expect_equal(len(state.topics[TOPIC]["partitions"]), shards, f"partitions of {TOPIC}")
    cut = {name.split("/")[-2] for name in state.synced_sizes} & {f"{TOPIC}-{index}" for index in range(shards)}
    held = [sorted({entry.name for entry in live_entries(path)} & cut) for path in journals.live(data_dir)]
    expect(any(len(names) > 1 for names in held), f"no journal has unsynced records of several shards: {held}")
