"""Laws that need no interpreter: what must stay the same when a spec is rewritten.

The verdicts of the rewritten spec come from the ordinary checker, with every reduction applied at once.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from dsmc.base.diagnostics import Mistakes
from dsmc.ir import system as y
from dsmc.ir import types as t
from tests.support.common import TooLarge
from tests.support.meaning import rewrites
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.outcome import (
    Difference,
    Outcome,
    compare_graphs,
    describe_error,
    describe_rejection,
    find_excess,
)
from tests.support.meaning.rules import map_valuations
from tests.support.meaning.sample import open_text

#: A further fault multiplies the states.
_GROWTH = 4


class Subject(Lowered):
    def __init__(self, text, max_states):
        self.text = text
        with open_text(text) as sample:
            super().__init__(sample.load(), max_states)


def _list_verdicts(pairs):
    """An assertion is named after its line, which may change. A search may end before a range error."""
    named = ((re.sub(r"^assert_line_.*", "assert", name), word) for name, word in pairs)
    return Counter(
        (name, word)
        for name, word in named
        if not name.startswith(rewrites.PREFIX) and name != "no_range_error"
    )


def _compare_verdicts(expected, found):
    expected, found = _list_verdicts(expected), _list_verdicts(found)
    if expected != found:
        lost, new = sorted(expected - found), sorted(found - expected)
        words = " and ".join(sorted({word for _, word in new})) or "nothing"
        yield Difference(f"a verdict became {words}", f"{lost} became {new}")


def _keep_verdicts(old, new):
    return _compare_verdicts(old.verdicts.items(), new.check_reduced())


def _keep_behaviour(old, new):
    yield from _keep_verdicts(old, new)
    yield from compare_graphs({"the spec": old.graph, "the rewritten spec": new.graph})


def _keep_verdicts_by_any_name(old, new):
    expected = Counter(word for _, word in _list_verdicts(old.verdicts.items()).elements())
    results = new.check_reduced()
    found = Counter(word for _, word in results)
    if expected - found:
        yield Difference("a verdict is missing", f"{old.verdicts} became {results}")


def _keep_runs(old, new):
    for part in ("initial", "reachable", "steps"):
        if difference := find_excess("the spec", old.graph, new.graph, part):
            yield difference
            return
    yield from _keep_findings(old, new, object)


def _keep_findings(old, new, kinds):
    """A counterexample or witness of the spec is one of the rewritten spec."""
    names = {prop.name for prop in old.system.properties if isinstance(prop, kinds)}
    verdicts = old.verdicts.items()
    runs = [(n, word) for n, word in verdicts if n in names and word in ("violated", "reachable")]
    if lost := _list_verdicts(runs) - _list_verdicts(new.check_reduced()):
        yield Difference("a run is no longer found", str(sorted(lost)))


def _has_threads(of):
    pairs = (part.items for part in t.inside(of) if isinstance(part, t.Tuple))
    return any(isinstance(items[0], t.NodeId) for items in pairs)


def _project(old, new, omitted=(".at", ".finished")):
    """Return both graphs with the original variables, except those that hold numbers of threads."""
    names = {name for valuation in old.graph.initial for name, _ in valuation}
    threaded = (v.short_name for v in old.system.variables if _has_threads(v.type))
    ends = (*omitted, *(f".{name}" for name in threaded))
    kept = {name for name in names if not f".{name}".endswith(ends)}

    def project(valuation):
        return frozenset(entry for entry in valuation if entry[0] in kept)

    return map_valuations(old.graph, project), map_valuations(new.graph, project)


def _keep_behaviour_but_thread_numbers(old, new):
    """An action or a handler that waits is a thread, and threads are numbered in the order of their code."""
    yield from _keep_verdicts(old, new)
    before, after = old.graph, new.graph
    if any(_has_threads(variable.type) for variable in old.system.variables):
        before, after = _project(old, new, omitted=())
    yield from compare_graphs({"the spec": before, "the rewritten spec": after})


def _keep_valuations(old, new):
    graphs = dict(zip(("the spec", "the rewritten spec"), _project(old, new), strict=True))
    return compare_graphs(graphs, ("reachable",))


def _keep_states(old, new):
    """A thread shows the states between its statements, so only properties of states keep their runs."""
    if difference := find_excess("the spec", *_project(old, new), "reachable"):
        yield difference
    else:
        yield from _keep_findings(old, new, (y.Invariant, y.Reachable, y.Assertion))


@dataclass(frozen=True)
class Law:
    """`rewrite` changes a subject's text, and `compare` yields what differs between two subjects.

    If `may_reject`, an error is a valid answer to the rewritten spec. It does not count as agreement.
    """

    name: str
    rewrite: Callable
    compare: Callable
    may_reject: bool = False


def _on_text(rewrite):
    return lambda subject, rng: rewrite(subject.text, rng)


def _name_like_generated(subject, rng):
    return rewrites.name_property_like_generated(subject.text, rng, subject.verdicts)


def _select_each(old, _):
    verdicts = old.verdicts
    for name in sorted(verdicts.keys() - {"no_range_error"})[:2]:
        found = [result for result in old.check_reduced((name,)) if result[0] == name]
        yield from _compare_verdicts([(name, verdicts[name])], found)


LAWS = (
    Law("add a property", _on_text(rewrites.add_property), _keep_verdicts, may_reject=True),
    Law("select a property", lambda subject, _: subject.text, _select_each),
    Law("allow more faults", _on_text(rewrites.allow_more_faults), _keep_runs, may_reject=True),
    Law("reverse parameters", _on_text(rewrites.reverse_parameters), _keep_behaviour),
    Law(
        "shuffle declarations",
        _on_text(rewrites.shuffle_declarations),
        _keep_behaviour_but_thread_numbers,
    ),
    Law("rename locals", _on_text(rewrites.rename_locals), _keep_behaviour, may_reject=True),
    Law(
        "reuse a generated name", _name_like_generated, _keep_verdicts_by_any_name, may_reject=True
    ),
    Law("skip before jumps", _on_text(rewrites.skip_before_jumps), _keep_valuations),
    Law("move a statement", _on_text(rewrites.move_statement), _keep_valuations, may_reject=True),
    Law("make a handler wait", _on_text(rewrites.make_handler_wait), _keep_states, may_reject=True),
)


def apply_laws(text, laws, seed, max_states):
    """Yield each law that finds a place in a text, with its outcome. A seed fixes the places."""
    try:
        old = Subject(text, max_states)
        if old.graph and old.has_range_error:
            return  # which runs a range error cuts off depends on the order of the search
    except (Mistakes, TooLarge):
        return
    except Exception as error:  # noqa: BLE001 - reported as a difference
        yield laws[0], Outcome((describe_error("dsmc", error),))
        return
    for law in laws:
        if rewritten := law.rewrite(old, Random(f"{law.name} {seed}")):
            yield law, _apply(law, old, rewritten)


def _apply(law, old, text):
    try:
        new = old if text == old.text else Subject(text, _GROWTH * old.max_states)
        if new.graph and new.has_range_error and law.compare in (_keep_runs, _keep_states):
            return Outcome(skipped="the added runs have a range error")
        differences = tuple(law.compare(old, new))
    except Mistakes as mistakes:
        if law.may_reject:
            return Outcome(skipped=describe_rejection(mistakes))
        differences = (Difference("rejected", describe_rejection(mistakes)),)
    except TooLarge:
        return Outcome(skipped="too large for dsmc")
    except Exception as error:  # noqa: BLE001 - reported as a difference
        differences = (describe_error("dsmc", error),)
    changes = (line for line in text.splitlines() if line not in old.text.splitlines())
    after = "".join(f"\n    after writing: {line.strip()}" for line in changes if line.strip())
    return Outcome(
        tuple(Difference(f"{law.name}: {d.kind}", d.detail + after) for d in differences)
    )
