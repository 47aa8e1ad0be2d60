"""A Linux 6.1 in QEMU without hardware support (TCG), driven from outside: shell lines go in over a serial port, the
broker's ports are ports of 127.0.0.1. Ending the process is a power loss for the guest."""

import base64
import functools
import json
import os
import pathlib
import shlex
import socket
import subprocess
import tempfile
import time

from tests.support import processes, wire

HOST = "10.0.2.100"
BOOT_SECONDS = 600  # a bound for faults; a boot takes 5 s of CPU
# What costs a guest most without hardware support are the guards against faults that an emulated CPU does not have.
_KERNEL_ARGUMENTS = ("console=ttyS0 quiet panic=-1 mitigations=off nokaslr random.trust_cpu=on tsc=reliable "
                     "no_timer_check")


def compile_helper(name, folder):
    program = pathlib.Path(folder) / name
    processes.run(["cc", "-o", program, pathlib.Path(__file__).with_name(f"{name}.c")], timeout=60)
    return program


@functools.cache
def _tsc_khz():
    """Replaces the kernel's own calibration, which can make the clock run many times too fast on a busy host."""
    with tempfile.TemporaryDirectory() as folder:
        return int(processes.run([compile_helper("tsc_khz", folder)], timeout=60).stdout)


class _Monitor:
    """A connection that speaks QEMU's machine protocol (QMP)."""

    def __init__(self, connection):
        connection.settimeout(BOOT_SECONDS)
        self._connection, self._responses = connection, None

    def call(self, name, arguments=None):
        if self._responses is None:
            self._responses = self._connection.makefile()
            self.call("qmp_capabilities")
        self._connection.sendall(json.dumps({"execute": name, "arguments": arguments or {}}).encode())
        for response in map(json.loads, self._responses):
            assert "error" not in response, f"QEMU rejects {name}: {response}"
            if "return" in response:
                return response["return"]
        raise AssertionError(f"QEMU ended during {name}")

    def await_status(self, wanted):
        end = time.monotonic() + BOOT_SECONDS
        while (found := self.call("query-status")["status"]) != wanted:
            assert time.monotonic() < end, f"the guest is {found} instead of {wanted}"
            time.sleep(0.02)

    def close(self):
        if self._responses is not None:
            self._responses.close()
        self._connection.close()


class Guest:
    """`disk` is an image's path or URL for QEMU, or None; `ports` are the guest's ports that the host reaches.
    With `state`, a file that save() wrote, the guest resumes instead of booting."""

    def __init__(self, kernel, image, work_dir, disk=None, ports=(9092,), cores=1, arguments=(), state=None,
                 host_ports=()):
        self.folder = pathlib.Path(work_dir)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.console = self.folder / "console.log"
        self.ports = {port: processes.free_port() for port in ports}
        forwards = "".join(f",hostfwd=tcp:127.0.0.1:{host}-:{guest}" for guest, host in self.ports.items())
        # The guest reaches these ports of the host's loopback interface at HOST, and nothing else.
        forwards += "".join(f",guestfwd=tcp:{HOST}:{port}-cmd:busybox nc 127.0.0.1 {port}" for port in host_ports)
        line, line_of_guest = socket.socketpair()
        monitor, monitor_of_guest = socket.socketpair()
        self._monitor = _Monitor(monitor)
        # With -icount, the TSC counts virtual nanoseconds instead of following the host's TSC.
        tsc_khz = 1_000_000 if "-icount" in arguments else _tsc_khz()
        command = [
            "qemu-system-x86_64", "-accel", "tcg", "-machine", "pc", "-cpu", "max", "-smp", cores, "-m", 1024,
            "-nodefaults", "-no-reboot", "-display", "none",
            "-kernel", kernel.image, "-initrd", image, "-append", f"{_KERNEL_ARGUMENTS} tsc_early_khz={tsc_khz}",
            "-serial", f"file:{self.console}",
            "-chardev", f"socket,id=line,fd={line_of_guest.fileno()}", "-serial", "chardev:line",
            "-chardev", f"socket,id=monitor,fd={monitor_of_guest.fileno()}", "-mon", "monitor,mode=control",
            "-netdev", f"user,id=net,restrict=on{forwards}", "-device", "virtio-net-pci,netdev=net,romfile=",
            *arguments]
        if disk is not None:
            command += ["-drive", f"file={disk},format=raw,if=virtio,cache=writeback"]
        if state is not None:
            command += ["-incoming", f"exec:cat {shlex.quote(str(state))}"]
        self._process = processes.spawn(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT,
                                        pass_fds=[line_of_guest.fileno(), monitor_of_guest.fileno()])
        line_of_guest.close()
        monitor_of_guest.close()
        self._line = line
        if state is None:
            self._answer(BOOT_SECONDS, "boot")
            return
        self._monitor.await_status("running")
        self.shell(f"date -s @{int(time.time())} && echo {os.urandom(32).hex()} >/dev/urandom && reseed")

    def save(self, state):
        """Writes the guest's memory and devices to a file and ends the guest. Its disk must not be mounted."""
        self._monitor.call("migrate-set-parameters", {"max-bandwidth": 1 << 40})
        self._monitor.call("migrate", {"uri": f"exec:cat >{shlex.quote(str(state))}"})
        self._monitor.await_status("postmigrate")
        self.power_off()

    def shell(self, line, seconds=60, check=True):
        """Runs one line of shell; its output. `check`: a code other than 0 is a failure."""
        if "\n" in line:
            raise ValueError("one line at a time")
        self._line.sendall(line.encode() + b"\n")
        code, output = self._answer(seconds, line)
        if check and code != 0:
            raise AssertionError(f"in the guest, {line!r} ended with {code}: {output[-2000:]}")
        return output

    def put(self, path, data):
        """Makes a file in the guest, a small one: it comes over the serial port."""
        for start in range(0, len(data), 1500):
            text = base64.b64encode(data[start:start + 1500]).decode()
            self.shell(f"echo {text} | base64 -d {'>>' if start else '>'}{path}")

    def _answer(self, seconds, what):
        self._line.settimeout(seconds)
        try:
            head = b""
            while not head.endswith(b"\n"):
                head += wire.receive_exact(self._line, 1)
            code, size = map(int, head.split())
            return code, wire.receive_exact(self._line, size).decode(errors="backslashreplace")
        except (OSError, ValueError) as problem:
            self.power_off()
            raise AssertionError(f"the guest did not answer to {what!r} ({problem})\n{self.log_tail()}") from None

    def alive(self):
        return self._process.poll() is None

    def power_off(self):
        """What the guest had in memory is gone."""
        self._process.kill()
        self._process.wait()
        self._line.close()
        self._monitor.close()

    def log_tail(self, lines=30):
        said = self._process.stdout.read().decode(errors="replace") if not self.alive() else ""
        console = self.console.read_text(errors="backslashreplace").splitlines() if self.console.exists() else []
        return "\n".join(["--- console of the guest", *console[-lines:], said]).rstrip()
