"""Temporary cgroups (v1 or v2) below the one that the test runs in."""

import contextlib
import itertools
import os
import pathlib

_numbers = itertools.count()


class Unavailable(Exception):
    """The cgroup cannot be created; the text gives the reason."""


def _own_directory(controller):
    """Returns the directory of this process's cgroup that has the controller, and whether it is v2."""
    entries = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {name: path for _, names, path in entries for name in names.split(",")}
    is_v2 = controller not in paths
    own = pathlib.PurePath(paths.get("" if is_v2 else controller, "?"))
    for line in pathlib.Path("/proc/self/mountinfo").read_text().splitlines():
        mount, source = (part.split(" ") for part in line.split(" - ", 1))
        fits = source[0] == "cgroup2" if is_v2 else source[0] == "cgroup" and controller in source[2].split(",")
        if fits and own.is_relative_to(mount[3]):
            return pathlib.Path(mount[4]) / own.relative_to(mount[3]), is_v2
    raise Unavailable(f"no cgroup with the {controller} controller is mounted")


class Cgroup:
    """A cgroup with limits, and a child without any in which the process runs, as in a Kubernetes pod."""

    def __init__(self, memory=None, cpu_quota=None, cpus=None, io=False):
        self._created = []
        self._leaves = {}
        try:
            if memory is not None:
                self._limit("memory", {"memory.limit_in_bytes": memory}, {"memory.max": memory})
            if cpu_quota is not None:
                quota = int(cpu_quota * 100_000)
                v1 = {"cpu.cfs_period_us": 100_000, "cpu.cfs_quota_us": quota}
                self._limit("cpu", v1, {"cpu.max": f"{quota} 100000"})
            if cpus is not None:
                mems = _own_directory("cpuset")[0] / "cpuset.mems"
                v1 = {"cpuset.cpus": cpus, "cpuset.mems": mems.read_text() if mems.exists() else ""}
                self._limit("cpuset", v1 | {"cgroup.clone_children": 1}, {"cpuset.cpus": cpus})
            if io:
                self._limit("blkio", {"blkio.throttle.read_bps_device": ""}, {"io.max": ""})
        except (OSError, Unavailable) as problem:
            self.remove()
            raise Unavailable(f"cannot create a cgroup: {problem}") from None

    def _limit(self, controller, v1_files, v2_files):
        own, is_v2 = _own_directory(controller)
        # Controllers that share a hierarchy share the cgroup.
        known = [leaf.parent for leaf in self._leaves.values() if leaf.parent.parent == own]
        parent = known[0] if known else self._create(own / f"pelton-test-{os.getpid()}-{next(_numbers)}")
        for name, value in (v2_files if is_v2 else v1_files).items():
            if not (parent / name).exists():
                raise Unavailable(f"{own} does not delegate the {controller} controller")
            (parent / name).write_text(str(value))
        self._leaves[controller] = parent / "leaf" if known else self._create(parent / "leaf")

    def _create(self, directory):
        directory.mkdir()
        self._created.append(directory)
        return directory

    def runner(self):
        """Returns a command prefix that enters the cgroup and then becomes the rest of the command."""
        enter = 'while [ "$1" != -- ]; do echo $$ > "$1" || exit; shift; done; shift; exec "$@"'
        return ("sh", "-c", enter, "sh", *(str(leaf / "cgroup.procs") for leaf in self._leaves.values()), "--")

    def reads_held(self, device):
        """Lets no read of the block device with this number end while the block runs. It needs `io`."""
        return self.io_limited(device, rbps=2)

    @contextlib.contextmanager
    def io_limited(self, device, **limits):
        """Applies these keys of io.max to the disk of this block device while the block runs. It needs `io`."""
        block = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}")
        disk = (block / ("../dev" if (block / "partition").exists() else "dev")).read_text().strip()
        with contextlib.ExitStack() as stack:
            for key, value in limits.items():
                self._set_io_limit(disk, key, value)
                stack.callback(self._set_io_limit, disk, key, None)
            yield

    def _set_io_limit(self, disk, key, value):
        leaf = self._leaves["blkio"]
        if (leaf.parent / "io.max").exists():
            (leaf.parent / "io.max").write_text(f"{disk} {key}={value or 'max'}")
        else:  # A limit of v1 does not apply to the children.
            name = f"blkio.throttle.{'read' if key[0] == 'r' else 'write'}_{key[1:]}_device"
            (leaf / name).write_text(f"{disk} {value or 0}")

    def has_reached_memory_limit(self):
        parent = self._leaves["memory"].parent
        if (parent / "memory.events").exists():
            return "max 0" not in (parent / "memory.events").read_text().splitlines()
        peak, limit = (int((parent / f"memory.{name}_in_bytes").read_text()) for name in ("max_usage", "limit"))
        return peak >= limit

    def remove(self):
        """The processes in the cgroup must have ended."""
        while self._created:
            with contextlib.suppress(FileNotFoundError):
                self._created.pop().rmdir()
