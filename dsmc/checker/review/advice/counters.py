"""Recognises a range error of a counter that only grows, and writes the bound that avoids it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import field
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.width import has_wide_integer
from dsmc.traces.model import Trace

OUT_OF_RANGE = re.compile(r"(?P<value>-?\d+) is not in (?P<low>-?\d+)\.\.(?P<high>-?\d+)")


class _Counter(Frozen):
    """An integer in the state: `path` names it under the `binders`, and `values` are those of a run."""

    path: str
    binders: tuple[str, ...]
    values: Sequence[t.Value]

    @property
    def only_grows(self) -> bool:
        """Whether the run raises it, and never lowers it."""
        return self.values[0] < self.values[-1] and list(self.values) == sorted(self.values)


def advise_on_counter(program: Program, trace: Trace, system: y.System) -> Iterator[Diagnostic]:
    """Warn if the run ends because an integer that no step lowers has reached the end of its range.

    Example: a term in `0..3` that each election increments. A larger range would only postpone the error, so
    the warning suggests an `explore while` bound, low enough that the largest increment still fits.
    """
    error = OUT_OF_RANGE.match(trace.steps[-1].error)
    if not error or not trace.execution or not trace.execution.steps:
        return
    failed_value = int(error["value"])
    high = int(error["high"])
    action = trace.execution.steps[-1].action
    sums = [e for e in _walk_expressions(action.body) if isinstance(e, x.Apply) and e.op is Op.ADD]
    if failed_value <= high or not sums:
        return

    used = (variables_in(sums) | s.assigned(action.body)) & trace.states[0].keys()
    growing: list[tuple[_Counter, y.Variable]] = []
    for variable in program.variables:
        if variable.name in used and not _is_decremented(variable, system):
            counters = _find_counters(_read_values(variable, trace), variable.type, high, variable)
            growing += [(counter, variable) for counter in counters if counter.only_grows]
    if not growing:
        return
    counter, variable = max(growing, key=lambda pair: pair[0].values[-1])

    increments = [
        term.value for addition in sums for term in addition.args if isinstance(term, x.Lit)
    ]
    if not increments and has_wide_integer(variable.type):  # the sum of some amounts, not a counter
        return
    failed_increment = failed_value - counter.values[-1]
    largest_increment = max((failed_increment, *(n for n in increments if n <= high)))
    quantifiers = "".join(f"forall {binder}: " for binder in counter.binders)
    bound = f"{quantifiers}{counter.path} < {high + 1 - largest_increment}"
    name = counter.path.removeprefix("node.")
    yield Diagnostic(
        "D826",
        f"`{name}` only grows in this run, until {failed_value} exceeds its range",
        variable.span,
        "if it can grow forever, a larger range only postpones the error",
        f"unless the growth is a bug, add `explore while {bound}`; verdicts then cover only the runs"
        " within that bound. To check liveness, guard the step that increases it instead",
    )


def _walk_expressions(block: s.Block) -> Iterator[x.Expr]:
    return (part for e in s.all_exprs(block) for part in x.walk(e))


def _is_decremented(variable: y.Variable, system: y.System) -> bool:
    """Does a step subtract from the variable? An overflow is then more likely a real bug."""
    code = (st for action in system.actions for st in s.walk(action.body))
    writes = tuple(
        st for st in code if isinstance(st, s.Assign) and st.place.base.name == variable.name
    )
    return any(isinstance(e, x.Apply) and e.op is Op.SUB for e in _walk_expressions(writes))


def _read_values(variable: y.Variable, trace: Trace) -> _Counter:
    """Return the values that a variable has in the states of a trace."""
    return _Counter(variable.short_name, (), [state[variable.name] for state in trace.states])


def _find_counters(
    whole: _Counter, of: t.Type, high: int, variable: y.Variable | None = None
) -> Iterator[_Counter]:
    """Yield each integer with the upper bound `high` inside a value, with an expression that names it.

    Example: in a role's record `lease`, that may be `node.lease.term` under `forall node in Replica`.
    `variable` is given if the value is a whole variable, whose outermost map may be over the nodes of its
    role.
    """
    match of:
        case t.Int() if of.high == high:
            yield whole
        case t.Record(_, fields):
            for number, (name, inner) in enumerate(fields):
                values = [field(value, 0, number) for value in whole.values]
                part = replace(whole, path=f"{whole.path}.{name}", values=values)
                yield from _find_counters(part, inner, high)
        case t.Map(key, inner) if not t.is_partial(of):
            name = f"key{len(whole.binders) or ''}"
            path = f"{whole.path}[{name}]"
            binders = (*whole.binders, f"{name} in {t.show(key)}")
            if variable and (role := variable.owner):
                has_one_node = role.size == 1
                path = f"{role.name}.1.{whole.path}" if has_one_node else f"node.{whole.path}"
                binders = () if has_one_node else (f"node in {role.name}",)
            for entries in zip(*whole.values, strict=True):
                yield from _find_counters(_Counter(path, binders, entries), inner, high)
