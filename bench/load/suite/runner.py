"""Takes the samples: round by round, both brokers and the raw program right after each other, so that what the machine
does meanwhile meets all of them. What a goal needs comes first, each round of it before the next: a run that is out of
time lacks rounds and extras, not cases. The cases of the sections beyond the main run follow one by one."""

import time
import traceback

from bench.load.suite import goals, guest_costs, host, pair, plan, quiet_disk
from bench.load.suite.case import Case
from bench.load.suite.context import UnsupportedError
from bench.load.suite.progress import Progress
from bench.load.suite.results import short
from bench.load.suite.transport_rows import OverTransport

MAX_REPEATS = 2  # A round that the host has disturbed is repeated at most this often.
_SHOWN = 6  # metrics of a sample in its line of progress
_MAX_WARM_UPS, _WARM_JIT_SHARE = 5, 0.1
# Steps that are no samples, as Progress knows them.
WARM_UP, GUEST = ("warm-up", "both"), ("kernel TLS", "guest")


class Runner:
    def __init__(self, settings, kinds, context, selected, earlier_seconds, in_guest=False):
        """settings: rounds, own_rounds (a row may have its own number), warm_up_gb, minutes, all, baseline, repeats.
        selected: rows. earlier_seconds: see Progress. in_guest: kernel TLS is counted in a guest at the end."""
        self.settings, self.kinds, self.context, self.in_guest = settings, kinds, context, in_guest
        self.samples, self.failures, self.guest = {}, [], None
        self._warm, self._limited_by_host = set(), set()
        self.cases = [row for row in selected if isinstance(row, Case)]
        selected = [row for row in selected if not isinstance(row, Case)]
        self.plain_only = kinds
        if any(getattr(row, "tls", False) for row in selected):
            self.plain_only = [kind for kind in kinds
                               if kind == "pelton" and not pair.speaks_tls(kind, context.work_dir)]
            self.failures += [f"{kind}: this binary has no TLS listeners, so its TLS cases are skipped"
                              for kind in self.plain_only]
        self.more_tls = sorted({row.tls for row in selected if isinstance(getattr(row, "tls", None), str)})
        # A row that saturates the disk evicts the page cache and slows down the samples that follow it.
        self.last = [row for row in selected if not row.own_brokers and getattr(row, "saturates_disk", False)]
        # These rows are compared with each other, so no other row runs between them.
        self.compared = [row for row in selected if isinstance(row, OverTransport)]
        first, later = goals.split([row for row in selected if row not in self.last + self.compared])
        # Rows with brokers of their own run while the pair is not up: nothing else runs beside them.
        self.alone, self.alone_later = ([row for row in rows if row.own_brokers] for rows in (first, later))
        self.shared, self.shared_later = ([row for row in rows if not row.own_brokers] for rows in (first, later))
        self.paired = self.shared + self.shared_later + self.compared + self.last
        steps = [(row.name, kind) for row, _, kinds in self._rounds(selected + self.cases) for kind in kinds]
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
        try:
            for case in self.cases:
                self._stop_sites(case.shares)
                self._take_rows([case])
        finally:
            self._stop_sites()

    def _stop_sites(self, kept=()):
        try:
            self.context.stop_sites(kept)
        except (AssertionError, OSError) as problem:
            self.failures.append(f"stopping: {problem}")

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
            self._take_rows(self.compared)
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

    def _rounds(self, rows):
        """(row, round, kinds). Who comes first alternates: neither always finds what the other left behind.
        The order of rows that are compared with each other alternates too."""
        for number in range(max(map(self._count_of_rounds, rows), default=0)):
            for row in rows[::-1] if number % 2 and rows is self.compared else rows:
                if kinds := self._kinds_of(row, number)[::-1 if number % 2 else 1]:
                    yield row, number, kinds + ["raw"] * self._is_planned(row, number, "raw")

    def _count_of_rounds(self, row):
        usual = self.settings["rounds"]
        return getattr(row, "rounds", usual) if self.settings.get("own_rounds") else usual

    def _kinds_of(self, row, number):
        """Returns the kinds that run the row in the round of this number, except for the raw program."""
        return [kind for kind in plan.kinds_of(row) if self._is_selected(kind) and self._is_planned(row, number, kind)
                and not (getattr(row, "tls", False) and kind in self.plain_only)]

    def _is_selected(self, kind):
        if kind in ("raw", "baseline"):
            return kind == "baseline" and self.settings.get("baseline")
        return ("kafka" if kind == "kafka" else "pelton") in self.kinds

    def _is_planned(self, row, number, kind):
        everything = self.settings.get("all", False)
        return number < plan.rounds_of(row, kind, self._count_of_rounds(row), everything=everything)

    def _take_rows(self, rows):
        for row, number, kinds in self._rounds(rows):
            taken = self.samples.setdefault(row.name, {kind: [] for kind in plan.kinds_of(row)})
            self.context.kinds = self._kinds_of(row, number)
            for kind, sample in self._take_round(row, number, kinds).items():
                taken[kind].append(sample)

    def _take_round(self, row, number, kinds):
        """Repeats the round for all kinds while the host disturbs one of them. The last attempt counts, whatever its
        figures. If that is disturbed too, the load probably causes it, so later rounds of the row are not repeated.
        The raw program may be so fast that only it meets the host's limit, which must not end the brokers' repeats."""
        limit = self.settings.get("repeats", 0) if getattr(row, "is_repeated", True) else 0
        for repeats in range(limit + 1):
            self.context.round = number + repeats * self._count_of_rounds(row)  # Rows name their topics after it.
            samples = {kind: sample | {"round": number, "repeats": repeats}
                       for kind in kinds if (sample := self._take_in_time(row, number, kind))}
            disturbed = [kind for kind, sample in samples.items()
                         if host.is_disturbed(sample) and (row.name, kind) not in self._limited_by_host]
            if not disturbed:
                break
            if repeats == limit or not all(self._has_time_for(row, kind) for kind in kinds):
                self._limited_by_host |= {(row.name, kind) for kind in (disturbed if disturbed == ["raw"] else kinds)}
                break
            print(f"{row.name}: repeating round {number + 1}, because the host took the CPUs away", flush=True)
            self.progress.again(row.name, kinds)
        return samples

    def _has_time_for(self, row, kind):
        return self.progress.has_time_for(row.name, kind, GUEST if self.in_guest and not self.guest else None)

    def _take_in_time(self, row, number, kind):
        self.progress.begin()
        if self._has_time_for(row, kind):
            return self._take(row, kind)
        self.failures.append(f"{row.name} {kind}, round {number + 1}: skipped at the time limit (--minutes)")
        return self.progress.left_out(row.name, kind, "skipped at the time limit (--minutes)")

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

    def _take(self, row, kind):
        """Returns the sample, or None if it failed or was skipped."""
        try:
            self._warm_up(row, kind)
            host.begin()
            waited_s = 0 if getattr(row, "waits_itself", False) else self.context.await_quiet()
            if waited_s >= quiet_disk.MAX_WAIT_S:
                print(f"{row.name} {kind}: the disk was not quiet after {waited_s:g} s", flush=True)
            self.context.fewer.clear()
            own_program = kind == "raw" and hasattr(row, "raw_sample")
            sample = row.raw_sample(self.context) if own_program else row.sample(self.context, kind)
            sample = sample | {name: figure for name, figure in host.figures().items() if name not in sample}
        except UnsupportedError as reason:
            return self.progress.left_out(row.name, kind, f"skipped: {reason}")
        except Exception as problem:  # a failed sample is a result: the other rows go on
            self.failures.append(f"{row.name} {kind}: {problem}\n{traceback.format_exc()}")
            self.progress.left_out(row.name, kind, f"FAILED: {problem}")
            self._stop_sites()  # The failure may have ended a broker.
            if not row.own_brokers:
                self.context.pair.revive()
                self._warm.clear()  # The failure may have ended a JVM.
            return None
        if self.context.fewer:
            sample["here"] = ", ".join(self.context.fewer)
        shown = [f"{name}={short(value)}" for name, value in sample.items()
                 if isinstance(value, (int, float)) and not name.startswith("call ") and not name.startswith("ack_")]
        self.progress.done(row.name, kind, "  ".join(shown[:_SHOWN]))
        return sample
