"""An imported file shares the network, the detector and the deadlock check of its importer."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, program_of
from tests.support.spec_files import check_verdicts, check_warnings, load_files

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
