"""Numbers for the states of observers that stay valid in a checkpoint.

The *shared* numbers of `backends.observing` depend on all earlier searches of the process. So a search
that is saved has *private* ones, and logs the query that first led to each. Replaying the log restores
them.

Example: the first query of a search leads to the shared state 17, which gets the private number 3.
In the next process, the same query may lead to the shared state 5, which then gets the number 3.
"""

from __future__ import annotations

import threading
from array import array

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.machine import State
from dsmc.ir.history import BROKEN, INITIAL, UNDECIDED
from dsmc.search.native.observers import IMPOSSIBLE, Query, make_resolver


class Numbering:
    """The private numbers of one search."""

    def __init__(self, machine: PythonMachine) -> None:
        observers = machine.system.observers
        self._machine = machine
        self._resolve_shared = make_resolver(observers)
        #: For each observer, the shared number of each private one. The reserved states 0 to 2 have
        #: the same number in both.
        self._to_shared = [sorted((BROKEN, INITIAL, UNDECIDED)) for _ in observers]
        #: The reverse. It lacks `UNDECIDED` until a query leads there, so that the query is logged, and
        #: its replay restores the reason why the observer gave up.
        self._to_private = [{BROKEN: BROKEN, INITIAL: INITIAL} for _ in observers]
        variables = {variable.name for variable in machine.system.variables}
        #: The index of each observer by its variable. It has no variable if no code records its history.
        self._observer_of = {
            observer.variable: index
            for index, observer in enumerate(observers)
            if observer.variable in variables
        }
        self._lock = threading.Lock()
        #: Each query that has led to a new state, preceded by its length.
        self.log = array("Q")

    def resolve(self, query: Query) -> int:
        """Return an observer's next state in this search's numbering. Log queries that add a state."""
        # C knows only private numbers, and the observer only shared ones, so translate in both
        # directions.
        observer, event, state, *arguments = query
        to_shared = self._to_shared[observer]
        to_private = self._to_private[observer]

        shared_answer = self._resolve_shared((observer, event, to_shared[state], *arguments))
        if shared_answer == IMPOSSIBLE:
            return IMPOSSIBLE  # a range error, which is no state

        with self._lock:
            if shared_answer not in to_private:
                self.log.extend((len(query), *query))
                if shared_answer == UNDECIDED:
                    to_private[shared_answer] = UNDECIDED  # its number is reserved
                else:
                    to_private[shared_answer] = len(to_shared)
                    to_shared.append(shared_answer)
            return to_private[shared_answer]

    def replay(self, log: memoryview) -> bool:
        """Answer the queries of a log. Return whether each led to a new state, as it did before."""
        position = 0
        while position < len(log):
            query_length = log[position]
            start = position + 1
            end = start + query_length
            self.resolve(tuple(log[start:end]))

            # A query that leads to a new state is logged again, so both logs grow in step.
            if len(self.log) != end:
                return False  # at once, since later queries may refer to the missing state
            position = end
        return True

    def can_replay(self, log: memoryview) -> bool:
        """Return what `replay` would, and leave this numbering as it is."""
        return Numbering(self._machine).replay(log)

    def list_always_decided(self) -> list[str]:
        """Return the variables of the observers that have answered no query with `UNDECIDED`."""
        return [
            variable
            for variable, observer in self._observer_of.items()
            if UNDECIDED not in self._to_private[observer]
        ]

    def share(self, state: State) -> State:
        """Translate the observers' states in a state from this search's numbers to the process's."""
        values = self._machine.decode(state)
        for variable, observer in self._observer_of.items():
            private_number = values[variable]
            values[variable] = self._to_shared[observer][private_number]
        return self._machine.encode(values)
