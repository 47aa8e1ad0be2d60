"""Prints one line per case and the totals, in the format that tools/test reads, and records the cases that pass."""

import collections
import textwrap

import pytest

from tests.runner import cases


class Report:
    """A pytest plugin in the main process. A case has one result, which covers its setup, call and teardown."""

    def __init__(self, config, record):
        self._config, self._record = config, record
        self._phases = collections.defaultdict(list)
        self._names = collections.defaultdict(list)
        self._earlier = []
        self._left_out = collections.Counter()

    def add(self, outcome, name, headline="", detail=""):
        """A suite may call this for a check that spans its cases."""
        self._names[outcome].append(name)
        print(f"{outcome:8}{name}{headline}\n{textwrap.indent(detail, '    ')}".rstrip(), flush=True)

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionstart(self):
        for name in ("terminalreporter", "terminaldistreporter"):
            self._config.pluginmanager.set_blocked(name)

    def pytest_collectreport(self, report):
        if report.failed:
            self.add("failed", report.nodeid, detail=report.longreprtext)

    def pytest_runtest_logreport(self, report):
        self._phases[report.nodeid].append(report)
        if report.when not in ("setup", "call"):  # The report of a lane that died has no phase.
            self._finish_case(self._phases.pop(report.nodeid))

    def _finish_case(self, phases):
        properties = dict(pair for phase in phases for pair in phase.user_properties)
        name = properties.get("name", phases[0].nodeid)
        cost = f" ({sum(phase.duration for phase in phases):.1f} s, CPU {properties.get('cpu', 0):.1f} s)"
        output = phases[-1].capstdout
        if failures := [phase.longreprtext for phase in phases if phase.failed]:
            detail = "\n".join([*failures, output + phases[-1].capstderr])
            self.add("failed", name, f"{cost}: {properties.get('error', 'its lane died')}", detail)
        elif "passed_at" in properties:
            self._names["passed"].append(name)
            self._earlier.append(properties["passed_at"])
        elif "left_out" in properties:
            self._left_out[properties["left_out"]] += 1
        elif skips := [phase.longrepr[2].removeprefix("Skipped: ") for phase in phases if phase.skipped]:
            self.add("skipped", name, cost, skips[0])
        else:
            self.add("passed", name, cost, output)
            if self._names["passed"].count(name) == self._config.option.repeat:
                self._record.add(name, properties)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_sessionfinish(self, session):
        yield
        if self._config.option.list or session.exitstatus == pytest.ExitCode.USAGE_ERROR:
            return
        if session.testscollected and (session.exitstatus == pytest.ExitCode.INTERRUPTED or session.shouldfail):
            print("The run stopped early. --continue runs what failed or has not run.")
        for need, count in sorted(self._left_out.items()):
            print(f"left out: {count} that need {need}")
        if self._earlier:
            print(f"taken from earlier runs: {len(self._earlier)} passed, the first at {min(self._earlier)}")
        if self._names["failed"]:
            print(f"failed: {', '.join(self._names['failed'])}")
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        elif not self._names["passed"] and not self._names["skipped"]:
            session.exitstatus = session.exitstatus or pytest.ExitCode.NO_TESTS_COLLECTED
        print(", ".join(f"{len(self._names[outcome])} {outcome}" for outcome in ("passed", "failed", "skipped")))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session):
        if not self._config.option.list:
            return None
        for item in session.items:
            print(cases.name_of(item) + cases.detail_of(item, "label", ""))
        return True
