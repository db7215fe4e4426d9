"""dsmc and the reference interpreter agree on the manual's specs, the shipped ones and generated ones."""

import re

import pytest

from dsmc.frontend.project import jobs_in
from tests.reference import explore
from tests.support.common import VARIED_SPECS
from tests.support.manual import EXAMPLES
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import Sample, open_text
from tests.support.meaning.shipped import NAMES, open_shipped


def name_example(text):
    return re.search(r"(?m)^spec (\w+)", text)[1]


#: Byzantine voters make the leader of this model send for ever, so it needs a bound.
UNBOUNDED = "model outvoted {"
#: The interpreter cannot merge messages, so the clients of `put_once` and `billing` get two tries.
ENDLESS_RESEND = re.compile(r"(timeout (?:resend when not done|retry when not paid)) \{")
TWO_RESENDS = r"var tries: 0..2 = 0\n\1 and tries < 2 { tries += 1;"
#: The interpreter needs minutes for the remote calls and transactions of `signup`.
SMALL_EXAMPLES = [text for text in EXAMPLES if name_example(text) != "signup"]
CUT = """role A { stable x: bool; stable y: bool; timeout late when not x { x := true; y := true } }
faults { restart A at most 1 }
scenario s { %s; expect A.1.x and not A.1.y }"""
SAGA = "history s: saga<1..2>\nrole A { on start { s.begin; %s; s.end } }\nguarantee all_or_compensated(s)"
#: Specs on which the two once differed, with a property and its verdict.
CORNERS = [
    (CUT % "A.1.late", "s", "unreachable"),
    (CUT % "crash A.1", "s", "unreachable"),
    (CUT % "A.1.late; crash A.1", "s", "reachable"),
    (CUT % "A.1.late; ...", "s", "reachable"),
    (CUT % "...; crash A.1", "s", "reachable"),
    (
        SAGA % ("s.step(1); " * 3 + "s.compensate(1); " * 2 + "skip"),
        "all_or_compensated",
        "violated",
    ),
    (
        SAGA % ("s.step(1); " * 3 + "s.compensate(1); " * 3 + "skip"),
        "all_or_compensated",
        "violated",
    ),
    (
        SAGA % "s.step(1); s.compensate(1); s.step(2); s.compensate(2)",
        "all_or_compensated",
        "holds",
    ),
    (
        """history b: broadcast<0..1>
        role A { on start { b.deliver(0); b.send(0) } }
        guarantee no_creation(b)""",
        "no_creation",
        "violated",
    ),
    (
        """role A { timer t: 0..1 = 1; var d: bool; deadline f when not d { c: d := true } }
        faults { fail c at most 1 }""",
        "deadline_f",
        "violated",
    ),
    (
        """var m: mutex
        role A { process { lock m { here: stop } } }
        transition t { old(A.1.at(here)) implies m.holder == none }""",
        "t",
        "holds",
    ),
    (
        """message M
        role A { start { send M to self }; on M { skip } }
        scenario s { A.1 step }""",
        "s",
        "reachable",
    ),
    (
        """component C { var x: 0..2 = 1; action a when x == 1 { x := self.x + 1 } }
        role A { use c: C; var x: 0..2 = 0 }
        reachable r { A.1.c.x == 2 }""",
        "r",
        "reachable",
    ),
    (
        """role A { var x: bool; proc f() { inner: x := true }; process { call: f() } }
        faults { lose reply of call at most 1 }
        transition t { old(A.1.at(inner)) implies A.1.x }""",
        "t",
        "violated",
    ),
    (
        """history b: broadcast<0..1>
        role A { on start { b.send(0); b.deliver(1); b.send(0) } }
        guarantee no_creation(b)""",
        "no_range_error",
        "holds",
    ),
    ("var s: set<0..1>\nvar k: 0..2 = 2\naction a { s -= k }", "no_range_error", "violated"),
    (
        """role A { stable x: 0..1 = 0; on restart { here: x := 1; await x == 0 } }
        faults { restart A at most 1 }
        transition t { A.1.at(here) implies old(A.1.up) }""",
        "t",
        "holds",
    ),
    (
        """history tx: transactions<0..1, 0..1> = 0
        role A { process { tx.begin; tx.commit; tx.commit } }
        no long_fork(tx)""",
        "no_range_error",
        "violated",
    ),
]


@pytest.mark.parametrize(("text", "name", "verdict"), CORNERS, ids=range(len(CORNERS)))
def test_corner_cases(text, name, verdict):
    with open_text(text) as sample:
        outcome = compare(sample)
        assert outcome.agrees, str(outcome)
        assert explore(sample.path).verdicts[name] == verdict


@pytest.mark.not_in_ci(but=["timing_failures", "two_copies", "value_failures"])
@pytest.mark.parametrize("text", SMALL_EXAMPLES, ids=name_example)
def test_every_model_in_the_manual(text):
    bounded = text.replace(UNBOUNDED, f"{UNBOUNDED} explore while network.len <= 1;")
    bounded = ENDLESS_RESEND.sub(TWO_RESENDS, bounded)
    with open_text(bounded) as sample:
        for job in jobs_in(sample.path):
            outcome = compare(Sample(sample.path, job.name), max_states=6_000)
            assert outcome.agrees, f"{job.name}: {outcome}"


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.not_in_ci("expired_leader", "lease_renew_forever", "tendermint", "voting")
@pytest.mark.parametrize("name", NAMES)
def test_shipped_specs(name):
    with open_shipped(name) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
