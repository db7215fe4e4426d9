"""Laws about fault budgets: they are monotone, and `tolerate` and `expect … tolerates` are true."""

from __future__ import annotations

import math
from itertools import product

from dsmc import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check, check_with_readings
from dsmc.frontend.typecheck.models import ExpectTolerance
from dsmc.frontend.variants import derive
from tests.support.laws.faults import FaultLine, join_lines, list_lines
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import (
    ORDINARY,
    PLAIN,
    get_verdict,
    identify,
    identify_all,
    strip_model,
)
from tests.support.meaning.outcome import describe_rejection

#: Every combination of budgets takes a plain check.
_MOST_POINTS = 12


def list_limits(states=PLAIN.limits.states):
    """Return the flags with which a command searches no longer than the plain check."""
    return ("--max-states", states, "--threads", 1, "--engine", "python")


def change_budget(subject, rng):
    """A counterexample or witness is also one under a larger budget.

    The line stays at budget 0, because declaring a fault can split the steps of a process.
    """
    lines = [line for line in list_lines(subject.job) if line.budget != 0]
    if not lines:
        return
    line = rng.choice(lines)
    is_raised = bool(line.budget) and subject.report.statistics.states < 300 and rng.random() < 0.5
    if is_raised:
        budget = line.budget + 1
    else:
        budget = line.budget - 1 if line.budget else int("at most" not in line.text)
    faults = join_lines(
        one.with_budget(budget) if one == line else one.text for one in list_lines(subject.job)
    )
    try:
        other = subject.check(faults=faults)
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    smaller, larger = (subject.report, other) if is_raised else (other, subject.report)
    for result in smaller.results:
        if result.steps is not None:
            verdict = get_verdict(larger, identify(result.prop))
            yield confirm(verdict, result.verdict.value, f'{result.name}, and --faults "{faults}"')


def _list_levels(line):
    """Return the texts of a line from its absence up to its own budget."""
    lower = ["", *(line.with_budget(budget) for budget in range(1, line.budget or 1))]
    return lower if line.budget == 0 else [*lower, line.text]


def _is_small(lines):
    return math.prod(len(_list_levels(line)) for line in lines) <= _MOST_POINTS


def tolerate(subject, _):
    """Confirm the verdict at every budget, whether it was checked or inferred."""
    lines = list_lines(subject.job)
    if not lines or not _is_small(lines):
        return
    data, identities = subject.run("tolerate", *list_limits()), identify_all(subject.report)
    for profile in data["properties"]:
        name = profile["name"]
        for point in profile["points"]:
            faults = _unless_declared(point["faults"], lines)
            try:
                if name in identities:
                    verdict = get_verdict(subject.check(faults=faults), identities[name])
                else:
                    verdict = _decide_extra_property(subject, name, faults)
            except Mistakes as mistakes:
                yield skip(describe_rejection(mistakes))
                continue
            if point["verdict"] != "unknown":
                detail = f'{name} with "{point["faults"]}", checked at {point["checked_at"]}'
                yield confirm(point["verdict"], verdict, detail)
            elif verdict != "unknown":
                yield skip("no verdict to compare")
    yield _parse_pins(subject, data)


def _decide_extra_property(subject, name, faults):
    """Return the unreduced verdict on a property such as `p_never_stuck`, which a plain check lacks.

    It is unknown if `p` does not hold with these faults, since nothing then decides it.
    """
    job = strip_model(subject.load(faults=faults))
    report = check_with_readings(derive(job), PLAIN)
    verdicts = {result.name: result.verdict.value for result in report.readings}
    return verdicts.get(name, "unknown")


def _unless_declared(faults, lines):
    """Share the plain check of the spec as it stands."""
    return None if faults == join_lines(line.text for line in lines) else faults


def _parse_pins(subject, data):
    pins = "\n".join(filter(None, (profile["expectation"] for profile in data["properties"])))
    try:
        subject.load(f"const PINNED = 0\nmodel pinned {{\n{pins}\n}}\n")
    except Mistakes as mistakes:
        return differ("the lines of --pin do not parse", f"{pins}: {describe_rejection(mistakes)}")
    return AGREES


def list_pins(job):
    return [one for one in job.expectations if isinstance(one, ExpectTolerance)]


def judge_pins(subject, text=None):
    """Return whether each `tolerates` expectation is met by a text, from plain checks of every budget.

    Those that these checks do not decide are left out.
    """
    lines, identities, met = list_lines(subject.job), identify_all(subject.report), {}
    points = list(product(*map(_list_levels, lines))) if _is_small(lines) else []
    for pin in list_pins(subject.job):
        blocks = [{FaultLine(clause).text for clause in block.clauses} for block in pin.budgets]
        tops = [point for point in points if set(point) - {""} in blocks]
        verdicts = {}
        for point in points:
            plain = subject.check(text, faults=_unless_declared(join_lines(point), lines))
            verdicts[point] = get_verdict(plain, identities[pin.name])
        if points and len(tops) == len(blocks) and "unknown" not in verdicts.values():
            holding = {point for point in points if verdicts[point] == "holds"}
            met[pin.name] = holding == {p for p in points if _is_covered(lines, p, tops)}
    return met


def _is_covered(lines, point, tops):
    def rank(texts):
        return [_list_levels(line).index(text) for line, text in zip(lines, texts, strict=True)]

    return any(all(a <= b for a, b in zip(rank(point), rank(top), strict=True)) for top in tops)


def check_pins(subject, _):
    """`dsmc check` accepts a `tolerates` expectation exactly if it is true."""
    pins = list_pins(subject.job)
    if not pins:
        return
    try:
        met = judge_pins(subject)
    except Mistakes as mistakes:
        yield skip(describe_rejection(mistakes))
        return
    job = replace(subject.job, expectations=tuple(pins), settings=())
    surprises = check(job, ORDINARY, on_smaller=None).surprises
    for pin in pins:
        is_accepted = all(surprise.property != pin.name for surprise in surprises)
        if pin.name not in met:
            yield skip("the plain checks are undecided, or too many")
        elif is_accepted == met[pin.name]:
            yield AGREES
        else:
            kind = "a false pin is accepted" if is_accepted else "a true pin is rejected"
            yield differ(kind, pin.name)


LAWS = (
    Law(
        "budget",
        "A counterexample or witness is also one under a larger fault budget.",
        change_budget,
        rate=0.2,
    ),
    Law(
        "tolerate",
        "Each verdict of `dsmc tolerate` is that of a check with those faults.",
        tolerate,
        rate=0.05,
    ),
    Law(
        "pin", "A `tolerates` expectation is accepted exactly if it is true.", check_pins, rate=0.2
    ),
)
