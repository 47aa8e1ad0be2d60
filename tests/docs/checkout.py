"""A throwaway checkout in which the commands of a page run. Use it only after private_network.enter().

It has the real tools/run, tools/cluster and tools/kafka_perf, and the broker and the pelton-cli under test. Installing
and building do nothing, and build/data is its own."""

import contextlib
import http.client
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
import time

from tests.support import brokers, kafka_tools, processes, quick_run
from tests.support.built import built

_DEADLINE_S = 120


def http_get(path):
    """Returns the status and the body of a response from the broker's default metrics listener."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 9404, timeout=_DEADLINE_S)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


class Checkout:
    def __init__(self):
        self._root = pathlib.Path(tempfile.mkdtemp(prefix="pelton-docs-"))
        self._log = self._root / "broker.log"
        self._broker = None
        self._script("tools/install_packages", "true")
        self._script("tools/build", "true")
        for script in ("run", "cluster", "kafka_perf"):
            shutil.copy(processes.ROOT / "tools" / script, self._root / "tools")
        for tool in () if quick_run.enabled else kafka_tools.CLASSES:
            self._script(f"kafka-bin/{tool}.sh", f'exec {shlex.join(kafka_tools.command(tool))} "$@"')
        programs = {"broker/pelton": brokers.pelton_binary(), "tools/pelton-cli": built("tools/pelton-cli")}
        for target, program in programs.items():
            link = self._root / "build" / "release" / target
            link.parent.mkdir(parents=True)
            link.symlink_to(program)
        for package in ("tests", "proto"):
            (self._root / package).symlink_to(processes.ROOT / package)
        # The broker reads settings from the environment, and curl would use a proxy.
        self._environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("KAFKA_", "CLUSTER_ID", "PELTON_BIN", "PELTON_BUILD_DIR"))
            and not name.lower().endswith("_proxy")
        }
        self._environment["XDG_CONFIG_HOME"] = str(self._root / "user-config")
        self._environment["PATH"] = f"{self._root / 'kafka-bin'}:{os.environ['PATH']}"

    def __enter__(self):
        return self

    def __exit__(self, error_type, *_):
        try:
            if error_type is None:
                self._stop_broker()
        finally:
            if self._broker is not None:
                _kill(self._broker)
            if (self._root / "build" / "cluster").exists():
                self.run("tools/cluster down")
            shutil.rmtree(self._root)

    def run(self, command):
        """Runs a command to its end and returns its output. It must succeed."""
        process = self._spawn(command, subprocess.PIPE)
        try:
            output, _ = process.communicate(timeout=_DEADLINE_S)
        finally:
            _kill(process)
        assert process.returncode == 0, f"`{command}` exited with {process.returncode}\n{output}"
        return output

    def export_path(self, command):
        """Runs an `export PATH=...` command, and keeps its effect for the commands that follow."""
        self._environment["PATH"] = self.run(f'{command}; printf %s "$PATH"')

    def start_broker(self, command):
        """Stops the previous broker as Ctrl-C would, starts this one, and waits until it is ready."""
        self._stop_broker()
        with self._log.open("w") as log:
            self._broker = self._spawn(f"exec {command}", log)
        deadline = time.monotonic() + _DEADLINE_S
        while self._broker.poll() is None and time.monotonic() < deadline:
            with contextlib.suppress(ConnectionError):
                if http_get("/ready")[0] == http.HTTPStatus.OK:
                    return
            time.sleep(0.02)
        raise AssertionError(f"`{command}` did not become ready\n{self._log.read_text()}")

    def _stop_broker(self):
        if self._broker is not None:
            self._broker.send_signal(signal.SIGINT)
            code = self._broker.wait(_DEADLINE_S)
            assert code == 0, f"the broker exited with {code}\n{self._log.read_text()}"
            self._broker = None

    def _spawn(self, command, output):
        return subprocess.Popen(
            ["bash", "-o", "pipefail", "-c", command],
            cwd=self._root,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            text=True,
            process_group=0,
        )

    def _script(self, name, line):
        path = self._root / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"#!/bin/sh\n{line}\n")
        path.chmod(0o755)


def _kill(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
