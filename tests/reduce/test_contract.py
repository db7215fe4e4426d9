"""The claims of every reduction, alone and in pairs, against the unreduced search.

The reduced systems are searched without the retry loop, so no fallback can make up for a false claim.
"""

import functools
import itertools
import pickle
from collections import Counter

import pytest

from dsmc import Options, check, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.run.reduced.search import search_reduced
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.reduce.interface import Goal, list_names, list_switches
from dsmc.reduce.passes import PASSES
from dsmc.reduce.plan import NO_REDUCTIONS, SWITCHES, Reductions, at_once
from dsmc.released.search import explore
from tests.support.common import system_of, words
from tests.support.reduced import apply_reductions

#: `test_quiescence.py` covers the switch that applies only to temporal properties.
FOR_SAFETY = {switch: row for switch, row in SWITCHES.items() if switch != "quiescence"}
#: Small specs, each with the switches that must take effect in it.
SPECS = {
    "voting": (
        """message Ask
message Vote(v: bool)
role Voter[3] { var asked: bool; on Ask { asked := true; reply Vote(true) } }
role Leader {
  var done: bool
  start { broadcast Ask to Voter }
  on 2 of Vote(_) when not done { done := true }
}
faults { lose at most 1 }
invariant waits { not Leader.1.done }
invariant informed { Leader.1.done implies exists v in Voter: v.asked }""",
        "symmetry dead_messages quorums late",
    ),
    "counting": (
        """message Vote
role Voter[3] { start { send Vote to Leader.1 } }
role Leader {
  var votes: set<Voter>
  var done: bool
  on Vote from v { votes += v }
  action decide when not done and votes.len >= 2 { done := true }
}
invariant waits { not Leader.1.done }
invariant either_way { Leader.1.done or not Leader.1.done }""",
        "tallies",
    ),
    "terms": (
        """message Ask(t: 0..2, v: bool)
role Peer[2] {
  var term: 0..2
  var asked: bool
  var late: bool
  action stand(p in others) when term < 2 { term += 1; asked := false; send Ask(term, true) to p }
  on Ask(t, v) {
    if t > term { term := t; asked := false }
    if t < term { late := true } else if not asked { asked := v }
  }
}
invariant punctual { exists n in Peer: not n.late }
invariant begun { forall n in Peer: n.late implies n.term == 2 }""",
        "rounds",
    ),
    "ballots": (
        """message Ask(b: 0..2)
message Stale(b: 0..2)
role Server {
  var seen: 0..2
  on Ask(b) { if b < seen { reply Stale(seen) } else { seen := b } }
}
role Client[2] {
  var ballot: 0..2
  var told: bool
  action ask when ballot < 2 { ballot += 1; send Ask(ballot) to Server.1 }
  on Stale(b) when b > ballot { ballot := b; told := true }
}
invariant behind { exists c in Client: c.ballot >= Server.1.seen }
invariant fresh { forall c in Client: not c.told }""",
        "rejections",
    ),
    "timeouts": (
        """message Ask(id: 0..3)
message Answer(id: 0..3)
role Server { var served: 0..3; on Ask(id) { served := min(3, served + 1); reply Answer(id) } }
role Client {
  var id: 0..3
  var done: bool
  timeout ask when id < 3 and not done { id += 1; send Ask(id) to Server.1 }
  on Answer(n) when n == id { done := true }
}
invariant once { not Client.1.done or Server.1.served < 3 }
invariant served { Client.1.done implies Server.1.served > 0 }""",
        "abandoned_requests",
    ),
    "polling": (
        """message Ask(n: 0..1)
message Answer(n: 0..1)
role Server { var seen: 0..1; on Ask(n) { seen := max(seen, n); reply Answer(seen) } }
role Client {
  var want: 0..1
  var got: 0..1
  var busy: set<Server>
  action raise { want := 1 }
  action ask(s in Server) when s not in busy { busy += s; send Ask(want) to s }
  on Answer(n) from s { busy -= s; got := max(got, n) }
}
invariant behind { Client.1.got <= Client.1.want }""",
        "saturation",
    ),
    "calls": (
        """message Request
message Answer
role Server[2] { on Request { reply Answer } }
role Client {
  var done: bool
  var steps: 0..2
  process {
    pick s in Server
    send Request to s
    receive { Answer from s { done := true } }
    steps += 1
    steps += 1
  }
}
faults { crash Server at most 1 }
reachable answered { Client.1.done }""",
        "symmetry dead_values unobserved_faults local_steps",
    ),
    "locks": (
        """var held: bool
var unused: 0..1
role Worker[2] {
  process {
    held := true
    critical: unused := 1 - unused
  }
}
invariant exclusive { count(w for w in Worker if w.at(critical)) <= 1 }
invariant marked { forall w in Worker: w.at(critical) implies held }""",
        "nonblocking",
    ),
    "leases": (
        """role Holder[2] {
  timer lease: 0..2 = 2
  var uses: 0..2
  var noise: bool
  action use when uses < 2 { uses += 1 }
  action flip { noise := not noise }
}
invariant rare { forall h in Holder: h.lease > 0 implies h.uses < 2 }""",
        "safe_states slices",
    ),
    "letters": (
        """symbols Box[3]
var sent: set<Box> = Box
var opened: set<Box>
var answered: set<Box>
action open(b in sent) { sent -= b; opened += b }
action answer(b in opened) { opened -= b; answered += b }
invariant unfinished { count(answered) < 3 }
quiescent finished { answered == Box }""",
        "partial_order symmetry",
    ),
    "broadcast": (
        """message News
role Peer[3] { var got: bool; on News { got := true } }
role Source { on start { for p in Peer { send News to p } } }
faults { crash Source }
quiescent uniform { forall p, q in Peer: p.got == q.got }
invariant any { forall p in Peer: p.got or not p.got }""",
        "any_order",
    ),
    "witnesses": (
        """message Claim(v: bool)
role Witness[2] {
  var spoke: bool
  action speak when not spoke { spoke := true; send Claim(true) to Judge.1 }
}
role Judge { var verdict: option<bool>; on Claim(v) { verdict := some(v) } }
faults { byzantine Witness at most 1 }
invariant just { Judge.1.verdict != some(false) }
invariant informed { Judge.1.verdict != none implies exists w in Witness: w.spoke or not w.up }""",
        "early_byzantine",
    ),
    "jobs": (
        """message Do
message Did
role Server { var work: set<Client>; on Do from c { work += c; reply Did } }
role Client[2] { var done: bool; start { send Do to Server.1 }; on Did { done := true } }
faults { lose at most 1 }
invariant recorded { forall c in Client: c.done implies c in Server.1.work }
invariant waiting { not Client.2.done }
quiescent finished { forall c in Client: c.done }""",
        "subsystems",
    ),
    "sessions": (
        """history h: register<0..2> = 0
role Client[2] {
  var at_: 0..2
  action write when at_ == 0 { begin h.write(1); end h.write; at_ := 1 }
  action read(v in 0..1) when at_ == 1 { begin h.read; end h.read -> v; at_ := 2 }
}
guarantee read_your_writes(h)
guarantee monotonic_reads(h)""",
        "monitors symmetry",
    ),
}


def allow(*switches):
    """Only these switches and those that they need, even among those that share a flag."""
    on = {*switches, *(SWITCHES[switch].needs for switch in switches)}
    return at_once(Reductions(pays=1.0).without(SWITCHES.keys() - on))


@functools.cache
def search_unreduced(name):
    """The machine of a spec, and the length of the shortest run for each property that has one."""
    machine = PythonMachine(system_of(f"spec s\n{SPECS[name][0]}"))
    every = frozenset(range(len(machine.system.properties)))
    found = explore(machine, every, limits=Limits(5_000), to_the_end=True)
    assert found.statistics.complete
    assert machine.error not in found.decided
    return machine, {number: run.length for number, run in found.decided.items()}


def check_claims(name, switches):
    """Return the switches that took effect, and count the claims that were tested."""
    machine, lengths = search_unreduced(name)
    properties, allowed = machine.system.properties, allow(*switches)
    names = list_names(properties)
    goal = Goal(names, names, allowed)
    parts = apply_reductions(machine.system, goal)
    assert pickle.loads(pickle.dumps(parts)) == parts  # as for the workers of a cluster
    counts = Counter()
    for part in filter(lambda part: part.applied, parts):
        wanted = frozenset(n for n, prop in enumerate(properties) if prop.name in part.names)
        attempt = Attempt(Reason.STATIC_REDUCTIONS, wanted, SearchConfig(engine="python"))
        # This raises if a run for one of the `exact` properties does not lift.
        query = Query(Question(wanted, machine.error), attempt.config, allowed)
        found = search_reduced(machine, query, attempt, part, Limits(20_000), lambda _: None)
        doubted = {n for doubt in found.doubts for n in doubt.properties or wanted}
        for number, prop in enumerate(properties):
            if number in found.ledger.proved - doubted or prop.name in part.settled:
                assert number not in lengths, prop.name
                counts["proves"] += 1
            elif number in found.ledger.runs and prop.name in part.shortest:
                assert found.ledger.runs[number].length == lengths[number], prop.name
                counts["shortest"] += 1
            elif number in found.ledger.runs:
                assert number in found.ledger.not_shortest
                assert found.ledger.runs[number].length >= lengths[number], prop.name
                counts["longer"] += 1
            elif prop.name in part.proves:
                assert number in doubted, prop.name
                counts["doubted"] += 1
    return list_switches(record for part in parts for record in part.applied), counts


def test_every_switch_has_a_pass_and_a_spec():
    in_passes = {switch for one in PASSES for switch in one.switches}
    parts = {"abandoned_requests", "rejections", "rounds", "tallies"}
    assert in_passes | parts | {"partial_order"} == FOR_SAFETY.keys()
    assert {switch for _, some in SPECS.values() for switch in some.split()} == FOR_SAFETY.keys()


@pytest.mark.parametrize(
    ("name", "switch"), [(name, s) for name, (_, some) in SPECS.items() for s in some.split()]
)
def test_each_reduction(name, switch):
    applied, counts = check_claims(name, [switch])
    assert switch in applied
    assert counts


def list_pairs():
    """Each reduction with every other, on a spec in which at least the first takes effect."""
    for pair in itertools.combinations(FOR_SAFETY, 2):
        fits = {name: len({*pair} & {*some.split()}) for name, (_, some) in SPECS.items()}
        marks = () if max(fits.values()) == 2 else pytest.mark.slow
        for name, count in fits.items():
            if count == max(fits.values()):
                yield pytest.param(name, pair, marks=marks, id="-".join((name, *pair)))


@pytest.mark.parametrize(("name", "pair"), list(list_pairs()))
def test_each_pair(name, pair):
    applied, counts = check_claims(name, pair)
    assert applied
    assert counts


LIVE = """spec s
message Ping
message Pong
var noise: bool
action flip { noise := not noise }
role Server[2] { on Ping { reply Pong } }
role Client {
  var last: 0..2
  var done: bool
  start { broadcast Ping to Server }
  action note(n in 1..2) when not done and last == 0 { last := n }
  on Pong when not done { done := last <= 2 }
}
invariant small { Client.1.done or not Client.1.done }
eventually answered { Client.1.done }
eventually noisy { Client.1.done and not Client.1.done }
"""
FOR_LIVENESS = ("symmetry", "slices", "dead_values", "dead_messages")


@pytest.mark.parametrize("pair", list(itertools.combinations_with_replacement(FOR_LIVENESS, 2)))
def test_liveness(spec, pair):
    (job,) = load(spec(LIVE))
    options = Options(compiler="tcc", threads=1, minimise=False, handler_coverage=False)
    report = check(job, replace(options, reductions=allow(*pair)))
    expected = check(job, replace(options, reductions=NO_REDUCTIONS))
    assert (
        words(report)
        == words(expected)
        == {"small": "holds", "answered": "holds", "noisy": "violated"}
    )
    searches = (a.statistics for a in report.attempts if a.statistics and a.reason == "liveness")
    assert set(next(searches).applied) == {*pair}
