"""Group and transaction coordinators in a cluster: failover, stalled replication, and Apache Kafka as a peer."""

import concurrent.futures

from tests.e2e.case import case, expect, expect_equal
from tests.support import status, transactional
from tests.support.cluster import TOPIC, own_cluster, shared_cluster
from tests.support.transactional import error_codes

_OFFSETS, _STATE = "__consumer_offsets", "__transaction_state"
_NOT_LEADER, _TIMED_OUT, _LOADING, _NOT_AVAILABLE, _NOT_COORDINATOR, _NOT_ENOUGH_REPLICAS = 6, 7, 14, 15, 16, 19
_REPLICA_NOT_AVAILABLE, _ABORTABLE = 9, 120
_RETRIABLE = {3, _NOT_LEADER, _NOT_ENOUGH_REPLICAS, transactional.CONCURRENT_TRANSACTIONS, *transactional.NOT_READY}
_SETTINGS = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "group.consumer.session.timeout.ms": 600_000,
    "group.consumer.max.session.timeout.ms": 600_000,
}
# With these settings, a paused follower stays in the ISR and stops the high watermark.
_PATIENT = {"overrides": _SETTINGS | {"replica.lag.time.max.ms": 600_000}, "session_ms": 600_000}


class _Client:
    """Sends each request to its leader or coordinator, and retries as a client does."""

    def __init__(self, cluster):
        self.cluster = cluster

    def attempt(self, api, version, body):
        def once():
            with self._node(body).connect() as connection:
                return connection.call(api, version, body, fit=True)

        return self.cluster.until(once, lambda response: not error_codes(response) & _RETRIABLE, api)

    def call(self, api, version, body):
        response = self.attempt(api, version, body)
        expect(not error_codes(response), f"{api} v{version} {body}: {response}")
        return response

    def producer(self, name):
        producer = transactional.Producer(self.call, name)
        producer.init()
        return producer

    def offset(self, group, topic):
        """Returns the committed offset of partition 0 when no transaction has one pending."""
        response = self.cluster.until(
            lambda: self.attempt("OffsetFetch", 7, _offset_fetch(group, topic)),
            lambda response: not error_codes(response),
            f"a stable offset of {group}",
        )
        return response["Topics"][0]["Partitions"][0]["CommittedOffset"]

    def is_open(self, topic, partition=0):
        with self.cluster.leader(topic, partition).connect() as connection:
            return transactional.has_open_transaction(connection, self.cluster.topic_id(topic), partition)

    def committed(self, topic, partition=0):
        """Returns what a read_committed consumer sees when all transactions have ended."""
        self.cluster.offsets(topic, partition)
        self.cluster.until(lambda: self.is_open(topic, partition), lambda is_open: not is_open, f"markers in {topic}")
        with self.cluster.leader(topic, partition).connect() as connection:
            records = transactional.read_committed(connection, self.cluster.topic_id(topic), partition)
        return [value for _, value in records]

    def _node(self, body):
        for topic in body.get("TopicData", ()):
            return self.cluster.leader(topic["Name"], topic["PartitionData"][0]["Index"])
        if "GroupId" in body and ("TransactionalId" not in body or "Topics" in body):
            return self.cluster.coordinator(body["GroupId"])
        return self.cluster.coordinator(body.get("TransactionalId") or body["V3AndBelowTransactionalId"], True)


class _Members:
    """A classic group and a consumer group, each with one member that owns all partitions of a topic."""

    def __init__(self, client, name, topic):
        self._client = client
        member = status.join_classic_group(client, f"{name}-classic", topic, [0])
        self._classic = {"GroupId": f"{name}-classic", "MemberId": member, "GenerationId": 1}
        self._consumer = {"GroupId": f"{name}-consumer", "MemberId": "member"}
        responses = [status.join_consumer_group(client, f"{name}-consumer", "member", topic)]

        def assigned():
            response = responses.pop() if responses else self._heartbeat()
            self._consumer["MemberEpoch"] = response["MemberEpoch"]
            return (response["Assignment"] or {}).get("TopicPartitions")

        self._heartbeat(TopicPartitions=client.cluster.until(assigned, bool, "an assignment"))

    def expect_heartbeats(self):
        group, epoch = self._consumer["GroupId"], self._consumer["MemberEpoch"]
        expect_equal(self._heartbeat()["MemberEpoch"], epoch, f"the member epoch in {group}")
        described = self._client.cluster.coordinator(group).call("ConsumerGroupDescribe", 0, {"GroupIds": [group]})
        expect_equal(described["Groups"][0]["GroupEpoch"], epoch, f"the epoch of {group}")
        self._client.call("Heartbeat", 4, self._classic)

    def expect_no_rebalance(self, topic, offset):
        self.expect_heartbeats()
        for member, generation in ((self._classic, 1), (self._consumer, self._consumer["MemberEpoch"])):
            body = _offset_commit(member["GroupId"], topic, offset)
            body |= {"MemberId": member["MemberId"], "GenerationIdOrMemberEpoch": generation}
            self._client.call("OffsetCommit", 9, body)

    def offsets(self, topic):
        return {self._client.offset(member["GroupId"], topic) for member in (self._classic, self._consumer)}

    def _heartbeat(self, **fields):
        return self._client.call("ConsumerGroupHeartbeat", 1, self._consumer | fields)


def _offset_fetch(group, topic):
    return {"GroupId": group, "RequireStable": True, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}


def _offset_commit(group, topic, offset):
    return status.commit_request(topic, {0: offset}) | {"GroupId": group}


def _place_coordinators(cluster, groups, transactions):
    for topic, replicas in ((_OFFSETS, groups), (_STATE, transactions)):
        cluster.create_topic(topic, [replicas], {"cleanup.policy": "compact"})
    return _Client(cluster)


def _begin(producer, topic, partitions, offset, old=False):
    """Writes a record to each partition, and an offset for the group with the producer's name. A client of the older
    protocol adds the partitions itself."""
    if old:
        producer.add_partitions({topic: list(partitions)})
        producer.add_offsets(producer.name)
    for partition in partitions:
        producer.produce(topic, partition, b"%d" % offset, version=11 if old else 12)
    producer.commit_offsets(producer.name, topic, {0: offset}, version=4 if old else 5)


def _check_transactions(client, topic):
    """Commits and aborts with both protocols, in partitions that each broker leads."""
    partitions = range(len(client.cluster.brokers))
    client.cluster.create_topic(topic, len(partitions))
    for first, old in ((10, False), (20, True)):
        producer = client.producer(f"{topic}-{first}")
        for offset, commit in ((first, True), (first + 1, False)):
            _begin(producer, topic, partitions, offset, old)
            producer.end(commit, version=4 if old else 5)
        expect_equal(client.offset(producer.name, topic), first, "the offset of the committed transaction")
    producer.call = client.attempt
    for partition in partitions:
        expect_equal(client.committed(topic, partition), [b"10", b"20"], f"the values of {topic}-{partition}")
        late = producer.produce(topic, partition, version=11)
        expect_equal(error_codes(late), {_ABORTABLE}, "a batch for a partition that was not added")


def _markers(node, *topics):
    """Sends one marker of the same producer for each topic, and returns the errors of its only result."""
    markers = [{"ProducerId": 1 << 40, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]} for topic in topics]
    (result,) = node.call("WriteTxnMarkers", 1, {"Markers": markers})["Markers"]
    return {topic["Name"]: topic["Partitions"][0]["ErrorCode"] for topic in result["Topics"]}


@case()
def transactions_span_brokers(context):
    """Additions, verifications and markers reach the other brokers."""
    _check_transactions(_Client(shared_cluster(context)), "spanning")


@case(long=True)
def failover(context):
    """Members, offsets and open transactions survive a kill and a shutdown of their coordinator."""
    cluster = own_cluster(context, 3, _SETTINGS)
    client = _place_coordinators(cluster, [1, 2, 3], [1, 2, 3])
    cluster.create_topic("t", 3)
    cluster.create_topic("alone", [[1]])
    members, producer, waiting = _Members(client, "g", "t"), client.producer("p"), client.producer("waiting")
    waiting.produce("alone", 0, b"kept")
    for offset, fault in enumerate(("kill9", "stop", "kill9")):
        members.expect_no_rebalance("t", offset)
        _begin(producer, "t", range(3), offset)
        node = cluster.coordinator("p")
        getattr(node, fault)()
        expect_equal(members.offsets("t"), {offset}, f"the offsets after {fault}")
        producer.end(True)
        expect_equal(client.offset("p", "t"), offset, f"the transaction's offset after {fault}")
        node.start()
        cluster.await_in_sync()
        former = node.call("OffsetFetch", 7, _offset_fetch("p", "t"))
        expect_equal(error_codes(former), {_NOT_COORDINATOR}, "the former coordinator")
    for partition in range(3):
        expect_equal(client.committed("t", partition), [b"0", b"1", b"2"], f"the values of partition {partition}")
    expect(client.is_open("alone"), "a restarted broker has ended a transaction that another broker coordinates")
    # The marker waits for a leader, and then for a coordinator that loads the Prepare state.
    cluster.brokers[1].stop()
    waiting.end(True)
    cluster.move_leader(_STATE, 5 - cluster.leader(_STATE).id)
    cluster.brokers[1].start()
    expect_equal(client.committed("alone"), [b"kept"], "the values of the partition that had no leader")


@case(long=True, brokers=("pelton",))
def stalled_commits(context):
    """A commit that times out stays invisible, also at a new coordinator, until it is replicated."""
    cluster = own_cluster(context, 3, **_PATIENT)
    client, (first, second, third) = _place_coordinators(cluster, [1, 2, 3], [1]), cluster.brokers.values()
    cluster.create_topic("t", [[1]])
    cluster.configure(TOPIC, _OFFSETS, {"min.insync.replicas": 3})
    status.commit(client, "g", "t", {0: 1})
    third.pause()
    expect_equal(error_codes(first.call("OffsetCommit", 9, _offset_commit("g", "t", 2))), {_NOT_AVAILABLE}, "a timeout")
    cluster.await_identical(_OFFSETS, ids=[1, 2])
    cluster.move_leader(_OFFSETS, 2)
    for node, error in ((first, _NOT_COORDINATOR), (second, _LOADING)):
        expect_equal(error_codes(node.call("OffsetFetch", 7, _offset_fetch("g", "t"))), {error}, node.name)
    third.resume()
    expect_equal(client.offset("g", "t"), 2, "the offset whose commit had timed out")
    third.stop()
    cluster.await_isr(_OFFSETS, {1, 2})
    end = cluster.offsets(_OFFSETS)
    expect_equal(error_codes(second.call("OffsetCommit", 9, _offset_commit("g", "t", 3))), {_NOT_AVAILABLE}, "min ISR")
    expect_equal(_markers(second, _OFFSETS), {_OFFSETS: _NOT_ENOUGH_REPLICAS}, "a marker below the minimum ISR")
    expect_equal((client.offset("g", "t"), cluster.offsets(_OFFSETS)), (2, end), "the state below the minimum ISR")


@case(long=True, brokers=("pelton",))
def reads_while_writes_stall(context):
    """Reads show committed state while a follower is paused and below the minimum ISR, whatever others have written."""
    cluster = own_cluster(context, 2, **_PATIENT)
    client, (leader, follower) = _place_coordinators(cluster, [1, 2], [1, 2]), cluster.brokers.values()
    cluster.create_topic("t", [[1]])
    for topic in (_OFFSETS, _STATE):
        cluster.configure(TOPIC, topic, {"min.insync.replicas": 2})
    members = _Members(client, "g", "t")
    members.expect_no_rebalance("t", 1)
    status.commit(client, "plain", "t", {0: 1})
    idle, ending = client.producer("idle"), client.producer("ending")
    ending.produce("t", 0, b"value")

    def read(api, version, body):
        response = leader.call(api, version, body)
        expect_equal(error_codes(response), set(), f"errors of {api}")
        return response

    def expect_committed_state():
        groups = ["g-classic", "g-consumer", "plain"]
        for group in groups:
            for body in (_offset_fetch(group, "t"), {"GroupId": group, "Topics": None}):
                (topic,) = read("OffsetFetch", 7, body)["Topics"]
                expect_equal(topic["Partitions"][0]["CommittedOffset"], 1, f"the offset of {group}")
        expect_equal(sorted(row["GroupId"] for row in read("ListGroups", 5, {})["Groups"]), groups, "groups")
        read("DescribeGroups", 6, {"Groups": ["g-classic"]})
        members.expect_heartbeats()
        states = {idle.name: "Empty", ending.name: "Ongoing"}
        for api, body in (("ListTransactions", {}), ("DescribeTransactions", {"TransactionalIds": list(states)})):
            rows = read(api, 0, body)["TransactionStates"]
            expect_equal({row["TransactionalId"]: row["TransactionState"] for row in rows}, states, api)

    def join(group):
        body = {"GroupId": group, "MemberId": "m", "RebalanceTimeoutMs": 60_000, "SubscribedTopicNames": ["t"]}
        return "ConsumerGroupHeartbeat", 1, body | {"TopicPartitions": []}

    follower.pause()
    end = ("EndTxn", 5, {"Committed": True} | ending.identity())
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        writes = (join("waiting"), ("OffsetCommit", 9, _offset_commit("plain", "t", 2)), end)
        for response in pool.map(lambda write: leader.call(*write), writes):
            expect_equal(error_codes(response), {_NOT_AVAILABLE}, "a write that is not replicated")
    expect_committed_state()
    follower.kill9()
    leader.call("UnregisterBroker", 0, {"BrokerId": follower.id})
    cluster.await_isr(_OFFSETS, {1})
    expect_equal(error_codes(leader.call(*join("refused"))), {_NOT_AVAILABLE}, "a join below the minimum ISR")
    expect_committed_state()
    for version, expected in ((0, (_REPLICA_NOT_AVAILABLE, [1])), (1, (0, [1, 2]))):
        (row,) = leader.call("Metadata", version, {"Topics": [{"Name": _OFFSETS}]})["Topics"][0]["Partitions"]
        expect_equal((row["ErrorCode"], row["ReplicaNodes"]), expected, f"a missing replica in Metadata v{version}")


@case(long=True, brokers=("pelton",))
def stuck_partition(context):
    """Transactions end while a marker for the same broker cannot be committed, and that marker follows its leader."""
    cluster = own_cluster(context, 3, **_PATIENT)
    client = _place_coordinators(cluster, [1], [1])
    for topic, replicas in (("stuck", [2, 3]), ("free", [2]), ("elsewhere", [1, 2])):
        cluster.create_topic(topic, [replicas])
    stuck, free = client.producer("stuck"), client.producer("free")
    for topic in ("stuck", "free"):
        stuck.produce(topic, 0, b"first")
    cluster.brokers[3].pause()
    stuck.end(True)
    errors = _markers(cluster.brokers[2], "stuck", "free", "elsewhere")
    expect_equal(errors, {"stuck": _TIMED_OUT, "free": 0, "elsewhere": _NOT_LEADER}, "the results of markers")
    for _ in range(20):
        free.produce("free", 0, b"next")
        free.end(True)
    expect_equal(client.committed("free"), [b"first"] + [b"next"] * 20, "the values of the healthy partition")
    expect(client.is_open("stuck"), "the marker was committed without a member of the ISR")
    cluster.brokers[2].pause()
    cluster.brokers[3].resume()
    cluster.reassign("stuck", [3])
    expect_equal(client.committed("stuck"), [b"first"], "the values at the new leader")
    stuck.init()


def _check_concurrent_producers(client, topic):
    """Many producers at once make the brokers batch their calls."""
    client.cluster.create_topic(topic, 2)

    def run(number):
        producer = client.producer(f"{topic}-{number}")
        for step in range(4):
            _begin(producer, topic, range(2), 4 * number + step)
            producer.end(step % 2 == 0)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(run, range(8)))
    for partition in range(2):
        expect_equal(sorted(map(int, client.committed(topic, partition))), list(range(0, 32, 2)), "committed values")


@case(long=True, brokers=("pelton",))
def mixed(context):
    """Each kind of broker coordinates for the other, and takes over its groups and open transactions unchanged."""
    cluster = own_cluster(context, ["pelton", "kafka"], _SETTINGS, start=False, session_ms=60_000)
    cluster.brokers[1].overrides["broker.rack"], cluster.brokers[2].overrides["broker.rack"] = "west", "east"
    client = _place_coordinators(cluster.start(), [1, 2], [2, 1])
    cluster.create_topic("t", 2)
    groups, producer = [], client.producer("moving")
    for step, next_for_groups in enumerate((2, 1)):
        _check_transactions(client, f"mixed-{step}")
        _check_concurrent_producers(client, f"busy-{step}")
        groups.append(_Members(client, f"g{step}", "t"))
        for members in groups:
            members.expect_no_rebalance("t", step)
        _begin(producer, "t", range(2), step)
        cluster.move_leader(_OFFSETS, next_for_groups)
        cluster.move_leader(_STATE, 3 - next_for_groups)
        producer.end(True)
        expect_equal(client.offset("moving", "t"), step, "the offset that was pending during the move")
        for members in groups:
            expect_equal(members.offsets("t"), {step}, "the offsets at the other kind of broker")
            members.expect_no_rebalance("t", step)
    expect_equal([client.committed("t", partition) for partition in range(2)], [[b"0", b"1"]] * 2, "committed values")
    for topic in (_OFFSETS, _STATE):
        cluster.await_identical(topic)
