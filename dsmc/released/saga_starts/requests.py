"""States that a saga must get beyond the request for its first step.

A history sees a saga only from its first event. So the guarantee cannot notice an orchestrator that asks
for a payment forever, while the bank ignores it. A further variable records that it has asked.

An *orchestrator* is a role that records `end`. A *request* is its send of a message that may lead to a
`step`, or its call of a component whose callback may record one. Only the first request counts, so the
messages after an end raise no alarm.

A saga may have no such request, because it starts with a row in an outbox or with a local step. It then
counts as requested from the beginning. Plain actions become work, since the saga may be waiting for one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.routines import Routine, Routines, Sending, list_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import conj, internal, me, of_role, quantify, ranging, read
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Proc, Process, Program, RoleAction
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import Fairness, Purpose, Quiescent, Storage
from dsmc.ir.traversal import rewrite_block, walk_with_calls
from dsmc.released.saga_starts.stages import IDLE, RECORDED, REQUESTED, SAGA_STAGE, STAGE_TYPE

#: The name of the only property of the rewritten program.
SAGA_ENDS = "saga_ends"


def has_saga_request(promise: Promise, program: Program) -> bool:
    """Return whether an orchestrator of a guarantee's sagas has a request."""
    return bool(_SagaCode(program, promise.history).list_requests())


def require_saga_progress(
    promise: Promise, program: Program, *, stops_early: bool = True
) -> Program:
    """A `Rewrite`, once it has its `promise`, in which a saga must not stop at its first request.

    Several nodes that each end their own sagas are followed separately, up to their ends. Otherwise
    one node may finish the work of another. Any event then counts, and `stops_early` ends the search there.
    """
    code = _SagaCode(program, promise.history)
    # Statements are compared without their spans, and another role may have an equal call.
    requests = {(request, request.span) for request in code.list_requests()}
    if requests:
        initial = IDLE
    else:
        initial = REQUESTED
        program = _make_actions_fair(program)

    role = code.find_separate_role()
    if role:
        variable = of_role(f"{role.name}.{SAGA_STAGE}", role, STAGE_TYPE, Storage.INTERNAL, initial)
        nodes = [me(role)]
    else:
        variable = internal(SAGA_STAGE, STAGE_TYPE, initial)
        nodes = []
    variable = replace(variable, purpose=Purpose.AUXILIARY, subject=promise.history)
    stage = read(variable, *nodes)
    if stops_early and role is None:
        is_unrecorded = x.negation(x.equal(stage, RECORDED))
        program = replace(program, within=conj(program.within, is_unrecorded))

    next_stage = x.Cond(x.equal(stage, IDLE), REQUESTED, stage, STAGE_TYPE)
    mark = s.Mark(s.STORE, (read(variable), *nodes, next_stage))

    def mark_request(statement: s.Statement) -> s.Block:
        return (mark, statement) if (statement, statement.span) in requests else (statement,)

    is_waiting = x.equal(stage, REQUESTED)
    none_waits = quantify(x.Quantifier.FORALL, map(ranging, nodes), x.negation(is_waiting))
    return replace(
        map_all(program, lambda block: rewrite_block(block, mark_request)),
        variables=(*program.variables, variable),
        properties=(Quiescent(SAGA_ENDS, none_waits).at(promise.span),),
        promises=(),
    )


def _make_actions_fair(program: Program) -> Program:
    """Turn the plain actions of all roles into work, so that they can lead out of a stuck state."""

    def add_fairness(action: RoleAction) -> RoleAction:
        if action.fairness is Fairness.NONE:
            return replace(action, fairness=Fairness.STRONG)
        return action

    def add_fairness_at_start(process: Process) -> Process:
        return replace(process, action=add_fairness(process.action)) if process.action else process

    codes = []
    for code in program.codes:
        actions = tuple(map(add_fairness, code.actions))
        processes = tuple(map(add_fairness_at_start, code.processes))
        codes.append(replace(code, actions=actions, processes=processes))
    return replace(program, codes=tuple(codes))


class _SagaCode:
    """The statements with which the orchestrators of one history start and end their sagas."""

    def __init__(self, program: Program, history: str) -> None:
        self._program = program
        self._routines = Routines(program).all
        self._history = history
        self._procs = {proc.name: proc for proc in program.procs}
        #: All code of the orchestrators.
        self._statements: list[s.Statement] = []
        self._orchestrators: list[t.Role] = []

        for code in program.codes:
            body = tuple(statement for block in list_blocks(code) for statement in block)
            statements = list(walk_with_calls(body, self._procs))
            if self._select_events(statements, "end"):
                self._orchestrators.append(code.role)
                self._statements += statements

    def find_separate_role(self) -> t.Role | None:
        """Return the only orchestrator, if it has several nodes that each end just their own sagas."""
        match self._orchestrators:
            case [role] if role.size > 1:
                routines = [routine for routine in self._routines if routine.role == role]
                if all(self._ends_only_own_sagas(routine, role) for routine in routines):
                    return role
        return None

    def _ends_only_own_sagas(self, routine: Routine, role: t.Role) -> bool:
        """A routine has its procedures inlined, so a parameter appears as a `let`."""
        owners: dict[str, x.Expr] = {}
        for statement in s.walk(routine.body):
            match statement:
                case s.Let(name, value):
                    owners[name] = _find_owner(value, owners)
                case s.Event(method="end") if statement.history == self._history:
                    if _find_owner(statement.client, owners) != me(role):
                        return False
        return True

    def list_requests(self) -> list[s.Statement]:
        """Return the sends and calls of the orchestrators that may lead to a step."""
        serving = self._list_serving_routines()
        requests: list[s.Statement] = []
        for statement in self._statements:
            match statement:
                case s.Send() | s.Broadcast() if self._is_accepted(statement, serving):
                    requests.append(statement)
                case s.CallProc() if self._calls_for_step(statement):
                    requests.append(statement)
        return requests

    def _list_serving_routines(self) -> list[Routine]:
        """Return the routines that record a step, or send a message that may lead to one."""
        serving = []
        others = []
        for routine in self._routines:
            if self._has_step(routine.body):
                serving.append(self._keep_serving_arms(routine))
            else:
                others.append(routine)

        for receiver in serving:  # the list grows meanwhile
            for sender in others:
                if sender not in serving and any(map(receiver.accepts, sender.sends)):
                    serving.append(sender)
        return serving

    def _keep_serving_arms(self, routine: Routine) -> Routine:
        """If a routine records steps inside `receive`, ignore its other arms, such as for a heartbeat."""
        waits = [
            statement for statement in s.walk(routine.body) if isinstance(statement, s.Receive)
        ]
        arms = tuple(arm for wait in waits for arm in wait.arms if self._has_step(arm.body))
        return replace(routine, body=(s.Receive(arms),)) if arms else routine

    def _calls_for_step(self, call: s.CallProc) -> bool:
        """Is it the spec's call of a component, with arguments for which a callback may record a step?"""
        callee = self._procs[call.procedure]
        is_inside_component = call.span.source == callee.span.source
        if is_inside_component or callee.handles:
            return False
        prefix = f"{callee.instance}."
        callbacks = (proc for proc in self._program.procs if proc.handles.startswith(prefix))
        return any(self._has_step(_specialise(callback, call)) for callback in callbacks)

    def _has_step(self, block: s.Block) -> bool:
        return bool(self._select_events(walk_with_calls(block, self._procs), "step"))

    def _is_accepted(self, send: Sending, routines: Iterable[Routine]) -> bool:
        """The messages of a standard component do not count, because its calls do."""
        messages = map(self._program.message, list_kinds(send.message))
        is_internal = all(message.instance for message in messages)
        return not is_internal and any(routine.accepts(send) for routine in routines)

    def _select_events(self, statements: Iterable[s.Statement], method: str) -> list[s.Event]:
        events = (statement for statement in statements if isinstance(statement, s.Event))
        return [
            event for event in events if (event.history, event.method) == (self._history, method)
        ]


def _specialise(callback: Proc, call: s.CallProc) -> s.Block:
    """Return the code that a callback runs for a call, whose last argument is the payload."""
    declared = callback.parameters[:-1] if callback.takes_sender else callback.parameters
    if not (declared and call.args):
        return callback.body
    name, payload_type = declared[-1]
    payload = call.args[-1]
    if payload.type != payload_type:
        return callback.body
    return simplify_block(s.substitute_in(callback.body, {name: payload}))


def _find_owner(saga: x.Expr, owners: Mapping[str, x.Expr]) -> x.Expr:
    """Return the node in the name of a saga, such as `self` in `s[(self, 2)]`.

    `owners` has the node in the value of each local name.
    """
    match saga:
        case x.Convert(inner) | x.Make(_, (inner, *_)):
            return _find_owner(inner, owners)
        case x.Local(name) if name in owners:
            return owners[name]
    return saga
