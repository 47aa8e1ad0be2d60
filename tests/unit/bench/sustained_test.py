"""Checks the sustained case's proof of retention, and its chart and table."""

import pathlib
import tempfile
import unittest
from xml.etree import ElementTree

from bench.load.report import page, published, tables, timeline
from bench.load.suite import results, sections, sustained_rows
from tests.support import processes

_INTERVALS = [(10, {"p50": 1000, "p99": 2000, "p99.9": 3000}), (20, {"p50": 1000, "p99": 10_000, "p99.9": 50_000})]


class Sustained(unittest.TestCase):
    def test_it_runs_only_on_request_because_its_single_round_gives_no_verdict(self):
        self.assertNotIn("sustained", [row.name for row in sections.choose([], publishing=True)])
        self.assertEqual([row.once for row in sections.choose(["sustained"])], [True])

    def test_every_partition_must_have_unlinked_a_segment(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        segments = [folder / partition / "0.log" for partition in ("a-0", "a-1")]
        for segment in segments:
            segment.parent.mkdir()
        for remaining in (segments[0], segments[0].with_suffix(".log.deleted")):
            remaining.touch()
            with self.assertRaisesRegex(AssertionError, "1 of 2"):
                sustained_rows.require_deletion(segments, 2)
            remaining.unlink()
        sustained_rows.require_deletion(segments, 2)

    def test_every_report_shows_the_intervals_although_one_broker_failed(self):
        document = results.read(processes.ROOT / published.RESULT_SET)
        document["samples"]["sustained"] = {"kafka": [], "pelton": [{"consumed_p50_us": 1, "timeline_us": _INTERVALS}]}
        document["summary"] = results.summarise(document["samples"])
        for text in (tables.markdown(document), tables.all_figures(document, is_published=True)):
            self.assertIn("| 10 | 1 | 2 | 3 |\n| 20 | 1 | 10 | 50 |", text)
        self.assertIn("<td>20</td><td>1</td><td>10</td><td>50</td>", page.html_page(document))
        self.assertIn("over time, p99.9</h3>", page.html_page(document))

    def test_the_chart_draws_each_percentile_on_one_logarithmic_axis(self):
        chart = ElementTree.fromstring(timeline.chart_file({"pelton": _INTERVALS}))
        ends = [line.get("d").split("L")[-1] for line in chart.findall(".//*[@class='line pelton']")]
        self.assertEqual(ends, ["300.0 130.0", "300.0 69.0", "300.0 26.4"])
