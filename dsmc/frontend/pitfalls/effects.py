"""Code and properties that are valid, but that cannot have the effect they seem to have."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.lower.faults.disk import has_log
from dsmc.frontend.pitfalls.traffic import blocks
from dsmc.frontend.typecheck.ineffective import report_ineffective
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.faults import TORN
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import LabelTest, Program, RoleCode
from dsmc.ir.system import Scenario, Storage, Take, map_property


def check_crash_writes(program: Program, code: RoleCode) -> Iterator[Diagnostic]:
    """The crash undoes what `on crash` writes to a variable that it resets.

    The write still matters if the hook reads it, or if it is in a procedure that other code calls.
    """
    tears = any(fault.role == code.role and TORN in fault.flags for fault in program.faults)
    lost = {
        v.name: v.storage.value
        for v in program.variables
        if v.storage is Storage.VOLATILE
        or (v.storage is Storage.BUFFERED and not tears and not has_log(v.type))
    }
    functions = {function.name: function for function in program.functions}
    others = (*code.start, *blocks(code), *(hook.body for hook in code.on_restart))
    read: set[str] = set()
    for statement in reversed([st for hook in code.on_crash for st in s.walk(hook.body)]):
        name = statement.place.base.name if isinstance(statement, s.Assign) else ""
        if name not in lost or name in read:
            read.update(looked_at(s.exprs_of(statement), functions))
        elif all(st.span != statement.span for block in others for st in s.walk(block)):
            reason = f"the crash then resets this {lost[name]} variable"
            help = "declare it `stable`, or assign it in `on restart`"
            yield report_ineffective("this assignment in `on crash`", statement.span, reason, help)


def check_histories(program: Program) -> Iterator[Diagnostic]:
    """A guarantee of an empty history says nothing about the protocol."""
    code = (st for block in code_of(program) for st in s.walk(block)) if program.promises else ()
    recorded = {st.history for st in code if isinstance(st, s.Event)}
    for promise in (promise for promise in program.promises if promise.history not in recorded):
        (history,) = (one for one in program.histories if one.name == promise.history)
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
    """Properties see only the labels at which a thread pauses."""
    bodies = [  # a task chooses to run, so it is idle rather than at its first statement
        (code.role.name, (s.Choose((one.body,)),) if one.is_task else one.body)
        for code in program.codes
        for one in code.processes
    ]
    pauses, starts = (
        {
            LabelTest(role, label)
            for role, body in bodies
            for label in _list_labels(body, paused=paused)
        }
        for paused in (True, False)
    )
    tests = {test.variable: test for test in program.label_tests if not test.is_final}
    asked: list[tuple[LabelTest, x.Expr | Take]] = []

    def visit(e: x.Expr) -> x.Expr:
        for part in x.walk(e):
            match part:
                case x.Apply(_, (x.Global(name), _)) if name in tests:
                    asked.append((tests[name], part))
        return e

    for e in (program.within, *(fault.when for fault in program.faults)):
        visit(e)
    for prop in program.properties:
        map_property(prop, visit)
        for line in prop.steps if isinstance(prop, Scenario) else ():
            if isinstance(line, Take) and line.sort == "process" and line.name:
                asked.append((LabelTest(line.role, line.name), line))
    for test, place in asked:
        if test in (starts if isinstance(place, Take) else pauses):
            continue
        yield Diagnostic(
            "D842",
            f"no thread ever pauses at `{test.label}`",
            place.span,
            "never true",
            "label a statement of a process, outside `atomic` and not first in an `either` branch",
        )


def _list_labels(block: s.Block, *, paused: bool) -> Iterator[str]:
    """Yield the labels at which a step starts, or only those at which a thread is `paused` before it."""
    for statement in block:
        if isinstance(statement, s.Labelled):
            yield statement.label
        for inner in () if isinstance(statement, s.Atomic) else s.blocks_of(statement):
            match statement, inner:
                case s.Choose(), (s.Labelled(_, (s.Assign() | s.Send() | s.Atomic(),)), *rest):
                    yield from _list_labels(tuple(rest) if paused else inner, paused=paused)
                case _:
                    yield from _list_labels(inner, paused=paused)
