"""Nodes that say anything: what may come from them, in whose name, and how that is told."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, Report, check, load, program_of
from dsmc.checker.coverage.count import coverage
from dsmc.checker.coverage.points import Sort
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import Reductions, at_once
from tests.support import protocols
from tests.support.agreement import by_reference
from tests.support.common import TooLarge, is_many_profile, system_of, words
from tests.support.generator.shapes.modelled import draw_plain, draw_voting

Checked = Callable[..., Report]

#: Who hears the same from two sources believes it.
HEARD = """spec heard
message Tell(v: 1..2)
role Source[3] {
  stable told: bool = false
  timeout tell when not told { told := true; send Tell(1) to Reader.1 }
}
role Reader {
  var believed: option<1..2> = none
  on 2 of Tell(1) from Source when believed == none { believed := some(1) }
  on 2 of Tell(2) from Source when believed == none { believed := some(2) }
}
invariant right { Reader.1.believed != some(2) }
quiescent something { Reader.1.believed != none }
"""


@pytest.mark.not_in_ci("byzantine Source at most 1", "holds-unordered", "violated-fifo")
@pytest.mark.parametrize("network", ["unordered", "fifo"])
@pytest.mark.parametrize(
    ("faults", "right", "something"),
    [
        ("", "holds", "holds"),
        ("byzantine Source at most 1", "holds", "holds"),
        ("byzantine Source at most 2", "violated", "violated"),
        ("byzantine Source at most 1 forging", "violated", "holds"),
        ("byzantine Reader at most 1", "holds", "violated"),
    ],
)
def test_what_liars_can_do(
    checked: Checked, network: str, faults: str, right: str, something: str
) -> None:
    """One of three is outvoted, unless it can speak for another; it may keep silent as well."""
    report = checked(f"{HEARD}network {network}\n", faults)
    assert words(report) == {"right": right, "something": something}


def test_what_is_signed_is_not_forged(checked: Checked) -> None:
    text = HEARD.replace("Tell(v: 1..2)", "Tell(v: 1..2) signed")
    assert words(checked(text, "byzantine Source at most 1 forging"))["right"] == "holds"
    assert words(checked(text, "byzantine Reader at most 1 forging"))["right"] == "holds"


@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_it_may_never_have_sent_anything(checked: Checked, network: str) -> None:
    """Also what nodes that do what they should send as they start."""
    text = HEARD.replace("  timeout tell when not told { told := true; ", "  start { ")
    report = checked(f"{text}network {network}\n", "byzantine Source at most 2")
    assert words(report) == {"right": "violated", "something": "violated"}
    (something,) = (r for r in report.results if r.name == "something")
    assert something.trace is not None
    assert len([n for step in something.trace.steps for n in step.dropped]) == 2


@pytest.mark.not_in_ci("Source.2")
@pytest.mark.parametrize(
    ("cut_off", "spoken"), [("Source.2", "possible"), ("Liar.1", "impossible")]
)
def test_what_is_forged_takes_the_way_of_the_liar(
    checked: Checked, cut_off: str, spoken: str
) -> None:
    """Others can speak for who is cut off; who is cut off can speak for nobody."""
    cut = f"partition {{Reader.1}} | {{{cut_off}}}"
    text = f"{HEARD}role Liar {{}}\nscenario spoken {{ {cut}; ...; Reader on Tell(2) from Source.2 }}\n"
    found = words(checked(text, f"byzantine Liar at most 1 forging; {cut} at most 1"))
    assert found["spoken"] == spoken


#: A detector of crashes, and who relies on it.
DETECTED = """spec detected
message Tell
var alive: set<Source> = Source
role Source[2] {
  var told: bool = false
  timeout tell when not told { told := true; send Tell to Reader.1 }
  on crash { alive -= self }
}
role Reader {
  var heard: set<Source> = {}
  on Tell from s { heard += s }
}
quiescent all { alive subset Reader.1.heard }
reachable fewer { alive != Source }
"""


def test_detectors_of_crashes_may_miss_it(checked: Checked) -> None:
    assert words(checked(DETECTED, "crash Source")) == {"all": "holds", "fewer": "reachable"}
    assert words(checked(DETECTED, "byzantine Source")) == {"all": "violated", "fewer": "reachable"}


def test_it_is_told(checked: Checked) -> None:
    """Who turned byzantine, what was made up, and that no more than the nodes is counted."""
    report = checked(HEARD, "byzantine Source at most 2")
    (right,) = (r for r in report.results if r.name == "right")
    assert right.trace is not None
    made_up = [step.title for step in right.trace.steps if "is Byzantine" in step.title]
    assert made_up == [f"on Tell(v: 2) from Source.{n}, who is Byzantine" for n in (1, 2)]
    liars = " and ".join(f"Source.{n} byzantine before its first step" for n in (1, 2))
    (need,) = right.trace.needs
    assert (
        need.text
        == f"needs: {liars}, or other byzantine nodes; right holds with at most 1 byzantine node"
    )


#: A client that asks again and again, and what may be made up for it.
ORDERS = """spec orders
message Order(n: 1..2) signed
message Done
role Client[2] {
  var sure: bool = false
  action ask { send Order(1) to Server.1 }
  on Done { sure := true }
}
role Server {
  var orders: set<(Client, 1..2)> = {}
  on Order(n) from c { orders += (c, n); send Done to c }
}
invariant honest { forall c in Client where c.up: c.sure implies (c, 1) in Server.1.orders }
invariant own { forall c in Client where c.up: (c, 2) not in Server.1.orders }
faults { byzantine Client at most 1 forging }
"""


@pytest.mark.not_in_ci("reductions1")
@pytest.mark.parametrize("reductions", [Reductions(), at_once(Reductions())])
def test_where_messages_grow_for_ever(spec: Callable[[str], Path], reductions: Reductions) -> None:
    """What is open once one property is violated is still decided."""
    (job,) = load(spec(ORDERS))
    report = check(job, Options(reductions=reductions))
    assert words(report) == {"honest": "violated", "own": "holds"}


def test_what_no_liar_can_be_tried_with_is_refused(checked: Checked) -> None:
    text = HEARD.replace("(v: 1..2)", "(v: 1..2, more: seq<1..2>)").replace(
        "Tell(1)", "Tell(1, [])"
    )
    with pytest.raises(Mistakes, match="too many values to forge"):
        checked(text.replace("Tell(2)", "Tell(2, [])"), "byzantine Source at most 1")


@pytest.mark.parametrize(
    ("script", "faults"),
    [
        ("byzantine Source.1; Reader on Tell(2) from Source.1", "byzantine Source"),
        ("Source.1.tell; lose Tell(1) from Source.1 to Reader.1", "omit send Source"),
        ("Source.1.tell; lose Tell(1) from Source.1 to Reader.1", "omit receive Reader"),
        ("Source.1.tell; corrupt Tell(1) from Source.1 to Reader.1", "corrupt"),
    ],
)
def test_scripts_can_ask_for_it(checked: Checked, script: str, faults: str) -> None:
    text = f"{HEARD}scenario written {{ {script} }}\n"
    assert words(checked(text, faults))["written"] == "possible"


PAYMENT = """spec payment
const NONCE = false
message Pay(nonce: 0..1) signed
role Customer { stable paid: 0..2 = 0; action pay when paid < 2 { send Pay(paid) to Bank.1; paid += 1 } }
role Shop {}
role Bank[2] {
  var used: set<0..1> = {}
  var debited: 0..3 = 0
  on Pay(n) when debited < 3 and not (NONCE and n in used) { used += n; debited += 1 }
}
invariant once { Bank.1.debited <= Customer.1.paid }
invariant addressed { Bank.2.debited == 0 }
"""


@pytest.mark.parametrize(
    ("nonce", "flags", "once", "addressed"),
    [
        ("false", "forging", "holds", "holds"),
        ("false", "replaying", "violated", "violated"),
        ("true", "forging replaying from start", "holds", "violated"),
    ],
)
def test_a_nonce_stops_replays_but_not_redirection(checked, nonce, flags, once, addressed):
    report = checked(PAYMENT.replace("= false", f"= {nonce}"), f"byzantine Shop {flags}")
    assert words(report) == {"once": once, "addressed": addressed}


def test_the_trace_names_who_replays_from_the_start(checked):
    trace = checked(PAYMENT, "byzantine Shop at most 1 from start replaying").results[0].trace
    assert trace.steps[0].crashed == (1,)
    assert "on Pay(nonce: 0) from Customer, replayed by Shop" in [s.title for s in trace.steps]
    assert trace.needs[0].text.startswith(
        "needs: Shop byzantine from the start, or another byzantine node; once holds"
    )


def test_coverage_counts_the_initial_states(spec):
    (job,) = load(spec(PAYMENT + "faults { byzantine Shop from start }"))
    counts = coverage(program_of(job), Limits()).counts
    assert [count for point, count in counts if point.sort is Sort.FAULT] == [1]


@pytest.mark.parametrize(("flags", "verdict"), [("", "violated"), ("from start", "holds")])
def test_a_node_that_starts_correct_stays_so(checked, flags, verdict):
    text = """spec starts
    role R[3] { stable ran: bool = false; stable done: bool = false
      start { ran := true }
      timeout finish { done := true } }
    invariant skipped { forall p in R: p.ran == p.up }
    finishes: forall p in R: p.up leads to p.done
    reachable two { count(p for p in R if p.up) == 1 }
    invariant one { exists p in R: p.up }
    """
    found = words(checked(text, f"byzantine R at most 2 {flags}"))
    assert found == {"skipped": verdict, "finishes": verdict, "two": "reachable", "one": "holds"}


@pytest.mark.not_in_ci(but=["replaying from start"])
@pytest.mark.parametrize("flags", ["from start", "replaying", "replaying from start"])
def test_the_independent_semantics_has_as_many_states(flags):
    compared = 0
    for seed in range(200 if is_many_profile() else 12):
        rng = Random(f"{flags} {seed}")
        protocol = (draw_plain if seed % 2 else draw_voting)(rng)
        liars = protocols.Fault("byzantine", rng.choice("AB"), rng.choice((1, 2)), flags=flags)
        others = [f for f in protocol.faults if not f.name.startswith(("partition", "corrupt"))]
        protocol = replace(protocol, faults=(liars, *others[: seed % 3 == 0]))
        with suppress(TooLarge):
            expected = protocols.states(protocol, limit=500)
            assert by_reference(system_of(protocol.text())).states == expected, protocol.text()
            compared += 1
    assert compared >= 3
