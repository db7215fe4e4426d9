"""Sagas whose `end` states success or failure."""

import pytest

from dsmc import Options, check, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.readings import require_saga_ends
from dsmc.frontend.variants import derive
from dsmc.ir.history import SagaWithSteps
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.monitors import violated
from tests.support.sagas import in_effect, write_run

EVENTS = {f"{name}({step})": (name, step) for name in ("step", "cancel") for step in (1, 2)}
EVENTS |= {f"end({outcome})": ("end", outcome) for outcome in ("false", "true", "true, {2}")}


def is_allowed(history, event, is_delegated):
    """The definition: may an event follow a correct history?"""
    name, argument = event
    live = in_effect(history)
    has_ended = any(earlier == "end" for earlier, _ in history)
    if name == "step":
        return not has_ended and not (is_delegated and argument in [step for _, step in history])
    if name == "cancel":
        return argument not in live or (argument == live[-1] and not has_ended)
    performed = {step for earlier, step in history if earlier == "step"}
    return {"false": not live, "true": performed == set(live), "true, {2}": 2 in live}[argument]


@pytest.mark.parametrize("saga", ["h", "h[self]"])
@pytest.mark.parametrize("rewrite", [None, require_saga_ends])
def test_observers_and_monitors_follow_the_definition(spec, saga, rewrite):
    actions = "\n".join(f"action a{n} {{ {saga}.{text} }}" for n, text in enumerate(EVENTS))
    path = spec(f"history h: saga<1..2>\nrole A {{ {actions} }}\nguarantee all_or_compensated(h)")
    system = derive(*load(path), rewrite=rewrite).system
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
            is_correct = is_allowed(history, event, saga != "h")
            assert (safety not in violated(exact, after)) == is_correct, (history, event)
            assert violated(exact, after) <= violated(cheap, sample_after), (history, event)
            if is_correct and len(history) < 3:
                pending.append(((*history, event), after, sample_after))


@pytest.mark.parametrize(
    ("events", "anomaly", "advice"),
    [
        (".step(a); .end(true)", None, ""),
        (".step(a); .compensate(a); .step(b); .end(true, {b})", None, ""),
        (".step(a); .end", "missing compensation", "meant to succeed without step b"),
        (".step(a); .step(b); .end(false)", "missing compensation", ""),
        (".step(a); .compensate(a); .step(b); .end(true)", "false success", "end(true, steps)"),
        (".step(a); .end(true, Step)", "false success", ""),
    ],
)
def test_the_outcome_decides(checked, events, anomaly, advice):
    trace = checked(write_run(events)).result("all_or_compensated").trace
    assert (trace and trace.diagnosis.name) == anomaly
    assert not advice or advice in trace.diagnosis.details[0]


@pytest.mark.parametrize("saga", ["s", "s[self]"])
@pytest.mark.parametrize(
    ("steps", "end", "excuses"),
    [
        ("1..2", "true", ["skipped_steps"]),
        ("1..2", "true, {1}", []),
        ("1..1", "true", []),
    ],
)
def test_a_bare_success_does_not_hide_a_skipped_step(spec, saga, steps, end, excuses):
    path = spec(f"""history s: saga<{steps}>
        role Shop {{ process {{ {saga}.step(1); {saga}.end({end}) }} }}
        guarantee all_or_compensated(s)""")
    result = check(*load(path), Options(hunt=False)).result("all_or_compensated")
    assert result.word == "holds"
    assert [excuse.name for excuse in result.excuses] == excuses
    assert all(excuse.statement == f"{saga}.end(true, required_steps)" for excuse in result.excuses)


def test_the_monitor_of_that_reading_needs_all_steps(spec):
    (job,) = load(spec("history s: saga<1..2>\nrole A { action a { s.step(1); s.end(true) } }"))
    reading = SagaWithSteps("reading", "all_or_compensated", "s", steps=(1, 2))
    system = derive(job, properties=(), guarantees=[reading]).system
    machine = PythonMachine(add_monitors(system, range(len(system.properties))).system)
    (step,) = machine.steps_from(machine.initial()[0][0], machine.system.actions)
    assert violated(machine, step.target)


@pytest.mark.parametrize(
    ("giving_up", "modifier", "excuses"),
    [
        ("done := true; s.end", "", []),
        ("done := true", "", ["unended_saga"]),
        ("done := true", "never stuck", ["unended_saga"]),
        ("skip", "", ["stuck"]),
        ("skip", "never stuck", ["stuck"]),
    ],
)
def test_a_compensated_saga_must_not_retry_forever(spec, giving_up, modifier, excuses):
    path = spec(f"""history s: saga<1..1>
        role Shop {{
          var done: bool
          var turn: bool
          on start {{ s.step(1); s.compensate(1) }}
          timeout retry when not done {{ either {{ turn := not turn }} or {{ {giving_up} }} }}
        }}
        guarantee all_or_compensated(s) {modifier}""")
    result = check(*load(path), Options(hunt=False)).result("all_or_compensated_at_rest")
    assert result.word == "holds"
    assert [excuse.name for excuse in result.excuses] == excuses
    assert not result.excuse_doubt


@pytest.mark.not_in_ci(but=["s.end-true-stuck-never stuck", "skip-false-None-never stuck"])
@pytest.mark.parametrize("modifier", ["", "never stuck"])
@pytest.mark.parametrize(
    ("end", "repeats", "excuse"),
    [("skip", "true", "unended_saga"), ("s.end", "true", "stuck"), ("skip", "false", None)],
)
def test_a_saga_without_an_end_does_not_hide_a_stuck_one(
    run_dsmc, spec, modifier, end, repeats, excuse
):
    text = f"""history s: saga<1..1>
        message Refund
        role Shop {{
          var waiting: bool
          on start {{ s.step(1); s.compensate(1); either {{ {end} }} or {{ waiting := true }} }}
          timeout retry when waiting {{ send Refund to Bank; waiting := {repeats} }}
        }}
        role Bank {{ on Refund {{ skip }} }}
        guarantee all_or_compensated(s) {modifier}
        """
    acceptance = ""
    if excuse:
        acceptance = f"expect all_or_compensated_at_rest excuses {excuse}"
        failed = run_dsmc("check", spec(text + "model m { expect all hold }"), "--strict")
        assert failed.exit_code == 1
        assert acceptance in failed.output

    path = spec(text + f"model m {{ expect all hold\n{acceptance} }}")
    assert run_dsmc("check", path, "--strict").exit_code == 0


@pytest.mark.parametrize("arguments", ["a", "true, a", "true, {a}, {b}", "success: true"])
def test_a_wrong_outcome_is_rejected(lowered, arguments):
    with pytest.raises(Mistakes):
        lowered(write_run(f".end({arguments})"))


def test_the_warning_about_two_sagas_precedes_the_trace(run_dsmc, spec):
    path = spec("""history s: saga<1..1>
        role Shop { process buy { s[self].step(1) }; process sweep { s.end } }
        guarantee all_or_compensated(s)""")
    output = run_dsmc("check", path).output
    assert output.startswith("warning[D852]")
    assert output.count("warning[D852]") == 1
