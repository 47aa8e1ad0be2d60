"""Tests the selection, the targets and the publication of the sections beyond the main run."""

import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
import xml.etree.ElementTree
from typing import Any

from bench.load.report import charts, overview, published
from bench.load.report.metrics import METRICS
from bench.load.suite import goals, results, sections
from bench.load.suite.client_rows import PEERS
from tests.docs import links
from tests.support.processes import ROOT

MACHINE = results.read(ROOT / published.RESULT_SET)["machine"] | {"pelton": "10.0.0, commit def5678"}
NAMES = list(dict.fromkeys(section.name for section, _ in sections.CASES))
EVERY_METRIC = [*METRICS, *(goal.metric for goal in sections.GOALS if hasattr(goal, "metric"))]
EVERY_METRIC += ["joined", "produced_mb_per_s"]


def verdicts(case: str, metric: str, figures: dict[str, float]) -> list[bool]:
    summary = results.summarise({case: {kind: [{metric: figure}] for kind, figure in figures.items()}})
    return [verdict.reached for verdict in goals.judge(summary, sections.GOALS)]


def samples_of(*names: str, figure: float = 777, metrics: list[str] = EVERY_METRIC, extras: bool = False) -> Any:
    sample = dict.fromkeys(metrics, figure)
    cases = sections.choose([f"{name}/" for name in names], everything=extras)
    return {case.name: {kind: [sample] * case.rounds for kind in case.kinds if kind != "baseline"} for case in cases}


class Selection(unittest.TestCase):
    def names(self, *wanted: str, **options: bool) -> list[str]:
        return [row.name for row in sections.choose(wanted, **options)]

    def test_names_are_unique(self) -> None:
        names = self.names(everything=True)
        self.assertEqual(len(names), len(set(names)))

    def test_only_a_publication_has_the_further_sections_by_default(self) -> None:
        self.assertEqual(set(map(sections.result_set, self.names())), {sections.MAIN})
        self.assertEqual(set(map(sections.result_set, self.names(publishing=True))), {sections.MAIN, *NAMES})
        self.assertEqual(published.missing_cases(self.names(publishing=True)), [])

    def test_an_extra_case_needs_its_name_or_all(self) -> None:
        self.assertEqual(self.names("failover/"), ["failover-kill"])
        for names in (self.names("failover-"), self.names("failover/", everything=True)):
            self.assertIn("failover-silence", names)

    def test_cases_that_share_brokers_keep_their_order(self) -> None:
        self.assertEqual(self.names("failover-kill", "replicas-produce"), ["replicas-produce", "failover-kill"])


class Targets(unittest.TestCase):
    def test_the_cheapest_peer_sets_the_target(self) -> None:
        peers = {"librdkafka": 1500.0, "franz-go": 1000.0, "java": 4000.0, "raw": 10.0}
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", peers | {"pelton": 200}), [True])
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", peers | {"pelton": 201}), [False])

    def test_there_is_no_verdict_without_every_peer(self) -> None:
        self.assertEqual(verdicts("client-produce", "cpu_ns_per_record", {"pelton": 1, "java": 4000}), [])

    def test_every_recipe_on_the_local_disk_must_reach_nine_tenths_of_apache_kafka(self) -> None:
        for recipe in ("1", "6", "100", "128k"):
            for ours, expected in ((90, True), (89, False)):
                rates = {"pelton": ours, "kafka": 100}
                self.assertEqual(verdicts(f"perf-test-local-{recipe}", "mb_per_s", rates), [expected])
                self.assertEqual(verdicts(f"perf-test-volume-{recipe}", "mb_per_s", rates), [])

    def test_equal_latency_misses_the_target(self) -> None:
        self.assertEqual(verdicts("client-latency", "ack_p99_us", dict.fromkeys(["pelton", *PEERS], 50)), [False])

    def test_the_cases_provide_what_every_target_needs(self) -> None:
        for extras in (False, True):
            wanted = [goal for _, case in sections.CASES for goal in case.goals if extras or not case.extra]
            judged = goals.judge(results.summarise(samples_of(*NAMES, extras=extras)), wanted)
            self.assertEqual(len(judged), len(wanted))


class Publishing(unittest.TestCase):
    """Publishes made-up figures into a copy of the checkout's pages."""

    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("README.md", published.OVERVIEW, published.REPORT, published.RESULT_SET):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.readme, self.overview = self.root / "README.md", self.root / published.OVERVIEW
        self.page = self.root / published.REPORT
        published.publish(self.root, [])

    def write_run(self, samples: dict[str, Any], name: str = "run", **settings: Any) -> pathlib.Path:
        settings = {"quick": False, "rounds": 3, "command": "bench/load/run"} | settings
        results.write(self.root / f"{name}.json", MACHINE, settings, samples, [], [])
        return self.root / f"{name}.json"

    def publish(self, samples: dict[str, Any], **settings: Any) -> None:
        published.publish(self.root, [self.write_run(samples, **settings)])
        self.assertEqual(published.stale_files(self.root), [])

    def files(self) -> dict[pathlib.Path, str]:
        return {path: path.read_text() for path in (self.readme, self.page, *self.overview.parent.iterdir())}

    def test_one_run_becomes_a_result_set_for_each_section(self) -> None:
        self.publish(samples_of(*NAMES, metrics=["p99_us"]))
        for name in NAMES:
            stored = results.read(self.root / published.RESULT_SET.with_stem(name))
            self.assertEqual(stored["samples"], samples_of(name, metrics=["p99_us"]))

    def test_a_section_replaces_only_its_own_figures(self) -> None:
        self.publish(samples_of(*NAMES, metrics=["mb_per_s"]))
        before = self.page.read_text().split("\n## ")
        self.publish(samples_of("tiered", figure=888, metrics=["mb_per_s"]))
        [changed] = [section for section in self.page.read_text().split("\n## ") if section not in before]
        self.assertIn("(`tiered-read`) | Throughput, MB/s | 888 (888–888) | 888 (888–888) | 888 (888–888) |", changed)

    def test_the_command_publishes_all_runs_or_none_and_the_last_one_counts(self) -> None:
        shutil.copy(ROOT / "bench/load/publish", (script := self.root / "bench/results/publish"))

        def run(*files: Any) -> subprocess.CompletedProcess[str]:
            command = [sys.executable, script, *files]
            return subprocess.run(command, env={"PYTHONPATH": str(ROOT)}, capture_output=True, text=True)

        before, samples = self.files(), samples_of("stalls", "clients")
        samples["stalls-idle"]["pelton"].pop()
        self.assertIn("samples of these cases are missing: stalls-idle", run(first := self.write_run(samples)).stderr)
        self.assertEqual(self.files(), before)
        done = run(first, self.write_run(samples_of("stalls"), "again"))
        self.assertEqual(done.returncode, 0, done.stderr)
        for name in ("stalls", "clients"):
            self.assertIn(f"warning: bench/results/{name}.json comes from 10.0.0, commit def5678;", done.stderr)
        self.assertIn("| `stalls-idle` | no stall above 20 ms | 777 ms | **missed** |", self.page.read_text())
        self.assertIn("| 1 times; the raw floor is 1 times | **missed** |", self.page.read_text())

    def test_refuses_an_incomplete_or_quick_run_and_other_settings(self) -> None:
        before, complete = self.files(), samples_of("paced")
        for settings in ({"quick": True}, {"overrides": {"pelton.shards": "1"}}, {"baseline": True}):
            self.assertRaises(ValueError, self.publish, complete, **settings)
        self.assertRaises(ValueError, self.publish, {"paced-steady": complete["paced-steady"]})
        for kind in ("pelton", "kafka"):
            few = complete["paced-steady"] | {kind: complete["paced-steady"][kind][1:]}
            self.assertRaisesRegex(ValueError, "missing: paced-steady$", self.publish, complete | {"paced-steady": few})
        self.assertEqual(self.files(), before)

    def test_a_deleted_result_file_leaves_no_figure_chart_or_link(self) -> None:
        before = self.files()
        self.publish(samples_of(*NAMES, metrics=["p99_us"]))
        self.assertIn(self.overview.with_name(overview.CHART_FILE), self.files())
        for name in NAMES:
            (self.root / published.RESULT_SET.with_stem(name)).unlink()
        self.assertIn(self.overview.with_name(overview.CHART_FILE), published.stale_files(self.root))
        published.publish(self.root, [])
        self.assertEqual(self.files(), before)
        self.assertNotIn(overview.CHART_FILE, "".join(before.values()))

    def test_no_page_links_to_a_section_that_may_be_unpublished(self) -> None:
        for path in (*(ROOT / "docs").rglob("*.md"), self.readme):
            for link in links.relative_links(path):
                if anchor := link.partition(f"{self.page.name}#")[2]:
                    self.assertIn(anchor, links.anchors(self.page), path)

    def test_the_readme_has_four_rows_in_milliseconds_whoever_is_ahead(self) -> None:
        samples = samples_of("paced", "volume", "replicas", "failover")
        for kinds in samples.values():
            for kind, p50, p99, stall in (("pelton", 600, 2000, 130), ("kafka", 300, 8000, 9000)):
                kinds[kind] = [{"p50_us": p50, "p99_us": p99, "leader_ms": stall}] * 6
        self.publish(samples)
        generated = self.readme.read_text().partition(published.BEGIN)[2].partition(published.END)[0]
        cells = [line.split(" | ", 1)[1] for line in generated.splitlines() if line.startswith("| ")]
        self.assertEqual(cells, ["Pelton | Apache Kafka |", *["0.6 / 2 | 0.3 / 8 |"] * 3, "130 | 9,000 |"])
        shown, _, behind = self.overview.read_text().partition(published.overview_marker("behind"))
        self.assertIn("| 600 (600–600) µs | 300 (300–300) µs | **2.0× more (2.00–2.00), worse** |", shown)
        self.assertIn("50 MB/s to 16 partitions. Latency, median | 600 ", behind)
        self.assertNotIn("p99", behind)
        self.assertIn("def5678", self.overview.with_name(overview.CHART_FILE).read_text())

    def test_the_readme_names_an_uncertain_figure_and_a_tuned_host(self) -> None:
        samples = samples_of("volume")
        for kind, p50, p99s in (("pelton", 600, [2000] * 5 + [9000]), ("kafka", 900, [8000] * 6)):
            samples["volume-load-1000x10"][kind] = [{"p50_us": p50, "p99_us": p99} for p99 in p99s]
        main = results.read(self.root / published.RESULT_SET)
        for of_main, of_volume, runs in (
            ("3000", "3000", []),
            ("3000", "60000", ["Some"]),
            ("60000", "3000", ["Some"]),
            ("60000", "60000", ["All"]),
        ):
            main["machine"]["dirty_expire_centisecs"] = of_main
            (self.root / published.RESULT_SET).write_text(results.to_json(main) + "\n")
            with unittest.mock.patch.dict(MACHINE, dirty_expire_centisecs=of_volume):
                self.publish(samples)
            self.assertIn("| 0.6 / 2† | 0.9 / 8 |\n\n† The rounds show no certain", self.readme.read_text())
            for page in (self.readme, self.overview):
                self.assertEqual(re.findall(r"(\w+)\sruns\shad\s`vm.dirty_expire_centisecs=", page.read_text()), runs)

    def test_the_readme_has_the_figures_of_a_slow_disk_if_apache_kafka_is_ahead(self) -> None:
        samples = samples_of("paced")
        for ours, is_behind in ((2000, True), (500, False)):
            for kind, p50 in (("pelton", ours), ("kafka", 600)):
                samples["paced-iops"][kind] = [{"p50_us": p50}] * len(samples["paced-iops"][kind])
            self.publish(samples)
            self.assertEqual("Apache Kafka is ahead" in self.readme.read_text(), is_behind)
            self.assertEqual("0.6 ms against Pelton's 2 ms" in " ".join(self.readme.read_text().split()), is_behind)

    def test_a_later_main_run_keeps_the_figures_of_the_readme(self) -> None:
        self.publish(samples_of("paced"))
        before = self.readme.read_text()
        published.publish(self.root, [ROOT / published.RESULT_SET])
        self.assertEqual(self.readme.read_text(), before)
        self.readme.write_text(before.replace("0.777", "0.1"))
        self.assertEqual(published.stale_files(self.root), [self.readme])

    def test_the_readme_chart_has_one_logarithmic_axis(self) -> None:
        samples = {
            row: {"pelton": [{"p99_us": ours}], "kafka": [{"p99_us": each} for each in (1000, 10_000, 100_000)]}
            for row, ours in (("paced-steady", 100), ("paced-heavy", 1000))
        }
        document = {"machine": MACHINE, "summary": results.summarise(samples)}
        root = xml.etree.ElementTree.fromstring(charts.svg(overview.CHART, document))
        self.assertEqual([float(each.get("cx")) for each in root.findall("{*}circle")], [266, 526, 396, 526])
        self.assertIn("M396.0 112H656.0", [each.get("d") for each in root.findall("{*}path")])
        ticks = [each.text for each in root.findall("{*}text") if each.get("text-anchor") == "middle"]
        self.assertEqual(ticks, ["0.1", "1", "10", "100"], "the axis is in milliseconds")

    def test_a_few_allocations_are_not_shown_as_none(self) -> None:
        self.publish(samples_of("clients", figure=2e-6))
        self.assertIn("| Allocations per record | 2.0e-06 ", self.page.read_text())
