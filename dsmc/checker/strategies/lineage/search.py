"""The search: the smallest set of faults that cuts all supports so far is tried, until there is none."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import Frozen
from dsmc.checker.strategies.lineage.gates import Fault, Run
from dsmc.checker.strategies.lineage.judging import Judge, goal
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.static import Static
from dsmc.checker.strategies.lineage.supports import Learned, Supports
from dsmc.checker.strategies.lineage.telling import Teller
from dsmc.checker.strategies.lineage.things import Known, Scope, exactly
from dsmc.engine import outcome
from dsmc.engine.machine import State
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.expr import Expr, Quantifier
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.system import Purpose
from dsmc.ir.types import Value
from dsmc.smt.cuts import Cuts
from dsmc.smt.monotone import Formulas, Id
from dsmc.smt.solving import Clock


class Found(Frozen):
    """What was found of a property from an initial state: the run that breaks it (None: there is none by
    the schedule), how many runs were taken, how many of them came to rest, and the faults of the last.
    """

    run: outcome.Run | None
    runs: int
    at_rest: int = 0
    faults: frozenset[Fault] = frozenset()


class Search:
    """Looks for sets of faults that break properties; runs are taken once for all of these."""

    def __init__(self, schedule: Schedule, clock: Clock) -> None:
        self._schedule = schedule
        self._clock = clock
        self._static = Static(schedule.slots)
        self._teller = Teller(schedule.system, schedule.slots)
        self._runs: dict[tuple[State, frozenset[Fault]], Run] = {}
        self._limits = limits(schedule)

    @property
    def runs(self) -> int:
        """How many different runs were taken."""
        return len(self._runs)

    @property
    def steps(self) -> int:
        """How many steps, but for faults, these took."""
        gates = (gate for run in self._runs.values() for gate in run.gates)
        return sum(gate.step is not None and gate.fault is None for gate in gates)

    def look(self, number: int, first: State) -> Found:
        """Look for faults that break the property of that number, from an initial state. Raises `GaveUp`."""
        judge = Judge(self._schedule, number)
        learned = Learned(self._schedule.slots, self._static, self._teller)
        cuts = Cuts(learned.formulas, self._clock)
        faults: frozenset[Fault] | None = frozenset()
        count = rests = 0
        while faults is not None:
            run = self._run(first, faults)
            count, rests = count + 1, rests + judge.is_at_rest(run)
            broken = judge.broken(run)
            if broken is not None:
                return Found(broken, count, rests, faults)
            cuts.add(self._support(judge, run, learned))
            faults = cuts.smallest(self._groups(learned.formulas))
        return Found(None, count, rests)

    def _run(self, first: State, faults: frozenset[Fault]) -> Run:
        self._clock.left()
        key = (first, faults)
        if key not in self._runs:
            self._runs[key] = self._schedule.run(first, faults)
        return self._runs[key]

    def _support(self, judge: Judge, run: Run, learned: Learned) -> int:
        """Why the run is good. It is true of its own faults: so no set of faults is tried twice."""
        supports = Supports(run, learned)
        support = Good(self._schedule, judge.prop, supports).support()
        supports.learn()
        assert learned.formulas.is_true(support, run.faults), (
            "a run is not supported by its own faults"
        )
        return support

    def _groups(self, formulas: Formulas[Fault]) -> list[tuple[int, list[Fault]]]:
        """The faults that are known so far, by what they are counted by, and how many there may be."""
        found: dict[str, list[Fault]] = {}
        for fault in formulas.atoms:
            for budget in self._limits.budgets[fault.action]:
                found.setdefault(budget, []).append(fault)
        return [(self._limits.most[budget], faults) for budget, faults in found.items()]


class Limits(Frozen):
    """How many faults there may be: what the faults of each action are counted by, and the most of it."""

    budgets: dict[str, tuple[str, ...]]
    most: dict[str, int]


def limits(schedule: Schedule) -> Limits:
    """What the spec says of how many faults there may be."""
    most = {
        v.name: v.type.high for v in schedule.system.variables
        if v.purpose is Purpose.BUDGET and isinstance(v.type, t.Int)
    }  # fmt: skip
    budgets = {
        action.name: tuple(dict.fromkeys(
            part.name for part in x.find_all(action.guard, x.Global) if part.name in most
        ))
        for action in schedule.faults
    }  # fmt: skip
    return Limits(budgets, most)


# ---------------------------------------------------------------- good
# Why a run is good.


class Good:
    """Why a run does not break a property."""

    def __init__(self, schedule: Schedule, prop: y.Property, supports: Supports) -> None:
        self._schedule, self._prop = schedule, prop
        self._run, self._of = supports.run, supports
        self._formulas, self._reasons = supports.formulas, supports.teller.reasons

    def support(self) -> Id:
        """The faults that must not happen, and those that must."""
        end = len(self._run.gates)
        match self._prop:
            case y.Invariant(_, e):
                return self._formulas.all(self._always(e))
            case y.Quiescent(_, e):
                good = self._formulas.all(self._parts(e, len(self._run.rounds), [end]))
                return self._formulas.any([good, *self._works()])
            case y.Temporal():
                wanted = goal(self._prop)
                assert wanted is not None
                there = (self._true((wanted, {}), place) for place in (*self._writers(wanted), end))
                return self._formulas.any(
                    [*(why for why in there if why is not None), *self._works()]
                )
            case _:
                raise AssertionError(self._prop)

    # ------------------------------------------------------------ conditions

    def _always(self, e: x.Expr) -> Iterator[Id]:
        """Why a condition is true in all states, round by round.

        Where nothing happens facts can only stay: it is enough to look where a round begins, and before what
        may write something. A fault may have happened also where none did.
        """
        run, writers = self._run, self._writers(e)
        for number in range(len(run.rounds) + 1):
            start, end = run.start(number), run.start(number + 1)
            yield from self._parts(e, number, [start, *(n for n in writers if start < n < end)])

    def _parts(self, e: x.Expr, round_: int, places: list[int]) -> Iterator[Id]:
        """Why each part of a condition is true at some places of a round: for the reasons of this run, or of
        another one.
        """
        for number, part in enumerate(conjuncts(e, {})):
            name = self._formulas.name(("part", number, round_))
            found = [self._true(part, place) for place in places]
            if None not in found:
                self._formulas.because(
                    name, self._formulas.all(why for why in found if why is not None)
                )
            yield name

    def _true(self, part: Part, place: int) -> Id | None:
        """Why it is true at a place; None if it is not."""
        e, names = part
        scope = Scope(self._of.values(place), {n: Known(value) for n, value in names.items()}, {})
        try:
            if not self._reasons.value(e, scope):
                return None
        except RangeError:
            return None
        return self._of.at(self._reasons.truth(e, scope, wanted=True), place)

    def _writers(self, e: x.Expr) -> list[int]:
        """The steps, and the faults, that may write what a condition looks at."""
        slots = self._schedule.slots
        names = looked_at([e], self._reasons.functions)
        found = (self._of.keeping.writers(slot) for name in names for slot in slots.under(name))
        places = {n for alike in found for ns in alike for n in ns}
        gates = self._run.gates
        return sorted(n for n in places if gates[n].step is not None or gates[n].fault is not None)

    # ------------------------------------------------------------ work that is left

    def _works(self) -> Iterator[Id]:
        """Why there is work left in the end: each step that is possible then is a reason."""
        last = self._run.states[-1]
        for step in self._schedule.machine.steps_from(last):
            if step.target not in (None, last) and step.action.origin.kind.is_work:
                yield self._possible(step)

    def _possible(self, step: TracedStep) -> Id:
        """Why a step is possible, and changes something."""
        place = len(self._run.gates)
        scope = Scope(self._of.values(place), {}, {})
        params = {p.name for p in step.action.params}
        names = tuple((name, value) for name, value, _ in step.labels if name in params)
        told = self._of.teller.tell(step.action, names, scope.values)
        old = {slot: self._reasons.slot(slot, scope) for slot in told.written}
        if all(old[slot].value == new.value for slot, new in told.written.items()):
            return self._of.at(
                self._of.teller.all_of(step.action, scope), place
            )  # another choice does
        changed: Iterable[Id] = (
            exactly(one) for slot in old for one in (told.written[slot], old[slot])
        )
        return self._of.at(
            self._reasons.all([*(c.why() for c in (*told.why, *told.path)), *changed]), place
        )


# ---------------------------------------------------------------- parts
# The parts of a condition, all of which have to be true.

#: A part, and what names stand for in it.
Part = tuple[Expr, Mapping[str, Value]]


def conjuncts(e: Expr, names: Mapping[str, Value]) -> Iterator[Part]:
    """The parts of a condition; also of one that is asked for all values that do not depend on the state."""
    match e:
        case x.Apply(Op.AND, (left, right)):
            yield from chain(conjuncts(left, names), conjuncts(right, names))
        case x.Fold(Quantifier.FORALL, binders, body) if not _depends(binders):
            for inner in _choices(binders, names):
                yield from conjuncts(body, inner)
        case _:
            yield e, names


def _depends(binders: tuple[x.Binder, ...]) -> bool:
    parts = (part for b in binders for e in (b.domain, b.where) for part in x.walk(e))
    return any(isinstance(part, x.Global | x.Call | x.Observe) for part in parts)


def _choices(
    binders: tuple[x.Binder, ...], names: Mapping[str, Value]
) -> Iterator[Mapping[str, Value]]:
    if not binders:
        yield names
        return
    first, rest = binders[0], binders[1:]
    for value in members(first.domain.type, evaluate(first.domain, World(), names)):
        inner = {**names, first.name: value}
        if evaluate(first.where, World(), inner):
            yield from _choices(rest, inner)
