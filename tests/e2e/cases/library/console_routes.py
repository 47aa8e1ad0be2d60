"""The routes of `pelton-cli console`, and the checks that protect them."""

import base64
import json
import shutil
import socket

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import console, kafka_codec, processes, sasl, secured, status, transactional, wire
from tests.support.built import built
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

TIME = 1_700_000_000_000


class Topic:
    def __init__(self, broker, name, partitions=1):
        self.broker, self.name = broker, name
        with Connection(broker.port) as connection:
            self.id = connection.create_topic(name, partitions, {"retention.ms": -1, "max.message.bytes": 20 << 20})

    def write(self, records, partition=0, **fields):
        self.append(kafka_codec.batch(records, timestamp=TIME, **fields), partition)

    def append(self, batch, partition=0):
        with Connection(self.broker.port) as connection:
            expect_equal(connection.produce(self.id, partition, batch)["ErrorCode"], 0, "error of Produce")

    def fill(self, partitions, each):
        """Record N has the time TIME + N and is in partition N % partitions. Returns all (partition, offset)."""
        for partition in range(partitions):
            numbers = range(partition, partitions * each, partitions)
            records = [
                kafka_codec.record(offset, b"key-%d." % n, b'{"order":%d}' % n, n, [("trace", b"span-%d." % n)])
                for offset, n in enumerate(numbers)
            ]
            self.write(records, partition, max_timestamp=TIME + numbers[-1])
        return [(n % partitions, n // partitions) for n in range(partitions * each)]

    def commit(self, group, offsets):
        with Connection(self.broker.port) as connection:
            status.commit(connection, group, self.name, offsets)


@case()
def guards(context):
    """A request needs the token, a local Host and the page's own Origin, and a change also needs --allow-writes."""
    bootstrap = context.shared().bootstrap
    with console.started(bootstrap) as site, console.started(bootstrap, "--json") as other:
        tokens = (None, "Bearer ", f"Bearer {other.token}", f"Bearer {site.token[:-1]}", f"Bearer {site.token}x")
        hosts = ("", "foreign.example", "localhost.example", "127.0.0.1.example", "localhost:1@foreign.example")
        origins = ("", "null", "http://foreign.example", other.origin)
        for name, values in {"Authorization": tokens, "Host": hosts, "Origin": origins}.items():
            for value in values:
                expect_equal(site.request("GET", "/api/topics", None, {name: value})[0], 403, f"{name}: {value}")
        for path in ("/", "/main.js", "/status/style.css", "/api/session"):
            tunnel = {"Host": "localhost:8", "Origin": "http://localhost:8"}
            code, headers, body = site.request("GET", path, None, tunnel)
            expect(code == 200 and site.token.encode() not in body, f"{path}: {code}")
            expect("default-src 'none'" in str(headers) and "Access-Control" not in str(headers), f"{path}: {headers}")
        for route in ("produce", "create_topic", "reset_offsets"):
            site.fails("--allow-writes", route, topic="t")
        for length in (str(5 << 20), "9" * 30):
            expect_equal(site.request("POST", "/api/topics", None, {"Content-Length": length})[0], 413, length)
        with wire.connect(site.port) as raw:
            raw.sendall(b"POST /api/topics HTTP/1.1\r\n\r\n")
            expect_equal(wire.receive_exact(raw, 12), b"HTTP/1.1 411", "POST without a length")
        site.fails("no such route", "nothing")
        site.fails("cannot be sorted", "topics", sort="color")
        site.fails("offset must be", "records", topic="t", offset=-1)
        for cursor in ("", "1", "0:-1", "4294967296:1"):
            site.fails("cursor must be", "records", topic="t", cursor=cursor)
        command = [built("tools/pelton-cli"), "console", "--bootstrap-server", bootstrap, "--port", site.port]
        done = processes.run(command, 60, check=False)
        expect(done.returncode == 1 and "cannot listen" in done.stderr, f"with a port in use: {done}")
        expect("choose another with --port" in done.stderr, done.stderr)


@case()
def listings(context):
    broker, stem = context.shared(), context.topic("console") + "."
    small, large = Topic(broker, stem + "a"), Topic(broker, stem + "b", 2)
    small.fill(1, 3)
    large.fill(2, 20)
    small.commit(stem + "g", {0: 1})
    large.commit(stem + "h", {0: 5, 1: 20})
    with console.started(broker.bootstrap) as site:
        topics = [(small.name, 1, 3), (large.name, 2, 40)]
        expect_equal(site.rows("topics", "name partitions records", filter=stem, limit=1), topics, "by name")
        expect_equal(site.rows("topics", "name partitions records", filter=stem, sort="bytes"), topics[::-1], "by size")
        groups = [(stem + "h", 15), (stem + "g", 2)]
        expect_equal(site.rows("groups", "name lag", filter=stem, sort="lag"), groups, "groups by lag")
        expect_equal(site.rows("groups", "name lag", topic=small.name), groups[1:], "groups of a topic")
        expect_equal(site.rows("offsets", "committed end lag", group=stem + "h"), [(5, 20, 15), (20, 20, 0)], "offsets")
        expect(("retention.ms", "-1", "topic") in site.rows("config", "name value source", topic=small.name), "config")
        expect_equal(site.get("overview")["problems"], [], "problems")
        small.fill(1, 3)
        await_that(lambda: site.get("partitions", topic=small.name)["rate"], "the topic has no rate")
        large.commit(stem + "h", {1: 24})
        expect_equal(site.rows("offsets", "lag", group=stem + "h"), [(15,), (-4,)], "lag of a commit beyond the end")
        expect_equal(site.get("offsets", group=stem + "h")["lag"], 15, "total lag")


@case()
def records(context):
    """Pages have every record once and in order, and a scan ends at transaction markers and at its limit."""
    broker = context.shared()
    topic, long = Topic(broker, context.topic("console"), 4), Topic(broker, context.topic("console"))
    written = topic.fill(3, 40)
    with console.started(broker.bootstrap) as site, Connection(broker.port) as connection:

        def check(wanted, **search):
            expect_equal(site.rows("records", "partition offset", topic=topic.name, limit=25, **search), wanted, search)

        check(written[::-1])
        check(written, offset=0)
        check(written[50:], time=TIME + 50)
        check([], time=TIME + 500)
        check([(1, 38), (1, 39)], offset=38, partition=1)
        for text in ("KEY-7.", '"order":7}', "span-7."):
            check([written[7]], filter=text)
        ends = site.get("records", topic=topic.name)["ends"]
        check([], after=ends)
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), topic.name)
        producer.init()
        producer.produce(topic.name, 3)
        producer.end(True)
        await_that(lambda: site.get("records", topic=topic.name, partition=3)["ends"] == "3:2", "there is no marker")
        check([(3, 0)], after=ends)
        check([(3, 0)], offset=0, partition=3)
        for offset in (1, 99):
            site.fails("no record", "record", topic=topic.name, partition=3, offset=offset)
        site.fails("no partition 4", "records", topic=topic.name, partition=4)
        site.fails("console-missing", "records", topic="console-missing")

        batch = kafka_codec.batch([(None, b"needle")] + [(None, b"")] * 1999)
        for _ in range(60):
            long.append(batch)
        page = site.get("records", topic=long.name, filter="absent")
        expect(page["limited"] and page["scanned"] < 101_000, f"an unbounded scan: {page}")
        needles = [(offset,) for offset in range(0, 120_000, 2000)]
        expect_equal(site.rows("records", "offset", topic=long.name, filter="needle"), needles[::-1], "backward")
        expect_equal(site.rows("records", "offset", topic=long.name, filter="needle", offset=0), needles, "forward")
        with wire.connect(site.port) as raw:
            fields = f"Host: localhost\r\nAuthorization: Bearer {site.token}\r\n\r\n"
            raw.sendall(f"GET /api/records?topic={long.name}&filter=x HTTP/1.1\r\n{fields}".encode(), socket.MSG_MORE)
            raw.shutdown(socket.SHUT_WR)
            expect_equal(raw.recv(12), b"", "the response to a client that has hung up")


@case()
def newest_of_many_partitions(context):
    """A page does not cost a page of every partition, and the group in the user's properties is left alone."""
    topic = Topic(context.shared(), context.topic("console"), 20)
    newest = topic.fill(20, 80)[::-1]
    topic.commit(topic.name, {0: 1})
    options = [f"--command-property={each}" for each in (f"group.id={topic.name}", "auto.commit.interval.ms=1")]
    with console.started(topic.broker.bootstrap, *options) as site:
        page = site.get("records", topic=topic.name, limit=50)
        expect_equal([(item["partition"], item["offset"]) for item in page["items"]], newest[:50], "the first page")
        expect(page["scanned"] <= 200, f"{page['scanned']} records were scanned")
        rows = site.rows("records", "partition offset", topic=topic.name, partition=3, limit=10)
        expect_equal(rows, [row for row in newest if row[0] == 3], "pages that are smaller than a window")
        expect_equal(site.rows("offsets", "committed", group=topic.name), [(1,)], "offsets of the group")


@case()
def changes(context):
    broker, name = context.shared(), context.topic("console")
    topic = Topic(broker, context.topic("console"), 2)
    topic.fill(2, 10)
    topic.commit(name, {0: 1, 1: 1})
    with console.started(broker.bootstrap, "--allow-writes") as site:
        expect_equal(site.request("GET", f"/api/create_topic?topic={name}")[0], 400, "a change with GET")
        site.fails(name, "produce", topic=name)
        site.fails("NAME=VALUE", "create_topic", topic=name, config="oops")
        site.get("create_topic", topic=name, partitions=2, config="retention.ms=-1\nretention.bytes = -1\n")
        await_equal(lambda: site.rows("topics", "name partitions", filter=name)[:1], [(name, 2)], "the new topic")
        value = bytes(range(256)) * 3000
        written = site.get("produce", topic=name, partition=1, value=value, headers="a=1=2\na=")
        expect(site.request("GET", f"/api/value?topic={name}&partition=1&offset=0")[2] == value, "the value differs")
        record = site.get("record", topic=name, **written)
        headers = [[base64.b64decode(part["data"]) for part in pair] for pair in record["headers"]]
        expect_equal((record["key"], headers), (None, [[b"a", b"1=2"], [b"a", b""]]), "key and headers")
        expect(len(json.dumps(site.get("records", topic=name))) < 1000, "a page has more than a prefix of the value")
        for target, wanted in (
            ({"offset": 5}, [(1,), (1,)]),
            ({"offset": 99, "partition": 1, "execute": "true"}, [(1,), (10,)]),
            ({"time": TIME + 7, "execute": "true"}, [(4,), (3,)]),
            ({"time": TIME + 99, "execute": "true"}, [(10,), (10,)]),
        ):
            items = site.get("reset_offsets", group=name, topic=topic.name, **target)["items"]
            expect_equal(any(item["outside_log"] for item in items), target.get("offset") == 99, "the warning")
            expect_equal(site.rows("offsets", "committed", group=name), wanted, target)
        with Connection(broker.port) as connection:
            status.join_consumer_group(connection, name, "member", topic.name)
            site.fails("is active", "reset_offsets", group=name, topic=topic.name, offset=0, execute="true")


@case(long=True, brokers=("pelton",))
def acls_apply(context):
    server = secured.Secured(context.own_unstarted(), mechanisms=(sasl.PLAIN,), authorizer=True).start()
    for name in ("hidden", "listed", "readable"):
        Topic(server.broker, name).fill(1, 1)
    with server.admin() as admin:
        grants = {"DESCRIBE": "listed", "READ": "readable"}
        secured.create_acls(admin, [secured.acl("alice", right, "TOPIC", name) for right, name in grants.items()])
    login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=alice"]
    options = [f"--command-property={each}" for each in (*login, f"sasl.password={secured.password('alice')}")]
    with console.started(server.bootstrap, "--allow-writes", *options) as site:
        expect_equal(site.rows("topics", "name records bytes"), [("listed", 1, None), ("readable", 1, None)], "topics")
        expect_equal(site.get("overview")["problems"], [], "problems")
        for route, name in (("records", "hidden"), ("records", "listed"), ("produce", "readable")):
            site.fails("AUTHORIZATION_FAILED", route, topic=name)
        expect_equal(site.rows("records", "offset", topic="readable"), [(0,)], "records")


@case(long=True, brokers=("pelton",))
def broker_down(context):
    """The console names the broker, and still reads the partitions that have a leader."""
    cluster = own_cluster(context, 2)
    first, second = cluster.brokers
    cluster.create_topic("split", [[first], [second]])
    cluster.create_topic("copied", [[first, second]])
    cluster.produce("split", [b"value"])
    with console.started(cluster.bootstrap) as site:
        expect_equal(site.get("overview")["problems"], [], "problems")
        cluster.brokers[second].stop()
        wanted = [("healthy", first, 1), ("offline", None, None)]
        await_equal(lambda: site.rows("partitions", "health leader end", topic="split"), wanted, "partitions", 120)
        expect(f"Broker {second} is down" in str(site.get("overview")["problems"]), "the broker is not named")
        expect_equal(site.get("partitions", topic="copied")["health"], "under-replicated", "health")
        page = site.get("records", topic="split")
        expect_equal((len(page["items"]), page["offline"]), (1, [1]), "records and offline partitions")
        totals = [("copied", 0, 0), ("split", None, None)]
        await_equal(lambda: site.rows("topics", "name records bytes"), totals, "totals")
        unhealthy = [("split", 1, "offline"), ("copied", 0, "under-replicated")]
        expect_equal(site.rows("unhealthy", "topic partition health", limit=1), unhealthy, "unhealthy partitions")


@case(brokers=("pelton",))
def offline_on_a_single_node(context):
    """The totals of a topic with a failed log are unknown instead of 0, and other topics keep theirs."""
    broker = context.own()
    for name in ("broken", "intact"):
        Topic(broker, name, 2).fill(1, 3)
    broker.stop()
    shutil.rmtree(broker.data_dir / "broken-0")
    broker.start()
    with console.started(broker.bootstrap) as site:
        topics = [("broken", "offline", None), ("intact", "healthy", 3)]
        await_equal(lambda: site.rows("topics", "name health records"), topics, "topics")
        sizes = [site.get("partitions", topic="broken")["bytes"], site.get("overview")["bytes"]]
        expect_equal(sizes, [None, None], "sizes of the topic and the cluster")
        expect_equal(site.rows("unhealthy", "topic partition"), [("broken", 0)], "unhealthy partitions")
        expect_equal(site.rows("controllers", "state lag"), [("active", 0)], "controllers")
