"""What a case sees: the broker under test, a work folder, and checks that say what they saw."""

import contextlib
import pathlib
import shutil
import time

from tests.support import brokers, metrics


class Skip(Exception):
    """The case cannot say anything on this machine or broker; the text says why."""


class Impossible(Skip):
    """Nothing that one could install makes the case possible here (a kernel's or a container's rules): in continuous
    integration, too, it is left out (tools/test knows it by its words)."""

    def __str__(self):
        return f"impossible here: {super().__str__()}"


def case(smoke=False, long=False, brokers=("pelton", "kafka"), heavy=None):
    """Marks a function of a case file. It takes a Context; an exception is its failure. A long case runs
    with --all, or when it is named. `heavy` is the reason why a case is long and is left out of --long."""

    def mark(function):
        function.is_case = True
        function.smoke = smoke
        function.long = long or bool(heavy)
        function.heavy = heavy
        function.brokers = brokers
        return function

    return mark


def expect(condition, message):
    if not condition:
        raise AssertionError(message)


def expect_equal(got, wanted, what):
    if got != wanted:
        raise AssertionError(f"{what}: got {got!r}, wanted {wanted!r}")


def expect_growth_below(grown_mib, limit_mib):
    """Bounds the growth of the broker's resident memory."""
    if brokers.thread_sanitized():
        print("Resident memory is not checked, because most of it is ThreadSanitizer's own.")
    else:
        expect(grown_mib < limit_mib, f"resident memory grew by {grown_mib:.0f} MiB")


def await_that(holds, otherwise, seconds=60):
    """Waits until it holds; `otherwise` is what is wrong when it does not in that time: one that only a fault takes, or
    that is promised."""
    end = time.monotonic() + seconds
    while not holds():
        expect(time.monotonic() < end, otherwise)
        time.sleep(0.005)


def await_equal(look, wanted, what, seconds=60):
    """Waits until look() gives it: a broker counts and tidies up after what its client sees."""
    end = time.monotonic() + seconds
    while (got := look()) != wanted and time.monotonic() < end:
        time.sleep(0.005)
    expect_equal(got, wanted, what)


def await_log(broker, *texts):
    """Waits until the broker's log has them all: a thread of its own writes it, after what it tells of."""
    await_that(lambda: all(text in broker.log_file.read_text(errors="backslashreplace") for text in texts),
               f"the log does not say {texts}")


class Context:
    """One run: which broker, where its files go, overrides of the command line, and whether the long
    cases (and the clients that take long) take part."""

    def __init__(self, kind, work_dir, overrides, long=False):
        self.kind = kind
        self.work_dir = pathlib.Path(work_dir)
        self.overrides = overrides
        self.long = long
        self.cluster = None  # shared_cluster() in tests/support/cluster.py sets it.
        self._notes = []
        self._shared = None
        self._own = []
        self._names = 0

    def shared(self):
        """The broker that cases share. A case that restarts or loads a broker takes its own."""
        if self._shared is None:
            self._shared = brokers.make(self.kind, self.work_dir / "shared")
        if not self._shared.alive():
            self._shared.start(brokers.NO_RETENTION | self.overrides)
        return self._shared

    def own(self, overrides=None, kind=None):
        """A broker of this case alone, started; it ends with the case."""
        broker = self.own_unstarted(kind)
        settings = self.overrides | (overrides or {})
        # Most test batches have timestamp 0, so the default retention would delete them 30 s into a slow case. A case
        # about retention sets the interval.
        if "log.retention.check.interval.ms" not in settings:
            settings.setdefault("log.retention.hours", -1)
        return broker.start(settings)

    def measured(self, overrides=None):
        """The same with a listener for metrics."""
        return self.own(metrics.listener() | (overrides or {}))

    def own_unstarted(self, kind=None):
        return self.adopt(brokers.make(kind or self.kind, self.folder("broker")))

    def adopt(self, broker):
        """Lets the broker end with the case."""
        self._own.append(broker)
        return broker

    def folder(self, name):
        """A new empty folder for this run."""
        self._names += 1
        path = self.work_dir / f"{name}-{self._names}"
        path.mkdir(parents=True)
        return path

    def topic(self, stem="topic"):
        """A topic name that no other case of this run uses."""
        self._names += 1
        return f"{stem}-{self._names}"

    def note(self, text):
        """Something that the run's output should say: what was left out, and why."""
        self._notes.append(text)

    def take_notes(self):
        notes, self._notes = self._notes, []
        return notes

    def end_case(self, failed):
        """Ends the case's own brokers; on a failure returns the logs' last lines."""
        logs = []
        if failed:
            for broker in self._own + [shared for shared in (self._shared, self.cluster) if shared]:
                logs.append(broker.log_tail())
            self.end_shared_cluster()
        for broker in self._own:
            broker.close()
            if not failed:
                shutil.rmtree(broker.work_dir, ignore_errors=True)
        self._own.clear()
        return "\n".join(logs)

    def end_shared_cluster(self):
        if self.cluster is not None:
            self.cluster.close()
            self.cluster = None

    def stop_shared(self):
        if self._shared is not None and self._shared.alive():
            self._shared.stop()

    def expect_no_cluster_crash(self):
        for fixture in (*self._own, self.cluster):
            if hasattr(fixture, "expect_no_crash"):
                fixture.expect_no_crash()

    def shared_died(self):
        return self._shared is not None and not self._shared.alive()

    @contextlib.contextmanager
    def running(self):
        try:
            yield self
        finally:
            self.end_case(False)
            self.end_shared_cluster()
            if self._shared is not None:
                self._shared.close()
