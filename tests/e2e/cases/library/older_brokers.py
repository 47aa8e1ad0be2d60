"""The client library and pelton-cli against three brokers of Apache Kafka 2.8 with ZooKeeper, and of 3.9 with KRaft.

The checks of a version share one cluster, because it is slow to start.
"""

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_cluster import _NO, _apply, _result, _throttles
from tests.e2e.cases.library.client_cluster import _Follower
from tests.e2e.cases.library.client_consumer_group import _Member, _records
from tests.e2e.cases.library.client_transactions import _Producer
from tests.support import clients, processes, producer_driver
from tests.support.consumer_driver import Driver
from tests.support.older_cluster import OlderCluster


def _tool(cluster):
    """The tool starts at a broker that is not the controller."""
    controller = cluster.active_controller()
    return _Tool("--bootstrap-server", next(node for node in cluster.running() if node is not controller).bootstrap)


def _await_success(tool, command):
    def succeeds():
        with tool.started(command) as child:
            child.communicate(timeout=60)
            return child.returncode == 0

    await_that(succeeds, f"`{command}` keeps failing")


def _topics(_context, cluster):
    tool = _tool(cluster)
    tool.run("topic create orders --partitions 1 --replication-factor 2")
    cluster.leader("orders")
    tool.run("topic add-partitions orders --total 2 --yes")
    cluster.leader("orders", 1)
    for codec in clients.CODECS:
        tool.run(f"produce orders --partition 1 --compression-codec {codec}", given=codec.encode())
    expect_equal(cluster.read("orders", 1), [codec.encode() for codec in clients.CODECS], "the stored values")
    expect_equal(tool.text("consume orders --from-beginning --exit-at-end").split(), list(clients.CODECS), "the values")
    expect_equal(tool.text("consume orders --last 2 -e").split(), list(clients.CODECS)[-2:], "the last values")
    rows = tool.json("topic describe orders")[0]["partitions"]
    extents = [(row["log_end_offset"], row["size_bytes"] > 0) for row in rows]
    expect_equal(extents, [(0, False), (len(clients.CODECS), True)], "the described ends and sizes")
    tool.run("topic delete-records orders:1 --before-offset 2 --yes")
    expect_equal(cluster.offsets("orders", 1), (2, len(clients.CODECS)), "offsets")
    for target, key in (("--topic orders", "max.message.bytes"), ("--broker 2", "message.max.bytes")):
        tool.run(f"config set {target} {key}=2000000")
        await_that(lambda target=target: "2000000" in tool.text(f"config get {target}"), f"{key} is not set")
    tool.run("topic delete orders")
    await_that(lambda: not any(cluster.partitions("orders", node) for node in cluster.running()), "the topic remains")


def _replicas(_context, cluster):
    tool = _tool(cluster)
    cluster.create_topic("moved", [[1, 2]])
    cluster.produce("moved", [b"kept"])
    status = _result(tool, "cluster status --wait 50")
    expect_equal([row["state"] for row in status["brokers"]], ["up"] * 3, "the brokers")
    expect_equal(len(status["controllers"]), int(not cluster.has_zookeeper), "the size of the quorum")
    tool.run("broker can-stop 1")
    (replicas,) = _apply(cluster, tool, "moved", "broker drain 1 --topic moved --ignore-space --throttle 10000000")
    expect_equal(set(replicas), {2, 3}, "the replicas")
    await_equal(lambda: _throttles(cluster.brokers, "moved"), set(), "throttles")
    leader = cluster.leader("moved").id
    replicas.sort(key=lambda replica: replica == leader)
    cluster.reassign("moved", replicas)
    cluster.await_replicas("moved", replicas)
    tool.run("partition elect moved")
    cluster.await_leader("moved", replicas[0])
    expect_equal(cluster.read("moved"), [b"kept"], "the records")


def _security(context, cluster):
    tool, file = _tool(cluster), context.folder("login") / "alice.properties"
    file.write_text(
        f"bootstrap.servers={cluster.brokers[1].overrides['listeners'].rpartition('/')[2]}\n"
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=secret\n"
    )
    alice = _Tool("--command-config", str(file))
    tool.run("user create alice", given=b"secret\n")
    tool.run("acl add --allow-principal User:alice --producer --topic guarded")
    tool.run("quota set --user alice producer_byte_rate=1000000")
    await_equal(lambda: [row["value"] for row in tool.json("quota list")], [1000000], "quotas")
    await_equal(lambda: len(tool.json("acl list")), 3, "the number of ACLs")
    cluster.create_topic("guarded", [[1]])
    _await_success(alice, "produce guarded")
    alice.run("produce guarded", given=b"allowed\n")
    expect_equal(cluster.read("guarded"), [b"allowed"], "the records")
    # Broker 2 has replicas of topics that this user may not see.
    alice.fails("broker is-empty 2", "needs Describe on the cluster")


def _transactions(_context, cluster):
    tool = _tool(cluster)
    cluster.create_topic("ledger")
    with _Producer(cluster, "ledger") as first, _Producer(cluster, "ledger") as second:
        first.do("init begin a offset=1 commit begin aborted offset=2 flush abort begin fenced flush")
        second.do("init")
        first.do("commit", "PRODUCER_FENCED")
        second.do("begin b commit")
    read = "consume ledger --from-beginning --max-messages 2 --command-property isolation.level=read_committed"
    expect_equal(tool.text(read).split(), ["a", "b"], "the committed records")
    (topic,) = cluster.coordinator("ledger").call("OffsetFetch", 7, {"GroupId": "ledger", "Topics": None})["Topics"]
    expect_equal(topic["Partitions"][0]["CommittedOffset"], 1, "the committed offset")
    expect_equal(len(tool.json("transaction producers ledger")), 1, "the number of producers")
    if cluster.has_zookeeper:
        tool.fails("transaction list", "does not support ListTransactions")
    else:
        expect_equal([row["transactional_id"] for row in tool.json("transaction list")], ["ledger"], "transactions")


def _groups(context, cluster):
    """Without a setting, the consumer falls back to the classic protocol."""
    tool, partitions = _tool(cluster), ["events:0", "events:1"]
    cluster.create_topic("events", 2)

    def add_records():
        for partition in (0, 1):
            cluster.produce("events", [b"x", b"y"], partition)

    add_records()
    with Driver(context, cluster.bootstrap) as one, Driver(context, cluster.bootstrap) as two:
        first, second = _Member(one, "readers"), _Member(two, "readers")
        one("subscribe", "events")
        expect_equal(first.take(4), _records(partitions, 0), "the records of the only member")
        two("subscribe_pattern", "even.*")
        await_equal(lambda: (len(first.poll()), len(second.poll())), (1, 1), "partitions per member")
        add_records()
        expect_equal(sorted(first.take(2) + second.take(2)), _records(partitions, 2), "the records of both members")
        expect_equal(len(tool.json("group describe readers")[0]["members"]), 2, "the described members")
        two("close")
        await_equal(first.poll, partitions, "the partitions of the remaining member")
        one("close")
    expect_equal([row["lag"] for row in tool.json("group describe readers")[0]["partitions"]], [0, 0], "lags")
    tool.run("group reset-offsets readers --topic events:1 --shift-by -1 --execute")
    expect_equal([row["lag"] for row in tool.json("group list") if row["group"] == "readers"], [1], "the listed lag")
    expect_equal(tool.text("consume events --group readers --max-messages 1"), "y\n", "the record after the reset")
    tool.run("group delete readers")
    expect("readers" not in tool.text("group list"), "the group remains")


def _export(_context, cluster):
    tool = _tool(cluster)
    cluster.create_topic("exported", [[1, 2]], {"retention.ms": 5000})
    tool.run("group reset-offsets exporter --topic exported --to-earliest --execute")
    entry = "- name: exported\n  partitions: 1\n  replicationFactor: 2\n  config:\n    retention.ms: 5000\n"
    await_that(lambda: entry in tool.text("export"), "the export lacks the topic")
    plan = tool.text("apply /dev/stdin --dry-run --json", given=tool.run("export")[0])
    expect_equal(plan, "", "the plan for the export")


def _failover(context, cluster):
    """The killed broker leads a partition and coordinates a group. With ZooKeeper it is also the controller."""
    killed = cluster.active_controller() if cluster.has_zookeeper else cluster.brokers[1]
    group = next(name for name in map(str, range(100)) if cluster.coordinator(name) is killed)
    cluster.create_topic("stream", 3)
    cluster.create_topic("quiet")
    with (
        Driver(context, killed.bootstrap) as driver,
        producer_driver.Stream(context.folder("producer"), killed.bootstrap, "stream", size=20, keys=10) as stream,
        _Follower(context.folder("consumer"), killed.bootstrap, "stream") as follower,
    ):
        member = _Member(driver, group, {"group.instance.id": "static"})
        driver("subscribe", "quiet")
        await_equal(member.poll, ["quiet:0"], "the assignment")
        driver.open(client="admin")
        driver("admin.create", "before", 1)
        follower.await_records(1000)
        killed.kill9()
        driver("admin.create", "after", 1)
        stream.await_more(6000)
        follower.expect_exactly(stream.finish())
        cluster.await_isr("quiet", set(cluster.brokers) - {killed.id})
        cluster.produce("quiet", [b"x"])
        expect_equal(member.take(1), [("quiet:0", 0)], "the member's records")
        driver("commit")
        expect_equal(driver("admin.group_offsets", group), {"quiet:0": [1, ""]}, "its offsets")
    brokers = _result(_tool(cluster), "cluster status", _NO)["brokers"]
    expect_equal([row["id"] for row in brokers if row["state"] == "down"], [killed.id], "the brokers that are down")


def _check(context, version, authorizer):
    settings = {"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}
    cluster = context.adopt(OlderCluster(context.folder("cluster"), version, settings))
    for node in cluster.brokers.values():
        node.overrides |= {
            "listeners": f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://{node.host}:{processes.free_port()}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": (
                "org.apache.kafka.common.security.scram.ScramLoginModule required;"
            ),
        }
    cluster.start()
    for check in (_topics, _replicas, _security, _transactions, _groups, _export, _failover):
        check(context, cluster)


@case(long=True)
def kafka_2_8_with_zookeeper(context):
    _check(context, "2.8.2", "kafka.security.authorizer.AclAuthorizer")


@case(long=True)
def kafka_3_9(context):
    _check(context, "3.9.2", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
