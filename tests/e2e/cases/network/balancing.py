"""Connections that have gathered on the shard of a partition spread when their work grows."""

import contextlib
import random
import ssl
import time

from tests.e2e.case import case, expect, expect_equal
from tests.support import kafka_codec, metrics, processes, wire
from tests.support.certificates import Authority, tls_settings
from tests.support.connection import Connection

_SHARDS = 3


@case(brokers=("pelton",))
def tls_consumers(context):
    """Small fetches end up on one shard. With large ones, all consumers but one leave it and get the same records."""
    authority = Authority(context.folder("certificates"))
    broker, port = context.own_unstarted(), processes.free_port()
    settings = metrics.listener() | {"pelton.shards": _SHARDS}
    broker.start(context.overrides | tls_settings(broker, port, authority.issue("broker")) | settings)
    tls = ssl.create_default_context(cafile=authority.certificate)
    with Connection(broker.port) as producer:
        topic_id = producer.create_topic(context.topic("hot"), 1, {"retention.ms": -1})
        batch = kafka_codec.batch([(b"k", random.Random(1).randbytes(900_000))])
        expect_equal(producer.produce(topic_id, 0, batch)["ErrorCode"], 0, "the error of Produce")
        stored = producer.fetch(topic_id, 0, 0)["Records"]
    with contextlib.ExitStack() as stack:
        sockets = [tls.wrap_socket(wire.connect(port), server_hostname="localhost") for _ in range(_SHARDS)]
        consumers = [stack.enter_context(Connection(over=each)) for each in sockets]
        for offset, records, forwarded in ((1, b"", 0), (0, stored, _SHARDS - 1), (1, b"", 0)):
            deadline = time.monotonic() + 30
            while (count := _forwarding_consumers(broker, consumers, topic_id, offset, records)) != forwarded:
                expect(time.monotonic() < deadline, f"{count} consumers forward their fetches, not {forwarded}")


def _forwarding_consumers(broker, consumers, topic_id, offset, records):
    rounds = 10
    before = metrics.value(broker, "pelton_requests_hopped_total")
    for consumer in consumers * rounds:
        expect(consumer.fetch(topic_id, 0, offset, max_wait=0)["Records"] == records, "the records differ")
    return (metrics.value(broker, "pelton_requests_hopped_total") - before) / rounds
