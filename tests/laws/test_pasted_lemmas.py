"""The lemmas that `dsmc prove` prints can be pasted into the spec, unless they are marked."""

from dataclasses import replace

import pytest

from dsmc.analyses.pasting import mark_unpastable
from dsmc.analyses.prove import prove
from dsmc.frontend.compile import load
from tests.support.laws.invariants import paste_lemmas
from tests.support.laws.respelling.stored import read_spec
from tests.support.laws.subject import open_subject

#: The proof of `calm` needs lemmas about `x`.
STAGES = """enum Job { idle, running(attempt: 1..2, last: option<bool>), done(ok: bool) }
record Pair { left: option<0..2>, right: Job }
role Only {}
var x: TYPE = FIRST
var m: 0..2 = 0
var alarm: bool = false
action one when x == FIRST and m < 2 { x := SECOND; m += 1 }
action two when x == SECOND and m < 2 { x := THIRD; m += 1 }
action audit when m == 2 and x != THIRD { alarm := true }
invariant calm { not alarm }
"""
VALUES = {
    "Job": ("idle", "running(2, some(true))", "done(true)"),
    "partial_map<0..1, 1..2>": ("{}", "[0: 1]", "[0: 2, 1: 1]"),
    "partial_map<bool, Job>": ("{}", "[true: done(false)]", "[true: running(1, none)]"),
    "seq<option<Pair>, 2>": ("[]", "[none]", "[some(Pair(some(1), done(true))), none]"),
    "bag<(Only, bool), 2>": ("[]", "[(Only.1, true)]", "[(Only.1, true), (Only.1, true)]"),
    "option<(set<Node>, 0..1)>": ("none", "some(({}, 1))", "some(({Only.1}, 0))"),
}
CALL = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool> { const CALLS = 1 }
role Client { var ok: bool = false; process { ok := api.call(Server, true) != none } }
role Server { stable served: bool = false; on api.serve(_, _) { served := true; return true } }
invariant honest { Client.ok implies Server.served }
"""
PING = """message Ping
role A { stable sent: bool; action go when not sent { sent := true; send Ping to B } }
role B { var got: bool; on Ping { got := true } }
invariant caused { B.got implies A.sent }
"""


def list_differences(text):
    with open_subject(replace(read_spec("selected_end"), text=text)) as subject:
        outcomes = list(paste_lemmas(subject, None))
    assert outcomes
    return [str(outcome) for outcome in outcomes if not outcome.agrees]


def list_obstacles(path):
    return {lemma.text: lemma.obstacle for lemma in mark_unpastable(prove(*load(path))).lemma_texts}


@pytest.mark.parametrize("is_learnt", [False, True])
@pytest.mark.parametrize("type", VALUES)
def test_every_lemma_about_a_variable_can_be_pasted(spec, monkeypatch, type, is_learnt):
    if is_learnt:
        monkeypatch.setattr("dsmc.analyses.induction.Inductions.try_candidates", lambda *_: None)
    text = STAGES.replace("TYPE", type)
    for word, value in zip(("FIRST", "SECOND", "THIRD"), VALUES[type], strict=True):
        text = text.replace(word, value)
    assert [lemma for lemma, obstacle in list_obstacles(spec(text)).items() if obstacle] == []
    assert list_differences(text) == []


@pytest.mark.parametrize(
    ("setting", "obstacle"),
    [
        ("faults { crash A; restart B; lose }", ""),
        ("network unordered delay at most 1", "about dsmc's own state"),
        ("faults { duplicate }", "not expressible in this spec"),
    ],
)
def test_lemmas_about_messages(spec, setting, obstacle):
    obstacles = list_obstacles(spec(PING + setting))
    assert {obstacles[text] for text in obstacles if "network" in text} == {obstacle}
    assert list_differences(PING + setting) == []


def test_a_lemma_that_would_split_a_step_is_a_comment(run_dsmc, spec):
    output = run_dsmc("prove", spec(CALL), "--lemmas").output
    assert {line.split()[0] for line in output.splitlines() if "api.Reply" in line} == {"#"}
    assert list_differences(CALL) == []


def test_the_law_fails_without_that_mark(monkeypatch):
    monkeypatch.setattr("dsmc.analyses.pasting._CHANGES_STEPS", "")
    assert any("api.Reply" in difference for difference in list_differences(CALL))
