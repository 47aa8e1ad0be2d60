"""The pytest options, hooks and fixtures that all suites share."""

import argparse
import os
import shutil
import tempfile
import traceback
from pathlib import Path

import pytest

from tests.e2e.case import Skip
from tests.runner import cases, deadline
from tests.runner.record import Record
from tests.runner.report import Report
from tests.support import processes, quick_run

_RECORD = pytest.StashKey()
_FAILED = pytest.StashKey()
_CPU_BEFORE = pytest.StashKey()


def count(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError("it must be at least 1")
    return int(text)


def pytest_addoption(parser):
    add = parser.getgroup("pelton").addoption
    add("--by-name", action="store_true", help="select cases by the names after the first path, and print a line each")
    add("--list", action="store_true", help="with --by-name, list the selected cases")
    add("--all", action="store_true", help="add the long cases")
    add("--quick", action="store_true", help="leave out the cases that need a large installation")
    add("--repeat", type=count, default=1, metavar="N", help="run each case N times")
    add("--continue", action="store_true", dest="resume", help="run only the cases that failed or have not run")
    add("--record", type=Path, metavar="FOLDER", help="where the results for --continue are kept")
    add("--deadline", type=count, metavar="SECONDS", help="fail a case that takes longer")
    add("--lanes", type=count, default=1, metavar="N", help="run cases in N processes")


def in_lane(config):
    return hasattr(config, "workerinput")


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config):
    """Lanes are the workers of pytest-xdist. Jobs start in the order of collection, and a dead lane ends the run."""
    option = config.option
    if option.by_name:
        config.args = config.args[:1]
    if option.lanes > 1 and not option.list:
        option.loadgroup = True
        if not in_lane(config):
            option.numprocesses, option.dist = option.lanes, "loadgroup"
            option.loadscopereorder, option.maxworkerrestart = False, "0"
    return (yield)


def pytest_configure(config):
    quick_run.enabled = config.option.quick
    config.stash[_RECORD] = Record(config)
    if in_lane(config):
        processes.die_with_parent()
    elif config.option.by_name:
        config.pluginmanager.register(Report(config, config.stash[_RECORD]), "pelton-report")


@pytest.fixture(autouse=True)
def _repetition():
    """--repeat parametrizes this fixture."""


def pytest_generate_tests(metafunc):
    if metafunc.config.option.repeat > 1:
        metafunc.parametrize("_repetition", range(metafunc.config.option.repeat), indirect=True)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config, items):
    problem = None
    try:
        items[:] = cases.select(items, config)
    except LookupError as error:
        items[:], problem = [], str(error)
    yield
    if not items:
        # Unlike an exception, a report reaches the main process from a lane.
        problem = problem or "the options exclude every selected case; --all --list shows the long cases too"
        config.hook.pytest_collectreport(report=pytest.CollectReport("selection", "failed", problem, []))
    for item in items:
        name = cases.name_of(item)
        item.user_properties.append(("name", name))
        if config.option.resume and (earlier := config.stash[_RECORD].find(name)):
            item.user_properties += earlier.items()
            item.add_marker(pytest.mark.skip(reason=f"passed at {earlier['passed_at']}"))
        elif not config.option.list and not config.option.collectonly:
            config.stash[_RECORD].forget(name)


def _cpu_seconds():
    """Counts this process and its children that have ended, so a running shared broker is not included."""
    return sum(os.times()[:4])


def _translate_skips(item):
    try:
        return (yield)
    except Skip as skip:
        pytest.skip(str(skip))
    except quick_run.LeftOut as need:
        item.user_properties.append(("left_out", str(need)))
        pytest.skip(f"the quick run leaves out what needs {need}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    item.stash[_CPU_BEFORE] = _cpu_seconds()
    return (yield from _translate_skips(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    with deadline.enforced(item):
        return (yield from _translate_skips(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    report.user_properties.append(("cpu", _cpu_seconds() - item.stash[_CPU_BEFORE]))
    if report.failed and call.excinfo:
        if not failed(item):
            report.user_properties.append(("error", call.excinfo.exconly().splitlines()[0][:200]))
        item.stash[_FAILED] = item.session.stash[_FAILED] = True
        entries = traceback.format_exception(call.excinfo.value)
        foreign = ("/_pytest/", "/pluggy/", __file__)
        report.longrepr = "".join(e for e in entries if not any(part in e.partition("\n")[0] for part in foreign))
    return report


def failed(node):
    """Returns whether a case has failed, or for the session, whether any case of this lane has."""
    return node.stash.get(_FAILED, False)


def _folder_of(node):
    """Some cases evict pages, which is impossible where /tmp is a tmpfs."""
    folder = Path(tempfile.mkdtemp(prefix="pelton-test-", dir=os.environ.get("TMPDIR", "/var/tmp")))
    yield folder
    if failed(node):
        print(f"The files are in {folder}.")
    else:
        shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def work_dir(request):
    """A folder for one case. It is kept if the case fails."""
    yield from _folder_of(request.node)


@pytest.fixture(scope="session")
def lane_dir(request):
    """A folder for all cases of this process. It is kept if one of them fails."""
    yield from _folder_of(request.node)
