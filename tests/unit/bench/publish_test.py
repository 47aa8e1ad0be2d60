"""Tests publishing a run: python3 -m unittest tests/unit/bench/publish_test.py"""

import contextlib
import importlib.machinery
import importlib.util
import io
import itertools
import pathlib
import random
import re
import sys
import tempfile
import unittest
import unittest.mock
import xml.etree.ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))

from bench.load.report import metrics, overview, published, transports  # noqa: E402
from bench.load.suite import machine, progress, results  # noqa: E402

ROWS = [row for row, _, _ in overview.REQUIRED]
TEXT_FACTS = ["date", "processor", "virtual", "kernel", "system", "file_system", "pelton", "apache_kafka", "java"]
MACHINE = dict.fromkeys([*TEXT_FACTS, "openssl", "kernel_tls"], "yes") | {"cores": 2, "memory_gib": 8}
MACHINE["pelton"] = "9.9.9, commit abc1234"
OVERVIEW = (ROOT / published.OVERVIEW).read_text()
PAGE = f"Before.\n{published.BEGIN}Old figures.\n{published.END}After.\n"


def load_script():
    loader = importlib.machinery.SourceFileLoader("bench_run", str(ROOT / "bench" / "load" / "run"))
    script = importlib.util.module_from_spec(importlib.util.spec_from_loader("bench_run", loader))
    loader.exec_module(script)
    return script


class Publish(unittest.TestCase):
    """Runs bench/load/run in a temporary checkout, with a runner that makes its samples up."""

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.readme, self.page = self.root / "README.md", self.root / published.REPORT
        self.overview = self.root / published.OVERVIEW
        self.plot, self.result_set = self.overview.with_suffix(".svg"), self.root / published.RESULT_SET
        files = {self.readme: PAGE, self.page: PAGE, self.overview: OVERVIEW, self.result_set: "old"}
        self.perf_tools = self.root / published.PERF_TOOLS
        files[self.perf_tools] = PAGE
        for path, text in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        self.samples = {
            row: {"pelton": [{metric: 111}, {metric: 111}], "kafka": [{metric: 444}, {metric: 444}]}
            for row, metric, _ in overview.REQUIRED
        }
        self.runner = unittest.mock.Mock(samples=self.samples, failures=[], guest=None)
        self.runner.progress = progress.Progress([], {})
        self.writeback = dict(machine.DEFAULT_WRITEBACK)

    def run_script(self, *arguments):
        script = load_script()
        script.OUTPUT, script.CHECKOUT = self.root / "build", self.root
        script.Runner, script.check_programs, script.only_one = lambda *_: self.runner, lambda *_: None, lambda: None
        with (
            unittest.mock.patch.object(script.machine, "facts", return_value=MACHINE | self.writeback),
            unittest.mock.patch.object(script.machine, "writeback", return_value=self.writeback),
            unittest.mock.patch.object(script.machine, "default_writeback", contextlib.nullcontext),
            unittest.mock.patch.object(script.host, "watching_freezes"),
            unittest.mock.patch.object(sys, "argv", ["run", *arguments]),
            contextlib.redirect_stdout(io.StringIO()),
        ):
            script.main()

    def assert_nothing_published(self):
        self.assertEqual([path.read_text() for path in (self.readme, self.page, self.result_set)], [PAGE, PAGE, "old"])
        self.assertEqual(self.overview.read_text(), OVERVIEW)
        self.assertFalse(self.plot.exists())

    def section(self, name):
        return self.overview.read_text().partition(published.overview_marker(name))[2].partition(published.END)[0]

    def test_replaces_the_result_set_and_only_the_generated_text(self):
        self.run_script("--publish", *ROWS)
        self.assertEqual(list(self.result_set.parent.iterdir()), [self.result_set])
        self.assertEqual(results.read(self.result_set)["samples"], self.samples)
        self.assertIn("111", self.page.read_text())
        for path in (self.readme, self.page):
            self.assertRegex(path.read_text(), r"(?s)\ABefore\.\n.*\nAfter\.\n\Z")
            self.assertNotIn("Old figures", path.read_text())
        self.assertIn(f"bench/load/run --publish {' '.join(ROWS)}", self.page.read_text())
        self.assertLessEqual({"111", "444"}, set(xml.etree.ElementTree.parse(self.plot).getroot().itertext()))

    def test_marks_the_figures_in_which_pelton_is_worse(self):
        self.run_script("--publish", *ROWS)
        self.assertIn(
            "| 111 (111–111) MB/s | 444 (444–444) MB/s | **4.00× less (4.00–4.00), worse** |", self.section("gains")
        )
        self.assertIn("| 111 (111–111) s/GB | 444 (444–444) s/GB | 4.00× less (4.00–4.00) |", self.section("gains"))

    def test_shows_raw_and_the_verdict_on_every_design_target(self):
        self.samples["latency-synced"] = {"pelton": [{"consumed_p50_us": 1000}], "raw": [{"consumed_p50_us": 500}]}
        self.run_script("--publish", *ROWS)
        page = self.page.read_text()
        self.assertIn("| Case | Metric | Apache Kafka | Pelton | Raw | Pelton to Kafka |\n", page)
        self.assertIn("µs |  | 1,000 (1 round) | 500 (1 round) |  |\n", page)
        self.assertIn("| `latency-synced` | p50 at most 1.2 times raw | 2 times | 1 round |", page)
        self.assertRegex(page, r"\| `start-1000` \|.*\| not measured \|")
        self.samples["latency-synced"] = {kind: 2 * taken for kind, taken in self.samples["latency-synced"].items()}
        self.run_script("--publish", *ROWS)
        self.assertIn("| `latency-synced` | p50 at most 1.2 times raw | 2 times | **missed** |", self.page.read_text())

    def test_the_ratios_within_the_rounds_decide(self):
        for ours, ratio, is_behind in (
            ((87, 276), "1.38× less (1.15–1.45)", True),
            ((111, 276), "1.29× less (0.90–1.45, uncertain)", False),
            ((87,), "2.87× less (1 round)", False),
        ):
            rates = {"pelton": ours, "kafka": (100, 400)}
            self.samples["produce-synced"] = {kind: [{"mb_per_s": it} for it in each] for kind, each in rates.items()}
            self.run_script("--publish", *ROWS)
            for text in (self.section("gains"), self.page.read_text()):
                self.assertIn(f"| **{ratio}, worse** |" if is_behind else f"| {ratio} |", text)
            self.assertEqual("synced" in self.section("behind"), is_behind)

    def test_a_lost_sample_does_not_shift_the_pairs(self):
        rates = {"pelton": {1: 2, 2: 3}, "kafka": {0: 10, 1: 20, 2: 30}}
        samples = {kind: [{"round": at, "mb_per_s": it} for at, it in each.items()] for kind, each in rates.items()}
        paired = results.pairs(results.summarise({"row": samples}), "mb_per_s", ("row", "pelton"), ("row", "kafka"))
        self.assertEqual(paired, [(2, 20), (3, 30)])

    def test_every_ratio_lies_within_its_printed_range(self):
        generator = random.Random(1)
        for _ in range(2000):
            metric = generator.choice(["p50_us", "cpu_s_per_gb", "longest_stall_ms"])
            scale, spread = generator.choice([0.04, 0.3, 1, 1.03, 3.76, 10, 23]), generator.choice([0.001, 0.02, 0.5])
            sides = {}
            for kind, level in (("pelton", scale), ("kafka", 1)):
                rounds = sorted(generator.sample(range(4), generator.choice([3, 4])))
                sides[kind] = [{"round": at, metric: level * generator.uniform(1, 1 + spread)} for at in rounds]
            text = metrics.ratio(results.summarise({"row": sides}), metric, ("row", "pelton"), ("row", "kafka")).text
            factor, low, high = map(float, re.findall(r"[\d.]+", text))
            self.assertTrue(low <= factor <= high, text)

    def test_the_tls_table_compares_with_plaintext_and_explains_a_missing_column(self):
        samples = {
            f"transport-produce-{name}": {"pelton": [{"mb_per_s": rate, "cpu_s_per_gb": each} for each in cpu]}
            for name, rate, cpu in (("plaintext", 100, (1, 5)), ("user-space", 50, (2, 4)))
        }
        table = transports.table(
            {
                "samples": samples,
                "summary": results.summarise(samples),
                "machine": {"kernel_tls": "no"},
                "settings": {"quick": False},
                "failures": [],
            }
        )
        self.assertRegex(table, r"MB/s +100 \(100–100\) +50 \(50–50\) +0.50× \(0.50–0.50\) +unavailable\n")
        self.assertRegex(table, r"s/GB +1 \(1–5\) +2 \(2–4\) +2.00×\? \(0.80–2.00\) ")
        self.assertIn("modprobe tls", table)
        self.assertIn("up to 50% of the rows show an unmarked ratio by chance", table)

    def test_a_false_difference_between_transports_is_rarer_than_one_percent_by_default(self):
        script = load_script()
        for words in (["tls"], ["--quick", "tls"]):
            with unittest.mock.patch.object(sys, "argv", ["run", *words]):
                settings = script.settings_of(script.parse_arguments())
            self.assertTrue(settings["all"], "Apache Kafka runs in every round")
            rounds, ratios_per_row = settings["rounds"], 2
            differs = [results.differ(outcome) for outcome in itertools.product(((1, 2), (2, 1)), repeat=rounds)]
            self.assertLess(100 * ratios_per_row * sum(differs), len(differs), words)
            self.assertEqual(results.false_difference_chance(rounds), sum(differs) / len(differs))

    def test_the_published_tls_table_has_only_the_alternating_samples(self):
        self.samples["produce-tls"] = {"pelton": [{"cpu_s_per_gb": 999}] * 2, "kafka": [{"cpu_s_per_gb": 999}] * 2}
        self.run_script("--publish", *ROWS)
        self.assertEqual(self.section("transports"), "The published results have no such figure.\n")
        self.assertFalse((chart := self.plot.with_name(transports.CHART_FILE)).exists())
        for transport, ours, theirs in (("plaintext", 111, 444), ("user-space", 222, 666)):
            sides = {"pelton": [{"cpu_s_per_gb": ours}] * 10, "kafka": [{"cpu_s_per_gb": theirs}] * 3}
            self.samples[f"transport-produce-{transport}"] = sides
        self.run_script("--publish", *ROWS)
        table = self.section("transports")
        self.assertIn("| Produce broker CPU, s/GB | 111 | 222 | 2.00× more (2.00–2.00) | 444 | 666 |\n", table)
        self.assertIn("| Consume throughput, MB/s | not measured | not measured |  | not measured |", table)
        self.assertIn("wins all 3 rounds in 25% of the rows", " ".join(self.section("method").split()))
        texts = xml.etree.ElementTree.parse(chart).getroot().itertext()
        self.assertEqual([text for text in texts if text.isdigit()], ["111", "222", "444", "666"])

    def test_shows_the_defaults_only_as_measured(self):
        self.run_script("--publish", *ROWS)
        self.assertIn("own defaults) | not measured | not measured |", self.section("gains"))
        self.samples["defaults-produce"] = {
            "pelton": [{"cpu_s_per_gb": 2, "mb_per_s": 10}] * 2,
            "kafka": [{"cpu_s_per_gb": 6, "mb_per_s": 20}] * 2,
        }
        self.run_script("--publish", *ROWS)
        self.assertIn("own defaults) | 2 (2–2) s/GB | 6 (6–6) s/GB | 3.00× less (", self.section("gains"))
        self.assertIn("own defaults) | 10 (10–10) MB/s | 20 (20–20) MB/s | **2.00× less (", self.section("gains"))

    def test_a_result_file_has_one_sample_on_each_line(self):
        text = results.to_json({"row": [{"a": 1, "b": [2, 3]}, {"a": 4}]})
        self.assertEqual(text, '{\n "row": [\n  {"a": 1, "b": [2, 3]},\n  {"a": 4}\n ]\n}')

    def test_the_readme_is_short_and_shows_the_generated_chart(self):
        readme = (ROOT / "README.md").read_text()
        self.assertLessEqual(len(readme.splitlines()), 130)
        self.assertIn(f"](docs/{overview.CHART_FILE})", readme.partition("\n## ")[0])

    def test_lists_exactly_the_figures_in_which_pelton_is_behind(self):
        self.samples["slow-consumers"] = {
            "pelton": [{"threads_more": 3, "rss_mib_more": 101, "records_per_request": 9}] * 2,
            "kafka": [{"threads_more": 0, "rss_mib_more": 100, "records_per_request": 1}] * 2,
        }
        self.run_script("--publish", *ROWS)
        metrics = re.findall(r"\. ([^|]+) \|", self.section("behind"))
        self.assertEqual(metrics, ["Throughput", "Throughput", "Additional threads"])

    def test_every_page_and_chart_names_the_measured_commit(self):
        self.run_script("--publish", *ROWS)
        for path in {self.page, *self.overview.parent.iterdir()} - {self.perf_tools}:
            self.assertIn("commit abc1234", path.read_text())

    def test_the_overview_has_no_hand_written_figure(self):
        self.assertNotRegex(re.sub(f"(?s)<!-- generated.*?{published.END}", "", OVERVIEW), r"\d")

    def test_names_the_cases_without_results(self):
        self.run_script("--publish", *ROWS)
        absent = self.page.read_text().partition("have no results:")[2]
        self.assertIn("`overload`", absent)
        self.assertNotIn("`produce`", absent)

    def test_finds_every_edited_file(self):
        self.run_script("--publish", *ROWS)
        self.assertEqual(published.stale_files(self.root), [])
        for path in (self.readme, self.overview, self.page, self.plot):
            path.write_text(path.read_text().replace("111", "99").replace("Latency runs", "It runs"))
        self.assertEqual(published.stale_files(self.root), [self.readme, self.overview, self.page, self.plot])

    def test_publishes_only_on_request(self):
        self.run_script(*ROWS)
        self.assert_nothing_published()

    def test_an_interrupted_run_keeps_its_results_but_does_not_publish(self):
        for interruption in (KeyboardInterrupt, SystemExit):
            self.runner.run.side_effect = interruption
            with self.assertRaises(interruption):
                self.run_script("--publish", *ROWS)
            self.assertTrue((self.root / "build" / "results.md").exists())
            self.assert_nothing_published()

    def test_refuses_an_unfit_run_before_measuring(self):
        for arguments in (
            ROWS[1:],
            ["--quick", *ROWS],
            ["--only", "pelton", *ROWS],
            ["--override", "a=b", *ROWS],
            ["paced-steady"],
            ["--rounds", "3", "paced/"],
            ["--rounds", "6", *ROWS, "transports/"],
        ):
            with self.assertRaisesRegex(SystemExit, "--publish needs"):
                self.run_script("--publish", *arguments)
        self.runner.run.assert_not_called()

    def test_refuses_a_tuned_kernel_before_measuring_and_afterwards(self):
        self.runner.run.side_effect = lambda: self.writeback.update(dirty_ratio="80")
        for message in ("not published: .* vm.dirty_ratio=80", "--publish needs .* vm.dirty_ratio=80"):
            with self.assertRaisesRegex(SystemExit, message):
                self.run_script("--publish", *ROWS)
        self.runner.run.assert_called_once()
        self.assert_nothing_published()

    def test_refuses_a_run_that_lost_a_required_figure(self):
        self.samples["latency"]["kafka"] = []
        with self.assertRaisesRegex(SystemExit, "not published: .* latency"):
            self.run_script("--publish", *ROWS)
        self.assert_nothing_published()


if __name__ == "__main__":
    unittest.main()
