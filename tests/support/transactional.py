"""A transactional producer and a read_committed reader on a raw connection."""

import struct
import time

from tests.support import kafka_codec
from tests.support.hand_made import ABORT, CONTROL, TRANSACTIONAL

# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
NOT_READY = {14, 15, 16}
CONCURRENT_TRANSACTIONS = 51
READ_COMMITTED = 1


def retry(request, is_final, seconds=60):
    """Repeats request() until is_final() accepts the response or the time is over. Returns the last response."""
    end = time.monotonic() + seconds
    while not is_final(response := request()) and time.monotonic() < end:
        time.sleep(0.01)
    return response


def error_codes(response):
    """Returns the set of error codes at every depth of a response, without 0."""
    if isinstance(response, list):
        return {code for element in response for code in error_codes(element)}
    if not isinstance(response, dict):
        return set()
    own = {value for name, value in response.items() if name.endswith("ErrorCode") and value}
    return own | error_codes(list(response.values()))


def call_when_ready(connection, api, version, body):
    """Repeats a request while its coordinator is loading."""
    return retry(
        lambda: connection.call(api, version, body, fit=True), lambda response: not error_codes(response) & NOT_READY
    )


def wait_for_transaction_coordinators(connection):
    """Has __transaction_state created, and waits until all its partitions are loaded."""
    for api, version, body in (
        ("FindCoordinator", 4, {"KeyType": 1, "CoordinatorKeys": ["any"]}),
        ("DescribeTransactions", 0, {"TransactionalIds": [f"is-there-{number}" for number in range(64)]}),
        ("InitProducerId", 4, {"TransactionalId": None}),
    ):
        if errors := error_codes(call_when_ready(connection, api, version, body)) & NOT_READY:
            raise AssertionError(f"the transaction coordinators do not respond to {api}: {errors}")


class Producer:
    """Builds the requests of one transactional id, and tracks its producer id, epoch and sequences.

    `call(api, version, body)` sends a request and returns the response. Keyword arguments replace request fields."""

    def __init__(self, call, name):
        self.call, self.name = call, name
        self.id = self.epoch = -1
        self._sequences = {}

    def identity(self):
        return {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}

    def init(self, version=5, **fields):
        body = {"TransactionalId": self.name, "TransactionTimeoutMs": 600_000}
        return self._adopt(self.call("InitProducerId", version, body | fields))

    def add_partitions(self, topics, version=3, **fields):
        """`topics` maps names to lists of partitions."""
        body = self.identity() | {"Topics": [{"Name": name, "Partitions": rows} for name, rows in topics.items()]}
        body |= fields
        if version >= 4:
            return self.call("AddPartitionsToTxn", version, {"Transactions": [body]})
        return self.call("AddPartitionsToTxn", version, {f"V3AndBelow{name}": value for name, value in body.items()})

    def add_offsets(self, group, version=4, **fields):
        return self.call("AddOffsetsToTxn", version, self.identity() | {"GroupId": group} | fields)

    def commit_offsets(self, group, topic, offsets, version=5, **fields):
        """`topic` is a name, or an id from version 6 on. `offsets` maps partitions to offsets."""
        rows = [
            {"PartitionIndex": partition, "CommittedOffset": offset, "CommittedLeaderEpoch": 0, "CommittedMetadata": ""}
            for partition, offset in offsets.items()
        ]
        topics = [{"TopicId" if isinstance(topic, bytes) else "Name": topic, "Partitions": rows}]
        return self.call("TxnOffsetCommit", version, self.identity() | {"GroupId": group, "Topics": topics} | fields)

    def produce(self, topic, partition, value=b"v", version=12, transactional_id=None, **batch_fields):
        """`topic` is a name, or an id from version 13 on. Keyword arguments replace fields of the batch."""
        key = (self.id, self.epoch, topic, partition)
        fields = {"producer_id": self.id, "producer_epoch": self.epoch, "sequence": self._sequences.get(key, 0)}
        fields |= {"attributes": TRANSACTIONAL, "timestamp": int(time.time() * 1000)} | batch_fields
        rows = [{"Index": partition, "Records": kafka_codec.batch([(None, value)], **fields)}]
        topics = [{"TopicId" if isinstance(topic, bytes) else "Name": topic, "PartitionData": rows}]
        body = {"TransactionalId": transactional_id or self.name, "Acks": -1, "TimeoutMs": 10000, "TopicData": topics}
        response = self.call("Produce", version, body)
        if not error_codes(response) and not batch_fields:
            self._sequences[key] = fields["sequence"] + 1
        return response

    def end(self, commit, version=5, **fields):
        return self._adopt(self.call("EndTxn", version, self.identity() | {"Committed": commit} | fields))

    def _adopt(self, response):
        if response.get("ErrorCode") == 0 and "ProducerId" in response:
            self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]
        return response


def checked_calls(connection):
    """Returns a `call` for Producer that retries as a client does, and fails on any other error."""

    def call(api, version, body):
        response = retry(
            lambda: connection.call(api, version, body, fit=True),
            lambda response: not error_codes(response) & {*NOT_READY, CONCURRENT_TRANSACTIONS},
        )
        if error_codes(response):
            raise AssertionError(f"{api} v{version} {body}: {response}")
        return response

    return call


def describe(connection, name):
    return call_when_ready(connection, "DescribeTransactions", 0, {"TransactionalIds": [name]})["TransactionStates"][0]


def wait_until_ended(connection, name):
    """Waits until the markers of a transaction are written, which may be after the response to EndTxn."""
    described = retry(lambda: describe(connection, name), lambda row: not row["TransactionState"].startswith("Prepare"))
    if described["TransactionState"].startswith("Prepare"):
        raise AssertionError(f"the transaction does not end: {described}")


def abort_one(connection, topic, partitions):
    """Writes a record and an abort marker to each of these partitions."""
    wait_for_transaction_coordinators(connection)
    producer = Producer(checked_calls(connection), f"abort in {topic}")
    producer.init()
    for partition in partitions:
        producer.produce(topic, partition)
    producer.end(commit=False)
    wait_until_ended(connection, producer.name)


def stable_offsets(connection, group, topic, partitions):
    """Returns a group's committed offsets. A partition with a pending offset gives None."""
    body = {"GroupId": group, "RequireStable": True, "Topics": [{"Name": topic, "PartitionIndexes": list(partitions)}]}
    response = call_when_ready(connection, "OffsetFetch", 7, body)
    if error_codes(response) - {88}:  # 88 is UNSTABLE_OFFSET_COMMIT.
        raise AssertionError(f"OffsetFetch of {group}: {response}")
    rows = sorted(response["Topics"][0]["Partitions"], key=lambda row: row["PartitionIndex"])
    return [None if row["ErrorCode"] else row["CommittedOffset"] for row in rows]


def has_open_transaction(connection, topic_id, partition=0):
    fetched = connection.fetch(topic_id, partition, 0, max_wait=0, isolation=READ_COMMITTED)
    return fetched["ErrorCode"] != 0 or fetched["LastStableOffset"] != fetched["HighWatermark"]


def read_committed(connection, topic_id, partition=0):
    """Returns the (key, value) pairs that a read_committed consumer sees. Like a consumer, it relies on the broker's
    list of aborted transactions."""
    records, offset = [], 0
    while True:
        fetched = connection.fetch(topic_id, partition, offset, max_wait=0, isolation=READ_COMMITTED)
        if fetched["ErrorCode"]:
            raise AssertionError(f"fetch from offset {offset}: {fetched}")
        if not fetched["Records"]:
            return records
        upcoming = sorted((row["FirstOffset"], row["ProducerId"]) for row in fetched["AbortedTransactions"] or [])
        aborting = set()
        for batch in whole_batches(fetched["Records"]):
            offset, producer = batch["base"] + batch["last delta"] + 1, batch["producer"][0]
            while upcoming and upcoming[0][0] < offset:
                aborting.add(upcoming.pop(0)[1])
            if batch["attributes"] & CONTROL:
                if batch["records"][0][3] == struct.pack(">hh", 0, ABORT):
                    aborting.discard(producer)
            elif not (batch["attributes"] & TRANSACTIONAL and producer in aborting):
                records += [record[3:5] for record in batch["records"]]


def whole_batches(data):
    position = 0
    while position + 12 + int.from_bytes(data[position + 8 : position + 12], "big") <= len(data):
        batch = kafka_codec.read_batch(data, position)
        yield batch
        position = batch["end"]
