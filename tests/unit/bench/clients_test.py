"""Tests the targets and the reports of the comparisons: python3 -m unittest tests/unit/bench/clients_test.py"""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))

from bench.load.report import introductions, published, showcase  # noqa: E402
from bench.load.suite import goals, results, usable_cores  # noqa: E402
from bench.load.suite.comparisons import Comparison  # noqa: E402
from tests.docs import links  # noqa: E402

FACTS = ["cores", "processor", "kernel", "pelton", "librdkafka", "franz_go", "apache_kafka", "java"]
METRICS = ["cpu_ns_per_record", "allocations_per_record", "ack_p50_us", "ack_p99_us", "cpu_s_per_gb"]
METRICS += ["transactions_per_s", "p50_us", "p99_us", "cpu_ms_to_target", "cpu_ms_to_stable"]
METRICS += ["cpu_us_per_request", "cpu_us_per_login", "quota_error_percent", "during_of_before"]
METRICS += ["stall_ms", "cpu_ms_per_s", "in_sync_ms", "leader_ms", "follower_ms", "mb_per_s", "usable_cores"]
METRICS += ["p99.9_us", "broker_cpu_s_per_gb", "longest_iteration_ms", "longest_stall_ms", "duration_ms"]
METRICS += ["alone_p99_us", "growth_mb_per_s", "produced_mb_per_s", "joined", "join_s", "downloads_per_byte"]
METRICS += ["cpu_us_per_operation", "switches_per_operation", "cpu_us_per_record"]
METRICS += ["journal_rounds_per_s", "recovery_s", "metadata_s", "partition_s", "all_open_s"]
METRICS += ["failed_commits", "longest_gap_us", "unused_percent"]


def verdicts(case: str, metric: str, figures: dict[str, float]) -> list[bool]:
    summary = results.summarise({case: {kind: [{metric: figure}] for kind, figure in figures.items()}})
    return [verdict.reached for verdict in goals.judge(summary, goals.CLIENT_GOALS)]


def all_samples(figure: float, comparison: Comparison = published.CLIENTS) -> dict[str, Any]:
    sample = dict.fromkeys(METRICS, figure)
    return {case.name: {kind: [sample] * case.rounds for kind in case.kinds} for case in comparison.cases}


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
            samples = {"light": {"pelton": [{"p99_us": 1}]}, "beside-bulk": {"pelton": beside}}
            [verdict] = goals.judge(results.summarise(samples), published.LATENCY.goals)
            self.assertEqual(verdict.reached, finished)

    def test_a_raw_figure_above_peltons_is_marked(self) -> None:
        for raw, marked in ((90, False), (9000, True)):
            samples = {"heavy": {"pelton": [{"p99_us": 100}], "kafka": [{"p99_us": 900}], "raw": [{"p99_us": raw}]}}
            [verdict] = goals.judge(results.summarise(samples), published.LATENCY.goals)
            self.assertEqual("no true floor" in verdict.measured, marked)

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
        published.publish(self.root, {})

    def write_run(self, samples: dict[str, Any], failures: tuple[str, ...] = (), **settings: Any) -> pathlib.Path:
        name = self.comparison.name
        settings = {"quick": False, "rounds": 1, "command": f"bench/load/compare_{name}"} | settings
        results.write(self.root / f"run-{name}.json", dict.fromkeys(FACTS, "1"), settings, samples, [], failures)
        return self.root / f"run-{name}.json"

    def publish(self, samples: dict[str, Any], **options: Any) -> None:
        published.publish(self.root, {self.comparison.name: self.write_run(samples, **options)})

    def write_all_runs(self) -> dict[str, pathlib.Path]:
        runs = {}
        for self.comparison in published.COMPARISONS:
            runs[self.comparison.name] = self.write_run(all_samples(777, self.comparison))
        return runs

    def files(self) -> dict[pathlib.Path, str]:
        return {path: path.read_text() for path in (self.root / "README.md", *self.page.parent.iterdir())}

    def test_adds_only_the_client_figures(self) -> None:
        before = self.page.read_text().partition(published.END)[0]
        self.publish(all_samples(777))
        head, _, clients = self.page.read_text().partition(introductions.markdown("clients"))
        self.assertEqual(head, before)
        self.assertIn("| Producer CPU per record, ns | 777 | 777 | 777 | 777 | 777 |", clients)
        self.assertIn("| 1 times; the raw floor is 1 times | **missed** |", clients)
        self.assertNotIn(self.page, published.stale_files(self.root))
        self.page.write_text(head + introductions.markdown("clients") + clients.replace("777", "7"))
        self.assertIn(self.page, published.stale_files(self.root))

    def test_replaces_only_the_coordinator_figures(self) -> None:
        published.publish(self.root, self.write_all_runs())
        before = self.page.read_text().split("\n## ")
        self.comparison = published.COORDINATORS
        self.publish(all_samples(888, self.comparison))
        [changed] = [section for section in self.page.read_text().split("\n## ") if section not in before]
        self.assertIn("| Transactions per second, 1 producer | 888 | 888 | 888 | 888 |", changed)

    def test_the_command_publishes_all_finished_runs_or_none(self) -> None:
        shutil.copy(ROOT / "bench/load/publish", (script := self.root / "bench/results/publish"))
        runs = [*self.write_all_runs().values(), shutil.copy(ROOT / published.RESULT_SET, self.root)]

        def run(*files: Any) -> subprocess.CompletedProcess[str]:
            command = [sys.executable, script, *files]
            return subprocess.run(command, env={"PYTHONPATH": str(ROOT)}, capture_output=True, text=True)

        before = self.files()
        self.write_run(all_samples(777, self.comparison), quick=True)
        self.assertIn("only a complete run of compare_stalls", run(*runs).stderr)
        self.assertEqual(self.files(), before)
        self.write_run(all_samples(777, self.comparison))
        done = run(*runs)
        self.assertEqual(done.returncode, 0, done.stderr)
        for comparison in published.COMPARISONS:
            self.assertIn(introductions.markdown(comparison.name), self.page.read_text())
            self.assertIn(f"warning: bench/results/{comparison.name}.json comes from 1;", done.stderr)
        self.assertIn("| Produce (`produce`): usable cores (upper bound) | 777 | 777 |", self.page.read_text())
        self.assertIn("| `idle` | no stall above 20 ms | 777 ms | **missed** |", self.page.read_text())

    def test_a_deleted_result_file_leaves_no_figure_chart_or_link(self) -> None:
        before, runs = self.files(), self.write_all_runs()
        published.publish(self.root, runs)
        self.assertIn(self.page.with_name(showcase.CHART_FILE), self.files())
        for name in runs:
            (self.root / published.RESULT_SET.with_stem(name)).unlink()
        self.assertIn(self.page.with_name(showcase.CHART_FILE), published.stale_files(self.root))
        published.publish(self.root, {})
        self.assertEqual(self.files(), before)
        self.assertNotIn(showcase.CHART_FILE, "".join(before.values()))

    def test_only_generated_text_links_to_the_section_of_a_comparison(self) -> None:
        others = [path for path in (ROOT / "docs").rglob("*.md") if path != ROOT / published.OVERVIEW]
        for path in (*others, self.root / "README.md", self.root / published.OVERVIEW):
            for link in links.relative_links(path):
                if anchor := link.partition(f"{self.page.name}#")[2]:
                    self.assertIn(anchor, links.anchors(self.page), path)

    def test_the_links_of_every_comparison_have_a_heading(self) -> None:
        published.publish(self.root, self.write_all_runs())
        for comparison in published.COMPARISONS:
            anchor = introductions.link(comparison.name, "", "").removeprefix("[](#").removesuffix(")")
            self.assertIn(anchor, links.anchors(self.page) & links.anchors(ROOT / "docs/benchmarking.md"))

    def test_fewer_usable_cores_are_listed_as_behind(self) -> None:
        self.comparison = published.CORES
        samples = all_samples(8, self.comparison)
        for case, cores in (("produce", 4), ("compaction", 12)):
            samples[case]["pelton"] = [{"usable_cores": cores}]
        samples["recovery"]["kafka"] = [{"usable_cores": 29}]  # This is more than the configured number.
        self.publish(samples)
        [line] = [line for line in (self.root / published.OVERVIEW).read_text().splitlines() if "16 cores" in line]
        self.assertIn(" Produce: usable cores (upper bound) | 4 ", line)

    def test_publishes_the_security_figures(self) -> None:
        self.comparison = published.SECURITY
        self.publish(all_samples(777, self.comparison))
        self.assertIn("| Broker CPU per Fetch response of 1 MiB, µs | 777 | 777 |", self.page.read_text())
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_publishes_the_share_group_figures_with_their_durability(self) -> None:
        self.comparison = published.SHARE_GROUPS
        self.publish(all_samples(777, self.comparison))
        section = self.page.read_text().partition(introductions.markdown("share_groups"))[2]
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
        self.assertIn("| 20 MB/s (`steady`): p99, µs | 777 | 777 | 777 |\n", self.page.read_text())
        self.assertNotIn(self.page, published.stale_files(self.root))

    def test_the_overview_follows_a_comparison(self) -> None:
        self.comparison = published.CLUSTER
        samples = all_samples(100, self.comparison)
        samples["produce"]["pelton"] = samples["idle"]["pelton"] = [dict.fromkeys(METRICS, 50)]
        self.publish(samples)
        gains, _, behind = (self.root / published.OVERVIEW).read_text().partition(published.overview_marker("behind"))
        self.assertIn("s per GB produced | 50 | 100 | 2.0× less | 1 |", gains)
        [line] = [line for line in behind.splitlines() if "Three brokers" in line]
        self.assertIn("throughput, MB/s | 50 (1 round) | 100 (100–100) | 2.0× less | 1 |", line)
        self.assertEqual(published.stale_files(self.root), [])

    def test_a_few_allocations_are_not_shown_as_none(self) -> None:
        self.publish(all_samples(2e-6))
        self.assertIn("| Allocations per record | 2.0e-06 |", self.page.read_text())

    def test_refuses_an_incomplete_or_quick_run(self) -> None:
        before, complete = self.page.read_text(), all_samples(1)
        self.assertRaises(ValueError, self.publish, complete, quick=True)
        self.assertRaises(ValueError, self.publish, complete, command="compare_clients --override pelton.shards=1")
        self.assertRaises(ValueError, self.publish, complete, failures=("client-produce java: failed",))
        self.assertRaises(ValueError, self.publish, {"client-produce": complete["client-produce"]})
        self.assertRaises(ValueError, self.publish, complete | {"client-produce": {"pelton": [{"p50_us": 1}]}})
        self.assertEqual(self.page.read_text(), before)


if __name__ == "__main__":
    unittest.main()
