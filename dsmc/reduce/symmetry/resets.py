"""Tells the resets of a local name from the assignments whose value just happens to be the default.

Example: `peer := Peer.1` ends the scope of `peer`, but is also the code of `let peer = Peer.1`.
Only the first kind stores a value that is never used. An assignment of the default is a reset if:

1. it is the first one of the initial code (`find_start`);
2. a crash has just sent the thread back to its start (`_follows_crash`); or
3. the thread goes on, without reading the name, to a point where it is dead (`_ends_scope`).

Any other assignment for one thread counts as a real one, which can only cost symmetry.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import variables_in
from dsmc.ir.build import default

#: The control point of a thread that has ended, or that is busy sending a synchronous message.
_STOPPED = 0


class Resets:
    """Recognises the resets of the variable of one local name."""

    def __init__(self, system: y.System, variable: y.Variable) -> None:
        self._variable = variable
        self._program_counters = {
            name
            for name, counter in y.Purpose.COUNTER.select(system.variables).items()
            if (counter.owner, counter.subject) == (variable.owner, variable.subject)
        }

    def find_start(self, init: s.Block) -> int:
        """Return the length of the initial code up to and including the variable's first assignment."""
        for length, statement in enumerate(init, start=1):
            if self._variable.name in s.assigned((statement,)):
                return length
        return 0

    def list_candidates(self, block: s.Block) -> list[int]:
        """Return the positions at which a block assigns the variable its default, and so may be resetting it.

        If the block has a mark that shows the variable in traces, the spec itself has assigned it, so none
        counts.
        """
        marks = [mark for mark in block if isinstance(mark, s.Mark) and mark.kind == "set"]
        if any(self._variable.name in variables_in(mark.args) for mark in marks):
            return []
        return [index for index, statement in enumerate(block) if self._assigns_default(statement)]

    def list_resets(self, block: s.Block) -> list[int]:
        """Return the positions at which a block assigns the variable a default value that is never read."""
        return [
            position
            for position in self.list_candidates(block)
            if self._follows_crash(block[:position]) or self._ends_scope(block[position + 1 :])
        ]

    def _assigns_default(self, statement: s.Statement) -> bool:
        match statement:
            case s.Assign(place, value) if place.base.name == self._variable.name:
                return value == default(place.type)
        return False

    def _follows_crash(self, before: s.Block) -> bool:
        """Return whether the code `before` an assignment is a crash that sends the thread to its start.

        A crash sets the program counter and then resets the local names. A step of the thread sets it last.
        """
        for statement in reversed(before):
            if not isinstance(statement, s.Assign):
                break
            if statement.place.base.name in self._program_counters:
                return isinstance(statement.value, x.Lit) and statement.value.value != _STOPPED
        return False

    def _ends_scope(self, after: s.Block) -> bool:
        """Return whether the code `after` an assignment moves the thread to where the name is not needed.

        It must do so without a branch, and without reading the name on the way.
        """
        for statement in after:
            is_straight = isinstance(statement, s.Assign | s.Mark)
            if not is_straight or self._variable.name in variables_in(s.exprs_of(statement)):
                break
            match statement:
                case s.Assign(place, x.Lit(point)) if place.base.name in self._program_counters:
                    return point not in self._variable.live_at
        return False
