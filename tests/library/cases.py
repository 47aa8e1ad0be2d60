"""The cases of tests/library/run. The example programs and their build files are taken from the manual."""

import contextlib
import os
import re
import subprocess
from pathlib import Path

from tests.e2e.case import expect, expect_equal
from tests.support import brokers, processes, secured, share_member

_ROOT = Path(__file__).resolve().parents[2]
_SYMBOLS = Path(__file__).with_name("symbols.txt")
_STRICT = ["-std=c++17", "-Wall", "-Wextra", "-Wpedantic", "-Wshadow", "-Wconversion", "-Werror"]


def _run(*command, cwd=None, env=None, text_input=None):
    done = subprocess.run(
        command, cwd=cwd, env=os.environ | (env or {}), input=text_input, text=True, capture_output=True, timeout=3000
    )
    expect(done.returncode == 0, f"{command} exited with {done.returncode}:\n{(done.stdout + done.stderr)[-4000:]}")
    return done.stdout


class Installation:
    """The result of `meson install`, in a directory other than its configured prefix."""

    def __init__(self, folder):
        build = _ROOT / os.environ.get("PELTON_BUILD_DIR", "build/release")
        _run("meson", "install", "-C", build, "--no-rebuild", "--destdir", folder)
        (self.library,) = folder.rglob("libpelton.so")
        (tool,) = folder.rglob("pelton-cli")
        self.prefix = tool.parents[1]
        self.tool = tool
        self.headers = sorted((self.prefix / "include/pelton").iterdir())

    def symbols(self, skip_inline=False):
        lines = _run("nm", "--dynamic", "--demangle", "--defined-only", self.library).splitlines()
        return {line.split(maxsplit=2)[2] for line in lines if not skip_inline or line.split()[1] == "T"}


def _from_manual(language, page="client.md"):
    (block,) = re.findall(rf"^```{language}\n(.*?)^```", (_ROOT / "docs" / page).read_text(), re.M | re.S)
    return block


def _expect_example_works(installation, folder, program, env=None):
    with contextlib.closing(brokers.Pelton(folder / "broker")) as broker:
        broker.binary = installation.prefix / "bin/pelton"
        broker.start({"num.partitions": 1})
        expect_equal(_run(program, broker.bootstrap, env=env), "partition 0, offset 0\n", "the example's output")
        consume = ["consume", "--bootstrap-server", broker.bootstrap, "--topic", "greetings", "--from-beginning"]
        expect_equal(_run(installation.tool, *consume, "--max-messages", "1"), "hello\n", "the stored record")


def headers_compile_alone(installation, _folder):
    expect(len(installation.headers) >= 6, f"too few headers: {installation.headers}")
    for compiler in ("g++", "clang++-19"):
        for header in installation.headers:
            command = [compiler, *_STRICT, f"-I{installation.prefix}/include", "-fsyntax-only", "-xc++", "-"]
            _run(*command, text_input=f"#include <pelton/{header.name}>\n")


def headers_expose_nothing_internal(installation, _folder):
    """A header has no directive but `#pragma once` and includes of standard and public headers."""
    allowed = re.compile(r'#pragma once|#include <[a-z_]+>|#include "pelton/\w+\.h"')
    for header in installation.headers:
        directives = re.findall(r"^\s*(#.*)", header.read_text(), re.M)
        expect_equal([line for line in directives if not allowed.fullmatch(line)], [], f"directives in {header.name}")


def exports_only_the_public_api(installation, _folder):
    symbols = installation.symbols()
    expect_equal({name for name in symbols if not re.match(r"pelton::client::(?!detail)", name)}, set(), "exports")
    expect("mimalloc" not in _run("ldd", installation.library), "the library replaces the allocator")


def released_functions_remain(installation, _folder):
    released = {line for line in _SYMBOLS.read_text().splitlines() if not line.startswith("#")}
    expect(released, f"{_SYMBOLS} is empty")
    expect_equal(released - installation.symbols(), set(), "functions that have disappeared")


def released_programs_work(installation, folder):
    """Each program in released/ was written against the headers of the release whose name it has."""
    sources = sorted(Path(__file__).with_name("released").glob("*.cc"))
    expect(sources, "there is no released program")
    libraries = installation.library.parent
    flags = [f"-I{installation.prefix}/include", f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lpelton", "-pthread"]
    for source in sources:
        program, properties = folder / source.stem, folder / "client.properties"
        _run("g++", *_STRICT, source, *flags, "-o", program)
        with contextlib.closing(brokers.Pelton(folder / f"broker-{source.stem}")) as broker:
            broker.binary = installation.prefix / "bin/pelton"
            site = secured.Secured(broker, authorizer=True)
            site.start({"delegation.token.secret.key": "secret"} | share_member.QUICK_ASSIGNMENT, create_users=False)
            env = os.environ | {"SASL_BOOTSTRAP": site.bootstrap}
            brokers.write_properties(properties, {"bootstrap.servers": broker.bootstrap})
            output = processes.run([program, broker.bootstrap, properties], timeout=300, env=env).stdout
            expect_equal(output, "passed\n", f"the output of {source.name}")


def add_symbols(installation):
    heading = "# None of these released functions may disappear. tests/library/run --add-symbols adds new ones."
    known = set(_SYMBOLS.read_text().splitlines()[1:]) if _SYMBOLS.exists() else set()
    public = {name for name in installation.symbols(skip_inline=True) if "::detail::" not in name}
    _SYMBOLS.write_text("\n".join([heading, *sorted(known | public)]) + "\n")


def _build_with_pkg_config(installation, folder, page):
    """Builds the page's program as folder/example, and returns the environment that it needs."""
    (folder / "main.cc").write_text(_from_manual("cpp", page))
    libraries = installation.library.parent
    flags = _run("pkg-config", "--cflags", "--libs", "pelton", env={"PKG_CONFIG_PATH": str(libraries / "pkgconfig")})
    _run("clang++-19", *_STRICT, "main.cc", *flags.split(), "-o", "example", cwd=folder)
    return {"LD_LIBRARY_PATH": str(libraries)}


def example_with_pkg_config(installation, folder):
    env = _build_with_pkg_config(installation, folder, "client.md")
    _expect_example_works(installation, folder, folder / "example", env)


def admin_example(installation, folder):
    env = _build_with_pkg_config(installation, folder, "admin.md")
    with contextlib.closing(brokers.Pelton(folder / "broker")) as broker:
        broker.binary = installation.prefix / "bin/pelton"
        broker.start()
        for _ in range(2):
            output = _run(folder / "example", broker.bootstrap, env=env)
            expect(re.fullmatch(r"broker (\d+): 127.0.0.1\norders-0: \1\norders-1: \1\n", output), output)


def example_with_cmake(installation, folder):
    (folder / "main.cc").write_text(_from_manual("cpp"))
    (folder / "CMakeLists.txt").write_text(_from_manual("cmake"))
    _run("cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_PREFIX_PATH={installation.prefix}", cwd=folder)
    _run("cmake", "--build", "build", cwd=folder)
    _expect_example_works(installation, folder, folder / "build/example")


def example_as_meson_subproject(installation, folder):
    """The subproject is a clone, so this tests the last commit and not the working tree."""
    (folder / "main.cc").write_text(_from_manual("cpp"))
    (folder / "meson.build").write_text(_from_manual("meson"))
    wrap = re.sub(r"(?m)^url = .*", f"url = {_ROOT.as_uri()}", _from_manual("ini"))
    wrap = re.sub(r"(?m)^revision = .*", "revision = " + _run("git", "rev-parse", "HEAD", cwd=_ROOT).strip(), wrap)
    (folder / "subprojects").mkdir()
    (folder / "subprojects/pelton.wrap").write_text(wrap)
    _run("meson", "setup", "build", "--buildtype=plain", "--force-fallback-for=pelton", cwd=folder)
    _run("ninja", "-C", "build", "example", cwd=folder)
    _expect_example_works(installation, folder, folder / "build/example")


DEFAULT = [
    headers_compile_alone,
    headers_expose_nothing_internal,
    exports_only_the_public_api,
    released_functions_remain,
    released_programs_work,
    example_with_pkg_config,
    example_with_cmake,
    admin_example,
]
LONG = [example_as_meson_subproject]
