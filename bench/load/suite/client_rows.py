"""The cases of bench/load/compare_clients: the client library beside other clients, and the broker's I/O backends."""

import contextlib
import dataclasses
import functools
import json
import os
import pathlib
from collections.abc import Callable
from typing import Any

from bench.load.suite import client_programs, measure, pair, sections
from bench.load.suite.context import Context, touch_memory
from bench.load.suite.goals import PEERS
from tests.support import processes
from tests.support.connection import Connection

Sample = dict[str, float]

BACKENDS = ("io_uring", "epoll")
FEW, MANY = 10, 10_000
_RECORD_BYTES = 110  # A value of 100 bytes takes this much in a batch.


class Brokers:
    """Starts each broker on first use. "default" serves the clients, and the others are named after their backend."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self._work_dir, self._cleanup = work_dir, cleanup
        self._started: dict[str, Any] = {}

    def access(self, kind: str = "default", tls: bool = False) -> Any:
        assert not tls
        if kind not in self._started:
            broker = pair.make("pelton", self._work_dir / kind)
            self._cleanup.callback(broker.close)
            broker.start({"pelton.io.backend": kind} if kind in BACKENDS else None)
            if kind in BACKENDS and _has_ring(broker.pid) != (kind == "io_uring"):
                raise AssertionError(f"the broker does not use {kind}")
            self._started[kind] = broker
        return self._started[kind]


def _has_ring(pid: int) -> bool:
    return "[io_uring]" in pathlib.Path(f"/proc/{pid}/maps").read_text()


@dataclasses.dataclass
class Case:
    name: str
    kinds: tuple[str, ...]
    sample: Callable[[Context, str], Sample]
    rounds: int = 3
    waits_itself: bool = False  # The sample calls Context.await_quiet() after its own preparation.


def _run(client: str, mode: str, broker: Any, topic: str, records: int, *options: object) -> Sample:
    program = client_programs.command(client, mode)
    command = [*program, mode, "--port", broker.port, "--topic", topic, "--records", records]
    result: Sample = json.loads(processes.run([*command, *options], timeout=300).stdout)
    # Only the raw program rounds up to whole batches.
    if result["records"] < records or (result["records"] > records and client != "raw"):
        raise AssertionError(f"{client} completed {result['records']} of {records} records")
    return result


def _stored(broker: Any, topic: str, partitions: int) -> int:
    """Returns the number of records that the broker holds in the first partitions of a topic."""
    wanted = [{"PartitionIndex": index, "Timestamp": -1} for index in range(partitions)]
    with Connection(broker.port) as connection:
        response = connection.call(
            "ListOffsets", 7, {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": wanted}]}
        )
    return sum(partition["Offset"] for partition in response["Topics"][0]["Partitions"])


def _write(client: str, mode: str, broker: Any, topic: str, records: int, warm_up: int, active: int = 0) -> Sample:
    """Runs a producer, and checks that the broker has stored each of its records once."""
    before = _stored(broker, topic, active or 1)
    result = _run(client, mode, broker, topic, records, "--warm-up", warm_up, *(("--active", active) if active else ()))
    stored, sent = _stored(broker, topic, active or 1) - before, warm_up + records
    if stored < sent or (stored > sent and client != "raw"):
        raise AssertionError(f"{client} sent {sent} records, but the broker has stored {stored}")
    return result


def _per_record(result: Sample) -> Sample:
    records = result["records"]
    sample = {"cpu_ns_per_record": result["cpu_ns"] / records, "records_per_s": records * 1e9 / result["wall_ns"]}
    return sample | ({"allocations_per_record": result["allocations"] / records} if "allocations" in result else {})


def _produce_cost(context: Context, client: str, topic: str, active: int = 0) -> Sample:
    records = context.size(3_000_000, 200_000)
    warm_up = records if client == "java" else records // 3
    touch_memory(context, (records + warm_up) * _RECORD_BYTES)
    return _per_record(_write(client, "produce", context.access("default"), topic, records, warm_up, active))


def _produce(context: Context, client: str) -> Sample:
    with pair.topic(context.access("default"), f"produce-{client}-{context.round}", pair.PAGE_CACHE) as topic:
        return _produce_cost(context, client, topic)


def _latency(context: Context, client: str) -> Sample:
    records = context.size(10_000, 1_000)
    warm_up = 3 * records if client == "java" else records // 5
    broker = context.access("default")
    with pair.topic(broker, f"latency-{client}-{context.round}", pair.PAGE_CACHE) as topic:
        result = _write(client, "latency", broker, topic, records, warm_up)
    return {"ack_p50_us": result["p50_ns"] / 1e3, "ack_p99_us": result["p99_ns"] / 1e3}


def _consume(context: Context, client: str, lz4: bool = False) -> Sample:
    broker, topic = context.access("default"), "consume-lz4" if lz4 else "consume"
    if topic not in broker.filled:
        pair.create_topic(broker, topic, pair.PAGE_CACHE)
        writer, mode = ("pelton", "fill") if lz4 else ("raw", "produce")
        broker.filled[topic] = _write(writer, mode, broker, topic, context.size(3_000_000, 200_000), 0)["records"]
    return _per_record(_run(client, "consume", broker, topic, broker.filled[topic]))


def _partitions(context: Context, count: str) -> Sample:
    broker, topic = context.access("default"), f"partitions-{count}"
    if topic not in broker.filled:
        pair.create_topic(broker, topic, pair.PAGE_CACHE, int(count))
        broker.filled[topic] = True
    return _produce_cost(context, "pelton", topic, active=FEW)


def _backend_case(name: str) -> Case:
    """Repeats a case of the main suite on both backends, at half its length."""
    [row] = sections.choose([name])

    def sample(context: Context, backend: str) -> Sample:
        return dict(row.sample(dataclasses.replace(context, scale=0.5), backend))

    return Case(f"backend-{name.removeprefix('flat-')}", BACKENDS, sample)


CASES = [
    Case("client-produce", ("pelton", *PEERS, "raw"), _produce),
    Case("client-latency", ("pelton", *PEERS), _latency),
    Case("client-consume", ("pelton", *PEERS, "raw"), _consume),
    Case("client-consume-lz4", ("pelton", *PEERS), functools.partial(_consume, lz4=True)),
    Case("client-partitions", (str(FEW), str(MANY)), _partitions),
    *(_backend_case(name) for name in ("flat-produce", "flat-produce-128k", "flat-fetch-1m", "flat-fetch-4k")),
]


def take_sample(case: Case, context: Context, kind: str) -> Sample:
    """Returns the sample, with the number of cores that other processes and the host took meanwhile."""
    if case.kinds == BACKENDS:
        return case.sample(context, kind)
    broker = context.access("default")
    os.sync()
    with measure.Window(broker, for_latency=True) as window:
        sample = case.sample(context, kind)
    return sample | {name: window.facts()[name] for name in ("foreign_cores", "stolen_cores")}
