"""Deleted records are no lag, in the metrics, the status routes and the CLI."""

from tests.e2e.case import await_equal, case, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.monitoring.share_and_streams import consume_as_share_group
from tests.support import metrics, share_member, status
from tests.support.connection import Connection


@case(brokers=("pelton",))
def lag_counts_only_stored_records(context):
    broker = context.measured(share_member.QUICK_ASSIGNMENT | {"offsets.topic.num.partitions": 1})
    tool = _Tool("--bootstrap-server", broker.bootstrap)

    def lags():
        page = metrics.page(broker)
        return [
            [metrics.total(page, name) for name in ("kafka_consumergroup_lag", "kafka_sharegroup_lag")],
            [group["lag"] for group in status.items(broker, "groups")],
            [group["lag"] for group in tool.json("group list")],
        ]

    with Connection(broker.port) as connection:
        consume_as_share_group(connection, "workers", "t")
        status.commit(connection, "readers", "t", {0: 1})
    await_equal(lags, [[9, 6]] * 3, "the lags of a whole log")
    for start in (7, 10):
        tool.run(f"topic delete-records t:0 --before-offset {start} --yes")
        expect_equal(lags(), [[10 - start] * 2] * 3, f"the lags of a log that starts at {start}")
