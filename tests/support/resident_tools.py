"""Runs Apache Kafka's admin tools one after another in a resident JVM, because starting a JVM is most of their cost.

The JVM calls the tool's unmodified main method. It exits if the tool leaves a thread behind, so no client outlives its
tool. The next call then starts another JVM.
"""

import contextlib
import os
import select
import subprocess
import threading

from tests.support import cache, kafka_tools, processes

# These tools do not read standard input and need no shutdown hook.
_TOOLS = {
    "kafka-acls",
    "kafka-cluster",
    "kafka-configs",
    "kafka-consumer-groups",
    "kafka-delete-records",
    "kafka-features",
    "kafka-get-offsets",
    "kafka-groups",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-metadata-quorum",
    "kafka-reassign-partitions",
    "kafka-share-groups",
    "kafka-streams-groups",
    "kafka-topics",
    "kafka-transactions",
}

# An input line is a class and its arguments, separated by NUL and written in hexadecimal. The reply is the exit code.
_SOURCE = r"""
import java.io.*;
import java.util.*;
import java.util.concurrent.*;

public class ResidentTools {
    public static void main(String[] options) throws Exception {
        var requests = new BufferedReader(new InputStreamReader(System.in));
        var replies = new FileOutputStream(options[0]);
        for (String line; (line = requests.readLine()) != null; ) {
            replies.write(run(new String(HexFormat.of().parseHex(line), "UTF-8").split("\0", -1)));
        }
    }

    static int run(String[] words) {
        var exit = new CompletableFuture<Integer>();
        org.apache.kafka.common.utils.internals.Exit.setExitProcedure((code, message) -> {
            exit.complete(code);
            new Semaphore(0).acquireUninterruptibly(); // An exception would run the tool's catch blocks.
        });
        var threads = new ThreadGroup("tool");
        var main = new Thread(threads, () -> {
            try {
                Object arguments = Arrays.copyOfRange(words, 1, words.length);
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, arguments);
                exit.complete(0);
            } catch (Throwable error) {
                Objects.requireNonNullElse(error.getCause(), error).printStackTrace();
                exit.complete(1);
            }
        }, "main");
        main.start();
        int code = exit.join();
        System.out.flush();
        System.err.flush();
        var alive = new Thread[2];
        if (Arrays.stream(alive, 0, threads.enumerate(alive)).anyMatch(thread -> thread != main)) System.exit(code);
        return code;
    }
}
"""


def classes():
    def build(folder):
        source = folder / "ResidentTools.java"
        source.write_text(_SOURCE)
        processes.run(["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", kafka_tools.classpath(), source], 600)

    return cache.entry("resident-tools", [_SOURCE, kafka_tools.classpath()], build)


@contextlib.contextmanager
def enabled(folder):
    """Lets kafka_tools.run() use a resident JVM, which starts at its first use and writes its output to `folder`."""
    kafka_tools.resident = _Jvm(folder)
    try:
        yield
    finally:
        kafka_tools.resident.close()
        kafka_tools.resident = None


def _caller():
    """A child dies with the thread that started it, and stays in that thread's network namespace."""
    return threading.get_native_id(), os.readlink("/proc/thread-self/ns/net")


class _Jvm:
    def __init__(self, folder):
        folder.mkdir(parents=True)
        self._outputs = folder / "stdout", folder / "stderr"
        self._owner = _caller()
        self._child = self._replies = None

    def accepts(self, tool):
        return tool in _TOOLS and _caller() == self._owner

    def run(self, tool, arguments, timeout, check):
        """Has the result and the failures of processes.run()."""
        for path in self._outputs:
            path.write_bytes(b"")
        if self._child is None:
            self._start()
        command = [kafka_tools.CLASSES[tool], *map(str, arguments)]
        code = self._call(command, timeout)
        out, err = (path.read_text(errors="backslashreplace") for path in self._outputs)
        if code is None or (check and code != 0):
            problem = f"still ran after {timeout} s" if code is None else f"ended with {code}"
            output = f"stdout: {out[-2000:]}\nstderr: {err[-2000:]}"
            raise AssertionError(f"{tool} {problem}: {processes.describe(command)}\n{output}")
        return subprocess.CompletedProcess(command, code, out, err)

    def close(self):
        if self._child is not None:
            self._child.kill()
            self._child.communicate()
            os.close(self._replies)
            self._child = None

    def _start(self):
        options = {"flags": kafka_tools.tool_flags(), "extra_classpath": [classes()]}
        self._replies, writer = os.pipe()
        command = kafka_tools.java("ResidentTools", f"/proc/self/fd/{writer}", **options)
        with self._outputs[0].open("ab") as out, self._outputs[1].open("ab") as err:
            self._child = processes.spawn(command, stdin=subprocess.PIPE, stdout=out, stderr=err, pass_fds=[writer])
        os.close(writer)

    def _call(self, command, timeout):
        """Returns the exit code, or None after the timeout."""
        self._child.stdin.write("\0".join(command).encode().hex().encode() + b"\n")
        self._child.stdin.flush()
        poll, code = select.poll(), None
        poll.register(self._replies, select.POLLIN)
        if poll.poll(timeout * 1000):
            if reply := os.read(self._replies, 1):
                return reply[0]
            code = self._child.wait()
        self.close()
        return code
