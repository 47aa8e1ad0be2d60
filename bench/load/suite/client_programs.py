"""Finds or builds the program of each client that is compared, and returns its command line."""

import functools
import pathlib
import shutil

from bench.load.suite import measure
from tests.support import cache, kafka_tools, processes, toolchains

_SOURCES = pathlib.Path(__file__).resolve().parents[1] / "programs"
# The end-to-end tests pin the version of franz-go.
_GO_MODULE = [processes.ROOT / "tests" / "e2e" / "clients" / "go" / name for name in ("go.mod", "go.sum")]
_NATIVE = {"pelton": "pelton_client", "librdkafka": "rdkafka_client", "raw": "raw_client"}

Command = list[str | pathlib.Path]


@functools.cache
def command(client: str, mode: str) -> Command:
    """Raises FileNotFoundError if the program of a C++ client has not been built."""
    if client in _NATIVE:
        program = measure.PROGRAMS / _NATIVE[client]
        if not program.exists():
            hint = "install librdkafka-dev, reconfigure the build and " if client == "librdkafka" else ""
            raise FileNotFoundError(f"{program} is missing: {hint}run tools/build release load_programs")
        return [program]
    if client == "franz-go":
        return go_program("franz_client")
    return java_program("JavaConsumer" if mode == "consume" else "JavaProducer")


def versions() -> dict[str, str]:
    """Returns the versions of the peers."""
    words = _GO_MODULE[0].read_text().split()
    rdkafka = processes.run(["pkg-config", "--modversion", "rdkafka"], timeout=30, check=False).stdout.strip()
    return {"librdkafka": rdkafka, "franz_go": words[words.index("github.com/twmb/franz-go") + 1].removeprefix("v")}


def go_program(name: str) -> Command:
    sources = [*_GO_MODULE, _SOURCES / f"{name}.go"]

    def build(folder: pathlib.Path) -> None:
        for source in sources:
            shutil.copy(source, folder)
        go_build = [toolchains.go(), "build", "-mod=readonly", "-buildvcs=false", "-o", name, "."]
        cache.fetch(go_build, folder, 900, env=toolchains.go_environment() | {"CGO_ENABLED": "0"})

    return [cache.entry("bench-franz-go", sources, build) / name]


def java_program(name: str) -> Command:
    source = _SOURCES / f"{name}.java"

    def build(folder: pathlib.Path) -> None:
        processes.run(["javac", "-proc:none", "-cp", kafka_tools.classpath(), "-d", folder, source], timeout=300)

    classes = cache.entry(f"bench-java-{name}", [source], build)
    flags = [*measure.CLIENT_FLAGS, f"-Xms{measure.CLIENT_HEAP}", "-XX:+AlwaysPreTouch"]
    return list(kafka_tools.java(name, heap=measure.CLIENT_HEAP, flags=flags, extra_classpath=[classes]))
