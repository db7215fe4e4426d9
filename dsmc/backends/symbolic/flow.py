"""Finds the variables and observers that the value of a wide choice can reach.

The integers of any other variable are always known, so a search compares them like control state. The
analysis only has to follow data: a condition on an unknown forks the path, and its result is known.

Example: after `pick a in 0..1000000; total += a; if a > 5 { count += 1 }`, only `total` may hold a term.
All steps are followed again until nothing changes, so the result holds for any order of them.
"""

from __future__ import annotations

from dsmc.backends.acting import make_block
from dsmc.base.frozen import cache_on_node
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, list_conditions, looked_at
from dsmc.ir.ops import Op
from dsmc.ir.system import System
from dsmc.ir.width import has_wide_integer, is_wide_domain

_COUNTS = (Op.LEN, Op.BAG_LEN, Op.COUNT, Op.MAJORITY)


def _list_events(e: x.Expr) -> list[x.Observe]:
    return list(x.find_all(e, x.Observe))


class Flow:
    """The names of the `variables` that may hold terms, and of the `observers` that may receive them.

    A choice among more than `narrow` integers is a term. So is a narrower result, such as that of
    `min(cents, 30)`, if its type has more than `few` integers.
    """

    def __init__(self, system: System, narrow: int, few: int) -> None:
        self._narrow = narrow
        self._few = few
        self._functions = system.functions_by_name
        #: The most integers of a type that never holds terms.
        self.termless = narrow
        self.variables: set[str] = set()
        self.observers: set[str] = set()
        blocks = [system.init, *map(make_block, system.actions)]
        # A guarantee may pass the rows of a state to its observer, also once it is restated as another kind.
        blocks += [(s.Require(e),) for e in list_conditions(system) if _list_events(e)]

        while True:
            before = (len(self.variables), self.termless)
            for block in blocks:
                self._follow(block)
            if (len(self.variables), self.termless) == before:
                break

    def _follow(self, block: s.Block) -> None:
        """Add what a block passes terms to. A local name is *tainted* if it may hold one."""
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
                self._admit_narrow_results(e, tainted, set())
                for event in _list_events(e):
                    bound = tainted.union(x.bound_in(e))
                    if any(self._may_have_terms(arg, bound) for arg in event.args):
                        self.observers.add(event.observer)

    def _admit_narrow_results(self, e: x.Expr, tainted: set[str], entered: set[str]) -> None:
        """Lower `termless` below each type to which an expression, or a function in it, narrows a term."""
        names = tainted.union(x.bound_in(e))
        for part in x.walk(e):
            match part:
                case x.Apply(type=t.Int(low, high)) | x.Convert(type=t.Int(low, high)) if (
                    self._few <= high - low < self.termless
                ):
                    operands = (
                        operand for operand in x.children(part) if isinstance(operand.type, t.Int)
                    )
                    if any(self._may_have_terms(operand, names) for operand in operands):
                        self.termless = high - low
                case x.Call(name, args) if name not in entered:
                    function = self._functions[name]
                    if any(self._may_have_terms(arg, names) for arg in args):
                        entered.add(name)
                        parameters = {parameter for parameter, _ in function.parameters}
                        self._admit_narrow_results(function.body, parameters, entered)

    def _may_have_terms(self, e: x.Expr, tainted: set[str]) -> bool:
        """Return whether the value of an expression may contain a term.

        A name that the expression binds needs no taint, because its source is among the parts.
        """
        if isinstance(e, x.Observe) or (isinstance(e, x.Apply) and e.op in _COUNTS):
            return False
        if not has_wide_integer(e.type, self.termless):
            return False
        match e:
            case x.Local(name):
                return name in tainted
            case x.Global(name):
                return name in self.variables
        return any(self._may_have_terms(part, tainted) for part in x.children(e))


def find_flow(system: System, narrow: int, few: int) -> Flow:
    """Return the flow of a system. A search and its audit need it for several machines."""
    known = _get_flows(system)
    if (narrow, few) not in known:
        known[narrow, few] = Flow(system, narrow, few)
    return known[narrow, few]


@cache_on_node
def _get_flows(_: System) -> dict[tuple[int, int], Flow]:
    return {}


@cache_on_node
def find_unused_after_init(system: System) -> frozenset[str]:
    """Return the variables that only the initialisation reads or writes."""
    used = list_conditions(system)
    for action in system.actions:
        used += (*head_of(action), *s.all_exprs(action.body))
    read = looked_at(used, system.functions_by_name)
    written = (s.assigned(action.body) for action in system.actions)
    return frozenset(variable.name for variable in system.variables).difference(read, *written)
