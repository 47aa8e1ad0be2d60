"""The console in headless Chromium. If PELTON_SCREENSHOTS names a folder, the cases save every view there."""

import contextlib
import json

from tests.e2e.case import Skip, await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_traffic import writing_to
from tests.e2e.cases.library.console_routes import Topic
from tests.e2e.cases.monitoring.status_page import Page
from tests.support import browser, console, kafka_codec, status
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_MARKUP = '<img src=x onerror="window.injected=1">'
_FIRST_ROW = "tbody tr"
_SEARCH_TWICE = """{
  const [original, signals] = [fetch, []];
  window.fetch = (url, options) => signals.push(options.signal) && original(url, options);
  for (const _ of [1, 2]) document.querySelector(".records form").requestSubmit();
  window.fetch = original;
  signals.map((signal) => signal?.aborted);
}"""
# Returns the widths of the parts of each bar in the first table, in percent of the bar.
_TRAFFIC_BARS = """[...document.querySelectorAll("section:first-child .share")].map((bar) =>
  [...bar.children].map((part) => Math.round((100 * part.getBoundingClientRect().width) / bar.clientWidth)))"""


class _ConsolePage(Page):
    def fill(self, selector, value):
        self.tab.evaluate(f"""{{
          const field = document.querySelector({json.dumps(selector)});
          field.value = {json.dumps(value)};
          for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, {{ bubbles: true }}));
        }}""")

    def follow(self, text):
        """Waits for a link or button below the header, and clicks it."""
        nodes = '[...document.querySelectorAll(":is(main, dialog) :is(a, button:enabled:not([hidden]))")]'
        node = f"{nodes}.find((node) => node.textContent === {json.dumps(text)})"
        await_that(lambda: self.tab.evaluate(f"[{node}].some((node) => node && !node.click())"), f"no {text} to click")

    def check_dialog(self, name, *texts):
        self.await_texts(*texts, selector="dialog")
        self.check(name)
        expect_equal(self.tab.evaluate("document.images.length"), 1, "images, including the logo")
        self.click("Close")
        await_equal(lambda: self.text("dialog"), "", "the closed dialog")


@contextlib.contextmanager
def _opened(context, broker, *options):
    if not browser.program():
        raise Skip("chromium is not installed")
    with contextlib.closing(browser.Browser(context.folder("browser"))) as tab:
        page = _ConsolePage(tab)
        with console.started(broker.bootstrap, *options) as site:
            tab.call("Page.navigate", url=site.origin)
            page.await_texts("token is missing", selector="#notices")
            tab.call("Page.navigate", url=site.url)
            yield page, site
        page.await_texts("does not respond", selector="#notices")
        expect_equal([error for error in tab.errors if error[0] != "network"], [], "errors of the page")
        expect(any(url.startswith(site.origin) for url in tab.requests), "the browser has recorded no request")
        expect_equal([url for url in tab.requests if not url.startswith((site.origin, "data:"))], [], "other requests")


def _check_records(page, topic):
    page.check("console-records", '{"order":119}', "Page 1: 50 records")
    expect_equal(page.tab.evaluate(_SEARCH_TWICE), [True, False], "aborted searches")
    page.follow("Next")
    page.await_texts("key-69.", selector=_FIRST_ROW)
    page.fill("[name=from]", "offset")
    page.fill("[name=offset]", "9999")
    page.follow("Search")
    page.await_texts("the highest offset is 39.")
    page.fill("[name=from]", "time")
    page.fill("[name=time]", "2020-01-01T00:00")
    page.follow("Search")
    page.await_texts("key-0.", selector=_FIRST_ROW)
    page.filter("span-7.")
    page.follow("Search")
    page.await_texts("1 record of 120 scanned")
    page.fill("[name=filter]", "")
    page.fill("[name=from]", "live")
    page.await_texts("Following")
    value = json.dumps({"id": 12345678901234567890, "note": _MARKUP, "items": [{"sku": "A,1"}], "tags": []})
    first = kafka_codec.record(0, _MARKUP.encode(), value.encode(), 0, [(_MARKUP, "a\u202eb".encode()), ("n", None)])
    topic.write([first, (b"\xff\x00", bytes(range(256))), (b"deleted", None)])
    page.check("console-tail", _MARKUP, "0x ff 00", "deleted")
    page.follow("40")
    page.check_dialog("console-json", '{\n  "id": 12345678901234567890,\n', '"A,1"', _MARKUP + ": a\\u{202e}b\nn: null")
    page.follow("41")
    page.check_dialog("console-binary", "0040  40 41 42", "@ABC")
    page.follow("Produce a record")
    page.fill("dialog [name=value]", "from the page")
    page.fill("dialog [name=partition]", "2")
    page.follow("Produce")
    page.check_dialog("console-produce", "Wrote offset 40 of partition 2.")
    page.await_texts("from the page")


def _check_groups(page, topic, group):
    page.follow("Groups")
    page.check("console-groups", group, "Empty")
    page.follow(group)
    page.await_texts("33", selector="section + section td[data-title=Lag]")
    page.follow("Reset offsets")
    page.follow("Preview")
    page.follow("Commit")
    page.check_dialog("console-reset", "Committed", "10 will be read again")
    page.await_texts("43", selector="td[data-title=Lag]")
    with Connection(topic.broker.port, client_id=_MARKUP) as connection:
        status.join_consumer_group(connection, group, "member-1", topic.name)
        page.check("console-group", "member-1", _MARKUP)


@case(brokers=("pelton",))
def in_a_browser(context):
    """Every view has its content and fits at both widths, the forms work, and record contents stay text."""
    topic = Topic(context.shared(), context.topic("orders"), 3)
    group = context.topic("billing & <b>?#")
    topic.fill(3, 40)
    topic.commit(group, {0: 10})
    with _opened(context, topic.broker, "--allow-writes") as (page, site):
        page.check("console-cluster", "Brokers up", topic.broker.bootstrap, "of 1, 1 needed", "Controller 1")
        expect(site.token not in page.tab.evaluate("location.href"), "the address still has the token")
        page.click("Load")
        page.check("console-node-load", "as follower", "Broker 1", "%")
        page.click("Topics")
        page.follow("Create topic")
        page.fill("dialog [name=topic]", f"new-{topic.name}")
        page.follow("Create")
        page.check_dialog("console-create", "Created the topic")
        page.filter(topic.name)
        page.await_texts(f"new-{topic.name}", selector=_FIRST_ROW)
        page.fill("select", "bytes")
        await_equal(lambda: page.text("tbody a"), topic.name, "the largest topic")
        page.check("console-topics")
        page.follow(topic.name)
        _check_records(page, topic)
        page.follow("Partitions")
        page.check("console-partitions", "Partition 2")
        page.follow("Configuration")
        page.check("console-config", "retention.ms")
        _check_groups(page, topic, group)
        for kind in ("topic", "group"):
            page.tab.evaluate(f'location.hash = "#{kind}s?name=no+{kind}"')
            page.await_texts(f"'no {kind}' does not exist")
            expect(page.tab.evaluate('document.querySelector(".heading button").hidden'), f"the {kind} has a form")


@case(long=True, brokers=("pelton",))
def load_view(context):
    """The bars show which broker leads the busy partition and which one follows. A directory's name stays text."""
    cluster = own_cluster(context, start=False, session_ms=60_000)
    cluster.brokers[3].overrides["log.dirs"] = f"{cluster.brokers[3].data_dir},{context.folder('disks') / '&lt;b'}"
    busy = cluster.start().create_topic("orders", [[1, 2]])
    cluster.create_topic("archive", [[3]])
    cluster.produce("archive", [b"v" * 5000] * 100)
    with writing_to(cluster.brokers[1].port, [busy]), _opened(context, cluster) as (page, _):
        page.await_texts("Brokers up")
        page.click("Load")
        page.await_texts("orders-0", selector="section:nth-of-type(3) tbody")
        page.check("console-load", "Broker 3", "&lt;b", "archive-0", "Rates are estimates")
        expect_equal(page.tab.evaluate(_TRAFFIC_BARS), [[100, 0], [0, 100], [0, 0]], "the bars")
        page.follow("archive-0")
        page.await_texts("archive", selector="h1")


@case(long=True, brokers=("pelton",))
def many_topics_and_a_large_record(context):
    """With 10,000 topics and a record of 10 MB, the page holds one page of rows and a prefix of the value."""
    broker, value = context.own(), "€€€ ".encode() * 1_000_000
    with Connection(broker.port, timeout=180) as connection:
        for batch in range(10):
            topics = [{"Name": f"t-{batch}-{n}", "NumPartitions": 1, "ReplicationFactor": 1} for n in range(1000)]
            response = connection.call("CreateTopics", 7, {"timeoutMs": 180_000, "Topics": topics})
            expect_equal({topic["ErrorCode"] for topic in response["Topics"]}, {0}, "errors of CreateTopics")
    Topic(broker, "videos").write([(None, value)])
    with _opened(context, broker) as (page, site):
        page.await_texts("10,001")
        page.click("Topics")
        page.await_texts("t-0-0")
        page.fill("select", "bytes")
        page.await_texts("videos", selector=_FIRST_ROW)
        page.check("console-many")
        expect_equal(page.tab.evaluate('document.querySelectorAll("tbody tr").length'), 50, "rows")
        expect("Create topic" not in page.text(), "a read-only console offers a change")
        page.follow("videos")
        page.follow("0")
        folder = context.folder("downloads")
        page.tab.call("Page.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        page.follow("Download")
        saved = folder / "videos-0-0.bin"
        await_that(lambda: saved.exists() and saved.read_bytes() == value, "the value was not saved")
        page.check_dialog("console-large", "first 256 KiB of 9.54 MiB", "€€€ €€€")
        for target in ("topics?sort=bytes", "records?topic=videos", "record?topic=videos"):
            code, _, body = site.request("GET", f"/api/{target}")
            expect(code == 200 and len(body) < 400_000, f"{target}: status {code} with {len(body)} bytes")
