"""Gives pytest one item for each script, which compares the script's two transcripts."""

import tempfile
import time
from pathlib import Path

import pytest

from tests.e2e.compare import jobs, known, transcript_cache
from tests.e2e.compare.broker_pair import BrokerPair
from tests.e2e.compare.masking import Masks, Pairs, differences
from tests.runner import cases, plugin
from tests.support import kafka_codec, quick_run
from tests.support.connection import Connection

# They are taken at import, so that an edit during the run cannot store old transcripts under a new key.
_FINGERPRINTS = {name: transcript_cache.fingerprint(script) for name, script in jobs.SCRIPTS.items()}
# Some clients look for Produce v0 before they use any version. Both brokers advertise these and reject them.
_ONLY_ADVERTISED = {("Produce", version) for version in range(3)}


@pytest.fixture(scope="session")
def running():
    """The pair of brokers of this lane's current job, by the job's position."""
    pairs = {}
    yield pairs
    for pair in pairs.values():
        pair.close()


@pytest.fixture
def pair(request, running, lane_dir):
    option, position = request.config.option, jobs.position(request.node)
    kinds = (option.left, option.right)
    if "kafka" in kinds:
        quick_run.needs("a JVM")
    # --continue marks the scripts that have passed as skipped.
    items = [item for item in request.session.items if not item.get_closest_marker("skip")]
    names = [cases.name_of(item) for item in items if jobs.position(item) == position]
    if position not in running:
        running[position] = BrokerPair(kinds, {name: _FINGERPRINTS[name] for name in names}, use_cache=not option.all)
        running[position].start(Path(tempfile.mkdtemp(prefix=f"{names[0]}-", dir=lane_dir)))
    yield running[position]
    if plugin.failed(request.node):
        print(*(f"The log of {broker.name} is {broker.log_file}." for broker in running[position].brokers), sep="\n")
    if cases.name_of(request.node) == names[-1]:
        running.pop(position).close()


def _served(broker):
    with Connection(broker.port) as connection:
        response = connection.call("ApiVersions", 3, {"ClientSoftwareName": "compare", "ClientSoftwareVersion": "1"})
    names = {kafka_codec.api_key(api): api for api, kind in kafka_codec.schemas() if kind == "request"}
    return {
        (names[row["ApiKey"]], version)
        for row in response["ApiKeys"]
        for version in range(row["MinVersion"], row["MaxVersion"] + 1)
    } - _ONLY_ADVERTISED


def _compare(left, right, entries, log):
    """Returns the unexplained differences, and for each known difference the entries that explain it."""
    problems, explained, pairs = [], [], Pairs()
    left_masks, right_masks = Masks(left.topic_names), Masks(right.topic_names)
    for (label, api, version, response), (right_label, *_, right_response) in zip(
        left.steps, right.steps, strict=False
    ):
        if label != right_label:
            problems.append(f"{label}: the other side is at {right_label}")
            break
        step = f"{label} {api} v{version}" if api else label
        masked = left_masks.mask("", response)
        for path, one, other in differences(masked, right_masks.mask("", right_response), pairs):
            text = f"{step}: {path}: {left.broker} {one!r:.200}, {right.broker} {other!r:.200}"
            if found := [entry for entry in entries if known.explains(entry, label, path, other)]:
                explained.append(found)
                log("known:", text)
            else:
                problems.append(text)
        log(f"{step}:", masked)
    for side in (left, right):
        if side.error:
            problems.append(f"the script failed on {side.broker} after {len(side.steps)} steps:\n{side.error}")
    if len(left.steps) != len(right.steps):
        problems.append(f"{left.broker} has {len(left.steps)} steps, and {right.broker} has {len(right.steps)}")
    return problems, explained


def _parameter(name):
    return pytest.param(name, marks=[pytest.mark.case(name), pytest.mark.xdist_group(jobs.job_of(name))])


@pytest.mark.parametrize("name", [_parameter(name) for name in jobs.SCRIPTS])
def test_case(name, pair, request):
    option = request.config.option
    assert not pair.deaths(), "before this script, " + "\n".join(pair.deaths())
    served = _served(pair.brokers[-1]) if option.right == "pelton" else ()
    left, right = pair.transcripts(name)
    problems, explained = _compare(left, right, known.of_script(name), print if option.print_steps else lambda *_: None)
    request.node.user_properties += {
        "served": [f"{api} v{version}" for api, version in served],
        "requested": [f"{api} v{version}" for api, version in left.answered & right.answered],
        "known_used": sorted({str(entry) for entries in explained for entry in entries}),
        "cached_at": time.strftime("%F %R", time.localtime(left.recorded_at)) if pair.cached else None,
    }.items()
    source = ", against cached responses" if pair.cached else ""
    print(f"{len(left.steps)} steps, {len(explained)} known differences{source}")
    problems = pair.deaths() + problems
    assert not problems, "\n".join(problems)
    pair.mark_passed(name, left)
