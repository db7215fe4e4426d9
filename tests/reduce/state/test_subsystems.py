"""Independent subsystems are searched one at a time, and dependent ones are not."""

import pytest

from dsmc import Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.reduce.declined import collect_declined
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once, only
from dsmc.reduce.subsystems import focus_on_one
from tests.support.common import system_of, words

pytestmark = pytest.mark.quick

OPTIONS = Options(engine="python", minimise=False)
ALONE = at_once(only("subsystems"))
EACH = "invariant p { forall c in C: c.done implies S.1.work[c] }"


def write(answer="reply Did", rest=EACH, clients=2):
    return f"""spec s
message Do
message Did
role S {{ var work: map<C, bool>; var used: bool
on Do from c {{ work[c] := true; {answer} }} }}
role C[{clients}] {{ var done: bool; start {{ send Do to S.1 }}; on Did {{ done := true }} }}
{rest}
"""


@pytest.mark.parametrize(
    ("text", "reason", "line"),
    [
        (write(), "", 0),
        (write(rest=EACH + "\nfaults { lose at most 1; duplicate; crash C at most 1 }"), "", 0),
        (write("used := not used"), "`on Do` changes `S.used`, which they share", 5),
        (
            write("if work[C.1] { reply Did }"),
            "`on Do` may use `S.work` of several subsystems in one step",
            5,
        ),
        (
            write("broadcast Did to C"),
            "`on Do` may use Do messages of one subsystem and Did messages of another",
            5,
        ),
        (write(rest="invariant p { exists c in C: not c.done }"), "`p` may depend on several", 7),
        (write(rest="invariant p { forall c, d in C: c.done == d.done }"), "`p` may depend", 7),
        (write(rest="reachable p { C.1.done and C.2.done }"), "`p` may depend", 7),
        (write(rest="transition p { C.1.done or not old(C.1.done) }"), "`p` may depend", 7),
    ],
    ids=range(9),
)
def test_side_conditions(text, reason, line):
    system = system_of(text)
    with collect_declined() as declined:
        assert (focus_on_one(system, system.properties) is None) == bool(reason)
    assert [(reason in one.reason, one.line) for one in declined] == [(True, line)] * bool(reason)


def test_a_message_between_members_is_named_as_their_dependence():
    system = system_of(
        "spec s\nmessage Note\ninvariant p { forall n in N: n.got <= 1 }\n"
        "role N[3] { var got: 0..3; start { broadcast Note to N }; on Note { got += 1 } }"
    )
    with collect_declined() as declined:
        assert focus_on_one(system, system.properties) is None
    (found,) = declined
    assert "may use Note messages of one subsystem and `N.got` of another" in found.reason


def test_states_add_up(spec):
    (job,) = load(spec(write(clients=5)))
    reports = [check(job, replace(OPTIONS, reductions=r)) for r in (ALONE, NO_REDUCTIONS)]
    assert [report.statistics.states for report in reports] == [5 * 3, 3**5]


@pytest.mark.parametrize(
    ("rest", "word"),
    [
        ("invariant p { not C.2.done }", "violated"),
        ("quiescent p { forall c in C: c.done }", "holds"),
        # One client at rest is not a quiescent state: the trace must let the other one finish.
        ("quiescent p { forall c in C: c.done }\nfaults { lose at most 1 }", "violated"),
        # The other client never rests, so there is no quiescent state.
        (
            "quiescent p { not C.1.done }\nvar on_: map<C, bool>\n"
            "fair action flip { on_[C.2] := not on_[C.2] }",
            "holds",
        ),
    ],
    ids=range(4),
)
def test_verdicts(spec, rest, word):
    report = check(load(spec(write(rest=rest)))[0], replace(OPTIONS, reductions=ALONE))
    assert any("subsystems" in a.statistics.applied for a in report.attempts if a.statistics)
    assert words(report)["p"] == word


@pytest.mark.parametrize(("losses", "word"), [(1, "holds"), (2, "violated")])
def test_losses_of_one_subsystem_are_postponed(spec, losses, word):
    rest = f"quiescent p {{ forall c in C: c.done }}\nfaults {{ lose Did at most {losses} }}"
    job = load(spec(write("reply Did; reply Did", rest)))[0]
    reductions = at_once(only("subsystems", "unobserved_faults"))
    report = check(job, replace(OPTIONS, reductions=reductions))
    applied = (set(a.statistics.applied) for a in report.attempts if a.statistics)
    assert {"subsystems", "unobserved_faults"} in applied
    assert words(report)["p"] == word


@pytest.mark.slow
def test_the_other_subsystems_come_to_rest_without_a_second_search(spec):
    text = """spec s
role C[3] { var n: 0..3; var done: bool; process { n := 1; n := 2; n := 3; done := n == 2 } }
quiescent p { forall c in C: c.done }
"""
    options = replace(OPTIONS, reductions=at_once(Reductions()))
    report = check(load(spec(text))[0], options)
    assert words(report)["p"] == "violated"
    first_search = next(attempt for attempt in report.attempts if attempt.statistics)
    assert "subsystems" in first_search.statistics.applied
    assert "p" in first_search.decided
