"""Controllers that have lost metadata, and their restoration from the brokers' copies as in docs/backup.md."""

import re
import shutil

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_admin import _setting
from tests.support import metrics
from tests.support.cluster import TOPIC, own_cluster
from tests.support.transactional import call_when_ready

_PELTON = ("pelton",)
_COPY = "pelton-metadata-copy"
_REFUSAL = "no longer has the metadata"


def _restore(cluster, *sources, backup=None):
    """Formats and restores every controller, and returns the path of the copy that was chosen."""
    options = [f"--from={source}" for source in sources] + ([f"--backup={backup}"] if backup else [])
    for controller in cluster.controllers:
        if controller.alive():
            controller.kill9()
        command = f"log restore-metadata {controller.data_dir}"
        _Tool().fails(command, "is not newly formatted", *options)
        controller.wipe()
        controller.prepare()
        _Tool().fails(command, "is not a copy of the metadata", f"--from={controller.properties}")
        (result,) = _Tool().json(command, *options)
    return result["source"]


def _expect_refusal(node):
    before = node.log_file.read_text().count(_REFUSAL)
    expect_equal(node.launch().wait(), 1, "exit code")
    expect_equal(node.log_file.read_text().count(_REFUSAL), before + 1, "refusals")


def _producer_id(node):
    with node.connect() as connection:
        request = {"TransactionalId": None, "TransactionTimeoutMs": 0}
        return call_when_ready(connection, "InitProducerId", 4, request)["ProducerId"]


def _leader_epoch(cluster, topic):
    return next(row["Partitions"][0]["LeaderEpoch"] for row in cluster.metadata()["Topics"] if row["Name"] == topic)


def _lose_and_restore(context, **options):
    cluster = own_cluster(context, 2, **options)
    early, late = cluster.brokers.values()
    tool = _Tool("--bootstrap-server", late.bootstrap)
    cluster.create_topic("orders", [[1, 2]], {"max.message.bytes": 77_777})
    cluster.create_topic("gone", [[2]])
    cluster.produce("orders", [b"one"])
    tool.run("user create alice", given=b"secret\n")
    early.stop()
    cluster.delete_topic("gone")
    cluster.create_topic("later", [[2]])
    cluster.produce("later", [b"two"])
    used_id, features = _producer_id(late), tool.text("feature list")
    expect_equal(metrics.value(late, "pelton_unsafe_controllers"), 0, "unsafe controllers")
    for controller in cluster.controllers:
        controller.kill9()
    late.stop()
    expect_equal((late.data_dir / _COPY).stat().st_mode & 0o777, 0o600, "the copy's permissions")

    expect_equal(_restore(cluster, early.data_dir / _COPY, late.data_dir), str(late.data_dir / _COPY), "the source")
    cluster.start().await_in_sync()
    expect_equal({row["Name"] for row in cluster.metadata()["Topics"]}, {"orders", "later"}, "topics")
    expect_equal(_setting(early, TOPIC, "orders", "max.message.bytes")[0], "77777", "the topic's setting")
    expect("alice" in tool.text("user list"), "the user is lost")
    expect_equal(tool.text("feature list"), features, "features")
    expect(_producer_id(early) > used_id + 1_000_000, "no producer ids were skipped")
    cluster.create_topic("new", [[1, 2]])
    cluster.produce("orders", [b"three"])
    expect_equal(cluster.read("orders") + cluster.read("later"), [b"one", b"three", b"two"], "values")
    cluster.await_identical("orders")
    return cluster


@case(long=True, brokers=_PELTON)
def static_quorum(context):
    """Apache Kafka then opens a directory that has a copy, and its own copy restores the mixed cluster."""
    cluster = _lose_and_restore(context)
    pelton, kafka = cluster.brokers[1], cluster.brokers[2].switch("kafka")
    pelton.stop()
    cluster.create_topic("mixed", [[2]])
    kafka.stop()
    log = kafka.data_dir / "__cluster_metadata-0"
    expect_equal(_restore(cluster, pelton.data_dir, kafka.data_dir), str(log), "the source")
    shutil.rmtree(log)
    cluster.start().await_leader("mixed", 2)
    cluster.await_leader("later", 2)
    expect_equal(cluster.read("later"), [b"two"], "the values that Apache Kafka serves")


@case(long=True, brokers=_PELTON)
def dynamic_quorum(context):
    """With two voters, every commit needs both restored logs."""
    _lose_and_restore(context, dynamic_quorum=True, controllers=2)


@case(long=True, brokers=_PELTON)
def an_older_history(context):
    """The refusal lasts until the controller is restored or the operator accepts. A damaged copy refuses nothing."""
    cluster = own_cluster(context, 1)
    node, controller = cluster.brokers[1], cluster.controllers[0]
    cluster.create_topic("orders", [[1]])
    controller.pause()
    backup = shutil.copytree(controller.data_dir, context.folder("backup") / "data")
    controller.resume()
    cluster.create_topic("later", [[1]])
    for topic in ("orders", "later"):
        cluster.produce(topic, [b"one"])
    _Tool().fails(f"log accept-metadata {node.data_dir} --yes", "stop the broker")
    controller.kill9()
    controller.wipe()
    shutil.copytree(backup, controller.data_dir)
    controller.launch()
    expect_equal(node.wait(), 1, "exit code")
    await_log(node, _REFUSAL)
    _expect_refusal(node)

    _restore(cluster, node.data_dir)
    cluster.start().await_leader("later", 1)
    expect_equal(cluster.read("later"), [b"one"], "values after the restoration")
    await_that(lambda: not (node.data_dir / "pelton-metadata-refused").exists(), "the refusal has not ended")

    used_id, used_epoch = _producer_id(node), _leader_epoch(cluster, "orders")
    node.stop()
    expect_equal(_restore(cluster, node.data_dir, backup=backup), str(backup / "__cluster_metadata-0"), "the source")
    controller.launch()
    _expect_refusal(node)
    accept = re.search(r"'pelton-cli (log accept-metadata .*)'", node.log_file.read_text())[1]
    _Tool().fails(accept, "add --yes")
    _Tool().run(f"{accept} --yes")
    cluster.start().await_leader("orders", 1)
    expect(_producer_id(node) > used_id + 1_000_000, "the second restore reuses the producer ids of the first")
    expect(_leader_epoch(cluster, "orders") > used_epoch + 1_000, "the second restore reuses leader epochs")
    cluster.produce("orders", [b"two"])
    await_that(lambda: list(node.data_dir.glob("later-0.*-stray")), "the forgotten topic was not set aside")

    node.stop()
    (node.data_dir / _COPY).write_bytes(b"damaged")
    cluster.start().await_leader("orders", 1)
    expect_equal(cluster.read("orders"), [b"one", b"two"], "values after the acceptance")
    await_that(lambda: b"orders" in (node.data_dir / _COPY).read_bytes(), "the damaged copy was not replaced")


@case(long=True, brokers=("pelton",))
def only_a_broker_without_a_copy_is_new(context):
    """The Helm chart's controllers ask this while no controller runs."""
    cluster = own_cluster(context, 1, start=False)
    node = cluster.brokers[1]

    def await_probe(status):
        cluster.until(lambda: metrics.get(node, "/new")[0], lambda seen: seen == status, f"the status {status}")

    for _ in range(2):
        node.launch()
        await_probe(200)
        node.kill9()
    cluster.start()
    await_probe(503)
    node.stop()
    cluster.controllers[0].stop()
    node.launch()
    cluster.until(lambda: metrics.get(node, "/health")[0], lambda seen: seen == 200, "the HTTP listener")
    expect_equal(metrics.get(node, "/new")[0], 503, "the status after a restart")
