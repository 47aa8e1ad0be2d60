"""Orders the files of a slow check, limits its time, and reports the files that it did not reach."""

import math
import os
import time
from collections.abc import Callable, Iterator, Sequence

_UNCHANGED_SECONDS = 120
_NAMED_FOLDERS = 20


class Schedule:
    """Without arguments, a schedule admits all work. Both lists begin with the most urgent file.

    Work on a changed file may start during the first `seconds`, and other work during the first two minutes of them.
    Work that has started runs to its end.
    """

    def __init__(
        self,
        changed: Sequence[str] = (),
        unchanged: Sequence[str] = (),
        seconds: float = math.inf,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._changed = set(changed)
        self._ranks = {name: rank for rank, name in enumerate(dict.fromkeys([*changed, *unchanged]))}
        self._clock = clock
        self._started = clock()
        self._seconds = seconds
        self._unchanged_seconds = seconds if seconds == math.inf else min(seconds, _UNCHANGED_SECONDS)
        self._left_out: set[str] = set()

    def rank(self, files: Sequence[str]) -> int:
        """Work with a lower rank comes first."""
        return min(self._ranks.get(name, len(self._ranks)) for name in files)

    def admits(self, files: Sequence[str]) -> bool:
        """Returns whether work on these files may start now, and records them as left out if not."""
        limit = self._unchanged_seconds if self._changed.isdisjoint(files) else self._seconds
        if self._clock() - self._started < limit:
            return True
        self._left_out.update(files)
        return False

    def omissions(self) -> Iterator[str]:
        """Yields lines that tools/test copies into its summary."""
        if changed := self._left_out & self._changed:
            folders = sorted({os.path.dirname(name) for name in changed})
            names = ", ".join(folders[:_NAMED_FOLDERS]) + (" and more" if len(folders) > _NAMED_FOLDERS else "")
            yield f"left out: {len(changed)} CHANGED files, at the limit of {self._seconds:g} s, in {names}"
        if unchanged := self._left_out - self._changed:
            yield f"left out: {len(unchanged)} unchanged files, at the limit of {self._unchanged_seconds:g} s"
