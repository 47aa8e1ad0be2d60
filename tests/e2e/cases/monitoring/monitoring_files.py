"""The Grafana dashboard and the alert rules in tools/monitoring, checked with promtool and against a live scrape."""

import json
import re
import shutil
import time

from tests.e2e.case import Skip, await_that, case, expect, expect_equal
from tests.e2e.cases.monitoring.lag_in_time import delete_records
from tests.e2e.cases.monitoring.share_and_streams import consume_as_share_group
from tests.support import (
    certificates,
    kafka_codec,
    metrics,
    processes,
    sasl,
    share_member,
    status,
    tiered,
    transactional,
)
from tests.support.secured import Secured

_FOLDER = processes.ROOT / "tools/monitoring"
_TARGET_LABELS = {"job": "pelton", "instance": "broker"}  # Prometheus adds these to every series.
_VARIABLES = {"$__rate_interval": "5m", "$instance": "broker", "$topic": ".*"}
_SELECTOR = re.compile(r"\b((?:kafka|pelton|process)_\w+|up\b)(\{[^}]*\})?")
# The usual dashboard of kafka_exporter (kafka_exporter_overview.json) selects and groups by these labels.
_KAFKA_EXPORTER_SERIES = {
    "kafka_topic_partition_current_offset": {"topic", "partition"},
    "kafka_topic_partitions": {"topic"},
    "kafka_consumergroup_lag": {"consumergroup", "topic", "partition"},
    "kafka_consumergroup_current_offset": {"consumergroup", "topic", "partition"},
}
# This name has been released, so it keeps its unit.
_ACCEPTED_LINT = ['pelton_throttle_milliseconds_total use base unit "seconds" instead of "milliseconds"']


def _promtool(*arguments, **options):
    if shutil.which("promtool") is None:
        raise Skip("promtool is not installed (package prometheus)")
    return processes.run(["promtool", *arguments], timeout=120, **options)


def _queries(with_cluster=True):
    """Returns (query, the labels that its legend, summary or variable uses) for the dashboard and the alerts."""
    try:
        import yaml
    except ImportError:
        raise Skip("PyYAML is not installed (package python3-yaml)") from None
    dashboard = json.loads((_FOLDER / "grafana-dashboard.json").read_text())
    panels = dashboard["panels"]
    if not with_cluster:
        panels = panels[: [panel["title"] for panel in panels].index("Cluster")]
    queries = [
        (target["expr"], re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", "")))
        for panel in panels
        if panel["type"] != "row"
        for target in panel["targets"]
    ]
    expect(queries, "the dashboard's panels have no query")
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            queries.append((selector, [label]))
    for group in yaml.safe_load((_FOLDER / "alerts.yml").read_text())["groups"]:
        for rule in group["rules"] if with_cluster or group["name"] != "pelton-cluster" else ():
            queries.append((rule["expr"], re.findall(r"\$labels\.(\w+)", str(rule.get("annotations")))))
    return [(re.sub(r"\$\w+", lambda name: _VARIABLES[name[0]], query), labels) for query, labels in queries]


def _live_page(context):
    """Returns a scrape after a load that gives every family a sample, including a storage error."""
    site = Secured(
        context.own_unstarted(), mechanisms=[sasl.PLAIN], tls=certificates.Authority(context.folder("tls")).issue("a")
    )
    remote = tiered.settings(context.folder("bucket"))
    site.start(metrics.listener() | remote | share_member.QUICK_ASSIGNMENT | {"offsets.topic.num.partitions": 1})
    record = kafka_codec.batch([(b"k", b"v")])
    with site.admin() as connection:
        broken = connection.create_topic("broken")
        connection.produce(broken, 0, record)
    site.broker.stop()
    shutil.rmtree(site.broker.data_dir / "broken-0")
    site.broker.start()
    with site.connect("alice", tls=True) as connection:
        expect_equal(connection.produce(broken, 0, record)["ErrorCode"], 56, "KAFKA_STORAGE_ERROR")
        connection.produce(connection.create_topic("orders"), 0, record)
        call = transactional.checked_calls(connection)
        call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": ["group"]})
        topics = [{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 0}]}]
        call("OffsetCommit", 8, {"GroupId": "group", "GenerationIdOrMemberEpoch": -1, "Topics": topics})
        consume_as_share_group(connection, "workers", "jobs")
        status.join_classic_group(connection, "new", "orders", [0])
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(call, "tx")
        producer.init()
        producer.produce("orders", 0)
        producer.end(True)
        connection.create_topic("archive", configs=tiered.TOPIC)
        expiring = connection.create_topic("expiring", configs={"retention.ms": 100_000_000})
        metrics.text(site.broker)  # An age has an upper bound only if a scrape precedes the record.
        old = kafka_codec.batch([(None, b"v")] * 3, timestamp=int(time.time() * 1000) - 90_000_000)
        connection.produce(expiring, 0, old)
        status.commit(connection, "group", "expiring", {0: 0})
        delete_records(connection, "expiring", 2)
    for name in ("kafka_remote_log_segments", "pelton_records_end_offset"):
        await_that(lambda name=name: name + "{" in metrics.text(site.broker), f"{name} has no series")
    return metrics.text(site.broker)


def _problems(query, used_labels, series):
    """Yields each selector that matches no series, and each label that the selected series lack."""
    query, _, condition = query.partition("\nand on ")
    if condition:  # Both sides need the labels of the match, and the result takes its labels from the left one.
        yield from _problems("on " + condition, [], series)
        used_labels = [*used_labels, *re.findall(r"\w+", condition.partition(")")[0])]
    query, *other_sides = re.split(r"\n(?:or|>) ", query)
    for side in other_sides:  # An aggregation applies only to its own side.
        yield from _problems(side, used_labels, series)
    query, _, joined = query.partition("group_left ()")
    if joined:  # The result of a join takes no labels from this side.
        yield from _problems(joined, [], series)
    wanted = set(used_labels)
    for names in re.findall(r"\b(?:by|without|on|ignoring) \(([^)]*)\)", query):
        wanted |= set(names.replace(",", " ").split())
    selectors = _SELECTOR.findall(query)
    if not selectors:
        yield "it names no metric"
    for name, matchers in selectors:
        matching = [labels for each, labels in series if each == name]
        for label, operator, value in re.findall(r'(\w+)([=!~]+)"([^"]*)"', matchers):
            pattern = {"=": re.escape(value), "=~": value, "!~": f"(?!(?:{value})$).*"}[operator]
            matching = [labels for labels in matching if label in labels and re.fullmatch(pattern, labels[label])]
        if not matching:
            yield f"{name}{matchers} matches no series"
        elif missing := wanted - matching[0].keys():
            yield f"{name} lacks {sorted(missing)}"


def _series(page):
    return [(name, dict(labels) | _TARGET_LABELS) for name, labels in [*metrics.parse(page), ("up", ())]]


def check_cluster_queries(page):
    """Checks the queries that only a cluster has data for against the page of a leader with a committed offset."""
    single_node, series = _queries(with_cluster=False), _series(page)
    queries = [each for each in _queries() if each not in single_node]
    expect(queries, "no query is specific to a cluster")
    for query, labels in queries:
        expect_equal(list(_problems(query, labels, series)), [], query)


@case(brokers=("pelton",))
def rules(context):
    """promtool accepts the alerts, their unit tests, and the dashboard's queries as recording rules."""
    _promtool("check", "rules", _FOLDER / "alerts.yml")
    _promtool("test", "rules", _FOLDER / "alerts_test.yml")
    recorded = [{"record": f"query:{number}", "expr": query} for number, (query, _) in enumerate(_queries())]
    path = context.folder("rules") / "queries.yml"
    path.write_text(json.dumps({"groups": [{"name": "queries", "rules": recorded}]}))
    _promtool("check", "rules", path)


@case(brokers=("pelton",))
def live_scrape(context):
    """Every query names series and labels that a broker exports, and promtool accepts the page."""
    page = _live_page(context)
    series = _series(page)
    for query, labels in _queries(with_cluster=False):
        expect_equal(list(_problems(query, labels, series)), [], query)
    for name, labels in _KAFKA_EXPORTER_SERIES.items():
        expect_equal(list(_problems(name, labels, series)), [], "kafka_exporter's dashboard")
    for wrong in ("kafka_topicz", 'kafka_requests_total{request="Prodce"}', "sum by (topic) (kafka_partitions)"):
        expect(list(_problems(wrong, [], series)), f"the check accepts {wrong}")
    lint = _promtool("check", "metrics", input=page, check=False)
    expect_equal((lint.stdout + lint.stderr).splitlines(), _ACCEPTED_LINT, "promtool check metrics")
