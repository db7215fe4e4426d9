"""The claims of `solve`, `mutate`, `prove` and `simulate`, confirmed by plain checks."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from unittest import mock

from dsmc import Mistakes
from dsmc.analyses.mutation import list_mutations
from dsmc.frontend.compile import program_of
from dsmc.frontend.readings import find_all_readings
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.numbers import Numbers
from dsmc.ir import system as y
from dsmc.ir import types as t
from tests.support.laws.budgets import judge_pins, list_limits, list_pins
from tests.support.laws.faults import FaultLine, list_lines
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import get_verdict, identify_all

_MUTANTS = 3
#: With fewer states than this, constants are also raised.
_TINY = 40
#: Only for a command that ignores the limit of states.
_SECONDS = 20


def _confirm_bound(subject, data):
    """A command that says that something holds must name the `explore while` bound."""
    if bound := subject.report.within:
        is_named = json.dumps(bound)[1:-1] in json.dumps(data)
        yield AGREES if is_named else differ("the bound is not named", bound)


# ------------------------------------------------------------------ prove and simulate


def _confirm_properties(subject, data):
    results = () if "properties" not in data and data["stopped"] else data["properties"]
    decided = [one for one in results if one["verdict"] in ("holds", "violated")]
    for one in decided:
        yield confirm(one["verdict"], subject.verdicts[one["name"]], one["name"])
    violated = {one["name"] for one in decided if one["verdict"] == "violated"}
    declared = {line.text for line in list_lines(subject.job)}
    for pin in list_pins(subject.job):
        blocks = [{FaultLine(clause).text for clause in block.clauses} for block in pin.budgets]
        if pin.name in violated and declared in blocks:
            yield differ("a refuted pin is accepted", pin.name) if data["as_expected"] else AGREES


def prove(subject, _):
    system = subject.report.system
    if any(isinstance(prop, y.Invariant | y.Assertion) for prop in system.properties):
        data = subject.run("prove", "--depth", 2, "--max-time", 2)
        yield from list(_confirm_properties(subject, data)) or [skip("nothing was decided")]


def simulate(subject, rng):
    """Random runs show only counterexamples and witnesses of safety properties."""
    if all(isinstance(result.prop, y.Temporal) for result in subject.report.results):
        return
    flags = ("--runs", 20, "--depth", 30, "--seed", rng.randrange(1000), "--engine", "python")
    yield from _confirm_properties(subject, subject.run("simulate", *flags, "--no-minimise"))


# ------------------------------------------------------------------ solve


def _list_sweeps(subject):
    """Return the integer constants, each with some values around its own."""
    numbers, sweeps = Numbers(subject.job.files, subject.job.instance), []
    growth = 2 if subject.report.statistics.states < _TINY else 0
    for item in subject.syntax.items:
        if isinstance(item, ast.Const) and (value := numbers.value(item.name.text)) is not None:
            of = numbers.type(item.name.text)
            low, high = (of.low, of.high) if isinstance(of, t.Int) else (1, value)
            values = range(max(low, value - 2), min(high, value + growth) + 1)
            if len(values) > 1:
                sweeps.append((item.name.text, values))
    return sweeps


def solve(subject, rng):
    if not (sweeps := _list_sweeps(subject)):
        return
    constant, values = rng.choice(sweeps)
    reports = {}
    for value in values:
        with suppress(Mistakes):
            reports[value] = subject.check(constants=[f"{constant}={value}"])
    sweep = f"{constant}={values[0]}..{values[-1]}"
    data = subject.run("solve", "--for", constant, "--range", sweep, *list_limits())
    rows = {row["values"][constant]: row for row in data["rows"] if not row["mistakes"]}
    if rows.keys() != reports.keys():
        yield differ("other values are rejected", f"{sweep}: {sorted(rows)}")
        return
    readings = {reading.name for reading in find_all_readings(program_of(subject.job))}
    for answer in data["answers"]:
        name = answer["property"]
        if name in readings:
            yield skip("the plain checks of this law have no stricter readings")
            continue
        claims = [
            (value, row["properties"][name]["verdict"])
            for value, row in rows.items()
            if name in row["properties"]
        ]
        claims += _read_answer(answer, constant, rows)
        fits = []
        for identity in _list_namesakes(name, reports.values()):
            verdicts = {value: get_verdict(report, identity) for value, report in reports.items()}
            detail = f"{name} for {sweep}: {verdicts}"
            fits.append([confirm(claim, verdicts[value], detail) for value, claim in claims])
        yield from min(fits, key=lambda outcomes: sum(len(one.differences) for one in outcomes))
    yield from _confirm_bound(subject, data)


def _list_namesakes(name, reports):
    """Return the properties that a name may stand for: any assertion on its line."""
    identities = {}
    for report in reports:
        for own, identity in identify_all(report).items():
            if own.rstrip("'") == name.rstrip("'"):
                identities[identity] = None
    return list(identities)


def _read_answer(answer, constant, rows):
    """Return the verdict that the answer claims for each value whose row is not undecided."""
    claims, condition = [], answer["condition"]
    for value, row in rows.items():
        numbers = {**answer["fixed"], constant: value}
        if row["properties"].get(answer["property"], {}).get("verdict") == "unknown":
            continue
        if answer["why"] == "fails for every combination":
            claims.append((value, "violated"))
        elif condition and all(
            part["times"].keys() <= numbers.keys() for part in condition["parts"]
        ):
            is_met = all(_evaluate(part, numbers) >= 0 for part in condition["parts"])
            claims.append((value, "holds" if is_met else "violated"))
    return claims


def _evaluate(part, numbers):
    return part["number"] + sum(times * numbers[name] for name, times in part["times"].items())


# ------------------------------------------------------------------ mutate


def _list_spellings(mutation):
    """Return the texts that make a mutation in the source, of which the first valid one counts."""
    if mutation.rule == "guard":
        return ["true"]
    if mutation.after == "nothing":
        return ["", "skip"]
    if mutation.after.endswith(" - 1 of"):
        return [f"({mutation.span.text}) - 1"]
    is_prose = re.search(r" but one$|, with one exception$", mutation.after)
    return [] if is_prose else [f"({mutation.after})"]


def _write_mutant(subject, mutation):
    """Return the text of a mutant, or None if it cannot be written."""
    span = mutation.span
    for spelling in _list_spellings(mutation):
        text = subject.text[: span.start] + spelling + subject.text[span.end :]
        with suppress(Mistakes):
            subject.check(text)
            return text
    return None


def _draw_mutations(subject, rng):
    found = list_mutations(subject.job)
    own = [m for m in found if m.span.source.text == subject.text and _list_spellings(m)]
    return rng.sample(own, min(_MUTANTS, len(own)))


def _restrict_mutations(drawn):
    return mock.patch("dsmc.analyses.mutation.list_mutations", return_value=drawn)


def _is_decided(subject):
    """No mutant survives for certain if a verdict or a pin of the original is undecided."""
    if any(result.verdict.value == "unknown" for result in subject.report.results):
        return False
    with suppress(Mistakes):
        return all(pin.name in judge_pins(subject) for pin in list_pins(subject.job))
    return False


def mutate(subject, rng):
    """A mutant is killed exactly if the edited text has another verdict, or meets other pins."""
    if not (drawn := _draw_mutations(subject, rng)) or not _is_decided(subject):
        return
    with _restrict_mutations(drawn):
        data = subject.run("mutate", *list_limits())
    fates = {(m["line"], m["column"], m["rule"], m["after"]): m["fate"] for m in data["mutants"]}
    for mutation in drawn:
        place = mutation.span.source.position(mutation.span.start)
        fate = fates.get((*place, mutation.rule, mutation.after), "survived")  # or is equivalent
        if text := _write_mutant(subject, mutation):
            detail = f"line {place[0]}: {mutation.before} → {mutation.after}"
            yield confirm(fate, _judge_mutant(subject, text), detail)
        else:
            yield skip("the edited text is rejected")


def _judge_mutant(subject, text):
    reports = (subject.report, subject.check(text))
    identities = {identity for report in reports for identity in identify_all(report).values()}
    pairs = [{get_verdict(report, identity) for report in reports} for identity in identities]
    if {"holds", "violated"} in pairs:
        return "killed"
    try:
        before, after = judge_pins(subject), judge_pins(subject, text)
    except Mistakes:
        return "unknown"
    if any(before[name] != is_met for name, is_met in after.items()):
        return "killed"
    is_open = any("unknown" in pair for pair in pairs) or before != after
    return "unknown" if is_open else "survived"


# ------------------------------------------------------------------ limits


def limit_by_model(subject, rng):
    """`explore at most N states` in a model has the effect of `--max-states N` on every command."""
    if not (states := dict(subject.job.settings).get("states")):
        return
    commands = ["check", "mutate"] + (["tolerate"] if list_lines(subject.job) else [])
    command, drawn = rng.choice(commands), _draw_mutations(subject, rng)
    summaries = []
    for limit in ((), ("--max-states", states)):
        with _restrict_mutations(drawn):
            data = subject.run(command, "--engine", "python", "--max-time", _SECONDS, *limit)
        summaries.append(re.findall(r'"(?:verdict|fate)": "(\w+)"', json.dumps(data)))
    if summaries[0] != summaries[1]:
        yield differ(f"{command} ignores the limit", f"{summaries[0]} instead of {summaries[1]}")
    elif summaries[0]:
        yield AGREES


LAWS = (
    # Many specs have no invariant that is found within the law's time limit.
    Law(
        "prove",
        "The verdicts of `dsmc prove` are those of a plain check.",
        prove,
        max_skipped=0.4,
        rate=0.015,
    ),
    Law("simulate", "What `dsmc simulate` finds, a plain check finds too.", simulate, rate=0.03),
    Law(
        "solve",
        "Each row of `dsmc solve` is the result of a check with that value.",
        solve,
        rate=0.06,
    ),
    Law(
        "mutate",
        "A mutant is killed exactly if the edited text gets another result.",
        mutate,
        rate=0.03,
    ),
    Law(
        "model-limit",
        "A state limit in a model has the effect of `--max-states`.",
        limit_by_model,
        rate=0.15,
    ),
)
