"""Gives container runtimes a machine of their own: namespaces, cgroups and private system folders.

The sandbox has no interface to the host. When its first process ends, the kernel ends all containers in it.
"""

import contextlib
import os
import pathlib
import socket
import subprocess
import time

from tests.e2e.case import Impossible, expect
from tests.kubernetes import programs
from tests.support import processes

LOGS = processes.ROOT / "build/kubernetes"
_CGROUPS = pathlib.Path("/sys/fs/cgroup")
_UNSHARE = ["unshare", "--cgroup", "--ipc", "--mount-proc", "--net", "--pid", "--uts", "--kill-child"]


def call(*command, timeout=900, **options):
    return processes.run(command, timeout=timeout, **options)


def succeeds(*command):
    return call(*command, check=False).returncode == 0


def until(look, what, seconds=600, interval=1):
    """Returns the first true result of look(). It polls slowly, because most looks start a program."""
    deadline = time.monotonic() + seconds
    while not (result := look()):
        expect(time.monotonic() < deadline, f"waited {seconds} s for {what}; see {LOGS}")
        time.sleep(interval)
    return result


def daemon(program, *arguments, **flags):
    arguments += tuple(f"--{name.replace('_', '-')}={value}" for name, value in flags.items())
    with open(LOGS / f"{program}.log", "w") as log:
        return processes.spawn([program, *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def check_machine():
    if os.geteuid() != 0 or not succeeds(*_UNSHARE, "true"):
        raise Impossible("the test needs root and the right to create namespaces")
    if not os.access(_CGROUPS / "memory/cgroup.procs", os.W_OK):
        raise Impossible("the sandbox needs writable cgroup v1 hierarchies")


def _hierarchies():
    """Yields the controllers of each cgroup hierarchy, its mount point, and this process's cgroup in it."""
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        mount_point = _CGROUPS / (controllers.removeprefix("name=") or "unified")
        yield controllers, mount_point, mount_point / path.lstrip("/")


@contextlib.contextmanager
def _child_cgroup(parent):
    child = parent / f"pelton-test-{os.getpid()}"
    child.mkdir()
    try:
        for name in ("cpuset.cpus", "cpuset.mems"):
            if (child / name).exists():
                (child / name).write_text((parent / name).read_text())
        (child / "cgroup.procs").write_text("0")
        yield
    finally:
        (parent / "cgroup.procs").write_text("0")
        until(lambda: succeeds("find", child, "-type", "d", "-delete"), f"the processes of {child} to end", 120)


def run(command, work):
    """Runs a command, which must call furnish(), in a new sandbox. The caller's cgroup limits still apply."""
    folders = [programs.helm().parent, programs.orchestrators() / "bin", programs.runtimes() / "bin"]
    # No variable of the caller may lead the clients to another cluster or engine.
    environment = {
        "PATH": os.pathsep.join(map(str, [*folders, os.environ["PATH"], "/usr/sbin"])),
        "HOME": str(work),
        "KUBECONFIG": str(work / "kubeconfig"),
        "PELTON_CACHE": str(processes.CACHE),
    }
    with contextlib.ExitStack() as cleanup:
        for _, _, cgroup in list(_hierarchies()):
            cleanup.enter_context(_child_cgroup(cgroup))
        # Bash stays as process 1, where it reaps orphans.
        child = processes.spawn([*_UNSHARE, "bash", "-c", '"$@"; exit', "-", *command], cwd=work, env=environment)
        cleanup.callback(child.kill)
        return child.wait()


def furnish():
    """Replaces the folders that the runtimes write to with folders below the working directory."""
    expect(os.getpid() == 2, "this process is not in a new sandbox")
    call("umount", "--lazy", "--recursive", "/sys")
    call("mount", "--read-only", "-t", "sysfs", "none", "/sys")
    for folder in (_CGROUPS, "/run", "/dev/shm"):
        call("mount", "-t", "tmpfs", "none", folder)
    for controllers, mount_point, _ in _hierarchies():
        kind = ["cgroup", "-o", controllers.replace("name=", "none,name=")] if controllers else ["cgroup2"]
        call("mount", "--mkdir", "-t", *kind, "none", mount_point)

    for name in ("etc", "overlay", "lib"):
        os.mkdir(name)
    call("mount", "-t", "overlay", "-o", "lowerdir=/etc,upperdir=etc,workdir=overlay", "none", "/etc")
    call("mount", "--bind", "lib", "/var/lib")
    call("mount", "--bind", LOGS, "/var/log")
    call("mount", "--make-rshared", "/")
    for name, text in (("hosts", "127.0.0.1 localhost node\n"), ("resolv.conf", "nameserver 127.0.0.1\n")):
        pathlib.Path("/etc", name).unlink(missing_ok=True)
        pathlib.Path("/etc", name).write_text(text)
    socket.sethostname("node")
    call("ip", "link", "set", "lo", "up")
