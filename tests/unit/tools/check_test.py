#!/usr/bin/env python3
"""Tests the parts of tools/check on small temporary trees with planted faults."""

import shutil
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT))
sys.dont_write_bytecode = True

from tools.checks import clang_tidy, compilation, exemptions, linters, missing_includes, source_tree  # noqa: E402

LINTERS = {linter.name: linter for linter in linters.LINTERS}
NULL_AS_ZERO = "inline int* null() { return 0; }\n"


class TreeTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="pelton check ")))
        for name in (".clang-format", ".clang-tidy", ".ruff.toml", ".mypy.ini", ".gitignore"):
            shutil.copy(ROOT / name, self.root)
        self.write(exemptions.LIST, "")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def new_files(self):
        return linters.new_files(self.root, source_tree.sources(self.root))


class LinterTest(TreeTest):
    def setUp(self):
        super().setUp()
        # These trees include no protocol message, and generating the headers would take most of the test's time.
        self.enterContext(mock.patch.object(compilation, "generate_headers"))
        self.enterContext(mock.patch.object(clang_tidy, "_CACHE", self.root / "build/cache"))

    def findings(self, name):
        if name == "clang-tidy":
            return clang_tidy.check(self.root, LINTERS["clang-format"].select(self.new_files()))
        return LINTERS[name].check(self.root, LINTERS[name].select(self.new_files()))

    def test_each_linter_finds_a_planted_fault(self):
        self.write("a/unformatted.cc", "int  number;\n")
        self.write("a/included_by_nothing.h", NULL_AS_ZERO)
        self.write("a/script", "#!/usr/bin/env python3\nimport os\ndef untyped(x): return x\n")
        self.write("b/script", "#!/bin/sh\nrm $1\n")
        for name, finding in {
            "clang-format": "unformatted.cc.*clang-format-violations",
            "clang-tidy": "included_by_nothing.h.*modernize-use-nullptr",
            "ruff format": "a/script",
            "ruff": "F401",
            "mypy": "a/script.*no-untyped-def",
            "shellcheck": "SC2086",
        }.items():
            with self.subTest(name):
                self.assertRegex(self.findings(name), finding)

    def test_fix_formats(self):
        self.write("a.cc", "int  number;\n")
        self.write("a.py", "number=1\n")
        for linter in (LINTERS["clang-format"], LINTERS["ruff format"]):
            linter.fix(self.root, linter.select(self.new_files()))
        self.assertEqual((self.root / "a.cc").read_text(), "int number;\n")
        self.assertEqual((self.root / "a.py").read_text(), "number = 1\n")

    def test_exempt_and_ignored_files_are_not_selected(self):
        for name in ("old.py", "moved.py", "new.py", "tests/new.py", "build/ignored.py"):
            self.write(name, "")
        self.write(exemptions.LIST, "old.py\nnew.py -> moved.py\n")
        self.assertEqual(LINTERS["ruff"].select(self.new_files()), ["new.py", "tests/new.py"])
        self.assertEqual(LINTERS["mypy"].select(self.new_files()), ["new.py"])

    def test_clang_tidy_does_not_report_exempt_headers(self):
        self.write(exemptions.LIST, "old/a/file.h\n")
        self.write("old/a/file.h", NULL_AS_ZERO)
        self.write("a/file.h", '#include "old/a/file.h"\n')
        self.assertEqual(self.findings("clang-tidy"), "")

    def test_clang_tidy_checks_two_programs_of_one_folder(self):
        self.write("a/first.cc", "int main() {}\n")
        self.write("a/second.cc", "int main() {}\n")
        self.assertEqual(self.findings("clang-tidy"), "")
        self.write("a/second.cc", NULL_AS_ZERO + "int main() {}\n")
        self.assertRegex(self.findings("clang-tidy"), "second.cc.*modernize-use-nullptr")

    def test_checkouts_share_clang_tidy_results_for_equal_content(self):
        self.write("new.cc", "int* none() { return nullptr; }\n")
        self.assertEqual(self.findings("clang-tidy"), "")
        super().setUp()
        self.write("new.cc", "int* none() { return nullptr; }\n")
        self.assertEqual(self.findings("clang-tidy"), "")
        self.assertEqual(list(self.root.glob("build/check/clang-tidy/*.cc")), [])
        self.write("new.cc", "int* none() { return 0; }\n")
        self.assertIn("modernize-use-nullptr", self.findings("clang-tidy"))

    def test_clang_tidy_runs_again_only_after_an_input_has_changed(self):
        self.write(exemptions.LIST, "old.h\n")
        self.write("old.h", "using Handle = int;\n")
        self.write("new.cc", '#include "old.h"\nHandle none() { return 0; }\n')
        self.assertEqual(self.findings("clang-tidy"), "")
        (unit,) = self.root.glob("build/check/clang-tidy/*.cc")
        unit.unlink()
        self.assertEqual(self.findings("clang-tidy"), "")
        self.assertFalse(unit.exists(), "clang-tidy ran again on unchanged files")

        self.write("old.h", "using Handle = int*;\n")
        self.assertIn("modernize-use-nullptr", self.findings("clang-tidy"))
        self.write("old.h", "using Handle = int;\n")
        self.write(".clang-tidy", "{Checks: '-*,modernize-use-trailing-return-type', WarningsAsErrors: '*'}")
        self.assertIn("modernize-use-trailing-return-type", self.findings("clang-tidy"))

    def test_a_source_that_relies_on_its_unit_is_found(self):
        self.write("a/type.h", "struct Type {};\n")
        self.write("a/first.cc", '#include "a/type.h"\nType first;\n')
        self.write("a/second.cc", "Type second;\n")
        findings = missing_includes.check(self.root, ["a/first.cc", "a/second.cc"])
        self.assertIn("a/second.cc does not compile alone", findings)
        self.assertNotIn("first.cc", findings)


class ExemptListTest(TreeTest):
    def setUp(self):
        super().setUp()
        self.write("first.py", "first = 1\n")
        self.write("second.py", "second = 2\n")
        self.write(exemptions.LIST, "first.py\nsecond.py\n")

    def problems(self):
        digest = exemptions.digest(["first.py", "second.py"])
        return "\n".join(exemptions.verify(self.root, source_tree.sources(self.root), digest))

    def git(self, *arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@localhost", "-c", "commit.gpgSign=false"]
        source_tree.git(self.root, *identity, *arguments)

    def commit(self):
        self.git("init", "--quiet")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message=Change the tree")

    def update(self):
        exemptions.update(self.root, source_tree.sources(self.root))

    def test_added_file_fails_without_history(self):
        self.assertEqual(self.problems(), "")
        self.write("new.py", "")
        self.write(exemptions.LIST, "first.py\nsecond.py\nnew.py\n")
        self.assertIn("A new file cannot be exempt", self.problems())

    def test_line_cannot_be_pointed_at_a_new_file(self):
        self.write("new.py", "new = True\n")
        self.commit()
        self.write(exemptions.LIST, "first.py -> new.py\nsecond.py\n")
        self.assertIn("was not moved to new.py", self.problems())

    def test_stale_entry_fails(self):
        (self.root / "first.py").unlink()
        self.assertIn("first.py no longer exists", self.problems())

    def test_update_follows_moves_of_a_file_that_is_rewritten(self):
        self.commit()
        self.git("mv", "first.py", "moved.py")
        self.commit()
        self.write("moved.py", "rewritten = True\n")
        self.commit()
        self.git("mv", "moved.py", "moved_again.py")
        self.write("untracked.py", "")
        self.update()
        self.assertEqual(self.problems(), "")
        self.assertEqual(list(self.new_files()), ["untracked.py"])

    def test_exemption_of_a_deleted_file_cannot_be_used_again(self):
        self.commit()
        self.git("rm", "--quiet", "first.py")
        self.update()
        self.commit()
        self.assertEqual(self.problems(), "")
        self.write("new.py", "")
        self.write(exemptions.LIST, "first.py -> new.py\nsecond.py\n")
        self.assertIn("ended in an earlier commit", self.problems())


if __name__ == "__main__":
    unittest.main()
