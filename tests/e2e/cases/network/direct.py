"""Direct listeners: every shard is a broker of its own, with a port and an id, to the clients of such a listener."""

import re
import socket

from tests.e2e import records
from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import brokers, clients, kafka_codec, kafka_tools, metrics, processes
from tests.support.connection import Connection

_SHARDS, _FIRST_ID, _NODE_ID = 3, 1_000_000, 1
_PARTITIONS = 6


class Ports:
    """A broker with an ordinary and a direct listener."""

    def __init__(self, context):
        self.broker = context.own_unstarted()
        self.plain, self.direct = self.broker.port, processes.free_ports(_SHARDS)
        self.broker.overrides.update(metrics.listener())
        self.start()

    def start(self, direct=True):
        names = {"PLAINTEXT": self.plain, **({"FAST": self.direct} if direct else {})}
        settings = {"listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in names.items()),
                    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAST:PLAINTEXT",
                    "pelton.direct.listeners": "FAST" if direct else "", "pelton.shards": _SHARDS,
                    "node.id": _NODE_ID}
        self.broker.start(settings)

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.direct + 1}"

    def hops(self):
        return metrics.value(self.broker, "pelton_requests_hopped_total")


def _cluster(port, topic=None):
    with Connection(port) as connection:
        return connection.call("Metadata", 12, {"Topics": [{"Name": topic}] if topic else []})


@case(smoke=True, brokers=("pelton",))
def each_shard_a_broker(context):
    """Metadata, coordinators and cluster of a direct listener name shards, those of the other one the node;
    what goes to the owner of its partition crosses no shards."""
    ports = Ports(context)
    shards = [(_FIRST_ID + n, "127.0.0.1", ports.direct + n) for n in range(_SHARDS)]
    with Connection(ports.direct) as connection:
        topic_id = connection.create_topic("spread", _PARTITIONS)
    for port, brokers_told, replicas_of in (
            (ports.plain, [(_NODE_ID, "127.0.0.1", ports.plain)], lambda leader: [_NODE_ID]),
            (ports.direct + 2, shards, lambda leader: [leader])):
        answer = _cluster(port, "spread")
        expect_equal([(row["NodeId"], row["Host"], row["Port"]) for row in answer["Brokers"]], brokers_told, "brokers")
        expect_equal(answer["ControllerId"], brokers_told[0][0], "controller")
        expect_equal(len(answer["Topics"][0]["Partitions"]), _PARTITIONS, "partitions")
        for row in answer["Topics"][0]["Partitions"]:
            expect(row["LeaderId"] in [each[0] for each in brokers_told], f"leader {row['LeaderId']}")
            expect_equal(row["ReplicaNodes"], replicas_of(row["LeaderId"]), "replicas")
            expect_equal((row["IsrNodes"], row["OfflineReplicas"]), (row["ReplicaNodes"], []), "in sync, offline")
    leaders = {row["PartitionIndex"]: row["LeaderId"] - _FIRST_ID for row in answer["Topics"][0]["Partitions"]}
    expect_equal(sorted(leaders.values()), sorted(list(range(_SHARDS)) * (_PARTITIONS // _SHARDS)), "leaders spread")
    before = ports.hops()
    for partition, shard in leaders.items():
        with Connection(ports.direct + shard) as connection:
            for offset in range(20):
                answer = connection.produce(topic_id, partition, kafka_codec.batch([(b"k", b"v")]))
                expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, offset), "produced at its owner")
            expect(connection.fetch(topic_id, partition, 0)["Records"], "fetched at its owner")
    expect_equal(ports.hops() - before, 0.0, "requests that crossed shards")
    with Connection(ports.direct + (leaders[0] + 1) % _SHARDS) as connection:
        answer = connection.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))
        expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, 20), "produced elsewhere")
    expect(ports.hops() > before, "a request at another shard is counted as no hop")
    _expect_coordinators(ports)


def _expect_coordinators(ports):
    """A group's coordinator is one shard, whichever is asked; groups are listed by their own."""
    names, found = [f"group-{n}" for n in range(12)], {}
    for shard in range(_SHARDS):
        with Connection(ports.direct + shard) as connection:
            answer = connection.call("FindCoordinator", 4, {"CoordinatorKeys": names})["Coordinators"]
            told = {row["Key"]: row["NodeId"] - _FIRST_ID for row in answer}
            expect_equal([row["Port"] for row in answer],
                         [ports.direct + row["NodeId"] - _FIRST_ID for row in answer], "coordinators' ports")
        expect_equal(told, found or told, "coordinators as another shard tells them")
        found = told
    expect_equal(set(found.values()), set(range(_SHARDS)), "coordinators")
    for name in names:
        with Connection(ports.plain) as connection:
            topics = [{"Name": "spread", "Partitions": [{"PartitionIndex": 1, "CommittedOffset": 5}]}]
            commit = {"GroupId": name, "GenerationIdOrMemberEpoch": -1, "Topics": topics}
            await_equal(lambda: connection.call("OffsetCommit", 8, commit)["Topics"][0]["Partitions"][0]["ErrorCode"],
                        0, "a commit, once its coordinator has loaded")
    for shard in range(_SHARDS):
        with Connection(ports.direct + shard) as connection:
            listed = {row["GroupId"] for row in connection.call("ListGroups", 4, {})["Groups"]}
        expect_equal(listed, {name for name in names if found[name] == shard}, f"groups of shard {shard}")


def _client_rounds(context, ports, client):
    """What a client wrote and read through either listener, the direct one switched off and on between."""
    topic = context.topic(client.name)
    folder = context.folder(client.name)
    written, taken = [], []
    for number, direct in enumerate((True, False, True)):
        if number > 0:
            ports.broker.stop() if number == 1 else ports.broker.kill9()
            ports.start(direct)
        bootstrap = ports.bootstrap if direct else ports.broker.bootstrap
        more = records.make(f"{topic}-{number}", 300)
        jobs = [{"op": "create", "topic": topic, "partitions": records.PARTITIONS}] if number == 0 else []
        jobs += [{"op": "write", "topic": topic, "codec": "lz4",
                  "file": str(records.save(folder / f"in{number}", more))},
                 {"op": "read", "topics": [topic], "group": f"g-{topic}", "count": len(more), "extra_ms": 200,
                  "file": str(folder / f"out{number}")}]
        expect_equal(client.run(bootstrap, jobs)[-2:], [len(more)] * 2, f"round {number} of {client.name}")
        written += more
        taken += records.load(folder / f"out{number}")
    records.expect_same(taken, written, topic, client, client)


@case(brokers=("pelton",))
def clients_across_switches(context):
    """Stock clients write and take in a group through the direct listener, through the ordinary one when it is
    switched off, and through it again: every record once, in order; no id of it is in any file."""
    ports = Ports(context)
    for name in ("java", "confluent", "franz"):
        _client_rounds(context, ports, clients.ALL[name])
    files = sorted(map(str, (ports.broker.data_dir / "__cluster_metadata-0").glob("*.log")))
    dumped = kafka_tools.run("kafka-dump-log", "--cluster-metadata-decoder", "--files", ",".join(files)).stdout
    expect('"leader":1' in dumped, "the dump has no partition")
    expect(not re.search(rf"\b{_FIRST_ID}\b|\b{_FIRST_ID + 1}\b|\b{_FIRST_ID + 2}\b", dumped), "an id was persisted")


@case(brokers=("pelton",))
def admin_tools(context):
    """Apache Kafka's tools take the ids that they are told on a direct listener."""
    ports = Ports(context)

    def tool(name, *arguments):
        return kafka_tools.run(name, "--bootstrap-server", ports.bootstrap, *arguments).stdout

    assigned = ",".join(str(_FIRST_ID + n) for n in (2, 0, 1))
    tool("kafka-topics", "--create", "--topic", "assigned", "--replica-assignment", assigned)
    tool("kafka-topics", "--alter", "--topic", "assigned", "--partitions", "4",
         "--replica-assignment", f"{assigned},{_FIRST_ID}")
    described = tool("kafka-topics", "--describe", "--topic", "assigned")
    expect_equal(len(re.findall(r"Leader: 100000[0-2]\s", described)), 4, described)
    configs = ("--entity-type", "brokers", "--entity-name", str(_FIRST_ID + 1))
    tool("kafka-configs", "--alter", *configs, "--add-config", "log.retention.ms=7777000")
    expect("log.retention.ms=7777000" in tool("kafka-configs", "--describe", *configs), "of one shard")
    expect("log.retention.ms=7777000" in kafka_tools.run(
        "kafka-configs", "--bootstrap-server", ports.broker.bootstrap, "--describe", "--entity-type", "brokers",
        "--entity-name", str(_NODE_ID)).stdout, "of the node")
    expect_equal(len(re.findall(rf"id: {_FIRST_ID // 10}[0-2] ", tool("kafka-broker-api-versions"))), _SHARDS,
                 "brokers")
    directories = re.findall(r'"partition":"assigned-(\d)"',
                             tool("kafka-log-dirs", "--describe", "--topic-list", "assigned"))
    expect_equal(sorted(directories), list("0123"), "each partition at one broker")
    expect("assigned" not in tool("kafka-reassign-partitions", "--list"), "a reassignment is under way")
    with Connection(ports.direct + 2) as connection:
        cluster = connection.call("DescribeCluster", 1, {})["ClusterId"]
        for node, error in ((_FIRST_ID + 2, 0), (_FIRST_ID + 1, 129), (_NODE_ID, 129)):
            answer = connection.call("ApiVersions", 5, {
                "ClientSoftwareName": "test", "ClientSoftwareVersion": "1", "ClusterId": cluster, "NodeId": node})
            expect_equal(answer["ErrorCode"], error, f"a client that means broker {node}")


@case(brokers=("pelton",))
def mistakes(context):
    """What cannot work is said in one sentence that names the key."""
    for settings, text in (
            (["pelton.direct.listeners=FAST"], "pelton.direct.listeners: FAST is not a client listener"),
            (["listeners=PLAINTEXT://127.0.0.1:0", "pelton.direct.listeners=PLAINTEXT"], "PLAINTEXT has port 0"),
            (["listeners=PLAINTEXT://127.0.0.1:65535", "pelton.direct.listeners=PLAINTEXT"],
             "2 consecutive ports (one per shard) starting at 65535"),
            (["pelton.direct.listeners=PLAINTEXT", "pelton.direct.first.broker.id=0"], "would include node.id=1")):
        arguments = [part for setting in settings for part in ("--override", setting)]
        done = processes.run([brokers.pelton_binary(), "--override", f"log.dirs={context.folder('data')}",
                              "--override", "pelton.shards=2", *arguments], check=False, timeout=20)
        expect(done.returncode == 2 and text in done.stdout + done.stderr,
               f"{settings}: {done.returncode} {done.stdout} {done.stderr}")


@case(brokers=("pelton",))
def the_error_names_the_port_that_is_in_use(context):
    first = processes.free_ports(_SHARDS)
    settings = {
        "log.dirs": context.folder("direct") / "data",
        "listeners": f"PLAINTEXT://127.0.0.1:{processes.free_port()},FAST://127.0.0.1:{first}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAST:PLAINTEXT",
        "pelton.direct.listeners": "FAST",
        "pelton.shards": _SHARDS,
    }
    options = [word for key, value in settings.items() for word in ("--override", f"{key}={value}")]
    with socket.create_server(("127.0.0.1", first + 1)):
        done = processes.run([brokers.pelton_binary(), *options], check=False, timeout=60)
    expect_equal(done.returncode, 1, f"exit code: {done.stderr}")
    expect(f"cannot listen on 127.0.0.1:{first + 1} (listener FAST)" in done.stderr, done.stderr)
