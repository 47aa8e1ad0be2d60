"""The removal of a follower that alone holds back a commit, under Apache Kafka's controller."""

import re

from tests.e2e.case import case, expect, expect_equal
from tests.support import metrics
from tests.support.cluster import BROKER, own_cluster

_FOREVER_MS = 3_600_000


@case(long=True, brokers=("pelton",))
def stopped_follower_is_removed_and_returns(context):
    """Neither a session nor the lag time expires, so only the dynamic setting can change the ISR."""
    settings = {"replica.lag.time.max.ms": _FOREVER_MS, "pelton.shards": 2}
    cluster = own_cluster(context, 3, settings, session_ms=_FOREVER_MS)
    leader, follower = cluster.brokers[1], cluster.brokers[3]
    cluster.create_topic("orders", [[1, 2, 3]], {"min.insync.replicas": 2})
    cluster.produce("orders", [b"three copies"])

    follower.pause()
    cluster.produce("orders", [b"waits"], acks=1)
    expect_equal(cluster.read("orders"), [b"three copies"], "committed values without the setting")
    cluster.configure(BROKER, "", {"pelton.follower.stall.ms": 250})
    cluster.produce("orders", [b"two copies"])
    cluster.await_isr("orders", {1, 2})
    event = re.compile(r'held back a commit.* topic="orders" partition=0 follower=3 delay_ms=(\d+)')
    delay_ms = int(event.search(cluster.until(leader.log_file.read_text, event.search, "the log event"))[1])
    expect(delay_ms >= 250, f"the logged delay of {delay_ms} ms is below the setting")
    expect_equal(metrics.value(leader, "pelton_follower_stall_removals_total"), 1, "removals")

    follower.resume()
    cluster.await_isr("orders", {1, 2, 3})
    cluster.await_identical("orders")
    expect_equal(cluster.read("orders"), [b"three copies", b"waits", b"two copies"], "values")
