"""Finds the variables and observers that the value of a wide choice can reach.

The integers of any other variable are always known, so a search compares them like control state. The
analysis only has to follow data: a condition on an unknown forks the path, and its result is known.
"""

from __future__ import annotations

from dsmc.backends.symbolic.statements import make_block
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of, list_conditions, looked_at
from dsmc.ir.ops import Op
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, is_wide_domain

_COUNTS = (Op.LEN, Op.BAG_LEN, Op.COUNT, Op.MAJORITY)


class Flow:
    """The names of the `variables` that may hold terms, and of the `observers` that may receive them."""

    def __init__(self, system: System, narrow: int) -> None:
        self._narrow = narrow
        self.variables: set[str] = set()
        self.observers: set[str] = set()
        blocks = [system.init, *map(make_block, system.actions)]
        known = -1
        while known < len(self.variables):
            known = len(self.variables)
            for block in blocks:
                self._follow(block)

    def _follow(self, block: s.Block) -> None:
        tainted: set[str] = set()
        for statement in s.walk(block):
            match statement:
                case s.Pick(name, _, domain) if is_wide_domain(domain, self._narrow):
                    tainted.add(name)
                case s.Pick(name, _, value) | s.For(name, _, value) | s.Let(name, value):
                    if self._may_have_terms(value, tainted):
                        tainted.add(name)
                case s.Assign(place, value) if self._may_have_terms(value, tainted):
                    self.variables.add(place.base.name)
            for e in s.exprs_of(statement):
                events = (part for part in x.walk(e) if isinstance(part, x.Observe))
                for event in events:
                    bound = tainted.union(x.bound_in(e))
                    if any(self._may_have_terms(arg, bound) for arg in event.args):
                        self.observers.add(event.observer)

    def _may_have_terms(self, e: x.Expr, tainted: set[str]) -> bool:
        """A name that the expression binds gets its terms from a part of it, which counts as well."""
        if isinstance(e, x.Observe) or (isinstance(e, x.Apply) and e.op in _COUNTS):
            return False
        if not has_wide_integer(e.type, self._narrow):
            return False
        match e:
            case x.Local(name):
                return name in tainted
            case x.Global(name):
                return name in self.variables
        return any(self._may_have_terms(part, tainted) for part in x.children(e))


def find_unused_after_init(system: System) -> set[str]:
    """Return the variables that only the initialisation reads or writes."""
    used = list_conditions(system)
    for action in system.actions:
        used += (*head_of(action), *s.all_exprs(action.body))
    read = looked_at(used, {function.name: function for function in system.functions})
    written = (s.assigned(action.body) for action in system.actions)
    return {variable.name for variable in system.variables}.difference(read, *written)
