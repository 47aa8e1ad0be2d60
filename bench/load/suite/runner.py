"""Takes the samples: round by round, both brokers and the raw program right after each other, so that what the machine
does meanwhile meets all of them. What a goal needs comes first, each round of it before the next: a run that is out of
time lacks rounds and extras, not cases."""

import time
import traceback

from bench.load.suite import goals, guest_costs, pair, plan, quiet_disk
from bench.load.suite.context import UnsupportedError
from bench.load.suite.progress import Progress
from bench.load.suite.results import short

_SHOWN = 6  # metrics of a sample in its line of progress
_MAX_WARM_UPS, _WARM_JIT_SHARE = 5, 0.1
# Steps that are no samples, as Progress knows them.
WARM_UP, GUEST = ("warm-up", "both"), ("kernel TLS", "guest")


class Runner:
    def __init__(self, settings, kinds, context, selected, earlier_seconds, in_guest=False):
        """settings: rounds, warm_up_gb, minutes, all. selected: rows. earlier_seconds: see Progress. in_guest: kernel
        TLS is counted in a guest at the end."""
        self.settings, self.kinds, self.context, self.in_guest = settings, kinds, context, in_guest
        self.samples, self.failures, self.guest = {}, [], None
        self._warm = set()
        self.plain_only = kinds
        if any(getattr(row, "tls", False) for row in selected):
            self.plain_only = [kind for kind in kinds
                               if kind == "pelton" and not pair.speaks_tls(kind, context.work_dir)]
            self.failures += [f"{kind}: this binary has no TLS listeners, so its TLS cases are skipped"
                              for kind in self.plain_only]
        self.more_tls = sorted({row.tls for row in selected if isinstance(getattr(row, "tls", None), str)})
        # A row that saturates the disk evicts the page cache and slows down the samples that follow it.
        self.last = [row for row in selected if not row.own_brokers and getattr(row, "saturates_disk", False)]
        first, later = ([row for row in rows if row not in self.last] for rows in goals.split(selected))
        # Rows with brokers of their own run while the pair is not up: nothing else runs beside them.
        self.alone, self.alone_later = ([row for row in rows if row.own_brokers] for rows in (first, later))
        self.shared, self.shared_later = ([row for row in rows if not row.own_brokers] for rows in (first, later))
        self.paired = self.shared + self.shared_later + self.last
        steps = [(row.name, kind) for rows in (self.alone, self.shared, self.shared_later, self.last, self.alone_later)
                 for row, _, kind in self._turns(rows)]
        steps += [WARM_UP] if self.paired else []
        steps += [GUEST] if in_guest else []
        self.progress = Progress(steps, earlier_seconds, settings["minutes"] * 60, lambda line: print(line, flush=True))

    def run(self):
        self._take_rows(self.alone)
        if self.paired:
            self._run_pair()
        self._take_rows(self.alone_later)
        if self.in_guest:
            self._count_in_guest()

    def _run_pair(self):
        self.progress.begin()
        needed = {kind for row in self.paired for kind in self._kinds_of(row, 0)}
        kinds = [kind for kind in self.kinds if kind in needed]
        self.context.pair = pair.Pair(kinds, self.context.work_dir, self.plain_only, self.more_tls)
        try:
            self.context.pair.start()
            if self.settings["warm_up_gb"]:
                self.context.pair.warm_up(self.settings["warm_up_gb"])
            for broker in self.context.pair.brokers.values():
                pair.warm_up_synced(broker)
            self.progress.done(*WARM_UP, f"{self.settings['warm_up_gb']:g} GB")
            self._take_rows(self.shared)
            self._take_rows(self.shared_later)
            self._take_rows(self.last)
        finally:
            self._stop()

    def _count_in_guest(self):
        """What kernel TLS costs, where this machine's kernel has none."""
        self.progress.begin()
        try:
            self.guest = guest_costs.count(self.context.work_dir, self.context.size(*guest_costs.BYTES))
        except (AssertionError, OSError) as problem:
            self.failures.append(f"kernel TLS in the guest: {problem}")
            return self.progress.left_out(*GUEST, f"FAILED: {problem}")
        self.samples[goals.IN_GUEST] = {"pelton": [guest_costs.sample(self.guest)]}
        self.progress.done(*GUEST, "counted")

    def _stop(self):
        self.context.held.close()
        try:
            self.context.pair.stop()
        except AssertionError as problem:  # what was measured counts all the same
            self.failures.append(f"stopping: {problem}")

    def _turns(self, rows):
        """(row, round, kind). Who comes first alternates: neither always finds what the other left behind.
        With the setting alternate_rows, for rows that are compared with each other, their order alternates too."""
        for number in range(self.settings["rounds"]):
            for row in rows[::-1] if number % 2 and self.settings.get("alternate_rows") else rows:
                kinds = self._kinds_of(row, number)
                for kind in kinds if number % 2 == 0 else kinds[::-1]:
                    yield row, number, kind
                if kinds and self._is_planned(row, number, "raw"):
                    yield row, number, "raw"

    def _kinds_of(self, row, number):
        """Returns the brokers that run the row in the round of this number."""
        return [kind for kind in self.kinds if self._is_planned(row, number, kind)
                and not (getattr(row, "tls", False) and kind in self.plain_only)]

    def _is_planned(self, row, number, kind):
        return number < plan.rounds_of(row, kind, self.settings["rounds"], everything=self.settings.get("all", False))

    def _take_rows(self, rows):
        for row, number, kind in self._turns(rows):
            taken = self.samples.setdefault(row.name, {kind: [] for kind in [*self.kinds, "raw"]})
            self.context.round, self.context.kinds = number, self._kinds_of(row, number)
            self.progress.begin()
            if not self.progress.has_time_for(row.name, kind, GUEST if self.in_guest else None):
                self.failures.append(f"{row.name} {kind}, round {number + 1}: skipped at the time limit (--minutes)")
                self.progress.left_out(row.name, kind, "skipped at the time limit (--minutes)")
                continue
            self._take(row, kind, taken[kind])

    def _warm_up(self, row, kind):
        """Runs the load unmeasured before its first sample, and again while the client's JIT compiler is busy."""
        if kind not in getattr(row, "warm_up_kinds", ()) or (row.name, kind) in self._warm:
            return
        measured_round = self.context.round
        for number in range(1 if self.context.quick else _MAX_WARM_UPS):
            self.context.round = f"{measured_round}-warm-up-{number}"  # Rows name their topics after the round.
            if row.sample(self.context, kind).get("client_jit_share", 0) < _WARM_JIT_SHARE:
                break
        self.context.round = measured_round
        self._warm.add((row.name, kind))

    def _take(self, row, kind, into):
        try:
            self._warm_up(row, kind)
            if (waited_s := self.context.await_quiet()) >= quiet_disk.MAX_WAIT_S:
                print(f"{row.name} {kind}: the disk was not quiet after {waited_s:g} s", flush=True)
            self.context.fewer.clear()
            own_program = kind == "raw" and hasattr(row, "raw_sample")
            sample = row.raw_sample(self.context) if own_program else row.sample(self.context, kind)
        except UnsupportedError as reason:
            return self.progress.left_out(row.name, kind, f"skipped: {reason}")
        except Exception as problem:  # a failed sample is a result: the other rows go on
            self.failures.append(f"{row.name} {kind}: {problem}\n{traceback.format_exc()}")
            self.progress.left_out(row.name, kind, f"FAILED: {problem}")
            if not row.own_brokers:
                self.context.pair.revive()
                self._warm.clear()  # The failure may have ended a JVM.
            return
        if self.context.fewer:
            sample["here"] = ", ".join(self.context.fewer)
        into.append(sample)
        shown = [f"{name}={short(value)}" for name, value in sample.items()
                 if isinstance(value, (int, float)) and not name.startswith("call ") and not name.startswith("ack_")]
        self.progress.done(row.name, kind, "  ".join(shown[:_SHOWN]))
