"""The client of a `Store` may send a write again when it gets no answer."""

import pytest

from dsmc import load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts


def write_spec(rest, constants=""):
    return f"""import "std/store.dsm"
    use kv: Store<1..2, 0..2> {{ const UNKNOWN_OUTCOMES = 1; {constants} }}
    {rest}
    """


REFUSED = """init { kv.values[1] := 0 }
role A {
  var is_refused: bool = false
  process { is_refused := not %s }
}
invariant succeeds { not A.is_refused }"""


@pytest.mark.not_in_ci(but=["kv.delete(1)", "kv.put_if_absent(2, 1)"])
@pytest.mark.parametrize(
    "call",
    [
        "kv.put_if_absent(2, 1)",
        "kv.put_if_value(1, 0, 1)",
        "(kv.put_if_version(1, 1, 1) != none)",
        "(kv.put_fenced(1, 1, 1, 1) != none)",
        "kv.delete(1)",
        "kv.delete_if_value(1, 0)",
        "kv.delete_if_version(1, 1)",
    ],
)
@pytest.mark.parametrize(("resends", "verdict"), [("true", "violated"), ("false", "holds")])
def test_a_write_is_refused_by_its_own_first_attempt(explained, call, resends, verdict):
    report = explained(write_spec(REFUSED % call, f"const VERSIONS = 2; const RESENDS = {resends}"))
    assert words(report)["succeeds"] == verdict
    assumed = "; ".join(text for _, text in report.configuration.assumptions)
    assert ("no client resends" in assumed) == (resends == "false")


@pytest.mark.parametrize(("claim", "is_advised"), [("kv.revision < 3", True), ("false", False)])
def test_a_run_with_a_resend_names_the_constant(run_dsmc, spec, claim, is_advised):
    rest = f"role A {{ process {{ kv.put(1, 1) }} }}\ninvariant claim {{ {claim} }}"
    result = run_dsmc("check", str(spec(write_spec(rest, "const VERSIONS = 2"))))
    assert result.exit_code == 1
    assert ("set `const RESENDS = false` for `kv`" in result.stdout) == is_advised


#: The constants and the rest of specs in which every property holds or is reachable.
CLAIMS = {
    "a write undoes a later one": (
        "",
        """role A { var is_done: bool = false; process { kv.put(1, 1); kv.put(1, 2); is_done := true } }
        reachable undone { A.is_done and kv.values[1] == 1 }""",
    ),
    "a resend has a version of its own": (
        "const VERSIONS = 2",
        "role A { process { kv.put(1, 1) } }\nreachable twice { kv.revision == 3 }",
    ),
    "the thread stays in its branch": (
        "",
        """role A { process { try { either { kv.put(1, 1) } or { kv.put(2, 1) } } catch { stop } } }
        invariant one_key { kv.values.len <= 1 }""",
    ),
    "a timeout does not become idle": (
        "",
        """role A {
          var wanted: bool = true
          var has_ended: bool = false
          action withdraw { wanted := false }
          timeout save when wanted and not has_ended {
            try { kv.put(1, 1) } catch { skip }
            has_ended := true
          }
        }
        quiescent ends { 1 in kv.values implies A.has_ended }""",
    ),
    "a resend does not throw": (
        "",
        """role A { process { loop { try { kv.put(1, 1); break } catch { skip } } } }
        eventually written { 1 in kv.values }""",
    ),
    "a fault loses the reply": (
        "",
        """role A {
          var has_failed: bool = false
          process { try { saving: kv.put(1, 1) } catch { has_failed := true } }
        }
        faults { lose reply of saving at most 1 }
        reachable fails { A.has_failed }""",
    ),
    "an open transaction survives": (
        "",
        """import "std/database.dsm"
        use db: Database<1..1, 1..1>
        role A { process { db.begin(); db.write(1, 1); kv.put(1, 1); db.commit() } }
        reachable commits { 1 in db.rows }""",
    ),
}


@pytest.mark.parametrize("name", CLAIMS)
def test_a_claim_about_resends(checked, name):
    constants, rest = CLAIMS[name]
    text = write_spec(rest, constants)
    verdicts = words(checked(text))
    assert set(verdicts.values()) <= {"holds", "reachable"}, verdicts

    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


@pytest.mark.parametrize("budget", [0, 1])
def test_saved_work_is_outdated_if_a_write_could_get_no_answer(spec, budget):
    text = write_spec(REFUSED % "kv.delete(1)").replace("OUTCOMES = 1", f"OUTCOMES = {budget}")
    (job,) = load(spec(text))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("unresent-write" in names) == (budget > 0)
