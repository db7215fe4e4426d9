"""A loop keeps symmetry if its iterations commute, although they share a flag or an observer."""

from random import Random

import pytest

from dsmc import Options, load
from dsmc.base.frozen import replace
from dsmc.base.transaction_shape import Shape
from dsmc.checker.api import check
from dsmc.ir.history import SERIAL_ORDERS, WHOLE
from dsmc.reduce.monitors.outcomes import install_monitor
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.reduce.symmetry.transactions import is_named_by_shapes
from tests.support.automorphisms import assert_symmetric
from tests.support.common import is_many_profile, system_of, words
from tests.support.generator.shapes.transactions import write_fanouts


def list_symmetric(system):
    """Return the names of the symmetric types, after checking that they are."""
    assert_symmetric(system, 2_000)
    return [of.name for of in symmetry(system).group]


# ---------------------------------------------------------------- flags

FLAGS = """symbols S[2]
var marked: set<S>; var flags: map<bool, bool>; var level: 0..2; var seen: set<S>
action mark(k in S) {{ marked += k }}
action run(b in bool) {{ for k in S {{ {} }} }}
"""


@pytest.mark.parametrize(
    "body",
    [
        "if k in marked and not flags[false] { flags[b] := true }",
        "if k in marked and level == 0 { level := 1 }; if k in seen { level := 1 }",
    ],
)
def test_a_flag_may_be_read_to_decide_whether_to_set_it(body):
    assert list_symmetric(system_of(FLAGS.format(body))) == ["S"]


ORDERED_FLAGS = {
    "other effect": "if k in marked and level == 0 { level := 1; seen += k }",
    "else": "if level == 0 { level := 1 } else { seen += k }",
    "two values": "if k in marked and level == 0 { level := 1 }; if level == 0 { level := 2 }",
    "varying value": "if level == 0 { level := if k in marked then 1 else 2 }",
    "varying place": "if not flags[false] and not flags[true] { flags[k in marked] := true }",
    "range error": "if k in marked or [true][level] { level := 1 }",
}


@pytest.mark.parametrize("name", ORDERED_FLAGS)
def test_any_other_use_of_a_flag_depends_on_the_order(name):
    assert symmetry(system_of(FLAGS.format(ORDERED_FLAGS[name]))).group == ()


# ---------------------------------------------------------------- the accesses of transactions

STORE = """symbols S[2]
history tx: transactions<S, 0..2> = 0
var rows: map<S, 0..2>; var chosen: set<S>
action choose_key(k in S) when chosen == {{}} {{ chosen += k }}
role Client {{
  stable done: bool = false
  action run when not done and chosen != {{}} {{
    done := true
    tx.begin
    atomic {{ for k in S {{ {loop} }} }}
    tx.commit
  }}
}}
faults {{ restart Client at most 1 }}
guarantee {guarantee}
"""
WRITE = "tx.write(k, if k in chosen then 1 else 2); rows[k] := 1"
READ = "tx.read(k, if k in chosen then 1 else 0)"
ATOMICITY = "atomicity(tx, rows)"


def build_store(loop, guarantee):
    return system_of(STORE.format(loop=loop, guarantee=guarantee))


@pytest.mark.parametrize(
    ("loop", "guarantee"),
    [
        (WRITE, ATOMICITY),
        (WRITE, "durability(tx, rows)"),
        (f"{READ}; {WRITE}", "no_uncommitted_read(tx)"),
    ],
)
def test_accesses_to_different_keys_commute(loop, guarantee):
    assert list_symmetric(build_store(loop, guarantee)) == ["S"]


def test_only_the_monitor_of_effects_ignores_the_order_of_writes():
    system = build_store(WRITE, "serializable_effects(tx, rows)")
    assert list_symmetric(system) == []
    (observer,) = system.observers
    assert list_symmetric(install_monitor(system, observer, (SERIAL_ORDERS,))) == ["S"]


def test_only_the_monitor_of_isolation_ignores_the_order_of_reads():
    text = STORE.format(loop=READ, guarantee="serializable(tx)").replace("Client {", "Client[2] {")
    system = system_of(text)
    assert list_symmetric(system) == ["Client"]
    monitored = add_monitors(system, range(len(system.properties)))
    assert list_symmetric(monitored.system) == ["Client", "S"]


ORDERED_ACCESSES = {
    "one key": "for c in chosen { tx.write(c, if k == c then 1 else 2) }",
    "two clients": "if k in chosen { tx.write(k, 1) } else { tx[(self, 1)].write(k, 1) }",
    "varying client": "tx[(self, if k in chosen then 0 else 1)].write(k, 1)",
    "shared value": "tx.write(k, count(j for j in S if rows[j] == 1)); rows[k] := 1",
    "abort": "tx.write(k, 1); if k in chosen { tx.abort; tx.begin }",
}


@pytest.mark.parametrize("name", ORDERED_ACCESSES)
def test_other_events_depend_on_the_order(name):
    assert symmetry(build_store(ORDERED_ACCESSES[name], ATOMICITY)).group == ()


def make_shape(node, *keys):
    return Shape(node, session=0, number=0, site=7, keys=keys)


@pytest.mark.parametrize(
    ("shapes", "is_named"),
    [
        ([], False),
        ([make_shape("Client", "S.1", "S.2")], False),
        ([make_shape("Client", "S.1", "S.1", "S.2", "S.2")], False),
        ([make_shape("Client", "S.1", "S.1", "S.2")], True),
        ([make_shape("Client", "S.1", "S.2"), make_shape("Client", "S.2")], True),
        ([make_shape("S.1", "S.1", "S.2")], True),
    ],
)
def test_a_shape_that_writes_every_key_names_none(shapes, is_named):
    (observer,) = build_store(WRITE, ATOMICITY).observers
    promise = replace(observer.promise, words=(WHOLE,), shapes=frozenset(shapes))
    seeker = replace(observer, promise=promise)
    key_type, _ = observer.history.get_row_types()
    assert is_named_by_shapes(key_type, seeker) == is_named


def test_a_shape_names_the_parts_of_its_keys():
    text = """role S[2] { }
    history tx: transactions<(S, bool), 0..1>
    role Client { process { tx.begin; pick s in S; tx.write((s, true), 1); tx.commit } }
    guarantee serializable(tx)"""
    system = system_of(text)
    (observer,) = system.observers
    shapes = frozenset({make_shape("Client", "(S.1, true)")})
    seeker = replace(observer, promise=replace(observer.promise, shapes=shapes))
    shards, _ = system.roles
    assert is_named_by_shapes(shards, seeker)


@pytest.mark.parametrize("seed", range(2_000 if is_many_profile() else 2))
def test_random_fanouts_keep_their_verdicts(spec, seed):
    (job,) = load(spec(write_fanouts(Random(seed))))
    plain, reduced = (
        check(job, Options(reductions=reductions, threads=1, minimise=False))
        for reductions in (NO_REDUCTIONS, Reductions(after=0))
    )
    assert words(reduced) == words(plain)


def test_abandoned_transactions_are_forgotten_in_any_order(lowered):
    """The loop overwrites a transaction and its reader, and forgetting the first decides the second."""
    text = """symbols S[3]
history tx: transactions<S, 0..2> = 0
var rows: map<S, 0..2>
var phase: 0..4
var third: option<S> = none
role Client {
  action first(a in S, b in S, c in S) when phase == 0 and a != b and b != c and a != c {
    phase := 1; third := some(c)
    tx.begin; tx.write(a, 1); tx.unknown
    tx.begin; tx.read(a, 1); tx.write(b, 1); tx.unknown
    tx.begin; tx.write(c, 2)
  }
  action rest when phase == 2 { phase := 3; for k in S { tx.write(k, 2); rows[k] := 2 } }
  action fin when phase == 3 { phase := 4; tx.commit }
}
role Store {
  action show when phase == 1 { phase := 2; tx.recover([third?: 2]) }
  action all_ when phase == 4 { tx.recover(rows) }
}
guarantee atomicity(tx)
"""
    assert list_symmetric(lowered(text)) == ["S"]
