"""The cases of bench/load/compare_security: the authorizer, a byte rate quota, and SCRAM logins."""

import concurrent.futures
import contextlib
import functools
import pathlib
import threading
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import measure, pair
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context, touch_memory, touch_memory_for_latency
from bench.load.suite.goals import QUOTA_MB_PER_S, WITH_ACLS, WITHOUT_ACLS
from tests.support import kafka_codec, metrics, sasl, secured, wire
from tests.support.connection import Connection

_ACLS = 10_000
_TOPIC_PREFIX = "team-5000."
_TOPIC_AUTHORIZATION_FAILED = 29
_QUOTA_CONNECTIONS, _QUOTA_SHARDS = 8, 2
# An idle client may send a burst. The measurement starts when that allowance has been used.
_QUOTA_BURST_SECONDS = 3


class Brokers:
    """Starts and prepares each broker on first use, and keeps it for the whole run."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, quick: bool) -> None:
        self._work_dir, self._cleanup, self._quick = work_dir, cleanup, quick
        self._sites: dict[str, Any] = {}

    def access(self, kind: str, tls: bool = False) -> Any:
        assert not tls
        return self.site(kind).broker

    def site(self, kind: str) -> Any:
        if kind not in self._sites:
            self._sites[kind] = self._start(kind)
        return self._sites[kind]

    def _start(self, kind: str) -> Any:
        broker = pair.make("kafka" if kind == "kafka" else "pelton", self._work_dir / kind)
        self._cleanup.callback(broker.close)
        site = secured.Secured(broker, authorizer=kind == WITH_ACLS)
        if kind == "kafka":
            site.start()
            # Only Apache Kafka has a JIT compiler to warm up.
            for mechanism in tuple(sasl.SCRAM_TYPES) * 2:
                log_in(site, mechanism, 100 if self._quick else 5000)
        elif kind == "pelton":
            site.start(metrics.listener() | {"pelton.shards": _QUOTA_SHARDS})
        else:
            # With one shard, both brokers place partitions and connections alike.
            site.start({"pelton.shards": 1, "super.users": "User:admin"}, create_users=False)
        if kind == WITH_ACLS:
            _install_acls(site)
        return site


def _acl(number: int) -> Any:
    """Returns an ACL that does not grant the load anything. One in 100 is on a prefix of the load's topics."""
    user, team = f"user-{number}", f"team-{number}."
    if number % 100 == 0:
        prefix = _TOPIC_PREFIX[: 1 + number // 100 % len(_TOPIC_PREFIX)]
        permission = "DENY" if number % 300 == 0 else "ALLOW"
        return secured.acl(user, "ALL", "TOPIC", prefix, pattern="PREFIXED", permission=permission)
    if number % 10 == 1:
        return secured.acl("ANONYMOUS", "ALL", "TOPIC", team, pattern="PREFIXED", permission="DENY")
    if number % 2 == 0:
        return secured.acl(user, "READ", "TOPIC", team, pattern="PREFIXED")
    return secured.acl(user, "WRITE", "TOPIC", team + "events")


def _install_acls(site: Any) -> None:
    """The load runs as User:ANONYMOUS, which is not a super user on this broker."""
    acls = [_acl(number) for number in range(_ACLS - 1)]
    acls.append(secured.acl("ANONYMOUS", "ALL", "TOPIC", _TOPIC_PREFIX, pattern="PREFIXED"))
    with site.connect("admin") as admin:
        for first in range(0, _ACLS, 1000):
            secured.create_acls(admin, acls[first : first + 1000])
    with Connection(site.broker.port) as connection:
        [topic] = connection.call("Metadata", 12, {"Topics": [{"Name": "forbidden"}]})["Topics"]
    if topic["ErrorCode"] != _TOPIC_AUTHORIZATION_FAILED:
        raise AssertionError(f"the authorizer does not restrict the load's user: {topic}")


def _cpu_per_request(broker: Any, *arguments: object) -> Sample:
    before = broker.cpu_seconds()
    result = measure.program("load_generator", *arguments, "--port", broker.port)
    return {"cpu_us_per_request": (broker.cpu_seconds() - before) * 1e6 / result["requests"]}


def _produce(records: int, value_bytes: int, full: int, context: Context, kind: str) -> Sample:
    broker, requests = context.access(kind), context.size(full, full // 10)
    topic = f"{_TOPIC_PREFIX}produce-{records}-{context.round}"
    touch_memory(context, requests * records * value_bytes)
    options = ["--topic", topic, "--requests", requests, "--in-flight", 5, "--records", records]
    options += ["--value-bytes", value_bytes, "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}"]
    sample = _cpu_per_request(broker, "produce", *options)
    pair.delete_topic(broker, topic)
    return sample


def _fetch(records: int, max_bytes: int, full: int, context: Context, kind: str) -> Sample:
    broker, topic = context.access(kind), f"{_TOPIC_PREFIX}fetch-{records}"
    if topic not in broker.filled:
        broker.filled[topic] = pair.fill(broker, topic, context.size(0.1, 0.02), records)
    options = ["--topic", topic, "--requests", context.size(full, full // 10), "--max-bytes", max_bytes]
    return _cpu_per_request(broker, "fetch", *options)


def _flood(connection: Any, frame: bytes, stop: threading.Event, acknowledged: list[int]) -> None:
    """Produces as fast as the broker allows. It ignores throttle times, so only the broker enforces the quota."""
    while not stop.is_set():
        connection.socket.sendall(frame)
        _, response = kafka_codec.decode_response("Produce", 13, wire.receive(connection.socket))
        if error := response["Responses"][0]["PartitionResponses"][0]["ErrorCode"]:
            raise AssertionError(f"produce under a quota: error {error}")
        acknowledged.append(len(frame))


@contextlib.contextmanager
def _flooding(site: Any, topic_id: bytes) -> Iterator[list[int]]:
    """Runs one producer of alice per partition, and yields the growing list of acknowledged request sizes."""
    batch = kafka_codec.batch([(None, bytes(MIB // 16))], timestamp=int(time.time() * 1000))
    stop = threading.Event()
    acknowledged: list[int] = []
    with contextlib.ExitStack() as cleanup, concurrent.futures.ThreadPoolExecutor(_QUOTA_CONNECTIONS) as pool:
        producers = []
        try:
            for partition in range(_QUOTA_CONNECTIONS):
                data = [{"TopicId": topic_id, "PartitionData": [{"Index": partition, "Records": batch}]}]
                request = {"Acks": -1, "TimeoutMs": 30000, "TopicData": data}
                frame = kafka_codec.encode_request("Produce", 13, 1, request, "flood")
                connection = cleanup.enter_context(site.connect("alice"))
                producers.append(pool.submit(_flood, connection, frame, stop, acknowledged))
            yield acknowledged
        finally:
            stop.set()
        for producer in producers:
            producer.result()


def _other_p99_us(broker: Any, topic: str, seconds: int) -> float:
    options = ["--port", broker.port, "--topic", topic, "--partitions", _QUOTA_SHARDS, "--warm-up-s", 1]
    options += ["--seconds", seconds, "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}"]
    return float(measure.program("load_generator", "latency", *options)["consumed_us"]["p99"])


def _quota(context: Context, kind: str) -> Sample:
    site, name = context.pair.site(kind), f"quota-{context.round}"  # type: ignore[attr-defined]
    with site.admin() as admin:
        topic_id = admin.create_topic(name, _QUOTA_CONNECTIONS, pair.PAGE_CACHE)
        secured.set_quotas(admin, {"user": "alice"}, {"producer_byte_rate": QUOTA_MB_PER_S * 1e6})
    touch_memory_for_latency(context, context.size(600, 200) * MIB)
    before = _other_p99_us(site.broker, f"{name}-before", context.size(10, 1))
    with _flooding(site, topic_id) as acknowledged:
        time.sleep(_QUOTA_BURST_SECONDS)
        started, burst = time.monotonic(), len(acknowledged)
        during = _other_p99_us(site.broker, f"{name}-during", context.size(29, 3))
        rate = sum(acknowledged[burst:]) / 1e6 / (time.monotonic() - started)
        shards = metrics.select(metrics.page(site.broker), "kafka_connections")
    if sum(count > 1 for count in shards.values()) != _QUOTA_SHARDS:
        raise AssertionError(f"the producers are not spread over the shards: {shards}")
    pair.delete_topic(site.broker, name)
    return {
        "mb_per_s": rate,
        "quota_error_percent": abs(rate / QUOTA_MB_PER_S - 1) * 100,
        "burst_mb": sum(acknowledged[:burst]) / 1e6,
        "other_p99_before_us": before,
        "other_p99_during_us": during,
        "during_of_before": during / before,
    }


def log_in(site: Any, mechanism: str, count: int) -> None:
    for _ in range(count):
        with Connection(site.port) as connection:
            connection.call("ApiVersions", 4, {"ClientSoftwareName": "bench", "ClientSoftwareVersion": "1"})
            sasl.login(connection, mechanism, "alice", secured.password("alice"))


def _logins(mechanism: str, context: Context, kind: str) -> Sample:
    site, count = context.pair.site(kind), context.size(1500, 100)  # type: ignore[attr-defined]
    before = site.broker.cpu_seconds()
    log_in(site, mechanism, count)
    return {"cpu_us_per_login": (site.broker.cpu_seconds() - before) * 1e6 / count}


# A difference of 5% needs many short rounds. Apache Kafka starts last, so that it disturbs no other case.
_AUTHORIZER = (WITHOUT_ACLS, WITH_ACLS)
CASES = [
    Case("acl-produce-small", _AUTHORIZER, functools.partial(_produce, 1, 100, 40_000), rounds=15),
    Case("acl-produce", _AUTHORIZER, functools.partial(_produce, 15, 1024, 10_000), rounds=15),
    Case("acl-fetch-small", _AUTHORIZER, functools.partial(_fetch, 1, 1024, 10_000), rounds=15),
    Case("acl-fetch", _AUTHORIZER, functools.partial(_fetch, 15, MIB, 1000), rounds=15),
    Case("quota", ("pelton",), _quota, rounds=1),
    Case("login-scram-256", ("kafka", "pelton"), functools.partial(_logins, sasl.SCRAM_256)),
    Case("login-scram-512", ("kafka", "pelton"), functools.partial(_logins, sasl.SCRAM_512)),
]


def take_sample(case: Case, context: Context, kind: str) -> Sample:
    """Returns the sample, with the number of cores that the host took meanwhile."""
    with measure.Window(context.access(kind), for_latency=True) as window:
        sample = case.sample(context, kind)
    return sample | {"stolen_cores": window.facts()["stolen_cores"]}
