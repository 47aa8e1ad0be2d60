"""Runs containers with Podman, or with plain namespaces where Podman cannot.

Containers share the network namespace of the test, which has only a loopback interface.
"""

import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tarfile

from tests.e2e.case import await_that
from tests.support import processes, release_files

DEFAULT_PROFILE = pathlib.Path("/usr/share/containers/seccomp.json")
DATA = "/var/lib/kafka/data"
_TIMEOUT = 120
_numbers = itertools.count()


@dataclasses.dataclass
class Options:
    """The arguments of `docker run`. A mount's source is a path or a volume's name. None is the image's default."""

    env: dict = dataclasses.field(default_factory=dict)
    mounts: dict = dataclasses.field(default_factory=dict)
    command: list | None = None
    user: str | None = "54321:54321"
    read_only: bool = True
    seccomp: pathlib.Path | None = None


def image_archives(folder, machine="x86_64"):
    """Returns the OCI archive and the Docker archive of the release under test, or builds them in the folder."""
    released = [release_files.find(f"*-{machine}.{kind}.tar") for kind in ("oci", "docker")]
    if all(released):
        return released
    return processes.run([processes.ROOT / "tools/image", folder], timeout=3600).stdout.splitlines()


class Image:
    """The archives of tools/image: the root is unpacked from the OCI archive, and Podman loads the other one."""

    def __init__(self, work, machine="x86_64"):
        oci_archive, self.docker_archive = image_archives(work / "archives", machine)
        with tarfile.open(oci_archive) as archive:
            archive.extractall(work / "oci")
        self.root = work / "root"
        processes.run(["umoci", "raw", "unpack", "--image", f"{work}/oci:pelton:latest", self.root], timeout=_TIMEOUT)
        with tarfile.open(self.docker_archive) as archive:
            (manifest,) = json.load(archive.extractfile("manifest.json"))
            description = json.load(archive.extractfile(manifest["Config"]))
            self.config, self.architecture = description["config"], description["architecture"]
            self.unpacked_bytes = sum(archive.getmember(layer).size for layer in manifest["Layers"])


class Podman:
    """Podman with storage of its own, so that the images and containers of the machine are not touched."""

    def __init__(self, work, image, runtime):
        self.name = f"podman with {runtime}"
        self.work = work / runtime
        self._command = ["podman", "--runtime", runtime, "--storage-driver", "vfs", "--events-backend", "none"]
        self._command += ["--cgroup-manager", "cgroupfs"]
        for option in ("root", "runroot", "tmpdir", "network-config-dir"):
            self._command += [f"--{option}", self.work / option]
        # runc cannot run without cgroups. With a relative parent, it creates them below those of the test.
        self.cgroups = ["--cgroups=disabled"] if runtime == "crun" else ["--cgroups=no-conmon", "--cgroup-parent=."]
        self.call("load", "--input", image.docker_archive)

    def call(self, *arguments, **options):
        # Without the variable, Podman would register a timer for the health check with the machine's systemd.
        environment = os.environ | {"DISABLE_HC_SYSTEMD": "true"}
        return processes.run([*self._command, *arguments], timeout=_TIMEOUT, env=environment, **options)

    def start(self, options):
        return PodmanContainer(self, options)

    def remove_containers(self):
        self.call("rm", "--all", "--force", "--time=0")


class PodmanContainer:
    def __init__(self, podman, options):
        self._call = podman.call
        self._name = f"pelton-test-{next(_numbers)}"
        self._log = podman.work / f"{self._name}.log"
        arguments = ["--name", self._name, "--network=host", "--http-proxy=false", "--pull=never", *podman.cgroups]
        arguments += ["--log-driver=k8s-file", f"--log-opt=path={self._log}"]
        # Podman's default limits exceed the hard limits of some machines. The timeout ends containers of a killed test.
        arguments += ["--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096", "--timeout=600"]
        arguments += [f"--env={name}={value}" for name, value in options.env.items()]
        arguments += [f"--volume={source}:{target}" for target, source in options.mounts.items()]
        if options.user:
            arguments += [f"--user={options.user}", "--passwd=false"]
        if options.read_only:
            arguments += ["--read-only", "--read-only-tmpfs=false", "--cap-drop=ALL"]
        if options.seccomp:
            arguments += [f"--security-opt=seccomp={options.seccomp}", "--security-opt=no-new-privileges"]
        self._call("run", "--detach", *arguments, "localhost/pelton", *(options.command or []))

    def log(self):
        return self._log.read_text(errors="replace")

    def execute(self, *command, **options):
        return self._call("exec", "--interactive", self._name, *command, **options)

    def copy_in(self, source, target):
        # Podman creates the file before it sets the mode, and the container may be waiting to run it.
        self._call("cp", source, f"{self._name}:{target}.part")
        self.execute("mv", f"{target}.part", target)

    def is_healthy(self):
        return self._call("healthcheck", "run", self._name, check=False).returncode == 0

    def stop(self):
        self._call("kill", "--signal=TERM", self._name)
        return self.wait()

    def wait(self):
        return int(self._call("wait", self._name).stdout)


class Namespaces:
    """Runs each container in a copy of a root folder. `config` is the configuration of an image."""

    name = "namespaces, the image's root and Podman's default seccomp profile"

    def __init__(self, work, root, config):
        self.work = work
        self.root = root
        self.config = config
        self._containers = []

    def start(self, options):
        self._containers.append(NamespaceContainer(self, options))
        return self._containers[-1]

    def source_of(self, target, source):
        """Returns the folder of a mount. A new volume starts as a copy of the image's folder."""
        if isinstance(source, pathlib.Path):
            return source
        volume = self.work / f"volume-{source}"
        if not volume.exists():
            shutil.copytree(f"{self.root}{target}", volume)
        return volume

    def remove_containers(self):
        while self._containers:
            self._containers.pop().remove()


class NamespaceContainer:
    def __init__(self, runtime, options):
        name = f"container-{next(_numbers)}"
        self._config = runtime.config
        self._root = runtime.work / name
        self._log = runtime.work / f"{name}.log"
        processes.run(["cp", "--archive", "--link", runtime.root, self._root], timeout=_TIMEOUT)
        self._process_settings = {
            "root": str(self._root),
            "user": options.user or self._config["User"],
            "env": dict(variable.split("=", 1) for variable in self._config["Env"]) | options.env,
            "seccomp": str(options.seccomp or DEFAULT_PROFILE),
        }
        mounts = dict.fromkeys(self._config["Volumes"], name) | options.mounts
        sandbox = self._sandbox(
            command=options.command or self._config["Cmd"],
            mounts={target: str(runtime.source_of(target, source)) for target, source in mounts.items()},
            read_only=options.read_only,
        )
        with self._log.open("w") as log:
            # A change of user clears the parent-death signal. With a second PID namespace around the container, the
            # container still dies with the test.
            outer = ["unshare", "--pid", "--kill-child"]
            self._unshare = processes.spawn(
                [*outer, "unshare", "--mount", "--pid", "--fork", *sandbox],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def _sandbox(self, **settings):
        script = pathlib.Path(__file__).with_name("sandbox.py")
        return [sys.executable, "-B", script, json.dumps(self._process_settings | settings)]

    def _pid(self):
        """Waits until the container's first process has entered its root, and returns its PID on the machine."""

        def find():
            pids = [self._unshare.pid]
            for _ in range(2):
                pids = [child for pid in pids for child in _children(pid)]
            return next((pid for pid in pids if os.path.samefile(f"/proc/{pid}/root", self._root)), None)

        await_that(find, f"the container did not start: {self.log()}")
        return find()

    def log(self):
        return self._log.read_text(errors="replace")

    def execute(self, *command, **options):
        enter = ["nsenter", f"--target={self._pid()}", "--mount", "--pid"]
        return processes.run([*enter, *self._sandbox(command=command)], timeout=_TIMEOUT, **options)

    def copy_in(self, source, target):
        os.replace(shutil.copy(source, self._root / "incoming"), f"{self._root}{target}")

    def is_healthy(self):
        return self.execute(*self._config["Healthcheck"]["Test"][1:], check=False).returncode == 0

    def stop(self):
        os.kill(self._pid(), signal.SIGTERM)
        return self.wait()

    def wait(self):
        return self._unshare.wait(_TIMEOUT)

    def remove(self):
        if self._unshare.poll() is None:
            # The first process of a PID namespace ends last, so the ports are free when unshare has ended.
            for pid in _children(self._unshare.pid):
                os.kill(pid, signal.SIGKILL)
        self.wait()


def _children(pid):
    found = processes.run(["pgrep", "--parent", pid], timeout=_TIMEOUT, check=False)
    return [int(child) for child in found.stdout.split()]


def choose(work, image):
    """Returns the first runtime that works on this machine, and prints why the earlier ones do not."""
    if os.environ.get("PELTON_CONTAINER_RUNTIME") != "namespaces":
        for runtime in ("crun", "runc"):
            podman = None
            try:
                podman = Podman(work, image, runtime)
                podman.start(Options(command=["true"])).wait()
                return podman
            except (AssertionError, OSError) as error:
                print(f"podman with {runtime} does not work here: {str(error).strip().splitlines()[-1]}", flush=True)
            finally:
                if podman:
                    podman.remove_containers()
    return Namespaces(work, image.root, image.config)
