"""What the scripts about transactions and about the groups with server-side assignors share."""

from tests.e2e.compare.session import fetch_body
from tests.support import transactional

# Assignments are computed within the heartbeat that needs them, so that every response is predictable.
OVERRIDES = {
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.assignor.offload.enable": "false",
    "group.consumer.max.size": "4",
    "group.share.assignment.interval.ms": "0",
    "group.share.assignor.offload.enable": "false",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "100",
}


def sort_numbers(value):
    """Sorts the lists of partition numbers in a response, because their order is not part of the protocol."""
    if isinstance(value, list) and all(isinstance(element, int) for element in value):
        value.sort()
    elif isinstance(value, (dict, list)):
        for element in value.values() if isinstance(value, dict) else value:
            sort_numbers(element)
    return value


class Producer(transactional.Producer):
    """A transactional producer whose requests are steps: `producer.step("label").end(True)`."""

    def __init__(self, s, name):
        super().__init__(self._record, name)
        self._s, self._label = s, "setup"

    def step(self, label):
        self._label = label
        return self

    def _record(self, api, version, body):
        label, self._label = f"{self.name}: {self._label}", "setup"
        response = self._s.call(label, api, version, body, fit=True)
        if api in ("EndTxn", "InitProducerId"):
            transactional.wait_until_ended(self._s.main, self.name)
        return response

    def describe(self, label):
        sort_numbers(self.step(label).call("DescribeTransactions", 0, {"TransactionalIds": [self.name]}))

    def wrong_identities(self):
        """Returns labelled request fields that do not match the coordinator's state. The epoch must be at least 2."""
        return (
            ("unknown id", {"TransactionalId": "never-initialized"}),
            ("empty id", {"TransactionalId": ""}),
            ("other producer", {"ProducerId": self.id + 100_000}),
            ("no producer", {"ProducerId": -1, "ProducerEpoch": -1}),
            ("old epoch", {"ProducerEpoch": self.epoch - 2}),
            ("future epoch", {"ProducerEpoch": self.epoch + 2}),
        )


def initialized(s, name, epoch=0):
    producer = Producer(s, name)
    for _ in range(epoch + 1):
        producer.init()
    return producer


def note_log(s, label, topic_id, partition=0):
    """Records the batches of a partition without their timestamps, and what a read_committed consumer gets."""
    batches = [
        {
            "offset": batch["base"],
            "attributes": batch["attributes"],
            "ProducerId": batch["producer"][0],
            "epoch and sequence": batch["producer"][1:],
            "keys": [record[3] for record in batch["records"]],
        }
        for batch in s.main.read_log(topic_id, partition)
    ]
    s.note(f"{label}: batches", batches)
    response = s.main.call("Fetch", 17, fetch_body([(topic_id, [(partition, 0, {})])], isolation=1))
    fetched = response["Responses"][0]["Partitions"][0]
    s.note(f"{label}: fetched", {name: value for name, value in fetched.items() if name != "Records"})
    s.note(f"{label}: committed", transactional.read_committed(s.main, topic_id, partition))


class Consumer:
    """A member of a group of the consumer protocol. Keyword arguments replace fields of the heartbeat."""

    def __init__(self, s, group, name, topics, **join_fields):
        self.s, self.group, self.name = s, group, name
        self.id, self.epoch, self.assigned = name, 0, []
        # The range assignor has one correct result. The uniform assignor may choose among several.
        self.join_fields = {"SubscribedTopicNames": topics, "ServerAssignor": "range"} | join_fields
        self.connection = s.connect(f"client-of-{name}")

    def body(self, **fields):
        return {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch} | fields

    def heartbeat(self, label, version=1, **fields):
        label = f"{self.group}: {self.name} {label}"
        return self.adopt(self.s.call(label, "ConsumerGroupHeartbeat", version, self.body(**fields), self.connection))

    def adopt(self, response):
        if sort_numbers(response).get("ErrorCode") == 0 and response["MemberEpoch"] > 0:
            self.id, self.epoch = response["MemberId"] or self.id, response["MemberEpoch"]
            if response["Assignment"] is not None:
                self.assigned = response["Assignment"]["TopicPartitions"]
        return response

    def join(self, label="joins", version=1, **fields):
        first = {"MemberEpoch": 0, "RebalanceTimeoutMs": 60000, "TopicPartitions": []}
        return self.heartbeat(label, version, **first | self.join_fields | fields)

    def acknowledge(self, label="acknowledges"):
        return self.heartbeat(label, TopicPartitions=self.assigned)

    def leave(self, label="leaves", **fields):
        return self.heartbeat(label, **{"MemberEpoch": -1} | fields)

    def poll_until(self, is_final, acknowledge=False):
        """Sends heartbeats that are not steps until is_final() accepts a response, and returns that response."""

        def heartbeat():
            body = self.body(TopicPartitions=self.assigned if acknowledge else None)
            return self.adopt(self.connection.call("ConsumerGroupHeartbeat", 1, body))

        response = transactional.retry(heartbeat, is_final, seconds=30)
        if not is_final(response):
            raise AssertionError(f"{self.group}: {self.name} still gets {response}")
        return response

    def partition_count(self):
        return sum(len(topic["Partitions"]) for topic in self.assigned)


def describe_group(s, group, label, version=1):
    sort_numbers(s.call(f"{group}: {label}", "ConsumerGroupDescribe", version, {"GroupIds": [group]}))
