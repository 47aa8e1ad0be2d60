"""Rows of latency: one record at a time, and an open loop at shares of what the broker takes at the most."""

import os

from bench.load.suite import measure, pair
from bench.load.suite.context import touch_memory
from bench.load.suite.throughput_rows import generator_facts


class Latency:
    """One record at a time to a consumer that waits for it."""

    own_brokers = False
    has_raw = False

    def __init__(self, name, configs, full):
        self.name, self.configs, self.full = name, configs, full

    def sample(self, context, kind):
        broker = context.access(kind)
        samples = context.named(self.full, 200, "records")
        touch_memory(context, 2 * samples * pair.RECORD)
        os.sync()
        with measure.Window(broker, for_latency=True) as window:
            result = measure.program(
                "latency_probe", *broker.program_options(), "--topic", f"{self.name}-{context.round}",
                *(part for key, value in self.configs.items()
                  for part in ("--config", f"{key}={value}")),
                "--samples", samples, "--warmup", samples // 3, timeout=300)
        metrics = {f"{what}_{name}_us": value for what in ("ack", "consumed")
                   for name, value in result[f"{what}_us"].items()}
        return {**metrics, **window.facts()}


class OpenLatency:
    """From producer to consumer at a share of what the broker takes at the most: records of 1 KiB, one in a batch, to
    four partitions, at times that are set beforehand. `raw`: the same rate to a server that sends everything back."""

    own_brokers = False
    has_raw = True

    def __init__(self, name, share, seconds, same_load=False, tls=False):
        """same_load: the share is that of the broker which takes least, for all; otherwise each has its own."""
        self.name, self.share, self.seconds = name, share, seconds
        self.same_load, self.tls = same_load, tls

    def sample(self, context, kind):
        broker = context.access(kind, self.tls)
        most = self._saturation(context, kind)
        if self.same_load:
            most = min(self._saturation(context, each) for each in context.pair.brokers)
        context.rate = max(int(most * self.share), 1)
        with measure.Window(broker, for_latency=True) as window:
            result = self._run(context, broker, context.rate, context.size(self.seconds, 4))
        return {"saturation_per_s": most, "intended_per_s": context.rate, "consumed_per_s": result["consumed_per_s"],
                **{f"consumed_{name}_us": value for name, value in result["consumed_us"].items()},
                "curve_us": result["curve_us"], **window.facts(), **generator_facts(result)}

    def raw_sample(self, context):
        """At the last broker's rate."""
        result = measure.program("raw_echo", "--frames-per-s", context.rate, "--bytes", pair.RECORD + 200, "--seconds",
                                 context.size(self.seconds, 4))
        return {"intended_per_s": context.rate, "curve_us": result["curve_us"],
                **{f"consumed_{name}_us": value for name, value in result["consumed_us"].items()}}

    def _saturation(self, context, kind):
        """Batches a second that go through when all that fit are in flight; found once in a round."""
        key = kind, self.tls, context.round
        if key not in context.saturation:
            result = self._run(context, context.access(kind, self.tls), 0, context.size(8, 2))
            context.saturation[key] = result["consumed_per_s"]
        return context.saturation[key]

    def _run(self, context, broker, rate, seconds):
        return measure.program(
            "load_generator", "latency", *broker.program_options(), "--topic", f"{self.name}-{context.round}-{rate}",
            "--batches-per-s", rate, "--seconds", seconds, "--warm-up-s", context.size(3, 1),
            "--config", f"flush.messages={pair.PAGE_CACHE['flush.messages']}", timeout=seconds + 90)
