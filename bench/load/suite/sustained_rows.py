"""The sustained case: latency over time at a fixed rate, while retention deletes segments."""

import contextlib
import os
import pathlib
import subprocess
from typing import Any

from bench.load.suite import client_programs, measure, pair
from bench.load.suite.application_rows import next_report
from bench.load.suite.context import Context, touch_memory
from tests.support import processes

_PARTITIONS, _INTERVALS, _RETAINED_SEGMENTS = 8, 12, 2


class Sustained:
    """KeyedLoad.java runs on a broker of its own, because the interval of retention checks is a broker setting."""

    name = "sustained"
    own_brokers = True
    has_raw = False
    once = True  # The intervals show the spread.

    def sample(self, context: Context, kind: str) -> dict[str, Any]:
        rate = context.named(20_000, 6000, "records/s")
        seconds = context.named(120, 12, "seconds")
        warm_up = seconds // 2
        # The logs reach their retention limit 3/4 into the warm-up.
        segment_bytes = rate * pair.RECORD * warm_up // _PARTITIONS // (_RETAINED_SEGMENTS + 2)
        configs = {"segment.bytes": segment_bytes, "retention.bytes": _RETAINED_SEGMENTS * segment_bytes}
        touch_memory(context, rate * pair.RECORD * warm_up)
        with contextlib.closing(pair.make(kind, context.fresh_dir(self.name))) as broker:
            broker.start({"log.retention.check.interval.ms": 1000, "log.initial.task.delay.ms": 1000})
            with pair.topic(broker, self.name, configs, _PARTITIONS):
                os.sync()
                return self._measure(broker, rate, warm_up, seconds)

    def _measure(self, broker: Any, rate: int, warm_up: int, seconds: int) -> dict[str, Any]:
        interval = seconds // _INTERVALS
        command = [*client_programs.java_program("KeyedLoad"), broker.bootstrap, self.name, rate, warm_up, seconds]
        command += ["subscribe", pair.RECORD, interval]
        with processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                next_report(client)
                segments = broker.segments(self.name)
                with measure.Window(broker, for_latency=True) as window:
                    print(file=client.stdin, flush=True)
                    result = next_report(client)
                require_deletion(segments, _PARTITIONS)
            finally:
                client.kill()
        if (records := result["records"]) != rate * seconds:
            raise AssertionError(f"the group consumed {records} of {rate * seconds} records")
        return {
            **{f"consumed_{name}_us": latency for name, latency in result["latency_us"].items()},
            "records_per_s": records * 1e9 / result["wall_ns"],
            "cpu_us_per_record": window.cpu * 1e6 / records,
            "timeline_us": result["timeline_us"],
        }


def require_deletion(segments: list[pathlib.Path], partitions: int) -> None:
    """Fails unless each partition has lost one of `segments`. A file that was only renamed does not count."""
    trimmed = {path.parent for path in segments if not any(path.parent.glob(f"{path.name}*"))}
    if len(trimmed) != partitions:
        raise AssertionError(f"retention deleted segments in {len(trimmed)} of {partitions} partitions")
