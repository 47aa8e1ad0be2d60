"""Tests the selection, the targets and the publication of the sections beyond the main run."""

import pathlib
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
from bench.load.suite import goals, machine, results, sections
from bench.load.suite.client_rows import PEERS
from tests.docs import links
from tests.support.processes import ROOT

MACHINE = results.read(ROOT / published.RESULT_SET)["machine"] | machine.DEFAULT_WRITEBACK
MACHINE["pelton"] = "10.0.0, commit def5678"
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
        for name in ("README.md", published.OVERVIEW, published.PERF_TOOLS, published.REPORT, published.RESULT_SET):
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

    def first_screen(self) -> str:
        text = self.readme.read_text().partition(published.BEGIN)[2].partition(published.END)[0]
        return " ".join(text.split())

    def publish_headlines(self, changes: dict[tuple[str, str], list[dict[str, float]]]) -> str:
        """Pelton wins every figure, except for the changed rounds of a (row, kind). Returns the first screen."""
        samples = samples_of("paced", "volume", "replicas", "failover")
        for row, kinds in samples.items():
            for kind, p50, p99, stall in (("pelton", 600, 2000, 130), ("kafka", 900, 8000, 9100)):
                usual = {"p50_us": p50, "p99_us": p99, "leader_ms": stall, "cores": 0.5, "other_cores": 0.25}
                kinds[kind] = [usual | each for each in [*changes.get((row, kind), []), *[{}] * 6][:6]]
        self.publish(samples)
        return self.first_screen()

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
        with unittest.mock.patch.dict(MACHINE, dirty_expire_centisecs="60000"):
            self.assertRaisesRegex(ValueError, "vm.dirty_expire_centisecs=60000", self.publish, complete)
        self.assertRaises(ValueError, self.publish, {"paced-heavy": complete["paced-heavy"]})
        for kind in ("pelton", "kafka"):
            few = complete["paced-heavy"] | {kind: complete["paced-heavy"][kind][1:]}
            self.assertRaisesRegex(ValueError, "missing: paced-heavy$", self.publish, complete | {"paced-heavy": few})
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

    def test_the_readme_has_its_claims_and_four_rows_in_milliseconds(self) -> None:
        text = self.publish_headlines({})
        self.assertIn("unsynced ones on a local disk, on a modelled cloud volume and with three replicas.", text)
        self.assertIn("in about 0.13 s** after a broker's process crashes", text)
        cells = [line.split(" | ", 1)[1] for line in self.readme.read_text().splitlines() if line.startswith("| ")]
        latency = "0.6 / 2 | 0.9 / 8 | 1.50× less / 4.00× less |"
        self.assertEqual(cells, ["Pelton | Apache Kafka | Difference |", *[latency] * 3, "130 | 9,100 | 70× less |"])
        self.assertIn("| cores | 0.50 + 0.25 | 0.50 + 0.25 |", self.overview.read_text())
        self.assertIn("def5678", self.overview.with_name(overview.CHART_FILE).read_text())

    def test_one_lost_round_makes_a_figure_similar_and_removes_its_claim(self) -> None:
        lost = [{"p99_us": 9000, "leader_ms": 10_000}]
        text = self.publish_headlines({(overview.VOLUME_ROW, "pelton"): lost, (overview.FAILOVER_ROW, "pelton"): lost})
        self.assertIn("unsynced ones on a local disk and with three replicas.", text)
        self.assertIn("| 0.6 / 2 | 0.9 / 8 | 1.50× less / similar |", text)
        self.assertIn("| 130 | 9,100 | similar |", text)
        self.assertNotIn("Failover", text)

    def test_a_shortage_of_cores_supports_no_claim_and_is_not_drawn(self) -> None:
        rows = ("paced-defaults", overview.VOLUME_ROW, overview.REPLICAS_ROW)
        text = self.publish_headlines({(row, "kafka"): [{"cores": 1.2}] * 6 for row in rows})
        self.assertNotIn("lower tail", text)
        self.assertEqual(text.count("(limit: the machine)"), 3)
        self.assertNotIn("Modelled volume", self.overview.with_name(overview.CHART_FILE).read_text())

    def test_the_readme_says_where_apache_kafka_is_ahead(self) -> None:
        self.assertNotIn("on a slow disk", self.publish_headlines({}))
        text = self.publish_headlines({(overview.VOLUME_ROW, "pelton"): [{"p50_us": 1800}] * 6})
        self.assertIn("#where-pelton-is-behind) in median latency on a slow disk", text)
        self.assertIn("| 1.8 / 2 | 0.9 / 8 | 2.00× more / 4.00× less |", text)
        behind = self.overview.read_text().partition(published.overview_marker("behind"))[2]
        self.assertIn("Latency, median | 1,800 (1,800–1,800) µs | 900 (900–900) µs | **2.00× more (2.00–2.00)", behind)
        self.assertNotIn("p99", behind)

    def test_the_guide_to_the_perf_tools_has_every_recipe(self) -> None:
        self.publish(samples_of("perf-test", metrics=["mb_per_s"]))
        guide = (self.root / published.PERF_TOOLS).read_text()
        self.assertEqual(guide.count("| 777 (777–777) MB/s | 777 (777–777) MB/s | 1.00× (1.00–1.00) |"), 8)
        self.assertIn("def5678", guide)

    def test_a_later_main_run_keeps_the_figures_of_the_readme(self) -> None:
        self.publish(samples_of("paced") | results.read(ROOT / published.RESULT_SET)["samples"])
        before = self.readme.read_text()
        self.publish(results.read(ROOT / published.RESULT_SET)["samples"])
        self.assertEqual(self.readme.read_text(), before)
        self.readme.write_text(before.replace("0.777", "0.1"))
        self.assertEqual(published.stale_files(self.root), [self.readme])

    def test_the_readme_chart_has_one_logarithmic_axis(self) -> None:
        samples = {
            row: {"pelton": [{"p99_us": ours}], "kafka": [{"p99_us": each} for each in (1000, 10_000, 100_000)]}
            for row, ours in (("paced-defaults", 100), ("paced-heavy", 1000))
        }
        document = {"machine": MACHINE, "summary": results.summarise(samples)}
        root = xml.etree.ElementTree.fromstring(charts.svg(overview.chart(document), document))
        self.assertEqual([float(each.get("cx")) for each in root.findall("{*}circle")], [306, 539.3, 422.7, 539.3])
        self.assertIn("M422.7 112H656.0", [each.get("d") for each in root.findall("{*}path")])
        ticks = [each.text for each in root.findall("{*}text") if each.get("text-anchor") == "middle"]
        self.assertEqual(ticks, ["0.1", "1", "10", "100"], "the axis is in milliseconds")

    def test_a_few_allocations_are_not_shown_as_none(self) -> None:
        self.publish(samples_of("clients", figure=2e-6))
        self.assertIn("| Allocations per record | 2.0e-06 ", self.page.read_text())
