"""pelton --check-config --test-disk, and directories or files of another user."""

import fcntl
import os
import re
import signal
import subprocess

from tests.e2e.case import Impossible, await_log, await_that, case, expect, expect_equal
from tests.support import processes
from tests.support.configured import configured
from tests.support.connection import Connection

_TEST_DISK = ("--check-config", "--brief", "--test-disk")
_USER = 54321


def _expect_line(done, code, pattern):
    found = re.search(pattern, done.stdout, re.MULTILINE)
    expect(done.returncode == code and found, f"{pattern}: {done.returncode}: {done.stdout[-2000:]}{done.stderr}")


def _names(folder):
    return sorted(folder.rglob("*"))


@case(brokers=("pelton",))
def disk_test(context):
    """A directory that does not exist yet is measured in its parent, and nothing remains."""
    broker = configured(context)
    broker.write(broker.base() + "log.dirs=new/data\n")
    before = _names(broker.work_dir)
    done = broker.run(*_TEST_DISK)
    for text in ("alone: +p50 ", "beside writeback: +p50 ", "beside a deletion: +p50 ", "expect this disk to add "):
        _expect_line(done, 0, f"^result +disk of new/data: {text}[0-9.]+ ms")
    _expect_line(done, 0, "^advice +disk of new/data: ")
    expect_equal(_names(broker.work_dir), before, "files")
    expect_equal(broker.run("--test-disk").returncode, 2, "the exit code without --check-config")


@case(brokers=("pelton",))
def disk_test_is_interrupted(context):
    broker = configured(context)
    broker.write(broker.base() + "log.dirs=data\n").data_dir.mkdir()
    for number in (signal.SIGINT, signal.SIGTERM):
        command = ["env", "--default-signal=INT", *broker.command(), *_TEST_DISK]
        test = processes.spawn(command, cwd=broker.work_dir, stdout=subprocess.DEVNULL)
        await_that(lambda: _names(broker.data_dir), "the test has created no file")
        test.send_signal(number)
        expect_equal(test.wait(60), -number, "the signal that ended the test")
        expect_equal(_names(broker.data_dir), [], "files")


@case(brokers=("pelton",))
def disk_test_refuses_a_used_directory(context):
    broker = configured(context)
    broker.write(broker.base() + "log.dirs=data\n").start()
    refusal = "^error +disk of data: a broker .* is using data; stop it"
    _expect_line(broker.run(*_TEST_DISK), 1, refusal)
    broker.stop()
    with open(broker.data_dir / ".lock", "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)  # This is Apache Kafka's lock.
        _expect_line(broker.run(*_TEST_DISK), 1, refusal)


@case(brokers=("pelton",))
def files_of_root(context):
    """Root is warned, the check finds its files for both users, and the command that it names cures them."""
    if os.geteuid() != 0:
        raise Impossible("changing the user needs root")
    broker = configured(context)
    broker.write(broker.base() + "log.dirs=data\n").start().stop()
    expect("runs as root" not in broker.log_file.read_text(), "root is warned about its own directory")
    processes.run(["chown", "-R", _USER, broker.data_dir], timeout=60)
    (broker.data_dir / "lost+found").mkdir(0o700)
    await_log(broker.start(), f"runs as root, but data belongs to user {_USER}")
    with Connection(broker.port) as connection:
        connection.create_topic("t", 1)
    await_that(lambda: broker.segments("t"), "the partition has no segment")
    broker.stop()

    finding = f"log directory data: user {_USER} cannot write data/.*, which belongs to root.* chown -R {_USER} /"
    _expect_line(broker.check(), 0, f"^warning +{finding}")
    # The capability lets the user reach the program and the test's folder, but not write there.
    broker.runner = ("setpriv", f"--reuid={_USER}", f"--regid={_USER}", "--clear-groups")
    broker.runner += ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
    done = broker.check()
    _expect_line(done, 1, f"^error +{finding}")
    processes.run(["sh", "-c", re.search("chown -R .*", done.stdout)[0]], timeout=60)
    os.chown(broker.data_dir / "lost+found", 0, 0)
    done = broker.check()
    expect(done.returncode == 0 and "chown" not in done.stdout, done.stdout[-2000:])

    os.chown(broker.data_dir, 0, 0)
    _expect_line(broker.check(), 1, f"^error +log directory data: not writable .* chown -R {_USER} /")
