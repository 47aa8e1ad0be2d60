"""The section `paced`: loads at fixed rates with each broker's default durability."""

import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import time

from bench.load.suite import host, paced_load
from bench.load.suite.case import BROKERS, HEADLINE_ROUNDS, HEADLINE_SECONDS, Case, Sample
from bench.load.suite.context import Context, touch_memory_for_latency
from bench.load.suite.disks import EXT4, IOPS, OWN, XFS, Disks
from bench.load.suite.goals import Target
from bench.load.suite.paced_load import DEFAULTS, HEAVY, LIGHT, STEADY, WIDE, Load
from bench.load.suite.subject import CHECK_INTERVAL_S, SHARED, Needs, Subject, segment_sizes, started, wait_until
from tests.e2e.case import expect

_WARM_UP_S = 1
# A new Pelton broker first grows its journals.
_FIRST_WARM_UP_S = 4
# Pelton's deletions start slowly. A sample that began before they keep up would flatter it.
_PACED_DELETION_WARM_UP_S = 7


def _broker_with_topic(
    context: Context, _folder: pathlib.Path, held: contextlib.ExitStack, kind: str, load: Load, disk: str
) -> tuple[Subject, str]:
    """A broker and its topic last for all rounds of a case."""
    subject = held.enter_context(started(context, kind, Needs(disk)))
    with subject.awake():
        topic = subject.new_topic(load)

    @held.callback
    def discard() -> None:
        with subject.awake():
            subject.discard_topic(topic)

    return subject, topic


def _sample(load: Load, disk: str, context: Context, kind: str) -> Sample:
    seconds = context.sample_seconds(HEADLINE_SECONDS if load is DEFAULTS else 6, 3)
    with contextlib.ExitStack() as held:
        if kind == "raw":  # It has no retention, so each sample needs a new one.
            load = dataclasses.replace(load, has_retention=False)
            subject, topic = _broker_with_topic(context, context.work_dir, held, kind, load, disk)
        else:
            subject, topic = context.site(_broker_with_topic, kind, load, disk)
        held.enter_context(subject.awake())
        touch_memory_for_latency(context, int(load.bytes_per_s * (seconds + _WARM_UP_S)))
        os.sync()
        context.await_quiet()
        with (
            context.site(Disks).limited(disk),
            paced_load.running(load, subject.broker.port, topic, seconds + 90) as client,
        ):
            time.sleep(_warm_up_s(load, kind))
            segments = segment_sizes(subject.log_dirs[0], topic)
            sample = _measure(subject, client, seconds)
            if not load.has_retention:
                return sample
            sample |= _retention(subject, topic, segments)
        _await_retention(subject, topic)
        return sample


def _warm_up_s(load: Load, kind: str) -> float:
    if not load.has_retention:
        return _FIRST_WARM_UP_S
    return _WARM_UP_S if kind == "kafka" else _PACED_DELETION_WARM_UP_S


def _measure(subject: Subject, client: paced_load.Client, seconds: float) -> Sample:
    client.begin()
    cores = host.observe_cores(seconds, subject.broker.cpu_seconds)
    report = client.end()
    return {f"{rank}_us": report["latency_us"][rank] for rank in ("p50", "p99", "p99.9", "max")} | {
        **cores,
        # Unlike a name that begins with "cpu_", this one is compared by its median.
        "broker_cpu_s_per_gb": cores["cores"] * seconds * 1e9 / report["due_bytes"],
        "dirty_mb": _dirty_bytes() / 1e6,
        "client_late_p99_us": report["generator"]["late_p99_us"],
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


def _case(name: str, load: Load, disk: str = OWN, where: str = "", rank: str = "", extra: bool = False) -> Case:
    """If there is a `rank`, that percentile has a target."""
    label = f"{load.bytes_per_s / 1e6:g} MB/s to {load.partitions} partitions {where}".strip()
    goals = [Target("", f"{rank}_us", 1 / 2, "kafka", f"{rank} at most 1/2 of Apache Kafka's")] if rank else []
    sample, rounds = functools.partial(_sample, load, disk), HEADLINE_ROUNDS if load is DEFAULTS else 3
    return Case(
        f"paced-{name}", label, (*BROKERS, "raw"), sample, goals, rounds, extra, SHARED, disk, waits_itself=True
    )


CASES = [
    _case("defaults", DEFAULTS, where="with default segments and retention", rank="p99.9"),
    _case("steady", STEADY, rank="p99.9", extra=True),
    _case("heavy", HEAVY, rank="p99"),
    _case("wide", WIDE, extra=True),
    _case("iops", STEADY, IOPS, "on a disk with 3,000 IOPS", extra=True),
    _case("light", LIGHT, extra=True),
    _case("ext4", STEADY, EXT4, "on ext4 with a journal", "p99.9", extra=True),
    _case("xfs", STEADY, XFS, "on XFS", "p99.9", extra=True),
]
