"""Gives the cases of this folder to pytest, with an image and a container runtime."""

import os
import tempfile
from pathlib import Path

import pytest

from tests.container import glibc, runtimes
from tests.container.cases import CASES, Context
from tests.docs import private_network
from tests.runner import cases
from tests.support import processes


@pytest.fixture(scope="session")
def engine():
    assert os.geteuid() == 0, "the test needs root"
    os.umask(0o022)
    processes.run([processes.ROOT / "tools/install_packages", "test"], timeout=3600)
    # Podman accepts only a short path for its state.
    with tempfile.TemporaryDirectory(prefix="pelton-", dir="/var/tmp") as work:
        image = runtimes.Image(Path(work))
        glibc.fetch()
        private_network.enter()
        runtime = runtimes.choose(Path(work), image)
        print(f"The image has {image.unpacked_bytes / 1e6:.1f} MB unpacked. Containers run under {runtime.name}.")
        yield image, runtime, work


@cases.each_function("container", CASES)
def test_case(case, engine):
    image, runtime, work = engine
    folder = Path(tempfile.mkdtemp(prefix=f"{case.__name__}-", dir=work))
    folder.chmod(0o755)
    try:
        case(Context(image, runtime, folder))
    finally:
        runtime.remove_containers()
