"""`event` and `emit`: what a spec logs changes neither its states nor its verdicts."""

import re

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import Source
from dsmc.checker.api import Options, check, load
from dsmc.engine.outcome import Limits, Verdict
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import lower
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.syntax.trees import inside
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.traces.render.json import as_data
from dsmc.traces.render.text import render
from tests.support.common import system_of, words
from tests.support.generator import generate, load_text

HEAD = "event a\nevent b\nevent c(n: 0..2)\nmessage M(v: 0..2)\n"


def list_logs(system, longest=3):
    """Return the number of states, and each log that a run can end with before it grows too long."""
    machine = PythonMachine(system)

    def write(events):
        return tuple(e.text + "".join(map(str, e.values[1:])) for e in events if e.kind == "emit")

    waiting = [(state, write(machine.starts[state])) for state in machine.initial()[0]]
    seen = set(waiting)
    while waiting:
        state, log = waiting.pop()
        after = {
            (step.target, (*log, *write(step.events))[:longest])
            for step in machine.steps_from(state)
        }
        waiting += after - seen
        seen |= after
    return len({state for state, _ in seen}), {" ".join(log) for _, log in seen}


@pytest.mark.parametrize(
    ("code", "logs"),
    [
        ("process { x := 1; emit c(x); emit a; x := 2; emit c(x) }", ["", "c1 a", "c1 a c2"]),
        ("process { emit a; loop { x := 1 - x; emit c(x) } }", ["a", "a c1", "a c1 c0"]),
        ("process { loop { emit c(x); x := 1 - x } }", ["c0", "c0 c1", "c0 c1 c0"]),
        ("process { x := 1; loop { emit a } }", ["", "a", "a a", "a a a"]),
        ("process w[2] { emit c(w) }", ["c0 c1"]),
        ("process { either { emit a; x := 1 } or { emit b }; x := 2 }", ["", "a", "b"]),
        ("process { either { emit a; await x == 1 } or { x := 2 } }", [""]),
        ("process { if x == 0 { emit a } else { emit b }; x := 1 }", ["", "a"]),
        ("process { for i in 0..1 { emit c(i) } }", ["", "c0", "c0 c1"]),
        ("process { x := 1; here: emit a; x := 2 }", ["", "a"]),
        ("proc p() { emit a; x := 2 }\nprocess { x := 1; here: p() }", ["", "a"]),
        ("process { send M(2) to self; receive { M(v) { emit c(v) } } }", ["", "c2"]),
        ("process { emit a; x := 1 }\n}\nfaults { restart R at most 1", ["a", "a a"]),
        ("ghost g: 0..2 = 1\nstart { if g == 1 { emit c(g) } }", ["c1"]),
        ("action go when x == 0 { var n = 1; n := n + 1; emit c(n: n); x := 1 }", ["", "c2"]),
    ],
)
def test_emits_are_logged_in_order_and_add_no_states(code, logs):
    text = f"{HEAD}role R {{\nvar x: 0..2 = 0\n{code}\n}}"
    states, found = list_logs(system_of(text))
    assert found == set(logs)
    assert states == list_logs(system_of(re.sub(r"emit \w(\(.*?\))?", "skip", text)))[0]


def emit_everywhere(text):
    """Begin each block of a role with an `emit`, and put one after each statement."""
    roles = [item for item in parse(Source("spec", text)).file.items if isinstance(item, ast.Role)]
    blocks = [node for role in roles for node in inside(role) if isinstance(node, ast.Block)]
    edits = [(block.span.start + 1, " emit seen(self);") for block in blocks]
    edits += [(item.span.end, "; emit seen(self)") for block in blocks for item in block.items]
    for offset, addition in sorted(edits, reverse=True):
        text = text[:offset] + addition + text[offset:]
    return f"{text}\nevent seen(by: Node)\n"


@pytest.mark.not_in_ci("0", "1", "4")
@pytest.mark.parametrize("seed", range(6))
def test_emits_change_no_count_verdict_or_reduction(seed):
    def summarise(text, reductions):
        options = Options(
            limits=Limits(states=5000),
            engine="python",
            to_the_end=True,
            reductions=reductions,
        )
        report = check(load_text(text), options)
        return words(report), report.statistics.states, report.statistics.applied

    text = generate(seed).text
    for reductions in (NO_REDUCTIONS, Reductions(after=0)):
        assert summarise(emit_everywhere(text), reductions) == summarise(text, reductions)


def test_a_crash_can_separate_an_emit_from_a_write_only_when_logs_are_checked(spec):
    text = """role R {
      stable x: 0..2 = 0
      action go when x == 0 { emit a; x := 1; emit b }
      on restart { emit c(x) }
    }
    faults { restart R at most 1 }"""
    program = program_of(*load(spec(HEAD + text)))
    states, logs = list_logs(lower(program))
    same, more = list_logs(lower(replace(program, cuts_at_emits=True)))
    assert states == same
    assert "a c1" in logs & more
    assert "a c0" in more - logs


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    "argument", ["x + 1", "2 div (2 - x)", "(if x == 2 then none else some(x))?"]
)
def test_an_argument_that_fails_is_a_range_error(spec, engine, argument):
    text = (
        f"{HEAD}role R {{ var x: 0..2 = 0\naction up when x < 2 {{ x += 1; emit c({argument}) }} }}"
    )
    (result,) = check(*load(spec(text)), Options(engine=engine)).results
    assert (result.name, result.verdict) == ("no_range_error", Verdict.VIOLATED)
    assert result.trace.length == 2


def test_the_words_are_still_names():
    text = """message event(emit: bool)
    enum E { emit
      event }
    role emit { var event: bool = false
      var emit: bool = false
      on event(v) { emit := v
        event := emit; emit: event := not event }
      process { emit event(emit); emit leads } }
    invariant i { forall p in emit: p.event or p.emit }
    scenario s { emit step }
    event event(emit: bool)
    event leads"""
    assert parse(Source("spec", text)).problems == ()


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("role R { action go { emit d } }", "D201"),
        ("role R { action go { emit c } }", "D311"),
        ("role R { action go { emit c(true) } }", "D301"),
        ("init { emit a }", "D540"),
        ("event a", "D202"),
    ],
)
def test_mistakes(lowered, code, error):
    with pytest.raises(Mistakes, match=error):
        lowered(HEAD + code)


def test_traces_show_events_and_the_node_of_a_synchronous_handler(checked):
    text = """network synchronous
    role R { action go { emit a; send M(1) to S.1 } }
    role S { var x: 0..2 = 0
      on M(v) { x := v; emit c(v) } }
    invariant untouched { S.1.x == 0 }"""
    trace = checked(HEAD + text).results[0].trace
    assert as_data(trace)["steps"][1]["emits"] == ["a", "c(1) at S"]
    assert "emits c(1) at S" in render(trace)
