"""The section `clients`: the client library beside other clients, all on a Pelton broker."""

import contextlib
import functools
import json
import os
import pathlib
from typing import Any

from bench.load.suite import client_programs, host, pair
from bench.load.suite.case import Case, Sample
from bench.load.suite.context import Context, touch_memory
from bench.load.suite.goals import AgainstBest, Limit
from tests.support import processes
from tests.support.connection import Connection

PEERS = ("librdkafka", "franz-go", "java")
_FEW, _MANY = "10-partitions", "10000-partitions"
_ACTIVE_PARTITIONS = 10
_RECORD_BYTES = 110  # A value of 100 bytes takes this much in a batch.


def _broker(_context: Context, folder: pathlib.Path, held: contextlib.ExitStack) -> Any:
    """Each case has a new broker, so that it does not pay for the writeback of the previous one."""
    broker = held.enter_context(contextlib.closing(pair.make("pelton", folder)))
    broker.start()
    return broker


def _run(client: str, mode: str, broker: Any, topic: str, records: int, *options: object) -> Sample:
    program = client_programs.command(client, mode)
    command = [*program, mode, "--port", broker.port, "--topic", topic, "--records", records]
    os.sync()
    host.begin()
    result: Sample = json.loads(processes.run([*command, *options], timeout=300).stdout)
    host.end()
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
    records = context.pick(3_000_000, 200_000)
    warm_up = records if client == "java" else records // 3
    touch_memory(context, (records + warm_up) * _RECORD_BYTES)
    return _per_record(_write(client, "produce", context.site(_broker), topic, records, warm_up, active))


def _produce(context: Context, client: str) -> Sample:
    with pair.topic(context.site(_broker), f"produce-{client}-{context.round}", pair.PAGE_CACHE) as topic:
        return _produce_cost(context, client, topic)


def _latency(context: Context, client: str) -> Sample:
    records = context.pick(10_000, 1_000)
    warm_up = 3 * records if client == "java" else records // 5
    broker = context.site(_broker)
    with pair.topic(broker, f"latency-{client}-{context.round}", pair.PAGE_CACHE) as topic:
        result = _write(client, "latency", broker, topic, records, warm_up)
    return {"ack_p50_us": result["p50_ns"] / 1e3, "ack_p99_us": result["p99_ns"] / 1e3}


def _consume(context: Context, client: str, lz4: bool = False) -> Sample:
    broker, topic = context.site(_broker), "consume-lz4" if lz4 else "consume"
    if topic not in broker.filled:
        pair.create_topic(broker, topic, pair.PAGE_CACHE)
        writer, mode = ("pelton", "fill") if lz4 else ("raw", "produce")
        broker.filled[topic] = _write(writer, mode, broker, topic, context.pick(3_000_000, 200_000), 0)["records"]
    return _per_record(_run(client, "consume", broker, topic, broker.filled[topic]))


def _partitions(context: Context, kind: str) -> Sample:
    broker, topic = context.site(_broker), kind
    if topic not in broker.filled:
        pair.create_topic(broker, topic, pair.PAGE_CACHE, int(kind.removesuffix("-partitions")))
        broker.filled[topic] = True
    return _produce_cost(context, "pelton", topic, active=_ACTIVE_PARTITIONS)


def _cheaper(part: int, text: str = "the cheapest peer's", peers: tuple[str, ...] = PEERS) -> AgainstBest:
    return AgainstBest("", "cpu_ns_per_record", "<=", 1 / part, f"CPU at most 1/{part} of {text}", peers)


_NO_ALLOCATION = Limit("", "allocations_per_record", 0, "allocations", text="no allocation per record")
_FASTER = [
    AgainstBest("", f"ack_{rank}_us", "<", 1, f"{rank} below the fastest peer's", PEERS) for rank in ("p50", "p99")
]
_SCALES = AgainstBest(
    "", "cpu_ns_per_record", "<=", 1.5, "CPU at 10,000 partitions at most 1.5 times that at 10", (_FEW,), ours=_MANY
)
_CLIENTS = ("pelton", *PEERS)
_CONSUMER = [_cheaper(5, "librdkafka's", ("librdkafka",)), _cheaper(3)]
CASES = [
    Case("client-produce", "a producer", (*_CLIENTS, "raw"), _produce, [_cheaper(5), _NO_ALLOCATION]),
    Case("client-latency", "single records", _CLIENTS, _latency, _FASTER),
    Case("client-consume", "a consumer", (*_CLIENTS, "raw"), _consume, _CONSUMER),
    Case(
        "client-consume-lz4",
        "a consumer of lz4",
        _CLIENTS,
        functools.partial(_consume, lz4=True),
        [_cheaper(3)],
        extra=True,
    ),
    Case(
        "client-partitions",
        "Pelton's producer, 10 active partitions",
        (_FEW, _MANY),
        _partitions,
        [_SCALES],
        extra=True,
    ),
]
