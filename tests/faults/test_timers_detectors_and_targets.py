"""Timers, bounded delay, failure detectors, targeted faults, equal values and certificates."""

import re

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.syntax.format import format_source
from dsmc.ir.print import print_system
from tests.support.agreement import assert_agree, assert_c_agrees, by_reference
from tests.support.assumptions import CASES, count_states
from tests.support.common import system_of, words
from tests.support.manual import EXAMPLES, read_page
from tests.support.reduced import EAGER, assert_same_answers

pytestmark = pytest.mark.verdicts


@pytest.mark.parametrize("name", CASES)
def test_lowering_agrees_with_the_oracles(name):
    assert assert_agree(system_of(CASES[name].text)).states == count_states(CASES[name])


@pytest.mark.parametrize("name", CASES)
def test_c_engine_agrees(name):
    assert_c_agrees(system_of(CASES[name].text))


@pytest.mark.parametrize("name", CASES)
def test_reductions_agree(name):
    assert_same_answers(system_of(CASES[name].text), EAGER)


@pytest.mark.parametrize(
    "name", ["unordered delay", "fifo drift", "perfect", "cascade", "misconfigure"]
)
def test_the_lowered_system_can_be_read_again(name):
    printed = print_system(system_of(CASES[name].text))
    assert by_reference(system_of(printed)).states == count_states(CASES[name])


LEASE = """timer t: 0..2 = 2; var on_time: bool = false
deadline d when t == 1 and not on_time { on_time := true }"""
MISSED = "\nreachable r { A.1.t == 0 and not A.1.on_time }"
STEP = """message M
role A { var x: bool = false; on start { x := true; send M to B.1; x := false } }
role B { var got: bool = false; on M { got := true } }
reachable r { B.1.got and not A.1.up }"""
LABELS = """role A { stable n: 0..2 = 0; process { one: n := 1; two: n := 2 } }
reachable r { A.1.n == 0 and not A.1.up }"""
THROWS = """role A { var n: 0..2 = 0
action a { try { one: skip } catch { n += 1 }; try { two: skip } catch { n += 1 } } }
reachable r { A.1.n == 2 }"""
SENDERS = """message M
role A[2] { on start { send M to self }; on M { got := true }; var got: bool = false }
quiescent r { A.1.got }"""
CLOCK = """role A[2] { clock now: 0..3; var leads: bool = true
deadline d when now == 1 and self.leads { leads := false } }
reachable r { A.1.now == 2 and A.1.leads }"""


@pytest.mark.parametrize(
    ("text", "without", "with_"),
    [
        (f"role A {{ {LEASE} }}{MISSED}", "restart A", "slow A"),
        (f"role A {{ stable {LEASE} }}{MISSED}", "drift", "crash A"),
        (f"role A {{ clock now: 0..1; {LEASE} }}{MISSED}", "pause A when on_time", "pause A"),
        (
            "role A { timer t: map<bool, 0..2> = [b: 2 for b in bool]; ghost timer g: 0..2 = 2 }\n"
            "reachable r { A.1.t[true] > A.1.g }",
            "pause A",
            "drift at most 1",
        ),
        (CLOCK, "", "pause A.1"),
        (CLOCK, "drift at most 1; pause A.2", "drift at most 1; pause A.1"),
        (STEP, "crash A between steps when x", "crash A when x"),
        (LABELS, "crash A when self.at(two)", "crash A when self.at(one)"),
        (THROWS, "fail one, two at most 1", "fail one at most 1; fail two at most 1"),
        (THROWS, "fail one when A.1.n == 0", "fail one when A.1.n < 2"),
        (SENDERS, "omit send A.2", "omit send A.2, A.1 at most 1"),
        (SENDERS, "slow A.2", "slow A.1"),
        (SENDERS, "duplicate; lose when to == A.2", "duplicate; lose when to == A.1"),
        ("network fifo\n" + SENDERS, "cascade A over 1", "cascade A over 0"),
        ("var x: bool = false\naction a when x { x := true }\nreachable r { x }", "", "mutate a"),
        (
            "detector perfect\nrole A {}\nrole B {}\nreachable r { exists n in Node: A.1.suspects(n) }",
            "crash A; pause B; partition",
            "byzantine B",
        ),
    ],
)
def test_only_the_second_faults_have_a_run(checked, text, without, with_):
    assert words(checked(text, without))["r"] in ("unreachable", "holds")
    assert words(checked(text, with_))["r"] in ("reachable", "violated")


@pytest.mark.parametrize(
    ("option", "code", "learnt"),
    [
        ("", "on 2 of M(v) { got += v }", "{0}"),
        ("", "on 2 of M(v) when v == 1 { got += 1 }", "{}"),
        ("", "on 3 of M(v) as all { for v in all { got += v } }", "{0, 1}"),
        ("counted", "on 1 of M(v) { got += v }; on 2 of M(v) { got += v + 2 }", "{0, 1, 2}"),
        ("", "on majority of M(v) from p in {P.2} { got += v }", "{1}"),
        ("fifo", "process { receive 2 of M(v) { got += v + 1 } }", "{1}"),
        ("", "process { receive need of M(v) { got += v + 1 } }", "{1}"),
    ],
)
def test_quorums_on_equal_values(checked, option, code, learnt):
    text = f"""message M(v: 0..1) {option}
role P[3] {{ on start {{ send M(self.index mod 2) to L.1 }} }}
role L {{ var got: set<0..3> = {{}}; var need: 2..3 = 3
timeout less when need == 3 {{ need := 2 }}; {code} }}
quiescent learnt {{ L.1.got == {learnt} }}"""
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_deadline_must_disable_itself(checked):
    text = (
        "role A { timer t: 0..1 = 1; deadline d when t == 0 { either { return } or { t := 1 } } }"
    )
    assert words(checked(text)) == {"deadline_d": "violated"}


def test_endless_requests_do_not_stop_time(checked):
    text = """role A { timer t: 0..1 = 1; var busy: bool = false
action request { busy := true }; deadline serve when busy { busy := false } }
eventually expires { A.1.t == 0 }"""
    assert words(checked(text))["expires"] == "holds"


def test_scenarios_name_the_new_steps(checked):
    script = "suspect P.1; trust P.1; stabilise P.1; pause P.2; resume P.2"
    text = CASES["unreliable"].text + f"scenario s {{ {script} }}"
    assert words(checked(text, "pause P at most 1"))["s"] == "possible"
    text = CASES["fifo"].text + "scenario s { tick A.1; A.1.renew; delay Renew(0); drift B.1 }"
    assert words(checked(text, "delay at most 1; drift at most 1"))["s"] == "possible"


def test_a_deadlock_is_explained_by_the_awaited_condition_alone(checked):
    text = """detector perfect
role P[2] { timer t: 0..1 = 1; process { await exists p in others: suspects(p) } }"""
    (result,) = checked(text).results
    assert len(result.trace.reasons) == 2
    assert result.trace.reasons[0].endswith("with p = P.2: `suspects(p)` is false")


def test_new_keywords_remain_names(checked):
    text = """var detector: bool = false
action deadline { timer: detector := true }
role A { stable timer: 0..1 = 0; fun suspects(n: 0..1): bool = n == 0
action a when suspects(timer) { timer := 1 } }
faults { fail timer }
scenario s { deadline; A.1.a; expect detector }"""
    assert words(checked(text)) == {"s": "possible"}


def test_formatting():
    text = """detector eventually perfect
network fifo delay at most 2
role A[2] {
  stable timer t: option<0..2> = none
  deadline d when t == some(0) { t := none }
}
faults { crash A.1, A.2 at most 1 when t == none }
"""
    assert format_source("a.dsm", text.replace(" ", "  ")) == text


@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("D201", "detector good"),
        ("D202", "detector perfect\ndetector unreliable"),
        ("D201", "network fifo lag at most 1"),
        ("D305", "network fifo delay at most 0"),
        ("D301", "role B { timer t: bool }"),
        ("D301", "role B { timer t: 1..2 }"),
        ("D523", "role B { timer t: 0..1; clock c: 0..1 drift at most 1 }"),
        ("D521", "network fifo delay at most 1\nrole B { var y: bool; on M { require y } }"),
        ("D301", "role B { action b when suspects(1) {} }"),
        ("D311", "role B { action b when suspects() {} }"),
        ("D501", "role B { action b when A.1.suspects(A.2) {} }"),
        ("D503", "invariant i { suspects(A.1) }"),
        ("D301", "invariant i { signed(M, 1) }"),
        ("D522", "invariant i { signed(1, A) }"),
        ("D316", "faults { crash A.3 }"),
        ("D301", "faults { crash A when 1 }"),
        ("D405", "faults { crash A, }"),
        ("D405", "faults { outage A.1 }"),
        ("D405", "faults { duplicate when true }"),
        ("D405", "faults { delay }"),
        ("D405", "faults { crash A when network.len > 0 }"),
        ("D405", "faults { cascade A }"),
        ("D405", "faults { cascade A over 1; duplicate }"),
        ("D405", "faults { misconfigure K }"),
        ("D301", "faults { misconfigure K in bool }"),
        ("D405", "const J = K + 1\nfaults { misconfigure K in 1..2 }"),
        ("D405", "const J = 1\nfaults { misconfigure J in 1..2 }"),
        ("D201", "faults { mutate M }"),
    ],
)
def test_misuse(lowered, code, text):
    base = "const K = 1\nmessage M signed\nrole A[2] { action a when K == 1 { send M to self }; on M {} }\n"
    with pytest.raises(Mistakes) as error:
        lowered(base + text)
    assert [problem.code for problem in error.value.diagnostics] == [code]


def test_every_failure_type_has_a_model():
    page = read_page("reference/failure-types")
    types = re.findall(r"^\| \w+ \| ([\w ]+) \| `", page, re.MULTILINE)
    examples = "\n".join(text for text in EXAMPLES if re.search(r"(?m)^spec \w+_failures$", text))
    models = re.findall(r"^model (\w+) .*naive violated", examples, re.MULTILINE)
    assert len(types) == 22
    assert sorted(name.lower().replace(" ", "_") for name in types) == sorted(models)


@pytest.mark.parametrize("name", ["unordered", "fifo"])
def test_properties_see_timed_messages_without_their_delay(checked, name):
    text = CASES[name].text + "reachable r { Renew(0) in network and Renew(1) in network }"
    assert words(checked(text))["r"] == "reachable"
