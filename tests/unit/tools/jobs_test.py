"""Tests tools/compiler_jobs on made-up machines with 64 cores."""

import os
import tempfile
import unittest
from pathlib import Path

from tests.support import processes

GIB = 1 << 30


def jobs(available_gib, cgroup="0::/", files=None):
    tree = {"proc/meminfo": f"MemAvailable: {available_gib << 20} kB", "proc/self/cgroup": cgroup}
    tree |= {f"sys/fs/cgroup/{name}": text for name, text in (files or {}).items()}
    with tempfile.TemporaryDirectory() as root:
        for name, text in tree.items():
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
            Path(root, name).write_text(f"{text}\n")
        environment = {"PATH": os.environ["PATH"], "OMP_NUM_THREADS": "64"}  # nproc prints this number.
        return int(processes.run([processes.ROOT / "tools/compiler_jobs", root], 60, env=environment).stdout)


class JobsTest(unittest.TestCase):
    def test_available_memory_limits_the_jobs(self):
        self.assertEqual([jobs(256), jobs(8), jobs(1)], [64, 5, 1])

    def test_the_limit_of_an_ancestor_counts_without_its_page_cache(self):
        files = {"a/b/memory.max": "max", "a/memory.max": 8 * GIB, "a/memory.stat": f"anon {2 * GIB}\nfile {5 * GIB}"}
        self.assertEqual(jobs(256, "0::/a/b", files), 4)

    def test_a_container_with_cgroup_v1_sees_its_limit_at_the_root(self):
        self.assertEqual(jobs(256, "4:memory:/hidden", {"memory/memory.limit_in_bytes": 3 * GIB}), 2)

    def test_a_cpu_quota_is_rounded_up(self):
        self.assertEqual(jobs(256, files={"cpu.max": "250000 100000"}), 3)
