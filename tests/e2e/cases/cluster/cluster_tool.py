"""tools/cluster. The documentation test also runs it, with the commands of docs/cluster.md."""

import contextlib
import os
import signal
import socket
import subprocess

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import brokers, kraft, processes
from tests.support.built import built


class _Tool:
    def __init__(self, context):
        self.directory = context.folder("tool") / "my cluster"
        self.port = processes.free_ports(105)

    def run(self, command, *arguments, code=0, message="", **environment):
        ports = ["--port", self.port, "--metrics-port", self.port + 50] if command == "up" else []
        done = processes.run(
            [processes.ROOT / "tools/cluster", command, "--dir", self.directory, *ports, *arguments],
            timeout=600,
            check=False,
            env=os.environ | {"PELTON_BIN": str(brokers.pelton_binary())} | environment,
        )
        expect(done.returncode == code and message in done.stderr and "Traceback" not in done.stderr, str(done))
        return done.stdout.strip()

    def pids(self):
        return {path.parent.name: int(path.read_text()) for path in self.directory.glob("*/pid")}

    def responding(self):
        return [offset for offset in (0, 1, 2, 100, 101, 102) if kraft.responds(processes.LOOPBACK, self.port + offset)]

    def close(self):
        self.run("down")


def _cli(bootstrap, *arguments, **options):
    command = [built("tools/pelton-cli"), *arguments, "--bootstrap-server", bootstrap]
    return processes.run(command, timeout=120, **options).stdout


@case(brokers=("pelton",))
def mistakes(context):
    with contextlib.closing(_Tool(context)) as tool:
        tool.run("down", message="No cluster is running")
        tool.run("status", code=4, message="There is no cluster")
        tool.run("up", "--brokers", 0, code=2, message="not a number from 1 to 16")
        tool.run("up", "--override", "novalue", code=2, message="KEY=VALUE")
        tool.run("up", "--override", "node.id=7", code=2, message="sets node.id")
        tool.run("up", "--metrics-port", tool.port + 1, code=1, message="overlap")
        tool.run("up", code=1, message="not an executable file", PELTON_BIN=str(tool.directory / "missing"))
        with socket.create_server((processes.LOOPBACK, tool.port + 1)):
            tool.run("up", code=1, message=f"broker-2 cannot listen on 127.0.0.1:{tool.port + 1}")
        expect_equal(list(tool.directory.iterdir()), [], "files after rejected commands")
        (tool.directory / "notes").touch()
        tool.run("up", "--dir", tool.directory / "notes", code=2, message="is not a directory")
        tool.run("up", code=1, message="holds no cluster")
        (tool.directory / "cluster.json").write_text("[")
        tool.run("up", code=1, message="is damaged")
        tool.run("status", code=1, message="is damaged")
        (tool.directory / "cluster.json").write_text('{"brokers": 2}')
        rows = [line.split()[:3] for line in tool.run("status", code=4).splitlines()[2:4]]
        expect_equal(rows, [["broker-1", "stopped", "-"], ["broker-2", "stopped", "-"]], "the brokers")


@case(long=True, brokers=("pelton",))
def up_and_down(context):
    with contextlib.closing(_Tool(context)) as tool:
        shape = ("--brokers", 2, "--controllers", 3)
        tool.run("up", *shape, "--override", "pelton.shards=many", code=1, message="pelton.shards")
        expect_equal((tool.pids(), tool.responding()), ({}, []), "nodes after a failed start")

        bootstrap = tool.run("up", *shape, KAFKA_NODE_ID="7")
        expect_equal(bootstrap, f"127.0.0.1:{tool.port},127.0.0.1:{tool.port + 1}", "standard output")
        _cli(bootstrap, "produce", "kept", input="hello\n")
        tool.run("up", code=1, message="already running")
        tool.run("up", "--controllers", 1, code=1, message="only brokers can be added")
        tool.run("up", "--override", "num.partitions=2", code=1, message="run `down` first")

        # The pid of a dead broker now belongs to another process.
        os.kill(tool.pids()["broker-2"], signal.SIGKILL)
        await_that(lambda: 1 not in tool.responding(), "the killed broker still responds")
        with processes.spawn(["cat"], stdin=subprocess.PIPE) as bystander:
            (tool.directory / "broker-2/pid").write_text(str(bystander.pid))
            tool.run("down", message="Stopped")
            expect_equal(bystander.poll(), None, "exit code of the unrelated process")
        expect_equal(tool.responding(), [], "nodes after down")

        tool.run("up")
        before = tool.pids()
        bootstrap = tool.run("up", "--brokers", 3, message="Starting broker-3 in")
        expect(before.items() < tool.pids().items(), "adding a broker restarted another node")
        expect_equal(tool.responding(), [0, 1, 2, 100, 101, 102], "nodes")
        expect_equal(_cli(bootstrap, "consume", "kept", "--from-beginning", "--max-messages", 1), "hello\n", "records")
