"""Shows that the archive of a killed node has a journal with live entries of several shards.

This module reads the journals by itself, in the format of storage/format/journal_file.h.
"""

import struct

from tests.e2e.case import expect, expect_equal
from tests.support import journals

# Up to 0.3.0, only more than 4 shards share journals. The topic has one partition on each shard.
SHARDS, TOPIC = 8, "on-every-shard"
# The fields are the lengths of the batches and of the partition directory's name.
_ENTRY = struct.Struct(">28xIB")
# Since version 3 of the journal, the top bit of the batches' length is a flag.
_LENGTH_MASK = 0x7FFFFFFF


def _live_partitions(journal):
    """Returns the names of the partition directories for which the journal has live entries."""
    names = set()
    for entries in journals.live_rounds(journal.read_bytes()):
        position = 0
        while position < len(entries):
            batch_bytes, name_bytes = _ENTRY.unpack_from(entries, position)
            position += _ENTRY.size
            names.add(entries[position : position + name_bytes].decode())
            position += name_bytes + (batch_bytes & _LENGTH_MASK)
    return names


def expect_shared(state, data_dir):
    """Fails unless a power loss leaves records of at least two shards only in one journal."""
    shards = int(state.settings["pelton.shards"])
    expect_equal(len(state.topics[TOPIC]["partitions"]), shards, f"partitions of {TOPIC}")
    cut = {name.split("/")[-2] for name in state.synced_sizes} & {f"{TOPIC}-{index}" for index in range(shards)}
    held = [sorted(_live_partitions(journal) & cut) for journal in journals.live(data_dir)]
    expect(any(len(names) > 1 for names in held), f"no journal has unsynced records of several shards: {held}")
