"""Finds out whether an operation of a client may depend on an answer that another operation gets.

`partition servers` lets each operation reach one server, on either side. Two operations can therefore
reach both sides, and a store that needs both would seem available if one of them could wait for the other.

Example: one thread asks `Replica.1` and then runs `await is_copied`. A second thread asks `Replica.2`, and
sets that variable. The operations of such a client count as one.

An operation may read what other code assigns, provided that it does not wait for the value. The other
operation may be slow, so a run in which the value has not changed yet shows whether it is needed. That
argument fails if time is bounded, and every read then counts as a wait.

No operation waits for a variable that the client only stores and sends to others, such as a session token.
The report says that such a value can cross the partition.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from dsmc.frontend.lower.analyses.clients import is_completion, is_invocation, is_success
from dsmc.frontend.lower.analyses.routines import Routine, Routines, Sending, is_wait, list_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.flow import AnyLoop, Flow
from dsmc.ir.ops import Op

#: The histories in which a thread has an open operation.
_Open = frozenset[str]
#: Stands for an operation that the thread does not record.
_UNRECORDED: _Open = frozenset({""})
#: Answers are counted up to this number, which stands for any larger one too.
MANY_ANSWERS = 3


class SharedAnswers:
    """The ways in which answers can pass between the operations of one role of clients.

    The `observed` variables are those that the properties read.
    """

    def __init__(self, code: Routines, role: t.Role, observed: Collection[str]) -> None:
        self._code = code
        self._routines = [routine for routine in code.all if routine.role == role]
        self._threads = [routine for routine in self._routines if not routine.is_atomic]
        self._steps = [routine for routine in self._routines if routine.is_atomic]
        self._records_operations = bool(_list_sessions(self._routines))
        self._only_carried = self._find_only_carried(observed)

    def pass_within_client(self) -> bool:
        """Return whether an operation may wait for another's variable, lock, message or thread."""
        if not self._may_overlap():
            return False
        for thread in self._threads:
            if self._interleaves_sessions(thread):
                return True
            awaited = self._find_awaited_by_thread(thread)
            others = [routine for routine in self._routines if routine is not thread]
            if awaited & self._find_controlled(others):
                return True
            if thread.threads > 1:
                shared = self._find_controlled([thread]) & self._find_common_entries(thread)
                if awaited & shared:
                    return True

        # Handlers and timeouts work for one session, unless their events name several.
        rivals = self._routines if _are_several(_list_sessions(self._steps)) else self._threads
        return bool(self._find_awaited_by_steps() & self._find_controlled(rivals))

    def pass_over_links(self) -> bool:
        """Return whether an operation may use a message from a link that the client keeps for another.

        `kept_links.py` prevents that only for asynchronous messages to code that has one evident session.
        """
        if not _are_several(_list_sessions(self._routines)):
            return False
        awaited = self._find_awaited_by_steps()
        awaited = awaited.union(*map(self._find_awaited_by_thread, self._threads))
        for routine in self._routines:
            is_synchronous = any(map(self._code.takes_synchronous, routine.patterns))
            is_restricted = self._has_own_session(routine) and not is_synchronous
            has_effect = routine.sends or routine.events or awaited & s.assigned(routine.body)
            if routine.patterns and has_effect and not is_restricted:
                return True
        return False

    def come_from(self, other: t.Role) -> bool:
        """Return whether an operation waits for a message from another client, whose role is given."""
        if not self._records_operations:
            return False
        awaited = set[str]().union(*map(self._find_awaited_by_thread, self._threads))
        for step in self._steps:
            ends_operation = any(map(is_completion, step.events))
            if step.trigger and (ends_operation or awaited & s.assigned(step.body)):
                awaited.add(step.trigger.kind)

        sends = [
            send for routine in self._code.all if routine.role == other for send in routine.sends
        ]
        for send in filter(self._is_for_role, sends):
            if send.to != send.sender and awaited & set(list_kinds(send.message)):
                return True
        return False

    def _may_overlap(self) -> bool:
        """Return whether two operations may be open at once. Without events, each process is one."""
        if self._records_operations:
            return _are_several(_list_sessions(self._routines))
        requesting = [r for r in self._routines if r.is_initiative and r.sends]
        return sum(routine.threads for routine in requesting) > 1

    def _interleaves_sessions(self, thread: Routine) -> bool:
        """Return whether a thread may work for one session while another waits for it to commit."""
        if self._has_own_session(thread) or not any(map(is_success, thread.events)):
            return False
        waits = _Waits(self._code, opens_on_send=False)
        waits.run(thread.body, {frozenset()})
        return waits.has_overlap

    def _has_own_session(self, routine: Routine) -> bool:
        """Return whether a thread always begins, or a handler always ends, operations of one session."""
        is_boundary = is_completion if routine.is_atomic else is_invocation
        match list({_get_session(event) for event in routine.events if is_boundary(event)}):
            case [session]:
                is_fixed = x.free_names(session) <= {routine.thread}
                return is_fixed and not self._code.list_reads([session])
        return False

    def _find_awaited_by_thread(self, thread: Routine) -> set[str]:
        """Return the variables, locks and kinds of message for which a thread may wait in an operation."""
        waits = _Waits(self._code, opens_on_send=not self._records_operations)
        is_helper = self._records_operations and not any(map(is_invocation, thread.events))
        if is_helper and not (thread.sends or thread.events):
            return set()  # it affects operations only through the variables that it assigns
        waits.run(thread.body, {_UNRECORDED if is_helper else frozenset()})
        return waits.awaited - self._only_carried

    def _find_awaited_by_steps(self) -> set[str]:
        """Return what handlers and timeouts read. They may run repeatedly, so each read is a wait."""
        awaited: set[str] = set()
        if not self._records_operations:
            return awaited
        for step in self._steps:
            if step.is_initiative and any(map(is_invocation, step.events)):
                continue  # its guard only delays the beginning of an operation
            awaited |= self._find_steering(step)
            if step.trigger:
                awaited.add(step.trigger.kind)
        return awaited - self._only_carried

    def _find_only_carried(self, observed: Collection[str]) -> set[str]:
        """Return the variables on which no property, and no choice or wait of the client, depends."""
        deciding = set(observed)
        #: What each assignment changes, and what it reads.
        copies: list[tuple[set[str], set[str]]] = []
        for routine in self._routines:
            deciding |= self._find_names(routine.guards)
            for statement in s.walk(routine.body):
                reads = self._find_names(_list_steering(statement))
                if _only_stores(statement):
                    copies.append((_find_stored(statement), reads))
                elif isinstance(statement, Sending) and not self._is_for_role(statement):
                    deciding |= self._find_names([statement.to])
                else:
                    deciding |= reads

        previous = None
        while deciding != previous:
            previous = set(deciding)
            for changed, reads in copies:
                if changed & deciding:
                    deciding |= reads
        assigned = {name for routine in self._routines for name in s.assigned(routine.body)}
        return assigned - deciding

    def _find_names(self, expressions: Sequence[x.Expr]) -> set[str]:
        """Return the variables and locals that some expressions read."""
        return set(self._code.list_reads(expressions)).union(*map(x.free_names, expressions))

    def _is_for_role(self, send: Sending) -> bool:
        return any(routine.accepts(send) for routine in self._routines)

    def _find_steering(self, routine: Routine) -> set[str]:
        """Return the variables whose values can affect what a routine does."""
        parts = [part for statement in s.walk(routine.body) for part in _list_steering(statement)]
        return set(self._code.list_reads((*routine.guards, *parts)))

    def _find_sent_to_role(self, sender: Routine) -> set[str]:
        """Return the kinds of message that a routine sends to code of its own role."""
        sends = filter(self._is_for_role, sender.sends)
        return {kind for send in sends for kind in list_kinds(send.message)}

    def _find_controlled(self, routines: Sequence[Routine]) -> set[str]:
        """Return what some routines may change, or send to their own role, in response to an answer."""
        controlled: set[str] = set()
        for routine in routines:
            if routine.patterns or self._find_steering(routine):
                controlled |= s.assigned(routine.body)
                controlled |= self._find_sent_to_role(routine)
            for statement in s.walk(routine.body):
                if isinstance(statement, s.Lock) and any(map(_blocks, s.walk(statement.body))):
                    controlled.add(statement.mutex.base.name)
        # A remote call only takes its number from these, and accepts no reply but its own.
        return controlled - self._code.call_numbers

    def _find_common_entries(self, thread: Routine) -> set[str]:
        """Return the variables that a process uses other than at the index of the running thread."""
        common: set[str] = set()
        waiting = [part for statement in s.walk(thread.body) for part in _list_accesses(statement)]
        for part in waiting:  # the list grows meanwhile
            if _is_own_entry(part, thread.thread):
                continue
            if isinstance(part, x.Global | x.Call):
                common.update(self._code.list_reads([part]))
            else:
                waiting += x.children(part)
        return common


class _Waits(Flow[_Open]):
    """Collects the variables, locks and kinds of message that a thread awaits during an operation."""

    def __init__(self, code: Routines, *, opens_on_send: bool) -> None:
        super().__init__()
        self.awaited: set[str] = set()
        #: Whether the thread may begin an operation while it has an open one in the same history.
        self.has_overlap = False
        self._code = code
        self._opens_on_send = opens_on_send
        #: The loops that may repeat within one operation, and so poll what they read.
        self._polling: set[s.Statement] = set()

    def test_loop(self, loop: AnyLoop, facts: set[_Open], *, repeats: bool) -> set[_Open]:
        if any(facts) and not isinstance(loop, s.For):
            self._polling.add(loop)
            self.awaited.update(self._code.list_reads(s.exprs_of(loop)))
        return super().test_loop(loop, facts, repeats=repeats)

    def visit(self, statement: s.Statement, facts: set[_Open]) -> set[_Open]:
        if any(facts) and self._is_waiting(statement):
            self.awaited.update(self._code.list_reads(_list_steering(statement)))
            if isinstance(statement, s.Receive):
                self.awaited.update(arm.pattern.kind for arm in statement.arms if arm.pattern)

        if isinstance(statement, s.Event) and is_invocation(statement):
            if any(statement.history in histories for histories in facts):
                self.has_overlap = True
            return {histories | {statement.history} for histories in facts}
        if isinstance(statement, s.Event) and is_completion(statement):
            return {histories - {statement.history} for histories in facts}
        if isinstance(statement, Sending) and self._opens_on_send:
            return {_UNRECORDED}
        return super().visit(statement, facts)

    def _is_waiting(self, statement: s.Statement) -> bool:
        if self._code.is_timed or _blocks(statement):
            return True
        for outer in self.around:
            # An atomic block runs only once all its statements can.
            is_guarded = isinstance(outer, s.Atomic) and any(map(_blocks, s.walk(outer.body)))
            if is_guarded or outer in self._polling:
                return True
        return False


class AnswerCounter(Flow[int]):
    """Counts the messages that the `serving` routines send to a `client` because of one request."""

    def __init__(self, client: Sequence[Routine], serving: Sequence[Routine]) -> None:
        super().__init__()
        self._client = client
        self._serving = serving

    def count_caused(self, send: Sending) -> int:
        """Return the most answers on any path through the code that receives a message, or passes it on."""
        counts = {0}
        for receiver in self._serving:
            if receiver.accepts(send):
                others = [routine for routine in self._serving if routine is not receiver]
                counts |= AnswerCounter(self._client, others).run(receiver.body, {0})
        return max(counts)

    def visit(self, statement: s.Statement, facts: set[int]) -> set[int]:
        """Add the answers that a send is, or that it causes."""
        if not isinstance(statement, Sending):
            return super().visit(statement, facts)
        is_answer = any(routine.accepts(statement) for routine in self._client)
        added = 1 if is_answer else self.count_caused(statement)
        return {min(count + added, MANY_ANSWERS) for count in facts}

    def test_loop(self, loop: AnyLoop, facts: set[int], *, repeats: bool) -> set[int]:
        """Follow only one round of a loop that receives requests, since the next serves another."""
        takes_requests = any(isinstance(part, s.Receive) for part in s.walk(loop.body))
        if takes_requests and isinstance(loop, s.Loop):
            return {0} if repeats else facts
        return super().test_loop(loop, facts, repeats=repeats)


def _blocks(statement: s.Statement) -> bool:
    return is_wait(statement) or isinstance(statement, s.Lock | s.Require | s.Pick)


def _only_stores(statement: s.Statement) -> bool:
    """Return whether a statement at most assigns variables and locals, perhaps under conditions."""
    parts = s.walk((statement,))
    return all(isinstance(part, s.Assign | s.Let | s.SetLocal | s.If) for part in parts)


def _find_stored(statement: s.Statement) -> set[str]:
    """Return the variables and locals that a statement may assign."""
    local_writes = [part for part in s.walk((statement,)) if isinstance(part, s.Let | s.SetLocal)]
    return {*s.assigned((statement,)), *(write.name for write in local_writes)}


def _list_steering(statement: s.Statement) -> list[x.Expr]:
    """Return the expressions of a statement that can affect how the code goes on."""
    match statement:
        case s.Event() | s.Mark() | s.Assert():
            return []
        case s.Lock(mutex):
            return [mutex.value]
        case s.Assign(place, value):
            return [value, *(step.key for step in place.path if isinstance(step, s.Key))]
    return s.exprs_of(statement)


def _list_accesses(statement: s.Statement) -> Iterator[x.Expr]:
    """Yield the places that a statement changes, and the expressions that steer it."""
    if isinstance(statement, s.Assign):
        yield statement.place.value
    yield from _list_steering(statement)


def _is_own_entry(value: x.Expr, thread: str) -> bool:
    """Return whether a value is `variable[thread]`, for a variable of the role."""
    match value:
        case x.Apply(Op.GET, (x.Apply(Op.GET, (x.Global(), _)), key)):
            index = key.of if isinstance(key, x.Convert) else key
            return isinstance(index, x.Local) and index.name == thread
    return False


def _list_sessions(routines: Sequence[Routine]) -> set[x.Expr]:
    """Return the sessions in which some routines begin or end operations."""
    events = [event for routine in routines for event in routine.events]
    return {_get_session(e) for e in events if is_invocation(e) or is_completion(e)}


def _are_several(sessions: set[x.Expr]) -> bool:
    numbers: set[t.Value] = set()
    for session in sessions:
        numbers.update([session.value] if isinstance(session, x.Lit) else t.values(session.type))
    return len(numbers) > 1


def _get_session(event: s.Event) -> x.Expr:
    match event.client:
        case x.Lit((*_, session)):
            return x.number(session)
    _, named = x.children(event.client)
    return named
