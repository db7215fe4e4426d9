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
        ("ltl p { x } allow D880", []),
        ("ltl p { x }; allow  D880  # on purpose", []),
        ("allow D880\n\n# on purpose\nltl p { x }", []),
        ("## Documented.\nallow D880\nallow D871\nltl p { x }", ["D836"]),
        ("ltl p { x }\nallow D880", ["D880", "D836"]),
        ("ltl p { x } allow D880\nltl q { x }", ["D880"]),
        ("ltl p { x }  # allow D880", ["D880"]),
        ("ltl p { x } allow D999", ["D880", "D837"]),
        ("var allow: bool\nconst D880 = true\ninvariant p { allow or D880 }", []),
    ],
)
def test_it_applies_to_one_line(spec, text, codes):
    assert list_codes(spec(f"var x: bool = true\n{text}")) == codes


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
