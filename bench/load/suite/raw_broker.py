"""Runs programs/raw_broker.cc behind the interface of a broker, so that a row samples it with the same code."""

import json
import pathlib
import shutil
import subprocess

from bench.load.suite import measure
from tests.support import brokers, processes


class RawBroker(brokers.Broker):
    """It starts at once, without topics. With a certificate it has two `tls_ports`, and the second never uses
    kernel TLS."""

    name = "raw"

    def __init__(self, work_dir: pathlib.Path, certificate: pathlib.Path | None = None) -> None:
        shutil.rmtree(work_dir, ignore_errors=True)
        super().__init__(work_dir)
        self.filled: dict[str, int] = {}
        command = [measure.PROGRAMS / "raw_broker", "--dir", self.data_dir]
        command += ["--tls-server", certificate] if certificate else []
        self._process = child = processes.spawn(command, stdout=subprocess.PIPE, text=True)
        with child.stdout:
            self.port, *self.tls_ports = json.loads(processes.read_line(child, 60))["ports"]
