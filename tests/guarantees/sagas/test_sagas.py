"""The clauses of a saga's guarantee follow their definitions."""

import re
from itertools import product

import pytest

from dsmc import Options, check, load
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated
from dsmc.reduce.plan import Reductions, at_once
from tests.support.agreement import assert_agree, assert_c_agrees
from tests.support.common import ROOT, system_of, words
from tests.support.name_errors import is_corrected
from tests.support.sagas import in_effect, write_run

# ----------------------------------------------------------------
# Sagas, above all those whose services record the effects in the orchestrator's saga.

END = ("end", None)
EVENTS = (*product(("step", "compensate"), (1, 2, 3)), END)
TRIP = (ROOT / "specs/guide/trip_saga.dsm").read_text()


def list_outcomes(history, required):
    """What each prefix amounts to, from the end of the saga on."""
    for length in range(history.index(END) + 1, len(history) + 1) if END in history else ():
        live = in_effect(history[:length])
        is_intact = all(f != "compensate" for f, _ in history[:length])
        yield "nothing" if not live else "all" if is_intact and set(required) <= {*live} else "part"


def is_safe(history, required, placement):
    """The guarantee on a whole history: one outcome, all or nothing, reached by well-placed events."""
    if {*list_outcomes(history, required)} not in (set(), {"all"}, {"nothing"}):
        return False
    for place, (f, n) in enumerate(history):
        before = history[:place]
        live = in_effect(before)
        if f == "step":
            is_misplaced = {("step", n), ("compensate", n), END} & {*before}
        else:
            is_misplaced = placement == "ordered" and n in live[:-1]
        if f != "end" and is_misplaced:
            return False
    return True


@pytest.mark.not_in_ci(but=["ordered"])
@pytest.mark.parametrize("required", [(), (1, 2, 3)])
@pytest.mark.parametrize("placement", ["ordered", "any order"])
def test_the_observer_agrees_with_the_definition(required, placement):
    observer = AllOrCompensated(required, is_ordered=placement == "ordered")
    pending = [((), observer.initial)]
    while pending:
        history, memory = pending.pop()
        is_settled = not in_effect(history) or END in history
        assert (
            observer.step(memory, HistoryEvent("rest", (None, 0))) is not VIOLATED
        ) == is_settled
        for f, n in EVENTS if len(history) < 5 else ():
            longer = (*history, (f, n))
            after = observer.step(memory, HistoryEvent("does", ("A", 0), None, f, n))
            assert (after is not VIOLATED) == is_safe(longer, required, placement), longer
            if after is not VIOLATED:
                pending.append((longer, after))


@pytest.mark.parametrize(
    ("events", "anomaly"),
    [
        (".step(a); .step(b); .end", None),
        (".step(a); .compensate(b); .compensate(a); .compensate(a); .end", None),
        (".end; .step(a)", "late step"),
        (".step(a); .step(a)", "duplicate step"),
        (".compensate(a); .step(a)", "compensation overtakes its step"),
        (".step(a); .compensate(a); .step(a)", "step after its compensation"),
        (".step(a); .step(b); .compensate(a)", "out-of-order compensation"),
        (".step(a); .end", "missing compensation"),
        (".step(a); .step(b)", "missing compensation"),
        (".step(a); .step(b); .end; .compensate(b)", "compensation after success"),
        (".step(a); .compensate(a); .step(b); .compensate(b); .end", None),
        (".step(a); .compensate(a); .step(b); .end", "missing compensation"),
        (".step(a); .compensate(a); .step(b); .end(true, {b})", None),
        (".step(a); .compensate(a); .step(a); .end(true, {a})", "step after its compensation"),
        (".cancel(a); .step(a)", "compensation overtakes its step"),
        (".step(a); .end(true, {a}); .compensate(b)", None),
    ],
)
@pytest.mark.parametrize("recorder", ["h[A.1]", "h"], ids=["named", "plain"])
def test_anomalies_are_named(checked, recorder, events, anomaly):
    text = write_run(events).replace("h[A.1]", recorder)
    trace = checked(text).result("all_or_compensated_at_rest").trace
    assert (trace and trace.diagnosis.name) == anomaly


def test_each_saga_has_its_own_steps(checked):
    text = write_run("h[(A.1, 1)].compensate(a); h[self].end; .step(a); .step(b); .end")
    assert words(checked(text))["all_or_compensated"] == "holds"


#: Two threads of a node each perform the one step of its saga.
TWO_THREADS = """history h: saga<1..1>
role Shop {
  var charges: 0..2 = 0
  on start { h.begin }
  process first { atomic { h.step(1); charges += 1 } }
  process second { atomic { h.step(1); charges += 1 } }
  fair action finish when charges == 2 { h.end }
}
guarantee all_or_compensated(h) excuses exactly_once"""


@pytest.mark.parametrize(
    "reductions", [Reductions.none(), at_once(Reductions())], ids=["observer", "monitor"]
)
def test_a_plain_step_takes_effect_at_most_once(spec, reductions):
    (job,) = load(spec(TWO_THREADS))
    result = check(job, Options(reductions=reductions)).result("all_or_compensated")
    assert result.trace.diagnosis.name == "duplicate step"


def test_only_the_checkpoint_of_a_plain_saga_is_corrected(spec):
    assert is_corrected(spec(TWO_THREADS), "plain-saga")
    assert not is_corrected(spec(TWO_THREADS.replace("h.", "h[self].")), "plain-saga")


def test_compensations_may_run_in_any_order(checked):
    text = write_run(".step(a); .step(b); .compensate(a); .compensate(b); .end", ", any_order")
    assert set(words(checked(text)).values()) == {"holds"}
    assert set(words(checked(text.replace("h[A.1]", "h"))).values()) == {"holds"}


def test_the_explanation_names_the_service_and_the_timeout(checked):
    report = checked(TRIP.replace("{\n      cancel(car)", "{\n      skip"), "")
    trace = report.result("all_or_compensated").trace
    assert "Service performs step car in the saga of Workflow" in trace.reasons
    assert trace.diagnosis.details == ("Workflow had timed out in step 2.",)


def test_a_saga_outlives_its_orchestrator(checked):
    found = words(checked(TRIP, "crash Workflow"))
    assert (found["all_or_compensated"], found["all_or_compensated_at_rest"]) == (
        "holds",
        "violated",
    )


@pytest.mark.parametrize("remembers", ["true", "false"])
def test_the_engines_agree_with_the_oracle(remembers):
    system = system_of(TRIP.replace("bool = true", f"bool = {remembers}"))
    assert_agree(system)
    assert_c_agrees(system)


CALL = """message Do; message Did
history h: saga<1..1>
role A {{ var waiting: bool = true; var again: bool; on start {{ h.begin; send Do to B.1 }}; {} }}
role B {{ on Do from a {{ {}; reply Did }} }}
guarantee all_or_compensated(h)"""
ON_REPLY = "on Did when waiting { waiting := false; h.step(1); h.end }; "


@pytest.mark.parametrize(
    ("orchestrator", "service", "is_warned"),
    [
        ("on Did { h.end }", "h.step(1)", True),
        ("on Did { h.end }", "h[a].step(1)", False),
        ("process { receive { Did { h.step(1) } timeout { skip } }; h.end }", "skip", True),
        ("process { receive { Did { h.step(1) } }; h.end }", "skip", False),
        (ON_REPLY + "timeout give_up { waiting := false }", "skip", True),
        (
            ON_REPLY + "timeout retry when not again { again := true; send Do to B.1 }",
            "skip",
            False,
        ),
    ],
)
def test_a_placement_that_cannot_see_the_effects_is_warned_of(
    checked, orchestrator, service, is_warned
):
    report = checked(CALL.format(orchestrator, service))
    assert ("D819" in [warning.code for warning in report.warnings]) == is_warned


# ----------------------------------------------------------------
# `exactly_once` of a saga, on every short history.

#: The events that one step of one saga may have.
LEGAL = re.compile("(cancel)*(step(compensate)?(cancel)*)?")


def test_the_observer_follows_the_definition():
    events = [
        HistoryEvent("does", ("Shop", thread), method=method, value=step)
        for thread, step in ((0, 1), (0, 2), (1, 1))
        for method in ("step", "compensate", "cancel")
    ]
    observer = SagaOnce()
    for history in product(events, repeat=4):
        state, texts = observer.initial, {}
        for event in history:
            key = event.client, event.value
            texts[key] = texts.get(key, "") + event.method
            if state is not VIOLATED:
                state = observer.step(state, event)
        assert (state is not VIOLATED) == all(map(LEGAL.fullmatch, texts.values())), history
