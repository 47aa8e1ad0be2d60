"""Provides the flags and the generated headers with which a check can parse C++ files without a build."""

import os
import subprocess
from pathlib import Path

from proto.gen import main as generator
from tests.support import processes

_GENERATED = "build/check/generated"
FLAGS = ["-std=c++23", "-D_GNU_SOURCE", '-DPELTON_VERSION="0"', "-I.", "-Iclient/include", f"-I{_GENERATED}"]
# Transparent huge pages save page faults, as they do for the compilers in tools/build.
ENVIRONMENT = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1", **os.environ}


def generate_headers(root: Path) -> None:
    folder = root / _GENERATED / "proto/messages"
    folder.mkdir(parents=True, exist_ok=True)
    outputs = generator.generate(generator.ROOT / "proto/schema")
    generator.write_changed(folder, {name: text for name, text in outputs.items() if name.endswith(".h")})


def jobs() -> int:
    return int(subprocess.check_output([processes.ROOT / "tools/compiler_jobs"]))
