"""Records and compares the transactions of a StoredState, in versions 1 and 2 of the transaction protocol."""

from tests.compatibility.stored_state import await_coordinator
from tests.e2e.case import expect_equal
from tests.support import kafka_codec, transactional
from tests.support.hand_made import TRANSACTIONAL

_TIMEOUT_MS = 900_000
# The version of each request tells the broker which version of the transaction protocol the client uses.
_REQUEST_VERSIONS = {
    1: {"Produce": 11, "TxnOffsetCommit": 4, "EndTxn": 4},
    2: {"Produce": 12, "TxnOffsetCommit": 5, "EndTxn": 5},
}


class Transaction:
    """Continues with a transactional id of the state. Each method changes the broker and the state."""

    def __init__(self, client, name):
        self._client, self._stored = client, client.state.transactions[name]
        self._versions = _REQUEST_VERSIONS[self._stored["version"]]
        self._producer = transactional.Producer(transactional.checked_calls(client.connection), name)
        self._producer.id, self._producer.epoch = self._stored["id"], self._stored["epoch"]

    @classmethod
    def create(cls, client, name, version):
        transactional.wait_for_transaction_coordinators(client.connection)
        producer = transactional.Producer(transactional.checked_calls(client.connection), name)
        producer.init(TransactionTimeoutMs=_TIMEOUT_MS)
        identity = {"id": producer.id, "epoch": producer.epoch, "version": version}
        client.state.transactions[name] = identity | {"state": "Empty", "batches": [], "offsets": [], "sequences": {}}
        return cls(client, name)

    def produce(self, topic, records, timestamp=None):
        stored, producer = self._stored, self._producer
        if stored["version"] == 1:
            producer.add_partitions({topic: [0]})

        def send(_topic_id, partition, batch):
            data = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": batch}]}]
            request = {"TransactionalId": producer.name, "Acks": -1, "TimeoutMs": 30_000, "TopicData": data}
            return producer.call("Produce", self._versions["Produce"], request)["Responses"][0]["PartitionResponses"][0]

        sequence = stored["sequences"].get(topic, 0)
        fields = {"producer_id": producer.id, "producer_epoch": producer.epoch, "sequence": sequence}
        offset, _ = self._client.produce(topic, 0, records, timestamp, send, attributes=TRANSACTIONAL, **fields)
        _log(self._client.state, topic).setdefault("aborted", [])
        stored["sequences"][topic] = sequence + len(records)
        stored["batches"].append([topic, offset])
        stored["state"] = "Ongoing"
        return self

    def commit_offset(self, group_id, topic, offset):
        """The group must exist and have no member."""
        if self._stored["version"] == 1:
            self._producer.add_offsets(group_id)
        self._producer.commit_offsets(group_id, topic, {0: offset}, self._versions["TxnOffsetCommit"])
        self._stored["offsets"].append([group_id, topic, offset])
        return self

    def end(self, commit):
        stored, state = self._stored, self._client.state
        self._producer.end(commit, self._versions["EndTxn"])
        transactional.wait_until_ended(self._client.connection, self._producer.name)
        for topic in {topic for topic, _ in stored["batches"]}:
            _log(state, topic)["end"] += 1  # The marker has an offset.
        if commit:
            for group_id, topic, offset in stored["offsets"]:
                state.groups[group_id]["offsets"][f"{topic}/0"] = [offset, 0, ""]
        else:
            for topic, offset in stored["batches"]:
                _log(state, topic)["aborted"].append(offset)
        if self._producer.epoch != stored["epoch"]:
            stored.update(epoch=self._producer.epoch, sequences={})
        stored.update(state="CompleteCommit" if commit else "CompleteAbort", batches=[], offsets=[])
        return self


def _log(state, topic):
    return state.topics[topic]["partitions"][0]


def compare(connection, state):
    for name, stored in state.transactions.items():
        transactional.wait_until_ended(connection, name)
        row = transactional.describe(connection, name)
        served = (row["ProducerId"], row["ProducerEpoch"], row["TransactionState"], row["TransactionTimeoutMs"])
        expect_equal(served, (stored["id"], stored["epoch"], stored["state"], _TIMEOUT_MS), f"transaction {name}")
        topics = {topic for topic, _ in stored["batches"]} | ({"__consumer_offsets"} if stored["offsets"] else set())
        expect_equal({each["Topic"] for each in row["Topics"]}, topics, f"topics in transaction {name}")
        for group_id, topic, _ in stored["offsets"]:
            await_coordinator(connection, group_id)
            stable = transactional.stable_offsets(connection, group_id, topic, [0])
            expect_equal(stable, [None], f"stable offset of {group_id} while {name} is open")
    for topic in state.topics:
        if "aborted" in _log(state, topic):
            _compare_committed_records(connection, state, topic)


def _compare_committed_records(connection, state, topic):
    log = _log(state, topic)
    pending = [offset for each in state.transactions.values() for name, offset in each["batches"] if name == topic]
    stable_end = min(pending, default=log["end"])
    batches = (kafka_codec.read_batch(bytes.fromhex(batch)) for batch in log["batches"])
    visible = (batch for batch in batches if batch["base"] < stable_end and batch["base"] not in log["aborted"])
    written = [record[3:5] for batch in visible for record in batch["records"]]
    served = transactional.read_committed(connection, state.topic_id(topic))
    expect_equal(served, written, f"committed records of {topic}")
