"""Selects the steps that tools/test --ci leaves out or postpones. As a program, it prints one line for each:
"STEP: left out: REASON" or "STEP: postponed". The postponed steps are in the order in which they should run.

usage: python3 -m tests.runner.turns SHARE

Each step in STEPS runs when the current change touches one of its paths, and otherwise with every fifth share. The unit
tests under ASan are expensive to build, so only one module is certain to run, and the others need spare time.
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
ASAN_MODULES = {
    "storage": ("storage/", "tests/unit/storage/"),
    "broker": ("broker/", "tests/unit/broker/"),
    "core": ("reactor/", "proto/", "tests/unit/reactor/", "tests/unit/proto/"),
    "client": ("client/", "tests/unit/client/"),
    "cli": ("tools/cli/", "tests/unit/cli/"),
}


def asan_order(changed: Sequence[str], share: int) -> list[str]:
    """Returns the modules that the change touches, those with the most files first, and the module whose turn it is.

    A change can break the tests of a module that it does not touch, which is why the modules also take turns.
    """
    sources = [path for path in changed if not path.endswith(".md")]
    touched = {module: sum(path.startswith(paths) for path in sources) for module, paths in ASAN_MODULES.items()}
    waits = {module: (turn - share) % INTERVAL for turn, module in enumerate(ASAN_MODULES)}
    selected = [module for module in ASAN_MODULES if touched[module] or not waits[module]]
    return sorted(selected, key=lambda module: (-touched[module], waits[module]))


def left_out(changed: Sequence[str], share: int) -> dict[str, int]:
    """Returns the steps that do not run, each with the number of changes until its turn."""
    waits = {name: (turn - share) % INTERVAL for turn, name in enumerate(STEPS)}
    return {
        name: wait
        for name, wait in waits.items()
        if wait and not any(path.startswith((*_EVERY_STEP, *STEPS[name])) for path in changed)
    }


def report(changed: Sequence[str], share: int) -> list[str]:
    """Returns the lines that tools/test reads."""
    untouched = "left out: the change touches none of its paths"
    order = asan_order(changed, share)
    return [
        *(f"{step}: {untouched}; changes until its turn: {wait}" for step, wait in left_out(changed, share).items()),
        *(f"{module} under asan: {untouched}" for module in ASAN_MODULES if module not in order),
        *(f"{module} under asan: postponed" for module in order[1:]),
    ]


if __name__ == "__main__":
    current = changes.paths(changes.history(processes.ROOT, int(time.time()))[-1:])
    print("\n".join(report(current, int(sys.argv[1]))))
