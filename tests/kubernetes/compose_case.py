"""Runs the cluster's Compose file with Docker Compose, against a Podman service inside the sandbox."""

import functools
import json
import pathlib
import urllib.request

from tests.e2e.case import expect_equal
from tests.kubernetes import images, programs
from tests.kubernetes.node import write
from tests.kubernetes.sandbox import LOGS, call, daemon, succeeds, until
from tests.support import processes

_INTERNAL = "broker-1:19092"
_SOCKET = pathlib.Path("/run/podman.sock")
_FILE = processes.ROOT / "tools/deploy/compose/compose.yaml"
_compose = functools.partial(call, "docker-compose", "--host", f"unix://{_SOCKET}", "--file", _FILE)


def _start_podman():
    config = f"""[containers]
        default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
        log_driver = "k8s-file"
        [network]
        network_backend = "netavark"
        [engine]
        cgroup_manager = "cgroupfs"
        events_logger = "file"
        helper_binaries_dir = ["{programs.runtimes()}/lib/podman"]
        runtime = "runc"
    """
    write("/etc/containers/containers.conf", config)
    storage = 'storage = {driver = "overlay", graphroot = "/var/lib/podman", runroot = "/run/podman"}'
    write("/etc/containers/storage.conf", storage)
    call("podman", "load", "--input", images.ARCHIVE)
    service = daemon("podman", "system", "service", f"unix://{_SOCKET}", time=0)
    until(_SOCKET.exists, "Podman")
    return service


def _up():
    _compose("up", "--detach")
    # Without systemd, Podman runs health checks only on request.
    for name in call("podman", "ps", "--all", "--format={{.Names}}").stdout.split():
        until(functools.partial(succeeds, "podman", "healthcheck", "run", name), f"{name} to become healthy")
    _compose("up", "--wait", "--no-recreate")
    _compose("exec", "-T", "broker-1", "pelton-cli", "cluster", "status", "--wait=300", "--bootstrap-server", _INTERNAL)


def _kcat(*arguments, **options):
    return call("kcat", "-b", "localhost:9092", "-m", 60, "-t", "greetings", *arguments, **options).stdout


def _cli_in_another_container(*arguments, **options):
    container = ["podman", "run", "--rm", "--interactive", "--network=pelton_default", images.PELTON]
    return call(*container, "pelton-cli", *arguments, "--bootstrap-server", _INTERNAL, **options).stdout


def compose():
    service = _start_podman()
    try:
        _up()
        _cli_in_another_container("topic", "create", "greetings", "--partitions", 3)
        for partition in range(3):
            _kcat("-P", "-p", partition, input="host\n")
            _cli_in_another_container("produce", "greetings", "--partition", partition, input="container\n")
            urllib.request.urlopen(f"http://localhost:{9404 + partition}/", timeout=60).close()
        partitions = json.loads(_kcat("-L", "-J"))["topics"][0]["partitions"]
        expect_equal([len(partition["replicas"]) for partition in partitions], [3, 3, 3], "replicas")
        _compose("kill", "broker-2")
        for partition in range(3):
            _kcat("-P", "-p", partition, "-Xenable.idempotence=true", input="two brokers\n")
        _compose("down")
        _up()
        for partition in range(3):
            expect_equal(_kcat("-C", "-c3", "-p", partition), "host\ncontainer\ntwo brokers\n", "records")
    finally:
        (LOGS / "compose.log").write_text(_compose("logs", check=False).stdout)
        _compose("down", "--volumes", "--timeout=0", check=False)
        service.kill()
