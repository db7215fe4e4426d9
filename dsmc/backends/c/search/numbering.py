"""Numbers for the states of observers that stay valid in a checkpoint.

The numbers of `backends.observing` depend on all earlier searches of the process. A search that is
saved has its own, and logs the query that first led to each. Asking them again restores the numbers.
"""

from __future__ import annotations

import threading
from array import array

from dsmc.backends.c.search.answers import IMPOSSIBLE, Query, make_resolver
from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.machine import State
from dsmc.ir.history import BROKEN, INITIAL, UNDECIDED


class Numbering:
    """The private numbers of one search."""

    def __init__(self, machine: PythonMachine) -> None:
        observers = machine.system.observers
        self._machine = machine
        self._resolve = make_resolver(observers)
        #: For each observer, the shared number of each private one, and the reverse. The reverse lacks
        #: `UNDECIDED` until a query leads there: replaying that query restores the reason.
        self._shared = [sorted((BROKEN, INITIAL, UNDECIDED)) for _ in observers]
        self._private = [{BROKEN: BROKEN, INITIAL: INITIAL} for _ in observers]
        self._lock = threading.Lock()
        #: Each query, preceded by its length.
        self.log = array("Q")

    def resolve(self, query: Query) -> int:
        """Answer a query of the C engine, in private numbers."""
        which, event, number, *arguments = query
        shared, private = self._shared[which], self._private[which]
        answer = self._resolve((which, event, shared[number], *arguments))
        if answer == IMPOSSIBLE:
            return answer
        with self._lock:
            if answer not in private:
                self.log.extend((len(query), *query))
                private[answer] = UNDECIDED if answer == UNDECIDED else len(shared)
                shared += [answer] * (answer != UNDECIDED)
            return private[answer]

    def replay(self, log: memoryview) -> bool:
        """Ask the queries of a log. Return whether each led to a new state, as it did before."""
        at = 0
        while at < len(log):
            self.resolve(tuple(log[at + 1 : at + 1 + log[at]]))
            at += 1 + log[at]
        return len(self.log) == len(log)

    def share(self, state: State) -> State:
        """Return a state of the search with the shared numbers."""
        values = self._machine.decode(state)
        for observer, shared in zip(self._machine.system.observers, self._shared, strict=True):
            values[observer.variable] = shared[values[observer.variable]]
        return self._machine.encode(values)
