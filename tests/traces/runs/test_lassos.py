"""Runs that go on for ever, as they are told and drawn; and what the commands say of them."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from dsmc.analyses.simulation import simulate
from dsmc.checker.api import Options, Report, check, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.cli import main
from dsmc.cli.options import LIMIT
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.simulate import Plan
from dsmc.frontend.project import Overrides
from dsmc.traces.model import Trace
from dsmc.traces.render import RENDERERS
from tests.support.common import ROOT, words
from tests.support.liveness import JOBS_WITH_LASSOS, list_expected_lassos

Write = Callable[[str], Path]
TURNING = """spec turning

var open: bool = false
var done: bool = false
fair action turn when not done { open := not open }
fair action go when open and not done { done := true }
action rest when open { open := false }
eventually finished { done }
"""
TURNING_TOLD = """finished is violated: the run repeats steps 1 to 2 forever

   0     start
       == the cycle starts here and repeats forever ==
   1     turn   [line 5]
         open: false → true
   2     turn   [line 5]
         open: true → false

  finished is violated:
    `done` is not true in the initial state or in any later state
    `go` is enabled after step 1 but not in the initial state, so weak fairness does not require it to run
    `rest` is enabled, but no fairness constraint requires it to run
"""


def report_of(path: Path, options: Options = Options(), model: str = "") -> Report:  # noqa: B008
    jobs = load(path)
    return check(next(job for job in jobs if job.name == model or not model), options)


def trace_of(path: Path, name: str, model: str = "") -> Trace:
    trace = report_of(path, model=model).result(name).trace
    assert trace is not None
    return trace


def told(path: Path, name: str, model: str = "") -> str:
    return RENDERERS["txt"](trace_of(path, name, model))


@pytest.fixture
def turning(spec: Write) -> Path:
    return spec(TURNING)


# ---------------------------------------------------------------- what is told


def test_a_cycle_and_what_is_not_done_on_it(turning: Path) -> None:
    assert told(turning, "finished") == TURNING_TOLD


def test_the_end_of_a_run() -> None:
    text = told(ROOT / "tests/data/liveness/two_phase_commit.dsm", "termination", "blocks")
    assert "nothing more happens after step 3" in text
    assert "== nothing more happens ==" in text
    assert "`p.state` is prepared" in text


def test_messages_that_never_arrive() -> None:
    delivered = ROOT / "tests/data/liveness/delivered.dsm"
    cut = told(delivered, "answer", "the_server_is_cut_off")
    assert (
        "Ping from Client to Server is never delivered: a partition separates Client from Server"
        in cut
    )
    served = told(ROOT / "tests/data/liveness/served_by_a_process.dsm", "first_rests")
    assert "Ask from Client.1 to Server is never delivered: Server could receive it" in served
    blocked = told(ROOT / "tests/data/liveness/blocked_queue.dsm", "arrives", "in_order")
    assert "A from From to To is never delivered: To does not accept it: `open` is false" in blocked
    assert "B from From to To is never delivered: it is queued behind A" in blocked


DOWN_AGAIN = """spec down_again
message Hi
role T[2] {
  stable got: bool = false
  on Hi { got := true }
}
role U { start { broadcast Hi to T } }
always eventually up { forall t in T: t.up }
faults { restart T between steps }
"""


def test_a_message_that_could_arrive_at_times(spec: Write) -> None:
    text = told(spec(DOWN_AGAIN), "up")
    assert "Hi from U to T.1 is never delivered: T.1 is down infinitely often" in text
    assert "Hi from U to T.2 is never delivered: T.2 is down infinitely often" in text


BACKLOG = """spec backlog
message Ping
message Ack
message Unread
role C {
  var done: bool = false
  start { send Ping to S; send Unread to S }
  on Ack { send Ping to S }
}
role S {
  var open: bool = false
  start { send Ack to C; send Ack to C }
  on Ping { send Ack to C }
  on Unread when open { open := false }
}
eventually p { C.done }
"""


def test_a_message_arrives_if_the_cycle_delivers_an_identical_one(spec: Write) -> None:
    trace = trace_of(spec(BACKLOG), "p")
    assert [m for m in trace.messages if (m.kind, m.sent, m.ended) == ("Ack", 0, None)]
    assert "Unread from C to S is never delivered" in str(trace)
    assert "Ack from S to C is never delivered" not in str(trace)
    svg = trace.render("svg")
    assert "sends Ack to C (delivered in a later cycle)" in svg
    assert "○\N{NO-BREAK SPACE}undelivered" not in svg


ABANDONED = """spec abandoned
import "std/rpc.dsm"
use rpc: RemoteCall<Job, Store, 1..3, bool> { const TIMEOUT = 1; const WORKERS = 1 }
role Job {
  var done: bool
  process { for n in 1..3 { let _answer = rpc.call(Store, n) }; done := true }
}
role Store {
  var open: bool
  on rpc.serve(_, _) { await open; open := false; return true }
}
always eventually p { not Job.done }
"""


def test_a_call_whose_number_is_reused_still_has_its_handler(spec: Write) -> None:
    trace = trace_of(spec(ABANDONED), "p")
    assert any(m.renumbered and m.ended is None for m in trace.messages)
    reasons = [one.partition("never delivered: ")[2] for one in trace.reasons if "never" in one]
    assert reasons == ["Store has no thread that is ready to take it"] * 2


FLIPS = """spec flips
var f: bool = false
var d: bool = false
fair action flip { f := not f }
strong fair action go when f and not d { d := true }
ltl done { (always eventually f and always eventually not f) implies eventually d }
"""
FLIP = """spec flip
var f: bool = false
fair action flip { f := not f }
falls: f leads to false
ltl stays { next (not f) }
"""


@pytest.mark.parametrize("name", ["falls", "stays"])
def test_a_round_is_told_once(spec: Write, name: str) -> None:
    """It begins as soon as it can, and goes round once."""
    assert "the run repeats steps 1 to 2 forever" in told(spec(FLIP), name)


def test_strong_fairness_that_is_not_asked_for(spec: Write) -> None:
    trace = report_of(spec(FLIPS), Options(fair=False)).result("done").trace
    assert trace is not None
    why = "`go` is enabled infinitely often, but need not run without fairness"
    assert why in RENDERERS["txt"](trace)


def test_a_process_that_could_run_does_not_wait(spec: Write) -> None:
    text = """role A { var x: bool; process { x := true } }
    role B { process { await false } }
    eventually done { A.1.x }"""
    shown = RENDERERS["txt"](report_of(spec(text), Options(fair=False)).result("done").trace)
    assert "B is blocked forever" in shown
    assert "A waits" not in shown


NO_VALUE = """spec no_value
var o: option<0..2> = none
var x: 0..1 = 0
fair action turn { x := 1 - x }
ltl FORM
"""


@pytest.mark.parametrize(
    ("form", "where"),
    [
        ("p { not eventually (o? == 1) }", "in the initial state"),
        ("p { false until not (o? == 1) }", "in the initial state"),
        ("p { next not (o? == 1) }", "after step 1"),
        ("p { always not (x == 1 and o? == 1) }", "after step 1"),
        ("p { not eventually (x == 1 and o? == 1) }", "after step 1"),
    ],
)
def test_conditions_without_a_value(spec: Write, form: str, where: str) -> None:
    """They are as bad as those that are true where these are forbidden."""
    text = told(spec(NO_VALUE.replace("FORM", form)), "p")
    assert "is undefined" in text
    assert where in text[text.index("p is violated:\n") :]


REFUSED = """spec refused
message M(n: 0..1)
role A { start { send M(0) to B.1; send M(1) to B.1; send M(0) to C.1; send M(0) to D.1 } }
role B {
  stable got: bool = false
  on M(0) from s when got and s == A.1 { skip }
}
role C { process { await false; receive { M(n) { skip } } } }
role D { process { skip } }
eventually arrives { B.1.got }
"""


def test_why_a_message_never_arrives(spec: Write) -> None:
    """The handler's condition is false, no handler is for it, or the process is elsewhere."""
    text = told(spec(REFUSED), "arrives")
    assert "M(n: 0) from A to B is never delivered: B does not accept it: `got` is false" in text
    assert (
        "M(n: 1) from A to B is never delivered: B has no handler or `receive` that can accept it"
        in text
    )
    assert "M(n: 0) from A to C is never delivered: C does not reach a matching `receive`" in text
    assert (
        "M(n: 0) from A to D is never delivered: D has no handler or `receive` that can accept it"
        in text
    )


def test_who_waits_for_whom() -> None:
    text = told(ROOT / "tests/data/liveness/philosophers.dsm", "somebody_eats")
    assert "wait-for cycle: P.1 waits for P.2 waits for P.1" in text


def test_for_which_value_a_formula_is_false() -> None:
    text = told(ROOT / "tests/data/liveness/served_by_choice.dsm", "each")
    assert "`waiting[i]` with i = 0 is true after step 1" in text
    assert "`not waiting[i]` with i = 0 is not true after step 1 or in any later state" in text


FORMULAS = """spec formulas
var x: 0..3 = 0
fair action up when x < 3 { x += 1 }
ltl implied { (eventually x == 3) implies eventually (x == 0 and next x == 0) }
ltl not_until { not (x < 1 until x == 1) }
ltl each { forall i in 1..2: (eventually always x == 3) implies not eventually x == i }
"""


def test_a_formula_is_told_in_its_own_words(spec: Write) -> None:
    path = spec(FORMULAS)
    assert trace_of(path, "implied").reasons == (
        "`x == 0 and next x == 0` is not true in the initial state or in any later state",
        "`x == 3` is true after step 3",
    )
    assert trace_of(path, "not_until").reasons == (
        "`x < 1 until x == 1` is true in the initial state",
    )
    assert trace_of(path, "each").reasons == (
        "`eventually always x == 3` is true in the initial state", "`x == i` with i = 1 is true after step 1"
    )  # fmt: skip


def test_a_cycle_is_unrolled_to_explain_a_formula_in_time_order(spec):
    path = spec("""spec lamp
var lit: bool = false
action flip(b in bool) { lit := b }
ltl once { always (lit implies always (not lit implies always not lit)) }
""")
    result = report_of(path).result("once")
    assert [state["lit"] for state in result.trace.states] == [False, True, False, True]
    assert result.trace.reasons[:3] == (
        "`lit` is true after step 1",
        "`not lit` is true after step 2",
        "`not lit` is false after step 3",
    )
    assert result.steps == 2  # `expect` lines count the shortest lasso
    assert_drawn(result.trace)


def test_what_does_not_stay() -> None:
    text = told(ROOT / "tests/data/liveness/back_and_forth.dsm", "at_rest")
    assert "`up` is false in the initial state, and again in every iteration of the cycle" in text


def test_what_an_until_waits_for() -> None:
    path = ROOT / "tests/data/liveness/waits_until.dsm"
    assert "`x == 1` is not true in the initial state or in any later state" in told(path, "strict")
    assert "`up` is enabled, but no fairness constraint requires it to run" in told(path, "wrong")


# ---------------------------------------------------------------- what is drawn


@pytest.mark.not_in_ci(but=["any_number", "bound_and_a_real_cycle", "nobody_must_act-it"])
@pytest.mark.parametrize("job", JOBS_WITH_LASSOS)
def test_each_form_shows_where_it_goes_round(job) -> None:
    lassos = {r.name: r.trace for r in check(job).results if r.trace and r.trace.loop is not None}
    assert lassos.keys() >= list_expected_lassos(job)
    for trace in lassos.values():
        assert_drawn(trace)


def assert_drawn(trace: Trace) -> None:
    assert trace.loop is not None
    assert trace.loop <= trace.length
    states = json.loads(RENDERERS["json"](trace))["states"]
    assert states[-1] == states[trace.loop]
    itf = json.loads(RENDERERS["itf.json"](trace))
    assert itf["loop"] == trace.loop < len(itf["states"])
    assert RENDERERS["svg"](trace).count('class="round"') == (not trace.stays)
    assert ("nothing more happens:" if trace.stays else "the cycle repeats") in RENDERERS["dot"](
        trace
    )
    lines = RENDERERS["txt"](trace).splitlines()
    assert sum(line.startswith("       == ") for line in lines) == 1


# ---------------------------------------------------------------- reports


def test_the_report_says_what_the_verdicts_rest_on(turning: Path) -> None:
    report = report_of(turning)
    note = "finished: decided on 4 states and 5 steps in Python, without reductions"
    assert note in report.notes


def test_what_was_never_asked_for_is_said() -> None:
    report = report_of(ROOT / "tests/data/liveness/request_and_grant.dsm")
    found = {r.name: r.vacuity for r in report.results if r.verdict is Verdict.HOLDS}
    assert found["granted"] is None
    assert found["vacuous"] is not None
    assert found["vacuous"].text == "but vacuously: `asked and given == 2` was never true"


def test_a_limit_makes_it_unknown(turning: Path, spec: Write) -> None:
    grows = spec("spec grows\nvar n: 0..5000 = 0\nfair action up when n < 5000 { n += 1 }\n"
                 "eventually top { n == 5000 }\neventually low { n == 9 }\n")  # fmt: skip
    report = report_of(grows, Options(limits=Limits(states=1_000)))
    assert words(report) == {"top": "unknown", "low": "holds", "no_range_error": "unknown"}
    assert report.result("top").note == "the limit of 1000 states"


def test_messages_that_grow_for_ever_make_it_unknown(spec: Write) -> None:
    report = report_of(
        spec("""spec pump
network fifo
message M
message N
role A { timeout send_ { send M to B.1; send N to B.1 } }
role B { var got: bool = false
  on M when false { got := true } }
eventually got { B.1.got }
eventually sent { true }
""")
    )
    assert words(report)["got"] == "unknown"
    assert words(report)["sent"] == "holds"


def test_reductions_and_engines_do_not_matter(turning: Path) -> None:
    plain = report_of(turning, Options(engine="python"))
    assert words(plain) == words(report_of(turning, Options(engine="c")))


def test_an_answer_that_is_kept_is_the_same(turning: Path, tmp_path: Path) -> None:
    (job,) = load(turning)
    cache = Cache(Store(tmp_path / "answers"))
    first, second = (check(job, Options(), None, cache) for _ in range(2))
    assert second.cached
    assert not first.cached
    assert second.result("finished") == first.result("finished")
    assert second.notes == first.notes


def test_fairness_none(turning: Path) -> None:
    holds = ROOT / "tests/data/liveness/fair_action_is_taken.dsm"
    result = run("check", str(holds), "--fairness", "none")
    assert "done   violated in 0 steps" in result.output
    assert "`go` is continuously enabled, but need not run without fairness" in result.output
    assert "done   holds" in run("check", str(holds)).output


def run(*arguments: str) -> Result:
    return CliRunner().invoke(main, list(arguments))


def test_simulation_leaves_them_out(turning: Path) -> None:
    (job,) = load(turning, Overrides())
    found = {r.name: r.verdict for r in simulate(job, Plan(runs=5)).results}
    assert found["finished"] is Verdict.UNKNOWN


def test_expectations_of_a_spec_without_models(turning: Path) -> None:
    assert [surprise.property for surprise in report_of(turning).surprises] == ["finished"]


def test_ctrl_c_while_runs_are_looked_at(turning: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What was found before stays found, and nothing else is begun."""

    def pressed(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.search.temporal.api.find_violation", pressed)
    report = report_of(turning)
    assert report.interrupted
    assert report.statistics.complete
    assert words(report) == {"finished": "unknown"}
    result = run("check", str(turning), str(turning))
    assert result.output.count("finished  unknown (interrupted)") == 1
    assert result.exit_code == LIMIT


def test_ctrl_c_while_the_graph_is_built(turning: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A run of what was seen still shows what it shows; all else is unknown."""

    def pressed(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.search.temporal.python_graph._GraphSpace.advance", pressed)
    assert report_of(turning).result("finished").note == "interrupted"


def test_identical_messages_share_their_sentence(spec: Write) -> None:
    twice = DOWN_AGAIN.replace("broadcast Hi to T", "broadcast Hi to T; broadcast Hi to T")
    assert told(spec(twice), "up").count("Hi from U to T.1 is never delivered") == 1
