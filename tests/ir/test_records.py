"""The IR records what lowering knows, and later stages read those records instead of names."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.engine.doubts import ReductionError
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import PASSES, lower
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.reduce import passes
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.plan import Reductions
from tests.support.common import MODELS, VARIED_SPECS, jobs_of
from tests.support.verify import verify_code, verify_records

SPEC = """spec records
message Ping
role A {
  stable sent: bool = false
  process main { greet: broadcast Ping to B; sent := true }
}
role B[2] { on Ping { skip } }
faults { crash A at most 1 }
reachable done { A.1.sent }
"""
#: A search in a generated name or in a title.
PARSING = re.compile(
    r"\b(startswith|endswith|removeprefix|removesuffix|partition)\([^)]*"
    r"\b(BUDGET|PC|NETWORK|SCRATCH|SIGNED|SUSPECTS|CONFIGURED|CUT_BY|EARLY|OPTIONAL|own\(\S+\))"
    r"|(?<!Purpose\.)\b(BUDGET|PC|NETWORK|SCRATCH|SUSPECTS|CONFIGURED|CUT_BY|own\(\S+\))( not)? in "
    r"|\b(origin|step)\.title(\.\w+\(| in )|origin\.title [=!]=|match\(\w+\.title\)"
)
EXEMPT = (
    'binders[0].name.startswith(own("first"))',  # bound names carry no records
    'own("again") not in action.name',  # a checkpoint does not store `Origin.copy_of`
)


def reduce_all(system: y.System) -> tuple[passes.Reduced, ...]:
    wanted = list_names(p for p in system.properties if not isinstance(p, y.APART))
    return passes.reduce_system(system, Goal(wanted, frozenset(), Reductions()))


def test_no_source_file_searches_a_name_for_a_generated_word() -> None:
    """This knows only common spellings. `tests/traces/test_typed_text.py` is strict about `dsmc.traces`."""
    assert PARSING.search("v.name.startswith(BUDGET)")
    assert PARSING.search("CUT_BY in action.name")
    found = [
        f"{path}:{number}"
        for path in Path(dsmc.__file__).parent.rglob("*.py")
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1)
        if PARSING.search(line) and not any(exempt in line for exempt in EXEMPT)
    ]
    assert not found, "read `Variable.purpose` or the fields of `Origin` instead"


def test_variables_and_steps_record_where_they_come_from(lowered) -> None:
    system = lowered(SPEC)
    assert {(v.purpose, v.subject) for v in system.variables} == {
        (y.Purpose.DECLARED, ""),
        (y.Purpose.COUNTER, "main"),
        (y.Purpose.STATUS, "up"),
        (y.Purpose.BUDGET, "crash A"),
        (y.Purpose.CHANNEL, "Ping"),
    }
    (cut,) = (action.origin for action in system.actions if action.origin.is_interrupted)
    assert (cut.labels, cut.construct) == (("greet",), y.Construct.EFFECT)
    assert (cut.interrupted_by, cut.whole) == ("crash", "A.main.greet")
    assert cut.title == "greet: broadcast Ping to B, interrupted by a crash"
    assert {action.origin.receives for action in system.actions} == {"", "Ping"}


def test_an_imported_enum_called_point_is_no_program_counter(spec, checked) -> None:
    move = "action move when at_point == origin { at_point := corner }"
    spec(f"enum point {{ origin, corner }}\nvar at_point: point = origin\n{move}\n", "geometry.dsm")
    report = checked('spec enum_named_point\nimport "geometry.dsm"\nno deadlock\n')
    (trace,) = (result.trace for result in report.results if result.trace)
    assert trace.name == "no_deadlock"
    assert [step.title for step in trace.steps[1:]] == ["move"]


def test_a_reduction_that_loses_a_purpose_is_rejected(lowered, monkeypatch) -> None:
    def forget(part: passes.Reduced, _: Goal) -> passes.Reduced:
        variables = (replace(v, purpose=y.Purpose.AUXILIARY) for v in part.system.variables)
        return replace(part, system=replace(part.system, variables=tuple(variables)))

    monkeypatch.setattr(passes, "PASSES", (passes.Pass(forget, ("slices",)),))
    with pytest.raises(ReductionError, match="lost its purpose"):
        reduce_all(lowered(SPEC))


def test_the_verifier_rejects_broken_systems(lowered) -> None:
    system = lowered(SPEC)
    variables = tuple(replace(v, purpose=y.Purpose.AUXILIARY) for v in system.variables)
    with pytest.raises(AssertionError, match="has the purpose AUXILIARY"):
        verify_records(replace(system, variables=variables), "a test")
    actions = tuple(replace(a, origin=replace(a.origin, variants=())) for a in system.actions)
    with pytest.raises(AssertionError, match="has the variants"):
        verify_records(replace(system, actions=actions), "a test")
    with pytest.raises(AssertionError, match="is not declared"):
        verify_code(replace(system, variables=()), "a test")
    action = replace(system.actions[0], guard=x.Local("stray", t.BOOL))
    with pytest.raises(AssertionError, match="unbound names"):
        verify_code(replace(system, actions=(action,)), "a test")


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("path", MODELS, ids=lambda path: path.stem)
def test_every_pass_leaves_well_formed_code(path: Path) -> None:
    def verified(one):
        def run(program):
            lowered = one(program)
            if lowered.actions is not program.actions:
                verify_code(lowered, one.__name__)
            return lowered

        return run

    system = lower(program_of(jobs_of(path)[0]), tuple(map(verified, PASSES)))
    verify_code(system, "lowering")
    for part in reduce_all(system):
        verify_code(part.system, "the reductions")
