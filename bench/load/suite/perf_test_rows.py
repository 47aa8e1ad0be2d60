"""The section `perf-test`: kafka-producer-perf-test against each broker's defaults, as a visitor would run it."""

import contextlib
import dataclasses
import functools
import os
import pathlib
from collections.abc import Iterator
from typing import Any

from bench.load.suite import pair, volume_site
from bench.load.suite.case import BROKERS, Case, Sample
from bench.load.suite.context import Context, touch_memory
from bench.load.suite.goals import Target
from bench.load.suite.paced_load import Load
from bench.load.suite.throughput_rows import timed_produce
from bench.load.suite.volume_site import TOPIC, Site, warm_kafka
from bench.load.suite.warm_tools import WarmTools


@dataclasses.dataclass(frozen=True)
class _Recipe:
    label: str
    partitions: int
    properties: tuple[str, ...] = ()


_RECIPES = {
    "1": _Recipe("1 partition", 1),
    "6": _Recipe("6 partitions", 6),
    "100": _Recipe("100 partitions", 100),
    "128k": _Recipe("1 partition, `batch.size=131072`", 1, ("batch.size=131072",)),
}


def _records(context: Context) -> int:
    return int(context.size(1_000_000, 40_000))


def _warm_up_records(context: Context) -> int:
    return int(context.pick(100_000, 10_000))


def _tools(_context: Context, folder: pathlib.Path, held: contextlib.ExitStack) -> WarmTools:
    return held.enter_context(contextlib.closing(WarmTools(folder)))


def _local_broker(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> Any:
    """The warm-up serves the JIT compilers, and lets Pelton's journals grow. Apache Kafka's compiler needs many
    requests, and the recipe with one partition has the smallest ones."""
    broker = held.enter_context(contextlib.closing(pair.make(kind, folder)))
    broker.start()
    recipes = [*_RECIPES.values()] * context.pick(2, 1)
    if kind == "kafka" and not context.quick:
        recipes += [_RECIPES["1"]] * 20 + recipes
    for number, recipe in enumerate(recipes):
        with pair.topic(broker, f"warm-up-{number}", pair.DEFAULTS, recipe.partitions) as topic:
            pair.produce(broker, topic, _warm_up_records(context), recipe.properties, run=context.site(_tools).run)
    context.await_quiet()
    return broker


def _on_local_disk(name: str, context: Context, kind: str) -> Sample:
    broker, recipe, records = context.site(_local_broker, kind), _RECIPES[name], _records(context)
    touch_memory(context, records * pair.RECORD)
    os.sync()
    with pair.topic(broker, f"{name}-{context.round}", pair.DEFAULTS, recipe.partitions) as topic:
        return timed_produce(broker, context.site(_tools), topic, records, recipe.properties)


def _on_volume(recipe: _Recipe, site: Site) -> Sample:
    tools, records, warm_up = site.context.site(_tools), _records(site.context), _warm_up_records(site.context)
    if site.kind == "kafka" and site.context.round == 0:  # Its JIT compiler has not seen this load yet.
        warm_up *= 4
    broker = site.start_broker(Load(recipe.partitions, 0, 0, 0), (warm_up + records) * pair.RECORD)
    pair.create_topic(broker, TOPIC, pair.DEFAULTS, recipe.partitions)
    pair.produce(broker, TOPIC, warm_up, recipe.properties, run=tools.run)
    site.limit()
    return timed_produce(broker, tools, TOPIC, records, recipe.properties)


def _cases() -> Iterator[Case]:
    """The section `volume` follows, and uses the Apache Kafka broker of the last cases."""
    case = functools.partial(Case, is_repeated=False)
    goals = [Target("", "mb_per_s", 0.9, "kafka", "throughput at least 0.9 of Apache Kafka's", ">=")]
    for name, recipe in _RECIPES.items():
        sample, label = functools.partial(_on_local_disk, name), f"Local disk, {recipe.label}"
        yield case(f"perf-test-local-{name}", label, BROKERS, sample, goals, shares=(_tools, _local_broker))
    for name, recipe in _RECIPES.items():
        sample = functools.partial(volume_site.sample, functools.partial(_on_volume, recipe), "ext4")
        label = f"Modelled volume, {recipe.label}"
        yield case(f"perf-test-volume-{name}", label, BROKERS, sample, shares=(_tools, warm_kafka))


CASES = list(_cases())
