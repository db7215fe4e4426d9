"""The assertion `time_passes`: no punctual thread can repeat steps forever while time waits for it.

Needs: all actions, with core statements only. A program without a loop that may take no time is unchanged.

The search finds such a cycle as a repeated state. Where a round of a loop begins, a run may remember the
variables that decide how the steps that time waits for go on. Any other step that could interfere forgets
them. If a later round begins with the remembered values, the steps in between can repeat forever.
A message with a delay bound is in no such cycle, because it becomes due only after a tick.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.deadlines import Urgent, find_urgent
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.scratch import needs_option
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.build import assign, conj, default, internal, read
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import STANDSTILL, Action, Pace, Purpose, Variable


def detect_standstill(program: Program) -> Program:
    """Assert, where a round of a loop begins, that it does not repeat an earlier one of the same instant."""
    if not any(map(_begins_round, program.actions)):
        return program
    repeating = {u.action.name: u for u in find_urgent(program) if _may_repeat(u.action, program)}
    deciding = _Dependencies(program).find(repeating.values())
    changing = set().union(*(s.assigned(u.action.body) for u in repeating.values()))
    compared = (deciding & changing) - Purpose.SCRATCH.select(program.variables).keys()
    memory = _Memory([v for v in program.variables if v.name in compared], program)
    actions = []
    for action in program.actions:
        body = action.body
        if urgent := repeating.get(action.name):
            body = memory.forget_at_faults(body)
            if urgent.due != x.TRUE:
                body = (s.If(x.negation(urgent.due), memory.forget), *body)
            if _begins_round(action):
                body = (*memory.begin_round(action), *body)
        elif not deciding.isdisjoint(s.assigned(body)):
            body = append_to_exits(body, memory.forget)
        actions.append(replace(action, body=body))
    variables = (*program.variables, *memory.variables)
    return replace(program, actions=tuple(actions), variables=variables)


def _begins_round(action: Action) -> bool:
    return action.origin.holds_time and action.origin.pace is Pace.BEGINS_ROUND


def _may_repeat(action: Action, program: Program) -> bool:
    """Could this step, which time waits for, run any number of times between two ticks?"""
    if action.origin.holds_time:
        return action.origin.pace is not Pace.PUNCTUAL
    return action.name in program.deadlines or action.name in dict(program.timely_quorums)


class _Dependencies:
    """Finds the variables and locals on which it depends whether some steps can go on."""

    def __init__(self, program: Program) -> None:
        self._functions = {function.name: function for function in program.functions}
        self._found: set[str] = set()

    def find(self, steps: Iterable[Urgent]) -> set[str]:
        bodies = []
        for step in steps:
            self._add((step.due, *head_of(step.action)))
            bodies.append(step.action.body)
        known = -1
        while known != len(self._found):
            known = len(self._found)
            for body in bodies:
                self._visit(body)
        return self._found

    def _visit(self, block: s.Block) -> bool:
        """Add what the statements that matter read. Return whether there is one."""
        matters = False
        for statement in block:
            inside = [self._visit(inner) for inner in s.blocks_of(statement)]
            if any(inside) or self._matters(statement):
                self._add(s.all_exprs((s.map_parts(statement, lambda e: e, lambda _: ()),)))
                matters = True
        return matters

    def _matters(self, statement: s.Statement) -> bool:
        if isinstance(statement, s.Let):
            return statement.name in self._found
        if isinstance(statement, s.Require | s.Pick | s.Leave):
            return True
        return not self._found.isdisjoint(s.assigned((statement,)))

    def _add(self, expressions: Iterable[x.Expr]) -> None:
        for e in expressions:
            self._found.update(looked_at((e,), self._functions), x.free_names(e))


class _Memory:
    """Copies of some variables, and the code that uses them."""

    def __init__(self, originals: list[Variable], program: Program) -> None:
        taken = names_of(program.variables)
        self._is_set = _declare(unique(own("remembers"), taken), t.BOOL)
        #: Each variable, with the value that it gets when a run remembers the state.
        self._values: list[tuple[Variable, x.Expr]] = [(self._is_set, x.TRUE)]
        for number, original in enumerate(originals):
            value, entry = read(original), original.type
            while isinstance(entry, t.Map):
                entry = entry.value
            if needs_option(entry):
                value = x.Make(t.Option(original.type), (value,), 1)
            copy = _declare(unique(own(f"remembered{number}"), taken), value.type)
            self._values.append((copy, value))
        self.variables = tuple(variable for variable, _ in self._values)
        self.forget: s.Block = tuple(assign(v, default(v.type)) for v in self.variables)

    def begin_round(self, action: Action) -> s.Block:
        """Compare the state with the remembered one. If there is none, a run may remember this one."""
        repeats = conj(*(x.equal(read(copy), value) for copy, value in self._values))
        remember = tuple(assign(copy, value) for copy, value in self._values)
        return (
            s.Assert(x.negation(repeats), message=STANDSTILL).at(action.span),
            s.If(x.negation(read(self._is_set)), (s.Choose(((), remember)),)),
        )

    def forget_at_faults(self, block: s.Block) -> s.Block:
        """Time does not wait for a path on which a fault occurs."""
        mapped: list[s.Statement] = []
        for statement in block:
            mapped.append(s.map_parts(statement, lambda e: e, self.forget_at_faults))
            mapped += self.forget if s.marks_fault(statement) else ()
        return tuple(mapped)


def _declare(name: str, of: t.Type) -> Variable:
    return replace(internal(name, of), is_hidden=True)
