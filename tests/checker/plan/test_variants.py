"""A verdict is the same for a selection of properties, and for a variant and its plain check."""

import pickle

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, check_variant, load
from dsmc.checker.details import read_configuration
from dsmc.checker.inputs.fault_lines import list_fault_lines
from dsmc.checker.limited import report_unknown
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import INTERRUPTED
from dsmc.frontend.project import Overrides
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.variants import derive, set_budget

PLAIN = Options(engine="python")
#: The second branch of `work` changes only what a guarantee records.
RECORDING = """history h: register<0..1>
role A {{
  var done: bool = false
  timeout work(v in 0..1) when not done {{ {body} }}
}}
guarantee {guarantee}(h)
invariant typed {{ A.1.done or not A.1.done }}
{property}
"""
WRITE, READ = "begin h.write(v); end h.write", "begin h.read; end h.read -> v"
OR_FINISH = "either {{ done := true }} or {{ {} }}"


@pytest.mark.parametrize(
    ("body", "guarantee", "property", "name", "verdict"),
    [
        (OR_FINISH.format(WRITE), "linearizable", "eventually p { A.1.done }", "p", "violated"),
        (OR_FINISH.format(READ), "convergent", "eventually p { A.1.done }", "p", "violated"),
        (
            OR_FINISH.format(WRITE),
            "linearizable",
            "ltl p { next A.1.done }",
            "p",
            "violated",
        ),
        (WRITE, "linearizable", "quiescent p { false }", "p", "holds"),
        (WRITE, "linearizable", "no deadlock", "no_deadlock", "holds"),
        ("begin h.write(v)", "linearizable", "", "no_range_error", "violated"),
    ],
)
def test_a_selection_keeps_the_verdict(spec, body, guarantee, property, name, verdict):
    (job,) = load(spec(RECORDING.format(body=body, guarantee=guarantee, property=property)))
    alone = check(job, replace(PLAIN, properties=(name,)))
    assert [(r.name, r.word) for r in alone.results if not r.reading] == [(name, verdict)]
    whole = check(job, PLAIN)
    for result in alone.results:
        assert whole.result(result.name).word == result.word


@pytest.mark.parametrize(
    ("body", "name"), [(OR_FINISH.format(WRITE), "typed"), (f"done := true; {WRITE}", "p")]
)
def test_an_observer_is_dropped_where_it_cannot_matter(spec, body, name):
    property = "eventually p { A.1.done }"
    (job,) = load(spec(RECORDING.format(body=body, guarantee="linearizable", property=property)))
    report = check(job, replace(PLAIN, properties=(name,)))
    assert (report.system.observers, report.statistics.states) == ((), 2)


def test_a_pin_agrees_with_the_plain_check(spec):
    lines = "expect p never holds; expect linearizable vacuous"
    property = f"eventually p {{ A.1.done }}\nmodel m {{ {lines} }}"
    text = RECORDING.format(
        body=OR_FINISH.format(WRITE), guarantee="linearizable", property=property
    )
    assert check(load(spec(text))[0], PLAIN).surprises == ()


ASSERTIONS = """const K = 1
role A {
  stable n: 0..2 = 0
  on restart { n += 1; assert K > 1 or n < 1; assert n < 2 }
}
faults { restart A at most 2 }
"""


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({}, ["violated", "violated", "unknown"]),
        ({"constants": ["K=2"]}, ["holds", "violated", "unknown"]),
        ({"faults": ["restart A at most 1"]}, ["violated", "holds", "holds"]),
        ({"faults": []}, ["holds", "holds", "holds"]),
    ],
)
def test_every_property_has_a_result_also_from_a_worker(spec, changes, words):
    (job,) = load(spec(ASSERTIONS + "action idle { skip }\n"))
    report = check_variant(pickle.loads(pickle.dumps(derive(job, **changes))), PLAIN)
    properties = derive(job).system.properties
    results = [find_result(report, prop) for prop in properties]
    assert [r.name for r in results] == [prop.name for prop in properties]
    assert [r.word for r in results] == words


def test_a_check_that_compiled_nothing_proves_no_assertion(spec):
    (job,) = load(spec(ASSERTIONS))
    report = report_unknown(job, PLAIN, INTERRUPTED)
    verdicts = {find_result(report, prop).verdict for prop in derive(job).system.properties}
    assert verdicts == {Verdict.UNKNOWN}


def test_edited_fault_lines_mean_what_they_say(spec):
    path = spec("role A[2] {}\nrole B {}\nfaults { crash A.1, A.2, B at most 2; slow B when true }")
    (job,) = load(path)
    crashes, _ = list_fault_lines(job)
    limited = derive(job, faults=[set_budget(line, 1) for line in list_fault_clauses(job)])
    described = ("crash A.1, A.2, B at most 1", "slow B at most 1 when true")
    assert read_configuration(limited.job).faults == described
    for number, rest in enumerate(["A.2, B", "A.1, B", "A.1, A.2"]):
        fewer = derive(job, faults=[crashes.remove_targets([crashes.faults[number]])])
        (plain,) = load(path, Overrides(faults=f"crash {rest} at most 2"))
        assert fewer.program == derive(plain).program
    assert crashes.remove_targets(crashes.faults) is None


def list_needs(path, name):
    return [(n.fault, n.verdict) for n in check(load(path)[0], PLAIN).result(name).trace.needs]


def test_a_range_error_does_not_need_a_fault_just_because_the_search_ended(spec):
    text = """role A { stable n: 0..5 = 0; action t { n += 1 }; on restart { n := 5 } }
    faults { restart A at most 1 }
    invariant small { A.1.n < 3 }
    reachable far { A.1.n == 4 }
    """
    assert list_needs(spec(text), "no_range_error") == [("restart", "violated")]


def test_needed_faults_are_those_of_the_spec_without_the_fault(spec):
    text = """const POLL = true
    var ready: bool = false
    role A {
      var seen: bool = false
      process { loop { if POLL { seen := ready } else { await false } } }
    }
    faults { misconfigure POLL in bool at most 1 }
    """
    assert list_needs(spec(text), "no_deadlock") == [("misconfigure", "violated")]


def test_an_expectation_can_name_a_property_with_primes(spec):
    model = "model m {\n  expect assert_line_4' tolerates { restart A at most 1 }\n}\n"
    path = spec(ASSERTIONS + model)
    (job,) = load(path)
    assert [s.property for s in check(job, PLAIN).surprises] == ["assert_line_4"]
    assert model in format_source("spec.dsm", ASSERTIONS + model)
