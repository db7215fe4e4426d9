"""Ignoring the order of iterations restores symmetry and changes no verdict."""

import random

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.reduce.symmetry.detect import explain_asymmetry, relax_order, symmetry
from dsmc.reports.commands.check import report_text
from dsmc.traces.formats import Detail
from tests.support.automorphisms import assert_symmetric
from tests.support.common import is_many_profile, system_of, words

STATIC = Reductions(after=0, nonblocking=False)


def compare(path):
    """Return the reduced report."""
    (job,) = load(path)
    plain, reduced = (
        check(
            job,
            Options(
                reductions=r,
                compiler="tcc",
                threads=1,
                minimise=False,
                limits=Limits(200_000),
            ),
        )
        for r in (NO_REDUCTIONS, STATIC)
    )
    expected = {name: word for name, word in words(plain).items() if word != "unknown"}
    if "unknown" not in words(plain).values():  # either search may end before a range error
        expected.pop("no_range_error", None)
    assert expected.items() <= words(reduced).items(), path.read_text()
    return reduced


LOGS = """role S[2] { var log: seq<bool, 1>; action add(v in bool) when log == [] { log += v } }
"""
SENDS = """message M
role S[3] {{ var got: bool; on M {{ got := true }} }}
role C {{ {} {{ for p in S {{ send M to p }} }} }}
faults {{ crash C }}
"""
#: A crash can precede the `require`, so the rest of the step is tried.
TRIED = """message M; var open: bool = true; action close { open := false }
role S[3] { var got: bool; on M { got := true } }
role C { stable began: bool; on start { began := true; require open; for p in S { send M to p } } }
faults { crash C }
"""
KEPT = {
    "antecedent": LOGS
    + "invariant i { forall p in S: forall n in 0..p.log.len - 1: (p.log[n] implies p.log.last) }",
    "goal": LOGS + "reachable r { exists p in S: p.log != [] and p.log.last }",
    "partial map": """symbols S[3]; var m: partial_map<S, bool>
        fun any(of: partial_map<S, bool>): bool = exists k in of: of[k]
        action put(k in S, v in bool) when not any(m) { m[k] := v }
        invariant i { count(k for k in m if m[k]) <= 1 }""",
    "choose": """symbols S[3]; var load: map<S, 0..2>
        fun idlest(): S = choose k in S: forall o in S: load[k] <= load[o]
        action add when exists k in S: load[k] < 2 { let k = idlest(); load[k] += 1 }
        invariant i { forall k, o in S: load[k] <= load[o] + 1 }""",
    "queue": """symbols S[3]; message M(k: S); network fifo
        role A { var due: set<S>; var sent: bool
          action add(k in S) when not sent { due += k }
          action flush when not sent { sent := true; for k in due { send M(k) to B } } }
        role B { var got: set<S>; on M(k) { got += k } }
        invariant i { forall k in B.1.got: k in A.1.due }""",
    "crash": SENDS.format("on start") + "quiescent q { forall p, r in S: p.got == r.got }",
    "first loop": SENDS.format("on start").replace("crash C", "restart C at most 1")
    + "quiescent q { forall p, r in S: p.got == r.got }",
    "tried": TRIED + "quiescent q { forall p, r in S: p.got == r.got }",
    "process": SENDS.format("process") + "eventually e { forall p in S: (p.got or not C.1.up) }",
    "lasso": SENDS.format("process") + "eventually e { forall p, r in S: p.got and r.got }",
}


@pytest.mark.not_in_ci("antecedent", "crash", "lasso", "process", "queue")
@pytest.mark.parametrize("name", KEPT)
def test_symmetry_is_kept(spec, name):
    report = compare(spec(KEPT[name]))
    assert "symmetry of S" in report.statistics.reductions.rpartition("liveness")[2]
    assert explain_asymmetry(report.system) == ()


FIRST = """symbols S[3]; var m: map<S, option<bool>>; var done: bool
init { m[S.1] := some(true) }
"""
ORDERED = {
    "lock order": """symbols S[2]; var held: set<S>
        role T[2] { process { for k in S { atomic { await k not in held; held += k } }; held := {} } }""",
    "prefix": SENDS.format("on start") + "quiescent q { forall p in S: (p.got implies S.1.got) }",
    "tried prefix": TRIED + "quiescent q { forall p in S: (p.got implies S.1.got) }",
    "liveness": SENDS.format("process") + "l: (exists p in S: p.got) leads to S.1.got",
    "choose": """symbols S[3]; var seen: set<S>
        action a { seen += choose k in S: true }
        invariant i { seen.len <= 1 }""",
    "atomic loop": """symbols S[2]; var last: option<S>; var seen: set<S>
        action a { for k in S { last := some(k) }; seen += last? }
        invariant i { seen.len <= 1 }""",
    "long loop": """symbols S[2]; var all: set<(S, bool)>; var last: option<S>
        action add(k in S, v in bool) { all += (k, v) }
        action scan { for e in all { last := some(e.0) } }
        invariant i { last == none or all != {} }""",
    "guard": FIRST
    + "fair action a when exists k in S: m[k]? { done := true }\nquiescent q { done }",
    "invariant": FIRST + "invariant i { exists k in S: m[k]? }",
    "goal": FIRST + "reachable r { exists k in S: m[k]? }",
}


@pytest.mark.not_in_ci("guard", "liveness", "lock order", "long loop", "prefix")
@pytest.mark.parametrize("name", ORDERED)
def test_a_spec_that_relies_on_the_order_still_holds(spec, name):
    report = compare(spec(ORDERED[name]))
    assert relax_order(report.system, choices=True) is not None
    assert set(words(report).values()) <= {"holds", "reachable"}
    text = report_text(report, detail=Detail.FULL)
    assert name != "lock order" or "symmetry was restricted" in text


def test_choose_keeps_its_order_where_more_steps_could_hide_a_violation(spec):
    text = """symbols S[2]; var seen: set<S>
        fair action a { seen += choose k in S: true }
        quiescent q { seen == S }"""
    assert words(compare(spec(text))) == {"q": "violated"}


def test_an_atomic_loop_keeps_its_order_where_another_could_hide_a_quiescent_state(spec):
    text = """symbols S[2]; var last: option<S>
        fair action a { for k in S { last := some(k) } }
        quiescent q { last == none }"""
    assert words(compare(spec(text))) == {"q": "violated"}


def test_postponed_crashes_keep_symmetry_if_two_roles_receive_one_kind_of_message(spec):
    text = """message M
        role S[2] { var got: bool; on M { got := true } }
        role C { on start { broadcast M to S; send M to self }; on M { skip } }
        faults { crash S at most 1 }
        quiescent q { forall p in S: p.got or not p.up }"""
    applied = compare(spec(text)).statistics.reductions
    assert "crashes of S postponed" in applied
    assert "symmetry of S" in applied


def test_a_run_is_renamed_until_it_respects_the_order(spec):
    text = """symbols S[3]; var marked: set<S>; var hit: bool
        action mark(k in S) when marked == {} { marked += k }
        action test when marked != {} { hit := (choose k in S: true) not in marked }
        invariant i { not hit }"""
    report = compare(spec(text))
    assert words(report) == {"i": "violated"}
    assert "any_order" in report.statistics.applied


def test_indexing_fixes_only_the_nodes_that_it_can_denote():
    system = system_of("""var turn: 0..1
        role P[4] { var led: bool; action a when self == P[turn] { led := true; turn := 1 } }""")
    assert [of.name for of in symmetry(system).group] == ["P.3 to P.4"]


def test_the_report_lists_reductions_by_search(spec):
    (job,) = load(spec(KEPT["process"]))
    report = check(job, Options(reductions=Reductions(after=0, quiescence=False)))
    text = report_text(report, detail=Detail.FULL)
    assert "\n  liveness, with reductions: symmetry of S (" in text


def test_many_processes_keep_their_order():
    text = "role P[5] { var seen: set<P>; process { for p in others { seen += p } } }"
    assert relax_order(system_of(text)) is None
    assert relax_order(system_of(text.replace("5", "3"))) is not None


def draw(seed):
    choice = random.Random(seed).choice

    def condition():
        entry = choice(
            [
                "C.1.got[q]",
                "q in C.1.got and C.1.got[q]",
                "q.seen?",
                "q in C.1.sent",
                "q.seen != none",
            ]
        )
        domain = choice(["S", "C.1.got", "C.1.sent", "{S.1}"])
        return f"({choice(['', 'not'])} {choice(['forall', 'exists'])} q in {domain}: {entry})"

    body = choice(
        [
            "send M(true) to p",
            "sent += p; send M(p in got) to p",
            "if p not in sent { send M(false) to p; sent += p }",
            "either { send M(true) to p } or { sent += p }",
            "var v = p in sent; sent += p; send M(v) to p",
            "for r in {p} { send M(true) to r }",
            "sent += p; require p not in got; send M(true) to p",
        ]
    )
    return f"""message M(v: bool); message R(v: bool)
    network {choice(["unordered", "unordered", "fifo"])}
    role S[{choice([2, 2, 3])}] {{ var seen: option<bool>
      on M(v) when seen == none {{ seen := some(v); reply R(v) }} }}
    role C {{
      stable sent: set<S>; var got: partial_map<S, bool>; {choice(["var", "stable"])} done: bool
      {choice(["process", "on start", "timeout t when not done"])} {{ for p in S {{ {body} }}; done := true }}
      on R(v) from p {{ got[p] := v
        if {choice(["forall", "exists"])} q in {choice(["got", "got", "sent"])}: got[q] {{ sent -= p }}
      }}
    }}
    faults {{ {choice(["crash C", "restart C", "crash C, S", "lose"])} at most 1 }}
    invariant i {{ {condition()} implies {condition()} }}
    {choice(["quiescent", "invariant", "eventually"])} j {{ {condition()} or {condition()} }}
    reachable k {{ {condition()} and {condition()} }}"""


@pytest.mark.not_in_ci("1")
@pytest.mark.parametrize("seed", range(20_000 if is_many_profile() else 2))
def test_random_specs(spec, seed):
    compare(spec(draw(seed)))


@pytest.mark.parametrize(
    "name", ["partial map", "crash", "first loop", "tried", "process", "queue"]
)
def test_permutations_are_automorphisms(name):
    assert assert_symmetric(relax_order(system_of(KEPT[name]), choices=True), 1_000) == 1
