"""Tells what a model assumes about the disk behind its `buffered` variables.

Example: after `pages[1] := a; pages[2] := b; sync`, a real crash can leave only the second page on disk. A
fault `without torn writes` lacks that behaviour, so the report states the assumption. It concerns only
variables that are overwritten, since a log that only grows loses a suffix in any case.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.lower.faults.disk import appends
from dsmc.frontend.lower.faults.torn import get_entry_type
from dsmc.frontend.lower.faults.torn_elements import has_elements
from dsmc.frontend.typecheck.ineffective import report_ineffective
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import FAULTS, TORN, UNTORN
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Storage, Variable


def describe_disk_assumptions(program: Program) -> Iterator[str]:
    """Yield a sentence for each way in which the model's crashes are kinder than a real disk."""
    crashes = [f for f in program.faults if TORN in FAULTS[f.name].words and f.limit != 0]
    untorn = []
    with_whole_parts = []
    for variable in list_overwritten(program):
        faults = [fault for fault in crashes if fault.role == variable.owner]
        if any(not fault.tears for fault in faults):
            untorn.append(f"`{variable.name}`")
        elif faults and _has_collection_in_page(variable.type):
            with_whole_parts.append(f"`{variable.name}`")

    if untorn:
        yield (
            f"only an atomic `sync` overwrites buffered {', '.join(untorn)} on disk;"
            f" to drop this assumption, remove `{UNTORN}` from the fault"
        )
    if with_whole_parts:
        yield (
            f"a map, set or bag inside another value of {', '.join(with_whole_parts)} never tears;"
            " to drop this assumption, make it a variable of its own"
        )


def list_overwritten(program: Program) -> list[Variable]:
    """Return the buffered variables, except logs that only grow. Torn writes add nothing to those."""
    buffered = [variable for variable in program.variables if variable.storage is Storage.BUFFERED]
    if not buffered:
        return []
    overwritten = set()
    for block in code_of(program):
        for statement in s.walk(block):
            if not isinstance(statement, s.Assign):
                continue
            if not appends(statement.value, statement.place.value):
                overwritten.add(statement.place.base.name)
    return [variable for variable in buffered if variable.name in overwritten]


def _has_collection_in_page(of: t.Type) -> bool:
    """Return whether a map, set or bag lies in a record, tuple or option, which the disk writes at once."""
    entry = get_entry_type(of)
    if not isinstance(entry, t.VARIANTS) or has_elements(entry):
        return False
    for field in t.parts(entry):
        if isinstance(field, t.Map) or has_elements(field) or _has_collection_in_page(field):
            return True
    return False


def check_torn_writes(program: Program) -> Iterator[Diagnostic]:
    """Warn of each fault line `with torn writes` whose roles have nothing that could tear."""
    owners = {v.owner for v in program.variables if v.storage is Storage.BUFFERED}
    lines: dict[object, list[Fault]] = {}
    for fault in program.faults:
        if TORN in fault.flags:
            lines.setdefault(fault.shared or fault.span, []).append(fault)

    for faults in lines.values():
        if owners.isdisjoint(fault.role for fault in faults):
            reason = "these nodes have no `buffered` variable"
            help = "an assignment to a `stable` variable never tears; declare it `buffered`, and `sync` it"
            yield report_ineffective(f"`{TORN}`", faults[-1].span, reason, help)
