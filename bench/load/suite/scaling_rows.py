"""Rows that measure one operation on a small and on a large broker. Each prepares its data directory once per run."""

import contextlib
import os
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import measure, pair
from bench.load.suite.broker_rows import started_by_probe
from bench.load.suite.context import Context

_QUIET_INTERVAL_S, _QUIET_CORES, _QUIET_LIMIT_S = 0.3, 0.02, 180


class _Scaling:
    own_brokers = True
    has_raw = False
    has_kafka = False
    unit = "partitions"

    def __init__(self, name: str, count: int) -> None:
        self.name, self._full_count = name, count
        self._prepared: Any = None

    def _count(self, context: Context) -> int:
        return int(context.named(self._full_count, self._full_count // 5, self.unit))

    def _fill(self, broker: Any, count: int) -> None:
        raise NotImplementedError

    def _stopped_broker(self, context: Context, kind: str, count: int) -> Any:
        if self._prepared is None:
            broker = pair.make(kind, context.fresh_dir(self.name))
            with _running(broker):
                self._fill(broker, count)
            self._prepared = broker
        return self._prepared


class SessionRecord(_Scaling):
    """A fetch waits in a session of many partitions, and one record is produced to one of them."""

    def _fill(self, broker: Any, count: int) -> None:
        pair.create_topic(broker, "session", pair.PAGE_CACHE, count)

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        count = self._count(context)
        with _running(self._stopped_broker(context, kind, count)) as broker:
            options = ["--topic", "session", "--partitions", count, "--turns", context.size(5000, 200), "--records", 1]
            result = measure.program(
                "session_load", *broker.program_options(), "--pid", broker.pid, *options, "--live", 1
            )
        return {"cpu_us_per_record": result["cpu_us_per_turn"], "consumed_p50_us": result["turn_us"]["p50"]}


class TopicAmongMany(_Scaling):
    """Topics are created one by one on a broker that has many."""

    unit = "topics"

    def _fill(self, broker: Any, count: int) -> None:
        measure.program("topic_load", "fill", *broker.program_options(), "--topics", count, timeout=600)

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        with _running(self._stopped_broker(context, kind, self._count(context))) as broker:
            result = measure.program("topic_load", "single", *broker.program_options(), "--pid", broker.pid)
        return {"create_p50_us": result["create_us"]["p50"], "cpu_us_per_topic": result["cpu_us_per_topic"]}


class StartWithMany(_Scaling):
    """Times a startup after a clean shutdown, a write to every partition, and the shutdown that makes it durable."""

    has_raw = True
    _TOPIC_PARTITIONS = 1000

    def _topics(self, count: int) -> list[str]:
        return [f"many{index}" for index in range(count // self._TOPIC_PARTITIONS)]

    def _fill(self, broker: Any, count: int) -> None:
        for topic in self._topics(count):
            pair.request_topic(broker, topic, pair.PAGE_CACHE, self._TOPIC_PARTITIONS)
        self._write_to_all(broker, count)

    def _write_to_all(self, broker: Any, count: int) -> None:
        topics = [part for topic in self._topics(count) for part in ("--topic", topic)]
        options = ["--partitions", self._TOPIC_PARTITIONS, "--value-bytes", 100]
        measure.program("commit_probe", *broker.program_options(), *topics, *options, timeout=600)

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        count = self._count(context)
        broker = self._stopped_broker(context, kind, count)
        if not (broker.data_dir / ".kafka_cleanshutdown").exists():
            raise AssertionError(f"the previous shutdown with {count} partitions was not clean\n{broker.log_tail()}")
        os.sync()
        with started_by_probe(broker, count) as times:
            began = time.monotonic()
            self._write_to_all(broker, count)
            times["write_to_all_ms"] = (time.monotonic() - began) * 1000
        return {"start_us_per_partition": times["start_ms"] * 1000 / count, **times}

    def raw_sample(self, context: Context) -> dict[str, float]:
        folder = context.work_dir / f"{self.name}-raw"
        folder.mkdir(exist_ok=True)
        return dict(measure.program("raw_many_logs", "--dir", folder, "--logs", self._count(context), timeout=600))


@contextlib.contextmanager
def _running(broker: Any) -> Iterator[Any]:
    """Runs the broker, and keeps its background work on the logs out of the block and out of the shutdown."""
    broker.start()
    try:
        wait_until_quiet(broker)
        yield broker
        wait_until_quiet(broker)
        os.sync()
        broker.stop()
    finally:
        broker.close()


def wait_until_quiet(broker: Any) -> None:
    deadline = time.monotonic() + _QUIET_LIMIT_S
    while time.monotonic() < deadline:
        used = broker.cpu_seconds()
        time.sleep(_QUIET_INTERVAL_S)
        if broker.cpu_seconds() - used < _QUIET_CORES * _QUIET_INTERVAL_S:
            return
    raise AssertionError(f"the broker is still busy without clients after {_QUIET_LIMIT_S} s")
