"""Tests publishing a run: python3 -m unittest tests/unit/bench/publish_test.py"""

import contextlib
import importlib.machinery
import importlib.util
import io
import itertools
import pathlib
import re
import sys
import tempfile
import unittest
import unittest.mock
import xml.etree.ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))

from bench.load.report import charts, manual, published, showcase, transports  # noqa: E402
from bench.load.suite import progress, results  # noqa: E402

ROWS = [row for row, _, _ in manual.REQUIRED]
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
        for path, text in ((self.readme, PAGE), (self.page, PAGE), (self.result_set, "old")):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        self.overview.write_text(OVERVIEW)
        self.samples = {
            row: {"pelton": [{metric: 111}, {metric: 111}], "kafka": [{metric: 444}, {metric: 444}]}
            for row, metric, _ in manual.REQUIRED
        }
        self.samples["sustained"] = {"pelton": [{"consumed_p99_us": 111}], "kafka": [{"consumed_p99_us": 444}]}
        self.runner = unittest.mock.Mock(samples=self.samples, failures=[], guest=None)
        self.runner.progress = progress.Progress([], {})

    def run_script(self, *arguments):
        script = load_script()
        script.OUTPUT, script.CHECKOUT = self.root / "build", self.root
        script.Runner, script.check_programs, script.only_one = lambda *_: self.runner, lambda *_: None, lambda: None
        with (
            unittest.mock.patch.object(script.machine, "facts", return_value=MACHINE),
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
        self.assertIn("| 111 MB/s | 444 MB/s | **4.0× less (worse)** |", self.section("gains"))
        self.assertIn("| 111 s/GB | 444 s/GB | 4.0× less |", self.section("gains"))

    def test_shows_raw_and_the_verdict_on_every_design_target(self):
        self.samples["latency-synced"] = {"pelton": [{"consumed_p50_us": 1000}], "raw": [{"consumed_p50_us": 500}]}
        self.run_script("--publish", *ROWS)
        page = self.page.read_text()
        self.assertIn("| Case | Metric | Apache Kafka | Pelton | Raw | Pelton to Kafka |\n", page)
        self.assertIn("µs |  | 1,000 (1 round) | 500 (1 round) |  |\n", page)
        self.assertIn("| `latency-synced` | p50 at most 1.2 times raw | 2 times | **missed** |", page)
        self.assertRegex(page, r"\| `start-1000` \|.*\| not measured \|")

    def test_marks_the_ratio_of_overlapping_ranges_as_uncertain(self):
        self.samples["produce-synced"]["pelton"].append({"mb_per_s": 444})
        self.run_script("--publish", *ROWS)
        self.assertIn("| 111 MB/s | 444 MB/s | 4.0× less (uncertain) |", self.section("gains"))
        self.assertRegex(self.page.read_text(), r"\(`produce-synced`\).*\| 4.0× less \(uncertain\) \|\n")
        self.assertNotIn("synced", self.section("behind"))

    def test_the_tls_table_compares_with_plaintext_and_explains_a_missing_column(self):
        samples = {
            f"transport-produce-{name}": {"pelton": [{"mb_per_s": rate, "cpu_s_per_gb": each} for each in cpu]}
            for name, rate, cpu in (("plaintext", 100, (1, 3)), ("user-space", 50, (2, 4)))
        }
        table = transports.table(
            {
                "summary": results.summarise(samples),
                "machine": {"kernel_tls": "no"},
                "settings": {"quick": False},
                "failures": [],
            }
        )
        self.assertRegex(table, r"MB/s +100 \(100–100\) +50 \(50–50\) +0.50× +unavailable\n")
        self.assertRegex(table, r"s/GB +1 \(1–3\) +2 \(2–4\) +2.00×\? ")
        self.assertIn("modprobe tls", table)
        self.assertIn("up to 33.3% of the rows show an unmarked ratio by chance", table)

    def test_a_false_difference_is_rarer_than_one_percent_by_default(self):
        script = load_script()
        for words, ratios_per_row in ((["tls"], 2), (["--quick", "tls"], 2), (["--publish"], 1)):
            with unittest.mock.patch.object(sys, "argv", ["run", *words]):
                settings = script.settings_of(script.parse_arguments())
            self.assertEqual(settings["alternate_rows"], "tls" in words)
            rounds = settings["rounds"]
            ranks = set(range(2 * rounds))
            differs = [
                not results.overlap(results.summary(first), results.summary(ranks - set(first)))
                for first in itertools.combinations(ranks, rounds)
            ]
            self.assertLess(100 * ratios_per_row * sum(differs), len(differs), words)
            self.assertEqual(results.false_difference_chance(rounds, rounds), sum(differs) / len(differs))

    def test_compares_tls_with_plaintext(self):
        self.samples["produce-tls"] = {"pelton": [{"cpu_s_per_gb": 222}], "kafka": [{"cpu_s_per_gb": 666}]}
        self.run_script("--publish", *ROWS)
        self.assertRegex(self.page.read_text(), r"`produce-tls`.*\| 3.0× less \| 2.0× more \|\n")
        self.assertIn("| Produce, 16 KiB batches | 2.0× more | not measured |", self.section("tls"))
        self.assertIn("up to 66.7% of the ratios can look certain by chance", self.section("tls"))
        self.assertIn("batches: broker CPU | 111 s/GB | 222 s/GB | 444 s/GB | 666 s/GB |", self.section("transports"))
        self.assertIn("responses: throughput | 111 MB/s | not measured | 444 MB/s |", self.section("transports"))
        chart = xml.etree.ElementTree.parse(self.plot.with_stem("performance-tls")).getroot()
        self.assertEqual([text for text in chart.itertext() if text.isdigit()], ["111", "222", "444", "666"])

    def test_shows_the_defaults_only_as_measured(self):
        self.run_script("--publish", *ROWS)
        self.assertIn("own defaults) | not measured | not measured |", self.section("gains"))
        self.samples["defaults-produce"] = {
            "pelton": [{"cpu_s_per_gb": 2, "mb_per_s": 10}],
            "kafka": [{"cpu_s_per_gb": 6, "mb_per_s": 20}],
        }
        self.run_script("--publish", *ROWS)
        self.assertIn("own defaults) | 2 s/GB | 6 s/GB | 3.0× less |", self.section("gains"))
        self.assertIn("own defaults) | 10 MB/s | 20 MB/s | **2.0× less (worse)** |", self.section("gains"))

    def publish_latency(self, few_rounds=(), work_finished=True):
        """Publishes a run in which Pelton has the higher median and the lower p99, which differs between the cases."""
        finished = {"work_finished": int(work_finished)}
        samples = {
            case.name: {
                kind: [{"p50_us": p50, "p99_us": p99 + index, "broker_cpu_s_per_gb": 5, "work_s": p50 / 20} | finished]
                * (4 if (case.name, kind) in few_rounds else case.rounds)
                for kind, p50, p99 in (("pelton", 60, 200), ("kafka", 30, 800), ("raw", 10, 100))
                if kind in case.kinds
            }
            for index, case in enumerate(published.LATENCY.cases)
        }
        settings = {"quick": False, "rounds": 5, "command": "compare_latency"}
        results.write(self.root / "run.json", MACHINE | {"pelton": "10.0.0, commit def5678"}, settings, samples, [], [])
        published.publish(self.root, {"latency": self.root / "run.json"})

    def readme_chart(self):
        return list(xml.etree.ElementTree.parse(self.page.parent / showcase.CHART_FILE).getroot().itertext())

    def test_refuses_a_headline_figure_with_fewer_than_five_rounds(self):
        self.run_script("--publish", *ROWS)
        before = self.readme.read_text()
        for row, kind in itertools.product(("light", "steady", "heavy", "wide"), ("pelton", "kafka")):
            with self.assertRaisesRegex(ValueError, f"5 rounds of {row};"):
                self.publish_latency(few_rounds=[(row, kind)])
        self.assertEqual(self.readme.read_text(), before)
        self.assertEqual(list(self.result_set.parent.iterdir()), [self.result_set])

    def test_a_latency_run_replaces_the_figures_and_the_chart_of_the_readme(self):
        self.run_script("--publish", *ROWS)
        self.publish_latency()
        readme = self.readme.read_text()
        self.assertIn("| One broker, 20 MB/s: median | 60 ", readme)
        self.assertIn("| 60 (60–60) µs | 30 (30–30) µs | **2.0× more (worse)** |", readme)
        self.assertIn("| 200 (200–200) µs | 800 (800–800) µs | 4.0× less |", readme)
        self.assertIn("| 5 (5–5) s/GB | 5 (5–5) s/GB | 1.0× |", readme)
        self.assertRegex(readme, r"highest\sof\s5\srounds")
        shared = self.section("defaults").replace("](", "](docs/")
        self.assertEqual(readme, f"Before.\n{published.BEGIN}{shared}{published.END}After.\n")
        names = [case.name for case in published.LATENCY.cases]
        bars = [str(p99 + names.index(row)) for row in ("light", "steady", "heavy", "wide") for p99 in (200, 800)]
        self.assertEqual([text for text in self.readme_chart() if text.isdigit()], ["100", *bars])
        for text in (readme, " ".join(self.readme_chart())):
            self.assertIn("def5678", text)
            self.assertNotIn("abc1234", text)
        self.assertEqual(published.stale_files(self.root), [])

    def publish_cluster(self, rounds=5):
        samples = {
            case.name: {
                kind: [{"p50_us": 3000, "p99_us": 4000 if kind == "pelton" else 8000}] * rounds for kind in case.kinds
            }
            for case in published.CLUSTER.cases
        }
        settings = {"quick": False, "rounds": rounds, "command": "compare_cluster"}
        results.write(self.root / "run.json", MACHINE | {"pelton": "10.0.1, commit 0123abc"}, settings, samples, [], [])
        published.publish(self.root, {"cluster": self.root / "run.json"})

    def test_the_readme_tells_one_broker_from_three_replicas_and_times_a_recovery(self):
        self.run_script("--publish", *ROWS)
        self.publish_latency()
        self.assertNotRegex(self.readme.read_text(), r"Three replicas|round\strip")
        with self.assertRaisesRegex(ValueError, "5 rounds of zones-single, zones-heavy; run compare_cluster"):
            self.publish_cluster(rounds=4)
        self.publish_cluster()
        readme = " ".join(self.readme.read_text().split())
        self.assertIn("| Three replicas, 10 MB/s: p99 | 4,000 (4,000–4,000) µs | 8,000 (8,000–8,000) µs |", readme)
        self.assertIn("2 ms of round trip apart", readme)
        self.assertIn("commit def5678 and 10.0.1, commit 0123abc", readme)
        self.assertIn("400 MB is in sync after 3.0 s, and with Apache Kafka after 1.5 s", readme)
        self.assertLessEqual({"One broker, 20 MB/s, 8 partitions", "Three replicas, 10 MB/s"}, set(self.readme_chart()))
        self.publish_latency(work_finished=False)
        self.assertIn("in sync after more than 3.0 s", " ".join(self.readme.read_text().split()))

    def test_a_later_main_run_keeps_the_latency_run_in_the_readme(self):
        self.run_script("--publish", *ROWS)
        self.publish_latency()
        before = self.readme.read_text(), self.readme_chart()
        self.run_script("--publish", *ROWS)
        self.assertEqual((self.readme.read_text(), self.readme_chart()), before)

    def test_lists_the_figures_of_a_latency_run_in_which_pelton_is_behind(self):
        self.run_script("--publish", *ROWS)
        self.publish_latency()
        self.assertIn(" 2 MB/s to 200 partitions: p50, µs | 60 ", self.section("behind"))
        self.assertNotIn("p99", self.section("behind"))

    def test_a_result_file_has_one_sample_on_each_line(self):
        text = results.to_json({"row": [{"a": 1, "b": [2, 3]}, {"a": 4}]})
        self.assertEqual(text, '{\n "row": [\n  {"a": 1, "b": [2, 3]},\n  {"a": 4}\n ]\n}')

    def test_the_readme_chart_has_one_logarithmic_axis(self):
        samples = {
            row: {"pelton": [{"p99_us": ours}], "kafka": [{"p99_us": each} for each in (1000, 10_000, 100_000)]}
            for row, ours in (("light", 100), ("steady", 1000))
        }
        document = results.read(ROOT / published.RESULT_SET) | {"summary": results.summarise(samples)}
        root = xml.etree.ElementTree.fromstring(charts.svg(showcase.CHART, document))
        dots = [float(each.get("cx")) for each in root.findall("{*}circle")]
        self.assertEqual(dots, [266, 526, 396, 526])
        self.assertIn("M396.0 112H656.0", [each.get("d") for each in root.findall("{*}path")])

    def test_the_readme_is_short_and_shows_the_generated_chart(self):
        readme = (ROOT / "README.md").read_text()
        self.assertLessEqual(len(readme.splitlines()), 130)
        self.assertIn(f"](docs/{showcase.CHART_FILE})", readme.partition("\n## ")[0])

    def test_lists_exactly_the_figures_in_which_pelton_is_behind(self):
        self.samples["slow-consumers"] = {
            "pelton": [{"threads_more": 3, "rss_mib_more": 101, "records_per_request": 9}],
            "kafka": [{"threads_more": 0, "rss_mib_more": 100, "records_per_request": 1}],
        }
        self.run_script("--publish", *ROWS)
        metrics = re.findall(r"\. ([^|]+) \|", self.section("behind"))
        self.assertEqual(metrics, ["Throughput, MB/s", "Throughput, MB/s", "Additional threads"])

    def test_every_page_and_chart_names_the_measured_commit(self):
        self.run_script("--publish", *ROWS)
        for path in self.page.parent.iterdir():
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
        self.publish_latency()
        self.assertEqual(published.stale_files(self.root), [])
        for path in (self.readme, self.overview, self.page, self.plot):
            path.write_text(path.read_text().replace("111", "99").replace("200) µs", "99) µs"))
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
        for arguments in (ROWS[1:], ["--quick", *ROWS], ["--only", "pelton", *ROWS]):
            with self.assertRaisesRegex(SystemExit, "--publish needs"):
                self.run_script("--publish", *arguments)
        self.runner.run.assert_not_called()

    def test_refuses_a_run_that_lost_a_required_figure(self):
        self.samples["latency"]["kafka"] = []
        with self.assertRaisesRegex(SystemExit, "not published: .* latency"):
            self.run_script("--publish", *ROWS)
        self.assert_nothing_published()


if __name__ == "__main__":
    unittest.main()
