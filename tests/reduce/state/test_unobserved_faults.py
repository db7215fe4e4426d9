"""Unobserved faults and safe states against the unreduced search."""

from contextlib import suppress

import pytest

from dsmc import Overrides
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check, compile_job, load
from dsmc.checker.options import Options
from dsmc.ir import system as y
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.build import conj
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from tests.support.common import ROOT, TooLarge, is_many_profile, system_of, words
from tests.support.generator import generate, load_text
from tests.support.plain_search import explore
from tests.support.rewritten import PROTOCOL, get_rewriting, observations, reduce_whole

LATE = replace(NO_REDUCTIONS, late=True)
SAFE = replace(NO_REDUCTIONS, safe_states=True)
BATCH = 3
MIXES = (("safety",), ("control",), ("safety", "rest"))


def lengths(machine):
    every = frozenset(range(len(machine.system.properties)))
    return {n: run.length for n, run in explore(machine, every, to_the_end=True).decided.items()}


def compare(text, reductions):
    """Assert that pruning loses nothing, and return what was pruned."""
    system = compile_job(load_text(text))
    if reductions.safe_states:  # these processes never block
        kept = (p for p in system.properties if not isinstance(p, y.NoDeadlock))
        system = replace(system, properties=tuple(kept))
    part = reduce_whole(system, reductions)
    pruning = (r for r in part.applied if r.switches[0] in ("unobserved_faults", "safe_states"))
    pruned = tuple(phrase for record in pruning for phrase in record.phrases)
    if not pruned:
        return ()
    within = conj(system.within, part.within)
    full, reduced = PythonMachine(system), PythonMachine(replace(part.system, within=within))
    read = sorted(variables_in(e for prop in system.properties for e in of_property(prop)))
    lasting = [name for name in read if system.variable(name).storage is y.Storage.STABLE]
    visible = [] if reductions.safe_states or get_rewriting(part) else lasting
    names = {y.Invariant: visible, y.Quiescent: read, y.NoDeadlock: read}
    expected, found = (observations(machine, names, 5_000)[0] for machine in (full, reduced))
    before, after = lengths(full), lengths(reduced)
    if full.error in before:
        assert full.error in after, text
    elif not get_rewriting(part):
        assert (expected, before) == (found, after), text
    elif full.error not in after:
        assert expected <= found, text
        assert before.keys() <= after.keys(), text
    return pruned


@pytest.mark.not_in_ci("safe_states")
@pytest.mark.parametrize("batch", range(20_000 // BATCH if is_many_profile() else 1))
@pytest.mark.parametrize(
    ("shapes", "flag"),
    [(("crashing calls", "faulty pipeline"), "late"), (("leases", "phases"), "safe_states")],
)
def test_random_protocols(shapes, flag, batch):
    """Each batch compares `BATCH` pruned protocols, some under the protocol reductions too."""
    compared = 0
    for seed in range(1000 * batch, 1000 * (batch + 1)):
        reductions = replace(PROTOCOL if seed % 4 == 3 else NO_REDUCTIONS, **{flag: True})
        with suppress(TooLarge):
            compared += bool(compare(generate(seed, shapes, MIXES).text, reductions))
        if compared == BATCH:
            break
    assert compared == BATCH


def servers(faults, prop, handler="a := true; reply Ack", storage="stable"):
    return f"""spec servers
message Req
message Ack
role S[3] {{
  {storage} a: bool = false
  {storage} b: bool = false
  on Req {{ {handler} }}
}}
role C {{
  stable done: bool = false
  start {{ broadcast Req to S }}
  on quorum of Ack from S {{ done := true }}
}}
faults {{ {faults} }}
{prop}
"""


STORED = "invariant p { C.1.done implies exists s in S: s.a }"
DONE = "quiescent p { C.1.done }"
ATOMIC = "invariant p { forall s in S: s.a == s.b }"


@pytest.mark.parametrize(
    ("text", "pruned"),
    [
        (servers("crash S at most 2", STORED), "crashes of S treated as delay"),
        (servers("crash S at most 2", STORED, storage="volatile"), ""),
        (
            servers("crash S at most 1", ATOMIC, "a := true; b := true; reply Ack"),
            "crashes of S treated as delay",
        ),
        (servers("crash S at most 2", DONE), "crashes of S postponed"),
        (servers("crash S at most 1", DONE, "reply Ack; reply Ack"), ""),
        (servers("restart S at most 1", STORED), "restarts of S treated as delay"),
        (servers("restart S at most 1", ATOMIC, storage="volatile"), ""),
        (servers("partition at most 1", STORED), "partitions treated as delay"),
        (servers("partition at most 1", DONE), "partitions postponed"),
        (servers("partition", DONE), ""),
        (servers("lose at most 2; crash S at most 1", DONE), "crashes of S, losses postponed"),
        (servers("lose at most 1; duplicate", DONE), ""),
        (servers("partition at most 1 heals", DONE), "partitions treated as delay"),
    ],
    ids=range(13),
)
def test_which_faults_are_unobserved(text, pruned):
    assert "".join(compare(text, LATE)) == pruned


def test_crashes_are_not_postponed_if_a_node_can_start_byzantine():
    text = """spec s
message Ping
role A { on start { send Ping to self }; on Ping { skip } }
role B[2] { stable ready: bool = false; on start { ready := true } }
role C { start { send Ping to self; send Ping to self }; on Ping { skip } }
quiescent p { exists b in B: b.ready }
faults { crash B at most 1 between steps"""
    assert compare(f"{text} }}", LATE) == ("crashes of B postponed",)
    assert not compare(f"{text}; byzantine B at most 1 from start }}", LATE)


def test_losses_of_a_quorum_write_are_postponed():
    (job,) = load(
        ROOT / "bench/mechanisms/reductions/quorum.dsm", Overrides(("N=3",), "lose at most 1")
    )
    allowed = at_once(Reductions(subsystems=False))
    report = check(job, Options(("all_done",), reductions=allowed, hunt=False))
    assert "losses postponed" in report.statistics.reductions


@pytest.mark.parametrize(("crashes", "word"), [(1, "holds"), (2, "violated")])
def test_postponed_crashes_still_block_a_quorum(tmp_path, crashes, word):
    path = tmp_path / "spec.dsm"
    path.write_text(servers(f"crash S at most {crashes}", DONE))
    report = check(load(path)[0], Options(reductions=at_once(replace(PROTOCOL, late=True))))
    assert words(report)["p"] == word


@pytest.mark.parametrize(
    ("last", "is_pruned"), [("n := 0", True), ("n += 1", False), ("assert n == 0", False)]
)
def test_safe_states_hide_no_later_error(last, is_pruned):
    text = f"""spec late_error
role A {{
  var n: 0..1 = 0
  process {{ first: n := 1\n skip\n {last} }}
}}
invariant p {{ A.1.at(first) implies A.1.n == 0 }}
"""
    assert bool(compare(text, SAFE)) == is_pruned


def test_a_state_is_not_safe_if_a_loop_leads_back_to_the_violation():
    text = """spec second_round
role A {
  var n: 0..1 = 0
  process { loop { first: n := 1\n second: n := 1 } }
}
invariant p { A.1.at(first) implies A.1.n == 0 }
"""
    assert lengths(PythonMachine(compile_job(load_text(text))))
    assert compare(text, SAFE) == ("safe states not expanded",)


@pytest.mark.parametrize(
    ("member", "fault", "goal", "word"),
    [
        ("", "crash S", "not S.1.up or 1 div S.1.n == 1", "reachable"),
        # `top` is `none` only while the node is down, and then it evaluates no parameters.
        ("action a(i in 0..top?) { n := i }", "crash S", "false", "unreachable"),
        ("action a(i in 0..1 where i < top?) { n := i }", "crash S", "false", "unreachable"),
        ("", "lose M at most 1 when 1 div v == 1", "false", "unknown"),
        ("", "omit send S when 1 div n == 1", "false", "unknown"),
    ],
    ids=["goal", "domain", "filter", "loss", "omission"],
)
def test_reduced_faults_respect_undefined_expressions(spec, member, fault, goal, word):
    (job,) = load(
        spec(f"""message M(v: 0..1)
        role S {{
          var top: option<0..1>
          stable n: 0..1
          start {{ top := some(1); send M(0) to self }}
          on M(_) {{ skip }}
          {member}
        }}
        faults {{ {fault} }}
        reachable p {{ {goal} }}""")
    )
    for reductions in (NO_REDUCTIONS, Reductions(), at_once(replace(PROTOCOL, late=True))):
        assert words(check(job, Options(reductions=reductions, narrow=False)))["p"] == word


@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_omitted_partitions_make_no_message_dead(network):
    text = f"""spec flips
network {network}
message Flip(n: 0..1)
var banned: set<0..1> = {{1}}
fair action lift {{ banned := {{}} }}
role A[2] {{
  stable bit: bool = false
  on start {{ broadcast Flip(1) to others }}
  on Flip(n) when n not in banned {{ bit := not bit }}
}}
faults {{ partition at most 1 }}
invariant waits {{ forall a in A: (a.bit implies banned == {{}}) }}
"""
    assert compare(text, LATE) == ("partitions treated as delay",)
    part = reduce_whole(system_of(text), replace(LATE, dead_messages=True))
    assert get_rewriting(part) is None
