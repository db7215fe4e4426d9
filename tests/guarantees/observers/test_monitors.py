"""Monitors against observers, on random event sequences."""

import random

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.histories.isolation.anomalies import ANOMALIES
from dsmc.histories.isolation.levels import LEVELS, implied
from dsmc.ir.history import BROKEN, UNDECIDED
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.reduce.monitors.transactions import TransactionMonitor
from tests.support.common import is_many_profile, system_of
from tests.support.monitors import ground, violated
from tests.support.plain_search import explore

WALKS = 1_000 if is_many_profile() else 8

BROADCAST = """history h: broadcast<0..2>
role Peer[2] {
  action post(m in 0..2) { h.send(m) }
  action take(m in 0..2) { h.deliver(m) }
}
role Outsider { action post(m in 0..2) { h.send(m) } }
"""
ORDERED = """history h: broadcast<0..3>
role Peer[3] { action take(m in 0..3) { h.deliver(m) } }
"""
COMMIT = """history h: commit<Peer>
role Peer[2] {
  action post { h.vote(true) }
  action veto { h.vote(false) }
  action put(yes in bool) { h.decide(yes) }
}
role Outsider { action meddle(yes in bool) { either { h.vote(yes) } or { h.decide(yes) } } }
"""
SAGA = """history h: saga<14..16>
role Peer[2] {
  action open { h.begin }
  action post(n in 14..16) { h.step(n) }
  action take(n in 14..16) { h.compensate(n) }
  action close { h.end }
}
"""
EFFECTS = """enum Step { a, b, c }
history h: saga<Step>
role Peer[2] {
  action open { h.begin }
  action post(p in Peer, k in 0..1, n in Step) { h[(p, k)].step(n) }
  action take(p in Peer, n in Step) { h[p].compensate(n) }
  action close { h.end }
}
"""
REGISTER = """history h: register<0..5> = 0
role Peer[3] {
  action put(v in 0..5) { begin h.write(v) }
  action wrote { end h.write }
  action failed_put { either { refused h.write } or { unknown h.write } }
  action failed_get { either { refused h.read } or { unknown h.read } }
  action ask { begin h.read }
  action got(v in 0..5) { end h.read -> v }
  action nothing { end h.read -> none }
}
"""
KV = (
    REGISTER.replace("register<0..5> = 0", "kv<bool, 0..5>")
    .replace("begin h.write(", "pick k in bool; begin h.put(k, ")
    .replace("begin h.read", "pick k in bool; begin h.get(k)")
    .replace("h.write", "h.put")
    .replace("h.read", "h.get")
    .replace("0..5", "0..2")
)
TRANSACTIONS = """history h: transactions<bool, 0..2>
role Peer[3] {
  action open { h.begin }
  action get(k in bool, v in 0..2) { h.read(k, v) }
  action put(k in bool, v in 0..2) { h.write(k, v) }
  action finish { h.commit }
  action failed { h.abort }
}
"""
EMPTY_AT_FIRST = TRANSACTIONS.replace(
    "h.read(k, v)", "either { h.read(k, v) } or { h.read(k, none) }"
)
DELIVERY = "no_duplication no_creation fifo_order causal_order reliable uniform exactly_once"
SESSIONS = ["read_your_writes", "monotonic_reads", "causal"]
MEMORY = ["causal_memory", "pram", "monotonic_writes", "writes_follow_reads"]
SNAPSHOT = [
    name
    for name in LEVELS
    if "serializable" not in name and name not in ("pl_3", "repeatable_read")
]


WEIGHTS = {
    "post": 1,
    "take": 1,
    "put": 0.5,
    "wrote": 4,
    "ask": 5,
    "got": 2,
    "open": 4,
    "get": 1,
    "finish": 2,
}


def guarantees(*names):
    return "".join(f"guarantee {name}(h)\n" for name in names)


CLIENTS = {
    **{name: BROADCAST + guarantees(name) for name in DELIVERY.split()},
    **{name: ORDERED + guarantees(name) for name in ("total_order", "uniform_total_order")},
    "sequential": REGISTER + guarantees("sequential", "causal_convergent", *SESSIONS, *MEMORY),
    "causal_convergent": KV + guarantees("causal_convergent"),
    "recovered": BROADCAST + "guarantee reliable(h, recovered)\n",
    **{name: KV + guarantees(name) for name in SESSIONS},
    **{
        f"without {name}": KV + guarantees(*(n for n in SESSIONS if n != name)) for name in SESSIONS
    },
    **{
        part: COMMIT + f"guarantee atomic_commit(h, {part})\n"
        for part in ("ac1", "ac2", "ac3", "ac4", "ac5, recovered")
    },
    "no_blocking": COMMIT + "guarantee no_blocking(h)\nguarantee no_blocking(h, recovered)\n",
    "saga": SAGA + guarantees("all_or_compensated"),
    "saga effects": EFFECTS + guarantees("all_or_compensated"),
    "saga effects in any order": EFFECTS + "guarantee all_or_compensated(h, any_order)\n",
    "numbered saga effects": SAGA.replace("h.", "h[self].") + guarantees("all_or_compensated"),
    "memory": REGISTER + guarantees(*SESSIONS, *MEMORY),
    "levels": TRANSACTIONS + guarantees(*LEVELS),
    "anomalies": EMPTY_AT_FIRST + "".join(f"no {name}(h)\n" for name in ANOMALIES),
    "snapshots": EMPTY_AT_FIRST + guarantees(*SNAPSHOT),
    "snapshots of a value": TRANSACTIONS + guarantees("strong_snapshot_isolation"),
    "unknown outcomes": TRANSACTIONS.replace("h.abort", "h.ready; h.unknown")
    + guarantees("serializable"),
    "committed": TRANSACTIONS + guarantees("read_committed", "read_uncommitted"),
}


def is_doomed(machine, state):
    doomed = (value for name, value in machine.decode(state).items() if "doomed" in name)
    return any(value if isinstance(value, frozenset) else any(value) for value in doomed)


#: The guarantees with the number of false alarms that lead to a dependency monitor.
REFINED = {
    f"{name}, refined {times} times": (history + text, times)
    for name, history, text in (
        ("snapshot", TRANSACTIONS, guarantees(*(n for n in SNAPSHOT if "strong" not in n))),
        ("atomic", EMPTY_AT_FIRST, guarantees("read_atomic", *implied("read_atomic"))),
        ("timed", TRANSACTIONS, guarantees("strict_serializable", "strong_snapshot_isolation")),
        ("serial", EMPTY_AT_FIRST, guarantees("serializable", "pl_3", "repeatable_read")),
        ("anomaly", EMPTY_AT_FIRST, "".join(f"no {name}(h)\n" for name in ANOMALIES)),
    )
    for times in (1, 2)
}
CLIENTS |= {name: text for name, (text, _) in REFINED.items()}


def monitor_all(system, name):
    numbers = range(len(system.properties))
    if name not in REFINED:
        return add_monitors(system, numbers).system
    names = [prop.name for prop in system.properties]
    false_alarms = []
    for observer in system.observers:
        group = TransactionMonitor.list_checks(observer, list(system.observers))
        false_alarms += [names.index(observer.properties[0])] * (len(group) + REFINED[name][1] - 1)
    return add_monitors(system, numbers, false_alarms).system


def continues_after_restart(action, events):
    """Return whether a node has begun a transaction before its restart, and none since."""
    (node,) = action.params[0].domain.value
    wanted = [f"Peer.open({node},)", f"Peer.restart~({node},)"]
    taken = [name for name, _ in events if name in wanted]
    return taken[-2:] == wanted and action.name != wanted[0]


@pytest.mark.not_in_ci(
    but=["ac5, recovered", "no_blocking", "saga effects in any order", "snapshots of a value"]
)
@pytest.mark.parametrize("name", CLIENTS)
def test_random_events_violate_no_guarantee_without_an_alarm(name):
    """Clients do anything at all. A walk avoids alarms, so that it gets deep."""
    system = ground(system_of(f"spec any\n{CLIENTS[name]}faults {{ restart Peer at most 1 }}"))
    exact = PythonMachine(system)
    cheap = PythonMachine(monitor_all(system, name))
    assert not cheap.system.observers
    pairs = list(zip(system.actions, cheap.system.actions, strict=True))
    weights = [WEIGHTS.get(a.origin.title, 0.2) for a in system.actions]
    # Under causal order, delivering a message before sending it raises a false alarm.
    is_broadcast = CLIENTS[name].startswith(BROADCAST) and name != "causal_order"
    rng, alarms = random.Random(name), 0
    for _ in range(WALKS):
        here, there, events = exact.initial()[0][0], cheap.initial()[0][0], []
        for action, twin in rng.choices(pairs, weights, k=20 if "post" in CLIENTS[name] else 100):
            steps = list(
                zip(exact.steps_from(here, [action]), cheap.steps_from(there, [twin]), strict=True)
            )
            for one, other in rng.sample(steps, min(1, len(steps))):
                history = (*events, (action.name, [event.values for event in one.events]))
                if other.target is None and continues_after_restart(action, events):
                    continue  # the observers take over, as the next test shows
                assert (one.target is None) == (other.target is None), history
                if one.target is None:
                    continue
                rung = violated(cheap, other.target)
                alarms += bool(rung)
                assert rung >= violated(exact, one.target), history
                assert not is_broadcast or rung == violated(exact, one.target), history
                if rung.isdisjoint(cheap.state_deciders):
                    values = exact.decode(one.target)
                    for observer in system.observers:
                        assert values[observer.variable] not in (BROKEN, UNDECIDED), (
                            observer.variable,
                            history,
                        )
                    if not is_doomed(cheap, other.target) or rng.random() < 0.2:
                        here, there, events = one.target, other.target, history
    assert alarms


@pytest.mark.not_in_ci(but=["h.write(0, self.index + 1)-holds"])
@pytest.mark.parametrize("selection", [[], ["--property", "serializable"]])
@pytest.mark.parametrize(
    ("operations", "verdict"),
    [
        ("h.read(0, 0); h.write(0, self.index + 1)", "violated"),
        ("h.read(0, 1)", "violated"),
        ("h.write(0, self.index + 1)", "holds"),
        ("h.read(0, 0)", "holds"),
    ],
)
def test_a_commit_after_a_restart_is_left_to_the_observers(
    run_dsmc, spec, operations, verdict, selection
):
    path = spec(f"""history h: transactions<0..0, 0..2> = 0
role Peer[2] {{
  stable phase: 0..2 = 0
  action work when phase == 0 {{ atomic {{ h.begin; {operations}; phase := 1 }} }}
  on restart {{ if phase == 1 {{ atomic {{ h.commit; phase := 2 }} }} }}
}}
faults {{ restart Peer at most 2 }}
guarantee serializable(h)""")
    result = run_dsmc("check", path, "--always-reduce", *selection)
    assert f"serializable  {verdict}" in result.stdout
    assert "no_range_error  violated" not in result.stdout
    assert result.exit_code == (verdict == "violated")


def test_refusing_a_write_that_was_read_rings_the_alarm():
    system = system_of("""history h: register<0..1> = 0
var turn: 0..4 = 0
role Writer {
  action put when turn == 0 { begin h.write(1); turn := 1 }
  action give_up when turn == 3 { refused h.write; turn := 4 }
}
role Reader {
  action ask when turn == 1 { begin h.read; turn := 2 }
  action got when turn == 2 { end h.read -> 1; turn := 3 }
}
guarantee causal(h)
""")
    for one in (system, add_monitors(system, range(len(system.properties))).system):
        number = [prop.name for prop in one.properties].index("causal")
        assert explore(PythonMachine(one), frozenset({number})).decided[number].length == 4


@pytest.mark.parametrize("forget", ["", "action reset { h.forget }"])
def test_some_sample_rings_the_alarm_exactly_when_replicas_diverge(forget):
    text = f"""spec any
history h: replicas<0..2, bool>
role Peer[2] {{
  action take(u in 0..2) {{ h.apply(u) }}
  action post(v in bool) {{ h.show(v) }}
  {forget}
}}
faults {{ restart Peer at most 1 }}
"""
    system = ground(system_of(text + guarantees("strong_convergence", "convergent")))
    exact = PythonMachine(system)
    cheap = PythonMachine(add_monitors(system, range(len(system.properties))).system)
    assert not cheap.system.observers
    pairs = list(zip(system.actions, cheap.system.actions, strict=True))
    rng, seen = random.Random(0), set()
    for _ in range(WALKS):
        here, samples = exact.initial()[0][0], cheap.initial()[0]
        for action, twin in rng.choices(pairs, k=30):
            for step in exact.steps_from(here, [action]):
                after = {one.target for s in samples for one in cheap.steps_from(s, [twin])}
                expected = violated(exact, step.target)
                assert {n for state in after for n in violated(cheap, state)} == expected
                seen |= expected
                if expected.isdisjoint(exact.state_deciders):
                    here, samples = step.target, after
    assert len(seen) == 2
