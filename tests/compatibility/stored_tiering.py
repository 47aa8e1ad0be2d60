"""Records the tiered topics of a StoredState. Their object store is a directory of the archive."""

from tests.e2e.case import await_equal, await_that
from tests.support import tiered

STORE = "store"


def store_setting(work_dir):
    """Returns the setting that names the unpacked store, if the archive has one."""
    return {"rsm.config.storage.root": work_dir / STORE} if (work_dir / STORE).exists() else {}


def offload(client, topic):
    """Appends a batch that needs a segment of its own, and waits until all earlier records are only in the store."""
    offset, _ = client.produce(topic, 0, [(b"local", b"x" * 930, ())])
    client.state.topics[topic]["partitions"][0]["local_start"] = offset
    await_equal(lambda: _local_start(client.connection, topic), offset, f"local start of {topic}")


def backups(work_dir):
    return list((work_dir / STORE).glob(f"pelton-backup/{'?' * 22}"))


def snapshots(log_dir):
    """Returns the snapshots of the partitions of __remote_log_metadata."""
    return list(log_dir.glob("pelton-remote-metadata.[0-9]"))


def await_backup(work_dir):
    """Waits for a backup that began after this call. The first new one may have begun earlier."""
    versions = set()

    def is_fresh():
        versions.update(path.read_bytes() for path in backups(work_dir))
        return len(versions) >= 3

    await_that(is_fresh, "the broker writes no backups")


def await_remote_records(connection, state, topic):
    """Waits until the broker has loaded the topic's remote segments and has no local copy of them."""
    log, topic_id = state.topics[topic]["partitions"][0], state.topic_id(topic)
    await_equal(lambda: connection.fetch(topic_id, 0, log["start"])["ErrorCode"], 0, f"error code of fetching {topic}")
    await_equal(lambda: _local_start(connection, topic), log["local_start"], f"local start of {topic}")


def _local_start(connection, topic):
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": tiered.EARLIEST_LOCAL}]}]
    response = connection.call("ListOffsets", 8, {"ReplicaId": -1, "Topics": topics})
    return response["Topics"][0]["Partitions"][0]["Offset"]
