"""Finds code and properties that are valid, but cannot have the effect that they seem to have.

Example: `on crash { clean := false }` does nothing to a volatile variable, which the crash then resets. A
guarantee of a history without events always holds, and no thread is ever seen at a label inside `atomic`.

Each warning says that something never happens. So it is given only if no statement of the program could
make it happen, whether or not a run reaches that statement.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.guarantees import find_history
from dsmc.frontend.lower.faults.disk import has_log
from dsmc.frontend.pitfalls.traffic import list_routine_bodies
from dsmc.frontend.typecheck.ineffective import report_ineffective
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.flow import AnyLoop
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import LabelTest, Program, RoleCode
from dsmc.ir.system import Scenario, Storage, Take, map_property


def check_crash_writes(program: Program, code: RoleCode) -> Iterator[Diagnostic]:
    """Warn of the assignments in `on crash` that the crash itself undoes.

    One still matters if the hook reads it later, or if it is in a procedure that other code calls.
    """
    in_hooks = [statement for hook in code.on_crash for statement in s.walk(hook.body)]
    if not in_hooks:
        return
    lost = _find_lost_variables(program, code)
    functions = program.functions_by_name
    other_code = (*code.start, *list_routine_bodies(code), *(hook.body for hook in code.on_restart))
    used_elsewhere = {statement.span for block in other_code for statement in s.walk(block)}

    # In a loop, a read may follow a write that stands after it.
    loops = tuple(statement for statement in in_hooks if isinstance(statement, AnyLoop))
    in_loops = {id(statement) for statement in s.walk(loops)}
    read_in_loops = looked_at(s.all_exprs(loops), functions)

    read_later: set[str] = set()
    for statement in reversed(in_hooks):
        if id(statement) in in_loops:
            read_later.update(read_in_loops)
        name = statement.place.base.name if isinstance(statement, s.Assign) else ""
        if name not in lost or name in read_later:
            read_later.update(looked_at(s.exprs_of(statement), functions))
        elif statement.span not in used_elsewhere:
            reason = f"the crash then resets this {lost[name].value} variable"
            help = "declare it `stable`, or assign it in `on restart`"
            yield report_ineffective("this assignment in `on crash`", statement.span, reason, help)


def _find_lost_variables(program: Program, code: RoleCode) -> dict[str, Storage]:
    """Return the variables of which no unsynced change survives a crash, each with its storage."""
    tears = any(fault.role == code.role and fault.tears for fault in program.faults)
    lost = {}
    for variable in program.variables:
        is_buffered = variable.storage is Storage.BUFFERED
        is_reverted = is_buffered and not tears and not has_log(variable.type)
        if is_reverted or variable.storage is Storage.VOLATILE:
            lost[variable.name] = variable.storage
    return lost


def check_histories(program: Program) -> Iterator[Diagnostic]:
    """Warn of each guarantee whose history is always empty."""
    if not program.promises:
        return
    statements = (statement for block in code_of(program) for statement in s.walk(block))
    recorded = {statement.history for statement in statements if isinstance(statement, s.Event)}
    for promise in program.promises:
        if promise.history in recorded:
            continue
        history = find_history(program, promise)
        if history.is_database:
            continue  # the spec cannot record its events, and the report calls the guarantee vacuous
        methods = ", ".join(f"`{method.name}`" for method in history.methods)
        yield Diagnostic(
            "D841",
            f"no operation or event is ever recorded in `{history.name}`",
            promise.span,
            "judges an empty history, whatever the protocol does",
            f"record them where they happen: {methods}",
        )


def check_labels(program: Program) -> Iterator[Diagnostic]:
    """Warn of each test of a label at which no thread pauses. For a scenario, a step must start there."""
    pauses = _find_labels(program, paused=True)
    starts = _find_labels(program, paused=False)
    for test, place in _list_label_tests(program):
        visible = starts if isinstance(place, Take) else pauses
        if test in visible:
            continue
        yield Diagnostic(
            "D842",
            f"no thread ever pauses at `{test.label}`",
            place.span,
            "never true",
            "label a statement of a process, outside `atomic` and not first in an `either` branch",
        )


def _list_label_tests(program: Program) -> list[tuple[LabelTest, x.Expr | Take]]:
    """Return the labels that conditions and scenarios name, each with the expression or line."""
    by_variable = {test.variable: test for test in program.label_tests if not test.is_final}
    uses: list[tuple[LabelTest, x.Expr | Take]] = []

    def collect(condition: x.Expr) -> x.Expr:
        for part in x.walk(condition):
            match part:
                case x.Apply(_, (x.Global(name), _)) if name in by_variable:
                    uses.append((by_variable[name], part))
        return condition

    collect(program.within)
    for fault in program.faults:
        collect(fault.when)
    for prop in program.properties:
        map_property(prop, collect)
        if isinstance(prop, Scenario):
            for line in prop.steps:
                if isinstance(line, Take) and line.sort == "process" and line.name:
                    uses.append((LabelTest(line.role, line.name), line))
    return uses


def _find_labels(program: Program, *, paused: bool) -> set[LabelTest]:
    """Return the results of `_list_labels` for all processes."""
    labels = set()
    for code in program.codes:
        for process in code.processes:
            # A task chooses to run, so it is idle rather than at its first statement.
            body = (s.Choose((process.body,)),) if process.is_task else process.body
            for label in _list_labels(body, paused=paused):
                labels.add(LabelTest(code.role.name, label))
    return labels


def _list_labels(block: s.Block, *, paused: bool) -> Iterator[str]:
    """Yield the labels at which a step starts, or only those at which a thread is `paused` before it."""
    for statement in block:
        if isinstance(statement, s.Atomic):
            continue
        if isinstance(statement, s.Labelled):
            yield statement.label
        for inner in s.blocks_of(statement):
            # A thread chooses a branch and takes its first step at once.
            if paused and isinstance(statement, s.Choose) and _is_labelled_step(inner[0]):
                yield from _list_labels(inner[1:], paused=paused)
            else:
                yield from _list_labels(inner, paused=paused)


def _is_labelled_step(statement: s.Statement) -> bool:
    match statement:
        case s.Labelled(_, (s.Assign() | s.Send() | s.Atomic(),)):
            return True
    return False
