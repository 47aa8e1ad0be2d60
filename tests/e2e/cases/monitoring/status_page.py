"""The status page in headless Chromium, while pelton-cli produces and consumes.

If PELTON_SCREENSHOTS names a folder, the case lets the plots fill for about 30 seconds and saves every view there."""

import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import time

from tests.e2e.case import Skip, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.monitoring.share_and_streams import consume_as_share_group
from tests.support import browser, certificates, metrics, processes, sasl, secured, share_member, status, tiered
from tests.support.built import built
from tests.support.connection import Connection

_SIZES = {"phone": (390, 1500), "desktop": (1280, 702)}
_MARKUP = '<img src=x onerror="window.injected=1">'
# Each topic has its partitions, the records per second and record size of its producer, and its consumer groups.
_LOAD = {
    "orders": (6, 1500, 600, ["billing", "fulfillment"]),
    "page-views": (12, 4000, 250, ["analytics"]),
}
# Returns the elements that stick out of the window, a card, a cell or a plot.
_OVERFLOW = """[document.documentElement, ...document.querySelectorAll(".card, .scroller, td, nav a")]
  .filter((node) => node.scrollWidth > node.clientWidth + 1)
  .concat([...document.querySelectorAll("svg text")].filter((text) => {
    const box = text.getBoundingClientRect(), card = text.closest(".card").getBoundingClientRect();
    return box.left < card.left || box.right > card.right;
  })).map((node) => `${node.nodeName}: ${node.textContent.slice(0, 60)}`)"""
_PLOTTED = """[...document.querySelectorAll(".chart")].filter((chart) => chart.querySelector(".line[d*=L]") &&
  [...chart.querySelectorAll(".legend b")].every((value) => parseFloat(value.textContent) > 0)).length"""


class Page:
    def __init__(self, tab):
        self.tab = tab

    def text(self, selector="main"):
        return self.tab.evaluate(f"document.querySelector({json.dumps(selector)})?.textContent") or ""

    def await_texts(self, *texts, selector="main"):
        def missing():
            shown = self.text(selector)
            return [text for text in texts if text not in shown]

        await_equal(missing, [], f"texts that {selector} lacks")

    def click(self, text):
        nodes = '[...document.querySelectorAll("a, button, label")]'
        self.tab.evaluate(f"{nodes}.find((node) => node.textContent === {json.dumps(text)}).click()")

    def filter(self, text):
        self.tab.evaluate('document.querySelector("input[type=search]").select()')
        self.tab.call("Input.insertText", text=text)

    def check(self, name, *texts):
        """Waits for the texts, and then checks the layout in both sizes and color schemes."""
        self.await_texts(*texts)
        for (size, (width, height)), scheme in itertools.product(_SIZES.items(), ("light", "dark")):
            self.tab.emulate(width, height, scheme)
            expect_equal(self.tab.evaluate(_OVERFLOW), [], f"overflow in {name} at {size} width")
            red = self.tab.evaluate("parseInt(getComputedStyle(document.body).backgroundColor.slice(4))")
            expect_equal(red > 128, scheme == "light", f"a light background in the {scheme} scheme")
            if folder := os.environ.get("PELTON_SCREENSHOTS"):
                self.tab.screenshot(pathlib.Path(folder) / f"{name}-{size}-{scheme}.png")


def _start_load(stack, broker):
    def start(client_id, *arguments):
        options = ["--bootstrap-server", broker.bootstrap, "--command-property", f"client.id={client_id}"]
        command = [built("tools/pelton-cli"), *arguments, *options]
        child = processes.spawn(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(child.wait)
        stack.callback(child.kill)

    with Connection(broker.port) as connection:
        for topic, (partitions, rate, size, groups) in _LOAD.items():
            connection.create_topic(topic, partitions)
            amount = ["--num-records", rate * 600, "--record-size", size, "--throughput", rate]
            start(f"{topic}-producer", "perf", "produce", topic, *amount)
            for group in groups:
                start(f"{group}-1", "consume", topic, "--group", group)
        consume_as_share_group(connection, "workers", "jobs")


def _check_views(page):
    page.click("Overview")
    await_equal(lambda: page.tab.evaluate(_PLOTTED), 4, "plots with lines and current values")
    if "PELTON_SCREENSHOTS" in os.environ:
        time.sleep(26)
    page.check("overview", "Throughput", "Produce latency", "Connections")
    page.click("Topics")
    page.check("topics", "orders", "page-views", "iB/s")
    page.click("orders")
    page.check("partitions", "High watermark", "online")
    page.click("Groups")
    page.check("groups", "analytics", "billing", "Stable", "workers", "share")
    page.click("billing")
    page.await_texts("orders", selector="section + section tbody")  # These are the committed offsets.
    page.check("group", "billing-1", "orders 0–5")
    page.click("Groups")
    page.await_texts("workers")
    page.click("workers")
    page.await_texts("6", selector="section + section td[data-title=Lag]")
    page.check("share-group", "Share partitions", "Start offset", "jobs")
    page.click("Connections")
    page.check("connections", "orders-producer", "Plaintext", "apache-kafka-java", "User:alice", " TLS")
    page.click("Delays")
    page.check("delays", "Slow requests and stalls")
    page.click("Disks")
    page.check("disks", "metadata", "online", "%")
    page.click("Configuration")
    page.check("config", "pelton.metrics.listener", "--override", "hidden")
    expect("-secret" not in page.text(), "the page shows a password")


def _check_paging(page):
    page.click("Include defaults")
    page.await_texts("advertised.listeners")
    page.click("Next")
    page.await_texts("Page 2")
    expect("advertised.listeners" not in page.text(), "the second page has a key of the first")
    page.click("Previous")
    page.await_texts("advertised.listeners")
    page.filter("STATUS.PAGE")
    page.await_texts("pelton.status.page", selector="tbody tr:only-child")
    page.filter("no such key")
    page.await_texts("Nothing matches")


def _check_chosen_names(page, broker):
    group = _MARKUP + "\u202e\n" + "w" * 1000
    with Connection(broker.port, client_id=_MARKUP + "w" * 60) as connection:
        status.introduce(connection, "w" * 100, "1")
        connection.create_topic("w" * 249)
        status.join_classic_group(connection, group, "w" * 249, [0])
        page.click("Connections")
        page.check("chosen-connections", _MARKUP)
    page.click("Groups")
    page.check("chosen-groups", _MARKUP + "\\u{202e}\\u{a}www")
    page.tab.evaluate('document.querySelector("tbody a").click()')
    page.check("chosen-group", _MARKUP, "w" * 249 + " 0", "has not committed")
    expect_equal(page.tab.evaluate('[window.injected, document.querySelector("main img")]'), [None, None], "markup")


@case(brokers=("pelton",))
def in_a_browser(context):
    """Every view has its content and fits, chosen names stay text, and the page recovers from a broker's restart."""
    if not browser.program():
        raise Skip("chromium is not installed")
    broker = context.own_unstarted()
    identity = certificates.Authority(context.folder("tls")).issue("broker")
    server = secured.Secured(broker, mechanisms=(sasl.PLAIN,), tls=identity)
    groups = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 4}
    server.start(context.overrides | metrics.listener() | share_member.QUICK_ASSIGNMENT | groups)
    origin = f"http://{processes.LOOPBACK}:{metrics.port(broker)}/"
    with contextlib.closing(browser.Browser(context.folder("browser"))) as tab:
        page = Page(tab)
        tab.call("Page.navigate", url=origin + "#topics")
        page.await_texts("There are no topics yet.")
        with contextlib.ExitStack() as stack:
            _start_load(stack, broker)
            encrypted = stack.enter_context(server.connect("alice", client_id="checkout", tls=True))
            status.introduce(encrypted, "apache-kafka-java", "4.4.0")
            _check_views(page)
        _check_paging(page)
        _check_chosen_names(page, broker)
        expect_equal(tab.errors, [], "errors in the console")
        page.click("Overview")
        broker.stop()
        page.await_texts("Unreachable", selector="#health")
        page.await_texts("does not respond", selector="#notices")
        page.check("unreachable", "Throughput")
        broker.start()
        await_that(lambda: page.text("#health") in ("Healthy", "Warning"), "the page has not recovered")
        expect_equal([error for error in tab.errors if error[0] != "network"], [], "errors during the restart")
        expect(origin in tab.requests, "the browser has not recorded the request for the page")
        expect_equal([url for url in tab.requests if not url.startswith(origin)], [], "foreign requests")


@case(long=True, brokers=("pelton",))
def tiered_topic(context):
    """The page shows both sizes, the upload lag and the last error."""
    if not browser.program():
        raise Skip("chromium is not installed")
    broker = tiered.own_broker(context)
    topic = tiered.Topic(broker, "archive", partitions=2)
    topic.fill(2)
    topic.objects()[0].parent.with_name("1").touch()  # The directory of the other partition cannot be created.
    topic.write(5, partition=1)
    with contextlib.closing(browser.Browser(context.folder("browser"))) as tab:
        page = Page(tab)
        tab.call("Page.navigate", url=f"http://{processes.LOOPBACK}:{metrics.port(broker)}/#topics")
        page.check("tiered-topics", "MiB local", "MiB remote")
        page.click("archive")
        page.check("tiered-partitions", "KiB to upload", "of archive-1")
        expect_equal(tab.errors, [], "errors in the console")
