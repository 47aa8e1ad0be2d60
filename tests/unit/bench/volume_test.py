"""Tests how the section `volume` finds the end of an overload, and how it names its cases."""

import math
import unittest

from bench.load.suite import sections, volume_rows
from bench.load.suite.background_writes import Span


def recovery_s(*slow: tuple[float, float], usual_us: int = 2000) -> float:
    """The trace has 100 records per second for 60 s, which take 1 s in the slow spans."""
    trace = [
        [due_us, 1_000_000 if any(begin <= due_us / 1e6 < end for begin, end in slow) else usual_us]
        for due_us in range(0, 60_000_000, 10_000)
    ]
    return volume_rows.recovery_s(trace, Span(0, 60), 3000, 10_000)


class Recovery(unittest.TestCase):
    def test_it_ends_with_the_backlog(self) -> None:
        self.assertEqual(recovery_s(), 0)
        self.assertEqual(recovery_s((0, 7)), 7)

    def test_a_relapse_counts_but_a_short_pause_does_not(self) -> None:
        self.assertEqual(recovery_s((0, 7), (30, 33)), 33)
        self.assertEqual(recovery_s((0, 7), (30, 30.1)), 7)

    def test_a_broker_that_never_meets_a_target_has_no_time(self) -> None:
        self.assertEqual(recovery_s((0, 58)), math.inf)
        self.assertEqual(recovery_s(usual_us=3001), math.inf)


class Cases(unittest.TestCase):
    def test_each_can_be_selected_alone(self) -> None:
        for case in volume_rows.CASES:
            self.assertEqual(sections.choose([case.name]), [case])
