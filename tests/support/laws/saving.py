"""The laws that what was saved fails again: a mismatch the same code, and a scenario the same design."""

from __future__ import annotations

import json

from dsmc import load
from dsmc.drive import tester
from dsmc.drive.activations import NOTHING_DRIVEN
from dsmc.drive.choose import Walker
from dsmc.drive.entries import Describer
from dsmc.drive.probes import Prober
from dsmc.drive.saved import SavedRun, describe_run, find_runs
from dsmc.engine.simulate import Plan
from dsmc.frontend.syntax import ast
from dsmc.traces.scenarios.export import export_scenario
from tests.support.declared import check
from tests.support.laws.components import list_instances, set_budget
from tests.support.laws.law import AGREES, Law, confirm, differ
from tests.support.laws.subject import PLAIN, get_verdict, identify
from tests.support.meaning.rewrites import edit_text, find_nodes, parse_text, replace_node

#: The keys of a step that are of no use in each case.
MISSING_KEYS = {
    "the same spec": (),
    "an edited spec": ("fingerprint",),
    "an earlier release": ("fingerprint", "operations", "faults"),
}


def drop_keys(steps, keys):
    return [{key: value for key, value in step.items() if key not in keys} for step in steps]


def _list_effects(run):
    return [run.first, *((step.target, step.events) for step in run.steps)]


def replay_mismatches(subject, rng, runs=4):
    """A replay takes the very run that was saved. So any code that failed in it fails again."""
    lines = [line for line in tester.list_faults(subject.job) if line.kind in tester.PERFORMABLE]
    program = tester._keep_faults(subject.job, lines)
    prober = Prober(program, [role.name for role in program.roles])
    walker = Walker(prober.program, Plan(runs, 12, rng.randrange(1000)))
    describer = Describer(walker.machine, prober.probes)
    for run, _ in walker.generate_runs(prober.probes, NOTHING_DRIVEN, runs):
        steps = json.loads(json.dumps(describe_run(describer, run, "").steps))
        for case, keys in MISSING_KEYS.items():
            found = find_runs(walker.cued, prober.probes, SavedRun("", drop_keys(steps, keys)))
            if _list_effects(run) in map(_list_effects, found):
                yield AGREES
            else:
                yield differ(f"the saved run is not replayed for {case}", json.dumps(steps))


def _remove_faults(subject):
    """Return the spec without fault lines, and with the budget 0 wherever a component has a number."""
    text = subject.text
    for use in sorted(list_instances(subject), key=lambda use: -use.span.start):
        if all(isinstance(constant.value, ast.Number) for constant in use.constants):
            text = set_budget(text, use, 0)
    blocks = find_nodes(parse_text(text), ast.Faults)
    declared = [block for block in blocks if block.span.text.startswith("faults")]
    return edit_text(text, [replace_node(block, "faults {}") for block in declared])


def recheck_scenario(subject, rng):
    """A saved counterexample still fails after its spec has lost its faults."""
    violations = [r for r in subject.report.results if r.trace and r.trace.verdict == "violated"]
    if not violations or subject.spec.files:
        return
    result = rng.choice(violations)
    path = subject.folder / "saved.dsm"
    path.write_text(export_scenario(subject.job, result.trace, "spec.dsm"), encoding="utf-8")
    subject.write(_remove_faults(subject))
    (job,) = load(path)
    yield confirm(get_verdict(check(job, PLAIN), identify(result.prop)), "violated", result.name)


LAWS = (
    Law(
        "saved-mismatch",
        "The replay of a saved mismatch takes the run that was saved.",
        replay_mismatches,
        rate=0.3,
    ),
    Law(
        "saved-scenario",
        "A saved counterexample still fails after its spec has lost its faults.",
        recheck_scenario,
        rate=0.3,
    ),
)
