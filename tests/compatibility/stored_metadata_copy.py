"""The promise about metadata copies: this version restores a controller from the copies that a release wrote."""

import json
import struct

from tests.e2e.case import expect, expect_equal
from tests.support import kraft, processes
from tests.support.built import built

_FILE = "pelton-metadata-copy"
# The fields are the size of an entry's payload and its end offset. See broker/core/metadata/metadata_copy_file.h.
_ENTRY = struct.Struct(">4xIq12x")


def _copy_of(node):
    copies = [folder / _FILE for folder in node.log_dirs() if (folder / _FILE).exists()]
    expect_equal(len(copies), 1, f"copies of the metadata on {node.name}")
    return copies[0]


def end_offset(node):
    """Returns the offset at which the node's copy ends. The copy must have a snapshot and later changes."""
    data, position, offsets = _copy_of(node).read_bytes(), 0, []
    while position < len(data):
        size, offset = _ENTRY.unpack_from(data, position)
        offsets += [offset] if offset > 0 else []
        position += _ENTRY.size + size
    expect_equal(position, len(data), f"end of the last entry in the metadata copy of {node.name}")
    expect(len(offsets) > 1, f"the metadata copy of {node.name} has no change after its snapshot")
    return offsets[-1]


def restore(cluster, node, data_dir):
    """Creates a directory for the controller from the node's copy alone. The tool must replay all its entries."""
    kraft.format_static_controller(data_dir, cluster.id, cluster.controllers[0].id)
    words = ["log", "restore-metadata", data_dir, "--from", _copy_of(node), "--json"]
    result = json.loads(processes.run([built("tools/pelton-cli"), *words], timeout=60).stdout)
    expect_equal(result["offset"], end_offset(node), f"offset that was restored from the copy of {node.name}")
