"""The commands of pelton-cli that inspect a cluster and move replicas. The Python wire client checks each effect."""

import json
import signal
import socket

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _error_line, _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _LossyTap, _SecuredSite, _setting
from tests.support import brokers, console, journals, kraft, processes, secured
from tests.support.cluster import BROKER, TOPIC, own_cluster, shared_cluster

_NO = 4
_DYNAMIC_SOURCES = (1, 2)
_LISTS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
_RATES = (
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
)
_LARGE = [bytes([index]) * 900_000 for index in range(12)]  # At 1024 bytes per second, a copy outlasts any case.
# These cases must depend neither on the free space of this machine nor on the traffic of other cases.
_ANY_LOAD = "--ignore-space --sample 0"
_DRAIN = f"broker drain {_ANY_LOAD}"
_REBALANCE = f"cluster rebalance {_ANY_LOAD}"


def _result(tool, command, code=0):
    return json.loads(tool.run(command, "--json", code=code)[0])


def _moves(tool, command):
    return [(move["partition"], move["from"], move["to"]) for move in _result(tool, command)["moves"]]


def _throttles(nodes, topic):
    """Returns the names of the throttle settings that are set. `nodes` maps ids to brokers."""
    places = [(node, BROKER, str(node_id), key) for node_id, node in nodes.items() for key in _RATES]
    places += [(node, TOPIC, topic, key) for node in nodes.values() for key in _LISTS]
    return {place[3] for place in places if (found := _setting(*place)) and found[1] in _DYNAMIC_SOURCES}


def _start_and_interrupt(tool, command):
    with tool.started(f"{command} --execute --throttle 1024") as child:
        line = _error_line(child)
        expect(b"moved 0 of 1 partition" in line, f"the progress is {line!r}")
        child.send_signal(signal.SIGINT)
        errors = child.communicate(timeout=60)[1]
    expect(child.returncode == 1 and b"repeat the command" in errors, f"after Ctrl-C: {errors!r}")


def _apply(cluster, tool, topic, command):
    """Executes a command, waits until all brokers show its plan, and returns the topic's replicas."""
    for partition, _, replicas in _moves(tool, f"{command} --execute"):
        cluster.await_replicas(topic, replicas, partition)
    return [row["ReplicaNodes"] for row in cluster.partitions(topic)]


@case(smoke=True)
def single_node(context):
    """A single node is healthy, can stop and cannot be drained. Mistakes get a clear error."""
    topic = _Topic(context)
    tool, name = topic.tool, topic.name
    topic.write([(None, b"x" * 1000)])
    status = _result(tool, "cluster status --wait 50")
    expect_equal([row["state"] for row in status["brokers"] + status["controllers"]], ["up", "active"], "states")
    expect_equal(tool.text("broker caught-up 1"), "Broker 1 has caught up.\n", "caught-up")
    expect("without a spare replica" in tool.text("broker can-stop 1"), "can-stop does not warn")
    expect(name in {row["topic"] for row in _result(tool, "broker is-empty 1", _NO)["partitions"]}, "not listed")
    expect(_result(tool, "broker is-empty 7")["ok"], "an unknown broker has replicas")
    expect("not registered" in _result(tool, "broker caught-up 7 --wait 1", _NO)["reason"], "no reason")
    expect(not _result(tool, "broker unregister 7 --yes")["was_registered"], "broker 7 was registered")
    stored = journals.stored_size([topic.broker.data_dir / f"{name}-0"])
    expect_equal(
        [row["bytes"] for row in _result(tool, f"broker log-dirs --topic {name}")["replicas"]], [stored], "size"
    )
    expect_equal(_moves(tool, "cluster rebalance --execute"), [], "moves")
    expect_equal(_result(tool, "partition elect"), {"elected": [], "failed": []}, "elections")
    expect_equal(_result(tool, f"partition accept-loss {name}")["replicas"], [], "replicas that lack records")
    reassign = f"partition reassign {name}"
    for command, message, code in (
        ("broker can-stop 7", "broker 7 is not registered", 1),
        ("broker log-dirs 7", "broker 7 is not registered", 1),
        ("broker unregister 1 --yes", "broker 1 is running", 1),
        ("broker drain 1 --execute", "too few brokers", 1),
        ("partition elect missing-topic", "does not exist", 1),
        ("partition accept-loss missing-topic", "does not exist", 1),
        (f"partition accept-loss {name}-0", f"write '{name}:0'", 1),
        ("partition accept-loss", "--topic is required", 2),
        (f"partition hand-over {name}:0 --yes", "1 handover failed", 1),
        (f"{reassign} --replicas 7", "broker 7 is not registered", 1),
        (f"{reassign} --partition 1 --replicas 1", f"{name}-1 does not exist", 1),
        (f"{reassign}:0,1 --replicas 1", f"{name}-1 does not exist", 1),
        (f"{reassign}:0 --partition 0 --replicas 1", "without a list of partitions", 2),
        ("cluster rebalance --force", "needs --cancel", 2),
        (f"{reassign} --log-dir 1=/missing", "has no log directory", 1),
        (f"{reassign} --replicas 1,1", "distinct broker ids", 2),
        (f"{reassign} --log-dir one=/data", "needs a broker id", 2),
        (reassign, "is required", 2),
        ("partition reassign --replicas 1", "name a topic", 2),
        ("cluster rebalance --execute --cancel", "cannot be used together", 2),
        ("broker caught-up --wait 100", "--broker is required", 2),
    ):
        tool.fails(command, message, code=code)


@case(brokers=("pelton",))
def failed_status_query(context):
    """The status gives no verdict if a broker's report on its replicas is lost. With --wait, it asks again."""
    broker, port = context.own_unstarted(), processes.free_port()
    broker.start({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"})
    _Topic(context, broker=broker).write([(None, b"v")])
    tool = _Tool("--bootstrap-server", f"127.0.0.1:{port}")
    with _LossyTap(port, broker.port) as tap:
        tap.api, tap.losses = "OffsetForLeaderEpoch", 1000
        expect_equal(tool.fails("cluster status", "broker 1 did not report on its replicas"), b"", "the verdict")
        tap.losses = 1
        tool.run("cluster status --wait 50")
        expect_equal(tap.losses, 0, "the remaining losses")


@case(brokers=("pelton",))
def after_disk_faults(context):
    """A reader reaches the end behind an accepted gap. A topic whose files are missing is not somebody else's."""
    broker = context.own()
    topic = _Topic(context, broker=broker)
    topic.write([(None, b"kept")])
    (broker.data_dir / "blocked-0").touch()
    topic.tool.fails("topic create blocked", "the partitions exist now")
    (broker.data_dir / "blocked-0").unlink()
    broker.stop()
    for suffix in ("log", "accepted-gap"):
        (broker.data_dir / f"{topic.name}-0" / f"{5:020}.{suffix}").touch()
    broker.start()
    expect_equal(topic.tool.text(f"consume {topic.name} --exit-at-end"), "kept\n", "the records")


@case()
def moves(context):
    """Rebalancing, draining and changes of the replication factor keep the records and leave no throttle."""
    cluster, topic = shared_cluster(context), context.topic("moves")
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic(topic, [[1]] * 3, {"min.insync.replicas": 1})
    values = [b"x" * size for size in (10, 5000, 20)]
    for partition, value in enumerate(values):
        cluster.produce(topic, [value], partition)
    rebalance = f"{_REBALANCE} --topic {topic}"
    expect("The plan changes 2 partitions" in tool.text(rebalance), "the plan is not printed")
    expect_equal([move[0] for move in _moves(tool, rebalance)], [0, 2], "the smallest partitions")
    plan = tool.text(f"partition reassign {topic}:0,1 --replicas", "2, 3").split()
    expect_equal([word for word in plan if topic in word], [f"{topic}-1", f"{topic}-0"], "the largest copy first")
    expect_equal(sorted(_apply(cluster, tool, topic, f"{rebalance} --batch-size 1")), [[1], [2], [3]], "replicas")
    doubled = _apply(cluster, tool, topic, f"partition reassign {topic} --replication-factor 2 --ignore-space")
    expect_equal([len(replicas) for replicas in doubled], [2] * 3, "replication factors")
    drained = _apply(cluster, tool, topic, f"{_DRAIN} 1 --topic {topic}")
    expect_equal([set(replicas) for replicas in drained], [{2, 3}] * 3, "replicas")
    cluster.await_leader(topic, drained[0][0])
    cluster.reassign(topic, drained[0][::-1])
    cluster.await_replicas(topic, drained[0][::-1])
    elected = _result(tool, f"partition elect {topic} --partition 0")["elected"]
    expect_equal(elected, [{"topic": topic, "partition": 0}], "elections")
    cluster.await_leader(topic, drained[0][1])
    halved = _apply(cluster, tool, topic, f"partition reassign {topic} --replication-factor 1")
    expect_equal([len(replicas) for replicas in halved], [1] * 3, "replication factors")
    expect_equal([cluster.read(topic, index) for index in range(3)], [[value] for value in values], "records")
    await_equal(lambda: _throttles(cluster.brokers, topic), set(), "throttles")


@case()
def resume_and_cancel(context):
    """An interrupted move stays throttled, until another command cancels or finishes it."""
    cluster, topic = shared_cluster(context), context.topic("resume")
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic(topic, [[1]], {"min.insync.replicas": 1})
    for value in _LARGE:
        cluster.produce(topic, [value])
    drain = f"{_DRAIN} 1 --topic {topic} --exclude 3"
    for ending, replicas in (("--cancel", [1]), ("--execute", [2])):
        _start_and_interrupt(tool, drain)
        await_equal(lambda: _throttles(cluster.brokers, topic), {*_LISTS, *_RATES[:2]}, "throttles")
        expect_equal(_moves(tool, f"partition reassign {topic} --list"), [(0, [1], [2])], "running moves")
        with console.started(cluster.bootstrap) as site:
            shown = site.rows("partitions", "health isr", topic=topic)
            expect_equal(shown, [("healthy", [1])], "the console's view of a partition that gains a replica")
        expect_equal(_moves(tool, f"{drain} {ending}"), [(0, [1], [2])], f"moves of {ending}")
        cluster.await_replicas(topic, replicas)
        await_equal(lambda: _throttles(cluster.brokers, topic), set(), "throttles")
    expect(cluster.read(topic) == _LARGE, "the records differ")
    cluster.delete_topic(topic)


@case(long=True, brokers=("pelton",))
def changes_during_a_move(context):
    """A cancellation also drops the replica of an earlier target. A move of a deleted topic does not succeed."""
    cluster, topic = shared_cluster(context), context.topic("changing")
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic(topic, [[1]], {"min.insync.replicas": 1})
    for value in _LARGE:
        cluster.produce(topic, [value])
    reassign = f"partition reassign {topic}"
    for target, replicas in ((2, [2, 1]), (3, [3, 2, 1])):
        _start_and_interrupt(tool, f"{reassign} --replicas {target}")
        cluster.await_replicas(topic, replicas)
        await_equal(lambda: _moves(tool, f"{reassign} --list"), [(0, [1], [target])], "running moves")
    expect_equal(_moves(tool, f"{reassign} --cancel"), [(0, [1], [3])], "cancelled moves")
    cluster.await_replicas(topic, [1])

    with tool.started(f"{reassign} --replicas 2 --execute --throttle 1024") as child:
        expect(b"moved 0 of 1" in _error_line(child), "the move has not started")
        cluster.delete_topic(topic)
        errors = child.communicate(timeout=60)[1].decode()
    expect(child.returncode == 1 and "was deleted during its move" in errors, f"the move printed {errors!r}")


@case(long=True)
def drain_with_new_partitions(context):
    """A drain does not succeed if the broker has received partitions in the meantime."""
    cluster, topic = shared_cluster(context), context.topic("growing")
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic(topic, [[1]], {"min.insync.replicas": 1})
    for value in _LARGE:
        cluster.produce(topic, [value])
    with tool.started(f"{_DRAIN} 1 --topic {topic} --exclude 3 --execute --throttle 1024") as child:
        expect(b"moved 0 of 1" in _error_line(child), "the drain has not started")
        grown = {"Name": topic, "Count": 2, "Assignments": [{"BrokerIds": [1, 2]}]}
        cluster.change("CreatePartitions", 3, {"Topics": [grown], "TimeoutMs": 60_000})
        tool.run(f"partition reassign {topic}:0 --replicas 2 --execute")
        errors = child.communicate(timeout=60)[1].decode()
    expect(child.returncode == 1 and f"{topic}-1 was placed" in errors, f"the drain printed {errors!r}")
    cluster.delete_topic(topic)


@case(long=True)
def drain_cordons(context):
    """New topics avoid a drained broker. A plan may lift that cordon, but not an operator's."""
    cluster = own_cluster(context, 2)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic("old", [[1], [2]], {"min.insync.replicas": 1})

    def cordoned():
        return [row["id"] for row in _result(tool, "cluster status --wait 50")["brokers"] if row["cordoned"]]

    def fits_two_replicas():
        request = {"Topics": [{"Name": "wide", "NumPartitions": 1, "ReplicationFactor": 2}], "validateOnly": True}
        return cluster.active_controller().call("CreateTopics", 7, request)["Topics"][0]["ErrorCode"] == 0

    tool.run(f"{_DRAIN} 2")
    expect(fits_two_replicas() and not cordoned(), "the plan alone has cordoned the broker")
    expect_equal(_apply(cluster, tool, "old", f"{_DRAIN} 2"), [[1], [1]], "replicas")
    await_that(lambda: not fits_two_replicas(), "the controller still uses the drained broker")
    expect_equal((_moves(tool, f"{_REBALANCE} --exclude 2 --execute"), cordoned()), ([], [2]), "with --exclude")
    expect_equal((_apply(cluster, tool, "old", f"{_DRAIN} 1"), cordoned()), ([[2], [2]], [1]), "the next drain")
    expect_equal((sorted(_apply(cluster, tool, "old", _REBALANCE)), cordoned()), ([[1], [2]], []), "balanced")
    errors = tool.run(f"{_DRAIN} 2 --execute")[1]
    expect("too few brokers remain" in errors and "offsets.topic.replication.factor" in errors, errors)
    cluster.await_replicas("old", [1], 0)
    cluster.await_replicas("old", [1], 1)
    tool.run(f"{_DRAIN} 2 --cancel")
    await_that(fits_two_replicas, "the cancelled drain has left its cordon")

    tool.run("config set --broker 2 cordoned.log.dirs=*")
    await_equal(cordoned, [2], "cordoned brokers")
    tool.run(f"{_DRAIN} 2 --execute")
    expect_equal((_moves(tool, f"{_REBALANCE} --execute"), cordoned()), ([], [2]), "with an operator's cordon")


@case(long=True)
def between_directories(context):
    """A move to another log directory can be listed, cancelled and resumed."""
    broker = context.own_unstarted()
    folders = [broker.data_dir, context.folder("disk")]
    if context.kind == "kafka":
        kraft.write_identity(folders[1], brokers.CLUSTER_ID, 1)
    topic = _Topic(context, broker=broker.start(context.overrides | {"log.dirs": ",".join(map(str, folders))}))
    tool, name = topic.tool, topic.name
    for value in _LARGE:
        topic.write([(None, value)])
    target, source = sorted(folders, key=lambda folder: (folder / f"{name}-0").exists())
    move = f"partition reassign --all-topics --from-log-dir {source} --log-dir 1={target}/"
    for ending, folder in (("--cancel", source), ("--execute", target)):
        _start_and_interrupt(tool, move)
        (running,) = _result(tool, "partition reassign --list")["moves"]
        expect_equal(running["log_dirs"], [{"broker": 1, "path": str(target)}], "the running move")
        tool.run(f"{move} {ending}")
        expect((folder / f"{name}-0").exists(), f"the partition is not in {folder}")
        expect_equal([row["path"] for row in tool.json("broker log-dirs") if row["replicas"]], [str(folder)], "in use")
        await_equal(lambda: _throttles({1: topic.broker}, name), set(), "throttles")
    expect(topic.values() == _LARGE, "the records differ")


@case(long=True)
def hidden_topics(context):
    """A broker does not count as empty because the user may not see its topics."""
    site = _SecuredSite(context)
    tool = site.tool("alice")
    tool.fails("cluster status", "needs Describe on the cluster")
    with site.admin() as admin:
        admin.create_topic("hidden", 1)
        secured.create_acls(admin, [secured.acl("alice", "DESCRIBE", "CLUSTER")])
    await_that(lambda: "on all topics" in tool.run("broker is-empty 1", code=1)[1], "the denial is not explained")
    tool.fails(f"{_DRAIN} 1", "needs Describe on all topics")


@case(long=True)
def silent_bootstrap_servers(context):
    """Addresses that accept connections and never respond do not hide the one that works."""
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        silent = [f"127.0.0.1:{server.getsockname()[1]}" for server in (first, second)]
        tool = _Tool("--bootstrap-server", ",".join([*silent, context.shared().bootstrap]))
        for _ in range(3):  # The client tries the addresses in random order.
            expect(_result(tool, "broker caught-up 1")["ok"], "the broker has not caught up")
        # A client that tried a silent address would outlast the deadline.
        patient = "--command-property request.timeout.ms=100000"
        topic = _Topic(context)
        for command in ("topic list", f"produce {topic.name}", f"consume {topic.name} --exit-at-end"):
            errors = tool.run(f"{command} {patient}", given=b"x\n")[1]
            expect(f"no response from {','.join(silent)}\n" in errors, f"`{command}` printed {errors!r}")
        expect_equal(topic.values(), [b"x"], "records")
        unreachable = _Tool("--bootstrap-server", ",".join(silent * 10))
        unreachable.fails("cluster status --command-property default.api.timeout.ms=200", "cannot reach a broker")


@case(long=True)
def failures(context):
    """The commands name a hung broker, guard a restart, recover a partition, and remove a dead broker."""
    cluster = own_cluster(context, session_ms=12_000)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    cluster.create_topic("a-wide", [[1, 2, 3]], {"min.insync.replicas": 2})
    cluster.create_topic("b-pair", [[2, 3]], {"min.insync.replicas": 1})
    cluster.create_topic("c-lone", [[3]], {"min.insync.replicas": 1})
    cluster.produce("b-pair", [b"kept"])  # An empty replica would need --force to lead.
    cluster.await_checkpoint("b-pair", 3)
    tool.run("broker can-stop 1 --wait 50")
    cluster.brokers[3].pause()
    refusal = _result(tool, "broker can-stop 1", _NO)
    expect_equal(
        (refusal["down_brokers"], [row["topic"] for row in refusal["partitions"]]), ([3], ["a-wide"]), "causes"
    )
    cluster.brokers[3].kill9()
    cluster.await_brokers([1, 2])
    worst = [(row["topic"], row["state"]) for row in _result(tool, "cluster status", _NO)["unhealthy_partitions"]]
    expect_equal(
        worst, [("c-lone", "offline"), ("b-pair", "under-replicated"), ("a-wide", "under-replicated")], "order"
    )
    expect(b"Broker 3 is down" in tool.run("broker caught-up 3", code=_NO)[0], "broker 3 is not named")
    for command in ("broker log-dirs", _REBALANCE, "partition elect c-lone"):
        tool.fails(command, "roker 3 is down")

    warning = tool.run("partition reassign a-wide --replicas 1")[1]
    expect("1 of them below min.insync.replicas" in warning, f"the plan warns with {warning!r}")

    cluster.create_topic("d-moving", [[2]], {"min.insync.replicas": 1, "unclean.leader.election.enable": "true"})
    cluster.reassign("d-moving", [1, 3])
    cluster.await_isr("d-moving", [1, 2])
    cluster.brokers[2].stop()
    tool.fails("partition reassign d-moving --cancel", "did not cancel 1 move")
    expect_equal(_moves(tool, "partition reassign d-moving --cancel --force"), [(0, [2], [1, 3])], "cancelled moves")
    cluster.await_replicas("d-moving", [2])
    cluster.delete_topic("d-moving")

    cluster.brokers[3].launch()
    tool.run("broker caught-up 3 --wait 55")
    cluster.await_brokers([1, 3])
    tool.fails("broker unregister 2 --yes", "still has 2 replicas")
    tool.fails(f"{_DRAIN} 2", "too few brokers")
    expect_equal(_apply(cluster, tool, "a-wide", "partition reassign a-wide --replication-factor 2"), [[1, 3]], "kept")
    tool.fails(f"{_DRAIN} 2 --execute", "without a leader could not be moved")
    tool.fails("partition elect --unclean", "add --yes")
    expect_equal(cluster.leaders("b-pair"), [-1], "the leader before the confirmation")
    tool.run("partition elect --unclean --yes")
    cluster.await_leader("b-pair", 3)
    expect_equal(_apply(cluster, tool, "b-pair", f"{_DRAIN} 2"), [[1, 3]], "replicas")
    tool.run("broker is-empty 2")
    tool.fails("broker unregister 2", "add --yes")
    expect(_result(tool, "broker unregister 2 --yes")["was_registered"], "broker 2 was not registered")
    expect_equal([row["id"] for row in _result(tool, "cluster status --wait 50")["brokers"]], [1, 3], "brokers")

    cluster.controllers[0].kill9()
    expect(b"No active controller responds" in tool.run("cluster status", code=_NO)[0], "the controller is not missed")
    expect("no active controller" in _result(tool, "broker can-stop 1", _NO)["reason"], "a broker may stop")
