"""When decision diagrams run, what a check takes from them, and what their audit catches."""

import json
import math
import subprocess
import sys

import pytest

from dsmc import Options, load
from dsmc.base.defects import STRICT
from dsmc.base.plurals import count_states
from dsmc.checker.api import check, check_program, program_of
from dsmc.checker.run import diagrams as proving
from dsmc.checker.strategies.searching import _RULED_OUT
from dsmc.engine.outcome import Limits
from dsmc.reduce.plan import NO_REDUCTIONS
from tests.planted.edits import Edit, Skip
from tests.planted.planting import plant
from tests.support.common import ROOT, words
from tests.support.laws.stuck_methods import METHODS, run_alone

FORCED = Options(engine="diagrams")
#: Old requests and answers of all clients combine freely.
RETRIES = """const CLIENTS = 7
const FORGETS = false
message Put(n: 1..2)
message Stored(n: 1..2)
role Client[CLIENTS] {
  stable done: 0..2 = 0
  timeout put when done < 2 { send Put(done + 1) to Server }
  on Stored(n) { done := max(done, n) }
}
role Server {
  stable stored: map<Client, 0..2> = [c: 0 for c in Client]
  on Put(n) from c {
    stored[c] := if FORGETS then n else max(stored[c], n)
    reply Stored(n)
  }
}
faults { lose at most 1 }
invariant durable { forall c in Client: Server.stored[c] >= c.done }
reachable finished { forall c in Client: c.done == 2 }
never stuck finishes { forall c in Client: c.done == 2 }
"""
SMALL = """message Ask
message Tell
role Client[2] {
  var told: bool = false
  on start { send Ask to Server }
  on Tell { told := true }
}
role Server {
  var asked: 0..2 = 0
  on Ask { asked += 1; reply Tell }
}
"""
SAFE = f"{SMALL}invariant asked {{ forall c in Client: (c.told implies Server.asked > 0) }}\n"
UNSAFE = f"{SMALL}invariant once {{ Server.asked < 2 }}\n"
RESTLESS = f"{SMALL}faults {{ lose at most 1 }}\nquiescent told {{ forall c in Client: c.told }}\n"
#: A node that goes round the wrong way never gets out, but never rests either.
TRAPPED = """var at: 0..3 = 0
fair action leave when at == 0 { at := 3 }
fair action enter when at == 0 { at := 1 }
fair action circle when at == 1 or at == 2 { at := 3 - at }
never stuck out { at == 3 }
"""


def decide(spec, text, options=FORCED):
    (job,) = load(spec(text))
    return check_program(job, program_of(job), options)


def list_turns(report):
    return [entry for entry in report.attempts if entry.description == "decision diagrams"]


def test_a_design_with_retries_is_proved_without_an_option(spec, run_dsmc):
    done = run_dsmc("check", spec(RETRIES))
    assert done.exit_code == 0, done.output
    assert "billion states; exhaustive" in done.output
    assert "diagram" not in done.output


def test_the_report_in_json(spec, run_dsmc):
    done = run_dsmc("check", spec(SAFE), "--engine", "diagrams", "--json")
    exact = run_dsmc("check", spec(SAFE), "--all", "--json")
    found, expected = (json.loads(one.stdout)[0]["statistics"] for one in (done, exact))
    assert (found["states"], found["transitions"]) == (expected["states"], 0)


@pytest.mark.quick
@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (SAFE, {"asked": "holds"}),
        (UNSAFE, {"once": "violated"}),
        (RESTLESS, {"told": "violated"}),
        (TRAPPED, {"out": "violated"}),
        (f"{SMALL}never stuck told {{ forall c in Client: c.told }}\n", {"told": "holds"}),
        (f"{SMALL}reachable both {{ Server.asked == 2 }}\n", {"both": "reachable"}),
        (
            f"{SMALL}reachable early {{ Client.1.told and Server.asked == 0 }}\n",
            {"early": "unreachable"},
        ),
        (
            SMALL.replace("asked += 1;", "assert asked == 0; asked += 1;"),
            {"assert_line_10": "violated"},
        ),
    ],
    ids=["safe", "unsafe", "rest", "stuck", "never stuck", "witness", "no witness", "assertion"],
)
def test_verdicts(spec, text, expected):
    report = decide(spec, text)
    assert words(report) == expected
    assert list_turns(report)


def test_a_range_error_prevents_every_proof(spec):
    report = decide(spec, SAFE.replace("asked: 0..2", "asked: 0..1"))
    assert words(report) == {"asked": "unknown", "no_range_error": "violated"}


def test_an_undefined_condition_prevents_the_other_proofs(spec):
    report = decide(spec, f"{SAFE}invariant divides {{ 2 div (2 - Server.asked) > 0 }}\n")
    exact = decide(spec, f"{SAFE}invariant divides {{ 2 div (2 - Server.asked) > 0 }}\n", Options())
    assert words(report) == words(exact)


def test_a_witness_has_only_the_faults_that_it_needs(spec):
    faults = "faults { duplicate Tell at most 1; restart Server at most 1 }\n"
    goals = """reachable plain { forall c in Client: c.told }
reachable forgotten { Client.1.told and Server.asked == 0 }
"""
    report = decide(spec, SMALL + faults + goals, Options(engine="diagrams", minimise=False))
    (turn,) = report.attempts
    assert {"plain", "forgotten"} <= set(turn.decided)
    assert report.result("plain").steps == 6


@pytest.mark.parametrize(
    "options",
    [
        Options(limits=Limits(states=60_000)),
        Options(engine="c", limits=Limits(seconds=3)),
        Options(reductions=NO_REDUCTIONS, limits=Limits(seconds=3)),
    ],
    ids=["a limit on states", "another engine", "no reductions"],
)
def test_an_option_rules_them_out(spec, options):
    assert not list_turns(decide(spec, RETRIES, options))


@pytest.mark.parametrize(
    "flags", [("--max-states", "10"), ("--all",), ("--search", "depth")], ids=" ".join
)
def test_forcing_them_conflicts_with_such_an_option(spec, run_dsmc, flags):
    done = run_dsmc("check", spec(SAFE), "--engine", "diagrams", *flags)
    assert done.exit_code == 2
    assert f"--engine diagrams cannot be combined with {flags[0]}" in done.output


@pytest.mark.parametrize(
    ("line", "note"),
    [
        (
            "explore while Server.asked < 2",
            "decision diagrams were not used: the spec has `explore while`",
        ),
        ("model m { explore at most 999 states }", _RULED_OUT),
        ("eventually told { Client.1.told }", "decision diagrams cannot decide told"),
    ],
    ids=["bound", "limit", "liveness"],
)
def test_a_user_who_forces_them_is_told_what_they_decline(spec, line, note):
    (job,) = load(spec(f"{SAFE}{line}\n"))
    report = check(job, FORCED)
    assert note in report.notes
    assert report.result("asked").word == "holds"


def test_the_report_says_that_a_limit_on_states_has_a_price(spec, run_dsmc):
    done = run_dsmc("check", spec(RETRIES), "--max-states", 20_000, "--detail", "full")
    assert "limit the time instead" in done.output


def test_a_small_check_never_imports_them(spec):
    path = spec(RETRIES.replace("CLIENTS = 7", "CLIENTS = 1"))
    code = f"""import sys, dsmc
assert not dsmc.check(dsmc.load({str(path)!r})[0]).surprises
assert not [name for name in sys.modules if name.startswith(("dsmc.search.diagrams", "dsmc.backends.slots"))]
"""
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True)


def test_a_violation_leaves_the_other_proofs_intact(spec):
    text = RETRIES.replace("FORGETS = false", "FORGETS = true").replace(
        "CLIENTS = 7", "CLIENTS = 2"
    )
    report = decide(spec, text)
    assert words(report) == {"durable": "violated", "finished": "reachable", "finishes": "holds"}


def test_a_violation_is_found_before_the_set_is_complete(spec):
    text = """var n: 0..1000000000 = 0
fair action count when n < 1000000000 { n += 1 }
invariant low { n < 40 }
"""
    report = decide(spec, text)
    assert report.result("low").steps == 40
    assert [entry.decided for entry in report.attempts] == [("low",)]


def test_with_a_checkpoint(spec, run_dsmc, tmp_path):
    arguments = ("check", spec(RETRIES), "--checkpoint", tmp_path / "saved")
    for done in (run_dsmc(*arguments), run_dsmc(*arguments, "--resume")):
        assert done.exit_code == 0, done.output


def test_the_progress_is_shown(spec):
    shown = []
    (job,) = load(spec(SAFE))
    report = check(job, FORCED, shown.append)
    assert report.statistics.states in [progress.states for progress in shown]


BROADCAST = """history sent: broadcast<0..1>
message Note(n: 0..1)
role Peer[2] {
  on start { sent.send(self.index); broadcast Note(self.index) to Peer }
  on Note(n) { sent.deliver(n) }
}
guarantee total_order(sent)
guarantee no_duplication(sent)
invariant plain { network.len <= 4 }
"""


STORE = """history tx: transactions<0..1, 0..2> = 0
var rows: map<0..1, 0..2> = [k: 0 for k in 0..1]
role Client[2] {
  process {
    tx.begin
    atomic { tx.write(self.index, self.index + 1); rows[self.index] := self.index + 1 }
    tx.commit
  }
}
invariant plain { rows[0] < 2 }
"""


@pytest.fixture
def costly_observers(monkeypatch):
    monkeypatch.setattr(proving, "PATIENCE", 0)
    monkeypatch.setattr(proving, "COSTLY_STATES", 0)
    monkeypatch.setattr("dsmc.search.diagrams.exploration.FIRST_ATTEMPT_WORK", 1e-5)


@pytest.mark.usefixtures("costly_observers")
def test_a_costly_monitor_of_rows_is_postponed_only_once(spec, monkeypatch):
    searched = []
    begin = proving.DiagramProver._begin

    def record(self, open_names):
        search = begin(self, open_names)
        searched.append(len(search.part.system.observers))
        assert len(searched) <= 3, "the search starts again and again"
        return search

    monkeypatch.setattr(proving.DiagramProver, "_begin", record)
    report = decide(spec, f"{STORE}guarantee serializable_effects(tx, rows)\n")
    assert set(words(report).values()) == {"holds"}
    assert searched == [1, 0, 1]


@pytest.mark.usefixtures("costly_observers")
def test_a_costly_observer_goes_on_alone(spec, monkeypatch):
    audited = []
    audit = proving.DiagramProver._audit

    def record(self, search, numbers):
        audited.append(len(search.part.system.observers))
        audit(self, search, numbers)

    monkeypatch.setattr(proving.DiagramProver, "_audit", record)
    report = decide(spec, BROADCAST, Options(engine="diagrams", reductions=NO_REDUCTIONS))
    assert words(report) == {"total_order": "violated", "no_duplication": "holds", "plain": "holds"}
    assert audited[0] == 0
    assert 1 in audited


def test_nothing_is_proved_about_an_observer_that_was_left_out(spec, monkeypatch):
    """The search after a violation lacks that observer, so it cannot tell whether that gives up."""
    monkeypatch.setattr("dsmc.search.diagrams.exploration.FIRST_ATTEMPT_WORK", 1e-5)
    text = """history sent: broadcast<0..1>
var n: 0..1000 = 0
fair action count when n < 1000 { n += 1 }
role Peer { on start { sent.send(0); sent.deliver(0); sent.deliver(0) } }
guarantee no_duplication(sent)
invariant plain { n <= 1000 }
"""
    report = decide(spec, text)
    assert words(report) == {"no_duplication": "violated", "plain": "holds"}
    (turn,) = list_turns(report)
    assert "plain" in turn.decided
    assert "sent.no_duplication?" not in turn.decided


_LEARNING = "search.diagrams.learning"
_QUESTIONS = "search.diagrams.questions"
#: Each would prove a false property.
DEFECTS = {
    "a lost transition": (UNSAFE, Edit(_LEARNING, "elif changes:", "elif 1 < len(changes) < 3:")),
    "an early end": (
        UNSAFE,
        Edit(
            "backends.c.runtime.diagrams.saturation", "!(here->relation || here->groups.count)", "1"
        ),
    ),
    "a wrong condition": (UNSAFE, Skip(_QUESTIONS, "Questions.select_unlike", "states - states")),
    "no state at rest": (
        RESTLESS,
        Skip(_QUESTIONS, "Questions.find_resting", "self._diagrams.make_set(())"),
    ),
    "a fault as work": (
        RESTLESS,
        Edit(
            "search.diagrams.steps", "if kind.is_own else Tag.FAULT", "if kind.is_own else Tag.WORK"
        ),
    ),
    "a way out of everything": (
        TRAPPED,
        Edit(_QUESTIONS, "if follow(ends) != reachable:", "if False:"),
    ),
}


@pytest.mark.parametrize("name", DEFECTS)
def test_the_audit_catches_a_defect(spec, monkeypatch, name):
    text, edit = DEFECTS[name]
    monkeypatch.delenv(STRICT)
    with plant([edit]):
        report = decide(spec, text)
    assert "D825" in [warning.code for warning in report.warnings]
    assert "holds" not in words(report).values()


@pytest.mark.parametrize(
    "text",
    [
        TRAPPED + "action rescue when at == 1 { at := 3 }\n",
        """message Ask
role A {
  var seen: 0..2 = 0
  timeout again when seen < 2 { seen := 0; send Ask to self }
  on Ask { seen := min(seen + 1, 2) }
}
faults { duplicate Ask }
never stuck twice { A.seen == 2 }
""",
    ],
    ids=["a plain action", "a copy"],
)
def test_only_work_is_a_way_out(spec, text):
    (job,) = load(spec(text))
    assert run_alone(METHODS["decision diagrams"], job, FORCED) == {}


@pytest.mark.parametrize(
    ("count", "text"),
    [
        (999_999_999, "999,999,999 states"),
        (2_345_000_000, "about 2.3 billion states"),
        (999_900_000_000, "about 1 trillion states"),
        (round(math.pi * 10**23), "about 10^23 states"),
    ],
)
def test_a_large_count_is_rounded(count, text):
    assert count_states(count) == text
