"""The proof that processes never block."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.nonblocking import prove_no_deadlock
from dsmc.reduce.plan import NO_REDUCTIONS, Generation, Reductions
from tests.support.common import system_of, words
from tests.support.generator import generate
from tests.support.laws.blocking import compare_with_search
from tests.support.laws.law import AGREES

TIMED = "receive { Ack { done := true } timeout { skip } }"
QUORUM = "receive {{ quorum of Vote(v) from S as all_n {{ {} }} timeout {{ skip }} }}"
NEVER = "invariant never { forall c in C: not c.done }"


def clients(body, rest=NEVER):
    return f"""spec clients
message Ask
message Ack
message Vote(n: 0..1)
role S {{ on Ask {{ reply Ack; reply Vote(0) }} }}
role C[2] {{
  stable done: bool = false
  atomic proc flip(): bool {{ done := not done; return done }}
  atomic proc insist(): bool {{ require done; return done }}
  process {{ send Ask to S.1; {body} }}
}}
faults {{ lose at most 1; restart C at most 1 }}
{rest}
"""


@pytest.mark.not_in_ci(
    but=[
        "atomic { if not done { require done } }-False",
        "pick c in C where c != self; done := c == self",
    ]
)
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
        (QUORUM.format("if exists n in all_n: n != 0 { done := true }"), True),
        (QUORUM.format("if not done and 1 in all_n { done := true }"), True),
        (QUORUM.format("if not (1 in all_n) { done := true }"), True),
        (QUORUM.format("await 1 in all_n"), False),
        ("pick n in 1..2; done := n == 1", True),
        ("pick c in C where c != self; done := c == self", True),
        ("pick n in 1..2 where n > 1 and done; done := n == 1", False),
        ("if flip() { done := false }", True),
        ("if insist() { done := false }", False),
        ("atomic { either { require done } or { require not done } }", True),
        ("atomic { either { require done } or { done := not done; require not done } }", False),
        ("atomic { if not done { require done } }", False),
        (
            "receive { Ack { skip } timeout when done { skip } timeout when not done { skip } }",
            True,
        ),
        ("receive { Ack { skip } timeout when done { skip } }", False),
        ("loop { done := not done }", True),
        ("loop { atomic { if done { done := false } } }", False),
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


@pytest.mark.parametrize("wait", ["await done", "receive { Ack { skip } }"])
def test_the_line_that_may_block_is_named(wait):
    text = clients(f"{TIMED}\n{wait}\ndone := false")
    with collect_declined() as declined:
        assert not prove_no_deadlock(system_of(text), ())
    assert [text.splitlines()[refusal.line - 1] for refusal in declined] == [wait]


def test_an_old_checkpoint_keeps_its_deadlock_property():
    system = system_of(clients("pick n in 1..2; done := n == 1"))
    assert not prove_no_deadlock(system, (), Generation.RELEASE_C78C0539)


def test_an_undefined_test_is_no_proof(spec):
    rest = f"{NEVER}\nvar missing: option<bool> = none"
    text = clients("done := true; done := false; if missing? { done := true }", rest)
    report = check(*load(spec(text)), Options(reductions=Reductions(after=0), minimise=False))
    assert words(report)["no_range_error"] == "violated"
    assert words(report)["no_deadlock"] != "holds"


def test_remedies_that_keep_the_instance_come_first(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.explanations.explosion.LEAST_STATES", 0)
    text = clients(f"{TIMED}; {TIMED}; await done").replace("lose at most 1", "lose")
    options = Options(limits=Limits(3), reductions=Reductions(after=0), hunt=False)
    report = check(*load(spec(text)), options)
    advice = "\n".join(report.explosion.advice)
    assert advice.index("-p never") < advice.index("use fewer")
    assert "a plain `timeout`" in "\n".join(report.notes)


@pytest.mark.parametrize(
    ("hook", "fault", "holds"),
    [
        ("", "pause C at most 1", True),
        ("", "crash C", True),
        ("on start { done := false }", "restart C at most 1", True),
        ("on start { require done }", "lose", False),
    ],
)
def test_a_node_that_does_not_run_must_be_able_to_resume(hook, fault, holds):
    text = clients("pick n in 1..2; done := n == 1").replace("  process", f"{hook}\nprocess")
    system = system_of(text.replace("lose at most 1; restart C at most 1", fault))
    assert list(compare_with_search(system)) == ([AGREES] if holds else [])


def test_generated_proofs_agree_with_the_search():
    systems = (generate(seed, ["waits"]).system for seed in range(20))
    outcomes = [outcome for system in systems for outcome in compare_with_search(system)]
    assert {outcome for outcome in outcomes if not outcome.skipped} == {AGREES}
