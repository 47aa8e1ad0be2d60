"""The cases of bench/load/compare_cores: 16 clients, and brokers that are configured for 16 cores."""

import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

from bench.load.suite import application_rows, baseline, cluster_rows, measure, pair, security_rows, usable_cores
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.delayed_store import DelayedStore
from tests.e2e.case import await_that, expect_equal
from tests.support import certificates, compression, kafka_codec, processes, sasl, secured, tiered, tiered_plugin, wire
from tests.support.cluster import TOPIC, Cluster
from tests.support.connection import Connection

CORES = _CLIENTS = 16
_IN_FLIGHT = 5
_WITH_UNPACED = (*cluster_rows.KINDS, "unpaced")
_LARGE_BATCH = 1_000_000  # This is librdkafka's default batch.size.
_POOLS = ["num.network.threads", "num.io.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir"]
_POOLS += ["log.cleaner.threads", "remote.log.manager.copier.thread.pool.size"]
SETTINGS = dict.fromkeys(["pelton.shards", *_POOLS], CORES) | {"log.cleaner.backoff.ms": 500}


def environment(kind: str) -> dict[str, str]:
    if kind == "kafka":
        return {"JAVA_TOOL_OPTIONS": f"-XX:ActiveProcessorCount={CORES}"}
    return usable_cores.environment_with(CORES)


class Brokers:
    """Starts each setup on first use. A kind of broker keeps its setup until a case needs another one."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, _quick: bool) -> None:
        self._work_dir = work_dir
        self._cleanups = {kind: cleanup.enter_context(contextlib.ExitStack()) for kind in (*_WITH_UNPACED, "baseline")}
        self._running: dict[str, dict[object, Any]] = {}

    def get(self, setup: Callable[[str, pathlib.Path], Any], kind: str) -> Any:
        if setup not in self._running.get(kind, {}):
            self._cleanups[kind].close()
            (folder := self._work_dir / f"{kind}-{time.monotonic_ns()}").mkdir()
            self._running[kind] = {setup: self._cleanups[kind].enter_context(setup(kind, folder))}
        return self._running[kind][setup]


def _tls_settings(folder: pathlib.Path) -> dict[str, object]:
    authority = certificates.Authority(folder)
    return {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": authority.issue("server").pem,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": authority.certificate,
        "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384",
    }


@contextlib.contextmanager
def _single_node(kind: str, folder: pathlib.Path) -> Iterator[Any]:
    """The broker's attributes `tls` and `site` lead to its SSL and SASL_PLAINTEXT listeners."""
    with contextlib.closing(pair.make(kind, folder)) as broker:
        broker.site = secured.Secured(broker)
        settings = SETTINGS | broker.site.settings | _tls_settings(folder)
        broker.tls = pair.Access(broker, processes.free_port(), settings["ssl.truststore.location"])
        for key in {"listeners", "advertised.listeners"} & settings.keys():
            settings[key] += f",SSL://{broker.tls.bootstrap}"
        broker.start(settings, environment=environment(kind))
        yield broker


@contextlib.contextmanager
def _two_shards(kind: str, folder: pathlib.Path) -> Iterator[Any]:
    with contextlib.closing(pair.make(kind, folder)) as broker:
        broker.start({"pelton.shards": 2})
        yield broker


@contextlib.contextmanager
def _tiered_node(kind: str, folder: pathlib.Path) -> Iterator[Any]:
    with (
        contextlib.closing(DelayedStore(folder / "bucket")) as store,
        contextlib.closing(pair.make("pelton" if kind == "unpaced" else kind, folder)) as broker,
    ):
        settings = tiered_plugin.settings(store.bucket) if kind == "kafka" else tiered.settings() | store.settings()
        settings |= baseline.UNPACED if kind == "unpaced" else {}
        broker.bucket = store.bucket
        broker.start(SETTINGS | settings, environment=environment(kind))
        yield broker


@contextlib.contextmanager
def _tls_cluster(kind: str, folder: pathlib.Path) -> Iterator[Any]:
    settings = SETTINGS | cluster_rows.PROMPT_DELETION | _tls_settings(folder) | {"inter.broker.listener.name": "SSL"}
    settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL"
    settings["log.cleaner.dedupe.buffer.size"] = None  # The fixture's value is too small for 16 threads.
    with contextlib.closing(Cluster(folder, [kind] * 2, settings, session_ms=60_000)) as cluster:
        for node in cluster.brokers.values():
            node.overrides["listeners"] = f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{processes.free_port()}"
            node.environment |= environment(kind)
            node.heap, node.jvm_flags = "1g", ["-Xms1g", "-XX:+UseG1GC"]
        yield cluster.start()


@contextlib.contextmanager
def _topic(broker: Any, partitions: int, configs: dict[str, Any] | None = None) -> Iterator[tuple[str, bytes]]:
    """Yields the name and the id of a temporary topic."""
    name = f"load-{time.monotonic_ns()}"
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(name, partitions, pair.PAGE_CACHE | (configs or {}))
    yield name, topic_id
    pair.delete_topic(broker, name)


def _configure(broker: Any, topic: str, key: str, value: str) -> None:
    resource = {"ResourceType": TOPIC, "ResourceName": topic, "Configs": [{"Name": key, "Value": value}]}
    with Connection(broker.port) as connection:
        [result] = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
    expect_equal(result["ErrorCode"], 0, f"the error of setting {key}")


def _on_all_clients(client: Callable[[int], Any]) -> list[Any]:
    with concurrent.futures.ThreadPoolExecutor(_CLIENTS) as pool:
        return list(pool.map(client, range(_CLIENTS)))


def _generate(broker: Any, topic: str, partitions: int, megabytes: int) -> int:
    """Produces uncompressed batches of 63 KiB, and returns their bytes."""
    options = [*broker.program_options(), "--topic", topic, "--existing", 1, "--partitions", partitions]
    options += ["--connections", _CLIENTS, "--in-flight", _IN_FLIGHT, "--records", 63]
    options += ["--requests", megabytes * 10**6 // (63 * pair.RECORD)]
    return int(measure.program("load_generator", "produce", *options)["bytes"])


@functools.cache
def _json_records(size: int, seed: int = 0) -> list[bytes]:
    """Returns encoded records with distinct keys, which together have just under `size` bytes."""
    chance = random.Random(seed)
    records: list[bytes] = []
    while True:
        value = json.dumps(application_rows.event(chance), separators=(",", ":")).encode()
        record = kafka_codec.record(len(records), b"%d-%d" % (seed, len(records)), value)
        if (size := size - len(record)) < 0:
            return records
        records.append(record)


def _batch(records: list[bytes], codec: str = "none") -> bytes:
    # Unlike the Java client, librdkafka sends snappy as a single block.
    payload = compression.snappy_block(b"".join(records)) if codec == "snappy" else None
    return bytes(kafka_codec.batch(records, codec=codec, payload=payload, timestamp=int(time.time() * 1000)))


def _send(broker: Any, topic_id: bytes, batch: bytes, count: int, partition: int) -> None:
    data = [{"TopicId": topic_id, "PartitionData": [{"Index": partition, "Records": batch}]}]
    frame = kafka_codec.encode_request("Produce", 13, 1, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": data}, "load")
    with wire.connect(broker.port, 120) as connection:
        for step in range(count + _IN_FLIGHT):
            if step >= _IN_FLIGHT:
                _, response = kafka_codec.decode_response("Produce", 13, wire.receive(connection))
                expect_equal(response["Responses"][0]["PartitionResponses"][0]["ErrorCode"], 0, "the error of Produce")
            if step < count:
                connection.sendall(frame)


def _per_byte(sample: Sample, size: int) -> Sample:
    return sample | {"mb_per_s": size / 1e6 / sample["seconds"], "cpu_s_per_gb": sample["cpu_s"] * 1e9 / size}


def _per_login(sample: Sample, count: float) -> Sample:
    return sample | {"logins_per_s": count / sample["seconds"], "cpu_us_per_login": sample["cpu_s"] * 1e6 / count}


def _produce(context: Context, broker: Any, partitions: int, tls: bool) -> Sample:
    with _topic(broker, partitions) as (topic, _), usable_cores.measured(broker) as sample:
        size = _generate(broker.tls if tls else broker, topic, partitions, context.size(2000, 300))
    return _per_byte(sample, size)


def _produce_json(context: Context, broker: Any, batch_bytes: int, sent: str, stored: str) -> Sample:
    batch = _batch(_json_records(batch_bytes), sent)
    count = context.size(40_000_000, 10_000_000) // batch_bytes
    with (
        _topic(broker, _CLIENTS, {"compression.type": stored}) as (_, topic_id),
        usable_cores.measured(broker) as sample,
    ):
        _on_all_clients(functools.partial(_send, broker, topic_id, batch, count))
    return _per_byte(sample, _CLIENTS * count * batch_bytes)


def _tls_consumers(context: Context, broker: Any) -> Sample:
    topic = f"load-{time.monotonic_ns()}"
    pair.fill(broker, topic, 0.02)
    options = [*broker.tls.program_options(), "--topic", topic, "--max-bytes", 240_000]
    options += ["--requests", context.size(1000, 500)]
    with usable_cores.measured(broker) as sample:
        results = _on_all_clients(lambda _: measure.program("load_generator", "fetch", *options))
    pair.delete_topic(broker, topic)
    return _per_byte(sample, sum(result["bytes"] for result in results))


def _largest_segment(broker: Any, topic: str) -> int:
    while True:
        with contextlib.suppress(FileNotFoundError):  # Compaction has just replaced a segment.
            return int(max(path.stat().st_size for path in broker.segments(topic)))


def _compaction(context: Context, broker: Any) -> Sample:
    """Each log has one closed segment, in which every key appears twice."""
    batches = [_batch(_json_records(_LARGE_BATCH, seed)) for seed in range(context.size(12, 4))]
    segment_bytes = 2 * sum(map(len, batches))
    with _topic(broker, _CLIENTS, {"segment.bytes": segment_bytes}) as (topic, topic_id):
        for batch in (*batches, *batches, batches[0]):
            _on_all_clients(functools.partial(_send, broker, topic_id, batch, 1))
        expect_equal(_largest_segment(broker, topic), segment_bytes, "the size of a closed segment")
        with usable_cores.measured(broker) as sample:
            _configure(broker, topic, "cleanup.policy", "compact")
            await_that(lambda: _largest_segment(broker, topic) < 0.51 * segment_bytes, "compaction did not end", 300)
    return _per_byte(sample, _CLIENTS * segment_bytes)


def _handshakes(context: Context, broker: Any) -> Sample:
    seconds = context.size(3, 2)
    options = [*broker.tls.program_options(), "--pid", broker.pid, "--clients", _CLIENTS, "--seconds", seconds]
    with usable_cores.measured(broker) as sample:
        result = measure.program("handshakes", *options)
    return _per_login(sample, result["per_s"] * sample["seconds"])


def _scram_logins(context: Context, broker: Any) -> Sample:
    count = context.size(200, 50)
    with broker.site.admin() as admin:
        secured.set_scram_users(admin, sasl.SCRAM_256, {"alice": secured.password("alice")})
    broker.site.await_login("alice", sasl.SCRAM_256)
    with usable_cores.measured(broker) as sample:
        _on_all_clients(lambda _: security_rows.log_in(broker.site, sasl.SCRAM_256, count))
    return _per_login(sample, _CLIENTS * count)


def _recovery(context: Context, broker: Any) -> Sample:
    """Without its checkpoints, the broker checks all records, however many it had synced before SIGKILL."""
    with _topic(broker, _CLIENTS) as (topic, topic_id):
        size = _generate(broker, topic, _CLIENTS, context.size(2000, 500))
        broker.kill9()
        for path in (*broker.data_dir.glob(".durable-offsets-*"), *broker.data_dir.glob("recovery-point-*")):
            path.unlink()
        with usable_cores.measured(broker) as sample:
            # Apache Kafka cannot register again until its previous session has expired.
            session = {"broker.session.timeout.ms": 6000} if broker.name == "kafka" else {}
            broker.start(session, environment=environment(broker.name))
            with Connection(broker.port) as connection:
                for partition in range(_CLIENTS):
                    connection.wait_for_leader(topic_id, partition)
    return _per_byte(sample, size)


def _upload(broker: Any, topic: str) -> None:
    closed = len(broker.segments(topic)) - _CLIENTS
    _configure(broker, topic, "remote.storage.enable", "true")
    manifests = functools.partial(tiered.objects, broker.bucket, topic, ".rsm-manifest")
    await_that(lambda: len(manifests()) >= closed, "the uploads did not end", 300)


def _uploads(context: Context, broker: Any, beside_deletion: bool) -> Sample:
    configs, megabytes = {"segment.bytes": 8 * MIB}, context.size(820, 280)
    with _topic(broker, _CLIENTS, configs) as (topic, _):
        _generate(broker, topic, _CLIENTS, megabytes)
        with contextlib.ExitStack() as deletion:
            if beside_deletion:
                deletion.callback(time.sleep, 1)  # This is the brokers' delay before they delete files.
                other, _ = deletion.enter_context(_topic(broker, _CLIENTS, configs))
                _generate(broker, other, _CLIENTS, megabytes)
                _upload(broker, other)
            os.sync()
            waited = {"waited_s": context.await_quiet()}
        with usable_cores.measured(broker) as sample:
            _upload(broker, topic)
        size = sum(path.stat().st_size for path in tiered.objects(broker.bucket, topic, ".log"))
        return _per_byte(sample, size) | waited


def _replication(context: Context, cluster: Any) -> Sample:
    leader, follower = cluster.brokers.values()
    with (
        cluster_rows.temporary_topic(cluster, [[1, 2]] * _CLIENTS, pair.PAGE_CACHE) as topic,
        usable_cores.measured(leader) as sample,
        usable_cores.measured(follower) as following,
    ):
        size = _generate(pair.Access(leader), topic, _CLIENTS, context.size(2000, 300))
    sample["cpu_s"] += following["cpu_s"]
    return _per_byte(sample, size) | {"follower_usable_cores": following["usable_cores"]}


def _case(name: str, load: Callable[..., Sample], *arguments: object, setup: Any = _single_node) -> Case:
    def sample(context: Context, kind: str) -> Sample:
        server = context.pair.get(setup, kind)  # type: ignore[attr-defined]
        if kind == "kafka" and context.round == 0 and not context.quick and load is not _recovery:
            load(context, server, *arguments)  # This warms up the JVM.
        return load(context, server, *arguments)

    if load is _uploads:
        return Case(name, _WITH_UNPACED, sample, waits_itself=True)
    return Case(name, cluster_rows.KINDS, sample)


# Recovery restarts the broker, which loses its warm-up, so it is the last case of its setup.
CASES = [
    _case("produce", _produce, _CLIENTS, False),
    *(_case(f"large-{codec}", _produce_json, _LARGE_BATCH, codec, "producer") for codec in compression.CODECS[1:]),
    _case("topic-zstd", _produce_json, 16 << 10, "none", "zstd"),
    _case("tls-consumers", _tls_consumers),
    _case("one-partition-plain", _produce, 1, False),
    _case("one-partition-tls", _produce, 1, True),
    _case("login-tls", _handshakes),
    _case("login-scram", _scram_logins),
    _case("compaction", _compaction),
    _case("recovery", _recovery),
    _case("tiered-uploads", _uploads, False, setup=_tiered_node),
    _case("uploads-beside-deletion", _uploads, True, setup=_tiered_node),
    _case("replication-tls", _replication, setup=_tls_cluster),
    _case("two-shards-gzip", _produce_json, _LARGE_BATCH, "gzip", "producer", setup=_two_shards),
]
