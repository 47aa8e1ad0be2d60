"""InitProducerId with a transactional id, AddPartitionsToTxn, EndTxn and transactional Produce, in every version."""

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import Producer, initialized, note_log
from tests.support import transactional

OVERRIDES = coordinators.OVERRIDES


def run(s):
    transactional.wait_for_transaction_coordinators(s.main)
    for part in (_init, _add_partitions, _verify_only, _end, _explicit_add, _implicit_add, _fencing, _timeout):
        part(s)


def _init(s):
    producer = Producer(s, "init")
    for version in range(6):
        producer.step(f"again v{version}").init(version)
    producer.describe("empty")
    for timeout in (-1, 0, 1, 900_000, 900_001, 2**31 - 1):
        producer.step(f"timeout {timeout}").init(TransactionTimeoutMs=timeout)
    for version in (3, 4, 5):
        before = producer.identity()
        producer.step(f"bump v{version}").init(version, **before)
        producer.step(f"repeated bump v{version}").init(version, **before)
        for label, fields in producer.wrong_identities():
            if label not in ("unknown id", "no producer"):
                producer.step(f"{label} v{version}").init(version, **producer.identity() | fields)
    producer.step("producer without an epoch").init(ProducerId=producer.id)
    producer.step("epoch without a producer").init(ProducerEpoch=producer.epoch)
    Producer(s, "init-new").step("new id with a producer").init(ProducerId=123_456, ProducerEpoch=7)
    Producer(s, "init ünïcode\n/").step("unusual characters").init()


def _add_partitions(s):
    s.topic("add", 6)
    producer = initialized(s, "add", epoch=2)
    for version in range(6):
        for label, topics in (
            ("unknown topic", {"add": [version], "no-such-topic": [0]}),
            ("unknown partitions", {"add": [version, 6, -1]}),
            ("new", {"add": [version]}),
            ("repeated", {"add": [version]}),
            ("listed twice", {"add": [0, 0]}),
            ("no partitions", {"add": []}),
            ("no topics", {}),
        ):
            producer.step(f"{label} v{version}").add_partitions(topics, version)
        for label, fields in producer.wrong_identities():
            producer.step(f"{label} v{version}").add_partitions({"add": [0]}, version, **fields)
    producer.describe("ongoing")
    producer.end(False, 4)


def _verify_only(s):
    s.topic("verify", 2)
    producer, other = initialized(s, "verify", epoch=2), initialized(s, "verify-other")
    producer.step("before the transaction").add_partitions({"verify": [0]}, 4, VerifyOnly=True)
    producer.add_partitions({"verify": [0]})
    for version in (4, 5):
        for label, partitions in (("added", [0]), ("not added", [1]), ("both", [0, 1]), ("unknown", [0, 9])):
            producer.step(f"{label} v{version}").add_partitions({"verify": partitions}, version, VerifyOnly=True)
        for label, fields in producer.wrong_identities():
            producer.step(f"{label} v{version}").add_partitions({"verify": [0]}, version, VerifyOnly=True, **fields)
    topics = {"Topics": [{"Name": "verify", "Partitions": [1]}]}
    both = [producer.identity() | topics | {"VerifyOnly": True}, other.identity() | topics]
    s.call("two transactions", "AddPartitionsToTxn", 5, {"Transactions": both})
    for each in (producer, other):
        each.describe("after verification")
        each.end(True, 4)
    producer.step("after the transaction").add_partitions({"verify": [0]}, 5, VerifyOnly=True)


def _end(s):
    topic_id = s.topic("end")
    for version in range(6):
        producer = initialized(s, f"end-v{version}", epoch=2)
        producer.step("commit of nothing").end(True, version)
        producer.step("abort of nothing").end(False, version)
        for commit in (True, False):
            producer.add_partitions({"end": [0]})
            for label, fields in producer.wrong_identities():
                producer.step(f"{label}, commit={commit}").end(commit, version, **fields)
            before = producer.identity()
            producer.step(f"commit={commit}").end(commit, version)
            producer.describe(f"after commit={commit}")
            producer.step(f"repeated commit={commit}").end(commit, version, **before)
            producer.step(f"opposite of commit={commit}").end(not commit, version, **before)
        producer.step("commit with the current epoch").end(True, version)
        producer.step("abort with the current epoch").end(False, version)
        producer.describe("at the end")
    note_log(s, "markers", topic_id)


def _explicit_add(s):
    """Before Produce v12, the client adds a partition first and the broker verifies that it did."""
    topic_id = s.topic("explicit", 2)
    producer = initialized(s, "explicit", epoch=2)
    for version in range(3, 12):
        producer.step(f"no transaction v{version}").produce("explicit", 0, version=version)
        producer.add_partitions({"explicit": [0]})
        producer.step(f"added v{version}").produce("explicit", 0, b"%d" % version, version)
        producer.step(f"not added v{version}").produce("explicit", 1, version=version)
        producer.step(f"old epoch v{version}").produce("explicit", 0, version=version, producer_epoch=1)
        producer.end(version % 2 == 0, 4)
    note_log(s, "explicit", topic_id)


def _implicit_add(s):
    topic_id = s.topic("implicit", 2)
    producer = initialized(s, "implicit", epoch=2)
    for version, topic in ((12, "implicit"), (13, topic_id)):
        for commit in (True, False):
            suffix = f"v{version}, commit={commit}"
            producer.step(f"first {suffix}").produce(topic, 0, suffix.encode(), version)
            producer.describe(f"after the first {suffix}")
            for label, partition, fields in (
                ("sequence gap", 0, {"sequence": 5}),
                ("old epoch", 0, {"producer_epoch": 0}),
                ("old epoch in a new partition", 1, {"producer_epoch": 0}),
                ("future epoch", 1, {"producer_epoch": 99}),
                ("other producer", 1, {"producer_id": producer.id + 100_000}),
                ("unknown id", 1, {"transactional_id": "never-initialized"}),
                ("unknown partition", 2, {}),
            ):
                producer.step(f"{label} {suffix}").produce(topic, partition, version=version, **fields)
            s.note(f"open {suffix}", transactional.has_open_transaction(s.main, topic_id))
            ended_epoch = producer.epoch
            producer.step(suffix).end(commit)
            producer.step(f"late {suffix}").produce(topic, 0, version=version, producer_epoch=ended_epoch, sequence=1)
    producer.step("first sequence is not 0").produce("implicit", 1, sequence=3)
    producer.describe("after a rejected batch")
    producer.end(False)
    for partition in (0, 1):
        note_log(s, f"implicit-{partition}", topic_id, partition)


def _fencing(s):
    for name, produce_version, end_version in (("fenced-explicit", 11, 4), ("fenced-implicit", 12, 5)):
        topic_id = s.topic(name)
        old, new = initialized(s, name), Producer(s, name)
        if produce_version < 12:
            old.add_partitions({name: [0]})
        old.produce(name, 0, version=produce_version)
        new.step("successor during the transaction").init()
        new.describe("after the abort")
        new.step("successor again").init()
        old.step("fenced produce").produce(name, 0, version=produce_version)
        old.step("fenced add").add_partitions({name: [0]})
        old.step("fenced commit").end(True, end_version)
        old.step("fenced abort").end(False, end_version)
        old.step("fenced bump").init(**old.identity())
        if produce_version < 12:
            new.add_partitions({name: [0]})
        new.produce(name, 0, version=produce_version)
        before = new.identity()
        new.step("own bump during the transaction").init(**before)
        new.step("own bump again").init(**before)
        new.describe("after the own bump")
        note_log(s, name, topic_id)


def _timeout(s):
    for name, produce_version, end_version in (("timeout-explicit", 11, 4), ("timeout-implicit", 12, 5)):
        topic_id = s.topic(name)
        producer = Producer(s, name)
        producer.init(TransactionTimeoutMs=1)
        producer.add_partitions({name: [0]}, 3 if produce_version < 12 else 5)
        transactional.retry(
            lambda name=name: transactional.describe(s.main, name),
            lambda described: described["TransactionState"] == "CompleteAbort",
        )
        producer.describe("timed out")
        before = producer.identity()
        producer.step("produce").produce(name, 0, version=produce_version)
        producer.step("commit").end(True, end_version)
        producer.step("abort").end(False, end_version)
        producer.step("recovers").init(**before)
        note_log(s, name, topic_id)
