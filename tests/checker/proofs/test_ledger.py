"""The ledger on invented evidence: what proves a property, and what does not."""

import ast
import json
import re
from types import SimpleNamespace

import pytest

from dsmc import Options
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.cache.findings import as_data, from_data
from dsmc.checker.coverage.vacuity import Probed
from dsmc.checker.findings import Findings, skip_search
from dsmc.checker.ledger import (
    Bounded,
    Ledger,
    Open,
    Proved,
    RunFound,
    Skipped,
    VariantRelation,
    record_quiescence,
    record_reduced_search,
    record_search,
    record_static_proofs,
)
from dsmc.checker.plan.variants import PlannedVariant
from dsmc.checker.plan.variants.approximations import Approximations
from dsmc.checker.verdicts import add_details
from dsmc.engine.outcome import Run, Verdict
from dsmc.engine.stop import NO_TRACE
from dsmc.frontend.compile import program_of
from dsmc.reduce.interface import Applied, Identity, Reduced
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.search.result import Exhausted, SearchResult, Store, Unfinished
from tests.support.common import ROOT, system_of
from tests.support.generator import load_text

pytestmark = pytest.mark.quick

SYSTEM = system_of("var x: bool\naction flip { x := not x }\ninvariant a { x }\nreachable b { x }")
NAMES = dict(enumerate(prop.name for prop in SYSTEM.properties))
A, B, ERROR = (list(NAMES.values()).index(name) for name in ("a", "b", "no_range_error"))
PROBED = Probed(SYSTEM, {}, {})
SHORT, LONG = Run((1, 2)), Run((1, 3, 2))
EVERY = frozenset(NAMES.values())


CERTIFICATE = Exhausted(frozenset(NAMES), Store.FINGERPRINTS, is_bounded=True)


def searched(runs=(), end=CERTIFICATE, lost=()):
    """A result without statistics, because the ledger must not read them."""
    return SearchResult(end, frozenset({*runs, *lost}), dict(runs), None)


def claim(proves=EVERY, before=(), **claims):
    """The claims of one reduction, if the original has other properties `before` these."""
    record = Applied(("slices",), SYSTEM, Identity(), proves, EVERY, frozenset(), **claims)
    return Reduced(SYSTEM, (record,)).number_claims([*before, *NAMES.values()])


def test_only_a_certificate_proves_and_only_what_it_evaluated():
    proof = Proved(certificate=CERTIFICATE)
    assert record_search(searched({A: SHORT})) == Ledger(
        {A: RunFound(SHORT), B: proof, ERROR: proof}
    )
    assert record_search(searched(end=replace(CERTIFICATE, evaluated=frozenset({A})))).proved == {A}
    assert record_search(searched(end=Unfinished())) == Ledger()


@pytest.mark.parametrize("end", [CERTIFICATE, Unfinished(NO_TRACE)])
def test_a_hit_without_a_run_stays_open(end):
    found = searched(end=end, lost={A})
    for ledger in (record_search(found), record_reduced_search(found, claim())):
        assert ledger.entries[A] == Open(NO_TRACE)


def test_a_reduced_search_proves_only_what_its_reductions_preserve():
    ledger = record_reduced_search(searched(), claim(frozenset({"a"}), before="xyz"))
    assert ledger == Ledger({3 + A: Proved(("slices",), certificate=CERTIFICATE)})


def test_a_run_that_is_not_lifted_neither_proves_nor_violates():
    assert A not in record_reduced_search(searched({A: SHORT}), claim()).entries


@pytest.mark.parametrize("certificate", [CERTIFICATE, None])
def test_a_stored_proof_keeps_its_certificate(certificate):
    found = Findings(skip_search().add(Ledger({A: Proved(("slices",), "", certificate)})))
    assert from_data(json.loads(json.dumps(as_data(found, None))), None) == found


def test_a_static_proof_waits_for_its_assumptions():
    claims = claim(settled=frozenset({"a"}), assumes=frozenset({"no_range_error"}))
    assert not record_static_proofs(claims, Ledger()).proved
    assert record_static_proofs(claims, Ledger({ERROR: Proved()})).proved == {A}


def test_a_range_error_voids_a_proof_by_quiescence():
    assert record_quiescence(Ledger({0: Proved()}), 1, [7, 8]).proved == {7}
    assert not record_quiescence(Ledger({0: Proved(), 1: RunFound(SHORT)}), 1, [7, 8]).proved


RANKED = [
    Open("stopped", ("without faults",)),
    Proved(),
    RunFound(LONG, shortest=False),
    RunFound(SHORT, shortest=False),
    RunFound(SHORT),
]


@pytest.mark.parametrize("rank", range(1, len(RANKED)))
def test_stronger_evidence_wins_in_either_order(rank):
    strong = Ledger({A: RANKED[rank]})
    for weak in (Ledger({A: entry}) for entry in RANKED[:rank]):
        assert weak + strong == strong + weak == strong
    bounded = Ledger({A: Bounded(("without faults",))})
    assert bounded + strong == strong + bounded == strong


def test_retracting_leaves_runs():
    ledger = Ledger({A: Proved(), B: RunFound(SHORT), ERROR: Proved()})
    assert ledger.retract({A, B}).entries.keys() == {B, ERROR}
    assert ledger.retract().entries.keys() == {B}


@pytest.mark.parametrize(
    ("entry", "invariant", "witness"),
    [
        (Proved(), "holds", "violated"),
        (RunFound(SHORT), "violated", "holds"),
        (Bounded(("without faults",)), "unknown", "unknown"),
        (Open("stopped"), "unknown", "unknown"),
    ],
)
def test_verdicts(entry, invariant, witness):
    ledger = Ledger({A: entry, B: entry})
    assert [ledger.judge(PROBED, n).value for n in (A, B)] == [invariant, witness]


def test_a_range_error_or_an_inconclusive_history_leaves_a_proof_unknown():
    assert Ledger({A: Proved(), ERROR: RunFound(SHORT)}).judge(PROBED, A) is Verdict.UNKNOWN
    observed = replace(PROBED, untold={A: B})
    assert Ledger({A: Proved(), B: RunFound(SHORT)}).judge(observed, A) is Verdict.UNKNOWN


def transfer(entries, relation, spurious=(), source=PROBED):
    return Ledger(entries).transfer(relation, SimpleNamespace(probed=source), SYSTEM, spurious)


@pytest.mark.parametrize(
    ("entry", "valid"),
    [
        (Proved(), {VariantRelation.OVER_APPROXIMATION, VariantRelation.SAME_PROGRAM}),
        (Skipped(), {VariantRelation.OVER_APPROXIMATION, VariantRelation.SAME_PROGRAM}),
        (RunFound(SHORT), set(VariantRelation)),
        (Open("a limit"), {VariantRelation.SAME_PROGRAM}),
    ],
)
def test_which_entries_transfer(entry, valid):
    assert {
        relation for relation in VariantRelation if transfer({A: entry}, relation).entries
    } == valid


def test_a_spurious_run_does_not_transfer_nor_a_proof_that_it_cuts_off():
    entries = {A: Proved(), ERROR: RunFound(SHORT)}
    assert not transfer(entries, VariantRelation.OVER_APPROXIMATION, spurious=[ERROR]).entries


def test_a_transferred_run_stays_with_its_system_and_is_matched_by_name():
    reverse = replace(PROBED, system=replace(SYSTEM, properties=SYSTEM.properties[::-1]))
    there = len(NAMES) - 1 - A
    ledger = transfer({there: RunFound(SHORT)}, VariantRelation.SAME_PROGRAM, source=reverse)
    again = transfer(ledger.entries, VariantRelation.SAME_PROGRAM)
    assert (again.entries[A].source.probed, again.entries[A].number) == (reverse, there)
    assert not again.runs
    assert again.judge(PROBED, A) is Verdict.VIOLATED


def test_a_proof_from_an_under_approximation_gives_unknown(monkeypatch):
    """The planted variant is finite and proves `few`, which enough retransmissions violate."""
    text = (
        "spec s\nmessage M\nrole S { action again when SENDS { send M to R.1 } }\n"
        "role R { var n: 0..99; on M when n < 99 { n += 1 } }\ninvariant few { R.1.n < 99 }"
    )
    job, silent = (load_text(text.replace("SENDS", sends)) for sends in ("true", "false"))
    verdicts = {}
    for relation in (VariantRelation.UNDER_APPROXIMATION, VariantRelation.OVER_APPROXIMATION):
        planted = PlannedVariant(program_of(silent), "planted", relation=relation)
        monkeypatch.setattr(Approximations, "build", lambda *_, planted=planted: planted)
        report = check(job, Options(engine="python", hunt=False, reductions=NO_REDUCTIONS))
        assert any(a.variant == "planted" and a.outcome == "complete" for a in report.attempts)
        verdicts[relation] = report.result("few").word
    # Only the declared relation stands between this proof and a false "holds".
    assert list(verdicts.values()) == ["unknown", "holds"]


def test_only_the_ledger_puts_a_verdict_into_a_result():
    """Elsewhere a result may be made only as "unknown", and its verdict is never replaced."""

    def sets_verdict(call):
        name, keywords = ast.unparse(call.func), {k.arg: k.value for k in call.keywords}
        if name == "Result":
            return ast.unparse(keywords.get("verdict") or call.args[1]) != "Verdict.UNKNOWN"
        return name == "replace" and "verdict" in keywords

    texts = {path: path.read_text() for path in (ROOT / "dsmc/checker").rglob("*.py")}
    setters = {
        path.name
        for path, text in texts.items()
        if re.search(r"\bResult\(|verdict=", text)
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call) and sets_verdict(node)
    }
    assert setters == {"verdicts.py"}
    builder = texts[ROOT / "dsmc/checker/verdicts.py"]
    assert not re.search(r"(?<!is )(?<!is not )Verdict\.(?!UNKNOWN)[A-Z]", builder)
    assert not re.search(r"verdict=(?!Verdict\.UNKNOWN)", builder)
    editors = {path.name for path, text in texts.items() if re.search(r"\bresults=", text)}
    # A doubt withholds verdicts, and the readings that do not hold are appended as rows.
    assert editors == {"verdicts.py", "doubts.py", "rows.py"}
    assert len(re.findall(r"\bresults=", builder)) == 3  # these keep or withhold the verdicts
    markers = {path.name for path, text in texts.items() if re.search(r"\bvacuity=", text)}
    assert markers == {"verdicts.py"}


def test_details_cannot_change_a_verdict():
    report = check(load_text("spec s\nvar x: bool\ninvariant is_set { x }"))
    forged = replace(report.result("is_set"), verdict=Verdict.HOLDS)
    with pytest.raises(AssertionError):
        add_details(report, (forged,))


def test_only_the_ledger_and_its_stored_form_make_proofs():
    sources = (ROOT / "dsmc/checker").rglob("*.py")
    makers = {path.name for path in sources if re.search(r"\bProved\(", path.read_text())}
    assert makers == {"ledger.py", "findings.py"}


def test_bounds_do_not_replace_the_reason_of_an_undecided_property():
    reason, bounds = Ledger({0: Open("too hard")}), Ledger({0: Bounded(("within 5 steps",))})
    both = Ledger({0: Open("too hard", ("within 5 steps",))})
    assert reason + bounds == bounds + reason == both + Ledger({0: Open("")}) == both
    findings = Findings(skip_search().add(both))
    assert from_data(json.loads(json.dumps(as_data(findings, None))), None).outcome.ledger == both
