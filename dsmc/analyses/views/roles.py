"""Find the roles and components of a spec, and the messages and calls between them.

This reads the code and runs no search. Code that the constants disable is left out, but a link
does not prove that some run uses it. A component is a black box: its links are the procedures
that a role calls, the state that a role reads, and the callbacks that a role handles.
"""

from __future__ import annotations

import enum
from collections.abc import Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.interpreter import raised_limits
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower.analyses.routines import Routine, Routines, Sending, list_kinds
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose, Storage, Variable
from dsmc.ir.traversal import map_blocks

#: The kind of the mark that stays in place of a call when its procedure is inlined.
_CALL_MARK = "component call"
#: Stands for the code outside all roles. No role can have this name.
TOP_LEVEL = "top-level actions"


class LinkKind(enum.Enum):
    """How one part of a design reaches another."""

    MESSAGE = enum.auto()  # from a role to a role
    CALL = enum.auto()  # from a role to a component
    CALLBACK = enum.auto()  # from a component to a role


class Link(NamedTuple):
    """One kind of message, or one procedure."""

    source: str
    target: str
    kind: LinkKind
    label: str


class Architecture(NamedTuple):
    """The parts of a design and their links."""

    #: Each role, with the variables that can survive a crash.
    roles: dict[t.Role, list[Variable]]
    #: The name of each instance, with that of its component.
    components: dict[str, str]
    links: list[Link]


@raised_limits()
def find_architecture(job: Job) -> Architecture:
    """Return the architecture of a job's spec. Raises `Mistakes`."""
    program = program_of(job)
    if not program.roles:
        help = "draw the state machine of a variable with --variable NAME"
        raise Mistakes((Diagnostic("D763", "the spec has no roles to draw", NOWHERE, "", help),))

    components = _Components(job, program)
    routines = Routines(map_all(program, components.mark_calls)).all

    links: list[Link] = []
    for routine in routines:
        links += _list_messages(program, routine, routines)
        links += components.list_calls(routine)
        links += components.list_reads(routine)

    roles: dict[t.Role, list[Variable]] = {role: [] for role in program.roles}
    for variable in Purpose.DECLARED.select(program.variables).values():
        is_durable = variable.storage in (Storage.STABLE, Storage.BUFFERED)
        if variable.owner and is_durable and components.is_own_code(variable.span):
            roles[variable.owner].append(variable)
    return Architecture(roles, components.instances, list(dict.fromkeys(links)))


def _name_owner(routine: Routine) -> str:
    return routine.role.name if routine.role else TOP_LEVEL


def _list_messages(program: Program, routine: Routine, routines: list[Routine]) -> Iterator[Link]:
    for send in routine.sends:
        for kind in list_kinds(send.message):
            if program.message(kind).instance:
                continue  # it is internal to a standard component
            for receiver in _list_receivers(send, kind, routines):
                yield Link(_name_owner(routine), receiver, LinkKind.MESSAGE, kind)


def _list_receivers(send: Sending, kind: str, routines: list[Routine]) -> Iterator[str]:
    """Yield the role to which a statement sends. If the types leave that open, the handlers decide."""
    address = send.to.type.of if isinstance(send.to.type, t.Set) else send.to.type
    if isinstance(address, t.Role) and list_kinds(send.message) == [kind]:
        yield address.name
        return
    for routine in routines:
        if routine.accepts(send) and any(pattern.kind == kind for pattern in routine.patterns):
            yield _name_owner(routine)


class _Components:
    """Finds where code crosses the boundary of a component.

    The type checker has copied the code of components into the roles, so only its place in the
    source tells it from the roles' own code.
    """

    def __init__(self, job: Job, program: Program) -> None:
        nodes = [node for parsed in job.all_files for node in inside(parsed.file)]
        self._procs = {proc.name: proc for proc in program.procs}
        self._declarations = [node.span for node in nodes if isinstance(node, ast.Component)]
        uses = {node.name.span: node for node in nodes if isinstance(node, ast.Use)}
        # A step that a component hides has the place of its `use` line, or of a callback's handler.
        handlers = [node.pattern.span for node in nodes if isinstance(node, ast.Handler)]
        self._hidden = {*uses, *handlers}
        #: The component of each instance, without the instances inside other components.
        self.instances = {
            instance.name: uses[instance.span].component.text
            for instance in program.instances
            if not self._is_in_declaration(instance.span)
        }

    def mark_calls(self, block: s.Block) -> s.Block:
        """Put a mark before each call into a component, and before each callback out of one."""
        marked: list[s.Statement] = []
        for statement in block:
            if isinstance(statement, s.CallProc):
                proc = self._procs[statement.procedure]
                if proc.handles or self.is_own_code(statement.span):
                    marked.append(s.Mark(_CALL_MARK, (), proc.name))
            marked.append(map_blocks(statement, self.mark_calls))
        return tuple(marked)

    def list_calls(self, routine: Routine) -> Iterator[Link]:
        """Yield the calls and callbacks that are marked in a routine."""
        role = _name_owner(routine)
        for statement in s.walk(routine.body):
            if not isinstance(statement, s.Mark) or statement.kind != _CALL_MARK:
                continue
            proc = self._procs[statement.text]
            instance, name = split_qualified(proc.handles or proc.written_name)
            if instance not in self.instances:
                continue
            if proc.handles:
                yield Link(instance, role, LinkKind.CALLBACK, name)
            else:
                yield Link(role, instance, LinkKind.CALL, name)

    def list_reads(self, routine: Routine) -> Iterator[Link]:
        """Yield the shared variables and functions of components that a routine's own code reads."""
        for expression in (*routine.guards, *s.all_exprs(routine.body)):
            for part in x.walk(expression):
                if isinstance(part, x.Global | x.Call) and self.is_own_code(part.span):
                    name = part.name if isinstance(part, x.Global) else part.function
                    instance, member = split_qualified(name)
                    if instance in self.instances:
                        yield Link(_name_owner(routine), instance, LinkKind.CALL, f"reads {member}")

    def is_own_code(self, span: Span) -> bool:
        """Return whether code was written outside all components."""
        is_generated = not span.source.name or span in self._hidden
        return not is_generated and not self._is_in_declaration(span)

    def _is_in_declaration(self, span: Span) -> bool:
        return any(outer.contains(span) for outer in self._declarations)
