"""Tests how CI finds the current change, and which steps and files it selects for it."""

import os
import tempfile
import unittest
from pathlib import Path

from tests.e2e import shares
from tests.runner import turns
from tests.support import processes
from tools.checks import changes, missing_includes, source_tree
from tools.checks.schedule import Schedule

_START = 1_800_000_000
_HOUR = 3600


class FolderTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)


class ChangeTest(FolderTest):
    def git(self, *arguments):
        environment = {"PATH": os.environ["PATH"], "EMAIL": "test@localhost"}
        processes.run(["git", "-c", "user.name=test", *arguments], 60, cwd=self.root, env=environment)

    def commit(self, name, hour):
        self.write(name, str(hour))
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "test", f"--date=@{_START + hour * _HOUR}")

    def current(self, hour):
        return changes.paths(changes.history(self.root, _START + hour * _HOUR)[-1:])

    def test_a_change_begins_after_a_pause_and_lists_its_latest_paths_first(self):
        for name, hour in (("old", 0), ("first", 4), ("second file", 6), ("third", 8)):
            self.commit(name, hour)
        self.assertEqual(self.current(100), ["third", "second file", "first"])

    def test_uncommitted_work_counts_as_a_commit(self):
        self.commit("old", 0)
        self.commit("recent", 4)
        self.write("untracked", "")
        self.assertEqual(self.current(100), ["untracked", "recent"])
        self.write("old", "edited")
        self.assertEqual(self.current(5), ["old", "untracked", "recent"])
        self.assertEqual(self.current(100), ["old", "untracked"])

    def test_without_history_every_file_has_changed(self):
        self.write("a/file", "")
        self.assertEqual(self.current(0), ["a/file"])


class TurnTest(unittest.TestCase):
    def test_every_step_runs_once_in_any_interval(self):
        for first in range(shares.COUNT):
            runs = [turns.left_out(["README.md"], (first + n) % shares.COUNT) for n in range(turns.INTERVAL)]
            for step in turns.STEPS:
                self.assertEqual(sum(step not in left_out for left_out in runs), 1, step)

    def test_a_changed_path_selects_its_step_with_every_share(self):
        for share in range(shares.COUNT):
            self.assertNotIn("guest storage", turns.left_out(["README.md", "storage/journal/lane.cc"], share))
            self.assertEqual(turns.left_out(["tools/test"], share), {})

    def test_the_table_names_existing_steps_and_paths(self):
        script, files = (processes.ROOT / "tools/test").read_text(), source_tree.list_files(processes.ROOT)
        for step, paths in turns.STEPS.items():
            self.assertRegex(script, rf'run\w* \w+ "{step}"')
            self.assertEqual([path for path in paths if not any(name.startswith(path) for name in files)], [], step)


class AsanTest(FolderTest):
    def test_the_module_with_the_most_changed_files_comes_first_with_every_share(self):
        changed = ["broker/a.cc", "storage/a.cc", "storage/a.h", "tests/unit/storage/a_test.cc", "broker/a.h"]
        for share in range(shares.COUNT):
            self.assertEqual(turns.asan_order(changed, share)[:2], ["storage", "broker"])

    def test_the_module_whose_turn_it_is_comes_after_the_touched_ones_and_wins_a_tie(self):
        self.assertEqual(turns.asan_order(["tools/cli/a.cc"], 0), ["cli", "storage"])
        self.assertEqual(turns.asan_order(["storage/a.cc", "proto/a.cc"], 0), ["storage", "core"])
        self.assertEqual(turns.asan_order(["storage/a.cc", "proto/a.cc"], 2), ["core", "storage"])

    def test_the_modules_take_turns_if_no_source_has_changed(self):
        changed = ["storage/README.md", "tools/test"]
        due = [turns.asan_order(changed, share) for share in range(3, 3 + turns.INTERVAL)]
        self.assertCountEqual(due, [[module] for module in turns.ASAN_MODULES])

    def test_the_report_omits_the_first_module_and_postpones_the_others_in_order(self):
        changed = ["client/a.cc", "client/b.cc", "client/c.cc", "broker/a.cc", "broker/b.cc", "storage/a.cc"]
        self.assertEqual(
            [line for line in turns.report(changed, 2) if "under asan" in line],
            [
                "cli under asan: left out: the change touches none of its paths",
                "broker under asan: postponed",
                "storage under asan: postponed",
                "core under asan: postponed",
            ],
        )

    def test_the_table_names_the_modules_of_the_script_and_existing_paths(self):
        modules = (processes.ROOT / "tools/test").read_text().partition("unit_modules=(")[2].partition(")")[0]
        self.assertCountEqual(modules.split(), turns.ASAN_MODULES)
        for paths in turns.ASAN_MODULES.values():
            self.assertEqual([path for path in paths if not (processes.ROOT / path).is_dir()], [])

    def test_a_step_starts_only_before_its_limit_and_is_otherwise_listed(self):
        script = """source "$0"; logs=.
            SECONDS=0; may_start early 55 && echo early
            SECONDS=3300; may_start late 55 && echo late
            cat notes"""
        ended = processes.run(["bash", "-c", script, processes.ROOT / "tools/test_steps.sh"], 60, cwd=self.root)
        self.assertRegex(ended.stdout, r"^early\nlate: left out: no time remained after \d+ minutes\n$")


class ScheduleTest(unittest.TestCase):
    def test_changed_files_come_first_and_have_more_time(self):
        now = 0
        schedule = Schedule(["a/newest", "a/newer"], ["b/old"], 600, clock=lambda: now)
        units = [["c/unknown"], ["b/old"], ["a/newer"], ["b/old", "a/newest"]]
        self.assertEqual(sorted(units, key=schedule.rank), units[::-1])
        self.assertTrue(schedule.admits(["b/old"]))
        self.assertEqual(list(schedule.omissions()), [])
        now = 599
        self.assertTrue(schedule.admits(["b/old", "a/newest"]))
        self.assertFalse(schedule.admits(["c/unknown"]))
        now = 600
        self.assertFalse(schedule.admits(["a/newer"]))
        changed, unchanged = schedule.omissions()
        self.assertRegex(changed, "^left out: 1 CHANGED files.* in a$")
        self.assertRegex(unchanged, "^left out: 1 unchanged files")

    def test_without_a_limit_everything_is_admitted(self):
        times = iter([0, 100 * _HOUR])
        self.assertTrue(Schedule(clock=lambda: next(times)).admits(["any"]))


class AffectedTest(FolderTest):
    def test_a_header_affects_its_source_and_then_its_includers_by_distance(self):
        includes = {
            "a/far.cc": "a/middle.h",
            "a/middle.h": "a/base.h",
            "a/near.cc": "a/base.h",
            "a/base.cc": "a/base.h",
            "a/base.h": "a/middle.h",
            "a/other.cc": "a/other.h",
            "a/user.cc": "pelton/public.h",
        }
        for name, header in includes.items():
            self.write(name, f'#include "{header}"\n')

        def affected(*changed):
            return missing_includes.affected(self.root, list(includes), changed)

        self.assertEqual(affected("a/base.h", "a/deleted.cc"), (["a/base.cc"], ["a/near.cc", "a/far.cc"]))
        self.assertEqual(affected("a/other.cc", "client/include/pelton/public.h"), (["a/other.cc"], ["a/user.cc"]))
        self.assertEqual(affected("README.md"), ([], []))
