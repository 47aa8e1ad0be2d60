"""Tests how the section `shards` counts thread switches and judges its samples."""

import os
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import goals, results, sections, thread_switches, usable_cores
from bench.load.suite.thread_switches import Switches


def reached(metric: str, figures: dict[str, float]) -> list[bool]:
    samples = {f"shards-{case}": {"pelton": [{metric: figure}]} for case, figure in figures.items()}
    return [verdict.reached for verdict in goals.judge(results.summarise(samples), sections.GOALS)]


class Targets(unittest.TestCase):
    def test_cpu_on_64_shards_is_judged_against_2_shards(self) -> None:
        for consumer in ("session", "no-session", "share"):
            for figure, expected in ((150, True), (151, False)):
                figures: dict[str, float] = {f"{consumer}-2": 100, f"{consumer}-64": figure}
                self.assertEqual(reached("cpu_us_per_operation", figures), [expected])

    def test_only_fetch_has_a_limit_of_12_switches(self) -> None:
        metric = "switches_per_operation"
        self.assertEqual(reached(metric, {"session-2": 7, "session-64": 12}), [False, True])
        self.assertEqual(reached(metric, {"no-session-2": 10, "no-session-64": 13}), [True, False])
        self.assertEqual(reached(metric, {"share-2": 10, "share-64": 13}), [True])

    def test_unequal_numbers_of_shards_are_judged_against_equal_ones(self) -> None:
        for figure, expected in ((130, True), (131, False)):
            figures: dict[str, float] = {"replicas-session-equal": 100, "replicas-session-unequal": figure}
            self.assertEqual(reached("cpu_us_per_operation", figures), [expected])

    def test_the_fan_out_needs_8_cores(self) -> None:
        for cores, expected in ((8, True), (7.9, False)):
            self.assertEqual(reached("usable_cores", {"fan-out-600": cores}), [expected])


class BusiestThread(unittest.TestCase):
    def busiest(self, process_seconds: float, first: dict[int, float], *readings: dict[int, float]) -> float:
        times = usable_cores.ThreadTimes(first)
        for reading in readings:
            times.add(reading)
        return times.busiest(process_seconds)

    def test_time_before_the_load_does_not_count(self) -> None:
        self.assertEqual(self.busiest(5, {1: 100}, {1: 102, 2: 3}), 3)

    def test_a_thread_that_has_ended_counts(self) -> None:
        self.assertEqual(self.busiest(11, {1: 0}, {1: 1, 2: 5, 3: 4}, {1: 2}), 5)

    def test_threads_that_follow_each_other_count_as_one(self) -> None:
        self.assertEqual(self.busiest(6, {}, {1: 2}, {2: 2}, {}, {3: 2}), 6)

    def test_threads_that_no_reading_saw_count_as_one(self) -> None:
        self.assertEqual(self.busiest(10, {1: 0}, {1: 1}), 9)


class ThreadSwitches(unittest.TestCase):
    def test_a_new_thread_counts_from_its_start_and_an_ended_thread_subtracts_nothing(self) -> None:
        before, after = {1: Switches(100, 10), 2: Switches(500, 50)}, {1: Switches(103, 11), 3: Switches(4, 2)}
        self.assertEqual(thread_switches.between(before, after), Switches(7, 3))

    def test_the_sleeps_of_another_thread_count(self) -> None:
        slept, measured = threading.Event(), threading.Event()
        self.addCleanup(measured.set)

        def sleep() -> None:
            for _ in range(50):
                time.sleep(0.002)
            slept.set()
            measured.wait()

        with thread_switches.measured(os.getpid()) as sample:
            threading.Thread(target=sleep).start()
            slept.wait()
        self.assertGreaterEqual(sample["voluntary_switches"], 25)
        self.assertGreaterEqual(sample["switches"], sample["voluntary_switches"])


if __name__ == "__main__":
    unittest.main()
