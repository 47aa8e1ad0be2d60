"""Runs Kafka's perf tools in one long-lived JVM, so that no sample includes the start of a JVM."""

import pathlib
import subprocess

from bench.load.suite import client_programs, host
from tests.support import kafka_tools, processes


class WarmTools:
    """Owns a WarmTools.java process. `jit_share` is the JIT compiler's time as a share of the last run."""

    def __init__(self, work_dir: pathlib.Path) -> None:
        self._output = work_dir / "tool-output"
        command = client_programs.java_program("WarmTools")
        self._jvm = processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.jit_share = 0.0

    def run(self, name: str, *arguments: object, timeout: float = 180) -> str:
        """Returns the tool's standard output. A failure ends the JVM."""
        print(self._output, kafka_tools.CLASSES[name], *arguments, sep="\t", file=self._jvm.stdin, flush=True)
        try:
            self.jit_share = float(processes.read_line(self._jvm, timeout))
        except (AssertionError, ValueError) as problem:
            self.close()
            raise AssertionError(f"{name} failed or timed out:\n{self._output.read_text()[-2000:]}") from problem
        return self._output.read_text()

    def alive(self) -> bool:
        return self._jvm.poll() is None

    def cpu_seconds(self) -> float:
        return host.cpu_seconds(self._jvm.pid) if self.alive() else 0

    def close(self) -> None:
        self._jvm.kill()
        self._jvm.wait()
