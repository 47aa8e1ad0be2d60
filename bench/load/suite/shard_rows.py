"""The section `shards`: light loads on Pelton brokers with few and with many shards."""

import contextlib
import functools
import pathlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import pair, servers, shard_loads, usable_cores
from bench.load.suite.case import PELTONS, Case, Sample
from bench.load.suite.context import Context
from bench.load.suite.goals import Growth, Limit
from bench.load.suite.shard_loads import Site
from tests.support import brokers

Load = Callable[[Site, float], Sample]

_CONSUMERS: dict[str, tuple[str, Load]] = {
    "session": ("a consumer with a fetch session", shard_loads.session),
    "no-session": ("a consumer without a fetch session", shard_loads.no_session),
    "share": ("a share consumer", shard_loads.share),
}
_SETTINGS = brokers.NO_RETENTION | {
    # The consumers of earlier samples have not closed their sessions.
    "max.incremental.fetch.session.cache.slots": 100_000,
    "group.share.assignment.interval.ms": 0,
    # The share consumer sends no heartbeats after it has joined, so its session must not expire.
    "group.share.session.timeout.ms": 3_600_000,
    "group.share.max.session.timeout.ms": 3_600_000,
}


def _brokers(_context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str, *shards: int) -> Site:
    """Starts a broker for each number of shards. It sees one core for each shard, whatever the machine has."""
    if len(shards) == 1:
        broker = held.enter_context(contextlib.closing(pair.make(kind, folder)))
        broker.start(_SETTINGS | {"pelton.shards": shards[0]}, environment=usable_cores.environment_with(shards[0]))
        return Site([broker])
    cluster = held.enter_context(contextlib.closing(servers.cluster(folder, 60_000)))
    for count in shards:
        node = servers.add_member(cluster, kind, _SETTINGS | {"pelton.shards": count})
        node.environment |= usable_cores.environment_with(count)
    return Site(list(cluster.brokers.values()), cluster.start())


def _case(name: str, label: str, load: Load, shards: tuple[int, ...], goals: Sequence[Any] = ()) -> Case:
    def sample(context: Context, kind: str) -> Sample:
        return load(context.site(_brokers, kind, *shards), context.sample_seconds(5, 2))

    return Case(f"shards-{name}", label, PELTONS, sample, goals, extra=name.startswith(("replicas", "no-session")))


def _cases() -> Iterator[Case]:
    for name, (label, load) in _CONSUMERS.items():
        growth = functools.partial(Growth, "", f"shards-{name}-2")
        goals: list[Any] = [
            growth("cpu_us_per_operation", 1.5, "CPU at most 1.5 times that on 2 shards"),
            growth("switches_per_operation", 1.5, "number of thread switches at most 1.5 times that on 2 shards"),
        ]
        if name != "share":
            goals += [Limit("", "switches_per_operation", 12, "switches", text="at most 12 thread switches per record")]
        yield _case(f"{name}-2", f"{label}, 2 shards", load, (2,))
        yield _case(f"{name}-64", f"{label}, 64 shards", load, (64,), goals)
    cores = Limit("", "usable_cores", 8, "cores", ">=", "at least 8 usable cores")
    yield _case("fan-out-600", "600 consumers of one partition, 16 shards", shard_loads.fan_out, (16,), [cores])
    for name, (label, load) in (_CONSUMERS | {"produce": ("a producer", shard_loads.produce)}).items():
        equal, text = f"replicas-{name}-equal", "CPU at most 1.3 times that with equal numbers of shards"
        goal = Growth("", f"shards-{equal}", "cpu_us_per_operation", 1.3, text)
        yield _case(equal, f"{label}, 3 brokers with 16 shards each", load, (16, 16, 16))
        yield _case(
            f"replicas-{name}-unequal", f"{label}, 3 brokers with 16, 12 and 14 shards", load, (16, 12, 14), [goal]
        )


CASES = list(_cases())
