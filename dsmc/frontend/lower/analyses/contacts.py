"""Proves that a client sends all requests of one operation to the same server.

Only such a client may reach both sides of `partition servers`. Any other could collect answers from both
sides, and a store that waits for every replica would seem available.

Example: after `target := r; begin h.read; send Get to r`, both `r` and `target` name the server of this
operation. A timeout may resend to `target`, unless some code has changed that variable in the meantime.

A message that a server sends unasked, such as a greeting, may come from either side. So it must be the
operation's first contact, and its sender is then the server of that operation.

An operation that ends before all its answers have come may leave one to a later operation. The proof notes
that, and can then be repeated with all operations joined into one.

The proof follows every path through the client's code, and ignores conditions. A handler or timeout may
run wherever another routine waits or ends, and between any two steps of a thread. So it starts with what
is known at all of those places.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.analyses.clients import is_completion, is_invocation, is_success
from dsmc.frontend.lower.analyses.routines import Routine, Routines, Sending, find_receiver, is_wait
from dsmc.frontend.lower.analyses.shared_answers import MANY_ANSWERS
from dsmc.frontend.lower.flow.merging import continues_step
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.flow import Jump
from dsmc.ir.names import SELF
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments


class _Knowledge(Frozen):
    """What holds on every path to a statement."""

    #: The expressions that name the server of the current operation. None before its first request.
    server: frozenset[x.Expr] | None = None
    #: Pairs of expressions that name the same node.
    copies: frozenset[frozenset[x.Expr]] = frozenset()
    #: No operation is open, except perhaps in these histories.
    open_histories: frozenset[str] = frozenset()
    #: At most so many answers to the current operation are outstanding.
    outstanding: int = 0

    def find_aliases(self, node: x.Expr) -> frozenset[x.Expr]:
        """Return all expressions that name the same node as one, including itself."""
        return frozenset({node}).union(*(pair for pair in self.copies if node in pair))

    def add_copy(self, copy: x.Expr, original: x.Expr) -> _Knowledge:
        """Return the knowledge after one expression has got the value of another."""
        aliases = self.find_aliases(original)
        server = self.server
        if server and server & aliases:
            server |= {copy}
        copies = self.copies | {frozenset((copy, alias)) for alias in aliases}
        return replace(self, server=server, copies=copies)

    def forget(self, is_outdated: Callable[[x.Expr], bool]) -> _Knowledge:
        """Return the knowledge without the expressions whose value may have changed."""
        server = self.server
        if server:
            server = frozenset(name for name in server if not is_outdated(name))
        copies = frozenset(pair for pair in self.copies if not any(map(is_outdated, pair)))
        return replace(self, server=server, copies=copies)


def _join(paths: Iterable[_Knowledge | None]) -> _Knowledge | None:
    """Return what holds on all of some paths. None stands for code that no path reaches."""
    reached = [known for known in paths if known is not None]
    if not reached:
        return None
    servers = [known.server for known in reached if known.server is not None]
    server = frozenset.intersection(*servers) if servers else None
    copies = frozenset.intersection(*(known.copies for known in reached))
    open_histories = frozenset(name for known in reached for name in known.open_histories)
    outstanding = max(known.outstanding for known in reached)
    return _Knowledge(server, copies, open_histories, outstanding)


class ContactProof:
    """The proof for the `routines` of one client, whose `requests` are the sends that may be answered.

    Each request comes with the largest number of its answers. `unsolicited` are the kinds of message that
    the client may get without having asked. If it `joins_operations`, they must all use the same server.
    """

    def __init__(
        self,
        code: Routines,
        routines: Sequence[Routine],
        requests: Mapping[Sending, int],
        histories: Collection[str],
        *,
        unsolicited: Collection[str] = (),
        joins_operations: bool = False,
    ) -> None:
        #: Whether an operation may succeed while an answer to it is outstanding.
        self.leaves_answer = False
        self._joins_operations = joins_operations
        self._unsolicited = unsolicited
        self._code = code
        self._routines = routines
        self._requests = requests
        self._histories = histories
        #: What is known wherever a step ends.
        self._between_steps = _Knowledge()
        #: The variables that may change while the current routine waits.
        self._unstable: set[str] = set()
        #: The nodes inside those of them that other code only sets to `none`.
        self._only_cleared: set[x.Expr] = set()
        #: The jumps of the current routine whose target has not been reached yet.
        self._jumps: dict[s.Statement, _Knowledge | None] = {}
        #: Whether the current statement is inside one step.
        self._is_atomic = True
        #: Whether the current routine is a timeout, which repeats a request whose answer has not come.
        self._is_retry = False
        self._has_failed = False

    def uses_one_server(self) -> bool:
        """Return whether the proof succeeds."""
        events = (event for routine in self._routines for event in routine.events)
        records_operations = any(map(self._begins_operation, events))
        if self._unsolicited and not records_operations:
            return False  # nothing shows which operation waits for such a message

        previous = None
        while previous != self._between_steps:
            previous = self._between_steps
            for routine in self._routines:
                if routine.is_initiative and not (records_operations or self._joins_operations):
                    # Without events, each action or process counts as one operation.
                    self._follow_routine(routine, _Knowledge())
                else:
                    self._follow_routine(routine, self._between_steps)
        return not self._has_failed

    def _follow_routine(self, routine: Routine, known: _Knowledge) -> None:
        rivals = [other for other in self._routines if other is not routine or other.threads > 1]
        self._unstable = self._code.find_changing(rivals)
        self._only_cleared = self._find_only_cleared(rivals)
        self._jumps = {}
        self._is_atomic = routine.is_atomic
        self._is_retry = routine.is_atomic and not (routine.trigger or routine.is_initiative)
        if routine.trigger:
            known = _count_answer(known)
        at_end = self._follow(routine.body, self._receive(routine.trigger, known))
        self._let_others_run(at_end, *self._jumps.values())

    def _find_only_cleared(self, rivals: Iterable[Routine]) -> set[x.Expr]:
        """Return the nodes that the rivals can make undefined, but cannot turn into other nodes."""
        writes = [write for rival in rivals for write in list_assignments(rival.body)]
        overwritten = {write.place.base.name for write in writes if not _is_none(write.value)}
        nodes: set[x.Expr] = set()
        for write in writes:
            variable = write.place.base.name
            has_fixed_keys = self._code.list_reads([write.place.value]) == (variable,)
            if variable not in overwritten and has_fixed_keys:
                nodes.update(_list_nodes(write.place.value))
        return nodes

    def _let_others_run(self, *paths: _Knowledge | None) -> None:
        known = _join((self._between_steps, *paths))
        assert known is not None
        self._between_steps = known.forget(lambda name: bool(x.free_names(name) - {SELF}))

    def _wait(self, known: _Knowledge) -> _Knowledge:
        """Return what is still known after other code has run."""

        def may_change(name: x.Expr) -> bool:
            if name in self._only_cleared:
                return False
            return not self._unstable.isdisjoint(self._code.list_reads([name]))

        self._let_others_run(known)
        return known.forget(may_change)

    def _follow(self, block: s.Block, known: _Knowledge | None) -> _Knowledge | None:
        for statement in self._advance_invocations(block):
            if known is not None:
                known = self._execute(statement, known)
        return known

    def _follow_atomically(self, block: s.Block, known: _Knowledge) -> _Knowledge | None:
        was_atomic = self._is_atomic
        self._is_atomic = True
        at_end = self._follow(block, known)
        self._is_atomic = was_atomic
        return at_end

    def _execute(self, statement: s.Statement, known: _Knowledge) -> _Knowledge | None:
        """Return what is known after a statement, or None if no path goes on from it."""
        known = _forget_locals(statement, known)
        if is_wait(statement) or not (self._is_atomic or continues_step(statement)):
            known = self._wait(known)

        match statement:
            case s.Event() if self._delimits_operation(statement):
                return self._cross_boundary(statement, known)
            case s.Send() | s.Broadcast() if statement in self._requests:
                known = self._send(statement, known)
                return self._wait(known) if self._code.is_synchronous(statement) else known
            case s.Let(name, value):
                return _copy(x.Local(name, value.type), value, known)
            case s.SetLocal(name, of, value) if name not in x.free_names(value):
                return _copy(x.Local(name, of), value, known)
            case s.Assign():
                return self._assign(statement, known)
            case _ if isinstance(statement, Jump):
                self._jumps[statement] = _join((self._jumps.get(statement), known))
                return None
            case s.Scoped(name, body):
                at_end = self._follow(body, known)
                return _join((at_end, self._jumps.pop(s.Leave(name), None)))
            case s.Try(body, handler):
                at_end = self._follow(body, known)
                thrown = [at for jump, at in self._jumps.items() if isinstance(jump, s.Throw)]
                # A fault may throw as well.
                return _join((at_end, self._follow(handler, _join((known, at_end, *thrown)))))
            case s.Loop() | s.While() | s.For():
                return self._repeat(statement, known)
            case s.Receive(arms):
                if any(arm.pattern for arm in arms):
                    # A timeout counts too, since there is also a run in which the answer is in time.
                    known = _count_answer(known)
                return _join(self._follow(a.body, self._receive(a.pattern, known)) for a in arms)
            case s.Await(condition) if self._is_set_by_handler(condition):
                return _count_answer(known)
            case s.If(_, then, orelse):
                return _join((self._follow(then, known), self._follow(orelse, known)))
            case s.Choose(branches):
                return _join(self._follow(branch, known) for branch in branches)
            case s.Atomic(body):
                return self._follow_atomically(body, known)
            case s.Labelled() | s.Lock():
                return self._follow(statement.body, known)
        return known

    def _cross_boundary(self, event: s.Event, known: _Knowledge) -> _Knowledge:
        """Let the client choose a server anew, unless an operation of another history may go on."""
        others = known.open_histories - {event.history}
        open_histories = others | {event.history} if is_invocation(event) else others
        known = replace(known, open_histories=open_histories)
        if self._joins_operations or others:
            return known
        if known.outstanding and is_success(event):
            self.leaves_answer = True
        return replace(known, server=None, outstanding=0)

    def _is_set_by_handler(self, condition: x.Expr) -> bool:
        reads = self._code.list_reads([condition])
        handlers = (routine for routine in self._routines if routine.trigger)
        return any(not s.assigned(handler.body).isdisjoint(reads) for handler in handlers)

    def _send(self, request: Sending, known: _Knowledge) -> _Knowledge:
        """Let the first request of an operation choose its server. A later one must go there too."""
        receiver = find_receiver(request)
        if receiver is None:
            self._has_failed = True
            return known

        answers = self._requests[request]
        if self._is_retry:
            outstanding = max(known.outstanding, answers)
        else:
            outstanding = min(known.outstanding + answers, MANY_ANSWERS)
        known = replace(known, outstanding=outstanding)

        aliases = known.find_aliases(_normalise(receiver))
        if known.server is None:
            return replace(known, server=aliases)
        if known.server.isdisjoint(aliases):
            self._has_failed = True
        return known

    def _receive(self, pattern: s.Pattern | None, known: _Knowledge) -> _Knowledge:
        """Let an unsolicited message choose the server, provided that the operation has none yet."""
        if pattern is None or pattern.kind not in self._unsolicited:
            return _note_sender(pattern, known)
        if known.server is not None:
            self._has_failed = True
        sender = _normalise(x.Local(pattern.sender, pattern.sender_type))
        return replace(known, server=frozenset({sender}))

    def _assign(self, assignment: s.Assign, known: _Knowledge) -> _Knowledge:
        place = assignment.place
        value = assignment.value
        known = known.forget(lambda name: place.base.name in self._code.list_reads([name]))
        if place.base.name in self._code.list_reads([value]):
            return known
        if _is_none(value):
            # No request can go to the content of `none`, so that names no other server.
            if known.server is not None:
                return replace(known, server=known.server.union(_list_nodes(place.value)))
            return known
        return _copy(place.value, value, known)

    def _repeat(self, loop: s.Loop | s.While | s.For, known: _Knowledge) -> _Knowledge | None:
        """Follow a loop until the knowledge at its head is stable, and return that at its exits."""
        outer_breaks = self._jumps.pop(s.Break(), None)
        previous = None
        while known != previous:
            previous = known
            if not isinstance(loop, s.For):
                known = self._wait(known)  # it may poll a variable
            at_end = self._follow(loop.body, known)
            known = _forget_locals(loop, _join((known, at_end)) or known)

        breaks = self._jumps.get(s.Break())
        self._jumps[s.Break()] = outer_breaks
        return breaks if isinstance(loop, s.Loop) else _join((known, breaks))

    def _advance_invocations(self, block: s.Block) -> list[s.Statement]:
        """Move each `begin` before the sends that lead up to it, since they belong to its operation."""
        ordered: list[s.Statement] = []
        earliest = 0
        for statement in block:
            if self._begins_operation(statement):
                ordered.insert(earliest, statement)
            else:
                ordered.append(statement)
            parts = s.walk((statement,))
            if any(is_wait(part) or self._delimits_operation(part) for part in parts):
                earliest = len(ordered)
        return ordered

    def _begins_operation(self, statement: s.Statement) -> bool:
        if not isinstance(statement, s.Event):
            return False
        return statement.history in self._histories and is_invocation(statement)

    def _delimits_operation(self, statement: s.Statement) -> bool:
        if not isinstance(statement, s.Event) or statement.history not in self._histories:
            return False
        return is_invocation(statement) or is_completion(statement)


def _count_answer(known: _Knowledge) -> _Knowledge:
    if known.outstanding in (0, MANY_ANSWERS):
        return known
    return replace(known, outstanding=known.outstanding - 1)


def _is_none(value: x.Expr) -> bool:
    return isinstance(value.type, t.Option) and value == x.Lit(t.default(value.type), value.type)


def _forget_locals(statement: s.Statement, known: _Knowledge) -> _Knowledge:
    rebound = s.binds(statement)
    return known.forget(lambda name: not x.free_names(name).isdisjoint(rebound))


def _note_sender(pattern: s.Pattern | None, known: _Knowledge) -> _Knowledge:
    """An answer comes from the server that was asked, or from one that this server could reach."""
    if pattern is None or known.server is None:
        return known
    sender = _normalise(x.Local(pattern.sender, pattern.sender_type))
    if isinstance(sender, x.Lit):
        return known  # it would go on naming that node in later operations
    return replace(known, server=known.server | {sender})


def _copy(target: x.Expr, value: x.Expr, known: _Knowledge) -> _Knowledge:
    if target.type != value.type:
        return known
    for copy, original in zip(_list_nodes(target), _list_nodes(value), strict=True):
        known = known.add_copy(copy, original)
    return known


def _list_nodes(value: x.Expr) -> Iterator[x.Expr]:
    """Yield the parts of a value that are nodes."""
    match value.type:
        case t.Role() | t.NodeId():
            yield _normalise(value)
        case t.Option() | t.Tuple() | t.Record():
            for case in range(len(t.cases(value.type))):
                for index, of in enumerate(t.field_types(value.type, case)):
                    yield from _list_nodes(x.Field(value, case, index, of))


def _normalise(node: x.Expr) -> x.Expr:
    """Return a node in a form that does not depend on how the code spells it."""
    while isinstance(node, x.Convert) and isinstance(node.of.type, t.Role | t.NodeId):
        node = node.of
    if isinstance(node.type, t.Role) and node.type.size == 1:
        return x.Lit(0, node.type)
    return simplify(node)
