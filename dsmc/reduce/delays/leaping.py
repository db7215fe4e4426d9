"""Let random runs and samples pass a long wait in a few steps.

Example: with a lease of 30,000 milliseconds, a run of 100 single ticks never sees it expire. In the system
that `add_leaps` returns, the tick may instead *leap* to the next time at which something can change.

Unlike the delay step, which may have any length, a leap has one of four. So the explicit engines can take
it, in Python and in C. Each leap is a series of ticks, and one of them is a single tick, so both systems have
the same reachable states. `traces.lifting.delays` turns a run with leaps into a run of the original.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from dsmc.base.frozen import cache_on_node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of
from dsmc.ir.build import apply, conj, quantify, ranging
from dsmc.ir.elimination.terms import ONE, calculate
from dsmc.ir.faults import DRIFT
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.temporal import has_next
from dsmc.ir.width import NARROW
from dsmc.reduce.delays.step import TICKS, add_delays, find_delay, measure_longest_wait

_COMPARISONS = (Op.EQ, Op.NE, Op.LT, Op.LE, Op.GT, Op.GE, Op.IN)
#: A comparison is watched only if its local names have at most this many combinations of values.
_MOST_INSTANCES = 64
_FIND_LONGEST = own("find_longest_leap")


def remove_obstacles(system: y.System) -> y.System:
    """Return the system without drift and without the formulas that use `next`.

    Both forbid an exhaustive search to take many ticks at once. A single random run may still do so: it
    need not let its timers drift during a wait, and it decides no formula with `next` once it has skipped
    ticks.
    """

    def counts_steps(prop: y.Property) -> bool:
        return isinstance(prop, y.Temporal) and has_next(prop.formula)

    actions = tuple(action for action in system.actions if action.origin.fault != DRIFT)
    properties = tuple(prop for prop in system.properties if not counts_steps(prop))
    if (actions, properties) == (system.actions, system.properties):
        return system  # the same object, because results are cached on it
    return replace(system, actions=actions, properties=properties)


def has_long_waits(system: y.System) -> bool:
    """Return whether a timer or clock counts so far that random runs should take many ticks at once."""
    return measure_longest_wait(remove_obstacles(system)) > NARROW


def add_leaps(system: y.System) -> y.System:
    """Return a system whose tick may leap. Its variables, actions and properties keep their numbers.

    Return the system itself if its durations are short, or if it can have no delay step.
    """
    if not has_long_waits(system):
        return system
    return _replace_tick(system) or system


@cache_on_node
def _replace_tick(system: y.System) -> y.System | None:
    """Return a system whose tick may *leap* over many ticks, or None if ticks cannot be combined.

    `add_delays` gives a *delay step*, whose parameter is any number of ticks that its guard allows. That is
    too many choices for an explicit engine. So the new tick computes the largest such number, picks one of
    four lengths up to it, and then runs the body of the delay step.
    """
    delayed = add_delays(remove_obstacles(system), preferred=_list_comparisons(system))
    if delayed is None:
        return None
    delay = find_delay(delayed)
    assert delay is not None
    tick = next(action for action in system.actions if action.name == delay.name)
    length_type = delay.params[0].type
    assert isinstance(length_type, t.Int)

    # The tick's own guard is tested only once, and not for each length.
    limits = [part for part in x.conjuncts(delay.guard) if part not in x.conjuncts(tick.guard)]
    is_allowed = conj(*limits)

    # The longest leap depends on the state, so the generated code finds it by bisection.
    reads = list(x.find_all(is_allowed, x.Global))
    variables = list(dict.fromkeys(reads))
    bisection = _build_bisection(is_allowed, variables, length_type)
    shortest_and_longest = (
        x.Lit(length_type.low, length_type),
        x.Lit(length_type.high, length_type),
    )
    find_longest = x.Call(bisection.name, (*shortest_and_longest, *variables), length_type)

    leap = replace(tick, body=(*_choose_length(find_longest), *delay.body))
    actions = tuple(leap if action is tick else action for action in system.actions)
    return replace(system, actions=actions, functions=(*system.functions, bisection))


def _list_comparisons(system: y.System) -> Iterator[x.Expr]:
    """Yield the comparisons of the spec, such as `lease < 500`. A leap ends where one changes.

    Otherwise a random run could jump over the whole time in which, say, `lease < 500 and lease > 0` holds,
    and would never take the steps that need it.
    """
    roots = [prop.expr for prop in system.properties if isinstance(prop, y.Invariant | y.Reachable)]
    for action in system.actions:
        if action.origin.construct is not y.Construct.TICK and action.origin.fault != DRIFT:
            roots += (*head_of(action), *s.all_exprs(action.body))

    subexpressions = [part for root in roots for part in x.walk(root)]
    for part in dict.fromkeys(subexpressions):
        is_comparison = isinstance(part, x.Apply) and part.op in _COMPARISONS
        is_test_in_function = isinstance(part, x.Call) and part.type == t.BOOL
        if not (is_comparison or is_test_in_function):
            continue
        # It is watched for all values of its local names, such as the node.
        free_locals = _list_free_locals(part)
        instances = math.prod(t.size(name.type) or math.inf for name in free_locals)
        if instances <= _MOST_INSTANCES:
            yield quantify(x.Quantifier.EXISTS, map(ranging, free_locals), part)


def _list_free_locals(expression: x.Expr) -> list[x.Local]:
    """Return the local names that an expression uses without binding them, each once."""
    free = x.find_usage(expression).free
    used = dict.fromkeys(x.find_all(expression, x.Local))
    return [local for local in used if local.name in free]


def _build_bisection(is_allowed: x.Expr, variables: list[x.Global], lengths: t.Int) -> x.Function:
    """Return a function that finds the longest leap from `low` to `high` ticks. `low` must be allowed.

    `is_allowed` is the condition on the length, which it calls `TICKS`. A function cannot read the state,
    so the `variables` of that condition are its further parameters.
    """
    copies = {
        variable.name: x.Local(own(f"variable{number}"), variable.type)
        for number, variable in enumerate(variables)
    }

    def read_copies(e: x.Expr) -> x.Expr:
        return copies[e.name] if isinstance(e, x.Global) else x.map_children(read_copies, e)

    low = x.Local(own("low"), lengths)
    high = x.Local(own("high"), lengths)
    middle = x.Local(TICKS, lengths)

    # if low == high then low else if <middle is allowed> then f(middle, high) else f(low, middle - 1)
    upper_half = x.Call(_FIND_LONGEST, (middle, high, *copies.values()), lengths)
    lower_half = x.Call(_FIND_LONGEST, (low, _shorten(middle), *copies.values()), lengths)
    in_one_half = x.Cond(read_copies(is_allowed), upper_half, lower_half, lengths)
    search = x.Let(middle.name, _find_middle(low, high), in_one_half, lengths)
    body = x.Cond(x.equal(low, high), low, search, lengths)

    parameters = tuple((local.name, local.type) for local in (low, high, *copies.values()))
    return x.Function(_FIND_LONGEST, parameters, lengths, body)


def _choose_length(find_longest: x.Expr) -> s.Block:
    """Return code that sets `TICKS`, so that other steps can occur early, midway or late in a wait.

    If the longest leap has 100 ticks, the code picks one of 100, 99, 51 and 1.
    """
    lengths = find_longest.type
    single = x.Lit(1, lengths)
    longest = x.Local(own("longest"), lengths)
    shorter = (_shorten(longest), _find_middle(single, longest), single)

    choice = x.Local(own("leap"), t.Int(0, len(shorter)))
    chosen: x.Expr = longest
    for number, length in enumerate(shorter, start=1):
        chosen = x.Cond(x.equal(choice, x.number(number)), length, chosen, lengths)
    return (
        s.Let(longest.name, find_longest),
        s.Pick(choice.name, choice.type, x.whole(choice.type), x.TRUE),
        s.Let(TICKS, chosen),
    )


def _shorten(length: x.Expr) -> x.Expr:
    """Return `max(length - 1, 1)`."""
    return apply(Op.GREATEST, calculate(Op.SUB, length, ONE), ONE, type=length.type)


def _find_middle(low: x.Expr, high: x.Expr) -> x.Expr:
    """Return the mean of two lengths, rounded up. Their sum could exceed the largest integer."""
    half_distance = calculate(Op.DIV, calculate(Op.SUB, high, low), x.number(2))
    return x.Convert(calculate(Op.SUB, high, half_distance), high.type)
