"""Transactions and groups while transaction.version and group.version are lowered, and raised again."""

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import Consumer, Producer, describe_group, initialized, note_log
from tests.support import transactional

OVERRIDES = coordinators.OVERRIDES
_UPGRADE, _SAFE_DOWNGRADE = 1, 2


def run(s):
    transactional.wait_for_transaction_coordinators(s.main)
    topic_id = s.topic("levels", 2)
    spanning = initialized(s, "levels-spanning")
    for level, direction in ((1, _SAFE_DOWNGRADE), (0, _SAFE_DOWNGRADE), (2, _UPGRADE)):
        spanning.add_partitions({"levels": [1]})
        spanning.produce("levels", 1, version=11)
        _set_level(s, "transaction.version", level, direction)
        spanning.step(f"commit across the change to {level}").end(True, 4)
        _transactions(s, level)
    for partition in (0, 1):
        note_log(s, f"levels-{partition}", topic_id, partition)
    member = Consumer(s, "levels", "one", ["levels"])
    member.join()
    for level, direction in ((0, _SAFE_DOWNGRADE), (1, _UPGRADE)):
        _set_level(s, "group.version", level, direction)
        member.heartbeat(f"at level {level}")
        describe_group(s, member.group, f"at level {level}")


def _set_level(s, feature, level, direction):
    update = {"Feature": feature, "MaxVersionLevel": level, "UpgradeType": direction}
    s.call(f"set {feature} to {level}", "UpdateFeatures", 2, {"FeatureUpdates": [update]})

    def finalized():
        response = s.main.call("ApiVersions", 4, {"ClientSoftwareName": "compare", "ClientSoftwareVersion": "1"})
        return {row["Name"]: row["MaxVersionLevel"] for row in response["FinalizedFeatures"]}.get(feature, 0)

    s.note(f"{feature} after setting {level}", transactional.retry(finalized, lambda found: found == level))


def _transactions(s, level):
    """A client that has not seen the change yet still sends the newer versions. They are omitted at level 0, where
    Apache Kafka rejects Produce v12 and then returns CONCURRENT_TRANSACTIONS for that id. Pelton accepts it."""
    name = f"level-{level}"
    producer = initialized(s, name)
    for produce_version, end_version in [(11, 4), (12, 5)] if level > 0 else [(11, 4)]:
        producer.step(f"produce v{produce_version} without adding").produce("levels", 0, version=produce_version)
        producer.add_partitions({"levels": [0]})
        producer.step(f"produce v{produce_version}").produce("levels", 0, version=produce_version)
        producer.step(f"commit v{end_version}").end(True, end_version)
        producer.describe(f"after commit v{end_version}")
    producer.add_partitions({"levels": [0]})
    producer.produce("levels", 0, version=11)
    successor = Producer(s, name)
    successor.step("successor during the transaction").init()
    successor.step("successor again").init()
    producer.step("fenced commit").end(True, 4)
