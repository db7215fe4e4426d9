"""Does a property that holds say anything? Its antecedents are looked for in the search that decides it.

For each antecedent the system gets a probe: a property of the same kind, decided by the first state
(step, state at rest) in which the antecedent is true; or, for an antecedent that speaks of whole runs, by a
fair run of which it is true. No search goes on for the sake of a probe.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.coverage.antecedents import (
    Antecedent,
    Claim,
    Trigger,
    claims,
    list_ltl_claims,
    of_formula,
)
from dsmc.histories.declarations.operations import REAL_TIME_MODELS
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.build import any_of
from dsmc.ir.history import UNDECIDED
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Observer
from dsmc.ir.temporal import Not

_Asking: TypeAlias = y.Invariant | y.Transition | y.Quiescent | y.Temporal

_AT_REST = Antecedent(x.TRUE, "no quiescent state is reachable")
#: Where the probes of a kind of property look. An antecedent may well be true elsewhere.
_EVALUATED_IN: dict[type, str] = {y.Quiescent: "in a quiescent state", y.Transition: "in a step"}
#: The form of a probe that speaks of whole runs: nobody has written it.
PROBE = ""
_SAYS_NOTHING = "it is true regardless of the state"
_CONSTANT_MAPPING = "the mapped state never changes"


class Vacuity(Frozen):
    """Why a property has nothing to say (not `whole`: some of its claims have not)."""

    reasons: tuple[str, ...]
    whole: bool
    #: Whether one reason is that no run comes to rest.
    never_rests: bool = False
    #: Whether the design is never seen to do its job, such as to commit. No counterexample refutes that.
    misses_goal: bool = False

    @property
    def text(self) -> str:
        """In words, after the verdict."""
        how = "but vacuously" if self.whole else "in part vacuously"
        return f"{how}: {', '.join(self.reasons)}" if self.reasons else how


class Asked(Frozen):
    """An antecedent of a claim, and the number of its probe (None: no state makes it true)."""

    never: str
    probe: int | None


class Probed(Frozen):
    """A system with probes behind its properties; of each of the others that has any, its claims.

    Of a guarantee, the probe that is decided where the history does not tell whether it is kept.
    """

    system: y.System
    asked: dict[int, tuple[tuple[Asked, ...], ...]]
    untold: dict[int, int]

    @property
    def probes(self) -> frozenset[int]:
        """The numbers of the probes that a search for states decides."""
        asked = (one.probe for all_ in self.asked.values() for claim in all_ for one in claim)
        known = (probe for probe in (*asked, *self.untold.values()) if probe is not None)
        return frozenset(probe for probe in known if not self.is_of_runs(probe))

    def is_of_runs(self, probe: int) -> bool:
        """Does it speak of whole runs?"""
        return isinstance(self.system.properties[probe], y.Temporal)

    def vacuity(self, number: int, idle: Callable[[int], bool]) -> Vacuity | None:
        """Why a property that holds says nothing, if no run decides the probes that are `idle`."""
        claims, prop = self.asked.get(number), self.system.properties[number]
        # No state shows a request that is answered in one step. `review.needs` looks for requests.
        if claims is None or (isinstance(prop, y.Temporal) and prop.form == "available"):
            return None
        first = [
            next((one for one in claim if one.probe is None or idle(one.probe)), None)
            for claim in claims
        ]
        reasons = tuple(dict.fromkeys(one.never for one in first if one is not None))
        if isinstance(prop, y.Temporal):
            reasons = _qualify_reasons(reasons, claims, idle)
        if not claims:
            return Vacuity((_SAYS_NOTHING,), whole=True)
        if not reasons:
            return None
        return Vacuity(reasons, whole=None not in first, never_rests=_AT_REST.never in reasons)

    def may_be_vacuous(self, number: int, reached: Container[int]) -> bool:
        """Return whether a property is wholly vacuous if no further probe can be `reached`."""
        at_worst = self.vacuity(number, lambda probe: probe not in reached)
        return at_worst is not None and at_worst.whole


def _qualify_reasons(
    reasons: Iterable[str], claims: Iterable[tuple[Asked, ...]], idle: Callable[[int], bool]
) -> tuple[str, ...]:
    """Mark the reasons that are true of only some copies of a claim.

    A quantifier around a temporal formula yields one claim for each value, and all have the same text.
    """
    exercised = {
        antecedent.never
        for claim in claims
        for antecedent in claim
        if antecedent.probe is not None and not idle(antecedent.probe)
    }
    return tuple(
        f"for some quantified values, {reason}" if reason in exercised else reason
        for reason in reasons
    )


def probed(system: y.System) -> Probed:
    """The system with a probe for each antecedent of its properties."""
    return _Prober(system).probed()


class _Prober:
    def __init__(self, system: y.System) -> None:
        self._system = system
        self._first = len(system.properties)
        self._probes: list[y.Property] = []
        self._numbers: dict[tuple[type, x.Expr], int] = {}
        self._run_probes: dict[tuple[str, Trigger], int] = {}
        #: At first a repeated trigger gets a second probe, as it has in released checkpoints.
        self._reuses_run_probes = False

    def probed(self) -> Probed:
        asked: dict[int, tuple[tuple[Asked, ...], ...]] = {}
        guarantees = dict(self._observed())
        for number, prop in enumerate(self._system.properties):
            match prop:
                case y.Invariant() | y.Quiescent() if number in guarantees:
                    pass
                case y.Transition(refines=y.Refinement(values=values)):
                    moves = any_of(x.negation(x.equal(x.before(e), e)) for e in values)
                    asked[number] = ((self._asked(prop, Antecedent(moves, _CONSTANT_MAPPING)),),)
                case y.Invariant() | y.Transition() | y.Quiescent():
                    asked[number] = tuple(self._claims(prop))
                case y.Temporal(_, _, formula):
                    found = of_formula(prop.shown or formula)
                    asked[number] = tuple(self._triggers(prop, claim) for claim in found)
        untold = {
            number: self._untold(observer) for number, observer in self._observed()
            if observer.promise.guarantee not in REAL_TIME_MODELS
            and isinstance(self._system.properties[number], y.Invariant)
        }  # fmt: skip
        self._reuses_run_probes = True
        # Checkpoints name probes by position, so those inside `ltl` formulas must follow all others.
        for number, prop in enumerate(self._system.properties):
            if isinstance(prop, y.Temporal) and prop.form == "ltl":
                nested = list_ltl_claims(prop.shown or prop.formula)
                asked[number] = tuple(self._triggers(prop, claim) for claim in nested)
        for number in guarantees:
            prop = self._system.properties[number]
            if isinstance(prop, y.Quiescent) and y.judges_rows(self._system, prop):
                untold[number] = self._probe_undecided_rows(prop)
        properties = (*self._system.properties, *self._probes)
        return Probed(replace(self._system, properties=properties), asked, untold)

    def _observed(self) -> Iterator[tuple[int, Observer]]:
        """The properties that are guarantees of histories."""
        observers = {name: o for o in self._system.observers for name in o.properties}
        kept = {v.name for v in self._system.variables}  # others never change: nothing happens
        for number, prop in enumerate(self._system.properties):
            if prop.name in observers and observers[prop.name].variable in kept:
                yield number, observers[prop.name]

    def _untold(self, observer: Observer) -> int:
        of = self._system.variable(observer.variable).type
        number = x.Lit(UNDECIDED, of)
        reached = x.equal(x.Global(observer.variable, of), number)
        self._probes.append(y.Reachable(f"{observer.variable}?", reached))
        return self._first + len(self._probes) - 1

    def _probe_undecided_rows(self, prop: y.Quiescent) -> int:
        """Add a probe for a quiescent state whose rows the observer cannot judge, and return its number."""
        answer = next(x.find_all(prop.expr, x.Observe))
        is_undecided = x.equal(answer, x.Lit(UNDECIDED, answer.type))
        self._probes.append(_probe(prop, f"{answer.observer} at rest?", is_undecided))
        return self._first + len(self._probes) - 1

    def _claims(
        self, prop: y.Invariant | y.Transition | y.Quiescent
    ) -> Iterator[tuple[Asked, ...]]:
        if y.is_never_stuck(prop):  # it judges every state, as an invariant does
            prop = y.Invariant(prop.name, prop.expr, shown=prop.shown)
        first = (_AT_REST,) if isinstance(prop, y.Quiescent) else ()
        for claim in claims(prop.shown or prop.expr, _EVALUATED_IN.get(type(prop), "")):
            yield tuple(self._asked(prop, a) for a in (*first, *claim.antecedents))

    def _triggers(self, prop: y.Temporal, claim: Claim) -> tuple[Asked, ...]:
        """What is asked of states that a property of whole runs waits for."""
        return tuple(self._asked(prop, antecedent) for antecedent in claim.antecedents)

    def _of_runs(self, prop: _Asking, trigger: Trigger) -> Asked:
        """It holds if no fair run does that."""
        key = (prop.name, trigger)
        if not (self._reuses_run_probes and key in self._run_probes):
            self._run_probes[key] = self._first + len(self._probes)
            name = f"{prop.name} {len(self._probes)}?"
            self._probes.append(y.Temporal(name, PROBE, Not(trigger.formula)))
        return Asked(trigger.never, self._run_probes[key])

    def _asked(self, prop: _Asking, antecedent: Antecedent | Trigger) -> Asked:
        if isinstance(antecedent, Trigger):
            return self._of_runs(prop, antecedent)
        if antecedent.holds == x.FALSE:
            return Asked(antecedent.never, None)
        key = (type(_probe(prop, "", antecedent.holds)), antecedent.holds)
        if key not in self._numbers:
            self._numbers[key] = self._first + len(self._probes)
            self._probes.append(_probe(prop, f"{prop.name} {len(self._probes)}?", antecedent.holds))
        return Asked(antecedent.never, self._numbers[key])


def _probe(prop: _Asking, name: str, holds: x.Expr) -> y.Property:
    """A property that is decided where the antecedent is true."""
    if isinstance(prop, y.Invariant | y.Temporal):
        return y.Reachable(name, holds)
    return type(prop)(name, simplify(x.negation(holds)))
