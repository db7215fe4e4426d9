"""The first smaller instance has three nodes, and its counterexamples are shown and carried over."""

from functools import cache
from pathlib import Path

import pytest

from dsmc import Limits, Options, Overrides, Reductions, SpecError, load
from dsmc.checker.api import check
from dsmc.checker.explanations.smaller.confirming import ConfirmedRuns
from dsmc.checker.explanations.smaller.order import list_dimensions, lower_values
from dsmc.checker.explanations.smaller.trials import Trials
from dsmc.checker.known import KnownResults
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run.context import RunState
from dsmc.checker.subject import subject
from dsmc.frontend.variants import derive
from dsmc.reports.smaller import describe_instance
from tests.support.hunts import run_at_once

pytestmark = pytest.mark.quick

ELECTION = (Path(__file__).parents[1] / "data" / "quorums" / "election.dsm").read_text()
BODY = "{ var n: 0..TOP = 0; action go when n < TOP { n += 1 } }"
VOTES = "role A[N] { var n: 0..N = 0; action go when n < Q { n += 1 } }"


def try_three_nodes(path, *works):
    """Return the trials, the decided results and the announcements after turns with some work."""
    (job,), known, announced = load(path), KnownResults(None, lambda _: None), []
    known.begin(derive(job).system)
    options = Options(engine="python")
    confirmed = ConfirmedRuns(job, options, known, cache(lambda: subject(job, known.system)))
    trials = Trials(job, options, known, RunState(Limits()), confirmed, announced.append)
    for work in works:
        assert trials.hunt(work, lambda: None, allows_timeouts=False) == ""
    return trials, known.decided, announced


@pytest.mark.parametrize(
    ("text", "tried"),
    [
        (f"const X = 7\nrole A[X] {BODY}", ["-D X=3"]),
        (f"const X: 4..9 = 7\nrole A[X] {BODY}", ["-D X=4"]),
        (f"const F = 3\nconst N = 2 * F + 1\nrole A[N] {BODY}\nrole B[F + 1] {{}}", ["-D F=1"]),
        (f"const F = 2\nrole A[3 * F + 1] {BODY}", ["-D F=1"]),
        (f"const X = 5\nconst Y = 4\nrole A[X] {BODY}\nrole B[Y] {{}}", ["-D X=3 -D Y=3"]),
        (f"const X = 5\nrole A[5] {BODY}\nrole B[X] {{}}", ["-D X=3 -D A=3"]),
        (f"const NODES = 5\nrole A[3] {BODY}", []),
        (f"const N = 5\nconst Q = N div 2 + 1\n{VOTES}", ["-D N=3"]),
        (f"const N = 5\nconst Q = 3\n{VOTES}", ["-D N=3", "-D N=3 -D Q=2"]),
        (f"const N = 7\nconst Q: 1..N = 4\n{VOTES}", ["-D N=3 -D Q=2"]),
        (f"const N = 5\nconst F = 2\nassume N > 2 * F\nrole A[N] {BODY}", ["-D N=3 -D F=1"]),
    ],
)
def test_the_nodes_are_found_by_their_roles_and_tried_once(spec, text, tried):
    path = spec(f"const TOP = 2\n{text}\ninvariant low {{ forall a in A: a.n < 9 }}")
    trials, decided, _ = try_three_nodes(path, 8, 16)
    assert [entry.description for entry in trials._log] == tried
    assert (decided, trials.spent > 0) == ({}, bool(tried))


@pytest.mark.slow
@pytest.mark.parametrize("is_literal", [False, True])
def test_a_violation_is_announced_before_its_search_ends_and_carried_over(spec, is_literal):
    literal = ELECTION.replace("Peer[N]", "Peer[5]").replace("> N", "> count(q for q in Peer)")
    _, decided, (announced, *_) = try_three_nodes(spec(literal if is_literal else ELECTION), 8)
    assert (announced.violations[0].steps, announced.statistics.states) == (8, 0)
    assert (decided["safe"].word, decided["safe"].steps) == ("violated", 12)
    assert len(decided["safe"].trace.lanes) == 5


@pytest.mark.slow
def test_the_picture_is_drawn_at_once_and_replaced_by_that_of_the_verdict(
    run_dsmc, spec, tmp_path, monkeypatch
):
    picture, page = tmp_path / "out" / "vote-smaller" / "safe.svg", tmp_path / "page.html"
    add, early, opened = ConfirmedRuns.add, [], []

    def look_and_add(confirmed, found):
        early.append((picture.read_text(), page.read_text(), len(opened)))
        add(confirmed, found)

    monkeypatch.setattr(ConfirmedRuns, "add", look_and_add)
    monkeypatch.setattr("dsmc.cli.viewing.open_browser", opened.append)
    words = [spec("spec vote\n" + ELECTION), "--out", tmp_path / "out", "--html", page, "--open"]
    words += ["--max-states", 6_000, "--engine", "python", "--no-cache"]
    output = run_dsmc("check", *words)
    svg, html, tabs = early[0]
    assert "In a smaller instance" in svg
    assert "in the smaller instance with -D N=3" in html
    assert (tabs, output.exit_code, picture.exists()) == (1, 1, False)
    assert "still being checked" not in page.read_text()


@pytest.mark.slow
def test_an_instance_in_which_a_state_is_unreachable_is_not_reported(spec):
    text = f"""const N = 3\nconst TOP = 12\nrole A[N] {BODY}
    invariant low {{ sum(a.n * a.index for a in A) < 99 }}
    reachable two {{ count(a for a in A if a.n > 1) > 1 }}"""
    announced, options = [], Options(limits=Limits(1_000), engine="python")
    report = check(*load(spec(text)), options, on_smaller=announced.append)
    assert {(one.name, one.low) for one in report.growth} == {("N", 2), ("TOP", 2)}
    assert not [one for one in announced if {"N=1", "TOP=1"} & set(one.flags.split())]


def test_durations_keep_their_ratios(spec):
    text = """const BEAT = 500\nconst LEASE = 2_000\nconst SLACK = 1_000\nconst ROUNDS = 3
    role A {
      timer left: 0..LEASE = 0
      punctual process { for i in 1..ROUNDS { if left < SLACK { left := LEASE }; sleep BEAT } }
    }"""
    (job,) = load(spec(text))
    rounds, time = list_dimensions(job)
    assert (rounds.name, time.name) == ("ROUNDS", "BEAT with the other durations")
    assert lower_values(job, [(time, 2)]).constants == ("BEAT=2", "LEASE=8", "SLACK=4")


@pytest.mark.slow
def test_undecided_three_nodes_are_reported_and_leave_work_for_other_instances(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.LAST_INSTANCES_WORK", 0.3)
    text = f"const X = 5\nconst TOP = 60\nrole A[X] {BODY}\ninvariant low {{ sum(a.n for a in A) < 999 }}"
    report = check(*load(spec(text)), Options(limits=Limits(2_000)))
    *others, three = report.smaller
    assert describe_instance(three)[0].startswith("unknown with -D X=3")
    assert others[0].is_decided


@pytest.mark.slow
@pytest.mark.parametrize("quiescence", [True, False])
def test_a_lasso_from_three_nodes_ends_the_search(spec, monkeypatch, quiescence):
    run_at_once(monkeypatch, SideWorkKind.SMALLER)
    text = """const X = 9
        role A[X] { var n: 0..9 = 0; fair action go when n < 9 { n += 1 } }
        eventually odd { sum(a.n for a in A) == 99 }"""
    reductions = Reductions(after=100, symmetry=False, quiescence=quiescence)
    report = check(
        *load(spec(text)), Options(limits=Limits(500_000), reductions=reductions, minimise=False)
    )
    assert (report.result("odd").word, report.result("odd").steps) == ("violated", 81)
    assert report.most_states < 400_000


def test_the_name_of_a_role_sets_its_size(spec):
    path = spec(f"const TOP = 2\nrole A[5] {BODY}")
    (job,) = load(path, Overrides(("A=2",)))
    assert [role.size for role in derive(job).system.roles] == [2]
    assert [dimension.name for dimension in list_dimensions(job)] == ["TOP"]


@pytest.mark.parametrize(
    ("size", "value"), [("[TOP + 1]", 2), ("", 2), ("[5]", 0), ("[5]", "true")]
)
def test_only_a_plain_size_can_be_set_and_only_to_a_count(spec, size, value):
    path = spec(f"const TOP = 2\nrole A{size} {BODY}")
    with pytest.raises(SpecError):
        check(*load(path, Overrides((f"A={value}",))))


@pytest.mark.parametrize(("size", "help"), [("[N]", "set `N`"), ("", "`role A[2]`")])
def test_a_size_that_cannot_be_set_gets_one_error_with_a_remedy(spec, size, help):
    path = spec(f"const N = 1\nrole A{size} {{ var b: bool }}\nreachable set_b {{ A.b }}")
    with pytest.raises(SpecError) as caught:
        check(*load(path, Overrides(("A=2",))))
    (error,) = caught.value.diagnostics
    assert help in error.help
