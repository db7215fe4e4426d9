"""Chooses the type whose ids are checked alone."""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from dsmc.analyses.conformance.ids.checking import IdChecker
from dsmc.analyses.conformance.ids.finishing import finish_together
from dsmc.analyses.conformance.ids.footprints import is_in_footprint, use_footprints
from dsmc.analyses.conformance.ids.guiding import guide_by_id
from dsmc.analyses.conformance.ids.resizing import IdType, find_total_use, list_id_types, resize
from dsmc.analyses.conformance.ids.sharing import Sharing, SharingError
from dsmc.analyses.conformance.whole import Lowered, SystemChecker, lower_for_logs
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.system import Purpose, Storage, System
from dsmc.ir.traversal import filter_block


class Refusal(NamedTuple):
    """Why the values of a type are not checked alone. It is notable if they look like ids."""

    type: str
    reason: str
    is_notable: bool

    @property
    def text(self) -> str:
        """The sentence for reports."""
        return f"the ids of `{self.type}` are checked together, because {self.reason}"


def choose_checker(job: Job, *, complete: bool) -> tuple[IdChecker | SystemChecker, list[Refusal]]:
    """Return the checker for the first type whose ids are independent, or else that of all ids, and why."""
    lower_as_written = functools.cache(lambda: lower_for_logs(unchosen(job), complete=complete))
    refusals = []
    for of in list_id_types(job):
        is_role = isinstance(of.declaration, ast.Role)
        use = find_total_use(job, of)
        total = f"line {use.span.line} uses all of them at once" if use else ""
        if total and is_role:
            refusals.append(Refusal(of.title, total, is_notable=False))
            continue
        try:
            found = _lower_footprints(job, of, complete=complete)
            found = found or _lower(job, of, lower_as_written, complete=complete)
        except Mistakes:
            continue  # compiling the spec as written reports them
        if found is None:
            continue
        system, type = found
        sharing = Sharing(system, type)
        is_indexed = any(
            isinstance(part, t.Map | t.Set | t.Bag) and sharing.has_id(t.parts(part)[0])
            for variable in Purpose.DECLARED.select(system.variables).values()
            for part in t.inside(variable.type)
        )
        try:
            sharing.prove_independence()
            if total or isinstance(type, t.Int):
                raise SharingError(total or "the spec uses them as numbers")
        except SharingError as error:
            refusals.append(Refusal(of.title, str(error), is_indexed and not is_role))
            continue
        if is_indexed or is_role or any(sharing.has_id(v.type) for v in system.variables):
            omitted = {p.name for p in system.properties if not sharing.concerns_each_id(p)}
            return IdChecker(job, of, omitted, sharing.classify_variables(), complete=complete), []
    return _compile_together(job, lower_as_written(), complete=complete), refusals


def _compile_together(job: Job, lowered: Lowered, *, complete: bool) -> SystemChecker:
    """Return the checker of the spec as written. Its first symbols that look like ids guide the search."""
    checker = SystemChecker(job, complete=complete, lowered=lowered)
    checker.finish = functools.partial(finish_together, job)
    if of := next(
        (of for of in list_id_types(job) if isinstance(of.declaration, ast.Symbols)), None
    ):

        @functools.cache
        def compile_single() -> SystemChecker | None:
            with suppress(Mistakes):
                return SystemChecker(resize(job, of, 1), complete=complete)
            return None

        checker.advise = functools.partial(guide_by_id, compile_single, of.name)
    return checker


def _lower_footprints(job: Job, of: IdType, *, complete: bool) -> tuple[System, t.Type] | None:
    """Lower the spec with the footprints of its components, if the ids can be inside one of them."""
    simpler = use_footprints(job)
    program = simpler and check_spec(resize(simpler, of, 2).files, job.instance).program
    if not (program and (type := of.find(program))):
        return None
    inner = (v.type for v in program.variables if is_in_footprint(v))
    if not any(isinstance(type, t.Role) or type in t.inside(one) for one in inner):
        return None
    # A transaction defers the updates of ghosts. That does not change whose entries they write.
    variables = tuple(
        replace(v, storage=Storage.STABLE if v.owner else Storage.SHARED)
        if v.storage is Storage.GHOST
        else v
        for v in program.variables
    )
    program = map_all(replace(program, variables=variables), _update_at_once)
    program = replace(program, specialises=False)  # in a footprint, every assignment counts
    return lower_for_logs(program, complete=complete).system, type


def _update_at_once(block: s.Block) -> s.Block:
    """Return the code with `atomic` in place of each `on commit`."""
    return filter_block(block, lambda st: not (isinstance(st, s.Mark) and st.kind == s.ON_COMMIT))


def _lower(
    job: Job, of: IdType, lower_as_written: Callable[[], Lowered], *, complete: bool
) -> tuple[System, t.Type] | None:
    """Return the system with two ids, and their type. Integers that cannot be symbols stay as they are."""
    if program := check_spec(resize(job, of, 2).files, job.instance).program:
        type = of.find(program)
        return (lower_for_logs(program, complete=complete).system, type) if type else None
    if program := check_spec(job.files, job.instance).program:
        names = {
            (item.name.text, field.name.text)
            for parsed in job.files
            for item in parsed.file.items
            if isinstance(item, ast.EventDeclaration)
            for field in item.fields
            if field.type.span.text == of.title
        }
        fields = (one for e in program.events for name, one in e.fields if (e.name, name) in names)
        if numbers := next((one for one in fields if isinstance(one, t.Int)), None):
            return lower_as_written().system, numbers
    return None
