"""`refines` gives the abstract spec's standard components the constants of the concrete ones."""

import pytest

from dsmc import Overrides, load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from tests.support.name_errors import list_errors

TWO_WRITES = """import "std/rpc.dsm"
use rpc: RemoteCall<C, S, bool, bool> {{ {constants} }}
role C {{ process {{ rpc.call_and_wait(S, true) }} }}
role S {{
  var x: bool
  var y: bool
  on rpc.serve(_, _) {{ x := true; y := true; return true }}
}}
"""
THREADS = "const WORKERS = 1"
FOLLOWS = "const rpc.WORKERS = rpc.WORKERS"
GIVING_UP = """import "std/rpc.dsm"
use rpc: RemoteCall<C, S, bool, bool> {{ {constants} }}
role C {{ var gave_up: bool; process {{ {code} }} }}
role S {{ on rpc.serve(_, _) {{ return true }} }}
"""


@pytest.mark.parametrize(
    ("concrete", "abstract", "line", "word"),
    [
        ("", "", "", "holds"),
        (THREADS, THREADS, "", "holds"),
        (THREADS, "", FOLLOWS, "holds"),
        ("const WORKERS = 0", "", FOLLOWS, "holds"),
        ("", THREADS, FOLLOWS, "violated"),
        ("", THREADS, "const rpc.WORKERS = none", "holds"),
        (THREADS, THREADS, "const rpc.WORKERS = 0", "violated"),
        ("", "", "const rpc.WORKERS = 1", "violated"),
    ],
)
def test_the_abstract_handler_is_a_thread_if_its_count_is_set(spec, concrete, abstract, line, word):
    spec(TWO_WRITES.format(constants=abstract), "abstract.dsm")
    block = f'refines claim of "abstract.dsm" {{ {line} }}'
    (job,) = load(spec(TWO_WRITES.format(constants=concrete) + block))
    assert check(job).result("claim").word == word


@pytest.mark.parametrize(("concrete", "abstract"), [(THREADS, ""), ("", THREADS)])
def test_a_count_that_differs_needs_a_line(spec, concrete, abstract):
    spec(TWO_WRITES.format(constants=abstract), "abstract.dsm")
    text = TWO_WRITES.format(constants=concrete) + 'refines claim of "abstract.dsm" {}'
    assert [error.code for error in list_errors(spec, text)] == ["D421"]


def test_a_spec_refines_itself_if_the_command_line_sets_the_count(spec):
    spec(TWO_WRITES.format(constants=""), "abstract.dsm")
    path = spec(f'import "abstract.dsm"\nrefines claim of "abstract.dsm" {{ {FOLLOWS} }}')
    (job,) = load(path, Overrides(constants=("rpc.WORKERS=2",)))
    assert check(job).result("claim").word == "holds"


def test_the_abstract_call_gets_the_concrete_delay(spec):
    """With these constants no call times out, so the abstract client never gives up."""
    call = "if rpc.call(S, true) == none { gave_up := true }"
    spec(GIVING_UP.format(constants="", code=call), "abstract.dsm")
    text = GIVING_UP.format(constants="const DELAY = 1; const TIMEOUT = 3", code="gave_up := true")
    lines = "const rpc.DELAY = rpc.DELAY; const rpc.TIMEOUT = rpc.TIMEOUT; hide C.rpc.calls, C.rpc.pending"
    block = f'refines claim of "abstract.dsm" {{ {lines} }}'
    (job,) = load(spec(text + block))
    assert check(job).result("claim").word == "violated"
    assert "abstract-component" in {found.name for found in list_corrections(job, compile_job(job))}
