"""Reductions and the simplifier neither hide a range error nor invent one."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits
from dsmc.reduce.errors import excludes_range_errors
from dsmc.reduce.interface import list_switches
from dsmc.reduce.plan import NO_REDUCTIONS, at_once, only
from tests.support.common import system_of, words
from tests.support.rewritten import reduce_whole

SLOTS = """
const SLOTS: seq<0..1, 2> = [0, 1]
var cursor: 0..2 = 0
var open: bool = false
var used: bool = false
var other: 0..1 = 0
action flip { other := 1 - other }
action advance when cursor == 0 { cursor := 2 }
invariant calm { other <= 1 and not used }
"""
CLOSING = """
var log: seq<0..1, 2> = [0]
var open: bool = true
var used: bool = false
invariant sane { used or not used or open }
"""
VOTES = """
role Voter[2] { start { send Vote(0) to Leader.1 } }
invariant sane { forall l in Leader: l.elected or not l.elected }
"""
#: Each guard fails before it reaches a conjunct that is false.
MASKED = [
    "action use when SLOTS[cursor] == 0 and open { used := true }",
    "action use(i in 0..2) when SLOTS[i] == 5 and i < 2 { used := true }",
    "action use(n in 0..30) when SLOTS[cursor] == n and open { used := true }",
    "action use(n in 0..30 where n < 2 or SLOTS[cursor] == n) when open { used := true }",
    "action use(n in 0..30 where SLOTS[cursor] == n, b in bool where open) { used := true }",
    "action use(b in bool where SLOTS[cursor] == 0, n in 0..30 where open) { used := true }",
    "action use(n in 0..30, i in 0..1 where i > n) when SLOTS[cursor] == 5 { used := true }",
]
OPENS = "\naction unlock when used { open := true }"
CASES = [
    *((SLOTS + action + OPENS, "slices", True) for action in MASKED),
    (
        "var s: set<bool> = {true}\nvar x: bool\naction empty { s := {} }\naction arm { x := true }\n"
        "action use when x and not (choose c in s: true) { x := false }",
        "slices",
        True,
    ),
    *(
        (
            f"{CLOSING}action close {{ open := false; {then} }}\n{use} {{ used := true }}",
            "dead_values",
            bool(then),
        )
        for then in ("", "log := []")
        for use in (
            "action use when log.last == 0 and open",
            "action use(i in 0..log.last) when open",
        )
    ),
    (
        CLOSING + "var zero: 0..1 = 0\naction keep when used { zero := 0 }\n"
        "action close { open := false }\naction use when log == [] and 1 div zero == 1 and open {}",
        "dead_values",
        False,
    ),
    *(
        (
            f"""message Vote(weight: 0..1) counted
            role Leader {{
              var elected: bool = false
              on Vote(weight) {{ let share = 1 div {divisor} }}
              on 2 of Vote(_) when not elected {{ elected := true }}
            }}{VOTES}""",
            reduction,
            divisor == "weight",
        )
        for divisor in ("weight", "(weight + 1)")
        for reduction in ("quorums", "dead_messages")
    ),
]


def decide(path, reductions):
    options = Options(limits=Limits(2_000), engine="python", reductions=reductions, minimise=False)
    return words(check(load(path)[0], options))


@pytest.mark.parametrize(("text", "reduction", "fails"), CASES, ids=range(len(CASES)))
def test_a_reduction_keeps_range_errors(spec, text, reduction, fails):
    path = spec(f"spec s\n{text}\n")
    plain = decide(path, NO_REDUCTIONS)
    assert (plain.get("no_range_error") == "violated") == fails
    assert decide(path, at_once(only(reduction))) == plain


@pytest.mark.parametrize(
    ("statement", "fails"),
    [
        ("require leader? != OTHER", True),
        ("require leader? in {OTHER}", True),
        ("require forall i in 0..1 where leader? == A.1: true", True),
        ("require not exists i in 0..1 where leader? == A.1: false", True),
        ("require {i for i in 0..leader?.index if false} == {}", True),
        ("seen[leader?] := seen[leader?]", True),
        ("require (let l = leader?: leader == none or seen[l])", True),
        ("require has(leader?)", True),
        ("require match leader { some(l) => leader == none or seen[l], none => true }", False),
    ],
)
def test_simplification_keeps_range_errors(spec, statement, fails):
    text = f"""spec s
    role A[2] {{}}
    role B {{}}
    const OTHER: Node = B.1
    var leader: option<A> = none
    var seen: map<A, bool>
    fun has(a: A): bool = leader != none and seen[a]
    action elect {{ leader := some(A.1); seen[A.1] := true }}
    action look {{ {statement} }}
    invariant sane {{ not seen[A.2] }}
    """
    assert (decide(spec(text), NO_REDUCTIONS).get("no_range_error") == "violated") == fails


@pytest.mark.parametrize(("guard", "is_free"), [("n < 9", True), ("n != 5", False)])
def test_range_errors_are_excluded_by_guards(guard, is_free):
    system = system_of(f"spec s\nvar n: 0..9\naction step when {guard} {{ n += 1 }}\n")
    assert excludes_range_errors(system) == is_free


@pytest.mark.parametrize(("finish", "is_reduced"), [("skip", True), ("busy := false", False)])
def test_a_quorum_that_keeps_its_messages_fires_only_once(finish, is_reduced):
    system = system_of(f"""spec s
    network fifo
    message Vote
    role Voter[2] {{ start {{ send Vote to Leader.1 }} }}
    role Leader {{
      var busy: bool = false
      var log: seq<bool> = []
      on 2 of Vote when not busy {{ busy := true; log += true }}
      action finish when busy {{ {finish} }}
    }}
    invariant logged {{ Leader.1.busy implies Leader.1.log != [] }}
    """)
    part = reduce_whole(system, only("quorums"))
    assert ("quorums" in list_switches(part.applied)) == is_reduced


def test_a_range_error_after_the_last_violation_voids_the_proof_of_no_deadlock(spec):
    text = """spec counter
    role Counter { var n: 0..9 = 0; process { loop { n += 1; n += 1 } } }
    invariant zero { Counter.1.n == 0 }
    """
    found = decide(spec(text), at_once(only("nonblocking")))
    assert found == {"zero": "violated", "no_deadlock": "unknown", "no_range_error": "violated"}
