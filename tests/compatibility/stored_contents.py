"""Checks that an unpacked archive has the files that format version 4 has added.

Several of them depend on timing, and a broker opens a directory without them too. write_stored_data therefore runs
these checks before it saves an archive, and each case runs them before it starts a broker.
"""

from tests.compatibility import stored_gap, stored_journals, stored_metadata_copy, stored_owner, stored_tiering
from tests.e2e.case import expect, expect_equal


def _expect_caches(log_dir):
    """A broker may discard these files, but they must not change what it serves."""
    expect(stored_tiering.snapshots(log_dir), f"{log_dir} has no snapshot of __remote_log_metadata")
    expect((log_dir / "verifier-checkpoint").exists(), f"{log_dir} has no checkpoint of the verifier")


def check_single_node(state, work_dir):
    data_dir, killed = work_dir / "data", bool(state.synced_sizes)
    _expect_caches(data_dir)
    stored_owner.expect_owned(work_dir, released=not killed)
    versions = [int.from_bytes(path.read_bytes()[:2]) for path in stored_tiering.backups(work_dir)]
    expect_equal([version >= 2 for version in versions], [True], "whether each backup lists its segments")
    if killed:
        stored_journals.expect_shared(state, data_dir)


def check_cluster(cluster):
    stored_gap.expect_marker(cluster.brokers[1])
    for node in cluster.brokers.values():
        _expect_caches(node.log_dirs()[0])
    first, second = map(stored_metadata_copy.end_offset, cluster.brokers.values())
    expect(first <= second, f"the metadata copy of broker 2 ends at {second}, before that of broker 1 at {first}")
