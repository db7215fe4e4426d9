"""Do the messages in flight grow for ever? Then there is no end of states.

A run whose end is like a state before it but for more messages in flight can go on as it did (Karp and
Miller, Parallel Program Schemata, 1969). It is looked for each time that a state holds twice as many messages
as before.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from dsmc.engine.machine import Machine, State
from dsmc.engine.outcome import Pump, Run

#: The number of messages in flight at which it is first asked whether they grow.
_FIRST = 3
#: How many of the fullest states of a level are looked at then.
_SUSPECTS = 16
#: So many last steps of a run, less one, may be such that happen once, as a fault may.
_ONCE = 8
#: If they grow, so many states are seen all the same, for what else may be found in them.
ENOUGH = 100_000


class Pumps:
    """What is known of it: states with more messages than the `limit` are to be shown, and at the level
    `since` the messages began to grow (0: they do not).
    """

    def __init__(self, machine: Machine, limit: int = _FIRST, since: int = 0) -> None:
        self._machine = machine
        self.limit = limit
        self.since = since
        #: The growth that was found at that level, unless the search was resumed later.
        self.first: Pump | None = None

    def needs_runs(self, level: int, states: int) -> bool:
        """Return whether to look for growth now: for the first time, or to end the search with it."""
        return not self.since or level >= 3 * self.since or states >= ENOUGH

    def among(
        self,
        full: Sequence[State],
        paths_to: Callable[[Sequence[State]], Iterable[Sequence[State]]],
        level: int,
        states: int,
    ) -> Pump | None:
        """A run by which messages grow for ever, once it is in vain to go on: that is so thrice as far as
        where they began to grow, or after many states. Shown are the states of a level that are `full`.
        """
        in_vain = self.since > 0 and self.needs_runs(level, states)
        load = self._machine.load
        assert load is not None
        fullest = sorted(full, key=lambda s: (-load(s), s))[:_SUSPECTS]
        paths = paths_to(fullest) if self.needs_runs(level, states) else ()
        pump = next(filter(None, (find_pump(self._machine, tuple(path)) for path in paths)), None)
        pump = pump or self._machine.guessed_pump
        if pump is not None and not self.since:
            self.since, self.first = level, pump
        self.limit = load(fullest[0]) if self.since else 2 * self.limit
        return pump if in_vain else None

    def at_end_of(self, run: Sequence[State]) -> Pump | None:
        """A search that goes depth first is at the end of a run, and would never come back: so it is in vain
        to go on, once they grow.
        """
        self.limit *= 2
        return find_pump(self._machine, tuple(run))


def find_pump(machine: Machine, path: tuple[State, ...]) -> Pump | None:
    """Return steps near the end of a path that can repeat forever and add messages each time."""
    for end in range(len(path), max(len(path) - _ONCE, 1), -1):
        for start in range(end - 2, -1, -1):
            if machine.pumps(path[start:end]):
                return Pump(Run(path[:end]), start)
    return None
