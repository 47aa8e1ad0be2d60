"""Tests the targets and the reports of the comparisons: python3 -m unittest tests/unit/bench/clients_test.py"""

import pathlib
import shutil
import sys
import tempfile
import unittest
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))

from bench.load.report import published  # noqa: E402
from bench.load.suite import goals, results, usable_cores  # noqa: E402
from bench.load.suite.comparisons import Comparison  # noqa: E402

FACTS = ["cores", "processor", "kernel", "pelton", "librdkafka", "franz_go", "apache_kafka", "java"]
METRICS = ["cpu_ns_per_record", "allocations_per_record", "ack_p50_us", "ack_p99_us", "cpu_s_per_gb"]
METRICS += ["transactions_per_s", "p50_us", "p99_us", "cpu_ms_to_target", "cpu_ms_to_stable"]
METRICS += ["cpu_us_per_request", "cpu_us_per_login", "quota_error_percent", "during_of_before"]
METRICS += ["stall_ms", "cpu_ms_per_s", "in_sync_ms", "leader_ms", "follower_ms", "mb_per_s", "usable_cores"]
METRICS += ["p99.9_us", "broker_cpu_s_per_gb", "longest_iteration_ms", "longest_stall_ms", "duration_ms"]
CLIENT_BEGIN = published.marker_of(published.CLIENTS)


def verdicts(case: str, metric: str, figures: dict[str, float]) -> list[bool]:
    summary = results.summarise({case: {kind: [{metric: figure}] for kind, figure in figures.items()}})
    return [verdict.reached for verdict in goals.judge(summary, goals.CLIENT_GOALS)]


def all_samples(figure: float, comparison: Comparison = published.CLIENTS) -> dict[str, Any]:
    return {case.name: {kind: [dict.fromkeys(METRICS, figure)] for kind in case.kinds} for case in comparison.cases}


class Targets(unittest.TestCase):
    def test_the_cheapest_peer_sets_the_target(self) -> None:
        peers = {"librdkafka": 1500.0, "franz-go": 1000.0, "java": 4000.0, "raw": 10.0}
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", peers | {"pelton": 200}), [True])
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", peers | {"pelton": 201}), [False])

    def test_there_is_no_verdict_without_every_peer(self) -> None:
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", {"pelton": 1, "java": 4000}), [])

    def test_equal_latency_misses_the_target(self) -> None:
        self.assertEqual(verdicts("client-latency", "ack_p99_us", dict.fromkeys(["pelton", *goals.PEERS], 50)), [False])

    def test_the_cases_provide_what_every_target_needs(self) -> None:
        for comparison in published.COMPARISONS:
            judged = goals.judge(results.summarise(all_samples(1, comparison)), comparison.goals)
            self.assertEqual(len(judged), len(comparison.goals))

    def test_unfinished_background_work_misses_the_latency_target(self) -> None:
        for finished in (True, False):
            beside = [{"p99_us": 1, "work_finished": each} for each in (1, 1, int(finished))]
            samples = {"light": {"pelton": [{"p99_us": 1}]}, "beside-move": {"pelton": beside}}
            [verdict] = goals.judge(results.summarise(samples), published.LATENCY.goals)
            self.assertEqual(verdict.reached, finished)

    def test_growth_is_judged_against_the_smaller_group(self) -> None:
        for large, reached in ((30, True), (31, False)):
            figures = {"join-large": large, "join-small": 2}
            samples = {case: {"pelton": [{"cpu_ms_to_stable": figure}]} for case, figure in figures.items()}
            [verdict] = goals.judge(results.summarise(samples), goals.COORDINATOR_GOALS)
            self.assertEqual(verdict.reached, reached)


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


class Publishing(unittest.TestCase):
    """Publishes made-up figures into a copy of the checkout's pages."""

    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("README.md", published.OVERVIEW, published.REPORT, published.RESULT_SET):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.page = self.root / published.REPORT
        self.comparison = published.CLIENTS

    def publish(self, samples: dict[str, Any], quick: bool = False, failures: tuple[str, ...] = ()) -> None:
        settings = {"quick": quick, "rounds": 1, "command": "compare_clients"}
        judged = goals.judge(results.summarise(samples), self.comparison.goals)
        results.write(self.root / "run.json", dict.fromkeys(FACTS, "1"), settings, samples, judged, failures)
        published.publish_comparison(self.root, self.comparison, self.root / "run.json")

    def test_replaces_only_the_client_figures(self) -> None:
        before = self.page.read_text().partition(CLIENT_BEGIN)[0]
        self.publish(all_samples(777))
        head, _, clients = self.page.read_text().partition(CLIENT_BEGIN)
        self.assertEqual(head, before)
        self.assertIn("| Producer CPU per record, ns | 777 | 777 | 777 | 777 | 777 |", clients)
        self.assertIn("**missed**", clients)
        self.assertNotIn(self.page, published.stale_files(self.root))
        self.page.write_text(head + CLIENT_BEGIN + clients.replace("777", "7"))
        self.assertIn(self.page, published.stale_files(self.root))

    def test_replaces_only_the_coordinator_figures(self) -> None:
        self.comparison = published.COORDINATORS
        marker = published.marker_of(self.comparison)
        head, _, rest = self.page.read_text().partition(marker)
        self.publish(all_samples(777, self.comparison))
        text = self.page.read_text()
        self.assertTrue(text.startswith(head + marker) and text.endswith(rest[rest.index(published.END) :]))
        self.assertIn("| Transactions per second, 1 producer | 777 | 777 | 777 | 777 |", text)
        self.assertNotIn(self.page, published.stale_files(self.root))
        self.page.write_text(text.replace("| 777 | 777 |", "| 777 | 7 |"))
        self.assertIn(self.page, published.stale_files(self.root))

    def test_publishes_the_security_figures(self) -> None:
        self.comparison = published.SECURITY
        self.publish(all_samples(777, self.comparison))
        self.assertIn("| Broker CPU per Fetch response of 1 MiB, µs | 777 | 777 |", self.page.read_text())
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_publishes_the_share_group_figures_with_their_durability(self) -> None:
        self.comparison = published.SHARE_GROUPS
        self.publish(all_samples(777, self.comparison))
        section = self.page.read_text().partition(published.marker_of(self.comparison))[2].partition(published.END)[0]
        self.assertIn("accepted (synced), ns: 16 members | 777 | 777 |", section)
        self.assertIn("`flush.messages=1`", section)
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_publishes_the_tiered_storage_figures(self) -> None:
        self.comparison = published.TIERED
        self.publish(all_samples(777, self.comparison))
        self.assertIn("| Remote read, MB/s | 777 | 777 | 777 |", self.page.read_text())
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_publishes_the_latency_figures_without_a_baseline(self) -> None:
        self.comparison = published.LATENCY
        samples = all_samples(777, self.comparison)
        for kinds in samples.values():
            del kinds["baseline"]
        self.publish(samples)
        self.assertIn("| `steady`: p99, µs | 777 | 777 | 777 |\n", self.page.read_text())
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_the_overview_follows_a_comparison(self) -> None:
        self.comparison = published.CLUSTER
        samples = all_samples(100, self.comparison)
        samples["produce"]["pelton"] = samples["idle"]["pelton"] = [dict.fromkeys(METRICS, 50)]
        self.publish(samples)
        gains, _, behind = (self.root / published.OVERVIEW).read_text().partition(published.overview_marker("behind"))
        self.assertIn("s per GB produced | 50 | 100 | 2.0× less | 1 |", gains)
        [line] = [line for line in behind.splitlines() if "Three brokers" in line]
        self.assertIn("throughput, MB/s | 50 (1 round) | 100 (1 round) | 2.0× less | 1 |", line)
        self.assertEqual(published.stale_files(self.root), [])

    def test_a_few_allocations_are_not_shown_as_none(self) -> None:
        self.publish(all_samples(2e-6))
        self.assertIn("| Allocations per record | 2.0e-06 |", self.page.read_text())

    def test_refuses_an_incomplete_or_quick_run(self) -> None:
        before, complete = self.page.read_text(), all_samples(1)
        self.assertRaises(ValueError, self.publish, complete, quick=True)
        self.assertRaises(ValueError, self.publish, complete, failures=("client-produce java: failed",))
        self.assertRaises(ValueError, self.publish, {"client-produce": complete["client-produce"]})
        self.assertRaises(ValueError, self.publish, complete | {"client-produce": {"pelton": [{"p50_us": 1}]}})
        self.assertEqual(self.page.read_text(), before)


if __name__ == "__main__":
    unittest.main()
