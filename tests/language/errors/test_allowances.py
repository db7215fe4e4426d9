"""`allow` accepts an error that rests on a heuristic, at one line."""

import pytest

from dsmc import load
from dsmc.base.diagnostics.codes import CODES
from dsmc.base.diagnostics.severity import SEVERITIES, Severity
from dsmc.checker.checkpoints.inputs import normalise
from dsmc.cli.lsp.problems import list_fixes
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax.format import format_source
from tests.support.spec_files import list_diagnostics

HEURISTIC = [code for code, severity in SEVERITIES.items() if severity is Severity.HEURISTIC]
#: A step of a component that gets D858, since it is shared but assigns a variable of its node.
STEP = "shared timeout t { x := true }"


def list_codes(path):
    return [diagnostic.code for diagnostic in list_diagnostics(path)]


@pytest.mark.parametrize("code", HEURISTIC)
def test_the_quick_fix_accepts_the_example(spec, code):
    text = CODES[code].wrong
    (doubt,) = list_diagnostics(spec(text))
    (fix,) = list_fixes(doubt)
    ((span, new),) = fix.edits
    assert list_codes(spec(text[: span.start] + new + text[span.end :])) == []


@pytest.mark.parametrize(
    ("text", "codes"),
    [
        (f"{STEP} allow D858", []),
        (f"{STEP}; allow  D858  # on purpose", []),
        (f"allow D858\n\n# on purpose\n{STEP}", []),
        (f"## Documented.\nallow D858\nallow D871\n{STEP}", ["D836"]),
        (f"{STEP}\nallow D858", ["D858", "D836"]),
        (f"{STEP} allow D858\nshared timeout u {{ x := false }}", ["D858"]),
        (f"{STEP}  # allow D858", ["D858"]),
        (f"{STEP} allow D999", ["D858", "D837"]),
        (f"{STEP} allow D858\nallow D880", ["D837"]),
        ("var allow: bool\nconst D858 = true\ntimeout t { x := allow or D858 }", []),
    ],
)
def test_it_applies_to_one_line(spec, text, codes):
    component = f"component C {{\nvar x: bool\n{text}\n}}\n"
    assert list_codes(spec(component + "role R { use c: C }\nfaults { crash R }")) == codes


def test_one_model_that_needs_it_is_enough(spec):
    text = CODES["D858"].wrong.replace("x := true }", "x := true } allow D858")
    assert list_codes(spec(text + "\nmodel calm { faults {} }\nmodel crashing {}")) == []


def test_an_editor_only_warns_of_what_a_search_may_refute(spec):
    (estimate,) = estimate_warnings(*load(spec(CODES["D806"].wrong)))
    assert (estimate.code, estimate.is_warning) == ("D806", True)


def test_a_checkpoint_does_not_depend_on_it():
    assert normalise("allow D871\nread() allow D850\nwrite()") == normalise("read()\nwrite()")


def test_the_formatter_keeps_it_on_its_line():
    text = "role A {\nallow   D853\naction a { skip } allow D850 # why\n}\n"
    formatted = "role A {\n  allow D853\n  action a { skip }  allow D850  # why\n}\n"
    assert format_source("", text) == formatted
