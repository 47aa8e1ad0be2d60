"""pelton-cli as a user runs it. The Python wire client writes what the tool reads, and reads what the tool writes."""

import base64
import contextlib
import json
import os
import pathlib
import re
import select
import signal
import struct
import subprocess

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import cache, certificates, hand_made, kafka_codec, processes
from tests.support.built import built
from tests.support.connection import Connection

_DEADLINE_S = 60
_PELTON = ("pelton",)
_TIME = 1_700_000_000_000  # 2023-11-14T22:13:20Z
_COMMANDS = [
    "produce", "consume", "topic list", "topic create", "topic describe", "topic delete", "group list",
    "group describe", "group reset-offsets", "group delete", "config get", "config set", "user list", "user create",
    "user set", "user delete", "acl list", "acl add", "acl delete", "perf produce", "perf consume", "perf latency",
]  # fmt: skip


class _Tool:
    """Runs pelton-cli with fixed connection options. A command is a string of words without quoting."""

    def __init__(self, *connection, **variables):
        self._variables = [f"{name}={value}" for name, value in variables.items()]
        self.connection = connection

    @contextlib.contextmanager
    def started(self, command, *more, **streams):
        # The tool would inherit an ignored SIGINT from a runner in a background job.
        words = ["env", "--default-signal=INT", *self._variables, built("tools/pelton-cli")]
        words += [*command.split(), *more, *self.connection]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with processes.spawn(words, **(pipes | streams)) as child:
            try:
                yield child
            finally:
                child.kill()

    def run(self, command, *more, given=b"", code=0, deadline_s=_DEADLINE_S):
        with self.started(command, *more) as child:
            out, errors = child.communicate(given, timeout=deadline_s)
        expect_equal(child.returncode, code, f"exit code of `{command}`, which printed {errors!r}")
        return out, errors.decode()

    def text(self, command, *more, given=b""):
        return self.run(command, *more, given=given)[0].decode()

    def json(self, command, *more):
        return [json.loads(line) for line in self.run(command, *more, "--json")[0].splitlines()]

    def fails(self, command, message, *more, given=b"", code=1):
        out, errors = self.run(command, *more, given=given, code=code)
        expect(message in errors, f"`{command}` printed {errors!r}, which lacks {message!r}")
        return out


class _Topic:
    """A new topic, with the tool and a wire connection for its broker."""

    def __init__(self, context, partitions=1, configs=None, broker=None):
        self.broker = broker or context.shared()
        self.name = context.topic("cli")
        self.tool = _Tool("--bootstrap-server", self.broker.bootstrap)
        with Connection(self.broker.port) as connection:
            self.id = connection.create_topic(self.name, partitions, {"retention.ms": -1} | (configs or {}))

    def write(self, records, partition=0, timestamp=_TIME):
        with Connection(self.broker.port) as connection:
            response = connection.produce(self.id, partition, kafka_codec.batch(records, timestamp=timestamp))
        expect_equal(response["ErrorCode"], 0, "error of Produce")

    def read(self, partition=0):
        """Returns the key, the value and the headers of each record."""
        with Connection(self.broker.port) as connection:
            batches = list(connection.read_log(self.id, partition))
        return [(*record[3:5], list(record[5])) for batch in batches for record in batch["records"]]

    def values(self, partition=0):
        return [value for _, value, _ in self.read(partition)]


def _error_line(child):
    expect(select.select([child.stderr], [], [], _DEADLINE_S)[0], "the tool printed nothing on standard error")
    return child.stderr.readline()


def _each(option, *settings):
    return [word for setting in settings for word in (option, setting)]


@case(smoke=True)
def produce(context):
    """Lines become records, with keys, headers and nulls. Keys land where kcat's murmur2 partitioner puts them."""
    topic = _Topic(context, partitions=3)
    tool, name = topic.tool, topic.name
    long_line = b"x" * 200_000
    tool.run(f"produce {name} --partition 1", given=b"a\n\n\xff\x00\r\n" + long_line + b"\nno newline")
    expect_equal(topic.values(1), [b"a", b"", b"\xff\x00\r", long_line, b"no newline"], "values")

    parsing = _each("--reader-property", "parse.key=true", "parse.headers=true", "null.marker=-", "key.separator==>")
    lines = b"h:1,i:-\tk=>v=>w\n-\t-=>-\n\t=>\n"
    tool.run(f"produce --topic {name} --partition=2 --compression-codec gzip", *parsing, given=lines)
    wanted = [(b"k", b"v=>w", [(b"h", b"1"), (b"i", None)]), (None, None, []), (b"", b"", [])]
    expect_equal(topic.read(2), wanted, "records")

    ours, theirs = _Topic(context, partitions=3), _Topic(context, partitions=3)
    keyed = "".join(f"key-{number}\t{number}\n" for number in range(30))
    tool.run(f"produce {ours.name} --reader-property parse.key=true", given=keyed.encode())
    kcat = [cache.program("kcat", "kcat"), "-b", topic.broker.bootstrap, "-P", "-K", "\t", "-t", theirs.name]
    processes.run([*kcat, "-X", "partitioner=murmur2"], _DEADLINE_S, input=keyed)
    expect_equal([ours.read(p) for p in range(3)], [theirs.read(p) for p in range(3)], "keyed records")


@case()
def produce_failures(context):
    """Bad input and undelivered records give exit code 1 and name the line."""
    topic = _Topic(context, configs={"max.message.bytes": 1000})
    tool, command = topic.tool, f"produce {topic.name}"
    keyed = f"{command} --reader-property parse.key=true"
    tool.fails(keyed, "line 2: key.separator was not found", given=b"k\tkept\nbad\nk\tnot read\n")
    tool.run(f"{command} -K :", given=b"\n \r\n\n")
    tool.run(f"{keyed} --reader-property ignore.error=true", given=b"no key\n")
    tool.fails(f"{command} --reader-property parse.headers=true", "line 1: headers.key.separator", given=b"h\tv\n")
    tool.fails(command, "1 of 1 records were not delivered: line 1", given=b"x" * 2000)
    tool.fails(command, "1 of 1 records were not delivered: line 1", given=b"x" * 2_000_000)
    closed_input = ["sh", "-c", 'exec "$@" <&-', "sh", built("tools/pelton-cli"), *command.split()]
    done = processes.run([*closed_input, "--bootstrap-server", topic.broker.bootstrap], _DEADLINE_S, check=False)
    expect_equal((done.returncode, "cannot read standard input" in done.stderr), (1, True), "with a closed input")
    tool.fails(f"{command} --partition 1", "has no partition 1", given=b"x\n")
    expect_equal(topic.read(), [(b"k", b"kept", []), (None, b"no key", [])], "records")


@case(brokers=_PELTON)
def produce_waits_for_the_topic(context):
    tool = _Tool("--bootstrap-server", context.own({"auto.create.topics.enable": "false"}).bootstrap)
    tool.fails("produce late --command-property max.block.ms=100", "late", given=b"lost\n")
    with tool.started("produce late") as producer:
        expect(b"waiting for topic 'late'" in _error_line(producer), "the wait was not reported")
        tool.run("topic create late")
        producer.communicate(b"kept\n", timeout=_DEADLINE_S)
    expect_equal((producer.returncode, tool.text("consume late --exit-at-end")), (0, "kept\n"), "result")


@case(smoke=True)
def consume(context):
    """Each way to start and to stop selects the right records."""
    topic = _Topic(context, partitions=3)
    tool, command = topic.tool, f"consume {topic.name}"
    topic.write([kafka_codec.record(n, None, b"%d" % n, timestamp_delta=1000 * n) for n in range(5)])
    topic.write([kafka_codec.record(0, b"k", None, headers=[("h", b"1"), ("i", None)])], partition=1)
    selections = {
        "--exit-at-end": "0 1 2 3 4 null",
        "--from-beginning --max-messages 6": "0 1 2 3 4 null",
        "--partition 0 --offset earliest --max-messages 2": "0 1",
        "--partition 0 --offset 3 --exit-at-end": "3 4",
        "--partition 0 --offset 5 --exit-at-end": "",
        "--partition 2 --exit-at-end": "",
        f"--from-time {_TIME + 2000} --exit-at-end": "2 3 4",
        "--from-time 2023-11-14T23:13:22.001+01:00 --exit-at-end": "3 4",
        "--from-time 2023-11-14T22:13:24 --exit-at-end": "4",
        "--timeout-ms 100": "",
    }
    for options, wanted in selections.items():
        expect_equal(sorted(tool.text(f"{command} {options}").split()), wanted.split(), options)

    fields = [f"print.{field}=true" for field in ("timestamp", "partition", "offset", "headers", "key")]
    printed = tool.text(f"{command} --partition 1 --exit-at-end", *_each("--formatter-property", *fields))
    expect_equal(printed, f"CreateTime:{_TIME}\tPartition:1\tOffset:0\th:1,i:null\tk\tnull\n", "formatted record")
    tool.fails(f"{command} --partition 0 --offset 6", "offset 6 is out of range")
    tool.fails(f"{command} --partition 3", "has no partition 3")
    tool.fails(f"{command}-missing", "does not exist")
    expect(f"{topic.name}-missing" not in tool.text("topic list"), "consume created a topic")


@case(brokers=_PELTON)
def consume_up_to_a_marker(context):
    """--exit-at-end also ends if the last offsets of a partition hold no visible record."""
    topic = _Topic(context, broker=context.own())
    log = hand_made.Log(_TIME)
    for value, outcome in ((b"committed", hand_made.COMMIT), (b"aborted", hand_made.ABORT)):
        log.data(producer=1, value=value)
        log.marker(1, outcome)
    topic.broker.plant({(topic.name, 0): log.segments})
    command = f"consume {topic.name} --exit-at-end"
    expect_equal(topic.tool.text(command), "committed\naborted\n", "read_uncommitted")
    expect_equal(topic.tool.text(f"{command} --isolation-level read_committed"), "committed\n", "read_committed")
    expect_equal(topic.tool.text(f"{command} --last 1"), "aborted\n", "the last record")
    last = topic.tool.text(f"{command} --last 1 --isolation-level read_committed")
    expect_equal(last, "committed\n", "the last committed record")


@case(brokers=_PELTON)
def consume_ends_early(context):
    """An interrupted dump and a deleted topic give exit code 1."""
    topic = _Topic(context)
    for _ in range(4):
        topic.write([(None, b"x" * 1000)] * 100)
    command = f"consume {topic.name} --from-beginning --command-property max.poll.records=10"
    with topic.tool.started(f"{command} --exit-at-end", bufsize=0) as consumer:
        processes.read_line(consumer, _DEADLINE_S)
        consumer.terminate()
        out, errors = consumer.communicate(timeout=_DEADLINE_S)
    expect_equal((consumer.returncode, b"incomplete" in errors, len(out) % 1001), (1, True, 0), f"after {errors!r}")
    with topic.tool.started(command) as consumer:
        processes.read_line(consumer, _DEADLINE_S)
        topic.tool.run(f"topic delete {topic.name}")
        _, errors = consumer.communicate(timeout=_DEADLINE_S)
    expect_equal((consumer.returncode, b"does not exist" in errors), (1, True), f"after {errors!r}")


@case(brokers=_PELTON)
def json_keeps_every_byte(context):
    def encoded(data):
        try:
            return data if data is None else data.decode()
        except UnicodeDecodeError:
            return {"base64": base64.b64encode(data).decode()}

    topic = _Topic(context)
    values = [None, b"", 'é"\\\u0085\u2028😀'.encode(), b"\xed\xa0\x80", b"\xc0\x80", b"ok\xe2\x82", bytes(range(256))]
    values += [bytes([byte]) for byte in range(256)] + [bytes([0xC2, byte]) for byte in range(256)]
    topic.write([kafka_codec.record(n, value, value, headers=[("h", value)]) for n, value in enumerate(values)])
    printed = topic.tool.json(f"consume {topic.name} --exit-at-end")
    expect_equal(len(printed), len(values), "records")
    common = {"topic": topic.name, "partition": 0, "timestamp": _TIME, "timestamp_type": "CreateTime"}
    for offset, value in enumerate(map(encoded, values)):
        wanted = {"offset": offset, "key": value, "value": value, "headers": [{"key": "h", "value": value}]}
        expect_equal(printed[offset], common | wanted, "record")


@case(brokers=_PELTON)
def interactive(context):
    """A line travels while the input stays open. Ctrl-C and a closed pipe end with 0, and a full disk with 1."""
    topic = _Topic(context)
    tool, reading = topic.tool, f"consume {topic.name} --from-beginning"
    with tool.started(f"produce {topic.name}") as producer, tool.started(reading) as consumer:
        for line in (b"one\n", b"two\n"):
            os.write(producer.stdin.fileno(), line)
            expect_equal(processes.read_line(consumer, _DEADLINE_S), line, "line")
        for child in (producer, consumer):
            child.send_signal(signal.SIGINT)
            expect_equal((child.wait(_DEADLINE_S), child.stderr.read()), (0, b""), "after Ctrl-C")
    with tool.started(reading) as consumer:
        processes.read_line(consumer, _DEADLINE_S)
        consumer.stdout.close()
        expect_equal((consumer.wait(_DEADLINE_S), consumer.stderr.read()), (0, b""), "after the pipe closed")
    with pathlib.Path("/dev/full").open("wb") as full, tool.started(reading, stdout=full) as consumer:
        expect_equal(consumer.wait(_DEADLINE_S), 1, "exit code with a full disk")


@case(brokers=_PELTON)
def interrupt_without_a_broker(context):
    """Ctrl-C ends a producer whose broker has died long before its timeouts, and the lost records are reported."""
    topic = _Topic(context, broker=context.own())
    command = f"perf produce {topic.name} --num-records 1000000 --record-size 1000 --throughput 2000 --json"
    limits = _each("--command-property", "buffer.memory=65536", "max.block.ms=600000", "delivery.timeout.ms=600000")
    with topic.tool.started(command, *limits, bufsize=0) as producer:
        await_that(topic.values, "no record arrived")
        topic.broker.kill9()
        expect(b"warning" in _error_line(producer), "the lost connection was not reported")
        producer.send_signal(signal.SIGINT)
        out, errors = producer.communicate(timeout=_DEADLINE_S)
    failed = json.loads(out)["failed"]
    expect_equal(producer.returncode, int(failed > 0), f"exit code with {failed} failed records")
    expect_equal(b"were not delivered" in errors, failed > 0, f"report in {errors!r}")


@case()
def topics(context):
    broker, name = context.shared(), context.topic("cli")
    tool = _Tool("--bootstrap-server", broker.bootstrap)
    tool.run(f"topic create {name} --partitions 2 --replication-factor 1 --config retention.ms=5000")
    await_that(lambda: name in tool.text("topic list --exclude-internal").split(), "the topic is not listed")
    expect({"topic": name, "partitions": 2} in tool.json("topic list"), "the topic is not listed in JSON")
    tool.fails(f"topic create {name}", "already exists")
    tool.run(f"topic create {name} --if-not-exists")
    tool.fails(f"topic create {name}-2 --config no.such.key=1", "no.such.key")
    tool.fails("topic create a/b", "a/b")

    (described,) = tool.json(f"topic describe {name}")
    with Connection(broker.port) as connection:
        (metadata,) = connection.call("Metadata", 9, {"Topics": [{"Name": name}]})["Topics"]
    wanted = [
        {"partition": p["PartitionIndex"], "leader": p["LeaderId"], "replicas": p["ReplicaNodes"], "isr": p["IsrNodes"]}
        | {"log_start_offset": 0, "log_end_offset": 0, "size_bytes": 0}
        for p in sorted(metadata["Partitions"], key=lambda p: p["PartitionIndex"])
    ]
    expect_equal((described["configs"], described["partitions"]), ({"retention.ms": "5000"}, wanted), "description")

    tool.run(f"topic delete --topic {name}")
    await_that(lambda: name not in tool.text("topic list").split(), "the topic is still listed")
    tool.fails(f"topic describe {name}", "does not exist")
    tool.fails(f"topic delete {name}", "does not exist")
    tool.run(f"topic delete {name} --if-exists")


def _join(connection, group, topic, partition):
    """Becomes the only member of the group, with one partition. Returns the fields that identify the member."""
    name = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    member = {"GroupId": group}
    protocols = [{"Name": "range", "Metadata": name + struct.pack(">i", -1)}]
    join = {"SessionTimeoutMs": 120_000, "RebalanceTimeoutMs": 1000, "ProtocolType": "consumer", "Protocols": protocols}

    def try_join():
        connection.call("FindCoordinator", 3, {"Key": group})
        response = connection.call("JoinGroup", 3, join | {"GroupId": group, "MemberId": ""})
        member.update(MemberId=response["MemberId"], GenerationId=response["GenerationId"])
        return response["ErrorCode"]

    await_equal(try_join, 0, "error of JoinGroup")
    assignments = [{"MemberId": member["MemberId"], "Assignment": name + struct.pack(">iii", 1, partition, -1)}]
    expect_equal(connection.call("SyncGroup", 3, member | {"Assignments": assignments})["ErrorCode"], 0, "SyncGroup")
    return member


@case()
def groups(context):
    """The lag and the assignment are shown, and a control character in a name does not reach the terminal."""
    topic = _Topic(context, partitions=2)
    tool, group = topic.tool, f"{topic.name}\x1b[2J\n"
    topic.write([(None, b"v")] * 5)
    with Connection(topic.broker.port, client_id="bell\a") as connection:
        member = _join(connection, group, topic.name, 1)
        commit = {"GroupId": group, "MemberId": member["MemberId"], "GenerationIdOrMemberEpoch": member["GenerationId"]}
        offsets = [{"Name": topic.name, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 2}]}]
        connection.call("OffsetCommit", 8, commit | {"Topics": offsets})
    (described,) = tool.json("group describe", group)
    columns = ("partition", "current_offset", "log_end_offset", "lag", "member")
    rows = [tuple(row[column] for column in columns) for row in described["partitions"]]
    expect_equal(rows, [(0, 2, 5, 3, None), (1, None, 0, None, member["MemberId"])], "partitions")
    expect_equal(described["state"], "Stable", "state")
    expect(group in [listed["group"] for listed in tool.json("group list")], "the group is not listed")

    tables = tool.text("group list") + tool.text("group describe --group", group)
    expect(tables.replace("\n", "").isprintable(), f"a control character is in {tables!r}")
    expect_equal(tables.count(rf"{topic.name}\x1b[2J\x0a"), 2, "escaped names")
    row = rf"{re.escape(topic.name)} 0 2 5 3 0 \d+d\d+h never - - -"
    expect(re.search(row, " ".join(tables.split())), f"the lag is not in {tables!r}")
    tool.fails("group describe no-such-group", "does not exist")


def _expect_percentiles(latencies, count):
    ordered = [latencies[name] for name in ("p50", "p95", "p99", "p999", "max")]
    expect(ordered[0] > 0 and ordered == sorted(ordered) and latencies["avg"] <= latencies["max"], f"{latencies}")
    # At least half of the records take as long as the median, which bounds the median by the exact average.
    expect(latencies["p50"] <= 2.02 * latencies["avg"], f"the median contradicts the average in {latencies}")
    expect_equal(latencies["count"], count, "measured latencies")


@case()
def perf(context):
    topic = _Topic(context, configs={"max.message.bytes": 100_000})
    tool, name = topic.tool, topic.name
    (sent,) = tool.json(
        f"perf produce --topic {name} --num-records 3000 --record-size 50 --throughput -1 --print-metrics",
        *_each("--command-property", "acks=1", "linger.ms=1"),
    )
    expect_equal((sent["records"], sent["bytes"], sent["failed"]), (3000, 150_000, 0), "perf produce")
    expect_equal(sent["metrics"]["record-send-total"], 3000, "record-send-total")
    _expect_percentiles(sent["latency_ms"], 3000)
    # With acks=1, the high watermark may still be behind the acknowledged records.
    await_equal(lambda: len(topic.values()), 3000, "stored records")
    values = topic.values()
    expect_equal((len(values), len(set(values)), set(map(len, values))), (3000, 3000, {50}), "stored values")

    (received,) = tool.json(f"perf consume {name} --num-records 2999")
    expect_equal((received["records"], received["bytes"]), (2999, 149_950), "perf consume")
    tool.fails(f"perf consume {name} --num-records 1 --from-latest --timeout 100", "received only 0 of 1 records")

    (echoed,) = tool.json(f"perf latency {name} --num-records 20 --record-size 0 --producer-acks 1")
    _expect_percentiles(echoed["latency_ms"], 20)
    _expect_percentiles(echoed["ack_latency_ms"], 20)

    _, progress = tool.run(
        f"perf produce {name} --num-records 3 --record-size 1 --throughput 20 --reporting-interval 1"
    )
    expect("records sent" in progress and "p99" in progress, f"no progress in {progress!r}")
    for command in ("produce", "latency"):
        tool.fails(f"perf {command} {name} --num-records 1 --record-size 200000", "1 of 1 records were not delivered")


@case(brokers=_PELTON)
def mutual_tls(context):
    """One file with the settings of all clients serves every command. Without a certificate, the broker refuses."""
    folder = context.folder("tls")
    authority, port = certificates.Authority(folder), processes.free_port()
    broker = context.own_unstarted()
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    listener = certificates.tls_settings(broker, port, authority.issue("broker"))
    broker.start(listener | trust | {"ssl.client.auth": "required"})

    def tool_with(name, settings):
        settings |= trust | {"bootstrap.servers": f"127.0.0.1:{port}", "security.protocol": "SSL"}
        (folder / name).write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return _Tool("--command-config", folder / name)

    identity = {"ssl.keystore.type": "PEM", "ssl.keystore.location": authority.issue("client").pem}
    tool = tool_with("trusted", identity | {"acks": "all", "fetch.min.bytes": 1, "group.id": "unused"})
    tool.run("topic create secret")
    tool.run("produce secret", given=b"hello\n")
    expect_equal(tool.text("consume secret --exit-at-end"), "hello\n", "records")
    tool.run("perf produce secret --num-records 5 --record-size 5")
    tool.run("perf consume secret --num-records 6")
    tool.run("perf latency secret --num-records 2 --record-size 5")
    tool.run("topic describe secret")
    expect_equal(tool.json("group list"), [], "groups")
    tool.fails("group describe unused", "does not exist")
    tool.run("topic delete secret")
    tool_with("anonymous", {"default.api.timeout.ms": 1000}).fails("topic list", f"127.0.0.1:{port}")


@case(brokers=_PELTON)
def unreachable(_context):
    address = f"127.0.0.1:{processes.free_port()}"
    tool, message = _Tool("--bootstrap-server", address), f"cannot reach a broker at {address}"
    # With the producer's own limit, this command would outlast the deadline.
    tool.fails("produce t --command-property max.block.ms=600000", message, given=b"x\n")
    for command in ("consume t", "topic list", "perf latency t --num-records 1 --record-size 1"):
        tool.fails(f"{command} --command-property default.api.timeout.ms=100", message)


@case(smoke=True, brokers=_PELTON)
def usage(context):
    """Help needs no broker, and bad usage gives exit code 2 before a connection is needed."""
    bare, tool = _Tool(), _Tool("--bootstrap-server", f"127.0.0.1:{processes.free_port()}")
    expect(bare.text("--version").startswith("pelton-cli "), "the version is missing")
    bare.fails("", "Usage:", code=2)
    overview = bare.text("--help")
    for command in _COMMANDS:
        expect(f"  {command} " in overview, f"--help does not list {command}")
        expect("--command-config FILE" in tool.text(f"{command} --help"), f"{command} --help is incomplete")
    mistakes = {
        "frobnicate": "unknown command 'frobnicate'",
        "topic": "list, create, describe, delete",
        "produce": "--topic is required",
        "produce a b": "unexpected argument 'b'",
        "topic list a": "unexpected argument 'a'",
        "produce t --topic u": "more than once",
        "produce t --partition": "--partition needs a value",
        "produce t --partition 2147483648": "--partition must be an integer",
        "produce t --verbose": "unknown option '--verbose'",
        "produce t --reader-property parse.keys=true": "unknown --reader-property 'parse.keys'",
        "produce t --reader-property parse.key=yes": "true or false",
        "produce t --reader-property key.separator=": "must not be empty",
        "produce t --command-property acks": "NAME=VALUE",
        "produce t --command-property linger.sm=1": "linger.ms",
        "produce t --compression-codec rar": "compression.type",
        f"produce t --command-config {context.folder('empty')}/missing": "missing",
        "consume t --json=1": "takes no value",
        "consume t --from-beginning --offset 1": "cannot be used together",
        "consume t --offset -1": "--offset must be",
        "consume t --from-time 2026-02-30T00:00:00": "--from-time must be",
        "consume t --from-time yesterday": "--from-time must be",
        "topic create t --partitions 0": "--partitions must be",
        "perf produce t --record-size 1": "--num-records is required",
        "perf produce t --record-size 1 --num-records 1 --throughput 0": "--throughput must be",
        "perf latency t --record-size 1 --num-records 1 --producer-acks 0": "acks must be 1 or all",
    }
    for command, message in mistakes.items():
        expect_equal(tool.fails(command, message, code=2), b"", f"output of `{command}`")
