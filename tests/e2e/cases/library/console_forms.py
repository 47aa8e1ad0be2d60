"""The console's forms and its health notice in headless Chromium, with real key and mouse events."""

import json
import os
import signal
import types

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.console_page import _opened
from tests.e2e.cases.library.console_routes import Topic
from tests.support import console, processes, sasl, secured
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_PELTON = ("pelton",)
_ALICE = ("sasl.mechanism=PLAIN", "sasl.username=alice", f"sasl.password={secured.password('alice')}")
_LOGIN = [f"--command-property={each}" for each in ("security.protocol=SASL_PLAINTEXT", *_ALICE)]
# Records each request that changes the cluster at the moment when the page sends it.
_RECORD_CHANGES = """{
  const original = fetch;
  window.changes = [];
  window.fetch = (url, options) => {
    if (/produce|create_topic/.test(url) || options.body.get("execute") === "true") changes.push(url.slice(4));
    return original(url, options);
  };
}"""
_DIALOG_ROWS = '[...document.querySelectorAll("dialog tbody tr")].map((row) => [...row.cells].map((c) => c.innerText))'


def _go(page, address):
    page.tab.evaluate(f"location.hash = {json.dumps(address)}")


def _button(text):
    return f'[...document.querySelectorAll("dialog button")].find((node) => node.textContent === {json.dumps(text)})'


def _enter(page, event="keyDown", repeat=False):
    key = {"key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r" if event == "keyDown" else ""}
    page.tab.call("Input.dispatchKeyEvent", type=event, autoRepeat=repeat, **key)


def _hold_enter(page, until=""):
    """Holds the key until the dialog has the text, and for some repetitions more."""
    _enter(page)
    await_that(lambda: _enter(page, repeat=True) or until in page.text("dialog"), f"the dialog lacks {until!r}")
    for _ in range(5):
        _enter(page, repeat=True)
    _enter(page, "keyUp")


def _click(page, text, number=1):
    """Clicks a button with the mouse. The number 2 is the second click of a double click."""
    x, y = page.tab.evaluate(f"""{{
      const box = {_button(text)}.getBoundingClientRect();
      [box.x + box.width / 2, box.y + box.height / 2];
    }}""")
    for event in ("mousePressed", "mouseReleased"):
        page.tab.call("Input.dispatchMouseEvent", type=event, x=x, y=y, button="left", clickCount=number)


def _expect_changes(page, wanted, action):
    expect_equal(page.tab.evaluate("changes.splice(0)"), wanted, f"changes after {action}")


def _preview(page, beginning, **fields):
    for name, value in fields.items():
        page.fill(f"dialog [name={name}]", value)
    page.follow("Preview")
    page.await_texts("Nothing has changed yet.", selector="dialog [role=status]:not([hidden])")
    shown = page.text("dialog [role=status]")
    expect(shown.startswith(beginning), f"the preview is {shown[:300]!r}")
    return shown


@case(brokers=_PELTON)
def only_a_separate_action_commits(context):
    topic = Topic(context.shared(), context.topic("orders"))
    topic.fill(1, 40)
    topic.commit(topic.name, {0: 10})
    with _opened(context, topic.broker, "--allow-writes") as (page, site):
        page.await_texts("Brokers up")
        page.tab.evaluate(_RECORD_CHANGES)
        _go(page, f"#groups?name={topic.name}")
        page.follow("Reset offsets")
        for _ in range(2):
            _hold_enter(page, "Nothing has changed yet.")
        page.await_texts("Nothing has changed yet.", selector="dialog [role=status]:not([hidden])")
        _expect_changes(page, [], "Enter in a field")
        _click(page, "Commit", 2)
        _expect_changes(page, [], "a double click that began on Preview")
        page.fill("dialog [name=partition]", "0")
        expect(page.tab.evaluate(f"{_button('Commit')}.hidden"), "values without a preview can be committed")
        _preview(page, "0 records will be skipped, and 10 will be read again.")
        page.tab.evaluate(f"{_button('Commit')}.focus()")
        _hold_enter(page, "Committed")
        _expect_changes(page, ["reset_offsets"], "Enter on Commit")
        expect_equal(site.rows("offsets", "committed", group=topic.name), [(0,)], "offsets")

        for address, opener, action, route, outcome in (
            (f"#topics?name={topic.name}", "Produce a record", "Produce", "produce", "Wrote offset 40"),
            ("#topics", "Create topic", "Create", "create_topic", "Created the topic"),
        ):
            _go(page, address)
            page.follow(opener)
            page.tab.call("Input.insertText", text=f"new-{topic.name}")
            _hold_enter(page)
            _expect_changes(page, [], f"Enter in the first field of {opener}")
            _click(page, action)
            page.await_texts(outcome, selector="dialog")
            _click(page, action, 2)
            _expect_changes(page, [route], f"a double click on {action}")
            page.tab.evaluate(f"{_button(action)}.focus()")
            _hold_enter(page, "Wrote offset 41" if route == "produce" else "already exists")
            _expect_changes(page, [route], f"Enter on {action}")


@case(brokers=_PELTON)
def reset_preview(context):
    """The preview counts only records that exist, and warns only of an offset that the user has entered."""
    topic = Topic(context.shared(), context.topic("orders"), 3)
    topic.fill(3, 40)
    topic.commit(topic.name, {0: 2, 1: 30})
    with Connection(topic.broker.port) as connection:
        deletion = {"Name": topic.name, "Partitions": [{"PartitionIndex": 0, "Offset": 5}]}
        connection.call("DeleteRecords", 2, {"Topics": [deletion], "TimeoutMs": 60_000})
    with _opened(context, topic.broker, "--allow-writes") as (page, _):
        page.await_texts("Brokers up")
        _go(page, f"#groups?name={topic.name}")
        page.follow("Reset offsets")
        for target, counts in {"start": (0, 30), "end": (45, 0)}.items():
            beginning = f"{counts[0]} records will be skipped, and {counts[1]} will be read again."
            expect("outside" not in _preview(page, beginning, **{"from": target}), f"a warning for the {target}")
        shown = _preview(page, "45 records", **{"from": "offset", "offset": "41"})
        expect("outside the log in 3 partitions" in shown, shown)
        _preview(page, "15 records will be skipped, and 10 will be read again.", offset="20")
        rows = [
            ["0", "2", "20", "Skips 15"],
            ["1", "30", "20", "Reads 10 again"],
            ["2", "\u2013", "20", "First commit"],
        ]
        expect_equal(page.tab.evaluate(_DIALOG_ROWS), rows, "the table")
        page.check_dialog("console-preview", "after 20 records in 1 partition without a committed offset")


@case(long=True, brokers=_PELTON)
def reset_preview_of_many_partitions(context):
    topic = Topic(context.own(), "orders", 2000)
    for partition in range(1990, 2000):
        topic.write([(None, b"")] * partition, partition)
    topic.commit("billing", dict.fromkeys(range(2000), 0))
    with _opened(context, topic.broker, "--allow-writes") as (page, _):
        page.await_texts("Brokers up")
        _go(page, "#groups?name=billing")
        page.follow("Reset offsets")
        _preview(page, "19,945 records will be skipped, and 0 will be read again.", **{"from": "end"})
        shown = [int(row[0]) for row in page.tab.evaluate(_DIALOG_ROWS)]
        expect_equal(shown, list(range(1999, 1991, -1)), "the partitions in the table")
        page.await_texts("8 of 2,000 partitions", selector="dialog")
        page.check("console-preview-many")
        _click(page, "Commit")  # The button is visible without scrolling.
        page.await_texts("Committed", selector="dialog")


def _await_health(page, label):
    await_equal(lambda: page.text("#health"), label, "the health")


@case(brokers=_PELTON)
def broker_hangs_and_stops(context):
    """Only the probe reports "No broker responds", so the notice has not waited for a survey to time out."""
    broker = context.own()
    with _opened(context, broker) as (page, _):
        _await_health(page, "Healthy")
        os.kill(broker.pid, signal.SIGSTOP)
        try:
            page.await_texts("No broker responds", selector="#notices")
            _await_health(page, "Unavailable")
        finally:
            os.kill(broker.pid, signal.SIGCONT)
        _await_health(page, "Healthy")
        broker.stop()
        page.await_texts("No broker responds", selector="#notices")
        page.check("console-stopped")


@case(brokers=_PELTON)
def a_denied_probe_is_a_response(context):
    server = secured.Secured(context.own_unstarted(), mechanisms=(sasl.PLAIN,), authorizer=True).start()
    with console.started(server.bootstrap, *_LOGIN) as site:
        site.get("overview")
        await_equal(lambda: site.call("probe"), {"probed": 1, "silent": []}, "the probe")


@case(long=True, brokers=_PELTON)
def login_and_offline_partition(context):
    """The console logs in to two brokers. It names one that hangs, and shows the partition that is lost with it."""
    cluster = own_cluster(context, 2, start=False, session_ms=60_000)
    ports = {node: processes.free_port() for node in cluster.brokers.values()}
    for node, port in ports.items():
        listeners = f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://{processes.LOOPBACK}:{port}"
        node.overrides |= secured.login_settings("SASL_PLAINTEXT", (sasl.PLAIN,)) | {
            "listeners": listeners,
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": sasl.PLAIN,
        }
    cluster.start().create_topic("split", [[1], [2]])
    cluster.produce("split", [b"still readable"])
    bootstrap = ",".join(f"{processes.LOOPBACK}:{port}" for port in ports.values())
    with _opened(context, types.SimpleNamespace(bootstrap=bootstrap), "--allow-writes", *_LOGIN) as (page, _):
        _await_health(page, "Healthy")
        page.await_texts(*bootstrap.split(","))
        cluster.brokers[2].pause()
        page.await_texts("Broker 2 does not respond.", selector="#notices")
        cluster.brokers[2].resume()
        _await_health(page, "Healthy")
        cluster.brokers[2].stop()
        page.await_texts("Broker 2 is down", "1 partition is offline.", selector="#notices")
        _await_health(page, "Degraded")
        page.await_texts("split", "offline", selector="section:last-child tbody")
        page.await_texts("down", selector="section:first-of-type tbody")
        page.check("console-offline", "partitions are offline")
        _go(page, "#topics?name=split")
        page.await_texts("still readable", "Offline partitions are missing: 1.", selector=".records")
        page.check("console-offline-records")
        page.follow("Produce a record")
        page.fill("dialog [name=partition]", "0")
        page.follow("Produce")
        page.await_texts("Wrote offset 1 of partition 0.", selector="dialog")
        expect(secured.password("alice") not in page.text("html"), "the page shows the password")
