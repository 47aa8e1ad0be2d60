"""Admin requests that a broker forwards to the controller, and the broker's own description of the cluster."""

import contextlib
import socket
import socketserver
import struct
import threading

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import kafka_tools, kraft, processes, secured, wire
from tests.support.built import built
from tests.support.cluster import BROKER, TOPIC, own_cluster, shared_cluster
from tests.support.connection import Connection
from tests.support.transactional import error_codes

_PELTON = ("pelton",)
_LOGGER, _GROUP = 8, 32
_UNKNOWN_SERVER_ERROR, _UNKNOWN_TOPIC, _TIMED_OUT, _CLUSTER_DENIED, _UNSUPPORTED_VERSION = -1, 3, 7, 31, 35
_TOPIC_EXISTS, _INVALID_FACTOR, _INVALID_CONFIG, _NOT_CONTROLLER, _INVALID_REQUEST = 36, 38, 40, 41, 42
_API_VERSIONS, _CREATE_TOPICS, _ENVELOPE, _UNREGISTER_BROKER = 18, 19, 58, 64
_QUORUM = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}


def _creation(topic, factor=1):
    return {"timeoutMs": 60_000, "Topics": [{"Name": topic, "NumPartitions": 1, "ReplicationFactor": factor}]}


def _resource(kind, name, key, value):
    return {"ResourceType": kind, "ResourceName": str(name), "Configs": [{"Name": key, "Value": value}]}


def _succeeds(node, api, version, body):
    response = node.call(api, version, body)
    expect_equal(error_codes(response), set(), f"errors in {response}")
    return response


def _await_config(cluster, node, kind, name, key, value):
    body = {"Resources": [{"ResourceType": kind, "ResourceName": str(name), "ConfigurationKeys": [key]}]}
    cluster.until(
        lambda: [row["Value"] for row in node.call("DescribeConfigs", 4, body)["Results"][0]["Configs"]],
        lambda values: values == [value],
        f"{key}={value} on {node.name}",
    )


@case()
def topics_and_elections(context):
    """Each broker forwards topic changes, reassignments and elections, and creates a missing topic."""
    cluster, topic, automatic = shared_cluster(context), context.topic(), context.topic()
    first, second, third = cluster.brokers.values()
    with first.connect() as connection:
        for version, factor in ((7, 4), (2, 3), (5, 3)):
            connection.send("CreateTopics", version, _creation(topic, factor))
        errors = [error_codes(connection.receive()) for _ in range(3)]
    expect_equal(errors, [{_INVALID_FACTOR}, set(), {_TOPIC_EXISTS}], "errors of pipelined requests")
    cluster.leader(topic)
    replicas = cluster.partitions(topic)[0]["ReplicaNodes"][::-1]
    move = {"Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}]}
    _succeeds(second, "AlterPartitionReassignments", 1, move)
    _succeeds(third, "ElectLeaders", 2, {"TopicPartitions": [{"Topic": topic, "Partitions": [0]}]})
    cluster.await_leader(topic, replicas[0])
    more = {"TimeoutMs": 60_000, "Topics": [{"Name": topic, "Count": 2, "Assignments": None}]}
    _succeeds(second, "CreatePartitions", 3, more)
    cluster.leader(topic, 1)
    _succeeds(third, "DeleteTopics", 1, {"TopicNames": [topic], "TimeoutMs": 60_000})
    cluster.until(lambda: cluster.partitions(topic), lambda rows: not rows, "the deletion")

    missing = second.call("Metadata", 12, {"Topics": [{"Name": automatic}], "AllowAutoTopicCreation": True})
    expect_equal(error_codes(missing), {_UNKNOWN_TOPIC}, "errors while the topic is being created")
    cluster.leader(automatic)
    expect_equal(
        sorted((row["NodeId"], row["Port"], row["Rack"]) for row in missing["Brokers"]),
        [(node.id, node.port, f"rack-{node.id}") for node in cluster.brokers.values()],
        "brokers",
    )
    quorum = _succeeds(first, "DescribeQuorum", 2, _QUORUM)["Topics"][0]["Partitions"][0]
    expect_equal(quorum["LeaderId"], cluster.controllers[0].id, "the quorum's leader")


@case()
def configuration_changes(context):
    """One request can mix resources that the broker handles, rejects and forwards."""
    cluster, topic = shared_cluster(context), context.topic()
    cluster.create_topic(topic)
    first, second, _ = cluster.brokers.values()
    wanted = [
        (_resource(BROKER, 1, "num.io.threads", "x"), _INVALID_REQUEST),
        (_resource(TOPIC, topic, "retention.bytes", "123456"), 0),
        (_resource(BROKER, 2, "log.cleaner.backoff.ms", "1"), _INVALID_REQUEST),
        (_resource(_LOGGER, 1, "kafka.request.logger", "WARN"), 0),
        (_resource(TOPIC, topic + "-missing", "retention.bytes", "1"), _UNKNOWN_TOPIC),
        (_resource(_GROUP, topic, "consumer.session.timeout.ms", "1"), _INVALID_CONFIG),
    ]
    rows = first.call("IncrementalAlterConfigs", 1, {"Resources": [row for row, _ in wanted]})["Responses"]
    expect_equal(
        [(row["ResourceName"], row["ErrorCode"]) for row in rows],
        [(row["ResourceName"], code) for row, code in wanted],
        "results",
    )
    _await_config(cluster, second, TOPIC, topic, "retention.bytes", "123456")
    _succeeds(second, "AlterConfigs", 0, {"Resources": [_resource(TOPIC, topic, "min.insync.replicas", "3")]})
    _await_config(cluster, first, TOPIC, topic, "min.insync.replicas", "3")
    _await_config(cluster, first, TOPIC, topic, "retention.bytes", "-1")


@case(long=True, brokers=_PELTON)
def same_description_as_apache_kafka(context):
    """Both kinds of broker report the same features, fenced brokers, offline replicas and eligible leader replicas."""
    defaults = dict.fromkeys(kraft.internal_replication(3))
    cluster = own_cluster(context, ["pelton", "kafka", "pelton"], defaults, dynamic_quorum=True, session_ms=9000)
    pelton, java, leaving = cluster.brokers.values()
    for topic, transaction in (("__consumer_offsets", False), ("__transaction_state", True)):
        cluster.coordinator("key", transaction)
        expect_equal({len(row["ReplicaNodes"]) for row in cluster.partitions(topic)}, {3}, f"replicas of {topic}")
    _await_config(cluster, pelton, TOPIC, "__transaction_state", "min.insync.replicas", "2")
    cluster.create_topic("orders", [[1, 3], [3, 2], [3, 1]], {"min.insync.replicas": 2})
    cluster.reassign("orders", [3], partition=2)
    cluster.await_replicas("orders", [3], partition=2)
    leaving.stop()
    cluster.await_brokers({1, 2})

    def description(node):
        software = {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"}
        features = node.call("ApiVersions", 4, software)["FinalizedFeatures"]
        brokers = node.call("DescribeCluster", 2, {"IncludeFencedBrokers": True})["Brokers"]
        return {
            "features": sorted(features, key=str),
            "brokers": sorted(brokers, key=str),
            "metadata": cluster.partitions("orders", node),
            "pages": node.call("DescribeTopicPartitions", 0, {"Topics": [{"Name": "orders"}]})["Topics"],
        }

    def differences():
        ours, theirs = description(pelton), description(java)
        return [(ours[part], theirs[part]) for part in ours if ours[part] != theirs[part]]

    cluster.until(differences, lambda found: not found, "equal descriptions", seconds=30)
    expect_equal(description(pelton)["pages"][0]["Partitions"][0]["EligibleLeaderReplicas"], [3], "the ELR")
    _succeeds(pelton, "UnregisterBroker", 0, {"BrokerId": 3})
    cluster.until(lambda: description(pelton)["brokers"], lambda rows: len(rows) == 2, "broker 3 to be unregistered")
    for api in ("AddRaftVoter", "RemoveRaftVoter"):
        ours, theirs = (node.call(api, 0, {"ClusterId": "another", "VoterId": 7}) for node in (pelton, java))
        expect_equal(ours, theirs, f"the response to {api}")


@case(long=True, brokers=_PELTON)
def without_a_controller(context):
    """Every forwarded API times out with a valid response, and a waiting request survives a controller restart."""
    cluster = own_cluster(context, 2, start=False, session_ms=60_000)
    impatient, patient = cluster.brokers.values()
    impatient.overrides["controller.socket.timeout.ms"] = 10_000
    patient.overrides["controller.socket.timeout.ms"] = 180_000
    cluster.start().controllers[0].kill9()
    configs = {"Resources": [_resource(TOPIC, "a", "retention.ms", "1")]}
    requests = [
        ("CreateTopics", 7, _creation("a")),
        ("DeleteTopics", 1, {"TopicNames": ["a"]}),
        ("DeleteTopics", 6, {"Topics": [{"Name": "a"}]}),
        ("CreatePartitions", 0, {"Topics": [{"Name": "a", "Count": 2}]}),
        ("CreateAcls", 3, {"Creations": [secured.acl("bob", "READ", "TOPIC", "a")] * 200}),
        ("DeleteAcls", 3, {"Filters": [{}]}),
        ("AlterConfigs", 2, configs),
        ("IncrementalAlterConfigs", 0, configs),
        ("ElectLeaders", 0, {"TopicPartitions": [{"Topic": "a", "Partitions": [0]}]}),
        ("ElectLeaders", 2, {"TopicPartitions": None}),
        ("AlterPartitionReassignments", 0, {"Topics": [{"Name": "a", "Partitions": [{}]}]}),
        ("AlterClientQuotas", 1, {"Entries": [{"Entity": [{"EntityType": "user", "EntityName": None}]}]}),
        ("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "bob", "Mechanism": 1}]}),
        ("DescribeQuorum", 0, _QUORUM),
        *[(api, 0, {}) for api in ("ListPartitionReassignments", "UpdateFeatures", "UnregisterBroker")],
        *[(api, 0, {}) for api in ("AddRaftVoter", "RemoveRaftVoter", "UnregisterController")],
    ]
    with contextlib.ExitStack() as stack:
        waiting = stack.enter_context(patient.connect(180))
        waiting.send("CreateTopics", 7, _creation("later") | {"timeoutMs": 180_000})
        connections = [stack.enter_context(impatient.connect()) for _ in requests]
        for connection, request in zip(connections, requests, strict=True):
            connection.send(*request)
        for connection, request in zip(connections, requests, strict=True):
            expect_equal(error_codes(connection.receive()), {_TIMED_OUT}, f"errors of {request[:2]}")
        cluster.controllers[0].start()
        expect_equal(error_codes(waiting.receive()), set(), "errors of the request that waited")
    _succeeds(impatient, "CreateTopics", 7, _creation("a"))


class _Proxy(socketserver.ThreadingTCPServer):
    """Relays requests to a controller, and makes it look older. Each element of `envelopes` replaces the body of one
    Envelope response, closes the connection if it is None, or delays the request if it is an event."""

    daemon_threads = True

    def __init__(self, controller):
        super().__init__(("127.0.0.1", 0), None)
        self.controller, self.envelopes = controller, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, client, _address):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.controller.port)) as server:
            while (response := self._respond(wire.receive(client), server)) is not None:
                client.sendall(struct.pack(">i", len(response)) + response)

    def _respond(self, request, server):
        key = int.from_bytes(request[:2])
        if key == _ENVELOPE and self.envelopes and isinstance(self.envelopes[0], threading.Event):
            self.envelopes.pop(0).wait(120)
        elif key == _ENVELOPE and self.envelopes:
            body = self.envelopes.pop(0)
            return body and request[4:8] + b"\0" + body
        server.sendall(struct.pack(">i", len(request)) + request)
        response = wire.receive(server)
        if key == _API_VERSIONS:
            for old, new in (
                ((_CREATE_TOPICS, 2, 7), (_CREATE_TOPICS, 3, 6)),
                ((_UNREGISTER_BROKER, 0, 0), (999, 0, 0)),
            ):
                response = response.replace(struct.pack(">hhh", *old), struct.pack(">hhh", *new))
        return response


def _envelope(error=0, data=None):
    return (b"\0" if data is None else bytes([len(data) + 1]) + data) + struct.pack(">hb", error, 0)


def _check_slow_request(cluster, broker, proxy):
    """Configuration changes all use the forwarder of one shard."""
    body = {"Resources": [_resource(BROKER, "", "log.cleaner.backoff.ms", "1000")]}
    release = threading.Event()
    proxy.envelopes.append(release)
    with broker.connect() as slow:
        slow.send("IncrementalAlterConfigs", 1, body)
        cluster.until(lambda: proxy.envelopes, lambda left: not left, "the slow request")
        _succeeds(broker, "IncrementalAlterConfigs", 1, body)
        release.set()
        expect_equal(error_codes(slow.receive()), set(), "errors of the slow request")


def _check_abandoned_request(cluster, broker, proxy):
    """The broker stops retrying, long before the request's timeout, when the client has closed its side."""
    proxy.envelopes += [_envelope(_NOT_CONTROLLER)] * 200
    with broker.connect() as connection:
        connection.send("CreateTopics", 6, _creation("abandoned"))
        connection.socket.shutdown(socket.SHUT_WR)
        expect_equal(error_codes(connection.receive()), {_TIMED_OUT}, "errors of the abandoned request")
    proxy.envelopes.clear()
    expect_equal(cluster.partitions("abandoned"), [], "partitions of the abandoned request")


@case(long=True, brokers=_PELTON)
def unusual_controller_responses(context):
    """The broker offers only the controller's versions, retries where that helps, and reports invalid responses."""
    cluster = own_cluster(context, 1, start=False, session_ms=60_000)
    controller, broker = cluster.nodes
    with _Proxy(controller) as proxy:
        address = f"127.0.0.1:{proxy.server_address[1]}"
        controller.overrides["advertised.listeners"] = f"CONTROLLER://{address}"
        for node in cluster.nodes:
            node.overrides["controller.quorum.voters"] = f"{controller.id}@{address}"
        cluster.start()
        rows = broker.call("ApiVersions", 0, {})["ApiKeys"]
        offered = {row["ApiKey"]: (row["MinVersion"], row["MaxVersion"]) for row in rows}
        expect_equal((offered[_CREATE_TOPICS], offered.get(_UNREGISTER_BROKER)), ((3, 6), None), "versions")
        header = struct.pack(">ib", 100, 0)  # A Connection starts with this correlation id.
        for envelopes, errors in (
            ([_envelope(_NOT_CONTROLLER)] * 5 + [None, b"\x7f"], set()),
            ([None] * 3, {_TIMED_OUT}),
            ([_envelope(_CLUSTER_DENIED)], {_UNKNOWN_SERVER_ERROR}),
            ([_envelope()], {_UNKNOWN_SERVER_ERROR}),
            ([_envelope(data=bytes(9) + b"\1\0")], {_UNKNOWN_SERVER_ERROR}),
            ([_envelope(data=header + bytes(4) + b"\x7f")], {_UNKNOWN_SERVER_ERROR}),
        ):
            proxy.envelopes += envelopes
            response = broker.call("CreateTopics", 6, _creation(context.topic()))
            expect_equal((error_codes(response), proxy.envelopes), (errors, []), f"the result of {envelopes}")
        _check_slow_request(cluster, broker, proxy)
        _check_abandoned_request(cluster, broker, proxy)
        proxy.envelopes.append(_envelope(_UNSUPPORTED_VERSION))
        with broker.connect() as connection:
            connection.send("CreateTopics", 7, _creation("unsupported"))
            expect_equal(connection.socket.recv(1), b"", "the response to an unsupported version")


@case(long=True, brokers=_PELTON)
def too_few_brokers_for_an_internal_topic(context):
    """The broker logs why it cannot create an internal topic, and creates it once enough brokers have joined."""
    cluster = own_cluster(context, 1, {"offsets.topic.replication.factor": 2})
    found = cluster.brokers[1].call("FindCoordinator", 4, {"CoordinatorKeys": ["group"]})
    expect_equal(error_codes(found), {15}, "errors without the topic")
    await_log(cluster.brokers[1], "Cannot create topic __consumer_offsets automatically", "replication factor of 2")
    cluster.add_broker("pelton").start()
    cluster.coordinator("group")


@case(long=True)
def command_line_tools(context):
    """pelton-cli and Apache Kafka's admin client administer a cluster through one broker's address."""
    cluster = own_cluster(context, session_ms=60_000)
    server = ["--bootstrap-server", cluster.brokers[2].bootstrap]

    def cli(command):
        done = processes.run([built("tools/pelton-cli"), *command.split(), *server], timeout=90)
        expect_equal(done.stderr, "", f"the warnings of {command}")
        return done.stdout

    cli("topic create orders --partitions 3 --replication-factor 3")
    for partition in range(3):
        cluster.await_isr("orders", {1, 2, 3}, partition)
        cluster.produce("orders", [b"%d" % partition], partition)
    expect_equal(cli("topic describe orders").count(","), 12, "commas in the lists of replicas")
    expect_equal(sorted(cli("consume orders --from-beginning --max-messages 3").split()), ["0", "1", "2"], "values")
    cli("config set --broker 3 leader.replication.throttled.rate=1000000 log.cleaner.backoff.ms=777")
    _await_config(cluster, cluster.brokers[3], BROKER, 3, "log.cleaner.backoff.ms", "777")
    cli("topic delete orders")
    kafka_tools.run("kafka-features", *server, "downgrade", "--feature", "transaction.version=1")
    status = kafka_tools.run("kafka-metadata-quorum", *server, "describe", "--replication").stdout
    expect(status.count("Observer") == 3, status)


@case(brokers=_PELTON)
def one_metadata_request_creates_many_topics(context):
    names = [context.topic(f"auto-{number}") for number in range(350)]
    body = {"Topics": [{"TopicId": bytes(16), "Name": name} for name in names], "AllowAutoTopicCreation": True}
    with Connection(context.own().port) as connection:
        rows = connection.call("Metadata", 12, body)["Topics"]
    expect_equal({row["ErrorCode"] for row in rows}, {0}, "the errors on a single node")
    cluster = own_cluster(context, 2)
    cluster.brokers[1].call("Metadata", 12, body)
    cluster.until(lambda: {row["Name"] for row in cluster.metadata()["Topics"]}, set(names).issubset, "all topics")
