"""Finds the messages and actions that a node's guards refuse, so that a test can offer them to its code.

Only conditions that the code can test count: those on the node's own variables and on the message. A
*bound*, such as `round < 3` on a step that computes `round`, keeps the model finite and does not count.
Each guard gets a *shadow*, a step that only leaves a mark. The shadows run in a machine of their own.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.events import Event
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.checker.api import MOST_ALIKE
from dsmc.drive.steps import list_step_nodes
from dsmc.drive.vocabulary import TOP_LEVEL, Vocabulary, find_role
from dsmc.engine.machine import State
from dsmc.frontend.compile import compile_program
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import text
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj
from dsmc.ir.names import ON_START, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Handler, NetworkKind, Program, RoleAction, RoleCode
from dsmc.ir.traversal import walk_with_calls

#: The kinds of the shadows' marks, whose text is the name of the message or action. A message is
#: refused if it `_ARRIVES`, and no handler `_ACCEPTS` it.
_ARRIVES = own("arrives")
_ACCEPTS = own("accepts")
_REFUSES = own("refuses")  # an action
_EXPIRES = own("expires")  # a timeout is enabled
_SHADOW_KINDS = (_ARRIVES, _ACCEPTS, _REFUSES, _EXPIRES)
_COMPARISONS = (Op.LT, Op.LE, Op.GT, Op.GE, Op.EQ, Op.NE)


class Refusal(NamedTuple):
    """A message or action that the node with an ordinal refuses. `step` has its parameters or receipt."""

    node: int
    name: str
    step: TracedStep
    is_message: bool


class SkippedCondition(NamedTuple):
    """A condition that is never tested, as the spec writes it in the guard of a role's message or action."""

    role: str
    name: str
    text: str

    def __str__(self) -> str:
        return f"`{self.text}` in the guard of {self.role}.{self.name}"


def list_guards(names: Vocabulary) -> list[tuple[str, str]]:
    """Return the roles with code, each with the messages and actions for which it has a guard."""
    program = names.program
    guards = [(TOP_LEVEL, action.name) for action in program.actions if action.guard != x.TRUE]
    for code in program.codes:
        for name in _list_guarded_steps(code):
            if not names.find_instance(name):
                guards.append((code.role.name, name))
    return [(role, name) for role, name in dict.fromkeys(guards) if role in names.roles]


def _list_guarded_steps(code: RoleCode) -> Iterator[str]:
    """Yield the names of the messages and actions that a role takes only under some condition."""
    receivers = (*code.handlers, *code.quorum_handlers, *_list_process_arms(code))
    for receiver in receivers:
        if receiver.pattern and _has_guard(receiver.pattern, receiver.when):
            yield receiver.pattern.kind
    for action in _list_actions(code):
        if action.when != x.TRUE:
            yield action.name


class Guards:
    """The refusals of the roles with code, except those of the steps that are `unguarded` in the code."""

    def __init__(self, names: Vocabulary, unguarded: Collection[str]) -> None:
        program = names.program
        self._program = program
        self._names = names
        self._functions = program.functions_by_name
        self._procs = {proc.name: proc for proc in program.procs}
        self._tested = {
            (role, name)
            for role, name in list_guards(names)
            if name not in unguarded and f"{role}.{name}" not in unguarded
        }
        #: For each timeout, the others of its role that may be the same timer in the code.
        self._rivals: dict[tuple[str, str], set[str]] = {}
        self.skipped: list[SkippedCondition] = []

        codes = tuple(map(self._add_shadows, program.codes))
        actions = (*program.actions, *self._shadow_top_level())
        self._machine: PythonMachine | None = None
        if codes != program.codes or actions != program.actions:
            self._machine = _build_machine(replace(program, codes=codes, actions=actions))

    def list_refusals(self, system: y.System, values: dict[str, t.Value]) -> list[Refusal]:
        """Return what is refused in the state of a system in which its variables have these values."""
        if self._machine is None:
            return []
        passed: dict[str, list[Refusal]] = {kind: [] for kind in _SHADOW_KINDS}
        undefined = set()  # the steps with a guard that cannot be evaluated
        for step in self._machine.steps_from(_convert_state(system, values, self._machine)):
            mark = _find_mark(step.action)
            assert mark is not None
            if step.target is None:
                undefined.add(mark.text)
                continue
            top_level = len(self._names.nodes) - 1
            (node,) = list_step_nodes(system, step) or [top_level]
            is_message = mark.kind != _REFUSES
            passed[mark.kind].append(Refusal(node, mark.text, step, is_message))

        accepted = set(map(_find_receipt, passed[_ACCEPTS]))
        refusals = [
            arrival for arrival in passed[_ARRIVES] if _find_receipt(arrival) not in accepted
        ]
        for refusal in passed[_REFUSES]:
            if not self._has_expired_rival(refusal, passed[_EXPIRES]):
                refusals.append(refusal)
        return [refusal for refusal in refusals if refusal.name not in undefined]

    def _has_expired_rival(self, refusal: Refusal, expired: Iterable[Refusal]) -> bool:
        """Might the code take a refused timeout for another one that is enabled at its node?"""
        role = self._names.nodes[refusal.node].role
        rivals = self._rivals.get((role, refusal.name), ())
        return any(timeout.node == refusal.node and timeout.name in rivals for timeout in expired)

    def _add_shadows(self, code: RoleCode) -> RoleCode:
        if code.role.name not in self._names.roles:
            return code
        handlers = (*code.handlers, *self._shadow_handlers(code))
        actions = (*code.actions, *self._shadow_actions(code))
        return replace(code, handlers=handlers, actions=actions)

    def _shadow_handlers(self, code: RoleCode) -> Iterator[Handler]:
        """Yield the shadows for the kinds of message that wait in a channel, and that only handlers take."""
        role = code.role.name
        heads = _list_waiting_handlers(code)
        waiting = [Handler(arm.pattern, arm.when, arm.body) for arm in heads if arm.pattern]
        taken_elsewhere = self._list_other_receipts(code)
        for handler in (*code.handlers, *waiting):
            kind = handler.pattern.kind
            is_synchronous = self._program.message(kind).network is NetworkKind.SYNCHRONOUS
            if (role, kind) in self._tested and kind not in taken_elsewhere and not is_synchronous:
                yield self._shadow_acceptance(role, handler)
                yield self._shadow_arrival(handler.pattern)

    def _list_other_receipts(self, code: RoleCode) -> set[str]:
        """Return the kinds of message that a role takes in a quorum handler or with `receive`."""
        heads = _list_waiting_handlers(code)
        arms = [arm for arm in _list_process_arms(code) if arm not in heads]
        for process in code.processes:
            calls = tuple(s.find_all(process.body, s.CallProc))
            arms += _list_arms(walk_with_calls(calls, self._procs))
        in_quorums = {handler.pattern.kind for handler in code.quorum_handlers}
        return in_quorums | {arm.pattern.kind for arm in arms if arm.pattern}

    def _shadow_acceptance(self, role: str, handler: Handler) -> Handler:
        """Return the shadow that has only those conditions of a handler that the code can test."""
        pattern = handler.pattern

        def keep_if_testable(value: x.Expr | None) -> x.Expr | None:
            return value if value and self._is_testable(role, value) else None

        relaxed = replace(
            pattern,
            equal=tuple(map(keep_if_testable, pattern.equal)),
            tests=tuple(test for test in pattern.tests if self._is_testable(role, test)),
            senders=keep_if_testable(pattern.senders) or x.TRUE,
        )
        when = conj(*self._list_conditions(role, handler.when, handler.body))
        self._note_skipped(
            role,
            pattern.kind,
            written=(*pattern.expressions, handler.when),
            tested=(*relaxed.expressions, when),
        )
        return Handler(relaxed, when, _mark(_ACCEPTS, pattern.kind))

    def _shadow_arrival(self, pattern: s.Pattern) -> Handler:
        """Return the shadow that takes every message of a pattern's kind."""
        kind = pattern.kind
        wildcards = (None,) * len(self._program.message(kind).kind.fields)
        anything = s.Pattern(kind, wildcards, wildcards, pattern.sender, pattern.sender_type)
        return Handler(anything, x.TRUE, _mark(_ARRIVES, kind))

    def _shadow_actions(self, code: RoleCode) -> Iterator[RoleAction]:
        """Yield the shadows that show when an action is refused, and when a timeout with rivals expires."""
        role = code.role.name
        actions = _list_actions(code)
        timeouts = [
            action
            for action in actions
            if action.timeout and not self._names.find_instance(action.name)
        ]
        for action in actions:
            refusal = self._negate(role, action.name, action.when, action.body)
            if refusal is not None:
                yield _shadow(action, _REFUSES, refusal)
            if action in timeouts:
                rivals = self._find_rivals(action, timeouts)
                self._rivals[role, action.name] = rivals
                if rivals:
                    yield _shadow(action, _EXPIRES, action.when)

    def _find_rivals(self, timeout: RoleAction, timeouts: Iterable[RoleAction]) -> set[str]:
        """Return the names of the other timeouts whose guards share a variable with that of a timeout."""
        read = self._list_reads(timeout.when)
        others = (other for other in timeouts if other is not timeout)
        return {other.name for other in others if read & self._list_reads(other.when)}

    def _shadow_top_level(self) -> Iterator[y.Action]:
        for action in self._program.actions:
            refusal = self._negate(TOP_LEVEL, action.name, action.guard, action.body)
            if refusal is not None:
                name = _REFUSES + action.name
                body = _mark(_REFUSES, action.name)
                yield replace(action, name=name, guard=refusal, body=body, fairness=y.Fairness.NONE)

    def _negate(self, role: str, name: str, guard: x.Expr, body: s.Block) -> x.Expr | None:
        """Return the condition under which the code must refuse an action, if there is one."""
        if (role, name) not in self._tested:
            return None
        conditions = self._list_conditions(role, guard, body)
        on_state = [condition for condition in conditions if self._list_reads(condition)]
        self._note_skipped(role, name, [guard], on_state)
        return x.negation(conj(*on_state)) if on_state else None

    def _note_skipped(
        self, role: str, name: str, written: Iterable[x.Expr], tested: Iterable[x.Expr]
    ) -> None:
        """Record the conjuncts of a step's guard that are `written` in the spec, but not `tested`."""
        kept = [part for e in tested for part in x.conjuncts(e)]
        dropped = [part for e in written for part in x.conjuncts(e) if part not in kept]
        for part in dropped:
            condition = SkippedCondition(role, name, join_lines(part.span) or text.expr(part))
            if condition not in self.skipped:
                self.skipped.append(condition)

    def _list_conditions(self, role: str, guard: x.Expr, body: s.Block) -> list[x.Expr]:
        """Return the conjuncts of a guard that the code can test, and that are no bounds."""
        computed = {
            statement.place.base.name
            for statement in walk_with_calls(body, self._procs)
            if isinstance(statement, s.Assign) and not isinstance(statement.value, x.Lit)
        }
        return [
            condition
            for condition in x.conjuncts(guard)
            if self._is_testable(role, condition) and not self._has_bound(condition, computed)
        ]

    def _list_reads(self, e: x.Expr) -> set[str]:
        return set(looked_at([e], self._functions))

    def _is_testable(self, role: str, e: x.Expr) -> bool:
        """Does an expression read only variables that the code of the role has?"""
        for name in self._list_reads(e):
            variable = self._names.variables.get(name)
            if variable is None or find_role(variable) != role:
                return False
            if variable.storage is y.Storage.GHOST or variable in self._names.times:
                return False
            if self._names.find_instance(variable.short_name):
                return False
        return True

    def _has_bound(self, condition: x.Expr, computed: set[str]) -> bool:
        """Does a condition compare a constant with a number that reads a `computed` variable?"""
        for part in x.walk(condition):
            match part:
                case x.Call(name) if self._has_bound(self._functions[name].body, computed):
                    return True
                case x.Apply(op, (left, right)) if op in _COMPARISONS and type(left.type) is t.Int:
                    for limit, number in ((left, right), (right, left)):
                        is_constant = not (x.free_names(limit) or self._list_reads(limit))
                        if is_constant and computed & self._list_reads(number):
                            return True
        return False


def _convert_state(system: y.System, values: dict[str, t.Value], machine: PythonMachine) -> State:
    """Return the state of a machine with the values of another system. Further variables get defaults."""
    types = {variable.name: variable.type for variable in system.variables}
    converted = {}
    for variable in machine.system.variables:
        is_shared = types.get(variable.name) == variable.type
        converted[variable.name] = values[variable.name] if is_shared else t.default(variable.type)
    return machine.encode(converted)


def _build_machine(program: Program) -> PythonMachine:
    """Return a machine that takes only the shadows of a program."""
    system = compile_program(replace(program, alike=MOST_ALIKE), ())
    shadows = tuple(
        action for action in system.actions if _find_mark(action) and not action.origin.fault
    )
    system = replace(system, actions=shadows)
    if not is_too_wide(system):
        return PythonMachine(system)
    from dsmc.backends.symbolic.sampled import SampledMachine  # slow to import

    return SampledMachine(system)


def _list_actions(code: RoleCode) -> list[RoleAction]:
    """Return the actions and timeouts of a role with their bodies, also those that wait."""
    waiting = (
        replace(process.action, body=process.body) for process in code.processes if process.action
    )
    return [action for action in (*code.actions, *waiting) if action.name != ON_START]


def _list_waiting_handlers(code: RoleCode) -> list[s.Arm | s.Collect]:
    """Return the handlers that wait. Each is the only arm of a `receive` that makes up a process."""
    processes = (process for process in code.processes if process.is_handler)
    return [arm for process in processes for arm in _list_arms(process.body)]


def _list_process_arms(code: RoleCode) -> list[s.Arm | s.Collect]:
    return [arm for process in code.processes for arm in _list_arms(s.walk(process.body))]


def _list_arms(statements: Iterable[s.Statement]) -> Iterator[s.Arm | s.Collect]:
    for statement in statements:
        if isinstance(statement, s.Receive):
            yield from statement.arms


def _has_guard(pattern: s.Pattern, when: x.Expr) -> bool:
    return bool(pattern.nested) or any(test != x.TRUE for test in (when, *pattern.expressions))


def _shadow(action: RoleAction, kind: str, when: x.Expr) -> RoleAction:
    body = _mark(kind, action.name)
    return RoleAction(kind + action.name, action.params, when, body, y.Fairness.NONE, False)


def _mark(kind: str, name: str) -> s.Block:
    return (s.Mark(kind, (), name),)


def _find_mark(action: y.Action) -> s.Mark | None:
    """Return the mark of a shadow, or None for any other action."""
    for statement in s.walk(action.body):
        if isinstance(statement, s.Mark) and statement.kind in _SHADOW_KINDS:
            return statement
    return None


def _find_receipt(refusal: Refusal) -> Event:
    return next(event for event in refusal.step.events if event.kind == "receive")
