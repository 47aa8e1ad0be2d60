"""tools/run on a terminal, in a tree whose tools/build only notes its arguments and waits for an order."""

import contextlib
import os
import pathlib
import pty
import shutil
import signal
import subprocess

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import brokers, processes, wire

_BUILD = """#!/bin/sh
cd "$(dirname "$0")/.."
echo "$*" >>builds
[ "$*" = "release tools/pelton-cli" ] || exit 0
echo $$ >builder.new && mv builder.new builder
for _ in $(seq 1200); do [ -s exit-code ] && exit "$(cat exit-code)"; sleep 0.1; done
"""
_STREAMS = ("stdin", "stdout", "stderr")
_BOTH = ["release broker/pelton tools/pelton-cli"]


class _Run:
    def __init__(self, context, cleanup, has_cli=False, redirected=None, by_script=False):
        self.tree = tree = context.folder("tree")
        for folder in ("tools", "build/release/broker", "build/release/tools"):
            (tree / folder).mkdir(parents=True)
        shutil.copy(processes.ROOT / "tools/run", tree / "tools")
        (tree / "tools/build").write_text(_BUILD)
        (tree / "tools/build").chmod(0o755)
        (tree / "build/release/broker/pelton").symlink_to(brokers.pelton_binary())
        if has_cli:
            (tree / "build/release/tools/pelton-cli").touch()
        self._screen, terminal = pty.openpty()
        self._shown = b""
        os.set_blocking(self._screen, False)
        for descriptor in (self._screen, terminal):
            cleanup.callback(os.close, descriptor)
        self.port = processes.free_port()
        settings = {"listeners": f"PLAINTEXT://127.0.0.1:{self.port}", "pelton.metrics.listener": ""}
        streams = {name: subprocess.DEVNULL if name == redirected else terminal for name in _STREAMS}
        command = [tree / "tools/run", *brokers.override_arguments(settings)]
        self.broker = cleanup.enter_context(processes.spawn(command, start_new_session=not by_script, **streams))
        cleanup.callback(self.broker.kill)
        self.await_broker()

    def await_broker(self):
        wire.wait_for_metadata(self.port, 60, lambda: self.shown() is not None and self.broker.poll() is None)

    def shown(self):
        with contextlib.suppress(BlockingIOError):
            self._shown += os.read(self._screen, 1 << 16)
        return self._shown.decode()

    def builds(self):
        return (self.tree / "builds").read_text().splitlines()

    def builder(self):
        await_that((self.tree / "builder").exists, "pelton-cli is not being built")
        return int((self.tree / "builder").read_text())


def _has_ended(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


@case(brokers=("pelton",))
def broker_serves_while_the_cli_is_built(context):
    for code, message in ((0, "pelton-cli is ready"), (1, "pelton-cli could not be built")):
        with contextlib.ExitStack() as cleanup:
            run = _Run(context, cleanup)
            expect_equal(os.getpriority(os.PRIO_PROCESS, run.builder()), 19, "the nice value of the build")
            expect_equal(run.builds(), ["release broker/pelton", "release tools/pelton-cli"], "the builds")
            expect(pathlib.Path(f"/proc/{run.broker.pid}/exe").samefile(brokers.pelton_binary()), "another process")
            expect_equal(os.sched_getscheduler(run.broker.pid), os.SCHED_OTHER, "the broker's scheduling policy")
            expect(message not in run.shown(), "the result is reported before the build has ended")
            (run.tree / "exit-code").write_text(str(code))
            await_that(lambda run=run, message=message: message in run.shown(), f"the terminal lacks: {message}")
            run.await_broker()


@case(brokers=("pelton",))
def build_ends_with_the_broker(context):
    for number, code in ((signal.SIGINT, 0), (signal.SIGTERM, 0), (signal.SIGKILL, -signal.SIGKILL)):
        with contextlib.ExitStack() as cleanup:
            run = _Run(context, cleanup)
            builder = run.builder()
            run.broker.send_signal(number)
            # The broker is a zombie until wait() collects it.
            await_that(lambda builder=builder: _has_ended(builder), f"the build continues after {number.name}")
            expect_equal(run.broker.wait(60), code, f"the exit code after {number.name}")


@case(brokers=("pelton",))
def scripts_and_later_runs_build_both_first(context):
    for options in (*({"redirected": name} for name in _STREAMS), {"by_script": True}, {"has_cli": True}):
        with contextlib.ExitStack() as cleanup:
            expect_equal(_Run(context, cleanup, **options).builds(), _BOTH, f"the builds with {options}")
