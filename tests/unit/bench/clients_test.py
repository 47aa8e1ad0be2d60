"""Tests the targets and the report of the client comparison: python3 -m unittest tests/unit/bench/clients_test.py"""

import pathlib
import shutil
import sys
import tempfile
import unittest
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))

from bench.load.report import published  # noqa: E402
from bench.load.suite import client_rows, goals, results  # noqa: E402

FACTS = ["cores", "processor", "kernel", "pelton", "librdkafka", "franz_go", "apache_kafka", "java"]
METRICS = ["cpu_ns_per_record", "allocations_per_record", "ack_p50_us", "ack_p99_us", "cpu_s_per_gb"]


def verdicts(case: str, metric: str, figures: dict[str, float]) -> list[bool]:
    summary = results.summarise({case: {kind: [{metric: figure}] for kind, figure in figures.items()}})
    return [verdict.reached for verdict in goals.judge(summary, goals.CLIENT_GOALS)]


def all_samples(figure: float) -> dict[str, Any]:
    return {case.name: {kind: [dict.fromkeys(METRICS, figure)] for kind in case.kinds} for case in client_rows.CASES}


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
        self.assertEqual(
            len(goals.judge(results.summarise(all_samples(1)), goals.CLIENT_GOALS)), len(goals.CLIENT_GOALS)
        )


class Publishing(unittest.TestCase):
    """Publishes made-up figures into a copy of the checkout's pages."""

    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("README.md", "docs/performance.md", "docs/performance.svg", published.RESULT_SET):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.page = self.root / "docs" / "performance.md"

    def publish(self, samples: dict[str, Any], quick: bool = False, failures: tuple[str, ...] = ()) -> None:
        settings = {"quick": quick, "rounds": 1, "command": "compare_clients"}
        judged = goals.judge(results.summarise(samples), goals.CLIENT_GOALS)
        results.write(self.root / "run.json", dict.fromkeys(FACTS, "1"), settings, samples, judged, failures)
        published.publish_clients(self.root, self.root / "run.json")

    def test_replaces_only_the_client_figures(self) -> None:
        before = self.page.read_text().partition(published.CLIENT_BEGIN)[0]
        self.publish(all_samples(777))
        head, _, clients = self.page.read_text().partition(published.CLIENT_BEGIN)
        self.assertEqual(head, before)
        self.assertIn("| Producer CPU per record, ns | 777 | 777 | 777 | 777 | 777 |", clients)
        self.assertIn("**missed**", clients)
        self.assertNotIn(self.page, published.stale_files(self.root))
        self.page.write_text(head + published.CLIENT_BEGIN + clients.replace("777", "7"))
        self.assertIn(self.page, published.stale_files(self.root))

    def test_a_few_allocations_are_not_shown_as_none(self) -> None:
        self.publish(all_samples(2e-6))
        self.assertIn("| Allocations per record | 2.0e-06 |", self.page.read_text())

    def test_refuses_an_incomplete_or_quick_run(self) -> None:
        before, complete = self.page.read_text(), all_samples(1)
        self.assertRaises(ValueError, self.publish, complete, quick=True)
        self.assertRaises(ValueError, self.publish, complete, failures=("client-produce java: failed",))
        self.assertRaises(ValueError, self.publish, {"client-produce": complete["client-produce"]})
        self.assertEqual(self.page.read_text(), before)


if __name__ == "__main__":
    unittest.main()
