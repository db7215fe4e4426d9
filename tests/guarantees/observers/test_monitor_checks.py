"""For each check of each monitor, a short history whose violation only that check notices."""

import re
from typing import NamedTuple

import pytest

from dsmc.base.frozen import replace
from dsmc.ir.system import Purpose
from dsmc.reduce.monitors.rewrite import _list_supporting_classes, add_monitors, is_sequential
from dsmc.reduce.plan import Generation
from tests.support.common import system_of
from tests.support.monitors import find_decided
from tests.support.specs.transactions import write_sessions

pytestmark = pytest.mark.quick


class Case(NamedTuple):
    history: str
    guarantee: str
    #: Steps such as `2: send(0); deliver(0)`, which node 2 takes, separated by `|`.
    script: str
    #: The number of cheaper monitors that are passed over.
    false_alarms: int = 0
    may_crash: bool = False


def build_system(case):
    """Return a system whose nodes take the steps of a script in turn."""
    actions = []
    for turn, step in enumerate(case.script.split("|")):
        node, events = step.strip().split(": ", 1)
        code = "; ".join(map(expand, events.split("; ")))
        guard = f"turn == {turn} and self == P.{node}"
        actions.append(f"fair action s{turn} when {guard} {{ {code}; turn += 1 }}")

    lines = [f"history h: {case.history}", "enum Step { a, b }", "var turn: 0..9"]
    lines += ["role P[3] {", *actions, "}", f"guarantee {case.guarantee}"]
    if case.may_crash:
        lines.append("faults { crash P at most 1 between steps }")
    return system_of("\n".join(lines))


def expand(event):
    """Return the statements for an event. `w1` and `r1` are whole operations on a register."""
    if re.fullmatch(r"w\d", event):
        return f"begin h.write({event[1:]}); end h.write"
    if re.fullmatch(r"r(\d|none)", event):
        return f"begin h.read; end h.read -> {event[1:]}"
    return event if re.search(r"\bh\b", event) else f"h.{event}"


def broadcast(guarantee, script):
    return Case("broadcast<0..2>", guarantee, script)


def commit(part, script):
    return Case("commit<P>", f"atomic_commit(h, {part})", script)


def saga(events, history="saga<0..1>"):
    return Case(history, "all_or_compensated(h)", f"1: h.begin; {events}")


def effects(events, history="saga<0..1>"):
    return saga("; ".join(f"h[self].{event}" for event in events.split("; ")), history)


def replicas(guarantee, script):
    return Case("replicas<0..1, bool>", f"{guarantee}(h)", script)


def register(guarantee, script):
    return Case("register<0..2> = 0", f"{guarantee}(h)", script)


def transactions(script, level="serializable", false_alarms=0):
    return Case("transactions<0..1, 0..2> = 0", f"{level}(h)", script, false_alarms)


def graph(script, level="serializable", false_alarms=1):
    return transactions(script, level, false_alarms)


WRITE = "begin; write(0, 1); commit"
WRITE_BOTH = "begin; write(0, 1); write(1, 1); commit"
READ_HALF = "begin; read(0, 1); read(1, 0); commit"
LOST_UPDATE = f"1: begin; read(0, 0) | 2: {WRITE} | 1: write(0, 2); commit"
OVERLAP = f"1: begin; write(0, 2) | 2: {WRITE_BOTH} | 1: write(1, 2); commit"
MISSED_OWN_WRITE = "1: begin; write(0, 1); read(0, 0); commit"

CASES = {
    "sent twice": broadcast("no_creation(h)", "1: send(0); send(0); deliver(0)"),
    "never sent": broadcast("no_creation(h)", "1: send(0); deliver(1)"),
    "overtaken": broadcast("fifo_order(h)", "1: send(0); send(1); deliver(1)"),
    "cause": broadcast("causal_order(h)", "1: send(0) | 2: deliver(0); send(1) | 3: deliver(1)"),
    "indirect cause": broadcast(
        "causal_order(h)",
        "1: send(0, to: P.3); send(1, to: P.2) | 2: deliver(1); send(2, to: P.3) | 3: deliver(2)",
    ),
    "opposite orders": broadcast(
        "total_order(h)", "1: deliver(0); deliver(1) | 2: deliver(1); deliver(0)"
    ),
    "stray delivery": broadcast(
        "total_order(h)",
        "1: send(0, to: P.1); send(1, to: P.1); deliver(0); deliver(1) | 2: deliver(1); deliver(0)",
    ),
    "no prefix": broadcast("uniform_total_order(h)", "1: deliver(0) | 2: deliver(1)"),
    "cycle of three": broadcast(
        "total_order(h, global)",
        "1: deliver(0); deliver(1) | 2: deliver(1); deliver(2) | 3: deliver(2); deliver(0)",
    ),
    "undelivered": broadcast("reliable(h)", "1: send(0); deliver(0)"),
    "disagreement": commit("ac1", "1: decide(true) | 2: decide(false)"),
    "missing vote": commit("ac2", "1: vote(true); decide(true)"),
    "needless abort": commit("ac3", "1: vote(true); decide(false) | 2: vote(true) | 3: vote(true)"),
    "undecided": commit("ac5", "1: decide(false)"),
    "blocked": Case("commit<P>", "no_blocking(h)", "1: vote(true)"),
    "late step": saga("end; step(0); step(1)"),
    "wrong compensation": saga("step(0); step(1); compensate(0); compensate(1); end"),
    "missing step": saga("step(a); end", history="saga<Step>"),
    "open saga": saga("step(0)"),
    "repeated step": saga("step(0); step(0); step(1); end"),
    "step not exactly once": Case("saga<0..1>", "exactly_once(h)", "1: h.begin; step(0); step(0)"),
    "late effect": effects("end; step(0); step(1)"),
    "undone success": effects("step(0); step(1); end; compensate(1); compensate(0)"),
    "large steps": effects("step(16); compensate(17); end", history="saga<16..17>"),
    "partial effects": effects("step(0); step(1); compensate(1); end"),
    "open effects": effects("step(0)"),
    "divergence": replicas("convergent", "1: show(true) | 2: show(false) | 3: show(false)"),
    "silent replica": replicas("convergent", "1: apply(0); show(true)"),
    "same updates": replicas("strong_convergence", "1: apply(0); show(true); show(false)"),
    "forgotten updates": replicas(
        "strong_convergence",
        "1: show(true); apply(0) | 2: apply(0) | 3: apply(0); show(true); forget; show(false)",
    ),
    "unwritten value": register("causal", "1: w1; r2"),
    "no value": register("causal", "1: w1; rnone"),
    "initial value": register("read_your_writes", "1: w1; r0"),
    "stale value": register("read_your_writes", "1: w1; w2; r1"),
    "overwritten value": register("causal", "1: w1; w2 | 2: r2; r1"),
    "two orders": register("sequential", "1: w1 | 2: w2; r1 | 1: r2"),
    "own write": transactions(MISSED_OWN_WRITE),
    "no version": transactions("1: begin; read(0, 1); commit", "read_committed"),
    "lost update": transactions(LOST_UPDATE, "snapshot_isolation"),
    "read skew": transactions(f"1: begin; read(0, 0) | 2: {WRITE_BOTH} | 1: read(1, 1); commit"),
    "overlap": transactions(OVERLAP),
    "unknown writer": transactions(f"1: begin; write(0, 1); write(1, 1); unknown | 2: {READ_HALF}"),
    "doomed writer": transactions(
        "1: begin; read(1, 2); write(0, 1) | 2: begin; read(0, 1); commit", "read_committed"
    ),
    "graph own write": graph(MISSED_OWN_WRITE),
    "graph no version": graph("1: begin; read(0, 1); commit"),
    "graph aborted": graph("1: begin; write(0, 1) | 2: begin; read(0, 1); commit | 1: abort"),
    "graph uncommitted": graph(f"1: begin; write(0, 1); write(1, 1) | 2: {READ_HALF}"),
    "graph overlap": graph(OVERLAP),
    "graph lost update": graph(LOST_UPDATE, "snapshot_isolation"),
    "graph fracture": graph(f"1: {WRITE_BOTH} | 2: {READ_HALF}", "read_atomic"),
    "graph full": graph(f"1: {WRITE}; begin; read(0, 0); commit"),
    "graph session": graph(f"1: {WRITE}; begin; read(0, 0); commit", false_alarms=2),
    "graph real time": graph(f"1: {WRITE} | 2: begin; read(0, 0); commit", "strict_serializable"),
}


def monitor(system, false_alarms=0):
    names = [prop.name for prop in system.properties]
    number = names.index(system.observers[0].properties[0])
    return add_monitors(system, range(len(names)), [number] * false_alarms)


@pytest.mark.parametrize("name", CASES)
def test_the_violation_is_noticed(name):
    system = build_system(CASES[name])
    monitored = monitor(system, CASES[name].false_alarms).system
    assert not monitored.observers
    violated = find_decided(system)
    assert violated
    assert violated <= find_decided(monitored)


def test_a_delivery_by_a_crashed_node_obliges_the_others():
    system = system_of("""history h: broadcast<0..1>
message Relay
role A {
  var stage: 0..2
  fair action post when stage == 0 { h.send(0); h.deliver(0); stage := 1 }
  fair action relay when stage == 1 { send Relay to B.1; stage := 2 }
}
role B { on Relay { h.deliver(0) } }
faults { crash A at most 1 between steps }
guarantee uniform(h)""")
    assert find_decided(monitor(system).system) == find_decided(system) == {"uniform"}


#: Correct histories that a monitor cannot follow. A twin is a second version with the same value.
BEYOND_THE_MONITOR = {
    "value": register("causal", "1: w1; w1"),
    "step": saga("step(16); end", history="saga<16..16>"),
    "dirty twin": transactions(f"1: {WRITE} | 2: begin; write(0, 1) | 3: {READ_HALF}"),
    "newer twin": transactions(
        f"1: {WRITE} | 3: begin | 2: {WRITE_BOTH} | 3: read(0, 1); read(1, 0); commit"
    ),
    "aborted twin": transactions("1: begin; write(0, 0); abort | 2: begin; read(0, 0); commit"),
    "graph twin": graph("1: begin; write(0, 0); commit"),
}


@pytest.mark.parametrize("name", BEYOND_THE_MONITOR)
def test_a_monitor_rings_when_it_loses_track(name):
    case = BEYOND_THE_MONITOR[name]
    system = build_system(case)
    assert not find_decided(system)
    assert find_decided(monitor(system, case.false_alarms).system)


#: Correct histories with a write that never commits, and a committed twin of it.
READ_ONE = "begin; read(0, 1); commit"
UNCOMMITTED_TWINS = {
    "crashed": transactions(f"1: begin; write(0, 1) | 2: {WRITE}")._replace(may_crash=True),
    "unknown": transactions(f"2: {WRITE} | 1: begin; write(0, 1); unknown | 3: {READ_ONE}"),
    "doomed": transactions(f"1: begin; write(0, 1) | 2: {WRITE} | 3: {READ_ONE} | 1: abort"),
}


@pytest.mark.parametrize("name", UNCOMMITTED_TWINS)
def test_a_write_that_never_commits_rings_no_alarm(name):
    system = build_system(UNCOMMITTED_TWINS[name])
    assert not find_decided(system)
    assert not find_decided(monitor(system).system)

    numbers = range(len(system.properties))
    released = add_monitors(system, numbers, generation=Generation.RELEASE_C78C0539)
    assert find_decided(released.system)


def test_a_guarantee_of_one_register_is_not_checked_key_by_key():
    script = "1: begin h.put(true, true); end h.put"
    assert monitor(build_system(Case("kv<bool, bool>", "sequential(h)", script))) is None


@pytest.mark.parametrize(
    "members",
    [
        "action a { h.begin; h.commit }",
        "process a { h.begin }\nprocess b { h[self].commit }",
        "process { h[P.1].begin; h[P.1].commit }",
    ],
    ids=["no process", "two processes", "another node"],
)
def test_a_session_without_a_thread_of_its_own_is_not_sequential(members):
    text = (
        f"history h: transactions<bool, bool>\nrole P[2] {{ {members} }}\nguarantee serializable(h)"
    )
    system = system_of(text)
    assert not is_sequential(system, system.observers[0])


def test_a_predicate_read_has_no_monitor():
    assert monitor(build_system(transactions("1: begin; read_where(0, 0, 1..2); commit"))) is None


def test_real_time_order_forbids_early_events():
    def has_early_events(level):
        system = monitor(
            system_of(write_sessions("h.read(true, 0)", level=level)), false_alarms=1
        ).system
        return bool(Purpose.EARLY.select(system.variables))

    assert has_early_events("serializable")
    assert not has_early_events("strict_serializable")


def test_only_built_in_objects_and_isolation_levels_have_monitors():
    (observer,) = build_system(transactions(f"1: {WRITE}")).observers
    assert _list_supporting_classes(observer)

    user_defined = replace(observer.history, definition=object())
    assert not _list_supporting_classes(replace(observer, history=user_defined))
    durability = replace(observer.promise, guarantee="durability")
    assert not _list_supporting_classes(replace(observer, promise=durability))
