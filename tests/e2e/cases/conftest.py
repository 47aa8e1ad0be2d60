"""Collects the functions that @case marks, selects and orders them, and gives them their context."""

import contextlib
import inspect
import os

import pytest

from tests.e2e.case import Context
from tests.runner import cases, deadline, plugin
from tests.support import brokers, cluster, kafka_tools, resident_tools, sanitizer_reports

# The cases that call this function form one job, so that the shared cluster starts once.
_CLUSTER = cluster.shared_cluster.__name__
# The cases of each of these jobs share expensive state, so they run in one lane.
_ONE_LANE = ("matrix", _CLUSTER)
# These jobs are the longest. They start first, so that no lane is left working alone at the end of a run.
_START_FIRST = (
    *("cluster_random", "cluster_migration", "cluster_proof", _CLUSTER, "matrix", "frameworks", "exactly_once"),
    *("session_slots", "tls_certificates", "tls_read_path", "transactions", "tools_options", "bad_disk"),
)


def setting(text):
    key, value = text.split("=", 1)
    return key, value


def pytest_addoption(parser):
    add = parser.getgroup("pelton").addoption
    add("--broker", choices=["pelton", "kafka"], default="pelton")
    add("--backend", choices=["auto", "io_uring", "epoll"])
    add("--override", type=setting, action="append", default=[], metavar="key=value")
    add("--smoke", action="store_true")
    add("--long", action="store_true")


def pytest_sessionstart(session):
    option = session.config.option
    if option.broker == "pelton" and not (option.list or option.collectonly or brokers.pelton_binary().exists()):
        raise pytest.UsageError(f"{brokers.pelton_binary()} does not exist: build it, or set PELTON_BIN")


def _label(case):
    if case.heavy:
        return f" (heavy: {case.heavy})"
    return " (smoke)" if case.smoke else " (long)" if case.long else ""


def pytest_pycollect_makeitem(collector, name, obj):
    if not getattr(obj, "is_case", False) or obj.__module__ != collector.obj.__name__:
        return []
    file, repeat = collector.path.stem, collector.config.option.repeat
    job = _CLUSTER if inspect.isfunction(obj) and _CLUSTER in obj.__code__.co_names else file

    @pytest.mark.case(f"{file}.{name}", aliases=[collector.path.parent.name], label=_label(obj))
    def run(context):
        obj(context)
        context.expect_no_cluster_crash()
        assert not context.shared_died(), "the shared broker died"

    run.case, run.job = obj, job
    if obj.long:
        pytest.mark.deadline(deadline.LONG_SECONDS)(run)
    if job in _ONE_LANE:
        pytest.mark.xdist_group(job)(run)
    names = [name] if repeat == 1 else [f"{name}[{number}]" for number in range(repeat)]
    return [pytest.Function.from_parent(collector, name=each, callobj=run) for each in names]


def _wanted(item):
    option, case, name = item.config.option, item.obj.case, cases.name_of(item)
    if option.broker not in case.brokers or (option.smoke and not case.smoke):
        return False
    if option.long:
        return case.long and not case.heavy
    path = name.replace(".", ".py::")
    named = any(argument == name or argument.endswith(path) for argument in option.file_or_dir)
    return option.all or not case.long or named


def pytest_collection_modifyitems(config, items):
    files = {item.path for item in items}
    assert len({file.stem for file in files}) == len(files), "two folders have a case file of the same name"
    first = _START_FIRST if config.option.lanes > 1 and not config.option.list else _ONE_LANE
    rank = {job: index for index, job in enumerate(first)}
    items[:] = sorted(filter(_wanted, items), key=lambda item: rank.get(item.obj.job, len(rank)))


@pytest.fixture(scope="session")
def lane(pytestconfig, lane_dir):
    option = pytestconfig.option
    if option.backend:
        os.environ[brokers.BACKEND_VARIABLE] = option.backend
    sanitizer_reports.collect_in(lane_dir)
    context = Context(option.broker, lane_dir, dict(option.override), option.all)
    # Apache Kafka applies a change a moment after its response, and resident tools would be quick enough to see that.
    tools = resident_tools.enabled(lane_dir / "tools") if context.kind == "pelton" else contextlib.nullcontext()
    with context.running(), tools:
        yield context
        try:
            if context.kind == "pelton":
                context.stop_shared()  # LeakSanitizer checks a process only when it exits.
        finally:
            sanitizer_reports.expect_none(lane_dir)


@pytest.fixture
def context(request, lane):
    if request.function.job != _CLUSTER:
        lane.end_shared_cluster()
    yield lane
    failed = plugin.failed(request.node)
    logs = lane.end_case(failed)
    if failed and kafka_tools.resident:
        kafka_tools.resident.close()  # The deadline may have killed the JVM, or interrupted a call.
    print(*lane.take_notes(), *([logs, f"The files are in {lane.work_dir}."] if failed else []), sep="\n")
    sanitizer_reports.expect_none(lane.work_dir)
