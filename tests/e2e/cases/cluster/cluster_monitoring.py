"""The metrics, the readiness probe and the status page of brokers in a cluster."""

import contextlib
import os
import re
import time

from tests.e2e.case import Skip, await_log, case, expect, expect_equal
from tests.e2e.cases.monitoring.monitoring_files import check_cluster_queries
from tests.e2e.cases.monitoring.status_page import Page
from tests.support import alerts, browser, console, metrics, processes, status, transactional
from tests.support.cluster import own_cluster, shared_cluster

_METADATA_TOPIC_ID = (1).to_bytes(16)


def _await(cluster, look, wanted, what):
    cluster.until(look, lambda seen: seen == wanted, f"{what} to be {wanted}")


def _await_metric(cluster, node, name, wanted, **labels):
    _await(cluster, lambda: metrics.value(node, name, **labels), wanted, f"{name} {labels} of {node.name}")


def _sum(pages, name, **labels):
    return sum(value for page in pages for value in metrics.select(page, name, **labels).values())


def _end_with_marker(cluster, node):
    """Commits a transaction in partition 0 of the topic "watched", which the node leads."""
    with cluster.coordinator("watched", transaction=True).connect() as control, node.connect() as data:

        def call(api, version, body):
            return transactional.checked_calls(data if api == "Produce" else control)(api, version, body)

        producer = transactional.Producer(call, "watched")
        producer.init()
        producer.produce("watched", 0)
        producer.end(True)


def _rows(node, route, *fields, **parameters):
    return [tuple(item[field] for field in fields) for item in status.items(node, route, 1, **parameters)]


def _warnings(node):
    return {warning["code"] for warning in status.get(node, "overview")["warnings"]} - {"disk_low"}


@case(brokers=("pelton",))
def healthy(context):
    """Sums over the brokers count nothing twice, and the dashboard's and alerts' cluster queries find their series."""
    cluster = shared_cluster(context)
    node = cluster.coordinator("watchers")
    second, third = (each for each in cluster.brokers if each != node.id)
    cluster.create_topic("watched", [[node.id, second], [second, node.id], [third, second]])
    for partition in range(3):
        cluster.produce("watched", [b"v"] * 10, partition)
    with node.connect() as connection:
        status.commit(connection, "watchers", "watched", {0: 1, 1: 2, 2: 3})
    _await(cluster, lambda: _rows(node, "offsets", "lag", group="watchers"), [(9,), (8,), (None,)], "the group's lag")
    pages = [metrics.page(each) for each in cluster.brokers.values()]
    for name, wanted in {
        "kafka_topic_partitions": 3,
        "kafka_topic_in_records_total": 30,
        "kafka_topic_out_bytes_total": 0,
        "kafka_topic_partition_current_offset": 30,
        "kafka_consumergroup_lag": 17,
    }.items():
        expect_equal(_sum(pages, name, topic="watched"), wanted, f"the sum of {name}")
    expect_equal(_sum(pages, "kafka_topics"), len(cluster.metadata()["Topics"]), "topics")
    for direction in ("in", "out"):
        expect(metrics.value(node, f"kafka_replication_{direction}_bytes_total") > 0, f"no bytes {direction}")
    brokers = [(each, "active", f"rack-{each}", each == node.id) for each in cluster.brokers]
    expect_equal(_rows(node, "brokers", "id", "state", "rack", "self"), brokers, "brokers")
    partitions = [(node.id, "online"), (second, "online"), (third, "remote")]
    expect_equal(_rows(node, "partitions", "leader", "state", topic="watched"), partitions, "partitions")
    expect_equal(_rows(node, "topics", "offline_partitions", filter="watched"), [(0,)], "offline partitions")
    elsewhere = status.call(cluster.brokers[second], "members", group="watchers")
    expect_equal(elsewhere, (404, {"error": f"broker {node.id} coordinates this group"}), "a group of another broker")
    expect_equal(status.request(node, "/ready")[0], 200, "readiness")
    _end_with_marker(cluster, node)
    for name in ("kafka_quorum_voters", "pelton_records_end_offset"):
        page = cluster.until(lambda: metrics.text(node), lambda text, name=name: name + "{" in text, name)
    check_cluster_queries(page)


def _lose_a_broker(context):
    """Returns a cluster whose broker 3 has been fenced and lacks 7 records of broker 1."""
    cluster = own_cluster(context, start=False, session_ms=8000)
    cluster.brokers[2].overrides["broker.rack"] = "<b>rack</b>"
    cluster.start().create_topic("orders", [[1, 2, 3], [2, 1, 3], [3, 1, 2]], {"min.insync.replicas": 1})
    for partition, replicas in ((1, [2, 1]), (2, [3])):
        cluster.reassign("orders", replicas, partition)
        cluster.await_replicas("orders", replicas, partition)
    cluster.create_topic("payments", [[1, 3]], {"min.insync.replicas": 2})
    for topic in ("orders", "payments"):
        cluster.produce(topic, [b"v"])
    cluster.brokers[3].kill9()
    cluster.await_isr("orders", {1, 2})
    cluster.produce("orders", [b"v"] * 7)
    return cluster


@case(long=True, brokers=("pelton",))
def degraded(context):
    """A lost broker and a lost controller show in the metrics, the routes and the probe, and so does their return."""
    cluster = _lose_a_broker(context)
    node, lost = cluster.brokers[1], cluster.brokers[3]
    symptoms = [
        ("kafka_cluster_brokers", {"state": "fenced"}, 1),
        ("kafka_cluster_offline_partitions", {}, 1),
        ("kafka_under_replicated_partitions", {}, 2),
        ("kafka_under_min_isr_partitions", {}, 1),
        ("kafka_replica_lag_records", {"replica": "3"}, 7),
    ]
    for name, labels, wanted in symptoms:
        _await_metric(cluster, node, name, wanted, **labels)
    names = ["PeltonDown", "PeltonBrokersFenced", "PeltonPartitionsWithoutLeader"]
    names += ["PeltonUnderReplicated", "PeltonUnderMinIsr"]
    alerts.expect_firing(names, alerts.scrape(*cluster.brokers.values()))
    expect_equal(metrics.select(metrics.page(node), "kafka_replica_lag_seconds", replica="3"), {}, "outside the ISR")
    codes = {"brokers_fenced", "partitions_leaderless", "under_min_isr", "under_replicated"}
    _await(cluster, lambda: _warnings(node), codes, "the warnings")
    partitions = [("orders", 0, 1), ("orders", 2, None), ("payments", 0, 1)]
    expect_equal(_rows(node, "under_replicated", "topic", "partition", "leader"), partitions, "partitions")
    worst_first = _rows(node, "under_replicated", "topic", "partition", leaderless_first="true")
    expect_equal(worst_first, [("orders", 2), ("orders", 0), ("payments", 0)], "partitions, leaderless first")
    expect_equal(_rows(node, "brokers", "leaders", "lag_records"), [(2, None), (1, 0), (0, 7)], "brokers")
    cluster.controllers[0].kill9()
    cluster.brokers[2].pause()
    cluster.produce("orders", [b"v"], acks=1)
    cluster.until(lambda: metrics.value(node, "kafka_replica_lag_seconds", replica="2"), bool, "lag in time")
    cluster.brokers[2].resume()
    lost.launch()
    _await(cluster, lambda: status.request(lost, "/ready")[::2], (503, b"starting\n"), "the readiness of a new broker")
    expect_equal((status.request(lost, "/health")[0], _warnings(lost)), (200, {"joining"}), "a broker that is joining")
    _await_metric(cluster, lost, "kafka_broker_state", 1, state="starting")
    earlier = alerts.scrape(node, lost)
    _await(cluster, lambda: _warnings(node), codes | {"controller_unreachable"}, "the warnings")
    expect_equal(status.request(node, "/ready")[0], 200, "readiness without a controller")
    names = ["PeltonControllerUnreachable", "PeltonBrokerNotRunning"]
    time.sleep(0.5)  # The age of the metadata grows between the two scrapes.
    alerts.expect_firing(names, earlier, alerts.scrape(node, lost), moving=["kafka_metadata_age_seconds"])
    cluster.controllers[0].start()
    _await(cluster, lambda: status.request(lost, "/ready")[0], 200, "readiness")
    for name, labels, _ in symptoms:
        _await_metric(cluster, node, name, 0, **labels)
    _await_metric(cluster, node, "kafka_isr_expands_total", 2)
    _await(cluster, lambda: _warnings(node), set(), "the warnings")


def _await_voters(cluster, node, wanted):
    def look():
        samples = metrics.select(metrics.page(node), "kafka_quorum_voter_up")
        return {int(dict(labels)["voter"]): value for labels, value in samples.items()}

    _await(cluster, look, wanted, "the controllers that are up")


def _return_outdated_and_stuck(cluster, node, voter):
    """Sends the requests of a controller that is down, as if it ran Apache Kafka 4.2 and could not store a record."""
    registration = {
        "ControllerId": voter.id,
        "IncarnationId": os.urandom(16),
        "Listeners": [{"Name": "CONTROLLER", "Host": voter.host, "Port": voter.port}],
        "Features": [{"Name": "metadata.version", "MinSupportedVersion": 7, "MaxSupportedVersion": 29}],
    }
    cluster.change("ControllerRegistration", 0, registration)
    _await_metric(cluster, node, "pelton_unsafe_controllers", 1)
    quota = [{"Key": "producer_byte_rate", "Value": 1e6, "Remove": False}]  # Each quota is one metadata record.
    entries = [{"Entity": [{"EntityType": "client-id", "EntityName": f"c{n}"}], "Ops": quota} for n in range(1100)]
    cluster.change("AlterClientQuotas", 1, {"Entries": entries})

    def fetch_from_the_start():
        leader = cluster.active_controller()
        topics = [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]
        epoch = leader.call("DescribeQuorum", 2, {"Topics": topics})["Topics"][0]["Partitions"][0]["LeaderEpoch"]
        row = {"Partition": 0, "CurrentLeaderEpoch": epoch, "FetchOffset": 0, "LastFetchedEpoch": 0}
        topics = [{"TopicId": _METADATA_TOPIC_ID, "Partitions": [row]}]
        leader.call("Fetch", 13, {"ClusterId": cluster.id, "ReplicaId": voter.id, "Topics": topics})
        page = metrics.page(node)
        up, lag = (_sum([page], f"kafka_quorum_voter_{name}", voter=str(voter.id)) for name in ("up", "lag_records"))
        return up * lag

    cluster.until(fetch_from_the_start, lambda lag: lag > 1000, "a lagging controller", interval=0.5)


@case(long=True, brokers=("pelton",))
def controllers(context):
    """One lost controller of three shows in the metrics, the log and both pages. The log explains a lost majority."""
    cluster = own_cluster(context, 1, {"min.insync.replicas": 2}, controllers=3, session_ms=60_000)
    node, (first, second, third) = cluster.brokers[1], cluster.controllers
    await_log(node, "min.insync.replicas=2 is overridden by min.insync.replicas=1, which is stored for all brokers")
    all_up = {each.id: 1 for each in cluster.controllers}
    _await_voters(cluster, node, all_up)
    first.pause()
    _await_voters(cluster, node, all_up | {first.id: 0})
    await_log(node, f"Controller {first.id} is down", "2 of 3 controllers are up, and the cluster needs 2")
    _await(cluster, lambda: _warnings(node), {"controller_down"}, "the warnings")
    with console.started(cluster.bootstrap) as site:
        cluster.until(
            lambda: [item["state"] for item in site.call("controllers").get("items", [])],
            lambda states: states in (["down", "active", "standby"], ["down", "standby", "active"]),
            "the controllers in the console",
        )
    second.kill9()
    _await_voters(cluster, node, {})
    # A follower that cannot win a pre-vote keeps naming its last leader.
    no_leader = f"(knows no leader|names {second.id} as the leader)"
    reasons = (first.bootstrap, f"{second.bootstrap}[^;\n]*refused", f"{third.bootstrap}[^;\n]*{no_leader}")
    line = re.compile("No active controller for " + "".join(f"(?=.*{reason})" for reason in reasons))
    cluster.until(node.log_file.read_text, line.search, "the reason of each controller")
    first.resume()
    _await_voters(cluster, node, all_up | {second.id: 0})
    await_log(node, "Reached an active controller after", f"Controller {first.id} is up again")
    alerts.expect_firing(["PeltonControllerDown", "PeltonQuorumAtRisk"], alerts.scrape(node))
    _return_outdated_and_stuck(cluster, node, second)
    alerts.expect_firing(["PeltonControllerLagging", "PeltonUnsafeControllers"], alerts.scrape(node))


@case(long=True, brokers=("pelton",))
def in_a_browser(context):
    """The views of a cluster have their content and fit, and a rack's name stays text."""
    if not browser.program():
        raise Skip("chromium is not installed")
    node = _lose_a_broker(context).brokers[1]
    with contextlib.closing(browser.Browser(context.folder("browser"))) as tab:
        page = Page(tab)
        tab.call("Page.navigate", url=f"http://{processes.LOOPBACK}:{metrics.port(node)}/")
        page.check("cluster-overview", "of 3 registered")
        page.click("Cluster")
        page.check("cluster", "<b>rack</b>", "fenced", "payments")
        page.await_texts("Broker 3 is down", "without a leader: 1", selector="#notices > :only-child")
        first_row = '[...document.querySelectorAll("tbody")].at(-1).rows[0].cells[1].textContent'
        expect_equal(tab.evaluate(first_row), "2", "the first of the unhealthy partitions")
        page.click("orders")
        page.check("cluster-partitions", "In sync", "remote")
        page.click("Topics")
        page.check("cluster-topics", "1 under-replicated", "1 without a leader")
        expect_equal(tab.errors, [], "errors in the console")
