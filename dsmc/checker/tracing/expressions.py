"""Evaluates a typed expression in the states of a system that was compiled without it.

The expression is compiled as part of an extra property, so it may use whatever a property may. Only the
compiled expression is kept, so it cannot change a search. The name of a state property stands for its
condition.
"""

from __future__ import annotations

import re

from dsmc.backends.python.worlds import make_world
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import Job
from dsmc.frontend.questions import Question, parse_question
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World
from dsmc.ir.names import UP
from dsmc.ir.system import Invariant, Quiescent, Reachable, System
from dsmc.traces.record.changes import Values

_PROPERTY = "_shown_property"
_VALUE = "_shown_value"


class StateExpression:
    """A compiled expression over the states of a job's system. Raises `Mistakes`.

    `origin` is the file name in its errors.
    """

    def __init__(self, job: Job, system: System, text: str, origin: str) -> None:
        question = parse_question(origin, "reachable", _PROPERTY, _expand_stars(system, text))
        with question.locate_errors():
            named_property = _compile_property(job, system, question)
            extended, self.expr = named_property or _compile_value(job, system, question)
        self._extended = extended
        #: A system without crashes does not store who is up, but the expression may ask.
        self._all_up = {f"{role.name}.{UP}": (True,) * role.size for role in system.roles}

        read = looked_at([self.expr], extended.functions_by_name)
        #: The variables of the system on which the value depends.
        self.variables = [name for name in read if _is_stored_alike(name, system, extended)]
        unavailable = set(read).difference(self.variables, self._all_up)
        if unavailable:
            raise _refuse(question, "the state records this only if a checked property uses it")

    def build_world(self, state: Values) -> World:
        """Return the environment in which to evaluate `expr` for a state."""
        values = {name: state[name] for name in self.variables}
        return make_world(self._extended, self._all_up | values)


def _expand_stars(system: System, text: str) -> str:
    """Rewrite each `Role.*.x`, as diagrams write it, to a map from the role's nodes to their `x`."""
    for variable in system.variables:
        if (role := variable.owner) is not None:
            name = variable.short_name
            every = f"[_node: _node.{name} for _node in {role.name}]"
            text = re.sub(rf"\b{role.name}\.\*\.{re.escape(name)}\b", every, text)
    return text


def _compile_property(job: Job, system: System, question: Question) -> tuple[System, x.Expr] | None:
    """If the text is the name of a property, return a system that has it, and its condition."""
    name = question.text
    program = program_of(job)
    known = {prop.name for prop in (*program.properties, *system.properties)}
    if name not in known or any(variable.name == name for variable in system.variables):
        return None

    extended = _lower_with(job, system, name)
    for prop in extended.properties:
        if prop.name == name and isinstance(prop, Invariant | Quiescent | Reachable):
            is_of_history = any(name in observer.properties for observer in extended.observers)
            if not is_of_history:
                return extended, prop.shown or prop.expr
    raise _refuse(question, f"`{name}` is not a condition on one state")


def _compile_value(job: Job, system: System, question: Question) -> tuple[System, x.Expr]:
    """Compile an expression of any type, and return the extended system and the compiled expression.

    Only a condition can be a property, so the value is wrapped as `let _ = VALUE: true`, and then taken out
    again.
    """
    span = question.declaration.value.span
    local = ast.LocalValue(ast.Ident(_VALUE).at(span), question.declaration.value).at(span)
    condition = ast.ValueWithLocals((local,), ast.Truth(value=True).at(span)).at(span)
    file = replace(question.parsed.file, items=(replace(question.declaration, value=condition),))
    job = replace(job, files=(replace(question.parsed, file=file), *job.files))

    extended = _lower_with(job, system, _PROPERTY)
    prop = next(prop for prop in extended.properties if prop.name == _PROPERTY)
    assert isinstance(prop, Reachable)
    assert isinstance(prop.shown, x.Let)
    return extended, prop.shown.value


def _lower_with(job: Job, system: System, name: str) -> System:
    """Lower the job with the properties of a system and one more.

    The others must stay, because they decide how threads are divided into steps, and the states must still
    match.
    """
    selected = {name, *(prop.name for prop in system.properties)}
    return derive(job, properties=selected).system


def _is_stored_alike(name: str, system: System, extended: System) -> bool:
    """Do the values of a variable mean the same in both systems?"""
    wanted = extended.variable(name)
    for variable in system.variables:
        if variable.name == name:
            return variable.type == wanted.type and variable.point_titles == wanted.point_titles
    return False


def _refuse(question: Question, message: str) -> Mistakes:
    """Return the error for an expression that cannot be shown, placed on its whole text."""
    whole = Span(question.typed, 0, len(question.typed.text))
    return Mistakes((Diagnostic("D723", message, whole),))
