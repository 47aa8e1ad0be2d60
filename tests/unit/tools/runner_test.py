"""Tests the options and the report of the Python suites."""

import tempfile
import unittest
from pathlib import Path

from tests.runner import wrapper
from tests.support import processes

SUITE = """
import concurrent.futures, os, pathlib, pytest, signal, subprocess, time
from tests.e2e.case import Skip
from tests.runner import cases
from tests.support import cache, quick_run

def first(): pass
def second(): assert pathlib.Path("repaired").exists()
def third(): quick_run.needs("a JVM")
def skips(): raise Skip("the reason")
def dies(): os._exit(1)
def fails_once(): pathlib.Path("made").exists() or pathlib.Path("made").touch() or pytest.fail("once")
def fails_late(): pass
def spin():
    while True: time.sleep(0.01)
def loops():
    with cache.locked(pathlib.Path("lock")):
        assert signal.getitimer(signal.ITIMER_REAL)[0] == 0, "a build counts"
    assert 0 < signal.getitimer(signal.ITIMER_REAL)[0] <= 500
    shell = subprocess.Popen("sleep 900 & echo; wait", shell=True, stdout=subprocess.PIPE)
    shell.stdout.readline()
    # The pool waits for the thread, and the pipe stays open until the grandchild has ended.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(shell.stdout.read)
        pool.submit(spin)
        signal.setitimer(signal.ITIMER_REAL, 0.01)  # A short --deadline could expire before this point.
        spin()
LONG = [loops, skips, dies, fails_once, fails_late]

@cases.each_function("s", [first, second, third, *LONG], long=LONG)
def test_case(case, request):
    with open("calls", "a") as calls:
        print(case.__name__, file=calls)
    request.addfinalizer(lambda: case is not fails_late or pytest.fail("late"))
    case()
"""


class SuiteTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def expect(self, arguments, calls, passed, failed, skipped=0):
        (self.root / "suite.py").write_text(SUITE)
        (self.root / "calls").write_text("")
        options = ["--record=records", f"--confcutdir={self.root}", *arguments.split()]
        done = processes.run(wrapper.command(self.root / "suite.py", options), 600, check=False, cwd=self.root)
        self.assertTrue(done.stdout.endswith(f"\n{passed} passed, {failed} failed, {skipped} skipped\n"), done)
        self.assertEqual(done.returncode, int(failed > 0))
        self.assertCountEqual((self.root / "calls").read_text().split(), calls.split())
        return done.stdout

    def test_a_run_stops_and_continues_with_what_failed_or_has_not_run(self):
        self.expect("third", "third", 1, 0)
        self.expect("-x", "first second", 1, 1)
        (self.root / "repaired").touch()
        self.assertIn("taken from earlier runs: 1 ", self.expect("--continue --lanes=2", "second third", 3, 0))

    def test_one_failed_repetition_is_not_forgotten(self):
        self.expect("fails_once --repeat 3", "fails_once " * 3, 2, 1)
        self.expect("fails_once --repeat 3 --continue", "fails_once " * 3, 3, 0)

    def test_every_omission_has_its_reason(self):
        output = self.expect("--quick first third skips", "first third skips", 1, 0, 1)
        self.assertIn("left out: 1 that need a JVM", output)
        self.assertIn("the reason", output)

    def test_a_failed_cleanup_a_dead_lane_and_an_unknown_name_are_failures(self):
        self.expect("fails_late", "fails_late", 0, 1)
        self.expect("dies --lanes=2", "dies", 0, 1)
        self.assertIn("there is no case fourth", self.expect("first fourth", "", 0, 1))

    def test_a_case_that_loops_fails_with_its_stack_and_the_run_continues(self):
        for lanes in (1, 2):
            output = self.expect(f"loops skips --deadline=500 --lanes={lanes}", "loops skips", 0, 1, 1)
            self.assertIn("the case still ran after 500 s", output)
            self.assertIn(", in loops\n", output)
