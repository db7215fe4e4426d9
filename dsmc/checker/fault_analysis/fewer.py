"""Fewer faults than a spec declares: what can be left out of those that a run has."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.checker.inputs.fault_lines import FaultLine
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import set_budget
from dsmc.ir.faults import BYZANTINE, DRIFT, OMISSIONS, OMIT_SEND, TOGETHER
from dsmc.ir.protocol import Fault
from dsmc.traces.model import Trace
from dsmc.traces.record.data import Step

#: Lines of a `faults` block: checked, and as written.
Faults: TypeAlias = tuple[Fault, ...]
Clauses: TypeAlias = tuple[ast.FaultClause, ...]


class Group(Frozen):
    """The steps of a run that commit the same fault: one of a `kind` that strikes one role, message or
    label (`of`; or whatever there is, if that is empty). `lines` declare it, and count it so many `times`.
    """

    kind: str
    of: str
    steps: tuple[Step, ...]
    lines: Faults
    times: int


def groups(faults: Faults, trace: Trace) -> tuple[Group, ...]:
    """The faults of a run, in its order; last that clocks drift, which no step commits."""
    found: dict[tuple[str, str], list[Step]] = {}
    for step in trace.steps:
        if step.fault:
            found.setdefault((step.fault, _struck(faults, trace, step)), []).append(step)
    drift = _lines(faults, DRIFT, "")
    return (
        *(
            Group(kind, of, tuple(steps), _lines(faults, kind, of), _times(trace, kind, steps))
            for (kind, of), steps in found.items()
        ),
        *([Group(DRIFT, "", (), drift, 1)] if drift and (DRIFT, "") not in found else []),
    )


def lessened(lines: Sequence[FaultLine], group: Group) -> Iterable[tuple[int, Clauses]]:
    """The lines with fewer of a group, and how many: one fewer, if one line declares several; and none."""
    fewer = group.times - 1
    if fewer > 0 and len(group.lines) == 1 and not group.lines[0].shared:
        lowered = (
            set_budget(n.clause, fewer) if n.faults == group.lines else n.clause for n in lines
        )
        yield fewer, tuple(lowered)
    yield 0, tuple(filter(None, (line.remove_targets(group.lines) for line in lines)))


def _times(trace: Trace, kind: str, steps: Sequence[Step]) -> int:
    """A node may omit as many messages as it likes, and make up as many."""
    if kind not in OMISSIONS:
        return sum(1 if step.number else len(step.crashed) for step in first_of(steps))
    lost = (trace.message(number) for step in steps for number in step.lost)
    return len({m.sender if kind == OMIT_SEND else m.receiver for m in lost})


def first_of(steps: Sequence[Step]) -> Sequence[Step]:
    """Steps of one fault, without what a node makes up once it is byzantine."""
    return [step for step in steps if step.crashed or step.fault != BYZANTINE]


def _lines(faults: Faults, kind: str, of: str) -> Faults:
    return tuple(f for f in faults if f.name == kind and of in ("", _subject(f)))


def _subject(fault: Fault) -> str:
    """What a line strikes; empty if that is whatever there is."""
    return fault.role.name if fault.role else fault.message or (fault.label and f"`{fault.label}`")


def _struck(faults: Faults, trace: Trace, step: Step) -> str:
    """What a fault has struck, if lines tell it from others of its kind, and it is certain."""
    alike = [fault for fault in faults if fault.name == step.fault]
    if len({fault.span for fault in alike}) < len(alike):
        return ""  # one target stands for several roles, so no line can spare just one of them
    if any(TOGETHER in fault.flags for fault in alike):
        return ""  # without one of its roles, it would be another outage
    declared = {_subject(fault) for fault in alike}
    found = declared & _touched(trace, step)
    return found.pop() if len(found) == 1 < len(declared) and "" not in declared else ""


def _touched(trace: Trace, step: Step) -> set[str]:
    """The roles that stop or forge, the messages that are lost or doubled, the labels of what throws."""
    messages = map(trace.message, (*step.lost, *copies(trace, step)))
    forgers = (trace.message(n).source for n in step.received if step.fault == BYZANTINE)
    roles = (trace.lanes[n].role for n in (*step.crashed, *forgers))
    taken = trace.execution.steps[step.number - 1] if trace.execution and step.number else None
    labels = (
        f"`{event.text}`" for event in (taken.events if taken else ()) if event.kind == step.fault
    )
    return {*roles, *(m.kind for m in messages), *labels}


def copies(trace: Trace, step: Step) -> list[int]:
    """The messages that a step leaves in flight once more."""
    return [number for number in step.sent if trace.message(number).copy_of is not None]
