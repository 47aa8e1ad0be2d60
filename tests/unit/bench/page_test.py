"""The report as a page, without a browser: python3 -m unittest tests/unit/bench/page_test.py
What only a browser can tell (overlap, overflow) is bench/load/check_page's."""

import html.parser
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.report import page, tables  # noqa: E402
from bench.load.suite import goals, results, sections  # noqa: E402

CURVE = [[0, 50.0], [50, 100.0], [90, 180.0], [99, 900.0], [99.9, 4000.0], [99.99, 30000.0]]
MACHINE = {"date": "2026-01-01 12:00", "processor": "A <processor> & more", "cores": 2, "memory_gib": 8,
           "kernel": "6.1", "file_system": "ext4", "apache_kafka": "4.4.0", "pelton": "1"}
SETTINGS = {"quick": True, "rounds": 2, "scale": 1.0, "warm_up_gb": 2.0, "command": "bench/load/run"}


def made_up(kinds=("kafka", "pelton", "raw")):
    """Every row of the catalogue with every metric that a plot wants."""
    samples = {}
    for section in sections.SECTIONS:
        metrics = [metric for metric in section.plots if metric != "curve_us"]
        for at, (_, row) in enumerate(section.cases):
            samples[row.name] = {kind: [{
                **{metric: (at + 1) * factor * more for metric in metrics}, "intended_per_s": 1000,
                **({"curve_us": CURVE} if "curve_us" in section.plots else {}),
                **({"here": "2,000 connections"} if row.name.startswith("idle-connections") else {}),
                **({"kernel_tls": 0} if row.name.endswith("-tls") else {})} for more in (1, 1.2)]
                for factor, kind in enumerate(kinds, 1)}
    summary = results.summarise(samples)
    return {"machine": MACHINE, "settings": SETTINGS, "samples": samples, "summary": summary,
            "guest": {"kernel": "6.1", "cipher": "AES-128", "sizes": [65536],
                      "instructions_per_byte": {"raw sendfile": [0.1], "broker, kernel TLS": [0.7]}},
            "goals": [vars(verdict) for verdict in goals.judge(summary)], "failures": ["a row: what went wrong"]}


class Checker(html.parser.HTMLParser):
    """Counts elements, and fails on a tag that is not closed."""

    ALONE = {"meta", "path", "rect", "br"}

    def __init__(self):
        super().__init__()
        self.open, self.seen, self.attributes = [], [], []

    def handle_starttag(self, tag, attributes):
        self.seen.append(tag)
        self.attributes += attributes
        if tag not in self.ALONE:
            self.open.append(tag)

    def handle_startendtag(self, tag, attributes):
        self.seen.append(tag)
        self.attributes += attributes

    def handle_endtag(self, tag):
        assert self.open and self.open.pop() == tag, f"</{tag}> closes something else"


class Page(unittest.TestCase):
    def setUp(self):
        self.text = page.html_page(made_up())
        self.checker = Checker()
        self.checker.feed(self.text)

    def test_is_whole_and_needs_nothing_else(self):
        self.assertEqual(self.checker.open, [])
        self.assertEqual([name for name, _ in self.checker.attributes if name in ("src", "href")], [])
        self.assertNotRegex(self.text, r"url\(|@import|https?://")

    def test_every_plot_says_what_it_shows_and_what_is_better(self):
        figures = re.findall(r"<figure>.*?</figure>", self.text, re.S)
        self.assertGreater(len(figures), 15)
        for figure in figures:
            self.assertRegex(figure, r'<h3>\w.*?</h3><p>\w.*?class="better">[A-Z][^<]*(better)\.<.*?'
                                     r'<svg[^>]*aria-label="\w')

    def test_no_figure_is_broken(self):
        self.assertNotRegex(self.text, r"\b(nan|inf|None)\b")

    def test_text_of_the_machine_is_escaped(self):
        self.assertIn("A &lt;processor&gt; &amp; more", self.text)

    def test_tls_is_called_kernel_tls_only_when_every_round_was(self):
        document = made_up()
        samples = document["samples"]["consume-tls"]["pelton"]
        for told, text in (((0, 0), "(user-space TLS)"), ((0, 1), "(kernel TLS in some rounds)"),
                           ((1, 1), "(kernel TLS)")):
            for sample, in_kernel in zip(samples, told):
                sample["kernel_tls"] = in_kernel
            document["summary"] = results.summarise(document["samples"])
            self.assertTrue(tables.case_label(document, "consume-tls", "x").endswith(text), text)

    def test_a_case_says_what_there_was_less_of(self):
        self.assertIn("10,000 silent connections (here: 2,000 connections)", self.text)

    def test_one_broker_alone_and_nothing_at_all(self):
        self.assertIn("<svg", page.html_page(made_up(["pelton"])))
        nothing = made_up() | {"samples": {}, "summary": {}, "goals": [], "failures": [], "guest": None}
        self.assertNotIn("<svg", page.html_page(nothing))

    def test_markdown_has_a_row_for_every_case(self):
        text = tables.markdown(made_up())
        for section in sections.SECTIONS:
            for name, row in section.cases if section.plots else []:
                self.assertIn(f"| {name}", text)
        self.assertIn("| broker, kernel TLS | 0.7 |", text)


if __name__ == "__main__":
    unittest.main()
