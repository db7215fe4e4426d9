"""Finds the uses of a `Store` that compile, but lack its versions or watches, or exceed its product.

Example: `kv.values[k] := v` in an action makes no new version, so a later `put_if_version` succeeds although
the value has changed. Each check looks for the presence or absence of a statement anywhere in the code,
so the order of the statements does not matter.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.prelude.components import STORE
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at, of_property
from dsmc.ir.fresh import list_blocks
from dsmc.ir.names import split_qualified
from dsmc.ir.protocol import Proc, Program, RoleCode
from dsmc.ir.traversal import walk_with_calls


def check_stores(written: Program) -> Iterator[Diagnostic]:
    """Yield the warnings for each instance of the standard `Store`."""
    for variable in written.variables:
        # Each instance has one `revision`, whose type tells whether it keeps versions.
        if variable.span.source.name != STORE.source_name or variable.span.text != "revision":
            continue
        from dsmc.frontend.pitfalls.s3 import check_s3

        store = variable.subject
        if t.size(variable.type) == 1:
            yield from _check_version_reads(written, store)
        else:
            yield from _check_direct_writes(written, store)
        _, written_name = split_qualified(store)
        yield from _check_watches(written, written_name)
        if any(f"{store}.CONTENT_VERSIONS" in used.switches for used in written.instances):
            yield from check_s3(written, store)


def _check_direct_writes(written: Program, store: str) -> Iterator[Diagnostic]:
    """Warn of assignments to `values` after the initialisation."""
    from dsmc.frontend.pitfalls.databases import list_running_code

    for statement in list_running_code(written):
        if not isinstance(statement, s.Assign) or is_prelude(statement.span.source):
            continue
        if statement.place.base.name == f"{store}.values":
            yield Diagnostic(
                "D875",
                f"this change bypasses the versions and watches of `{store}`",
                statement.span,
                "it gets no version",
                f"use `{store}.put` or `{store}.delete`, or set the first values in `init`",
            )


def _check_version_reads(written: Program, store: str) -> Iterator[Diagnostic]:
    """Warn of the properties that read a version of a store that keeps none."""
    functions = written.functions_by_name
    versions = {f"{store}.revision", f"{store}.written_at"}
    for prop in written.properties:
        if versions.intersection(looked_at(of_property(prop), functions)):
            yield Diagnostic(
                "D877",
                f"`{prop.name}` reads a version, but `{store}` keeps none",
                prop.span,
                "no version rises above 1",
                f"write `{{ const VERSIONS = 8 }}` after the `use` of `{store}`",
            )


def _check_watches(written: Program, store: str) -> Iterator[Diagnostic]:
    """Warn of each role that handles `changed` and never calls `watch`."""
    for code in written.codes:
        called = _list_called(written, code)
        handler = next((proc for proc in called if proc.handles == f"{store}.changed"), None)
        has_watch = any(proc.written_name == f"{store}.watch" for proc in called)
        if handler and not has_watch:
            yield Diagnostic(
                "D876",
                f"this role never calls `{store}.watch`",
                handler.span,
                "so this handler never runs",
                f"start a watch, as in `on start {{ {store}.watch() }}`",
            )


def _list_called(written: Program, code: RoleCode) -> list[Proc]:
    """Return the procedures that a role calls, directly or through others."""
    procs = {proc.name: proc for proc in written.procs}
    all_code = tuple(statement for block in list_blocks(code) for statement in block)
    statements = walk_with_calls(all_code, procs)
    return [procs[call.procedure] for call in statements if isinstance(call, s.CallProc)]
