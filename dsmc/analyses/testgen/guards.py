"""Finds the messages and actions that a node's guards refuse, so that a test can offer them to its code.

Only conditions that the code can test count: those on the node's own variables and on the message. A
*bound*, such as `round < 3` on a step that computes `round`, keeps the model finite and does not count.
Each guard gets a *shadow*, a step that only leaves a mark. The shadows run in a machine of their own.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from dsmc.analyses.testgen.steps import list_acting
from dsmc.analyses.testgen.vocabulary import TOP_LEVEL, Vocabulary, find_role
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.events import Event
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.checker.api import MOST_ALIKE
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
_ARRIVES, _ACCEPTS, _REFUSES, _EXPIRES = map(own, ("arrives", "accepts", "refuses", "expires"))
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
    found = [(TOP_LEVEL, one.name) for one in program.actions if one.guard != x.TRUE]
    for code in program.codes:
        arms = (*code.handlers, *code.quorum_handlers, *_list_arms(code))
        guarded = [
            one.pattern.kind for one in arms if one.pattern and _has_guard(one.pattern, one.when)
        ]
        guarded += (one.name for one in _list_actions(code) if one.when != x.TRUE)
        found += ((code.role.name, name) for name in guarded if not names.find_instance(name))
    return list(dict.fromkeys((role, name) for role, name in found if role in names.roles))


class Guards:
    """The refusals of the roles with code, except those of the steps that are `unguarded` in the code."""

    def __init__(self, names: Vocabulary, unguarded: Collection[str]) -> None:
        program = self._program = names.program
        self._names = names
        self._functions = {function.name: function for function in program.functions}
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
        types = {variable.name: variable.type for variable in system.variables}
        shared = {
            one.name: values[one.name] if types.get(one.name) == one.type else t.default(one.type)
            for one in self._machine.system.variables
        }
        found: dict[str, list[Refusal]] = {k: [] for k in (_ARRIVES, _ACCEPTS, _REFUSES, _EXPIRES)}
        undefined = set()
        for step in self._machine.steps_from(self._machine.encode(shared)):
            mark = _find_mark(step.action)
            assert mark is not None
            if step.target is None:
                undefined.add(mark.text)
                continue
            labels = [value for _, value, _ in step.labels]
            (node,) = list_acting(system, step.action, labels) or [len(self._names.nodes) - 1]
            found[mark.kind].append(Refusal(node, mark.text, step, mark.kind != _REFUSES))
        accepted = set(map(_find_receipt, found[_ACCEPTS]))
        expired = {(one.node, one.name) for one in found[_EXPIRES]}
        messages = (one for one in found[_ARRIVES] if _find_receipt(one) not in accepted)
        actions = (one for one in found[_REFUSES] if expired.isdisjoint(self._list_rivals(one)))
        return [one for one in (*messages, *actions) if one.name not in undefined]

    def _list_rivals(self, refusal: Refusal) -> Iterator[tuple[int, str]]:
        key = self._names.nodes[refusal.node].role, refusal.name
        return ((refusal.node, name) for name in self._rivals.get(key, ()))

    def _add_shadows(self, code: RoleCode) -> RoleCode:
        if code.role.name not in self._names.roles:
            return code
        handlers = (*code.handlers, *self._shadow_handlers(code))
        return replace(
            code, handlers=handlers, actions=(*code.actions, *self._shadow_actions(code))
        )

    def _shadow_handlers(self, code: RoleCode) -> Iterator[Handler]:
        """Shadow the kinds of message that wait in a channel, and that only handlers take."""
        role, handlers = code.role.name, list(code.handlers)
        heads = [arm for one in code.processes if one.is_handler for arm in _list_heads(one.body)]
        handlers += (Handler(one.pattern, one.when, one.body) for one in heads if one.pattern)
        others = (*code.quorum_handlers, *(one for one in _list_arms(code) if one not in heads))
        in_processes = s.walk(tuple(st for process in code.processes for st in process.body))
        calls = tuple(st for st in in_processes if isinstance(st, s.CallProc))
        others += tuple(_list_heads(walk_with_calls(calls, self._procs)))
        taken = {one.pattern.kind for one in others if one.pattern}
        for handler in handlers:
            pattern, kind = handler.pattern, handler.pattern.kind
            is_synchronous = self._program.message(kind).network is NetworkKind.SYNCHRONOUS
            if (role, kind) not in self._tested or kind in taken or is_synchronous:
                continue
            equal = tuple(e if e and self._is_own(role, e) else None for e in pattern.equal)
            tests = tuple(e for e in pattern.tests if self._is_own(role, e))
            senders = pattern.senders if self._is_own(role, pattern.senders) else x.TRUE
            when = conj(*self._list_conditions(role, handler.when, handler.body))
            relaxed = replace(pattern, equal=equal, tests=tests, senders=senders)
            written = (*pattern.expressions, handler.when)
            self._note_skipped(role, kind, written, (*relaxed.expressions, when))
            yield Handler(relaxed, when, _mark(_ACCEPTS, kind))
            fields = (None,) * len(self._program.message(kind).kind.fields)
            anything = s.Pattern(kind, fields, fields, pattern.sender, pattern.sender_type)
            yield Handler(anything, x.TRUE, _mark(_ARRIVES, kind))

    def _shadow_actions(self, code: RoleCode) -> Iterator[RoleAction]:
        role, actions = code.role.name, _list_actions(code)
        timeouts = [a for a in actions if a.timeout and not self._names.find_instance(a.name)]
        for action in actions:
            refusal = self._negate(role, action.name, action.when, action.body)
            if refusal is not None:
                yield _shadow(action, _REFUSES, refusal)
            if action in timeouts:
                read = set(looked_at([action.when], self._functions))
                self._rivals[role, action.name] = {
                    one.name
                    for one in timeouts
                    if one is not action and read & set(looked_at([one.when], self._functions))
                }
                if self._rivals[role, action.name]:
                    yield _shadow(action, _EXPIRES, action.when)

    def _shadow_top_level(self) -> Iterator[y.Action]:
        for action in self._program.actions:
            refusal = self._negate(TOP_LEVEL, action.name, action.guard, action.body)
            if refusal is not None:
                name, body = _REFUSES + action.name, _mark(_REFUSES, action.name)
                yield replace(action, name=name, guard=refusal, body=body, fairness=y.Fairness.NONE)

    def _negate(self, role: str, name: str, guard: x.Expr, body: s.Block) -> x.Expr | None:
        """Return the condition under which the code must refuse an action, if there is one."""
        if (role, name) not in self._tested:
            return None
        conditions = self._list_conditions(role, guard, body)
        on_state = [one for one in conditions if looked_at([one], self._functions)]
        self._note_skipped(role, name, [guard], on_state)
        return x.negation(conj(*on_state)) if on_state else None

    def _note_skipped(
        self, role: str, name: str, written: Iterable[x.Expr], tested: Iterable[x.Expr]
    ) -> None:
        kept = [part for e in tested for part in x.conjuncts(e)]
        for part in (part for e in written for part in x.conjuncts(e) if part not in kept):
            condition = SkippedCondition(role, name, join_lines(part.span) or text.expr(part))
            if condition not in self.skipped:
                self.skipped.append(condition)

    def _list_conditions(self, role: str, guard: x.Expr, body: s.Block) -> list[x.Expr]:
        """Return the conjuncts of a guard that the code can test, and that are no bounds."""
        statements = walk_with_calls(body, self._procs)
        changed = {
            one.place.base.name
            for one in statements
            if isinstance(one, s.Assign) and not isinstance(one.value, x.Lit)
        }
        return [
            one
            for one in x.conjuncts(guard)
            if self._is_own(role, one) and not self._has_bound(one, changed)
        ]

    def _is_own(self, role: str, e: x.Expr) -> bool:
        """Does an expression read only variables that the code of the role has?"""
        names = self._names
        return all(
            (variable := names.variables.get(name))
            and find_role(variable) == role
            and variable.storage is not y.Storage.GHOST
            and variable not in names.times
            and not names.find_instance(variable.short_name)
            for name in looked_at([e], self._functions)
        )

    def _has_bound(self, condition: x.Expr, changed: set[str]) -> bool:
        """Does a condition compare a constant with a number that the step computes?"""
        for part in x.walk(condition):
            match part:
                case x.Call(name) if self._has_bound(self._functions[name].body, changed):
                    return True
                case x.Apply(op, (left, right)) if op in _COMPARISONS and type(left.type) is t.Int:
                    for limit, number in ((left, right), (right, left)):
                        is_constant = not (
                            x.free_names(limit) or looked_at([limit], self._functions)
                        )
                        if is_constant and changed & set(looked_at([number], self._functions)):
                            return True
        return False


def _build_machine(program: Program) -> PythonMachine:
    """Return a machine that takes only the shadows of a program."""
    system = compile_program(replace(program, alike=MOST_ALIKE), ())
    shadows = tuple(one for one in system.actions if _find_mark(one) and not one.origin.fault)
    system = replace(system, actions=shadows)
    if not is_too_wide(system):
        return PythonMachine(system)
    from dsmc.backends.symbolic.sampled import SampledMachine  # slow to import

    return SampledMachine(system)


def _list_actions(code: RoleCode) -> list[RoleAction]:
    """Return the actions and timeouts of a role with their bodies, also those that wait."""
    waiting = (replace(one.action, body=one.body) for one in code.processes if one.action)
    return [one for one in (*code.actions, *waiting) if one.name != ON_START]


def _list_arms(code: RoleCode) -> list[s.Arm | s.Collect]:
    return [arm for process in code.processes for arm in _list_heads(s.walk(process.body))]


def _list_heads(statements: Iterable[s.Statement]) -> Iterator[s.Arm | s.Collect]:
    return (arm for one in statements if isinstance(one, s.Receive) for arm in one.arms)


def _has_guard(pattern: s.Pattern, when: x.Expr) -> bool:
    return bool(pattern.nested) or any(one != x.TRUE for one in (when, *pattern.expressions))


def _shadow(action: RoleAction, kind: str, when: x.Expr) -> RoleAction:
    body = _mark(kind, action.name)
    return RoleAction(kind + action.name, action.params, when, body, y.Fairness.NONE, False)


def _mark(kind: str, name: str) -> s.Block:
    return (s.Mark(kind, (), name),)


def _find_mark(action: y.Action) -> s.Mark | None:
    marks = (one for one in s.walk(action.body) if isinstance(one, s.Mark))
    return next((m for m in marks if m.kind in (_ARRIVES, _ACCEPTS, _REFUSES, _EXPIRES)), None)


def _find_receipt(refusal: Refusal) -> Event:
    return next(event for event in refusal.step.events if event.kind == "receive")
