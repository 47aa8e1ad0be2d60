"""Runs the scripts of a job against its two brokers, and records their transcripts."""

import dataclasses
import time
import traceback
from concurrent import futures

from tests.e2e.compare import jobs, transcript_cache
from tests.e2e.compare.group_members import wait_for_coordinators
from tests.e2e.compare.session import Session
from tests.support import brokers
from tests.support.connection import Connection

# Both brokers get these explicitly, because some responses contain the source of a value.
_SETTINGS = {"node.id": "1", "log.segment.bytes": "1073741824"} | brokers.NO_RETENTION


@dataclasses.dataclass
class Transcript:
    broker: str
    now: int
    recorded_at: float
    steps: list
    topic_names: dict
    answered: set
    error: str  # The traceback of the exception that ended the script, if one did.


def _record(broker, script, now):
    with Connection(broker.port) as connection:  # An earlier script may have restarted the broker.
        wait_for_coordinators(connection)
    session, error = Session(broker, now), ""
    try:
        script.run(session)
    except Exception:  # The steps so far are still compared, because they often show the cause.
        error = traceback.format_exc()
    finally:
        session.close()
    return Transcript(broker.name, now, time.time(), session.steps, session.topic_names, session.answered, error)


class BrokerPair:
    """Cached transcripts take the place of the left broker if there are any for exactly this sequence of scripts."""

    def __init__(self, kinds, fingerprints, use_cache):
        """`fingerprints` maps the name of each script to its fingerprint, in the order in which they run."""
        self._kinds, self._fingerprints = kinds, fingerprints
        self._cacheable = kinds == ("kafka", "pelton")
        self._passed = {}
        self.cached = transcript_cache.load(fingerprints) if use_cache and self._cacheable else {}
        self.brokers = []

    def start(self, folder):
        name = next(iter(self._fingerprints))
        configure = getattr(jobs.SCRIPTS[name], "configure", lambda _: {})
        for side, kind in zip(("left", "right"), self._kinds, strict=True):
            if side == "right" or not self.cached:
                broker = brokers.make(kind, folder / f"{side}-{kind}")
                self.brokers.append(broker)
                broker.start(_SETTINGS | jobs.overrides(name) | configure(broker))

    def transcripts(self, name):
        """Runs a script, and returns the left and the right transcript."""
        script = jobs.SCRIPTS[name]
        if self.cached:
            return [self.cached[name], _record(self.brokers[0], script, self.cached[name].now)]
        now = int(time.time() * 1000) - 3_600_000
        if getattr(script, "AT_ONCE", False):
            with futures.ThreadPoolExecutor(2) as threads:
                return list(threads.map(lambda broker: _record(broker, script, now), self.brokers))
        # A script that restarts its broker needs the main thread, because a child dies with the thread that started it.
        return [_record(broker, script, now) for broker in self.brokers]

    def deaths(self):
        return [f"{broker.name} has died\n{broker.log_tail()}" for broker in self.brokers if not broker.alive()]

    def mark_passed(self, name, left):
        """Caches the left transcripts once all scripts of the job have passed."""
        self._passed[name] = left
        if self._cacheable and not self.cached and list(self._passed) == list(self._fingerprints):
            transcript_cache.store(self._fingerprints, self._passed)

    def close(self):
        for broker in self.brokers:
            broker.close()
