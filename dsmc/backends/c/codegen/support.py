"""Which systems generated C can represent. The Python engine runs the others."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.assertions import instrument_init
from dsmc.backends.c.codegen.layout import Form, form
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import cache_on_node
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, list_conditions
from dsmc.ir.signatures import is_within_limit
from dsmc.ir.system import System


class UnrepresentableError(CompileError):
    """A system has values that generated C cannot hold."""


@cache_on_node  # the choice of an engine, the costs and the generator all ask
def find_obstacle(system: System) -> str:
    """Return why generated C cannot compute with every value of a system, or nothing if it can."""
    if any(form(of) is Form.BOX for of in _list_event_types(system)):
        return "a history or a refinement mapping has values without a fixed width"
    number = find_large_integer(system)
    return "" if number is None else f"a value or intermediate result may be {number}, beyond ±2^62"


def find_large_integer(system: System) -> int | None:
    """Return a bound of some type in a system that is beyond the limit of generated C."""
    types = [*_list_event_types(system), *(variable.type for variable in system.variables)]
    types += (of for function in system.functions for _, of in function.parameters)
    types += (e.type for e in list_expressions(system))
    for of in dict.fromkeys(types):
        for part in t.inside(of):
            if isinstance(part, t.Int) and not is_within_limit(part):
                return max(part.low, part.high, key=abs)
    return None


def _list_event_types(system: System) -> list[t.Type]:
    events = [event for observer in system.observers for event in observer.occasions]
    return [of for event in events for of in event.types]


def list_expressions(system: System) -> Iterator[x.Expr]:
    """Yield each expression whose value generated C computes, once.

    A sum that is converted at once is left out. It may saturate, because the conversion then fails.
    """
    waiting = [*list_conditions(system), *s.all_exprs(instrument_init(system))]
    waiting += (function.body for function in system.functions)
    for action in system.actions:
        waiting += (*head_of(action), *s.all_exprs(action.body))

    seen: dict[int, x.Expr] = {}  # it keeps the expressions alive, so that no id is reused
    while waiting:
        expr = waiting.pop()
        if id(expr) in seen:
            continue
        seen[id(expr)] = expr
        yield expr
        match expr:
            case x.Convert(x.Fold(x.Quantifier.SUM) as total):
                waiting += x.children(total)
            case _:
                waiting += x.children(expr)
