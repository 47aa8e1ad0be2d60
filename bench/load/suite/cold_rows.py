"""The rows of what is on the disk alone."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import time

from bench.load.suite import measure, pair
from bench.load.suite.context import MIB
from bench.load.suite.read_rows import beside_unrelated, waiting_consumer
from tests.support import kernel_trace, page_cache


class ColdCatchUp:
    """A consumer that reads a log which is not in the page cache, beside one at the end of another: what the second
    notices, and how much of the disk's rate (the same files, read by dd right before) the first gets. Pelton has one
    shard, which serves both."""

    own_brokers = True
    has_raw = False
    _HOT_RECORDS = 20_000  # wanted meanwhile: p99.9 of less says little
    _HOT_PER_S = 5000      # but no more, which would be a load of its own

    def __init__(self, name, gigabytes, tls=False):
        self.name, self.gigabytes, self.tls = name, gigabytes, tls
        self._prepared, self._overrides = {}, {"pelton.shards": "1"}

    def sample(self, context, kind):
        own = self._pair(context, kind)
        own.start()
        try:
            own.warm_up(1.0 if kind == "kafka" and not context.quick else 0.1)
            os.sync()  # what that wrote is not to meet the reading that is measured
            return self._measure(own.access(kind, self.tls), context)
        finally:
            own.stop()

    def _measure(self, broker, context):
        segments = broker.segments("cold")
        size = sum(segment.stat().st_size for segment in segments)
        disk_seconds = read_by_dd(segments)
        # As long as the cold reader will take at the least.
        seconds = max(int(disk_seconds), 2)
        per_s = 500 if context.quick else min(self._HOT_RECORDS // seconds, self._HOT_PER_S)
        alone = waiting_consumer(broker, "alone", seconds, per_s)
        read, beside = catch_up(broker, "beside", size, seconds, per_s)
        control = beside_unrelated(context, broker.name, beside,
                                   lambda other: catch_up(broker, "tail", size, seconds, per_s, other)[1],
                                   self._overrides)
        calls = longest_calls(broker, size, seconds, per_s)
        page_cache.drop(segments)
        rate, disk = read["bytes"] / 1e6 / read["seconds"], size / 1e6 / disk_seconds
        return {"mb_per_s": rate, "disk_mb_per_s": disk, "of_disk": rate / disk, "cold_gb": size / 1e9,
                "cold_seconds": read["seconds"], "beside_records": seconds * per_s, "alone_p99.9_us": alone["p99.9"],
                "beside_p99.9_us": beside["p99.9"], "beside_of_alone": beside["p99.9"] / alone["p99.9"],
                "beside_p99_us": beside["p99"], **control, **calls}

    def _pair(self, context, kind):
        """The broker with its log, which is written once in a run."""
        if kind not in self._prepared:
            own = pair.Pair([kind], context.fresh_dir(f"{self.name}-{kind}"), () if self.tls else [kind])
            if kind == "pelton":
                own.brokers[kind].overrides |= self._overrides
            own.start()
            free = shutil.disk_usage(context.work_dir).free / 1e9
            # Small batches: the last one of an answer is cut and read again.
            pair.fill(own.access(kind), "cold", min(context.size(self.gigabytes, 0.3), free / 5))
            os.sync()  # a stop waits for what is not written yet, but not for long
            own.stop()
            self._prepared[kind] = own
        return self._prepared[kind]


class SlowDisk(ColdCatchUp):
    """The same while the broker may read only so many MB a second."""

    _SECONDS, _PER_S = 10, 2000

    def __init__(self, name, mb_per_s, probe="auto"):
        super().__init__(name, 1.0)
        self.mb_per_s = mb_per_s
        self._overrides["pelton.page.cache.probe"] = probe

    def _measure(self, broker, context):
        segments, seconds = broker.segments("cold"), 2 if context.quick else self._SECONDS
        size = min(self.mb_per_s * 10**6 * seconds, sum(segment.stat().st_size for segment in segments))
        with read_limit(broker.pid, segments[0], self.mb_per_s * 10**6):
            alone = waiting_consumer(broker, "alone", seconds, self._PER_S)
            read, beside = catch_up(broker, "beside", size, seconds, self._PER_S)
            calls = longest_calls(broker, size, seconds, self._PER_S)
        rate = read["bytes"] / 1e6 / read["seconds"]
        if rate > 1.5 * self.mb_per_s:
            raise AssertionError(f"the disk is not throttled: {rate:.0f} MB/s were read")
        return {"mb_per_s": rate, "alone_p99.9_us": alone["p99.9"], "beside_p99.9_us": beside["p99.9"],
                "beside_of_alone": beside["p99.9"] / alone["p99.9"], **calls}


@contextlib.contextmanager
def read_limit(pid, file, bytes_per_s):
    """The process reads the file's disk no faster, by a control group below its own. Needs root, and version 1 of
    control groups (blkio); OSError otherwise."""
    own = [line.split(":")[2] for line in pathlib.Path(f"/proc/{pid}/cgroup").read_text().split() if ":blkio:" in line]
    if not own:
        raise OSError("throttling the disk needs the blkio controller of cgroup v1")
    parent, device = pathlib.Path(f"/sys/fs/cgroup/blkio{own[0]}"), file.stat().st_dev
    group = parent / f"pelton-bench-{pid}"
    group.mkdir()
    try:
        (group / "blkio.throttle.read_bps_device").write_text(f"{os.major(device)}:{os.minor(device)} {bytes_per_s}")
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            (parent / "cgroup.procs").write_text(str(pid))
        group.rmdir()


def longest_calls(broker, size, seconds, per_s):
    """Of Pelton's thread, in a pass of its own: the trace costs what it watches."""
    if broker.name != "pelton" or not (trace := serving_thread(broker)):
        return {}
    try:
        catch_up(broker, "traced", size, seconds, per_s)
    finally:
        longest, slept = trace.stop()  # the kernel keeps a trace that nobody ends
    return {"longest_call_ms": longest, "longest_sleep_ms": slept}


def catch_up(broker, hot_topic, size, seconds, per_s, tail_broker=None):
    """What the cold reader says, and what the consumer at the end saw meanwhile."""
    page_cache.drop(broker.segments("cold"))
    program = [measure.PROGRAMS / "load_generator", "fetch", *broker.program_options(), "--topic", "cold"]
    cold = measure.processes.spawn(
        # The other's warm-up is a second long.
        ["sh", "-c", 'sleep 1; exec "$@"', "sh", *program, "--requests", size // MIB],
        stdout=subprocess.PIPE, text=True)
    beside = waiting_consumer(tail_broker or broker, hot_topic, seconds, per_s)
    return measure.json.loads(cold.communicate(timeout=300)[0]), beside


def read_by_dd(paths):
    """Seconds that the disk takes to read the files."""
    page_cache.drop(paths)
    began = time.monotonic()
    for path in paths:
        subprocess.run(["dd", f"if={path}", "of=/dev/null", "bs=1M", "status=none"], check=True, timeout=300)
    return time.monotonic() - began


def serving_thread(broker):
    """A trace of the system calls of the only shard's thread; None where the kernel does not let us look."""
    tasks = pathlib.Path(f"/proc/{broker.pid}/task")
    thread = next(task.name for task in tasks.iterdir() if (task / "comm").read_text() == "shard-0\n")
    try:
        return kernel_trace.LongestCall(thread)
    except kernel_trace.Unavailable:
        return None
