"""A nested check that has no budget is unknown, and its caller reads that as neither yes nor no."""

import pytest

from dsmc.analyses.cap import cap
from dsmc.analyses.classify import classify
from dsmc.base.frozen import replace
from dsmc.checker import nested
from dsmc.checker.api import Options, check, check_alone, check_variant, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.comparison.cap.classes import Class
from dsmc.checker.comparison.tolerance.search import find_tolerance
from dsmc.checker.doubts import apply_doubts
from dsmc.checker.nested import CheckPurpose, choose_options
from dsmc.checker.results import Vacuous
from dsmc.engine.outcome import Limits, Verdict
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.reports.commands.check import report_text
from dsmc.reports.json import result_as_data
from tests.support.specs.stuck import LIMITS
from tests.support.specs.transactions import SPLIT, UNDECIDED_VOTER

TESTED = set()


def exhausts(*purposes):
    """Give a test the fixture `exhaust`, whose call takes away the budget of these purposes."""
    TESTED.update(purposes)
    names = "-".join(purpose.name for purpose in purposes)
    return pytest.mark.parametrize("exhaust", [purposes], indirect=True, ids=[names])


@pytest.fixture
def exhaust(request, monkeypatch):
    stopped = set()

    def choose(asked, purpose):
        options = choose_options(asked, purpose)
        if purpose not in request.param:
            return options
        stopped.add(purpose)
        # A limit of zero would mean no limit, so the search may store its initial state.
        limits = replace(options.limits, states=1)
        return replace(options, limits=limits, hunt=False, reductions=NO_REDUCTIONS)

    yield lambda: monkeypatch.setattr(nested, "choose_options", choose)
    assert stopped == set(request.param), "the test ran no check with this purpose"


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


def test_every_purpose_is_tested():
    assert set(CheckPurpose) == TESTED


#: The last action never runs, which only a search shows.
COUNTER = """spec counter
message M
role A {
  var n: 0..9 = 0
  action count when n < 8 { n += 2 }
  action tell when n == 3 { send M to A }
  on M { n := 0 }
}
invariant even { A.n > 6 implies A.n == 8 }
"""
#: A restart lets the node count twice.
FORGETFUL = """spec forgetful
role A {
  var n: 0..3 = 0
  stable total: 0..4 = 0
  action count when n < 3 and total < 4 { n += 1; total += 1 }
}
faults { restart A at most 1 }
invariant once { A.total < 4 }
"""
#: An AP store in which no session both writes and reads.
STORE = """spec store
message Put
history reg: register<0..1> = 0
role Writer { on start { begin reg.write(1); send Put to Reader; end reg.write } }
role Reader {
  var value: 0..1 = 0
  var reads: 0..2 = 0
  on Put { value := 1 }
  action read when reads < 2 { reads += 1; begin reg.read; end reg.read -> value }
}
guarantee read_your_writes(reg)
"""


@exhausts(CheckPurpose.ORIGINAL)
def test_the_verdict_is_unknown(exhaust, job):
    exhaust()
    assert check(job(COUNTER)).result("even").verdict is Verdict.UNKNOWN


@exhausts(CheckPurpose.PLANNED)
def test_an_approximation_proves_nothing(exhaust, job):
    flood = job(COUNTER.replace("when n == 3", ""))
    assert check(flood).result("even").verdict is Verdict.HOLDS
    exhaust()
    assert check(flood).result("even").verdict is Verdict.UNKNOWN


@exhausts(CheckPurpose.ANALYSIS)
def test_a_design_gets_no_class_and_no_guarantee(exhaust, job):
    exhaust()
    table = cap(job(STORE), Options())
    assert (table.cap_class, table.keeps) == (None, [])


@exhausts(CheckPurpose.OTHER_FAULTS)
def test_no_fault_budget_is_tolerated_or_refuted(exhaust, job):
    exhaust()
    found = find_tolerance(job(FORGETFUL), Options(), check_variant)
    profile = found.profiles[0]
    assert profile.unknown
    assert not profile.largest
    assert not profile.smallest


@exhausts(CheckPurpose.OTHER_FAULTS)
@pytest.mark.parametrize("claim", ["tolerates {}", "never holds"])
def test_an_expected_tolerance_is_neither_met_nor_missed(exhaust, job, claim):
    exhaust()
    report = check(job(f"{FORGETFUL}model m {{ expect once {claim} }}"))
    assert [surprise.unknown for surprise in report.surprises] == [True]


@exhausts(CheckPurpose.OTHER_FAULTS)
@pytest.mark.parametrize("name", ["CP", "AP", "both", "neither"])
def test_an_expected_class_is_neither_met_nor_missed(exhaust, job, name):
    exhaust()
    report = check(
        job(f"{STORE}\nmodel m {{ expect cap {name}; expect read_your_writes vacuous }}")
    )
    assert [surprise.unknown for surprise in report.surprises] == [True]


@exhausts(CheckPurpose.SMALLER)
def test_no_smaller_instance_is_decided(exhaust, job):
    large = job("""spec large
    const N = 8
    role A[N] { var n: 0..9 = 0; action count when n < 8 { n += 2 } }
    invariant even { forall a in A: a.n != 7 }
    """)
    options = Options(limits=Limits(states=20_000), reductions=NO_REDUCTIONS)
    assert any(instance.is_decided for instance in check(large, options).smaller)
    exhaust()
    assert not any(instance.is_decided for instance in check(large, options).smaller)


@exhausts(CheckPurpose.FAULTS)
def test_a_fault_may_be_needed(exhaust, job):
    exhaust()
    (need,) = check(job(FORGETFUL)).result("once").trace.needs
    assert need.text.startswith("may need")


@exhausts(CheckPurpose.VACUITY)
def test_a_guarantee_is_perhaps_vacuous(exhaust, job):
    assert check(job(STORE)).result("read_your_writes").vacuous is Vacuous.YES
    exhaust()
    report = check(job(STORE))
    result = report.result("read_your_writes")
    assert result.vacuous is Vacuous.UNKNOWN
    assert "limit" in result_as_data(result)["vacuity_unknown"]
    assert "perhaps vacuously" in report_text(report)


@exhausts(CheckPurpose.VACUITY)
def test_cap_keeps_no_guarantee_that_may_be_vacuous(exhaust, job):
    exhaust()
    # A value that is forgotten breaks the stronger guarantees, which would hide this one.
    flickering = STORE.replace("-> value }", "-> value; value := 0 }")
    table = cap(job(flickering), Options())
    assert table.cap_class is Class.AP
    assert "read_your_writes" not in table.summary
    assert "read_your_writes" in [cell.guarantee for cell in table.remainders[0].undecided]

    cells = [cell for row in classify(job(flickering), Options()).rows for cell in row.cells]
    assert "read_your_writes" in [cell.guarantee for cell in cells if cell.vacuity_doubt]


@exhausts(CheckPurpose.ANTECEDENTS, CheckPurpose.COVERED)
def test_strict_vacuity_and_coverage_are_neither_met_nor_missed(exhaust, job, monkeypatch):
    exhaust()
    monkeypatch.setattr("dsmc.checker.review.antecedents._WALK_EFFORT", 0)
    surprises = check(job(COUNTER), Options(strict=True)).surprises
    assert all(surprise.unknown for surprise in surprises)
    assert surprises[0].expected == "even holds non-vacuously"
    assert any("tell" in surprise.expected for surprise in surprises)


@exhausts(CheckPurpose.CLAUSES)
def test_the_other_clauses_of_a_violated_guarantee_are_unknown(exhaust, job):
    exhaust()
    result = check(job(SPLIT)).result("atomic_commit")
    verdicts = [clause.result.word for clause in result.clauses]
    assert verdicts == ["unknown", "unknown", "unknown", "violated"]


@exhausts(CheckPurpose.READINGS)
def test_a_stricter_reading_is_cut_short_and_the_verdict_stays(exhaust, job):
    exhaust()
    report = check(job(UNDECIDED_VOTER))
    result = report.result("atomicity")
    assert (result.word, result.excuses) == ("holds", ())
    assert "limit" in result_as_data(result)["excuses_unknown"]
    assert report.result("no_blocking").word == "unknown"
    assert [unmet.unknown for unmet in report.surprises] == [True]


@exhausts(CheckPurpose.DEAD_CODE)
def test_a_handler_is_not_certainly_unused(exhaust, job):
    assert not any(unmet.unknown for unmet in check_alone(job(COUNTER)).surprises)
    exhaust()
    assert [unmet.unknown for unmet in check_alone(job(COUNTER)).surprises] == [True, True]


@exhausts(CheckPurpose.IMPOSSIBLE_FAULTS)
def test_a_fault_may_be_impossible_also_in_a_cached_check(exhaust, job, monkeypatch, tmp_path):
    monkeypatch.setattr("dsmc.checker.review.hazards.sample.SAMPLE_STEPS", 1)
    lossy = job(COUNTER + "faults { lose M at most 1 }")
    assert "D816" in [warning.code for warning in check(lossy).warnings]
    exhaust()
    cache = Cache(Store(tmp_path / "answers"))
    for _ in range(2):
        report = check(lossy, cache=cache)
        assert "D816" not in [warning.code for warning in report.warnings]
        assert "it is unknown whether D816 applies" in report_text(apply_doubts(report))


@exhausts(CheckPurpose.PITFALLS)
def test_a_pitfall_may_apply(exhaust, job):
    early = job("""spec early
    message M
    role A { start { send M to B } }
    role B { var got: bool = false; on M { got := true } }
    faults { crash A at most 1 }
    quiescent arrives { B.got }
    """)
    assert "D806" in [warning.code for warning in check(early).warnings]
    exhaust()
    report = apply_doubts(check(early))
    assert report.result("arrives").word == "unknown"
    assert "it is unknown whether D806 applies" in report_text(report)


@exhausts(CheckPurpose.KINDS)
def test_there_may_be_further_kinds_of_violation(exhaust, job):
    options = Options(counterexamples=2)
    assert check(job(FORGETFUL), options).result("once").has_more_kinds is False
    exhaust()
    assert check(job(FORGETFUL), options).result("once").has_more_kinds is None


@exhausts(CheckPurpose.RECURRENCE)
def test_retries_on_a_queue_may_be_stuck(exhaust, job):
    text, _ = LIMITS["lossy queue"]
    assert check(job(text)).result("p").word == "holds"
    exhaust()
    assert check(job(text)).result("p").word == "unknown"
