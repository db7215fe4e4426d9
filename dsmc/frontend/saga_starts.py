"""States that a saga must get beyond the request for its first step.

A history sees a saga only from its first event. So the guarantee cannot notice an orchestrator that asks
for a payment forever, while the bank ignores it. A further variable records that it has asked.

An *orchestrator* is a role that records `end`. A *request* is its send of a message that may lead to a
`step`, or its call of a component whose callback may do so. Only the first request counts, so an idle
orchestrator and the messages after an end raise no alarm.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.routines import Routine, Routines, Sending, list_kinds
from dsmc.frontend.lower.saga_stages import SAGA_STAGE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import conj, internal, me, of_role, quantify, ranging, read
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import Promise
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose, Quiescent, Storage
from dsmc.ir.traversal import rewrite_block, walk_with_calls

#: The name of the only property of the rewritten program.
SAGA_ENDS = "saga_ends"
_STAGE = t.Enum("Stage", ("idle", "requested", "recorded"))
_IDLE = x.Lit(0, _STAGE)
_REQUESTED = x.Lit(1, _STAGE)
_RECORDED = x.Lit(2, _STAGE)


def require_first_event(promise: Promise, program: Program, *, stops_early: bool = True) -> Program:
    """A `Rewrite`, once it has its `promise`, in which a requested saga must have an event at rest.

    Several nodes that each end their own sagas are followed separately, up to their ends. Otherwise
    one node may finish the work of another. Any event then counts, and `stops_early` ends the search there.
    """
    code = _SagaCode(program, promise.history)
    role = code.find_separate_role()
    if role:
        variable = of_role(f"{role.name}.{SAGA_STAGE}", role, _STAGE, Storage.INTERNAL, _IDLE)
        variable = replace(variable, purpose=Purpose.AUXILIARY)
        nodes = [me(role)]
    else:
        variable = internal(SAGA_STAGE, _STAGE, _IDLE)
        nodes = []
    stage = read(variable, *nodes)
    if stops_early and role is None:
        is_unrecorded = x.negation(x.equal(stage, _RECORDED))
        program = replace(program, within=conj(program.within, is_unrecorded))
    requests = {(request, request.span) for request in code.list_requests()}

    def store(value: x.Expr) -> s.Statement:
        return s.Mark(s.STORE, (read(variable), *nodes, value))

    def track_stage(statement: s.Statement) -> s.Block:
        if (statement, statement.span) in requests:
            next_stage = x.Cond(x.equal(stage, _IDLE), _REQUESTED, stage, _STAGE)
            return store(next_stage), statement
        is_event = isinstance(statement, s.Event) and statement.history == promise.history
        if is_event and (role is None or statement in code.ends[role]):
            return store(_RECORDED), statement
        return (statement,)

    is_waiting = x.equal(stage, _REQUESTED)
    none_waits = quantify(x.Quantifier.FORALL, map(ranging, nodes), x.negation(is_waiting))
    return replace(
        map_all(program, lambda block: rewrite_block(block, track_stage)),
        variables=(*program.variables, variable),
        properties=(Quiescent(SAGA_ENDS, none_waits).at(promise.span),),
        promises=(),
    )


class _SagaCode:
    """The statements with which the orchestrators of one history start and end their sagas."""

    def __init__(self, program: Program, history: str) -> None:
        self._program = program
        self._history = history
        self._procs = {proc.name: proc for proc in program.procs}
        #: All code of the orchestrators.
        self._statements: list[s.Statement] = []
        self.ends: dict[t.Role, list[s.Event]] = {}

        for code in program.codes:
            body = tuple(statement for block in list_blocks(code) for statement in block)
            statements = list(walk_with_calls(body, self._procs))
            if ends := self._select_events(statements, "end"):
                self.ends[code.role] = ends
                self._statements += statements

    def find_separate_role(self) -> t.Role | None:
        """Return the only orchestrator, if it has several nodes that each end just their own sagas."""
        match list(self.ends.items()):
            case [(role, ends)] if role.size > 1:
                if all(_find_owner(end.client) == me(role) for end in ends):
                    return role
        return None

    def list_requests(self) -> Iterator[s.Statement]:
        """Yield the sends and calls of the orchestrators that may lead to a step."""
        serving = self._list_serving_routines()
        instances = self._list_serving_instances()
        for statement in self._statements:
            if isinstance(statement, Sending) and self._is_accepted(statement, serving):
                yield statement
            elif isinstance(statement, s.CallProc):
                callee = self._procs[statement.procedure]
                is_inside_component = statement.span.source == callee.span.source
                if callee.instance in instances and not (is_inside_component or callee.handles):
                    yield statement

    def _list_serving_routines(self) -> list[Routine]:
        """Return the routines that record a step, or send a message that may lead to one."""
        routines = Routines(self._program).all
        serving = [routine for routine in routines if self._select_events(routine.events, "step")]
        for receiver in serving:  # the list grows meanwhile
            for sender in routines:
                if sender not in serving and any(map(receiver.accepts, sender.sends)):
                    serving.append(sender)
        return serving

    def _list_serving_instances(self) -> set[str]:
        """Return the component instances with a callback that records a step."""
        instances = set()
        for proc in self._program.procs:
            statements = walk_with_calls(proc.body, self._procs)
            if proc.handles and self._select_events(statements, "step"):
                instance, _, _ = proc.handles.rpartition(".")
                instances.add(instance)
        return instances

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


def _find_owner(saga: x.Expr) -> x.Expr:
    """Return the node in the name of a saga, such as `self` in `s[(self, 2)]`."""
    match saga:
        case x.Convert(inner) | x.Make(_, (inner, *_)):
            return _find_owner(inner)
    return saga
