"""What the pages show instead of nothing: pasted filters, old delays and a broker that hangs, in headless Chromium."""

import contextlib
import time

from tests.e2e.case import Skip, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.monitoring.status_page import Page
from tests.support import browser, console, metrics, processes, status
from tests.support.connection import Connection

_PELTON = ("pelton",)
_PADDINGS = (("", " "), ("  ", ""), ("\t", "\t"), ("\u00a0", "\u00a0"), ("\ufeff ", "\u200b"))
_NOTE_LABELS = """{
  const health = document.getElementById("health");
  window.labels = [];
  new MutationObserver(() => labels.push(health.textContent)).observe(health, { childList: true });
}"""


@contextlib.contextmanager
def _opened(context, url):
    if not browser.program():
        raise Skip("chromium is not installed")
    with contextlib.closing(browser.Browser(context.folder("browser"))) as tab:
        tab.call("Page.navigate", url=url)
        yield Page(tab)
        expect_equal([error for error in tab.errors if error[0] != "network"], [], "errors of the page")


def _address(broker, view):
    return f"http://{processes.LOOPBACK}:{metrics.port(broker)}/#{view}"


def _open_view(page, view, text):
    page.tab.evaluate(f"location.hash = '{view}'")
    page.await_texts(text)


def _expect_found(page, pasted, name):
    page.filter("no such name")
    page.await_texts("Nothing matches")
    page.filter(pasted)
    page.await_texts(name, selector="tbody tr:only-child")


def _check_topics_and_groups(page):
    _open_view(page, "topics", "orders")
    _expect_found(page, "__consumer_offsets ", "__consumer_offsets")
    page.filter(" ")
    page.await_texts("orders", selector="tbody tr:only-child")
    _open_view(page, "groups", "night shift")
    for before, after in _PADDINGS:
        _expect_found(page, f"{before}night shift{after}", "night shift")
    _expect_found(page, " two  blanks ", " two  blanks ")
    page.filter("night\u00a0shift")
    page.await_texts("Nothing matches", "night\\u{a0}shift")


def _broker_with_names(context):
    broker = context.measured({"offsets.topic.num.partitions": 1})
    with Connection(broker.port) as connection:
        connection.create_topic("orders")
        for group in ("night shift", "nightshift", " two  blanks ", "two blanks"):
            status.commit(connection, group, "orders", {0: 0})
    return broker


@case(brokers=_PELTON)
def pasted_filters(context):
    """A filter ignores the blanks around it, and also searches the defaults and the internal topics."""
    broker = _broker_with_names(context)
    with _opened(context, _address(broker, "config")) as page:
        page.await_texts("pelton.metrics.listener")
        _expect_found(page, "log.cleanup.policy ", "log.cleanup.policy")
        page.check("filtered-config", "delete")
        _check_topics_and_groups(page)


@case(long=True, brokers=_PELTON)
def pasted_filters_in_the_console(context):
    with console.started(_broker_with_names(context).bootstrap) as site, _opened(context, site.url) as page:
        page.await_texts("Brokers up")
        _check_topics_and_groups(page)
        _open_view(page, "topics?name=orders", "Configuration")
        page.click("Configuration")
        page.await_texts("cleanup.policy")
        _expect_found(page, "\tsegment.bytes ", "segment.bytes")


@case(brokers=_PELTON)
def longest_delays_stay(context):
    """A long pause is still listed after more short ones than a shard keeps, as a stall and as a slow request."""
    broker = context.measured({"pelton.shards": 1, "pelton.slow.request.ms": 5})

    def pause(connection, seconds):
        with processes.paused(broker.pid):
            time.sleep(0.005)
            connection.send("ListGroups", 0, {})
            time.sleep(seconds)
        connection.receive()

    def duration(item):
        return item.get("duration_us", item.get("counted_us"))

    with Connection(broker.port, client_id="paused-long") as long, Connection(broker.port) as short:
        for connection in (long, short):
            connection.call("ListGroups", 0, {})
        status.provoke(broker, lambda: pause(long, 1), client_id="paused-long")
        routes = ("slow_requests", "loop_stalls")
        longest = {route: max(status.items(broker, route), key=duration) for route in routes}

        def displaced():
            for _ in range(30):
                pause(short, 0.02)
            for route, old in longest.items():
                expect(old in status.items(broker, route), f"{route} has lost {old}")
            pages = {route: status.get(broker, route, limit=50) for route in routes}
            return all(longest[route] not in page["items"] and page["omitted"] > 0 for route, page in pages.items())

        await_that(displaced, "the short pauses have not filled both lists")
    durations = [duration(item) for item in status.items(broker, "delays", 7, sort="duration")]
    expect_equal(durations, sorted(durations, reverse=True), "the order by duration")
    expect(len(durations) > 100, f"the pages have only {len(durations)} delays")
    expect_equal(status.call(broker, "delays", sort="age")[0], 400, "the status for an unknown order")
    with _opened(context, _address(broker, "delays")) as page:
        page.check("longest-delays", "paused-long", "The list omits", "Look for a stall at that time")
        unexplained = '[...document.querySelectorAll("td[data-title=Cause]:not(:has(.detail))")].length'
        expect_equal(page.tab.evaluate(unexplained), 0, "causes without an explanation")
        page.tab.evaluate('document.querySelector("th.sortable").click()')
        await_that(lambda: "paused-long" not in page.text(), "the newest delays include the long pause")


@case(brokers=_PELTON)
def hanging_broker(context):
    """The first notice is that of an overdue response, so it does not wait for the request's timeout."""
    broker = context.measured()
    with _opened(context, _address(broker, "overview")) as page:

        def responds():
            return page.text("#health") in ("Healthy", "Warning")

        await_that(responds, "the page shows no health")
        page.tab.evaluate(_NOTE_LABELS)
        with processes.paused(broker.pid):
            outage = 'labels.find((label) => !["Healthy", "Warning"].includes(label))'
            await_that(lambda: page.tab.evaluate(outage), "the page shows no outage")
            expect_equal(page.tab.evaluate(outage), "No response", "the first notice")
            page.await_texts("The data below is from", selector="#notices")
            page.check("hanging")
        await_that(responds, "the page has not recovered")
        await_equal(lambda: page.tab.evaluate('document.querySelector("main.stale")'), None, "dimmed content")
