"""The promise about stored data: this broker opens the data directories that earlier versions wrote.

Each archive in data/<version>/ holds a data directory and the StoredState that was recorded while it was written.
"""

import json
import tarfile
from pathlib import Path

from tests.compatibility.stored_comparison import compare
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.e2e.case import expect
from tests.support import brokers
from tests.support.connection import Connection

ARCHIVES = Path(__file__).resolve().parent / "data"
STATE_FILE = "state.json"


def check_archive(archive, work_dir):
    """Compares the opened directory, then extends it and compares it again after a crash and after a clean stop."""
    with tarfile.open(archive) as files:
        files.extractall(work_dir)
    state = StoredState(**json.loads((work_dir / STATE_FILE).read_text()))
    broker = brokers.Pelton(work_dir)
    try:
        broker.start(state.settings)
        for stop in (broker.kill9, broker.stop):
            with Connection(broker.port) as connection:
                compare(connection, state)
                _extend(RecordingClient(connection, state), label=f"before-{stop.__name__}")
            stop()
            broker.start()
        with Connection(broker.port) as connection:
            compare(connection, state)
    finally:
        broker.close()


def _extend(client, label):
    state = client.state
    # The key is new, so a further round of compaction cannot change what a compacted topic holds.
    records = [(label.encode(), b"appended", ())]
    client.create_topic(label)
    for topic, stored in state.topics.items():
        for partition in range(len(stored["partitions"])):
            client.produce(topic, partition, records)
    for producer in state.producers:
        if producer["batches"]:
            client.produce_idempotently(producer, records)
    for group_id in state.groups:
        client.commit(group_id, label, 0, 1)

    highest_id = max(producer["id"] for producer in state.producers)
    new_id = client.new_producer(label)["id"]
    expect(new_id > highest_id, f"new producer id {new_id} is not above {highest_id}, which was already assigned")
