"""Clients of the ecosystems other than Java's: installed from lock files, built, cached."""

import functools
import os
import shutil
import sys

from tests.support import cache, processes, toolchains

_CLIENTS = processes.ROOT / "tests" / "e2e" / "clients"


def _pip():
    """Returns one pip for all virtual environments, because installing pip costs more than installing most clients."""

    def build(folder):
        processes.run([sys.executable, "-m", "venv", folder / "venv"], timeout=120)

    return cache.entry("pip", [], build, small=True) / "venv" / "bin" / "pip"


@functools.cache
def venv(requirements):
    """The Python of a virtual environment that holds exactly the pinned packages of a file."""
    source = _CLIENTS / "python" / requirements

    def build(folder):
        processes.run([sys.executable, "-m", "venv", "--without-pip", folder / "venv"], timeout=120)
        cache.fetch([_pip(), "--python", folder / "venv", "install", "-q", "--disable-pip-version-check",
                     "--no-deps", "-r", source], folder, 300)

    name = source.stem
    return cache.entry(f"python-{name}", [source], build, small=True) / "venv" / "bin" / "python"


def python_command(requirements, script, *arguments):
    return [venv(requirements), "-B", _CLIENTS / "python" / script, *arguments]


def _files(folder, *patterns):
    return sorted(path for pattern in patterns for path in folder.glob(pattern))


def _go_build(output, packages):
    go, environment, folder = toolchains.go(), toolchains.go_environment(), _CLIENTS / "go"
    cache.fetch([go, "mod", "download"], folder, 300, env=environment)
    # The clients move little data, so optimization and debug information cost more than they save.
    processes.run([go, "build", "-mod=readonly", "-buildvcs=false", "-gcflags=all=-N -l -dwarf=false",
                   "-ldflags=-s -w", "-o", output, packages], timeout=900,
                  cwd=folder, env=environment | {"CGO_ENABLED": "0", "GOGC": "400"})


@functools.cache
def go_binaries():
    """The folder with the programs of clients/go/cmd."""
    sources = _files(_CLIENTS / "go", "go.*", "**/*.go")
    return cache.entry("go-clients", sources, lambda entry: _go_build(f"{entry}/", "./cmd/..."))


def check_go(source):
    """Compiles a program with the module and the flags of the Go clients, so that Go reuses their libraries."""
    cache.entry("go-check", [source, *_files(_CLIENTS / "go", "go.*")], lambda _: _go_build(os.devnull, source))


def _cargo(*arguments):
    cargo, folder = cache.program("cargo", "cargo-web,cargo"), _CLIENTS / "rust"
    cache.fetch([cargo, "fetch", "--locked", "--quiet"], folder, 300)
    processes.run([cargo, *arguments, "--locked", "--quiet"], timeout=3600, cwd=folder)


@functools.cache
def rust_binaries():
    """The folder with the programs of clients/rust."""
    folder = _CLIENTS / "rust"

    def build(entry):
        target = entry / "target"
        _cargo("build", "--release", "--target-dir", target)
        for source in (folder / "src" / "bin").glob("*.rs"):
            shutil.copy(target / "release" / source.stem, entry)
        shutil.rmtree(target)

    return cache.entry("rust-clients", _files(folder, "Cargo.*", "src/**/*.rs"), build)


def check_rust():
    """Type-checks the programs of clients/rust without building the C libraries that they link."""

    def build(entry):
        version = processes.run([cache.program("cargo", "cargo-web,cargo"), "-vV"], timeout=60).stdout
        host = version.partition("host: ")[2].split()[0]
        # Cargo skips a build script if the configuration has a table for the native library of that script.
        libraries = ("rdkafka", "lz4", "z", "zstd")
        overrides = [f"--config=target.{host}.{library}.rustc-link-lib=[]" for library in libraries]
        _cargo("check", *overrides, "--target-dir", entry / "target")
        shutil.rmtree(entry / "target")

    cache.entry("rust-check", _files(_CLIENTS / "rust", "Cargo.*", "src/**/*.rs"), build)


@functools.cache
def node_programs(name="node"):
    """A copy of clients/node or clients/node_rdkafka with the packages of its lock file."""
    sources = _files(_CLIENTS / name, "*.js*")
    if name != "node":
        sources.append(_CLIENTS / "node" / "jobs.js")

    def build(entry):
        for source in sources:
            shutil.copy(source, entry)
        cache.fetch([*toolchains.npm(), "ci", "--no-progress", "--no-fund", "--no-audit"], entry, 1800,
                    env=toolchains.node_environment() | {"CFLAGS": "-O0", "CXXFLAGS": "-O0"})

    return cache.entry(f"{name}-clients", [*sources, toolchains.node_abi()], build)


def node_command(script, *arguments, name="node"):
    return [toolchains.node(), node_programs(name) / script, *arguments]
