"""Tests how bench/load/compare_shards selects its cases, counts thread switches and judges its samples."""

import argparse
import os
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.report import shard_tables
from bench.load.suite import goals, results, shard_rows, thread_switches
from bench.load.suite.thread_switches import Switches


def reached(metric: str, figures: dict[str, float]) -> list[bool]:
    samples = {case: {"pelton": [{metric: figure}]} for case, figure in figures.items()}
    return [verdict.reached for verdict in goals.judge(results.summarise(samples), goals.SHARD_GOALS)]


class Targets(unittest.TestCase):
    def test_cpu_on_64_shards_is_judged_against_2_shards(self) -> None:
        for consumer in goals.CONSUMERS:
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

    def test_the_fan_out_needs_8_cores_and_little_more_cpu_than_the_baseline(self) -> None:
        for cores, cpu, expected in ((8, 130, [True, True]), (7.9, 131, [False, False])):
            kinds = {"pelton": [{"usable_cores": cores, "cpu_ms_per_s": cpu}], "baseline": [{"cpu_ms_per_s": 100}]}
            verdicts = goals.judge(results.summarise({"fan-out-600": kinds}), goals.SHARD_GOALS)
            self.assertEqual([verdict.reached for verdict in verdicts], expected)


class Selection(unittest.TestCase):
    def names(self, *prefixes: str, shards: list[int] | None = None, publish: bool = False) -> list[str]:
        arguments = argparse.Namespace(cases=prefixes, shards=shards, publish=publish)
        return [case.name for case in shard_rows.selected(arguments)]

    def test_other_numbers_of_shards_replace_the_defaults(self) -> None:
        self.assertEqual(self.names("session"), ["session-2", "session-64"])
        self.assertEqual(self.names("session", "fan", shards=[8, 32]), ["session-8", "session-32", "fan-out-600"])

    def test_contradictory_options_are_rejected(self) -> None:
        self.assertRaisesRegex(SystemExit, "session-64", self.names, "session-64", shards=[8])
        self.assertRaisesRegex(SystemExit, "--publish", self.names, shards=[8], publish=True)

    def test_the_tables_show_other_numbers_of_shards(self) -> None:
        document = {
            "machine": dict.fromkeys(["cores", "processor", "kernel", "pelton", "apache_kafka", "java"], "1"),
            "settings": {"command": "compare_shards", "rounds": 1},
            "summary": results.summarise({"session-8": {"pelton": [{"switches_per_operation": 31}]}}),
            "goals": [],
            "failures": [],
        }
        self.assertIn(
            " 8 shards (`session-8`): thread switches per operation | 31 |\n", shard_tables.markdown(document)
        )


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
