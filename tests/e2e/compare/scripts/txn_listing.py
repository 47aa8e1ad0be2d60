"""DescribeTransactions, and ListTransactions with each of its filters."""

from tests.e2e.compare import coordinators
from tests.support import transactional

OVERRIDES = coordinators.OVERRIDES


def run(s):
    transactional.wait_for_transaction_coordinators(s.main)
    s.topic("listed", 3)
    producers = [coordinators.initialized(s, f"list-{name}") for name in ("empty", "open", "committed", "aborted")]
    for producer in producers[1:]:
        producer.add_partitions({"listed": [0, 2]})
    producers[2].end(True, 4)
    producers[3].end(False, 4)
    for label, names in (
        ("all", [producer.name for producer in producers]),
        ("none", []),
        ("unknown", ["list-unknown"]),
        ("empty id", [""]),
        ("twice", ["list-open", "list-open"]),
    ):
        coordinators.sort_numbers(s.call(f"describe {label}", "DescribeTransactions", 0, {"TransactionalIds": names}))

    def listed(label, version, **filters):
        response = s.main.call("ListTransactions", version, filters)
        # Other scripts use the same brokers.
        rows = [row for row in response["TransactionStates"] if row["TransactionalId"].startswith("list-")]
        response["UnknownStateFilters"].sort()
        s.record(f"list {label}", "ListTransactions", version, response | {"TransactionStates": rows})

    for version in range(3):
        listed("all", version)
        for states in (["Ongoing"], ["Empty", "CompleteAbort"], ["ongoing"], ["Dead"], ["", "CompleteCommit", "x"]):
            listed(f"states {states}", version, StateFilters=states)
        listed("producers", version, ProducerIdFilters=[producers[0].id, producers[1].id, -1])
        listed("producer and state", version, ProducerIdFilters=[producers[0].id], StateFilters=["Ongoing"])
    for duration in (-2, 3_600_000, 2**63 - 1):
        listed(f"duration {duration}", 1, DurationFilter=duration)
    for pattern in ("", "list-.*ed", "open", "list-(open|empty)", "(?i)LIST-OPEN", "(", "(?=list).*"):
        listed(f"pattern {pattern}", 2, TransactionalIdPattern=pattern)
    s.main.call("DeleteTopics", 5, {"TopicNames": ["listed"], "TimeoutMs": 30000})
    producers[1].step("commit after the topic was deleted").end(True, 4)
    producers[1].describe("after the topic was deleted")
