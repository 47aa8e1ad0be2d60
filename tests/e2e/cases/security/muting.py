"""The deadlines of a connection that is muted for exceeding a quota (KIP-219)."""

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, metrics, secured, wire
from tests.support.connection import Connection


def _mute(connection, topic_id):
    data = {
        "TopicId": topic_id,
        "PartitionData": [{"Index": 0, "Records": kafka_codec.batch([(None, bytes(100_000))])}],
    }
    response = connection.call("Produce", 13, {"Acks": 1, "TimeoutMs": 10_000, "TopicData": [data]})
    expect(response["ThrottleTimeMs"] > 600_000, f"the throttle time is {response['ThrottleTimeMs']} ms")


@case(brokers=("pelton",))
def is_not_idle_until_its_client_leaves(context):
    broker = context.own({"connections.max.idle.ms": 1000} | metrics.listener())
    with Connection(broker.port) as admin:
        topic_id = admin.create_topic("muted")
        secured.set_quotas(admin, {"client-id": None}, {"producer_byte_rate": 1})
    with Connection(broker.port, client_id="stays") as staying:
        _mute(staying, topic_id)
        staying.send("ApiVersions", 0, {})
        with Connection(broker.port, client_id="leaves") as leaving:
            _mute(leaving, topic_id)
            leaving.send("ApiVersions", 0, {})
        await_equal(lambda: metrics.closed(broker, "idle"), 1, "muted connections whose client has left")
        with wire.connect(broker.port) as witness:
            expect(wire.closed_by_peer(witness, 30), "a connection that is not muted did not time out")
        with Connection(broker.port) as admin:
            secured.set_quotas(admin, {"client-id": None}, {"producer_byte_rate": None})
        expect_equal(staying.receive()["ErrorCode"], 0, "the request that waited")
