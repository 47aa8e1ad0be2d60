"""The command line and the rounds that the bench/load/compare_* commands share."""

import argparse
import contextlib
import dataclasses
import pathlib
import shlex
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from typing import Any

from bench.load.suite import client_programs, goals, machine, measure, results
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context
from tests.support import processes

OUTPUT = processes.ROOT / "build" / "bench"


@dataclasses.dataclass
class Comparison:
    name: str  # The command is bench/load/compare_NAME, and its result file is NAME.json.
    cases: Sequence[Case]
    take_sample: Callable[[Case, Context, str], Sample]
    goals: Sequence[Any]
    markdown: Callable[[dict[str, Any]], str]
    optional_kinds: tuple[str, ...] = ()  # A run without these kinds can be published too.
    add_options: Callable[[argparse.ArgumentParser], None] = lambda _: None


class Run:
    """One run of a comparison, as the command line selects it."""

    def __init__(self, comparison: Comparison, description: str) -> None:
        self._comparison = comparison
        self.arguments = _parse_arguments(comparison, description)
        self.cases = [case for case in comparison.cases if case.name.startswith(tuple(self.arguments.cases or [""]))]
        self.failures: list[str] = []
        self.result_file: pathlib.Path = self.arguments.output or OUTPUT / f"{comparison.name}.json"
        self._samples: dict[str, dict[str, list[Sample]]] = {}
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(f"compare_{comparison.name}: ended by SIGTERM"))
        for folder in (OUTPUT, self.result_file.parent):
            folder.mkdir(parents=True, exist_ok=True)
        self._facts = machine.facts(OUTPUT) | client_programs.versions()

    def _rounds(self, case: Case) -> int:
        return int(self.arguments.rounds or (1 if self.arguments.quick else case.rounds))

    def measure_all(
        self,
        brokers: Callable[[pathlib.Path, contextlib.ExitStack, bool], object],
        parent: pathlib.Path = OUTPUT,
        cases: Sequence[Case] | None = None,
    ) -> None:
        """Measures the cases, by default all selected ones, on what `brokers(folder, cleanup, quick)` creates."""
        with contextlib.ExitStack() as cleanup:
            folder = cleanup.enter_context(tempfile.TemporaryDirectory(prefix=f"{self._comparison.name}-", dir=parent))
            work, quick = pathlib.Path(folder), self.arguments.quick
            context = Context(work, quick, pair=brokers(work, cleanup, quick), held=cleanup)
            for case in self.cases if cases is None else cases:
                self.measure(case, context)

    def measure(self, case: Case, context: Context) -> None:
        """Runs the kinds one after another in each round, and reverses their order between rounds."""
        kinds = [kind for kind in case.kinds if kind in (self.arguments.only or case.kinds)]
        for context.round in range(self._rounds(case)):
            for kind in kinds[:: -1 if context.round % 2 else 1]:
                try:
                    sample = self._sample(case, context, kind)
                except (AssertionError, OSError, ValueError) as problem:
                    self.fail(f"{case.name} {kind}: {problem}")
                    continue
                self._samples.setdefault(case.name, {}).setdefault(kind, []).append(sample)
                figures = "  ".join(f"{name}={figure:.4g}" for name, figure in sample.items())
                print(f"{case.name:21} {kind:12}{figures}", flush=True)
                self._write([*self.failures, "the run did not finish"])

    def fail(self, failure: str) -> None:
        self.failures.append(failure)
        print(f"FAILED: {failure}", flush=True)

    def _sample(self, case: Case, context: Context, kind: str) -> Sample:
        """Takes a sample and adds the steal time, unless the case has measured it over a narrower window."""
        waited = {} if case.waits_itself else {"waited_s": context.await_quiet()}
        started, (_, steal_before) = time.monotonic(), measure.machine_cpu()
        sample = self._comparison.take_sample(case, context, kind)
        _, steal_after = measure.machine_cpu()
        sample.setdefault("stolen_cores", round((steal_after - steal_before) / (time.monotonic() - started), 2))
        return sample | waited

    def report(self) -> None:
        """Writes the result file and the tables, and prints the tables."""
        print(f"\n{self._write(self.failures)}")

    def _write(self, failures: list[str]) -> str:
        verdicts = goals.judge(results.summarise(self._samples), self._comparison.goals)
        command = shlex.join([f"bench/load/compare_{self._comparison.name}", *sys.argv[1:]])
        fewest, most = min(map(self._rounds, self.cases)), max(map(self._rounds, self.cases))
        rounds = most if fewest == most else f"{fewest} to {most}"
        settings = {"quick": self.arguments.quick, "rounds": rounds, "command": command}
        document = results.write(self.result_file, self._facts, settings, self._samples, verdicts, failures)
        report = self._comparison.markdown(document)
        self.result_file.with_suffix(".md").write_text(report)
        return report


def _parse_arguments(comparison: Comparison, description: str) -> argparse.Namespace:
    cases = comparison.cases
    names, kinds = [case.name for case in cases], sorted({kind for case in cases for kind in case.kinds})
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--quick", action="store_true", help="take one round of small loads; the figures are rough")
    parser.add_argument("--publish", action="store_true", help="replace these figures in docs/performance*.md")
    parser.add_argument("--rounds", type=int, help="the default is 3 for most cases")
    parser.add_argument("--only", action="append", choices=kinds, help="measure only this; it can be repeated")
    parser.add_argument("--output", type=pathlib.Path, help="the result file; the tables go to a .md file beside it")
    comparison.add_options(parser)
    parser.add_argument("cases", nargs="*", help=f"names, or their beginnings, out of: {', '.join(names)}")
    arguments = parser.parse_intermixed_args()
    if unknown := [prefix for prefix in arguments.cases if not any(name.startswith(prefix) for name in names)]:
        parser.error(f"no such case: {', '.join(unknown)}")
    if arguments.publish and (arguments.quick or arguments.cases or arguments.only):
        parser.error("--publish needs all cases, and neither --quick nor --only")
    return arguments
