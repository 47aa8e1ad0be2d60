"""`pelton-cli perf run` and `perf compare`. The cases check counts and the form of the results, never a speed."""

import html
import json
import math
import re
import signal
import socket
import statistics
import struct

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool, _Topic
from tests.e2e.cases.library.cli_admin import _LossyTap
from tests.support import certificates, processes

_SHORT = "--warmup 0 --duration 0.1 --max-size 1 --partitions 2 --rate 200"
_SLOW = "--warmup 0 --partitions 1 --throughput 100 --rate 10"


def _scratch_topics(foreign):
    """Returns the topics of a run that uses the name of the foreign topic as its prefix."""
    names = foreign.tool.text("topic list").split()
    return [name for name in names if name.startswith(foreign.name) and len(name) == len(foreign.name) + 16]


def _await_records(foreign, count):
    await_that(lambda: _scratch_topics(foreign), "the run created no topic")
    (name,) = _scratch_topics(foreign)
    return name, foreign.tool.run(f"consume {name} --from-beginning -n {count} -f %k%s")[0]


@case(brokers=("pelton",))
def compare_listeners(context):
    """Every form of target works, the rounds alternate, and the page escapes a label."""
    folder = context.folder("perf")
    authority, port = certificates.Authority(folder), processes.free_port()
    broker = context.own_unstarted()
    broker.start(certificates.tls_settings(broker, port, authority.issue("broker")))
    tool, label = _Tool(XDG_CONFIG_HOME=folder), "<script>&lt;"
    tool.run(f"profile create saved -b {broker.bootstrap} -X acks=1")
    targets = f"{label}={broker.bootstrap} tls=SSL://127.0.0.1:{port} saved"
    options = f"{_SHORT} --throughput -1 --producers 3 --consumers 2 -X ssl.ca.location={authority.certificate}"
    out, progress = tool.run(f"perf compare {targets} {options} --rounds 2 --json --html {folder}/page.html")
    started = [line.split(": ")[1] for line in progress.splitlines() if line.endswith(": producing")]
    order = ((1, label), (1, "tls"), (1, "saved"), (2, "saved"), (2, "tls"), (2, label))
    expect_equal(started, [f"round {n} of 2, {side}" for n, side in order], "order")
    expect("overrides" not in progress, progress)
    result = json.loads(out)
    sides = result["sides"]
    expect_equal([side["protocol"] for side in sides], ["PLAINTEXT", "SSL", "PLAINTEXT"], "protocols")
    expect_equal([side.get("tls_version") for side in sides], [None, "TLSv1.3", None], "TLS versions")
    expect(re.fullmatch(r"TLS_\w+_SHA\d+", sides[1]["tls_cipher"]), f"the cipher in {sides[1]}")
    expect(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", result["date"]), f"the date {result['date']}")
    expect_equal(result["client_host"], socket.gethostname(), "client host")
    for text in ("differ in acks", 'transmit="kernel"', "up to 100% of the rows show an unmarked ratio by chance"):
        expect(any(text in note for note in result["notes"]), f"{result['notes']} lack {text!r}")
    for side in sides:
        expect_equal([each["latency_ms"]["count"] for each in side["rounds"]], [20, 20], "latency samples")
        expect(all(0 < each["produce"]["records"] < 1024 for each in side["rounds"]), f"the size limit in {side}")
        medians, spread = [each["latency_ms"]["p50"] for each in side["rounds"]], side["latency_p50_ms"]
        expect_equal([spread["min"], spread["max"]], sorted(medians), "range")
        expect(abs(spread["median"] - statistics.median(medians)) < 1e-4, f"the median in {spread}")
    for side in sides[1:]:
        pairs = zip(side["rounds"], sides[0]["rounds"], strict=True)
        ratios = sorted(own["latency_ms"]["p50"] / first["latency_ms"]["p50"] for own, first in pairs)
        for ratio, name in zip(ratios, ("ratio_min", "ratio_max"), strict=True):
            expect(math.isclose(side["latency_p50_ms"][name], ratio, rel_tol=0.01, abs_tol=1e-3), f"{name} in {side}")
        for name in ("produce_mib_per_second", "consume_mib_per_second", "latency_p99_ms"):
            expect_equal(side[name]["equal"], side[name]["ratio_min"] <= 1 <= side[name]["ratio_max"], name)
    page = (folder / "page.html").read_text()
    expect("<script" not in page and label in html.unescape(page) and "http" not in page, page)
    expect(all(text in page for text in (result["date"], "TLSv1.3", sides[1]["tls_cipher"])), page)
    expect_equal(tool.text("topic list --profile saved"), "", "remaining topics")
    file = folder / "pelton/profiles/saved.properties"
    latency_only = f"{_SHORT} --rounds 1 --latency-only"
    table = " ".join(tool.text(f"perf compare a={broker.bootstrap} b={file} {latency_only}").split())
    expect("Side a b" in table and "acks all 1" in table and "replication.factor 1 1" in table, table)
    expect("client host" in table and "Latency p99 ms" in table and "MiB/s" not in table, table)
    expect(re.search(r"Latency p99 ms [^L]*\) \d+\.\d\dx \(1 round\)", table) and "equal" not in table, table)
    expect("A single round cannot show that the sides differ" in table, table)
    prefixed = f"a=PLAINTEXT://{broker.bootstrap} b=SSL://127.0.0.1:{port} -X ssl.ca.location={authority.certificate}"
    (configured := folder / "ssl.properties").write_text("security.protocol=ssl\n")
    for source in ("-X security.protocol=ssl", f"--command-config {configured}"):
        _, progress = tool.run(f"perf compare {prefixed} {source} {latency_only}")
        overridden = re.findall(r"(\w): using (\w+), because .* overrides security.protocol=ssl", progress)
        expect_equal(overridden, [("a", "PLAINTEXT")], f"the overridden protocols with {source}")
    command = f"perf run -b SSL://127.0.0.1:{port} -X ssl.ca.location={authority.certificate}"
    (result,) = tool.json(f"{command} {latency_only}")
    (side,) = result["sides"]
    expect_equal((side["protocol"], side["tls_version"]), ("SSL", "TLSv1.3"), "the protocol of a prefixed address")
    expect_equal(sorted(side["rounds"][0]), ["latency", "latency_ms"], "phases")


@case(long=True, brokers=("pelton",))
def compare_with_apache_kafka(context):
    targets = f"{context.own(kind='kafka').bootstrap} {context.shared().bootstrap}"
    (result,) = _Tool().json(f"perf compare {targets} {_SHORT} --rounds 1 --producers 2 --consumers 2")
    expect_equal([side["settings"]["flush.messages"] for side in result["sides"]], ["never", "1"], "durability")
    expect_equal([side["rounds"][0]["latency"]["records"] for side in result["sides"]], [20, 20], "records")


@case()
def warmup_is_not_measured(context):
    """The only key also leaves one of the consumers without records."""
    load = "--rounds 1 --warmup 0.2 --duration 0.1 --throughput 100 --rate 100 --keys 1 --partitions 2 --consumers 2"
    (result,) = _Tool("-b", context.shared().bootstrap).json(f"perf run {load}")
    expect_equal(result["sides"][0]["rounds"][0]["latency_ms"]["count"], 10, "latency samples")


@case()
def interrupt(context):
    """Records carry their scheduled times. Ctrl-C deletes the run's topic, but not another one with its prefix."""
    foreign = _Topic(context)
    foreign.write([(None, b"kept")])
    page = context.folder("perf") / "page.html"
    load = f"{_SLOW} --duration 600 --keys 2 --record-size 12 --compressible 100 --html {page}"
    with foreign.tool.started(f"perf run {load} --topic-prefix {foreign.name}") as child:
        records = list(struct.iter_unpack("=cq4s", _await_records(foreign, 3)[1]))
        settings = foreign.tool.text(f"topic describe {_scratch_topics(foreign)[0]}")
        child.send_signal(signal.SIGINT)
        _, errors = child.communicate(timeout=60)
    wanted = [(b"%d" % (n % 2), records[0][1] + n * 10_000_000, b"AAAA") for n in range(3)]
    expect_equal(records, wanted, "records")
    expect("file.delete.delay.ms=0" in settings, settings)
    expect(child.returncode == 0 and b"interrupted after 0 of 3 rounds" in errors, f"{child.returncode}: {errors}")
    await_equal(lambda: _scratch_topics(foreign), [], "remaining topics")
    expect_equal(foreign.values(), [b"kept"], "the other topic")
    expect(not page.exists(), "the run left a page without a result")
    expect(f"deleting topic '{foreign.name}" in errors.decode(), f"{errors}")


class _RacingTap(_LossyTap):
    """Calls `rival` once with the name of the run's topic, before the broker receives the request to create it."""

    rival = None

    def _request(self, frame, pending):
        if self.rival and (name := re.search(rb"pelton-perf-[0-9a-f]{16}", frame)):
            rival, self.rival = self.rival, None
            rival(name[0].decode())
        super()._request(frame, pending)


@case(brokers=("pelton",))
def retried_creation(context):
    """After TOPIC_ALREADY_EXISTS, a run uses and deletes the topic of its first attempt, but not another client's."""
    broker, port = context.own_unstarted(), processes.free_port()
    broker.start({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"})
    tool, run = _Tool("-b", f"127.0.0.1:{port}"), f"perf run {_SHORT} --rounds 1"
    with _RacingTap(port, broker.port) as tap:
        tap.api, tap.losses = "CreateTopics", 1
        tool.run(run)
        expect_equal((tap.losses, tool.text("topic list")), (0, ""), "remaining losses and topics")
        names = []
        for partitions, records in ((2, b"kept\n"), (3, b"")):

            def rival(name, partitions=partitions, records=records):
                tool.run(f"topic create {name} --partitions {partitions}")
                tool.run(f"produce {name}", given=records)
                names.append(name)
                tap.losses = 1

            tap.rival = rival
            tool.fails(run, "TOPIC_ALREADY_EXISTS")
            expect_equal(sorted(tool.text("topic list").split()), sorted(names), "remaining topics")
            expect_equal(tool.run(f"consume {names[-1]} --from-beginning --exit-at-end")[0], records, "records")


@case()
def missing_records(context):
    foreign = _Topic(context)
    with foreign.tool.started(f"perf run {_SLOW} --duration 5 --timeout 3000 --topic-prefix {foreign.name}") as child:
        name, _ = _await_records(foreign, 1)
        foreign.tool.run(f"topic delete-records {name}:0 --all --yes")
        _, errors = child.communicate(timeout=60)
    expect(child.returncode == 1 and b"missing in partition 0: 500 were acknowledged" in errors, f"{errors}")
    await_equal(lambda: _scratch_topics(foreign), [], "remaining topics")


@case()
def mistakes(context):
    folder, address = context.folder("perf"), context.shared().bootstrap
    tool, run = _Tool(XDG_CONFIG_HOME=folder), f"perf run -b {address}"
    for command, message in {
        f"perf compare {address}": "at least two targets",
        f"perf compare {address} absent": "profile 'absent' does not exist",
        f"{run} --duration nan": "--duration must be",
        f"{run} --consumers 7": "must not exceed --partitions",
        f"{run} --max-size 1": "would exceed --max-size",
        f"{run} --latency-only --throughput 10": "use --rate",
        f"{run} -X acks=0": "acks must be 1 or all",
    }.items():
        tool.fails(command, message, code=2)
    tool.fails(f"{run} --html {folder}/absent/page.html", "cannot write")
    (page := folder / "earlier.html").write_text("kept")
    tool.fails(f"{run} {_SHORT} --config max.message.bytes=100 --html {page}", "records were not delivered")
    expect_equal(page.read_text(), "kept", "the earlier page")
