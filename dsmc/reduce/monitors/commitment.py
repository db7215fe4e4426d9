"""The monitors of atomic commitment and of sagas.

Their states are functions of their observers' states, so an event that leaves the observer unchanged leaves
the monitor unchanged too.
"""

from __future__ import annotations

from dsmc.histories.declarations import Subject, list_parts
from dsmc.histories.declarations.clauses import SAGA_CLAUSES, select_saga_clauses
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, read
from dsmc.ir.history import ANY_ORDER, FAULT
from dsmc.ir.ops import Op
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Client,
    Event,
    Monitor,
    add,
    combine,
    has,
    is_empty,
    is_small,
    only,
    remove,
)

_STEPS = t.Int(0, 15)


class CommitMonitor(Monitor):
    """Keeps only what the named parts of `atomic_commit` need. AC1 and AC4 are checked together."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """See `Monitor`."""
        return observer.history.object == "commit"

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """See `Monitor`. The first monitor ignores faults, so that they can still be reduced."""
        promise = observer.promise
        declared = list_parts(Subject.COMMIT, promise.guarantee, promise.words)
        parts = frozenset(promise.words or (part.variant for part in declared))
        has_faults = any(occasion.kind == FAULT for occasion in observer.occasions)
        return [parts, parts | {FAULT}] if has_faults else [parts]

    def declare_state(self) -> None:
        """See `Monitor`."""
        nodes = t.Set(self.clients[0])
        self._outcomes = self.declare("outcomes", t.Set(t.BOOL))
        self._in_favour = self.declare("in_favour", nodes)
        self._vetoed = self.declare("vetoed", t.BOOL)
        self._any_crash = self.declare("any_crash", t.BOOL)
        self._decided = self.declare("decided", nodes)
        self._excused = self.declare("excused", t.BOOL, self.clients[:1])

    def translate(self, event: Event) -> s.Block:
        """See `Monitor`."""
        node = event.client[0]
        if not event.method:
            excuse = assign(self._excused, x.Lit(event.kind == "crash", t.BOOL), node)
            return self.translate_outsider() + (excuse,) * ("ac5" in self.checks)
        (yes,), outcomes = event.args, read(self._outcomes)
        all_yes = conj(
            apply(Op.SUBSET, self.members, read(self._in_favour)), x.negation(read(self._vetoed))
        )
        if event.method == "vote":
            veto = s.If(has(self.members, node), (assign(self._vetoed, x.TRUE),))
            code: list[tuple[set[str], s.Statement]] = [
                ({"ac2", "ac3"}, s.If(yes, (add(self._in_favour, only(node)),), (veto,)))
            ]
        else:
            code = [
                ({"ac1", "ac4"}, self.alarm_if(has(outcomes, x.negation(yes)))),
                ({"ac2"}, self.alarm_if(conj(yes, x.negation(all_yes)))),
                ({"ac1", "ac3", "ac4"}, add(self._outcomes, only(yes))),
                ({"ac5"}, add(self._decided, only(node))),
            ]
        needless_abort = conj(has(outcomes, x.FALSE), all_yes, x.negation(read(self._any_crash)))
        code.append(({"ac3"}, self.alarm_if(needless_abort)))
        return tuple(statement for parts, statement in code if parts & self.checks)

    def translate_outsider(self) -> s.Block:
        """See `Monitor`. Any crash is a reason to abort."""
        return (assign(self._any_crash, x.TRUE),) * ("ac3" in self.checks)

    def translate_fault(self) -> s.Block:
        """See `Monitor`."""
        return self.translate_outsider() if FAULT in self.checks else ()

    def is_unfinished(self) -> x.Expr:
        """See `Monitor`."""
        waiting = combine(Op.MINUS, self.members, read(self._decided))
        return self.exists(waiting, lambda node: x.negation(read(self._excused, node)))


def _is_whole_saga(observer: Observer) -> bool:
    """A clause is checked alone only if another is violated, which would ring the monitor's alarm."""
    has_all_clauses = select_saga_clauses(observer.promise.words) == SAGA_CLAUSES
    return observer.history.object == "saga" and has_all_clauses


def _number_step(step: x.Expr) -> x.Expr:
    """Return the position of a named step. A numbered step is returned as it is."""
    if not isinstance(step.type, t.Enum):
        return step
    positions = t.Int(0, len(step.type.members) - 1)
    number: x.Expr = x.Lit(0, positions)
    for n in range(1, len(step.type.members)):
        number = x.Cond(x.equal(step, x.Lit(n, step.type)), x.Lit(n, positions), number, positions)
    return number


def _has_all_steps(observer: Observer, done: x.Expr) -> x.Expr:
    """Return the condition that every member of the saga's enum is in effect."""
    (of,) = observer.history.methods[0].asks
    required = range(len(of.members) if isinstance(of, t.Enum) else 0)
    members = (has(done, x.Lit(n, _STEPS)) if n <= _STEPS.high else x.FALSE for n in required)
    return conj(x.TRUE, *members)


class SagaMonitor(Monitor):
    """Keeps the steps in effect as a set, and so rings the alarm unless they are small and ascending."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """See `Monitor`."""
        return _is_whole_saga(observer) and not observer.history.delegated

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """See `Monitor`."""
        return [frozenset({observer.promise.guarantee})]

    def declare_state(self) -> None:
        """See `Monitor`."""
        self._done = self.declare("done", t.Set(_STEPS), self.clients[:1])
        self._compensating = self.declare("compensating", t.BOOL, self.clients[:1])
        self._ended = self.declare("ended", t.BOOL, self.clients[:1])

    def translate(self, event: Event) -> s.Block:
        """See `Monitor`."""
        if not (self.checks and event.method):
            return ()
        node = event.client[0]
        done, compensating = read(self._done, node), read(self._compensating, node)
        if event.method == "end":
            is_partial = disj(compensating, x.negation(_has_all_steps(self.observer, done)))
            is_early = conj(is_partial, x.negation(is_empty(done)))
            return self.alarm_if(is_early), assign(self._ended, x.TRUE, node)
        number, step, top = _number_step(*event.args), self.fresh(done.type), self.fresh(done.type)
        code = (
            s.Let(step.name, self.select(x.whole(_STEPS), lambda n: x.equal(n, number))),
            s.Let(top.name, self.select(done, lambda n: apply(Op.GE, n, number))),
            self.alarm_if(is_empty(step)),
        )
        if event.method == "step":
            is_late = disj(compensating, read(self._ended, node), x.negation(is_empty(top)))
            return (*code, self.alarm_if(is_late), add(self._done, step, node))
        return (
            *code,
            self.alarm_if(disj(apply(Op.NE, top, step), read(self._ended, node))),
            assign(self._done, combine(Op.MINUS, done, step), node),
            assign(self._compensating, x.TRUE, node),
        )

    def is_unfinished(self) -> x.Expr:
        """See `Monitor`."""
        return self.exists(
            x.whole(self.clients[0]),
            lambda node: x.negation(
                disj(is_empty(read(self._done, node)), read(self._ended, node))
            ),
        )


class SagaEffectMonitor(Monitor):
    """Follows a saga whose services record the effects. Its steps too must be small, and ascending
    if the order of compensations matters.
    """

    @staticmethod
    def supports(observer: Observer) -> bool:
        """See `Monitor`."""
        return _is_whole_saga(observer) and observer.history.delegated

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """See `Monitor`."""
        return [frozenset({observer.promise.guarantee, *observer.promise.words})]

    @staticmethod
    def fits(checks: Checks, clients: tuple[t.Type, ...]) -> bool:
        """See `Monitor`."""
        return is_small(*clients)

    def declare_state(self) -> None:
        """See `Monitor`."""
        self._done = self.declare("done", t.Set(_STEPS), self.clients)
        self._compensated = self.declare("compensated", t.Set(_STEPS), self.clients)
        self._ended = self.declare("ended", t.BOOL, self.clients)

    def translate(self, event: Event) -> s.Block:
        """See `Monitor`."""
        if not self.checks:
            return ()
        saga = event.client
        done, compensated = read(self._done, *saga), read(self._compensated, *saga)
        if event.method == "end":
            return self.alarm_if(self._is_partial(saga)), assign(self._ended, x.TRUE, *saga)
        number, step = _number_step(*event.args), self.fresh(done.type)
        code = (
            s.Let(step.name, self.select(x.whole(_STEPS), lambda n: x.equal(n, number))),
            self.alarm_if(is_empty(step)),
        )
        is_done = apply(Op.SUBSET, step, done)
        is_below = self.exists(done, lambda n: apply(Op.GT, n, number))
        is_misplaced = x.FALSE if ANY_ORDER in self.checks else is_below
        if event.method == "step":
            is_late = disj(apply(Op.SUBSET, step, compensated), read(self._ended, *saga))
            alarm = self.alarm_if(disj(is_done, is_late, is_misplaced))
            return (*code, alarm, add(self._done, step, *saga))
        has_succeeded = conj(read(self._ended, *saga), x.negation(is_empty(done)))
        return (
            *code,
            self.alarm_if(disj(has_succeeded, conj(is_done, is_misplaced))),
            remove(self._done, step, *saga),
            add(self._compensated, step, *saga),
        )

    def _is_partial(self, saga: Client) -> x.Expr:
        """Is a step in effect although another is compensated or missing?"""
        done = read(self._done, *saga)
        has_all = _has_all_steps(self.observer, done)
        is_complete = conj(has_all, is_empty(read(self._compensated, *saga)))
        return x.negation(disj(is_empty(done), is_complete))

    def is_unfinished(self) -> x.Expr:
        """See `Monitor`."""

        def is_open(saga: Client) -> x.Expr:
            has_succeeded = conj(read(self._ended, *saga), is_empty(read(self._compensated, *saga)))
            return x.negation(disj(is_empty(read(self._done, *saga)), has_succeeded))

        return self.any_client(is_open)
