"""The laws of the cap on identical messages, by which periodic traffic is decided."""

from __future__ import annotations

from collections import Counter
from itertools import groupby, islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, program_of
from dsmc.checker.plan.variants.periodic import is_provable_with_cap, may_cap
from dsmc.engine.judge import expand, is_within
from dsmc.engine.sampling import list_nearest
from dsmc.frontend.lower import lower
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.traces.runs.validate import Artefact
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import MAX_STATES, PLAIN, RANGE_ERROR, strip_model

CAP = 2
_STATES = 1_500
#: The cap adds states where few messages are sent.
_OPTIONS = replace(PLAIN, limits=replace(PLAIN.limits, states=8 * MAX_STATES))


def _find_program(subject):
    program = program_of(subject.job)
    is_timed = any(decl.delay for decl in program.messages)
    return program if is_timed and may_cap(program, lower(program)) else None


def _cap_channel(value, of):
    if isinstance(of, t.Map):
        return tuple(_cap_channel(one, of.value) for one in value)
    if isinstance(of, t.Bag):
        return tuple(one for one, count in Counter(value).items() for _ in range(min(count, CAP)))
    return tuple(one for _, same in groupby(value) for one in islice(same, CAP))


def follow_steps(subject, _):
    """From the capped image of a state, each action leads to the images of its targets.

    Where no entry is full, it leads nowhere else.
    """
    if not (program := _find_program(subject)):
        return
    real, capped = (PythonMachine(lower(replace(program, most_copies=n))) for n in (0, CAP))

    def cap(state):
        values = real.decode(state)
        for name in real.system.channels:
            values[name] = _cap_channel(values[name], real.system.variable(name).type)
        return capped.encode(values)

    def list_successors(state):
        return expand(real, state).successors if is_within(real, state) else []

    if set(map(cap, real.initial()[0])) != set(capped.initial()[0]):
        yield differ("other initial states", "")
    for state in list_nearest(real.initial()[0], list_successors, _STATES):
        wanted = {(s.action.name, s.target and cap(s.target)) for s in real.steps_from(state)}
        steps = capped.steps_from(cap(state))
        found = {(step.action.name, step.target) for step in steps}
        exact = {
            (step.action.name, step.target)
            for step in steps
            if all(event.kind != "takes merged" for event in step.events)
        }
        if wanted - found or exact - wanted:
            kind = "a step is missing" if wanted - found else "an unmarked step is not real"
            name, _ = min((wanted - found) or (exact - wanted), key=repr)
            yield differ(kind, f"{name} in {real.decode(state)}")
            return
    yield AGREES


def compare_verdicts_with_cap(subject, _):
    """What the capped program proves is true, and so is a lasso of it that takes from no full entry."""
    if not (program := _find_program(subject)):
        return
    plain = subject.verdicts
    if plain[RANGE_ERROR] != "holds":
        yield skip("the plain check is undecided")
        return
    for is_liveness in (False, True):
        names = {p.name for p in program.properties if is_provable_with_cap(p, is_liveness)}
        capped = replace(
            program.select_properties(names), most_copies=CAP, counts_merges=is_liveness
        )
        for result in (
            check_program(strip_model(subject.job), capped, _OPTIONS).results if names else ()
        ):
            is_lasso = isinstance(result.prop, y.Temporal)
            is_real = is_lasso and Artefact.TAKES_MERGED not in result.artefacts
            if result.name in names and (result.trace is None or is_real):
                yield confirm(result.verdict.value, plain[result.name], result.name)


LAWS = (
    Law(
        "capped-steps",
        "A program with capped identical messages has every step of the original.",
        follow_steps,
        rate=4.0,
    ),
    Law(
        "capped-verdicts",
        "The proofs and unmarked lassos of a capped program are true.",
        compare_verdicts_with_cap,
        max_skipped=0.5,
        rate=4.0,
    ),
)
