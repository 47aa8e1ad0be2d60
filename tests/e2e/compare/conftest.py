"""The options of the comparison, the order of its scripts, and the checks that span them."""

import pytest

from tests.e2e.compare import jobs, known
from tests.runner import cases
from tests.support import brokers

_results = {}  # The properties of each item that compared its script, in this run or in the one that it continues.


def pytest_addoption(parser):
    add = parser.getgroup("pelton").addoption
    add("--left", choices=["kafka", "pelton"], default="kafka")
    add("--right", choices=["kafka", "pelton"], default="pelton")
    add("--print-steps", action="store_true")


def pytest_sessionstart(session):
    option = session.config.option
    needed = "pelton" in (option.left, option.right) and not (option.list or option.collectonly)
    if needed and not brokers.pelton_binary().exists():
        raise pytest.UsageError(f"{brokers.pelton_binary()} does not exist: build it, or set PELTON_BIN")


def pytest_collection_modifyitems(config, items):
    if not config.option.list:
        items.sort(key=lambda item: (jobs.position(item), cases.name_of(item)))


def pytest_runtest_logreport(report):
    properties = dict(report.user_properties)
    if "known_used" in properties:
        _results[report.nodeid] = properties


def _union(key):
    return {value for result in _results.values() for value in result[key]}


def pytest_sessionfinish(session):
    report, option = session.config.pluginmanager.get_plugin("pelton-report"), session.config.option
    if not report or not _results:
        return
    if cached := [result["cached_at"] for result in _results.values() if result["cached_at"]]:
        print(
            f"Apache Kafka's responses came from the cache for {len(cached)} of {len(_results)} scripts, "
            f"the oldest from {min(cached)}. --all queries a live broker."
        )
    if len(_results) < session.testscollected:
        print("The checks that span scripts did not run, because some scripts were not compared.")
        return
    names = {result["name"] for result in _results.values()}
    if names == set(jobs.SCRIPTS) and (missing := _union("served") - _union("requested")):
        report.add("failed", "served_versions", f": no script requests {', '.join(sorted(missing))}")
    if option.left != option.right and (stale := known.unused(names, _union("known_used"))):
        lines = "\n".join(f"known_differences:{entry.line}: {entry}" for entry in stale)
        report.add("failed", "known_differences", ": these entries no longer apply", lines)
