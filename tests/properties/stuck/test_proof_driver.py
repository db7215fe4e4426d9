"""The driver for stuck states tests every proof, withdraws invented copies, and follows trapped states."""

import math

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check, check_design, compile_job, program_of
from dsmc.checker.ledger import Proved
from dsmc.checker.nested import CheckContext
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.stuck import verdicts
from dsmc.checker.strategies.stuck.acyclic import AcyclicWork
from dsmc.checker.strategies.stuck.driver import Driver, Proof
from dsmc.checker.strategies.stuck.fresh import FreshMessages
from dsmc.checker.strategies.stuck.methods import (
    Condition,
    Findings,
    Method,
    Outcome,
    StuckQuestion,
)
from dsmc.checker.strategies.stuck.state_graph import NearestStates
from dsmc.engine.outcome import Statistics
from tests.support.hunts import run_at_once
from tests.support.laws.stuck_methods import METHODS, WAYS, run_alone

IN_PYTHON = WAYS["in Python"]
#: The server flushes once. A second `Flushed`, which no real run has, would keep it from answering.
FLUSH_ONCE = """message Open
message Opened
message Flush
message Flushed
role Client {
  var done: bool = false
  timeout open when not done { send Open to Server }
  on Opened { done := true }
}
role Server {
  var asked: bool = false
  var flushes: 0..2 = 0
  on Open {
    if not asked { asked := true; send Flush to Disk }
    if flushes == 1 { reply Opened }
  }
  on Flushed { flushes := min(flushes + 1, 2) }
}
role Disk { on Flush { reply Flushed } }
never stuck finishes { Client.done }
"""
#: Peers take turns at raising a version. A very old one freezes its receiver for good.
FREEZING_GOSSIP = """const LAST = 5
message State(v: 0..LAST)
role Peer[3] {
  var version: 0..LAST = 0
  var frozen: bool = false
  timeout bump when version < LAST and version mod 3 == self.index { version += 1 }
  timeout gossip(peer in others) { send State(version) to peer }
  on State(v) { if version - v == LAST { frozen := true } else { version := max(version, v) } }
}
never stuck agree { forall p in Peer: p.version == LAST and not p.frozen }
"""
_SMALL = "var done: bool = false\nnever stuck finishes { done }\n"
#: For each condition, a spec that does not meet it, and whether the graph is complete.
UNMET = {
    Condition.COMPLETE_GRAPH: (_SMALL, False),
    Condition.NO_BOUND: (_SMALL + "explore while not done", True),
    Condition.HARMLESS_COPIES: (
        _SMALL
        + "message Ping fifo\nrole Pinger { start { send Ping to self }; on Ping { skip } }\n"
        "faults { duplicate Ping }",
        True,
    ),
}


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


def make_driver(job):
    system = compile_job(job)
    names = ("finishes",) if "finishes" in [p.name for p in system.properties] else ("agree",)
    check = CheckContext(job, IN_PYTHON, Runner(IN_PYTHON.limits))
    return Driver(check, StuckQuestion(program_of(job), system, names)), check.runner.log


@pytest.mark.parametrize("is_exempt", [False, True])
@pytest.mark.parametrize("condition", UNMET, ids=lambda condition: condition.name)
def test_a_proof_counts_only_with_each_condition_or_an_exemption(job, condition, is_exempt):
    text, is_complete = UNMET[condition]

    class Credulous(Method):
        name = "credulous"
        exemptions = {condition: "it is a test"} if is_exempt else {}

        def examine(self, task):
            stopped = "" if is_complete else "its budget"
            graph = Statistics(1, 0, 1, 0, 0, complete=is_complete, stopped=stopped)
            return Findings(dict.fromkeys(task.names, Outcome(is_proved=True)), graph=graph)

    driver, _ = make_driver(job(text))
    driver.apply(Credulous())
    assert bool(driver.answers["finishes"].proof) == is_exempt


def test_the_law_runs_every_method():
    def list_descendants(base):
        return {
            kind for child in base.__subclasses__() for kind in (child, *list_descendants(child))
        }

    shipped = {kind for kind in list_descendants(Method) if kind.__module__.startswith("dsmc.")}
    # The one that needs the edges of the search at rest has the law `acyclic-work`.
    assert shipped == {AcyclicWork, *map(type, METHODS.values())}


@pytest.mark.parametrize("method", [NearestStates(), FreshMessages()], ids=["graph", "fresh"])
def test_the_invented_copies_of_a_single_message_are_withdrawn(job, method):
    driver, log = make_driver(job(FLUSH_ONCE))
    driver.merge(frozenset({"Open"}))
    driver.apply(method)
    assert driver.answers["finishes"].proof.method == method.name
    assert [entry.decided for entry in log] == [(), ("finishes",)]


def test_a_real_second_copy_is_not_withdrawn(job):
    twice = job(FLUSH_ONCE.replace("send Flush to Disk", "send Flush to Disk; send Flush to Disk"))
    verdict = run_alone(NearestStates(), twice, IN_PYTHON, growing=frozenset({"Open"}))
    assert verdict == {"finishes": "violated"}


@pytest.mark.parametrize(("work", "is_found"), [(math.inf, True), (0.001, False)])
def test_a_trapped_state_is_followed_within_a_budget(job, work, is_found):
    driver, log = make_driver(job(FREEZING_GOSSIP.replace("LAST = 5", "LAST = 3")))
    driver.merge(frozenset({"State"}))
    driver.apply(FreshMessages())
    driver.follow_guesses(work)
    assert bool(driver.answers["agree"].counterexample) == is_found
    assert log[-1].work > 0


def test_an_old_message_that_is_the_way_out_refutes_the_guess(job):
    text = """message State(version: 0..1)
role Source {
  var version: 0..1 = 0
  timeout gossip when version == 0 { send State(version) to Copy }
  action write when version == 0 { atomic { version := 1; send State(1) to Copy } }
}
role Copy {
  var seen: set<0..1> = {}
  on State(n) { seen += n }
}
never stuck agree { Source.version in Copy.seen }
"""
    driver, log = make_driver(job(text))
    driver.merge(frozenset({"State"}))
    driver.apply(FreshMessages())
    driver.follow_guesses(math.inf)
    assert (driver.open, log[-1].prepared) == (("agree",), "none is confirmed")


def test_a_stuck_state_ends_a_long_check_at_rest(job, monkeypatch):
    run_at_once(monkeypatch, SideWorkKind.STUCK_STATES, first=0.01)
    monkeypatch.setattr("dsmc.checker.strategies.stuck.search._FIRST_GRAPH_WORK", 0.01)
    options = Options(threads=1, minimise=False, limits=Limits(states=300_000))
    report = check(job(FREEZING_GOSSIP), options, on_smaller=None)
    result = report.result("agree")
    assert (result.word, result.shortest) == ("violated", False)
    assert not report.is_limited
    assert report.attempts[-1].reason != "stuck"


#: The client resends until it has the answer, which a forgetful server gives only once.
ANSWERS_ONCE = """const FORGETS = true
message Ask
message Answer
role Client {
  var done: bool = false
  timeout ask when not done { send Ask to Server }
  on Answer { done := true }
}
role Server {
  var has_answered: bool = false
  on Ask { if not (FORGETS and has_answered) { has_answered := true; reply Answer } }
}
faults { lose at most 1 }
never stuck finishes { Client.done }
"""


@pytest.mark.parametrize("forgets", ["true", "false"])
def test_random_runs_find_a_stuck_state_only_where_there_is_one(job, forgets):
    driver, log = make_driver(job(ANSWERS_ONCE.replace("= true\n", f"= {forgets}\n", 1)))
    driver.merge(frozenset({"Ask"}))
    driver.hunt(1)
    assert bool(driver.answers["finishes"].counterexample) == (forgets == "true")
    assert (driver.answers["finishes"].proof, log[-1].description) == (None, "random runs")


def test_a_stuck_state_that_is_found_in_a_pause_ends_the_check(job, monkeypatch):
    run_at_once(monkeypatch, SideWorkKind.STUCK_STATES)
    monkeypatch.setattr("dsmc.checker.countdown.SMALL_WORK", 0)
    text = FREEZING_GOSSIP + "no deadlock\n"
    options = Options(threads=1, minimise=False, limits=Limits(states=300_000))
    report = check_design(job(text), options, on_smaller=None)
    assert report.result("agree").word == "violated"
    assert report.most_states < 300_000


def test_a_proof_is_credited_to_the_method_that_decided_it():
    at_rest = Proved(note="Z3 confirmed an inductive invariant")
    proof = Proof(FreshMessages.name, needs_rest=False, fails_assertion=False, note="")
    credited = verdicts._credit(at_rest, proof)
    assert credited == replace(at_rest, note=f"by fresh messages; at rest, {at_rest.note}")
