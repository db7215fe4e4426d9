"""Sagas whose `end` states success or failure."""

import pytest

from dsmc import check, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.variants import derive
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.meaning.assertions import assert_interpreter_agrees
from tests.support.monitors import violated
from tests.support.sagas import in_effect, write_run

EVENTS = {f"{name}({step})": (name, step) for name in ("step", "cancel") for step in (1, 2)}
EVENTS |= {f"end({outcome})": ("end", outcome) for outcome in ("false", "true, {2}")}


def is_allowed(history, event):
    """The definition: may an event follow a correct history?"""
    name, argument = event
    live = in_effect(history)
    has_ended = any(earlier == "end" for earlier, _ in history)
    if name == "step":
        return not has_ended and argument not in [step for _, step in history]
    if name == "cancel":
        return argument not in live or (argument == live[-1] and not has_ended)
    return {"false": not live, "true, {2}": 2 in live}[argument]


@pytest.mark.parametrize("saga", ["h", "h[self]"])
def test_observers_and_monitors_follow_the_definition(spec, saga):
    actions = "\n".join(f"action a{n} {{ {saga}.{text} }}" for n, text in enumerate(EVENTS))
    actions += f"\nstart {{ {saga}.begin }}"
    path = spec(f"history h: saga<1..2>\nrole A {{ {actions} }}\nguarantee all_or_compensated(h)")
    system = derive(*load(path)).system
    safety = [prop.name for prop in system.properties].index("all_or_compensated")
    exact = PythonMachine(system)
    cheap = PythonMachine(add_monitors(system, range(len(system.properties))).system)

    def take(machine, state, number):
        steps = machine.steps_from(state, [machine.system.actions[number]])
        return next((step.target for step in steps), state)

    pending = [((), exact.initial()[0][0], cheap.initial()[0][0])]
    for history, state, sample in pending:
        for number, event in enumerate(EVENTS.values()):
            after, sample_after = take(exact, state, number), take(cheap, sample, number)
            is_correct = is_allowed(history, event)
            assert (safety not in violated(exact, after)) == is_correct, (history, event)
            assert violated(exact, after) <= violated(cheap, sample_after), (history, event)
            if is_correct and len(history) < 3:
                pending.append(((*history, event), after, sample_after))


@pytest.mark.parametrize(
    ("events", "anomaly", "advice"),
    [
        (".step(a); .compensate(a); .step(b); .end(true, {b})", None, ""),
        (".step(a); .end", "missing compensation", "meant to succeed without step b"),
        (".step(a); .step(b); .end(false)", "missing compensation", ""),
        (".step(a); .compensate(a); .step(b); .end(true, Step)", "false success", ""),
        (".step(a); .end(true, Step)", "false success", ""),
    ],
)
def test_the_outcome_decides(checked, events, anomaly, advice):
    trace = checked(write_run(events)).result("all_or_compensated").trace
    assert (trace and trace.diagnosis.name) == anomaly
    assert not advice or advice in trace.diagnosis.details[0]


@pytest.mark.parametrize(
    ("giving_up", "word"),
    [("done := true; s.end", "holds"), ("done := true", "violated"), ("skip", "violated")],
)
def test_a_compensated_saga_must_end(checked, giving_up, word):
    report = checked(f"""history s: saga<1..1>
        role Shop {{
          var done: bool
          var turn: bool
          on start {{ s.begin; s.step(1); s.compensate(1) }}
          timeout retry when not done {{ either {{ turn := not turn }} or {{ {giving_up} }} }}
        }}
        guarantee all_or_compensated(s)""")
    assert report.result("all_or_compensated_at_rest").word == word


@pytest.mark.parametrize(
    ("steps", "events", "code", "line"),
    [
        ("", "s.begin; s.step(1); s.end", "D640", "history s: saga<1..3>"),
        ("<1..2>", "s.step(1); s.end", "D641", "s.begin"),
        ("<1..2>", "s[self].step(1)", "D641", "s[self].begin"),
        ("<1..2>", "s[self].step(1)", "D641", "s[self].end"),
    ],
)
def test_a_missing_declaration_is_an_error_that_shows_the_line(lowered, steps, events, code, line):
    text = f"""enum Step {{ pay, ship }}
        history s: saga{steps}
        role Shop {{ var paid: bool; process {{ {events} }} }}
        guarantee all_or_compensated(s)"""
    with pytest.raises(Mistakes) as caught:
        lowered(text)
    (error,) = caught.value.diagnostics
    assert error.code == code
    assert f"`{line}`" in error.help


@pytest.mark.parametrize(
    ("events", "word"),
    [
        ("s.step(1); s.step(2); s.end(true)", "holds"),
        ("s.step(1); s.end(true)", "violated"),
        ("s.step(1); s.end(s_ok)", "violated"),
        ("s.step(1); s . end(true)", "violated"),
        ("s.step(1); s.end(true, {1})", "holds"),
    ],
)
def test_a_success_needs_every_step_unless_it_names_some(spec, events, word):
    text = f"""history s: saga<1..2>
        role Shop {{ var s_ok: bool = true; process {{ s.begin; {events} }} }}
        guarantee all_or_compensated(s)"""
    (job,) = load(spec(text))
    assert check(job).result("all_or_compensated").word == word
    assert_interpreter_agrees(text)

    corrections = [one.name for one in list_corrections(job, derive(job).system)]
    assert ("unnamed-success" in corrections) == ("{1}" not in events)


@pytest.mark.parametrize("arguments", ["a", "true, a", "true, {a}, {b}", "success: true"])
def test_a_wrong_outcome_is_rejected(lowered, arguments):
    with pytest.raises(Mistakes):
        lowered(write_run(f".end({arguments})"))


def test_the_error_about_two_sagas_precedes_the_trace(run_dsmc, spec):
    path = spec("""history s: saga<1..1>
        role Shop { process buy { s[self].begin; s[self].step(1) }; process sweep { s.end } }
        guarantee all_or_compensated(s)""")
    output = run_dsmc("check", path).output
    assert output.startswith("error[D852]")
    assert output.count("error[D852]") == 1
