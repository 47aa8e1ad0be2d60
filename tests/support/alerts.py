"""Evaluates the shipped alerts with promtool on real scrapes, which it stretches from seconds to over an hour.

Prometheus sees the first scrape for 20 minutes, and each further scrape one minute after the previous one. The state of
the last scrape then lasts for 70 minutes: counters and offsets continue at their rate between the last two scrapes, and
the other gauges keep their value.
"""

import dataclasses
import json
import pathlib
import re
import shutil
import tempfile
import time

from tests.e2e.case import Skip, expect, expect_equal
from tests.support import metrics, processes

RULES = processes.ROOT / "tools/monitoring/alerts.yml"
# A busy or full test machine raises these alerts with good reason, because one delay between two scrapes recurs.
MACHINE_ALERTS = {"PeltonEventLoopStalls", "PeltonSlowRequests", "PeltonDiskAlmostFull"}
_DELAYS = {"PeltonEventLoopStalls": "pelton_loop_stalls_total", "PeltonSlowRequests": "pelton_slow_requests_total"}
_QUIET_ATTEMPTS = 4
_MINUTES_BEFORE = 20
_MINUTES_AFTER = 70  # The longest `for` of a rule is 1 hour.
_NO_PROMTOOL = "promtool is not installed (package prometheus)"


@dataclasses.dataclass(frozen=True)
class Page:
    """The /metrics page of a broker at a Unix time. The text is None if the broker did not respond."""

    text: str | None
    time: float


def scrape(*brokers):
    """Returns {instance: Page} for the brokers of one job."""
    pages = {}
    for broker in brokers:
        try:
            text = metrics.text(broker)
        except OSError:
            text = None
        pages[f"{processes.LOOPBACK}:{metrics.port(broker)}"] = Page(text, time.time())
    return pages


def names():
    """Returns the names of all shipped alerts."""
    return set(re.findall(r"- alert: (\w+)", RULES.read_text()))


def firing(*scrapes, once=False, moving=()):
    """Returns the names of the alerts that fire at some time from the last of the scrapes on.

    With `once`, the events between the scrapes do not recur, so counters and offsets keep their last value. `moving`
    names further gauges that continue at their observed rate, such as the age of something that never ends.
    """
    if shutil.which("promtool") is None:
        raise Skip(_NO_PROMTOOL)
    families = set(re.findall(r"\w+", RULES.read_text()))
    series = []
    for instance in scrapes[-1]:
        pages = [each[instance] for each in scrapes]
        series += _input_series(instance, pages, families, once, moving)
    query = {
        "expr": f'count by (alertname) (count_over_time(ALERTS{{alertstate="firing"}}[{_MINUTES_AFTER}m30s]))',
        "eval_time": f"{_MINUTES_BEFORE + len(scrapes) - 1 + _MINUTES_AFTER}m",
        "exp_samples": [],
    }
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [query]}
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "test.yml"
        path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}, ensure_ascii=False))
        done = processes.run(["promtool", "test", "rules", path], timeout=300, check=False)
    # promtool prints the result of a query only if it differs from the expected one, which is empty here.
    output = done.stdout + done.stderr
    found = set(re.findall(r'alertname="(\w+)"', output.partition(" got:")[2]))
    expect(found or done.returncode == 0, f"promtool failed: {output[-2000:]}")
    return found


def expect_firing(wanted, *scrapes, **options):
    """Checks that an alert, or each of a list, fires. Without promtool it prints the reason, and the case continues."""
    if not _has_promtool():
        return
    found = firing(*scrapes, **options)
    silent = {wanted} - found if isinstance(wanted, str) else set(wanted) - found
    expect(not silent, f"{sorted(silent)} did not fire; the firing alerts are {sorted(found)}")


def expect_quiet(work, *brokers, seconds=1):
    """Calls work() repeatedly, and checks that no alert fires on two scrapes that are `seconds` apart.

    It measures again if the machine has delayed a broker. If that happens each time, or if the machine's disk is almost
    full, it prints which of MACHINE_ALERTS it ignores. It returns the two scrapes.
    """
    for _ in range(_QUIET_ATTEMPTS):
        work()
        first, end = scrape(*brokers), time.monotonic() + seconds
        work()
        while time.monotonic() < end:
            work()
        last = scrape(*brokers)
        ignored = {alert for alert, name in _DELAYS.items() if total(last, name) > total(first, name)}
        if not ignored:
            break
    if any(usage.free < 0.11 * usage.total for usage in (shutil.disk_usage(each.work_dir) for each in brokers)):
        ignored.add("PeltonDiskAlmostFull")
    if ignored:
        print(f"{sorted(ignored)} may fire, because the machine is busy or its disk is full.")
    if _has_promtool():
        expect_equal(firing(first, last) - ignored, set(), "the alerts of a healthy state")
    return first, last


def total(pages, name):
    """Returns the sum of a family's samples in a scrape."""
    return sum(value for page in pages.values() for key, value in _samples(page, {name}).items() if key != "up")


def _has_promtool():
    if shutil.which("promtool") is None:
        print(f"Alerts are not checked, because {_NO_PROMTOOL}.")
        return False
    return True


def _samples(page, families):
    """Returns {series without the target's labels: value} for the families that the rules name."""
    if page.text is None:
        return {"up": 0.0}
    samples = {"up": 1.0}
    for line in page.text.splitlines():
        series, _, value = line.rpartition(" ")
        if series.partition("{")[0] in families:
            samples[series] = float(value)
    return samples


def _input_series(instance, pages, families, once, moving):
    samples = [_samples(page, families) for page in pages]
    seconds = pages[-1].time - pages[-2].time if len(pages) > 1 and pages[-2].text is not None and not once else 0
    # The clock of promtool starts at 0, so timestamps move with it.
    clock_start = pages[-1].time - 60 * (_MINUTES_BEFORE + len(pages) - 1)
    for series in dict.fromkeys(key for each in samples for key in each):
        # promtool's CPU time grows with the length of the labels, and a group's name may have 32 KiB.
        name, _, labels = re.sub(r"\w{1000,}", lambda long: str(hash(long[0])), series).partition("{")
        values = [each.get(series) for each in samples]
        if name.endswith("_timestamp_seconds"):
            values = [None if value is None else value - clock_start for value in values]
        step = 60 * _change(name, *values[-2:], moving) / seconds if seconds else 0
        target = f'job="pelton",instance="{instance}"'
        yield {"series": f"{name}{{{target}{',' + labels if labels else '}'}", "values": _notation(values, step)}


def _change(name, previous, last, moving):
    """Returns the part of the change between the last two scrapes that continues."""
    if last is None:
        return 0
    if name.endswith("_total"):  # A counter may appear with its first event, and a restart resets it.
        return last if previous is None or last < previous else last - previous
    if previous is None:
        return 0
    if name in moving:
        return last - previous
    return max(last - previous, 0) if name.endswith("_offset") else 0


def _notation(values, step):
    """Returns the values of a series, one for each minute, as promtool reads them. A falling gauge stops at 0."""
    first, last = values[0], values[-1]
    words = [f"_x{_MINUTES_BEFORE}" if first is None else f"{first:f}+0x{_MINUTES_BEFORE - 1}"]
    words += ["stale" if value is None else f"{value:f}" for value in values]
    if last is not None and step < 0:
        words += [f"{max(last + step * minute, 0):f}" for minute in range(1, _MINUTES_AFTER + 1)]
    elif last is not None:
        words.append(f"{last + step:f}+{step:f}x{_MINUTES_AFTER - 1}")
    return " ".join(words)
