"""Measures the thread CPU time of a broker's longest event loop iteration, with a preloaded library.

Loop::count_turn reads the clock exactly once, at the end of each iteration. The library recognizes that call of
clock_gettime by its return address, and then reads the thread's CPU clock too. System calls cannot mark an iteration,
because the loop makes any number of them. The task clock of perf events would include the time that a hypervisor
steals."""

import mmap
import pathlib
import re
import struct

from bench.load.suite.context import UnsupportedError
from tests.support import cache, processes

_MARKER = "_ZN6pelton4Loop10count_turnEv"
_LONGEST_NS = struct.Struct("=Q")
_LIBRARY = """
#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <ctime>

static uintptr_t marker_begin, marker_size;
static std::atomic<uint64_t>* longest_ns;
static thread_local uint64_t previous_ns;

__attribute__((constructor)) static void attach() {
  const int file = open(getenv("ITERATION_FILE"), O_RDWR);
  void* shared = mmap(nullptr, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  close(file);
  if (shared == MAP_FAILED) return;
  longest_ns = static_cast<std::atomic<uint64_t>*>(shared);
  // The first loaded object is the program.
  dl_iterate_phdr([](dl_phdr_info* object, size_t, void*) { return marker_begin = object->dlpi_addr, 1; }, nullptr);
  marker_begin += strtoull(getenv("ITERATION_MARKER_ADDRESS"), nullptr, 16);
  marker_size = strtoull(getenv("ITERATION_MARKER_SIZE"), nullptr, 16);
}

int clock_gettime(clockid_t clock, timespec* now) noexcept {
  static const auto real = reinterpret_cast<decltype(&clock_gettime)>(dlsym(RTLD_NEXT, "clock_gettime"));
  if (reinterpret_cast<uintptr_t>(__builtin_return_address(0)) - marker_begin < marker_size) {
    real(CLOCK_THREAD_CPUTIME_ID, now);
    const uint64_t cpu_ns = now->tv_sec * 1'000'000'000ULL + now->tv_nsec;
    const uint64_t took = previous_ns == 0 ? 0 : cpu_ns - previous_ns;
    previous_ns = cpu_ns;
    for (uint64_t seen = *longest_ns; took > seen && !longest_ns->compare_exchange_weak(seen, took);) {}
  }
  return real(clock, now);
}
"""


class IterationTimer:
    """Times the process that runs `binary` with `environment`. If that is impossible, longest_ms() gives the reason."""

    def __init__(self, binary: pathlib.Path, folder: pathlib.Path) -> None:
        path = folder / "longest-iteration"
        path.write_bytes(_LONGEST_NS.pack(0))
        with path.open("r+b") as file:
            self._shared = mmap.mmap(file.fileno(), 0)
        self.environment: dict[str, str] = {}
        self._problem = f"{binary} does not call clock_gettime from Loop::count_turn; use a release build by g++"
        try:
            self.environment = _marker(binary) | {"ITERATION_FILE": str(path), "LD_PRELOAD": str(_library())}
        except (UnsupportedError, FileNotFoundError) as problem:
            self._problem = str(problem)

    def reset(self) -> None:
        self._shared[:] = _LONGEST_NS.pack(0)

    def longest_ms(self) -> float:
        """Covers all threads since reset(). Raises UnsupportedError if no iteration was seen."""
        [longest_ns] = _LONGEST_NS.unpack(self._shared)
        if not longest_ns:
            raise UnsupportedError(self._problem)
        return float(longest_ns / 1e6)


def _marker(binary: pathlib.Path) -> dict[str, str]:
    symbols = processes.run(["nm", "--print-size", "--no-sort", binary], timeout=120, check=False).stdout
    if not (found := re.search(rf"^(\w+) (\w+) [Tt] {_MARKER}$", symbols, re.MULTILINE)):
        raise UnsupportedError(f"{binary} has no symbol for Loop::count_turn; use a binary that is not stripped")
    return {"ITERATION_MARKER_ADDRESS": found[1], "ITERATION_MARKER_SIZE": found[2]}


def _library() -> pathlib.Path:
    def build(folder: pathlib.Path) -> None:
        (source := folder / "timer.cc").write_text(_LIBRARY)
        processes.run(["c++", "-O2", "-shared", "-fPIC", "-o", folder / "timer.so", source, "-ldl"], timeout=120)

    return pathlib.Path(cache.entry("bench-iteration-timer", [_LIBRARY], build, small=True) / "timer.so")
