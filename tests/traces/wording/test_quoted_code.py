"""Explanations quote code correctly however it is spelled, and say why a step is not taken."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.checker.api import Options, check, load
from dsmc.traces.explanation.crashes import describe_pending, list_prevented_steps
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.story.build import build_story
from dsmc.traces.wording.blocked import blocked, describe_idle_node

LIBRARY = """spec servers
const N = 1
role Server[2] { var n: 0..2 = 0; action work { n := 2 } }
role Solo { var is_on: bool = false }
fun is_calm(): bool = Server.1.n <= N
"""
COUNTERS = "role R[2] { var v: 0..2 = 0; action up when v < 2 { v += 1 } }\n"


@pytest.fixture
def explain(spec):
    def run(text):
        spec(LIBRARY, "servers.dsm")
        (job,) = load(spec(f"spec s\n{text}"))
        return next(r.trace for r in check(job, Options(engine="python")).results if r.trace)

    return run


def list_prevented(trace, crash):
    """Return the titles of the steps that could have run in place of a crash."""
    system = trace.execution.system
    number = [prop.name for prop in system.properties].index(trace.name)
    replays = Replays(trace, PythonMachine(system), number)
    steps = list_prevented_steps(trace, replays, crash)
    titles = (describe_pending(trace, step, crash.number) for step in steps)
    return list(dict.fromkeys(filter(None, titles)))


def list_lines(trace):
    return [caption.text for row in build_story(trace).rows for caption in row.captions]


@pytest.mark.parametrize(
    ("condition", "sentence"),
    [
        (
            "Server.1.n == 0 or Own.1.ready",
            "Server.1.n is 2, not 0, and Own.ready is false",
        ),
        (
            "is_calm() or Solo.1.is_on",
            "Server.1.n is 2, more than N, which is 1, and Solo.is_on is false",
        ),
        (
            "is_calm() or Own.1.pair.1",
            "Server.1.n is 2, more than N, which is 1, and Own.pair.1 is false",
        ),
    ],
)
def test_a_node_is_named_like_its_lane(explain, condition, sentence):
    trace = explain(f"""
import "servers.dsm"
role Own {{ var ready: bool = false; var pair: (bool, bool) = (false, false) }}
invariant p {{ {condition} }}
""")
    assert trace.witness.sentence == sentence


def test_the_constant_of_an_imported_file_is_listed(explain):
    trace = explain('import "servers.dsm"\ninvariant p { is_calm() }')
    assert build_story(trace).notes[-1] == "constants: N = 1"


@pytest.mark.parametrize(
    ("prop", "code"),
    [
        (
            "invariant p { forall node in R: Pair(node: node, level: node.v) in seen }",
            "`Pair(node: R.1, level: R.1.v) in seen`",
        ),
        (
            "invariant p { forall node in R: (last with { node: node }) in seen }",
            "`(last with { node: R.1 }) in seen`",
        ),
        (
            "ltl p { forall node in R: eventually Pair(node: node, level: 0) in seen }",
            "`Pair(node: R.1, level: 0) in seen`",
        ),
    ],
)
def test_a_field_label_is_not_a_bound_name(explain, prop, code):
    state = "var seen: set<Pair> = {}\nvar last: Pair = Pair(node: R.2, level: 0)"
    trace = explain(f"record Pair {{ node: R, level: 0..2 }}\n{COUNTERS}{state}\n{prop}")
    assert code in trace.witness.sentence


@pytest.mark.parametrize(
    ("count", "test"),
    [
        ("count(r for r in R if(r.v > 0)) < 1", "r.v > 0"),
        ("(count (r for r in (R) if r.v > 0)) < (1)", "r.v > 0"),
        (
            "count(r for r in R  # if all\n  if (r.v > 0) and (\n r.v < 2  # `or` )\n)) < 1",
            "(r.v > 0) and (r.v < 2)",
        ),
    ],
)
def test_the_condition_of_a_count_is_quoted_whole(explain, count, test):
    trace = explain(f"{COUNTERS}invariant p {{ {count} }}")
    assert trace.witness.sentence == f"`{test}` holds for r = R.1: the count is 1, not below 1"


def test_the_parameters_of_a_function_are_not_the_bound_names_of_its_caller(explain):
    trace = explain(f"""{COUNTERS}fun is_low(a: R, b: R): bool = a.v <= b.v
invariant p {{ forall a in R, b in R: is_low(b, a) }}""")
    assert trace.witness.sentence == "R.1.v is 1, but R.2.v is 0"


def test_a_comment_is_not_part_of_a_condition(explain):
    trace = explain("""
var n: 0..3 = 0
action up { n := 3 }
invariant p { n in {0,  # and more
  1} }
""")
    assert trace.reasons == ("`n in {0, 1}` is false: `n` is 3",)


@pytest.mark.parametrize(
    ("statement", "title"),
    [
        ('assert n == 0, "a # `b`"', 'assert n == 0, "a # `b`"'),
        ('atomic { assert n ==  # none\n 0, "#1" }', 'atomic { assert n == 0, "#1" }'),
    ],
)
def test_a_string_in_a_title_is_whole(explain, statement, title):
    trace = explain(f"role A {{ var n: 0..1 = 0; process {{ n := 1; {statement} }} }}")
    assert trace.steps[-1].title == title


@pytest.mark.parametrize(
    ("statement", "code"),
    [
        ("if taken != none { skip }", "if taken != none { skip }"),
        ("if taken != none {\n skip\n}", "if taken != none"),
        ("while taken != none { skip }", "while taken != none { skip }"),
        ("sleep 1", "sleep 1"),
    ],
)
def test_a_crash_prevents_a_statement_and_not_its_outcome(explain, statement, code):
    trace = explain(f"""role A {{
  stable saved: bool
  stable sent: bool
  var taken: option<0..1> = none
  process {{ if not saved {{ saved := true; {statement}; sent := true }} }}
}}
faults {{ crash A at most 1 }}
quiescent p {{ A.saved == A.sent }}""")
    assert list_prevented(trace, trace.steps[-1]) == [code]
    assert "crashes before `sent := true`" in "".join(list_lines(trace))


@pytest.mark.parametrize(
    ("component", "publish", "handler", "operation"),
    [
        ("queue", "1", "mail", "orders: acknowledge 1"),
        ("topic", "0, 1", "p, o, mail", "orders: finish"),
    ],
)
def test_a_crash_prevents_the_operation_of_a_component(
    explain, component, publish, handler, operation
):
    fixed = "TIMEOUTS" if component == "queue" else "REBALANCES"
    trace = explain(f"""import "std/{component}.dsm"
use orders: {component.title()}<Worker, 1..2> {{ const {fixed} = 0 }}
var sent: 0..3
role Api {{ on start {{ orders.publish({publish}) }} }}
role Worker[2] {{ on orders.deliver({handler}) {{ sent += 1 }} }}
faults {{ crash Worker at most 1 }}
invariant p {{ sent <= 1 }}""")
    (crash,) = (step for step in trace.steps if step.crashed)
    assert list_prevented(trace, crash) == [operation]


NEED_NOT = "it involves a slow node, and so need not run"


@pytest.mark.parametrize(
    ("others", "code", "reason"),
    [
        ("", "process { done := true }", f"`done := true` (line 3): {NEED_NOT}"),
        ("", "process { if done { skip }; done := true }", f"`if done` (line 3): {NEED_NOT}"),
        ("", "process { atomic { require not done; done := true } }", f"(line 3): {NEED_NOT}"),
        ("", "process { atomic { require done; done := false } }", "(line 3): `done` is false"),
        (
            "message M synchronous; role A { process { send M to W.1 } }",
            "on M { done := true }",
            f"`send M to W.1` (line 2): {NEED_NOT}",
        ),
        (
            "message M; role A { on start { send M to W.1 } }",
            "process { receive { M { done := true } } }",
            "(line 3): `M` is in flight, but the node is slow",
        ),
    ],
)
def test_a_slow_node_need_not_run(explain, others, code, reason):
    trace = explain(f"""{others}
role W {{ var done: bool = false; {code} }}
faults {{ slow W }}
quiescent p {{ W.done }}""")
    assert trace.reasons[-1].endswith(reason)
    assert "cannot" not in trace.witness.context


def test_the_blocked_actions_of_a_node_are_selected_before_they_are_limited(explain):
    trace = explain(
        "role R[14] { var go: bool = false; timeout run when go { go := false } }\nno deadlock"
    )
    system = trace.execution.system
    world = make_world(system, trace.states[-1])
    assert blocked(system, world)[-1] == "and 2 more are blocked"
    assert describe_idle_node(system, world, "R.14") == ["R.14: `run` (line 2): `go` is false"]
