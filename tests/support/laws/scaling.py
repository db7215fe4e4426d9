"""The law that a run which is scaled up to more nodes agrees with the plain check of that instance."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.backends.accelerated.wide import build_machine
from dsmc.frontend.syntax import ast
from dsmc.ir.system import NoError, Scenario
from dsmc.traces.scaling import scale_up
from tests.support.laws.law import Law, confirm, differ, skip
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import edit_text, find_nodes, replace_node

_WORK = 0.2


def add_node(subject, rng):
    """The hunt may find nothing, but never another verdict, or a run shorter than the shortest."""
    counts = [role.count for role in find_nodes(subject.syntax, ast.Role) if role.count]
    if not counts:
        return
    results = (r for r in subject.report.results if not isinstance(r.prop, NoError | Scenario))
    traced = {result.name: result for result in results if result.trace}
    if not traced:
        return
    count = rng.choice(counts)
    text = edit_text(subject.text, [replace_node(count, f"({count.span.text}) + 1")])
    try:
        larger = subject.check(text)
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    machine = build_machine(larger.system)
    for number, prop in enumerate(larger.system.properties):
        small = traced.get(prop.name)
        if small and (run := scale_up(machine, number, small.trace, _WORK)):
            plain = larger.result(prop.name)
            yield confirm(small.verdict.value, plain.verdict.value, prop.name)
            if run.start is None and plain.shortest and run.length < (plain.steps or 0):
                yield differ("a run is shorter than the shortest", prop.name)


LAWS = (
    Law(
        "scaling",
        "A run that is scaled up to more nodes agrees with a check of that instance.",
        add_node,
        max_skipped=0.5,
        rate=0.2,
    ),
)
