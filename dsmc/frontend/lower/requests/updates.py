"""Infers with which messages a node asks for an update of replicas, if the spec does not record it.

Example: `action write(v in V) { send Put(v) to Primary }` asks for an update, which `available` expects
to be applied. `action sync { send State(value) to peer }` is *gossip*: it passes on what has been
applied.

This infers the author's intent, and proves nothing. The report therefore lists both kinds of sends, and a
spec that records its requests is left alone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.guarantees import has_requests
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.requests.paths import Paths
from dsmc.frontend.lower.routines import (
    Routine,
    Routines,
    Sending,
    is_message,
    is_periodic,
    list_kinds,
)
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import default, me, of_role
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Process, Program, RoleAction
from dsmc.ir.system import Purpose, Storage

if TYPE_CHECKING:
    from dsmc.frontend.lower.requests.first_sends import LocalFlag, ThreadFlag


def mark_requests(program: Program, history: str) -> Program:
    """Mark the sends that request an update of a history."""
    return program if has_requests(program, history) else _Updates(program, history).mark_requests()


def list_gossip(program: Program, history: str) -> list[Span]:
    """Return the sends that are no requests only because they seem to pass on a replica's state."""
    if has_requests(program, history):
        return []
    updates = _Updates(program, history)
    updates.mark_requests()
    return updates.gossip


class _Sources:
    """Traces the values in one routine back to variables, parameters and the parts of messages.

    It must be shown the statements in the order of the text.
    """

    def __init__(self, routines: Routines) -> None:
        self._routines = routines
        self._of_name: dict[str, set[str]] = {SELF: set()}
        self._messages: dict[str, x.Expr] = {}

    def trace(self, *values: x.Expr) -> set[str]:
        """Return the variables and the outer locals from which some values are computed."""
        sources = set()
        for name in self._routines.list_reads(values):
            sources |= {name} | self._of_name.get(name, set())
        for name in set().union(*map(x.free_names, values)):
            sources |= self._of_name.get(name, {name})
        return sources

    def resolve(self, send: Sending) -> Sending:
        """Return a send whose message is written out, if a `let` names it."""
        return replace(send, message=x.substitute(send.message, self._messages))

    def note(self, statement: s.Statement) -> None:
        """Record the value that a statement binds or stores."""
        match statement:
            case s.Let(name, value) | s.For(name, _, value) | s.Pick(name, _, value):
                self._of_name[name] = set()  # the condition of a `pick` reads it
                self._of_name[name] = self.trace(*s.exprs_of(statement))
                self._messages.pop(name, None)
                if isinstance(statement, s.Let) and is_message(value):
                    self._messages[name] = x.substitute(value, self._messages)
            case s.SetLocal(name) | s.Assign(s.Place(x.Global(name))):
                earlier = self._of_name.get(name, set())
                self._of_name[name] = earlier | self.trace(*s.exprs_of(statement))


class _Updates:
    """Finds the messages with which a node asks for an update of one history of replicas."""

    def __init__(self, program: Program, history: str) -> None:
        self._program = program
        self._history = history
        self._routines = Routines(program)
        applying = [
            routine for routine in self._routines.all if any(map(self._applies, routine.events))
        ]
        self._relevant = self._routines.find_influences(applying)
        #: The variables of the replicas.
        self._state = frozenset[str]().union(*(s.assigned(routine.body) for routine in applying))
        #: The roles that apply updates on their own initiative.
        self._autonomous = {routine.role for routine in applying if not routine.patterns}
        #: The sends that `mark_requests` has taken for gossip.
        self.gossip: list[Span] = []

    def mark_requests(self) -> Program:
        """Mark the sends of actions and processes. Timeouts count only if nothing else starts an update."""
        marked = self._mark_code(with_periodic=False)
        if self._autonomous or marked.codes != self._program.codes:
            return marked
        return self._mark_code(with_periodic=True)

    def _mark_code(self, *, with_periodic: bool) -> Program:
        """Mark the requests of all roles, and add a flag to the code in which they depend on the path."""
        from dsmc.frontend.lower.requests.first_sends import (
            LocalFlag,
            ThreadFlag,
            restrict_requests,
        )

        variables = list(self._program.variables)
        name = own(f"{self._history}.acted")

        def mark(body: s.Block, action: RoleAction | None, flag: LocalFlag | ThreadFlag) -> s.Block:
            if action and is_periodic(action) and not with_periodic:
                return body
            marked, depends_on_path = self._mark(body)
            if not depends_on_path:
                return marked
            if isinstance(flag, ThreadFlag):
                variables.append(flag.variable)
            return restrict_requests(marked, self._history, flag, self._applies)

        def mark_process(process: Process, role: t.Role) -> Process:
            threads = t.Int(0, process.count - 1)
            qualified = unique(f"{role.name}.{name}", names_of(variables))
            flags = t.Map(threads, t.BOOL)
            variable = of_role(qualified, role, flags, Storage.CONTROL, default(flags))
            keys = me(role), x.Local(process.thread, threads)
            flag = ThreadFlag(replace(variable, purpose=Purpose.AUXILIARY), keys)
            return replace(process, body=mark(process.body, process.action, flag))

        codes = []
        local = LocalFlag(name)
        for code in self._program.codes:
            actions = tuple(replace(a, body=mark(a.body, a, local)) for a in code.actions)
            threads = tuple(mark_process(process, code.role) for process in code.processes)
            start = tuple(mark(block, None, local) for block in code.start)
            codes.append(replace(code, start=start, actions=actions, processes=threads))
        return replace(self._program, codes=tuple(codes), variables=tuple(variables))

    def _mark(self, body: s.Block) -> tuple[s.Block, bool]:
        """Mark the requests among the sends that some path reaches before any update or receipt.

        Also return whether another path reaches one of them afterwards. In code that applies an update
        only later or instead, a send takes the place of that update, whatever it carries.
        """
        sources = _Sources(self._routines)
        applies_somewhere = any(map(self._applies, s.walk(body)))
        depends_on_path = False

        def visit(statement: s.Statement, has_acted: set[bool]) -> tuple[s.Statement, set[bool]]:
            """`has_acted` says for each path whether it has passed an update or a receipt."""
            nonlocal depends_on_path
            sources.note(statement)
            if has_acted and (self._applies(statement) or isinstance(statement, s.Receive)):
                return statement, {True}
            if not isinstance(statement, Sending) or False not in has_acted:
                return statement, has_acted
            send = sources.resolve(statement)
            if not self._leads_to_update(send):
                return statement, has_acted

            may_have_acted = True in has_acted
            replaces_update = applies_somewhere and not may_have_acted
            if not replaces_update and self._is_gossip(send, sources):
                self.gossip.append(statement.span)
                return statement, has_acted
            depends_on_path |= may_have_acted
            return replace(statement, requests=statement.requests | {self._history}), has_acted

        marked, _ = Paths(visit).run(body, False)
        return marked, depends_on_path

    def _is_gossip(self, send: Sending, sources: _Sources) -> bool:
        """Does a message carry the replica's state, and at most get another replica's state back?"""
        if not self._is_state(sources, send.message):
            return False
        for receiver in self._relevant:
            if receiver.accepts(send):
                carriers = self._find_carriers(receiver, send.message, sources)
                if self._answers_with_update(receiver, send, carriers):
                    return False
        return True

    def _find_carriers(self, receiver: Routine, message: x.Expr, sources: _Sources) -> set[str]:
        """Return the receiver's names for the parts of a message that hold the sender's state."""
        carriers = set()
        for pattern in receiver.patterns:
            if pattern.kind not in list_kinds(message):
                continue
            if isinstance(message, x.Make) and message.args:
                values = [*message.args, *(message.args[part.field] for part in pattern.nested)]
            else:  # the fields are unknown, so each counts as the whole message
                values = [message] * len(pattern.bound)
            for binding, value in zip(pattern.bound, values, strict=True):
                if binding and self._is_state(sources, value):
                    name, _ = binding
                    carriers.add(name)
        return carriers

    def _answers_with_update(self, receiver: Routine, send: Sending, carriers: set[str]) -> bool:
        """Does a routine answer with something other than its state, or after it has issued an update?

        An update is only merged if it comes from `carriers`, the fields that hold the sender's state,
        and the sender's role could have issued it alone.
        """
        sources = _Sources(self._routines)
        answers = False
        has_update = False
        for statement in s.walk(receiver.body):
            sources.note(statement)
            if isinstance(statement, s.Event) and self._applies(statement):
                origins = sources.trace(*statement.args)
                is_copy = not origins or not origins.isdisjoint(carriers)
                is_merged = is_copy and send.sender.type in self._autonomous
                has_update |= not is_merged
            elif isinstance(statement, Sending) and self._leads_to_update(statement):
                is_forwarded = list_kinds(statement.message) == list_kinds(send.message)
                if not is_forwarded:
                    answers = True
                    has_update |= not self._is_state(sources, statement.message)
        return answers and has_update

    def _is_state(self, sources: _Sources, value: x.Expr) -> bool:
        return not self._state.isdisjoint(sources.trace(value))

    def _leads_to_update(self, send: Sending) -> bool:
        return any(routine.accepts(send) for routine in self._relevant)

    def _applies(self, statement: s.Statement) -> bool:
        if not isinstance(statement, s.Event):
            return False
        return statement.history == self._history and statement.method == "apply"
