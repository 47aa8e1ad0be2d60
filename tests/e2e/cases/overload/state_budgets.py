"""The total bounds of the state that clients create: producers, partitions, configuration and share partitions."""

import concurrent.futures

from tests.e2e import records
from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import alerts, clients, kafka_codec, metrics
from tests.support.connection import Connection
from tests.support.producer_flood import backdate, first_batch, flood, mark_idle
from tests.support.share_member import ShareMember
from tests.support.transactional import call_when_ready, error_codes

_PELTON = ("pelton",)
_COORDINATOR_NOT_AVAILABLE, _NOT_ENOUGH_REPLICAS, _POLICY_VIOLATION, _OUT_OF_ORDER = 15, 19, 44, 45
_BYTES_PER_PRODUCER = 208
_800_PRODUCERS = {"pelton.producers.max.bytes": 800 * _BYTES_PER_PRODUCER}


def _producers(broker, topic):
    with Connection(broker.port) as connection:
        response = connection.call("DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
    return sorted(row["ProducerId"] for row in response["Topics"][0]["Partitions"][0]["ActiveProducers"])


def _charged(broker):
    return metrics.value(broker, "pelton_producer_memory_bytes") / _BYTES_PER_PRODUCER


def _rejected(broker):
    return metrics.value(broker, "pelton_producer_batches_rejected_total")


@case(brokers=_PELTON)
def recent_producers(context):
    """One partition on 64 shards can use the budget, and leaves room for another. Its producers are kept through
    restarts and long outages, although their timestamps are from 1970, and then refuse nobody."""
    broker = context.measured(_800_PRODUCERS | {"pelton.shards": 64})
    with Connection(broker.port) as connection:
        hot = connection.create_topic("hot")
        connection.create_topic("quiet")
    healthy = alerts.scrape(broker)
    expect_equal(flood(broker.port, "hot", range(1000), timestamp=0), {0: 700, _NOT_ENOUGH_REPLICAS: 300}, "hot")
    expect_equal(flood(broker.port, "quiet", range(50)), {0: 50}, "quiet")
    expect_equal((_charged(broker), _rejected(broker)), (750, 300), "the metrics")
    alerts.expect_firing("PeltonProducerMemoryFull", healthy, alerts.scrape(broker), once=True)
    await_log(broker, "raise pelton.producers.max.bytes")
    for restarts, end in enumerate((broker.kill9, broker.stop), 1):
        end()
        backdate(broker, "hot", 7 * 24 * 60)
        broker.start({"pelton.shards": 2})
        with Connection(broker.port) as connection:
            expect_equal(connection.produce(hot, 0, first_batch(0, 0))["BaseOffset"], 0, "the offset of a retry")
        expect_equal(flood(broker.port, "hot", [1000 + restarts]), {0: 1}, "a new producer")
        expect_equal(len(_producers(broker, "quiet")), 50, "quiet producers")
        expect_equal(len(_producers(broker, "hot")), 700 + restarts, "hot producers")
        # A replay packs producers from 7/8 of the budget on, so the charge depends on the order of the loads.
        expect(690 <= _charged(broker) <= 750 + restarts, f"{_charged(broker)} producers are charged")


@case(brokers=_PELTON)
def idle_producers(context):
    """The longest idle producers make room, whichever partition and shard they are on."""
    broker = context.measured(_800_PRODUCERS | {"pelton.shards": 6})
    idle_minutes = {"a": 10, "b": 60, "c": 1}
    for topic in idle_minutes:
        with Connection(broker.port) as connection:
            connection.create_topic(topic)
        expect_equal(flood(broker.port, topic, range(199, -1, -1)), {0: 200}, topic)
    broker.stop()
    for topic, minutes in idle_minutes.items():
        backdate(broker, topic, minutes)
    mark_idle(broker, ("a", "b"))
    broker.start()
    expect_equal([len(_producers(broker, topic)) for topic in idle_minutes], [200] * 3, "producers within the budget")
    expect_equal(flood(broker.port, "c", [200]), {0: 1}, "the producer that exceeds 3/4 of the budget")
    await_that(lambda: _charged(broker) == 550, "the eviction does not reach its target")
    expect_equal(_producers(broker, "b"), list(range(149)), "the producers that wrote last")


@case(long=True, brokers=_PELTON)
def refused_clients_retry(context):
    """Java, librdkafka and franz-go wait for room, and then store each record once and in order."""
    broker, folder = context.measured(_800_PRODUCERS), context.folder("records")
    originals = [{"p": 0, "k": None, "v": f"{number:04x}" * 100} for number in range(500)]
    originals = [made | own for made, own in zip(records.make(1, 500), originals, strict=True)]
    source = records.save(folder / "source", originals)
    with Connection(broker.port) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        for name in ("java", "confluent", "franz"):
            topic_id = connection.create_topic(name)
            flood(broker.port, name, range(10_000, 10_016))
            # The guaranteed producers of these partitions exceed the budget.
            filler = connection.create_topic(f"filler-{name}", 50)
            flood(broker.port, f"filler-{name}", range(16), 50)
            wanted = _rejected(broker) + 2
            job = {"op": "write", "topic": name, "codec": "none", "file": str(source)}
            if name == "confluent":
                job["settings"] = {"enable.idempotence": True, "batch.num.messages": 50}
            writing = pool.submit(clients.ALL[name].run, broker.bootstrap, [job])
            await_that(lambda wanted=wanted: _rejected(broker) >= wanted, f"{name} was not refused twice")
            connection.call("DeleteTopics", 6, {"Topics": [{"Name": None, "TopicId": filler}], "TimeoutMs": 30_000})
            expect_equal(writing.result(), [500], f"records that {name} has written")
            stored = [record[4].hex() for batch in connection.read_log(topic_id) for record in batch["records"]]
            expect(stored[16:] == [record["v"] for record in originals], f"the records of {name} differ")


def _create(connection, partitions_by_name, configs=()):
    topics = [
        {"Name": name, "NumPartitions": count, "ReplicationFactor": 1, "Configs": list(configs)}
        for name, count in partitions_by_name.items()
    ]
    response = connection.call("CreateTopics", 7, {"timeoutMs": 30_000, "Topics": topics})
    return {row["Name"]: row["ErrorCode"] for row in response["Topics"]}


@case(brokers=_PELTON)
def partitions(context):
    """Every way of adding partitions stops at pelton.max.partitions, but internal topics are still created."""
    broker = context.own({"pelton.max.partitions": 5, "auto.create.topics.enable": "true"})
    with Connection(broker.port) as connection:
        expect_equal(_create(connection, {"a": 3, "b": 3, "c": 2}), {"a": 0, "b": _POLICY_VIOLATION, "c": 0}, "topics")
        for api, version, body in (
            ("CreatePartitions", 3, {"Topics": [{"Name": "a", "Count": 4, "Assignments": None}], "TimeoutMs": 30_000}),
            ("Metadata", 12, {"Topics": [{"Name": "d"}], "AllowAutoTopicCreation": True}),
        ):
            expect_equal(error_codes(connection.call(api, version, body)), {_POLICY_VIOLATION}, api)
        connection.call("DeleteTopics", 5, {"TopicNames": ["a"], "TimeoutMs": 30_000})
        expect_equal(_create(connection, {"b": 3}), {"b": 0}, "a topic after a deletion")
        body = {"CoordinatorKeys": ["g"]}
        await_that(lambda: not error_codes(connection.call("FindCoordinator", 6, body)), "groups have no coordinator")


@case(long=True, brokers=_PELTON)
def topic_configs(context):
    """The configurations of new topics count towards the 64 MiB of all dynamic configuration."""
    keys = ("retention.ms", "retention.bytes", "segment.ms", "flush.ms", "segment.bytes", "delete.retention.ms")
    configs = [{"Name": key, "Value": "100000000".zfill(32_000)} for key in keys]
    with Connection(context.own().port) as connection:
        codes = []
        for start in range(0, 360, 10):
            codes += _create(connection, {f"t{start + number}": 1 for number in range(10)}, configs).values()
        expect_equal((codes.count(0), codes.count(_POLICY_VIOLATION)), (349, 11), "created and rejected topics")
        expect_equal(_create(connection, {"plain": 1}), {"plain": 0}, "a topic without a configuration")


@case(brokers=_PELTON)
def share_partitions(context):
    """A ShareFetch with a long group id cannot copy it for any number of partitions, and the memory returns."""
    broker = context.own({"pelton.memory.bytes": 64 << 20})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 200)
        member = ShareMember(connection, "g").join("t")
        topics = [{"TopicId": topic_id, "Partitions": [{"PartitionIndex": index} for index in range(200)]}]
        ShareMember(connection, "x" * 32_000).fetch(topic_id, Topics=topics)
        await_log(broker, "use fewer share groups or shorter group ids")
        await_that(lambda: not error_codes(member.fetch(topic_id)), "another group stays refused")


@case(brokers=_PELTON)
def assignments(context):
    """Groups that have joined cannot store assignments beyond their memory limit, but small ones still work."""
    settings = {"pelton.shards": 1, "pelton.groups.max.bytes": 1 << 20, "group.initial.rebalance.delay.ms": 0}
    join = {"SessionTimeoutMs": 60_000, "RebalanceTimeoutMs": 60_000, "ProtocolType": "test"}
    join["Protocols"] = [{"Name": "p", "Metadata": b""}]
    broker = context.measured(settings)
    healthy = alerts.scrape(broker)
    with Connection(broker.port) as connection:
        call_when_ready(connection, "FindCoordinator", 6, {"CoordinatorKeys": ["a"]})
        members = {group: call_when_ready(connection, "JoinGroup", 3, join | {"GroupId": group}) for group in "abcd"}

        def sync(group, size):
            member = {"MemberId": members[group]["MemberId"]}
            body = {"GroupId": group, "GenerationId": 1, "Assignments": [member | {"Assignment": bytes(size)}]}
            return connection.call("SyncGroup", 3, member | body)["ErrorCode"]

        codes = [sync("a", 600_000), sync("b", 600_000), sync("c", 600_000), sync("d", 100)]
        expect_equal(codes, [0, 0, _COORDINATOR_NOT_AVAILABLE, 0], "SyncGroup")
    alerts.expect_firing("PeltonCoordinatorMemoryFull", healthy, alerts.scrape(broker), once=True)


@case(brokers=_PELTON)
def refusals_in_a_flood(context):
    """More refusals than a shard remembers do not let the batches of the latest producers overtake each other."""
    broker = context.own({"pelton.shards": 1, "pelton.producers.max.bytes": 0})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 16)
        flood(broker.port, "t", range(2000), 16)
        for producer_id in range(1900, 2000):
            second = kafka_codec.batch([(None, b"")], producer_id=producer_id, producer_epoch=0, sequence=1)
            expect_equal(connection.produce(topic_id, 0, second)["ErrorCode"], _OUT_OF_ORDER, "the second batch")
