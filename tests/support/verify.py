"""Checks of the IR. `conftest.py` runs `verify_records` after every lowering pass and reduction.

Only this module relates generated names to what the IR records, so that a pass which forgets or
loses a record fails a test.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator

from dsmc.frontend import lower
from dsmc.ir import expr as x
from dsmc.ir import names
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import FAULTS
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Construct, Kind, Purpose, Storage, System, Variable, Variant
from dsmc.reduce import passes

#: The names of the variables with a purpose. A reduction's copies have further prefixes.
_NAMES = {
    Purpose.BUDGET: re.compile(rf"{names.BUDGET}.*"),
    Purpose.CHANNEL: re.compile(rf"{names.NETWORK}\..*"),
    Purpose.COUNTER: re.compile(rf"(?!any\.|shadow\.)[\w.]+\.{names.PC}(~?_\d+)?"),
    Purpose.EARLY: re.compile(rf"(?!any\.|shadow\.).*{re.escape(names.EARLY)}"),
    Purpose.QUORUM: re.compile(r"[\w.]+\.quorum~_[\w.]+(~_\d+)?"),
    Purpose.SCRATCH: re.compile(rf"([\w.]+\.)?{names.SCRATCH}\..*"),
    Purpose.SIGNATURES: re.compile(rf"{names.SIGNED}\..*"),
}
_CORE = (s.Assign, s.Let, s.Pick, s.Choose, s.If, s.For, s.While, s.Require, s.Assert, s.Scoped)
_CORE += (s.Leave, s.Mark)


def install() -> None:
    """Verify the result of every lowering pass and reduction in this process."""
    run_pass, apply = lower.run_pass, passes._apply

    def run_verified(program, one):
        if isinstance(one, lower.OptionalPass) and not one.is_needed(program):
            assert one.load()(program) == program, f"`{one.__name__}` is skipped, but is needed"
        program = run_pass(program, one)
        verify_records(program, one.__name__)
        return program

    def apply_verified(one, part, goal):
        made = apply(one, part, goal)
        if made.system is not part.system:
            verify_records(made.system, one.run.__name__)
        return made

    lower.run_pass, passes._apply = run_verified, apply_verified


def verify_records(ir: Program | System, after: str) -> None:
    """Assert that names are unique, and that purposes and origins agree with them."""
    steps = (*getattr(ir, "steps", ()), *ir.actions)
    problems = [problem for step in steps for problem in _check_origin(step)]
    problems += [problem for v in ir.variables for problem in _check_purpose(v)]
    if len({v.name for v in ir.variables}) < len(ir.variables):
        problems.append("two variables have one name")
    assert not problems, f"after {after}: {problems}"


def verify_code(ir: Program | System, after: str) -> None:
    """Assert that the actions use only bound names, and variables at their declared types.

    A system may have only core statements. This takes too long to run in every test.
    """
    types = {v.name: v.type for v in ir.variables}
    problems = [
        f"{action.name}: {problem}"
        for action in ir.actions
        for problem in _check_code(action, types, is_final=isinstance(ir, System))
    ]
    assert not problems, f"after {after}: {problems}"


@functools.cache
def _infer_purpose(name: str) -> Purpose | None:
    return next((purpose for purpose, form in _NAMES.items() if form.fullmatch(name)), None)


def _check_purpose(variable: Variable) -> Iterator[str]:
    expected = _infer_purpose(variable.name)
    if variable.purpose is not expected and (expected or variable.purpose in _NAMES):
        yield f"{variable.name} has the purpose {variable.purpose.name}"
    if variable.purpose is Purpose.DECLARED and variable.storage in (
        Storage.INTERNAL,
        Storage.CONTROL,
    ):
        yield f"{variable.name} is generated, but has no purpose"


def _check_origin(action: Action) -> Iterator[str]:
    origin, name = action.origin, action.name
    kind = Kind.RECOVERY if origin.construct is Construct.OUTAGE_END else Kind.FAULT
    if origin.fault and (origin.fault not in FAULTS or origin.kind is not kind):
        yield f"{name} commits `{origin.fault}` as a step of the kind {origin.kind.name}"
    if (Variant.INTERRUPTED in origin.variants) != (names.CUT_BY in name):
        yield f"{name} has the variants {origin.variants}"
    elif origin.variants and origin.is_interrupted != bool(origin.whole and origin.interrupted_by):
        yield f"{name} does not say what it interrupts"
    if origin.construct in (Construct.HANDLER, Construct.RECEIVE) and not origin.receives:
        yield f"{name} does not say what it receives"


def _check_code(action: Action, types: dict[str, t.Type], *, is_final: bool) -> Iterator[str]:
    statements = list(s.walk(action.body))
    heads = (e for param in action.params for e in (param.domain, param.where))
    expressions = [*heads, *dict(action.names).values(), action.guard, *s.all_exprs(action.body)]
    bound = {param.name for param in action.params} | dict(action.names).keys()
    bound.update(name for statement in statements for name in s.binds(statement))
    bound.update(name for e in expressions for name in x.bound_in(e))
    if free := {name for e in expressions for name in x.free_names(e)} - bound:
        yield f"unbound names {sorted(free)}"
    used = [part for e in expressions for part in x.walk(e) if isinstance(part, x.Global)]
    used += [st.place.base for st in statements if isinstance(st, s.Assign)]
    for variable in used:
        is_pending = not is_final and variable.name not in types  # a later pass replaces it
        if not is_pending and types.get(variable.name) != variable.type:
            yield f"{variable.name} is not declared with the type that it is used at"
    for statement in statements if is_final else ():
        if not isinstance(statement, _CORE):
            yield f"{type(statement).__name__} is not a core statement"
