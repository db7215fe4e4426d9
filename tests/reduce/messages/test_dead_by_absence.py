"""Messages and values are dead by absence only if no step can bring back the message that they wait for."""

from contextlib import suppress
from functools import partial

import pytest

from dsmc import Options, load
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.explanations.advice.refusals import list_declined
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run.reduced.leftovers import keep_if_it_pays
from dsmc.engine.sampling import list_nearest, sample_successors
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import NETWORK
from dsmc.reduce.interface import Expand, Stepwise
from dsmc.reduce.plan import Generation, Reductions
from dsmc.reduce.protocol.leftovers import Leftovers
from dsmc.reduce.protocol.passes import can_have_leftovers
from tests.support.common import TooLarge, is_many_profile, system_of
from tests.support.generator import generate
from tests.support.generator.properties import SAFETY_MIXES
from tests.support.hunts import run_at_once
from tests.support.rewritten import (
    PROTOCOL,
    compare,
    compare_shape,
    get_rewriting,
    observations,
    reduce_whole,
)

MESSAGES = replace(PROTOCOL, sorting=0.0, local_steps=False)
VALUES = replace(MESSAGES, dead_values=True)

UNLOCK = "on Unlock from c { if holder == some(c) { RELEASE } }"


def locking(client="", server="", rest="", *, clients=1, is_open="true", unlock=UNLOCK):
    """A client asks for a lock once. Its `Unlock` may overtake its `Lock`, or come too late."""
    return f"""spec locking
enum Phase {{ idle, asking, done }}
message Lock
message Grant(v: 1..2)
message Unlock
message Hand
var expired: bool = false
var has_quit: bool = false
role C[{clients}] {{
  var phase: Phase = idle
  var seen: 0..2 = 0
  stable spent: bool = false
  on start {{ phase := asking; send Lock to S.1 }}
  on Grant(v) when phase == asking {{ seen := max(seen, v) }}
  timeout quit when phase == asking {{
    phase := done; has_quit := true
    if seen < 2 {{ send Unlock to S.1 }}
  }}
  {client}
}}
role S {{
  var holder: option<C> = none
  stable unlocked: bool = false
  on Lock from c when {is_open} {{
    if holder == none {{ holder := some(c); pick v in 1..2; reply Grant(v) }}
  }}
  {unlock.replace("RELEASE", "holder := none; unlocked := true")}
  timeout expire when holder != none and not unlocked {{ holder := none; expired := true }}
  {server}
}}
reachable released {{ S.1.unlocked }}
reachable released_late {{ S.1.unlocked and expired }}
{rest}
"""


def once(condition, code):
    return f"action extra when not spent and {condition} {{ spent := true; {code} }}"


def list_leftovers(part):
    """Return the kinds of message and the variables that the pass discards."""
    names = set()
    for record in part.applied:
        if record.discards_leftovers and isinstance(record.lift, Expand):
            names.update(record.lift.rewriting.dead)
        elif record.discards_leftovers and isinstance(record.lift, Stepwise):
            names.update(record.lift.forgotten)
    return names


def reduce_and_compare(text, reductions=MESSAGES):
    """Assert that the reduced system has just the behaviours of the spec, and return its leftovers."""
    system = system_of(text)
    part = reduce_whole(system, reductions)
    counts = compare(system, reductions, part=part)
    assert counts["compared"]
    assert counts["inexact"] + counts["unreplayed"] + counts["spurious"] == 0
    return list_leftovers(part)


FIFO = "network fifo\n"
AT_REST = "quiescent free { S.1.holder == none }"
AFTER_QUIT = "has_quit"
ASKS_AGAIN = once("phase == done and expired", "send Lock to S.1")
HELPER = f"""role H {{
  stable spent: bool = false
  {once(f"{AFTER_QUIT} and expired", "send Hand to S.1")}
}}"""

#: In most of these an `Unlock` still matters at a time when its client does not hold the lock.
DEAD = {
    "once": locking(),
    "two clients": locking(clients=2),
    "quiescent": locking(rest=AT_REST),
    "fifo": locking(rest=FIFO + AT_REST),
    "lock in flight": locking(is_open=AFTER_QUIT),
    "lock in the queue": locking(is_open=AFTER_QUIT, rest=FIFO),
    "duplicate": locking(rest="faults { duplicate at most 1 }"),
    "asks again": locking(ASKS_AGAIN),
    "restart": locking(
        "on restart { if expired { send Lock to S.1 } }", rest="faults { restart C at most 1 }"
    ),
    "second sender": locking(server="on Hand { holder := some(C.1) }", rest=HELPER),
}
ALIVE = {
    "lent": locking(server=f"action lend when {AFTER_QUIT} and expired {{ holder := some(C.1) }}"),
    "live reply": locking(
        "on Hand { spent := not spent }",
        unlock="on Unlock from c { if holder == some(c) { RELEASE } else { reply Hand } }",
        rest=AT_REST,  # otherwise `Hand` could be received without being sent
    ),
    "blocked queue": locking(
        once("phase == done", "send Hand to S.1"),
        server="on Hand { unlocked := true }",
        unlock="on Unlock from c when holder == some(c) { RELEASE }",
        rest=FIFO + AT_REST,
    ),
}


@pytest.mark.not_in_ci(but=["asks again", "lock in flight", "lock in the queue"])
@pytest.mark.parametrize("name", DEAD)
def test_an_unlock_is_dead_once_no_lock_can_come(name):
    assert "Unlock" in reduce_and_compare(DEAD[name])


@pytest.mark.parametrize("name", ALIVE)
def test_an_unlock_that_may_matter_stays(name):
    assert "Unlock" not in reduce_and_compare(ALIVE[name])


def test_the_step_that_only_removes_the_last_lock_discards_the_unlock():
    refusal = "on Lock when expired { }"
    text = locking(server=refusal, is_open="not expired", clients=2)
    machine = PythonMachine(reduce_whole(system_of(text), MESSAGES).system)

    initial, _ = machine.initial()
    states = list_nearest(initial, partial(sample_successors, machine), enough=6_000)
    waiting = [values for values in map(machine.decode, states) if values[f"{NETWORK}.Unlock"]]
    assert waiting
    for values in waiting:
        is_free = values["S.holder"] == t.default(machine.system.variable("S.holder").type)
        assert values[f"{NETWORK}.Lock"] or not is_free


def test_a_value_is_dead_once_its_users_are_disabled():
    assert "C.seen" in reduce_and_compare(locking(), VALUES)


COPIED = "ghost copy: 0..2 = 0\nreachable copied { copy == 2 }"
PEEKS = "action peek(c in C) when phase == asking { copy := if c.phase == done then c.seen else 0 }"
#: A range error for `seen == 2`, but only after the client has quit.
FAILS = "(has_quit and [true, false][seen])"
FLIPS = "fair action flip when phase == done { pick v in 1..2; seen := v }"
USED = {
    "property": locking(rest="reachable saw { C.1.phase == done and C.1.seen == 2 }"),
    "later step": locking("action tell when phase == done { copy := seen }", rest=COPIED),
    "message": locking(
        once("phase == done", "send Tell(seen) to S.1"),
        server="on Tell(v) { copy := v }",
        rest=f"message Tell(v: 0..2)\n{COPIED}",
    ),
    "another node": locking(PEEKS, rest=COPIED, clients=2),
    "guard": locking(
        f"action odd(b in bool) when b == {FAILS} and phase == asking {{ spent := true }}"
    ).replace("on start", "action open when phase == idle"),
    "parameter": locking(
        f"action odd(b in {{{FAILS}}}) when phase == asking {{ spent := b }}"
    ).replace("on start", "action open when phase == idle"),
    "only change": locking(FLIPS, rest="quiescent busy { false }"),
}


@pytest.mark.parametrize("name", USED)
def test_a_value_that_may_be_used_stays(name):
    reduce_and_compare(USED[name], VALUES)


def test_a_variable_whose_default_names_a_node_stays():
    befriend = """var friend: C = self
action swap(c in C) when phase == asking and friend != c { friend := c }"""
    leftovers = list_leftovers(reduce_whole(system_of(locking(befriend, clients=2)), VALUES))
    assert "C.seen" in leftovers
    assert "C.friend" not in leftovers


def test_the_analysis_is_not_combined_with_rounds():
    part = reduce_whole(system_of(locking()), PROTOCOL)
    assert can_have_leftovers(part, MESSAGES)

    (record,) = part.applied
    in_rounds = replace(record, lift=Expand(replace(record.lift.rewriting, clocks=())))
    assert not can_have_leftovers(replace(part, applied=(in_rounds,)), MESSAGES)


def test_the_other_reductions_limit_what_is_found():
    rewriting = get_rewriting(reduce_whole(system_of(locking()), PROTOCOL))

    def find(**changes):
        leftovers = Leftovers(replace(rewriting, **changes))
        kinds = {route.kind for route in leftovers.find_dead_messages()}
        return kinds | {variable.name for variable in leftovers.find_dead_values(())}

    assert {"Unlock", "C.seen"} <= find()
    assert "Unlock" not in find(rejections=("Lock",))
    assert "Unlock" not in find(collections=frozenset({"S.holder"}))
    assert "Unlock" not in find(postponed=frozenset(Leftovers(rewriting).network.routes))
    assert "C.seen" not in find(relied_on=frozenset({"C.seen"}))


def test_a_quorum_says_what_it_postpones_and_reads():
    system = system_of("""spec votes
message Vote(round: 0..1)
role Voter[2] { on start { send Vote(0) to Leader.1 } }
role Leader {
  var round: 0..1 = 0
  on all of Vote(r) from Voter when r == round and round == 0 { round := 1 }
}
reachable elected { Leader.1.round == 1 }
""")
    rewriting = get_rewriting(reduce_whole(system, PROTOCOL))
    assert [route.kind for route in rewriting.postponed] == ["Vote"]
    assert "Leader.round" in rewriting.relied_on


def test_the_analysis_waits_for_a_long_search_and_spares_old_checkpoints():
    system = system_of(locking())
    assert reduce_whole(system, MESSAGES).discards_leftovers
    assert not reduce_whole(system, Reductions()).discards_leftovers
    released = MESSAGES.revert(Generation.RELEASE_C78C0539)
    assert not reduce_whole(system, released).discards_leftovers


def test_saturation_starts_from_the_system_without_the_pass():
    retries = "timeout retry when phase == asking { send Lock to S.1 }"
    system = system_of(locking(retries))
    unsaturated = replace(MESSAGES, saturation=True)
    assert reduce_whole(system, unsaturated).discards_leftovers

    part = reduce_whole(system, replace(unsaturated, saturating=0))
    assert f"{NETWORK}.Lock" in part.hints.facts
    assert not part.discards_leftovers


def test_a_condition_that_no_reachable_state_meets_does_not_pay():
    useful = reduce_whole(system_of(locking()), MESSAGES)
    assert keep_if_it_pays(useful) is useful

    useless = reduce_whole(system_of(locking(is_open="expired")), MESSAGES)
    assert useless.discards_leftovers
    assert not keep_if_it_pays(useless).discards_leftovers


WALL_CLOCK = """const END = 1_000_000_000_000
var wall: 0..END = 0
action advance(ms in 1..END) when wall + ms <= END { wall += ms }
invariant forward { wall + 1 != 0 or S.1.unlocked }"""


def test_a_choice_that_is_too_wide_for_the_sample_is_no_error(spec, monkeypatch):
    """The walks that judge the pass enumerate choices, which a symbolic search never does."""
    run_at_once(monkeypatch, SideWorkKind.REDUCTIONS)
    monkeypatch.setattr("dsmc.checker.plan.escalation.LEFTOVERS_STATES", 0)
    text = locking(clients=3, rest=f"{AT_REST}\n{WALL_CLOCK}")
    (job,) = load(spec(text))
    reductions = replace(MESSAGES, after=0, sorting=1e-9)
    options = Options(threads=1, hunt=False, minimise=False, reductions=reductions)
    report = check(job, options, on_smaller=None)
    assert report.result("forward").word == "holds"


@pytest.mark.parametrize("sorting", [0.0, 1e-9], ids=["at once", "in a pause"])
def test_a_discarded_message_is_not_reported_as_declined(spec, monkeypatch, sorting):
    run_at_once(monkeypatch, SideWorkKind.REDUCTIONS)
    monkeypatch.setattr("dsmc.checker.plan.escalation.LEFTOVERS_STATES", 0)
    (job,) = load(spec(locking(clients=3, rest=AT_REST)))
    reductions = replace(MESSAGES, after=0, sorting=sorting)
    options = Options(threads=1, hunt=False, minimise=False, reductions=reductions)
    report = check(job, options, on_smaller=None)

    discarding = [entry for entry in report.attempts if "Unlock" in entry.leftover_messages]
    assert discarding
    assert "`Unlock`" not in str([entry.declined for entry in discarding])
    reasons = str([declined.reason for declined in list_declined(report)])
    assert "`Lock`" in reasons
    assert "`Unlock`" not in reasons


def compare_unreset_values(spec):
    """Assert that the pass changes no value, other than those that it resets. Return whether it applies."""
    part = reduce_whole(spec.system, VALUES)
    if not part.discards_leftovers:
        return False
    plain = part.without_leftovers_pass().system
    ignored = {*plain.channels, *list_leftovers(part)}
    kept = [variable.name for variable in plain.variables if variable.name not in ignored]
    names = dict.fromkeys((y.Invariant, y.Quiescent, y.NoDeadlock), kept)

    expected, _ = observations(PythonMachine(plain), names, limit=6_000)
    found, _ = observations(PythonMachine(part.system), names, limit=6_000)
    assert expected <= found, spec.text
    return True


@pytest.mark.parametrize("batch", range(200 if is_many_profile() else 1))
def test_random_protocols(batch):
    applied = 0
    for seed in range(4 * batch, 4 * batch + 4):
        compare_shape(seed, "leftovers", sorting=0.0, dead_values=seed % 2 == 0)
        with suppress(TooLarge):
            applied += compare_unreset_values(generate(seed, ("leftovers",), SAFETY_MIXES))
    assert batch or applied


def test_a_sweep_hides_no_local_of_its_step(lowered):
    """The condition of the sweep and the server's step both have a local for a thread."""
    text = """import "std/rpc.dsm"
    use rpc: RemoteCall<Holder, Store, 1..2, 0..2> { const SLOW_TIMEOUTS = -1 }
    message Copy(n: 1..2)
    message Copied(n: 1..2)
    role Holder { buffered got: option<0..2> = none; process { got := rpc.call(Store.1, 1) } }
    role Store { on rpc.serve(_, request) { receive { Copied(== request) {} }; return 0 } }
    role Backup { on Copy(n) { reply Copied(n) } }
    quiescent answered { Holder.got != none }"""
    assert list_leftovers(reduce_whole(lowered(text), replace(Reductions(), sorting=0.0)))


def test_a_reset_hides_no_local_of_its_step(lowered):
    """The reset repeats the guard, whose bound name the body gives to a local."""
    text = """component Via { callback back(v: 0..2); proc go(v: 0..2) {} }
    component Sum { shared var total: 0..2; joint total; atomic proc add(v: 0..2) {} }
    use left: Sum
    message Vote(v: 0..2)
    role A {
      use via: Via
      on via.back(w) {}
      action act(w in 1..2 where w != x) when exists v in 1..2: v > x {
        left.add(w); y := y mod 3; via.go([v for v in [0, 1]][x])
      }
      stable x: 0..2 = 0
      var y: 0..2 = 0
    }
    role B { process { send Vote(2) to A.1 } }
    faults { restart B at most 1 }"""
    assert list_leftovers(reduce_whole(lowered(text), replace(Reductions(), sorting=0.0)))
