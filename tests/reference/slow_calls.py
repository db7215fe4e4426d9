"""When a remote call is only slow (design/remote-calls.md, "The budget of timeouts")."""

from pathlib import Path
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import calls, declarations, faults, processes, roles, scopes, statements
from tests.reference.dispatch import Unsupported, walk
from tests.reference.state import WORK
from tests.reference.values import RwLock

_WAITS = ast.Receive | ast.AwaitStatement | ast.Require | ast.Sleep
_SENDS = ast.Send | ast.Broadcast | ast.Reply
_STOPPING = ("crash", "restart", "outage", "byzantine", "cascade")
#: The constants of the standard components that are fault budgets (components.md).
_BUDGETS = (
    *("DISCONNECTS", "TIMEOUTS", "CANCELLATIONS", "REBALANCES"),
    *("UNKNOWN_OUTCOMES", "STALE_READS", "COMPACTIONS"),
)


class Call(NamedTuple):
    request: Any
    reply: Any
    client: Any
    server: Any
    number: int


class Thread(NamedTuple):
    node: Any
    number: int


def read_call(client, scope, locals):
    """Return the call of a thread that is in the `receive` of `RemoteCall`."""
    number, _retries = locals["attempt"]
    return Call(scope.find("Call"), scope.find("Reply"), client, locals["server"], number)


class Waits:
    """Who waits for whom in one state."""

    def __init__(self, spec, state):
        self._spec, self._state = spec, state

    def is_only_slow(self, call):
        return not (self._has_failed(call, frozenset()) or self._waits_for_circle(call))

    def _has_failed(self, call, visited):
        """Does it, or a call for which its server waits, break a rule other than that on circles?"""
        if call in visited or self._has_reply(call):
            return False
        state, client, server = self._state, call.client, call.server
        is_linked = state.cut.isdisjoint({(client, server), (server, client)})
        is_running = state.of(server).is_running and not state.of(server).is_slow
        if not (self._is_requested(call) or self._list_handling(call)):
            return True
        if not (is_linked and is_running):
            return True

        has_traitor = any(node.status == "byzantine" for node in state.nodes)
        if (state.has_had_fault or has_traitor) and not self._can_go_on(call):
            return True
        nested = filter(None, map(self._find_call, _list_workers(call)))
        return any(self._has_failed(inner, visited | {call}) for inner in nested)

    # ------------------------------------------------------------ messages and threads

    def _has_reply(self, call):
        is_linked = (call.server, call.client) not in self._state.cut
        return is_linked and self._is_in_flight(call.server, call.client, call.reply, call.number)

    def _is_requested(self, call):
        return self._is_in_flight(call.client, call.server, call.request, call.number)

    def _is_in_flight(self, *wanted):
        letters = self._state.network
        return any((a, b, message.form, *message[1:2]) == wanted for a, b, message, _ in letters)

    def _list_handling(self, call):
        return [
            worker
            for worker in _list_workers(call)
            if calls.is_handling(self._get(worker), _find_handler(call), call.client, call.number)
        ]

    def _get(self, thread):
        return self._state.of(thread.node).threads[thread.number]

    def _find_statement(self, thread, kind):
        """Return the statement at which a thread is and its locals, if it is of some kind."""
        stack, locals = self._get(thread) or ((), ())
        if stack and stack[-1].kind == "statement" and isinstance(stack[-1].code.node, kind):
            return stack[-1].code, locals
        return None, ()

    def _find_call(self, thread):
        code, locals = self._find_statement(thread, ast.Receive)
        if code is None or _name_library(code.node) != "rpc":
            return None
        return read_call(thread.node, code.scope, {local.name: local.value for local in locals})

    def _list_holders(self, thread):
        """Return the threads that block a thread by holding a lock of its node."""
        code, locals = self._find_statement(thread, ast.Lock)
        if code is None:
            return []
        run = processes.Run(self._spec, self._state, *thread).fork(locals=locals)
        place = statements.find_place(code.node.mutex, run.make_context(code.scope))
        if place.root.role is None:
            return []
        lock = statements.load(run, place)
        readers = lock[1] if isinstance(lock, RwLock) and not code.node.shared else ()
        return [Thread(*holder) for holder in (*(lock[0] or ()), *readers)]

    def _is_blocked(self, thread):
        if self._find_call(thread):
            return False
        # Without any message in flight, only the steps that need none remain.
        alone = processes.Run(self._spec, self._state.set_network(()), thread.node)
        runs = processes.resume(alone.fork(is_punctual=True), thread.number)
        return not _has_work(run for run in runs if run.is_punctual)

    # ------------------------------------------------------------ circles

    def _waits_for_circle(self, call, chain=()):
        """Does every worker that could answer a call wait for a circle? `chain` has the calls so far."""
        if self._has_reply(call):
            return False
        if call in chain:
            return True
        workers = _list_workers(call) if self._is_requested(call) else self._list_handling(call)
        return bool(workers) and all(self._leads_to_circle(one, (*chain, call)) for one in workers)

    def _leads_to_circle(self, thread, chain):
        if call := self._find_call(thread):
            return self._waits_for_circle(call, chain)
        if self._is_deadlocked(thread):
            return False
        return any(self._leads_to_circle(holder, chain) for holder in self._list_holders(thread))

    def _is_deadlocked(self, thread, chain=()):
        """Does a thread wait for a circle that has only locks?"""
        holders = self._list_holders(thread)
        return thread in chain or any(self._is_deadlocked(one, (*chain, thread)) for one in holders)

    # ------------------------------------------------------------ a server that cannot go on

    def _can_go_on(self, call):
        runs = roles.list_node_runs(self._spec, self._state, call.server)
        if not (self._state.of(call.server).has_started or _has_work(runs)):
            return False
        handler = _find_handler(call)
        own_parts = [part for part in handler.parts if not _name_library(part)]
        waits = [part for part in own_parts if self._may_wait(part)]
        polls = any(isinstance(part, ast.WhileStatement | ast.Loop) for part in own_parts)
        if not handler.threads:
            return not waits

        busy = [worker for worker in _list_workers(call) if self._get(worker)]
        if polls:
            return not busy
        blocked = [worker for worker in busy if self._is_blocked(worker)]
        if waits or not self._has_private_locks(handler, call.server.group):
            return not blocked
        are_all_blocked = bool(busy) and blocked == busy
        return not (are_all_blocked or any(map(self._is_deadlocked, blocked)))

    def _may_wait(self, part):
        """Can a statement wait for anything but a lock?"""
        has_synchronous = any(form.network == "synchronous" for form in self._spec.messages)
        if isinstance(part, ast.Pick):
            return part.where is not None or not self._is_constant(part.domain)
        return isinstance(part, _WAITS) or (isinstance(part, _SENDS) and has_synchronous)

    def _is_constant(self, expression):
        try:
            self._spec.scope.compute(expression)
        except Unsupported:
            return False
        return True

    def _has_private_locks(self, handler, role):
        locks, rows = _list_locks(handler), _list_components(handler)
        if self._can_component_fail():
            return False
        if rows and (len(role.values) > 1 or (len(locks | rows) > 1 and len(handler.threads) > 2)):
            return False
        if rows and len(handler.threads) > 1 and _never_commits(handler):
            return False

        clauses = faults.list_clauses(self._spec, *_STOPPING)
        can_crash = any(node.group is role for clause in clauses for node in clause.nodes)
        variables = [one for one in role.variables if one.node.name.text in locks]
        outlasts_crash = can_crash and any(v.storage not in ("var", "volatile") for v in variables)
        if len(variables) < len(locks) or outlasts_crash:
            return False

        others = [routine for routine in role.routines if routine is not handler]
        everywhere = [one for other in self._spec.roles for one in other.routines if one.threads]
        shares_rows = any(rows & _list_libraries(one) for one in everywhere if one is not handler)
        return not (shares_rows or any(locks & _list_locks(routine) for routine in others))

    def _can_component_fail(self):
        budgets = (used.scope.names.get(name) for used in self._spec.instances for name in _BUDGETS)
        return any(isinstance(one, scopes.Constant) and one.value > 0 for one in budgets)


def _has_work(runs):
    return any(run.make_step().classify().kind == WORK for run in runs)


def _find_handler(call):
    handlers = call.server.group.list_routines(ast.Handler)
    return next(one for one in handlers if one.scope.find(one.node.pattern.message) is call.request)


def _list_workers(call):
    return [Thread(call.server, number) for number in _find_handler(call).threads]


def _name_library(part):
    """Return the standard file that a piece of syntax comes from, such as "rpc", or nothing."""
    return Path(part.span.source.name).stem if declarations.is_standard(part) else ""


def _list_locks(routine):
    """Return the names of the variables whose locks a routine takes."""
    mutexes = (part.mutex for part in routine.parts if isinstance(part, ast.Lock))
    return {next(p for p in walk(one) if isinstance(p, ast.Name)).ident.text for one in mutexes}


def _never_commits(routine):
    """Does it begin a transaction and never commit? One that commits is taken to end all that it begins."""
    calls = (
        part for part in routine.parts if isinstance(part, ast.Call) and not _name_library(part)
    )
    names = {(scopes.spell(call.function) or "").rpartition(".")[2] for call in calls}
    return "begin" in names and "commit" not in names


def _list_libraries(routine):
    return set(map(_name_library, routine.parts))


def _list_components(routine):
    """Return the standard components whose operations may block a routine."""
    requirements = (part for part in routine.parts if isinstance(part, ast.Require))
    return set(map(_name_library, requirements)) - {"", "rpc"}
