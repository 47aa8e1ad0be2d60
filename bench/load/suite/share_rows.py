"""The cases of bench/load/compare_share_groups: delivery to share consumers, with every acknowledgement synced."""

import functools
import itertools
import os
import time
from typing import Any

from bench.load.suite import coordinator_rows, measure, pair
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context
from tests.support.connection import Connection

_SETTINGS = {
    # This is the default of flush.messages, so it covers the internal topics too.
    "log.flush.interval.messages": 1,
    "group.share.assignment.interval.ms": 0,
    # The members send no heartbeats once their group is stable, so their sessions must not expire.
    "group.share.session.timeout.ms": 3_600_000,
    "group.share.max.session.timeout.ms": 3_600_000,
}
_PARTITIONS = 4
_RECORDS, _RECORDS_OF_ONE_MEMBER, _QUICK_RECORDS = 2_000_000, 500_000, 40_000
_KAFKA_WARM_UP_S = 30
_GROUP_RESOURCE = 32
_numbers = itertools.count()


class Brokers(coordinator_rows.Brokers):
    def _start(self, kind: str) -> Any:
        broker = self._launch(kind, _SETTINGS)
        # Only Apache Kafka has a JIT compiler to warm up.
        long = kind == "kafka" and not self._quick
        deadline = time.monotonic() + (_KAFKA_WARM_UP_S if long else 0)
        while True:
            _drain(broker, 16, _RECORDS if long else _QUICK_RECORDS)
            _one_at_a_time(broker, 1000 if long else 50)
            if time.monotonic() > deadline:
                break
        for topic in ("__share_group_state", *broker.filled):
            coordinator_rows.check_synced(broker, topic)
        return broker


def _new_group(broker: Any) -> str:
    """Returns the id of an unused group that starts at the beginning of its topics."""
    group = f"share-{next(_numbers)}"
    setting = {"Name": "share.auto.offset.reset", "Value": "earliest"}
    resource = {"ResourceType": _GROUP_RESOURCE, "ResourceName": group, "Configs": [setting]}
    with Connection(broker.port) as connection:
        [result] = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
    if result["ErrorCode"] != 0:
        raise AssertionError(f"group {group} could not be configured: {result}")
    coordinator_rows.wait_for_group_coordinator(broker, group)
    return group


def _load(broker: Any, load: str, topic: str, records: int, *options: object) -> Any:
    common = ["--port", broker.port, "--load", load, "--topic", topic, "--records", records]
    return measure.program("share_load", *common, *options, timeout=300)


def _drain(broker: Any, members: int, records: int) -> Sample:
    group, topic = _new_group(broker), f"backlog-{records}"
    if topic not in broker.filled:
        pair.create_topic(broker, topic, pair.SYNCED, _PARTITIONS)
        _load(broker, "fill", topic, records, "--partitions", _PARTITIONS)
        broker.filled[topic] = True
        os.sync()
    options = ["--partitions", _PARTITIONS, "--group", group, "--members", members, "--pid", broker.pid]
    result = _load(broker, "drain", topic, records, *options)
    return {
        "cpu_ns_per_record": result["cpu_ns"] / result["records"],
        "records_per_s": result["records"] * 1e9 / result["wall_ns"],
        "records_per_fetch": result["records"] / result["fetches"],
    }


def _one_at_a_time(broker: Any, records: int) -> Sample:
    # The topic stays, because its deletion would run during the next sample.
    group = topic = _new_group(broker)
    pair.create_topic(broker, topic, pair.SYNCED)
    result = _load(broker, "latency", topic, records, "--group", group)
    delivered, accepted = result["delivered_us"], result["accepted_us"]
    return {"p50_us": delivered["p50"], "p99_us": delivered["p99"], "accepted_p50_us": accepted["p50"]}


def _cost(members: int, context: Context, kind: str) -> Sample:
    records = context.size(_RECORDS_OF_ONE_MEMBER if members == 1 else _RECORDS, _QUICK_RECORDS)
    return _drain(context.access(kind), members, records)


def _latency(context: Context, kind: str) -> Sample:
    return _one_at_a_time(context.access(kind), context.size(1200, 100))


MEMBERS = (1, 16, 20, 200)
CASES = [
    *(Case(f"members-{members}", ("kafka", "pelton"), functools.partial(_cost, members)) for members in MEMBERS),
    Case("produce-to-consumer", ("kafka", "pelton"), _latency),
]
