"""The program itself: what it tells without a broker, a machine that does not let it start, and tools/run."""

import errno
import re
import shutil
import signal
import subprocess
import sys

from tests.e2e.case import case, expect, expect_equal
from tests.support import brokers, metrics, processes, status, wire
from tests.support.built import built
from tests.support.connection import Connection
from tests.support.known_log import KnownLog

# Runs its further arguments under a seccomp filter that answers io_uring_setup (425) with the error that the first one
# says, as container runtimes do.
_WITHOUT_IO_URING = """
import ctypes, os, struct, sys
refuse = 0x00050000 | int(sys.argv[1])
rules = struct.pack("HBBI" * 4, 0x20, 0, 0, 0, 0x15, 0, 1, 425, 0x06, 0, 0, refuse, 0x06, 0, 0, 0x7fff0000)
code = ctypes.create_string_buffer(rules, len(rules))
program = struct.pack("HxxxxxxP", 4, ctypes.addressof(code))
libc = ctypes.CDLL(None, use_errno=True)
assert libc.prctl(38, 1, 0, 0, 0) == 0 and libc.prctl(22, 2, program, 0, 0) == 0, os.strerror(ctypes.get_errno())
os.execv(sys.argv[2], sys.argv[2:])
"""
_IO_URING_ERRORS = ((errno.EPERM, "io_uring is forbidden", "io_uring_setup"),
                    (errno.ENOSYS, "io_uring is not available", "CONFIG_IO_URING"),
                    (errno.ENOMEM, "not enough memory for io_uring", "ulimit -l"))


@case(smoke=True, brokers=("pelton",))
def help_and_version(context):
    """--help names the arguments, --version the version; both end well and touch nothing."""
    folder = context.folder("command")
    told = processes.run([brokers.pelton_binary(), "--help"], timeout=20, cwd=folder).stdout
    expect("server.properties" in told and "--override" in told and "KAFKA_" in told, told)
    for part in ("PLAINTEXT://:9092", "pelton-data", "Example:", "Exit codes:"):
        expect(part in told, f"--help lacks {part}: {told}")
    told = processes.run([brokers.pelton_binary(), "--version"], timeout=20, cwd=folder).stdout
    expect(told.startswith("pelton ") and told.count("\n") == 1, told)
    expect_equal(list(folder.iterdir()), [], "files")


@case(brokers=("pelton",))
def version_and_commit(context):
    """--version adds the commit of a Git checkout. The metric and the status page have only the project's version."""
    number = re.search(r"^  version : '(.*)',", (processes.ROOT / "meson.build").read_text(), re.MULTILINE)[1]
    commit = r" \(commit [0-9a-f]{8,}(-dirty)?\)" if (processes.ROOT / ".git").exists() else ""
    for name, program in {"pelton": brokers.pelton_binary(), "pelton-cli": built("tools/pelton-cli")}.items():
        printed = processes.run([program, "--version"], timeout=20).stdout
        expect(re.fullmatch(f"{name} {re.escape(number)}{commit}\n", printed), printed)
    broker = context.own(metrics.listener())
    expect_equal(metrics.value(broker, "pelton_build_info", version=number), 1, "pelton_build_info")
    expect_equal(status.get(broker, "overview")["version"], number, "version on the status page")


@case(smoke=True, brokers=("pelton",))
def io_uring_forbidden(context):
    """With pelton.io.backend=io_uring, startup fails. One line says what forbids io_uring and how to allow it."""
    folder = context.folder("command")
    settings = {"log.dirs": folder / "data", "listeners": f"PLAINTEXT://127.0.0.1:{processes.free_port()}",
                "pelton.metrics.listener": "", "pelton.io.backend": "io_uring"}
    for error, why, remedy in _IO_URING_ERRORS:
        done = processes.run([sys.executable, "-c", _WITHOUT_IO_URING, error, brokers.pelton_binary(),
                              *brokers.override_arguments(settings)], check=False, timeout=20)
        expect_equal(done.returncode, 1, f"exit code: {done.stderr}")
        lines = (done.stdout + done.stderr).splitlines()
        expect(len(lines) == 1 and why in lines[0] and remedy in lines[0], lines)


@case(smoke=True, brokers=("pelton",))
def falls_back_to_epoll(context):
    """Without io_uring, `auto` serves clients on epoll after one warning. `epoll` does so without a warning."""
    for error, why, remedy in _IO_URING_ERRORS:
        warnings = _serve_without_io_uring(context, error, "auto")
        expect(len(warnings) == 1 and all(text in warnings[0] for text in ("Using epoll", why, remedy)), warnings)
    expect_equal(_serve_without_io_uring(context, errno.EPERM, "epoll"), [], "lines about io_uring")


def _serve_without_io_uring(context, error, backend):
    """Produces with a sync and fetches on both of two shards. Returns the log lines that mention io_uring."""
    broker = context.own_unstarted()
    broker.runner = (sys.executable, "-c", _WITHOUT_IO_URING, error)
    broker.start({"pelton.io.backend": backend, "pelton.shards": 2, "pelton.metrics.listener": ""})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("fallback", 2, {"flush.messages": 1})
        logs = [KnownLog(connection, topic_id, 3, partition) for partition in range(2)]
        response = connection.call("Fetch", 17, {"MaxWaitMs": 0, "MinBytes": 1, "SessionEpoch": -1, "Topics": [
            {"TopicId": topic_id, "Partitions": [
                {"Partition": log.partition, "FetchOffset": 0, "PartitionMaxBytes": 1 << 24} for log in logs]}]})
    fetched = {part["PartitionIndex"]: part["Records"] for part in response["Responses"][0]["Partitions"]}
    expect(all(fetched[log.partition] == log.stored for log in logs), "the fetched records differ")
    broker.stop()
    lines = broker.log_file.read_text().splitlines()
    expect(any(" ready in " in line and line.endswith(" using epoll") for line in lines), lines)
    return [line for line in lines if "io_uring" in line]


@case(smoke=True, brokers=("pelton",))
def too_few_descriptors(context):
    """One line says how many files the process may open, how many it needs, and where that is set."""
    folder = context.folder("command")
    settings = {"log.dirs": folder / "data", "listeners": f"PLAINTEXT://127.0.0.1:{processes.free_port()}",
                "pelton.metrics.listener": "", "pelton.shards": 2}
    done = processes.run(["prlimit", "--nofile=100:100", brokers.pelton_binary(),
                          *brokers.override_arguments(settings)], check=False, timeout=20)
    expect_equal(done.returncode, 1, f"exit code: {done.stderr}")
    lines = (done.stdout + done.stderr).splitlines()
    expect(len(lines) == 1 and "open file limit is 100," in lines[0] and "ulimit -n" in lines[0], lines)


@case(brokers=("pelton",))
def stop_right_after_the_first_answer(context):
    """It is a clean one, however little of the start is left to do."""
    broker = context.own()
    for _ in range(100):
        broker.stop()
        broker.start()


@case(smoke=True, brokers=("pelton",))
def tools_run(context):
    """tools/run keeps the data in its tree and hands its arguments to the broker. Here it stands in a tree of its own,
    where everything is installed and built: another build may be under way in ours."""
    tree = context.folder("tree")
    for folder in ("tools", "build/release/broker"):
        (tree / folder).mkdir(parents=True)
    shutil.copy(processes.ROOT / "tools/run", tree / "tools")
    for nothing_to_do in ("install_packages", "build"):
        (tree / "tools" / nothing_to_do).symlink_to(shutil.which("true"))
    (tree / "build/release/broker/pelton").symlink_to(brokers.pelton_binary())
    port = processes.free_port()
    overrides = brokers.override_arguments(
        {"listeners": f"PLAINTEXT://127.0.0.1:{port}", "pelton.metrics.listener": ""})
    (tree / "my.properties").write_text(f"log.dirs={tree}/my-data\n")
    for arguments, data in ((overrides, "build/data"), ([*overrides, tree / "my.properties"], "my-data")):
        broker = processes.spawn([tree / "tools/run", *arguments],
                                 stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wire.wait_for_metadata(port, 20, lambda: broker.poll() is None)
        expect((tree / data / "meta.properties").exists(), f"the data is not in {data}")
        broker.send_signal(signal.SIGTERM)
        expect_equal(broker.wait(60), 0, "exit code")
