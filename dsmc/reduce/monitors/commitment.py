"""The monitor of atomic commitment. Its checks are the parts of `atomic_commit`, and `no_blocking`.

Its state is a function of the observer's state, so an event that leaves the observer unchanged leaves the
monitor unchanged too.
"""

from __future__ import annotations

from dsmc.histories.declarations.events import NO_BLOCKING
from dsmc.histories.observing.commitment import list_conditions
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, read
from dsmc.ir.history import FAULT, RECOVERED
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Event,
    Monitor,
    add,
    has,
    intersect,
    is_small,
    is_subset,
    minus,
    singleton,
    when,
)

#: All decisions agree.
_AGREEMENT = "ac1"
#: A commit requires a yes vote from every member.
_UNANIMITY = "ac2"
#: An abort requires a reason: a missing yes vote or a fault.
_NO_NEEDLESS_ABORT = "ac3"
#: No node changes its decision. The monitor checks agreement instead, which implies it.
_FINALITY = "ac4"
#: In the end, every correct member has decided.
_TERMINATION = "ac5"
#: The checks that require decisions. `NO_BLOCKING` requires them only of the members that have voted yes.
_PROGRESS = frozenset({_TERMINATION, NO_BLOCKING})
_CONDITIONS = frozenset({_AGREEMENT, _UNANIMITY, _NO_NEEDLESS_ABORT, _FINALITY, *_PROGRESS})

#: The id of a transaction, as the keys of a variable. It is empty in a history without ids.
_Id = tuple[x.Expr, ...]


class CommitMonitor(Monitor):
    """Tracks the votes and decisions, as far as the chosen checks need them."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept a history of votes and decisions, if the guarantee consists of known conditions."""
        if observer.history.object != "commit":
            return False
        id_type = observer.history.id_type
        if id_type and not is_small(id_type):
            return False
        promise = observer.promise
        return list_conditions(promise.guarantee, promise.words) <= _CONDITIONS

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the sets of checks to try: the guarantee's conditions, then those with network faults too.

        A fault such as a lost message only excuses an abort. Ignoring it risks a false alarm, but lets
        other reductions remove the fault's steps.
        """
        promise = observer.promise
        conditions = list_conditions(promise.guarantee, promise.words)
        if RECOVERED in promise.words:
            conditions |= {RECOVERED}  # it is told of restarts, so it shares no monitor that is not

        event_kinds = {event_type.kind for event_type in observer.occasions}
        if FAULT in event_kinds:
            return [conditions, conditions | {FAULT}]
        return [conditions]

    def declare_state(self) -> None:
        """Declare the variables of all checks."""
        nodes = t.Set(self.node_type)
        id_type = self.observer.history.id_type
        each = (id_type,) if id_type else ()
        #: The decisions so far: true for commit, false for abort.
        self._outcomes = self.declare("outcomes", t.Set(t.BOOL), each)
        self._in_favour = self.declare("in_favour", nodes, each)
        #: Whether a member has voted no.
        self._vetoed = self.declare("vetoed", t.BOOL, each)
        self._any_fault = self.declare("any_crash", t.BOOL)
        self._decided = self.declare("decided", nodes, each)
        #: Whether a transaction with an id has had an event, so that it must be decided.
        self._begun = self.declare("begun", t.BOOL, each)
        #: Whether a node need not decide, because it has crashed.
        self._excused = self.declare("excused", t.BOOL, (self.node_type,))

    def translate(self, event: Event) -> s.Block:
        """Return the code that records a vote, a decision, a crash or a recovery."""
        if not event.method:  # a crash or a recovery is no call of the history
            return self._crash_or_recover(event)

        is_yes = event.args[0]
        id = event.args[1:]
        if event.method == "vote":
            code = self._vote(event.node, is_yes, id)
        else:
            code = self._decide(event.node, is_yes, id)
        if id and _TERMINATION in self.checks:
            code += (assign(self._begun, x.TRUE, *id),)

        if _NO_NEEDLESS_ABORT in self.checks:
            # This is checked after a vote too, because the last yes vote may come after the abort.
            has_aborted = has(read(self._outcomes, *id), x.FALSE)
            is_needless = conj(self._all_voted_yes(id), x.negation(read(self._any_fault)))
            code += (self.alarm_if(conj(has_aborted, is_needless)),)
        return code

    def _crash_or_recover(self, event: Event) -> s.Block:
        """Return code that records a fault, and that a node need not decide while it is down."""
        code = self._record_fault()
        if self.checks & _PROGRESS:
            is_crash = x.Lit(event.kind == "crash", t.BOOL)
            code += (assign(self._excused, is_crash, event.node),)
        return code

    def _vote(self, node: x.Expr, is_yes: x.Expr, id: _Id) -> s.Block:
        """Return code that records a vote, if any check depends on votes."""
        approve = add(self._in_favour, singleton(node), *id)
        if NO_BLOCKING in self.checks:
            return (when(is_yes, approve),)
        if not self.checks & {_UNANIMITY, _NO_NEEDLESS_ABORT}:
            return ()
        veto = when(has(self.members, node), assign(self._vetoed, x.TRUE, *id))
        return (s.If(is_yes, (approve,), (veto,)),)

    def _decide(self, node: x.Expr, is_commit: x.Expr, id: _Id) -> s.Block:
        """Return code that records a decision, and rings the alarm if it is wrong.

        It is wrong if an earlier decision differs, or if it is a commit without a yes vote from every
        member.
        """
        code = []
        if self.checks & {_AGREEMENT, _FINALITY}:
            disagrees = has(read(self._outcomes, *id), x.negation(is_commit))
            code.append(self.alarm_if(disagrees))
        if _UNANIMITY in self.checks:
            code.append(self.alarm_if(conj(is_commit, x.negation(self._all_voted_yes(id)))))

        if self.checks & {_AGREEMENT, _FINALITY, _NO_NEEDLESS_ABORT}:
            code.append(add(self._outcomes, singleton(is_commit), *id))
        if self.checks & _PROGRESS:
            code.append(add(self._decided, singleton(node), *id))
        return tuple(code)

    def _all_voted_yes(self, id: _Id) -> x.Expr:
        """Return the condition that every member has voted yes, and none has also voted no."""
        have_approved = is_subset(self.members, read(self._in_favour, *id))
        return conj(have_approved, x.negation(read(self._vetoed, *id)))

    def _record_fault(self) -> s.Block:
        """Return code that records a fault, if the monitor checks that each abort has a reason."""
        if _NO_NEEDLESS_ABORT not in self.checks:
            return ()
        return (assign(self._any_fault, x.TRUE),)

    def translate_outsider(self) -> s.Block:
        """Return code that records a fault, since the crash of any node is a reason to abort."""
        return self._record_fault()

    def translate_fault(self) -> s.Block:
        """Return code that records a fault of the network, if this monitor tracks those."""
        return self._record_fault() if FAULT in self.checks else ()

    def is_unfinished(self) -> x.Expr:
        """Return the condition that a correct member has not decided, although it must."""
        id_type = self.observer.history.id_type
        if id_type is None:
            return self._lacks_decision(())
        return self.exists(x.whole(id_type), lambda id: self._lacks_decision((id,)))

    def _lacks_decision(self, id: _Id) -> x.Expr:
        undecided = minus(self.members, read(self._decided, *id))
        if NO_BLOCKING in self.checks:
            undecided = intersect(undecided, read(self._in_favour, *id))
        is_owed = self.exists(undecided, lambda node: x.negation(read(self._excused, node)))
        if id and _TERMINATION in self.checks:
            return conj(read(self._begun, *id), is_owed)
        return is_owed
