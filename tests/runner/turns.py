"""Selects the steps that tools/test --ci leaves out. As a program, it prints "STEP: left out: REASON" for each.

usage: python3 -m tests.runner.turns SHARE

Each step in STEPS runs when the current change touches one of its paths, and otherwise with every fifth share. The unit
tests under ASan only take turns, because most changes touch most modules and their build is the largest cost of a run.
"""

import sys
import time
from collections.abc import Sequence

from tests.support import processes
from tools.checks import changes

# This divides the number of shares, so that the interval stays the same when the shares start over.
INTERVAL = 5

# A path stands for all paths that begin with it.
_EVERY_STEP = ("tools/test", "tools/install_packages", "tests/runner/")
_GUEST = ("tests/ktls_vm/", "reactor/linux/", "reactor/uring/")
_TLS = ("reactor/tls/", "reactor/net/", "reactor/epoll/", "broker/security/tls/", "broker/network/net/")
_DURABILITY = ("storage/file/", "storage/segment/", "storage/journal/", "storage/log/", "storage/dir/")
_PACKAGED = ("meson.build", "tools/package/", "tools/tarball", "tools/resolve_trace")
_DISTRIBUTION = (*_PACKAGED, "broker/server/crash/", "broker/server/startup/", "broker/server/service/")
_LIBRARY = ("client/include/", "client/meson.build", "docs/client.md", "docs/consumer.md")
STEPS = {
    "guest tls": (*_GUEST, *_TLS),
    "guest storage": (*_GUEST, *_DURABILITY),
    "package": (*_DISTRIBUTION, *_LIBRARY, "tools/deb", "tests/package/"),
    "container": (*_DISTRIBUTION, "Containerfile", "tools/image", "tests/container/"),
    # No Pelton broker takes part in this step.
    "library against kafka": ("client/", "proto/", "tools/cli/", "tests/client/", "tests/e2e/cases/library/"),
    "chart": ("meson.build", "tools/deploy/", "tools/monitoring/", "tools/package/image/", "tests/kubernetes/"),
    "smoke on epoll": ("reactor/", "broker/network/"),
    "benchmark programs": ("bench/load/", "bench/micro/", "bench/guest/", "tests/unit/bench/", "reactor/", "client/"),
    "installed library": (*_LIBRARY, "meson.build", "client/", "tests/library/"),
}
ASAN_STEPS = tuple(f"{module} under asan" for module in ("storage", "broker", "core", "client", "cli"))


def asan_left_out(share: int) -> dict[str, int]:
    """Like left_out(), for the unit tests under ASan."""
    return {name: wait for turn, name in enumerate(ASAN_STEPS) if (wait := (turn - share) % INTERVAL)}


def left_out(changed: Sequence[str], share: int) -> dict[str, int]:
    """Returns the steps that do not run, each with the number of changes until its turn."""
    waits = {name: (turn - share) % INTERVAL for turn, name in enumerate(STEPS)}
    return {
        name: wait
        for name, wait in waits.items()
        if wait and not any(path.startswith((*_EVERY_STEP, *STEPS[name])) for path in changed)
    }


if __name__ == "__main__":
    current = changes.paths(changes.history(processes.ROOT, int(time.time()))[-1:])
    for step, wait in left_out(current, int(sys.argv[1])).items():
        print(f"{step}: left out: the change touches none of its paths; changes until its turn: {wait}")
    for step, wait in asan_left_out(int(sys.argv[1])).items():
        print(f"{step}: left out: the modules take turns; changes until its turn: {wait}")
