"""Both programs end in order when their output goes to a closed pipe, a full disk or a closed descriptor."""

import contextlib
import os
import pathlib
import subprocess

from tests.e2e.case import case, expect, expect_equal
from tests.support import processes
from tests.support.built import built
from tests.support.configured import configured

_PELTON = ("pelton",)


@contextlib.contextmanager
def _closed_pipe():
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as pipe:
        yield pipe


def _full_disk():
    return pathlib.Path("/dev/full").open("wb")


def _check(words, code, folder):
    """`code` is the exit code with working streams. A command that succeeds must print to standard output."""

    def run(command=words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE):
        with processes.spawn(command, cwd=folder, stdout=stdout, stderr=stderr) as child:
            errors = child.communicate(timeout=60)[1]
        return child.returncode, errors or b""

    with _closed_pipe() as pipe, _full_disk() as full:
        expect_equal(run(stdout=pipe), run(), f"{words} with a closed pipe")
        for broken in (pipe, full):
            expect_equal(run(stderr=broken)[0], code, f"the exit code of {words} without standard error")
        for got, errors in (run(stdout=full), run(["sh", "-c", '"$@" >&-', "sh", *words])):
            expect_equal(got, code or 1, f"the exit code of {words}, which printed {errors}")
            expect(code or b"cannot write to standard output" in errors, f"{words} printed {errors}")


@case(brokers=_PELTON)
def of_the_broker(context):
    broker = configured(context)
    broker.write(broker.base())
    for arguments, code in (
        ("--check-config", 0),
        ("--check-config --brief", 0),
        ("--help", 0),
        ("--version", 0),
        ("--check-config --override node.id=x", 2),
        ("--override node.id=x", 2),
        ("--no-such-option", 2),
    ):
        _check([*broker.command(), *arguments.split()], code, broker.work_dir)
    _check([broker.command()[0], "missing.properties"], 2, broker.work_dir)


@case(brokers=_PELTON)
def of_the_tool(context):
    tool = [built("tools/pelton-cli"), "-b", context.shared().bootstrap]
    for arguments, code in (
        ("--help", 0),
        ("config get --broker 1 --all", 0),
        ("cluster status --help", 0),
        ("feature list --json", 0),
        ("topic describe no-such-topic", 1),
        ("no-such-command", 2),
    ):
        _check([*tool, *arguments.split()], code, context.folder("work"))
