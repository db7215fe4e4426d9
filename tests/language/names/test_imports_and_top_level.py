"""Imported files, and declarations at the top level."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, program_of
from tests.support.common import size, words
from tests.support.spec_files import check_verdicts, check_warnings, load_files

# ----------------------------------------------------------------
# An imported file shares the network, the detector and the deadlock check of its importer.

LATE = """message Note
role Sender { start { send Note to Receiver.1 } }
role Receiver { timer left: 0..2 = 2; var got: bool = false; on Note { got := true } }
invariant in_time { Receiver.1.left == 0 implies Receiver.1.got }
"""
DETECTING = "role R[2] { var b: bool; action a(q in R) when suspects(q) { b := true } }\n"
WAITING = "role R { var b: bool; process { await b } }\n"


def test_the_network_of_a_model_replaces_that_of_an_import(tmp_path):
    text = 'import "late.dsm"\nmodel m { network fifo delay at most D }'
    (job,) = load_files(tmp_path, text, late=f"const D = 1\nnetwork unordered\n{LATE}")
    assert check_verdicts(job) == {"in_time": "holds"}


@pytest.mark.parametrize(
    ("text", "one", "other", "warned", "confirmation"),
    [
        ('import "one.dsm"\nnetwork fifo', LATE, "", "network fifo", "model m { network fifo }"),
        (f'import "one.dsm"\n{LATE}', "network fifo", "", "network fifo", "network fifo"),
        ("", "detector perfect", DETECTING, "detector perfect", "model m { detector perfect }"),
        ("", "final { true }", WAITING, "final { true }", "final { R.1.b }"),
    ],
)
def test_an_effect_on_another_file_is_reported(tmp_path, text, one, other, warned, confirmation):
    text = text or 'import "one.dsm"\nimport "other.dsm"'
    (job,) = load_files(tmp_path, text, one=one, other=other)
    assert [(w.code, w.span.text) for w in check(job).warnings] == [("D818", warned)]
    assert not check_warnings(*load_files(tmp_path, f"{text}\n{confirmation}"))


def test_two_detectors_in_an_imported_file_are_one_error(tmp_path):
    text = 'import "one.dsm"'
    library = f"detector perfect\ndetector unreliable\n{DETECTING}"
    with pytest.raises(Mistakes) as raised:
        program_of(*load_files(tmp_path, text, one=library))
    assert [(d.code, d.span.line) for d in raised.value.diagnostics] == [("D202", 2)]


@pytest.mark.parametrize(
    ("others", "help"), [({}, ""), ({"mains": ""}, "did you mean `mains.dsm`?")]
)
def test_the_importer_is_not_suggested_for_a_missing_import(tmp_path, others, help):
    with pytest.raises(Mistakes) as raised:
        load_files(tmp_path, 'import "maine.dsm"', **others)
    assert [(d.code, d.help) for d in raised.value.diagnostics] == [("D701", help)]


def test_a_bare_sync_covers_nested_instances(tmp_path):
    text = """component Inner { buffered n: bool = false; proc put() { n := true } }
    component Outer { use inner: Inner; proc save() { inner.put(); sync } }
    role R { use c: Outer; stable saved: bool = false; action go { c.save(); saved := true } }
    faults { restart R at most 1 }
    invariant durable { R.1.saved implies R.1.c.inner.n }"""
    assert check_verdicts(*load_files(tmp_path, text)) == {"durable": "holds"}


# ----------------------------------------------------------------
# Declarations at the top level: one that is ignored, and names that the library uses too.

CLOCKS = """role A[2] {
  var seen: vclock<A, 1>
  var stamp: lamport<2>
  action go when seen[self] == 0 { seen.tick(); seen.merge(seen); stamp.merge(1) }
}
invariant merged { forall p in A: p.stamp == 2 * p.seen[p] }
reachable apart { A.1.seen.concurrent(A.2.seen) and not A.1.seen.before(A.2.seen) }
"""


@pytest.mark.parametrize(
    "declaration",
    ["const n = 1", "var n: bool", "fun max(x: 0..2, y: 0..2): 0..2 = 0", "message max"],
)
def test_a_name_of_the_clock_library_is_free(checked, declaration):
    assert words(checked(CLOCKS + declaration)) == {"merged": "holds", "apart": "reachable"}


@pytest.mark.parametrize("name", ["", "worker"])
def test_a_process_outside_a_role_is_ignored_with_a_warning(checked, name):
    report = checked(
        f"""var n: 0..2 = 0
        action up when n < 1 {{ n += 1 }}
        process {name} {{ n := 2; undeclared := 1 }}
        invariant small {{ n < 2 }}"""
    )
    assert (words(report), size(report)) == ({"small": "holds"}, (2, 1))
    assert [(warning.code, warning.span.line) for warning in report.warnings] == [("D817", 3)]
