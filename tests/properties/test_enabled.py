"""`enabled(action)`, compared with running the action in the independent interpreter."""

from contextlib import suppress
from itertools import islice
from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.ir.faults import FAULTS, MUTATE, Takes
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Purpose
from tests.support.agreement import assert_c_agrees
from tests.support.common import is_many_profile, system_of, words
from tests.support.generator import draw_draft, forms, load_text
from tests.support.generator.code import Code
from tests.support.generator.draft import Unavailable
from tests.support.generator.shapes import SHAPES
from tests.support.oracle import Now, Oracle
from tests.support.reduced import EAGER, assert_same_answers

pytestmark = pytest.mark.verdicts

HOST = """spec host
record Cell {{ a: 0..2, b: bool }}
message Ask(v: 0..2) synchronous
var log: seq<0..2, 2> = []
role R[2] {{
  stable n: 0..2 = 0
  var cell: Cell
  action count when n < 2 {{ n += 1; if log.len < 2 {{ log := log + [n] }} }}
  action flip {{ cell.b := not cell.b }}
  on Ask(v) when v != n {{ n := v }}
  proc check(v: 0..2): bool {{ if v == 1 {{ return false }}; require cell.b; return true }}
  action go(k in 0..2 where k != n) when log.len != 1 or k > 0 {{ {body} }}
}}
faults {{ {faults} }}
"""
BODIES = {
    "assignment": "cell.a := k; n := cell.a; require n == 1 or cell.b",
    "branches": "if cell.b { n := k } else { cell.a := k }; require n > cell.a",
    "choices": "either { require cell.b } or { pick j in 0..k where j > n; n := j }; require n > 0",
    "early return": "if n == 2 { return }; let ok = check(k); require not ok or n == 0",
    "counting loop": "var c: 0..2 = 0; for j in 0..1 where j < n { c += 1 }; require c < k",
    "loop over a sequence": "for v in log { require v != cell.a; cell.a := v }; cell.a := 0",
    "irrelevant while": "while n < k { n += 1 }; require cell.b",
    "synchronous send": "broadcast Ask(k) to others",
    "two synchronous sends": "broadcast Ask(k) to R; broadcast Ask(1) to others",
    "throw": "try { call: require cell.b } catch { require n == 1 }",
}


def compare(system, probes, limit=150):
    """Each probe is a property with an action and the parameters it asks for. Return the answers."""
    oracle, answers = Oracle(system), set()
    actions = {action.name: action for action in system.actions}
    for action in system.actions:
        if action.origin.starts:  # an action that runs as a thread is enabled if its first step is
            actions.setdefault(f"{action.origin.role}.{action.origin.starts}", action)
    properties = {prop.name: prop for prop in system.properties}
    budgets = Purpose.BUDGET.select(system.variables)  # a path that needs a fault does not count
    states = oracle.initial()
    seen = set(states)
    for state in islice(states, limit):
        successors, violated = oracle.successors(state)
        states += [target for target in dict.fromkeys(successors) if target not in seen]
        seen.update(successors)
        for name, (action, wanted) in probes.items():
            with suppress(RangeError):
                now = Now(oracle.thaw(state), {})
                found = oracle.instances(actions[action], now) if action in actions else ()
                runs = [
                    end
                    for one in found
                    if wanted.items() <= one.names.items()
                    for end in oracle.run(actions[action].body, one)
                    if all(end.state[budget] == now.state[budget] for budget in budgets)
                ]
                if "no_range_error" not in violated:
                    assert oracle.value(properties[name].expr, now) == bool(runs), (name, now)
                    answers.add(bool(runs))
    return answers


@pytest.mark.not_in_ci(but=["early return", "loop over a sequence-pause R at most 1"])
@pytest.mark.parametrize("faults", ["", "restart R at most 1", "pause R at most 1"])
@pytest.mark.parametrize("name", BODIES)
def test_it_is_true_where_the_action_has_a_successor(name, faults):
    faults += "; fail call at most 1" * (name == "throw")
    text = HOST.format(body=BODIES[name], faults=faults)
    text += """
    reachable any { enabled(go) }
    reachable node { enabled(R.2.go) }
    reachable value { enabled(R.go(k: 1)) }
    reachable both { exists k in 2..2, p in R: p == R.1 and enabled(p.go(k)) }
    """
    wanted = {"any": {}, "node": {"self": 1}, "value": {"k": 1}, "both": {"self": 0, "k": 2}}
    probes = {name: ("R.go", values) for name, values in wanted.items()}
    assert compare(system_of(text), probes, 60) == {False, True}


def test_generated_actions():
    answers = set()
    for seed in range(600 if is_many_profile() else 25):
        rng = Random(seed)
        draft = draw_draft(rng, rng.choice(list(SHAPES)))
        with suppress(Unavailable, Mistakes):
            owner = draft.choose(draft.roles)
            code = Code(draft, owner)
            parts = [code.expand(draft.choose(forms.STATEMENTS)) for _ in range(3)]
            draft.add(
                owner, f"action probe {{ {'; '.join(parts)}; require {code.expand('$bool')} }}"
            )
            names = [f"{owner.name}.{name}" for name in draft.list_actions(owner)]
            probes = {f"e{n}": (name, {}) for n, name in enumerate(names)}
            lines = (f"reachable {p} {{ enabled({name}) }}\n" for p, (name, _) in probes.items())
            answers |= compare(compile_job(load_text(draft.text + "".join(lines))), probes, 40)
    assert answers == {False, True}


@pytest.mark.parametrize("name", ["branches", "counting loop", "synchronous send"])
def test_engines_and_reductions_agree(name):
    text = HOST.format(body=BODIES[name], faults="crash R at most 1")
    text += """
    invariant one { exists p in R: enabled(p.go) or enabled(p.count) }
    reachable differ { exists p, q in R: enabled(p.go(1)) and q.up and not enabled(q.go) }
    transition stays { old(enabled(flip)) implies enabled(flip) }
    """
    assert_c_agrees(system_of(text))
    assert_same_answers(system_of(text), EAGER)


def test_it_works_in_roles_functions_and_temporal_properties(checked):
    text = """spec turns
    var enabled: 0..2 = 0
    fair action bump when enabled < 2 { enabled += 1 }
    fun is_done(): bool = not enabled(bump)
    role R[2] {
      var asked: bool = false
      on start { skip }
      timeout ask when not asked { asked := true }
      invariant own { enabled(ask) implies not asked }
      invariant ready { asked or enabled(ask) }
    }
    eventually always rests { is_done() and not enabled(R.ask) }
    always eventually busy { enabled(bump) }
    """
    verdicts = {"own": "holds", "ready": "violated", "rests": "holds", "busy": "violated"}
    assert words(checked(text)) == verdicts


def test_the_explanation_names_the_false_condition(checked):
    text = HOST.format(body="skip", faults="crash R at most 1")
    (result,) = checked(text + "invariant can { enabled(R.1.flip) }").results
    assert [line.strip() for line in result.trace.reasons] == [
        "`enabled(R.1.flip)` is false",
        "with self = R.1:",
        "`self.up` is false",
    ]


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("invariant i { enabled() }", "D605"),
        ("invariant i { enabled(1 + 1) }", "D605"),
        ("invariant i { enabled(Ask) }", "D605"),
        ("invariant i { enabled(log.go) }", "D605"),
        ("invariant i { enabled(goo) }", "D201"),
        ("invariant i { enabled(go(1, 2)) }", "D311"),
        ("invariant i { enabled(go(j: 1)) }", "D201"),
        ("invariant i { enabled(go(true)) }", "D301"),
        ("action a when enabled(go) { skip }", "D604"),
        ("fun f(): bool = enabled(a)\naction a(b in {f()}) { skip }", "D604"),
        ("law l() { enabled(go) }", "D206"),
        ("faults { crash R when enabled(go) }", "D405"),
        (
            "action a { while log.len < 2 { log := log + [0] }; require log[0] == 0 }\n"
            "invariant i { enabled(a) }",
            "D606",
        ),
    ],
)
def test_misuse(lowered, line, code):
    with pytest.raises(Mistakes) as caught:
        lowered(HOST.format(body="skip", faults="") + line)
    assert code in [problem.code for problem in caught.value.diagnostics]


FAULTY = """const N = 1
network fifo delay at most 1
message Ask synchronous
message Tell(b: bool)
ghost steps: map<0..3, 0..2>
role R[2] {
  timer wait: 0..1 = 0
  stable n: 0..3 = 0
  action ask when n == 0 and self == R.1 { steps[0] += 1; n := N; send Tell(true) to R.2 }
  timeout call when n == 1 { n := 2; steps[1] += 1; try { asking: send Ask to R.2 } catch { skip } }
  fair action pass when n == 2 { n := 3; require R.2 != self; steps[2] += 1 }
  deadline due when n == 3 and wait == 0 and not done { done := true; steps[3] += 1 }
  stable done: bool = false
  on Ask { skip }
  on Tell(_) { skip }
}
""" + "".join(
    f"transition {a}_was_enabled {{ steps[{n}] != old(steps[{n}]) implies old(enabled(R.1.{a})) }}\n"
    f"reachable {a}_runs {{ steps[{n}] > 0 }}\n"
    for n, a in enumerate(("ask", "call", "pass", "due"))
)
TARGETS = {Takes.ROLE: "R", Takes.LABEL: "asking", Takes.CONSTANT: "N in 1..2", Takes.CODE: "call"}


@pytest.mark.parametrize("name", FAULTS)
def test_every_step_was_enabled_unless_it_ignored_its_guard(checked, name):
    clause = f"{name} {TARGETS.get(FAULTS[name].takes, '')} {'over 0' * (name == 'cascade')}"
    found = words(checked(FAULTY, f"{clause} at most 1"))
    wrong = {prop for prop, word in found.items() if word not in ("holds", "reachable")}
    assert wrong == ({"call_was_enabled"} if name == MUTATE else set())


@pytest.mark.parametrize(
    "code",
    [
        "action a when n == 1 { n := 2 }",
        "role R { timeout a when n == 1 { n := 2 } }",
        "role R { action a when n == 1 { n := 2; await n == 2; n := 0 } }",
    ],
)
def test_a_mutated_action_is_taken_but_not_enabled(checked, code):
    name = "R.a" if "role" in code else "a"
    text = f"""var n: 0..2
    {code}
    reachable taken by action a
    invariant disabled {{ not enabled({name}) }}"""
    assert words(checked(text))["taken"] == "unreachable"
    found = words(checked(text, "mutate a at most 1"))
    assert (found["taken"], found["disabled"]) == ("reachable", "holds")


def test_the_action_of_a_slow_node_can_fire(checked):
    text = """role R { var n: 0..1; timeout finish when n == 0 { n := 1 } }
    faults { slow R at most 1 }
    eventually always idle { not enabled(R.1.finish) }
    reachable finishes by action finish"""
    report = checked(text)
    assert words(report) == {"idle": "violated", "finishes": "reachable"}
    assert len(report.result("finishes").prop.actions) == 2
