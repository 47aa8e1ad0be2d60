"""The promise about stored data for the members of a cluster.

cluster.tar.xz holds the directories of a controller and of two brokers, which both have a replica of each partition.
Broker 1 led them until it was shut down. Broker 2, which has two log directories, then took over and was killed.
Since format version 4, each broker has a copy of the metadata, and broker 1 has the gap marker of stored_gap.py.
"""

import contextlib

from tests.compatibility import (
    stored_contents,
    stored_data,
    stored_gap,
    stored_metadata_copy,
    stored_security,
    stored_tokens,
)
from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_state import RecordingClient
from tests.e2e.case import expect, expect_equal
from tests.support import metrics
from tests.support.cluster import Cluster

# This topic has min.insync.replicas=2, so broker 1 has remained an eligible leader replica. It is not in the state.
ELIGIBLE_TOPIC, ELIGIBLE_VALUES = "eligible", [b"one", b"two", b"three"]
_CONTROLLER_KEYS = (*stored_security.SETTINGS, "delegation.token.", "remote.log.storage.system.enable")


def cluster_in(work_dir, settings, session_ms):
    """Returns the cluster, which has not started."""
    shared = {key: value for key, value in settings.items() if key.startswith(_CONTROLLER_KEYS)}
    options = {"controller_overrides": shared, "session_ms": session_ms}
    cluster = Cluster(work_dir, ["pelton", "pelton"], settings, **options)
    second = cluster.brokers[2]
    second.overrides["log.dirs"] = f"{second.data_dir},{second.data_dir}2"
    return cluster


def await_all_led_by(cluster, node):
    for topic in cluster.metadata(None, node)["Topics"]:
        for row in topic["Partitions"]:
            cluster.await_leader(topic["Name"], node.id, row["PartitionIndex"], seen_by=[node.id])


def check_archive(archive, work_dir, restore_controller=False):
    """Each broker serves the whole state from its own files, and the two replicate again.

    With `restore_controller`, the controller loses its directory and gets the metadata copy of broker 2."""
    state = stored_data.unpack(archive, work_dir, power_loss=True)
    # Broker 2 is not fenced in its own copy, so a restored controller first waits for the end of its session.
    session_ms = 9000 if restore_controller else 60_000
    with contextlib.closing(cluster_in(work_dir, state.settings, session_ms)) as cluster:
        first, second = cluster.brokers.values()
        if state.format_version >= 4:
            stored_contents.check_cluster(state, cluster)
            stored_gap.return_segment(work_dir)
            for node in (first, second):
                stored_metadata_copy.restore(cluster, node, work_dir / f"restored-from-{node.id}")
        if restore_controller:
            cluster.controllers[0].wipe()
            stored_metadata_copy.restore(cluster, second, cluster.controllers[0].data_dir)
        listener = stored_security.ScramListener(second)
        stored_bytes = sum(path.stat().st_size for path in first.data_dir.glob("*[0-9]/*.log"))
        cluster.controllers[0].launch()

        # The controller elects broker 1 only if it proves its clean shutdown. Its high watermark cannot advance now.
        first.start()
        cluster.await_leader(ELIGIBLE_TOPIC, first.id)
        expect_equal(cluster.read(ELIGIBLE_TOPIC), ELIGIBLE_VALUES, "records up to the stored high watermark")
        cluster.delete_topic(ELIGIBLE_TOPIC)

        second.start(listener.settings)
        if state.format_version >= 4:
            stored_gap.await_repair(cluster, first)
            cluster.delete_topic(stored_gap.TOPIC)
        await_all_led_by(cluster, second)
        cluster.await_in_sync()
        # Broker 1 lacks only the last writes. A broker that discarded its replicas would pass the comparison too.
        copied = metrics.value(first, "kafka_replication_in_bytes_total")
        expect(0 < copied < stored_bytes / 4, f"broker 1 had {stored_bytes} bytes and copied {copied}")
        with second.connect() as connection:
            compare(connection, state, second.id)
            stored_data.extend(RecordingClient(connection, state, [second.id, first.id]), "after-the-upgrade")
        listener.log_in(state.users)
        stored_tokens.compare(listener, state)

        cluster.await_in_sync()
        second.stop()
        await_all_led_by(cluster, first)
        with first.connect() as connection:
            compare(connection, state)
