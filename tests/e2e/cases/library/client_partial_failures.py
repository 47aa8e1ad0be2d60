"""A problem with one topic, partition or request stops neither the library's consumer nor `pelton-cli consume`."""

import contextlib
import struct
import threading

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _DEADLINE_S, _PELTON, _error_line, _Tool
from tests.e2e.cases.library.client_consumer_group import _FAST, _add_records, _filled, _Member, _records
from tests.support import kafka_codec, processes, secured
from tests.support.consumer_driver import ClientError, Driver
from tests.support.tap import Tap

_ALICE = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.username": "alice",
    "sasl.password": secured.password("alice"),
    "heartbeat.interval.ms": 50,
    "metadata.max.age.ms": 100,
    "retry.backoff.ms": 20,
    "retry.backoff.max.ms": 50,
}


class _DeniedMember(_Member):
    """Keeps polling after an authorization error."""

    denial = ""

    def poll(self):
        try:
            return super().poll()
        except ClientError as error:
            expect_equal(error.name, "TOPIC_AUTHORIZATION_FAILED", str(error))
            self.denial = str(error)
            return None

    def await_denial(self, topic):
        self.denial = ""
        await_that(lambda: (self.poll(), topic.name in self.denial)[1], "the denial was not reported")


def _lose_rights(context, site, driver, protocol, form):
    denied, kept = _filled(context, site.broker, 1), _filled(context, site.broker, 1)
    ban = [secured.acl("alice", "ALL", "TOPIC", denied.name, permission="DENY")]
    with site.admin() as admin:
        secured.create_acls(admin, ban)
        member = _DeniedMember(driver, context.topic("group"), _ALICE | {"group.protocol": protocol})
        if form == "assign":
            driver("assign", denied[0], kept[0])
        else:
            driver("subscribe", denied.name, f"^{kept.name}$" if form == "pattern" else kept.name, "in/valid")
        # The rights are missing from the start, and are then lost while the consumer reads.
        for offset in (0, 2):
            member.await_denial(denied)
            if offset:
                _add_records(kept)
                _add_records(denied)
            expect_equal(member.take(2), _records(kept.all, offset), f"the other topic with {protocol} {form}")
            secured.delete_acls(admin, ban)
            expect_equal(member.take(2), _records(denied.all, offset), f"the permitted topic with {protocol} {form}")
            driver("commit")
            if not offset:
                secured.create_acls(admin, ban)
        admin.call("DeleteTopics", 3, {"TopicNames": [denied.name], "TimeoutMs": 60_000})
        _add_records(kept)
        expect_equal(member.take(2), _records(kept.all, 4), "the records beside a deleted topic")


@case(brokers=_PELTON)
def lost_rights(context):
    site = secured.Secured(context.own_unstarted(), authorizer=True).start(_FAST, create_users=False)
    with site.admin() as admin:
        secured.create_acls(admin, [secured.acl("alice", "READ", kind, "*") for kind in ("TOPIC", "GROUP")])
    with Driver(context, site.bootstrap) as driver:
        _lose_rights(context, site, driver, "classic", "assign")
        for protocol in ("classic", "consumer"):
            for form in ("names", "pattern"):
                _lose_rights(context, site, driver, protocol, form)


@case(brokers=_PELTON)
def killed_static_member(context):
    sessions = {"group.consumer.min.session.timeout.ms": 2000, "group.consumer.session.timeout.ms": 2000}
    broker = context.own(_FAST | sessions)
    topic, tool = _filled(context, broker, 1), _Tool("--bootstrap-server", broker.bootstrap)
    for settings, protocol in (
        ("-X session.timeout.ms=300000 -X partition.assignment.strategy=range", "classic"),
        ("-X partition.assignment.strategy=cooperative-sticky", "classic"),
        # The broker rejects this timeout in a JoinGroup request.
        ("-X session.timeout.ms=2000000000", "consumer"),
    ):
        group = context.topic("group")
        command = f"consume {topic.name} --group {group} --from-beginning -X enable.auto.commit=false"
        command += f" -X group.instance.id=one {settings}"
        with tool.started(command, bufsize=0) as child, Driver(context, broker.bootstrap) as driver:
            expect_equal(processes.read_line(child, _DEADLINE_S), b"v\n", "the first record")
            driver.open(client="admin")
            await_equal(lambda g=group, d=driver: [r[2] for r in d("admin.groups") if r[0] == g], [protocol], settings)
            if protocol == "consumer":
                with tool.started(f"{command} -X group.protocol=consumer", bufsize=0) as duplicate:
                    await_that(lambda one=duplicate: b"UNRELEASED" in _error_line(one), "the wait is silent")
                    duplicate.terminate()
                    expect_equal(duplicate.wait(_DEADLINE_S), 1, "the exit code of a duplicate")
        expect_equal(tool.text(f"{command} -n 2"), "v\nv\n", f"the records after a restart with {settings}")


class _StallingTap(Tap):
    """Holds the requests of the API that the client id names, until `ended` is set."""

    def __init__(self, *ports):
        self.ended = threading.Event()
        super().__init__(*ports)

    def _request(self, frame, _):
        key, _, _, length = struct.unpack_from(">hhih", frame)
        client = frame[10 : 10 + length].decode()
        if client.startswith("stall-") and key == kafka_codec.api_key(client.removeprefix("stall-")):
            self.ended.wait()


@case(brokers=_PELTON)
def timeout_in_a_stall(context):
    """The library's own limits are an hour, so only the command's timeout can end these waits."""
    port = processes.free_port()
    broker = context.own(_FAST | {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"})
    name = _filled(context, broker, 1).name
    tool = _Tool("-b", f"127.0.0.1:{port}", "-X", "request.timeout.ms=3600000", "-X", "default.api.timeout.ms=3600000")
    consume = f"consume {name} --timeout-ms 3000"
    stalls = [
        ("Fetch", f"{consume} --last 1", "cannot read the end"),
        ("Fetch", f"{consume} -e", "incomplete"),
        ("ListOffsets", f"{consume} --last 1", "the topic's offsets"),
        ("ListOffsets", f"{consume} --from-time 1h", "the topic's offsets"),
        ("ListOffsets", f"perf consume {name} --num-records 1 --timeout 100", "the topic's offsets"),
        ("OffsetCommit", f"consume {name} --timeout-ms 5000 --group g --from-beginning -n 1", "not committed"),
    ]
    with _StallingTap(port, broker.port) as tap, contextlib.ExitStack() as stack:
        stack.callback(tap.ended.set)
        children = [stack.enter_context(tool.started(f"{words} -X client.id=stall-{api}")) for api, words, _ in stalls]
        for child, (_, words, message) in zip(children, stalls, strict=True):
            errors = child.communicate(timeout=25)[1].decode()
            expect(child.returncode == 1 and message in errors, f"`{words}` ended with {child.returncode}: {errors}")


@case(brokers=_PELTON)
def offline_partition(context):
    """The command prints the other partition at once, and the offline one when it returns."""
    broker, second = context.own_unstarted(), context.folder("disk") / "data"
    settings = {"log.dirs": f"{broker.data_dir},{second}"}
    name, tool = _filled(context, broker.start(settings), 2).name, _Tool("-b", broker.bootstrap)
    broker.stop()
    moved = second.rename(second.with_name("moved"))
    second.touch()
    broker.start(settings)
    with tool.started(f"consume {name} -e", bufsize=0) as child:
        expect_equal([processes.read_line(child, _DEADLINE_S) for _ in range(2)], [b"v\n"] * 2, "the online records")
        tool.fails(f"consume {name} -e --timeout-ms 100", "the output is incomplete")
        broker.stop()
        second.unlink()
        moved.rename(second)
        broker.start(settings)
        expect_equal((child.communicate(timeout=_DEADLINE_S)[0], child.returncode), (b"v\nv\n", 0), "the rest")
