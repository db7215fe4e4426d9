"""The dependency monitor, with its events merged into earlier steps, against the observer."""

from collections import Counter
from itertools import count
from random import Random

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import check, load
from dsmc.checker.options import Options
from dsmc.ir.names import EARLY
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.monitors.rewrite import add_monitors
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions, at_once
from tests.support.common import ROOT, is_many_profile, system_of
from tests.support.generator.shapes.transactions import write_late_commits
from tests.support.monitors import find_decided
from tests.support.specs.transactions import write_sessions

MERGED = replace(NO_REDUCTIONS, monitors=True, local_steps=True)


def compare(text, false_alarms):
    """Assert that the monitor misses no violation, and return what it did."""
    system = system_of(text)
    names, name = list_names(system.properties), system.observers[0].properties[0]
    goal = Goal(names, names, MERGED, false_alarms=(name,) * false_alarms)
    (part,) = reduce_system(system, goal)
    if not any(variable.name.endswith(EARLY) for variable in part.system.variables):
        return "declined"
    expected, found = find_decided(system), find_decided(part.system)
    assert expected <= found <= expected | {name}, text
    return "violated" if name in expected else "false alarm" if name in found else "proved"


def test_random_protocols(record_property):
    counts, wanted = Counter(), 300 if is_many_profile() else 10
    for seed in count():
        counts[compare(write_late_commits(Random(seed)), 1 + seed % 2)] += 1
        if counts.total() - counts["declined"] >= wanted:
            break
    assert min(counts["proved"], counts["violated"]) >= wanted // 5, counts
    record_property("counts", dict(counts))


@pytest.mark.parametrize(
    ("transactions", "outcome"),
    [
        (("h.write(true, 1)", "h.read(true, 1)"), "proved"),
        (("h.write(true, 1)", "h.read(true, 0)"), "violated"),
        (("h.write(true, 1); h.write(true, 2)", "h.read(true, 1)"), "violated"),
        (("h.write(true, 1); h.abort; h.begin", "h.read(true, 1)"), "violated"),
        (("h.write(true, 1); h.abort; h.begin; h.write(true, 1)", "h.read(true, 1)"), "proved"),
        (("h.write(true, 1)", "h.write(true, 1)"), "false alarm"),
        (("h.read(true, 0)",) * 4, "false alarm"),
    ],
)
def test_one_session(transactions, outcome):
    assert compare(write_sessions(*transactions), 2) == outcome


@pytest.mark.parametrize(
    ("level", "reads", "outcome"),
    [
        ("read_atomic", "h.read(true, 1); h.read(false, 0)", "violated"),
        ("read_atomic", "h.read(true, 0); h.read(false, 0); h.write(true, 2)", "proved"),
        ("snapshot_isolation", "h.read(true, 0); h.read(false, 0); h.write(true, 2)", "violated"),
        ("serializable", "h.read(true, 0); h.read(false, 0)", "proved"),
        ("strict_serializable", "h.read(true, 0); h.read(false, 0)", "violated"),
        ("strict_serializable", "h.read(true, 1); h.read(false, 1)", "proved"),
    ],
)
def test_a_transaction_that_begins_after_another_has_committed(level, reads, outcome):
    system = system_of(f"""spec two
history h: transactions<bool, 0..2> = 0
var done: bool = false
role Writer {{ process {{ h.begin; h.write(true, 1); h.write(false, 1); h.commit; done := true }} }}
role Reader {{ process {{ await done; h.begin; {reads}; h.commit }} }}
guarantee {level}(h)
""")
    name = system.observers[0].properties[0]
    number = [prop.name for prop in system.properties].index(name)
    monitored = add_monitors(system, range(len(system.properties)), [number]).system
    assert not monitored.observers
    assert (name in find_decided(system)) == (outcome == "violated")
    assert find_decided(monitored) == find_decided(system)


def test_a_read_does_not_overtake_the_write_of_another_thread_in_its_session():
    text = """spec shared_session
history h: transactions<bool, 0..1> = 0
var stage: 0..2 = 0
role Client {
  process w[2] {
    var k: 0..1 = 0
    if w == 0 { h.begin; stage := 1; h.read(true, 0); k := 1; await stage == 2; h.commit }
    else { await stage == 1; h[self].write(true, 1); stage := 2 }
  }
}
guarantee serializable(h)
"""
    assert "serializable" in find_decided(system_of(text))
    assert compare(text, 1) == "declined"
    apart = text.replace("h[self].write(true, 1)", "h.begin; h[(self, w)].write(true, 1)")
    assert compare(apart, 1) == "proved"


@pytest.mark.not_in_ci("false")
@pytest.mark.parametrize(("waits", "word"), [("true", "holds"), ("false", "violated")])
def test_percolator_needs_no_observer(spec, waits, word):
    text = (ROOT / "bench/designs/ladder/production/protocols/percolator.dsm").read_text()
    text = text.partition("\nmodel")[0].replace("READS_WAIT = true", f"READS_WAIT = {waits}")
    (job,) = load(spec(text))
    reductions = at_once(Reductions(nonblocking=False))
    report = check(job, Options(reductions=reductions, minimise=False))
    assert {r.word for r in report.results if r.name == "snapshot_isolation"} == {word}
    assert not any("full histories" in note for note in report.notes)
