"""The promise about stored data: this broker opens the data directories that earlier versions wrote.

Each archive in data/<version>/ holds data directories and the StoredState that was recorded while they were written.
This module checks those of a single node.
"""

import contextlib
import json
import os
import tarfile
from pathlib import Path

from tests.compatibility import (
    stored_contents,
    stored_journals,
    stored_owner,
    stored_share_groups,
    stored_streams_groups,
    stored_tiering,
    stored_tokens,
)
from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_security import ScramListener
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.compatibility.stored_transactions import Transaction
from tests.e2e.case import expect
from tests.support import brokers, journals
from tests.support.connection import Connection

ARCHIVES = Path(__file__).resolve().parent / "data"
STATE_FILE = "state.json"


def read_state(archive):
    with tarfile.open(archive) as files:
        return StoredState(**json.load(files.extractfile(STATE_FILE)))


def _written_size(state, segment):
    """Since format version 8, the last batches of a killed broker's segment may be only in a journal."""
    return stored_journals.whole_size(segment) if state.format_version >= 8 else segment.stat().st_size


def unpack(archive, work_dir, power_loss=False):
    """Returns the state. A power loss removes the bytes of the segments that the killed broker had not synced."""
    with tarfile.open(archive) as files:
        files.extractall(work_dir)
    state = read_state(archive)
    state.settings |= stored_tiering.store_setting(work_dir)
    if "pelton.remote.backup.enable" in state.settings:
        # The archive's backup is dated in the future, so its writer counts as running until an interval has passed.
        state.settings["pelton.remote.backup.interval.ms"] = 1000
    if power_loss:
        for name, size in state.synced_sizes.items():
            expect(_written_size(state, work_dir / name) > size, f"{name} has no unsynced bytes")
            os.truncate(work_dir / name, size)
    return state


def check_archive(archive, work_dir, power_loss=False):
    state, owner = unpack(archive, work_dir, power_loss), None
    if state.format_version >= 4:
        stored_contents.check_single_node(state, work_dir)
        owner = stored_owner.read(work_dir)
    check_directory(state, work_dir)
    if owner:
        stored_owner.expect_claimed_again(work_dir, owner)


def check_directory(state, work_dir):
    """Compares the opened directory, then extends it and compares it again after a crash and after a clean stop."""
    with contextlib.closing(brokers.Pelton(work_dir)) as broker:
        listener = ScramListener(broker)
        broker.start(state.settings | listener.settings)
        for stop in (broker.kill9, broker.stop):
            with Connection(broker.port) as connection:
                compare(connection, state)
                extend(RecordingClient(connection, state), label=f"before-{stop.__name__}")
            listener.log_in(state.users)
            stored_tokens.compare(listener, state)
            stop()
            broker.start()
        with Connection(broker.port) as connection:
            compare(connection, state)


def check_power_loss(archive, work_dir):
    """Acknowledged records that exist only in the journals return. As a control, they are lost without the journals."""
    check_archive(archive, work_dir, power_loss=True)

    state = unpack(archive, work_dir / "control", power_loss=True)
    with contextlib.closing(brokers.Pelton(work_dir / "control")) as broker:
        for journal in journals.live(broker.data_dir):
            journal.unlink()
        with Connection(broker.start(state.settings).port) as connection:
            folders = (Path(name).parent.name.rpartition("-") for name in state.synced_sizes)
            cut = [(topic, int(partition)) for topic, _, partition in folders if topic in state.topics]
            expect(cut, "the power loss has cut only internal topics")
            for topic, partition in cut:
                log = state.topics[topic]["partitions"][partition]
                end = connection.fetch(state.topic_id(topic), partition, log["start"], max_wait=0)["HighWatermark"]
                expect(0 <= end < log["end"], f"{topic}-{partition} ends at {end} of {log['end']} without the journals")


def extend(client, label):
    """Continues everything that the state holds: logs, producers, transactions and groups."""
    state = client.state
    # The key is new, so a further round of compaction cannot change what a compacted topic holds.
    records = [(label.encode(), b"appended", ())]
    client.create_topic(label)
    for topic, stored in state.topics.items():
        for partition in range(len(stored["partitions"])):
            client.produce(topic, partition, records)
        if "local_start" in stored["partitions"][0]:
            stored_tiering.offload(client, topic)
    for producer in state.producers:
        if producer["batches"]:
            client.produce_idempotently(producer, records)
    for number, (name, stored) in enumerate(state.transactions.items()):
        transaction = Transaction(client, name)
        if stored["state"] == "Ongoing":
            transaction.produce(stored["batches"][0][0], records).end(commit=number % 2 == 0)
        else:
            transaction.produce("transactional", records)
    for group_id, group in state.groups.items():
        if "subscription" in group:
            client.reconcile(group_id)
        elif "topology" in group:
            stored_streams_groups.heartbeat(client, group_id)
        client.commit(group_id, label, 0, 1)
    for group_id in state.share_groups:
        stored_share_groups.consume(client, group_id)

    highest_id = max(producer["id"] for producer in [*state.producers, *state.transactions.values()])
    new_id = client.new_producer(label)["id"]
    expect(new_id > highest_id, f"new producer id {new_id} is not above {highest_id}, which was already assigned")
