"""Rows of latency: one record at a time, and an open loop at shares of what the broker takes at the most."""

import contextlib
import json
import os
import subprocess

from bench.load.suite import measure, pair
from bench.load.suite.context import UnsupportedError, touch_memory_for_latency
from bench.load.suite.throughput_rows import generator_facts


class Latency:
    """One record at a time to a consumer that waits for it. The raw program serves the same client."""

    own_brokers = False
    has_raw = True
    warm_up_kinds = ("kafka",)  # The probe's own warm-up is too short for a JIT compiler.
    _PAUSE_US = 1000

    def __init__(self, name, configs, full, tls=False):
        self.name, self.configs, self.full, self.tls = name, configs, full, tls

    def sample(self, context, kind):
        return self._measure(context, context.access(kind, self.tls))

    def raw_sample(self, context):
        with self._raw_server(context) as (_, options):
            return self._probe(context, options)

    def _measure(self, context, broker):
        with measure.Window(broker, for_latency=True) as window:
            metrics = self._probe(context, [*broker.program_options(), "--topic", f"{self.name}-{context.round}",
                                            *pair.config_options(self.configs)])
        return {**metrics, **window.facts()}

    def _probe(self, context, options):
        samples = context.size(self.full, 1000)
        touch_memory_for_latency(context, 2 * samples * pair.RECORD)
        os.sync()
        result = measure.program("latency_probe", *options, "--samples", samples, "--warmup", samples // 3,
                                 "--pause-us", self._PAUSE_US, timeout=300)
        # A percentile with fewer than 10 samples beyond it is chance.
        return {f"{what}_{name}_us": value for what in ("ack", "consumed")
                for name, value in result[f"{what}_us"].items() if name != "p99.9" or samples >= 10_000}

    @contextlib.contextmanager
    def _raw_server(self, context, poll_us=0):
        """Yields its process id and the probe's options for it."""
        folder = context.fresh_dir("raw-delivery")
        folder.mkdir()
        journal = ["--journal", folder / "journal"] if self.configs == pair.SYNCED else []
        command = [measure.PROGRAMS / "raw_delivery", "--file", folder / "log", *journal, "--poll-us", poll_us]
        with measure.processes.spawn(command, stdout=subprocess.PIPE, text=True) as server:
            try:
                yield server.pid, ["--port", json.loads(measure.processes.read_line(server, 60))["port"], "--raw", 1]
            finally:
                server.kill()


class PinnedLatency(Latency):
    """The server has one core and the client another. Pelton has one shard, and it polls for as long as the raw
    program. The pause between records is shorter than that time."""

    _PAUSE_US = 50

    def __init__(self, name, full, poll_us):
        super().__init__(name, pair.PAGE_CACHE, full)
        self.poll_us = poll_us
        # Apache Kafka cannot poll, so one of the two rows is enough for it.
        self.has_kafka = poll_us > 0

    def sample(self, context, kind):
        if kind == "kafka":
            with _on_separate_cores(context.access(kind).pid):
                return super().sample(context, kind)
        broker = pair.make(kind, context.fresh_dir(self.name))
        broker.start({"pelton.shards": 1, **({"pelton.busy.poll.us": self.poll_us} if self.poll_us else {})})
        try:
            if "unknown key" in broker.log_file.read_text():
                raise UnsupportedError("this binary does not know pelton.busy.poll.us")
            with _on_separate_cores(broker.pid):
                return self._measure(context, broker)
        finally:
            broker.close()

    def raw_sample(self, context):
        with self._raw_server(context, self.poll_us) as (pid, options), _on_separate_cores(pid):
            return self._probe(context, options)


@contextlib.contextmanager
def _on_separate_cores(server_pid):
    """Restricts all threads of the server to the first core, and the programs that the block starts to the last."""
    cores = os.sched_getaffinity(0)
    if len(cores) < 2:
        raise UnsupportedError("the server and the client each need a core of their own")

    def move_server(allowed):
        with contextlib.suppress(FileNotFoundError):
            for thread in os.listdir(f"/proc/{server_pid}/task"):
                with contextlib.suppress(OSError):  # The thread has ended, or it is one of io_uring's workers.
                    os.sched_setaffinity(int(thread), allowed)

    move_server({min(cores)})
    os.sched_setaffinity(0, {max(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)
        move_server(cores)


class OpenLatency:
    """From producer to consumer at a share of what the broker takes at the most: records of 1 KiB, one in a batch, to
    four partitions, at times that are set beforehand. The raw broker gets Pelton's rate."""

    own_brokers = False
    has_raw = True

    def __init__(self, name, share, seconds, same_load=False, tls=False):
        """same_load: the share is that of the broker which takes least, for all; otherwise each has its own."""
        self.name, self.share, self.seconds = name, share, seconds
        self.same_load, self.tls = same_load, tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        most = own = self._saturation(context, context.kinds[-1] if kind == "raw" else kind)
        if self.same_load:
            most = min(self._saturation(context, each) for each in context.kinds)
        return {**({} if kind == "raw" else {"saturation_per_s": own}), **self._at_share(context, broker, most)}

    def _at_share(self, context, broker, most):
        rate = max(int(most * self.share), 1)
        seconds = context.size(self.seconds, 2)
        touch_memory_for_latency(context, rate * (seconds + context.size(3, 1)) * pair.RECORD)
        with measure.Window(broker, for_latency=True) as window:
            result = self._run(context, broker, rate, seconds)
        return {"intended_per_s": rate,
                "consumed_per_s": result["consumed_per_s"], "unsent_p50_us": result["generator"]["late_p50_us"],
                **{f"consumed_{name}_us": value for name, value in result["consumed_us"].items()},
                "curve_us": result["curve_us"], **window.facts(), **generator_facts(result)}

    def _saturation(self, context, kind):
        """Batches a second that go through when all that fit are in flight; found once in a round."""
        key = kind, self.tls, context.round
        if key not in context.saturation:
            result = self._run(context, context.access(kind, self.tls), 0, context.size(8, 1))
            context.saturation[key] = result["consumed_per_s"]
        return context.saturation[key]

    def _run(self, context, broker, rate, seconds):
        return measure.program(
            "load_generator", "latency", *broker.program_options(), "--topic", f"{self.name}-{context.round}-{rate}",
            "--batches-per-s", rate, "--seconds", seconds, "--warm-up-s", context.size(3, 1),
            "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}", timeout=seconds + 90)


class OpenLatencyOnOneShard(OpenLatency):
    """The same rate on a Pelton broker with one shard, which leaves the other cores to the generator as raw does."""

    has_kafka = False

    def sample(self, context, kind):
        most = self._saturation(context, "pelton")
        if kind == "raw":
            return self._at_share(context, context.access(kind), most)
        with contextlib.closing(pair.make(kind, context.fresh_dir(self.name))) as broker:
            broker.start({"pelton.shards": 1})
            return self._at_share(context, broker, most)
