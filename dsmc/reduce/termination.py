"""Proves that no run of a system changes its state infinitely often.

The proof is a lexicographic ranking, built one component at a time. A bounded measure that all steps move
in the same direction is constant from some point on, so only the steps that leave it unchanged need to be
considered further. A kind of message that these steps do not send is received only finitely often. The proof
ends when every variable is constant. docs/design/liveness-reductions.md has the argument.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import find_renumbered_channels
from dsmc.ir.build import (
    apply,
    assign,
    conj,
    exists,
    implies,
    internal,
    read,
)
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.delays.untimed import hide_ageing
from dsmc.reduce.measures import Measure, list_measures, list_orders, list_progress, list_waits
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.slice import taking
from dsmc.smt.abstraction import Prover

#: The proof is abandoned after this many queries.
MAX_QUERIES = 1_500
#: Larger types are not used to distinguish cases.
_MAX_CASES = 8
_SENT = internal(own("sent"), t.BOOL)

#: The messages on a route, or in a channel that has no routes.
_Traffic: TypeAlias = Route | str


class _TooManyQueriesError(Exception):
    """`MAX_QUERIES` was exceeded."""


def prove_termination(network: Network) -> bool:
    """Return whether every run is proved to end. If not, record the reason."""
    proof = _Proof(network.system)
    try:
        proof = proof.finish()
        reason = "no measure shows that `{}` cannot repeat forever"
    except _TooManyQueriesError:
        reason = f"{MAX_QUERIES:,} queries did not show that `{{}}` cannot repeat forever"
    if proof.changing:
        origin = proof.find_cause()
        title, span = (origin.title, origin.span) if origin else ("a delivery", NOWHERE)
        remedy = Remedy.BOUND_FAULT if origin and origin.fault else Remedy.BOUND_STEP
        decline("quiescence", reason.format(title), span, remedy)
    return not proof.changing


class _Proof:
    """What is known about the suffix of every run."""

    def __init__(self, original: y.System) -> None:
        network = Network(system := hide_ageing(original))
        self._renumbered = find_renumbered_channels(original)
        self._network, self._taking = network, taking(system)
        self._prover = Prover(replace(system, variables=(*system.variables, _SENT)))
        self._answers: dict[tuple[s.Block, x.Expr], bool] = {}
        #: The steps that may still be taken, and the variables that may still change.
        self.steps = list(network.steps)
        self.changing = {variable.name for variable in system.variables}
        routed = {route.channel.name for route in network.routes}
        self._traffic: list[_Traffic] = [*network.routes]
        self._traffic += (name for name in system.channels if name not in routed)
        # Budgets and program counters exclude the most steps, so they come first.
        tools = (y.Storage.INTERNAL, y.Storage.CONTROL)
        ordered = sorted(system.variables, key=lambda v: v.storage not in tools)
        #: For each variable, the measures that may still change, and conditions that the others do not.
        self._open = {v.name: list_measures(v) for v in ordered if v.name not in system.channels}
        self._constant: dict[str, list[x.Expr]] = {name: [] for name in self._open}
        #: What this case of the proof assumes of the constant variables.
        self._assumed: tuple[x.Expr, ...] = ()

    def finish(self) -> _Proof:
        """Apply all rules. Return a case in which some variable is still `changing`, if there is one."""
        while self.changing and (
            self.advance() or self.advance(by_cases=True) or self._advance_threads()
        ):
            pass
        runs = next(self._list_stalled_times(), None) if self.changing else None
        if runs is None:
            return self
        expired = self._assume(x.negation(runs)).finish()
        return expired if expired.changing else self._assume(runs).finish()

    def find_cause(self) -> y.Origin | None:
        """Return the step that most likely keeps a run going: an unlimited fault, or a source of messages."""

        def rank(step: Step) -> tuple[bool, ...]:
            origin = step.action.origin
            is_tick, sends = origin.construct is y.Construct.TICK, self._network.sends(step.body)
            return origin.kind.is_own, is_tick, not sends, bool(origin.receives)

        steps = [step for step in self.steps if step.writes & self.changing]
        return min(steps, key=rank).action.origin if steps else None

    def advance(self, *, by_cases: bool = False) -> bool:
        """Try each open measure and kind of message once. Return whether one was settled."""
        has_advanced = False
        for name, measures in self._open.items():
            if name not in self.changing:
                continue
            settled = False
            for measure in list(measures):
                if self._is_monotonic(measure, by_cases=by_cases):
                    measures.remove(measure)
                    self._constant[name].append(measure.unchanged)
                    settled = True
            if not measures:
                self._fix(name)
            if settled:
                self._exclude_writers(name)
                has_advanced = True
        for traffic in [] if by_cases else list(self._traffic):
            if self._runs_out(traffic):
                self._drain(traffic)
                has_advanced = True
        return has_advanced

    def _proves(self, step: Step, claim: x.Expr, block: s.Block | None = None) -> bool:
        """Does a claim hold after the step, whenever it leaves the constant measures unchanged?"""
        poll()
        constant = (e for name in sorted(step.writes) for e in self._constant.get(name, ()))
        premise = conj(*constant, *map(x.before, self._assumed))
        query = block or step.block, implies(premise, claim)
        if query not in self._answers:
            if len(self._answers) >= MAX_QUERIES:
                raise _TooManyQueriesError
            self._answers[query] = self._prover.proves_after(x.TRUE, query[:1], query[1])
        return self._answers[query]

    def _can_run(self, step: Step) -> bool:
        return not self._proves(step, x.FALSE)

    def _exclude_writers(self, name: str) -> None:
        self.steps = [st for st in self.steps if name not in st.writes or self._can_run(st)]

    # ------------------------------------------------------------ variables

    def _fix(self, name: str) -> None:
        self.changing.remove(name)
        whole = Measure((), read(self._network.system.variable(name))).unchanged
        is_written = any(name in step.writes for step in self.steps)
        is_encoded = is_written and self._prover.proves_after(x.TRUE, [()], whole)
        self._constant[name] = [whole] if is_encoded else []

    def _is_monotonic(self, measure: Measure, *, by_cases: bool) -> bool:
        """Do all steps move the measure in one direction, which may depend on a constant variable?"""
        variables = self._network.reads(measure.value)
        writers = [step for step in self.steps if step.writes & variables]

        def has_direction(case: x.Expr) -> bool:
            old, new = x.before(measure.value), measure.value
            claims = (implies(case, order(old, new)) for order in list_orders(new.type))
            return any(all(self._proves(step, claim) for step in writers) for claim in claims)

        if not (writers and by_cases):
            return not writers or has_direction(x.TRUE)
        return isinstance(measure.value.type, t.Int | t.Set) and any(
            all(has_direction(x.equal(mode, x.Lit(v, mode.type))) for v in t.values(mode.type))
            for mode in self._list_modes(measure, writers)
        )

    def _list_modes(self, measure: Measure, writers: Sequence[Step]) -> Iterator[x.Expr]:
        """The small constant variables that the writers read: global ones, and those of the same node."""
        used = self._network.reads(*(e for step in writers for e in evaluated(step.block)))
        for name in sorted(used - self.changing):
            variable = self._network.system.variable(name)
            keys = measure.keys[:1] if isinstance(variable.type, t.Map) else ()
            if isinstance(variable.type, t.Map) and [k.type for k in keys] != [variable.type.key]:
                continue
            mode = read(variable, *keys)
            if isinstance(mode.type, t.SCALARS) and (t.size(mode.type) or 0) <= _MAX_CASES:
                yield mode

    # ------------------------------------------------------------ threads and time

    def _advance_threads(self) -> bool:
        """Exclude the steps from one loop to the next, and those into a wait that cannot end."""
        before, system = len(self.steps), self._network.system
        timers = y.Purpose.TIMER.select(system.variables).values()
        for name, counter in y.Purpose.COUNTER.select(system.variables).items():
            steps = [step for step in self.steps if name in step.writes]
            waits = (one for timer in timers for one in list_waits(counter, timer, steps))
            for measure in (*list_progress(counter, steps), *waits):
                is_new = measure.unchanged not in self._constant[name]
                if is_new and self._is_monotonic(measure, by_cases=False):
                    self._constant[name].append(measure.unchanged)
                    self._exclude_writers(name)
        return len(self.steps) < before

    def _list_stalled_times(self) -> Iterator[x.Expr]:
        """Yield conditions under which a tick would advance a constant timer or clock.

        Each is true throughout the suffix, which then has no tick, or false throughout.
        """
        for step in self.steps:
            for statement in step.body if step.action.origin.construct is y.Construct.TICK else ():
                runs = _find_condition(statement)
                variables = self._network.reads(runs)
                is_constant = variables and not (
                    variables & self.changing or x.find_usage(runs).free
                )
                is_new = {runs, x.negation(runs)}.isdisjoint(self._assumed)
                if is_constant and is_new and total(runs, self._network.functions):
                    yield runs

    def _assume(self, condition: x.Expr) -> _Proof:
        """Return the case in which a condition holds throughout the suffix."""
        case = copy.copy(self)
        case._assumed = (*self._assumed, condition)
        case.changing, case._traffic = set(self.changing), list(self._traffic)
        case._open = {name: list(measures) for name, measures in self._open.items()}
        case._constant = {name: list(tests) for name, tests in self._constant.items()}
        case.steps = list(filter(case._can_run, self.steps))
        return case

    # ------------------------------------------------------------ messages

    def _runs_out(self, traffic: _Traffic) -> bool:
        """Is no such message sent, except in exchange for one of a lower rank?"""
        senders = [st for st in self.steps if self._flag(st.body, traffic, None) != st.body]

        def is_silent(step: Step, rank: tuple[int, Op] | None) -> bool:
            body = self._flag(step.body, traffic, rank if _consumes(step, traffic) else None)
            block = (assign(_SENT, x.FALSE), *step.head, *body)
            return self._proves(step, x.negation(read(_SENT)), block)

        forwards = isinstance(traffic, Route) and any(_consumes(st, traffic) for st in senders)
        forwards &= _get_channel(traffic) not in self._renumbered  # that would change a rank
        parts = traffic.locals if isinstance(traffic, Route) and forwards else ()
        numbers = (n for n, part in enumerate(parts) if isinstance(part.type, t.Int | t.Role))
        ranks = [None, *((n, op) for n in numbers for op in (Op.LT, Op.GT))]
        return any(all(is_silent(step, rank) for step in senders) for rank in ranks)

    def _flag(self, block: s.Block, traffic: _Traffic, rank: tuple[int, Op] | None) -> s.Block:
        """Set a flag wherever the block may add such a message, unless its rank has advanced."""

        def visit(st: s.Statement) -> s.Statement:
            if not isinstance(st, s.Assign):
                return s.map_parts(st, lambda e: e, lambda inner: tuple(map(visit, inner)))
            if st.place.base.name != _get_channel(traffic) or _only_removes(st):
                return st
            flag, message = assign(_SENT, x.TRUE), self._network.sent_by(st)
            if message is None or isinstance(traffic, str):
                return flag
            if (condition := traffic.carries(message)) == x.FALSE:
                return st
            if rank:
                received = traffic.locals[rank[0]]
                numbers = map(_to_number, (received, traffic.bind(message)[received.name]))
                condition = conj(condition, x.negation(apply(rank[1], *numbers)))
            return s.If(condition, (flag,))

        return tuple(map(visit, block))

    def _drain(self, traffic: _Traffic) -> None:
        def takes(step: Step) -> bool:
            first = next((st for st in step.body if not isinstance(st, s.Mark | s.Let)), None)
            is_ours = isinstance(first, s.Assign) and first.place.base.name == traffic
            return _consumes(step, traffic) or (is_ours and first in self._taking)

        self._traffic.remove(traffic)
        self.steps = [step for step in self.steps if not takes(step)]
        if _get_channel(traffic) not in map(_get_channel, self._traffic):
            self.changing.remove(_get_channel(traffic))


def _find_condition(statement: s.Statement) -> x.Expr:
    """Return the condition under which a statement of a tick advances its timer or clock at some node."""
    match statement:
        case s.For(name, of, domain, (inner,)):
            return exists(x.Local(name, of), domain, _find_condition(inner))
        case s.If(condition):
            return condition
    return x.TRUE


def _get_channel(traffic: _Traffic) -> str:
    return traffic if isinstance(traffic, str) else traffic.channel.name


def _consumes(step: Step, traffic: _Traffic) -> bool:
    return step.consumes and step.route == traffic


def _only_removes(statement: s.Assign) -> bool:
    match statement.value:
        case x.Lit(()):
            return True
        case x.Apply(Op.BAG_REMOVE | Op.REMOVE, (old, _)):
            return old == statement.place.value
        case x.Fold(x.Quantifier.BAG | x.Quantifier.SEQ, (binder,), x.Local(name)):
            return (binder.domain, binder.name) == (statement.place.value, name)
    return False


def _to_number(e: x.Expr) -> x.Expr:
    is_node = isinstance(e.type, t.Role)
    return x.Apply(Op.INDEX, (e,), t.Int(0, (t.size(e.type) or 1) - 1)) if is_node else e
