"""The commands of pelton-cli count no incomplete replica as a copy, and only an operator gives records up."""

import json
import shutil

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_recovery import _kill_with_broker_1_last
from tests.e2e.cases.cluster.cluster_repair import _FIRST_RECORD_POSITION, _VALUES, _fill
from tests.e2e.cases.library.cli import _Tool
from tests.support import clients, metrics
from tests.support.cluster import own_cluster
from tests.support.log_tool import flip, positions, segment

_PELTON = ("pelton",)
_NO = 4
_NO_VERIFIER = {"pelton.log.verifier.bytes.per.second": 0}
_INVALID_REPLICATION_FACTOR = 38


def _result(tool, command, code=0):
    return json.loads(tool.run(command, "--json", code=code)[0])


def _cordoned(tool):
    return [row["id"] for row in _result(tool, "cluster status --wait 50")["brokers"] if row["cordoned"]]


def _cordon(cluster, tool, node_id):
    """Returns when the controller knows of the cordon."""
    tool.run(f"config set --broker {node_id} cordoned.log.dirs=*")
    topic = {"Name": "wide", "NumPartitions": 1, "ReplicationFactor": len(cluster.brokers)}

    def refused():
        response = cluster.active_controller().call("CreateTopics", 7, {"Topics": [topic], "validateOnly": True})
        return response["Topics"][0]["ErrorCode"] == _INVALID_REPLICATION_FACTOR

    await_that(refused, "the controller does not know of the cordon")


def _await_refusal(node, path, text):
    node.cluster.until(lambda: metrics.get(node, path), lambda seen: seen[0] == 503 and text in seen[1], path)


@case(long=True, brokers=_PELTON)
def missing_segments_are_no_copy(context):
    """Broker 1 lacks two segments that only broker 2 has, and broker 2 is down."""
    cluster = own_cluster(context, 2, _NO_VERIFIER)
    first, second = cluster.brokers.values()
    tool = _Tool("-b", first.bootstrap)
    _fill(cluster, "t", [1, 2], {"min.insync.replicas": 1, "internal.segment.bytes": 100})
    cluster.await_identical("t")
    second.stop()
    first.stop()
    for base in (3, 4):
        for path in (first.data_dir / "t-0").glob(f"{base:020}.*"):
            path.unlink()
    first.start()
    cluster.await_leader("t", 1)

    status = _result(tool, "cluster status", _NO)
    expect(any("partition accept-loss t:0" in text for text in status["problems"]), f"the status is {status}")
    reason = _result(tool, "broker caught-up 1", _NO)["reason"]
    expect("accept-loss t:0" in reason and "--allow-incomplete" in reason, reason)
    tool.run("broker caught-up 1 --allow-incomplete")
    _await_refusal(first, "/caught-up", "records are missing or damaged: t-0\n")
    tool.fails("partition reassign t --replicas 1 --execute", "accept-loss t:0")
    tool.fails("broker unregister 2 --force --yes", "accept-loss t:0")
    tool.fails("partition accept-loss t", "These brokers may still have them: 2.")
    cluster.await_replicas("t", [1, 2])

    rows = _result(tool, "partition accept-loss t:0 --yes")["replicas"]
    shown = [(row["broker"], row["state"], row["first_offset"], row["last_offset"]) for row in rows]
    expect_equal(shown, [(1, "lacks records", 3, 4), (2, "down", -1, -1)], "the plan")
    expect_equal(cluster.read("t"), _VALUES[:3] + _VALUES[5:], "the values")
    tool.run("broker caught-up 1 --wait 50")
    cluster.until(lambda: metrics.get(first, "/caught-up"), lambda seen: seen[0] == 200, "/caught-up")
    expect_equal(_result(tool, "partition accept-loss t")["accepted"], [], "a second acceptance")
    tool.run("partition reassign t --replicas 1 --execute")
    cluster.await_replicas("t", [1])


@case(long=True, brokers=_PELTON)
def a_copied_gap_is_no_copy(context):
    """Apache Kafka's broker 3 copies the gap of broker 1, while broker 2 is down with the only copy of the records."""
    cluster = own_cluster(context, ["pelton", "pelton", "kafka"], _NO_VERIFIER)
    first, second, _ = cluster.brokers.values()
    tool = _Tool("-b", first.bootstrap)
    _fill(cluster, "t", [1, 2], {"min.insync.replicas": 1, "internal.segment.bytes": 100})
    cluster.await_identical("t")
    second.stop()
    first.stop()
    for base in (3, 4):
        for path in (first.data_dir / "t-0").glob(f"{base:020}.*"):
            path.unlink()
    first.start()
    cluster.await_leader("t", 1)
    move = {"Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": 0, "Replicas": [1, 2, 3]}]}]}
    cluster.change("AlterPartitionReassignments", 0, move)
    cluster.await_isr("t", {1, 3})
    await_log(first, 'topic="t" partition=0 follower=3 first_offset=3')
    tool.fails("broker unregister 2 --force --yes", "accept-loss t:0")
    tool.fails("partition reassign t --replicas 1,3 --execute", "accept-loss t:0")
    cluster.await_replicas("t", [1, 2, 3])
    second.start()
    tool.run("broker can-stop 2 --wait 80")
    expect_equal(cluster.read("t"), _VALUES, "the values after the repair")


@case(long=True, brokers=_PELTON)
def clients_read_past_an_accepted_loss(context):
    """Offsets 3 to 6 are lost across two changes of leader. They fill one segment, or lie inside a longer one."""
    cluster = own_cluster(context, 2, _NO_VERIFIER)
    topics = {"alone": {"internal.segment.bytes": 100}, "inside": {}}
    for topic, configs in topics.items():
        cluster.create_topic(topic, [[1, 2]], configs | {"min.insync.replicas": 1})
        for offset, value in enumerate(_VALUES):
            if offset in (4, 6):
                cluster.move_leader(topic, 3 - cluster.leaders(topic)[0])
            cluster.produce(topic, [value])
        cluster.await_identical(topic)
    for node in reversed(cluster.brokers.values()):
        node.stop()
        for offset in range(3, 7):
            segment(node, "alone-0", offset).unlink()
        path = segment(node, "inside-0")
        for offset, position in positions(path).items():
            if 3 <= offset < 7:
                flip(path, position + _FIRST_RECORD_POSITION + 2)
        (node.data_dir / ".kafka_cleanshutdown").unlink()
    cluster.start().await_in_sync()
    tool = _Tool("-b", cluster.bootstrap)
    tool.fails("partition accept-loss alone", "kafka-go, KafkaJS, Sarama")
    for topic in topics:
        tool.run(f"partition accept-loss {topic} --yes")
    cluster.await_in_sync()
    cluster.coordinator("readers")
    dump = context.folder("dump") / "records"
    for name in ("kafka_go", "kafkajs", "sarama", "kafka_python_2", "confluent", "franz", "java"):
        job = {"op": "read", "topics": list(topics), "group": name, "count": 12, "extra_ms": 500, "file": str(dump)}
        clients.ALL[name].run(cluster.brokers[1].bootstrap, [job])
        for topic in topics:
            offsets = [row["o"] for row in map(json.loads, dump.read_text().splitlines()) if row["topic"] == topic]
            expect_equal(offsets, [0, 1, 2, 7, 8, 9], f"the offsets that {name} reads of {topic}")


@case(long=True, brokers=_PELTON)
def a_drain_keeps_a_damaged_sole_replica(context):
    """Only the drain's copying finds the damage. The operator's cordon outlasts the drain."""
    cluster = own_cluster(context, 2, _NO_VERIFIER)
    node = cluster.brokers[1]
    tool = _Tool("-b", cluster.bootstrap)
    for topic in ("damaged", "intact"):
        _fill(cluster, topic, [1], {"min.insync.replicas": 1})
    node.stop()
    path = segment(node, "damaged-0")
    flip(path, positions(path)[5] + _FIRST_RECORD_POSITION)
    stored = path.read_bytes()
    node.start()
    cluster.await_in_sync()
    _cordon(cluster, tool, 1)

    # The free space of this machine must not decide the case.
    errors = tool.run("broker drain 1 --ignore-space --execute", code=1, deadline_s=180)[1]
    expect("partition accept-loss damaged:0" in errors, errors)
    cluster.await_replicas("intact", [2])
    cluster.await_replicas("damaged", [2, 1])
    expect(path.read_bytes() == stored, "the only bytes of the batch have changed")
    (row,) = _result(tool, "cluster status", _NO)["unhealthy_partitions"]
    expect_equal((row["state"], row["incomplete_replicas"]), ("incomplete", [1, 2]), "the partition's state")
    expect_equal(_result(tool, "broker is-empty 1", _NO)["partitions"], [row], "the remaining replica")
    reason = _result(tool, "broker can-stop 1", _NO)["reason"]
    expect("--allow-incomplete" in reason, reason)
    tool.run("broker can-stop 1 --allow-incomplete")
    _await_refusal(node, "/can-stop", "complete copies: damaged-0\nbrokers that lack records or do not respond: 2\n")
    tool.fails("partition hand-over damaged:0", "has missing or damaged records; if it becomes the leader")
    moves = _result(tool, "partition reassign --list")["moves"]
    expect_equal([(move["from"], move["to"]) for move in moves], [([1], [2])], "the unfinished moves")

    tool.run("partition accept-loss damaged --yes")
    tool.run("broker drain 1 --ignore-space --execute")
    cluster.await_replicas("damaged", [2])
    expect_equal(cluster.read("damaged"), _VALUES[:5] + _VALUES[6:], "the values")
    expect_equal(_cordoned(tool), [1], "the cordoned brokers")
    await_that(lambda: "moved.by" not in tool.text("config get --broker-defaults"), "a marker remains")


@case(long=True, brokers=_PELTON)
def a_handover_under_a_cordon(context):
    """The partition is at its minimum ISR, and keeps the order of its replicas."""
    cluster = own_cluster(context, 2)
    tool = _Tool("-b", cluster.bootstrap)
    _fill(cluster, "pair", [1, 2], {"min.insync.replicas": 2})
    _fill(cluster, "alone", [1])
    _cordon(cluster, tool, 1)

    tool.fails("partition hand-over pair:0", "add --yes")
    result = _result(tool, "partition hand-over pair:0 alone:0 --yes", 1)
    expect_equal(result["handed_over"], [{"topic": "pair", "partition": 0}], "the handovers")
    expect("no other replica is in sync" in result["failed"][0]["error"], f"the result is {result}")
    cluster.await_leader("pair", 2)
    cluster.await_isr("pair", {1, 2})
    cluster.await_replicas("pair", [1, 2])
    expect_equal(cluster.read("pair"), _VALUES, "the values")


@case(long=True, brokers=_PELTON)
def an_unclean_election_under_a_cordon(context):
    """Broker 2 must come first for the election, which the controller refuses while it is cordoned."""
    cluster = own_cluster(context, 2, session_ms=2000)
    tool = _Tool("-b", cluster.bootstrap)
    _fill(cluster, "pair", [1, 2], {"min.insync.replicas": 1})
    _cordon(cluster, tool, 2)
    _kill_with_broker_1_last(cluster, 2)
    shutil.rmtree(cluster.brokers[1].data_dir)
    cluster.start()
    errors = tool.run("partition elect --unclean --yes")[1]
    expect("may have another preferred leader" not in errors, errors)
    cluster.await_leader("pair", 2)
    cluster.await_replicas("pair", [1, 2])
    expect_equal(cluster.read("pair"), _VALUES, "the values")
    expect_equal(_cordoned(tool), [2], "the cordoned brokers")
