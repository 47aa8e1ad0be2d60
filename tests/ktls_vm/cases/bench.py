"""Runs `bench/load/run tls` inside the guest, where the kernel TLS column has figures."""

import json
import pathlib
import re
import shutil

from bench.load.suite import measure
from tests.ktls_vm import image, kernel
from tests.ktls_vm.guest import Guest
from tests.support import brokers, processes

_PYTHON = "/usr/bin/python3"
# The emulator is slow and has little memory, so the loads are 1/20 of those of --quick.
_DRIVER = """
import runpy
from bench.load.suite.context import Context
Context.size = lambda _, full, quick: type(quick)(quick / 20)
runpy.run_path("bench/load/run", run_name="__main__")
"""
_COMMAND = (
    "cd /checkout && PYTHONHOME=/usr OPENSSL_CONF=/dev/null PELTON_BIN=/bin/pelton PELTON_BUILD_DIR=programs "
    "python3 -X utf8 driver.py --quick --rounds 1 --only pelton tls"
)


def _image_with_bench(system, folder):
    """Appends a second archive, with Python's library and the suite, to the usual initramfs."""
    library = pathlib.Path(processes.run([_PYTHON, "-c", "import os; print(os.__file__)"], timeout=60).stdout).parent
    programs = {"pelton": brokers.pelton_binary(), "python3": _PYTHON, "openssl": shutil.which("openssl")}
    names = ("commit_probe", "freeze_probe", "latency_probe", "load_generator")
    programs |= {name: measure.PROGRAMS / name for name in names}
    programs["ctypes"] = next(library.glob("lib-dynload/_ctypes.*"))  # This brings libffi along.
    initramfs = image.build(system, programs, folder)

    root = folder / "bench"
    checkout = root / "checkout"
    shutil.copytree(library, root / library.relative_to("/"), ignore=shutil.ignore_patterns("config-*", "test"))
    for part in ("bench/load", "proto", "tests/support", "tests/e2e"):
        shutil.copytree(processes.ROOT / part, checkout / part)
    (checkout / "driver.py").write_text(_DRIVER)
    (checkout / "programs/bench").mkdir(parents=True)
    (checkout / "programs/bench/load").symlink_to("/bin")
    processes.run(["sh", "-c", 'find . | cpio -o -H newc -R 0:0 --quiet >>"$0"', initramfs], timeout=120, cwd=root)
    shutil.rmtree(root)
    return initramfs


def kernel_tls_column(machine):
    system = kernel.fetch(kernel.LINUX_6_1)
    guest = Guest(system, _image_with_bench(system, machine.folder("image")), machine.folder("guest"))
    try:
        guest.shell("modprobe tls")
        output = guest.shell(_COMMAND, seconds=1000)
        samples = json.loads(guest.shell("cat /checkout/build/bench/results.json"))["samples"]
        chart = guest.shell("cat /checkout/build/bench/tls.svg")
    finally:
        guest.power_off()
    figure, ratio = r" +[\d.,]+\*?", r" +[\d.]+×\? \(1 round\)"
    assert len(re.findall(f"(?m)^  (?:Produce|Consume) .*{figure}{figure}{ratio}{figure}{ratio}$", output)) == 8, output
    assert "modprobe" not in output, output
    assert "Pelton, kernel TLS" in chart
    for load in ("produce", "consume", "latency"):
        found = [samples[f"transport-{load}-{each}"]["pelton"][0]["kernel_tls"] for each in ("user-space", "kernel")]
        assert found == [0, 1], load


CASES = []
LONG_CASES = [kernel_tls_column]
