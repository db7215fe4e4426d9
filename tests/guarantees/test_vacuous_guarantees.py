"""A guarantee holds vacuously exactly if no run contains an event that it needs."""

import json

import pytest

from dsmc.checker.api import Options, check, check_variant, load
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.variants import derive
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions

#: `stuck` never changes, but only a search shows that.
TEMPLATE = """history h: {of}
role N[2] {{
  var stuck: 0..2 = 0
  action idle when stuck == 1 {{ stuck := 2 }}
  {code}
}}
{guarantee}
"""
ME, NEVER = "self.index", "if stuck == 2"
WRITE, READ = "begin h.write(0); end h.write", "begin h.read; end h.read -> 0"
TX, BROADCAST, REPLICAS = "transactions<0..0, 0..1> = 0", "broadcast<0..3>", "replicas<0..0, 0..1>"
STACK = """stack
object stack {
  var size: 0..3
  fun push = min(n for n in {size + 1, 3})
  fun pop when size > 0 = size - 1
}"""
TICKS = "; }\nvar odd: bool\ntimeout tick { odd := not odd"
OWN = f"h.send({ME}); h.deliver({ME})"

#: The history, the guarantee, the code of `on start`, and the beginning of the reason, if any.
CASES = [
    ("register<0..1> = 0", "linearizable", WRITE, "no read ends (record it with `end h.read`)"),
    ("register<0..1> = 0", "causal", f"{NEVER} {{ {READ} }}", "no read ends (no run reaches"),
    ("register<0..1> = 0", "linearizable", READ, ""),
    ("register<0..1> = 0", "monotonic_writes", f"{READ}; {WRITE}; {WRITE}; {READ}", ""),
    (
        "register<0..1> = 0",
        "monotonic_writes",
        f"{READ}; {WRITE}; {WRITE}",
        "no read follows another",
    ),
    ("register<0..1> = 0", "monotonic_writes", f"{READ}; {WRITE}", "no write follows another in a"),
    (
        "register<0..1> = 0",
        "monotonic_reads",
        f"if {ME} == 0 {{ {WRITE}; {READ} }}",
        "no read follows another",
    ),
    (
        "register<0..1> = 0",
        "monotonic_writes",
        f"{READ}; if {ME} == 0 {{ {WRITE} }}",
        "no write follows another",
    ),
    (
        "register<0..1> = 0",
        "writes_follow_reads",
        f"if {ME} == 0 {{ {WRITE}; {READ} }}",
        "no write follows a read",
    ),
    (
        "register<0..1> = 0",
        "read_your_writes",
        f"if {ME} == 0 {{ {READ}; {WRITE} }}",
        "no read follows a write",
    ),
    ("register<0..1> = 0", "read_your_writes", READ, "no write begins (record it with"),
    ("register<0..1> = 0", "monotonic_reads", READ, "no write begins"),
    ("register<0..1> = 0", "writes_follow_reads", READ, "no write begins"),
    (
        "register<0..1> = 0",
        "monotonic_writes",
        f"{READ}; {NEVER} {{ {WRITE} }}",
        "no write begins (no run reaches",
    ),
    ("register<0..1> = 0", "available", READ, ""),
    ("register<0..1> = 0", "available", f"{NEVER} {{ {READ} }}", "no operation begins"),
    ("register<0..1> = 0", "convergent", READ, "no fair run keeps reading"),
    ("register<0..1> = 0", "convergent", f"{WRITE} }}\ntimeout ask {{ {READ}", ""),
    ("cas_register<0..1> = 0", "linearizable", "begin h.cas(1, 1); end h.cas -> false", ""),
    ("queue<bool>", "sequential", "begin h.enqueue(true); end h.enqueue", "no dequeue ends"),
    ("lock", "linearizable", "begin h.acquire; end h.acquire; begin h.release; end h.release", ""),
    (STACK, "linearizable", "begin h.push; end h.push", "no pop ends"),
    (STACK, "linearizable", "begin h.push; end h.push; begin h.pop; end h.pop", ""),
    (TX, "serializable", "h.begin; h.write(0, 1); h.abort", "no transaction commits (record"),
    (TX, "si", "h.begin; h.commit; h.begin; h.read(0, 0); h.commit", ""),
    (TX, "serializable", "h.begin; h.commit", "no transaction reads or writes"),
    (TX, "no lost_update", "h.begin; h.write(0, 1); h.commit", "no transaction reads"),
    (TX, "no lost_update", "h.begin; h.read(0, 0); h.commit", "no transaction writes"),
    *(
        (TX, f"no {anomaly}", "h.begin; h.read(0, 0); h.commit", "no transaction writes")
        for anomaly in ("non_repeatable_read", "read_skew", "g2_item", "g2")
    ),
    (TX, "atomicity", "h.begin; h.write(0, 1); h.commit", "no store recovers (record"),
    (TX, "atomicity", "h.begin; h.write(0, 1); h.recover([0: 0])", ""),
    (TX, "durability", "h.begin; h.write(0, 1); h.recover([0: 0])", "no transaction commits"),
    (TX, "durability", "h.begin; h.write(0, 1); h.commit; h.recover([0: 1])", ""),
    (TX, "read_uncommitted", "h.begin; h.write(0, 1); h.commit", ""),
    (TX, "no phantom", "h.begin; h.read(0, 0); h.commit", "no transaction reads a predicate"),
    (BROADCAST, "fifo_order", f"h.deliver({ME})", "no message is sent"),
    (BROADCAST, "total_order", f"h.deliver({ME})", "no two nodes deliver the same two messages"),
    (BROADCAST, "total_order", "h.deliver(0); h.deliver(1)", ""),
    (BROADCAST, "uniform_total_order", "h.deliver(0)", ""),
    (
        BROADCAST,
        "uniform_total_order",
        f"if {ME} == 0 {{ h.send(0) }}; h.deliver(0)",
        "no run has two",
    ),
    (BROADCAST, "causal_order", OWN, "no node delivers two causally related messages"),
    (BROADCAST, "fifo_order", f"h.send({ME}); h.deliver({ME} + 2)", "no message is both sent"),
    (BROADCAST, "fifo_order", OWN, "no node delivers two messages of one sender"),
    (BROADCAST, "fifo_order", f"{OWN}; h.send({ME} + 2); h.deliver({ME} + 2)", ""),
    (BROADCAST, "fifo_order", f"{OWN}; h.send({ME} + 2)", "no node delivers two messages of one"),
    (BROADCAST, "available", OWN, ""),
    (BROADCAST, "available", f"h.send({ME}, to: others)", "no node sends a message to itself"),
    (BROADCAST, "reliable", f"h.send({ME})", "no message is delivered"),
    ("commit<N>", "atomic_commit", "h.vote(true)", "no node decides"),
    ("commit<N>", "atomic_commit", "h.vote(false); h.decide(false)", "no run commits"),
    ("saga<1..1>", "all_or_compensated", "h.begin; h.end", "no step takes effect"),
    ("saga<1..1>", "all_or_compensated", "h.begin; h.step(1); h.end", ""),
    (REPLICAS, "strong_convergence", "h.apply(0)", "no replica shows a value (record"),
    (REPLICAS, "convergent", "h.apply(0) }\nstart { h.show(0)", "no replica shows a value after"),
    (REPLICAS, "convergent", "h.show(0)", ""),
    (REPLICAS, "convergent", "h.apply(0); h.show(1)", ""),
]
WAYS = {
    "plain": Options(reductions=NO_REDUCTIONS),
    "reduced": Options(reductions=Reductions(after=0)),
    "c": Options(engine="c", threads=1),
}


def write(spec, of, guarantee, code):
    stated = f"{guarantee}(h)" if guarantee.startswith("no ") else f"guarantee {guarantee}(h)"
    return spec(TEMPLATE.format(of=of, code=f"on start {{ {code} }}", guarantee=stated))


def list_guarantees(path, options=WAYS["plain"]):
    (job,) = load(path)
    results = [result for result in check(job, options).results if not result.reading]
    assert {result.verdict for result in results} == {Verdict.HOLDS}
    return results


@pytest.mark.not_in_ci(but=["plain"])
@pytest.mark.parametrize(
    "way",
    [
        "plain",
        "reduced",
        "c",
    ],
)
@pytest.mark.parametrize(("of", "guarantee", "code", "reason"), CASES)
def test_a_missing_event_is_named(spec, way, of, guarantee, code, reason):
    for result in list_guarantees(write(spec, of, guarantee, code), WAYS[way]):
        if reason:
            assert result.vacuity.whole
            assert result.vacuity.reasons[0].startswith(reason)
        else:
            assert result.vacuity is None


@pytest.mark.parametrize(
    ("of", "guarantee", "code", "reason"),
    [
        (TX, "serializable", "h.begin; h.write(0, 1); h.commit", "no transaction reads"),
        (BROADCAST, "reliable", "h.deliver(0)", "no message is sent"),
    ],
)
def test_one_clause_can_be_vacuous(spec, of, guarantee, code, reason):
    (result,) = list_guarantees(write(spec, of, guarantee, code))
    assert not result.vacuity.whole
    assert result.vacuity.reasons[0].startswith(reason)


DEEP = """history h: register<0..1> = 0
role N {
  var n: 0..300 = 0
  action count when n < 300 { n += 1 }
  action ask when n == 300 { begin h.read; end h.read -> 0 }
}
guarantee linearizable(h)
"""


def test_an_event_beyond_the_random_walks_is_found(spec):
    (result,) = list_guarantees(spec(DEEP))
    assert result.vacuity is None


def test_a_limit_leaves_the_vacuity_unknown(spec):
    """Guessing the message that is delivered takes more states than the check."""
    code = f"h.send({ME}); h.deliver({ME}); h.send({ME} + 2)"
    (job,) = load(write(spec, BROADCAST, "fifo_order", code))
    states = check(job, WAYS["plain"]).statistics.states
    report = check(job, Options(limits=Limits(states + 1), reductions=NO_REDUCTIONS, strict=True))
    result = report.result("fifo_order")
    assert (result.verdict, result.vacuity) == (Verdict.HOLDS, None)
    doubt = "it is unknown whether fifo_order holds vacuously: "
    assert any(note.startswith(doubt) for note in report.notes)
    assert report.surprises[0].expected == "fifo_order holds non-vacuously"
    assert report.surprises[0].unknown


def test_no_message_is_guessed_if_no_node_sends_twice(spec):
    (job,) = load(write(spec, BROADCAST, "fifo_order", OWN))
    states = check(job, WAYS["plain"]).statistics.states
    report = check(job, Options(limits=Limits(states + 1), reductions=NO_REDUCTIONS))
    assert report.result("fifo_order").vacuity.whole


def test_every_route_reports_the_same(run_dsmc, spec, tmp_path):
    code = f"h.begin; h.read(0, 0); h.write(0, 1); {NEVER} {{ h.commit }}"
    path = write(spec, TX, "serializable", code)
    path.write_text(path.read_text() + "guarantee read_committed(h)\nmodel m { expect all hold }\n")
    saved = ("--checkpoint", str(tmp_path / "saved"))
    reason = "no transaction commits (no run reaches `h.commit`)"
    for flags in ((), (), ("-p", "serializable"), saved, (*saved, "--resume")):
        run = run_dsmc("check", path, "--json", "--threads", "1", *flags)
        (report,) = json.loads(run.stdout)
        assert report["properties"][0]["vacuity"] == {"whole": True, "reasons": [reason]}
    for policy, exit_code in (("report", 3), ("error", 1)):
        run = run_dsmc("test", path, "--vacuity", policy, "--no-strict")
        assert run.exit_code == exit_code
        assert "no transaction commits" in run.output


def test_a_guarantee_that_is_never_judged_at_rest_is_stuck_or_vacuous(spec):
    path = write(spec, BROADCAST, "reliable", OWN + TICKS)
    (reviewed,) = list_guarantees(path)
    assert [excuse.name for excuse in reviewed.excuses] == ["stuck"]

    # Without its reading, only the runs that come to rest count.
    (unreviewed,) = check_variant(derive(load(path)[0]), WAYS["plain"]).results
    assert unreviewed.vacuity.whole
    assert "no run with `h.deliver` reaches a quiescent state" in unreviewed.vacuity.reasons[0]
