"""A broker of the section `stalls`, and the topics and groups that the cases share on it."""

import contextlib
import functools
import itertools
import pathlib
from collections.abc import Sequence

from bench.load.suite import pair, servers, stall_requests
from bench.load.suite.context import MIB, Context
from bench.load.suite.iteration_timer import IterationTimer
from bench.load.suite.stall_requests import Topics
from bench.load.suite.subject import in_memory, wait_until
from tests.e2e.case import expect_equal
from tests.support import producer_flood
from tests.support.connection import Connection

SHARDS = 2
PROBE = "probe"
WIDE = Topics(("wide",), 4000)
MANY = Topics(tuple(f"many-{index:04}" for index in range(9000)), 4)
OFFSETS = Topics(("__consumer_offsets",), 50)
GROUPS, MEMBERS, SUBSCRIBED_TOPICS, PRODUCERS = 2000, 1000, 1000, 100_000
PERIODIC_JOBS = (
    "log.cleaner.backoff.ms",
    "log.flush.offset.checkpoint.interval.ms",
    "log.flush.start.offset.checkpoint.interval.ms",
    "log.initial.task.delay.ms",
    "log.retention.check.interval.ms",
    "offsets.retention.check.interval.ms",
    "producer.id.expiration.check.interval.ms",
    "replica.high.watermark.checkpoint.interval.ms",
)
_DAY_MS = 86_400_000
# Periodic jobs have a case of their own, and the members of the large group send no heartbeats.
_SETTINGS = dict.fromkeys([*PERIODIC_JOBS, "group.consumer.session.timeout.ms"], _DAY_MS) | {
    "group.consumer.max.session.timeout.ms": _DAY_MS,
    "log.segment.delete.delay.ms": 0,
    "message.max.bytes": 8 * MIB,  # One batch holds the offsets of all partitions.
    "offsets.topic.num.partitions": OFFSETS.partitions,
    "pelton.shards": SHARDS,
}
_MAX_CREATED_PARTITIONS = 10_000
_WIDE_RECORDS = 100  # Each sample of DeleteRecords deletes one more.


class GrowingBroker:
    """A site on a tmpfs. Each shared topic or group is created on its first use, and then stays."""

    def __init__(self, _context: Context, _folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> None:
        self.broker = held.enter_context(contextlib.closing(servers.single(kind, in_memory(held))))
        self.broker.overrides |= _SETTINGS
        self.port: int = self.broker.port
        self.timer = IterationTimer(self.broker.binary, self.broker.work_dir)
        self.spare_topics: list[Topics] = []  # One case creates these topics, and another one deletes them.
        self.numbers = itertools.count(1)
        self.log_starts = itertools.count(1)

    def start(self, settings: dict[str, int] | None = None) -> None:
        is_first = not self.broker.data_dir.exists()
        self.broker.start(settings, environment=self.timer.environment)
        if is_first:
            # Consecutive partitions belong to consecutive shards, so the small producer waits for each shard.
            pair.create_topic(pair.Access(self.broker), PROBE, pair.PAGE_CACHE, SHARDS)

    def new_name(self, prefix: str) -> str:
        return f"{prefix}-{next(self.numbers):06}"

    def create(self, topics: Topics) -> Topics:
        step = _MAX_CREATED_PARTITIONS // topics.partitions
        for first in range(0, len(topics.names), step):
            request = stall_requests.create_topics(topics.names[first : first + step], topics.partitions)
            request.call(self.port, "Topics")
        return topics

    def fill(self, topics: Topics, records: int = 1) -> Topics:
        stall_requests.produce(topics, records, 10).call(self.port, "Responses", "PartitionResponses")
        return topics

    def end_offsets(self, topics: Topics) -> int:
        """Returns the sum of the partitions' end offsets."""
        return sum(row["Offset"] for row in stall_requests.list_offsets(topics).call(self.port, "Topics", "Partitions"))

    def commit(self, groups: Sequence[str], topics: Topics) -> None:
        """The names of the groups must have equal lengths."""
        self.await_coordinators()
        first = stall_requests.commit_offsets(groups[0], topics)
        for response in {first.renamed(groups[0], group).send(self.port) for group in groups}:
            first.rows(response, "Topics", "Partitions")

    def await_coordinators(self) -> None:
        with Connection(self.port, stall_requests.TIMEOUT_S) as connection:
            wait_until(
                lambda: connection.call("FindCoordinator", 3, {"Key": "any"})["ErrorCode"] == 0,
                "__consumer_offsets was not created",
            )
            wait_until(lambda: connection.call("ListGroups", 4, {})["ErrorCode"] == 0, "the coordinators did not load")

    @functools.cached_property
    def wide(self) -> Topics:
        """Each partition has records, and a log start above 0."""
        self.fill(self.create(WIDE), _WIDE_RECORDS)
        stall_requests.delete_records(WIDE, next(self.log_starts)).call(self.port, "Topics", "Partitions")
        return WIDE

    @functools.cached_property
    def many(self) -> Topics:
        """With `wide`, the broker has 40,000 partitions with records."""
        _ = self.wide
        return self.fill(self.create(MANY))

    @functools.cached_property
    def groups(self) -> list[str]:
        """These groups have offsets and no members."""
        names = [self.new_name("group") for _ in range(GROUPS)]
        self.commit(names, Topics((PROBE,), SHARDS))
        return names

    @functools.cached_property
    def group_of_all_partitions(self) -> str:
        self.commit(["mirror"], self.many)
        return "mirror"

    @functools.cached_property
    def large_group(self) -> str:
        self.await_coordinators()
        members = [self.new_name("member") for _ in range(MEMBERS)]
        first = stall_requests.join("large", members[0], self.many.names[:SUBSCRIBED_TOPICS])
        for member in members:
            first.renamed(members[0], member).call(self.port)
        return "large"

    @functools.cached_property
    def topic_of_producers(self) -> Topics:
        pair.create_topic(pair.Access(self.broker), "producers", pair.PAGE_CACHE | {"segment.bytes": MIB})
        codes = producer_flood.flood(self.port, "producers", range(PRODUCERS))
        expect_equal(codes, {0: PRODUCERS}, "the producers by error code")
        return Topics(("producers",), 1)
