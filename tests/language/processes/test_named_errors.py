"""`throw` with the name of an error, and the arms of `catch`."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from tests.support.common import words

ERRORS = "enum Error { busy, gone, bad }\nvar x: 0..4 = 0\nvar done: bool\n"
PLACES = {
    "action": "role R { timeout t when not done { done := true; BODY } }",
    "process": "role R { process { BODY } }",
    "atomic": "role R { process { atomic { BODY } } }",
}


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(
    ("body", "result"),
    [
        ("try { throw gone } catch busy { x := 1 } catch bad, gone { x := 2 } catch { x := 3 }", 2),
        ("try { throw } catch busy { x := 1 } catch { x := 3 }", 3),
        ("try { try { throw Error.bad } catch busy { x := 1 }; x := 2 } catch bad { x := 3 }", 3),
        (
            "try { try { throw busy } catch busy { throw gone } catch { x := 1 } } catch { x := 2 }",
            2,
        ),
        ("try { throw busy } catch gone { x := 1 }; x := 2", 0),
        ("try { x := 1 } catch busy { x := 2 } catch gone { x := 3 }; x += 3", 4),
    ],
)
def test_the_innermost_matching_arm_runs(checked, place, body, result):
    text = ERRORS + PLACES[place].replace("BODY", body) + f"\nquiescent right {{ x == {result} }}"
    assert words(checked(text))["right"] == "holds"


def test_one_step_can_throw_to_several_handlers(checked):
    text = """
    atomic proc risk(): 0..1 { either { throw busy } or { throw gone } or { throw } or { return 1 } }
    role R { process { try { let v = risk(); x := v } catch busy { x := 2 } catch gone { x := 3 } } }
    reachable returned { x == 1 }
    reachable first { x == 2 }
    reachable second { x == 3 }
    reachable uncaught { x == 0 and R.1.finished }"""
    assert set(words(checked(ERRORS + text)).values()) == {"reachable", "holds"}


def test_a_local_does_not_capture_the_number_of_the_thread(checked):
    text = """component C {
      shared var seen: set<Thread> = {}
      atomic proc note(thread: 0..1) { seen += self.thread }
    }
    use c: C
    role R { process thread[2] { c.note(0) } }
    quiescent both { c.seen.len == 2 }"""
    assert words(checked(text))["both"] == "holds"


@pytest.mark.parametrize(
    ("body", "code", "place"),
    [
        ("try { skip } catch e { skip }", "D541", "e"),
        ("throw x", "D541", "x"),
        ("try { skip } catch busy { skip } catch gone, Error.busy { skip }", "D202", "Error.busy"),
    ],
)
def test_errors(spec, body, code, place):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(f"{ERRORS}action a {{ {body} }}")))
    assert [(one.code, one.span.text) for one in raised.value.diagnostics] == [(code, place)]
