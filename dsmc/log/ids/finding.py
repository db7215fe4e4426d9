"""Chooses the type whose ids are checked alone."""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import find_history
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import History, Promise
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose, Storage, System
from dsmc.ir.traversal import filter_block
from dsmc.log.ids.checking import IdChecker
from dsmc.log.ids.finishing import finish_together
from dsmc.log.ids.footprints import is_in_footprint, use_footprints
from dsmc.log.ids.guiding import guide_by_id
from dsmc.log.ids.resizing import IdType, find_total_use, list_id_types, resize
from dsmc.log.ids.sharing import Sharing, SharingError
from dsmc.log.whole import Lowered, SystemChecker, lower_for_logs


class Refusal(NamedTuple):
    """Why the values of a type are not checked alone. It is notable if they look like ids."""

    type: str
    reason: str
    is_notable: bool

    @property
    def text(self) -> str:
        """The sentence for reports."""
        return f"the ids of `{self.type}` are checked together, because {self.reason}"


class _TwoIds(NamedTuple):
    """A spec with enough ids to show what they share."""

    program: Program
    system: System
    id_type: t.Type


def choose_checker(
    job: Job, *, complete: bool, partial: bool
) -> tuple[IdChecker | SystemChecker, list[Refusal]]:
    """Return the checker for the first type whose ids are independent.

    If there is none, return the checker of the whole spec, and why each type was rejected.
    """
    lower_as_written = functools.cache(
        lambda: lower_for_logs(unchosen(job), complete=complete, partial=partial)
    )
    refusals = []
    for candidate in list_id_types(job):
        outcome = _try_type(job, candidate, lower_as_written, complete=complete, partial=partial)
        if isinstance(outcome, IdChecker):
            return outcome, []
        if outcome is not None:
            refusals.append(outcome)
    return _compile_together(job, lower_as_written(), complete=complete, partial=partial), refusals


def _try_type(
    job: Job,
    candidate: IdType,
    lower_as_written: Callable[[], Lowered],
    *,
    complete: bool,
    partial: bool,
) -> IdChecker | Refusal | None:
    """Return a checker if a type's values are independent ids, or why not. None means they are no ids."""
    is_role = isinstance(candidate.declaration, ast.Role)
    total_use = find_total_use(job, candidate)
    objection = f"line {total_use.span.line} uses all of them at once" if total_use else ""
    if objection and is_role:
        return Refusal(candidate.title, objection, is_notable=False)

    try:
        lowered = _lower_footprints(job, candidate, complete=complete)
        if lowered is None:
            lowered = _lower_two_ids(job, candidate, lower_as_written, complete=complete)
    except Mistakes:
        return None  # compiling the spec as written reports them
    if lowered is None:
        return None

    program, system, id_type = lowered
    sharing = Sharing(system, id_type)
    try:
        sharing.prove_independence()
    except SharingError as error:
        objection = str(error)
    if not objection and isinstance(id_type, t.Int):
        objection = "the spec uses them as numbers"
    if objection:
        return Refusal(
            candidate.title,
            objection,
            is_notable=not is_role and _is_indexed_by_id(system, sharing),
        )

    if not is_role and not any(sharing.has_id(variable.type) for variable in system.variables):
        return None
    omitted = {prop.name for prop in system.properties if not sharing.concerns_each_id(prop)}
    for promise in program.promises:
        if not concerns_each_id(promise, find_history(program, promise), sharing):
            omitted.add(promise.property)
    is_owned = sharing.classify_variables()
    return IdChecker(job, candidate, omitted, is_owned, complete=complete, partial=partial)


def _is_indexed_by_id(system: System, sharing: Sharing) -> bool:
    """Does a declared variable have a map from ids, or a set or bag of them?"""
    for variable in Purpose.DECLARED.select(system.variables).values():
        for part in t.inside(variable.type):
            match part:
                case t.Map(key) | t.Set(key) | t.Bag(key) if sharing.has_id(key):
                    return True
    return False


def _compile_together(
    job: Job, lowered: Lowered, *, complete: bool, partial: bool
) -> SystemChecker:
    """Return the checker of the spec as written. Its first symbols that look like ids guide the search."""
    checker = SystemChecker(job, complete=complete, partial=partial, lowered=lowered)
    checker.finish = functools.partial(finish_together, job)
    symbols = [
        candidate
        for candidate in list_id_types(job)
        if isinstance(candidate.declaration, ast.Symbols)
    ]
    if not symbols:
        return checker

    @functools.cache
    def compile_single() -> SystemChecker | None:
        with suppress(Mistakes):
            return SystemChecker(resize(job, symbols[0], size=1), complete=complete)
        return None

    checker.advise = functools.partial(guide_by_id, compile_single, symbols[0].name)
    return checker


def _lower_footprints(job: Job, candidate: IdType, *, complete: bool) -> _TwoIds | None:
    """Lower the spec with the footprints of its components, if the ids can be inside one of them."""
    simpler = use_footprints(job)
    if simpler is None:
        return None
    program = check_spec(resize(simpler, candidate, size=2).files, job.instance).program
    id_type = candidate.find(program) if program else None
    if program is None or id_type is None:
        return None
    stored_types = (variable.type for variable in program.variables if is_in_footprint(variable))
    if not any(
        isinstance(id_type, t.Role) or id_type in t.inside(stored) for stored in stored_types
    ):
        return None

    # A transaction defers the updates of ghosts. That does not change whose entries they write.
    variables = []
    for variable in program.variables:
        if variable.storage is Storage.GHOST:
            variable = replace(
                variable, storage=Storage.STABLE if variable.owner else Storage.SHARED
            )
        variables.append(variable)
    program = map_all(replace(program, variables=tuple(variables)), _update_at_once)
    program = replace(program, specialises=False)  # in a footprint, every assignment counts
    return _TwoIds(program, lower_for_logs(program, complete=complete).system, id_type)


def _update_at_once(block: s.Block) -> s.Block:
    """Return the code with `atomic` in place of each `on commit`."""
    return filter_block(block, lambda st: not (isinstance(st, s.Mark) and st.kind == s.ON_COMMIT))


def _lower_two_ids(
    job: Job, candidate: IdType, lower_as_written: Callable[[], Lowered], *, complete: bool
) -> _TwoIds | None:
    """Return the system with two ids, and their type. Integers that cannot be symbols stay as they are."""
    if program := check_spec(resize(job, candidate, size=2).files, job.instance).program:
        id_type = candidate.find(program)
        if id_type is None:
            return None
        return _TwoIds(program, lower_for_logs(program, complete=complete).system, id_type)
    if integers := _find_logged_range(job, candidate):
        as_written = lower_as_written()
        return _TwoIds(as_written.program, as_written.system, integers)
    return None


def _find_logged_range(job: Job, candidate: IdType) -> t.Int | None:
    """Return the range of integers that a type stands for in the events of the spec as written."""
    program = check_spec(job.files, job.instance).program
    if program is None:
        return None
    items = (item for parsed in job.files for item in parsed.file.items)
    declarations = (item for item in items if isinstance(item, ast.EventDeclaration))
    id_fields = {
        (declaration.name.text, field.name.text)
        for declaration in declarations
        for field in declaration.fields
        if field.type.span.text == candidate.title
    }
    for event in program.events:
        for name, field_type in event.fields:
            if (event.name, name) in id_fields and isinstance(field_type, t.Int):
                return field_type
    return None


# ---------------------------------------------------------------- histories
# Finds the guarantees that can be judged on the run of each id alone.
#
# Such a guarantee says the same of each saga, message or key, whatever happens to the others. Each of these
# must then belong to one id. No other guarantee is judged, since one id's events may be wrong only without
# those of the others, or only together with them.

#: The guarantees of a broadcast that look at one message at a time.
_OF_EACH_MESSAGE = ("no_creation", "no_duplication", "exactly_once", "reliable", "uniform")
#: The guarantees that hold for a key-value store if they hold for each key.
_OF_EACH_KEY = ("linearizable", "strict_linearizable")


def concerns_each_id(promise: Promise, history: History, sharing: Sharing) -> bool:
    """Is a guarantee violated in a run of all ids exactly if it is violated in the run of one?"""
    events = sharing.list_own_events(history.name)
    if events is None or history.definition is not None:
        return False

    match history.object:
        case "saga":
            return all(_names_saga_by_id(event, sharing.id_type) for event in events)
        case "broadcast" if promise.guarantee in _OF_EACH_MESSAGE:
            return sharing.is_key(history.methods[0].asks[0])
        case "kv" if promise.guarantee in _OF_EACH_KEY:
            return sharing.is_key(history.methods[0].asks[0])
    return False


def _names_saga_by_id(event: s.Mark, id_type: t.Type) -> bool:
    """Is the id the saga's orchestrator, or does it give the saga's number?"""
    match event.args:
        case (x.Convert(orchestrator), *_) if orchestrator.type == id_type:
            return True
        case (_, x.Apply(Op.GET, (x.Lit(), symbol)), *_):
            return symbol.type == id_type
    return False
