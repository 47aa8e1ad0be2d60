"""The promise about backups: this version restores a single node from the object store that a release wrote."""

import shutil

from tests.compatibility import stored_contents, stored_data, stored_owner, stored_tiering
from tests.e2e.case import expect
from tests.support import brokers, kafka_codec, log_tool, tiered


def check_restore(archive, work_dir):
    state = stored_data.unpack(archive, work_dir)
    data_dir, properties = work_dir / "data", work_dir / "restore.properties"
    owner = None
    if state.format_version >= 4:
        stored_contents.check_single_node(state, work_dir)
        owner = stored_owner.read(work_dir)
    shutil.rmtree(data_dir)
    brokers.write_properties(properties, brokers.COMMON | state.settings | {"log.dirs": data_dir})
    if state.format_version >= 4:
        _expect_missing_segment_is_noticed(work_dir, properties)
    log_tool.run("restore", properties, "--execute")
    _lose_local_records(state)
    _lose_coordinator_state(state)
    stored_data.check_directory(state, work_dir)
    if owner:
        record = stored_owner.read(work_dir)
        expect(record.generation > owner.generation, f"the restored node has not taken the store over: {record}")


def _expect_missing_segment_is_noticed(work_dir, properties):
    """Only the backup's list of segments reveals that the last one of a partition is missing."""
    store = work_dir / stored_tiering.STORE
    last = tiered.objects(store, "tiered", ".log")[-1]
    objects = {path: path.read_bytes() for path in last.parent.glob(f"{last.stem}.*")}
    for path in objects:
        path.unlink()
    log_tool.run("restore", properties, code=log_tool.DAMAGE)
    for path, content in objects.items():
        path.write_bytes(content)


def _lose_local_records(state):
    """A tiered partition ends with its last uploaded segment. Any other is empty, and continues at its end."""
    for topic in state.topics.values():
        for log in topic["partitions"]:
            if end := log.get("local_start"):
                kept = [batch for batch in log["batches"] if kafka_codec.read_batch(bytes.fromhex(batch))["base"] < end]
                log.update(end=end, batches=kept)
            else:
                log.update(start=log["end"], batches=[])
                log.pop("aborted", None)


def _lose_coordinator_state(state):
    """Groups keep only their offsets, which move into the restored range. Producer ids remain used."""
    state.producers = [each | {"batches": []} for each in (*state.producers, *state.transactions.values())]
    state.transactions, state.share_groups = {}, {}
    for group_id, group in state.groups.items():
        for name, committed in group["offsets"].items():
            topic, partition = name.split("/")
            log = state.topics[topic]["partitions"][int(partition)]
            if not log["start"] <= committed[0] <= log["end"]:
                committed[:2] = min(max(committed[0], log["start"]), log["end"]), -1
        state.groups[group_id] = {"protocol_type": "", "generation": 0, "member": None, "offsets": group["offsets"]}
