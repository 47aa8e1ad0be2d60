"""The cases of bench/load/compare_latency: fixed-rate loads with each broker's default durability."""

import argparse
import contextlib
import dataclasses
import os
import pathlib
import re
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import baseline, measure, paced_load, pair, tail_work
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context, touch_memory, touch_memory_for_latency
from bench.load.suite.disks import EXT4, IOPS, OWN, XFS
from bench.load.suite.paced_load import HEAVY, LIGHT, STEADY, WIDE, Load
from bench.load.suite.tail_subjects import CHECK_INTERVAL_S, Needs, Subject, Subjects, segment_sizes, wait_until
from tests.e2e.case import expect

# These kinds run by default. "baseline" is a second Pelton binary.
KINDS = ("kafka", "pelton", "raw")
# The README shows these cases, so they have more rounds than the others.
HEADLINE_LOADS = {"light": LIGHT, "steady": STEADY, "heavy": HEAVY, "wide": WIDE}
HEADLINE_ROUNDS = 5
_BROKERS = ("kafka", "pelton", "baseline")
_WARM_UP_S = 1
# A new Pelton broker first grows its journals.
_FIRST_WARM_UP_S = 4
# Pelton's deletions start slowly. A sample that began before they keep up would flatter it.
_PACED_DELETION_WARM_UP_S = 7
_POLL_S = 0.2
# Each load has this share of Apache Kafka's warm-up.
_JVM_WARM_UP = ((WIDE, 0.15), (LIGHT, 0.1), (STEADY, 0.75))
_SATURATED_BYTES_PER_S = 150_000_000


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seconds", type=float, help="the length of a sample; the default is 6, or 3 with --quick")
    parser.add_argument("--warm-up", type=float, metavar="SECONDS", help="for Apache Kafka; 90, or 5 with --quick")
    baseline.add_options(parser)


class Bench:
    """The state of a run. A broker and its measured topic last for all rounds of a case."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self.subjects = Subjects(work_dir, cleanup, arguments)
        self.seconds: float = arguments.seconds or (3 if arguments.quick else 6)
        self._jvm_warm_up_s = (5 if arguments.quick else 90) if arguments.warm_up is None else arguments.warm_up
        self._held = contextlib.ExitStack()
        self._started: dict[str, Subject] = {}
        self._topics: dict[str, str] = {}

    @contextlib.contextmanager
    def case(self) -> Iterator[None]:
        self._started, self._topics = {}, {}
        with self._held:
            yield
            if "kafka" in self._topics and self._started["kafka"].broker.alive():
                with self.subjects.awake("kafka"):
                    self._started["kafka"].delete_topic(self._topics["kafka"])

    @contextlib.contextmanager
    def subject(self, kind: str, needs: Needs) -> Iterator[Subject]:
        if kind not in self._started:
            self._started[kind] = self.subjects.start(kind, needs, self._held)
        with self.subjects.awake(kind):
            if kind == "kafka" and self._jvm_warm_up_s:
                warm_up_jvm(self._started[kind], self._jvm_warm_up_s)
                self._jvm_warm_up_s = 0
            yield self._started[kind]

    @contextlib.contextmanager
    def topic(self, kind: str, load: Load) -> Iterator[str]:
        """The raw broker has no retention, so it gets a new topic for each sample."""
        subject = self._started[kind]
        if kind == "raw":
            name = new_topic(subject, dataclasses.replace(load, has_retention=False))
            try:
                yield name
            finally:
                subject.delete_topic(name)
            return
        if kind not in self._topics:
            self._topics[kind] = new_topic(subject, load)
        yield self._topics[kind]


def warm_up_jvm(subject: Subject, seconds: float) -> None:
    print(f"Warming up Apache Kafka for {seconds:g} s", flush=True)
    for load, share in _JVM_WARM_UP:
        topic = new_topic(subject, dataclasses.replace(load, has_retention=load is STEADY))
        with paced_load.running(load, subject.broker.port, topic, seconds + 60) as client:
            client.begin()
            time.sleep(seconds * share)
            client.end()
        subject.delete_topic(topic)


def new_topic(subject: Subject, load: Load) -> str:
    name = f"load{time.monotonic_ns()}"
    topic_id = subject.create_topic(name, load.partitions, load.configs())
    if load.has_retention:
        paced_load.stagger(load, subject.broker.port, topic_id)
    return name


@dataclasses.dataclass
class _Latency:
    load: Load
    needs: Needs = dataclasses.field(default_factory=Needs)
    work: type[tail_work.Work] | None = None

    def __call__(self, context: Context, kind: str) -> Sample:
        bench: Any = context.pair
        with contextlib.ExitStack() as held:
            subject = held.enter_context(bench.subject(kind, self.needs))
            topic = held.enter_context(bench.topic(kind, self.load))
            touch_memory_for_latency(context, int(self.load.bytes_per_s * (bench.seconds + _WARM_UP_S)))
            work = self.work(subject) if self.work else None
            if work and not work.is_continuous:
                work.prepare(held, bench.seconds)
            os.sync()
            waited_s = context.await_quiet()
            if work and work.is_continuous:  # It runs from its preparation on.
                work.prepare(held, bench.seconds)
            retains = self.load.has_retention and kind != "raw"
            limit_s = bench.seconds + tail_work.LIMIT_S + 60
            with (
                bench.subjects.disks.limited(self.needs.disk),
                paced_load.running(self.load, subject.broker.port, topic, limit_s) as client,
            ):
                is_new = context.round == 0 and kind in ("pelton", "baseline")
                usual_s = _FIRST_WARM_UP_S if is_new else _WARM_UP_S
                time.sleep(_PACED_DELETION_WARM_UP_S if retains and kind != "kafka" else usual_s)
                segments = segment_sizes(subject.log_dirs[0], topic) if retains else {}
                sample = _measure(subject, client, work, bench.seconds)
                if retains:
                    sample |= _retention(subject, topic, segments)
            if retains:
                _await_retention(subject, topic)
            return sample | {"waited_s": waited_s}


def _measure(subject: Subject, client: paced_load.Client, work: tail_work.Work | None, seconds: float) -> Sample:
    started, cpu_before, (_, steal_before) = time.monotonic(), subject.broker.cpu_seconds(), measure.machine_cpu()
    client.begin()
    if work:
        work.start()
        while not (finished := work.finished()) and time.monotonic() < started + max(seconds, tail_work.LIMIT_S):
            time.sleep(_POLL_S)
        work_s = time.monotonic() - started
    time.sleep(max(started + seconds - time.monotonic(), 0))
    cpu, (_, steal_after) = subject.broker.cpu_seconds() - cpu_before, measure.machine_cpu()
    report = client.end()
    sample = {f"{rank}_us": report["latency_us"][rank] for rank in ("p50", "p99", "p99.9", "max")}
    # Unlike a name that begins with "cpu_", this one is compared by its median.
    sample["broker_cpu_s_per_gb"] = cpu * 1e9 / report["due_bytes"]
    if work:
        done = work.done_bytes()
        expect(done > 0, "the background work did not run during the measurement")
        sample["work_mb"], sample["work_done_percent"] = done / 1e6, 100 * done / work.size
        sample["work_s"] = report["seconds"] if work.is_continuous else work_s
        sample["work_finished"] = int(finished and done >= 0.95 * work.size)
    return sample | {
        "dirty_mb": _dirty_bytes() / 1e6,
        "client_late_p99_us": report["generator"]["late_p99_us"],
        "stolen_cores": round((steal_after - steal_before) / report["seconds"], 2),
    }


def _dirty_bytes() -> int:
    """Returns how much the machine has yet to write back, which shows work that a broker has left for later."""
    return 1024 * int(re.findall(r"^Dirty:\s*(\d+)", pathlib.Path("/proc/meminfo").read_text(), re.MULTILINE)[0])


def _retention(subject: Subject, topic: str, before: dict[str, int]) -> Sample:
    """Returns how much of the segments in `before` has been freed, and how much the topic still occupies. A file that
    was only renamed, or that is still open, has not been freed."""
    after = {_unrenamed(path): size for path, size in segment_sizes(subject.log_dirs[0], topic).items()}
    freed = sum(max(size - after.get(_unrenamed(path), 0), 0) for path, size in before.items())
    unlinked = subject.unlinked_bytes(topic)
    expect(freed > unlinked, "retention freed nothing during the measurement")
    return {"deleted_mb": (freed - unlinked) / 1e6, "stored_mb": (sum(after.values()) + unlinked) / 1e6}


def _unrenamed(path: str) -> str:
    return path.rpartition(".log")[0]


def _await_retention(subject: Subject, topic: str) -> None:
    """Waits for the deletions that the end of the load has caused, so that they do not disturb the next sample."""
    time.sleep(CHECK_INTERVAL_S)
    wait_until(
        lambda: all(path.endswith(".log") for path in segment_sizes(subject.log_dirs[0], topic)),
        f"deleted segments of {topic} remain",
    )


def _saturated(context: Context, kind: str) -> Sample:
    """Eight connections send batches of 63 KiB to a synced topic with retention, each with 5 requests in flight."""
    bench: Any = context.pair
    requests = int(bench.seconds * _SATURATED_BYTES_PER_S) // (63 * pair.RECORD)
    with bench.subject(kind, Needs()) as subject, bench.topic(kind, STEADY) as topic:
        options = ["--port", subject.broker.port, "--topic", topic, "--existing", 1, "--partitions", STEADY.partitions]
        options += ["--connections", STEADY.partitions, "--in-flight", 5, "--records", 63, "--requests", requests]
        touch_memory(context, STEADY.partitions * STEADY.segment_bytes)
        os.sync()
        cpu_before = subject.broker.cpu_seconds()
        result = measure.program("load_generator", "produce", *options, timeout=600)
        cpu = subject.broker.cpu_seconds() - cpu_before
        stored = sum(segment_sizes(subject.log_dirs[0], topic).values()) + subject.unlinked_bytes(topic)
        _await_retention(subject, topic)
    return {
        "mb_per_s": result["bytes"] / 1e6 / result["seconds"],
        "broker_cpu_s_per_gb": cpu * 1e9 / result["bytes"],
        "stored_mb": stored / 1e6,
    }


def _alone(name: str, load: Load, disk: str = OWN) -> Case:
    case = Case(name, (*_BROKERS, "raw"), _Latency(load, Needs(disk)), waits_itself=True)
    return dataclasses.replace(case, rounds=HEADLINE_ROUNDS) if name in HEADLINE_LOADS else case


def _beside(name: str, work: type[tail_work.Work]) -> Case:
    return Case(f"beside-{name}", _BROKERS, _Latency(LIGHT, work.needs, work), waits_itself=True)


def disk_of(case: Case) -> str:
    return case.sample.needs.disk if isinstance(case.sample, _Latency) else OWN


# No name begins with another one, so that each can be selected alone. The replica comes last among Apache Kafka's
# cases, because its second broker stays.
CASES = [
    _alone("steady", STEADY),
    *(_alone(f"{disk}-steady", STEADY, disk) for disk in (EXT4, XFS, IOPS)),
    _alone("heavy", HEAVY),
    _alone("wide", WIDE),
    _alone("light", LIGHT),
    _beside("bulk", tail_work.Bulk),
    _beside("compaction", tail_work.Compaction),
    _beside("deletion", tail_work.Deletion),
    _beside("move", tail_work.Move),
    _beside("replica", tail_work.CatchUp),
    Case("saturated", ("pelton", "baseline"), _saturated),
]
