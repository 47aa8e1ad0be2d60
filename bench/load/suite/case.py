"""A case of the sections beyond the main run. Its rounds follow each other, on servers that it starts itself."""

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from bench.load.suite.context import Context, Setup

Sample = dict[str, float]

# The kind "baseline" runs only with --baseline.
PELTONS = ("pelton", "baseline")
BROKERS = ("kafka", *PELTONS)
# The README shows a few cases, and they have more rounds than the others.
HEADLINE_ROUNDS = 6
# The kernel checks every 5 s for data that has been dirty for 30 s, so such a sample includes Apache Kafka's writeback.
HEADLINE_SECONDS = 35


@dataclasses.dataclass
class Case:
    name: str
    label: str
    kinds: tuple[str, ...]
    sample: Callable[[Context, str], Sample]
    goals: Sequence[Any] = ()  # A goal with an empty `row` gets the name of the case.
    rounds: int = 3
    extra: bool = False  # The case runs only if it is named or with --all, and a publication does not need it.
    shares: tuple[Setup, ...] = ()  # These sites of earlier cases stay up. All others stop before the case begins.
    disk: str = ""  # The case needs this disk of disks.py.
    waits_itself: bool = False  # The sample waits for a quiet machine after its own preparation.
    is_repeated: bool = True  # A load that keeps all cores busy can itself make the host take them away.
    own_brokers: ClassVar[bool] = True

    def __post_init__(self) -> None:
        self.goals = [dataclasses.replace(goal, row=goal.row or self.name) for goal in self.goals]
