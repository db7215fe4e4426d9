"""Finds what a spec has that a program cannot be driven through, before the program starts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Mistakes, Problems
from dsmc.checker.inputs.fault_lines import FaultLine
from dsmc.drive.probes import UNNAMED_PROCESS
from dsmc.drive.tester import PERFORMABLE
from dsmc.drive.vocabulary import Vocabulary, find_role
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.marks import list_message_kinds, told_kind
from dsmc.ir.protocol import Program


def check_faults(lines: Sequence[FaultLine]) -> None:
    """Raise `Mistakes` for the faults that act inside the code of a step."""
    problems = Problems()
    for line in lines:
        if line.kind not in PERFORMABLE:
            message = f"`{line.kind}` acts inside a step, so dsmc cannot do it to a program"
            help = 'list the other faults with `--faults`, or give `--faults ""` for none'
            problems.add("D790", line.clause.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def check_start_blocks(program: Program, system: y.System, names: Vocabulary) -> None:
    """Raise `Mistakes` for each message that a node with code would handle within the initial state."""
    received = list_message_kinds(system.init, "receive")
    problems = Problems()
    for code in program.codes:
        patterns = [handler.pattern for handler in code.handlers]
        patterns += [handler.pattern for handler in code.quorum_handlers]
        for pattern in patterns:
            if pattern.kind in received and code.role.name in names.roles:
                message = f"`{pattern.kind}` is handled before the program's nodes are created"
                help = "send a synchronous message in `on start`, not in a `start` block"
                problems.add("D790", pattern.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def check_processes(program: Program, system: y.System, names: Vocabulary) -> None:
    """Raise `Mistakes` for each step of a process that sends or emits, and has no name for a request.

    An `on start` or `on restart` that waits is a process too. One that makes operations can have a request.
    """
    counters = _list_undriven_counters(program, system, names)
    problems = Problems()
    for action in system.actions:
        origin = action.origin
        is_nameless = origin.kind is y.Kind.STEP and not (origin.labels or origin.receives)
        if is_nameless and origin.role in names.roles and counters & set(s.assigned(action.body)):
            for name in _list_compared(action, names):
                message = f"no request can make the program produce `{name}`: this step has no name"
                help = (
                    f"label the statement, as in `announce: …`, give `--ignore {name}`,"
                    f" or choose roles other than `{origin.role}` with `--role`"
                )
                problems.add("D790", origin.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def _list_undriven_counters(program: Program, system: y.System, names: Vocabulary) -> set[str]:
    """Return the program counters of the spec's own processes and hooks that are no routines."""
    hooks = {
        (code.role, process.name)
        for code in program.codes
        for process in code.processes
        if process.is_due != x.FALSE
    }
    routines = {(routine.role, routine.name) for routine in names.routines}
    undriven = set()
    for name, counter in y.Purpose.COUNTER.select(system.variables).items():
        is_process = not counter.is_hidden or (counter.owner, counter.subject) in hooks
        is_routine = (find_role(counter), counter.subject or UNNAMED_PROCESS) in routines
        if is_process and not is_routine and not names.find_instance(name):
            undriven.add(name)
    return undriven


def _list_compared(action: y.Action, names: Vocabulary) -> Iterator[str]:
    """Yield the messages and events that a step without a request would leave unmatched."""
    marks = list(s.find_all(action.body, s.Mark))
    if any(mark.text in names.probes and names.probes[mark.text].waits for mark in marks):
        return  # it ends a labelled statement
    for mark in marks:
        is_event = mark.kind == s.EMIT and mark.text in names.events
        name = mark.text if is_event else told_kind(mark, "send")
        if name and name not in names.ignore and not names.find_instance(name):
            yield name
