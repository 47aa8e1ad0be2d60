"""A key that the last release knows gets no value that the release refuses.

Such a value would keep the release from starting, or would be stored and then ignored. A new behavior needs a new key.
"""

import contextlib
import re

from tests.compatibility import back_changes, interface
from tests.e2e.case import expect, expect_equal
from tests.support import brokers, processes, released
from tests.support.connection import Connection

RESOURCE_TYPES = {"broker": 4, "topic": 2, "group": 32, "client-metrics": 16}
_SETTINGS = {"pelton.metrics.listener": "", "pelton.shards": 2}
_NAME = "probe"
_SENTINELS = {-2, -1, 0, 1, 2**31 - 1, 2**31}
_WORDS = {"", "auto", "none", "true", "false"}


def key_rules(work_dir):
    """The tables give each released key the same type, range and choices as the release's tables."""
    before, now = back_changes.released_keys(work_dir), back_changes.keys(processes.ROOT)
    listed = {tuple(subject.split()[1:]) for subject in interface.read() if subject.startswith("config ")}
    # A listener's key has the rule of the key without the prefix.
    wanted = {key for key in listed if key[0] in RESOURCE_TYPES and not key[1].startswith("listener.name.")}
    expect_equal(sorted(wanted - now.keys()), [], "keys of interface.txt that were not found in the tables")
    changed = [
        f"{key.kind} key {key.name}: {key.rule} became {now[identity].rule if identity in now else 'nothing'}"
        for identity, key in before.items()
        if identity not in now or now[identity].rule != key.rule
    ]
    expect(not changed, f"a released key must keep its values, so add a new key instead: {'; '.join(changed)}")


def _is_free_text(key):
    return re.match(r"(any|not_empty|checked)\(k(String|List|Class|Password)\b", key.rule)


def _candidates(key, new_words):
    """Returns the default, the choices, the limits, and values that often get a special meaning."""
    values = {key.default} - {None}
    if re.search(r"\bk(Short|Int|Long|Double)\b", key.rule):
        limits = re.findall(r"(-?\d+)(?: << (\d+))?", key.rule.replace("'", ""))
        numbers = _SENTINELS | {int(number) << int(shift or 0) for number, shift in limits}
        return values | {*map(str, numbers), "auto"}
    return values | _WORDS | new_words | set(",".join(re.findall(r'"([\w,]+)"', key.rule)).split(","))


def _accepts_in_file(broker, key, value):
    broker.overrides = _SETTINGS | {key.name: value}
    return processes.run([*broker.command(), "--check-config"], timeout=60, check=False).returncode == 0


def _accepts_at_run_time(connection, key, value):
    name = "1" if key.kind == "broker" else _NAME
    change = {"Name": key.name, "ConfigOperation": 0, "Value": value}
    resource = {"ResourceType": RESOURCE_TYPES[key.kind], "ResourceName": name, "Configs": [change]}
    response = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource], "ValidateOnly": True})
    return response["Responses"][0]["ErrorCode"] == 0


def key_values(work_dir):
    """Both programs judge the same values, which also covers the rules outside the tables.

    The free text of a broker key can name a host or a file that the check would open, so it is not varied."""
    known, new_words = back_changes.released_keys(work_dir), back_changes.new_words(work_dir)
    keys = [key for identity, key in back_changes.keys(processes.ROOT).items() if identity in known]
    keys = [key for key in keys if key.kind != "broker" or not _is_free_text(key)]
    trials = [(key, value) for key in keys for value in sorted(_candidates(key, new_words))]
    binaries = (brokers.pelton_binary(), released.broker_binary())
    with contextlib.ExitStack() as stack:
        connections, unstarted = [], []
        for number, binary in enumerate(binaries):
            broker = stack.enter_context(contextlib.closing(brokers.Pelton(work_dir / f"running-{number}")))
            unstarted.append(brokers.Pelton(work_dir / f"unstarted-{number}"))
            broker.binary = unstarted[-1].binary = binary
            connections.append(stack.enter_context(Connection(broker.start(_SETTINGS).port)))
            connections[-1].create_topic(_NAME)
        dynamic = [(key, value) for key, value in trials if known[key.kind, key.name].dynamic]
        refused = _refused(_accepts_at_run_time, *connections, dynamic)
        refused += _refused(_accepts_in_file, *unstarted, [trial for trial in trials if trial[0].kind == "broker"])
    expect_equal(sorted(set(refused)), [], "values that only the last release refuses")


def _refused(accepts, current, release, trials):
    accepted = [(key, value) for key, value in trials if accepts(current, key, value)]
    expect(len(trials) / 4 < len(accepted) < len(trials), f"{len(accepted)} of {len(trials)} values were accepted")
    return [f"{key.kind} key {key.name}={value}" for key, value in accepted if not accepts(release, key, value)]
