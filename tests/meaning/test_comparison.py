"""The comparison and the laws can fail, and say why."""

import pytest

from dsmc.base.frozen import replace
from dsmc.ir.system import Fairness
from tests.support.manual import read_page
from tests.support.meaning import __main__ as command
from tests.support.meaning import lowered
from tests.support.meaning.compare import compare
from tests.support.meaning.laws import LAWS, apply_laws
from tests.support.meaning.rules import RULES
from tests.support.meaning.sample import open_text
from tests.support.meaning.tiny import generate

COUNTER = """var n: 0..2 = 0
fair action step when n < 2 { n += 1 }
action leap when n == 0 { n := 2 }
eventually full { n == 2 }
"""
#: Every law finds a place in it.
ECHO = """message Note(v: 0..2)
role A {
  var n: 0..2 = 0
  proc keep(v: 0..2, w: 0..2) { if v == w { return }; n := v }
  start { send Note(2) to self }
  on Note(k) { n := 1; keep(k, 0) }
}
invariant small { A.1.n < 2 }
"""


def compare_text(text, max_states=100):
    with open_text(text) as sample:
        return compare(sample, max_states)


def change_actions(monkeypatch, change):
    """Plant a fault in the translation."""
    lower = lowered.lower

    def lower_wrongly(*arguments):
        system = lower(*arguments)
        return replace(system, actions=tuple(change(system.actions)))

    monkeypatch.setattr(lowered, "lower", lower_wrongly)


def test_a_lost_step_shows_although_states_and_verdicts_agree(monkeypatch):
    assert compare_text(COUNTER).agrees
    change_actions(monkeypatch, lambda actions: (a for a in actions if a.name != "leap"))
    assert str(compare_text(COUNTER)).splitlines() == [
        "steps only for the interpreter: 1, for example at the end of",
        "    n = 0, network = {}",
        "    1. n := 2",
    ]


def test_lost_fairness_shows_in_a_verdict(monkeypatch):
    change_actions(
        monkeypatch, lambda actions: (replace(a, fairness=Fairness.NONE) for a in actions)
    )
    assert str(compare_text(COUNTER)) == "holds for the interpreter, violated for dsmc: full"


@pytest.mark.parametrize(
    ("text", "reason"),
    [("var n: 0..2 = true", "rejected with D3"), ("var n: 0..999 in 0..999", "too large")],
)
def test_a_spec_that_is_not_compared_does_not_agree(text, reason):
    outcome = compare_text(text)
    assert outcome.skipped.startswith(reason)
    assert not outcome.agrees


def test_an_internal_error_is_saved_and_shrunk(monkeypatch, tmp_path, capsys):
    arguments = ["--seed", "0", "--specs", "1", "--laws", "0", "--processes", "1"]
    with monkeypatch.context() as patch:
        change_actions(patch, lambda _: 1 / 0)
        assert command.main([*arguments, "--out", str(tmp_path)]) == 1
    assert "ZeroDivisionError of dsmc" in capsys.readouterr().out
    code = (tmp_path / "0.dsm").read_text().partition("#")[0]
    assert 0 < len(code) < len(generate(0).text) / 10
    assert command.main([str(tmp_path / "0.dsm")]) == 0


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.name)
def test_the_manual_states_each_rule(rule):
    assert rule.quotation in " ".join(read_page(rule.page).split())


@pytest.mark.not_in_ci(but=["allow more faults", "move a statement", "skip before jumps"])
@pytest.mark.parametrize("law", LAWS, ids=lambda law: law.name)
def test_each_law_holds_and_can_fail(law, monkeypatch):
    ((_, outcome),) = apply_laws(ECHO, [law], 0, 100)
    assert outcome.agrees, str(outcome)

    rewrite = law.rewrite

    def rewrite_and_break(*arguments):
        text = rewrite(*arguments)
        change_actions(monkeypatch, lambda actions: (replace(a, body=()) for a in actions))
        monkeypatch.setattr(lowered, "compile_program", lambda p, _: lowered.lower(p))
        return text

    broken = type(law)(law.name, rewrite_and_break, law.compare)
    ((_, outcome),) = apply_laws(ECHO, [broken], 0, 100)
    assert outcome.differences
    assert "Error" not in str(outcome)


def test_shuffled_declarations_may_number_the_threads_differently():
    role = "role A { var m: mutex; %s; %s }"
    locking, idle = "action locking { lock m {} }", "process {}"
    (law,) = (law for law in LAWS if law.name == "shuffle declarations")
    swapping = type(law)(law.name, lambda *_: role % (idle, locking), law.compare)
    ((_, outcome),) = apply_laws(role % (locking, idle), [swapping], 0, 100)
    assert outcome.agrees, str(outcome)


def test_a_seed_gives_the_same_spec():
    assert generate(3) == generate(3) != generate(4)


def test_a_range_error_in_a_history_leaves_other_properties_decided():
    outcome = compare_text("""history cast: broadcast<0..1>
    role A { var n: 0..1 = 0; process { cast.send(1); cast.send(1); n := 1 } }
    invariant untouched { A.1.n == 0 }
    guarantee exactly_once(cast)""")
    assert outcome.agrees, str(outcome)


def test_a_range_error_in_one_guard_leaves_other_handlers_enabled():
    outcome = compare_text("""message Put
    role A {
      var seen: seq<bool, 1> = []
      on start { send Put to self }
      on Put { seen := [true] }
      on Put when seen.first { skip }
    }
    reachable taken { A.1.seen != [] }""")
    assert outcome.agrees, str(outcome)


def test_retrying_a_call_to_a_crashed_server_is_no_deadlock():
    outcome = compare_text("""import "std/rpc.dsm"
    use remote: RemoteCall<A, B, bool, bool>
    role A { var x: bool; process { x := remote.call_until_answered(B.1, true) } }
    role B { on remote.serve(_, v) { return v } }
    faults { crash B at most 1 }""")
    assert outcome.agrees, str(outcome)


def test_finished_is_asked_of_the_steps_that_the_properties_leave():
    outcome = compare_text("""import "std/rpc.dsm"
    use remote: RemoteCall<A, B, 0..2, 0..2> { const CALLS = 2; const ENDLESS = true }
    component Via { callback back(v: 0..2); proc go(v: 0..2) { back(v) } }
    message In
    var g: 0..2 = 0
    role A {
      use via: Via
      on via.back(v) { g := remote.call_and_wait(B.1, 2) }
      on In { via.go(the w in 0..2: w == 2) }
    }
    role B { on remote.serve(_, v) { return v } }
    eventually always few { network(to: A.1).len < 2 }""")
    assert outcome.agrees, str(outcome)


def test_a_thread_of_several_starts_has_the_last_number():
    outcome = compare_text("""component Boot { on start { await true } }
    message In
    role A { use boot: Boot; var guard: mutex; on start {}; on In { lock guard {} } }
    role B { on start { send In to A.1 } }""")
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("role", ["A", "A[2]"])
@pytest.mark.parametrize(
    "body",
    [
        "g := 2; inspect(self.index)",
        "g := 2; if self.index == 2 { g := 1 }",
        "either { if self == A.1 { await g == 1 } } or { g := 1 }",
    ],
)
def test_a_condition_on_self_takes_the_steps_that_the_manual_says(role, body):
    outcome = compare_text(f"""var g: 0..2 = 0
    role {role} {{ proc inspect(w: 0..2) {{ if w == 2 {{}} }}; process {{ {body} }} }}""")
    assert outcome.agrees, str(outcome)
