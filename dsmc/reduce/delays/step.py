"""Replaces the tick of a system by a *delay step*, which takes any number of ticks up to the next deadline.

Each delay step is a series of ticks, and each tick is a delay step. So both systems have the same states,
and the symbolic engine needs only one step for a wait of any length. docs/design/delays.md has the argument.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.base.frozen import cache_on_node, replace
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, disj, read, up_of
from dsmc.ir.faults import DRIFT
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.scopes import rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.ir.total import total
from dsmc.ir.width import NARROW
from dsmc.reduce.declined import Refusal, Remedy
from dsmc.reduce.delays.steady import (
    Counter,
    Steadiness,
    count_down,
    count_up,
    for_each,
    restrict,
)

#: The parameter of the delay step.
TICKS = own("ticks")
#: A search can go through a wait of this length tick by tick, if little else happens meanwhile.
TICKS_IN_REACH = 100_000
_UNSTEADY = "dsmc cannot skip to the time at which this condition changes"


class _Delayed(NamedTuple):
    """A system with a delay step. At the conditions that the `refusals` name, its steps are short."""

    system: y.System
    refusals: tuple[Refusal, ...]


class _RefusedError(Exception):
    """A system can have no delay step."""

    def __init__(self, reason: str, span: Span, remedy: Remedy) -> None:
        super().__init__(reason)
        self.refusal = Refusal(reason, span, remedy)


def find_tick(system: y.System) -> y.Action | None:
    """Return the tick of a system in which all timers and clocks advance together."""
    ticks = _list_ticks(system)
    return ticks[0] if ticks and not _find_drift(system) else None


def _list_ticks(system: y.System) -> list[y.Action]:
    delay = find_delay(system)
    return [a for a in system.actions if a.origin.construct is y.Construct.TICK and a is not delay]


def _find_drift(system: y.System) -> y.Action | None:
    """Return a step in which only some timers or clocks advance."""
    ticks = _list_ticks(system)
    faults = [action for action in system.actions if action.origin.fault == DRIFT]
    return next(iter([*faults, *(tick for tick in ticks if tick.params), *ticks[1:]]), None)


def find_delay(system: y.System) -> y.Action | None:
    """Return the delay step of a system that has one."""
    return next((a for a in system.actions if a.params and a.params[0].name == TICKS), None)


def measure_longest_wait(system: y.System) -> int:
    """Return the most ticks that one timer or clock can count, or 0 if there is no common tick."""
    tick = find_tick(system)
    return _measure_wait(tick) if tick else 0


def _measure_wait(tick: y.Action) -> int:
    counted = (e.type for one in s.walk(_skip_merges(tick.body)) for e in _list_counted(one))
    return max((of.high for of in counted if isinstance(of, t.Int)), default=0)


@cache_on_node
def add_long_delays(system: y.System) -> y.System | None:
    """Like `add_delays`, but only if the number of ticks is a wide choice."""
    return add_delays(system) if measure_longest_wait(system) > NARROW else None


def add_delays(
    system: y.System, watched: Iterable[x.Expr] = (), preferred: Iterable[x.Expr] = ()
) -> y.System | None:
    """Return the system with a delay step in place of its tick, if it can have one (see `list_refusals`).

    No step skips a state in which a `watched` condition changes. The `preferred` conditions are
    watched too, except those that would rule out the delay step.
    """
    found = _derive_delay(system, watched, preferred) if measure_longest_wait(system) else None
    return found.system if isinstance(found, _Delayed) else None


def list_refusals(system: y.System) -> tuple[Refusal, ...]:
    """Return what makes a search take long waits tick by tick."""
    if all(_measure_wait(tick) <= NARROW for tick in _list_ticks(system)):
        return ()
    found = _derive_delay(system, (), ())
    return found.refusals if isinstance(found, _Delayed) else (found,)


def _derive_delay(
    system: y.System, watched: Iterable[x.Expr], preferred: Iterable[x.Expr]
) -> _Delayed | Refusal:
    if drift := _find_drift(system):
        return Refusal("with drift there is no common tick", drift.origin.span, Remedy.FIXED_SKEW)
    try:
        return _Delay(system, *_list_ticks(system)).build(watched, preferred)
    except _RefusedError as error:
        return error.refusal


class _Delay:
    """Builds the delay step of a system. Raises `_RefusedError` if that might change a verdict."""

    def __init__(self, system: y.System, tick: y.Action) -> None:
        self._system, self._tick, self._body = system, tick, _skip_merges(tick.body)
        self._longest = longest = _measure_wait(tick)
        self._ticks = x.Local(TICKS, t.Int(1, longest))
        self._counters = dict(self._list_counters())
        elapsed = apply(Op.SUB, self._ticks, x.number(1), type=t.Int(0, longest - 1))
        self._steady = Steadiness(self._counters, system.functions_by_name, elapsed)

    def _list_counters(self) -> Iterator[tuple[str, Counter]]:
        """A volatile timer stands still while its node is down."""
        variables = {variable.name: variable for variable in self._system.variables}
        for one in s.walk(self._body):
            if isinstance(one, s.Assign) and any(_list_counted(one)):
                variable = variables[one.place.base.name]
                up = variable.owner and variables.get(up_of(variable.owner).name)
                stops = up and variable.storage is y.Storage.VOLATILE and not _is_clock(one)
                flag = read(up) if up and stops else None
                assert flag is None or isinstance(flag, x.Global)
                yield variable.name, Counter(_is_clock(one), flag)

    def build(self, watched: Iterable[x.Expr], preferred: Iterable[x.Expr]) -> _Delayed:
        """Replace the tick. The new step has its name, its origin and its fairness constraint."""
        tick, ticks = self._tick, self._ticks
        guard = conj(
            tick.guard,
            self._limit_block(self._body),
            self._steady.keep_true(tick.guard),
            self._steady.keep(self._system.within),
            *map(self._limit_property, self._system.properties),
            *map(self._watch_in_long_steps, watched),
            *map(self._watch_if_possible, preferred),
        )
        self._check_order()
        ends = (x.number(1), x.number(self._longest))
        param = y.Param(ticks.name, ticks.type, x.Apply(Op.RANGE, ends, t.Set(ticks.type)))
        step = replace(tick, params=(param,), guard=guard, body=self._stretch_block(tick.body))
        actions = tuple(rename_hiding(step) if one is tick else one for one in self._system.actions)
        spans = {(span.source.name, span.line): span for span in self._steady.unsteady}.values()
        refusals = tuple(Refusal(_UNSTEADY, span, Remedy.OWN_TIMER) for span in spans)
        return _Delayed(replace(self._system, actions=actions), refusals)

    def _check_order(self) -> None:
        """Other code of the tick, such as a ghost update, may read the counters only after they advance."""
        has_read = False
        for statement in self._body:
            writes = [one for one in s.walk((statement,)) if isinstance(one, s.Assign)]
            advances = {one.place.base.name in self._counters for one in writes}
            if True in advances and (has_read or False in advances):
                raise self._refuse_other_code()
            reads = map(self._steady.reads_time, s.all_exprs((statement,)))
            has_read |= False in advances and any(reads)

    def _refuse_other_code(self) -> _RefusedError:
        spans = (prop.span for prop in self._system.properties if y.find_refinement(prop))
        reason = "each tick also updates a property that reads the time"
        return _RefusedError(reason, next(spans, self._tick.origin.span), Remedy.SHORT_DURATIONS)

    def _limit_property(self, prop: y.Property) -> x.Expr:
        """A delay step may skip only states that no temporal formula tells apart from the first one."""
        if isinstance(prop, y.Transition) and self._steady.reads_time(self._at_tick(prop.expr)):
            remedy = Remedy.SHORT_DURATIONS if prop.refines else Remedy.OTHER_STEPS
            raise _RefusedError(f"`{prop.name}` observes each tick", prop.span, remedy)
        if not isinstance(prop, y.Temporal):
            return x.TRUE
        if f.has_next(prop.formula):
            raise _RefusedError("`next` counts single ticks", prop.span, Remedy.SIMPLE_FORMULA)
        return conj(*map(self._watch, f.conditions(prop.formula)))

    def _at_tick(self, e: x.Expr) -> x.Expr:
        """Return what a `transition` property says about a tick, which leaves most variables unchanged."""
        if isinstance(e, x.Global) and e.name not in s.assigned(self._tick.body):
            return replace(e, old=False)
        return simplify(x.map_children(self._at_tick, e))

    def _watch(self, condition: x.Expr) -> x.Expr:
        """The tick does not evaluate this condition, so it must add no range error."""
        limit = self._steady.keep(condition)
        if limit != x.TRUE and not total(condition, self._system.functions_by_name):
            reason = "a condition on time in a formula may cause a range error"
            raise _RefusedError(reason, condition.span, Remedy.DEFINED)
        return limit

    def _watch_in_long_steps(self, condition: x.Expr) -> x.Expr:
        """Like `_watch`, but refuse a condition that would divide a wait into many steps."""
        known = len(self._steady.unsteady)
        limit = self._watch(condition)
        if added := self._steady.unsteady[known:]:
            raise _RefusedError(_UNSTEADY, added[0], Remedy.OWN_TIMER)
        return limit

    def _watch_if_possible(self, condition: x.Expr) -> x.Expr:
        try:
            return self._watch_in_long_steps(condition)
        except _RefusedError:
            return x.TRUE

    # ------------------------------------------------------------ how long a step may be

    def _limit_block(self, block: s.Block) -> x.Expr:
        """Return the condition under which all ticks of a step but the last only advance the counters."""
        return conj(*map(self._limit_statement, block))

    def _limit_statement(self, statement: s.Statement) -> x.Expr:
        match statement:
            case s.For(name, of, x.Apply(Op.ALL) as domain, body):
                return for_each(x.Binder(name, of, domain, x.TRUE), self._limit_block(body))
            case s.Assert(x.Lit()):  # it marks the step for coverage
                return x.TRUE
            case s.If(test, body, ()):
                return conj(self._steady.keep(test), restrict(test, self._limit_block(body)))
            case s.Assign(place) if _is_clock(statement):
                assert isinstance(place.type, t.Int)
                left = apply(Op.SUB, x.number(place.type.high), place.value, type=place.type)
                return apply(Op.LE, self._ticks, left)
            case s.Assign(place, value) if place.base.name in self._counters:
                return self._limit_value(value)
            case s.Assign(place, value):
                is_idle = conj(x.equal(place.value, value), self._steady.keep(value))
                return disj(is_idle, x.equal(self._ticks, x.number(1)))
        raise self._refuse_other_code()

    def _limit_value(self, value: x.Expr) -> x.Expr:
        """Return the condition that no timer in the new value of a counter expires before the last tick."""
        if timer := _match_countdown(value):
            return disj(x.equal(timer, x.number(0)), apply(Op.LE, self._ticks, timer))
        match value:
            case x.Cond(test, yes, no):
                otherwise = restrict(x.negation(test), self._limit_value(no))
                return conj(restrict(test, self._limit_value(yes)), otherwise)
            case x.Fold(x.Quantifier.BAG | x.Quantifier.SEQ, (binder,), body):
                return for_each(binder, self._limit_value(body))
            case x.Make(_, parts):
                return conj(*map(self._limit_value, parts))
            case x.Local() | x.Global() | x.Field() | x.Apply(Op.GET):
                return x.TRUE
            case x.Lit(_, of) if t.size(of) == 1:
                return x.TRUE
        raise self._refuse_other_code()

    # ------------------------------------------------------------ its effect

    def _stretch_block(self, block: s.Block) -> s.Block:
        return tuple(map(self._stretch_statement, block))

    def _stretch_statement(self, statement: s.Statement) -> s.Statement:
        if isinstance(statement, s.Let):  # the aged messages of a capped channel
            return replace(statement, value=self._stretch(statement.value))
        if not isinstance(statement, s.Assign):
            return s.map_parts(statement, lambda e: e, self._stretch_block)
        if _is_clock(statement):
            return replace(statement, value=count_up(statement.place.value, self._ticks))
        is_counter = statement.place.base.name in self._counters
        return replace(statement, value=self._stretch(statement.value)) if is_counter else statement

    def _stretch(self, value: x.Expr) -> x.Expr:
        timer = _match_countdown(value)
        return count_down(timer, self._ticks) if timer else x.map_children(self._stretch, value)


def _skip_merges(block: s.Block) -> s.Block:
    """Return the code of a tick as it is without a cap on copies (see `lower.network.capping`).

    Messages become identical only when one becomes due, so only the last tick of a step merges any.
    """
    plain: list[s.Statement] = []
    for statement in block:
        match (*plain[-2:], statement):
            case s.Let(name, aged), s.Assign(place, x.Lit(())), s.For(domain=x.Local(refilled)) if (
                name == refilled
            ):
                plain[-2:] = [s.Assign(place, aged)]
            case _:
                plain.append(s.map_parts(statement, lambda e: e, _skip_merges))
    return tuple(plain)


def _match_countdown(e: x.Expr) -> x.Expr | None:
    """Return the timer of `max(timer - 1, 0)`."""
    match e:
        case x.Apply(Op.GREATEST, (x.Apply(Op.SUB, (timer, x.Lit(1))), x.Lit(0))):
            return timer
    return None


def _is_clock(statement: s.Assign) -> bool:
    match statement.value:
        case x.Apply(Op.ADD, (clock, x.Lit(1))):
            return clock == statement.place.value
    return False


def _list_counted(statement: s.Statement) -> Iterator[x.Expr]:
    """Yield the timers or the clock that a statement of a tick advances itself."""
    if not isinstance(statement, s.Assign) or statement.place.type == t.BOOL:
        return
    if _is_clock(statement):
        yield statement.place.value
    yield from filter(None, map(_match_countdown, x.walk(statement.value)))
