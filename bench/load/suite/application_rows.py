"""Rows with the loads of typical applications, from unmodified clients with their default settings."""

import contextlib
import json
import os
import pathlib
import random
import re
import subprocess
import time
from typing import Any

from bench.load.suite import client_programs, measure, pair
from bench.load.suite.context import Context, touch_memory
from bench.load.suite.results import KINDS
from tests.support import compression, processes
from tests.support.connection import Connection

_QUIET_INTERVAL_S, _QUIET_CORES, _QUIET_LIMIT_S = 0.3, 0.02, 180
_JSON_LINES = 20_000  # They are several times the largest batch, so that no batch repeats itself.
_CODEC_BYTE, _CODEC_MASK = 22, 7


class _Row:
    own_brokers = False
    has_raw = True
    partitions = 1
    warm_up_kinds: tuple[str, ...] = KINDS

    def __init__(self, name: str, configs: dict[str, int]) -> None:
        self.name, self._configs = name, configs

    def _measure(self, context: Context, broker: Any, topic: str) -> dict[str, float]:
        raise NotImplementedError

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        return self._on_new_topic(context, context.access(kind), f"{self.name}-{context.round}")

    def _on_new_topic(self, context: Context, broker: Any, topic: str) -> dict[str, float]:
        with pair.topic(broker, topic, self._configs, self.partitions):
            os.sync()
            return self._measure(context, broker, topic)


class EndToEnd(_Row):
    """kafka-e2e-latency sends one record at a time, and its consumer polls without waiting."""

    def _measure(self, context: Context, broker: Any, topic: str) -> dict[str, float]:
        records, tools = context.size(10_000, 1000), context.tools()
        with measure.Window(broker, for_latency=True, tools=tools) as window:
            output = tools.run("kafka-e2e-latency", broker.bootstrap, topic, records, "all", pair.RECORD)
        if not (mean := re.search(r"Avg latency: ([\d.]+) ms", output)):
            raise AssertionError(f"kafka-e2e-latency printed no average:\n{output[-2000:]}")
        return {"end_to_end_us": float(mean[1]) * 1e3, **window.facts()}


class Compressed(_Row):
    """kafka-producer-perf-test or kcat, which uses librdkafka, sends JSON records as fast as it can."""

    def __init__(self, codec: str, client: str) -> None:
        super().__init__(f"json-{codec}-{client}", pair.PAGE_CACHE)
        self._codec, self._client = codec, client

    def _measure(self, context: Context, broker: Any, topic: str) -> dict[str, float]:
        copies = context.size(100, 2)
        records = copies * _JSON_LINES
        payload = _json_file(context, 1 if self._client == "java" else copies)
        touch_memory(context, records * 100)
        tools = context.tools() if self._client == "java" else None
        with measure.Window(broker, tools=tools) as window:
            if tools:
                properties = [f"compression.type={self._codec}"]
                pair.produce(broker, topic, records, properties, ("--payload-file", payload), tools.run)
            else:
                kcat = ["kcat", "-P", "-b", broker.bootstrap, "-t", topic, "-X", f"compression.codec={self._codec}"]
                processes.run([*kcat, "-l", payload], timeout=300)
        if (stored := _end_offset(broker, topic)) != records:
            raise AssertionError(f"{topic} has {stored} of {records} records")
        codecs = _batch_codecs(broker.segments(topic))
        # librdkafka silently turns compression off if it believes that the broker lacks the codec.
        if compression.CODEC_BITS[self._codec] not in codecs:
            raise AssertionError(f"{topic} has no batch with {self._codec}")
        return {**_per_record(window, records, window.seconds), "records_per_request": records / len(codecs)}


class Keyed(_Row):
    """KeyedLoad.java sends keyed records at a fixed rate, and a consumer group reads them."""

    partitions = 200
    warm_up_kinds = ("kafka",)  # The client warms itself up in every sample.
    _RECORDS_PER_S = 20_000

    def _measure(self, context: Context, broker: Any, topic: str) -> dict[str, float]:
        warm_up, seconds = context.size(10, 2), context.size(10, 2)
        touch_memory(context, (warm_up + seconds) * self._RECORDS_PER_S * 200)
        command = [*client_programs.java_program("KeyedLoad"), broker.bootstrap, topic, self._RECORDS_PER_S]
        command += [warm_up, seconds, "assign" if broker.name == "raw" else "subscribe"]
        with processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                next_report(client)
                with measure.Window(broker, for_latency=True) as window:
                    print(file=client.stdin, flush=True)
                    result = next_report(client)
            finally:
                client.kill()
        if (records := result["records"]) != seconds * self._RECORDS_PER_S:
            raise AssertionError(f"the group consumed {records} of {seconds * self._RECORDS_PER_S} records")
        sample = _per_record(window, records, result["wall_ns"] / 1e9)
        del sample["foreign_cores"]  # The client outlives the window, so it would count as foreign.
        return {
            "records_per_request": records / result["requests"],
            "end_to_end_us": result["latency_ns"] / 1e3,
            **sample,
        }


def _wait_until_quiet(broker: Any) -> None:
    deadline = time.monotonic() + _QUIET_LIMIT_S
    while time.monotonic() < deadline:
        used = broker.cpu_seconds()
        time.sleep(_QUIET_INTERVAL_S)
        if broker.cpu_seconds() - used < _QUIET_CORES * _QUIET_INTERVAL_S:
            return
    raise AssertionError(f"the broker is still busy without clients after {_QUIET_LIMIT_S} s")


class KeyedOnShards(Keyed):
    """The synced keyed load runs on a Pelton broker with a given number of shards, whatever the number of cores."""

    own_brokers = True
    has_raw = False
    has_kafka = False

    def __init__(self, shards: int) -> None:
        super().__init__(f"keyed-shards-{shards}", pair.SYNCED)
        self._shards = shards

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        with contextlib.closing(pair.make(kind, context.fresh_dir(self.name))) as broker:
            broker.start({"pelton.shards": self._shards})
            pair.warm_up_synced(broker)
            _wait_until_quiet(broker)
            return self._on_new_topic(context, broker, self.name)


def _per_record(window: Any, records: int, seconds: float) -> dict[str, float]:
    return {"cpu_us_per_record": window.cpu * 1e6 / records, "records_per_s": records / seconds, **window.facts()}


def next_report(client: Any) -> Any:
    if not (line := processes.read_line(client, 300)):
        raise AssertionError(f"KeyedLoad exited with code {client.wait()}")
    return json.loads(line)


def _end_offset(broker: Any, topic: str) -> int:
    body = {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}]}
    with Connection(broker.port) as connection:
        return int(connection.call("ListOffsets", 7, body)["Topics"][0]["Partitions"][0]["Offset"])


def _batch_codecs(segments: list[pathlib.Path]) -> list[int]:
    codecs = []
    for segment in segments:
        with segment.open("rb") as file:
            while length := int.from_bytes((header := file.read(_CODEC_BYTE + 1))[8:12]):
                codecs.append(header[_CODEC_BYTE] & _CODEC_MASK)
                file.seek(12 + length - len(header), os.SEEK_CUR)
    return codecs


def _json_file(context: Context, copies: int) -> pathlib.Path:
    """Returns a file with one event of about 200 bytes per line. The events are the same in every run."""
    path: pathlib.Path = context.work_dir / f"events-{copies}.json"
    if not path.exists():
        chance = random.Random(1)
        lines = "".join(json.dumps(event(chance), separators=(",", ":")) + "\n" for _ in range(_JSON_LINES))
        with path.open("w") as file:
            file.writelines([lines] * copies)
        os.sync()
    return path


def event(chance: random.Random) -> dict[str, object]:
    return {
        "event_id": f"{chance.getrandbits(64):016x}",
        "timestamp": 1_700_000_000_000 + chance.randrange(10**7),
        "user_id": chance.randrange(10**6),
        "type": chance.choice(["page_view", "add_to_cart", "purchase", "search"]),
        "url": f"https://shop.example/products/{chance.randrange(10**4)}",
        "country": chance.choice(["DE", "US", "BR", "IN", "JP"]),
        "device": chance.choice(["android", "iphone", "desktop"]),
        "price_cents": chance.randrange(10**5),
    }
