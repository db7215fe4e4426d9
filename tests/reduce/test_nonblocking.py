"""The proof that processes never block."""

import pytest

from dsmc import Options, check, load
from dsmc.engine.outcome import Limits
from dsmc.reduce.nonblocking import prove_no_deadlock
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from tests.support.common import system_of, words

TIMED = "receive { Ack { done := true } timeout { skip } }"
NEVER = "invariant never { forall c in C: not c.done }"


def clients(body, rest=NEVER):
    return f"""spec clients
message Ask
message Ack
role S {{ on Ask {{ reply Ack }} }}
role C[2] {{
  stable done: bool = false
  process {{ send Ask to S.1; {body} }}
}}
faults {{ lose at most 1; restart C at most 1 }}
{rest}
"""


@pytest.mark.parametrize(
    ("body", "holds"),
    [
        (TIMED, True),
        (f"while not done {{ {TIMED} }}", True),
        ("receive { Ack { done := true } }", False),
        (f"{TIMED}; await done", False),
        (f"{TIMED}; atomic {{ done := not done; require done }}", False),
        (f"{TIMED}; pick c in C where c == self and done", False),
        (f"{TIMED}; loop {{ done := true }}", False),
    ],
)
def test_the_proof_agrees_with_the_search(spec, body, holds):
    report = check(load(spec(clients(body)))[0], Options(reductions=NO_REDUCTIONS, minimise=False))
    assert (words(report)["no_deadlock"] == "holds") == holds
    assert bool(prove_no_deadlock(system_of(clients(body)), ())) == holds


@pytest.mark.parametrize("after", [1, 1_000])
def test_the_check_ends_with_the_last_violation(spec, after):
    large = f"{NEVER}\nvar n: 0..100000 = 0\naction step when n < 100000 {{ n += 1 }}"
    reductions = Reductions(after=after, slices=False, symmetry=False)
    options = Options(limits=Limits(2_000), reductions=reductions, minimise=False)
    report = check(load(spec(clients(TIMED, large)))[0], options)
    assert words(report) == {"never": "violated", "no_deadlock": "holds"}


def test_range_errors_are_still_sought_without_other_properties():
    assert not prove_no_deadlock(system_of(clients(TIMED, "")), ())


def test_the_proof_is_not_used_if_a_range_error_blocks_a_process(spec):
    """The error comes after the only violation, at which the search could end."""
    text = clients(f"{TIMED}; while n < 40 {{ n += 1 }}; n += 1", f"{NEVER}\nvar n: 0..40 = 0")
    reductions = Reductions(after=1, slices=False, symmetry=False)
    report = check(load(spec(text))[0], Options(reductions=reductions, minimise=False))
    assert words(report) == {
        "never": "violated",
        "no_deadlock": "unknown",
        "no_range_error": "violated",
    }
