"""How far a run is and how long it will still take: by what the same samples took in this run or in the last one."""

import statistics
import time


class Progress:
    def __init__(self, plan, earlier, limit=float("inf"), show=print):
        """plan: (row, kind) of every sample in order. earlier: {"row kind": seconds} of a run of the same settings.
        limit: seconds after which no sample begins."""
        self._limit = limit
        self._left, self._all, self._show = list(plan), len(plan), show
        self.seconds = dict(earlier)
        self._own = {}
        self._began = time.monotonic()

    def begin(self):
        self._sample_began = time.monotonic()

    def has_time_for(self, row, kind, reserved=None):
        """Whether the sample ends within the limit, with the time that another step (row, kind) will need at the
        end."""
        needed = self.seconds.get(f"{row} {kind}", 0) + (self.seconds.get(" ".join(reserved), 0) if reserved else 0)
        return time.monotonic() - self._began + needed < self._limit

    def again(self, row, kinds):
        """Adds the samples of a round that is repeated."""
        self._left += [(row, kind) for kind in kinds]
        self._all += len(kinds)

    def done(self, row, kind, text):
        took = time.monotonic() - self._sample_began
        self._own.setdefault(f"{row} {kind}", []).append(took)
        self.seconds[f"{row} {kind}"] = round(statistics.median(self._own[f"{row} {kind}"]), 1)
        self.left_out(row, kind, text)

    def left_out(self, row, kind, text):
        """The step is over; how long it took says nothing."""
        self._left.remove((row, kind))
        count = self._all - len(self._left)
        left = f"{clock(self.seconds_left())} left" if self._left else "done"
        self._show(f"[{count:3}/{self._all}  {clock(time.monotonic() - self._began)} elapsed, {left:>10}] "
                   f"{row:35}{kind:10} {text}")

    def seconds_left(self):
        typical = statistics.mean(self.seconds.values()) if self.seconds else 0
        needed = sum(self.seconds.get(f"{row} {kind}", typical) for row, kind in self._left)
        return min(needed, max(self._limit - (time.monotonic() - self._began), 0))


def clock(seconds):
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"
